//! Handovers: the leader's part in a planned change of leader (docs/decisions/handovers.md).
//!
//! ```text
//! the metadata names a successor
//!   │ share groups finish the records that they hold     group.share.handover.timeout.ms at most
//!   │ the partition is sealed, and the successor catches up     broker.session.timeout.ms at most
//!   ▼ the controller is told, until the metadata changes
//! the successor leads, or the handover is cancelled
//! ```
//!
//! This task follows the metadata, and keeps nothing but the times at which its waits began. The
//! controller's part is in `engine::controller::handovers`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{CompleteHandovers, Condition, SealedPartition};
use engine::metadata::{Anomaly, Image};
use protocol::ids::NodeId;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::Replication;
use crate::logs::hosted::{HostedPartition, Key};

/// The maximum number of partitions that are sealed at once. Their producers wait for all of them.
const SEALED_MAX: usize = 1_000;

/// The maximum number of partitions whose unreplicated records a stop logs.
const LOGGED_MAX: usize = 100;

/// The first interval between two looks at the successors. It doubles while nothing happens.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(1);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(20);

/// The time limit for the controller's reply.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay before a request that has failed is repeated.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// A handover in progress.
#[derive(Debug)]
struct Handover {
    hosted: Arc<HostedPartition>,
    successor: NodeId,
    partition_epoch: i32,
    began: Instant,
    /// The time at which the wait for share groups ended, and the one for the successor began.
    sealed_at: Option<Instant>,
    has_warned: bool,
}

/// Runs until it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    // The reconciler signals this after each pass, so the partitions already have their new epochs.
    let mut reconciled = replication.partitions.registry.changed.subscribe();
    let mut handovers = BTreeMap::new();
    let mut poll_interval = POLL_INTERVAL_MIN;
    let mut is_suspended = false;
    loop {
        handovers = current_handovers(&replication, &replication.node.image(), handovers);
        if is_suspended != replication.node.peers.is_unanswered() {
            is_suspended = !is_suspended;
            // Share groups pause for a handover only while it can end.
            replication.queues.wake_all();
        }
        if is_suspended {
            // A cluster whose controllers are down must keep serving.
            for handover in handovers.values_mut() {
                handover.suspend();
            }
        } else {
            let partitions = advance(&replication, &mut handovers);
            if !partitions.is_empty() {
                complete(&replication, partitions).await;
                poll_interval = POLL_INTERVAL_MIN;
            }
        }
        let has_changed = if handovers.is_empty() {
            reconciled.changed().await.is_ok()
        } else {
            timeout(poll_interval, reconciled.changed()).await.is_ok()
        };
        poll_interval =
            if has_changed { POLL_INTERVAL_MIN } else { POLL_INTERVAL_MAX.min(2 * poll_interval) };
    }
}

/// Seals the replicated partitions that no other broker has taken over from this one, which stops.
/// Logs the offsets above their high watermarks, which other replicas may lack.
pub(crate) fn seal_remaining(replication: &Replication) {
    let image = replication.node.image();
    let topics = replication.partitions.registry.topics();
    let mut at_risk = 0;
    for topic in image.topics().iter().filter(|topic| !topic.name.is_internal()) {
        for (index, known) in topic.numbered() {
            let has_moved = known.leader.is_some_and(|leader| leader != replication.node.id);
            if has_moved || known.replicas.len() == 1 {
                continue;
            }
            let hosted = topics.by_id(topic.id).and_then(|hosted| hosted.partition(index));
            let Some(Ok(mut partition)) = hosted.map(|hosted| hosted.lock_briefly()) else {
                continue;
            };
            partition.seal_permanently();
            let offsets = partition.offsets();
            if offsets.high_watermark == offsets.end {
                continue;
            }
            at_risk += 1;
            if at_risk <= LOGGED_MAX {
                warn!(partition = %format_args!("{}-{index}", topic.name), from = offsets.high_watermark.get(), up_to = offsets.end.get(), "stopping without a successor. If another replica leads before this broker is back, the records at these offsets that were written with acks=1 may be lost");
            }
        }
    }
    if at_risk > LOGGED_MAX {
        warn!(count = at_risk - LOGGED_MAX, "more partitions have such records");
    }
}

/// Returns the handovers that an image asks of this broker. Those in `known` keep their progress.
fn current_handovers(
    replication: &Replication,
    image: &Image,
    mut known: BTreeMap<Key, Handover>,
) -> BTreeMap<Key, Handover> {
    let topics = replication.partitions.registry.topics();
    let mut current = BTreeMap::new();
    for (topic, index, partition) in image.topics().with_anomaly(Anomaly::HandingOver) {
        if partition.leader != Some(replication.node.id) {
            continue;
        }
        // The reconciler may still be creating the log. If that fails, the controller is told.
        let Some(hosted) = topics.by_id(topic.id).and_then(|it| it.partition(index)) else {
            continue;
        };
        let before = known.remove(&hosted.key());
        let handover = Handover {
            hosted: Arc::clone(hosted),
            successor: partition.successor.expect("the census lists it for its successor"),
            partition_epoch: partition.partition_epoch,
            began: before.as_ref().map_or_else(Instant::now, |before| before.began),
            sealed_at: before.as_ref().and_then(|before| before.sealed_at),
            has_warned: before.is_some_and(|before| before.has_warned),
        };
        current.insert(hosted.key(), handover);
    }
    current
}

/// Takes the next step of each handover. Returns the partitions that the controller may move.
fn advance(
    replication: &Replication,
    handovers: &mut BTreeMap<Key, Handover>,
) -> Vec<SealedPartition> {
    let mut sealed = handovers.values().filter(|handover| handover.sealed_at.is_some()).count();
    let mut ready = Vec::new();
    for handover in handovers.values_mut() {
        if handover.sealed_at.is_none() {
            if sealed >= SEALED_MAX || handover.waits_for_share_groups(replication) {
                continue;
            }
            handover.sealed_at = Some(Instant::now());
            sealed += 1;
        }
        ready.extend(handover.seal(replication));
    }
    ready
}

async fn complete(replication: &Replication, partitions: Vec<SealedPartition>) {
    let request =
        CompleteHandovers { id: replication.node.id, epoch: replication.node.epoch(), partitions };
    // A successful call returns once this broker's metadata has the decision.
    let reply = replication.node.controller.submit_within(request, REPLY_TIMEOUT).await;
    if !matches!(reply, Ok(Ok(()))) {
        sleep(RETRY_BACKOFF).await;
    }
}

impl Handover {
    /// Returns whether a share group holds records that the successor would deliver again, and
    /// there is still time for it to finish them.
    fn waits_for_share_groups(&self, replication: &Replication) -> bool {
        let Some(group) = replication.queues.undrained_group(self.hosted.key()) else {
            return false;
        };
        // A full disk refuses the producers meanwhile, and a stop has had its own wait.
        let is_full =
            replication.partitions.dirs[self.hosted.log_dir()].condition() != Condition::Healthy;
        let limit = replication.node.config().queues.share_handover_timeout;
        if is_full || limit.is_zero() || replication.is_shutting_down.load(Ordering::Relaxed) {
            return false;
        }
        if self.began.elapsed() < limit {
            return true;
        }
        warn!(%group, partition = %self.hosted.id, "a leader has waited group.share.handover.timeout.ms for a share group; the next one delivers its records again");
        false
    }

    /// Seals the partition, again after each change of its epoch. Returns it for the controller
    /// once the successor has caught up, or the time limit has passed.
    fn seal(&mut self, replication: &Replication) -> Option<SealedPartition> {
        let mut caught_up = Vec::new();
        let mut has_pending_acks = false;
        let mut unreplicated = None;
        if let Ok(mut partition) = self.hosted.lock_briefly()
            && partition.seal(self.partition_epoch)
        {
            if replication.is_shutting_down.load(Ordering::Relaxed) {
                partition.seal_permanently();
            }
            caught_up = partition.caught_up_followers();
            has_pending_acks = partition.has_pending_acks();
            unreplicated = Some(partition.offsets().high_watermark..partition.offsets().end);
        }
        let has_caught_up = caught_up.contains(&self.successor);
        let limit = replication.node.config().node.broker_session_timeout;
        let is_overdue = self.sealed_at.is_some_and(|at| at.elapsed() >= limit);
        if (!has_caught_up || has_pending_acks) && !is_overdue {
            return None;
        }
        if !has_caught_up && !std::mem::replace(&mut self.has_warned, true) {
            warn!(partition = %self.hosted.id, successor = %self.successor, from = unreplicated.as_ref().map(|it| it.start.get()), up_to = unreplicated.map(|it| it.end.get()), "a successor has not caught up within broker.session.timeout.ms. If this broker is stopping, the records at these offsets that were written with acks=1 may be lost. Otherwise it stays the leader");
        }
        // If the partition is still handed over after the controller's decision, that is a new try.
        if is_overdue {
            self.sealed_at = None;
        }
        Some(SealedPartition {
            topic_id: self.hosted.topic_id,
            partition: self.hosted.id.partition,
            partition_epoch: self.partition_epoch,
            caught_up,
        })
    }

    /// Accepts records again. The handover starts over when a controller answers.
    fn suspend(&mut self) {
        self.began = Instant::now();
        self.sealed_at = None;
        if let Ok(mut partition) = self.hosted.lock_briefly()
            && partition.is_sealed()
        {
            partition.unseal();
        }
    }
}
