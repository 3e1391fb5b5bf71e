//! Backlog hints: keep the members of a share group from waiting at one broker while another has
//! records for them.
//!
//! Some clients fetch from one leader at a time, and wait at each one that has nothing. So a
//! share-partition's [`BacklogWatcher`] registers its group while records could be delivered and no
//! fetch comes for them. One task [sends](send) the registered groups to the other brokers
//! repeatedly, because the processing of a record may outlast a hint. There, the group's fetches
//! [stop waiting](Hints::await_hint).
//!
//! A hint that is lost or wrong costs only time or empty fetches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use engine::partition::Offsets;
use parking_lot::Mutex;
use protocol::extension::HintBacklogs;
use protocol::ids::NodeId;
use tokio::sync::{Notify, oneshot};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout_at};

use super::Queues;
use super::notifier::LogWatch;
use super::partition::SharePartition;

/// The least time between two requests to a broker.
const INTERVAL: Duration = Duration::from_millis(250);
/// The time for which a hint holds. It outlasts one missing request.
const VALIDITY: Duration = Duration::from_millis(600);
/// The time that a fetch waits despite a hint, so that a member which cannot acquire the records
/// does not spin.
const HINTED_WAIT: Duration = Duration::from_millis(10);
/// The longest time for which a backlog is hinted after a delivery, if the group's locks last
/// longer.
const TIMEOUT_MAX: Duration = Duration::from_secs(60);
/// The number of groups in a request, and of those for which a broker keeps a hint. Each needs a
/// session at the sender.
const GROUPS_MAX: usize = 50_000;

/// The groups with a backlog, here and on other brokers.
#[derive(Debug, Default)]
pub(crate) struct Hints {
    /// The number of share-partitions with a backlog, for each group that has any here.
    local_backlogs: Mutex<BTreeMap<GroupHash, usize>>,
    has_local_backlogs: Notify,
    received: Mutex<Received>,
}

/// The hints of other brokers, and the fetches that wait for one.
#[derive(Debug, Default)]
struct Received {
    valid_until: BTreeMap<GroupHash, Instant>,
    /// Dropping a sender wakes its fetch.
    fetches: BTreeMap<(GroupHash, u64), oneshot::Sender<()>>,
    next_number: u64,
}

/// Identifies a group, with the same value in every version of Sapwood. The hash is cryptographic,
/// so that a tenant cannot choose a name that disturbs another's group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct GroupHash(i64);

impl GroupHash {
    fn of(group: &str) -> Self {
        let hash = digest(&SHA256, group.as_bytes());
        Self(i64::from_be_bytes(*hash.as_ref().first_chunk().expect("it has 32 bytes")))
    }
}

impl Hints {
    /// Stores the hints of another broker, and wakes the fetches of their groups.
    pub(crate) fn receive(&self, request: &HintBacklogs) {
        let mut received = self.received.lock();
        let now = Instant::now();
        received.valid_until.retain(|_, until| *until > now);
        for group in request.groups.iter().copied().map(GroupHash) {
            if received.valid_until.len() < GROUPS_MAX || received.valid_until.contains_key(&group)
            {
                received.valid_until.insert(group, now + VALIDITY);
            }
            for sender in received.fetches.extract_if((group, 0)..=(group, u64::MAX), |_, _| true) {
                drop(sender);
            }
        }
    }

    /// Returns when an empty fetch of this group should end, because another broker has records for
    /// it.
    pub(crate) async fn await_hint(&self, group: &str) {
        let group = GroupHash::of(group);
        let (sender, hint) = oneshot::channel();
        match self.listen(group, sender) {
            Some(_listener) => drop(hint.await),
            None => sleep(HINTED_WAIT).await,
        }
    }

    /// Registers a fetch, unless its group has a hint already.
    fn listen(&self, group: GroupHash, sender: oneshot::Sender<()>) -> Option<Listener<'_>> {
        let mut received = self.received.lock();
        if received.valid_until.get(&group).is_some_and(|until| *until > Instant::now()) {
            return None;
        }
        received.next_number += 1;
        let key = (group, received.next_number);
        received.fetches.insert(key, sender);
        Some(Listener(self, key))
    }

    fn register(&self, group: &str) -> HintGuard<'_> {
        let group = GroupHash::of(group);
        *self.local_backlogs.lock().entry(group).or_default() += 1;
        self.has_local_backlogs.notify_one();
        HintGuard(self, group)
    }
}

/// The registration of a fetch, until it is dropped.
struct Listener<'a>(&'a Hints, (GroupHash, u64));

impl Drop for Listener<'_> {
    fn drop(&mut self) {
        self.0.received.lock().fetches.remove(&self.1);
    }
}

/// Keeps a group in the hints that this broker sends, until it is dropped.
struct HintGuard<'a>(&'a Hints, GroupHash);

impl Drop for HintGuard<'_> {
    fn drop(&mut self) {
        let mut local_backlogs = self.0.local_backlogs.lock();
        match local_backlogs.get_mut(&self.1) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(local_backlogs.remove(&self.1)),
        }
    }
}

/// Sends the registered groups to each other live broker that has responded to the last request.
/// Runs until it is aborted.
pub(super) async fn send(queues: Arc<Queues>) {
    let hints = &queues.hints;
    let mut calls = JoinSet::new();
    let mut pending = BTreeMap::<NodeId, AbortHandle>::new();
    loop {
        let groups =
            Vec::from_iter(hints.local_backlogs.lock().keys().take(GROUPS_MAX).map(|hash| hash.0));
        if groups.is_empty() {
            hints.has_local_backlogs.notified().await;
            continue;
        }
        while calls.try_join_next().is_some() {}
        pending.retain(|_, call| !call.is_finished());
        let request = Arc::new(HintBacklogs { groups });
        for peer in others(&queues) {
            let peers = Arc::clone(&queues.node.peers);
            let request = Arc::clone(&request);
            let call = async move { drop(peers.call_for_task("hints", peer, &*request, 0).await) };
            pending.entry(peer).or_insert_with(|| calls.spawn(platform::wakes::tracked(call)));
        }
        sleep(INTERVAL).await;
    }
}

fn others(queues: &Queues) -> Vec<NodeId> {
    queues
        .node
        .image()
        .brokers()
        .active()
        .map(|broker| broker.id)
        .filter(|id| *id != queues.node.id)
        .collect()
}

/// Watches one share-partition for a backlog, on behalf of its driver.
pub(super) struct BacklogWatcher<'a> {
    queues: &'a Queues,
    share: &'a SharePartition,
    /// It is parked while only new records can begin a backlog.
    watch: LogWatch,
    /// The time at which the hints for the current backlog stop, unless a member fetches some of
    /// it.
    gives_up_at: Option<Instant>,
    registration: Option<HintGuard<'a>>,
}

impl<'a> BacklogWatcher<'a> {
    pub(super) fn new(queues: &'a Queues, share: &'a SharePartition) -> Self {
        let watch = LogWatch::new(&share.hosted, Arc::default());
        Self { queues, share, watch, gives_up_at: None, registration: None }
    }

    /// Registers the group if it has a backlog, and unregisters it otherwise.
    pub(super) fn update(&mut self) {
        let offsets = self.offsets();
        let backlog = offsets.and_then(|offsets| self.share.with(|state| state.backlog(&offsets)));
        if backlog.is_some_and(|records| records > 0) {
            self.follow_backlog();
        } else {
            self.gives_up_at = None;
            self.registration = None;
        }
        self.watch.park(offsets.as_ref().filter(|_| backlog == Some(0)));
    }

    /// Waits for a reason to update, other than those that wake the driver anyway.
    pub(super) async fn wait(&self) {
        let notified = self.watch.notifier.0.notified();
        match self.gives_up_at.filter(|_| self.registration.is_some()) {
            Some(at) => drop(timeout_at(at, notified).await),
            None => notified.await,
        }
    }

    /// Returns the offsets of the log, if this broker leads it and is not alone.
    fn offsets(&self) -> Option<Offsets> {
        self.queues.node.image().brokers().active().nth(1)?;
        let partition = self.share.hosted.lock_briefly().ok()?;
        partition.leader().is_ok().then(|| partition.offsets())
    }

    /// Registers the group once no fetch waits. Later fetches do not interrupt it, or the sender
    /// could miss a backlog that is being consumed.
    fn follow_backlog(&mut self) {
        let now = Instant::now();
        let is_hinted = self.share.with(|state| {
            if std::mem::take(&mut state.has_delivered) {
                self.gives_up_at = None;
            }
            if self.registration.is_none() && state.is_awaited() {
                state.backlog_watcher = Some(Arc::clone(&self.watch.notifier));
                return false;
            }
            now < *self.gives_up_at.get_or_insert(now + state.rules.lock.min(TIMEOUT_MAX))
        });
        let known = self.registration.take();
        let hints = &self.queues.hints;
        self.registration =
            is_hinted.then(|| known.unwrap_or_else(|| hints.register(&self.share.key.group)));
    }
}
