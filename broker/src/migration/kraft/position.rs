//! A position in Kafka's metadata log.

use protocol::ids::Offset;

const SNAPSHOT_SUFFIX: &str = ".checkpoint";

/// The number of Raft terms whose snapshots share an epoch.
const TERMS_PER_EPOCH: u64 = 1_000_000;

/// The number of offsets that each Raft term adds to a snapshot. It exceeds the length of any
/// uncommitted tail.
const OFFSETS_PER_TERM: u64 = 1_000_000;

/// The end of a metadata log or of a snapshot. Positions are ordered as in a Raft election: by
/// epoch, then by offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The leader epoch of the last record.
    pub epoch: i32,
    /// The offset after the last record.
    pub offset: Offset,
}

impl Position {
    /// Returns the position of the snapshot that a released voter writes, given the last entry of
    /// its log. Returns `None` if the position exceeds Kafka's limits.
    ///
    /// The offset ranks the voters as a Raft election would, so Kafka elects one that has every
    /// committed entry. The epoch is the same on all voters, and above every earlier epoch of the
    /// cluster. A voter that starts late can therefore never outrank records that Kafka has
    /// committed meanwhile, or mistake them for a continuation of its own snapshot.
    pub fn of_voter(term: u64, index: u64) -> Option<Self> {
        let epoch = (term / TERMS_PER_EPOCH + 1).checked_mul(TERMS_PER_EPOCH)?;
        let offset = (term % TERMS_PER_EPOCH * OFFSETS_PER_TERM + 1).checked_add(index)?;
        Some(Self { epoch: epoch.try_into().ok()?, offset: Offset(offset.try_into().ok()?) })
    }

    /// Returns the position for a released node that does not vote. It precedes those of all
    /// voters, so the node always replaces its snapshot with the leader's.
    pub const fn of_observer(self) -> Self {
        Self { offset: Offset(1), ..self }
    }

    /// Parses the name of a snapshot file.
    pub fn of_snapshot(name: &str) -> Option<Self> {
        let (offset, epoch) = name.strip_suffix(SNAPSHOT_SUFFIX)?.split_once('-')?;
        Some(Self { epoch: epoch.parse().ok()?, offset: Offset(offset.parse().ok()?) })
    }

    /// Returns the name of the snapshot file that ends here.
    pub fn snapshot_name(self) -> String {
        format!("{:020}-{:010}{SNAPSHOT_SUFFIX}", self.offset.get(), self.epoch)
    }
}
