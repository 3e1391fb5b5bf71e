//! The groups in partitions of `__consumer_offsets`. Every key there begins with the kind of its
//! record and the group id.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::segment::Segment;

/// The keys of a partition, each with true unless it has been deleted.
#[derive(Debug, Default)]
pub(super) struct GroupKeys(BTreeMap<Vec<u8>, bool>);

impl GroupKeys {
    /// Reads the next segment.
    pub(super) fn read(&mut self, segment: &Segment) -> io::Result<()> {
        segment.read(|key, value| _ = self.0.insert(key.to_vec(), value.is_some()))
    }

    /// Returns the number of groups.
    pub(super) fn count(&self) -> usize {
        self.names(|_, exists| exists).len()
    }

    /// Returns the share groups (KIP-932) and the streams groups (KIP-1071). A deleted one has
    /// records until the log is compacted.
    pub(super) fn share_and_streams(&self, with_deleted: bool) -> BTreeSet<String> {
        self.names(|kind, exists| matches!(kind, 10..=15 | 17..=23) && (exists || with_deleted))
    }

    fn names(&self, is_wanted: impl Fn(i16, bool) -> bool) -> BTreeSet<String> {
        let name = |(key, exists): (&Vec<u8>, &bool)| {
            let (_, group) = kind_and_group(key).filter(|(kind, _)| is_wanted(*kind, *exists))?;
            Some(String::from_utf8_lossy(group).into_owned())
        };
        self.0.iter().filter_map(name).collect()
    }
}

fn kind_and_group(key: &[u8]) -> Option<(i16, &[u8])> {
    let (kind, rest) = key.split_first_chunk()?;
    let (length, rest) = rest.split_first_chunk()?;
    Some((i16::from_be_bytes(*kind), rest.get(..usize::from(u16::from_be_bytes(*length)))?))
}
