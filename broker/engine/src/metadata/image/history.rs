//! The history of a topic that is in the trash, or has been: above all, the transaction markers
//! that it has missed.
//!
//! A coordinator completes no transaction before its marker is here, if it names a partition under
//! a name that the topic had. A leader of the undeleted topic therefore knows the outcome of every
//! transaction that has ended, and the others still get their markers.
//!
//! Each deletion has an epoch, which is above all leader epochs of the topic, and with which its
//! partitions return. A transaction that began in an earlier leader epoch was open at that
//! deletion. Only the first marker of its producer after the deletion can be its own.

use std::sync::Arc;

use protocol::control::Outcome;
use protocol::ids::{
    LeaderEpoch, NodeId, PartitionIndex, ProducerEpoch, ProducerId, TimestampMs, TopicName,
    TopicPartition,
};

use crate::machine::{Producer, TransactionOutcome};
use crate::metadata::codec::structs;
use crate::metadata::map::ChunkedMap;

/// The maximum number of markers in a history. Further transactions count as aborted in this topic.
const MARKERS_MAX: usize = 100_000;

/// The history of one topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The state of its last deletion.
    pub state: TrashState,
    /// The missed markers, by producer and by the epoch of the deletion.
    pub(super) markers: ChunkedMap<(ProducerId, LeaderEpoch), MissedMarker>,
}

/// The state of a topic's last deletion: the topic is in the trash, or undeleted. An undelete is
/// *finished* once every transaction that was open at the deletion has timed out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TrashState {
    /// The principal that has deleted the topic.
    pub deleted_by: Arc<str>,
    /// The true time of the deletion, if its timestamp came from a clock that was behind. After a
    /// restore from a backup, it is [`TimestampMs::NONE`] until a broker sets a new one.
    pub corrected_deleted_at: Option<TimestampMs>,
    /// The brokers that have dropped their replicas.
    pub dropped: Vec<NodeId>,
    /// The names under which it has been deleted since its last finished undelete. Open
    /// transactions may still know it by them.
    pub names: Vec<TopicName>,
    /// The epoch of the deletion.
    pub epoch: LeaderEpoch,
    /// The epoch of the last deletion whose undelete has finished.
    pub finished_epoch: LeaderEpoch,
    /// True if the topic has returned, and `retention.ms` waits so that its owner can raise it.
    pub is_retention_paused: bool,
}

impl TrashState {
    /// Returns whether a topic that has returned still waits for its old transactions, or for its
    /// owner.
    pub fn is_undelete_unfinished(&self) -> bool {
        self.finished_epoch < self.epoch || self.is_retention_paused
    }
}

/// The end of a transaction that names a deleted topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissedMarker {
    /// The producer.
    pub producer: ProducerId,
    /// The producer epoch of the marker.
    pub epoch: i16,
    /// True if that is one more than the epoch of the transaction's records (KIP-890).
    pub bumps_epoch: bool,
    /// True for a commit.
    pub commits: bool,
    /// The transaction's partitions in this topic.
    pub partitions: Vec<PartitionIndex>,
}

structs! {
    MissedMarker { producer, epoch, bumps_epoch, commits, partitions }
    TrashState {
        deleted_by, corrected_deleted_at, dropped, names, epoch, finished_epoch, is_retention_paused
    }
}

impl History {
    /// Returns the number of missed markers.
    pub fn marker_count(&self) -> usize {
        self.markers.len()
    }

    /// Returns the outcome of a transaction that has been open in a partition since the leader
    /// epoch `began`, or `None` if it began after the last undelete. If the history has forgotten
    /// the outcome, the transaction counts as aborted.
    pub fn transaction_outcome(
        &self,
        open: Producer,
        topic_partition: &TopicPartition,
        began: LeaderEpoch,
    ) -> Option<TransactionOutcome> {
        if began >= self.state.epoch {
            return None;
        }
        let first = (open.id, LeaderEpoch(began.get() + 1));
        let later = self.markers.iter_from(&first);
        let mut own = later.take_while(|((id, _), _)| *id == open.id).map(|(_, marker)| marker);
        let aborted = TransactionOutcome::Ended(Outcome::Abort, open.epoch);

        if let Some(marker) =
            own.find(|marker| marker.partitions.contains(&topic_partition.partition))
        {
            // A marker for another producer epoch ends a different transaction.
            let epoch_of_records = marker.epoch.checked_sub(marker.bumps_epoch.into());
            if epoch_of_records != Some(open.epoch.get()) {
                return Some(aborted);
            }
            let outcome = if marker.commits { Outcome::Commit } else { Outcome::Abort };
            return Some(TransactionOutcome::Ended(outcome, ProducerEpoch(marker.epoch)));
        }

        // The transaction has timed out, or the history had no space for its marker.
        if began < self.state.finished_epoch || self.markers.len() >= MARKERS_MAX {
            return Some(aborted);
        }
        if self.is_renamed(&topic_partition.topic) {
            Some(TransactionOutcome::Awaited)
        } else {
            Some(TransactionOutcome::Continues)
        }
    }

    /// Returns whether it has a commit of a producer in a partition.
    pub fn has_commit(&self, producer: ProducerId, partition: PartitionIndex) -> bool {
        let mut own = self.markers.range(move |key| key.0.cmp(&producer));
        own.any(|(_, marker)| marker.commits && marker.partitions.contains(&partition))
    }

    /// Returns whether the next marker of a producer belongs here. `name` is the topic's name,
    /// unless it is in the trash.
    pub(super) fn lacks_marker(&self, producer: ProducerId, name: Option<&TopicName>) -> bool {
        name.is_none_or(|name| self.is_renamed(name))
            && self.markers.len() < MARKERS_MAX
            && self.markers.get(&(producer, self.state.epoch)).is_none()
    }

    fn is_renamed(&self, name: &TopicName) -> bool {
        self.state.names.iter().any(|former| former != name)
    }

    /// Replaces the state. A new deletion drops the markers of the deletions whose undeletes have
    /// finished.
    pub(super) fn set_state(&mut self, state: TrashState) {
        if state.epoch != self.state.epoch {
            let keys = self.markers.iter().map(|(key, _)| *key);
            for key in Vec::from_iter(keys.filter(|(_, epoch)| *epoch <= state.finished_epoch)) {
                self.markers.remove(&key);
            }
        }
        self.state = state;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_history_keeps_its_outcomes_and_aborts_the_transactions_of_other_producers() {
        let topic_partition = TopicPartition {
            topic: TopicName::new("logs").expect("a name"),
            partition: PartitionIndex(0),
        };
        let mut history = History::default();
        history.set_state(TrashState { epoch: LeaderEpoch(1), ..TrashState::default() });
        let transaction_outcome = |history: &History, id| {
            history.transaction_outcome(
                Producer { id: ProducerId(id), epoch: ProducerEpoch(0) },
                &topic_partition,
                LeaderEpoch(0),
            )
        };
        let other = MARKERS_MAX as i64;
        assert_eq!(transaction_outcome(&history, other), Some(TransactionOutcome::Continues));
        for producer in (0..other).map(ProducerId) {
            assert!(history.lacks_marker(producer, None));
            let partitions = vec![topic_partition.partition];
            let marker =
                MissedMarker { producer, epoch: 0, bumps_epoch: false, commits: true, partitions };
            history.markers.insert((producer, LeaderEpoch(1)), marker);
        }
        assert!(
            !history.lacks_marker(ProducerId(other), None),
            "no coordinator waits for a full history"
        );
        assert_eq!(
            transaction_outcome(&history, other - 1),
            Some(TransactionOutcome::Ended(Outcome::Commit, ProducerEpoch(0)))
        );
        assert_eq!(
            transaction_outcome(&history, other),
            Some(TransactionOutcome::Ended(Outcome::Abort, ProducerEpoch(0)))
        );
    }
}
