//! Copies: records that were copied in transactions appear exactly once, in order.

use std::collections::BTreeSet;
use std::fmt;

use client::consumer::Record;
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};

use super::{Evidence, Violation};
use crate::sim::history::Event;

/// Identifies a record of a partition. After a power cut another record may have the offset of a
/// lost one, but not in the same leader epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::sim) struct Position {
    pub(in crate::sim) epoch: LeaderEpoch,
    pub(in crate::sim) offset: Offset,
}

impl Position {
    /// Returns the position of a record.
    pub(in crate::sim) fn of(record: &Record) -> Self {
        Self { epoch: record.leader_epoch, offset: record.offset }
    }

    /// Returns the position of the original record, which is stored in the key of its copy.
    pub(in crate::sim) fn of_original(copy: &Record) -> Option<Self> {
        let (epoch, offset) = std::str::from_utf8(copy.key.as_deref()?).ok()?.split_once('.')?;
        Some(Self { epoch: LeaderEpoch(epoch.parse().ok()?), offset: Offset(offset.parse().ok()?) })
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.epoch.get(), self.offset.get())
    }
}

/// A partition and its copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::sim) struct Copied {
    pub(in crate::sim) partition: TopicPartition,
    /// All records of the partition.
    pub(in crate::sim) originals: Vec<Position>,
    /// The copies that a `read_committed` reader sees.
    pub(in crate::sim) copies: Vec<Position>,
}

pub(super) fn check(evidence: &Evidence<'_>) -> Vec<Violation> {
    let copies = evidence.copies.iter().filter_map(violation);
    copies.chain(unexpected(evidence)).collect()
}

/// Finds a record that a `read_committed` reader saw, but that is not committed in the end.
fn unexpected(evidence: &Evidence<'_>) -> Option<Violation> {
    evidence.events.iter().find_map(|timed| {
        let Event::Read { reader, partition, offset, record_id } = &timed.event else {
            return None;
        };
        let content = evidence.committed.get(partition)?;
        if *reader != evidence.reader_of_copies || content.records.get(offset) == Some(record_id) {
            return None;
        }
        let found =
            format!("{record_id:?} at {partition}@{offset} is not in a committed transaction");
        Some(Violation { guarantee: "read_committed readers see only committed records", found })
    })
}

fn violation(copied: &Copied) -> Option<Violation> {
    let originals_set: BTreeSet<Position> = copied.originals.iter().copied().collect();
    let copies: Vec<Position> =
        copied.copies.iter().copied().filter(|one| originals_set.contains(one)).collect();
    let same = copies.iter().zip(&copied.originals).take_while(|(copy, original)| copy == original);
    let at = same.count();
    if at == copies.len().max(copied.originals.len()) {
        return None;
    }
    let describe =
        |position: Option<&Position>| position.map_or_else(|| "none".into(), Position::to_string);
    let wanted = describe(copied.originals.get(at));
    let found = describe(copies.get(at));
    let found =
        format!("after {at} of {}, {found} was copied instead of {wanted}", copied.partition);
    Some(Violation { guarantee: "each record is copied once, in order", found })
}
