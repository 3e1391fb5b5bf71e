//! The sealed segments of a log, with sums and a catalog that are cached until the list changes.

use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, OnceLock};

use super::Sealed;
use super::catalog::Catalog;

/// All segments except the active one, by ascending base. Any mutable access invalidates the values
/// that were derived from them.
#[derive(Debug)]
pub(super) struct SealedList {
    segments: VecDeque<Sealed>,
    bytes: OnceLock<u64>,
    space: OnceLock<u64>,
    catalog: OnceLock<Arc<Catalog>>,
}

impl SealedList {
    pub(super) fn new(segments: VecDeque<Sealed>) -> Self {
        Self { segments, bytes: OnceLock::new(), space: OnceLock::new(), catalog: OnceLock::new() }
    }

    /// Returns the size of their data.
    pub(super) fn bytes(&self) -> u64 {
        *self.bytes.get_or_init(|| self.segments.iter().map(|sealed| sealed.size).sum())
    }

    /// Returns the space that their files take. Call [`Self::invalidate_sums`] when `space_of`
    /// changes.
    pub(super) fn space(&self, space_of: impl Fn(&Sealed) -> u64) -> u64 {
        *self.space.get_or_init(|| self.segments.iter().map(space_of).sum())
    }

    pub(super) fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(self.catalog.get_or_init(|| Arc::new(Catalog::new(&self.segments))))
    }

    /// Drops the catalog. Call this before the transaction index of a sealed segment is replaced.
    pub(super) fn invalidate_catalog(&mut self) {
        self.catalog.take();
    }

    pub(super) fn invalidate_sums(&mut self) {
        self.bytes = OnceLock::new();
        self.space = OnceLock::new();
    }
}

impl Deref for SealedList {
    type Target = VecDeque<Sealed>;

    fn deref(&self) -> &VecDeque<Sealed> {
        &self.segments
    }
}

impl DerefMut for SealedList {
    fn deref_mut(&mut self) -> &mut VecDeque<Sealed> {
        self.invalidate_sums();
        self.invalidate_catalog();
        &mut self.segments
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::path::Path;

    use protocol::ids::Offset;

    use super::*;
    use crate::disk::AnyDisk;
    use crate::files::{Budget, OpenFiles};
    use crate::segment::Segment;

    #[test]
    fn the_segments_are_added_up_once_for_each_change() {
        let files = OpenFiles::new(AnyDisk::OS, Budget::default());
        let dir: Arc<Path> = Arc::from(Path::new("log"));
        let sealed =
            |base| Sealed { segment: Segment::new(&files, &dir, Offset(base), 0, 0), size: 10 };
        let mut list = SealedList::new((0..100).map(sealed).collect());
        let steps = Cell::new(0);
        let space_of = |sealed: &Sealed| {
            steps.set(steps.get() + 1);
            2 * sealed.size
        };
        for _ in 0..3 {
            assert_eq!((list.bytes(), list.space(space_of), steps.get()), (1000, 2000, 100));
        }
        list.pop_front();
        assert_eq!((list.bytes(), list.space(space_of), steps.get()), (990, 1980, 199));
    }
}
