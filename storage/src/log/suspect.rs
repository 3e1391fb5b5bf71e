//! A *suspect* log may lack records from some offset on. It keeps a marker of that until it has
//! been compared with other replicas. The marker is an empty file, `<offset>.suspect`, so it needs
//! no free block and cannot be torn. It is durable before anything is truncated and before a
//! checkpoint is lowered, because a second crash would otherwise leave a short log that looks
//! complete.

use std::io::{self, IoSlice};
use std::path::Path;

use protocol::batch::header::at;
use protocol::ids::{LeaderEpoch, Offset};

use super::{Log, Lost, SegmentSnapshot, TruncateError};
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode};
use crate::segment::{Access, Segment};

const SUFFIX: &str = ".suspect";

/// The offset of a marker that was written before the log's end was known. It stands for that end.
pub(super) const UNKNOWN_END: Offset = Offset(i64::MAX);

/// Returns the offset in the name of such a file.
pub(super) fn parse(name: &str) -> Option<Offset> {
    name.strip_suffix(SUFFIX)?.parse().ok().map(Offset)
}

/// Lowers `known` to `from`, and stores the marker.
pub(super) fn mark(
    disk: &AnyDisk,
    dir: &Path,
    known: &mut Option<Offset>,
    from: Offset,
) -> io::Result<()> {
    if known.is_some_and(|known| known <= from) {
        return Ok(());
    }
    *known = Some(from);
    disk.open(&dir.join(format!("{:020}{SUFFIX}", from.get())), OpenMode::Create)?;
    disk.sync_dir(dir)
}

/// Records durably that a log which is not open yet may end too early.
pub(crate) fn mark_end(disk: &AnyDisk, dir: &Path) -> io::Result<()> {
    mark(disk, dir, &mut None, UNKNOWN_END)
}

impl Log {
    /// Returns the offset from which records may be missing or wrong. If it is below the log start
    /// offset, that offset is unverified.
    pub fn suspect_from(&self) -> Option<Offset> {
        self.suspect
    }

    /// Records durably that records may be missing or wrong from this offset on. This blocks.
    pub fn mark_suspect(&mut self, from: Offset) -> io::Result<()> {
        mark(self.files.disk(), &self.dir, &mut self.suspect, from)
    }

    /// Records that a segment is damaged, and that no other replica has an intact copy.
    pub fn mark_beyond_repair(&mut self, segment: &SegmentSnapshot) {
        self.beyond_repair.retain(|range| range.start != segment.base());
        self.beyond_repair.push(segment.base()..segment.end());
    }

    /// Returns a range in which readers miss records: the [lost](Log::lost) one, or a segment
    /// beyond repair.
    pub fn unavailable(&self) -> Option<Lost> {
        let damaged = self.beyond_repair.iter().find(|range| range.end > self.offsets.start);
        self.lost.or(damaged.map(|range| Lost { from: range.start, up_to: range.end }))
    }

    /// Gives the last batch the epoch of the previous one, if it is alone in its epoch. Returns
    /// whether it has changed the batch. This blocks.
    pub fn revert_last_epoch(&mut self) -> io::Result<bool> {
        let last = self.offsets.end.plus(-1);
        let view = self.views_from(last).next().expect("a log has a segment");
        let Some(batch) = view.locate(last, Access::Blocking)? else { return Ok(false) };
        let Some(wrong) = self.epochs.latest() else { return Ok(false) };
        let is_alone = batch.header.base_offset <= wrong.start_offset;
        if !is_alone {
            return Ok(false);
        }
        let previous_start = self.epochs.starts().iter().nth_back(1);
        let previous = previous_start.map_or(LeaderEpoch(0), |start| start.epoch);
        // The journal's copy of the batch still has the wrong epoch.
        self.revoke_entries()?;
        let file = view.segment.log().file()?;
        let bytes = previous.get().to_be_bytes();
        file.write_at(&[IoSlice::new(&bytes)], batch.position + at::LEADER_EPOCH as u64)?;
        file.sync()?;
        self.epochs.truncate_from_end(wrong.start_offset);
        self.epochs.assign(previous, wrong.start_offset);
        self.unsynced.record_epoch_change();
        Ok(true)
    }

    /// Accepts the log as it is, and removes its markers. This blocks.
    pub fn clear_suspect(&mut self) -> io::Result<()> {
        if self.suspect.is_some() {
            for entry in self.disk().list(&self.dir)? {
                if parse(&entry.name).is_some() {
                    self.disk().remove_file(&self.dir.join(entry.name))?;
                }
            }
            self.disk().sync_dir(&self.dir)?;
            self.suspect = None;
        }
        Ok(())
    }

    /// Removes the suspect segment and all later ones without reading them, so that a follower
    /// copies them again. Returns the new log end offset. This blocks. `lower_checkpoints` works as
    /// for [`Log::truncate_to`].
    pub fn discard_suspect(
        &mut self,
        lower_checkpoints: impl FnOnce(Offset) -> io::Result<()>,
    ) -> Result<Offset, TruncateError> {
        let Some(from) = self.suspect else { return Ok(self.offsets.end) };
        if self.is_failed() {
            return Err(TruncateError::Fenced);
        }
        let bases = self.segments().map(|segment| segment.base_offset);
        let suspect_base = bases.take_while(|base| *base <= from).last();
        let base = match suspect_base {
            Some(base) if base > self.offsets.start => base,
            // No readable record would remain, and the log start offset may be wrong too.
            _ => Offset::ZERO,
        };
        lower_checkpoints(base).map_err(TruncateError::Checkpoints)?;
        self.remove_segments_from(base).inspect_err(|_| self.fence())?;
        // The marker is removed last, so that the log is still suspect after a crash in between.
        self.clear_suspect()?;
        self.lost = None;
        Ok(base)
    }

    /// Replaces the segments from `base` on with an empty one, removing the newest first.
    fn remove_segments_from(&mut self, base: Offset) -> Result<(), TruncateError> {
        assert!(
            self.suspect.is_some(),
            "only a suspect log discards segments without reading them"
        );
        self.begin_truncation()?;
        self.active.segment().remove()?;
        while let Some(newest) = self.sealed.pop_back_if(|sealed| sealed.segment.base() >= base) {
            self.unsynced.remove_sealed(&newest.segment);
            newest.segment.remove()?;
        }
        let segment = Segment::new(&self.files, &self.dir, base, 0, 0);
        segment.create()?;
        self.active = self.active.successor(segment);
        self.active_since = None;
        self.truncate_state_to(base)
    }
}
