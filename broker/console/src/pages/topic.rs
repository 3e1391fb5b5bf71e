//! `/topics/{topic}`: the partitions, consumer groups and newest records of a topic.

use std::collections::BTreeMap;

use axum::extract::Path;
use client::admin::Isolation;
use client::cluster::{Partition, Topic};
use client::health::Replicas;
use client::untrusted::command_line;
use futures::future::join5;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{NodeId, Offset, TopicPartition};

use super::chart::throughput;
use super::context::{PageContext, PageError, with_notes};
use super::controls::tabs;
use super::layout::{is_for_restricted_user, scrolling_table};
use super::widgets::{tile, title};
use super::words::NONE_FOUND;
use super::{clients, groups, numbers, records, store, subjects, topic_changes, words};
use crate::consumers;
use crate::history::{Rates, Series};
use crate::observer::{PeerQuery, PeerResponse, RESPONSE_WAIT, query_all};
use crate::query::ClusterQuery;

/// The number of records to show, and of clients.
const RECORDS: usize = 10;

type Extents = BTreeMap<TopicPartition, (Offset, Offset)>;
type Sizes = BTreeMap<TopicPartition, i64>;

pub(super) async fn page(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let topic = cluster_query.topic(&name).await?;
    let all: Vec<TopicPartition> = topic.topic_partitions().collect();
    let may_see = |group: &str| context.may(Operation::Describe, ResourceType::Group, group);
    let peer_query = PeerQuery::TopicHistory(name.clone());
    let (extents, sizes, newest, readers, traffic) = Box::pin(join5(
        cluster_query.extents(&all, Isolation::ReadUncommitted),
        sizes(&cluster_query, &all),
        records::newest(&context, &cluster_query, &topic, RECORDS),
        consumers::groups(&cluster_query, Some(&topic.name), may_see),
        query_all(&context.console.observer, &context.broker, &peer_query),
    ))
    .await;
    let clients = clients::of_topic(&cluster_query, Some(&name)).await;
    let uploads = Box::pin(store::of_topic(&context.broker, &cluster_query, &name)).await;
    let schemas = Box::pin(subjects::of_topic(&cluster_query, &name)).await;
    let last_write_ms = context.console.pipelines(RESPONSE_WAIT).await.last_write_ms(&name);
    let content = html! {
        (heading(&name, "Overview"))
        dl.tiles {
            (tiles(&topic, &extents, &sizes)) (retention(&context, &topic))
            @if let Some(ms) = last_write_ms { (tile("Last write", format!("{} ago", numbers::milliseconds(ms)))) }
        }
        (charts(traffic))
        h2 { "Partitions" }
        (partitions(&topic, &extents, &sizes))
        div.actions { (topic_changes::partition_forms(&context, &topic)) }
        (uploads)
        (schemas)
        h2 { "Consumer groups" }
        @if readers.is_empty() && !cluster_query.is_complete() {
            p.quiet { (NONE_FOUND) }
        } @else if readers.is_empty() {
            p.quiet { "No group has committed offsets for this topic." }
        } @else {
            (groups::table(&readers))
        }
        h2 { "Clients" }
        (clients::table(&clients[..clients.len().min(RECORDS)]))
        @if clients.len() > RECORDS { p { a href={ "/clients?topic=" (name) } { "All " (clients.len()) " clients of this topic" } } }
        h2 { "Newest records" }
        (newest)
        h2 { "On the command line" }
        pre.command { (command_line("sapwood topic consume", &name, "-o end")) "\n" (command_line("sapwood topic describe", &name, "-p -c")) }
        p.quiet { "Topic id: " code { (topic.id) } }
    };
    Ok(with_notes(&cluster_query, &name, "/topics", &content))
}

/// Renders the name of a topic, and the links to its pages. `here` is the label of the current one.
pub(super) fn heading(name: &str, here: &str) -> Html {
    let pages = [
        ("", "Overview"),
        ("/records", "Records"),
        ("/send", "Send"),
        ("/settings", "Settings"),
        ("/acls", "ACLs"),
    ];
    let pages = pages.map(|(path, label)| (format!("/topics/{name}{path}"), label.to_owned()));
    html! { (title("/topics", "Topics", name)) @if !is_for_restricted_user() { (tabs(&pages, here)) } }
}

/// Returns the size of each partition on its leader.
pub(super) async fn sizes(cluster_query: &ClusterQuery, all: &[TopicPartition]) -> Sizes {
    let led = cluster_query.by_leader(all);
    let requests =
        led.iter().map(|(leader, led)| cluster_query.admin.sizes_on(*leader, led)).collect();
    cluster_query.get_all(requests).await.into_iter().flatten().collect()
}

fn tiles(topic: &Topic, extents: &Extents, sizes: &Sizes) -> Html {
    let records: i64 = extents.values().map(|(start, end)| end.get() - start.get()).sum();
    let count = topic.partitions.len();
    let at_least = |known: usize| if known < count { "≥\u{a0}" } else { "" };
    let in_sync = topic.partitions.iter().filter(|one| Replicas::of(one).are_all_in_sync()).count();
    html! {
        div { dt { "Records" } dd { (at_least(extents.len())) (numbers::whole(records)) } }
        div { dt { "Size without replicas" } dd { (at_least(sizes.len())) (numbers::bytes(sizes.values().sum::<i64>() as f64)) } }
        div { dt { "Partitions" } dd { (numbers::whole(count as u64)) } }
        div { dt { "Fully in sync" } dd.bad[in_sync < count] { (numbers::whole(in_sync as u64)) } }
        div { dt { "Replication factor" } dd { (topic.partitions.iter().map(|one| one.replicas.len()).min().unwrap_or(0)) } }
    }
}

/// Renders the tiles that say how long records are kept, if the user may see the topic's
/// configuration.
fn retention(context: &PageContext, topic: &Topic) -> Html {
    if !context.may(Operation::DescribeConfigs, ResourceType::Topic, &topic.name) {
        return Html::default();
    }
    let config = context.broker.partitions().resolve_topic(&context.broker.image(), &topic.name);
    let policy = &config.cleanup_policy;
    let ms = config.retention_ms;
    let bytes = config.retention_bytes;
    let time = numbers::setting("retention.ms", ms, Some("milliseconds"));
    html! {
        (tile("Cleanup policy", match (policy.compact, policy.delete) {
            (true, true) => "compact, delete",
            (true, false) => "compact",
            (false, true) => "delete",
            (false, false) => "none",
        }))
        @if policy.delete {
            (tile("Retention", time.unwrap_or_else(|| format!("{ms} ms"))))
            @if bytes >= 0 { (tile("Partition size limit", numbers::bytes(bytes as f64))) }
            @if config.retention_topic_bytes >= 0 { (tile("Topic budget", numbers::bytes(config.retention_topic_bytes as f64))) }
        }
    }
}

/// Draws the sum of the topic's traffic on all brokers.
fn charts(answers: Vec<(NodeId, PeerResponse<Vec<Rates>>)>) -> Html {
    let mut histories = Vec::new();
    let mut missing = Vec::new();
    for (id, answer) in answers {
        match answer.into_answer() {
            Some(history) => histories.push(history),
            None => missing.push(id),
        }
    }
    let series = Series::sum(histories.iter().map(Vec::as_slice));
    html! {
        @if series.has_points() {
            div.charts { (throughput(&series)) }
            @if !missing.is_empty() {
                p.quiet {
                    "The charts leave out " (words::agree(missing.len(), "broker ", "brokers "))
                    (words::list(&missing, "and")) ", which gave no report."
                }
            }
        }
    }
}

/// Renders a table of partitions. Its bars show how evenly they are filled.
fn partitions(topic: &Topic, extents: &Extents, sizes: &Sizes) -> Html {
    let largest = sizes.values().copied().max().unwrap_or(0).max(1);
    let head = html! {
        th.number scope="col" { "Partition" }
        th.number scope="col" { "Leader" }
        th scope="col" { "Replicas" }
        th.number.wide scope="col" { "Start offset" }
        th.number scope="col" { "End offset" }
        th.number scope="col" { "Size" }
        th.wide scope="col" { "Relative size" }
    };
    let body = html! {
        @for (topic_partition, partition) in topic.topic_partitions().zip(&topic.partitions) {
            tr {
                td.number { a.cell href={ "/topics/" (topic.name) "/records?partition=" (topic_partition.partition) } { (topic_partition.partition) } }
                td.number { @match partition.leader { Some(leader) => (leader), None => span.bad { "none" } } }
                td { (replicas(partition)) }
                @match extents.get(&topic_partition) {
                    Some((start, end)) => {
                        td.number.wide { (numbers::whole(start.get())) }
                        td.number { (numbers::whole(end.get())) }
                    }
                    None => { td.number.wide { "–" } td.number { "–" } }
                }
                @match sizes.get(&topic_partition) {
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

fn replicas(partition: &Partition) -> Html {
    let is_in_sync = |id: &NodeId| partition.in_sync.contains(id);
    html! {
        @for id in &partition.replicas {
            @if is_in_sync(id) { span.state { (id) } } @else { span.state.poor { (id) " out of sync" } }
            " "
        }
    }
}
