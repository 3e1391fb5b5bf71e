//! Compares the logs of both clusters. Before the switch, the source must have the last batch of
//! each copy. After it, the source's logs must not grow.

use std::collections::BTreeMap;

use client::admin::Admin;
use client::cluster::ClusterView;
use client::consumer::Peek;
use client::{Cluster, Error};
use engine::controller::linked_topics;
use engine::link::{Check, FailedPrecondition, have_diverged};
use engine::metadata::{Image, LinkedTopic};
use futures::future::join_all;
use protocol::Isolation;
use protocol::ids::{Offset, TopicPartition};
use protocol::link::LinkAction;

use crate::link::LinkManager;
use crate::link::change::context::{ChangeContext, partitions_of};
use crate::link::change::groups::CONCURRENT_MAX;
use crate::link::change::observe::ends;
use crate::link::sources::LinkSource;

/// A partition that both clusters have, with its ends.
struct PartitionEnds {
    partition: TopicPartition,
    target: Offset,
    source: Offset,
    is_stopped: bool,
}

/// Returns the failed preconditions in the logs of a link that is about to change its state.
pub(super) async fn compare(
    context: &ChangeContext,
    view: &ClusterView,
) -> Result<Vec<FailedPrecondition>, Error> {
    if !context.state.is_copy() {
        return Ok(Vec::from_iter(late_records(&context.manager, &context.source, view).await?));
    }
    let pairs = pairs(context, view).await?;
    let mut found = Vec::from_iter(Box::pin(diverged(context, &pairs)).await?);
    // A switch waits for these records instead.
    if context.change.action == LinkAction::Finish {
        let mut behind = Vec::new();
        for pair in pairs.iter().filter(|pair| pair.target < pair.source) {
            behind.push(describe_range(&pair.partition, pair.target, pair.source));
        }
        found.extend(FailedPrecondition::of(
            Check::Logs,
            "records have not been copied",
            behind,
            "",
        ));
    }
    Ok(found)
}

/// Finds the records that the source has gained since the switch.
pub(in crate::link) async fn late_records(
    manager: &LinkManager,
    source: &LinkSource,
    view: &ClusterView,
) -> Result<Option<FailedPrecondition>, Error> {
    let image = manager.node.image();
    let shared = shared_partitions(&source.spec.name, &image, view);
    let partitions = Vec::from_iter(shared.keys().cloned());
    let source_admin = Admin::new(source.cluster.clone());
    let mut late = Vec::new();
    for (partition, end) in ends(&source_admin, &partitions, Isolation::ReadUncommitted).await? {
        let index = usize::try_from(partition.partition.get()).unwrap_or(usize::MAX);
        let at_switch = shared.get(&partition).and_then(|linked| linked.switch_offsets.get(index));
        if let Some(at_switch) = at_switch.filter(|at_switch| **at_switch < end) {
            late.push(describe_range(&partition, *at_switch, end));
        }
    }
    let problem = "producers have written to the source since the switch";
    let remedy = "Move them here, copy these records if you need them, and finish with --force.";
    Ok(FailedPrecondition::of(Check::Logs, problem, late, remedy))
}

/// Describes the offsets from `first` up to `end`, which is exclusive.
fn describe_range(partition: &TopicPartition, first: Offset, end: Offset) -> String {
    format!("{partition} (offsets {first} to {})", end.get() - 1)
}

/// Returns the linked partitions that the source still has, each with the state of its topic.
fn shared_partitions<'a>(
    link: &'a str,
    image: &'a Image,
    view: &ClusterView,
) -> BTreeMap<TopicPartition, &'a LinkedTopic> {
    let mut shared = BTreeMap::new();
    for (topic, linked) in linked_topics(link, image) {
        if view.topics.get(&topic.name).is_none_or(|theirs| linked.is_recreated_as(theirs.id)) {
            continue;
        }
        for partition in partitions_of(topic) {
            if view.partition(&partition).is_some() {
                shared.insert(partition, linked);
            }
        }
    }
    shared
}

async fn pairs(context: &ChangeContext, view: &ClusterView) -> Result<Vec<PartitionEnds>, Error> {
    let image = context.manager.node.image();
    let shared = shared_partitions(&context.change.link, &image, view);
    let partitions = Vec::from_iter(shared.keys().cloned());
    // The copy is read first, so that new records cannot make it appear longer than its source.
    let ours = ends(&context.target, &partitions, Isolation::ReadUncommitted).await?;
    let theirs = ends(&context.source_admin, &partitions, Isolation::ReadUncommitted).await?;
    let mut pairs = Vec::new();
    for (partition, linked) in shared {
        if let (Some(&target), Some(&source)) = (ours.get(&partition), theirs.get(&partition)) {
            pairs.push(PartitionEnds {
                partition,
                target,
                source,
                is_stopped: linked.stopped.is_some(),
            });
        }
    }
    Ok(pairs)
}

/// Finds the copies that have records which the source lacks.
async fn diverged(
    context: &ChangeContext,
    pairs: &[PartitionEnds],
) -> Result<Option<FailedPrecondition>, Error> {
    let ours = context.target.cluster();
    let theirs = context.source_admin.cluster().with_dedicated_connections();
    let mut diverged = Vec::new();
    for pairs in pairs.chunks(CONCURRENT_MAX) {
        let comparing = Vec::from_iter(pairs.iter().map(|pair| pair.has_diverged(ours, &theirs)));
        for (pair, has_diverged) in pairs.iter().zip(join_all(comparing).await) {
            if has_diverged? {
                let PartitionEnds { partition, target, source, .. } = pair;
                let ends = format!("it ends at {target} here, and at {source} at the source");
                diverged.push(format!("{partition} ({ends})"));
            }
        }
    }
    let problem = "the source has lost records that the copy has";
    Ok(FailedPrecondition::of(
        Check::Logs,
        problem,
        diverged,
        "Wait until the copy is truncated or stopped.",
    ))
}

impl PartitionEnds {
    /// Returns whether the copy has records that the source lacks.
    async fn has_diverged(&self, ours: &Cluster, theirs: &Cluster) -> Result<bool, Error> {
        if self.target > self.source {
            return Ok(true);
        }
        // A stopped copy is a failed precondition in any case, and may not be readable.
        if self.target == Offset::ZERO || self.is_stopped {
            return Ok(false);
        }
        let last = Offset(self.target.get() - 1);
        let header = async |cluster: &Cluster| {
            cluster.retrying(|| Peek::batch_header(cluster, &self.partition, last)).await
        };
        let our_batch = Box::pin(header(ours)).await?;
        let their_batch = Box::pin(header(theirs)).await?;
        // If retention or compaction has removed a batch, the copier's check of the epochs remains.
        Ok(have_diverged(last, our_batch, their_batch).unwrap_or(false))
    }
}
