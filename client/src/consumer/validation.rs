//! Validation: checking whether a new leader's log contains the records that were read (KIP-320).
//!
//! A log can lose records that consumers have read: records that only the leader had when it lost
//! power, or that the winner of an unclean leader election lacked. New records then take their
//! offsets, and a consumer that continued at its position would miss them. Leader epochs reveal
//! this. Before fetching from a new leader, the consumer asks for the end offset of the epoch of
//! the last record that it read. If that offset is before its position, the consumer moves back to
//! it.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, TopicPartition};
use tokio::time::Instant;

use super::Consumer;
use super::positions::{PartitionState, Position, Positions};
use crate::cluster::ClusterView;
use crate::error::Error;
use crate::offsets::{self, EpochEnd, OffsetAt, ReadEpoch};

/// The time for which a consumer waits for a leader with the epoch of its last record.
const STALE_LEADER_TIMEOUT: Duration = Duration::from_secs(60);

impl PartitionState {
    /// Returns the epoch to validate against a leader before fetching from it, or `None` if its log
    /// is known to contain the records that were read. A leader never truncates its own records
    /// while it leads.
    pub(super) fn to_validate(&self, leader: LeaderEpoch) -> Option<ReadEpoch> {
        let Position::At { epoch: read, .. } = self.position else { return None };
        let is_due = read != LeaderEpoch::NONE && leader > read.max(self.validated);
        is_due.then_some(ReadEpoch { read, leader })
    }

    /// Returns whether to ignore a leader that reports the position as out of range. A leader whose
    /// epoch is below that of the last record has been replaced without noticing it, unless the
    /// topic was recreated.
    pub(super) fn ignores_out_of_range(&mut self, leader: LeaderEpoch, now: Instant) -> bool {
        let Position::At { epoch: read, .. } = self.position else { return false };
        let is_outdated = leader != LeaderEpoch::NONE && leader < read;
        is_outdated && now < *self.out_of_range_since.get_or_insert(now) + STALE_LEADER_TIMEOUT
    }
}

impl Positions {
    /// Returns the positions that must be validated against the partition leaders in this view.
    fn unvalidated(&self, view: &ClusterView) -> BTreeMap<TopicPartition, ReadEpoch> {
        let to_validate = |(partition, state): (&TopicPartition, &PartitionState)| {
            let known = view.partition(partition).filter(|known| known.leader.is_some())?;
            Some((partition.clone(), state.to_validate(known.leader_epoch)?))
        };
        self.iter().filter_map(to_validate).collect()
    }

    /// Moves the position back to the end of the last record's epoch, if that is lower. A leader
    /// that has no such epoch has an unrelated log, so the reset policy applies.
    fn apply_epoch_end(
        &mut self,
        topic_partition: &TopicPartition,
        end: Option<EpochEnd>,
        reset: Option<OffsetAt>,
    ) -> Result<(), Error> {
        let Some(offset) = self.offset(topic_partition) else { return Ok(()) };
        match end {
            Some(EpochEnd { epoch, end }) if end < offset => {
                tracing::warn!(partition = %topic_partition, %offset, %end, "the log was truncated after it was read; the position moves back to where the logs diverge");
                self.set_position(topic_partition, Position::At { offset: end, epoch });
            }
            Some(_) => {}
            None => {
                let reset = reset.ok_or_else(|| unknown(topic_partition))?;
                tracing::warn!(partition = %topic_partition, %offset, "the log does not contain the last epoch that was read; the offset is reset");
                self.set_position(topic_partition, Position::Resetting(reset));
            }
        }
        Ok(())
    }
}

fn unknown(partition: &TopicPartition) -> Error {
    let message = "the leader does not know the epoch of the last record that was read";
    let code = ErrorCode::OffsetOutOfRange;
    Error::refused(format!("continue reading {partition}"), code, Some(message))
}

impl Consumer {
    /// Validates the position of each partition whose leader epoch has increased since the last
    /// fetch or validation.
    pub(super) async fn validate_positions(&mut self) -> Result<(), Error> {
        let unvalidated = self.positions.unvalidated(&self.cluster.view());
        if unvalidated.is_empty() {
            return Ok(());
        }
        let cluster = self.cluster.clone();
        let fetch = |wanted| async move { Ok(offsets::epoch_ends(&cluster, &wanted).await) };
        let ends = self.pending.epochs.resolve(unvalidated.clone(), fetch).await?;
        for (partition, end) in ends {
            let Some(request) = unvalidated.get(&partition) else { continue };
            match end {
                Ok(end) => self.positions.apply_epoch_end(&partition, end, self.options.reset)?,
                // Brokers before Kafka 2.3 do not support OffsetForLeaderEpoch requests from
                // clients.
                Err(Error::Unsupported { .. }) => {}
                Err(error) if error.is_retriable() => {
                    self.wants_metadata = true;
                    continue;
                }
                Err(error) => return Err(error),
            }
            self.positions.validated(&partition, request.leader);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{Offset, PartitionIndex, TopicName};

    use super::*;

    /// Returns a partition, and the positions of a consumer whose last record from it had offset
    /// 109 and epoch 3.
    fn reader() -> (TopicPartition, Positions) {
        let topic = TopicName::new("t").expect("a valid name");
        let partition = TopicPartition { topic, partition: PartitionIndex(0) };
        let mut positions = Positions::default();
        positions.add(partition.clone());
        positions
            .set_position(&partition, Position::At { offset: Offset(110), epoch: LeaderEpoch(3) });
        (partition, positions)
    }

    fn needs_validation(positions: &Positions, partition: &TopicPartition, leader: i32) -> bool {
        positions.get(partition).and_then(|state| state.to_validate(LeaderEpoch(leader))).is_some()
    }

    #[test]
    fn each_new_leader_validates_the_position_once() {
        let (partition, mut positions) = reader();
        assert!(!needs_validation(&positions, &partition, 3), "its own epoch needs no validation");
        assert!(needs_validation(&positions, &partition, 5));
        positions.validated(&partition, LeaderEpoch(5));
        positions.advance(&partition, Offset(111), LeaderEpoch(3));
        assert!(!needs_validation(&positions, &partition, 5), "it has confirmed the position");
        assert!(needs_validation(&positions, &partition, 6));
        positions.validated(&partition, LeaderEpoch(4));
        assert!(
            needs_validation(&positions, &partition, 5),
            "the last records were fetched from an earlier leader"
        );
        positions
            .set_position(&partition, Position::At { offset: Offset(7), epoch: LeaderEpoch::NONE });
        assert!(
            !needs_validation(&positions, &partition, 6),
            "no record was read before this position"
        );
    }

    /// Regression: a former leader with a hung disk reset a committed offset, and a transactional
    /// copier copied its records again.
    #[test]
    fn an_outdated_leader_resets_the_position_only_if_no_other_appears() {
        let (partition, mut positions) = reader();
        let now = Instant::now();
        let state = positions.get_mut(&partition).expect("it is assigned");
        assert!(
            !state.ignores_out_of_range(LeaderEpoch(3), now)
                && !state.ignores_out_of_range(LeaderEpoch::NONE, now)
        );
        assert!(state.ignores_out_of_range(LeaderEpoch(2), now));
        assert!(!state.ignores_out_of_range(LeaderEpoch(2), now + STALE_LEADER_TIMEOUT));
    }

    #[test]
    fn reading_resumes_where_the_logs_diverge() {
        let end = |epoch, end| Some(EpochEnd { epoch: LeaderEpoch(epoch), end: Offset(end) });
        for (response, resumes_at) in
            [(end(3, 100), 100), (end(2, 90), 90), (end(3, 110), 110), (end(3, 500), 110)]
        {
            let (partition, mut positions) = reader();
            positions.apply_epoch_end(&partition, response, None).expect("the epoch is known");
            assert_eq!(positions.offset(&partition), Some(Offset(resumes_at)), "{response:?}");
        }
    }

    #[test]
    fn an_unknown_epoch_resets_the_offset_or_is_an_error() {
        let (partition, mut positions) = reader();
        assert!(positions.apply_epoch_end(&partition, None, None).is_err());
        positions
            .apply_epoch_end(&partition, None, Some(OffsetAt::Start))
            .expect("a policy is set");
        assert_eq!(positions.resetting().get(&partition), Some(&OffsetAt::Start));
    }
}
