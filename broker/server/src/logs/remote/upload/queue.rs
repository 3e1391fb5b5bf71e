//! A queue of partitions for several workers: first come, first served, and one worker for each
//! partition.

use std::collections::{BTreeSet, VecDeque};

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::logs::hosted::Key;

/// The partitions that wait for a worker. It keeps none of them alive.
#[derive(Debug, Default)]
pub(super) struct Queue {
    state: Mutex<State>,
    added: Notify,
}

#[derive(Debug, Default)]
struct State {
    waiting: VecDeque<Key>,
    /// The partitions that wait or are claimed.
    members: BTreeSet<Key>,
}

/// A worker's hold on a partition. The queue ignores that partition meanwhile, so the worker must
/// look at it again afterwards.
#[derive(Debug)]
pub(super) struct Claim<'a> {
    queue: &'a Queue,
    pub(super) key: Key,
}

impl Queue {
    /// Adds a partition at the end, unless it waits or is claimed.
    pub(super) fn push(&self, key: Key) {
        let mut state = self.state.lock();
        if state.members.insert(key) {
            state.waiting.push_back(key);
            self.added.notify_one();
        }
    }

    /// Waits for a partition, and claims it.
    pub(super) async fn next(&self) -> Claim<'_> {
        loop {
            if let Some(claim) = self.claim() {
                return claim;
            }
            self.added.notified().await;
        }
    }

    fn claim(&self) -> Option<Claim<'_>> {
        let mut state = self.state.lock();
        let key = state.waiting.pop_front()?;
        if !state.waiting.is_empty() {
            self.added.notify_one();
        }
        Some(Claim { queue: self, key })
    }
}

impl Claim<'_> {
    /// Puts the partition behind all others.
    pub(super) fn requeue(self) {
        let queue = self.queue;
        let key = self.key;
        drop(self);
        queue.push(key);
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.queue.state.lock().members.remove(&self.key);
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::{PartitionIndex, TopicId};

    use super::*;

    #[test]
    fn partitions_are_served_in_order_and_have_one_worker_each() {
        let queue = Queue::default();
        let [busy, quiet] = [0, 1].map(|index| (TopicId::ZERO, PartitionIndex(index)));
        queue.push(busy);
        let claim = queue.claim().expect("it waits");
        queue.push(busy);
        assert!(queue.claim().is_none());
        queue.push(quiet);
        queue.push(quiet);
        claim.requeue();
        let order = Vec::from_iter(std::iter::from_fn(|| queue.claim().map(|claim| claim.key)));
        assert_eq!(order, [quiet, busy]);
    }
}
