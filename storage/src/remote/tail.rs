//! A tail: an object with the newest batches of many partitions, which no remote segment has yet. Only backups need tails.
//!
//! ```text
//! tails/<chain>/<node id>_<number>_<length of its directory>_<length>_<CRC-32>
//! ```

use bytes::Bytes;
use protocol::ids::NodeId;
use uuid::Uuid;

use super::RemoteSegmentError;

/// The beginning of the keys of all tails.
pub const TAILS_PREFIX: &str = "tails/";

/// The name of a tail in the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TailName {
    /// The chain of backups for which it was written.
    pub chain: Uuid,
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

/// Identifies the batches that one leader has put into tails, without a gap and without a truncation in between.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Series {
    /// The chain of those tails.
    pub chain: Uuid,
    /// The leader.
    pub node: NodeId,
    /// A random number, which their directories have.
    pub number: u64,
}

impl TailName {
    /// Names the object that consists of these parts. The first one is its directory.
    pub fn of(chain: Uuid, node: NodeId, number: u64, parts: &[Bytes]) -> Self {
        let mut hasher = crc32fast::Hasher::new();
        let mut bytes = 0;
        for part in parts {
            hasher.update(part);
            bytes += part.len() as u64;
        }
        let directory_bytes = parts.first().map_or(0, |directory| directory.len() as u32);
        Self { chain, node, number, directory_bytes, bytes, crc: hasher.finalize() }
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

    /// Returns the beginning of the keys of a chain's tails.
    pub fn prefix(chain: Uuid) -> String {
        format!("{TAILS_PREFIX}{}/", chain.simple())
    }

    /// Returns the key of the object.
    pub fn key(&self) -> String {
        let Self { chain, node, number, directory_bytes, bytes, crc } = *self;
        format!("{}{node}_{number:016x}_{directory_bytes}_{bytes}_{crc:08x}", Self::prefix(chain))
    }

    /// Parses a key. Returns `None` unless [`Self::key`] could have returned it.
    pub fn parse(key: &str) -> Option<Self> {
        let (chain, name) = key.strip_prefix(TAILS_PREFIX)?.split_once('/')?;
        let [node, number, directory_bytes, bytes, crc] = Vec::from_iter(name.split('_'))[..]
        else {
            return None;
        };
        let name = Self {
            chain: Uuid::try_parse(chain).ok()?,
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
    fn only_the_exact_key_of_a_tail_parses() {
        let key = "tails/00000000000000000000000000000007/3_00000000000000ff_90_4096_0000abcd";
        assert_eq!(TailName::parse(key).map(|name| name.key()).as_deref(), Some(key));
        for other in [format!("{key}.bak"), key.replace("/3_", "/03_"), key.replace("_90", "")] {
            assert_eq!(TailName::parse(&other), None, "{other}");
        }
    }
}
