//! The part of a group's page that shows the unfinished records of a share group, and explains
//! them.

use client::admin::{QueueState, Queues, Resource};
use client::replay::TOPIC_KEY;
use futures::future::join;
use maud::{Html, html};
use protocol::extension::{DescribeQueues, Queue};
use protocol::ids::{TopicName, TopicPartition};

use super::context::PageContext;
use super::layout::scrolling_table;
use super::widgets::or_dash;
use super::{numbers, paging, replay};
use crate::consumers::GroupLag;
use crate::query::ClusterQuery;

/// The maximum number of reasons on a page.
const REASONS_MAX: usize = 20;

/// Renders the reasons, and the partitions. `page` and `address` are those of the list of
/// partitions.
pub(super) async fn section(
    context: &PageContext,
    cluster_query: &ClusterQuery,
    group: &GroupLag,
    page: &str,
    address: &str,
) -> Html {
    let name = &group.description.group;
    let request = DescribeQueues { group: name.clone() };
    let resource = [Resource::Group(name.clone())];
    let (records, settings) = join(
        cluster_query.ask_all(&request, "describe the records of a share group"),
        cluster_query.call(cluster_query.admin.describe_configs(&resource)),
    )
    .await;
    let settings = settings.into_iter().flatten().flat_map(|(_, settings)| settings).flatten();
    let settings =
        Vec::from_iter(settings.filter(|entry| entry.source == client::admin::ConfigSource::Group));
    let queues = Queues::new(
        group.starts.clone(),
        records.into_iter().map(|(_, queue)| queue),
        cluster_query.is_complete(),
    );
    let topic = settings
        .iter()
        .find(|entry| entry.name == TOPIC_KEY)
        .and_then(|entry| entry.value.as_deref());
    let dead_letters = match topic.and_then(|topic| TopicName::new(topic).ok()) {
        Some(topic) => Box::pin(replay::section(context, cluster_query, name, &topic)).await,
        None => Html::default(),
    };
    let reasons = queues.reasons(&group.description);
    let mut by_lag = Vec::from_iter(&queues.partitions);
    by_lag.sort_by_key(|(_, partition)| std::cmp::Reverse(partition.offset.lag));
    let (shown, links) = paging::page(&by_lag, page, address);
    html! {
        @if !reasons.is_empty() {
            h2 { "Why records are waiting" }
            ul {
                @for (topic_partition, reason) in reasons.iter().take(REASONS_MAX) { li { @if let Some(topic_partition) = topic_partition { code { (topic_partition) } " " } (reason) } }
                @if reasons.len() > REASONS_MAX { li { "and " (reasons.len() - REASONS_MAX) " more" } }
            }
        }
        h2 { "Partitions" }
        @if shown.is_empty() { p.quiet { "No partitions of the group are known." } } @else { (partitions(shown)) (links) }
        (dead_letters)
        @if !settings.is_empty() {
            h2 { "Settings" }
            ul { @for entry in settings { li { code { (entry.name) "=" (entry.value.unwrap_or_default()) } } } }
        }
    }
}

fn partitions(shown: &[(&TopicPartition, &QueueState)]) -> Html {
    let head = html! {
        th scope="col" { "Topic" }
        @for label in ["Partition", "First unfinished", "Lag"] { th.number scope="col" { (label) } }
        @for label in ["Held", "Waiting", "Blocked by key", "Archiving"] { th.number.wide scope="col" { (label) } }
    };
    let counts =
        |queue: &Queue| [queue.held, queue.waiting, queue.blocked, queue.archiving].map(Some);
    let body = html! {
        @for (topic_partition, state) in shown {
            tr {
                td.name { a href={ "/topics/" (topic_partition.topic) } { (topic_partition.topic) } }
                td.number { (topic_partition.partition) }
                td.number {
                    @match state.offset.start {
                        Some(start) => a.cell href={ "/topics/" (topic_partition.topic) "/records?order=oldest&partition=" (topic_partition.partition) "&offset=" (start) } {
                            (numbers::whole(start.get()))
                        },
                        None => "–",
                    }
                }
                td.number { (or_dash(state.offset.lag.map(numbers::whole))) }
                @for count in state.records.as_ref().map(counts).unwrap_or_default() { td.number.wide { (or_dash(count.map(numbers::whole))) } }
            }
        }
    };
    scrolling_table("Partitions", &head, &body)
}
