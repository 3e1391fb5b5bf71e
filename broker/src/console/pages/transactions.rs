//! `/transactions`: open transactions, and partitions where they block consumers.

use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};

use super::layout::{in_path, layout, scrolling_table, starting};
use super::numbers;
use crate::console::state::Console;
use crate::console::transactions::{
    BlockingTransaction, Coordinated, blocking_transactions, coordinated,
};
use crate::node::Broker;

pub(super) async fn page(State(console): State<Console>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let known = coordinated(broker).await;
    let waiting = blocking_transactions(broker);
    let content = html! {
        h1 { "Transactions" }
        h2 { "Partitions blocking read_committed consumers" }
        @if waiting.is_empty() {
            p.quiet { "None on this broker." }
        } @else {
            (places(broker, &waiting))
        }
        h2 { "Open transactions" }
        @if known.open.is_empty() {
            p.quiet { "None of " (numbers::whole(known.states.values().sum::<usize>() as u64)) " transactional ids that this broker coordinates has an open transaction." }
        } @else {
            (open(broker, &known))
        }
        h2 { "On the command line" }
        pre.command { "sapwood txn list --states ongoing\nsapwood txn find-hanging" }
    };
    layout("Transactions", "/transactions", &content).into_response()
}

fn places(broker: &Broker, waiting: &[BlockingTransaction]) -> Markup {
    let head = html! {
        th scope="col" { "Partition" }
        th.number scope="col" { "From offset" }
        th.number.wide scope="col" { "Producer" }
        th.number scope="col" { "Idle for" }
        th scope="col" { "Status" }
    };
    let body = html! {
        @for one in waiting {
            tr {
                td { a href={ "/topics/" (in_path(&one.partition.topic)) } { (one.partition) } }
                td.number { (numbers::whole(one.offset.get())) }
                td.number.wide { (one.producer.get()) }
                td.number { (numbers::duration(one.idle)) }
                td { @if one.is_late(broker) { strong.bad { "hanging" } } @else { "open" } }
            }
        }
    };
    scrolling_table("Partitions blocking consumers", &head, &body)
}

fn open(broker: &Broker, known: &Coordinated) -> Markup {
    let now = broker.platform.clock.wall().get();
    let open_for = |started: i64| {
        Duration::from_millis(u64::try_from(now.saturating_sub(started)).unwrap_or(0))
    };
    let head = html! {
        th scope="col" { "Transactional id" }
        th scope="col" { "State" }
        th.number scope="col" { "Open for" }
        th.number.wide scope="col" { "Timeout" }
        th.number scope="col" { "Partitions" }
    };
    let body = html! {
        @for (id, transaction) in &known.open {
            tr {
                td { (id) }
                td { (transaction.state.name()) }
                td.number { (numbers::duration(open_for(transaction.started.get()))) }
                td.number.wide { (numbers::duration(transaction.timeout)) }
                td.number { (transaction.partitions.len()) }
            }
        }
    };
    scrolling_table("Open transactions", &head, &body)
}
