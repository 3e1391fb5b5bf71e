//! Acquisition: chooses the records that a member gets.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use protocol::ids::TimestampMs;

use super::{ALL, AbandonedRange, Cause, SPLIT_RANGES_MAX, Slot, Waiting, Window};
use crate::machine::Instant;

/// The number of ranges after which the estimate of a backlog stops counting.
const COUNTED_RANGES_MAX: usize = 256;

/// A batch in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// Its offsets. Compaction may have removed some of its records.
    pub offsets: Range<i64>,
    /// False if it has a transaction marker, or records of an aborted transaction that the group
    /// must not see.
    pub is_deliverable: bool,
    /// Its records, if the window [needs them](Window::needs_records_from), or if it has gaps.
    pub records: Option<Vec<RecordMetadata>>,
    /// The offset before which `records` omits them. From there on, a missing record is one that
    /// compaction has removed.
    pub records_from: i64,
}

/// The properties of a record that determine when it is delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordMetadata {
    /// Its offset.
    pub offset: i64,
    /// Its timestamp; negative if it has none.
    pub timestamp: i64,
    /// The time in the header that `share.delivery.time.header` names.
    pub deliver_at: Option<i64>,
    /// A hash of its key.
    pub key: Option<u64>,
}

/// The parameters of a member's request to acquire records.
#[derive(Clone, Debug)]
pub struct AcquireRequest {
    /// The member.
    pub member: Arc<str>,
    /// The maximum number of records. It is strict in both acquire modes of KIP-1206, because
    /// librdkafka cannot choose one.
    pub records: i64,
    /// True if the response already has records of other partitions. A last delivery must not join
    /// them.
    pub has_others: bool,
}

/// Records that a member has acquired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquired {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// The number of their deliveries, including this one.
    pub count: i16,
}

impl Window {
    /// Ends the locks, the backoffs and the delays that are over. `wall_time` is `None` while the
    /// wall clock cannot be trusted.
    pub fn advance_time(&mut self, now: Instant, wall_time: Option<TimestampMs>) {
        self.expire_locks(now);
        while let Some((_, start, end)) =
            self.backoffs.first().copied().filter(|backoff| backoff.0 <= now)
        {
            self.backoffs.pop_first();
            self.change(start..end, |_, slot| match *slot {
                Slot::Backoff(count, _) => Some(Slot::Available(count)),
                _ => None,
            });
        }
        for (waiting, wall_time) in self.waiting.iter_mut().zip(wall_time) {
            waiting.advance_time(wall_time.get());
        }
    }

    /// Returns the next time at which a lock, a backoff or a delay ends.
    pub fn wake_at(&self, now: Instant, wall_time: TimestampMs) -> Option<Instant> {
        let due = self.waiting.as_ref().and_then(|waiting| waiting.next_due());
        let due = due.map(|at| {
            now.after(Duration::from_millis(
                at.saturating_sub(wall_time.get()).max(1).unsigned_abs(),
            ))
        });
        [self.backoffs.first().map(|backoff| backoff.0), self.next_expiry, due]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns the offset from which to read, or `None` if no record can be acquired, whatever the
    /// log has.
    pub fn wanted(&self) -> Option<i64> {
        let has_capacity = self.has_capacity();
        let new = match &self.waiting {
            Some(waiting) => (waiting.len() < self.settings.waiting_max
                && (has_capacity || waiting.known < self.end))
                .then_some(waiting.known),
            None => has_capacity.then_some(self.end),
        };
        let first = self.eligible(ALL).next().map(|(range, _)| range.start);
        first.or(new).filter(|_| self.held < self.settings.locks_max)
    }

    /// Estimates the number of records that members could acquire from a log with this end. Records
    /// that the window has not read yet count too.
    pub fn backlog(&self, log_end: i64) -> i64 {
        let ranges = self.eligible(ALL).take(COUNTED_RANGES_MAX);
        let known: i64 = ranges.map(|(range, _)| range.end - range.start).sum();
        let all = known + (log_end - self.unread()).max(0);
        self.wanted().map_or(0, |_| all.min(self.settings.locks_max - self.held))
    }

    /// Returns the number of records in a range that may be acquired now. Records that the window
    /// has not read yet do not count.
    pub fn count_eligible(&self, offsets: Range<i64>) -> i64 {
        self.eligible(offsets).map(|(range, _)| range.end - range.start).sum()
    }

    /// Returns the end of the last record in a range that is not finished. A read need not go
    /// further.
    pub fn unfinished_end(&self, offsets: Range<i64>) -> i64 {
        match self.slots.within(offsets.clone()).next_back() {
            Some((last, _)) if offsets.end <= self.end => last.end,
            _ => offsets.end,
        }
    }

    /// Returns the first offset that must be read from the log.
    fn unread(&self) -> i64 {
        self.needs_records_from().unwrap_or(self.end)
    }

    /// Returns the offset from which [`Window::acquire`] needs the records of the batches, if it
    /// does.
    pub fn needs_records_from(&self) -> Option<i64> {
        self.waiting.as_ref().map(|waiting| waiting.known)
    }

    /// Returns whether a record is abandoned if the delivery with this count fails. Such a record
    /// must be alone in its response.
    pub fn is_last_delivery(&self, count: i16) -> bool {
        count >= self.settings.delivery_limit
    }

    /// Takes back records that were never sent to their member. This does not count as a delivery.
    pub fn revoke(&mut self, member: &str, offsets: Range<i64>) {
        self.change(offsets, |_, slot| match slot {
            Slot::Held(count, holder, _) if **holder == *member => Some(Slot::Available(count - 1)),
            _ => None,
        });
    }

    /// Acquires records from the batches that were read at offset `from`.
    pub fn acquire(
        &mut self,
        request: &AcquireRequest,
        (now, wall_time): (Instant, Option<TimestampMs>),
        from: i64,
        batches: &[Batch],
    ) -> Vec<Acquired> {
        let mut acquired = Vec::<Acquired>::new();
        let mut at = from;
        // The state may have changed since the read began.
        if from > self.unread() {
            return acquired;
        }
        let mut left = request.records;
        for batch in batches {
            if left <= 0 || self.held >= self.settings.locks_max {
                return acquired;
            }
            // A batch may arrive in parts. A full window must still deliver the parts that it
            // tracks, or it would never free capacity for the rest.
            let is_observed = self.observe(at, batch);
            if !is_observed && !self.knows_part_of(batch) {
                return acquired;
            }
            at = batch.offsets.end;
            if let Some(wall_time) = wall_time {
                self.expire_records(batch.offsets.clone(), wall_time);
            }
            for (range, count) in Vec::from_iter(self.eligible(batch.offsets.clone())) {
                let most = left.min(self.settings.locks_max - self.held);
                let chunk_len = self.chunk_len(range.end - range.start, count);
                let must_wait =
                    request.has_others && self.is_last_delivery(count.saturating_add(1));
                if most <= 0 || must_wait || (chunk_len.is_some() && !acquired.is_empty()) {
                    return acquired;
                }
                let len_max = chunk_len.unwrap_or(most).min(most);
                let offsets = range.start..range.end.min(range.start.saturating_add(len_max));
                let count = count.saturating_add(1);
                let until = now.after(self.settings.lock);
                left -= self.change(offsets.clone(), |_, _| {
                    Some(Slot::Held(count, Arc::clone(&request.member), until))
                });
                match acquired.last_mut() {
                    Some(last) if last.offsets.end == offsets.start && last.count == count => {
                        last.offsets.end = offsets.end
                    }
                    _ => acquired.push(Acquired { offsets, count }),
                }
                if chunk_len.is_some() {
                    return acquired;
                }
            }
            if !is_observed {
                return acquired;
            }
        }
        acquired
    }

    fn knows_part_of(&self, batch: &Batch) -> bool {
        batch.is_deliverable && self.unread() > batch.offsets.start
    }

    /// Starts tracking a batch, and the gap between `from` and the batch. Returns `false` if the
    /// window cannot accept the batch.
    fn observe(&mut self, from: i64, batch: &Batch) -> bool {
        let Range { start, end } = batch.offsets;
        // Records are missing if the settings have changed since the read began.
        let is_refused = |waiting: &Waiting| {
            let lacks_records =
                batch.records.is_none() || batch.records_from > waiting.known.max(start);
            waiting.known < end && (waiting.len() >= self.settings.waiting_max || lacks_records)
        };
        if self.waiting.as_ref().is_some_and(is_refused) || (end > self.end && !self.has_capacity())
        {
            return false;
        }
        self.skip(from..if batch.is_deliverable { start } else { end });
        self.extend_to(end);
        if self.waiting.is_none() {
            self.skip_compacted(batch);
        }
        let Some(mut at) =
            self.waiting.as_ref().map(|waiting| waiting.known).filter(|known| *known < end)
        else {
            return true;
        };
        let known = at;
        for metadata in batch.records.iter().flatten().filter(|metadata| metadata.offset >= known) {
            self.skip(at..metadata.offset);
            at = metadata.offset + 1;
            let slot = self.slots.get(metadata.offset);
            if let Some((waiting, slot)) = self.waiting.as_mut().zip(slot) {
                waiting.add(metadata, slot, &self.settings);
                self.events.capped_delays += u64::from(self.settings.caps_delay_of(metadata));
            }
        }
        self.skip(at..end);
        self.advance_known(end);
        true
    }

    /// Archives the offsets inside a batch whose records compaction has removed. A member that
    /// crashes never reports them as gaps, so they would otherwise become dead letters.
    fn skip_compacted(&mut self, batch: &Batch) {
        let Some(records) = batch.records.as_ref().filter(|_| batch.is_deliverable) else { return };
        let mut next = batch.records_from.max(batch.offsets.start);
        for offset in records.iter().map(|record| record.offset).chain([batch.offsets.end]) {
            if next < offset {
                self.skip(next..offset);
            }
            next = offset + 1;
        }
    }

    /// Abandons the records that have been due for longer than `share.record.ttl.ms`.
    fn expire_records(&mut self, offsets: Range<i64>, wall_time: TimestampMs) {
        let Some(waiting) = &mut self.waiting else { return };
        waiting.advance_time(wall_time.get());
        let Some(ttl_ms) = self.settings.ttl_ms else { return };
        let is_expired = |offset: &i64| {
            waiting
                .due_since(*offset)
                .is_some_and(|since| wall_time.get().saturating_sub(since) > ttl_ms)
        };
        let expired = Vec::from_iter(
            waiting.ready.within(offsets).flat_map(|(range, ())| range).filter(is_expired),
        );
        for run in expired.chunk_by(|one, next| one + 1 == *next) {
            let offsets = self.deliverable_part(run[0]..run[0] + run.len() as i64);
            let cause = Cause::Expired;
            if offsets.is_empty() {
                return;
            }
            self.events.abandoned.push(AbandonedRange {
                offsets: offsets.clone(),
                count: 0,
                cause,
            });
            self.change(offsets, |window, slot| {
                Some(window.abandoned_slot(slot.stored().0, cause))
            });
        }
    }

    /// Returns the part of a range that may be delivered or expire. The first record always may, so
    /// a full window still advances.
    fn deliverable_part(&self, offsets: Range<i64>) -> Range<i64> {
        let end = if self.slots.len() < SPLIT_RANGES_MAX {
            i64::MAX
        } else {
            self.start.saturating_add(1)
        };
        offsets.start..offsets.end.min(end)
    }

    /// Returns the records that may be acquired now, with their delivery counts.
    fn eligible(&self, offsets: Range<i64>) -> impl Iterator<Item = (Range<i64>, i16)> {
        let ready = self.waiting.as_ref().map_or(&self.available, |waiting| &waiting.ready);
        let slots = ready
            .within(self.deliverable_part(offsets))
            .flat_map(|(range, ())| self.slots.within(range));
        slots.map(|(range, slot)| (range, slot.stored().0))
    }

    /// Returns the size of the chunks in which a range is delivered after many failures, so that
    /// one poison record does not take its neighbors to the delivery limit.
    fn chunk_len(&self, len: i64, count: i16) -> Option<i64> {
        if self.is_last_delivery(count.saturating_add(1)) {
            return Some(1);
        }
        let limit = self.settings.delivery_limit;
        let excess = count.checked_sub(((limit + 1) / 2).max(2)).filter(|excess| *excess >= 0)?;
        Some((len >> (excess + 1).min(62)).max(1))
    }
}
