//! The eraser: overwrites the records that no replay needs with zeros, so that the journal keeps no
//! copy of a deleted record.
//!
//! It waits a few seconds first, in which a busy journal reuses the space anyway. It syncs nothing,
//! because the start after a crash removes the whole journal anyway.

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
    elapsed_in_interval: Duration,
    /// The journal's tail when the current interval began.
    tail_at_interval_start: u64,
    /// The tail one interval earlier. The records of the blocks before it may be erased.
    erase_before: u64,
}

impl Eraser {
    /// Records a write to a range of a file. `block` is its sequence number, or `None` if it has no
    /// records.
    pub(super) fn record_write(&mut self, file: u32, bytes: Range<usize>, block: Option<u64>) {
        let file = file as usize;
        if self.files.len() <= file {
            self.files.resize(file + 1, Vec::new());
        }
        let first_page = bytes.start / ALIGNMENT;
        let end_page = bytes.end / ALIGNMENT;
        let pages = &mut self.files[file];
        if pages.len() < end_page {
            pages.resize(end_page, None);
        }
        pages[first_page..end_page].fill(block);
    }

    /// Returns whether the journal holds no records.
    pub(super) fn is_done(&self) -> bool {
        self.files.iter().flatten().all(Option::is_none)
    }

    /// Advances the eraser's clock. `tail` must be the tail in the newest block on disk: a replay
    /// would report an erased block from there on as damage.
    pub(super) fn advance(&mut self, elapsed: Duration, tail: u64) {
        self.elapsed_in_interval = self.elapsed_in_interval.saturating_add(elapsed);
        if self.elapsed_in_interval >= INTERVAL {
            self.elapsed_in_interval = Duration::ZERO;
            self.erase_before = self.tail_at_interval_start;
            self.tail_at_interval_start = tail;
        }
    }

    /// Erases the records that are due in one file of the journal at `path`. Returns `false` if
    /// there are none. This blocks.
    pub(super) fn erase_next(&mut self, disk: &AnyDisk, path: &Path) -> io::Result<bool> {
        let is_due = |page: &Option<u64>| page.is_some_and(|block| block < self.erase_before);
        let Some(number) = self.files.iter().position(|pages| pages.iter().any(is_due)) else {
            return Ok(false);
        };
        // A missing file must stay missing, because it is the evidence that blocks are lost.
        let file = if_exists(disk.open(&path.join(file_name(number as u32)), OpenMode::Write))?;
        for (page_number, page) in self.files[number].iter_mut().enumerate() {
            if !is_due(page) {
                continue;
            }
            if let Some(file) = &file {
                // A larger write could leave large pages in the cache, which would make each small
                // write expensive.
                let position = (page_number * ALIGNMENT) as u64;
                file.write_at(&[IoSlice::new(&[0; ALIGNMENT])], position)?;
            }
            *page = None;
        }
        if let Some(file) = &file {
            file.start_writeback();
        }
        Ok(true)
    }
}
