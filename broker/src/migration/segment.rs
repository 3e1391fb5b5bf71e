//! The segments of a partition that no broker has opened.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use protocol::ids::Offset;
use storage::disk::{AnyDisk, Disk, OpenMode};
use storage::segment::name::{FileKind, FileName, FileState};
use storage::segment::{Batches, ScanItem};

/// A segment's `.log` file.
pub(super) struct Segment {
    path: PathBuf,
    pub(super) base: Offset,
    pub(super) bytes: u64,
}

impl Segment {
    /// Lists the segments of a log, oldest first.
    pub(super) fn list(dir: &Path) -> io::Result<Vec<Self>> {
        let mut segments = Vec::new();
        for entry in AnyDisk::OS.list(dir)? {
            if let Some(FileName { base, kind: FileKind::Log, state: FileState::Live }) =
                FileName::parse(&entry.name)
            {
                let path = dir.join(entry.name);
                let info = AnyDisk::OS.info(&path)?;
                segments.push(Self { path, base, bytes: info.len });
            }
        }
        Ok(segments)
    }

    /// Returns a reader for the start of the segment.
    pub(super) fn batches(&self, bytes_max: u64) -> io::Result<Batches> {
        let file = AnyDisk::OS.open(&self.path, OpenMode::Read)?;
        Ok(Batches::new(Arc::new(file), 0, self.bytes.min(bytes_max)))
    }

    /// Passes the key and the value of each record that has a key to `visit`. Damaged data is
    /// skipped, since recovery deals with it.
    pub(super) fn read(&self, mut visit: impl FnMut(Bytes, Option<Bytes>)) -> io::Result<()> {
        let mut batches = self.batches(u64::MAX)?;
        while let Some(ScanItem::Batch { batch, .. }) = batches.next()? {
            let records = batch.records().into_iter().filter(|_| !batch.header().is_control());
            for record in records.flatten().map_while(Result::ok) {
                if let Some(key) = record.key {
                    visit(key, record.value);
                }
            }
        }
        Ok(())
    }
}
