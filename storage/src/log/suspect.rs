//! The evidence of damage: a log that may lack records from some offset on says so until it has
//! been compared with other replicas.
//!
//! The evidence is an empty file, `<offset>.suspect`, so it needs no free block and cannot be torn.
//! It is durable before anything is cut and before a checkpoint is lowered, because a second crash
//! would otherwise leave a short log that looks complete.

use std::io::{self, IoSlice};
use std::path::Path;

use protocol::batch::header::at;
use protocol::ids::{LeaderEpoch, Offset};

use super::{Log, Lost, SegmentSnapshot, TruncateError};
use crate::disk::{AnyDisk, Disk, DiskFile, OpenMode};
use crate::segment::{Access, Segment};

const SUFFIX: &str = ".suspect";

/// Returns the offset in the name of such a file.
pub(super) fn parse(name: &str) -> Option<Offset> {
    name.strip_suffix(SUFFIX)?.parse().ok().map(Offset)
}

/// Lowers `known` to `from`, and stores the evidence.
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

impl Log {
    /// Returns the offset from which records may be missing or wrong. If it is below the log start
    /// offset, that offset is unverified.
    pub fn suspect_from(&self) -> Option<Offset> {
        self.suspect
    }

    /// Notes durably that records may be missing or wrong from this offset on. This blocks.
    pub fn mark_suspect(&mut self, from: Offset) -> io::Result<()> {
        mark(self.files.disk(), &self.dir, &mut self.suspect, from)
    }

    /// Notes that a segment is damaged, and that no other replica can help.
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
    /// whether it was. This blocks.
    pub fn revert_last_epoch(&mut self) -> io::Result<bool> {
        let last = self.offsets.end.plus(-1);
        let view = self.views_from(last).next().expect("a log has a segment");
        let found = view.locate(last, Access::Blocking)?.zip(self.epochs.latest());
        let alone = found.filter(|(batch, epoch)| batch.header.base_offset <= epoch.start_offset);
        let Some((batch, wrong)) = alone else { return Ok(false) };
        let previous =
            self.epochs.starts().iter().nth_back(1).map_or(LeaderEpoch(0), |it| it.epoch);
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

    /// Accepts the log as it is. This blocks.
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
        let base = bases.take_while(|base| *base <= from).last();
        let base = base.filter(|base| *base > self.offsets.start).unwrap_or(Offset::ZERO);
        lower_checkpoints(base).map_err(TruncateError::Checkpoints)?;
        self.remove_segments_from(base).inspect_err(|_| self.fence())?;
        self.clear_suspect()?;
        self.lost = None;
        Ok(base)
    }

    fn remove_segments_from(&mut self, base: Offset) -> Result<(), TruncateError> {
        self.begin_truncation()?;
        self.active.segment().remove()?;
        while let Some(newest) = self.sealed.pop_back_if(|sealed| sealed.segment.base() >= base) {
            self.unsynced.remove_sealed(&newest.segment);
            newest.segment.remove()?;
        }
        let segment = Segment::new(&self.files, &self.dir, base, 0, 0);
        segment.create()?;
        (self.active, self.active_since) = (self.active.successor(segment), None);
        self.truncate_state_to(base)
    }
}
