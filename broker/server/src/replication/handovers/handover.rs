//! The handover of one partition: steps 2 to 4 of [the procedure](super).

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{Condition, SealedPartition};
use engine::partition::Eviction;
use protocol::ids::{NodeId, Offset};
use tokio::time::Instant;
use tracing::warn;

use crate::logs::hosted::HostedPartition;
use crate::replication::Replication;

/// The time by which a follower's next fetch may be overdue before it counts as silent, and a
/// handover does without it. A mistake loses nothing: the follower leaves the ISR for a
/// moment, or another one becomes the leader.
pub(in crate::replication) const SILENCE: Duration = Duration::from_millis(300);

/// A handover in progress.
#[derive(Debug)]
pub(super) struct Handover {
    pub(super) hosted: Arc<HostedPartition>,
    successor: NodeId,
    /// The partition epoch in the latest image. The seal and the request are valid only for it.
    partition_epoch: i32,
    /// The time at which the wait for share groups began.
    pub(super) began: Instant,
    /// The time at which the wait for the successor began; `None` before step 3.
    pub(super) sealed_at: Option<Instant>,
    /// The successor's log end offset while it lacks records, and the time of its last progress.
    progress: Option<(Offset, Instant)>,
    /// True once the timeout of the successor has been logged.
    has_warned: bool,
    /// The bytes that producers had written lately at the last update.
    pub(super) recent_bytes: u64,
}

/// The progress of replication in a sealed partition.
#[derive(Debug, Default)]
pub(super) struct SealedState {
    /// The in-sync followers that have all records.
    caught_up: Vec<NodeId>,
    /// The in-sync followers that are [silent](SILENCE).
    silent: Vec<NodeId>,
    /// The successor's log end offset, if it lacks records.
    successor_end: Option<Offset>,
    /// True if a produce request waits for an acknowledgement that it can still get, or a silent
    /// follower is about to leave the ISR.
    must_wait: bool,
    /// The offsets from the high watermark to the end of the log; `None` if it is not sealed yet.
    unreplicated: Option<Range<Offset>>,
}

impl Handover {
    pub(super) fn new(
        hosted: Arc<HostedPartition>,
        successor: NodeId,
        partition_epoch: i32,
    ) -> Self {
        Self {
            recent_bytes: hosted.traffic.recent_bytes_in(),
            hosted,
            successor,
            partition_epoch,
            began: Instant::now(),
            sealed_at: None,
            progress: None,
            has_warned: false,
        }
    }

    /// Follows a change of the ISR or of the successor, which does not restart the time limits.
    pub(super) fn redirect(&mut self, successor: NodeId, partition_epoch: i32) {
        self.successor = successor;
        self.partition_epoch = partition_epoch;
    }

    /// Begins the wait for the successor.
    pub(super) fn begin_seal(&mut self) {
        self.sealed_at = Some(Instant::now());
        self.progress = None;
    }

    /// Returns whether the seal waits for a fetch of the successor, which may have just frozen with
    /// all records. Producers continue meanwhile.
    pub(super) fn waits_for_sign_of_life(&self, replication: &Replication) -> bool {
        let config = replication.node.config();
        let waited = self.began.elapsed();
        let silent_for = replication.node.peers.lease.silent_for(self.successor);
        let limit = config.replication.replica_fetch_wait_max + SILENCE;
        if silent_for.unwrap_or(waited) >= limit {
            // A stopping broker finds another successor. Otherwise, a seal would only pause the
            // producers.
            return !replication.is_stopping() && waited < config.node.broker_session_timeout;
        }
        // An idle partition skips this wait: it has no producers, and fetches may be rare.
        self.recent_bytes > 0 && silent_for.is_none_or(|time| time > waited)
    }

    /// Returns whether a share group holds records that the successor would deliver again, and
    /// there is still time for it to finish them (step 2).
    pub(super) fn waits_for_share_groups(&self, replication: &Replication) -> bool {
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
    pub(super) fn seal(&self, replication: &Replication) -> SealedState {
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

        // Pending requests would wait for a silent follower until it is fenced. And if the other
        // replicas stop too, it would remain as the only one to elect, without their records.
        let mut must_wait = partition.has_pending_acks();
        let is_unfit = replication.is_stopping() && silent.iter().any(|id| !caught_up.contains(id));
        let has_live_copy = caught_up.iter().any(|id| !silent.contains(id));
        if (must_wait || is_unfit) && has_live_copy && !silent.is_empty() {
            let config = replication.partitions.hosted_with_config(self.hosted.key());
            let min_insync_replicas = config.and_then(|(_, config)| config.min_insync_replicas);
            let eviction = partition.evict_followers(&silent, min_insync_replicas);
            if eviction == Eviction::Begun {
                replication.isr_candidates.add(&self.hosted);
            }
            must_wait = eviction != Eviction::Impossible;
        }

        let lagging = partition.lagging_followers();
        let successor_end =
            lagging.iter().find(|(id, _)| *id == self.successor).map(|(_, end)| *end);
        let offsets = partition.offsets();
        let unreplicated = Some(offsets.high_watermark..offsets.end);
        SealedState { caught_up, silent, successor_end, must_wait, unreplicated }
    }

    /// Returns the report for the controller once the successor or a substitute has caught up, or
    /// the time limit has passed (step 4).
    pub(super) fn check_successor(
        &mut self,
        replication: &Replication,
        state: SealedState,
    ) -> Option<SealedPartition> {
        let SealedState { mut caught_up, silent, successor_end, must_wait, unreplicated } = state;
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
            let image = replication.node.image();
            let can_take_over = |id: &NodeId| !silent.contains(id) && image.brokers().may_lead(*id);
            has_substitute =
                silent.contains(&self.successor) && caught_up.iter().any(can_take_over);
            if has_substitute {
                caught_up.retain(|id| !silent.contains(id));
            }
        }
        let has_caught_up = has_substitute || caught_up.contains(&self.successor);
        // A pending produce request would fail after the change of leader, and a producer without
        // idempotence would then write its records twice.
        let is_ready = has_caught_up && !must_wait;
        let limit = replication.node.config().node.broker_session_timeout;
        let is_overdue = waiting_since.elapsed() >= limit;
        if !is_ready && !is_overdue {
            return None;
        }
        let is_at_risk = unreplicated.as_ref().is_none_or(|offsets| !offsets.is_empty());
        if !has_caught_up && is_at_risk && !self.has_warned {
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
    pub(super) fn suspend(&mut self) {
        self.began = Instant::now();
        self.sealed_at = None;
        if let Ok(mut partition) = self.hosted.lock_briefly()
            && partition.is_sealed()
        {
            partition.unseal();
        }
    }
}
