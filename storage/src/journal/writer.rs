//! The writer: appends blocks to the journal's current file. When that is full, it reuses a file
//! whose blocks no replay needs, or adds one.

use std::collections::VecDeque;
use std::io::{self, IoSlice};

use super::block::{ALIGNMENT, BlockBuilder, HEADER_LEN, Header};
use super::eraser::Eraser;
use super::file_pool::FilePool;
use super::unless_exhausted;
use crate::dir::LogDir;
use crate::disk::{AnyFile, DiskFile};

/// The head of the journal, where the next block is written.
#[derive(Debug)]
pub(super) struct Writer {
    salt: u64,
    file_bytes: usize,
    file: AnyFile,
    /// The number of `file`.
    file_number: u32,
    /// The position of the next block in `file`.
    position: usize,
    /// All other files that have blocks, oldest first.
    full_files: VecDeque<FullFile>,
    /// The sequence number of the next block.
    pub(super) sequence: u64,
    /// The tail in the last block. A replay would report the loss of any block from there on.
    pub(super) saved_tail: u64,
    /// True if the last block has no entries. Such a block *seals* the journal: a replay takes an
    /// unreadable last block for a torn write, but an unreadable earlier one for damage.
    is_sealed: bool,
    pub(super) block: BlockBuilder,
    pub(super) eraser: Eraser,
}

/// A file that the writer has filled.
#[derive(Debug)]
struct FullFile {
    number: u32,
    /// The sequence number of the first block after this file.
    end_sequence: u64,
}

impl Writer {
    /// Begins at the start of the first file, which must exist.
    pub(super) fn new(
        dir: &LogDir,
        pool: &FilePool,
        salt: u64,
        file_bytes: usize,
    ) -> io::Result<Self> {
        Ok(Self {
            salt,
            file_bytes,
            file: pool.open(dir, 0)?,
            file_number: 0,
            position: 0,
            full_files: VecDeque::new(),
            sequence: 0,
            saved_tail: 0,
            is_sealed: true,
            block: BlockBuilder::default(),
            eraser: Eraser::default(),
        })
    }

    /// Returns the maximum size of the next block. The last page of a file is reserved for the
    /// empty block that [`Writer::ensure_space`] may have to write.
    pub(super) fn free_bytes(&self) -> usize {
        (self.file_bytes - ALIGNMENT).saturating_sub(self.position)
    }

    /// Returns the number of files that a replay needs.
    pub(super) fn live_files(&self) -> u32 {
        let needed = self.full_files.iter().filter(|file| file.end_sequence > self.saved_tail);
        1 + needed.count() as u32
    }

    /// Switches to another file, unless a block of this size fits into the current one. Returns
    /// `false` if the journal is full. `tail` is the oldest block that a log needs.
    pub(super) fn ensure_space(
        &mut self,
        dir: &LogDir,
        pool: &FilePool,
        bytes: usize,
        tail: Option<u64>,
    ) -> io::Result<bool> {
        if bytes <= self.free_bytes() {
            return Ok(true);
        }
        // The newest free file comes first, so that a busy journal overwrites its records before
        // the eraser has to.
        let is_free = |file: &FullFile| tail.is_none_or(|tail| file.end_sequence <= tail);
        let reused = self.full_files.iter().rposition(is_free);
        let number = if let Some(index) = reused {
            self.full_files[index].number
        } else {
            let first_unused = self.full_files.len() as u32 + 1;
            if !pool.grow_to(dir, first_unused + 1)? {
                return Ok(false);
            }
            first_unused
        };
        let Some(file) = unless_exhausted(pool.open(dir, number))? else { return Ok(false) };
        if let Some(index) = reused {
            // The new tail must be durable before the file is overwritten. Otherwise, a replay
            // after a torn write would look for the old blocks, and report their loss.
            let end_sequence = self.full_files[index].end_sequence;
            if self.saved_tail < end_sequence {
                self.write_empty(pool, tail)?;
            }
            assert!(end_sequence <= self.saved_tail, "no replay needs a file that is overwritten");
            self.full_files.remove(index);
        }
        let full = FullFile { number: self.file_number, end_sequence: self.sequence };
        self.full_files.push_back(full);
        self.file = file;
        self.file_number = number;
        self.position = 0;
        Ok(true)
    }

    /// Returns whether the last block is empty and has this tail, so that another empty block would
    /// add nothing.
    pub(super) fn is_sealed_at(&self, tail: Option<u64>) -> bool {
        self.is_sealed && self.saved_tail >= tail.unwrap_or(self.sequence - 1)
    }

    /// Writes a block without entries, which only makes the tail durable.
    pub(super) fn write_empty(&mut self, pool: &FilePool, tail: Option<u64>) -> io::Result<()> {
        self.block.begin();
        self.write(pool, tail).map(drop)
    }

    /// Writes and syncs the block. Returns its size. Without a `tail`, no earlier block is needed.
    pub(super) fn write(&mut self, pool: &FilePool, tail: Option<u64>) -> io::Result<usize> {
        let sequence = self.sequence;
        let files = pool.files();
        let header = Header { sequence, tail: tail.unwrap_or(sequence), files };
        self.is_sealed = self.block.len() == HEADER_LEN;
        let bytes = self.block.finish(self.salt, header);
        assert!(self.position + bytes.len() <= self.file_bytes, "a block fits into its file");
        self.file.write_at(&[IoSlice::new(bytes)], self.position as u64)?;
        // No error of a sync is temporary, not even a lack of space. Wrapping it hides its kind
        // from `unless_exhausted`.
        self.file.sync().map_err(io::Error::other)?;
        let range = self.position..self.position + bytes.len();
        self.position = range.end;
        let block_with_records = if self.is_sealed { None } else { Some(sequence) };
        self.eraser.record_write(self.file_number, range, block_with_records);
        self.sequence = sequence + 1;
        self.saved_tail = header.tail;
        Ok(bytes.len())
    }
}
