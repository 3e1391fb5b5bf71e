//! The writer: puts each block after the previous one, and moves on to a file whose blocks no
//! replay needs.

use std::collections::VecDeque;
use std::io::{self, IoSlice};

use super::block::{ALIGNMENT, BlockBuilder, HEADER_LEN, Header};
use super::eraser::Eraser;
use super::pool::Pool;
use super::unless_exhausted;
use crate::dir::LogDir;
use crate::disk::{AnyFile, DiskFile};

/// The end of the journal.
#[derive(Debug)]
pub(super) struct Writer {
    salt: u64,
    file_bytes: usize,
    file: AnyFile,
    /// The number of `file`.
    number: u32,
    position: usize,
    /// The other used files, oldest first, each with the number of the first block after it.
    used: VecDeque<(u32, u64)>,
    /// The number of the next block.
    pub(super) sequence: u64,
    /// The tail in the last block. A replay would report the loss of any block from there on.
    pub(super) saved_tail: u64,
    /// True if the last block has no entries.
    is_sealed: bool,
    pub(super) block: BlockBuilder,
    pub(super) eraser: Eraser,
}

impl Writer {
    /// Begins at the start of the first file, which must exist.
    pub(super) fn new(
        (dir, pool): (&LogDir, &Pool),
        salt: u64,
        file_bytes: usize,
    ) -> io::Result<Self> {
        Ok(Self {
            salt,
            file_bytes,
            file: pool.open(dir, 0)?,
            number: 0,
            position: 0,
            used: VecDeque::new(),
            sequence: 0,
            saved_tail: 0,
            is_sealed: true,
            block: BlockBuilder::default(),
            eraser: Eraser::default(),
        })
    }

    /// Returns the maximum size of the next block. The last page of a file is reserved for
    /// [`Writer::make_room`].
    pub(super) fn room(&self) -> usize {
        (self.file_bytes - ALIGNMENT).saturating_sub(self.position)
    }

    /// Returns the number of files that a replay needs.
    pub(super) fn live_files(&self) -> u32 {
        1 + self.used.iter().filter(|(_, end)| *end > self.saved_tail).count() as u32
    }

    /// Makes room for a block of this size. Returns `false` if the journal is full. `tail` is the
    /// oldest block that a log needs.
    pub(super) fn make_room(
        &mut self,
        (dir, pool): (&LogDir, &Pool),
        bytes: usize,
        tail: Option<u64>,
    ) -> io::Result<bool> {
        if bytes <= self.room() {
            return Ok(true);
        }
        // The newest free file comes first, so that a busy journal overwrites its records before
        // the eraser has to.
        let reusable = self.used.iter().rposition(|(_, end)| tail.is_none_or(|tail| *end <= tail));
        let unused = self.used.len() as u32 + 1;
        let number = match reusable {
            Some(at) => self.used[at].0,
            None if pool.grow_to(dir, unused + 1)? => unused,
            None => return Ok(false),
        };
        let Some(file) = unless_exhausted(pool.open(dir, number))? else { return Ok(false) };
        if let Some(at) = reusable {
            if self.saved_tail < self.used[at].1 {
                self.write_empty(pool, tail)?;
            }
            self.used.remove(at);
        }
        self.used.push_back((self.number, self.sequence));
        (self.file, self.number, self.position) = (file, number, 0);
        Ok(true)
    }

    /// Returns whether the last block is an empty one that says all that there is to say about this
    /// tail.
    pub(super) fn is_sealed_at(&self, tail: Option<u64>) -> bool {
        self.is_sealed && self.saved_tail >= tail.unwrap_or(self.sequence - 1)
    }

    pub(super) fn write_empty(&mut self, pool: &Pool, tail: Option<u64>) -> io::Result<()> {
        self.block.begin();
        self.write(pool, tail).map(drop)
    }

    /// Writes and syncs the block. Returns its size.
    pub(super) fn write(&mut self, pool: &Pool, tail: Option<u64>) -> io::Result<usize> {
        let sequence = self.sequence;
        let files = pool.files();
        let header = Header { sequence, tail: tail.unwrap_or(sequence), files };
        self.is_sealed = self.block.len() == HEADER_LEN;
        let bytes = self.block.finish(self.salt, header);
        assert!(self.position + bytes.len() <= self.file_bytes, "a block fits into its file");
        self.file.write_at(&[IoSlice::new(bytes)], self.position as u64)?;
        // No error of a sync is temporary, not even a lack of space.
        self.file.sync().map_err(io::Error::other)?;
        let range = self.position..self.position + bytes.len();
        self.position = range.end;
        self.eraser.note(self.number, range, (!self.is_sealed).then_some(sequence));
        (self.sequence, self.saved_tail) = (sequence + 1, header.tail);
        Ok(bytes.len())
    }
}
