//! Compaction: keeps the last record of each key in a log (`cleanup.policy=compact`).
//!
//! `__consumer_offsets` depends on it: without compaction, a group that has committed for a year
//! leaves a year of commits to read at every failover. The *cleaner point*
//! (`cleaner-offset-checkpoint`) divides the log: below it each key occurs once, above it the log
//! is dirty. A compaction pass cleans some of the dirty part:
//!
//! ```text
//! schedule    choose a log, and the part of it to compact
//! offset_map  read the dirty part: key ─► offset of its last record
//! retain      choose the batches and records to keep, given that map
//! rewrite     write the records kept from each group of segments to <base>.log.cleaned
//! swap        replace the group with that file, in a crash-safe way
//! ```
//!
//! Besides the last record of each key, a pass keeps:
//!
//! - everything after the part that was read. This always includes the active segment, and
//!   everything from the first open transaction on;
//! - a *tombstone* (a key without a value) until `delete.retention.ms` after the first pass that
//!   saw it: a consumer that reads the log from its start within that time must learn of the
//!   deletion. The time is stored in the batch itself (KIP-534);
//! - the marker of a transaction while any of the transaction's records remains, and then for
//!   another `delete.retention.ms`, like a tombstone;
//! - the last batch of each tracked producer, without its records if they are obsolete: the header
//!   holds the producer's last sequence number;
//! - the last batch of each group of segments, or at least its header, so that offsets are never
//!   reused and a segment's end offset can be read from its file.
//!
//! Offsets never change. Records without a key are not allowed: appends reject them, and a pass
//! drops them.
//!
//! A pass reads and writes sealed segments only, runs where blocking is allowed, and needs the
//! log's lock only for [`Swap::install`].

pub mod offset_map;
mod retain;
pub mod rewrite;
pub mod schedule;
pub mod swap;
#[cfg(test)]
mod tests;
mod transactions;

pub use self::offset_map::OffsetMap;
pub use self::retain::LastRecord;
pub use self::rewrite::{CompactError, CompactionLimits, CompactionPass, Stats, ThrottleFn};
pub use self::schedule::SegmentSummary;
pub use self::swap::Swap;
