//! `/transactions`: the open transactions of the cluster, and the partitions in which they block
//! consumers.

use std::time::Duration;

use client::admin::{Isolation, OffsetAt, TransactionDescription, TransactionFilter};
use client::cluster::TopicSelection;
use futures::future::join;
use maud::{Html, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{Offset, TimestampMs, TopicName, TopicPartition};

use super::context::{PageContext, PageError, with_notes};
use super::controls::badge;
use super::layout::scrolling_table;
use super::numbers;
use super::words::NONE_FOUND;
use crate::query::ClusterQuery;
use crate::transactions::BlockingTransaction;

/// The maximum number of transactions, and of partitions, that are described.
const DESCRIBED_MAX: usize = 500;

type Open = Vec<(String, TransactionDescription)>;
/// A partition with its last stable offset, and the transaction that begins there if the user may
/// see it.
type Blocked = (TopicPartition, Offset, Option<BlockingTransaction>);

pub(super) async fn page(context: PageContext) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let (open, blocked) =
        Box::pin(join(open(&cluster_query), blocked(&context, &cluster_query))).await;
    let none = |text: &'static str| if cluster_query.is_complete() { text } else { NONE_FOUND };
    let content = html! {
        h1 { "Transactions" }
        h2 { "Open transactions" }
        @if open.is_empty() { p.quiet { (none("No transaction is open.")) } } @else { (open_table(&context, &open)) }
        h2 { "Partitions with an open transaction" }
        @if blocked.is_empty() { p.quiet { (none("None.")) } } @else {
            (blocked_table(&context, &blocked, &open))
            p.quiet { "A " code { "read_committed" } " consumer waits at the first record of a transaction until the transaction ends." }
        }
        h2 { "On the command line" }
        pre.command { "sapwood txn list --states ongoing\nsapwood txn find-hanging" }
    };
    Ok(with_notes(&cluster_query, "Transactions", "/transactions", &content))
}

/// Returns the open transactions, oldest first.
async fn open(cluster_query: &ClusterQuery) -> Open {
    cluster_query.check_coordinators(TopicName::TRANSACTION_STATE);
    let states = ["Ongoing", "PrepareCommit", "PrepareAbort"].map(String::from).into();
    let admin = &cluster_query.admin;
    let filter = TransactionFilter { states, ..TransactionFilter::default() };
    let lists =
        cluster_query.reachable.iter().map(|id| admin.list_transactions_of(*id, &filter)).collect();
    let mut listed: Vec<_> = cluster_query.get_all(lists).await.into_iter().flatten().collect();
    limit(cluster_query, &mut listed, "open transactions");
    let mut requests = Vec::new();
    for one in listed {
        requests.push(async move {
            admin.describe_transaction(&one.id).await.map(|found| (one.id, found))
        });
    }
    let mut open = cluster_query.get_all(requests).await;
    open.sort_by_key(|(_, transaction)| transaction.started);
    open
}

/// Returns the partitions whose last stable offset is behind their high watermark, the longest idle
/// first.
async fn blocked(context: &PageContext, cluster_query: &ClusterQuery) -> Vec<Blocked> {
    let view = cluster_query
        .get(cluster_query.cluster().refresh(TopicSelection::All))
        .await
        .unwrap_or_default();
    let all: Vec<_> = view.topics.values().flat_map(|topic| topic.topic_partitions()).collect();
    // The ends are listed first, so that records which arrive in between do not look like an open
    // transaction.
    let ends = cluster_query.offsets(&all, OffsetAt::End, Isolation::ReadUncommitted).await;
    let mut stable =
        Vec::from_iter(cluster_query.offsets(&all, OffsetAt::End, Isolation::ReadCommitted).await);
    stable.retain(|(topic_partition, stable)| {
        ends.get(topic_partition).is_some_and(|end| stable < end)
    });
    limit(cluster_query, &mut stable, "partitions with an open transaction");
    let mut readable: Vec<_> =
        stable.iter().map(|(topic_partition, _)| topic_partition.clone()).collect();
    readable.retain(|topic_partition| {
        context.may(Operation::Read, ResourceType::Topic, &topic_partition.topic)
    });
    let producers = cluster_query
        .get(cluster_query.admin.describe_producers(readable))
        .await
        .unwrap_or_default();
    let describe = |(partition, offset): (TopicPartition, Offset)| {
        let mut known = producers.get(&partition).into_iter().flatten().flatten();
        let blocking =
            known.find(|one| one.open_since == Some(offset)).map(|one| BlockingTransaction {
                partition: partition.clone(),
                offset,
                producer: one.id,
                idle: since(context, one.last_timestamp),
            });
        (partition, offset, blocking)
    };
    let mut blocked: Vec<Blocked> = stable.into_iter().map(describe).collect();
    blocked.sort_by_key(|(.., blocking)| std::cmp::Reverse(blocking.as_ref().map(|one| one.idle)));
    blocked
}

fn limit<T>(cluster_query: &ClusterQuery, items: &mut Vec<T>, what: &str) {
    if items.len() > DESCRIBED_MAX {
        cluster_query
            .add_note(format!("Only {DESCRIBED_MAX} of {} {what} are shown.", items.len()));
        items.truncate(DESCRIBED_MAX);
    }
}

fn since(context: &PageContext, time: TimestampMs) -> Duration {
    let millis = context.broker.platform().clock.wall().get().saturating_sub(time.get());
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}

fn open_table(context: &PageContext, open: &Open) -> Html {
    let head = html! {
        th scope="col" { "Transactional id" }
        th scope="col" { "State" }
        th.number scope="col" { "Open for" }
        th.number.wide scope="col" { "Timeout" }
        th.number.wide scope="col" { "Partitions" }
        th.number.wide scope="col" { "Coordinator" }
    };
    let body = html! {
        @for (id, transaction) in open {
            tr {
                td.name { (id) }
                td { (badge(&transaction.state)) }
                td.number { @if let Some(started) = transaction.started { (numbers::duration(since(context, started))) } }
                td.number.wide { (numbers::duration(Duration::from_millis(transaction.timeout_ms.unsigned_abs().into()))) }
                td.number.wide { (transaction.partitions.len()) }
                td.number.wide { (transaction.coordinator) }
            }
        }
    };
    scrolling_table("Open transactions", &head, &body)
}

fn blocked_table(context: &PageContext, blocked: &[Blocked], open: &Open) -> Html {
    let head = html! {
        th scope="col" { "Partition" }
        th.number.wide scope="col" { "From offset" }
        th.wide scope="col" { "Producer" }
        th.number scope="col" { "Last record" }
        th scope="col" { "Status" }
    };
    let body = html! {
        @for (partition, offset, blocking) in blocked {
            tr {
                td.name { a href={ "/topics/" (partition.topic) } { (partition) } }
                td.number.wide { (numbers::whole(offset.get())) }
                @if let Some(one) = blocking {
                    // The timestamp of a record can be older than its transaction, so the
                    // coordinator's start time takes precedence.
                    @let known = open.iter().find(|(_, known)| known.producer == one.producer && known.partitions.contains(partition));
                    td.wide { @match known { Some((id, _)) => (id), None => (one.producer) } }
                    td.number { (numbers::duration(one.idle)) " ago" }
                    td { (badge(if known.is_none() && one.is_late(&context.broker) { "hanging" } else { "open" })) }
                } @else {
                    td.wide { "–" } td.number { "–" } td { (badge("open")) }
                }
            }
        }
    };
    scrolling_table("Partitions with an open transaction", &head, &body)
}
