//! The invariants of a link, in addition to the [guarantees](crate::sim::check) that every
//! cluster gives to its clients.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::admin::Admin;
use client::consumer::Record;
use client::offsets::Isolation;
use protocol::ids::{Offset, TopicName, TopicPartition};
use tokio::time::{Instant, sleep};

use super::Pair;
use super::migration::TIMEOUT;
use crate::sim::check::{Evidence, Violation};
use crate::sim::history::Event;
use crate::sim::nemesis::FaultCounts;
use crate::sim::plan::{EVENTS, METRICS, METRICS_PARTITIONS};
use crate::sim::replicas::longest;
use crate::sim::saved::{Fact, SavedLogs};
use crate::sim::topics::{COORDINATORS, events, partitions_of};
use crate::sim::workload::{Logs, read};
use crate::sim::world::World;

/// The interval at which acknowledged records are passed to the durability check of the cluster in
/// which new records originate.
const TICK: Duration = Duration::from_millis(20);
const TICKS_PER_OFFSET_CHECK: u32 = 50;

const INSPECTOR: u32 = 61;

/// Checks two invariants while the run lasts, and never returns:
///
/// - The cluster in which new records originate has every acknowledged record on its disks,
///   whichever cluster has acknowledged it.
/// - No committed offset is beyond the end of the log in the same cluster.
pub(super) async fn watch(pair: &Pair) {
    let mut sides = [&pair.source, &pair.target].map(|world| (world, Commits::default()));
    let mut tick = 0_u32;
    loop {
        sleep(TICK).await;
        let is_at_source = pair.state().is_none_or(|state| state.is_copy());
        let origin = if is_at_source { &pair.source } else { &pair.target };
        origin.durability.adopt(&pair.guaranteed);
        if tick.is_multiple_of(TICKS_PER_OFFSET_CHECK) {
            for (world, commits) in sides.iter_mut() {
                commits.check(world);
            }
        }
        tick += 1;
    }
}

/// The committed offsets on the disks of one cluster.
#[derive(Default)]
struct Commits {
    logs: BTreeMap<TopicPartition, SavedLogs>,
    /// The highest known end of each partition. A power cut may shorten a log after a valid commit,
    /// and so may the truncation of a copy.
    ends: BTreeMap<TopicPartition, Offset>,
    /// The number of times that this cluster had lost unsynced data at the previous check.
    losses: usize,
}

impl Commits {
    fn check(&mut self, world: &World) {
        let losses = world.history.count(&Event::UnsyncedLost(world.name));
        // The log may have grown and shrunk again since the previous check.
        let has_just_lost = std::mem::replace(&mut self.losses, losses) < losses;
        for topic_partition in events(EVENTS) {
            let now = longest(world, &topic_partition);
            let end = self.ends.entry(topic_partition).or_default();
            *end = now.max(*end);
        }
        for log in partitions_of(TopicName::CONSUMER_OFFSETS, COORDINATORS) {
            let saved = self.logs.entry(log.clone()).or_default();
            for id in world.shape.brokers() {
                saved.read(world, id, &log);
            }
            for (_, fact) in saved.ever() {
                let Fact::Commit { group, topic_partition, offset } = fact else { continue };
                let end = self.ends.entry(topic_partition.clone()).or_default();
                if *end < *offset && !has_just_lost && !awaits_retries(world) {
                    let side = world.name;
                    world.record_violation(format!(
                        "{side}: group {group} is at {topic_partition}@{offset}, but the log ends at {end}"
                    ));
                }
                *end = Offset::max(*end, *offset);
            }
        }
    }
}

/// Returns whether a record that was sent before this cluster's last loss is still unacknowledged.
/// A consumer may have read it, and may commit its offset before the producer has sent it again.
fn awaits_retries(world: &World) -> bool {
    let mut in_flight = BTreeSet::new();
    let mut at_loss = BTreeSet::new();
    for timed in world.history.events() {
        match timed.event {
            Event::Sent(record_id) => in_flight.extend([record_id]),
            Event::Acknowledged { record_id, .. } | Event::SendFailed { record_id, .. } => {
                in_flight.remove(&record_id);
            }
            Event::UnsyncedLost(name) if name == world.name => at_loss.clone_from(&in_flight),
            _ => {}
        }
    }
    !at_loss.is_disjoint(&in_flight)
}

/// Finds the records of moving clients that have failed. The faults are shorter than the delivery
/// timeout, so none may fail.
pub(super) fn failed_writes(evidence: &Evidence<'_>) -> Vec<Violation> {
    let failed = evidence.events.iter().filter_map(|timed| match &timed.event {
        Event::SendFailed { record_id, reason }
            if evidence.guarantees.contains_key(&record_id.writer) =>
        {
            Some(Violation {
                guarantee: "no write fails during a migration",
                found: format!("{record_id}: {reason}"),
            })
        }
        _ => None,
    });
    failed.collect()
}

/// Waits until consumers find the source's records at the same offsets here, and returns those of
/// `events`. Reports a violation on timeout. The copy of the metrics topic may have stopped instead, but
/// only if the source has lost records.
pub(super) async fn converge(pair: &Pair, counts: &mut FaultCounts) -> Logs {
    let Pair { source, target, .. } = pair;
    let limit = Instant::now() + TIMEOUT;
    let metrics = || partitions_of(METRICS, METRICS_PARTITIONS);
    loop {
        let stopped = pair.linked(METRICS).and_then(|topic| topic.stopped);
        let has_lost = source.history.count(&Event::UnsyncedLost(source.name)) > 0
            || metrics().any(|topic_partition| source.durability.has_restarted(&topic_partition));
        if let Some(reason) = stopped.as_ref().filter(|_| !has_lost) {
            target.record_violation(format!(
                "the copy of the metrics topic has stopped without a cause: {reason}"
            ));
        }
        let all: Vec<_> = events(EVENTS).chain(metrics().filter(|_| stopped.is_none())).collect();
        let theirs = logs(source, all.clone()).await;
        let mut ours = logs(target, all).await;
        let differing = ours.iter().find_map(|(topic_partition, ours)| {
            let theirs = theirs.get(topic_partition)?;
            // The switched topic has received more records here.
            let shared = if &*topic_partition.topic == EVENTS {
                theirs.len().min(ours.len())
            } else {
                ours.len()
            };
            Some((topic_partition, difference(&ours[..shared], theirs)?))
        });
        let links =
            Admin::new(target.cluster(INSPECTOR)).describe_links(None).await.unwrap_or_default();
        match differing {
            Some((topic_partition, offset)) if Instant::now() >= limit => {
                target.record_violation(format!(
                    "the clusters differ at {topic_partition}@{offset}: {links:?}"
                ));
                return Logs::new();
            }
            Some(_) => sleep(Duration::from_secs(5)).await,
            None => {
                counts.extend(stopped.map(|_| ("stopped copy", 1_u32)));
                let is_truncated = links
                    .iter()
                    .flat_map(|link| &link.events)
                    .any(|event| event.contains("truncated"));
                if is_truncated {
                    counts.insert("truncated copy", 1_u32);
                }
                ours.retain(|topic_partition, _| &*topic_partition.topic == EVENTS);
                return ours;
            }
        }
    }
}

async fn logs(world: &World, partitions: Vec<TopicPartition>) -> Logs {
    let admin = Admin::new(world.cluster(INSPECTOR));
    Box::pin(read(world, &admin, partitions, Isolation::ReadUncommitted)).await.unwrap_or_default()
}

/// Returns the first offset at which two logs differ.
fn difference(one: &[Record], other: &[Record]) -> Option<Offset> {
    let content = |log: &[Record], at: usize| {
        log.get(at).map(|it| (it.offset, it.timestamp, it.key.clone(), it.value.clone()))
    };
    let at = (0..one.len().max(other.len())).find(|at| content(one, *at) != content(other, *at))?;
    one.get(at).or(other.get(at)).map(|record| record.offset)
}
