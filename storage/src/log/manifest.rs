//! The manifest of a compacted log (`segment-manifest`): reveals a sealed segment that is missing
//! or has become shorter.
//!
//! Gaps are normal in such a log, but our compaction keeps the last offset of each segment. A
//! segment that ends before the next one begins has therefore lost records, unless Kafka wrote it.
//! The manifest lists the segments that need no such check. It is only a hint: an outdated one
//! costs a few reads, and without one, all segments are accepted.

use std::collections::BTreeSet;
use std::io::{self, IoSlice};

use super::Log;
use crate::checkpoint::read_if_exists;
use crate::disk::{Disk, DiskFile, OpenMode, if_exists};
use crate::segment::name::FileName;
use crate::segment::{Access, View, WalkError};

const FILE_NAME: &str = "segment-manifest";

impl Log {
    /// Marks the log as suspect if a segment ends early, and removes the orphans. This blocks.
    ///
    /// It checks the segments that the manifest does not list, and those before an orphaned
    /// transaction index. Readers would take the aborted records before such a gap for committed
    /// ones.
    pub(super) fn check_segments(&mut self, orphans: &[FileName]) -> io::Result<()> {
        let text = if self.config.compact { self.read_manifest()? } else { None };
        let start = self.offsets.start;
        let listed: BTreeSet<_> = text.iter().flat_map(|text| text.lines()).collect();
        let mut unverified = Vec::new();
        for view in self.sealed_views(0) {
            if view.end <= start {
                continue;
            }
            let is_unlisted = text.is_some() && !listed.contains(&*line(&view));
            let offsets = view.segment.base()..view.end;
            let precedes_orphan = orphans.iter().any(|orphan| offsets.contains(&orphan.base));
            if is_unlisted || precedes_orphan {
                unverified.push(view);
            }
        }
        for view in unverified {
            if !reaches_its_end(&view)? {
                let from = view.segment.base().max(start);
                self.mark_suspect(from)?;
                self.beyond_repair.push(from..view.end);
            }
        }
        // The orphans are the only evidence of a missing segment, so they are removed last.
        for orphan in orphans {
            if_exists(self.disk().remove_file(&orphan.kind.path(&self.dir, orphan.base)))?;
        }
        self.save_manifest();
        Ok(())
    }

    /// Lists the sealed segments as they are now. This blocks.
    pub(super) fn save_manifest(&self) {
        if self.config.compact
            && let Err(error) = self.write_manifest()
        {
            tracing::debug!(dir = ?self.dir, %error, "cannot write the manifest of a log");
        }
    }

    fn write_manifest(&self) -> io::Result<()> {
        let text: String = self.sealed_views(0).map(|view| line(&view) + "\n").collect();
        if self.read_manifest()?.as_ref() == Some(&text) {
            return Ok(());
        }
        let file = self.disk().open(&self.dir.join(FILE_NAME), OpenMode::Create)?;
        file.write_at(&[IoSlice::new(text.as_bytes())], 0)?;
        file.set_len(text.len() as u64)?;
        // The first roll of a new log syncs the name.
        if text.is_empty() { Ok(()) } else { file.sync() }
    }

    fn read_manifest(&self) -> io::Result<Option<String>> {
        let bytes = read_if_exists(self.disk(), &self.dir.join(FILE_NAME))?;
        Ok(bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
    }
}

fn line(view: &View) -> String {
    format!("{} {} {}", view.segment.base(), view.end, view.size)
}

fn reaches_its_end(view: &View) -> io::Result<bool> {
    match view.locate(view.end.plus(-1), Access::Blocking) {
        Err(WalkError::Io(error)) => Err(error),
        last => Ok(matches!(last, Ok(Some(_)))),
    }
}
