//! The partitions that this broker follows, by leader and log dir, so that a hung disk stops only its own fetchers.
//!
//! A fetcher for each pair ([`replication`](crate::replication)) replicates them. This module tells it what has changed
//! since it last asked: which partitions were added or removed, and which have synced more records than they have reported.

use std::collections::BTreeMap;
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};
use parking_lot::Mutex;
use platform::watch;
use protocol::ids::NodeId;
use tokio::sync::Notify;

use super::dirs::LogDirId;
use super::hosted::{HostedPartition, Key};

type Sources = BTreeMap<(NodeId, LogDirId), Arc<Source>>;

#[derive(Debug, Default)]
pub(crate) struct Following {
    sources: Mutex<Sources>,
    /// The number of entries in `sources`. It never decreases.
    count: watch::Sender<usize>,
}

/// A leader, and the partitions that are copied from it to one log dir.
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
    /// The partitions that have changes to report to their leader.
    changed: IndexSet<Key>,
    /// The partitions that are no longer copied.
    gone: Vec<Key>,
}

/// The changes that a fetcher reports to its leader.
#[derive(Debug, Default)]
pub(crate) struct FetchChanges {
    pub(crate) changed: Vec<Arc<HostedPartition>>,
    pub(crate) gone: Vec<Key>,
}

impl Following {
    /// Starts to replicate a partition from this leader.
    pub(crate) fn follow(&self, leader: NodeId, hosted: &Arc<HostedPartition>) {
        self.place(&mut self.sources.lock(), leader, hosted);
    }

    /// Reports a followed partition again, after it has moved to another log dir, or has become or ceased to be suspect.
    pub(crate) fn refresh(&self, hosted: &Arc<HostedPartition>) {
        let mut sources = self.sources.lock();
        let source = sources.values().find(|source| source.partition(hosted.key()).is_some());
        if let Some(leader) = source.map(|source| source.leader) {
            self.place(&mut sources, leader, hosted);
        }
    }

    fn place(&self, sources: &mut Sources, leader: NodeId, hosted: &Arc<HostedPartition>) {
        let pair = (leader, hosted.log_dir());
        let others = sources.iter().filter(|(other, _)| **other != pair);
        others.for_each(|(_, source)| source.forget(hosted));
        sources.entry(pair).or_insert_with(|| Arc::new(Source::new(pair))).follow(hosted);
        let count = sources.len();
        self.count.send_if_modified(|known| std::mem::replace(known, count) != count);
    }

    /// Stops replicating a partition.
    pub(crate) fn forget(&self, hosted: &HostedPartition) {
        self.sources.lock().values().for_each(|source| source.forget(hosted));
    }

    /// Records that a partition has synced more records than it has reported to its leader.
    pub(crate) fn has_synced(&self, leader: NodeId, hosted: &HostedPartition) {
        if let Some(source) = self.sources.lock().get(&(leader, hosted.log_dir())) {
            source.note(hosted.key());
            source.notify.notify_one();
        }
    }

    /// Reports the matching partitions to their leaders again.
    pub(crate) fn report_again(&self, predicate: impl Fn(&HostedPartition) -> bool) {
        for source in self.sources() {
            let mut state = source.state.lock();
            let State { followed, changed, .. } = &mut *state;
            let before = changed.len();
            changed.extend(followed.iter().filter(|(_, one)| predicate(one)).map(|(key, _)| *key));
            if changed.len() > before {
                source.notify.notify_one();
            }
        }
    }

    /// Returns all leaders.
    pub(crate) fn sources(&self) -> Vec<Arc<Source>> {
        self.sources.lock().values().cloned().collect()
    }

    /// Returns a receiver that is notified when a leader is added.
    pub(crate) fn subscribe(&self) -> watch::Receiver<usize> {
        self.count.subscribe()
    }
}

impl Source {
    fn new((leader, log_dir): (NodeId, LogDirId)) -> Self {
        Self { leader, log_dir, state: Mutex::default(), notify: Notify::new() }
    }

    fn follow(&self, hosted: &Arc<HostedPartition>) {
        let mut state = self.state.lock();
        state.followed.insert(hosted.key(), Arc::clone(hosted));
        state.changed.insert(hosted.key());
        drop(state);
        self.notify.notify_one();
    }

    fn forget(&self, hosted: &HostedPartition) {
        let mut state = self.state.lock();
        let key = hosted.key();
        if state.followed.swap_remove(&key).is_some() {
            state.changed.swap_remove(&key);
            state.gone.push(key);
            drop(state);
            self.notify.notify_one();
        }
    }

    /// Reports a partition to the leader with the next fetch.
    pub(crate) fn note(&self, key: Key) {
        let mut state = self.state.lock();
        if state.followed.contains_key(&key) {
            state.changed.insert(key);
        }
    }

    /// Reports all partitions to the leader with the next fetch.
    pub(crate) fn note_all(&self) {
        let mut state = self.state.lock();
        let State { followed, changed, .. } = &mut *state;
        changed.extend(followed.keys().copied());
    }

    /// Returns a partition that is copied from this leader.
    pub(crate) fn partition(&self, key: Key) -> Option<Arc<HostedPartition>> {
        self.state.lock().followed.get(&key).cloned()
    }

    /// Takes the changes that are to be reported.
    pub(crate) fn take_changes(&self) -> FetchChanges {
        let mut state = self.state.lock();
        let State { followed, changed, gone } = &mut *state;
        let changed = changed.drain(..).filter_map(|key| followed.get(&key).cloned());
        FetchChanges { changed: changed.collect(), gone: std::mem::take(gone) }
    }

    /// Reports all partitions again, because the leader has lost the fetch session or has not received anything yet.
    pub(crate) fn begin_again(&self) {
        self.note_all();
        self.state.lock().gone.clear();
    }

    /// Returns whether no partition is copied from this leader.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().followed.is_empty()
    }

    /// Waits until there is a change that should be reported at once.
    pub(crate) async fn urgent_change(&self) {
        self.notify.notified().await;
    }
}
