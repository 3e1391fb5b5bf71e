//! The stored state of a share-partition, and its records in Kafka's layouts.

use std::ops::Range;

use bytes::Bytes;
use protocol::coordinator::RecordValue;
use protocol::coordinator::queues::{ShareSnapshotValue, ShareStateKey, ShareUpdateValue};
use protocol::fields::{FieldError, Reader, text};
use protocol::ids::{PartitionIndex, TimestampMs, TopicId};
use protocol::messages::share_state::StateBatch;

use super::input::Stored;
use super::ranges::{ALL, RangeMap};
use crate::machine::fields::{Encoded, decode};

/// A share-partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// The group.
    pub group: std::sync::Arc<str>,
    /// The topic.
    pub topic: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
}

/// The text whose hash selects the coordinator.
impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}:{}", self.group, self.topic, self.partition)
    }
}

impl Key {
    /// Parses the text that selects the coordinator. The name of the group may contain colons.
    pub fn parse(text: &str) -> Option<Self> {
        let (rest, partition) = text.rsplit_once(':')?;
        let (group, topic) = rest.rsplit_once(':').filter(|(group, _)| !group.is_empty())?;
        Some(Self {
            group: group.into(),
            topic: topic.parse().ok()?,
            partition: PartitionIndex(partition.parse().ok()?),
        })
    }
}

/// The stored state of a record, with Kafka's numbers. A lock is never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// It will be delivered.
    Available = 0,
    /// A member has accepted it.
    Acknowledged = 2,
    /// It will be written to the dead letter topic.
    Archiving = 3,
    /// It will never be delivered.
    Archived = 4,
}

impl Outcome {
    /// Converts Kafka's number. An unknown state counts as available, which loses no record.
    pub(super) fn of(batch: &StateBatch) -> Self {
        let all = [Self::Acknowledged, Self::Archiving, Self::Archived];
        all.into_iter()
            .find(|outcome| *outcome as i8 == batch.delivery_state)
            .unwrap_or(Self::Available)
    }

    pub(super) fn is_finished(self) -> bool {
        matches!(self, Self::Acknowledged | Self::Archived)
    }

    pub(super) fn batch(self, range: &Range<i64>, delivery_count: i16) -> StateBatch {
        StateBatch {
            first_offset: range.start,
            last_offset: range.end - 1,
            delivery_state: self as i8,
            delivery_count,
        }
    }
}

pub(super) fn range_of(batch: &StateBatch) -> Range<i64> {
    batch.first_offset.max(0)..batch.last_offset.saturating_add(1)
}

/// The stored state of a share-partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// The group epoch at the last initialization. It fences the windows from before.
    pub state_epoch: i32,
    /// The epoch of the last leader that has read the state; −1 if none has.
    pub leader_epoch: i32,
    /// The first unfinished record; −1 until a leader has chosen it.
    pub start: i64,
    pub(super) snapshot_epoch: i32,
    pub(super) created: TimestampMs,
    /// The number of updates since the last snapshot.
    pub(super) updates: usize,
    /// The delivery count and the outcome. Of two values for a record, the higher one is the later
    /// one.
    pub(super) ranges: RangeMap<(i16, Outcome)>,
}

impl State {
    /// Returns the ranges. Records in none of them have never been delivered. Adjacent finished
    /// ranges are joined, and get the higher count and outcome, so that a late update cannot undo
    /// them.
    pub(super) fn batches(&self) -> Vec<StateBatch> {
        let mut batches = Vec::<StateBatch>::new();
        for (range, &(count, outcome)) in self.ranges.within(ALL) {
            match batches.last_mut().filter(|last| last.last_offset + 1 == range.start) {
                Some(last) if outcome.is_finished() && Outcome::of(last).is_finished() => {
                    *last = outcome
                        .max(Outcome::of(last))
                        .batch(&(last.first_offset..range.end), count.max(last.delivery_count));
                }
                _ => batches.push(outcome.batch(&range, count)),
            }
        }
        batches
    }

    /// Returns the number of finished records after the start offset.
    pub(super) fn finished(&self) -> i32 {
        let finished = self.ranges.within(ALL).filter(|(_, (_, outcome))| outcome.is_finished());
        finished
            .map(|(range, _)| range.end - range.start)
            .sum::<i64>()
            .try_into()
            .unwrap_or(i32::MAX)
    }

    pub(super) fn summary(&self) -> Stored {
        let Self { state_epoch, leader_epoch, start, .. } = *self;
        Stored { state_epoch, leader_epoch, start, finished: self.finished(), batches: Vec::new() }
    }

    pub(super) fn merge(&mut self, start: i64, batches: &[StateBatch]) {
        for batch in batches {
            let new = Some((batch.delivery_count, Outcome::of(batch)));
            self.ranges.update(range_of(batch), |_, old| new.max(old.copied()));
        }
        self.start = self.start.max(start);
        self.ranges.remove(0..self.start);
    }

    /// Returns the next snapshot.
    pub(super) fn snapshot(&self, key: Key, now: TimestampMs) -> Record {
        let snapshot = ShareSnapshotValue {
            snapshot_epoch: self.snapshot_epoch.wrapping_add(1),
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start,
            delivery_complete_count: if self.start < 0 { -1 } else { self.finished() },
            create_timestamp: self.created.get(),
            write_timestamp: now.get(),
            state_batches: self.batches(),
        };
        Record::Snapshot(key, Some(snapshot))
    }

    pub(super) fn of(snapshot: &ShareSnapshotValue) -> Self {
        let ShareSnapshotValue { state_epoch, leader_epoch, snapshot_epoch, .. } = *snapshot;
        let created = TimestampMs(snapshot.create_timestamp);
        let mut state = Self {
            state_epoch,
            leader_epoch,
            snapshot_epoch,
            created,
            start: -1,
            ..Self::default()
        };
        state.merge(snapshot.start_offset, &snapshot.state_batches);
        state
    }
}

/// A record of `__share_group_state`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The whole state, or its tombstone.
    Snapshot(Key, Option<ShareSnapshotValue>),
    /// A change.
    Update(Key, ShareUpdateValue),
}

impl Record {
    /// Encodes the key and the value.
    pub fn encode(&self) -> Encoded {
        let (Self::Snapshot(key, _) | Self::Update(key, _)) = self;
        let key = ShareStateKey {
            group_id: text(&key.group),
            topic_id: key.topic.0,
            partition: key.partition.get(),
        };
        match self {
            Self::Snapshot(_, value) => Encoded::new(&key, value.clone().map(|value| (0, value))),
            Self::Update(_, value) => Encoded::new(&key, Some((0, value.clone()))),
        }
    }

    /// Decodes a record. Returns `None` if its kind is not supported.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self>, FieldError> {
        let mut input = Reader::versioned(key, None)?;
        let kind = input.version();
        if ![ShareSnapshotValue::KIND, ShareUpdateValue::KIND].contains(&kind) {
            return Ok(None);
        }
        let ShareStateKey { group_id, topic_id, partition } = input.read()?;
        let key = Key {
            group: group_id.as_str().into(),
            topic: TopicId(topic_id),
            partition: PartitionIndex(partition),
        };
        Ok(Some(match value {
            Some(value) if kind == ShareUpdateValue::KIND => {
                Self::Update(key, ShareUpdateValue::decode(value)?.1)
            }
            value => Self::Snapshot(key, decode(value, Ok)?),
        }))
    }
}
