//! The records that wait for their time, or for an earlier record with their key.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use super::Slot;
use super::acquire::RecordMetadata;
use super::settings::QueueSettings;
use crate::share::ranges::{ALL, RangeMap};

/// The times and keys of the unfinished records below `known`.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    /// The first unfinished record that the window has not read, or else the window's end.
    pub(super) known: i64,
    records: BTreeMap<i64, Entry>,
    /// The records that are not due yet, by their times.
    timers: BTreeSet<(i64, i64)>,
    /// The records of each key, including finished ones whose outcome is not stored yet.
    keys: BTreeSet<(u64, i64)>,
    /// The finished records among them, with the versions that store their outcomes.
    finishing: VecDeque<(u64, u64, i64)>,
    /// The available records that are due, and first of their keys.
    pub(super) ready: RangeMap<()>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    key: Option<u64>,
    /// The time at which it is due, from which it also expires.
    due: Option<i64>,
    is_due: bool,
    is_available: bool,
}

impl Waiting {
    pub(super) fn new(known: i64) -> Self {
        let (records, timers, keys, finishing, ready) = Default::default();
        Self { known, records, timers, keys, finishing, ready }
    }

    pub(super) fn len(&self) -> usize {
        self.records.len()
    }

    /// Counts the available records that are not due, and those that are due but not first of their
    /// keys.
    pub(super) fn count(&self) -> (i64, i64) {
        let available = || self.records.values().filter(|entry| entry.is_available);
        let due = available().filter(|entry| entry.is_due).count();
        let ready: i64 = self.ready.within(ALL).map(|(range, ())| range.end - range.start).sum();
        ((available().count() - due) as i64, due as i64 - ready)
    }

    /// Adds an unfinished record.
    pub(super) fn add(&mut self, metadata: &RecordMetadata, slot: &Slot, settings: &QueueSettings) {
        let offset = metadata.offset;
        let key = metadata.key.filter(|_| settings.has_key_order);
        let wanted = |at: i64| metadata.deliver_at.unwrap_or(at.saturating_add(settings.delay_ms));
        let due = (metadata.timestamp >= 0).then(|| {
            wanted(metadata.timestamp).min(metadata.timestamp.saturating_add(settings.delay_max_ms))
        });
        // Without a delay, even a record from the future is due.
        let timer = due.filter(|_| settings.delay_ms > 0 || metadata.deliver_at.is_some());
        self.timers.extend(timer.map(|at| (at, offset)));
        self.keys.extend(key.map(|key| (key, offset)));
        let due = due.map(|due| due.max(metadata.timestamp));
        let is_available = matches!(slot, Slot::Available(..));
        self.records.insert(offset, Entry { key, due, is_due: timer.is_none(), is_available });
        self.update_readiness(offset);
    }

    /// Follows a change of slots, which `version` will store.
    pub(super) fn track_change(&mut self, offsets: Range<i64>, slot: &Slot, version: u64) {
        for offset in Vec::from_iter(self.records.range(offsets).map(|(offset, _)| *offset)) {
            if matches!(slot, Slot::Finished(..)) {
                let key = self.records.remove(&offset).and_then(|entry| entry.key);
                self.finishing.extend(key.map(|key| (version, key, offset)));
            } else if let Some(entry) = self.records.get_mut(&offset) {
                entry.is_available = matches!(slot, Slot::Available(..));
            }
            self.update_readiness(offset);
        }
    }

    /// Unblocks the next record of each key, if the outcome of its predecessor is stored.
    pub(super) fn stored(&mut self, version: u64) {
        while let Some((_, key, offset)) =
            self.finishing.pop_front_if(|(needed, ..)| *needed <= version)
        {
            self.keys.remove(&(key, offset));
            if let Some(next) = self.first_of(key) {
                self.update_readiness(next);
            }
        }
    }

    /// Marks the records as due whose delivery time has been reached.
    pub(super) fn advance_time(&mut self, wall_time: i64) {
        while let Some((_, offset)) =
            self.timers.first().copied().filter(|(at, _)| *at <= wall_time)
        {
            self.timers.pop_first();
            self.records.entry(offset).and_modify(|entry| entry.is_due = true);
            self.update_readiness(offset);
        }
    }

    /// Returns the time at which the next record is due.
    pub(super) fn next_due(&self) -> Option<i64> {
        self.timers.first().map(|(at, _)| *at)
    }

    /// Returns the time from which a record has been due; `None` if it has no timestamp.
    pub(super) fn due_since(&self, offset: i64) -> Option<i64> {
        self.records.get(&offset)?.due
    }

    fn first_of(&self, key: u64) -> Option<i64> {
        self.keys.range((key, 0)..=(key, i64::MAX)).next().map(|(_, offset)| *offset)
    }

    fn update_readiness(&mut self, offset: i64) {
        let is_first = |key| self.first_of(key) == Some(offset);
        let is_ready =
            |entry: &Entry| entry.is_due && entry.is_available && entry.key.is_none_or(is_first);
        let is_ready = self.records.get(&offset).is_some_and(is_ready);
        self.ready.include(offset..offset + 1, is_ready);
    }
}
