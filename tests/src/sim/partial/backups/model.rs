//! The model of a cluster: all that its clients were told, and the invariants of the contents
//! of a consistent backup.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use parking_lot::Mutex;
use protocol::ids::{Offset, PartitionIndex, TopicPartition};
use tokio::time::Instant;

use crate::sim::history::RecordId;
use crate::sim::topics::topic;

/// Transactions write to several of its partitions.
pub(super) const ORDERS: &str = "orders";
/// The second stage converts each order to an invoice, exactly once.
pub(super) const INVOICES: &str = "invoices";
/// A tiered topic with a short local retention.
pub(super) const EVENTS: &str = "events";
/// A plain consumer copies each event here, and then commits.
pub(super) const COPIES: &str = "copies";
/// A compacted topic.
pub(super) const TABLE: &str = "table";
/// A tiered topic whose remote segments expire within seconds.
pub(super) const SHORT_RETENTION: &str = "brief";
/// A topic without a backup.
pub(super) const SCRATCH: &str = "scratch";
pub(super) const TOPICS: [&str; 7] =
    [ORDERS, INVOICES, EVENTS, COPIES, TABLE, SHORT_RETENTION, SCRATCH];

/// The number of partitions of the orders and of the invoices. The other topics have one.
pub(super) const PARTITIONS: i32 = 3;

/// The group of the second stage.
pub(super) const CONVERTERS: &str = "converters";
/// The groups in which the plain consumer commits: one for each coordinator.
pub(super) const COPIERS: [&str; 3] = ["a", "b", "c"];

pub(super) fn partition(name: &str, index: i32) -> TopicPartition {
    TopicPartition { topic: topic(name), partition: PartitionIndex(index) }
}

/// All that a restored cluster shows to `read_committed` consumers.
#[derive(Debug, Default)]
pub(super) struct Contents {
    pub(super) logs: BTreeMap<TopicPartition, Log>,
    /// The committed offsets, by group and partition.
    pub(super) offsets: BTreeMap<(String, TopicPartition), Offset>,
}

#[derive(Debug, Default)]
pub(super) struct Log {
    pub(super) start: Offset,
    pub(super) end: Offset,
    pub(super) records: BTreeMap<Offset, Entry>,
}

/// A record, or a tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) key: Option<Bytes>,
    pub(super) record_id: Option<RecordId>,
}

/// The last value of each key in a compacted topic.
pub(super) type Table = BTreeMap<Option<Bytes>, RecordId>;

impl Contents {
    /// Returns the record ids in a topic, with their partitions and offsets.
    fn record_ids<'a>(
        &'a self,
        name: &'a str,
    ) -> impl Iterator<Item = (&'a TopicPartition, Offset, RecordId)> {
        let logs = self.logs.iter().filter(move |(partition, _)| partition.topic.as_str() == name);
        logs.flat_map(|(partition, log)| {
            log.records
                .iter()
                .filter_map(move |(at, entry)| Some((partition, *at, entry.record_id?)))
        })
    }

    fn committed(&self, group: &str, partition: &TopicPartition) -> Offset {
        self.offsets.get(&(group.to_owned(), partition.clone())).copied().unwrap_or_default()
    }

    /// Returns the record ids in a topic that a group has committed.
    fn consumed(&self, group: &str, name: &str) -> BTreeSet<RecordId> {
        let logs = self.logs.iter().filter(|(partition, _)| partition.topic.as_str() == name);
        let records =
            logs.flat_map(|(partition, log)| log.records.range(..self.committed(group, partition)));
        records.filter_map(|(_, entry)| entry.record_id).collect()
    }

    fn has(&self, ack: &Ack) -> bool {
        let entry = self.logs.get(&ack.partition).and_then(|log| log.records.get(&ack.offset));
        entry.is_some_and(|entry| entry.record_id == Some(ack.record_id))
    }

    /// Checks that the second stage has one output for each input that it has committed, and no
    /// other.
    fn check_invoices(&self) -> Result<()> {
        let orders =
            BTreeSet::from_iter(self.record_ids(ORDERS).map(|(_, _, record_id)| record_id));
        let mut converted = self.consumed(CONVERTERS, ORDERS);
        for (partition, offset, record_id) in self.record_ids(INVOICES) {
            ensure!(
                orders.contains(&record_id),
                "the output {partition}@{offset} lacks its input {record_id}"
            );
            ensure!(
                converted.remove(&record_id),
                "the output {partition}@{offset} is or will be repeated"
            );
        }
        ensure!(converted.is_empty(), "the second stage skips {converted:?}");
        Ok(())
    }

    fn check_copies(&self) -> Result<()> {
        let copies =
            BTreeSet::from_iter(self.record_ids(COPIES).map(|(_, _, record_id)| record_id));
        for group in COPIERS {
            let skipped = self.consumed(group, EVENTS).into_iter().find(|it| !copies.contains(it));
            ensure!(skipped.is_none(), "group {group} skips {skipped:?}, which has no copy");
        }
        for ((group, partition), offset) in &self.offsets {
            let end = self.logs.get(partition).map(|log| log.end);
            ensure!(
                Some(*offset) <= end,
                "group {group} is at {partition}@{offset}, beyond {end:?}"
            );
        }
        Ok(())
    }
}

impl Log {
    pub(super) fn to_table(&self) -> Table {
        let mut table = Table::new();
        for entry in self.records.values() {
            entry.apply_to(&mut table);
        }
        table
    }
}

impl Entry {
    fn apply_to(&self, table: &mut Table) {
        match self.record_id {
            Some(record_id) => table.insert(self.key.clone(), record_id),
            None => table.remove(&self.key),
        };
    }
}

/// A record that was acknowledged, or whose transaction was.
#[derive(Clone, Debug)]
pub(super) struct Ack {
    pub(super) partition: TopicPartition,
    pub(super) offset: Offset,
    pub(super) record_id: RecordId,
}

/// An offset commit that was acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Commit {
    pub(super) group: &'static str,
    pub(super) partition: TopicPartition,
    pub(super) offset: Offset,
}

pub(super) type SharedModel = Arc<Mutex<Model>>;

#[derive(Clone, Debug, Default)]
pub(super) struct Model {
    /// The last writer in a record id. Each transaction has its own, and so has each other record.
    writers: u32,
    pub(super) acks: Vec<(Instant, Ack)>,
    pub(super) commits: Vec<(Instant, Commit)>,
    /// The number of records in each transaction whose commit was requested.
    pub(super) sizes: BTreeMap<u32, usize>,
    /// The changes to the table in their order, with the times of their acknowledgements.
    pub(super) changes: Vec<(Option<Instant>, Entry)>,
    /// The keys of the changes that have failed. Those may still take effect at any time.
    pub(super) indeterminate: BTreeSet<Option<Bytes>>,
    /// The number of successful writes to each topic.
    pub(super) writes: BTreeMap<&'static str, u32>,
    /// True while no client may request the commit of a transaction.
    pub(super) are_commits_paused: bool,
}

impl Model {
    pub(super) fn next_record_id(&mut self) -> RecordId {
        self.writers += 1;
        RecordId { writer: self.writers, number: 0 }
    }

    /// Checks the contents of a consistent backup. It must have all that was acknowledged before
    /// `began`.
    pub(super) fn check(&self, contents: &Contents, began: Instant) -> Result<()> {
        self.check_transactions(contents)?;
        contents.check_invoices()?;
        contents.check_copies()?;
        ensure!(contents.record_ids(SCRATCH).next().is_none(), "it has a topic without a backup");
        let has_expired = |ack: &Ack| {
            let log = contents.logs.get(&ack.partition);
            ack.partition.topic.as_str() == SHORT_RETENTION
                && log.is_some_and(|log| ack.offset < log.start)
        };
        for (_, ack) in self.acks.iter().take_while(|(at, _)| *at < began) {
            ensure!(contents.has(ack) || has_expired(ack), "it lacks {ack:?}");
        }
        // The offsets of a group only grow, so the last ones suffice.
        let earlier = self.commits.partition_point(|(at, _)| *at < began);
        for (_, commit) in self.commits[..earlier].iter().rev().take(20) {
            let found = contents.committed(commit.group, &commit.partition);
            ensure!(found >= commit.offset, "it has offset {found} in place of {commit:?}");
        }
        let is_earlier = |(at, _): &(Option<Instant>, Entry)| at.is_some_and(|at| at < began);
        let required = self.changes.iter().rposition(is_earlier).map_or(0, |last| last + 1);
        self.find_prefix(contents, required).map(drop)
    }

    /// Returns the model of a cluster that is restored with these contents.
    pub(super) fn fork(&self, contents: &Contents) -> Result<Self> {
        let mut fork = Self { commits: Vec::new(), ..self.clone() };
        fork.acks.retain(|(_, ack)| contents.has(ack));
        fork.changes.truncate(self.find_prefix(contents, 0).context("the restored table")?);
        Ok(fork)
    }

    fn check_transactions(&self, contents: &Contents) -> Result<()> {
        let mut found: BTreeMap<u32, usize> = BTreeMap::new();
        for (_, _, record_id) in contents.record_ids(ORDERS) {
            *found.entry(record_id.writer).or_default() += 1;
        }
        for (writer, count) in found {
            let size = self.sizes.get(&writer).copied().unwrap_or(0);
            ensure!(
                count == size,
                "transaction {writer} shows {count} records, but commits {size}"
            );
        }
        Ok(())
    }

    /// Returns a number of changes, `min_changes` or more, after which the table had the state that it
    /// has in these contents.
    fn find_prefix(&self, contents: &Contents, min_changes: usize) -> Result<usize> {
        let log = contents.logs.get(&partition(TABLE, 0));
        let mut found = log.map(Log::to_table).unwrap_or_default();
        found.retain(|key, _| !self.indeterminate.contains(key));
        let mut table = Table::new();
        for count in 0..=self.changes.len() {
            if count >= min_changes && table == found {
                return Ok(count);
            }
            let next = self.changes.get(count).map(|(_, entry)| entry);
            if let Some(entry) = next.filter(|entry| !self.indeterminate.contains(&entry.key)) {
                entry.apply_to(&mut table);
            }
        }
        bail!("the table has never had this state after its first {min_changes} changes: {found:?}")
    }
}
