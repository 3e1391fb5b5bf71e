//! A fetch session with one leader, over one connection.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::time::Duration;

use client::Error;
use client::connection::Connection;
use engine::partition::PartitionRequest;
use futures::future::BoxFuture;
use indexmap::IndexMap;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use protocol::messages::{BrokerId, FetchRequest, FetchResponse};
use protocol::replication;
use tokio::time::Instant;

use crate::Broker;
use crate::logs::following::{FetchChanges, Source};
use crate::logs::hosted::Key;
use crate::peers::PeerError;

/// The version of Fetch that followers send. It includes their broker epoch (KIP-903).
const VERSION: i16 = 18;

/// The kind of a fetch.
#[derive(Clone, Copy, PartialEq, Eq)]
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
    /// The session epoch.
    number: i32,
    kind: FetchKind,
    response: BoxFuture<'static, Result<FetchResponse, Error>>,
}

/// The leader epoch under which a partition is fetched.
#[derive(Clone, Copy)]
pub(super) struct FetchedEpoch {
    pub(super) epoch: LeaderEpoch,
    /// The number of the first fetch with this epoch, or of the first fetch after a truncation.
    pub(super) since: i32,
}

/// A follower's fetch session with one leader, and its connection.
pub(super) struct Session {
    connection: Connection,
    pub(super) id: i32,
    /// The number of the next fetch.
    next: i32,
    pub(super) fetched: HashMap<Key, FetchedEpoch>,
    /// The fetches in flight, in the order of their responses.
    pub(super) in_flight: VecDeque<InFlight>,
    /// The paused partitions, each with the time at which it resumes.
    paused: BTreeSet<(Instant, Key)>,
    /// The keys of the paused partitions. Their progress is not reported either.
    paused_keys: HashSet<Key>,
    forgotten: Vec<Key>,
    /// The state of the log dir at the last fetch: whether it had free space, and whether it was deleting records early.
    had_space: (bool, bool),
    /// The number of consecutive errors of each partition.
    pub(super) errors: HashMap<Key, u32>,
}

impl Session {
    /// Returns whether the connection should be replaced by a new one.
    pub(super) fn is_spent(&self) -> bool {
        self.connection.is_spent()
    }

    pub(super) fn new(connection: Connection) -> Self {
        Self {
            connection,
            id: 0,
            next: 0,
            fetched: HashMap::new(),
            in_flight: VecDeque::new(),
            paused: BTreeSet::new(),
            paused_keys: HashSet::new(),
            forgotten: Vec::new(),
            had_space: (true, false),
            errors: HashMap::new(),
        }
    }

    /// Waits for the next response. Returns it with the number and the kind of its fetch.
    pub(super) async fn next_response(&mut self) -> (i32, FetchKind, Result<FetchResponse, Error>) {
        let first = self.in_flight.front_mut().expect("a long fetch is always in flight");
        let response = (&mut first.response).await;
        let (number, kind) = (first.number, first.kind);
        self.in_flight.pop_front();
        (number, kind, response)
    }

    /// Ignores this partition in the responses to all fetches in flight, because those fetches were sent before its log was truncated.
    pub(super) fn ignore_pending(&mut self, key: Key) {
        self.fetched.entry(key).and_modify(|fetched| fetched.since = self.next);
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

    /// Removes and returns the next partition to resume.
    pub(super) fn resume(&mut self) -> Option<Key> {
        let (_, key) = self.paused.pop_first()?;
        self.paused_keys.remove(&key);
        Some(key)
    }

    /// Sends a fetch. [`Self::next_response`] returns its response later.
    pub(super) async fn enqueue(
        &mut self,
        broker: &Broker,
        source: &Source,
        kind: FetchKind,
    ) -> Result<(), PeerError> {
        let number = self.next;
        let response = Box::pin(self.send(broker, source, kind).await?);
        self.in_flight.push_back(InFlight { number, kind, response });
        Ok(())
    }

    /// Returns the partitions that have changed, with their requests, and those that leave the session.
    fn take_changes(
        &mut self,
        broker: &Broker,
        source: &Source,
    ) -> (IndexMap<Key, PartitionRequest>, Vec<Key>) {
        let space = &broker.partitions.dirs[source.log_dir].space;
        let is_squeezed = space.is_squeezed();
        let has_space = (space.has_space(), is_squeezed);
        if std::mem::replace(&mut self.had_space, has_space) != has_space {
            source.note_all();
        }
        let bytes_max = broker.config().replication.replica_fetch_max_bytes.max(1);
        let FetchChanges { changed, mut gone } = source.take_changes();
        let mut wanted = IndexMap::new();
        for hosted in changed.iter().filter(|hosted| !self.paused_keys.contains(&hosted.key())) {
            // A follower on a full disk still needs the log start offset, which lets it free space.
            // A move onto a disk under pressure would push out the records of other topics.
            let is_paused =
                is_squeezed && broker.partitions.is_adding_replica(&hosted.id, broker.node_id);
            let bytes_max =
                if broker.partitions.may_copy(hosted) && !is_paused { bytes_max } else { 0 };
            match hosted.lock_blocking().ok().and_then(|held| held.wants(bytes_max)) {
                Some(wants) => wanted.extend([(hosted.key(), wants)]),
                None => {
                    gone.extend(Some(hosted.key()).filter(|key| self.fetched.contains_key(key)))
                }
            }
        }
        gone.append(&mut self.forgotten);
        // A partition that was removed and then added again must stay in the session.
        gone.retain(|key| !wanted.contains_key(key));
        for key in &gone {
            self.fetched.remove(key);
        }
        (wanted, gone)
    }

    /// Sends a fetch with all changes, and returns a future for its response.
    pub(super) async fn send(
        &mut self,
        broker: &Broker,
        source: &Source,
        kind: FetchKind,
    ) -> Result<impl Future<Output = Result<FetchResponse, Error>> + Send + use<>, PeerError> {
        let config = broker.config();
        let limits = &config.replication;
        let (changed, gone) = self.take_changes(broker, source);
        let mut wanted: IndexMap<TopicId, Vec<FetchPartition>> = IndexMap::new();
        for (key, wants) in changed {
            let epoch = wants.leader_epoch;
            if self.fetched.get(&key).is_none_or(|fetched| fetched.epoch != epoch) {
                self.fetched.insert(key, FetchedEpoch { epoch, since: self.next });
            }
            wanted.entry(key.0).or_default().push(partition(key.1, &wants));
        }
        let topics = wanted.into_iter().map(|(topic, partitions)| {
            FetchTopic::default().with_topic_id(topic.0).with_partitions(partitions)
        });
        let forgotten = gone.into_iter().map(|(topic, partition)| {
            ForgottenTopic::default().with_topic_id(topic.0).with_partitions(vec![partition.get()])
        });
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
            .with_replica_id(BrokerId(broker.node_id.get()))
            .with_replica_epoch(broker.epoch());
        let request = FetchRequest::default()
            .with_replica_state(replica)
            .with_max_wait_ms(i32::try_from(wait.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_max_bytes(i32::try_from(bytes).unwrap_or(i32::MAX))
            .with_session_id(self.id)
            .with_session_epoch(self.next)
            .with_topics(topics.collect())
            .with_forgotten_topics_data(forgotten.collect());
        self.next = if self.next == i32::MAX { 1 } else { self.next + 1 };
        Ok(self.connection.send(&request, VERSION, wait).await?)
    }
}

fn partition(index: PartitionIndex, wants: &PartitionRequest) -> FetchPartition {
    let partition = FetchPartition::default()
        .with_partition(index.get())
        .with_current_leader_epoch(wants.leader_epoch.get())
        .with_fetch_offset(wants.from.get())
        .with_last_fetched_epoch(wants.last_fetched_epoch.get())
        .with_log_start_offset(wants.start.map_or(-1, Offset::get))
        .with_partition_max_bytes(i32::try_from(wants.bytes_max).unwrap_or(i32::MAX));
    replication::with_on_disk(partition, wants.start_on_disk, wants.synced)
}
