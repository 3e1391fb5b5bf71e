//! The partitions that this broker follows, by leader and log dir, so that a hung disk stops only
//! its own fetchers.
//!
//! Each pair has one or more [`Source`]s, and a fetcher ([`replication`](crate::replication))
//! replicates each of them. This module tells it what has changed since it last asked: which
//! partitions were added or removed, and which have synced more records than they have reported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::connection::LastReceived;
use indexmap::IndexMap;
use parking_lot::Mutex;
use platform::{SharedMutex, watch};
use protocol::ids::NodeId;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::dirs::LogDirId;
use super::hosted::{HostedPartition, Key};

#[derive(Debug, Default)]
pub(crate) struct Following {
    placement: SharedMutex<Placement>,
    /// All sources, in the order of their creation. None is ever removed.
    sources: watch::Sender<Vec<Arc<Source>>>,
}

#[derive(Debug, Default)]
struct Placement {
    /// The number of sources of a pair that get partitions. It counts as 1 until it is set.
    fetchers: usize,
    pairs: BTreeMap<(NodeId, LogDirId), Pair>,
    /// The source of each followed partition.
    placed: BTreeMap<Key, Arc<Source>>,
}

/// The sources of one leader and log dir. They get new partitions round-robin: a hash of the index
/// could put all partitions that a leader has of a topic on one source, because their indexes are
/// evenly spaced.
#[derive(Debug, Default)]
struct Pair {
    sources: Vec<Arc<Source>>,
    /// The number of the source that gets the next partition.
    next: usize,
}

/// The partitions that one fetcher copies from a leader to a log dir.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) leader: NodeId,
    pub(crate) log_dir: LogDirId,
    state: Mutex<State>,
    notify: Notify,
}

#[derive(Debug, Default)]
struct State {
    followed: IndexMap<Key, Arc<HostedPartition>>,
    /// The partitions that have changes to report to their leader, or are no longer followed.
    changed: BTreeSet<Key>,
    /// The time since which the fetcher has tried to get a response; `None` while it does other
    /// work.
    waiting_since: Option<Instant>,
    /// The times of the current connection's last bytes and of its handshake. Only later bytes
    /// count as progress.
    received: Option<(LastReceived, Instant)>,
    /// The last error of that wait.
    error: Option<String>,
    /// The number of long fetches that were answered and applied, and of connections that failed.
    rounds: u64,
}

impl State {
    /// Returns the time for which the fetcher has waited without a byte of a response. A large
    /// response that arrives slowly does not count as a stall.
    fn stalled_for(&self) -> Option<Duration> {
        let mut since = self.waiting_since.filter(|_| !self.followed.is_empty())?;
        if let Some((received, connected_at)) = &self.received
            && received.get() > *connected_at
        {
            since = since.max(received.get());
        }
        Some(since.elapsed())
    }
}

impl Following {
    /// Starts to replicate a partition from this leader.
    pub(crate) fn follow(&self, leader: NodeId, hosted: &Arc<HostedPartition>) {
        self.place(&mut self.placement.lock(), leader, hosted);
    }

    /// Reports a followed partition again, after it has moved to another log dir, or has become or
    /// ceased to be suspect.
    pub(crate) fn refresh(&self, hosted: &Arc<HostedPartition>) {
        let mut placement = self.placement.lock();
        let Some(source) = placement.placed.get(&hosted.key()) else { return };
        // A replica that was removed and added again has the same key. A late call for the old one
        // must not displace the new one, which would then never be fetched.
        let followed = source.partition(hosted.key());
        if followed.is_some_and(|followed| Arc::ptr_eq(&followed, hosted)) {
            let leader = source.leader;
            self.place(&mut placement, leader, hosted);
        }
    }

    /// Sets the number of fetchers for each leader and log dir. If it changes, the partitions are
    /// spread again.
    pub(crate) fn set_fetchers(&self, fetchers: usize) {
        let mut placement = self.placement.lock();
        if std::mem::replace(&mut placement.fetchers, fetchers).max(1) == fetchers {
            return;
        }
        for (key, source) in placement.placed.clone() {
            if let Some(hosted) = source.partition(key) {
                self.assign(&mut placement, source.leader, &hosted);
            }
        }
    }

    /// Leaves a partition with its source, unless its leader or its log dir has changed.
    fn place(&self, placement: &mut Placement, leader: NodeId, hosted: &Arc<HostedPartition>) {
        let pair = (leader, hosted.log_dir());
        match placement.placed.get(&hosted.key()) {
            Some(source) if (source.leader, source.log_dir) == pair => source.follow(hosted),
            _ => self.assign(placement, leader, hosted),
        }
    }

    /// Gives a partition to the next source. It leaves its old one first, so that two fetchers
    /// never have it at once.
    fn assign(&self, placement: &mut Placement, leader: NodeId, hosted: &Arc<HostedPartition>) {
        let key = hosted.key();
        let log_dir = hosted.log_dir();
        let pair = placement.pairs.entry((leader, log_dir)).or_default();
        let number = if pair.next < placement.fetchers { pair.next } else { 0 };
        pair.next = number + 1;
        if number == pair.sources.len() {
            let source = Arc::new(Source::new(leader, log_dir));
            self.sources.send_modify(|all| all.push(Arc::clone(&source)));
            pair.sources.push(source);
        }
        let source = &pair.sources[number];
        let old = placement.placed.insert(key, Arc::clone(source));
        if let Some(old) = old.filter(|old| !Arc::ptr_eq(old, source)) {
            old.forget(key);
        }
        source.follow(hosted);
    }

    /// Stops replicating a partition.
    pub(crate) fn forget(&self, hosted: &HostedPartition) {
        let mut placement = self.placement.lock();
        if let Some(source) = placement.placed.remove(&hosted.key()) {
            source.forget(hosted.key());
        }
    }

    /// Records that a partition has synced more records than it has reported to its leader.
    pub(crate) fn has_synced(&self, leader: NodeId, hosted: &HostedPartition) {
        if let Some(source) = self.source_of(hosted.key()).filter(|source| source.leader == leader)
        {
            source.report(hosted.key());
        }
    }

    /// Reports a partition to its leader again, if it is followed.
    pub(crate) fn report_again(&self, key: Key) {
        if let Some(source) = self.source_of(key) {
            source.report(key);
        }
    }

    /// Returns the source of a partition, if it is followed.
    pub(crate) fn source_of(&self, key: Key) -> Option<Arc<Source>> {
        self.placement.lock().placed.get(&key).cloned()
    }

    /// Returns the leaders that have kept a fetcher waiting for `limit`, each with the symptom.
    pub(crate) fn stalled_leaders(&self, limit: Duration) -> BTreeMap<NodeId, String> {
        let mut stalled = BTreeMap::new();
        for source in self.sources.borrow().iter() {
            let state = source.state.lock();
            if state.stalled_for().is_some_and(|time| time >= limit) {
                let no_response = || "its fetches get no response".to_owned();
                stalled.insert(source.leader, state.error.clone().unwrap_or_else(no_response));
            }
        }
        stalled
    }

    /// Returns the leaders to which a fetcher has lost its connection.
    pub(crate) fn failed_leaders(&self) -> BTreeSet<NodeId> {
        let sources = self.sources.borrow();
        let failed = sources.iter().filter(|source| {
            let state = source.state.lock();
            state.error.is_some() && !state.followed.is_empty()
        });
        failed.map(|source| source.leader).collect()
    }

    /// Returns a receiver of all sources. New ones are added at the end.
    pub(crate) fn subscribe(&self) -> watch::Receiver<Vec<Arc<Source>>> {
        self.sources.subscribe()
    }
}

impl Source {
    fn new(leader: NodeId, log_dir: LogDirId) -> Self {
        Self { leader, log_dir, state: Mutex::default(), notify: Notify::new() }
    }

    fn follow(&self, hosted: &Arc<HostedPartition>) {
        self.state.lock().followed.insert(hosted.key(), Arc::clone(hosted));
        self.report(hosted.key());
    }

    fn forget(&self, key: Key) {
        let mut state = self.state.lock();
        state.followed.swap_remove(&key);
        if state.followed.is_empty() {
            // The next partition may come from another process of that leader.
            state.waiting_since = None;
        }
        drop(state);
        self.report(key);
    }

    /// Reports a partition to the leader at once.
    pub(crate) fn report(&self, key: Key) {
        self.report_later(key);
        self.notify.notify_one();
    }

    /// Reports a partition to the leader with the next fetch.
    pub(crate) fn report_later(&self, key: Key) {
        self.state.lock().changed.insert(key);
    }

    /// Reports all partitions to the leader with the next fetch.
    pub(crate) fn report_all_later(&self) {
        let mut state = self.state.lock();
        let State { followed, changed, .. } = &mut *state;
        changed.extend(followed.keys().copied());
    }

    /// Returns a partition that is copied from this source.
    pub(crate) fn partition(&self, key: Key) -> Option<Arc<HostedPartition>> {
        self.state.lock().followed.get(&key).cloned()
    }

    /// Takes the partitions that are to be reported. Those that are no longer followed come with
    /// `None`.
    pub(crate) fn take_changes(&self) -> Vec<(Key, Option<Arc<HostedPartition>>)> {
        let mut state = self.state.lock();
        let changed = std::mem::take(&mut state.changed);
        changed.into_iter().map(|key| (key, state.followed.get(&key).cloned())).collect()
    }

    /// Records that the fetcher waits for the leader. A wait continues across connections.
    pub(crate) fn begin_wait(&self) {
        self.state.lock().waiting_since.get_or_insert_with(Instant::now);
    }

    /// Records that the leader has answered, or that the fetcher no longer waits for it.
    pub(crate) fn end_wait(&self) {
        let mut state = self.state.lock();
        state.waiting_since = None;
        state.error = None;
    }

    /// Records a new connection to the leader.
    pub(crate) fn record_connection(&self, received: LastReceived) {
        self.state.lock().received = Some((received, Instant::now()));
    }

    /// Records that a connection has failed, or could not be made.
    pub(crate) fn record_error(&self, error: String) {
        let mut state = self.state.lock();
        state.received = None;
        state.error = Some(error);
        state.rounds += 1;
    }

    /// Records that the response to a long fetch has been applied.
    pub(crate) fn record_round(&self) {
        self.state.lock().rounds += 1;
    }

    /// Returns how often the fetcher has asked for all new records, successfully or not.
    pub(crate) fn rounds(&self) -> u64 {
        self.state.lock().rounds
    }

    /// Returns whether no partition is copied from this source.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().followed.is_empty()
    }

    /// Waits until there is a change that should be reported at once.
    pub(crate) async fn urgent_change(&self) {
        self.notify.notified().await;
    }
}
