//! `/topics/{topic}`: the partitions, consumer groups and newest records of a topic.

use std::collections::BTreeMap;

use axum::extract::Path;
use client::admin::Isolation;
use client::cluster::{Partition, Topic};
use futures::future::join4;
use maud::{Markup, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{NodeId, Offset, TopicPartition};

use super::chart::throughput;
use super::controls::tabs;
use super::layout::scrolling_table;
use super::visit::{Refusal, Visit, with_notes};
use super::{groups, numbers, records, topic_changes};
use crate::console::consumers;
use crate::console::inquiry::Inquiry;

/// The number of records to show.
const RECORDS: usize = 10;

type Extents = BTreeMap<TopicPartition, (Offset, Offset)>;
type Sizes = BTreeMap<TopicPartition, i64>;

pub(super) async fn page(Path(name): Path<String>, visit: Visit) -> Result<Markup, Refusal> {
    let inquiry = visit.inquire().await?;
    let topic = inquiry.topic(&name).await?;
    let all: Vec<TopicPartition> = topic.topic_partitions().collect();
    let may_see = |group: &str| visit.may(Operation::Describe, ResourceType::Group, group);
    let (extents, sizes, newest, readers) = Box::pin(join4(
        inquiry.extents(&all, Isolation::ReadUncommitted),
        sizes(&inquiry, &all),
        records::newest(&visit, &inquiry, &topic, RECORDS),
        consumers::groups(&inquiry, Some(&topic.name), may_see),
    ))
    .await;
    let content = html! {
        (heading(&name, "Overview"))
        (tiles(&topic, &extents, &sizes))
        (charts(&visit, &name))
        h2 { "Partitions" }
        (partitions(&topic, &extents, &sizes))
        (topic_changes::partition_forms(&visit, &topic))
        h2 { "Consumer groups" }
        @if readers.is_empty() {
            p.quiet { "No group has committed offsets for this topic." }
        } @else {
            (groups::table(&readers))
        }
        h2 { "Newest records" }
        (newest)
        h2 { "On the command line" }
        pre.command { "sapwood topic consume " (name) " -o end\nsapwood topic describe " (name) " -p -c" }
        p.quiet { "Topic id: " code { (topic.id) } }
    };
    Ok(with_notes(&inquiry, &name, "/topics", &content))
}

/// Renders the name of a topic, and the links to its pages. `here` is the label of the current one.
pub(super) fn heading(name: &str, here: &str) -> Markup {
    let pages =
        [("", "Overview"), ("/records", "Records"), ("/send", "Send"), ("/settings", "Settings")];
    let pages = pages.map(|(path, label)| (format!("/topics/{name}{path}"), label.to_owned()));
    html! { h1 { (name) } (tabs(&pages, here)) }
}

/// Returns the size of each partition on its leader.
async fn sizes(inquiry: &Inquiry, all: &[TopicPartition]) -> Sizes {
    let led = inquiry.by_leader(all);
    let requests = led.iter().map(|(leader, led)| inquiry.admin.sizes_on(*leader, led)).collect();
    inquiry.get_all(requests).await.into_iter().flatten().collect()
}

fn tiles(topic: &Topic, extents: &Extents, sizes: &Sizes) -> Markup {
    let records: i64 = extents.values().map(|(start, end)| end.get() - start.get()).sum();
    let count = topic.partitions.len();
    let at_least = |known: usize| if known < count { "≥\u{a0}" } else { "" };
    let in_sync =
        topic.partitions.iter().filter(|one| one.in_sync.len() == one.replicas.len()).count();
    html! {
        dl.tiles {
            div { dt { "Records" } dd { (at_least(extents.len())) (numbers::whole(records)) } }
            div { dt { "Size without replicas" } dd { (at_least(sizes.len())) (numbers::bytes(sizes.values().sum::<i64>() as f64)) } }
            div { dt { "Partitions" } dd { (numbers::whole(count as u64)) } }
            div { dt { "Fully in sync" } dd.bad[in_sync < count] { (numbers::whole(in_sync as u64)) } }
            div { dt { "Replication factor" } dd { (topic.partitions.iter().map(|one| one.replicas.len()).min().unwrap_or(0)) } }
        }
    }
}

fn charts(visit: &Visit, name: &str) -> Markup {
    let history = visit.console.history.lock();
    html! {
        @if let Some(track) = history.topic(name).filter(|track| track.has_points()) {
            h2 { "Traffic on broker " (visit.broker.node_id) }
            div.charts { (throughput(track)) }
        }
    }
}

/// Renders a table of partitions. Its bars show how evenly they are filled.
fn partitions(topic: &Topic, extents: &Extents, sizes: &Sizes) -> Markup {
    let largest = sizes.values().copied().max().unwrap_or(0).max(1);
    let head = html! {
        th.number scope="col" { "Partition" }
        th.number scope="col" { "Leader" }
        th scope="col" { "Replicas" }
        th.number.wide scope="col" { "Start offset" }
        th.number scope="col" { "End offset" }
        th.number scope="col" { "Size" }
        th.wide scope="col" { span.quiet { "relative size" } }
    };
    let body = html! {
        @for (of, partition) in topic.topic_partitions().zip(&topic.partitions) {
            tr {
                td.number { a.cell href={ "/topics/" (topic.name) "/records?partition=" (of.partition) } { (of.partition) } }
                td.number { @match partition.leader { Some(leader) => (leader), None => span.bad { "none" } } }
                td { (replicas(partition)) }
                @match extents.get(&of) {
                    Some((start, end)) => {
                        td.number.wide { (numbers::whole(start.get())) }
                        td.number { (numbers::whole(end.get())) }
                    }
                    None => { td.number.wide { "–" } td.number { "–" } }
                }
                @match sizes.get(&of) {
                    Some(bytes) => {
                        td.number { (numbers::bytes(*bytes as f64)) }
                        td.wide { meter min="0" max=(largest) value=(bytes) { (numbers::bytes(*bytes as f64)) } }
                    }
                    None => { td.number { "–" } td.wide {} }
                }
            }
        }
    };
    scrolling_table("Partitions", &head, &body)
}

fn replicas(partition: &Partition) -> Markup {
    let is_in_sync = |id: &NodeId| partition.in_sync.contains(id);
    html! {
        @for id in &partition.replicas {
            @if is_in_sync(id) { span.state { (id) } } @else { span.state.poor { (id) " out of sync" } }
            " "
        }
    }
}
