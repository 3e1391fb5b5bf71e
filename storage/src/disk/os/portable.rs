//! The file operations for systems other than Linux. They neither see nor control the page cache.

use std::fs::{File, TryLockError};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use super::System;

#[derive(Debug)]
pub(super) struct Portable;

impl System for Portable {
    fn is_memory_short(&self) -> bool {
        false
    }

    /// Any read may block, so the caller must use a thread that can wait.
    fn read_resident_at(&self, _: &File, _: &mut [u8], _: u64) -> io::Result<Option<usize>> {
        Ok(None)
    }

    fn zero(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        let zeros = [0; 64 * 1024];
        for at in range.clone().step_by(zeros.len()) {
            let left = usize::try_from(range.end - at).unwrap_or(usize::MAX);
            file.write_all_at(zeros.get(..left).unwrap_or(&zeros), at)?;
        }
        Ok(())
    }

    fn start_writeback(&self, _: &File) {}

    fn forget_cached(&self, _: &File, _: Range<u64>) -> io::Result<()> {
        Ok(())
    }

    /// Takes only `flock`. On macOS and BSD it excludes record locks: Java's, but also our own.
    fn try_lock(&self, file: &File) -> io::Result<bool> {
        match file.try_lock() {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}
