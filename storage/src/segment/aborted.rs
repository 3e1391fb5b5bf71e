//! The aborted transactions of a segment, in memory and in the index file.
//!
//! Readers can rebuild the other indexes if they are damaged, but this one is trusted: a missing
//! entry would show aborted records to consumers. A flush therefore syncs the index before it
//! reports the markers as durable, and a replay of the log corrects the file. Readers refuse a file
//! that contradicts its [checksum](super::txn_checksum).

use std::io::{self, IoSlice};
use std::ops::Range;
use std::sync::Arc;

use protocol::ids::Offset;

use super::name::FileKind;
use super::txn_blocks::TxnBlocks;
use super::txn_checksum::TxnChecksum;
use super::txn_index::{AbortedTransaction, Search, TxnIndex};
use super::{Access, Segment, SegmentState};
use crate::checkpoint::read_if_exists;
use crate::disk::{Disk, DiskFile, OpenMode, WriteFileError, if_exists, write_file};
use crate::lock;

/// The state of the index file, and the entries in memory.
#[derive(Debug, Default)]
pub(super) struct Aborted {
    /// The valid length of the file; `None` until it has been determined.
    saved: Option<u64>,
    unsaved: Vec<AbortedTransaction>,
    cached: CachedEntries,
}

/// The cache of the index's entries, saved or not.
#[derive(Clone, Debug, Default)]
enum CachedEntries {
    /// The next reader must read and verify the file.
    #[default]
    Unread,
    /// There are none.
    Nothing,
    /// They are in memory, because they are few, or because the segment is being written.
    Whole(Arc<TxnIndex>),
    /// They are all in the file, which was verified.
    Blocks(Arc<TxnBlocks>),
}

/// The maximum number of entries that a sealed or idle segment keeps in memory.
const ENTRIES_KEPT: usize = 16;

impl Segment {
    /// Records that the segment has neither an index nor its checksum, so that readers need not
    /// look for them.
    pub(crate) fn record_nothing_aborted(&self) {
        lock(&self.aborted).cached = CachedEntries::Nothing;
    }

    /// Returns `false` if the segment is known to have no abort marker.
    pub(crate) fn may_have_aborts(&self) -> bool {
        !matches!(lock(&self.aborted).cached, CachedEntries::Nothing)
    }

    /// Adds a transaction whose marker was appended to this segment.
    pub(crate) fn record_aborted(&self, transaction: AbortedTransaction) {
        let mut aborted = lock(&self.aborted);
        aborted.unsaved.push(transaction);
        match &mut aborted.cached {
            CachedEntries::Whole(index) => Arc::make_mut(index).push(transaction),
            other => *other = CachedEntries::Unread,
        }
    }

    /// Like [`TxnIndex::collect`], for all transactions that were aborted in this segment,
    /// including those that the file lacks.
    ///
    /// # Errors
    /// [`NotFound`](io::ErrorKind::NotFound) if the segment is no longer part of the log. The
    /// reader must then start again. [`InvalidData`](io::ErrorKind::InvalidData) if the file is
    /// damaged.
    pub(crate) fn collect_aborted(
        &self,
        offsets: &Range<Offset>,
        access: Access,
        into: &mut Vec<AbortedTransaction>,
    ) -> io::Result<Search> {
        let cached = lock(&self.aborted).cached.clone();
        let searched = match cached {
            CachedEntries::Unread => None,
            CachedEntries::Nothing => Some(Search::Continue),
            CachedEntries::Whole(index) => Some(index.collect(offsets.start, offsets.end, into)),
            CachedEntries::Blocks(blocks) => blocks.collect(offsets, access, into),
        };
        match (searched, access) {
            (Some(search), _) => Ok(search),
            (None, Access::Resident) => Err(io::ErrorKind::WouldBlock.into()),
            (None, Access::Blocking) => {
                Ok(self.load_aborted()?.collect(offsets.start, offsets.end, into))
            }
        }
    }

    /// Reads and verifies the whole file. This blocks.
    fn load_aborted(&self) -> io::Result<Arc<TxnIndex>> {
        let state = lock(&self.state);
        let content = self.aborted_file(*state)?;
        let (mut index, _) = TxnIndex::read(self.base, &content);
        let mut aborted = lock(&self.aborted);
        let last = index.entries().last().map(|last| last.marker_offset);
        for transaction in &aborted.unsaved {
            // A failed flush may have written some of the unsaved entries.
            if Some(transaction.marker_offset) > last {
                index.push(*transaction);
            }
        }
        let index = Arc::new(index);
        aborted.cached = match index.entries() {
            [] => CachedEntries::Nothing,
            _ => CachedEntries::Whole(Arc::clone(&index)),
        };
        drop(aborted);
        if !matches!(*state, SegmentState::Active) {
            self.evict_idle_aborted();
        }
        Ok(index)
    }

    /// Releases the memory of the entries, if the file has them all.
    pub(super) fn evict_idle_aborted(&self) {
        let mut aborted = lock(&self.aborted);
        aborted.unsaved.shrink_to_fit();
        let blocks = match &aborted.cached {
            CachedEntries::Whole(index)
                if index.entries().len() > ENTRIES_KEPT && aborted.unsaved.is_empty() =>
            {
                let file = self.files.slot(&self.path(FileKind::TransactionIndex));
                TxnBlocks::new(file, self.base, index.entries())
            }
            _ => return,
        };
        aborted.cached = CachedEntries::Blocks(Arc::new(blocks));
    }

    /// Writes and syncs the entries that the file lacks. Returns whether there were any; if so, the
    /// caller must sync the directory. This blocks.
    pub(crate) fn save_aborted(&self) -> Result<bool, WriteFileError> {
        let state = lock(&self.state);
        let (saved, count, bytes) = {
            let aborted = lock(&self.aborted);
            let unsaved = &aborted.unsaved;
            (aborted.saved, unsaved.len(), AbortedTransaction::to_bytes(unsaved))
        };
        if count == 0 || matches!(*state, SegmentState::Retired) {
            return Ok(false);
        }
        let path = self.path(FileKind::TransactionIndex);
        let file = self.disk().open(&path, OpenMode::Create).map_err(WriteFileError::Write)?;
        let at = saved.map_or_else(|| file.size(), Ok).map_err(WriteFileError::Write)?;
        // Set before the write, so that the next write overwrites what a failed one leaves behind.
        lock(&self.aborted).saved = Some(at);
        file.write_at(&[IoSlice::new(&bytes)], at).map_err(WriteFileError::Write)?;
        file.sync().map_err(WriteFileError::Sync)?;
        TxnChecksum::extend(self, at + bytes.len() as u64);
        let mut aborted = lock(&self.aborted);
        aborted.saved = Some(at + bytes.len() as u64);
        aborted.unsaved.drain(..count);
        Ok(true)
    }

    /// Makes the file agree with the batches: `found` replaces all entries whose markers lie at or
    /// after `from`. Returns whether the file has changed; if so, the caller must sync the
    /// directory. This blocks.
    pub(crate) fn replace_aborted(
        &self,
        from: Offset,
        found: &[AbortedTransaction],
    ) -> io::Result<bool> {
        let _writing = lock(&self.state);
        let path = self.path(FileKind::TransactionIndex);
        if let Some(file) = if_exists(self.disk().open(&path, OpenMode::Write))? {
            // The last process may have been killed before its sync, or the sync may have failed.
            // In both cases, the page cache may show entries that are not on disk.
            file.forget_cached(0..u64::MAX)?;
            file.sync()?;
        }
        let old = read_if_exists(self.disk(), &path)?;
        let (index, _) = TxnIndex::read(self.base, old.as_deref().unwrap_or_default());
        let before = index.entries().iter().filter(|entry| entry.marker_offset < from);
        let bytes = AbortedTransaction::to_bytes(before.chain(found));
        *lock(&self.aborted) = Aborted { saved: Some(bytes.len() as u64), ..Aborted::default() };
        let checksum = TxnChecksum::read(self)?;
        let old = old.unwrap_or_default();
        // If the entries that stay may be damaged, the checksum must keep saying so.
        if !checksum.matches(&bytes) && (from <= self.base || checksum.matches(&old)) {
            self.remove_file(FileKind::TransactionChecksum)?;
        }
        if old != bytes {
            if bytes.is_empty() {
                self.remove_file(FileKind::TransactionIndex)?;
            } else {
                write_file(self.disk(), &path, &bytes)?;
            }
        }
        TxnChecksum::extend(self, bytes.len() as u64);
        Ok(old != bytes)
    }

    /// Writes the checksum of an index that was swapped in. This blocks.
    pub(crate) fn save_aborted_checksum(&self) {
        let index = self.disk().info(&self.path(FileKind::TransactionIndex));
        TxnChecksum::extend(self, index.map_or(0, |index| index.len));
    }

    /// Returns all entries. It blocks, reads the file again, and fails if it is damaged: a
    /// rewritten segment must keep all entries.
    pub(crate) fn read_aborted(&self) -> io::Result<TxnIndex> {
        let state = lock(&self.state);
        let mut content = self.aborted_file(*state)?;
        let aborted = lock(&self.aborted);
        // Data beyond this length was left behind by a failed write.
        if let Some(saved) = aborted.saved.and_then(|saved| usize::try_from(saved).ok()) {
            content.truncate(saved);
        }
        content.extend(AbortedTransaction::to_bytes(&aborted.unsaved));
        let index = TxnIndex::parse(self.base, &content);
        index.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Returns the file's content. A missing file counts as empty only while the segment is part of
    /// the log.
    fn aborted_file(&self, state: SegmentState) -> io::Result<Vec<u8>> {
        if matches!(state, SegmentState::Retired) {
            return Err(io::ErrorKind::NotFound.into());
        }
        let content = read_if_exists(self.disk(), &self.path(FileKind::TransactionIndex))?;
        let content = content.unwrap_or_default();
        if !TxnChecksum::read(self)?.matches(&content) {
            let reason = format!("the transaction index of segment {} is damaged", self.base);
            return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
        }
        Ok(content)
    }
}
