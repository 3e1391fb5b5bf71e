//! An index file that is searched in place, by an interpolation search with a few small reads.
//!
//! It is not mapped: an unreadable sector would raise SIGBUS, and so would a file that a truncation
//! has shortened. Its descriptor counts against the budget of [open files](crate::files).

use std::io;
use std::sync::{Arc, Mutex};

use protocol::ids::Offset;

use super::sparse::Entry;
use super::{Access, WalkError};
use crate::files::Slot;
use crate::lock;

/// The number of entries that are read at once, and kept for the next search.
const WINDOW: usize = 32;

/// The number of reads whose position is interpolated from the keys. Later ones halve the range,
/// which limits the cost of an uneven index.
const ESTIMATES_MAX: usize = 6;

/// The file of an offset index or a time index.
#[derive(Debug)]
pub(super) struct IndexFile<E> {
    slot: Arc<Slot>,
    base: Offset,
    /// The window in which the last search ended. A consumer's next fetch begins there.
    last: Mutex<Option<Arc<Window<E>>>>,
}

/// The limit of a search, which finds the last entry whose key is at most `max`.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limit<E> {
    pub(super) key: fn(&E) -> i64,
    pub(super) max: i64,
}

/// Consecutive entries of the file, which ascend.
#[derive(Debug)]
struct Window<E> {
    /// The number of the first one.
    start: usize,
    entries: Vec<E>,
}

impl<E: Entry> IndexFile<E> {
    pub(super) fn new(slot: Arc<Slot>, base: Offset) -> Self {
        Self { slot, base, last: Mutex::default() }
    }

    /// Returns the last of the first `count` entries that is within the limit. The file has no
    /// checksum, so an entry counts only if it was read together with both of its neighbors.
    ///
    /// # Errors
    /// [`WalkError::WrongIndex`] if the entries that it has read are missing or out of order.
    pub(super) fn floor(
        &self,
        limit: Limit<E>,
        count: usize,
        access: Access,
    ) -> Result<Option<E>, WalkError> {
        let read = |middle| self.read(middle, count, access).map(Arc::new);
        let last = lock(&self.last).clone().filter(|window| window.end() <= count);
        let mut window = last.map_or_else(|| read(count), Ok)?;
        // The bounds of the number of entries within the limit.
        let mut low = 0;
        let mut high = count;
        let mut reads = 0;
        loop {
            let within = window.entries.partition_point(|entry| limit.admits(entry));
            if within < 2 && window.start > 0 {
                high = window.start + 1;
            } else if within == window.entries.len() && window.end() < count {
                low = window.end();
            } else {
                let found = window.entries[..within].last().copied();
                *lock(&self.last) = Some(window);
                return Ok(found);
            }
            if low > high {
                return Err(WalkError::WrongIndex);
            }
            reads += 1;
            window = read(if reads <= ESTIMATES_MAX {
                window.estimate(limit).clamp(low, high)
            } else {
                low.midpoint(high)
            })?;
        }
    }

    /// Reads the entries around the one with the number `middle`.
    fn read(&self, middle: usize, count: usize, access: Access) -> Result<Window<E>, WalkError> {
        let len = WINDOW.min(count);
        let start = middle.saturating_sub(WINDOW / 2).min(count - len);
        let mut bytes = vec![0; len * E::LEN];
        let read = match access.read(&self.slot, &mut bytes, (start * E::LEN) as u64) {
            Err(WalkError::Io(error)) if error.kind() == io::ErrorKind::NotFound => 0,
            read => read?,
        };
        let mut entries = Vec::with_capacity(len);
        entries.extend(
            bytes[..read].chunks_exact(E::LEN).map_while(|entry| E::read(self.base, entry)),
        );
        let ascends = entries.is_sorted_by(|earlier, later| later.follows(*earlier));
        if entries.len() == len && ascends {
            Ok(Window { start, entries })
        } else {
            Err(WalkError::WrongIndex)
        }
    }
}

impl<E> Limit<E> {
    pub(super) fn admits(&self, entry: &E) -> bool {
        (self.key)(entry) <= self.max
    }
}

impl<E: Entry> Window<E> {
    fn end(&self) -> usize {
        self.start + self.entries.len()
    }

    /// Returns the number of the entry at the limit, if all keys were as far apart as these.
    fn estimate(&self, limit: Limit<E>) -> usize {
        let [first, .., last] = &self.entries[..] else { return self.start };
        let first = (limit.key)(first) as f64;
        let last = (limit.key)(last) as f64;
        let step = (last - first) / (self.entries.len() - 1) as f64;
        (self.start as f64 + (limit.max as f64 - first) / step) as usize
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use proptest::prelude::*;

    use super::*;
    use crate::disk::MemDisk;
    use crate::files::{Budget, OpenFiles};
    use crate::segment::index::OffsetEntry;
    use crate::segment::sparse::write_entries;

    fn entry(offset: i64) -> OffsetEntry {
        OffsetEntry { last_offset: Offset(offset), position: offset.unsigned_abs() + 1 }
    }

    fn file(entries: &[OffsetEntry]) -> IndexFile<OffsetEntry> {
        let disk = MemDisk::new().any();
        let path = Path::new("index");
        let mut bytes = Vec::new();
        for entry in entries.iter() {
            entry.write(Offset::ZERO, &mut bytes);
        }
        write_entries(&disk, path, 0, &bytes).expect("written");
        IndexFile::new(OpenFiles::new(disk, Budget::default()).slot(path), Offset::ZERO)
    }

    fn up_to(max: i64) -> Limit<OffsetEntry> {
        Limit::<OffsetEntry> { key: |entry| entry.last_offset.get(), max }
    }

    proptest! {
        #[test]
        fn a_search_finds_the_same_entry_as_a_scan(
            gaps in prop::collection::vec(prop_oneof![9 => 1..4i64, 1 => 1..5_000i64], 1..1_500),
            limits in prop::collection::vec(-1..400_000i64, 1..20),
        ) {
            let mut entries = Vec::new();
            let mut offset = 0;
            for gap in gaps {
                offset += gap;
                entries.push(entry(offset));
            }
            let file = file(&entries);
            for max in limits {
                let found = file.floor(up_to(max), entries.len(), Access::Blocking).expect("intact");
                let scanned = entries.iter().rfind(|entry| entry.last_offset.get() <= max);
                prop_assert_eq!(found, scanned.copied());
            }
        }
    }

    /// A search that began at such an entry would skip records.
    #[test]
    fn an_entry_whose_offset_is_too_low_is_never_returned() {
        for damaged in 1..100 {
            let mut entries = Vec::from_iter((1..=100).map(|number| entry(number * 10)));
            entries[damaged].last_offset = Offset(5);
            let file = file(&entries);
            for max in (0..1_100).step_by(7) {
                let found = file.floor(up_to(max), entries.len(), Access::Blocking);
                assert_ne!(found.ok().flatten(), Some(entries[damaged]), "up to {max}");
            }
        }
    }
}
