//! An incremental fetch session (KIP-227) with one leader, over one connection.
//!
//! The leader remembers the last request for each partition, so a fetch names only the changes.
//! Several fetches are in flight at once. They are numbered, so that the response to one that was
//! sent before a change of leader epoch, or before a truncation, is recognized as outdated.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};
use std::time::Duration;

use client::Error;
use client::connection::Connection;
use engine::partition::PartitionRequest;
use futures::future::BoxFuture;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use protocol::messages::{BrokerId, FetchRequest, FetchResponse};
use protocol::replication::with_on_disk;
use tokio::time::Instant;

use super::Replication;
use crate::logs::following::Source;
use crate::logs::hosted::{HostedPartition, Key};
use crate::peers::PeerError;

/// The version of Fetch that followers send. It includes their broker epoch (KIP-903).
const VERSION: i16 = 18;

/// The maximum number of partitions that one fetch adds, changes or removes. Even if each has its
/// own topic, the request stays well within the items and the memory that a leader allows.
const PARTITIONS_MAX: usize = 20_000;

/// A partition with its new request, or with `None` if it leaves the session.
type Change = (Key, Option<PartitionRequest>);

/// The kind of a fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FetchKind {
    /// Starts the session, and is answered at once.
    First,
    /// Waits for records.
    Long,
    /// Only reports progress.
    Short,
}

/// A fetch in flight.
pub(super) struct InFlight {
    number: u64,
    kind: FetchKind,
    response: BoxFuture<'static, Result<FetchResponse, Error>>,
}

/// The leader epoch under which a partition is fetched.
#[derive(Clone, Copy)]
struct FetchedEpoch {
    epoch: LeaderEpoch,
    /// The number of the first fetch with this epoch, or of the first fetch after a truncation.
    /// `None` until that fetch is sent.
    since: Option<u64>,
}

/// A follower's fetch session with one leader, and its connection.
pub(super) struct Session {
    connection: Connection,
    pub(super) id: i32,
    /// The number of the next fetch.
    next_number: u64,
    fetched: HashMap<Key, FetchedEpoch>,
    /// The fetches in flight, in the order of their responses.
    pub(super) in_flight: VecDeque<InFlight>,
    /// The paused partitions, each with the time at which it resumes.
    paused: BTreeSet<(Instant, Key)>,
    /// The keys of the paused partitions. Their progress is not reported either.
    paused_keys: HashSet<Key>,
    /// The partitions that the next fetch removes from the leader's side of the session.
    forgotten: Vec<Key>,
    /// The state of the log dir at the last fetch: whether it had free space, and whether it was
    /// deleting records early.
    disk_state: (bool, bool),
    /// The number of consecutive errors of each partition.
    pub(super) errors: HashMap<Key, u32>,
}

impl Session {
    /// Returns whether the connection should be replaced by a new one.
    pub(super) fn needs_replacement(&self) -> bool {
        self.connection.needs_replacement()
    }

    /// Creates a session. Its first fetch ends the session with the id `previous`, which the leader
    /// would otherwise keep for minutes.
    pub(super) fn new(connection: Connection, previous: i32) -> Self {
        Self {
            connection,
            id: previous,
            next_number: 0,
            fetched: HashMap::new(),
            in_flight: VecDeque::new(),
            paused: BTreeSet::new(),
            paused_keys: HashSet::new(),
            forgotten: Vec::new(),
            disk_state: (true, false),
            errors: HashMap::new(),
        }
    }

    /// Returns whether the leader's side of the session has no partitions.
    pub(super) fn is_empty(&self) -> bool {
        self.fetched.is_empty() && self.forgotten.is_empty()
    }

    /// Returns the leader epoch of a partition in the response to this fetch, or `None` if that
    /// part of the response is outdated.
    pub(super) fn epoch_in(&self, number: u64, key: Key) -> Option<LeaderEpoch> {
        let fetched = self.fetched.get(&key)?;
        (fetched.since? <= number).then_some(fetched.epoch)
    }

    /// Waits for the next response. Returns it with the number and the kind of its fetch.
    pub(super) async fn next_response(&mut self) -> (u64, FetchKind, Result<FetchResponse, Error>) {
        let first = self.in_flight.front_mut().expect("a long fetch is always in flight");
        // The fetch is removed only afterwards, so that the caller may drop this future.
        let response = (&mut first.response).await;
        let number = first.number;
        let kind = first.kind;
        self.in_flight.pop_front();
        (number, kind, response)
    }

    /// Ignores this partition in the responses to all fetches in flight, because those fetches were
    /// sent before its log was truncated.
    pub(super) fn ignore_pending(&mut self, key: Key) {
        if let Some(fetched) = self.fetched.get_mut(&key) {
            fetched.since = None;
        }
    }

    /// Removes a partition from the session until the given time.
    pub(super) fn pause(&mut self, key: Key, until: Instant) {
        self.fetched.remove(&key);
        self.forgotten.push(key);
        self.postpone(key, until);
    }

    /// Postpones fetching a partition until the given time.
    pub(super) fn postpone(&mut self, key: Key, until: Instant) {
        if self.paused_keys.insert(key) {
            self.paused.insert((until, key));
        }
    }

    /// Returns when the next paused partition is to be resumed.
    pub(super) fn next_resumes_at(&self) -> Option<Instant> {
        self.paused.first().map(|(at, _)| *at)
    }

    /// Removes and returns the paused partitions whose time has come.
    pub(super) fn take_due(&mut self, now: Instant) -> Vec<Key> {
        let mut due = Vec::new();
        while let Some((at, key)) = self.paused.first().copied()
            && at <= now
        {
            self.paused.pop_first();
            self.paused_keys.remove(&key);
            due.push(key);
        }
        debug_assert_eq!(self.paused.len(), self.paused_keys.len(), "each key is paused once");
        due
    }

    /// Sends the first fetch, and returns its response. The partitions that do not fit into it
    /// follow with the next one. `attempt` is the number of the fetcher's earlier sessions.
    pub(super) async fn open(
        &mut self,
        replication: &Replication,
        source: &Source,
        attempt: usize,
    ) -> Result<FetchResponse, PeerError> {
        source.report_all_later();
        let mut changes = self.take_changes(replication, source);
        for (key, _) in split_off_rest(&mut changes, attempt) {
            source.report_later(key);
        }
        let response = self.send(replication, FetchKind::First, &changes).await?;
        Ok(response.await?)
    }

    /// Sends a fetch, after short ones with the changes that do not fit into it.
    /// [`Self::next_response`] returns the responses later.
    pub(super) async fn enqueue(
        &mut self,
        replication: &Replication,
        source: &Source,
        kind: FetchKind,
    ) -> Result<(), PeerError> {
        let changes = self.take_changes(replication, source);
        for (kind, chunk) in split_into_fetches(kind, &changes) {
            let number = self.next_number;
            let response = Box::pin(self.send(replication, kind, chunk).await?);
            self.in_flight.push_back(InFlight { number, kind, response });
        }
        Ok(())
    }

    /// Returns the partitions that have changed or leave the session, sorted by topic.
    fn take_changes(&mut self, replication: &Replication, source: &Source) -> Vec<Change> {
        let space = &replication.partitions.dirs[source.log_dir].space;
        let is_deleting_early = space.is_deleting_early();
        let disk_state = (space.has_space(), is_deleting_early);
        // The size that each partition may fetch depends on this state.
        if self.disk_state != disk_state {
            self.disk_state = disk_state;
            source.report_all_later();
        }
        let bytes_max = replication.node.config().replication.replica_fetch_max_bytes.max(1);
        let request_of = |hosted: &HostedPartition| {
            // A follower on a full disk still needs the log start offset, which lets it free space.
            // A move onto a disk under pressure would push out the records of other topics.
            let is_paused = is_deleting_early
                && replication.partitions.is_adding_replica(&hosted.id, replication.node.id);
            let bytes_max =
                if replication.partitions.may_copy(hosted) && !is_paused { bytes_max } else { 0 };
            hosted
                .lock_blocking()
                .ok()
                .and_then(|partition| partition.next_fetch_request(bytes_max))
        };
        // A partition that was paused and has already resumed stays in the session.
        let mut changes: BTreeMap<Key, Option<PartitionRequest>> =
            self.forgotten.drain(..).map(|key| (key, None)).collect();
        for (key, hosted) in source.take_changes() {
            let request = match hosted {
                Some(_) if self.paused_keys.contains(&key) => continue,
                Some(hosted) => request_of(&hosted),
                None => {
                    self.errors.remove(&key);
                    None
                }
            };
            if request.is_some() || self.fetched.remove(&key).is_some() {
                changes.insert(key, request);
            }
        }
        changes.into_iter().collect()
    }

    /// Records that the next fetch names a partition with this leader epoch.
    fn record_fetched(&mut self, key: Key, epoch: LeaderEpoch) {
        if self.epoch_in(self.next_number, key) != Some(epoch) {
            self.fetched.insert(key, FetchedEpoch { epoch, since: Some(self.next_number) });
        }
    }

    /// Sends a fetch with these changes, and returns a future for its response.
    async fn send(
        &mut self,
        replication: &Replication,
        kind: FetchKind,
        changes: &[Change],
    ) -> Result<impl Future<Output = Result<FetchResponse, Error>> + Send + use<>, PeerError> {
        debug_assert!(changes.len() <= PARTITIONS_MAX, "the callers split larger sets of changes");
        let config = replication.node.config();
        let limits = &config.replication;
        let mut topics: Vec<FetchTopic> = Vec::new();
        let mut forgotten = Vec::new();
        for &((topic, index), request) in changes {
            let Some(request) = request else {
                let removed = ForgottenTopic::default().with_topic_id(topic.0);
                forgotten.push(removed.with_partitions(vec![index.get()]));
                continue;
            };
            self.record_fetched((topic, index), request.leader_epoch);
            let wanted = fetch_partition(index, &request);
            match topics.last_mut() {
                Some(last) if last.topic_id == topic.0 => last.partitions.push(wanted),
                _ => topics.push(
                    FetchTopic::default().with_topic_id(topic.0).with_partitions(vec![wanted]),
                ),
            }
        }
        let wait = if kind == FetchKind::Long {
            limits.replica_fetch_wait_max.max(Duration::from_millis(1))
        } else {
            Duration::ZERO
        };
        let bytes = if kind == FetchKind::Short {
            0
        } else {
            limits.replica_fetch_response_max_bytes.max(1)
        };
        let replica = ReplicaState::default()
            .with_replica_id(BrokerId(replication.node.id.get()))
            .with_replica_epoch(replication.node.epoch());
        let request = FetchRequest::default()
            .with_replica_state(replica)
            .with_max_wait_ms(i32::try_from(wait.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_max_bytes(i32::try_from(bytes).unwrap_or(i32::MAX))
            .with_session_id(self.id)
            .with_session_epoch(session_epoch(self.next_number))
            .with_topics(topics)
            .with_forgotten_topics_data(forgotten);
        self.next_number += 1;
        Ok(self.connection.send(&request, VERSION, wait).await?)
    }
}

/// Keeps the changes for a first fetch, and returns the others. Each attempt starts at another
/// partition, because a leader that
/// keeps no session serves only first fetches.
fn split_off_rest(changes: &mut Vec<Change>, attempt: usize) -> Vec<Change> {
    if changes.len() <= PARTITIONS_MAX {
        return Vec::new();
    }
    let first = attempt.wrapping_mul(PARTITIONS_MAX) % changes.len();
    changes.rotate_left(first);
    let rest = changes.split_off(PARTITIONS_MAX);
    changes.sort_unstable_by_key(|(key, _)| *key);
    rest
}

/// Divides changes among fetches. A long fetch comes last, because the leader must know every
/// offset before it reads records. A short one without changes is left out.
fn split_into_fetches(kind: FetchKind, changes: &[Change]) -> Vec<(FetchKind, &[Change])> {
    let mut fetches: Vec<_> =
        changes.chunks(PARTITIONS_MAX).map(|chunk| (FetchKind::Short, chunk)).collect();
    if kind == FetchKind::Long {
        let last = fetches.pop().map_or(changes, |(_, chunk)| chunk);
        fetches.push((kind, last));
    }
    fetches
}

/// Returns the session epoch of the fetch with this number. It wraps to 1, since 0 creates a
/// session.
fn session_epoch(number: u64) -> i32 {
    number.checked_sub(1).map_or(0, |earlier| (earlier % i32::MAX as u64) as i32 + 1)
}

fn fetch_partition(index: PartitionIndex, request: &PartitionRequest) -> FetchPartition {
    let partition = FetchPartition::default()
        .with_partition(index.get())
        .with_current_leader_epoch(request.leader_epoch.get())
        .with_fetch_offset(request.from.get())
        .with_last_fetched_epoch(request.last_fetched_epoch.get())
        .with_log_start_offset(request.start.map_or(-1, Offset::get))
        .with_partition_max_bytes(i32::try_from(request.bytes_max).unwrap_or(i32::MAX));
    with_on_disk(partition, request.start_on_disk, request.synced)
}

#[cfg(test)]
mod tests {
    use protocol::ids::TopicId;

    use super::FetchKind::{Long, Short};
    use super::*;

    #[test]
    fn changes_need_few_fetches_of_a_limited_size_and_the_long_one_comes_last() {
        let sizes = |kind: FetchKind, count: usize| -> Vec<(FetchKind, usize)> {
            let changes: Vec<Change> = vec![((TopicId::ZERO, PartitionIndex(0)), None); count];
            split_into_fetches(kind, &changes)
                .into_iter()
                .map(|(kind, chunk)| (kind, chunk.len()))
                .collect()
        };
        assert_eq!(sizes(Long, 0), [(Long, 0)]);
        assert_eq!(sizes(Long, 17_000), [(Long, 17_000)]);
        assert_eq!(sizes(Long, 50_000), [(Short, 20_000), (Short, 20_000), (Long, 10_000)]);
        assert_eq!(sizes(Short, 20_001), [(Short, 20_000), (Short, 1)]);
        assert!(sizes(Short, 0).is_empty());
    }

    #[test]
    fn successive_first_fetches_name_every_partition() {
        let change = |index: i32| -> Change { ((TopicId::ZERO, PartitionIndex(index)), None) };
        let mut named = BTreeSet::new();
        for attempt in 0..3 {
            let mut changes: Vec<Change> = (0..50_000).map(change).collect();
            let rest = split_off_rest(&mut changes, attempt);
            assert_eq!((changes.len(), rest.len()), (20_000, 30_000));
            named.extend(changes.into_iter().map(|(key, _)| key));
        }
        assert_eq!(named.len(), 50_000);
    }

    #[test]
    fn the_session_epoch_wraps_to_one() {
        let last = i32::MAX as u64;
        assert_eq!([0, 1, 2, last, last + 1].map(session_epoch), [0, 1, 2, i32::MAX, 1]);
    }
}
