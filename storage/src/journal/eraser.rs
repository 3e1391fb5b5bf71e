//! The eraser: overwrites the records that no replay needs with zeros, so that the journal keeps no
//! copy of a deleted record.
//!
//! It waits a few seconds first, in which a busy journal reuses the space anyway. It syncs nothing,
//! because the start after a crash removes the whole journal.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use super::block::ALIGNMENT;
use super::file_name;
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode, if_exists};

/// Records are erased between one and two of these intervals after their release.
const INTERVAL: Duration = Duration::from_secs(5);

/// The pages of the journal that hold records.
#[derive(Debug, Default)]
pub(super) struct Eraser {
    /// For each file and page, the number of the block whose records it holds.
    files: Vec<Vec<Option<u64>>>,
    /// The time since the current interval began.
    waited: Duration,
    /// The tail at that time.
    released: u64,
    /// The tail one interval earlier. The blocks before it are due.
    due: u64,
}

impl Eraser {
    /// Notes a write to a range of a file. `block` is `None` if it has no records.
    pub(super) fn note(&mut self, file: u32, bytes: Range<usize>, block: Option<u64>) {
        self.files.resize(self.files.len().max(file as usize + 1), Vec::new());
        let pages = &mut self.files[file as usize];
        pages.resize(pages.len().max(bytes.end / ALIGNMENT), None);
        pages[bytes.start / ALIGNMENT..bytes.end / ALIGNMENT].fill(block);
    }

    /// Returns whether the journal holds no records.
    pub(super) fn is_done(&self) -> bool {
        self.files.iter().flatten().all(Option::is_none)
    }

    /// Lets time pass. `tail` is the tail of the newest block on disk.
    pub(super) fn advance(&mut self, elapsed: Duration, tail: u64) {
        self.waited = self.waited.saturating_add(elapsed);
        if self.waited >= INTERVAL {
            (self.waited, self.due, self.released) = (Duration::ZERO, self.released, tail);
        }
    }

    /// Erases the records that are due in one file of the journal at `path`. Returns `false` if
    /// there are none. This blocks.
    pub(super) fn erase_next(&mut self, disk: &AnyDisk, path: &Path) -> io::Result<bool> {
        let is_due = |page: &Option<u64>| page.is_some_and(|block| block < self.due);
        let Some(number) = self.files.iter().position(|pages| pages.iter().any(is_due)) else {
            return Ok(false);
        };
        // A missing file must stay missing, because it is the evidence that blocks are lost.
        let file = if_exists(disk.open(&path.join(file_name(number as u32)), OpenMode::Write))?;
        for (at, page) in self.files[number].iter_mut().enumerate().filter(|(_, it)| is_due(it)) {
            if let Some(file) = &file {
                // A larger write could leave large pages in the cache, which would make each small
                // write expensive.
                file.write_at(&[IoSlice::new(&[0; ALIGNMENT])], (at * ALIGNMENT) as u64)?;
            }
            *page = None;
        }
        file.iter().for_each(DiskFile::start_writeback);
        Ok(true)
    }
}
