//! Offsets of partitions, and committed offsets of groups.
//!
//! Both the admin client and the consumer use them.

mod committed;
mod epochs;
mod listed;

pub use committed::{CommitTimes, Committed, CommittedOffset, GroupOffsets};
pub use epochs::{EpochEnd, ReadEpoch, epoch_ends};
pub use listed::{Isolation, ListedOffset, OffsetAt};

pub(crate) use committed::{fetch_all, fetch_some, fetch_timed, to_commit};
pub(crate) use epochs::EpochEnds;
pub(crate) use listed::{ListedOffsets, list};
