//! Producers: the state that a partition keeps about its idempotent and transactional producers.
//!
//! A producer that gets no response sends its batch again. The log must then contain the batch
//! once, and the producer must learn its offsets. For this purpose, producers number their records
//! (KIP-98): every batch has a producer ID, an epoch, and the sequence number of its first record.
//! This module stores the epoch and the last five batches of each producer ID. Five are enough,
//! because a client keeps at most five requests in flight, and retries only those.
//!
//! The callers use it like this:
//!
//! ```text
//! Produce ─► check(batches) ─► Duplicate: respond with the original offsets, append nothing
//!                           ─► Rejected:  respond with its error code, append nothing
//!                           ─► Append:    log.append, then apply(batch) for each
//! replica, recovery ────────────────────► apply(batch) for each: the leader has already checked it
//! roll, clean shutdown ─► snapshot() ─► <offset>.snapshot
//! ```
//!
//! [`Producers::check`] changes nothing, [`Producers::apply`] cannot fail, and replaying the
//! batches after a snapshot restores exactly the same state.
//!
//! Transactions are tracked only as far as the log needs them: the start of each open one
//! determines the last stable offset, and the aborted ones are written to the `.txnindex`. The
//! transaction coordinator decides whether a transaction may continue, and [`Origin`] carries that
//! decision.
//!
//! This module does not assign epochs (InitProducerId does), and does no I/O: the log stores the
//! result of [`Producers::snapshot`].

mod batch;
mod check;
mod open;
pub mod snapshot;
mod state;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use protocol::ids::{Offset, ProducerId, TimestampMs};

pub use self::batch::{Kind, ProducedBatch};
pub use self::check::{AppendCheck, Origin, Rejected};
pub use self::open::CompletedTransaction;
use self::open::Transactions;
use self::snapshot::Snapshot;
pub use self::state::{KnownBatch, ProducerState, WINDOW};

/// The state of all producers that a partition tracks.
///
/// Invariant: a producer has an open transaction if and only if [`ProducerState::open_since`] is
/// set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Producers {
    /// Boxed, so that the map of a partition with one producer takes 400 bytes instead of two
    /// thousand.
    producers: BTreeMap<ProducerId, Box<ProducerState>>,
    transactions: Transactions,
    /// The offset below which every batch has been applied.
    end: Offset,
    /// The end of the last snapshot on disk.
    saved: Offset,
}

/// Limits on how many producers are tracked, and for how long.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `producer.id.expiration.ms`: the time after which an idle producer is forgotten. Its next
    /// batch may have any sequence, like that of a new producer.
    pub expiration_ms: i64,
    /// The maximum number of tracked producers. A client can get new producer IDs freely, so
    /// without a limit their state could exhaust memory.
    pub producers_max: usize,
}

impl Producers {
    /// Creates the state of a log that begins at `start` and has no producers yet.
    pub fn new(start: Offset) -> Self {
        Self {
            producers: BTreeMap::new(),
            transactions: Transactions::default(),
            end: start,
            saved: start,
        }
    }

    /// Applies a batch that is in the log, whatever its origin. If the batch ended a transaction,
    /// returns that transaction: an aborted one must be added to the segment's `.txnindex` before
    /// the next batch is applied.
    ///
    /// This never fails: a batch that the leader accepted is valid, even if [`Producers::check`]
    /// would have rejected it here. `now` is the time at which this broker saw the batch.
    /// Expiration depends on it and not on the record's timestamp, since a producer that copies old
    /// data would otherwise be forgotten at once.
    pub fn apply(
        &mut self,
        now: TimestampMs,
        batch: &ProducedBatch,
    ) -> Option<CompletedTransaction> {
        if batch.producer_id == ProducerId::NONE {
            return None;
        }
        let state = self.producers.entry(batch.producer_id).or_default();
        let open_before = state.open_since;
        state.touched = now;
        state.fold(batch);
        match (open_before, batch.kind) {
            (None, Kind::Data { transactional: true }) => {
                let is_new = self.transactions.begin(batch.producer_id, batch.base_offset);
                assert!(is_new, "offset {} is in the log twice", batch.base_offset);
                None
            }
            (Some(first_offset), Kind::Marker(marker)) => {
                Some(self.transactions.complete(first_offset, batch.last_offset(), marker.outcome))
            }
            // The transaction continues, or a marker ends one that wrote nothing to this partition,
            // or the batch is not transactional.
            _ => None,
        }
    }

    /// Records that every batch below `end` has been applied, including those without a producer
    /// ID.
    ///
    /// # Panics
    /// If `end` is below the current end. After a truncation, the state must be reloaded from a
    /// snapshot.
    pub fn advance_end(&mut self, end: Offset) {
        assert!(self.end <= end, "the end cannot move back from {} to {end}", self.end);
        self.end = end;
    }

    /// Records that the log now begins at `start`. Producers are kept even if all of their records
    /// are gone: a batch that is sent again is a duplicate as long as its producer is tracked.
    pub fn advance_start(&mut self, start: Offset) {
        self.transactions.replicated(start);
        self.end = self.end.max(start);
    }

    /// Records that everything below `high_watermark` is replicated, so that transactions that
    /// ended below it are final.
    pub fn advance_high_watermark(&mut self, high_watermark: Offset) {
        self.transactions.replicated(high_watermark);
    }

    /// Returns the last stable offset of a log with this high watermark that begins at `log_start`.
    /// Every transaction below it is decided, and read-committed consumers read up to it.
    pub fn last_stable_offset(&self, high_watermark: Offset, log_start: Offset) -> Offset {
        match self.transactions.first_unstable() {
            Some(unstable) => unstable.max(log_start).min(high_watermark),
            None => high_watermark,
        }
    }

    /// Forgets producers that were idle for too long. If there are still too many, evicts the
    /// oldest, down to 90% of the limit. Producers with an open transaction stay. Returns the
    /// number of producers removed.
    pub fn forget(&mut self, now: TimestampMs, limits: &Limits) -> usize {
        let before = self.producers.len();
        let is_expired = |state: &ProducerState| {
            now.get().saturating_sub(state.touched.get()) >= limits.expiration_ms
        };
        self.producers.retain(|_, state| state.open_since.is_some() || !is_expired(state));
        if self.producers.len() > limits.producers_max {
            self.forget_oldest(self.producers.len() - limits.producers_max * 9 / 10);
        }
        before - self.producers.len()
    }

    /// Returns the time at which the next producer expires. Those with an open transaction do not.
    pub fn next_expiry(&self, expiration_ms: i64) -> Option<TimestampMs> {
        let idle = self.producers.values().filter(|state| state.open_since.is_none());
        let touched = idle.map(|state| state.touched).min()?;
        Some(TimestampMs(touched.get().saturating_add(expiration_ms)))
    }

    /// Forgets up to `count` producers without an open transaction, in the order of their last
    /// offsets.
    fn forget_oldest(&mut self, count: usize) {
        let idle = self.producers.iter().filter(|(_, state)| state.open_since.is_none());
        let mut by_age: Vec<_> = idle.map(|(id, state)| (state.last_offset(), *id)).collect();
        by_age.sort_unstable();
        for (_, id) in by_age.into_iter().take(count) {
            self.producers.remove(&id);
        }
    }

    /// Forgets a producer before it expires, unless its transaction is open. Returns whether it
    /// did.
    pub fn evict(&mut self, id: ProducerId) -> bool {
        let is_idle = self.producers.get(&id).is_some_and(|state| state.open_since.is_none());
        if is_idle {
            self.producers.remove(&id);
        }
        is_idle
    }

    /// Forgets the batches of a producer, so that no later batch counts as their duplicate, and its
    /// next batch must have the sequence 0.
    pub fn forget_batches(&mut self, id: ProducerId) {
        if let Some(state) = self.producers.get_mut(&id) {
            state.forget_batches();
        }
    }

    /// Returns the state of a producer.
    pub fn get(&self, id: ProducerId) -> Option<&ProducerState> {
        self.producers.get(&id).map(AsRef::as_ref)
    }

    /// Returns the snapshot to write when the log rolls or closes, or `None` if nothing was applied
    /// since the last one. Call [`Producers::saved`] once it is on disk.
    pub fn snapshot(&self) -> Option<Snapshot> {
        (self.end > self.saved).then(|| Snapshot::of(self))
    }

    /// Records that the snapshot is on disk.
    pub fn saved(&mut self, snapshot: &Snapshot) {
        self.saved = snapshot.end;
    }

    /// Returns the end of the latest snapshot on disk.
    pub(crate) fn saved_end(&self) -> Offset {
        self.saved
    }

    /// Returns the first offset that no snapshot covers, or `None` if no producer is tracked. A
    /// restart replays the batches from there on. Such a batch must not be removed before a
    /// snapshot covers it: otherwise, after a restart, the log would not recognize a retry of the
    /// batch as a duplicate, and would append it again.
    pub fn replay_start(&self) -> Option<Offset> {
        (!self.is_empty()).then_some(self.saved)
    }

    /// Returns all producers by ascending ID: the response to DescribeProducers.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = (ProducerId, &ProducerState)> {
        self.producers.iter().map(|(id, state)| (*id, state.as_ref()))
    }

    /// Returns the number of tracked producers.
    pub fn len(&self) -> usize {
        self.producers.len()
    }

    /// Returns whether no producer is tracked.
    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// Returns the offset below which every batch has been applied.
    pub fn end(&self) -> Offset {
        self.end
    }
}
