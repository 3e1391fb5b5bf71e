//! A page: the first matches of a search.
//!
//! The matches of all ranges are merged by timestamp, but those of one range keep their order.
//! The page therefore holds the beginning of each range's matches, and the next page can resume
//! each range at a single offset.

use std::collections::BTreeMap;

use client::consumer::Record;
use http_server::Allowance;
use server::scheduling::Reservation;

use super::{Search, weight};

/// The size at which a page is full, even if it has fewer records than its limit.
const PAGE_BYTES_MAX: usize = 8 << 20;
/// The same for a tenant that is short of memory.
const PAGE_BYTES_MIN: usize = 256 << 10;

/// The matches so far.
#[derive(Debug)]
pub(super) struct Page {
    limit: usize,
    newest_first: bool,
    records: BTreeMap<SortKey, Record>,
    bytes: usize,
    /// The size at which it is full. That much is reserved from the start.
    pub(super) bytes_max: usize,
    user: Allowance,
    reservation: Reservation,
    /// True if the tenant had no headroom for a record or a batch.
    pub(super) lacks_headroom: bool,
    /// The state of each range's matches.
    range_states: Vec<RangeState>,
}

/// The position of a record in the order of the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SortKey {
    rank: i64,
    range: usize,
    number: usize,
}

#[derive(Clone, Copy, Debug)]
struct RangeState {
    /// The highest rank so far. A record with a timestamp that is out of order gets the rank of the
    /// record before it.
    rank: i64,
    /// The number of matches that were added.
    count: usize,
    /// The offset of the first match that does not fit on the page.
    left_out: Option<i64>,
}

impl Page {
    pub(super) fn new(search: &Search, ranges: usize, user: &Allowance) -> Self {
        let mut bytes_max = PAGE_BYTES_MAX;
        // Its records are also decoded and rendered, and the tenant's other pages need memory too.
        while bytes_max > PAGE_BYTES_MIN && !user.has_headroom(4 * bytes_max) {
            bytes_max /= 2;
        }
        Self {
            limit: search.limit,
            newest_first: search.newest_first,
            records: BTreeMap::new(),
            bytes: 0,
            bytes_max,
            user: user.clone(),
            reservation: user.reserve(bytes_max),
            lacks_headroom: false,
            range_states: vec![RangeState { rank: i64::MIN, count: 0, left_out: None }; ranges],
        }
    }

    /// Returns the number of further matches of a range that may belong on the page.
    pub(super) fn remaining_for(&self, range: usize) -> usize {
        let state = &self.range_states[range];
        if state.left_out.is_some() { 0 } else { self.limit.saturating_sub(state.count) }
    }

    /// Returns the offset of the first match of a range that is not on the page.
    pub(super) fn left_out(&self, range: usize) -> Option<i64> {
        self.range_states[range].left_out
    }

    /// Adds the next matches of a range, in the order of the search. `left_out` is the offset of
    /// a match that follows them.
    pub(super) fn add(&mut self, range: usize, matches: Vec<Record>, left_out: Option<i64>) {
        let state = &mut self.range_states[range];
        if state.left_out.is_some() {
            return;
        }
        state.left_out = left_out;
        for record in matches {
            let time = record.timestamp.get();
            state.rank = state.rank.max(if self.newest_first { !time } else { time });
            state.count += 1;
            self.bytes += weight(&record);
            self.records.insert(SortKey { rank: state.rank, range, number: state.count }, record);
        }
        while is_overfull(self.records.len(), self.limit, self.bytes, self.bytes_max) {
            self.leave_out_last();
        }
        // Only a single record can exceed the size that is reserved already.
        if !self.user.try_resize(&mut self.reservation, self.bytes.max(self.bytes_max)) {
            self.lacks_headroom = true;
            self.leave_out_last();
        }
    }

    fn leave_out_last(&mut self) {
        let (key, record) = self.records.pop_last().expect("an empty page fits");
        self.bytes -= weight(&record);
        self.range_states[key.range].left_out = Some(record.offset.get());
    }

    /// Returns the reservation for its records, which must live as long as they do.
    pub(super) fn into_reservation(mut self) -> Reservation {
        self.reservation.resize(self.bytes);
        self.reservation
    }

    pub(super) fn records(&self) -> Vec<Record> {
        self.records.values().cloned().collect()
    }
}

/// Returns whether this many records of this total size are too many for a page. A single record
/// always fits.
pub(super) fn is_overfull(count: usize, limit: usize, bytes: usize, bytes_max: usize) -> bool {
    count > limit || (count > 1 && bytes > bytes_max)
}
