//! Counts the groups in a partition of `__consumer_offsets`. Every key there begins with the kind of its record and the group id.

use std::collections::BTreeSet;
use std::io;

use protocol::batch::RecordBatch;
use storage::disk::OsFile;
use storage::segment::{Batches, Piece};

/// The keys of a partition that have not been deleted.
#[derive(Debug, Default)]
pub(super) struct GroupKeys(BTreeSet<Vec<u8>>);

impl GroupKeys {
    /// Reads the next segment. Damaged data is skipped, since recovery deals with it when the node starts.
    pub(super) fn read(&mut self, mut segment: Batches<OsFile>) -> io::Result<()> {
        while let Some(Piece::Batch { batch, .. }) = segment.next()? {
            if !batch.header().is_control() {
                self.add(&batch);
            }
        }
        Ok(())
    }

    /// Returns the number of consumer groups, and the number of share and streams groups.
    pub(super) fn count(&self) -> (usize, usize) {
        let all = self.0.iter().filter_map(|key| kind_and_group(key));
        let (unsupported, supported): (Vec<_>, Vec<_>) =
            all.partition(|(kind, _)| is_share_or_streams(*kind));
        let distinct = |keys: Vec<(i16, &[u8])>| {
            keys.into_iter().map(|(_, group)| group).collect::<BTreeSet<_>>().len()
        };
        (distinct(supported), distinct(unsupported))
    }

    fn add(&mut self, batch: &RecordBatch) {
        for record in batch.records().into_iter().flatten().map_while(Result::ok) {
            let Some(key) = record.key else { continue };
            match record.value {
                Some(_) => self.0.insert(key.to_vec()),
                None => self.0.remove(&key[..]),
            };
        }
    }
}

fn kind_and_group(key: &[u8]) -> Option<(i16, &[u8])> {
    let (kind, rest) = key.split_first_chunk()?;
    let (length, rest) = rest.split_first_chunk()?;
    Some((i16::from_be_bytes(*kind), rest.get(..usize::from(u16::from_be_bytes(*length)))?))
}

/// Returns whether records of this kind belong to a share group (KIP-932) or a streams group (KIP-1071).
const fn is_share_or_streams(kind: i16) -> bool {
    matches!(kind, 10..=15 | 17..=23)
}
