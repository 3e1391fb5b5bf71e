//! An offset checkpoint: a file with one offset for each partition of a log dir.
//!
//! ```text
//! 0                      version
//! 2                      partitions
//! apache_logs 0 4711     topic, partition, offset
//! apache_logs 1 4690
//! ```

use std::collections::BTreeMap;
use std::path::Path;

use protocol::ids::{Offset, PartitionIndex, TopicName, TopicPartition};

use super::lines::{self, Malformed};
use super::{ReadError, appendable, read_if_exists, replace};
use crate::disk::AnyDisk;

/// One offset for each partition.
pub type Offsets = BTreeMap<TopicPartition, Offset>;

/// The offset checkpoints of a log dir.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Checkpoint {
    /// The offset up to which the log is synced and intact; recovery begins here. Without it,
    /// recovery reads the whole log.
    RecoveryPoint,
    /// The log start offset, if a DeleteRecords request moved it past the start of a segment.
    /// Without it, the deleted records reappear until they are deleted again.
    LogStart,
    /// The high watermark at the time of writing. Without it, a leader's high watermark begins at
    /// its log start offset, and consumers wait until the followers have fetched.
    HighWatermark,
    /// The offset up to which the log is compacted. Without it, the next compaction reads the whole
    /// log.
    Cleaner,
}

impl Checkpoint {
    /// All offset checkpoints.
    pub const ALL: [Self; 4] =
        [Self::RecoveryPoint, Self::LogStart, Self::HighWatermark, Self::Cleaner];

    /// Returns the file's name in the log dir.
    pub const fn file_name(self) -> &'static str {
        match self {
            Self::RecoveryPoint => "recovery-point-offset-checkpoint",
            Self::LogStart => "log-start-offset-checkpoint",
            Self::HighWatermark => "replication-offset-checkpoint",
            Self::Cleaner => "cleaner-offset-checkpoint",
        }
    }

    /// Reads the file. A missing or empty file has no entries: Kafka creates it before it has
    /// anything to write.
    ///
    /// # Errors
    /// See [`ReadError`]. The offsets are not compared with the logs here.
    pub fn read(self, disk: &AnyDisk, log_dir: &Path) -> Result<Offsets, ReadError> {
        let path = log_dir.join(self.file_name());
        let content = match read_if_exists(disk, &path) {
            Ok(content) => content.unwrap_or_default(),
            Err(error) => return Err(ReadError::Io { path, error }),
        };
        parse(&content).map_err(|reason| ReadError::Malformed { path, reason })
    }

    /// Replaces the file durably.
    pub fn write(self, disk: &AnyDisk, log_dir: &Path, offsets: &Offsets) -> std::io::Result<()> {
        replace(disk, log_dir, self.file_name(), to_text(offsets).as_bytes())
    }
}

/// Formats the content of a checkpoint file.
pub fn to_text(offsets: &Offsets) -> String {
    lines::format(offsets.iter().map(|(topic_partition, offset)| {
        format!("{} {} {offset}", topic_partition.topic, topic_partition.partition)
    }))
}

/// Parses the content of a checkpoint file, in either format. If a partition is listed twice, the
/// later line wins, as in Kafka.
///
/// # Errors
/// [`Malformed`], even if only one line is invalid: the damage is probably not limited to that
/// line.
pub fn parse(content: &[u8]) -> Result<Offsets, Malformed> {
    if let Some(blocks) = content.strip_prefix(appendable::HEAD.as_bytes()) {
        return appendable::parse(blocks).map(|(offsets, _)| offsets);
    }
    let expected = "a topic, a partition and an offset";
    let entries = lines::parse(content, expected, |fields| {
        let partition = parse_partition(fields)?;
        let offset = fields.next()?.parse().ok().filter(|offset| *offset >= 0)?;
        Some((partition, Offset(offset)))
    })?;
    Ok(entries.into_iter().collect())
}

/// Parses the first two fields of a line.
pub(super) fn parse_partition(fields: &mut dyn Iterator<Item = &str>) -> Option<TopicPartition> {
    let topic = TopicName::new(fields.next()?).ok()?;
    let partition = fields.next()?.parse().ok().filter(|partition| *partition >= 0)?;
    Some(TopicPartition { topic, partition: PartitionIndex(partition) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Disk, MemDisk};

    fn offsets(entries: &[(&str, i32, i64)]) -> Offsets {
        let entry = |(topic, partition, offset): &(&str, i32, i64)| {
            let topic = TopicName::new(topic).expect("legal");
            (TopicPartition { topic, partition: PartitionIndex(*partition) }, Offset(*offset))
        };
        entries.iter().map(entry).collect()
    }

    #[test]
    fn checkpoints_round_trip_and_missing_ones_are_empty() {
        let disk = MemDisk::new();
        let dir = Path::new("/data");
        disk.create_dir(dir).expect("the disk has space");
        let written = offsets(&[("a-b", 0, 17), ("a-b", 1, 0), ("z", 0, i64::MAX)]);
        for checkpoint in Checkpoint::ALL {
            assert_eq!(
                checkpoint.read(&disk.any(), dir).expect("missing is empty"),
                Offsets::new()
            );
            checkpoint.write(&disk.any(), dir, &written).expect("the disk has space");
            assert_eq!(checkpoint.read(&disk.any(), dir).expect("just written"), written);
        }
    }

    #[test]
    fn the_text_has_kafkas_format() {
        let text = "0\n2\na-b 1 17\nz 0 0\n";
        assert_eq!(to_text(&offsets(&[("z", 0, 0), ("a-b", 1, 17)])), text);
        assert_eq!(parse(text.as_bytes()), Ok(offsets(&[("z", 0, 0), ("a-b", 1, 17)])));
    }

    #[test]
    fn invalid_partitions_and_offsets_are_rejected_with_their_line() {
        for line in
            ["a 0", "a 0 -1", "a -1 0", "a/b 0 0", "a 0 0 0", "a 0 9223372036854775808", ".. 0 0"]
        {
            let refused = parse(format!("0\n1\n{line}\n").as_bytes());
            assert!(matches!(refused, Err(Malformed::Line { line: 3, .. })), "{line}: {refused:?}");
        }
    }

    #[test]
    fn the_error_names_the_file() {
        let disk = MemDisk::new();
        let dir = Path::new("/data");
        disk.create_dir(dir).expect("the disk has space");
        replace(&disk.any(), dir, Checkpoint::RecoveryPoint.file_name(), b"99\n0\n")
            .expect("the disk has space");
        let refused =
            Checkpoint::RecoveryPoint.read(&disk.any(), dir).expect_err("an unknown version");
        let message = "/data/recovery-point-offset-checkpoint: line 1 has version \"99\", but only version 0 is supported";
        assert_eq!(refused.to_string(), message);
    }
}
