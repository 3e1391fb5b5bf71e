//! The leader's part of a partition: its epoch, and the state of the replicas. It never sees a
//! record.

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, Offset};
use protocol::replication::required_in_sync;

use super::Offsets;
use super::replicas::{Progress, Replicas, UnreachableNodes};
use crate::machine::Instant;

/// A leadership as assigned by the controller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// This broker, which is the leader.
    pub me: NodeId,
    /// Incremented with every change of leader.
    pub epoch: LeaderEpoch,
    /// Incremented with every change of leader or ISR.
    pub partition_epoch: i32,
    /// The assigned replicas.
    pub assigned: Vec<NodeId>,
    /// The number of assigned replicas, excluding those that a reassignment is adding. Caps
    /// `min.insync.replicas`.
    pub original_replica_count: usize,
    /// The in-sync replicas, including this broker.
    pub in_sync: Vec<NodeId>,
    /// The replicas outside the ISR that are eligible leaders (KIP-966). Until they have rejoined
    /// the ISR, the high watermark is stalled and `acks=all` is not acknowledged, because they lack
    /// the new records.
    pub eligible: Vec<NodeId>,
}

impl Leadership {
    /// Returns the leadership of a partition with a single replica.
    pub fn alone(me: NodeId, epoch: LeaderEpoch) -> Self {
        Self {
            me,
            epoch,
            partition_epoch: 0,
            assigned: vec![me],
            original_replica_count: 1,
            in_sync: vec![me],
            eligible: Vec::new(),
        }
    }
}

/// The state of a partition's leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// The leader epoch. Requests with a different epoch are fenced (KIP-320).
    epoch: LeaderEpoch,
    /// The first epoch of this broker's uninterrupted leadership. Since then its log has only
    /// grown.
    first_epoch: LeaderEpoch,
    /// The log end offset at the start of the epoch. Records before it may come from earlier
    /// leaders.
    epoch_start: Offset,
    /// See [`Leadership::original_replica_count`].
    original_replica_count: usize,
    /// See [`Leadership::eligible`].
    eligible: Vec<NodeId>,
    /// The offset up to which the eligible replicas, if any, are known to have synced their logs.
    eligible_synced: Offset,
    /// The log start that the eligible replicas are known to have on disk.
    eligible_start: Offset,
    /// The highest offset that was acknowledged. A follower's progress can go backwards, for
    /// example if it loses its disk.
    pub(super) acknowledged: Offset,
    pub(super) replicas: Replicas,
    /// True if it refuses records until the partition epoch changes ([`super::handover`]).
    pub(super) is_sealed: bool,
    /// True if it refuses records for the rest of this leadership, because its broker stops.
    pub(super) is_sealed_permanently: bool,
}

impl Leader {
    /// Creates a leadership that starts now, with a log that ends at `epoch_start`.
    pub fn new(leadership: Leadership, epoch_start: Offset, now: Instant) -> Self {
        let Leadership {
            me,
            epoch,
            partition_epoch,
            assigned,
            original_replica_count,
            in_sync,
            eligible,
        } = leadership;
        let replicas = Replicas::new(me, assigned, in_sync, partition_epoch, now);
        Self {
            epoch,
            first_epoch: epoch,
            epoch_start,
            original_replica_count,
            eligible,
            eligible_synced: Offset::ZERO,
            eligible_start: Offset::ZERO,
            acknowledged: Offset::ZERO,
            replicas,
            is_sealed: false,
            is_sealed_permanently: false,
        }
    }

    /// Returns the state for a new epoch in which this broker remains the leader. The progress of
    /// the followers is reset.
    pub(super) fn renewed(&self, leadership: Leadership, end: Offset, now: Instant) -> Self {
        assert!(leadership.epoch > self.epoch, "a renewed leadership has a higher epoch");
        let Self { first_epoch, is_sealed_permanently, .. } = *self;
        Self { first_epoch, is_sealed_permanently, ..Self::new(leadership, end, now) }
    }

    /// Updates the replicas. An older partition epoch is ignored.
    pub(super) fn change_replicas(&mut self, leadership: Leadership, now: Instant) {
        let Leadership {
            partition_epoch, assigned, original_replica_count, in_sync, eligible, ..
        } = leadership;
        if partition_epoch <= self.replicas.partition_epoch() {
            return;
        }
        // Replicas become eligible by leaving the ISR, so the minimums before the change still
        // include them.
        self.eligible_synced = self.lowest_synced(Offset(i64::MAX));
        self.eligible_start = self.lowest_start(Offset(i64::MAX));
        self.eligible = eligible;
        self.original_replica_count = original_replica_count;
        // The controller ignores a request to complete a handover from an earlier partition epoch,
        // so the seal is no longer needed.
        self.is_sealed = false;
        self.replicas.apply_decision(assigned, in_sync, partition_epoch, now);
    }

    /// Returns the leader epoch.
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Returns whether this broker has led continuously since `epoch`, so that records appended in
    /// it are still in the log.
    pub fn has_led_since(&self, epoch: LeaderEpoch) -> bool {
        epoch >= self.first_epoch
    }

    /// Returns the log end offset at the start of this leadership.
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    /// Returns the end of the acknowledged records. Below [`Self::epoch_start`], an earlier leader
    /// may have acknowledged more.
    pub fn acknowledged(&self) -> Offset {
        self.acknowledged
    }

    /// Returns the replicas and their progress.
    pub fn replicas(&self) -> &Replicas {
        &self.replicas
    }

    /// Returns the minimum size of the ISR for this `min.insync.replicas`.
    pub(super) fn required_in_sync(&self, min_insync_replicas: Option<i32>) -> usize {
        required_in_sync(min_insync_replicas, self.original_replica_count)
    }

    /// Returns whether enough replicas are in sync for this `min.insync.replicas`.
    pub fn has_enough_in_sync(&self, min_insync_replicas: Option<i32>) -> bool {
        let required = self.required_in_sync(min_insync_replicas);
        self.replicas.in_sync().len() >= required && self.eligible.is_empty()
    }

    /// Returns the number of replicas that `acks=all` can do without.
    pub(super) fn spare_replicas(&self, min_insync_replicas: Option<i32>) -> usize {
        self.original_replica_count
            .saturating_sub(self.required_in_sync(min_insync_replicas).max(1))
    }

    /// Returns whether records appended now with `acks=all` can be acknowledged without the
    /// unreachable replicas.
    pub fn can_acknowledge(
        &self,
        min_insync_replicas: Option<i32>,
        unreachable: &UnreachableNodes,
    ) -> bool {
        let responsive_in_sync = self.replicas.responsive_in_sync(unreachable);
        // Without a controller the unreachable replicas stay in the ISR, and every member of the
        // ISR must have the records.
        let can_shrink =
            !unreachable.controllers || responsive_in_sync == self.replicas.in_sync().len();
        self.has_enough_in_sync(min_insync_replicas)
            && responsive_in_sync >= self.required_in_sync(min_insync_replicas)
            && can_shrink
    }

    /// Returns whether a replica is *complete*: in sync or eligible, so that it has all
    /// acknowledged records.
    pub(super) fn is_complete(&self, id: NodeId) -> bool {
        self.replicas.is_in_maximal_isr(id) || self.eligible.contains(&id)
    }

    /// Returns whether another replica could be elected if the controller fenced this broker.
    pub fn can_be_replaced(&self) -> bool {
        self.possible_successors().next().is_some()
    }

    /// Returns the replicas that could be elected instead of this broker.
    pub(super) fn possible_successors(&self) -> impl Iterator<Item = NodeId> {
        self.replicas.in_sync_followers().chain(self.eligible.iter().copied())
    }

    /// Returns whether the high watermark is stalled until other replicas are in sync.
    pub fn is_high_watermark_stalled(&self) -> bool {
        !self.eligible.is_empty()
    }

    /// Returns the high watermark, given the leader's log end offset. It never decreases during a
    /// leadership.
    pub fn high_watermark(&self, current: Offset, own_end: Offset) -> Offset {
        let mut replicated = self.replicas.lowest_end(own_end);
        if self.is_high_watermark_stalled() {
            // An eligible replica may be elected, so it must have every visible record (KIP-966).
            // The high watermark can still advance to its end: this leader may have begun with a
            // lower one than its predecessor had.
            for progress in self.eligible_progress() {
                replicated = replicated.min(progress.end);
            }
            // Above the high watermark, a produce keeps waiting, and succeeds once those replicas
            // rejoin the ISR. Replicas on full disks cannot rejoin, so they are not waited for.
            if !self.waits_for_space() {
                replicated = replicated.min(self.epoch_start);
            }
        }
        replicated.max(current)
    }

    /// Returns whether the high watermark is stalled because of a follower's full disk.
    pub(super) fn waits_for_space(&self) -> bool {
        self.eligible.iter().any(|id| self.replicas.is_paused(*id))
    }

    fn eligible_progress(&self) -> impl Iterator<Item = Progress> {
        self.eligible.iter().map(|id| self.replicas.progress(*id))
    }

    /// Returns the offset up to which every replica that may be elected has synced its log. `own`
    /// is the leader's.
    pub fn lowest_synced(&self, own: Offset) -> Offset {
        let in_sync = self.replicas.lowest_synced(own);
        if self.eligible.is_empty() { in_sync } else { in_sync.min(self.eligible_synced) }
    }

    /// Returns the lowest log start on the disk of any replica that may be elected. `own` is the
    /// leader's.
    pub fn lowest_start(&self, own: Offset) -> Offset {
        let mut lowest = self.replicas.lowest_start(own);
        for progress in self.eligible_progress() {
            lowest = lowest.min(progress.start.max(self.eligible_start));
        }
        lowest
    }

    /// Checks the leader epoch of a request.
    pub fn check_epoch(&self, claimed: LeaderEpoch) -> Result<(), ErrorCode> {
        check_epoch(self.epoch, claimed)
    }
}

/// Checks the leader epoch of a request against the current one (KIP-320). −1 stands for a client
/// that does not send it.
pub(super) fn check_epoch(epoch: LeaderEpoch, claimed: LeaderEpoch) -> Result<(), ErrorCode> {
    if claimed == LeaderEpoch::NONE || claimed == epoch {
        Ok(())
    } else if claimed < epoch {
        Err(ErrorCode::FencedLeaderEpoch)
    } else {
        Err(ErrorCode::UnknownLeaderEpoch)
    }
}

/// The final state of a leadership that has ended. Its last records may count as acknowledged
/// although their responses are still unsent.
#[derive(Debug)]
pub(super) struct PastLeadership {
    pub(super) leader: Leader,
    pub(super) offsets: Offsets,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leader(epoch: i32, assigned: i32, in_sync: i32) -> Leader {
        let nodes = |count| (1..=count).map(NodeId).collect();
        let leadership = Leadership {
            me: NodeId(1),
            epoch: LeaderEpoch(epoch),
            partition_epoch: 0,
            assigned: nodes(assigned),
            original_replica_count: assigned as usize,
            in_sync: nodes(in_sync),
            eligible: Vec::new(),
        };
        Leader::new(leadership, Offset(0), Instant::default())
    }

    #[test]
    fn a_request_with_another_epoch_is_fenced_but_one_without_an_epoch_is_served() {
        let leader = leader(4, 1, 1);
        assert_eq!(leader.check_epoch(LeaderEpoch(4)), Ok(()));
        assert_eq!(leader.check_epoch(LeaderEpoch::NONE), Ok(()));
        assert_eq!(leader.check_epoch(LeaderEpoch(3)), Err(ErrorCode::FencedLeaderEpoch));
        assert_eq!(leader.check_epoch(LeaderEpoch(5)), Err(ErrorCode::UnknownLeaderEpoch));
    }

    /// Regression: a reassignment that removed a follower let a stopping broker accept records.
    #[test]
    fn a_stopping_leader_stays_sealed_in_its_next_epoch() {
        let stopping = Leader { is_sealed_permanently: true, ..leader(4, 2, 2) };
        let next = Leadership::alone(NodeId(1), LeaderEpoch(5));
        assert!(stopping.renewed(next, Offset(0), Instant::default()).is_sealed_permanently);
    }

    #[test]
    fn min_insync_replicas_is_limited_to_the_number_of_replicas() {
        let two_of_three = leader(0, 3, 2);
        assert!(
            two_of_three.has_enough_in_sync(Some(2)) && !two_of_three.has_enough_in_sync(Some(3))
        );
        assert!(!two_of_three.has_enough_in_sync(Some(4)), "the third replica is not in sync");
        assert!(leader(0, 1, 1).has_enough_in_sync(Some(2)));
    }

    #[test]
    fn the_high_watermark_excludes_records_that_the_next_leader_may_lack() {
        let mut leader = leader(0, 3, 1);
        assert_eq!(leader.high_watermark(Offset(5), Offset(9)), Offset(9));
        leader.eligible = vec![NodeId(2)];
        assert_eq!(leader.high_watermark(Offset(5), Offset(9)), Offset(5));
        assert!(!leader.has_enough_in_sync(Some(1)));
    }

    /// Found in simulation: a replica had not synced a commit, but the coordinator confirmed the
    /// commit as soon as that replica left the ISR.
    #[test]
    fn a_replica_that_becomes_eligible_still_limits_what_is_confirmed() {
        let mut leader = leader(0, 2, 2);
        let now = Instant::default();
        let progress =
            crate::partition::Progress { end: Offset(9), synced: Offset(5), start: Offset(1) };
        leader.replicas.update_progress(NodeId(2), 0, progress, Offset(9), now);
        for (partition_epoch, has_eligible, synced, start) in
            [(1, true, 5, 1), (2, true, 5, 1), (3, false, 9, 3)]
        {
            let assigned = vec![NodeId(1), NodeId(2)];
            let alone = Leadership::alone(NodeId(1), LeaderEpoch(0));
            leader.change_replicas(
                Leadership {
                    partition_epoch,
                    eligible: vec![NodeId(2); has_eligible.into()],
                    assigned,
                    ..alone
                },
                now,
            );
            assert_eq!(leader.lowest_synced(Offset(9)), Offset(synced));
            assert_eq!(leader.lowest_start(Offset(3)), Offset(start));
        }
    }

    #[test]
    fn the_high_watermark_does_not_move_back_when_a_replica_is_behind() {
        let leader = leader(0, 2, 2);
        assert_eq!(leader.high_watermark(Offset(5), Offset(9)), Offset(5));
    }
}
