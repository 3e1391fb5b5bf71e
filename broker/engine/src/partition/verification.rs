//! Verification: a replica that may lack acknowledged records compares its log with the other
//! complete replicas before it leads.
//!
//! The controller assumes that every in-sync or eligible replica has all acknowledged records.
//! After a crash, a replica cannot check that alone: a file that was damaged or shortened looks
//! like a write that never finished. If it led, the intact replicas would truncate their logs to
//! match it (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018).
//!
//! The acknowledged records are a common prefix of all complete replicas. A log that is intact up
//! to the end of an undamaged peer's log therefore has all of them, and no epochs need to be
//! compared.

use std::io;

use protocol::ids::Offset;
use protocol::log_end::IntactRange;

use super::{Partition, TruncationError, Waiter};

/// The reason why a replica may lack acknowledged records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnverifiedReason {
    /// The broker has crashed, but nothing indicates a loss. The replica waits for one peer, and
    /// only for a while.
    Crash,
    /// The log was damaged. The replica waits for one peer.
    Damage,
    /// The broker has crashed, and the topic acknowledges unsynced records. Its peers may have lost
    /// some too, so the replica waits for a trusted one, or for all of them (KIP-966).
    Unsynced,
}

/// The inputs to an unverified replica's next step.
#[derive(Clone, Copy, Debug)]
pub struct Comparison<'a> {
    /// The reason for the comparison.
    pub unverified_reason: UnverifiedReason,
    /// The replica's own range.
    pub own: IntactRange,
    /// True if its log still has the evidence of damage.
    pub is_suspect: bool,
    /// True if it is in sync or eligible.
    pub is_complete: bool,
    /// The response of each other complete replica, or `None` if it has not responded.
    pub peers: &'a [Option<IntactRange>],
    /// The log end offset in the first response of a trusted peer. Under load, a follower never
    /// reaches the latest one.
    pub target: Option<Offset>,
    /// True if the verification has lasted for a session timeout.
    pub has_waited: bool,
}

/// The next step of an unverified replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VerificationStep {
    /// Compare again later.
    Wait,
    /// End the verification: the replica is as good as any other.
    Trust,
    /// Drop the evidence of damage, because the peers have deleted those records too.
    ClearSuspect,
    /// Leave the ISR, and copy the suspect part of the log again.
    Recopy,
}

impl Comparison<'_> {
    /// Decides on the next step.
    pub fn verification_step(&self) -> VerificationStep {
        let Self { unverified_reason, own, is_suspect, is_complete, peers, target, has_waited } =
            *self;
        let responses = || peers.iter().flatten();

        // The damage begins before the log start, so the log start itself may be wrong.
        let is_start_suspect = own.end < own.start;
        let lowest_peer_start = responses().map(|peer| peer.start).min();
        if is_start_suspect && lowest_peer_start >= Some(own.start) {
            return VerificationStep::ClearSuspect;
        }
        if is_suspect && responses().any(|peer| peer.is_trusted) {
            return VerificationStep::Recopy;
        }
        // A trusted peer had all acknowledged records when it reported the target.
        if !is_suspect && target.is_some_and(|target| own.end >= target) {
            return VerificationStep::Trust;
        }
        if !is_complete {
            // It must prove its progress to the leader anyway (KIP-903), unless that progress
            // predates the damage.
            if unverified_reason == UnverifiedReason::Damage {
                return VerificationStep::Wait;
            }
            return VerificationStep::Trust;
        }

        let response_count = responses().count();
        let has_enough_responses = response_count == peers.len()
            || match unverified_reason {
                UnverifiedReason::Crash => response_count > 0 || has_waited,
                UnverifiedReason::Damage => response_count > 0,
                UnverifiedReason::Unsynced => false,
            };
        let is_longest = responses().all(|peer| own.end >= peer.end && !is_start_suspect);
        if is_longest && has_enough_responses {
            VerificationStep::Trust
        } else {
            VerificationStep::Wait
        }
    }
}

impl<W: Waiter> Partition<W> {
    /// Returns the offsets that this replica knows to be intact.
    pub fn intact_range(&self, is_trusted: bool) -> IntactRange {
        let end = self.log.end_offset();
        let end = self.log.suspect_from().map_or(end, |from| from.min(end));
        IntactRange { start: self.log.start_offset(), end, is_trusted }
    }

    /// Deletes the records that all responding peers have deleted. A replica that has lost its log
    /// start offset would serve them again.
    pub fn restore_start(&mut self, peers: &[Option<IntactRange>]) {
        let start = peers.iter().flatten().map(|peer| peer.start.min(peer.end)).min();
        if let Some(start) = start.filter(|start| *start <= self.log.end_offset()) {
            self.follow_start(start);
        }
    }

    /// Removes the suspect part of a follower's log. Blocks. For `lower_checkpoints` see
    /// [`Partition::truncate`].
    pub fn discard_suspect(
        &mut self,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncationError> {
        if self.following().is_none() {
            return Err(TruncationError::NotFollowing(protocol::ErrorCode::NotLeaderOrFollower));
        }
        let discarded = self.log.discard_suspect(lower_checkpoints);
        self.clamp_offsets_to_log();
        Ok(discarded?)
    }
}

#[cfg(test)]
mod tests {
    use super::UnverifiedReason::{Crash, Damage, Unsynced};
    use super::VerificationStep::{ClearSuspect, Recopy, Trust, Wait};
    use super::*;

    fn range(start: i64, end: i64, is_trusted: bool) -> IntactRange {
        IntactRange { start: Offset(start), end: Offset(end), is_trusted }
    }

    #[test]
    fn a_replica_is_trusted_once_enough_peers_have_no_more_than_it() {
        let own = range(0, 10, false);
        let without_head = range(5, 0, false);
        let [same, longer, trusted, trimmed] =
            [own, range(0, 20, false), range(0, 20, true), range(5, 20, true)].map(Some);
        for (unverified_reason, own, peers, has_waited, verification_step) in [
            (Crash, own, [None, None], false, Wait),
            (Crash, own, [None, None], true, Trust),
            (Crash, own, [same, None], false, Trust),
            (Crash, own, [same, longer], true, Wait),
            (Unsynced, own, [same, None], true, Wait),
            (Unsynced, own, [same, same], false, Trust),
            (Damage, own, [None, None], true, Wait),
            (Damage, own, [longer, None], true, Wait),
            (Damage, own, [same, None], false, Trust),
            (Damage, own, [trusted, None], false, Recopy),
            (Damage, without_head, [trusted, trimmed], false, Recopy),
            (Damage, without_head, [trimmed, None], false, ClearSuspect),
        ] {
            let is_suspect = unverified_reason == Damage;
            let is_complete = true;
            let peers = &peers;
            let target = None;
            let known = Comparison {
                unverified_reason,
                own,
                is_suspect,
                is_complete,
                peers,
                target,
                has_waited,
            };
            assert_eq!(known.verification_step(), verification_step, "{known:?}");
        }
    }
}
