//! A remote segment: an object with consecutive batches of one partition. Its name has all that
//! retention and searches need, so a listing is the index.
//!
//! ```text
//! remote-segments/<topic id>/<partition>/<name>
//!
//! <first offset>_<end offset>_<range's epoch>_<range's number>_<last epoch>_
//!     <max timestamp>_<bytes>
//! ```

use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId};
use uuid::Uuid;

/// The beginning of the keys of all remote segments.
pub const REMOTE_SEGMENTS_PREFIX: &str = "remote-segments/";

/// A length that no remote segment reaches, so that sums of lengths cannot overflow.
const BYTES_LIMIT: u64 = 1 << 40;

/// The description of a remote segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteSegment {
    /// The epoch range that it belongs to.
    pub epoch_range: EpochRangeId,
    /// Its first offset. Its first batch may begin earlier, or later.
    pub first: Offset,
    /// The offset after its last batch.
    pub end: Offset,
    /// The leader epoch of its last record.
    pub last_epoch: LeaderEpoch,
    /// Its largest timestamp, or the time of the upload if its records have none.
    pub max_timestamp: TimestampMs,
    /// The length of its batches. Its index follows them.
    pub bytes: u64,
}

/// Identifies an [epoch range](super::EpochRange).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EpochRangeId {
    /// The epoch of the leader that uploads it. No later leader can extend it.
    pub epoch: LeaderEpoch,
    /// A random number, because a copy of the cluster reaches the same epochs with other records.
    /// In a compacted log, its upper half is the number of the epoch range's
    /// [generation](super::Generation).
    pub number: u64,
}

impl EpochRangeId {
    /// Returns the id of an epoch range of a compacted log.
    pub fn in_generation(epoch: LeaderEpoch, generation: u32, random: u64) -> Self {
        Self { epoch, number: (u64::from(generation) << 32) | (random & u64::from(u32::MAX)) }
    }

    /// Returns the number of the epoch range's generation. It has a meaning only in a compacted
    /// log.
    pub fn generation(self) -> u32 {
        (self.number >> 32) as u32
    }
}

/// The name of a remote segment in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteSegmentName {
    /// The topic id and the index of its partition.
    pub partition: (TopicId, PartitionIndex),
    /// The remote segment.
    pub remote_segment: RemoteSegment,
}

impl RemoteSegmentName {
    /// Returns the beginning of the keys of a partition's remote segments.
    pub fn prefix((topic, index): (TopicId, PartitionIndex)) -> String {
        format!("{REMOTE_SEGMENTS_PREFIX}{}/{index}/", topic.0.simple())
    }

    /// Returns a string that sorts just before the keys of a partition's remote segments that begin
    /// at this offset or later.
    pub fn key_before(partition: (TopicId, PartitionIndex), first: Offset) -> String {
        format!("{}{:020}", Self::prefix(partition), first.get())
    }

    /// Returns the key of the object.
    pub fn key(&self) -> String {
        let RemoteSegment {
            epoch_range: EpochRangeId { epoch, number },
            first,
            end,
            last_epoch,
            max_timestamp,
            bytes,
        } = self.remote_segment;
        let prefix = Self::prefix(self.partition);
        let first = first.get();
        let max_timestamp = max_timestamp.get();
        format!(
            "{prefix}{first:020}_{end}_{epoch}_{number:016x}_{last_epoch}_{max_timestamp}_{bytes}"
        )
    }

    /// Parses a key. Returns `None` unless [`Self::key`] could have returned it.
    pub fn parse(key: &str) -> Option<Self> {
        let path = Vec::from_iter(key.strip_prefix(REMOTE_SEGMENTS_PREFIX)?.split('/'));
        let [topic, index, name] = path[..] else { return None };
        let fields = Vec::from_iter(name.split('_'));
        let [first, end, epoch, number, last_epoch, max_timestamp, bytes] = fields[..] else {
            return None;
        };
        let epoch = LeaderEpoch(epoch.parse().ok()?);
        let remote_segment = RemoteSegment {
            epoch_range: EpochRangeId { epoch, number: u64::from_str_radix(number, 16).ok()? },
            first: Offset(first.parse().ok()?),
            end: Offset(end.parse().ok()?),
            last_epoch: LeaderEpoch(last_epoch.parse().ok()?),
            max_timestamp: TimestampMs(max_timestamp.parse().ok()?),
            bytes: bytes.parse().ok()?,
        };
        let partition =
            (TopicId(Uuid::try_parse(topic).ok()?), PartitionIndex(index.parse().ok()?));
        let is_possible = Offset::ZERO <= remote_segment.first
            && remote_segment.first < remote_segment.end
            && remote_segment.bytes < BYTES_LIMIT;
        let name = Self { partition, remote_segment };
        (is_possible && name.key() == key).then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_key_of_a_remote_segment_parses() {
        let key = "remote-segments/00000000000000000000000000000007/3/00000000000000000040_90_5_00000000000000ff_-1_1800000000000_4096";
        let name = RemoteSegmentName::parse(key).expect("it is a remote segment");
        assert_eq!(
            (name.remote_segment.first, name.remote_segment.end, name.remote_segment.bytes),
            (Offset(40), Offset(90), 4096)
        );
        assert_eq!(name.key(), key);
        let changes = [
            ("_4096", "_4096.bak"),
            ("_4096", "_18446744073709551615"),
            ("_90_", "_40_"),
            ("/3/", "/03/"),
            ("/3/0", "/3/-"),
        ];
        for other in changes.map(|(from, to)| key.replace(from, to)) {
            assert_eq!(RemoteSegmentName::parse(&other), None, "{other}");
        }
    }
}
