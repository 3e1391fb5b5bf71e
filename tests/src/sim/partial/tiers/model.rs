//! The model of a topic: the choices of its owner, and all that is known about its records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use parking_lot::{Mutex, MutexGuard};
use protocol::ids::{Offset, PartitionIndex, TopicId, TopicPartition};
use tokio::time::Instant;

use crate::sim::history::RecordId;

/// The padding of every record. Equal sizes let the model count records instead of bytes.
pub(super) const RECORD_BYTES: usize = 4_000;
/// The number of records that [`Kind::Capped`] keeps. One record fewer is below its limit, even
/// with the headers.
pub(super) const CAPPED_RECORDS: i64 = 12;
/// The retention of [`Kind::ShortRetention`].
pub(super) const SHORT_RETENTION: Duration = Duration::from_secs(6);

/// The choices of a topic's owner. All but the last begin as tiered topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It keeps all records.
    Kept,
    /// Its owner deletes records.
    Trimmed,
    /// It has `retention.bytes`.
    Capped,
    /// It has `retention.ms`.
    ShortRetention,
    /// Its owner turns tiering, copying and the backup off and on.
    Toggled,
    /// It only has a backup, and its owner deletes records.
    BackedUp,
}

/// The model of a topic with one partition. Clones share their facts.
#[derive(Clone, Debug)]
pub(super) struct Model {
    pub(super) kind: Kind,
    pub(super) id: TopicId,
    pub(super) topic_partition: TopicPartition,
    /// True if it also has a transactional producer.
    pub(super) has_transactions: bool,
    pub(super) facts: Arc<Mutex<Facts>>,
}

impl Model {
    pub(super) fn facts(&self) -> MutexGuard<'_, Facts> {
        self.facts.lock()
    }

    /// Returns the key of its remote log.
    pub(super) fn key(&self) -> (TopicId, PartitionIndex) {
        (self.id, self.topic_partition.partition)
    }
}

/// The state of a record whose transaction is not known to have committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Uncommitted {
    /// Its producer has not asked for a commit.
    NotRequested,
    /// Its producer has asked for a commit, and has got no confirmation.
    Unconfirmed,
}

/// The facts that clients and checks have collected.
#[derive(Debug, Default)]
pub(super) struct Facts {
    /// The number of records that were sent.
    sent: u32,
    /// The number of acknowledgements.
    pub(super) acks: u32,
    /// The acknowledged records that the log must still have, and the times at which they were
    /// sent.
    acknowledged: BTreeMap<Offset, (RecordId, Instant)>,
    pub(super) uncommitted: BTreeMap<RecordId, Uncommitted>,
    /// The records of all remote segments that were ever committed. Transaction markers have no
    /// record id.
    uploaded: BTreeMap<Offset, Option<RecordId>>,
    /// The records that the share group has received.
    pub(super) shared: BTreeSet<RecordId>,
    /// The offsets that readers did not get, and how. Only a log start beyond them explains that.
    pub(super) missed: Vec<(Offset, &'static str)>,
    /// The highest log start so far.
    pub(super) start: Offset,
    /// The highest log end so far.
    pub(super) end: Offset,
    /// The offset before which the owner has given up all records.
    pub(super) released: Offset,
    /// The highest log start that DeleteRecords has confirmed.
    pub(super) trimmed: Offset,
    /// The number of faults that may have lost records which were visible, but not acknowledged.
    /// Readers then start over.
    pub(super) possible_losses: u32,
}

impl Facts {
    /// Returns the record id of the next record.
    pub(super) fn next_record_id(&mut self, writer: u32) -> RecordId {
        self.sent += 1;
        RecordId { writer, number: self.sent }
    }

    pub(super) fn acknowledge(
        &mut self,
        offset: Offset,
        record_id: RecordId,
        sent: Instant,
    ) -> Result<()> {
        self.compare(offset, Some(record_id))?;
        self.acknowledged.insert(offset, (record_id, sent));
        self.acks += 1;
        self.end = self.end.max(offset.next());
        Ok(())
    }

    /// Records a record of a committed remote segment.
    pub(super) fn record_uploaded(
        &mut self,
        offset: Offset,
        record_id: Option<RecordId>,
    ) -> Result<()> {
        self.compare(offset, record_id)?;
        self.uploaded.insert(offset, record_id);
        Ok(())
    }

    /// Checks that no other record was acknowledged or uploaded at this offset.
    pub(super) fn compare(&self, offset: Offset, found: Option<RecordId>) -> Result<()> {
        if let Some((record_id, _)) = self.acknowledged.get(&offset) {
            ensure!(
                found == Some(*record_id),
                "offset {offset} has {found:?}, not the acknowledged {record_id}"
            );
        }
        if let Some(record_id) = self.uploaded.get(&offset) {
            ensure!(
                found == *record_id,
                "offset {offset} has {found:?}, not the uploaded {record_id:?}"
            );
        }
        Ok(())
    }

    /// Returns the records from an offset on that a reader must get.
    pub(super) fn expected_records(
        &self,
        from: Offset,
        is_committed_only: bool,
    ) -> impl Iterator<Item = (Offset, RecordId)> {
        let all =
            self.acknowledged.range(from..).map(|(offset, (record_id, _))| (*offset, *record_id));
        all.filter(move |(_, record_id)| {
            !(is_committed_only && self.uncommitted.contains_key(record_id))
        })
    }

    /// Returns the offset after the last acknowledged record that the log still has.
    pub(super) fn acknowledged_end(&self) -> Offset {
        self.acknowledged.keys().next_back().map_or(self.start, |last| last.next())
    }

    /// Checks that the owner has chosen the loss of each record before the log start, and that
    /// readers have missed no other.
    pub(super) fn check_losses(&mut self, kind: Kind) -> Result<()> {
        let kept = self.acknowledged.split_off(&self.start);
        for (offset, (_, sent)) in std::mem::replace(&mut self.acknowledged, kept) {
            // A leader may have counted one more record, and died before anyone saw it.
            let age = sent.elapsed();
            let later = self.end.get() - offset.get();
            let is_allowed = match kind {
                Kind::Capped => later >= CAPPED_RECORDS,
                Kind::ShortRetention => age >= SHORT_RETENTION,
                _ => offset < self.released,
            };
            ensure!(is_allowed, "offset {offset} is lost after {age:.1?}, {later} before the end");
        }
        let start = self.start.max(self.released);
        for (offset, how) in std::mem::take(&mut self.missed) {
            ensure!(offset < start, "a reader {how} at {offset}, but the log starts at {start}");
        }
        Ok(())
    }

    /// Gives up the records from the end of the remote log on, because no replica has them any
    /// more.
    pub(super) fn lose_from(&mut self, remote_end: Offset) {
        self.acknowledged.retain(|offset, _| *offset < remote_end);
        self.start = self.start.min(remote_end);
        self.trimmed = self.trimmed.min(remote_end);
        self.missed.clear();
        self.possible_losses += 1;
    }
}
