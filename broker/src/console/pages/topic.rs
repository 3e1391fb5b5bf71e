//! `/topics/{topic}`: the partitions, consumer groups, configuration and newest records of a topic.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::response::{IntoResponse, Response};
use maud::{Markup, html};
use protocol::ids::NodeId;

use super::chart::throughput;
use super::groups::table as group_table;
use super::layout::{in_path, layout, missing, scrolling_table, starting};
use super::numbers;
use crate::console::groups::{self, Group};
use crate::console::history::{History, TOPICS_MAX};
use crate::console::newest::{self, DisplayRecord, Positions};
use crate::console::state::Console;
use crate::metadata::Topic;
use crate::node::Broker;

/// The number of records to show.
const RECORDS: usize = 50;

pub(super) async fn page(State(console): State<Console>, Path(name): Path<String>) -> Response {
    let Some(broker) = console.broker() else { return starting() };
    let image = broker.image();
    let Some(topic) = image.topic(&name) else { return missing("topic", &name, "/topics") };
    let (records, shown) = records(broker, topic).await;
    let readers = groups::survey(broker).await;
    let readers: Vec<(&Group, i64)> =
        readers.iter().filter_map(|group| Some((group, group.lag_in(&topic.name)?))).collect();
    let content = html! {
        h1 { (topic.name) }
        (facts(broker, topic))
        (charts(&topic.name, &console.history.lock()))
        h2 { "Partitions" }
        (partitions(broker, topic))
        h2 { "Consumer groups" }
        (consumers(&readers))
        h2 { "Newest records" }
        (newest_records(topic, &records, &shown))
        h2 { "On the command line" }
        pre.command { "sapwood topic consume " (topic.name) " -o end\nsapwood topic describe " (topic.name) " -p -c" }
        script src="/tail.js" defer {}
    };
    layout(&topic.name, "/topics", &content).into_response()
}

/// Returns the newest records, and the offsets from which the page follows new records. May block on the disk.
async fn records(broker: &Arc<Broker>, topic: &Topic) -> (Vec<DisplayRecord>, Positions) {
    let Some(hosted) = broker.partitions.registry.topics().by_id(topic.id).cloned() else {
        return Default::default();
    };
    let read = move || {
        let ends = Positions::ends(&hosted);
        (newest::newest(&hosted, &ends, RECORDS), ends)
    };
    tokio::task::spawn_blocking(read).await.unwrap_or_default()
}

fn facts(broker: &Broker, topic: &Topic) -> Markup {
    let image = broker.image();
    let set = image.configs().of_topic(&topic.name);
    html! {
        dl.facts {
            dt { "Id" } dd { code { (topic.id) } }
            dt { "Replication factor" } dd { (topic.replication_factor()) }
            dt { "Configuration" }
            dd {
                @match set {
                    Some(values) if !values.is_empty() => {
                        @for (at, (key, value)) in values.iter().enumerate() {
                            @if at > 0 { ", " }
                            code { (key) "=" (value) }
                        }
                    }
                    _ => span.quiet { "broker defaults only" }
                }
            }
        }
    }
}

fn charts(name: &str, history: &History) -> Markup {
    let Some(track) = history.topic(name).filter(|track| track.has_points()) else {
        return html! { p.quiet { "No chart yet: charts begin with the first traffic, for at most " (TOPICS_MAX) " topics." } };
    };
    html! { div.charts { (throughput(track)) } }
}

/// Renders a table of partitions. Its bars show how evenly they are filled.
fn partitions(broker: &Broker, topic: &Topic) -> Markup {
    let topics = broker.partitions.registry.topics();
    let hosted = |index| topics.by_id(topic.id).and_then(|topic| topic.partition(index));
    let rows: Vec<_> = topic
        .numbered()
        .map(|(index, partition)| {
            let here = hosted(index).and_then(|hosted| {
                let held = hosted.lock().ok()?;
                Some((held.offsets(), held.log().size_bytes(), held.log().segments().count()))
            });
            (index, partition, here)
        })
        .collect();
    let largest =
        rows.iter().filter_map(|(.., here)| here.map(|(_, bytes, _)| bytes)).max().unwrap_or(0);
    let nodes = |ids: &[NodeId]| ids.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
    let head = html! {
        th.number scope="col" { "#" }
        th.number scope="col" { "Leader" }
        th.wide scope="col" { "Replicas" }
        th.wide scope="col" { "In sync" }
        th.number scope="col" { "Start offset" }
        th.number scope="col" { "End offset" }
        th.number.wide scope="col" { "Segments" }
        th.number scope="col" { "Size" }
        th.wide scope="col" { span.quiet { "relative size" } }
    };
    let body = html! {
        @for (index, partition, here) in &rows {
            tr {
                td.number { (index) }
                td.number { @match partition.leader { Some(leader) => (leader), None => span.bad { "none" } } }
                td.wide { (nodes(&partition.replicas)) }
                td.wide { (nodes(&partition.isr)) }
                @match here {
                    Some((offsets, bytes, segments)) => {
                        td.number { (numbers::whole(offsets.start.get())) }
                        td.number { (numbers::whole(offsets.high_watermark.get())) }
                        td.number.wide { (segments) }
                        td.number { (numbers::bytes(*bytes as f64)) }
                        td.wide { meter min="0" max=(largest.max(1)) value=(bytes) { (numbers::bytes(*bytes as f64)) } }
                    }
                    None => td colspan="5" {
                        @if partition.leader == Some(broker.node_id) {
                            span.bad { "not open: see the broker's log" }
                        } @else {
                            span.quiet { "on another broker" }
                        }
                    }
                }
            }
        }
    };
    scrolling_table("Partitions", &head, &body)
}

fn consumers(readers: &[(&Group, i64)]) -> Markup {
    if readers.is_empty() {
        return html! { p.quiet { "No group has committed offsets for this topic." } };
    }
    group_table(readers)
}

fn newest_records(topic: &Topic, records: &[DisplayRecord], shown: &Positions) -> Markup {
    let tail = format!("/topics/{}/tail", in_path(&topic.name));
    html! {
        div.bar {
            button type="button" data-tail hidden aria-pressed="false" { "Follow" }
            span.quiet data-tail-state aria-live="polite" { "the newest " (records.len()) "; times in UTC" }
        }
        div.scroll tabindex="0" role="region" aria-label="Newest records" {
            table.records data-tail=(tail) data-shown=(shown) {
                thead { tr {
                    th scope="col" { "Time" }
                    th.number scope="col" { "Partition" }
                    th.number scope="col" { "Offset" }
                    th scope="col" { "Key" }
                    th scope="col" { "Value" }
                } }
                tbody {
                    @for record in records {
                        tr {
                            td.time { (record.time) }
                            td.number { (record.partition) }
                            td.number { (record.offset) }
                            td.data { (data(record.key.as_deref())) }
                            td.data {
                                (data(record.value.as_deref()))
                                @if !record.headers.is_empty() {
                                    div.quiet {
                                        @for (name, value) in &record.headers {
                                            (name) ": " (value.as_deref().unwrap_or("null")) " "
                                        }
                                    }
                                }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn data(text: Option<&str>) -> Markup {
    match text {
        Some(text) => html! { (text) },
        None => html! { i { "null" } },
    }
}
