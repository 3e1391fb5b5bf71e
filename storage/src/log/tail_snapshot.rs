//! A tail snapshot: the end of a log as it was at one moment, to be read later without the log's
//! lock.
//!
//! A read returns the batches of that moment, or fails. It never sees a later compaction, because a
//! segment that is no longer part of the log is not opened again. If its file is open, as after
//! recent reads or writes, it stays readable.

use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use protocol::batch::batches;
use protocol::ids::Offset;

use super::{Log, Sealed};
use crate::lock;
use crate::segment::{Access, View, Walk, WalkError};

/// The last segments of a log, and a position in them. It keeps their open files alive.
#[derive(Debug)]
pub struct TailSnapshot {
    /// The segments that are left, newest first.
    views: Vec<View>,
    /// The position of the next batch in the oldest one.
    position: u64,
    truncations: u64,
    current_truncations: Arc<Mutex<u64>>,
}

impl Log {
    /// Returns the segments from the one that holds `from` to the log end offset. It reads no file,
    /// and does not delay the idle eviction of the log.
    pub fn tail_snapshot(&self, from: Offset) -> TailSnapshot {
        let active = self.active.view(self.offsets.end, from);
        let mut end = active.segment.base();
        let interval = active.interval;
        let mut views = vec![active];
        for Sealed { segment, size } in self.sealed.iter().rev() {
            if end <= from {
                break;
            }
            let segment = Arc::clone(segment);
            let base = segment.base();
            views.push(View { segment, size: *size, end, interval, recent: None });
            end = base;
        }
        let current_truncations = Arc::clone(&self.unsynced.truncations);
        TailSnapshot { views, position: 0, truncations: self.truncations(), current_truncations }
    }
}

impl TailSnapshot {
    /// Returns the value of [`Log::truncations`] when it was taken.
    pub fn truncations(&self) -> u64 {
        self.truncations
    }

    /// Returns the size of the batches that are left.
    pub fn bytes_left(&self) -> u64 {
        self.views.iter().map(|view| view.size).sum::<u64>() - self.position
    }

    /// Moves on to the first batch that ends after `offset`, which must not precede the snapshot's
    /// first one. This blocks.
    pub fn skip_to(&mut self, offset: Offset) -> io::Result<()> {
        while let Some(view) = self.views.last() {
            if view.end > offset
                && let Some(first) = self.unless_truncated(view.locate_once(offset))?
            {
                self.position = first.position;
                break;
            }
            self.drop_oldest();
        }
        Ok(())
    }

    /// Copies the next whole batches: at least one unless none is left, and otherwise at most
    /// `max_bytes`. This blocks.
    pub fn read(&mut self, max_bytes: u64) -> io::Result<Bytes> {
        while self.views.last().is_some_and(|view| view.size == self.position) {
            self.drop_oldest();
        }
        let Some(view) = self.views.last() else { return Ok(Bytes::new()) };
        let bytes = self.unless_truncated(copy_batches(view, self.position, max_bytes))?;
        self.position += bytes.len() as u64;
        Ok(bytes)
    }

    fn drop_oldest(&mut self) {
        self.views.pop();
        self.position = 0;
    }

    /// Returns the result of a read that has ended. A truncation changes a file in place, but is
    /// counted before it does so.
    fn unless_truncated<T>(&self, read: Result<T, WalkError>) -> io::Result<T> {
        if *lock(&self.current_truncations) != self.truncations {
            return Err(io::Error::new(ErrorKind::NotFound, "the log was truncated or moved"));
        }
        read.map_err(io::Error::from)
    }
}

fn copy_batches(view: &View, start: u64, max_bytes: u64) -> Result<Bytes, WalkError> {
    let end = start.saturating_add(max_bytes).min(view.size);
    let bytes = view.segment.bytes(start, end, Access::Blocking)?;
    let whole: usize =
        batches(bytes.clone()).map_while(Result::ok).map(|batch| batch.size_in_bytes()).sum();
    if whole > 0 {
        return Ok(Bytes::copy_from_slice(&bytes[..whole]));
    }
    let first = Walk::new(&view.segment, start, view.size, Access::Blocking).next()?;
    let first = view.segment.batch(&first.ok_or(WalkError::Misplaced(start))?)?;
    Ok(Bytes::copy_from_slice(first.bytes()))
}
