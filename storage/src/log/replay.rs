//! Producer state recovery: derives the state of the producers and the transaction indexes from a
//! snapshot and the batches after it.

use std::io;

use protocol::ids::{Offset, TimestampMs};

use super::{Log, OpenError, produced};
use crate::disk::{Disk, read_file};
use crate::producer::Producers;
use crate::producer::snapshot::{CorruptSnapshot, Snapshot, candidates, file_name, strays};
use crate::segment::txn_index::AbortedTransaction;
use crate::segment::{Access, View, Walk};

/// The number of expired or evicted producers that justifies a snapshot.
const FORGOTTEN_PRODUCERS_MIN: usize = 100;

impl Log {
    /// Counts producers that have expired or were evicted. A replay would bring them back, and a
    /// segment can have millions. So once they outnumber the others, the next flush writes a
    /// snapshot without them. Blocks.
    ///
    /// # Errors
    /// If an earlier such snapshot cannot be removed. The new one is still written.
    pub fn record_forgotten_producers(&mut self, count: usize) -> io::Result<()> {
        self.unsynced.forgotten_producers += count;
        let is_due =
            self.unsynced.forgotten_producers >= self.producers.len().max(FORGOTTEN_PRODUCERS_MIN);
        // The snapshot of a roll must not be replaced, because it belongs to its segment.
        if !is_due || self.unsynced.snapshot.is_some() {
            return Ok(());
        }
        self.unsynced.snapshot = self.producers.snapshot();
        self.unsynced.forgotten_producers = 0;
        // The latest snapshot on disk stays until a later call, so a crash always finds one.
        self.remove_strays(&self.snapshots()?, self.producers.saved_end())
    }

    /// Loads the latest valid snapshot, and applies the batches after it.
    pub(super) fn load_producers(
        &mut self,
        snapshots: &[Offset],
        was_closed: bool,
        now: TimestampMs,
    ) -> Result<(), OpenError> {
        let end = self.offsets.end;
        let beyond: Vec<_> = snapshots.iter().filter(|snapshot| **snapshot > end).collect();
        for snapshot in &beyond {
            self.disk().remove_file(&self.dir.join(file_name(**snapshot)))?;
        }
        if !beyond.is_empty() {
            // Without this sync, a removed snapshot could reappear after the log has grown past it
            // with different records.
            self.disk().sync_dir(&self.dir)?;
        }
        self.producers = self.load_snapshot(snapshots, end, now)?;
        if self.producers.end() > self.offsets.start {
            self.remove_strays(snapshots, self.producers.end())?;
        }
        if !was_closed || self.producers.end() < end {
            self.replay_producers(now)?;
            self.producers.advance_end(end);
            // Compaction must not remove the batches that were just replayed until this snapshot is
            // written.
            self.unsynced.snapshot =
                if self.producers.is_empty() { None } else { self.producers.snapshot() };
        }
        Ok(())
    }

    /// Rebuilds the transaction index of the segment with this base offset from the batches. This
    /// blocks.
    pub fn rebuild_aborted(&mut self, base: Offset) -> Result<(), OpenError> {
        self.sealed.invalidate_catalog();
        let now = TimestampMs::default();
        let mut producers = self.load_snapshot(&self.snapshots()?, base, now)?;
        let from = producers.end();
        for view in self.views_from(from.min(base)).take_while(|view| view.segment.base() <= base) {
            let aborted =
                replay_segment(&mut producers, &View { recent: None, ..view.clone() }, from, now)?;
            if view.segment.base() == base {
                view.segment.replace_aborted(base, &aborted)?;
            }
        }
        Ok(self.disk().sync_dir(&self.dir)?)
    }

    /// Returns the state in the latest valid snapshot up to an offset, or else the state at the
    /// log's start.
    fn load_snapshot(
        &self,
        snapshots: &[Offset],
        up_to: Offset,
        now: TimestampMs,
    ) -> Result<Producers, OpenError> {
        for snapshot in candidates(snapshots, self.offsets.start, up_to) {
            let bytes = read_file(self.disk(), &self.dir.join(file_name(snapshot)))?;
            match Snapshot::load(snapshot, &bytes, now) {
                Ok(producers) => return Ok(producers),
                Err(CorruptSnapshot::Version(version @ 2..)) => {
                    let version = version.to_string();
                    return Err(OpenError::Newer { what: file_name(snapshot), version });
                }
                Err(error) => {
                    tracing::warn!(dir = ?self.dir, %snapshot, %error, "ignoring a producer snapshot");
                }
            }
        }
        Ok(Producers::new(self.offsets.start))
    }

    /// Removes the snapshots before `loaded` that belong to no segment, such as those of earlier
    /// shutdowns.
    fn remove_strays(&self, snapshots: &[Offset], loaded: Offset) -> io::Result<()> {
        let bases: Vec<_> = self.segments().map(|segment| segment.base_offset).collect();
        for stray in strays(snapshots, &bases) {
            if stray < loaded {
                self.disk().remove_file(&self.dir.join(file_name(stray)))?;
            }
        }
        Ok(())
    }

    /// Applies the batches after the last known producer state, and corrects the indexes of aborted
    /// transactions. Index entries before that point are already correct, since the snapshot was
    /// written after them.
    fn replay_producers(&mut self, now: TimestampMs) -> Result<(), OpenError> {
        self.sealed.invalidate_catalog();
        let from = self.producers.end();
        let views: Vec<_> = self.views_from(from).collect();
        let mut has_changed = false;
        for view in views {
            let aborted = replay_segment(&mut self.producers, &view, from, now)?;
            has_changed |= view.segment.replace_aborted(from, &aborted)?;
        }
        if has_changed {
            self.disk().sync_dir(&self.dir)?;
        }
        Ok(())
    }
}

/// Applies a segment's batches. Returns the aborted transactions whose markers are among them.
fn replay_segment(
    producers: &mut Producers,
    view: &View,
    from: Offset,
    now: TimestampMs,
) -> Result<Vec<AbortedTransaction>, OpenError> {
    let mut aborted = Vec::new();
    let Some(first) = view.locate(from, Access::Blocking)? else { return Ok(aborted) };
    let mut walk = Walk::new(&view.segment, first.position, view.size, Access::Blocking);
    let mut next = first.header.base_offset;
    while let Some(batch) = walk.next()? {
        if batch.header.base_offset < next || batch.header.last_offset() >= view.end {
            return Err(OpenError::Damaged(format!("the batch after offset {next} is misplaced")));
        }
        next = batch.header.next_offset();
        if !batch.header.has_producer_id() {
            continue;
        }
        let produced_batch = if batch.header.is_control() {
            produced::of_batch(&batch.header, &view.segment.batch(&batch)?)
                .map_err(|error| OpenError::Damaged(error.to_string()))?
        } else {
            Some(produced::of_data(&batch.header))
        };
        if let Some(produced_batch) = produced_batch
            && let Some(completed) = producers.apply(now, &produced_batch)
            && let Some(transaction) = AbortedTransaction::of(&completed)
        {
            aborted.push(transaction);
        }
    }
    Ok(aborted)
}
