//! The guarantees of one partition: everything that a replica must have on its disk before it may be
//! in sync or eligible to lead.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use engine::txn::State;
use protocol::ids::{Offset, ProducerId, TimestampMs, TopicPartition};

use super::check::is_compacted;
use super::history::RecordId;
use super::saved::{Fact, SavedLog};

/// The data that every replica of a partition must keep.
#[derive(Default)]
pub(super) struct GuaranteedData {
    /// The records that were acknowledged with `acks=all`, or under the default `min.acks`.
    pub(super) records: BTreeMap<Offset, Guarantee>,
    /// The offset of the last commit that a group coordinator has returned to a client.
    pub(super) commit: Option<Offset>,
    /// The transactions that their coordinator has completed, by producer and start time. Each must
    /// have a marker in this partition.
    pub(super) markers: BTreeMap<ProducerId, BTreeSet<TimestampMs>>,
    /// The requests to delete records, each with its time and the first offset that it keeps.
    releases: Vec<(Duration, Offset)>,
}

/// The guarantee to keep a record.
#[derive(Clone, Copy)]
pub(super) struct Guarantee {
    pub(super) record_id: RecordId,
    /// The time at which the writer sent the record.
    pub(super) sent: Duration,
    /// The time from which retention may delete the record, if any.
    pub(super) until: Option<Duration>,
}

impl GuaranteedData {
    /// Requires an acknowledged record, unless a client has asked to delete it since it was sent.
    /// The acknowledgement of a retry can arrive long after those of later records.
    pub(super) fn require(&mut self, offset: Offset, guarantee: Guarantee) {
        let is_released = self
            .releases
            .iter()
            .any(|(requested_at, start)| guarantee.sent <= *requested_at && offset < *start);
        if !is_released {
            self.records.insert(offset, guarantee);
        }
    }

    /// Stops requiring the records before `start` that have been sent by now. Later records can get
    /// the same offsets after an unclean election, and must survive.
    pub(super) fn release(&mut self, start: Offset, now: Duration) {
        self.records = self.records.split_off(&start);
        self.releases.push((now, start));
    }

    /// Describes the first guaranteed record, commit or marker that is missing from a replica.
    pub(super) fn missing_in(
        &self,
        log: &SavedLog,
        topic_partition: &TopicPartition,
    ) -> Option<String> {
        let record = self.missing_record(log, topic_partition);
        record.or_else(|| self.missing_commit(log)).or_else(|| self.missing_marker(log))
    }

    fn missing_record(&self, log: &SavedLog, topic_partition: &TopicPartition) -> Option<String> {
        let held = log.written();
        let is_compacted = is_compacted(topic_partition);
        let has = |offset: Offset, record_id: RecordId| {
            if is_compacted {
                held.range(offset..).any(|(_, later)| later.key() == record_id.key())
            } else {
                held.get(&offset) == Some(&record_id)
            }
        };
        let (offset, guarantee) =
            self.records.iter().find(|(at, one)| !has(**at, one.record_id))?;
        Some(format!("{} at offset {offset}", guarantee.record_id))
    }

    /// Compaction may have replaced the commit by a later record.
    fn missing_commit(&self, log: &SavedLog) -> Option<String> {
        let commit = self.commit.filter(|commit| log.records().all(|(at, _)| at < commit))?;
        Some(format!("the commit at offset {commit}"))
    }

    fn missing_marker(&self, log: &SavedLog) -> Option<String> {
        let held = |producer: &ProducerId| {
            log.records()
                .filter(|(_, one)| matches!(one, Fact::Marker(by) if by == producer))
                .count()
        };
        let (producer, _) = self.markers.iter().find(|(by, ended)| held(by) < ended.len())?;
        Some(format!("the marker of a completed transaction of producer {producer}"))
    }

    /// Returns the guaranteed records that a replica has.
    pub(super) fn kept_by(&self, log: &SavedLog) -> BTreeMap<Offset, Guarantee> {
        let held = log.written();
        let kept = self
            .records
            .iter()
            .filter(|(at, guarantee)| held.get(at) == Some(&guarantee.record_id));
        kept.map(|(at, guarantee)| (*at, *guarantee)).collect()
    }

    /// Stops requiring the records that retention may have deleted by now.
    pub(super) fn expire(&mut self, now: Duration) {
        self.records.retain(|_, guarantee| guarantee.until.is_none_or(|until| now < until));
    }
}

/// Returns the markers of the completed transactions in a log, each with its producer and the start
/// time of its transaction.
pub(super) fn markers(log: &SavedLog) -> Vec<(TopicPartition, ProducerId, TimestampMs)> {
    let mut prepared = BTreeMap::new();
    let mut markers = Vec::new();
    for (at, fact) in log.records() {
        let Fact::Transaction(now) = fact else { continue };
        let producer = now.producer.id;
        match now.state {
            State::Preparing(_) => drop(prepared.insert(producer, (at, now))),
            State::Complete(_) => {
                let Some((_, prepared_transaction)) =
                    prepared.remove(&producer).filter(|(prepared_at, _)| *prepared_at < at)
                else {
                    continue;
                };
                // Compaction removes the markers of internal topics.
                let kept = prepared_transaction
                    .partitions
                    .iter()
                    .filter(|topic_partition| !topic_partition.topic.is_internal());
                markers.extend(kept.map(|topic_partition| {
                    (topic_partition.clone(), producer, prepared_transaction.started)
                }));
            }
            State::Empty | State::Ongoing => {}
        }
    }
    markers
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUESTED_AT: Duration = Duration::from_secs(10);
    const EARLIER: Duration = Duration::from_secs(9);
    const LATER: Duration = Duration::from_secs(11);

    fn acknowledge(guaranteed: &mut GuaranteedData, offset: i64, sent: Duration) {
        let record_id = RecordId { writer: 0, number: 0 };
        guaranteed.require(Offset(offset), Guarantee { record_id, sent, until: None });
    }

    fn required(guaranteed: &GuaranteedData) -> Vec<i64> {
        guaranteed.records.keys().map(|offset| offset.get()).collect()
    }

    #[test]
    fn a_deletion_releases_the_same_records_whenever_they_are_acknowledged() {
        for acknowledged_early in 0..=4 {
            let mut guaranteed = GuaranteedData::default();
            for offset in 0..acknowledged_early {
                acknowledge(&mut guaranteed, offset, EARLIER);
            }
            guaranteed.release(Offset(2), REQUESTED_AT);
            guaranteed.release(Offset(1), LATER);
            for offset in acknowledged_early..4 {
                acknowledge(&mut guaranteed, offset, EARLIER);
            }
            assert_eq!(
                required(&guaranteed),
                [2, 3],
                "{acknowledged_early} were acknowledged before it"
            );
        }
    }

    #[test]
    fn a_deletion_releases_no_record_that_is_sent_after_it() {
        let mut guaranteed = GuaranteedData::default();
        guaranteed.release(Offset(2), REQUESTED_AT);
        acknowledge(&mut guaranteed, 0, LATER);
        assert_eq!(required(&guaranteed), [0]);
    }
}
