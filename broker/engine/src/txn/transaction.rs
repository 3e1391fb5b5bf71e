//! The state of a transactional id and its transaction.

use std::collections::BTreeSet;
use std::time::Duration;

use protocol::control::Outcome;
use protocol::ids::{ProducerId, TimestampMs, TopicPartition};

use crate::machine::Producer;

/// The state of a transactional id. The module doc has a diagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// This producer has not written anything yet.
    Empty,
    /// Partitions have records that are not committed yet.
    Ongoing,
    /// The outcome is decided, and the markers are being written.
    Preparing(Outcome),
    /// All markers are written.
    Complete(Outcome),
}

impl State {
    /// The names of all states.
    pub const NAMES: [&'static str; 6] =
        ["Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"];

    /// Returns Kafka's name for the state.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::Preparing(Outcome::Commit) => "PrepareCommit",
            Self::Preparing(Outcome::Abort) => "PrepareAbort",
            Self::Complete(Outcome::Commit) => "CompleteCommit",
            Self::Complete(Outcome::Abort) => "CompleteAbort",
        }
    }
}

/// A transactional id, as it is stored.
///
/// Invariant: it has partitions if and only if it is `Ongoing` or `Preparing`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The producer that may write.
    pub producer: Producer,
    /// The transaction timeout.
    pub timeout: Duration,
    /// The state of the id.
    pub state: State,
    /// The partitions of the transaction.
    pub partitions: BTreeSet<TopicPartition>,
    /// When the transaction began, by the coordinator's wall clock; [`TimestampMs::NONE`] if there
    /// was none.
    pub started: TimestampMs,
    /// When this state was written.
    pub updated: TimestampMs,
    /// The producer id and epoch from before the transaction was ended, by the producer or by the
    /// coordinator. The producer continues under the next epoch, and requests with the old epoch
    /// are rejected (KIP-890). `None` if the epoch does not change, as in older versions.
    pub ended_by: Option<Producer>,
    /// The producer id to continue with once the markers are written, if the current one has
    /// exhausted its epochs.
    pub next_id: Option<ProducerId>,
}

impl Transaction {
    /// Creates the state of a producer that has not written anything yet.
    pub fn empty(producer: Producer, timeout: Duration, now: TimestampMs) -> Self {
        Self {
            producer,
            timeout,
            state: State::Empty,
            partitions: BTreeSet::new(),
            started: TimestampMs::NONE,
            updated: now,
            ended_by: None,
            next_id: None,
        }
    }

    /// Returns whether the id belongs to this producer, now or once the markers are written.
    pub(super) fn belongs_to(&self, producer: Producer) -> bool {
        self.producer == producer || self.next_id.map(Producer::first) == Some(producer)
    }

    /// Returns the producer for the next transaction, or `None` if the current one has exhausted
    /// its epochs.
    pub(super) fn successor(&self) -> Option<Producer> {
        match self.next_id {
            Some(id) => Some(Producer::first(id)),
            None => Some(self.producer).filter(|producer| producer.epoch.get() < i16::MAX),
        }
    }

    /// Panics if the change to `next` would leave a partition without its marker, or give it the
    /// wrong one. `None` deletes the id.
    pub(super) fn assert_legal_transition(&self, next: Option<&Self>) {
        // A decision needs an open transaction, and can neither be changed nor deleted.
        let is_legal = match (self.state, next.map(|next| next.state)) {
            (State::Empty | State::Complete(_), to) => !matches!(to, Some(State::Preparing(_))),
            // Kafka can store an open transaction without partitions, which an import may replace.
            _ if self.partitions.is_empty() => true,
            (State::Ongoing, to) => matches!(to, Some(State::Ongoing | State::Preparing(_))),
            (State::Preparing(outcome), to) => to == Some(State::Complete(outcome)),
        };
        assert!(is_legal, "illegal transition: {self:?} becomes {next:?}");
        let open = next.filter(|next| matches!(next.state, State::Ongoing | State::Preparing(_)));
        let Some(next) = open else { return };
        assert!(
            next.partitions.is_superset(&self.partitions),
            "an open transaction loses a partition: {self:?} becomes {next:?}"
        );
        assert!(
            next.producer.id == self.producer.id && next.producer.epoch >= self.producer.epoch,
            "an open transaction loses its producer: {self:?} becomes {next:?}"
        );
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let is_open = matches!(self.state, State::Ongoing | State::Preparing(_));
        if is_open == self.partitions.is_empty() {
            return Err(format!("{} with partitions {:?}", self.state.name(), self.partitions));
        }
        Ok(())
    }
}
