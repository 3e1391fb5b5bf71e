//! The catalog of a log's sealed segments, with which a search skips the segments that cannot have
//! a result.
//!
//! The first search after a change of the segments creates it, and all later ones share it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use protocol::ids::{Offset, TimestampMs};

use super::{Log, Sealed};
use crate::lock;
use crate::segment::{Segment, View};

/// All segments of a log at one moment, numbered from 0. Creating this value copies no list.
#[derive(Debug)]
pub(super) struct Segments {
    catalog: Arc<Catalog>,
    active: View,
}

#[derive(Debug)]
pub(super) struct Catalog {
    sealed: Vec<Sealed>,
    /// The size of each segment together with all earlier ones.
    bytes_up_to: Vec<u64>,
    /// The numbers of the segments that may have abort markers.
    with_aborts: Vec<usize>,
    /// The largest timestamp in each segment and all earlier ones, as far as searches have needed
    /// it.
    largest_up_to: Mutex<Vec<TimestampMs>>,
}

impl Log {
    /// Returns the segments, for a search that begins at `from`.
    pub(super) fn segments_for(&self, from: Offset) -> Segments {
        self.record_read();
        let catalog = self.sealed.catalog();
        debug_assert!(catalog.lists_all_aborts(), "the catalog of {self:?} is out of date");
        Segments { catalog, active: self.active.view(self.offsets.end, from) }
    }
}

impl Segments {
    /// Returns the number of the active segment.
    pub(super) fn newest(&self) -> usize {
        self.catalog.sealed.len()
    }

    /// Returns the number of the segment that may hold `offset`.
    pub(super) fn number_of(&self, offset: Offset) -> usize {
        if self.active.segment.base() <= offset {
            return self.newest();
        }
        self.catalog
            .sealed
            .partition_point(|sealed| sealed.segment.base() <= offset)
            .saturating_sub(1)
    }

    pub(super) fn view(&self, number: usize) -> View {
        let Some(Sealed { segment, size }) = self.catalog.sealed.get(number) else {
            return self.active.clone();
        };
        let next = self
            .catalog
            .sealed
            .get(number + 1)
            .map_or(&self.active.segment, |sealed| &sealed.segment);
        let interval = self.active.interval;
        View { segment: Arc::clone(segment), size: *size, end: next.base(), interval, recent: None }
    }

    /// Returns the size of the segments after this one.
    pub(super) fn bytes_after(&self, number: usize) -> u64 {
        match self.catalog.bytes_up_to.get(number..) {
            Some(sums @ [this, ..]) => sums[sums.len() - 1] - this + self.active.size,
            _ => 0,
        }
    }

    /// Returns the segments that may have abort markers at or after `from`, oldest first.
    pub(super) fn with_aborts(&self, from: Offset) -> impl Iterator<Item = &Arc<Segment>> {
        let Catalog { sealed, with_aborts, .. } = &*self.catalog;
        let first = self.number_of(from);
        let later = &with_aborts[with_aborts.partition_point(|number| *number < first)..];
        later.iter().map(move |number| &sealed[*number].segment).chain([&self.active.segment])
    }

    /// Returns the number of the first segment that may have a timestamp of at least `wanted`. This
    /// blocks.
    pub(super) fn first_reaching(&self, wanted: TimestampMs) -> usize {
        loop {
            let known = lock(&self.catalog.largest_up_to);
            let number = known.partition_point(|largest| *largest < wanted);
            if number < known.len() || number == self.newest() {
                return number;
            }
            drop(known);
            // The search itself reports the damage, if it gets that far.
            let Ok(largest) = self.view(number).largest() else { return number };
            let largest = largest.map_or(TimestampMs::NONE, |entry| entry.timestamp);
            let mut known = lock(&self.catalog.largest_up_to);
            if known.len() == number {
                let up_to_here = known.last().map_or(largest, |earlier| largest.max(*earlier));
                known.push(up_to_here);
            }
        }
    }

    /// Returns the number of the first sealed segment with the largest timestamp of them all,
    /// unless one of them cannot be read. This blocks.
    pub(super) fn sealed_with_largest_timestamp(&self) -> Option<usize> {
        if self.first_reaching(TimestampMs(i64::MAX)) < self.newest() {
            return None;
        }
        let largest = *lock(&self.catalog.largest_up_to).last()?;
        Some(self.first_reaching(largest))
    }
}

impl Catalog {
    pub(super) fn new(list: &VecDeque<Sealed>) -> Self {
        let mut total_bytes = 0;
        let mut bytes_up_to = Vec::with_capacity(list.len());
        let mut with_aborts = Vec::new();
        for (number, sealed) in list.iter().enumerate() {
            total_bytes += sealed.size;
            bytes_up_to.push(total_bytes);
            if sealed.segment.may_have_aborts() {
                with_aborts.push(number);
            }
        }
        Self {
            sealed: list.iter().cloned().collect(),
            bytes_up_to,
            with_aborts,
            largest_up_to: Mutex::default(),
        }
    }

    fn lists_all_aborts(&self) -> bool {
        self.sealed.iter().enumerate().all(|(number, sealed)| {
            !sealed.segment.may_have_aborts() || self.with_aborts.binary_search(&number).is_ok()
        })
    }
}
