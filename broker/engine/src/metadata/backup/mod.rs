//! A backup: the metadata, the groups' offsets, and the names of the objects with the records.
//! `storage/FORMAT.md` has its layout.

mod assembly;
mod check;
mod name;

use bytes::Bytes;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use storage::remote::{IncrementalSegmentName, RemoteLog, SliceSequence};

pub use self::assembly::{Assembly, BrokerReport};
pub use self::name::{BACKUPS_PREFIX, BackupKind, BackupName};
use super::codec::{CodecError, Field, Reader, enums, put_varint, structs};
use super::{Features, Image, Record, RemoteOffsetRange, framing};
use crate::machine::fields::Encoded;

const MAGIC: &[u8] = b"SWB1";
const VERSION: u8 = 0;

/// The position of the first byte that the checksum covers, right after the checksum.
const CHECKED_FROM: usize = 8;

/// The content of a backup. An [empty](BackupKind::Empty) one has the default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Backup {
    /// The records that create its image from an empty one, without remote logs and incremental
    /// series.
    pub records: Vec<Record>,
    /// The partitions of all topics except the coordinators', including those in the trash, in
    /// ascending order.
    pub logs: Vec<LogBackup>,
    /// The group and share coordinators, in ascending order.
    pub coordinators: Vec<CoordinatorBackup>,
    /// The incremental segments that may have batches of those partitions, in ascending order.
    pub incremental_segments: Vec<IncrementalSegmentName>,
    /// The defaults of the broker that has taken it. They may come from a configuration file, which
    /// is lost with the cluster.
    pub defaults: Option<RetentionDefaults>,
}

/// The broker settings that decide what a topic keeps, unless it has its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetentionDefaults {
    /// `log.retention.ms`, or its equivalent in other units; negative for no limit.
    pub ms: i64,
    /// `log.retention.bytes`; negative for no limit.
    pub bytes: i64,
    /// True if `log.cleanup.policy` has `compact`.
    pub compacts: bool,
    /// True if it has `delete`.
    pub deletes: bool,
}

/// A partition in a backup.
///
/// ```text
/// remote.start            remote.end()   incremental_start                end
///      │─── remote segments ───│───── lost ─────│─── incremental segments ───│
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogBackup {
    /// The topic id and the index of the partition.
    pub partition: (TopicId, PartitionIndex),
    /// The epoch of the leader that has reported it.
    pub leader_epoch: LeaderEpoch,
    /// The log start offset, and the remote segments.
    pub remote: RemoteLog,
    /// The first offset that incremental segments supply. It exceeds the end of `remote` only if
    /// the leader had lost records.
    pub incremental_start: Offset,
    /// The log end offset.
    pub end: Offset,
    /// The batches from `incremental_start` to `end`. It is `None` if those are equal.
    pub slice_sequence: Option<SliceSequence>,
    /// The part of the partition's records that it has.
    pub coverage: Coverage,
}

/// The part of a partition that a backup has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// All its records.
    Complete,
    /// An earlier state.
    Behind,
    /// At most the remote segments that it had when its topic's settings ended the uploads.
    Excluded,
}

/// The offsets that a group or share coordinator has stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoordinatorBackup {
    /// The coordinators' topic.
    pub topic: TopicName,
    /// Its partition.
    pub partition: PartitionIndex,
    /// The leader epoch in which it has reported them.
    pub leader_epoch: LeaderEpoch,
    /// Records that recreate them in an empty partition.
    pub records: Vec<CoordinatorRecord>,
}

/// A record in Kafka's layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CoordinatorRecord {
    /// Its key.
    pub key: Bytes,
    /// Its value.
    pub value: Bytes,
}

structs! {
    LogBackup { partition, leader_epoch, remote, incremental_start, end, slice_sequence, coverage }
    CoordinatorBackup { topic, partition, leader_epoch, records }
    SliceSequence { series, node, number }
    IncrementalSegmentName { series, node, number, directory_bytes, bytes, crc }
    RetentionDefaults { ms, bytes, compacts, deletes }
}

enums! {
    Coverage: "the coverage of a partition" {
        0 => Complete,
        1 => Behind,
        2 => Excluded,
    }
}

impl Field for RemoteLog {
    fn put(&self, out: &mut Vec<u8>) {
        self.to_updates().put(out);
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let mut log = Self::default();
        for update in Vec::take(input)?.iter() {
            log.apply(update);
        }
        Ok(log)
    }
}

impl Field for CoordinatorRecord {
    fn put(&self, out: &mut Vec<u8>) {
        for bytes in [&self.key, &self.value] {
            put_varint(bytes.len() as u64, out);
            out.extend_from_slice(bytes);
        }
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let mut take = || {
            let length = input.count()?;
            input.bytes(length).map(Bytes::copy_from_slice)
        };
        Ok(Self { key: take()?, value: take()? })
    }
}

impl CoordinatorRecord {
    /// Returns a record, unless it is a tombstone.
    pub fn of(Encoded { key, value }: Encoded) -> Option<Self> {
        Some(Self { key, value: value? })
    }
}

impl Backup {
    /// Returns the object.
    pub fn encode(&self) -> Bytes {
        let mut out = MAGIC.to_vec();
        out.resize(CHECKED_FROM, 0);
        out.push(VERSION);
        self.logs.put(&mut out);
        self.coordinators.put(&mut out);
        self.incremental_segments.put(&mut out);
        self.defaults.put(&mut out);
        framing::encode(&self.records, self.features().metadata_version(), &mut out);
        let checksum = crc32fast::hash(&out[CHECKED_FROM..]);
        out[MAGIC.len()..CHECKED_FROM].copy_from_slice(&checksum.to_be_bytes());
        out.into()
    }

    /// Returns the feature levels of its cluster.
    fn features(&self) -> Features {
        let records = self.records.iter().filter(|record| matches!(record, Record::Feature(_)));
        Image::default().apply(&Vec::from_iter(records.cloned())).features().clone()
    }

    /// Returns whether an object has the magic and the checksum of a backup.
    pub fn is_intact(bytes: &[u8]) -> bool {
        let Some((head, body)) = bytes.split_at_checked(CHECKED_FROM) else { return false };
        head.strip_prefix(MAGIC) == Some(&crc32fast::hash(body).to_be_bytes())
    }

    /// Reads a whole object.
    pub fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let input = &mut Reader::new(bytes);
        if input.bytes(MAGIC.len())? != MAGIC {
            return Err(CodecError::Invalid("the object is not a backup"));
        }
        if u32::take(input)? != crc32fast::hash(&bytes[CHECKED_FROM..]) {
            return Err(CodecError::Invalid("the checksum of the backup is wrong"));
        }
        let version = u8::take(input)?;
        if version != VERSION {
            return Err(CodecError::UnknownVersion { what: "the backup", version, known: VERSION });
        }
        Ok(Self {
            logs: Field::take(input)?,
            coordinators: Field::take(input)?,
            incremental_segments: Field::take(input)?,
            defaults: Field::take(input)?,
            records: framing::decode(input.bytes(input.left())?)?,
        })
    }

    /// Returns a partition.
    pub fn log(&self, partition: (TopicId, PartitionIndex)) -> Option<&LogBackup> {
        let at = self.logs.binary_search_by_key(&partition, |log| log.partition).ok()?;
        self.logs.get(at)
    }

    /// Returns the offsets for which a restore needs remote segments.
    pub fn offset_ranges(&self) -> impl Iterator<Item = RemoteOffsetRange> {
        self.logs.iter().flat_map(|log| RemoteOffsetRange::of_log(log.partition, &log.remote))
    }
}

impl LogBackup {
    /// Returns a partition of which only the remote segments are known. Without any, it is empty,
    /// and ends at `end` or later.
    pub fn of_remote_segments(
        (partition, leader_epoch): ((TopicId, PartitionIndex), LeaderEpoch),
        remote: Option<&RemoteLog>,
        end: Offset,
        coverage: Coverage,
    ) -> Self {
        let mut remote = remote.cloned().unwrap_or_default();
        if remote.epoch_ranges.is_empty() {
            remote.start = remote.start.max(end);
        }
        let end = remote.end();
        Self {
            partition,
            leader_epoch,
            remote,
            incremental_start: end,
            end,
            slice_sequence: None,
            coverage,
        }
    }
}

#[cfg(test)]
mod tests;
