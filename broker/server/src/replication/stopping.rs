//! The last work of a stopping broker's replicas (docs/decisions/handovers.md).
//!
//! Any complete replica may lead after a restart. So no record that was acknowledged with `acks=1`
//! is safe until all of them have it. A stopping leader seals its partitions and waits for its
//! followers, and a stopping follower keeps fetching until its leaders have nothing new. Neither
//! needs a controller, which may have stopped first.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::MinAcks;
use engine::metadata::Partition;
use protocol::ids::{NodeId, Offset, TopicName};
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::Replication;
use crate::logs::hosted::{HostedPartition, Key};

/// The interval at which the progress of replicas is read.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The maximum number of partitions for which a stopping broker logs the unreplicated offsets.
const LOGGED_MAX: usize = 100;

/// A limit on the time without progress.
#[derive(Debug)]
pub(crate) struct ProgressTimer<T> {
    last: Option<T>,
    changed_at: Instant,
}

impl<T: PartialEq> ProgressTimer<T> {
    pub(crate) fn new() -> Self {
        Self { last: None, changed_at: Instant::now() }
    }

    /// Returns the time for which the work has been in this state.
    pub(crate) fn stalled_for(&mut self, state: T) -> Duration {
        if self.last.as_ref() != Some(&state) {
            self.last = Some(state);
            self.changed_at = Instant::now();
        }
        self.changed_at.elapsed()
    }
}

/// Seals the replicated partitions that this broker leads, apart from those with a successor, which
/// are sealed in their turn.
pub(crate) fn seal_without_successor(replication: &Replication) {
    let me = Some(replication.node.id);
    seal(&replicas(replication, |partition| {
        partition.leader == me && partition.successor.is_none()
    }));
}

/// Seals all replicated partitions that this broker leads, and returns them.
pub(crate) fn seal_all(replication: &Replication) -> Vec<Arc<HostedPartition>> {
    // A partition without a leader may still have one here, until the reconciler has run.
    let me = replication.node.id;
    let led = replicas(replication, |partition| partition.leader.is_none_or(|id| id == me));
    seal(&led);
    led
}

fn seal(partitions: &[Arc<HostedPartition>]) {
    for hosted in partitions {
        if let Ok(mut partition) = hosted.lock_briefly() {
            partition.seal_permanently();
        }
    }
}

/// Seals all partitions that this broker leads, and waits until each follower that could be elected
/// has their records. Gives up on a follower that has stopped fetching, or makes no progress.
pub(crate) async fn await_followers(replication: &Replication) {
    let node = &replication.node;
    let lease = &node.peers.lease;
    let limit = node.config().node.broker_session_timeout;
    let is_fetching = |id: NodeId| match lease.silent_for(id) {
        Some(time) => time < lease.silence_max(),
        None => node.image().brokers().is_active(id),
    };
    let mut waiting = seal_all(replication);
    let mut timer = ProgressTimer::new();
    loop {
        let image = node.image();
        let mut missing_records = 0;
        waiting.retain(|hosted| {
            let metadata = image.partition(&hosted.id.topic, hosted.id.partition);
            let Ok(partition) = hosted.lock_briefly() else { return false };
            if partition.leader().is_err() {
                // The reconciler may not have applied a handover to this broker yet.
                let is_elected = metadata.is_some_and(|it| it.leader == Some(node.id));
                return is_elected && hosted.unverified_reason().is_none();
            }
            let mut is_behind = false;
            for (id, end) in partition.lagging_followers() {
                if is_fetching(id) {
                    missing_records += partition.offsets().end.get() - end.get();
                    is_behind = true;
                }
            }
            is_behind
        });
        if waiting.is_empty() || timer.stalled_for((waiting.len(), missing_records)) >= limit {
            return;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits until the leaders have taken this fenced broker out of their ISRs. Until then, their
/// producers depend on its fetches.
pub(crate) async fn await_removal_from_isrs(replication: &Replication) {
    let node = &replication.node;
    let mut waiting = replicas(replication, |partition| is_in_sync_follower(partition, node.id));
    let mut timer = ProgressTimer::new();
    let mut checked = None;
    while !waiting.is_empty() && timer.stalled_for(waiting.len()) < node.peers.lease.silence_max() {
        sleep(POLL_INTERVAL).await;
        // A check reads many partitions, so it is repeated only if its result can have changed.
        let gone = replication.partitions.following.failed_leaders();
        let state = Some((node.controller.applied(), gone.clone()));
        if std::mem::replace(&mut checked, state) == checked {
            continue;
        }
        let image = node.image();
        waiting.retain(|hosted| {
            let Some(partition) = image.partition(&hosted.id.topic, hosted.id.partition) else {
                return false;
            };
            is_in_sync_follower(partition, node.id)
                && partition.leader.is_some_and(|leader| !gone.contains(&leader))
        });
    }
}

fn is_in_sync_follower(partition: &Partition, id: NodeId) -> bool {
    partition.leader.is_some_and(|leader| leader != id) && partition.isr.contains(&id)
}

/// Keeps fetching the partitions for which this broker could be elected, and whose leaders answer
/// `acks=1` at once, until these have nothing new. A leader that is not stopping may never get
/// there, so this takes a session timeout at most.
pub(crate) async fn await_leaders(replication: &Replication) {
    let node = &replication.node;
    let following = &replication.partitions.following;
    let is_at_risk = |hosted: &Arc<HostedPartition>| {
        let config = replication.partitions.hosted_with_config(hosted.key());
        config.is_some_and(|(_, config)| config.min_acks != MinAcks::All)
    };
    let mut waiting = replicas(replication, |partition| is_complete_follower(partition, node.id));
    waiting.retain(is_at_risk);

    let deadline = Instant::now() + node.config().node.broker_session_timeout;
    // The end of each log, and the rounds of its fetcher when that end was first seen.
    let mut seen: BTreeMap<Key, (Offset, u64)> = BTreeMap::new();
    while !waiting.is_empty() && Instant::now() < deadline {
        let image = node.image();
        let stalled = following.stalled_leaders(node.peers.lease.silence_max());
        waiting.retain(|hosted| {
            let metadata = image.partition(&hosted.id.topic, hosted.id.partition);
            let Some(source) = following.source_of(hosted.key()) else { return false };
            // The rounds are read first, so that the end includes their records.
            let rounds = source.rounds();
            let Ok(end) = hosted.lock_briefly().map(|partition| partition.offsets().end) else {
                return false;
            };
            let (seen_end, seen_rounds) = seen.entry(hosted.key()).or_insert((end, rounds));
            if *seen_end != end {
                (*seen_end, *seen_rounds) = (end, source.rounds());
            }
            // The first response may have left the leader before its last append.
            let is_quiet = rounds.abs_diff(*seen_rounds) >= 2;
            metadata.is_some_and(|partition| is_complete_follower(partition, node.id))
                && !is_quiet
                && !stalled.contains_key(&source.leader)
        });
        sleep(POLL_INTERVAL).await;
    }
}

fn is_complete_follower(partition: &Partition, id: NodeId) -> bool {
    let is_complete = partition.isr.contains(&id) || partition.eligible.contains(&id);
    is_complete && partition.leader.is_some_and(|leader| leader != id)
}

/// Logs the offsets of these partitions that a replica which could be elected may lack.
pub(crate) fn warn_of_unreplicated(replication: &Replication, led: &[Arc<HostedPartition>]) {
    let mut partitions_at_risk = 0;
    for hosted in led {
        let config = replication.partitions.hosted_with_config(hosted.key());
        if config.is_none_or(|(_, config)| config.min_acks == MinAcks::All) {
            continue;
        }
        let Ok(partition) = hosted.lock_briefly() else { continue };
        let offsets = partition.offsets();
        if partition.lagging_followers().is_empty() || offsets.high_watermark == offsets.end {
            continue;
        }
        partitions_at_risk += 1;
        if partitions_at_risk <= LOGGED_MAX {
            warn!(
                partition = %hosted.id,
                from = offsets.high_watermark.get(),
                up_to = offsets.end.get(),
                "stopping without a successor. If another replica leads before this broker is back, the records at these offsets that were written with acks=1 may be lost"
            );
        }
    }
    if partitions_at_risk > LOGGED_MAX {
        warn!(count = partitions_at_risk - LOGGED_MAX, "more partitions have such records");
    }
}

/// Returns this broker's replicas that match, of the partitions that [need a seal](needs_seal).
fn replicas(
    replication: &Replication,
    matches: impl Fn(&Partition) -> bool,
) -> Vec<Arc<HostedPartition>> {
    let image = replication.node.image();
    let hosted_topics = replication.partitions.registry.topics();
    let mut found = Vec::new();
    for topic in image.topics().iter() {
        for (index, metadata) in topic.numbered() {
            if needs_seal(&topic.name, metadata.replicas.len())
                && matches(metadata)
                && let Some(hosted_topic) = hosted_topics.by_id(topic.id)
                && let Some(hosted) = hosted_topic.partition(index)
            {
                found.push(Arc::clone(hosted));
            }
        }
    }
    found
}

/// Returns whether a stopping leader must refuse a partition's records. Coordinators acknowledge
/// only replicated records, and a single replica leads again after the restart, with all of its own.
pub(crate) fn needs_seal(topic: &TopicName, replicas: usize) -> bool {
    !topic.is_internal() && replicas > 1
}
