//! The replicas of a partition as seen by its leader: their progress, and which are in sync.
//!
//! With each fetch a follower reports its log end offset and the offset up to which its log is on
//! disk. It is *in sync* if both offsets have caught up with the leader's log end offset as of some
//! time in the last `replica.lag.time.max.ms`. A record is visible once every in-sync replica has
//! it, and acknowledged (for `acks=all`) once they all have it on disk.
//!
//! The controller decides on the ISR. While a proposed change is pending, both the current and the
//! proposed ISR count. Their union is the *maximal ISR* (KIP-497): a joining replica holds back the
//! high watermark as soon as it is proposed, and a leaving one does so until the controller
//! responds.
//!
//! A replica that has lost its disk returns under the same id, and the progress that its previous
//! process reported no longer holds. So progress and proposals carry the broker epoch of the
//! process (KIP-903).

use std::time::Duration;

use protocol::ids::{NodeId, Offset};

use crate::machine::{Instant, SmallMap};

/// The progress of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Progress {
    /// The log end offset.
    pub end: Offset,
    /// The offset up to which the log is on disk.
    pub synced: Offset,
    /// The log start offset that would survive a crash.
    pub start: Offset,
}

/// The leader's offsets that followers are compared with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderPosition {
    /// The log start offset. Records before it were deleted, and must not come back with the next
    /// leader.
    pub start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The log end offset at the start of the leadership.
    pub epoch_start: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The exclusive upper bound of the acknowledged records.
    pub acknowledged: Offset,
}

/// The leader's view of a partition's replicas: their progress, and the ISR.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replicas {
    me: NodeId,
    /// The assigned replicas, in order.
    assigned: Vec<NodeId>,
    /// The ISR that the controller has decided on.
    in_sync: Vec<NodeId>,
    /// Incremented by the controller with each change of leader or ISR.
    partition_epoch: i32,
    /// The ISR that the leader has proposed, while the response is outstanding.
    proposed: Option<Vec<NodeId>>,
    followers: SmallMap<NodeId, Follower>,
    /// The number of times that a follower has reported something new.
    report_count: u64,
    /// True from a successful [`Self::try_quiesce`] until the next [`Self::proposal`].
    is_quiescent: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Follower {
    /// The broker epoch of the last fetch. Reset with each leadership, and when the follower leaves
    /// the ISR.
    broker_epoch: Option<i64>,
    progress: Progress,
    /// True if it asks for no records, because its disk is full.
    is_paused: bool,
    /// True if it is to leave the ISR at once, or to stay out of it.
    is_evicted: bool,
    /// The last time at which the follower had all of the leader's records.
    caught_up: Instant,
    /// A sample of the leader's log end offset, with its time. A follower that reaches it counts as
    /// caught up as of that time.
    catch_up_target: Option<(Offset, Instant)>,
}

impl Replicas {
    /// Creates the replicas of a new leadership. Their progress is unknown.
    ///
    /// # Panics
    /// If the leader is not in the ISR.
    pub fn new(
        me: NodeId,
        assigned: Vec<NodeId>,
        in_sync: Vec<NodeId>,
        partition_epoch: i32,
        now: Instant,
    ) -> Self {
        assert!(in_sync.contains(&me), "a leader is in its own ISR");
        let mut replicas = Self {
            me,
            assigned,
            in_sync,
            partition_epoch,
            proposed: None,
            followers: SmallMap::default(),
            report_count: 0,
            is_quiescent: false,
        };
        replicas.track_assigned(now);
        replicas
    }

    /// Tracks the assigned replicas. A new follower gets the full `replica.lag.time.max.ms` to
    /// catch up.
    fn track_assigned(&mut self, now: Instant) {
        let Self { me, assigned, followers, .. } = self;
        followers.retain(|id, _| assigned.contains(id));
        for id in assigned.iter().filter(|id| *id != me) {
            let unknown = Follower {
                broker_epoch: None,
                progress: Progress::default(),
                is_paused: false,
                is_evicted: false,
                caught_up: now,
                catch_up_target: None,
            };
            followers.insert_if_absent(*id, unknown);
        }
    }

    /// Returns the ISR that the controller has decided on.
    pub fn in_sync(&self) -> &[NodeId] {
        &self.in_sync
    }

    /// Returns that ISR without the leader.
    pub(super) fn in_sync_followers(&self) -> impl Iterator<Item = NodeId> {
        self.in_sync.iter().copied().filter(|id| *id != self.me)
    }

    /// Returns the number of replicas that are expected to stay in sync. Counts the replicas that
    /// are reachable in the current ISR and in the proposed ISR, and returns the smaller count.
    pub fn responsive_in_sync(&self, unreachable: &UnreachableNodes) -> usize {
        let count_reachable = |isr: &[NodeId]| {
            isr.iter().filter(|id| !self.is_unreachable(**id, unreachable)).count()
        };
        let current = count_reachable(&self.in_sync);
        match &self.proposed {
            Some(proposed) => current.min(count_reachable(proposed)),
            None => current,
        }
    }

    /// Returns whether a follower has stopped fetching. After a change of leader, followers get
    /// some time to start.
    fn is_unreachable(&self, id: NodeId, unreachable: &UnreachableNodes) -> bool {
        let caught_up = self.followers.get(&id).map(|follower| follower.caught_up);
        unreachable.replicas.contains(&id) && caught_up.is_some_and(|at| at <= unreachable.began)
    }

    /// Returns the partition epoch of the current ISR.
    pub fn partition_epoch(&self) -> i32 {
        self.partition_epoch
    }

    /// Returns a number that changes whenever a follower reports something new.
    pub(super) fn report_count(&self) -> u64 {
        self.report_count
    }

    /// Updates the progress of a follower, given the leader's log end offset. Returns false if it
    /// is not an assigned replica.
    pub fn update_progress(
        &mut self,
        id: NodeId,
        broker_epoch: i64,
        progress: Progress,
        own_end: Offset,
        now: Instant,
    ) -> bool {
        let Some(follower) = self.followers.get_mut(&id) else { return false };
        if Some(broker_epoch) < follower.broker_epoch {
            // A delayed request from the broker's previous process.
            return true;
        }
        let is_new_process = Some(broker_epoch) > follower.broker_epoch;
        if is_new_process || progress != follower.progress {
            self.report_count += 1;
        }
        if is_new_process {
            follower.broker_epoch = Some(broker_epoch);
            follower.catch_up_target = None;
        }

        // A target that the previous report has reached means that the follower had everything. It
        // has stayed caught up until now, because a fetch session reports again only when the
        // partition changes.
        if let Some((target, _)) = follower.catch_up_target
            && follower.has_synced_up_to(target)
        {
            follower.caught_up = follower.caught_up.max(now);
        }
        follower.progress = progress;

        // Under load a follower never reaches the current log end, so it is measured against an
        // earlier one. That target stays until the follower has reached it.
        if let Some((target, sampled_at)) = follower.catch_up_target {
            if !follower.has_synced_up_to(target) {
                return true;
            }
            follower.caught_up = follower.caught_up.max(sampled_at);
        }
        follower.catch_up_target = Some((own_end, now));
        true
    }

    /// Records whether a follower asks for no records.
    pub(super) fn set_paused(&mut self, id: NodeId, is_paused: bool) {
        if let Some(follower) = self.followers.get_mut(&id)
            && follower.is_paused != is_paused
        {
            follower.is_paused = is_paused;
            self.report_count += 1;
        }
    }

    /// Makes the next proposal remove a follower, without waiting for `replica.lag.time.max.ms`.
    /// Returns false if that has been asked for already.
    pub(super) fn evict(&mut self, id: NodeId) -> bool {
        let Some(follower) = self.followers.get_mut(&id) else { return false };
        !std::mem::replace(&mut follower.is_evicted, true)
    }

    /// Ends the eviction of a follower that has fetched again. During a seal, it stays out of the
    /// ISR once it has left: each change would void the request that completes the handover.
    pub(super) fn end_eviction(&mut self, id: NodeId, is_sealed: bool) {
        if let Some(follower) = self.followers.get_mut(&id)
            && follower.is_evicted
        {
            follower.is_evicted = is_sealed && !self.in_sync.contains(&id);
        }
    }

    pub(super) fn caught_up_at(&self, id: NodeId) -> Option<Instant> {
        self.followers.get(&id).map(|follower| follower.caught_up)
    }

    pub(super) fn is_paused(&self, id: NodeId) -> bool {
        self.followers.get(&id).is_some_and(|follower| follower.is_paused)
    }

    /// Returns the last reported progress of a follower, or zeros.
    pub(super) fn progress(&self, id: NodeId) -> Progress {
        self.followers.get(&id).map(|follower| follower.progress).unwrap_or_default()
    }

    /// Returns whether a follower outside the ISR may join it.
    pub fn may_join(&self, id: NodeId, position: &LeaderPosition) -> bool {
        !self.is_in_maximal_isr(id)
            && self.followers.get(&id).is_some_and(|follower| follower.may_join(position))
    }

    /// Returns the candidate that a consumer can read from: the most up-to-date in-sync replica, if
    /// it has reached `from`.
    pub fn readable_at(&self, candidates: &[NodeId], from: Offset) -> Option<NodeId> {
        let in_sync = self.in_sync.iter().filter(|id| candidates.contains(id));
        let progress = |id: &NodeId| Some((self.followers.get(id)?.progress.end, *id));
        let best = in_sync.filter_map(progress).max_by_key(|(end, _)| *end);
        best.filter(|(end, _)| *end >= from).map(|(_, id)| id)
    }

    /// Returns the last reported log end offset of each follower that has fetched since the
    /// leadership began, or since it left the ISR.
    pub fn ends(&self) -> impl Iterator<Item = (NodeId, Offset)> {
        let fetching =
            self.followers.iter().filter(|(_, follower)| follower.broker_epoch.is_some());
        fetching.map(|(id, follower)| (*id, follower.progress.end))
    }

    /// Returns the lowest log end offset of the maximal ISR. `own` is the
    /// leader's.
    pub fn lowest_end(&self, own: Offset) -> Offset {
        self.lowest(own, |progress| progress.end)
    }

    /// Returns the offset up to which all replicas in the maximal ISR have synced their logs.
    /// `own` is the leader's.
    pub fn lowest_synced(&self, own: Offset) -> Offset {
        self.lowest(own, |progress| progress.synced)
    }

    /// Returns the lowest log start on the disks of the maximal ISR. `own` is
    /// the leader's.
    pub fn lowest_start(&self, own: Offset) -> Offset {
        self.lowest(own, |progress| progress.start)
    }

    /// Returns the minimum of one offset over the maximal ISR. `own` is the leader's.
    fn lowest(&self, own: Offset, offset_of: impl Fn(&Progress) -> Offset) -> Offset {
        let mut lowest = own;
        for (id, follower) in self.followers.iter() {
            if self.is_in_maximal_isr(*id) {
                lowest = lowest.min(offset_of(&follower.progress));
            }
        }
        lowest
    }

    /// Returns whether a replica is in the current ISR or in the proposed one.
    pub(super) fn is_in_maximal_isr(&self, id: NodeId) -> bool {
        self.in_sync.contains(&id)
            || self.proposed.as_ref().is_some_and(|proposed| proposed.contains(&id))
    }

    /// Returns the ISR to propose, or `None` if it would not change or a proposal is pending. Must
    /// be called at least twice per `lag_max`, because only this call notices that a follower is
    /// still caught up, unless the replicas are [quiescent](Self::try_quiesce).
    ///
    /// `is_allowed` returns whether the metadata allows a broker in the ISR, given the broker epoch
    /// of its last fetch, if any. A replica whose broker is not allowed leaves the ISR at once. The
    /// controller would reject the whole proposal if it added an ineligible broker.
    pub fn proposal(
        &mut self,
        now: Instant,
        lag_max: Duration,
        position: &LeaderPosition,
        is_allowed: impl Fn(NodeId, Option<i64>) -> bool,
    ) -> Option<Vec<NodeId>> {
        // The members of the ISR had everything when the replicas became quiescent, and their lag
        // begins only now.
        let was_quiescent = std::mem::take(&mut self.is_quiescent);
        for (id, follower) in self.followers.iter_mut() {
            if follower.has_synced_up_to(position.end)
                || (was_quiescent && self.in_sync.contains(id))
            {
                follower.caught_up = now;
            }
        }
        if self.proposed.is_some() {
            return None;
        }

        let mut proposal = Vec::new();
        for id in &self.assigned {
            if *id == self.me {
                proposal.push(*id);
                continue;
            }
            let Some(follower) = self.followers.get(id) else { continue };
            // This also keeps a lagging replica from joining, only to be removed by the next call.
            if now.since(follower.caught_up) > lag_max || follower.is_evicted {
                continue;
            }
            let has_all_records = self.in_sync.contains(id) || follower.may_join(position);
            if has_all_records && is_allowed(*id, follower.broker_epoch) {
                proposal.push(*id);
            }
        }
        let is_unchanged = proposal.len() == self.in_sync.len()
            && proposal.iter().all(|id| self.in_sync.contains(id));
        if is_unchanged { None } else { Some(proposal) }
    }

    /// Makes the replicas quiescent, and returns true, if time alone cannot change the ISR: its
    /// members have everything, and no other replica is about to join.
    ///
    /// If so, [`Self::proposal`] need not be called until the partition or a broker changes. The
    /// members count as caught up until then.
    pub fn try_quiesce(&mut self, position: &LeaderPosition) -> bool {
        let is_stable = |(id, follower): (&NodeId, &Follower)| {
            if self.in_sync.contains(id) {
                follower.has_synced_up_to(position.end)
            } else {
                !follower.may_join(position)
            }
        };
        self.is_quiescent = self.proposed.is_none() && self.followers.iter().all(is_stable);
        self.is_quiescent
    }

    /// Returns the replicas in `proposed` that are not in the ISR yet, each with the broker epoch
    /// of its last fetch.
    pub fn joining(&self, proposed: &[NodeId]) -> Vec<(NodeId, i64)> {
        let new = proposed.iter().filter(|id| !self.in_sync.contains(id));
        new.filter_map(|id| Some((*id, self.followers.get(id)?.broker_epoch?))).collect()
    }

    /// Records that this ISR was proposed to the controller.
    pub fn propose(&mut self, in_sync: Vec<NodeId>) {
        assert!(self.proposed.is_none(), "a proposal replaces one that may still take effect");
        debug_assert!(in_sync.contains(&self.me), "a leader proposes an ISR without itself");
        self.proposed = Some(in_sync);
    }

    /// Drops a proposal that the controller has definitively rejected.
    pub fn drop_proposal(&mut self) {
        self.proposed = None;
    }

    /// Applies a decision of the controller. An older partition epoch is ignored.
    pub fn apply_decision(
        &mut self,
        assigned: Vec<NodeId>,
        in_sync: Vec<NodeId>,
        partition_epoch: i32,
        now: Instant,
    ) {
        if partition_epoch <= self.partition_epoch {
            return;
        }
        // A replica that has left rejoins only after another fetch: it may have left because its
        // disk rejects writes.
        for left in self.in_sync.iter().filter(|id| !in_sync.contains(id)) {
            if let Some(follower) = self.followers.get_mut(left) {
                follower.broker_epoch = None;
            }
        }
        debug_assert!(in_sync.contains(&self.me), "a leader stays in its own ISR");
        self.assigned = assigned;
        self.in_sync = in_sync;
        self.partition_epoch = partition_epoch;
        // A pending proposal is based on the old partition epoch, so it can no longer take effect.
        self.proposed = None;
        self.track_assigned(now);
    }
}

impl Follower {
    /// Returns whether the follower has everything before `end` on disk.
    fn has_synced_up_to(&self, end: Offset) -> bool {
        self.progress.end.min(self.progress.synced) >= end
    }

    /// Returns whether this replica has every visible or acknowledged record, and would not bring
    /// deleted records back.
    fn may_join(&self, position: &LeaderPosition) -> bool {
        let Progress { end, synced, start } = self.progress;
        let has_fetched = self.broker_epoch.is_some();
        // An earlier leader may have acknowledged any record before the start of this epoch, even
        // if this leader's own offsets are still lower.
        has_fetched
            && !self.is_paused
            && !self.is_evicted
            && start >= position.start
            && end >= position.high_watermark.max(position.epoch_start)
            && synced >= position.acknowledged.max(position.epoch_start)
    }
}

/// The nodes that this broker has not heard from lately. Records that depend on them cannot be
/// acknowledged soon.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnreachableNodes {
    /// Brokers that have stopped fetching from this one.
    pub replicas: Vec<NodeId>,
    /// True if no controller responds. Unreachable replicas then stay in the ISR.
    pub controllers: bool,
    /// The time since which they have been unreachable. A replica that was caught up after this
    /// time counts as reachable.
    pub began: Instant,
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: NodeId = NodeId(1);
    const LAG_MAX: Duration = Duration::from_secs(30);
    const ALL: fn(NodeId, Option<i64>) -> bool = |_, _| true;

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    fn nodes(ids: &[i32]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    fn three(in_sync: &[i32]) -> Replicas {
        Replicas::new(ME, nodes(&[1, 2, 3]), nodes(in_sync), 7, at(0))
    }

    fn progress(end: i64, synced: i64) -> Progress {
        Progress { end: Offset(end), synced: Offset(synced), start: Offset(0) }
    }

    fn both(offset: i64) -> Progress {
        progress(offset, offset)
    }

    fn position(high_watermark: i64, acknowledged: i64) -> LeaderPosition {
        let high_watermark = Offset(high_watermark);
        let acknowledged = Offset(acknowledged);
        LeaderPosition {
            start: Offset(0),
            end: Offset(99),
            epoch_start: Offset(5),
            high_watermark,
            acknowledged,
        }
    }

    #[test]
    fn the_slowest_in_sync_replica_determines_what_is_replicated_and_synced() {
        let mut replicas = three(&[1, 2]);
        replicas.update_progress(NodeId(2), 0, progress(8, 6), Offset(9), at(1));
        replicas.update_progress(NodeId(3), 0, both(2), Offset(9), at(1));
        assert_eq!(replicas.lowest_end(Offset(9)), Offset(8));
        assert_eq!(replicas.lowest_synced(Offset(7)), Offset(6));
        assert_eq!(replicas.lowest_synced(Offset(4)), Offset(4));
        assert!(
            !replicas.update_progress(NodeId(4), 0, both(0), Offset(9), at(1)),
            "it has no replica"
        );
    }

    #[test]
    fn a_consumer_reads_from_an_in_sync_replica_that_has_the_offset() {
        let mut replicas = three(&[1, 2, 3]);
        replicas.update_progress(NodeId(2), 0, both(8), Offset(9), at(1));
        replicas.update_progress(NodeId(3), 0, both(6), Offset(9), at(1));
        assert_eq!(replicas.readable_at(&nodes(&[2, 3]), Offset(7)), Some(NodeId(2)));
        assert_eq!(replicas.readable_at(&nodes(&[3]), Offset(7)), None, "it is behind");
        assert_eq!(three(&[1, 2]).readable_at(&nodes(&[3]), Offset(0)), None, "it is not in sync");
    }

    #[test]
    fn the_old_and_the_new_isr_both_count_while_a_change_is_pending() {
        let mut replicas = three(&[1, 2]);
        replicas.update_progress(NodeId(2), 0, both(9), Offset(9), at(1));
        replicas.update_progress(NodeId(3), 0, both(6), Offset(9), at(1));
        assert_eq!(replicas.lowest_end(Offset(9)), Offset(9));
        replicas.propose(nodes(&[1, 3]));
        assert_eq!(replicas.lowest_end(Offset(9)), Offset(6), "both 2 and 3 may be in the ISR");
        replicas.drop_proposal();
        assert_eq!(replicas.lowest_end(Offset(9)), Offset(9));
        replicas.apply_decision(nodes(&[1, 2, 3]), nodes(&[1]), 8, at(2));
        assert_eq!(replicas.lowest_end(Offset(10)), Offset(10));
        replicas.apply_decision(nodes(&[1, 2, 3]), nodes(&[1, 2]), 8, at(2));
        assert_eq!(replicas.in_sync(), nodes(&[1]), "this decision was already applied");
    }

    #[test]
    fn a_follower_that_lags_for_too_long_leaves_the_isr() {
        let mut replicas = three(&[1, 2, 3]);
        let proposal = |replicas: &mut Replicas, now| {
            replicas.proposal(at(now), LAG_MAX, &position(9, 9), ALL)
        };
        // Replica 3 keeps fetching, always one second behind a log that grows by ten records a
        // second.
        for second in 1..=100 {
            let end = Offset(i64::try_from(second * 10).expect("small"));
            replicas.update_progress(NodeId(3), 0, both(end.get() - 10), end, at(second));
            replicas.update_progress(NodeId(2), 0, both(0), end, at(second));
        }
        assert_eq!(proposal(&mut replicas, 30), None);
        assert_eq!(proposal(&mut replicas, 100), Some(nodes(&[1, 3])));
        replicas.propose(nodes(&[1, 3]));
        assert_eq!(proposal(&mut replicas, 100), None, "one proposal at a time");
    }

    #[test]
    fn a_complete_follower_may_be_silent_while_nothing_is_written() {
        let mut replicas = three(&[1, 2, 3]);
        for follower in [2, 3] {
            replicas.update_progress(NodeId(follower), 0, both(99), Offset(99), at(1));
        }
        for second in (10..1_000).step_by(10) {
            assert_eq!(replicas.proposal(at(second), LAG_MAX, &position(99, 99), ALL), None);
        }
        let more = LeaderPosition { end: Offset(100), ..position(99, 99) };
        assert_eq!(replicas.proposal(at(1_010), LAG_MAX, &more, ALL), None, "it lags only now");
        assert_eq!(replicas.proposal(at(1_030), LAG_MAX, &more, ALL), Some(nodes(&[1])));
    }

    #[test]
    fn the_lag_of_a_follower_begins_when_the_replicas_stop_being_quiescent() {
        let mut replicas = three(&[1, 2]);
        assert!(!replicas.try_quiesce(&position(99, 99)), "2 lacks records");
        replicas.update_progress(NodeId(2), 0, both(99), Offset(99), at(1));
        assert!(replicas.try_quiesce(&position(99, 99)));
        let more = LeaderPosition { end: Offset(100), ..position(99, 99) };
        let proposal = |now| replicas.proposal(at(now), LAG_MAX, &more, ALL);
        assert_eq!([1_000, 1_030, 1_031].map(proposal), [None, None, Some(nodes(&[1]))]);
    }

    #[test]
    fn the_replicas_do_not_quiesce_while_one_is_about_to_join() {
        let mut replicas = three(&[1]);
        replicas.update_progress(NodeId(2), 0, both(99), Offset(99), at(1));
        assert!(!replicas.try_quiesce(&position(99, 99)));
    }

    #[test]
    fn a_follower_that_has_waited_for_records_lags_only_from_their_append() {
        let mut replicas = three(&[1, 2]);
        replicas.update_progress(NodeId(2), 0, both(98), Offset(98), at(1));
        replicas.update_progress(NodeId(2), 0, both(98), Offset(99), at(20));
        replicas.update_progress(NodeId(2), 0, both(98), Offset(99), at(40));
        let mut proposal = |now| replicas.proposal(at(now), LAG_MAX, &position(98, 98), ALL);
        assert_eq!((proposal(50), proposal(51)), (None, Some(nodes(&[1]))));
    }

    #[test]
    fn a_follower_that_does_not_sync_its_records_leaves_the_isr() {
        let mut replicas = three(&[1, 2, 3]);
        for second in 1..=40 {
            let end = Offset(i64::try_from(second).expect("small"));
            replicas.update_progress(NodeId(2), 0, both(end.get()), end, at(second));
            replicas.update_progress(NodeId(3), 0, progress(end.get(), 0), end, at(second));
        }
        let position = LeaderPosition { end: Offset(40), ..position(0, 0) };
        let proposal = replicas.proposal(at(40), LAG_MAX, &position, ALL);
        assert_eq!(proposal, Some(nodes(&[1, 2])));
    }

    #[test]
    fn a_follower_joins_the_isr_once_it_has_all_committed_and_acknowledged_records() {
        let joins = |progress, position| {
            let mut replicas = three(&[1, 2]);
            replicas.update_progress(NodeId(2), 0, both(99), Offset(99), at(1));
            replicas.update_progress(NodeId(3), 0, progress, Offset(99), at(1));
            replicas.proposal(at(1), LAG_MAX, &position, ALL).is_some()
        };
        assert!(joins(progress(9, 7), position(9, 7)));
        assert!(!joins(progress(8, 8), position(9, 7)));
        assert!(!joins(progress(9, 6), position(9, 7)));
        assert!(!joins(both(4), position(3, 3)), "the epoch began at 5");
        let deleted = LeaderPosition { start: Offset(1), ..position(9, 7) };
        assert!(!joins(both(9), deleted), "it would bring deleted records back");
        assert!(joins(Progress { start: Offset(1), ..both(9) }, deleted));
    }

    /// Regression: three idle replicas on a full disk were removed from the ISR and proposed for it
    /// again every two seconds.
    #[test]
    fn a_follower_rejoins_the_isr_only_after_it_has_fetched_again() {
        let mut replicas = three(&[1, 2]);
        let proposal = |replicas: &mut Replicas| {
            replicas.proposal(at(2), LAG_MAX, &position(99, 99), |id, _| id == NodeId(2))
        };
        replicas.update_progress(NodeId(2), 0, both(99), Offset(99), at(1));
        replicas.apply_decision(nodes(&[1, 2, 3]), nodes(&[1]), 8, at(1));
        assert_eq!(proposal(&mut replicas), None);
        replicas.update_progress(NodeId(2), 0, both(99), Offset(99), at(2));
        assert_eq!(proposal(&mut replicas), Some(nodes(&[1, 2])));
    }

    #[test]
    fn a_dead_follower_does_not_keep_others_out_of_the_isr() {
        let mut replicas = three(&[1]);
        replicas.update_progress(NodeId(2), 4, both(99), Offset(99), at(1));
        replicas.update_progress(NodeId(3), 5, both(99), Offset(99), at(1));
        let is_alive = |id, epoch| (id, epoch) == (NodeId(3), Some(5));
        let proposal = replicas.proposal(at(2), LAG_MAX, &position(99, 99), is_alive);
        assert_eq!(proposal, Some(nodes(&[1, 3])));
    }
}
