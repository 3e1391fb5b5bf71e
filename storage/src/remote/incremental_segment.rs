//! An incremental segment: an object with the newest batches of many partitions, which no remote
//! segment has yet. Only backups need incremental segments.
//!
//! ```text
//! incremental-segments/<series>/<node id>_<number>_<length of its directory>_<length>_<CRC-32>
//! ```

use bytes::Bytes;
use protocol::ids::NodeId;
use uuid::Uuid;

use super::RemoteSegmentError;

/// The beginning of the keys of all incremental segments.
pub const INCREMENTAL_SEGMENTS_PREFIX: &str = "incremental-segments/";

/// The name of an incremental segment in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct IncrementalSegmentName {
    /// The incremental series for which it was written.
    pub series: Uuid,
    /// The broker that has written it.
    pub node: NodeId,
    /// A random number.
    pub number: u64,
    /// The length of the directory, with which the object begins.
    pub directory_bytes: u32,
    /// The length of the object.
    pub bytes: u64,
    /// The CRC-32 of the object.
    pub crc: u32,
}

/// Identifies the batches that one leader has put into incremental segments, without a gap and
/// without a truncation in between.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SliceSequence {
    /// The incremental series of those incremental segments.
    pub series: Uuid,
    /// The leader.
    pub node: NodeId,
    /// A random number, which their directories have.
    pub number: u64,
}

impl IncrementalSegmentName {
    /// Names the object that consists of these parts. The first one is its directory.
    pub fn of(series: Uuid, node: NodeId, number: u64, parts: &[Bytes]) -> Self {
        let mut hasher = crc32fast::Hasher::new();
        let mut bytes = 0;
        for part in parts {
            hasher.update(part);
            bytes += part.len() as u64;
        }
        let directory_bytes = parts.first().map_or(0, |directory| directory.len() as u32);
        Self { series, node, number, directory_bytes, bytes, crc: hasher.finalize() }
    }

    /// Checks that these bytes are the whole, intact object with this name.
    pub fn verify(&self, object: &[u8]) -> Result<(), RemoteSegmentError> {
        if (object.len() as u64) < self.bytes {
            return Err(RemoteSegmentError::Truncated);
        }
        if crc32fast::hash(object) != self.crc {
            return Err(RemoteSegmentError::Checksum);
        }
        Ok(())
    }

    /// Returns the beginning of the keys of the incremental segments in a series.
    pub fn prefix(series: Uuid) -> String {
        format!("{INCREMENTAL_SEGMENTS_PREFIX}{}/", series.simple())
    }

    /// Returns the key of the object.
    pub fn key(&self) -> String {
        let Self { series, node, number, directory_bytes, bytes, crc } = *self;
        format!("{}{node}_{number:016x}_{directory_bytes}_{bytes}_{crc:08x}", Self::prefix(series))
    }

    /// Parses a key. Returns `None` unless [`Self::key`] could have returned it.
    pub fn parse(key: &str) -> Option<Self> {
        let (series, name) = key.strip_prefix(INCREMENTAL_SEGMENTS_PREFIX)?.split_once('/')?;
        let [node, number, directory_bytes, bytes, crc] = Vec::from_iter(name.split('_'))[..]
        else {
            return None;
        };
        let name = Self {
            series: Uuid::try_parse(series).ok()?,
            node: NodeId(node.parse().ok()?),
            number: u64::from_str_radix(number, 16).ok()?,
            directory_bytes: directory_bytes.parse().ok()?,
            bytes: bytes.parse().ok()?,
            crc: u32::from_str_radix(crc, 16).ok()?,
        };
        (name.key() == key).then_some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_key_of_an_incremental_segment_parses() {
        let key = "incremental-segments/00000000000000000000000000000007/3_00000000000000ff_90_4096_0000abcd";
        assert_eq!(IncrementalSegmentName::parse(key).map(|name| name.key()).as_deref(), Some(key));
        for other in [format!("{key}.bak"), key.replace("/3_", "/03_"), key.replace("_90", "")] {
            assert_eq!(IncrementalSegmentName::parse(&other), None, "{other}");
        }
    }
}
