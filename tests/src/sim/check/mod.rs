//! The check: compares the final logs with the history of the run, to verify the guarantees
//! given to clients.
//!
//! It is a pure function, so `tests.rs` can test it with made-up histories that have one fault
//! each.

mod copies;
mod groups;
pub(super) mod queues;
mod reading;
mod records;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use protocol::ids::{Offset, TopicPartition};

use super::history::{Event, RecordId, Timed};
use super::plan::{CommitPolicy, Guarantee, SETTINGS};

pub(super) use copies::{Copied, Position};

/// A guarantee that was broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The guarantee.
    pub guarantee: &'static str,
    /// The finding that contradicts it.
    pub found: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.guarantee, self.found)
    }
}

/// The records of a partition at the end, by offset. `None` stands for a record that no writer has
/// sent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Content {
    pub(super) records: BTreeMap<Offset, Option<RecordId>>,
}

/// A consumer group that reads the whole `events` topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Group {
    pub(super) name: &'static str,
    pub(super) members: Vec<u32>,
    pub(super) generations: Generations,
    pub(super) commit_policy: CommitPolicy,
}

/// The way in which the generations of a group order its assignments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Generations {
    /// All members are in the same generation, as in the classic protocol.
    Shared,
    /// Each member has its own epoch, as in the consumer protocol (KIP-848).
    PerMember,
    /// They cannot be compared: the group moves between two clusters, and each cluster counts on
    /// its own.
    PerCluster,
}

/// The input of the check.
#[derive(Debug)]
pub(super) struct Evidence<'a> {
    /// The delivery guarantee of each writer.
    pub(super) guarantees: BTreeMap<u32, Guarantee>,
    pub(super) events: &'a [Timed],
    pub(super) logs: BTreeMap<TopicPartition, Content>,
    /// The records of the `events` topic and their copies, each in log order. Empty if the run has
    /// no copiers.
    pub(super) copies: Vec<Copied>,
    /// All copies in committed transactions.
    pub(super) committed: BTreeMap<TopicPartition, Content>,
    /// The client that read the copies during the run.
    pub(super) reader_of_copies: u32,
    /// The clients that read all records without a consumer group.
    pub(super) readers: Vec<u32>,
    pub(super) groups: Vec<Group>,
    /// The longest time that a replaced coordinator can remain unaware of its successor.
    pub(super) takeover: Duration,
}

impl Evidence<'_> {
    /// Returns all violations.
    pub(super) fn violations(&self) -> Vec<Violation> {
        let mut violations: Vec<Violation> = reported(self.events).collect();
        violations.extend(records::check(self));
        violations.extend(reading::check(self));
        violations.extend(groups::check(self));
        violations.extend(copies::check(self));
        violations
    }
}

/// Returns the violations that were reported during a run.
pub(super) fn reported(events: &[Timed]) -> impl Iterator<Item = Violation> {
    events.iter().filter_map(|timed| match &timed.event {
        Event::Violation(what) => {
            let found = format!("at {:.3} s: {what}", timed.at.as_secs_f64());
            Some(Violation { guarantee: "all checks during the run pass", found })
        }
        _ => None,
    })
}

/// Returns whether the topic of this partition is compacted.
pub(in crate::sim) fn is_compacted(partition: &TopicPartition) -> bool {
    &*partition.topic == SETTINGS
}
