//! The content of a simulated file: the pages that readers see, and the pages that would be left
//! after a power cut.
//!
//! A page that was never written is all zeros and takes no memory, even if it is allocated. The
//! visible and the durable content share each page until it is written, so the cost of a sync or a
//! power cut depends only on what was written since the last one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::TimestampMs;

use super::{FileInfo, SplitMix64};

/// The unit that a device writes atomically.
const SECTOR: usize = 512;
/// The unit that the page cache writes back atomically, except during a power cut.
const PAGE: usize = 4096;

type Page = [u8; PAGE];

/// The pages of a file. The file's length is stored in `Content`; all bytes beyond it are zeros.
#[derive(Clone, Debug, Default)]
struct Pages(BTreeMap<usize, Arc<Page>>);

/// A snapshot of the part of a file that survives any power cut.
#[derive(Clone, Debug)]
pub struct Saved(Arc<Pages>);

impl Saved {
    /// Returns whether the file's durable content is unchanged since the snapshot `earlier` was
    /// taken.
    pub fn is_unchanged_since(&self, earlier: &Self) -> bool {
        Arc::ptr_eq(&self.0, &earlier.0)
    }

    /// Returns the bytes up to the last page that was ever written. Any space after it is only
    /// allocated.
    pub fn to_bytes(&self) -> Vec<u8> {
        let end = self.0.0.last_key_value().map_or(0, |(last, _)| (last + 1) * PAGE);
        let mut bytes = vec![0; end];
        self.0.read(&mut bytes, 0);
        bytes
    }
}

/// The content of one file.
#[derive(Debug)]
pub(super) struct Content {
    /// The content that readers see.
    now: Pages,
    len: usize,
    /// The content that survives any power cut. It is shared with each [`Saved`], so a later sync
    /// makes a copy.
    durable: Arc<Pages>,
    durable_len: usize,
    /// The lengths that were set since the last sync, each with its change number.
    set_lens: Vec<(u64, usize)>,
    /// Pages that may differ between `now` and `durable`, and that the next sync saves.
    dirty: BTreeSet<usize>,
    /// Pages that may differ although a failed sync marked them clean. No page is in both `dirty`
    /// and `lost`.
    lost: BTreeSet<usize>,
    modified: TimestampMs,
}

impl Content {
    pub(super) fn new(modified: TimestampMs) -> Self {
        Self {
            now: Pages::default(),
            len: 0,
            durable: Arc::default(),
            durable_len: 0,
            set_lens: Vec::new(),
            dirty: BTreeSet::new(),
            lost: BTreeSet::new(),
            modified,
        }
    }

    /// Returns a copy of the file on another device, where all of its content is durable.
    pub(super) fn copy(&self) -> Self {
        Self {
            now: self.now.clone(),
            len: self.len,
            durable: Arc::new(self.now.clone()),
            durable_len: self.len,
            ..Self::new(self.modified)
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.len as u64
    }

    pub(super) fn info(&self) -> FileInfo {
        FileInfo { len: self.len(), modified: self.modified }
    }

    pub(super) fn set_modified(&mut self, now: TimestampMs) {
        self.modified = now;
    }

    /// Flips the bits of one byte, in the visible and the durable content.
    pub(super) fn corrupt(&mut self, at: u64) {
        let at = at as usize;
        let durable = Arc::make_mut(&mut self.durable);
        for (pages, len) in [(&mut self.now, self.len), (durable, self.durable_len)] {
            if at < len {
                let byte = &mut pages.page(at / PAGE)[at % PAGE];
                *byte = !*byte;
            }
        }
    }

    /// Reads until `into` is full or the file ends.
    pub(super) fn read(&self, into: &mut [u8], at: u64) -> usize {
        let at = (at as usize).min(self.len);
        let len = into.len().min(self.len - at);
        self.now.read(&mut into[..len], at);
        len
    }

    /// Writes `bytes`, and extends the file if necessary.
    pub(super) fn write(&mut self, mut bytes: &[u8], at: u64) {
        let mut at = at as usize;
        self.len = self.len.max(at + bytes.len());
        while !bytes.is_empty() {
            let page = at / PAGE;
            let start = at % PAGE;
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE - start));
            self.now.page(page)[start..start + part.len()].copy_from_slice(part);
            self.mark_dirty(page);
            at += part.len();
            bytes = rest;
        }
    }

    /// Zeros a range within the file.
    pub(super) fn zero(&mut self, start: u64, end: u64) {
        let end = (end as usize).min(self.len);
        let start = (start as usize).min(end);
        for page in self.now.numbers(start, end) {
            let at = page * PAGE;
            let from = start.max(at) - at;
            let to = end.min(at + PAGE) - at;
            match to - from {
                PAGE => drop(self.now.0.remove(&page)),
                _ => self.now.page(page)[from..to].fill(0),
            }
            self.mark_dirty(page);
        }
    }

    /// Truncates or extends the file. `change` is the disk-wide sequence number of this change.
    pub(super) fn resize(&mut self, len: u64, change: u64) {
        let len = len as usize;
        self.set_lens.push((change, len));
        for pages in [&self.now, &*self.durable].map(|pages| pages.numbers(len, self.len)) {
            for page in pages {
                self.mark_dirty(page);
            }
        }
        self.now.truncate(len);
        self.len = len;
    }

    /// Saves the length and the dirty pages. Pages that a failed sync marked clean stay lost.
    pub(super) fn sync(&mut self) {
        self.set_lens.clear();
        if self.dirty.is_empty() && self.durable_len == self.len {
            return;
        }
        let durable = Arc::make_mut(&mut self.durable);
        durable.truncate(self.len);
        self.durable_len = self.len;
        for page in std::mem::take(&mut self.dirty) {
            durable.share(page, &self.now);
        }
    }

    pub(super) fn saved(&self) -> Saved {
        Saved(Arc::clone(&self.durable))
    }

    /// Marks the pages clean, as the kernel does after a failed sync: later syncs have nothing to
    /// write.
    pub(super) fn fail_sync(&mut self) {
        self.lost.append(&mut self.dirty);
    }

    /// Drops the clean pages from the cache, so that readers see what is on the device.
    pub(super) fn forget_clean(&mut self) {
        for page in std::mem::take(&mut self.lost) {
            self.now.share(page, &self.durable);
        }
        self.now.truncate(self.len);
    }

    /// Simulates a power cut: keeps a random part of the unsynced data, and discards the rest.
    /// Lengths that were set at or before change number `journaled` survive.
    pub(super) fn crash(&mut self, journaled: u64, random: &mut SplitMix64) {
        let set = self.set_lens.iter().rfind(|(change, _)| *change <= journaled);
        let least = set.map_or(self.durable_len, |(_, len)| *len);
        self.set_lens.clear();
        let len = if random.coin() { self.len } else { least };
        let dirty = std::mem::take(&mut self.dirty);
        for page in &dirty {
            self.tear(*page, random);
        }
        for page in dirty.into_iter().chain(std::mem::take(&mut self.lost)) {
            self.now.share(page, &self.durable);
        }
        self.now.truncate(len);
        Arc::make_mut(&mut self.durable).truncate(len);
        self.len = len;
        self.durable_len = len;
    }

    /// Makes a random part of a dirty page durable.
    fn tear(&mut self, page: usize, random: &mut SplitMix64) {
        let roll = random.below(8);
        let written = self.len.saturating_sub(page * PAGE).min(PAGE);
        for start in (0..PAGE).step_by(SECTOR) {
            // Three in eight pages are lost, three in eight kept, and two torn.
            let kept = roll < 3 || (roll < 5 && random.coin());
            let end = (start + SECTOR).min(written);
            if kept && start < end {
                let mut sector = [0; SECTOR];
                let sector = &mut sector[..end - start];
                self.now.read(sector, page * PAGE + start);
                Arc::make_mut(&mut self.durable).page(page)[start..end].copy_from_slice(sector);
            }
        }
    }

    fn mark_dirty(&mut self, page: usize) {
        self.dirty.insert(page);
        self.lost.remove(&page);
    }
}

impl Pages {
    /// Returns a page for writing.
    fn page(&mut self, number: usize) -> &mut Page {
        Arc::make_mut(self.0.entry(number).or_insert_with(|| Arc::new([0; PAGE])))
    }

    /// Returns the numbers of the stored pages between two positions.
    fn numbers(&self, start: usize, end: usize) -> Vec<usize> {
        let range = start / PAGE..end.div_ceil(PAGE).max(start / PAGE);
        self.0.range(range).map(|(number, _)| *number).collect()
    }

    fn read(&self, into: &mut [u8], at: usize) {
        let mut done = 0;
        while done < into.len() {
            let number = (at + done) / PAGE;
            let start = (at + done) % PAGE;
            let part = (into.len() - done).min(PAGE - start);
            let target = &mut into[done..done + part];
            match self.0.get(&number) {
                Some(page) => target.copy_from_slice(&page[start..start + part]),
                None => target.fill(0),
            }
            done += part;
        }
    }

    /// Discards everything from `len` on.
    fn truncate(&mut self, len: usize) {
        drop(self.0.split_off(&len.div_ceil(PAGE)));
        // A page that already ends in zeros stays shared.
        let ends_in_zeros = |page: &Arc<Page>| page[len % PAGE..].iter().all(|byte| *byte == 0);
        if !len.is_multiple_of(PAGE) && !self.0.get(&(len / PAGE)).is_none_or(ends_in_zeros) {
            self.page(len / PAGE)[len % PAGE..].fill(0);
        }
    }

    /// Shares a page with `other`.
    fn share(&mut self, number: usize, other: &Self) {
        match other.0.get(&number) {
            Some(page) => drop(self.0.insert(number, page.clone())),
            None => drop(self.0.remove(&number)),
        }
    }
}
