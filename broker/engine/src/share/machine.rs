//! The share coordinator's state machine.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::coordinator::queues::ShareUpdateValue;
use protocol::ids::TimestampMs;
use protocol::messages::share_state::{EpochStart, StateBatch, StateChange};

use super::input::{Input, Output, Reply, Request, Stored};
use super::state::{Key, Outcome, Record, State};
use crate::machine::{Instant, Machine, Now, Out};
use crate::metadata::Image;

/// The size at which a checkpoint ends a batch. One more snapshot still fits.
const CHECKPOINT_BYTES: usize = 256 << 10;

/// The maximum number of ranges in a record, each of which takes 20 bytes. A window needs less than
/// half of them.
const RANGES_MAX: usize = 700_000;
/// The size of a batch that the logs of `__share_group_state` must accept.
pub const BATCH_BYTES_MAX: usize = 16 << 20;

/// The settings of the share coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`.
    pub updates_max: usize,
    /// `share.coordinator.write.timeout.ms`: how long a reply may wait for the log.
    pub reply_timeout: Duration,
}

/// The coordinator of all share-partitions whose state is in one partition of
/// `__share_group_state`. All of its state is hard.
#[derive(Debug, PartialEq, Eq)]
pub struct Coordinator {
    config: ShareConfig,
    states: BTreeMap<Key, State>,
}

impl Machine for Coordinator {
    type Input = Input;
    type Record = Record;
    type Output = Output;

    fn handle(&mut self, now: Now, input: Input, out: &mut Out<Self>) {
        let (ticket, reply) = match input {
            Input::Request(ticket, key, request) => {
                (ticket, self.decide(now.wall, key, request, out))
            }
            Input::Checkpoint(ticket, after, image) => {
                (ticket, Ok(self.checkpoint(now.wall, after, &image, out)))
            }
            Input::Tick => return,
        };
        out.commit_then(Output(ticket, reply));
    }

    fn apply(&mut self, record: &Record) {
        match record {
            Record::Snapshot(key, Some(snapshot)) => {
                self.states.insert(key.clone(), State::of(snapshot));
            }
            Record::Snapshot(key, None) => {
                self.states.remove(key);
            }
            // If its snapshot was pruned, a later one follows.
            Record::Update(key, update) => {
                if let Some(state) = self.states.get_mut(key) {
                    state.merge(update.start_offset, &update.state_batches);
                    state.leader_epoch = state.leader_epoch.max(update.leader_epoch);
                    state.updates += 1;
                }
            }
        }
    }

    fn wake_at(&self) -> Option<Instant> {
        None
    }
}

impl Coordinator {
    /// Creates an empty coordinator. Replay the partition's records into it before the first input.
    pub fn new(config: ShareConfig) -> Self {
        Self { config, states: BTreeMap::new() }
    }

    /// Returns whether a checkpoint would delete a state.
    pub fn has_orphans(&self, image: &Image) -> bool {
        self.states.keys().any(|key| image.partition_count(key.topic).is_none())
    }

    /// Returns the share-partitions with records that wait for their dead letter topic.
    pub fn archiving(&self) -> impl Iterator<Item = &Key> {
        let is_archiving = |batch: &StateBatch| Outcome::of(batch) == Outcome::Archiving;
        let states = self.states.iter();
        states
            .filter(move |(_, state)| state.batches().iter().any(is_archiving))
            .map(|(key, _)| key)
    }

    /// Returns the records for a backup: the start offsets alone, with epochs that fence no leader
    /// and no group.
    pub fn start_offsets(&self) -> Vec<Record> {
        let record = |(key, known): (&Key, &State)| {
            let start = known.start;
            let created = known.created;
            let state = State { leader_epoch: -1, start, created, ..State::default() };
            state.snapshot(key.clone(), created)
        };
        self.states.iter().map(record).collect()
    }

    fn decide(
        &self,
        now: TimestampMs,
        key: Key,
        request: Request,
        out: &mut Out<Self>,
    ) -> Result<Reply, ErrorCode> {
        match (request, self.states.get(&key)) {
            (Request::Initialize { keeps_existing: true, .. }, Some(_))
            | (Request::Summarize | Request::Delete, None) => {}
            (Request::Initialize { state_epoch, .. }, Some(known))
                if state_epoch < known.state_epoch =>
            {
                return Err(ErrorCode::FencedStateEpoch);
            }
            (Request::Initialize { state_epoch, start, .. }, known) => {
                let snapshot_epoch = known.map_or(-1, |known| known.snapshot_epoch);
                let new = State {
                    state_epoch,
                    leader_epoch: -1,
                    start: start.max(-1),
                    snapshot_epoch,
                    created: now,
                    ..State::default()
                };
                out.record(new.snapshot(key, now));
            }
            (Request::Read { .. } | Request::Write(_), None) => {
                return Err(ErrorCode::InvalidRequest);
            }
            (
                Request::Read { leader_epoch, .. }
                | Request::Write(StateChange { leader_epoch, .. }),
                Some(known),
            ) if leader_epoch < known.leader_epoch => {
                return Err(ErrorCode::FencedLeaderEpoch);
            }
            (Request::Read { leader_epoch, epoch_starts }, Some(known)) => {
                let mut state = State { leader_epoch, ..known.clone() };
                if leader_epoch > known.leader_epoch {
                    truncate(&mut state, known.leader_epoch, &epoch_starts);
                    out.record(state.snapshot(key, now));
                }
                return Ok(Reply::State(Stored { batches: state.batches(), ..state.summary() }));
            }
            (Request::Write(change), Some(known)) => {
                out.record(self.write(now, key, known, change)?)
            }
            (Request::Summarize, Some(known)) => return Ok(Reply::State(known.summary())),
            (Request::Delete, Some(_)) => out.record(Record::Snapshot(key, None)),
        }
        Ok(Reply::Done)
    }

    fn write(
        &self,
        now: TimestampMs,
        key: Key,
        known: &State,
        change: StateChange,
    ) -> Result<Record, ErrorCode> {
        let StateChange {
            state_epoch,
            leader_epoch,
            start_offset,
            delivery_complete_count,
            state_batches,
            ..
        } = change;
        // A state that no leader has read is newer than the writer's, even if its group was
        // recreated and has the same epoch.
        if state_epoch < known.state_epoch || known.leader_epoch < 0 {
            return Err(ErrorCode::FencedStateEpoch);
        }
        // Each batch can add two ranges. Beyond either limit, a snapshot replaces the updates.
        if known.updates < self.config.updates_max
            && known.ranges.len() + 2 * state_batches.len() <= RANGES_MAX
        {
            let snapshot_epoch = known.snapshot_epoch;
            let update = ShareUpdateValue {
                snapshot_epoch,
                leader_epoch,
                start_offset,
                delivery_complete_count,
                state_batches,
            };
            return Ok(Record::Update(key, update));
        }
        let mut state = State { leader_epoch, ..known.clone() };
        state.merge(start_offset, &state_batches);
        if state.ranges.len() <= RANGES_MAX || state.batches().len() <= RANGES_MAX {
            Ok(state.snapshot(key, now))
        } else {
            Err(ErrorCode::InvalidRequest)
        }
    }

    fn checkpoint(
        &self,
        now: TimestampMs,
        after: Option<Key>,
        image: &Image,
        out: &mut Out<Self>,
    ) -> Reply {
        let mut bytes = 0;
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        for (key, state) in self.states.range((start, Bound::Unbounded)) {
            let topic_exists = image.partition_count(key.topic).is_some();
            if topic_exists {
                out.record(state.snapshot(key.clone(), now));
            } else {
                out.record(Record::Snapshot(key.clone(), None));
            }
            bytes += 128 + key.group.len() + 20 * state.ranges.len();
            if bytes >= CHECKPOINT_BYTES {
                return Reply::Continue(key.clone());
            }
        }
        Reply::Done
    }
}

/// Truncates the state to drop the offsets that the log has lost since `known_epoch`. Records are
/// visible before they are synced, so new ones can get the offsets of records that were accepted.
/// This is the only case in which the start offset moves back.
fn truncate(state: &mut State, known_epoch: i32, epoch_starts: &[EpochStart]) {
    if let Some(next) =
        epoch_starts.iter().find(|start| start.epoch > known_epoch && known_epoch >= 0)
    {
        state.start = state.start.min(next.offset);
        state.ranges.remove(next.offset..i64::MAX);
    }
}
