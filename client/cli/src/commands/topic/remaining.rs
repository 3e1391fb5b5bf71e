//! The records that remain to be read, and the end condition.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use client::admin::{Admin, OffsetBounds};
use client::consumer::{Consumer, Isolation, RebalanceListener, Record};
use client::offsets::OffsetAt;
use protocol::ids::{Offset, TopicPartition};

use crate::args::RangeEnd;
use crate::clock;
use crate::failure::Failure;

/// The offset in each partition at which reading stops.
pub(super) type Ends = BTreeMap<TopicPartition, Offset>;

/// The records that remain to be read.
pub(super) struct Remaining {
    /// The number of remaining records.
    pub(super) count: u64,
    /// The end of each partition, if reading stops there.
    pub(super) ends: Option<Ends>,
    /// The consumer group, if the consumer reads as a member of one.
    pub(super) group: Option<Group>,
}

impl Remaining {
    /// Returns whether every partition has been read to its end. In a group, only this member's
    /// partitions count.
    pub(super) async fn is_at_end(&self, consumer: &Consumer) -> Result<bool, Failure> {
        let Some(ends) = &self.ends else { return Ok(false) };
        let assigned = consumer.assignment();
        let read = |partition: &TopicPartition| {
            let end = ends.get(partition).copied().unwrap_or(Offset::ZERO);
            end == Offset::ZERO
                || consumer.position(partition).is_some_and(|position| position >= end)
        };
        match &self.group {
            Some(group) if assigned.is_empty() => group.assigned_all_to_others(ends).await,
            _ => Ok(assigned.iter().all(read)),
        }
    }

    /// Stops fetching the partitions that have been read to their ends, while others have not.
    pub(super) fn pause_finished(&self, consumer: &mut Consumer) {
        for (partition, end) in self.ends.iter().flatten() {
            if consumer.position(partition).is_some_and(|position| position >= *end) {
                consumer.pause(partition);
            }
        }
    }

    /// Fails if records are still wanted, and a partition was left out because its end is unknown.
    pub(super) fn check_complete(&self, consumer: &Consumer) -> Result<(), Failure> {
        let Some(ends) = &self.ends else { return Ok(()) };
        for partition in consumer.assignment() {
            if self.count > 0 && !ends.contains_key(&partition) {
                return Err(Failure::unknown_end(&partition));
            }
        }
        Ok(())
    }

    /// Returns whether the record is at or past the offset at which reading stops.
    pub(super) fn is_beyond_end(&self, record: &Record) -> bool {
        let Some(ends) = &self.ends else { return false };
        ends.get(&record.partition).is_some_and(|end| record.offset >= *end)
    }
}

/// The consumer's group, which it has joined or is about to join.
#[derive(Clone, Debug)]
pub(super) struct Group {
    admin: Admin,
    name: String,
    /// True if this member has received an assignment, even an empty one, since the last
    /// revocation.
    has_assigned: Arc<AtomicBool>,
}

impl Group {
    pub(super) fn new(admin: Admin, name: String) -> Self {
        Self { admin, name, has_assigned: Arc::default() }
    }

    /// Returns whether all partitions are assigned to other members. In a cooperative rebalance, a
    /// new member gets its partitions only after their previous owners have revoked them (KIP-429).
    /// Until then, some partitions are unassigned, and this member waits.
    async fn assigned_all_to_others(&self, all: &Ends) -> Result<bool, Failure> {
        if !self.has_assigned.load(Ordering::Relaxed) {
            return Ok(false);
        }
        let described = self.admin.describe_groups(&[&self.name]).await?;
        let Some((_, Ok(group))) = described.into_iter().next() else { return Ok(false) };
        let is_read = |partition: &TopicPartition| {
            group.members.iter().any(|member| member.assignment.contains(partition))
        };
        Ok(group.state == "Stable" && all.keys().all(is_read))
    }
}

impl RebalanceListener for Group {
    fn assigned(&mut self, _: &[TopicPartition]) {
        self.has_assigned.store(true, Ordering::Relaxed);
    }

    fn revoked(&mut self, _: &[TopicPartition]) {
        self.has_assigned.store(false, Ordering::Relaxed);
    }
}

/// Returns the offset in each partition at which reading stops. This is at most the current end
/// offset, since the command never waits for new records when it reads a range. It does not wait
/// for leaderless partitions either, which are left out.
///
/// `list` fetches offsets with this `isolation`.
pub(super) async fn ends(
    stop: RangeEnd,
    offset_bounds: &BTreeMap<TopicPartition, OffsetBounds>,
    isolation: Isolation,
    list: impl AsyncFn(OffsetAt) -> Result<Ends, Failure>,
) -> Result<Ends, Failure> {
    let mut ends: Ends = match isolation {
        Isolation::ReadUncommitted => offset_bounds
            .iter()
            .filter_map(|(partition, bounds)| Some((partition.clone(), bounds.end?)))
            .collect(),
        // A read_committed consumer stops at the first open transaction, so use the last stable
        // offset as the end.
        Isolation::ReadCommitted => list(OffsetAt::End).await?,
    };
    match stop {
        RangeEnd::End => {}
        RangeEnd::At(offset) => {
            for end in ends.values_mut() {
                *end = offset.min(*end);
            }
        }
        // If no record has this timestamp or a later one, read to the end.
        RangeEnd::Time(time) => {
            for (partition, found) in
                list(OffsetAt::Timestamp(time.timestamp(clock::now()))).await?
            {
                ends.entry(partition).and_modify(|end| *end = found.min(*end));
            }
        }
    }
    Ok(ends)
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicName};

    use super::*;

    #[tokio::test]
    async fn read_committed_stops_at_the_last_stable_offset() {
        // Regression test: read_committed waited at the first open transaction, because the end
        // included its records.
        let topic = TopicName::new("t").expect("a valid name");
        let partition = TopicPartition { topic, partition: PartitionIndex(0) };
        let bounds = OffsetBounds { start: Some(Offset(0)), end: Some(Offset(10)) };
        let offset_bounds = BTreeMap::from([(partition.clone(), bounds)]);
        let list = async |at: OffsetAt| -> Result<Ends, Failure> {
            assert_eq!(at, OffsetAt::End);
            Ok(Ends::from([(partition.clone(), Offset(7))]))
        };
        for (stop, isolation, end) in [
            (RangeEnd::End, Isolation::ReadCommitted, 7),
            (RangeEnd::At(Offset(9)), Isolation::ReadCommitted, 7),
            (RangeEnd::End, Isolation::ReadUncommitted, 10),
            (RangeEnd::At(Offset(9)), Isolation::ReadUncommitted, 9),
        ] {
            let ends = ends(stop, &offset_bounds, isolation, &list).await;
            assert_eq!(
                ends,
                Ok(Ends::from([(partition.clone(), Offset(end))])),
                "{stop:?} {isolation:?}"
            );
        }
    }
}
