//! Positions: the assigned partitions, and the offset of the next record to read in each.
//!
//! | state | meaning | exit |
//! |---|---|---|
//! | `Initializing` | assigned, without a position yet | the group's committed offset, or the reset policy |
//! | `Resetting` | needs the offset of the start, the end or a timestamp | the leader's ListOffsets response |
//! | `At` | the offset of the next record is known | `advance`, `seek`, offset out of range, or a truncated log |

use std::collections::BTreeMap;

use protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use tokio::time::Instant;

use crate::error::Error;
use crate::offsets::{Committed, CommittedOffset, OffsetAt};

/// The position in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Position {
    Initializing,
    Resetting(OffsetAt),
    /// The offset of the next record to read, and the leader epoch of the last one
    /// ([`LeaderEpoch::NONE`] if unknown).
    At {
        offset: Offset,
        epoch: LeaderEpoch,
    },
}

/// The state of an assigned partition.
#[derive(Clone, Debug)]
pub(super) struct PartitionState {
    pub(super) position: Position,
    pub(super) paused: bool,
    /// The earliest time at which to fetch again after a failure.
    pub(super) not_before: Option<Instant>,
    /// The end of the partition as of the last fetch: the high watermark, or the last stable
    /// offset.
    pub(super) end: Option<Offset>,
    /// The epoch of the latest leader whose log is known to contain the records before the
    /// position.
    pub(super) validated: LeaderEpoch,
    /// The time at which an outdated leader first reported the position as out of range.
    pub(super) out_of_range_since: Option<Instant>,
    /// The last temporary failure of a fetch since records have arrived.
    pub(super) last_error: Option<Error>,
    /// The number of consecutive responses that had no space left for its records.
    pub(super) times_left_out: u32,
}

/// All assigned partitions.
#[derive(Clone, Debug, Default)]
pub(super) struct Positions {
    states: BTreeMap<TopicPartition, PartitionState>,
    /// The positions that were out of range and have been reset, until the application takes them.
    pub(super) out_of_range: BTreeMap<TopicPartition, Offset>,
}

impl Positions {
    /// Adds a partition, unless it is already assigned.
    pub(super) fn add(&mut self, partition: TopicPartition) {
        let state = PartitionState {
            position: Position::Initializing,
            paused: false,
            not_before: None,
            end: None,
            validated: LeaderEpoch::NONE,
            out_of_range_since: None,
            last_error: None,
            times_left_out: 0,
        };
        self.states.entry(partition).or_insert(state);
    }

    pub(super) fn remove(&mut self, partition: &TopicPartition) {
        self.states.remove(partition);
    }

    pub(super) fn get(&self, partition: &TopicPartition) -> Option<&PartitionState> {
        self.states.get(partition)
    }

    pub(super) fn get_mut(&mut self, partition: &TopicPartition) -> Option<&mut PartitionState> {
        self.states.get_mut(partition)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&TopicPartition, &PartitionState)> {
        self.states.iter()
    }

    /// Returns the partitions, sorted.
    pub(super) fn partitions(&self) -> Vec<TopicPartition> {
        self.states.keys().cloned().collect()
    }

    /// Returns the offset of the next record to read, if known.
    pub(super) fn offset(&self, partition: &TopicPartition) -> Option<Offset> {
        match self.states.get(partition)?.position {
            Position::At { offset, .. } => Some(offset),
            Position::Initializing | Position::Resetting(_) => None,
        }
    }

    /// Sets a position, which makes pending fetches for the old one obsolete. Does nothing if the
    /// partition is not assigned.
    pub(super) fn set_position(&mut self, partition: &TopicPartition, position: Position) {
        if let Some(state) = self.states.get_mut(partition) {
            state.position = position;
            state.not_before = None;
            state.validated = LeaderEpoch::NONE;
            state.out_of_range_since = None;
        }
    }

    /// Advances the position past records that were read. The last one has this leader epoch.
    pub(super) fn advance(&mut self, partition: &TopicPartition, to: Offset, epoch: LeaderEpoch) {
        // A fetch without a complete batch has no epoch.
        let has_moved = self.offset(partition).is_some_and(|from| from < to);
        if let Some(state) = self.states.get_mut(partition)
            && has_moved
        {
            state.position = Position::At { offset: to, epoch };
            state.out_of_range_since = None;
        }
    }

    /// Records that the log of the leader with this epoch contains the records before the position.
    pub(super) fn validated(&mut self, partition: &TopicPartition, leader: LeaderEpoch) {
        if let Some(state) = self.states.get_mut(partition) {
            state.validated = leader;
        }
    }

    /// Returns the partitions without a position.
    pub(super) fn initializing(&self) -> Vec<TopicPartition> {
        let initializing =
            self.states.iter().filter(|(_, state)| state.position == Position::Initializing);
        initializing.map(|(partition, _)| partition.clone()).collect()
    }

    /// Returns the partitions with a pending reset.
    pub(super) fn resetting(&self) -> BTreeMap<TopicPartition, OffsetAt> {
        let wanted = |(partition, state): (&TopicPartition, &PartitionState)| match state.position {
            Position::Resetting(at) => Some((partition.clone(), at)),
            Position::Initializing | Position::At { .. } => None,
        };
        self.states.iter().filter_map(wanted).collect()
    }

    /// Returns all known positions, for a commit.
    pub(super) fn to_commit(&self) -> Committed {
        let committed =
            |(partition, state): (&TopicPartition, &PartitionState)| match state.position {
                Position::At { offset, epoch } => {
                    let metadata = String::new();
                    let committed = CommittedOffset { offset, leader_epoch: epoch, metadata };
                    Some((partition.clone(), committed))
                }
                Position::Initializing | Position::Resetting(_) => None,
            };
        self.states.iter().filter_map(committed).collect()
    }
}
