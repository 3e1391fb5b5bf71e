//! The parts of topics that are in the object store. Other clusters, and those without a store,
//! report none.

use std::collections::BTreeSet;

use client::admin::Admin;
use client::cluster::Topic;
use futures::future::join_all;
use protocol::extension::{DescribeUploads, PartitionUploads};
use protocol::ids::NodeId;

use crate::failure::Outcome;
use crate::output::{Cell, Column, Listing, Page};

const DOING: &str = "describe the uploads";

const PARTITIONS: &[Column] = &[
    Column::number("partition"),
    Column::number("local_start_offset").titled("local start"),
    Column::number("remote_end_offset").titled("uploaded to"),
    Column::number("local_bytes"),
    Column::number("remote_bytes").essential(),
    Column::number("upload_lag_bytes").essential(),
];

/// Returns all partitions, each with its leader. Records in `outcome` if only some brokers report
/// theirs.
pub(super) async fn of_all(
    admin: &Admin,
    outcome: &mut Outcome,
) -> Vec<(NodeId, PartitionUploads)> {
    match admin.ask_all(&DescribeUploads::default(), DOING).await {
        Ok(list) if !list.items.is_empty() => outcome.record_partial(list),
        _ => Vec::new(),
    }
}

/// Returns the partitions of these topics whose leaders respond. Each leader gets one request.
pub(super) async fn of_topics(admin: &Admin, topics: &[&Topic]) -> Vec<PartitionUploads> {
    let names = topics.iter().map(|topic| topic.name.to_string());
    let request = DescribeUploads { topics: names.collect() };
    let partitions = topics.iter().flat_map(|topic| topic.partitions.iter());
    let leaders = BTreeSet::from_iter(partitions.filter_map(|one| one.leader));
    let responses = join_all(leaders.into_iter().map(|id| admin.ask(id, &request, DOING))).await;
    responses.into_iter().flatten().flatten().collect()
}

/// Returns the partitions of a topic whose leaders respond, in order.
pub(super) async fn of_topic(admin: &Admin, topic: &Topic) -> Vec<PartitionUploads> {
    let mut all = of_topics(admin, &[topic]).await;
    all.sort_by_key(|uploads| uploads.partition);
    all.dedup_by_key(|uploads| uploads.partition);
    all
}

/// Returns the cells `backed_up`, `remote_bytes` and `upload_lag_bytes` for some partitions of one
/// topic. Without any, they are unknown.
pub(super) fn totals(partitions: &[PartitionUploads]) -> [Cell; 3] {
    let known = Some(partitions).filter(|all| !all.is_empty());
    [
        known.map(|all| all.iter().all(|uploads| uploads.is_backed_up)).into(),
        Cell::bytes(
            known.and_then(|all| {
                all.iter().map(|uploads| uploads.remote_bytes).sum::<Option<i64>>()
            }),
        ),
        Cell::bytes(known.map(|all| all.iter().map(|uploads| uploads.lag_bytes).sum::<i64>())),
    ]
}

/// Adds the totals and the partitions to the page of a topic, if there are any.
pub(super) fn add_to(page: Page, topic: &Topic, partitions: &[PartitionUploads]) -> Page {
    if partitions.is_empty() {
        return page;
    }
    let mut listing = Listing::new(PARTITIONS);
    for uploads in partitions {
        listing.row([
            uploads.partition.into(),
            uploads.local_start.into(),
            uploads.remote_end.into(),
            Cell::bytes(Some(uploads.local_bytes)),
            Cell::bytes(uploads.remote_bytes),
            Cell::bytes(Some(uploads.lag_bytes)),
        ]);
    }
    let are_all = partitions.len() == topic.partitions.len();
    let [backed_up, remote, lag] = totals(partitions);
    page.fact("backed_up", backed_up)
        .fact("remote_bytes", are_all.then_some(remote))
        .fact("upload_lag_bytes", are_all.then_some(lag))
        .part("store", listing)
}
