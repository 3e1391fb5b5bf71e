//! A producer's state: its epoch, its last five batches, and whether a transaction is open.

use protocol::ids::{Offset, ProducerEpoch, Sequence, TimestampMs};

use super::{Kind, ProducedBatch};

/// The number of batches tracked for each producer: as many as a client may have in flight.
pub const WINDOW: usize = 5;

/// A batch in the log, with the data needed to recognize a duplicate and respond to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownBatch {
    /// The sequence of its last record.
    pub last_sequence: Sequence,
    /// The offset of its last record.
    pub last_offset: Offset,
    /// The difference between its last and first offset, and between its last and first sequence.
    pub offset_delta: i32,
    /// The largest timestamp of its records, which is returned as the log append time in the
    /// response to a duplicate.
    pub timestamp: TimestampMs,
}

impl From<&ProducedBatch> for KnownBatch {
    fn from(batch: &ProducedBatch) -> Self {
        Self {
            last_sequence: batch.last_sequence(),
            last_offset: batch.last_offset(),
            offset_delta: batch.last_offset_delta,
            timestamp: batch.max_timestamp,
        }
    }
}

impl KnownBatch {
    /// Returns the sequence of its first record.
    pub fn base_sequence(&self) -> Sequence {
        if self.last_sequence == Sequence::NONE {
            return Sequence::NONE;
        }
        self.last_sequence.plus(-self.offset_delta)
    }

    /// Returns the offset of its first record.
    pub fn base_offset(&self) -> Offset {
        self.last_offset.plus(-i64::from(self.offset_delta))
    }
}

/// The state that a partition keeps about a producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerState {
    /// The current epoch; [`ProducerEpoch::NONE`] before the first batch.
    pub epoch: ProducerEpoch,
    /// The coordinator epoch of the last marker; −1 if there was none.
    pub coordinator_epoch: i32,
    /// The latest timestamp in the last batch or marker, for DescribeProducers.
    pub last_timestamp: TimestampMs,
    /// The time at which this broker last saw a batch or marker of the producer. Expiration depends
    /// on it.
    pub touched: TimestampMs,
    /// The first offset of the open transaction, if there is one.
    pub open_since: Option<Offset>,
    /// The last batches of this epoch, oldest first.
    window: Window,
}

impl Default for ProducerState {
    fn default() -> Self {
        Self::new(ProducerEpoch::NONE)
    }
}

impl ProducerState {
    /// Creates the state of a producer that has written nothing in this epoch.
    pub(super) fn new(epoch: ProducerEpoch) -> Self {
        Self {
            epoch,
            coordinator_epoch: -1,
            last_timestamp: TimestampMs::NONE,
            touched: TimestampMs::NONE,
            open_since: None,
            window: Window::default(),
        }
    }

    /// Returns the tracked batches, oldest first: at most [`WINDOW`], all of the current epoch.
    pub fn batches(&self) -> &[KnownBatch] {
        self.window.as_slice()
    }

    /// Returns the latest batch of the current epoch.
    pub fn last_batch(&self) -> Option<&KnownBatch> {
        self.batches().last()
    }

    /// Returns the sequence of the last record, or [`Sequence::NONE`] if the epoch has none.
    pub fn last_sequence(&self) -> Sequence {
        self.last_batch().map_or(Sequence::NONE, |batch| batch.last_sequence)
    }

    /// Returns the offset of the last record, or −1 if the epoch has none.
    pub(super) fn last_offset(&self) -> Offset {
        self.last_batch().map_or(Offset(-1), |batch| batch.last_offset)
    }

    /// Returns the batch with exactly this epoch and these sequences, if it was one of the last
    /// five.
    ///
    /// A batch of a transaction that has ended is never returned. That transaction may have been
    /// aborted, and a client that reuses its sequences would be told that other records are stored.
    pub fn find(&self, batch: &ProducedBatch) -> Option<&KnownBatch> {
        if batch.producer_epoch != self.epoch {
            return None;
        }
        let known = self.batches().iter().find(|known| {
            known.base_sequence() == batch.base_sequence
                && known.last_sequence == batch.last_sequence()
        })?;
        let is_open = self.open_since.is_some_and(|first| first <= known.last_offset);
        (is_open || !batch.is_transactional_data()).then_some(known)
    }

    /// Applies a batch of this producer. A different epoch, whether higher or (on a replica) lower,
    /// clears the tracked batches. So does a sequence that starts over: the leader has forgotten
    /// the earlier ones.
    pub(super) fn fold(&mut self, batch: &ProducedBatch) {
        let starts_over =
            batch.base_sequence == Sequence(0) && self.last_sequence().plus(1) != Sequence(0);
        if self.epoch != batch.producer_epoch || starts_over {
            self.epoch = batch.producer_epoch;
            self.forget_batches();
        }
        self.last_timestamp = batch.max_timestamp;
        match batch.kind {
            Kind::Data { transactional } => {
                self.window.push(KnownBatch::from(batch));
                if transactional {
                    self.open_since.get_or_insert(batch.base_offset);
                }
            }
            Kind::Marker(marker) => {
                self.coordinator_epoch = marker.coordinator_epoch;
                self.open_since = None;
            }
        }
    }

    pub(super) fn forget_batches(&mut self) {
        self.window = Window::default();
    }

    /// Adds a batch from a snapshot.
    pub(super) fn restore(&mut self, batch: KnownBatch) {
        self.window.push(batch);
    }
}

/// The last five batches, stored inline so that a producer takes one allocation.
#[derive(Clone, Copy, Debug)]
struct Window {
    batches: [KnownBatch; WINDOW],
    len: usize,
}

impl Default for Window {
    fn default() -> Self {
        const NOTHING: KnownBatch = KnownBatch {
            last_sequence: Sequence::NONE,
            last_offset: Offset(-1),
            offset_delta: 0,
            timestamp: TimestampMs::NONE,
        };
        Self { batches: [NOTHING; WINDOW], len: 0 }
    }
}

impl PartialEq for Window {
    fn eq(&self, other: &Self) -> bool {
        self.as_slice() == other.as_slice()
    }
}

impl Eq for Window {}

impl Window {
    fn as_slice(&self) -> &[KnownBatch] {
        self.batches.get(..self.len).expect("never longer than the array")
    }

    fn push(&mut self, batch: KnownBatch) {
        if self.len == WINDOW {
            self.batches.rotate_left(1);
            self.len -= 1;
        }
        *self.batches.get_mut(self.len).expect("the window has a free slot") = batch;
        self.len += 1;
    }
}
