//! A fetch session with one leader, over one connection.

use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::time::Duration;

use client::Error;
use client::connection::Connection;
use futures::future::BoxFuture;
use indexmap::IndexMap;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use protocol::messages::{BrokerId, FetchRequest, FetchResponse};
use protocol::replication;
use tokio::time::Instant;

use super::peer::PeerError;
use crate::node::Broker;
use crate::node::disk_space::Intake;
use crate::node::following::{FetchChanges, Key, Source};
use crate::node::hosted::Hosted;
use crate::partition::Wanted;

/// The first version in which a replica sends its broker epoch (KIP-903).
const VERSION: i16 = 18;

/// The kind of a fetch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Length {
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
    is_long: bool,
    answer: BoxFuture<'static, Result<FetchResponse, Error>>,
}

/// The leader epoch under which a partition is fetched.
#[derive(Clone, Copy)]
pub(super) struct Asked {
    pub(super) epoch: LeaderEpoch,
    /// The first fetch with this epoch, or the first after a truncation.
    pub(super) since: i32,
}

/// See the module documentation.
pub(super) struct Session {
    connection: Connection,
    pub(super) id: i32,
    /// The number of the next fetch.
    next: i32,
    pub(super) asked: HashMap<Key, Asked>,
    /// The fetches in flight, in the order of their responses.
    pub(super) under_way: VecDeque<InFlight>,
    /// The paused partitions, each with the time at which it resumes.
    paused: BTreeSet<(Instant, Key)>,
    /// The keys of the paused partitions. Their progress is not reported either.
    resting: HashSet<Key>,
    forgotten: Vec<Key>,
    /// The records that each log dir accepted at the last fetch.
    intakes: Vec<Intake>,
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
            asked: HashMap::new(),
            under_way: VecDeque::new(),
            paused: BTreeSet::new(),
            resting: HashSet::new(),
            forgotten: Vec::new(),
            intakes: Vec::new(),
        }
    }

    /// Waits for the next response.
    pub(super) async fn answer(&mut self) -> (Passed, Result<FetchResponse, Error>) {
        let first = self.under_way.front_mut().expect("a long fetch is always in flight");
        let answer = (&mut first.answer).await;
        let passed = Passed { number: first.number, is_long: first.is_long };
        self.under_way.pop_front();
        (passed, answer)
    }

    /// Ignores a partition in the responses to the fetches in flight, because they refer to its log before a truncation.
    pub(super) fn ignore_pending(&mut self, key: Key) {
        self.asked.entry(key).and_modify(|asked| asked.since = self.next);
    }

    /// Removes a partition from the session until the given time.
    pub(super) fn pause(&mut self, key: Key, until: Instant) {
        self.asked.remove(&key);
        self.forgotten.push(key);
        self.rest(key, until);
    }

    /// Does not fetch a partition before the given time.
    pub(super) fn rest(&mut self, key: Key, until: Instant) {
        if self.resting.insert(key) {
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
        self.resting.remove(&key);
        Some(key)
    }

    pub(super) async fn ask_long(
        &mut self,
        broker: &Broker,
        source: &Source,
    ) -> Result<(), PeerError> {
        let number = self.next;
        let answer = Box::pin(self.ask(broker, source, Length::Long).await?);
        self.under_way.push_back(InFlight { number, is_long: true, answer });
        Ok(())
    }

    pub(super) async fn ask_short(
        &mut self,
        broker: &Broker,
        source: &Source,
    ) -> Result<(), PeerError> {
        let number = self.next;
        let answer = Box::pin(self.ask(broker, source, Length::Short).await?);
        self.under_way.push_back(InFlight { number, is_long: false, answer });
        Ok(())
    }

    /// Marks the partitions in log dirs whose intake has changed since the last fetch.
    fn check_log_dirs(&mut self, broker: &Broker, source: &Source) {
        let now = broker.partitions.intakes();
        let before = std::mem::replace(&mut self.intakes, now);
        let changed = self.intakes.iter().enumerate();
        let changed = changed.filter(|(number, intake)| before.get(*number) != Some(*intake));
        let changed: Vec<usize> = changed.map(|(number, _)| number).collect();
        if !changed.is_empty() && !before.is_empty() {
            source.note_dirs(&changed);
        }
    }

    /// Returns whether the log dir of a partition accepts records. If not, the leader must not hear of the partition: a
    /// complete follower that cannot write would rejoin the ISR, and be removed again at its next heartbeat.
    fn is_taken(&mut self, hosted: &Hosted) -> bool {
        let is_taken = self.intakes[hosted.log_dir].takes(&hosted.id.topic);
        if !is_taken && self.asked.remove(&hosted.key()).is_some() {
            self.forgotten.push(hosted.key());
        }
        is_taken
    }

    /// Sends a fetch with all changes, and returns the future response.
    pub(super) async fn ask(
        &mut self,
        broker: &Broker,
        source: &Source,
        length: Length,
    ) -> Result<impl Future<Output = Result<FetchResponse, Error>> + Send + use<>, PeerError> {
        let config = broker.config();
        let limits = &config.replication;
        self.check_log_dirs(broker, source);
        let FetchChanges { mut changed, mut gone } = source.take_changes();
        changed.retain(|hosted| !self.resting.contains(&hosted.key()) && self.is_taken(hosted));
        gone.append(&mut self.forgotten);
        // Some partitions were removed and added again.
        gone.retain(|key| changed.iter().all(|hosted| hosted.key() != *key));
        self.asked.retain(|key, _| !gone.contains(key));
        let mut wanted: IndexMap<TopicId, Vec<FetchPartition>> = IndexMap::new();
        for hosted in changed {
            // The reconciler handles partitions that this broker no longer follows.
            let held = hosted.lock().ok();
            let wants = held.and_then(|held| held.wants(limits.replica_fetch_max_bytes));
            let Some(wants) = wants else { continue };
            let (key, epoch) = (hosted.key(), wants.leader_epoch);
            if self.asked.get(&key).is_none_or(|asked| asked.epoch != epoch) {
                self.asked.insert(key, Asked { epoch, since: self.next });
            }
            wanted.entry(key.0).or_default().push(partition(key.1, &wants));
        }
        let topics = wanted.into_iter().map(|(topic, partitions)| {
            FetchTopic::default().with_topic_id(topic.0).with_partitions(partitions)
        });
        let forgotten = gone.into_iter().map(|(topic, partition)| {
            ForgottenTopic::default().with_topic_id(topic.0).with_partitions(vec![partition.get()])
        });
        let wait =
            if length == Length::Long { limits.replica_fetch_wait_max } else { Duration::ZERO };
        let bytes =
            if length == Length::Short { 0 } else { limits.replica_fetch_response_max_bytes };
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

/// Identifies the fetch that a response belongs to.
pub(super) struct Passed {
    pub(super) number: i32,
    pub(super) is_long: bool,
}

fn partition(index: PartitionIndex, wants: &Wanted) -> FetchPartition {
    let partition = FetchPartition::default()
        .with_partition(index.get())
        .with_current_leader_epoch(wants.leader_epoch.get())
        .with_fetch_offset(wants.from.get())
        .with_last_fetched_epoch(wants.last_fetched_epoch.get())
        .with_log_start_offset(wants.start.map_or(-1, Offset::get))
        .with_partition_max_bytes(i32::try_from(wants.bytes_max).unwrap_or(i32::MAX));
    replication::with_on_disk(partition, wants.start_on_disk, wants.synced)
}
