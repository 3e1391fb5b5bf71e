//! The position of the scrubber in a log dir, at which it resumes after a restart.
//!
//! ```text
//! apache_logs 0 4711
//! ```
//!
//! The file is only a hint, and is never synced: a pass visits all segments wherever it begins.

use std::io::{self, IoSlice};

use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::LogDir;
use crate::disk::{Disk, DiskFile, OpenMode, read_file};

/// The name of the file in each log dir.
pub(super) const FILE_NAME: &str = "sapwood-scrub-position";

/// The next segment to check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScrubPosition {
    /// Its partition.
    pub partition: TopicPartition,
    /// Its base offset.
    pub offset: Offset,
}

impl LogDir {
    /// Returns the stored position, unless it is missing or cannot be read. This blocks.
    pub fn scrub_position(&self) -> Option<ScrubPosition> {
        let bytes = read_file(&self.disk, &self.path.join(FILE_NAME)).ok()?;
        let mut fields = std::str::from_utf8(&bytes).ok()?.split_whitespace();
        let topic = TopicName::new(fields.next()?).ok()?;
        let partition = PartitionIndex(fields.next()?.parse().ok()?);
        let offset = Offset(fields.next()?.parse().ok()?);
        Some(ScrubPosition { partition: TopicPartition { topic, partition }, offset })
    }

    /// Stores the position. This blocks.
    ///
    /// # Errors
    /// An I/O error.
    pub fn save_scrub_position(&self, position: &ScrubPosition) -> io::Result<()> {
        let TopicPartition { topic, partition } = &position.partition;
        let text = format!("{topic} {partition} {}\n", position.offset);
        let file = self.disk.open(&self.path.join(FILE_NAME), OpenMode::Create)?;
        file.write_at(&[IoSlice::new(text.as_bytes())], 0)?;
        file.set_len(text.len() as u64)
    }
}
