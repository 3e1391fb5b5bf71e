//! The trash: the logs of deleted topics, which are kept for a while so that a deletion can be
//! undone.
//!
//! Checkpoints identify a partition by its name, which a new topic may reuse. The name of a trashed
//! directory therefore carries the log's offsets. One rename moves a log into the trash, even on a
//! full disk, and a crash cannot leave it half done.

use std::io;

use protocol::ids::{Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition};
use uuid::Uuid;

use super::subdir::{parse_partition, retired_name};
use super::{LogDir, Subdir};
use crate::disk::{DirEntry, Disk};

const SUFFIX: &str = "-trash";

/// A log in the trash.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrashedLog {
    /// The partition. A long topic name may be truncated.
    pub partition: TopicPartition,
    /// The topic id.
    pub topic_id: TopicId,
    /// The time of the deletion that moved it here, which identifies that deletion. `None` if the
    /// log may lack records.
    pub complete_at: Option<TimestampMs>,
    /// The log start offset.
    pub start: Offset,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The offset below which all records are synced.
    pub end: Offset,
}

impl TrashedLog {
    /// Returns the topic id and the index of the partition.
    pub fn key(&self) -> (TopicId, PartitionIndex) {
        (self.topic_id, self.partition.partition)
    }

    /// Parses the name of a directory. Returns `None` for a directory of another kind.
    pub fn parse(name: &str) -> Option<Self> {
        let (partition, rest) = name.strip_suffix(SUFFIX)?.rsplit_once('.')?;
        let (id, numbers) = rest.split_once('_')?;
        let numbers: Vec<i64> =
            numbers.split('_').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let [time, start, high_watermark, end] = numbers.try_into().ok()?;
        let log = Self {
            partition: parse_partition(partition)?,
            topic_id: TopicId(Uuid::try_parse(id).ok()?),
            complete_at: (time != 0).then_some(TimestampMs(time)),
            start: Offset(start),
            high_watermark: Offset(high_watermark),
            end: Offset(end),
        };
        (log.subdir().name() == name).then_some(log)
    }

    /// Returns its directory.
    pub fn subdir(&self) -> Subdir {
        let Self { partition, topic_id, complete_at, start, high_watermark, end } = self;
        let time = complete_at.map_or(0, TimestampMs::get);
        Subdir::Trash(retired_name(
            partition,
            topic_id.0,
            &format!("_{time}_{start}_{high_watermark}_{end}{SUFFIX}"),
        ))
    }
}

impl LogDir {
    /// Moves a closed log into the trash, durably.
    pub fn trash(&self, log: &TrashedLog) -> io::Result<()> {
        self.rename(&Subdir::Partition(log.partition.clone()), &log.subdir())
    }

    /// Moves a log out of the trash, durably. The checkpoints must already have its offsets.
    pub fn restore(&self, log: &TrashedLog, partition: &TopicPartition) -> io::Result<()> {
        self.rename(&log.subdir(), &Subdir::Partition(partition.clone()))
    }

    /// Records that a log in the trash may lack records, and returns it.
    pub fn mark_incomplete(&self, log: &TrashedLog) -> io::Result<TrashedLog> {
        let incomplete = TrashedLog { complete_at: None, ..log.clone() };
        self.rename(&log.subdir(), &incomplete.subdir()).map(|()| incomplete)
    }

    /// Deletes a log in the trash. This is slow. It is renamed first, so that a crash cannot leave
    /// a part that seems complete.
    pub fn erase(&self, log: &TrashedLog, unique: Uuid) -> io::Result<()> {
        let deleting = Subdir::deleting(&log.partition, unique);
        self.rename(&log.subdir(), &deleting)?;
        self.remove(&deleting)
    }

    /// Returns the size of each file of a log in the trash.
    pub fn trashed_files(&self, log: &TrashedLog) -> io::Result<Vec<u64>> {
        let path = self.path.join(log.subdir().name());
        let size = |entry: DirEntry| Ok(self.disk.info(&path.join(entry.name))?.len);
        self.disk.list(&path)?.into_iter().map(size).collect()
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::TopicName;

    use super::*;

    #[test]
    fn the_name_carries_the_offsets_even_for_the_longest_topic() {
        for topic in ["a.b-1", &"x".repeat(TopicName::LENGTH_MAX)] {
            let log = TrashedLog {
                partition: parse_partition(&format!("{topic}-12")).expect("a partition"),
                topic_id: TopicId(Uuid::from_u128(7)),
                complete_at: Some(TimestampMs(1_800_000_000_000)),
                start: Offset(3),
                high_watermark: Offset(i64::MAX - 1),
                end: Offset(i64::MAX),
            };
            let name = log.subdir().name();
            assert!(name.len() <= 255, "{name}");
            assert_eq!(Subdir::parse(&name), Some(log.subdir()));
            let parsed = TrashedLog::parse(&name).expect("it parses");
            assert_eq!(parsed.key(), log.key());
            assert_eq!(TrashedLog { partition: log.partition.clone(), ..parsed }, log);
        }
    }
}
