//! The window: the records of a share-partition from the first unfinished one to the last one that
//! was read.
//!
//! ```text
//!              acquire             accept
//! Available ────────────► Held ─────────────► Acknowledged
//!     ▲                    │ │
//!     └────────────────────┘ └──────────────► Archiving ──► Archived
//!      release, lock expired,   reject, or     only with a dead letter topic
//!      session ended            delivery limit
//! ```
//!
//! A window has no clock and no disk. Its host asks where to read ([`Window::wanted`]), passes it
//! the batches ([`Window::acquire`]), and stores its changes one write at a time
//! ([`Window::begin_write`]). A write that fails is repeated, so no change is ever undone. If a
//! write is fenced, the host drops the window.

mod acknowledge;
mod acquire;
mod counts;
mod settings;
#[cfg(test)]
mod tests;
mod waiting;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use protocol::messages::share_state::StateBatch;

pub use self::acquire::{AcquireRequest, Acquired, Batch, RecordMetadata};
pub use self::counts::RecordCounts;
pub use self::settings::QueueSettings;
use self::waiting::Waiting;
use super::ranges::{ALL, RangeMap};
use super::state::{Outcome, range_of};
use crate::machine::Instant;

/// The number of unfinished ranges at which a window reads no further.
const RANGES_MAX: usize = 100_000;
/// The number of ranges at which only the first record can be delivered, because each delivery may
/// split a range.
const SPLIT_RANGES_MAX: usize = 120_000;

/// The state of a range of records. Each has the number of its deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Slot {
    Available(i16),
    /// It waits for the end of the backoff that began at this time.
    Backoff(i16, Instant),
    /// This member holds it until this time.
    Held(i16, Arc<str>, Instant),
    /// It goes to the dead letter topic once this version is stored.
    Archiving(i16, Cause, u64),
    Finished(i16, Outcome),
}

impl Slot {
    /// Returns the form in which it is stored.
    fn stored(&self) -> (i16, Outcome) {
        match *self {
            Self::Available(count) | Self::Backoff(count, _) => (count, Outcome::Available),
            Self::Held(count, ..) => (count - 1, Outcome::Available),
            Self::Archiving(count, ..) => (count, Outcome::Archiving),
            Self::Finished(count, outcome) => (count, outcome),
        }
    }

    fn is_held(&self) -> bool {
        matches!(self, Self::Held(..) | Self::Archiving(..))
    }
}

/// The reason why a record is abandoned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A member has rejected it.
    Rejected,
    /// It was delivered as often as allowed.
    DeliveryLimit,
    /// It was not delivered within `share.record.ttl.ms`.
    Expired,
}

/// Consecutive records that will not be delivered again, although no member has accepted them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbandonedRange {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// The number of their deliveries.
    pub count: i16,
    /// The reason.
    pub cause: Cause,
}

/// The events in a window, in records, for metrics and the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WindowEvents {
    /// The acknowledgements, by Kafka's number for their type.
    pub acknowledged: [u64; 5],
    /// The locks that have expired.
    pub lock_timeouts: u64,
    /// The unfinished records that were deleted from the log.
    pub deleted: u64,
    /// The records that ask for a longer delay than `share.delivery.delay.max.ms`.
    pub capped_delays: u64,
    /// The records that were abandoned, other than by a member's rejection.
    pub abandoned: Vec<AbandonedRange>,
}

/// The changes that a window needs stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Changes {
    /// The version to pass to [`Window::stored`].
    pub version: u64,
    /// The first unfinished record.
    pub start: i64,
    /// The number of finished records after it.
    pub finished: i32,
    /// The ranges that have changed.
    pub batches: Vec<StateBatch>,
}

/// The records of a share-partition that are being delivered.
#[derive(Clone, Debug, Default)]
pub struct Window {
    settings: QueueSettings,
    /// The first unfinished record.
    start: i64,
    /// The end of the records that were read from the log.
    end: i64,
    /// The unfinished ranges. The records between them are finished.
    slots: RangeMap<Slot>,
    /// The available ranges among them, and those that are held or archiving. No request has to
    /// visit the others.
    available: RangeMap<()>,
    locked: RangeMap<()>,
    /// The end of each backoff, with the start and the end of its range.
    backoffs: BTreeSet<(Instant, i64, i64)>,
    /// The number of records in `slots`.
    unfinished: i64,
    /// The number of records that are held or archiving.
    held: i64,
    log_start: i64,
    /// The number of changes so far.
    version: u64,
    /// The version that the last write began with, and the one that is stored.
    written: (u64, u64),
    /// The changes since the last write began.
    dirty: RangeMap<(i16, Outcome)>,
    /// No lock ends before this time.
    next_expiry: Option<Instant>,
    /// The times and keys of records, if the settings need them.
    waiting: Option<Waiting>,
    /// True while the tenant that owns this window has no memory left for it.
    is_memory_limited: bool,
    events: WindowEvents,
}

impl Window {
    /// Creates a window from a stored state. Its first write stores `start`, if `is_new_start`.
    pub fn load(
        settings: QueueSettings,
        now: Instant,
        (start, is_new_start): (i64, bool),
        batches: &[StateBatch],
    ) -> Self {
        let mut window = Self {
            waiting: settings.reads_records().then(|| Waiting::new(start)),
            settings,
            start,
            end: start,
            ..Self::default()
        };
        for batch in batches {
            let limit = window.settings.delivery_limit;
            let has_backoff = !window.settings.backoff.is_zero();
            let slot = match (Outcome::of(batch), batch.delivery_count.max(0)) {
                (Outcome::Available, count @ 1..) if has_backoff => Slot::Backoff(count, now),
                (Outcome::Available, count) => Slot::Available(count),
                (Outcome::Archiving, 0) => Slot::Archiving(0, Cause::Expired, 0),
                (Outcome::Archiving, count) if count >= limit => {
                    Slot::Archiving(count, Cause::DeliveryLimit, 0)
                }
                (Outcome::Archiving, count) => Slot::Archiving(count, Cause::Rejected, 0),
                (outcome, count) => Slot::Finished(count, outcome),
            };
            window.extend_to(range_of(batch).end);
            window.change(range_of(batch), |_, _| Some(slot.clone()));
        }
        Self { version: is_new_start.into(), dirty: RangeMap::default(), ..window }
    }

    /// Applies new settings.
    pub fn configure(&mut self, settings: &QueueSettings) {
        if *settings != self.settings {
            // Each unfinished record is read again. A record whose predecessor has finished no
            // longer waits for that outcome to be stored.
            self.waiting = settings.reads_records().then(|| Waiting::new(self.start));
            self.settings = settings.clone();
            let backoff = |(range, slot)| settings.backoff_of(&range, slot);
            self.backoffs = self.slots.within(ALL).filter_map(backoff).collect();
        }
    }

    /// Returns the number of ranges and records that it tracks, which is a measure of its memory.
    pub fn size(&self) -> usize {
        self.slots.len() + self.backoffs.len() + self.waiting.as_ref().map_or(0, Waiting::len)
    }

    /// Stops or resumes reading new records, depending on the tenant's memory.
    pub fn set_memory_limited(&mut self, is_memory_limited: bool) {
        self.is_memory_limited = is_memory_limited;
    }

    /// Returns whether a window that is loaded later would behave the same: everything is stored,
    /// and no backoff or dead letter is pending.
    pub fn is_evictable(&self) -> bool {
        let has_backoff = !self.settings.backoff.is_zero();
        let is_pending = |(_, slot): (_, &Slot)| {
            slot.is_held()
                || (has_backoff && matches!(slot, Slot::Available(1..) | Slot::Backoff(..)))
        };
        self.written.1 == self.version && !self.slots.within(ALL).any(is_pending)
    }

    /// Returns whether another leader would repeat no work: everything is stored, and no member
    /// holds a record. Dead letters count only if `awaits_dead_letters`.
    pub fn is_quiescent(&self, awaits_dead_letters: bool) -> bool {
        let is_in_progress =
            |(_, slot): (_, &Slot)| awaits_dead_letters || matches!(slot, Slot::Held(..));
        self.written.1 == self.version && !self.locks(ALL).any(is_in_progress)
    }

    /// Returns the number of changes so far.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Returns the events since the last call.
    pub fn take_events(&mut self) -> WindowEvents {
        std::mem::take(&mut self.events)
    }

    /// Makes the next write happen even without changes.
    pub fn touch(&mut self) {
        self.version += 1;
    }

    /// Returns the changes since the last write, unless there are none or that write is still in
    /// progress.
    pub fn begin_write(&mut self) -> Option<Changes> {
        if self.written.0 != self.written.1 || self.written.0 == self.version {
            return None;
        }
        self.written.0 = self.version;
        let dirty = std::mem::take(&mut self.dirty);
        let batches = dirty
            .within(ALL)
            .map(|(range, (count, outcome))| outcome.batch(&range, *count))
            .collect();
        let finished = (self.end - self.start - self.unfinished).try_into().unwrap_or(i32::MAX);
        Some(Changes { version: self.version, start: self.start, finished, batches })
    }

    /// Ends a write.
    pub fn stored(&mut self, version: u64) {
        assert_eq!(version, self.written.0, "one write is in progress at a time");
        self.written.1 = version;
        if let Some(waiting) = &mut self.waiting {
            waiting.stored(version);
        }
    }

    /// Returns the records to write to the dead letter topic.
    pub fn dead_letters(&self) -> impl Iterator<Item = AbandonedRange> {
        self.locks(ALL).filter_map(|(offsets, slot)| match *slot {
            Slot::Archiving(count, cause, version) if version <= self.written.1 => {
                Some(AbandonedRange { offsets, count, cause })
            }
            _ => None,
        })
    }

    /// Finishes records that are in the dead letter topic now.
    pub fn archive(&mut self, offsets: Range<i64>) {
        self.change(offsets, |_, slot| match *slot {
            Slot::Archiving(count, ..) => Some(Slot::Finished(count, Outcome::Archived)),
            _ => None,
        });
    }

    /// Abandons the records that the log no longer has. Those that are held follow when they are
    /// released.
    pub fn follow_log_start(&mut self, log_start: i64) {
        self.log_start = self.log_start.max(log_start);
        if self.start < self.log_start {
            self.events.deleted += self.skip(self.start..self.log_start).unsigned_abs();
        }
    }

    fn has_capacity(&self) -> bool {
        self.slots.len() < RANGES_MAX && !self.is_memory_limited
    }

    /// Returns the ranges that are held or archiving.
    fn locks(&self, offsets: Range<i64>) -> impl Iterator<Item = (Range<i64>, &Slot)> {
        self.locked.within(offsets).flat_map(|(range, ())| self.slots.within(range))
    }

    /// Adds the records up to this offset, as available.
    fn extend_to(&mut self, end: i64) {
        if end > self.end {
            self.slots.insert(self.end..end, Slot::Available(0));
            self.available.insert(self.end..end, ());
            self.unfinished += end - self.end;
            self.end = end;
        }
    }

    /// Archives the records in a range that has nothing to deliver, unless they are held. Returns
    /// their number.
    fn skip(&mut self, offsets: Range<i64>) -> i64 {
        self.extend_to(offsets.end);
        self.change(offsets, |_, slot| {
            (!slot.is_held()).then(|| Slot::Finished(slot.stored().0, Outcome::Archived))
        })
    }

    /// Replaces the slots for which `change` returns a new one, and returns the number of their
    /// records. All changes pass through here.
    fn change(
        &mut self,
        offsets: Range<i64>,
        mut change: impl FnMut(&Self, &Slot) -> Option<Slot>,
    ) -> i64 {
        let changed = |(range, old): (_, &Slot)| Some((range, old.clone(), change(self, old)?));
        let changes: Vec<(Range<i64>, _, _)> =
            self.slots.within(offsets).filter_map(changed).collect();
        let mut records = 0;
        let version = self.version + 1;
        for (range, old, new) in changes {
            let len = range.end - range.start;
            records += len;
            if old.is_held() {
                self.held -= len;
            }
            if new.is_held() {
                self.held += len;
            }
            if old.stored() != new.stored() {
                self.version = version;
                self.dirty.insert(range.clone(), new.stored());
            }
            if let Slot::Held(.., until) = new {
                self.next_expiry = Some(self.next_expiry.map_or(until, |next| next.min(until)));
            }
            if let Some(waiting) = &mut self.waiting {
                waiting.track_change(range.clone(), &new, version);
            }
            if let Some(backoff) = self.settings.backoff_of(&range, &new) {
                self.backoffs.insert(backoff);
            }
            self.available.include(range.clone(), matches!(new, Slot::Available(_)));
            self.locked.include(range.clone(), new.is_held());
            if matches!(new, Slot::Finished(..)) {
                self.unfinished -= len;
                self.slots.remove(range);
            } else {
                self.slots.insert(range, new);
            }
        }
        self.start = self.slots.within(ALL).next().map_or(self.end, |(range, _)| range.start);
        self.dirty.remove(0..self.start);
        self.advance_known(self.start.max(self.log_start));
        records
    }

    /// Advances the first offset to read past `read_end`, and past the finished records that follow
    /// it.
    fn advance_known(&mut self, read_end: i64) {
        if let Some(waiting) = &mut self.waiting {
            let next = self.slots.within(waiting.known.max(read_end)..i64::MAX).next();
            waiting.known = next.map_or(self.end, |(range, _)| range.start);
        }
    }

    /// Returns the slot of a record that will not be delivered again.
    fn abandoned_slot(&self, count: i16, cause: Cause) -> Slot {
        if self.settings.has_dead_letters {
            Slot::Archiving(count, cause, self.version + 1)
        } else {
            Slot::Finished(count, Outcome::Archived)
        }
    }
}
