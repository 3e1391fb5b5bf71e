//! Handovers: the leader's part in a planned change of leader (docs/decisions/handovers.md).
//!
//! This is the leadership transfer of Raft (Ongaro's dissertation, section 3.10), applied to a
//! partition. A new leader that was elected at once could lack records that the old one has
//! acknowledged with `acks=1`. So a stop, an election, a reassignment and a full disk all take
//! these steps:
//!
//! 1. The controller names a *successor* in the metadata (`engine::controller::handovers`).
//! 2. The leader waits until share groups have finished the records that they hold, for
//!    `group.share.handover.timeout.ms` at most. Producers continue meanwhile.
//! 3. It *seals* the partition: it refuses records, so the end of the log stays fixed. The
//!    response, `NOT_LEADER_OR_FOLLOWER`, waits up to a second, to name the next leader.
//! 4. It waits until the successor has fetched up to that end, and no produce request waits for its
//!    acknowledgement, for `broker.session.timeout.ms` at most. A stopping broker waits for as long
//!    as the successor makes progress. No wait is for a follower that has gone [silent](SILENCE).
//! 5. It sends [`CompleteHandovers`], with the followers that have caught up.
//! 6. The controller moves the leadership. If no suitable follower has caught up, it cancels the
//!    handover instead, unless the leader is stopping.
//!
//! Either decision raises the partition epoch, and a seal lasts for only one partition epoch. The
//! request is a compare-and-swap on that epoch, so it is safe to repeat, and a delayed copy cannot
//! move a partition that has accepted records in a later epoch. The exception is a leader that no
//! controller has answered for a session timeout: it [ends the seal](Handover::suspend) within the
//! epoch, so a delayed request can then lose records that were written with `acks=1`. A broker that
//! is shutting down keeps its partitions sealed, even if their handovers are cancelled.
//!
//! Many handovers go in steps. The busy partitions have the first steps to themselves, so that their
//! producers do not wait for the work on idle ones.
//!
//! The metadata is the only durable state. This task keeps just the times at which its waits began.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{CompleteHandovers, Condition, SealedPartition};
use engine::metadata::{Anomaly, Image};
use engine::partition::Eviction;
use protocol::ids::{NodeId, Offset};
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::Replication;
use crate::logs::hosted::{HostedPartition, Key};

/// The maximum number of sealed partitions that wait for their successors at once, because their
/// producers wait for all of them.
const SEALED_MAX: usize = 1_000;

/// The time by which a follower's next fetch may be overdue before it counts as silent, and a
/// handover does without it. A mistake loses nothing: the follower leaves the ISR for a
/// moment, or another one becomes the leader.
const SILENCE: Duration = Duration::from_millis(300);

/// The first interval at which the progress of handovers is polled. It doubles while none ends.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(1);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(20);

/// The delay before a request that has failed is repeated.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// A handover in progress.
#[derive(Debug)]
struct Handover {
    hosted: Arc<HostedPartition>,
    successor: NodeId,
    /// The partition epoch in the latest image. The seal and the request are valid only for it.
    partition_epoch: i32,
    /// The time at which the wait for share groups began.
    began: Instant,
    /// The time at which the wait for the successor began; `None` before step 3.
    sealed_at: Option<Instant>,
    /// The successor's log end offset while it lacks records, and the time of its last progress.
    progress: Option<(Offset, Instant)>,
    /// True once the timeout of the successor has been logged.
    has_warned: bool,
    /// The bytes that producers had written lately when the handover was last read from the image.
    recent_bytes: u64,
}

/// The progress of replication in a sealed partition.
#[derive(Debug, Default)]
struct SealedState {
    /// The in-sync followers that have all records.
    caught_up: Vec<NodeId>,
    /// The in-sync followers that are [silent](SILENCE).
    silent: Vec<NodeId>,
    /// The successor's log end offset, if it lacks records.
    successor_end: Option<Offset>,
    /// True if a produce request waits for an acknowledgement that it can still get.
    has_pending_acks: bool,
    /// The offsets from the high watermark to the end of the log; `None` if it is not sealed yet.
    unreplicated: Option<Range<Offset>>,
}

/// Drives all handovers of this broker. Runs until it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    // The reconciler signals this after each pass, so the partitions already have their new epochs.
    let mut reconciled = replication.partitions.registry.changed.subscribe();
    let mut handovers = BTreeMap::new();
    let mut poll_interval = POLL_INTERVAL_MIN;
    let mut is_suspended = false;
    let mut has_new_metadata = true;
    loop {
        if has_new_metadata {
            handovers = current_handovers(&replication, &replication.node.image(), handovers);
        }

        let is_controller_down = replication.node.peers.are_controllers_silent();
        if is_suspended != is_controller_down {
            is_suspended = is_controller_down;
            // Share groups pause for a handover only while it can end.
            replication.queues.wake_all();
        }

        if is_suspended {
            // Only a controller can end a handover. Without one, a sealed partition would refuse
            // records indefinitely.
            for handover in handovers.values_mut() {
                handover.suspend();
            }
        } else {
            let ready = advance_all(&replication, &mut handovers);
            if !ready.is_empty() {
                request_completion(&replication, ready).await;
                handovers = current_handovers(&replication, &replication.node.image(), handovers);
                poll_interval = POLL_INTERVAL_MIN;
            }
        }

        // Neither followers nor share groups notify this task of their progress, so it polls while
        // there are handovers.
        has_new_metadata = if handovers.is_empty() {
            reconciled.changed().await.is_ok()
        } else {
            timeout(poll_interval, reconciled.changed()).await.is_ok()
        };
        if has_new_metadata {
            poll_interval = POLL_INTERVAL_MIN;
        } else {
            poll_interval = POLL_INTERVAL_MAX.min(2 * poll_interval);
        }
    }
}

/// Returns the handovers that an image asks of this broker (step 1). A handover that has ended is
/// no longer in the image, and is dropped here.
fn current_handovers(
    replication: &Replication,
    image: &Image,
    mut previous: BTreeMap<Key, Handover>,
) -> BTreeMap<Key, Handover> {
    let hosted_topics = replication.partitions.registry.topics();
    let mut current = BTreeMap::new();
    for (topic, index, metadata) in image.topics().with_anomaly(Anomaly::HandingOver) {
        if metadata.leader != Some(replication.node.id) {
            continue;
        }
        // The reconciler may still be creating the log. If that fails, the controller is told.
        let Some(hosted_topic) = hosted_topics.by_id(topic.id) else { continue };
        let Some(hosted) = hosted_topic.partition(index) else { continue };

        let successor = metadata.successor.expect("a partition that hands over has a successor");
        let partition_epoch = metadata.partition_epoch;
        let hosted = Arc::clone(hosted);
        let key = hosted.key();
        let recent_bytes = hosted.traffic.recent_bytes_in();
        let handover = match previous.remove(&key) {
            // A change of the ISR or of the successor does not restart the time limits.
            Some(ongoing) => {
                Handover { hosted, successor, partition_epoch, recent_bytes, ..ongoing }
            }
            None => Handover {
                hosted,
                successor,
                partition_epoch,
                began: Instant::now(),
                sealed_at: None,
                progress: None,
                has_warned: false,
                recent_bytes,
            },
        };
        current.insert(key, handover);
    }
    if !previous.is_empty() {
        replication.handover_progress.fetch_add(1, Ordering::Relaxed);
    }
    current
}

/// Takes steps 2 to 4 for each handover. Returns the partitions that are ready for step 5.
fn advance_all(
    replication: &Replication,
    handovers: &mut BTreeMap<Key, Handover>,
) -> Vec<SealedPartition> {
    begin_step(replication, handovers);
    let mut ready = Vec::new();
    for handover in handovers.values_mut().filter(|handover| handover.sealed_at.is_some()) {
        let state = handover.seal(replication);
        if let Some(partition) = handover.check_successor(replication, state) {
            ready.push(partition);
        }
    }
    ready
}

/// Chooses the next partitions to seal, the busiest first.
fn begin_step(replication: &Replication, handovers: &mut BTreeMap<Key, Handover>) {
    let mut sealed = 0;
    let mut has_busy_step = false;
    let mut waiting = Vec::new();
    for handover in handovers.values_mut() {
        match handover.sealed_at {
            Some(at) => {
                sealed += 1;
                // A busy partition whose successor is slow must not hold up all idle ones.
                has_busy_step |= handover.recent_bytes > 0 && at.elapsed() < SILENCE;
            }
            None => waiting.push(handover),
        }
    }
    debug_assert!(sealed <= SEALED_MAX, "only this function seals, and within the limit");
    // A few idle partitions delay nobody, and save a step.
    let needs_steps = sealed + waiting.len() > SEALED_MAX;
    waiting.sort_by_key(|handover| Reverse(handover.recent_bytes));
    for handover in waiting {
        let is_busy = handover.recent_bytes > 0;
        if sealed >= SEALED_MAX || (needs_steps && has_busy_step && !is_busy) {
            return;
        }
        if handover.waits_for_sign_of_life(replication) {
            has_busy_step |= is_busy && handover.began.elapsed() < SILENCE;
            continue;
        }
        if handover.waits_for_share_groups(replication) {
            continue;
        }
        handover.sealed_at = Some(Instant::now());
        handover.progress = None;
        has_busy_step |= is_busy;
        sealed += 1;
    }
}

/// Asks the controller to move these leaderships (step 5). The partitions stay sealed if that
/// fails, because the request may still take effect. The next iteration repeats it for those
/// whose successor has caught up. The others wait for it once more, with a new time limit.
async fn request_completion(replication: &Replication, partitions: Vec<SealedPartition>) {
    let node = &replication.node;
    let request = CompleteHandovers { id: node.id, epoch: node.epoch(), partitions };
    // A slow controller would drop a request with a short time limit, however often it is sent. A
    // successful call returns once this broker's metadata has the decision.
    let reply = node.controller.submit_within(request, node.config().node.broker_session_timeout);
    let is_down = async {
        while !node.peers.are_controllers_silent() {
            sleep(RETRY_BACKOFF).await;
        }
    };
    tokio::select! {
        biased;
        reply = reply => if !matches!(reply, Ok(Ok(()))) {
            sleep(RETRY_BACKOFF).await;
        },
        () = is_down => {}
    }
}

impl Handover {
    /// Returns whether the seal waits for a fetch of the successor, which may have just frozen with
    /// all records. Producers continue meanwhile.
    fn waits_for_sign_of_life(&self, replication: &Replication) -> bool {
        let config = replication.node.config();
        let waited = self.began.elapsed();
        let silent_for = replication.node.peers.lease.silent_for(self.successor);
        let limit = config.replication.replica_fetch_wait_max + SILENCE;
        if silent_for.unwrap_or(waited) >= limit {
            // A stopping broker finds another successor. Otherwise, a seal would only pause the
            // producers.
            return !replication.is_stopping() && waited < config.node.broker_session_timeout;
        }
        // The next fetch of an idle cluster may take long, and nobody is waiting for the partition.
        self.recent_bytes > 0 && silent_for.is_none_or(|time| time > waited)
    }

    /// Returns whether a share group holds records that the successor would deliver again, and
    /// there is still time for it to finish them (step 2).
    fn waits_for_share_groups(&self, replication: &Replication) -> bool {
        let Some(group) = replication.queues.undrained_group(self.hosted.key()) else {
            return false;
        };
        // Such a disk refuses producers, so waiting would prolong their outage.
        let log_dir = &replication.partitions.dirs[self.hosted.log_dir()];
        if log_dir.condition() != Condition::Healthy {
            return false;
        }
        // A stopping broker has waited already, in `Queues::drain`.
        if replication.is_shutting_down() {
            return false;
        }
        let limit = replication.node.config().queues.share_handover_timeout;
        if limit.is_zero() {
            return false;
        }
        if self.began.elapsed() < limit {
            return true;
        }
        warn!(
            %group,
            partition = %self.hosted.id,
            "a leader has waited group.share.handover.timeout.ms for a share group; the next one delivers its records again"
        );
        false
    }

    /// Seals the partition (step 3), and reads its state under the same lock. Each iteration seals
    /// it again, because a new partition epoch ends the seal.
    ///
    /// No follower counts as caught up if the disk hangs, or if the reconciler has not applied
    /// this partition epoch yet.
    fn seal(&self, replication: &Replication) -> SealedState {
        let Ok(mut partition) = self.hosted.lock_briefly() else { return SealedState::default() };
        if !partition.seal(self.partition_epoch) {
            return SealedState::default();
        }
        // If the handover of a stopping broker is cancelled, a replica that lacks any later
        // records may lead next.
        if replication.is_shutting_down() {
            partition.seal_permanently();
        }
        debug_assert!(partition.is_sealed(), "followers can catch up only with a fixed log end");
        let caught_up = partition.caught_up_followers();

        // A follower that lacks records has got its response by now. Any other may wait for one.
        let is_settled = self.sealed_at.is_some_and(|at| at.elapsed() >= SILENCE);
        let fetch_wait = replication.node.config().replication.replica_fetch_wait_max;
        let mut silent = partition.in_sync_followers();
        silent.retain(|id| {
            let is_due = is_settled && !caught_up.contains(id);
            let limit = if is_due { SILENCE } else { fetch_wait + SILENCE };
            let silent_for = replication.node.peers.lease.silent_for(*id);
            silent_for.unwrap_or_else(|| self.began.elapsed()) >= limit
        });

        // The pending requests would wait for a silent follower until it is fenced.
        let mut has_pending_acks = partition.has_pending_acks();
        let has_live_copy = caught_up.iter().any(|id| !silent.contains(id));
        if has_pending_acks && has_live_copy && !silent.is_empty() {
            let config = replication.partitions.hosted_with_config(self.hosted.key());
            let min_insync_replicas = config.and_then(|(_, config)| config.min_insync_replicas);
            match partition.evict_followers(&silent, min_insync_replicas) {
                Eviction::Begun => replication.isr_candidates.add(&self.hosted),
                Eviction::InProgress => {}
                Eviction::Impossible => has_pending_acks = false,
            }
        }

        let lagging = partition.lagging_followers();
        let successor_end =
            lagging.iter().find(|(id, _)| *id == self.successor).map(|(_, end)| *end);
        let offsets = partition.offsets();
        let unreplicated = Some(offsets.high_watermark..offsets.end);
        SealedState { caught_up, silent, successor_end, has_pending_acks, unreplicated }
    }

    /// Returns the report for the controller once the successor or a substitute has caught up, or
    /// the time limit has passed (step 4).
    fn check_successor(
        &mut self,
        replication: &Replication,
        state: SealedState,
    ) -> Option<SealedPartition> {
        let SealedState { mut caught_up, silent, successor_end, has_pending_acks, unreplicated } =
            state;
        let mut waiting_since = self.sealed_at?;
        let mut has_substitute = false;
        // A stop cannot be cancelled, so it takes any follower, and waits for a slow one.
        if replication.is_stopping() {
            if let Some(end) = successor_end {
                if self.progress.is_none_or(|(before, _)| before != end) {
                    self.progress = Some((end, Instant::now()));
                    replication.handover_progress.fetch_add(1, Ordering::Relaxed);
                }
                waiting_since = self.progress.map_or(waiting_since, |(_, at)| at);
            }
            has_substitute =
                silent.contains(&self.successor) && caught_up.iter().any(|id| !silent.contains(id));
            if has_substitute {
                caught_up.retain(|id| !silent.contains(id));
            }
        }
        let has_caught_up = has_substitute || caught_up.contains(&self.successor);
        // A pending produce request would fail after the change of leader, and a producer without
        // idempotence would then write its records twice.
        let is_ready = has_caught_up && !has_pending_acks;
        let limit = replication.node.config().node.broker_session_timeout;
        let is_overdue = waiting_since.elapsed() >= limit;
        if !is_ready && !is_overdue {
            return None;
        }
        if !has_caught_up && !self.has_warned {
            self.has_warned = true;
            warn!(
                partition = %self.hosted.id,
                successor = %self.successor,
                from = unreplicated.as_ref().map(|offsets| offsets.start.get()),
                up_to = unreplicated.map(|offsets| offsets.end.get()),
                "a successor has not caught up within broker.session.timeout.ms. If this broker is stopping, the records at these offsets that were written with acks=1 may be lost. Otherwise it stays the leader, or hands over to another follower that has caught up"
            );
        }
        // If the metadata still names a successor after this report, that is a new attempt with
        // its own time limit.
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

    /// Accepts records again, unless the seal is permanent. The handover starts over at step 2 when
    /// a controller answers.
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
