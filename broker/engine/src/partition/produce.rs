//! Producing: decides when a client's records count as written.
//!
//! `acks=all` has two conditions. Before the append, enough replicas must be in sync and likely to
//! remain in sync. After the append, all in-sync replicas must have the records, on disk unless the
//! topic sets `write.caching`. [`Partition::produce`] checks the first condition and parks the
//! request until the second holds, under one lock; [`Partition::produce_result`] returns the
//! result.
//!
//! After an error the client sends its records again, and duplicates them if it is not idempotent.
//! So records that cannot be acknowledged soon are rejected *before* they are appended. After the
//! append, the response waits as long as the request allows: replicas may come back and acknowledge
//! the records.
//!
//! An idempotent producer relies on the order of responses. It treats an acknowledged batch as
//! proof that all earlier batches are stored, and reports even the failed ones as delivered,
//! without an offset. So [`Partition::produce_result`] never acknowledges a batch that follows a
//! failed one. It does acknowledge batches that were on all replicas when a leadership ended.
//!
//! | response | when |
//! |---|---|
//! | NOT_ENOUGH_REPLICAS | nothing was appended: too few replicas are in sync, or too few will remain once the unreachable ones have left the ISR. Later batches of the same producer get this error too |
//! | NOT_ENOUGH_REPLICAS_AFTER_APPEND | all in-sync replicas have the records, but there are too few of them now |
//! | NOT_LEADER_OR_FOLLOWER | the leadership has ended since the append, and the log may have changed, even if this broker leads again. Also returned, without an append, while the partition is [sealed](Partition::seal) |
//! | REQUEST_TIMED_OUT | the replicas did not copy or sync the records in time. If only this broker's own disk is slow, the response waits: the records are in the log, and a retry would duplicate them |

use protocol::ErrorCode;
use protocol::batch::RecordBatch;
use protocol::ids::{LeaderEpoch, Offset, Sequence, TimestampMs};
use storage::log::Appended;
use storage::producer::Origin;

use super::{AppendError, Leader, Offsets, Partition, UnreachableNodes, Waiter, Watch, deferred};

/// The conditions of `acks=all`.
#[derive(Debug)]
pub struct AcksAll<W> {
    /// The topic's `min.insync.replicas`.
    pub min_insync_replicas: Option<i32>,
    /// The nodes that are currently unreachable.
    pub unreachable: UnreachableNodes,
    /// Woken when [`Partition::produce_result`] may have a result.
    pub waiter: W,
}

/// The result of a produce whose records were appended.
#[derive(Debug)]
pub struct Produced {
    /// The position of the records.
    pub appended: Appended,
    /// The acknowledgement that is still outstanding, if any.
    pub awaited: Option<AwaitedAck>,
    /// True if the records should be synced soon although no request waits for it.
    pub wants_sync: bool,
}

/// Records that are still to be acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AwaitedAck {
    /// False if they only wait for other replicas, because the topic has `write.caching`.
    pub needs_sync: bool,
    /// The leader epoch in which they were appended.
    epoch: LeaderEpoch,
    /// The end offset of the records.
    end: Offset,
    /// The producer and its first sequence, if the producer is idempotent.
    first: Option<deferred::FirstSequence>,
    /// The topic's `min.insync.replicas`.
    min_insync_replicas: Option<i32>,
}

/// The reason why nothing was appended.
#[derive(Debug, thiserror::Error)]
pub enum ProduceError {
    /// Too few replicas are in sync. The client retries, since a replica may come back.
    #[error("fewer replicas are in sync than min.insync.replicas requires")]
    NotEnoughReplicas,
    /// The append failed.
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl<W: Waiter> Partition<W> {
    /// Appends validated batches of a producer. `acks_all` is `None` for `acks=0` and `acks=1`. Its
    /// waiter is parked if the records are not acknowledged at once.
    pub fn produce(
        &mut self,
        batches: Vec<RecordBatch>,
        now: TimestampMs,
        origin: Origin,
        acks_all: Option<AcksAll<W>>,
    ) -> Result<Produced, ProduceError> {
        // Every retriable rejection of an idempotent producer's batch is remembered, so that the
        // batches behind it do not overtake it.
        let first = deferred::first_sequence(&batches);
        let epoch = match self.check_appendable(&batches, acks_all.as_ref()) {
            Ok(epoch) => epoch,
            Err(error) => {
                self.deferred.record_rejection(first, self.log.producers(), now);
                return Err(error);
            }
        };

        self.forget_old_batches(&batches);
        self.deferred.record_produce(now);
        let sequenced = first.filter(|(_, sequence)| *sequence != Sequence::NONE);
        if self.deferred.follows_failed(sequenced, self.log.producers(), now) {
            self.deferred.record_rejection(first, self.log.producers(), now);
            return Err(ProduceError::NotEnoughReplicas);
        }
        if self.deferred.overtakes(first, self.log.producers(), now) {
            return Err(ProduceError::NotEnoughReplicas);
        }

        let mut appended = match self.append(batches, now, origin) {
            Ok(appended) => appended,
            Err(error) => return Err(self.handle_append_error(error, first, now)),
        };
        self.deferred.forget(first.map(|(producer, _)| producer));

        let mut awaited = None;
        if let Some(AcksAll { min_insync_replicas, waiter, .. }) = acks_all {
            let ack = AwaitedAck {
                needs_sync: !self.log.config().write_caching,
                epoch,
                end: appended.last_offset.next(),
                first: sequenced,
                min_insync_replicas,
            };
            // A duplicate, or a single replica with write caching, may be acknowledged already.
            if self.outcome(&ack) != Some(Ok(())) {
                self.park_for(&ack, waiter);
                awaited = Some(ack);
            }
        }
        // The log knows only its local start.
        if self.has_remote_only_records() {
            appended.log_start_offset = self.offsets().start;
        }
        Ok(Produced { appended, awaited, wants_sync: self.log().config().wants_flushes() })
    }

    /// Remembers a retriable failure of an append, and returns the error for the producer.
    fn handle_append_error(
        &mut self,
        error: AppendError,
        first: Option<deferred::FirstSequence>,
        now: TimestampMs,
    ) -> ProduceError {
        match &error {
            AppendError::Log(storage::log::AppendError::NoSpace(_)) => {
                self.deferred.record_rejection(first, self.log.producers(), now);
            }
            // The producer will resend the missing batch, so the gap must be retriable too.
            AppendError::Log(storage::log::AppendError::Producer(rejected))
                if self.deferred.explains(rejected)
                    || self.deferred.may_still_arrive(rejected, now) =>
            {
                return ProduceError::NotEnoughReplicas;
            }
            _ => {}
        }
        error.into()
    }

    /// Records that these batches were rejected for a temporary reason outside the partition.
    pub fn defer(&mut self, batches: &[RecordBatch], now: TimestampMs) {
        self.deferred.record_rejection(
            deferred::first_sequence(batches),
            self.log.producers(),
            now,
        );
    }

    /// Returns the leader epoch if these batches may be appended now.
    fn check_appendable(
        &self,
        batches: &[RecordBatch],
        acks_all: Option<&AcksAll<W>>,
    ) -> Result<LeaderEpoch, ProduceError> {
        let leader = self.leader().map_err(AppendError::NotLeader)?;
        // During a handover, the client looks for the next leader and retries there.
        if self.is_sealed() {
            return Err(AppendError::NotLeader(ErrorCode::NotLeaderOrFollower).into());
        }
        if let Some(acks_all) = acks_all {
            if !leader.can_acknowledge(acks_all.min_insync_replicas, &acks_all.unreachable) {
                return Err(ProduceError::NotEnoughReplicas);
            }
        } else if leader.waits_for_space() {
            // The records would stay above the high watermark, where consumers cannot read them
            // and retention cannot delete them.
            return Err(ProduceError::NotEnoughReplicas);
        }
        if self.has_blocked_producer(batches) {
            return Err(ProduceError::NotEnoughReplicas);
        }
        Ok(leader.epoch())
    }

    /// Parks `waiter` until there may be an outcome, or wakes it at once if there is one.
    pub fn park_for(&mut self, awaited: &AwaitedAck, waiter: W) {
        if self.outcome(awaited).is_some() {
            waiter.wake();
        } else {
            self.park(Watch::Acknowledged, awaited.end, waiter);
        }
    }

    /// Returns the result of a produce, or `None` if it is pending. Once the request has timed out,
    /// `timeout_error` is the error to return if replicas still lack the records.
    pub fn produce_result(
        &mut self,
        awaited: &AwaitedAck,
        timeout_error: Option<ErrorCode>,
        now: TimestampMs,
    ) -> Option<Result<(), ErrorCode>> {
        let outcome = match (self.outcome(awaited), timeout_error) {
            (Some(outcome), _) => outcome,
            // Records that only wait for this broker's own disk never time out.
            (None, Some(code)) if !self.is_synced_on_followers(awaited) => Err(code),
            (None, _) => return None,
        };
        Some(self.deferred.in_order(awaited.first, outcome, self.log.producers(), now))
    }

    /// Returns the result for appended records, or `None` if it is still pending.
    fn outcome(&self, awaited: &AwaitedAck) -> Option<Result<(), ErrorCode>> {
        let write_caching = self.log().config().write_caching;
        let code = match self.leader() {
            Ok(leader) if leader.has_led_since(awaited.epoch) => {
                return awaited.outcome(leader, self.offsets(), write_caching);
            }
            // Another broker has led meanwhile, so these offsets may have other records now.
            Ok(_) => ErrorCode::NotLeaderOrFollower,
            Err(code) => code,
        };
        // The leadership of the append has ended, but its final offsets may cover the records.
        if let Some(past) = &self.past_leadership
            && past.leader.has_led_since(awaited.epoch)
            && past.leader.epoch() >= awaited.epoch
            && awaited.outcome(&past.leader, past.offsets, write_caching) == Some(Ok(()))
        {
            return Some(Ok(()));
        }
        Some(Err(code))
    }

    /// Returns whether the records are below the high watermark, and all in-sync followers have
    /// synced them.
    fn is_synced_on_followers(&self, awaited: &AwaitedAck) -> bool {
        let Ok(leader) = self.leader() else { return false };
        leader.replicas().lowest_synced(self.high_watermark) >= awaited.end
    }
}

impl AwaitedAck {
    /// Returns the result under a leader that has led since the append, or `None` if it is pending.
    fn outcome(
        &self,
        leader: &Leader,
        offsets: Offsets,
        write_caching: bool,
    ) -> Option<Result<(), ErrorCode>> {
        if offsets.high_watermark < self.end {
            // Keep waiting even if the high watermark is stalled: the missing replicas may soon be
            // in sync again.
            return None;
        }
        // The high watermark may have advanced only because the ISR has shrunk.
        if !leader.has_enough_in_sync(self.min_insync_replicas) {
            return Some(Err(ErrorCode::NotEnoughReplicasAfterAppend));
        }
        if offsets.acknowledged(write_caching) < self.end {
            return None;
        }
        Some(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::NodeId;

    use super::super::Leadership;
    use super::*;
    use crate::machine::Instant;

    fn leader(epoch: i32, in_sync: i32) -> Leader {
        let leadership = Leadership {
            assigned: (1..=3).map(NodeId).collect(),
            original_replica_count: 3,
            in_sync: (1..=in_sync).map(NodeId).collect(),
            ..Leadership::alone(NodeId(1), LeaderEpoch(epoch))
        };
        Leader::new(leadership, Offset(0), Instant::default())
    }

    fn offsets(high_watermark: i64, synced: i64) -> Offsets {
        let high_watermark = Offset(high_watermark);
        let synced = Offset(synced);
        Offsets { high_watermark, synced, end: Offset(9), ..Offsets::default() }
    }

    const AWAITED: AwaitedAck = AwaitedAck {
        needs_sync: true,
        epoch: LeaderEpoch(4),
        end: Offset(9),
        first: None,
        min_insync_replicas: Some(2),
    };

    #[test]
    fn records_are_acknowledged_once_they_are_replicated_and_synced() {
        let outcome = |offsets| AWAITED.outcome(&leader(4, 2), offsets, false);
        assert_eq!(outcome(offsets(8, 9)), None);
        assert_eq!(outcome(offsets(9, 8)), None);
        assert_eq!(outcome(offsets(9, 9)), Some(Ok(())));
        assert_eq!(AWAITED.outcome(&leader(4, 2), offsets(9, 0), true), Some(Ok(())));
    }

    #[test]
    fn losing_replicas_after_the_append_has_its_own_error_code() {
        let outcome = AWAITED.outcome(&leader(4, 1), offsets(9, 9), false);
        assert_eq!(outcome, Some(Err(ErrorCode::NotEnoughReplicasAfterAppend)));
    }

    /// Regression: the produce failed at once, and a client that was not idempotent duplicated the
    /// records when it retried.
    #[test]
    fn appended_records_wait_for_replicas_that_may_return() {
        let alone = Leadership::alone(NodeId(1), LeaderEpoch(4));
        let leader = Leader::new(
            Leadership { eligible: vec![NodeId(2)], ..alone },
            Offset(0),
            Instant::default(),
        );
        assert_eq!(AWAITED.outcome(&leader, offsets(8, 9), false), None);
    }

    #[test]
    fn records_that_need_unreachable_replicas_are_not_appended() {
        let leader = leader(4, 3);
        let unreachable = |ids: &[i32], controllers| UnreachableNodes {
            replicas: ids.iter().copied().map(NodeId).collect(),
            controllers,
            ..UnreachableNodes::default()
        };
        assert!(
            leader.can_acknowledge(Some(2), &unreachable(&[], true)),
            "the controllers are not needed"
        );
        assert!(leader.can_acknowledge(Some(2), &unreachable(&[3], false)), "3 leaves the ISR");
        assert!(
            !leader.can_acknowledge(Some(2), &unreachable(&[3], true)),
            "3 cannot leave the ISR"
        );
        assert!(
            !leader.can_acknowledge(Some(2), &unreachable(&[2, 3], false)),
            "only 1 would remain"
        );
        assert!(leader.can_acknowledge(Some(1), &unreachable(&[2, 3], false)));
    }
}
