//! `/`: an overview of the broker.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};

use super::chart::{Line, chart, throughput};
use super::layout::{layout, starting};
use super::{groups, numbers, topics};
use crate::console::groups as coordinated;
use crate::console::state::Console;
use crate::console::transactions::blocking_transactions;
use crate::node::Broker;
use crate::node::disk_space::space;

/// The maximum number of topics and of groups in the overview. Their own pages show all of them.
const SHOWN: usize = 10;

pub(super) async fn page(State(console): State<Console>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let all_groups = coordinated::survey(broker).await;
    let listed = topics::survey(broker, &console.history.lock());
    let mut busiest: Vec<_> = listed.iter().filter(|topic| !topic.is_internal).collect();
    busiest
        .sort_by(|a, b| b.rates.bytes_in.total_cmp(&a.rates.bytes_in).then(b.bytes.cmp(&a.bytes)));
    busiest.truncate(SHOWN);
    let mut behind: Vec<_> = all_groups.iter().map(|group| (group, group.lag())).collect();
    behind.sort_by_key(|(_, lag)| std::cmp::Reverse(*lag));
    behind.truncate(SHOWN);
    let content = html! {
        h1 { "Broker " (broker.node_id) }
        (warnings(broker))
        (tiles(&console, broker, &listed))
        (charts(&console))
        h2 { "Busiest topics" }
        @if busiest.is_empty() {
            p { "There are no topics yet. Create one:" }
            pre.command { "sapwood topic create apache_logs -p 8" }
        } @else {
            (topics::table(&busiest, None))
            p { a href="/topics" { "All " (listed.len()) " topics" } }
        }
        h2 { "Groups with the most lag" }
        @if behind.is_empty() {
            p.quiet { "This broker coordinates no consumer groups." }
        } @else {
            (groups::table(&behind))
        }
        h2 { "This broker" }
        (facts(&console, broker))
    };
    layout("Overview", "/", &content).into_response()
}

/// Renders the warnings for the operator.
fn warnings(broker: &Broker) -> Markup {
    let image = broker.image();
    let partitions = || image.topics().iter().flat_map(|topic| &topic.partitions);
    let offline = broker.offline_partitions(&image);
    let short =
        partitions().filter(|partition| partition.isr.len() < partition.replicas.len()).count();
    let hanging = blocking_transactions(broker).iter().filter(|one| one.is_late(broker)).count();
    let (logs, disk_space) = (&broker.partitions.logs, &broker.partitions.disk_space);
    let failed = logs.dirs().filter(|dir| dir.health().failure().is_some());
    let full = logs.dirs().enumerate().filter(|(number, _)| !disk_space.has_space(*number));
    html! {
        @for dir in failed {
            p.notice { strong.bad { "A log dir has failed: " } code { (dir.path().display()) }
                ". Its partitions are offline until the broker is restarted; check the disk first." }
        }
        @for (_, dir) in full {
            p.notice { strong.bad { "Low disk space: " } code { (dir.path().display()) }
                ". Produce requests are refused until there is more than " code { "storage.min.free.bytes" } "." }
        }
        @if offline > 0 {
            p.notice { strong.bad { (offline) " partitions are offline." }
                " They have no leader, or their logs could not be opened: see the broker's log." }
        }
        @if hanging > 0 {
            p.notice { strong.bad { "There are hanging transactions in " (hanging) " partitions." }
                " They block read_committed consumers. " a href="/transactions" { "Show transactions" } }
        }
        @if short > 0 {
            p.notice { strong.bad { (short) " partitions have replicas that are not in sync." } " " a href="/brokers" { "Show brokers and partitions" } }
        }
    }
}

fn tiles(console: &Console, broker: &Broker, listed: &[topics::Listed]) -> Markup {
    let now = console.history.lock().all().now();
    let connections: i64 =
        broker.metrics.listeners.all().iter().map(|(_, metrics)| metrics.connections.get()).sum();
    let bytes: u64 = listed.iter().map(|topic| topic.bytes).sum();
    let partitions: usize = listed.iter().map(|topic| topic.partitions).sum();
    let tile = |name: &str, value: String| html! { div { dt { (name) } dd { (value) } } };
    html! {
        dl.tiles {
            (tile("Records in", numbers::per_second(now.records_in)))
            (tile("In", numbers::bytes_per_second(now.bytes_in)))
            (tile("Out", numbers::bytes_per_second(now.bytes_out)))
            (tile("Requests", numbers::per_second(now.requests)))
            (tile("Connections", numbers::whole(connections)))
            (tile("Topics", numbers::whole(listed.len() as u64)))
            (tile("Partitions", numbers::whole(partitions as u64)))
            (tile("Stored", numbers::bytes(bytes as f64)))
        }
    }
}

fn charts(console: &Console) -> Markup {
    let history = console.history.lock();
    let track = history.all();
    let requests = [Line { name: "all", points: track.points(|rates| rates.requests) }];
    html! {
        div.charts {
            (throughput(track))
            (chart("Requests", &requests, numbers::per_second))
        }
    }
}

fn facts(console: &Console, broker: &Arc<Broker>) -> Markup {
    let image = broker.image();
    let quorum = broker.controller.quorum();
    let brokers = image.brokers().active().count();
    let endpoints = image.brokers().get(broker.node_id).map(|known| {
        let each = known.endpoints.iter();
        let each = each.map(|at| format!("{}://{}:{}", at.listener, at.host, at.port));
        each.collect::<Vec<_>>().join(", ")
    });
    html! {
        dl.facts {
            dt { "Cluster" } dd { code { (broker.cluster_id) } ", " a href="/brokers" { (brokers) @if brokers == 1 { " broker" } @else { " brokers" } } }
            dt { "Controller" } dd { (quorum.leader.map_or_else(|| "none".to_owned(), |leader| format!("node {leader}"))) }
            dt { "Clients connect to" } dd { code { (endpoints.unwrap_or_default()) } }
            dt { "Uptime" } dd { (numbers::duration(console.served_for(broker))) }
            @for dir in broker.partitions.logs.dirs() {
                dt { "Log dir" }
                dd { code { (dir.path().display()) } " " (disk_space(dir.path())) }
            }
        }
    }
}

fn disk_space(path: &std::path::Path) -> Markup {
    let Ok(space) = space(path) else { return html! { span.bad { "cannot be read" } } };
    let used = space.total.saturating_sub(space.usable);
    html! {
        meter min="0" max=(space.total) high=(space.total / 10 * 9) value=(used) { (numbers::bytes(used as f64)) }
        " " (numbers::bytes(space.usable as f64)) " free of " (numbers::bytes(space.total as f64))
    }
}
