//! The subscribers of a partition: the fetch sessions, and the check of its ISR, which do not look
//! at it again until it changes.
//!
//! No code that changes a partition has to report that. The partition's guard compares the
//! [`FetchState`] whenever it has been borrowed mutably. A partition that is retired, poisoned or
//! stuck on its disk cannot be compared, and releases all subscribers.
//!
//! A subscription ends with the first change, so an unused session costs a busy partition only one
//! step.
//!
//! The order of the locks is: session, partition, subscribers, ready list.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Waker;

use engine::partition::{FetchState, Interest};
use parking_lot::Mutex;

use super::hosted::Partition;
use super::ready_list::ReadyList;

/// The subscribers of one partition. They have their own lock, which no disk can block.
#[derive(Debug, Default)]
pub(crate) struct Subscribers(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The fetch state that the subscribers know. It is outdated while there are none.
    fetch_state: Option<FetchState>,
    lists: BTreeMap<SubscriptionKey, Arc<ReadyList>>,
    /// Woken by any change.
    waker: Option<Waker>,
}

/// Identifies a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct SubscriptionKey {
    interest: Interest,
    list: u64,
    /// A session has far fewer partitions than this type can count.
    slot: u32,
}

impl Subscribers {
    /// Subscribes a slot of a list. It is not notified of the changes that the caller has made
    /// under this lock of the partition.
    pub(super) fn add(
        &self,
        locked: &Partition,
        (list, slot): (&Arc<ReadyList>, usize),
        interests: &[Interest],
    ) {
        let mut state = self.0.lock();
        // A fetch changes only the progress of its follower, and what follows from that.
        state.lists.remove(&SubscriptionKey::new(Interest::Any, list, slot));
        state.publish(locked);
        for interest in interests {
            let key = SubscriptionKey::new(*interest, list, slot);
            state.lists.entry(key).or_insert_with(|| Arc::clone(list));
        }
    }

    /// Wakes `waker` at the next change. It replaces any earlier one.
    pub(crate) fn set_waker(&self, locked: &Partition, waker: Waker) {
        let mut state = self.0.lock();
        state.publish(locked);
        state.waker = Some(waker);
    }

    pub(super) fn remove(&self, list: &ReadyList, slot: usize) {
        let mut state = self.0.lock();
        for interest in Interest::ALL {
            state.lists.remove(&SubscriptionKey::new(interest, list, slot));
        }
    }

    /// Releases the subscribers that are interested in the changes since the last call.
    pub(super) fn publish(&self, locked: &Partition) {
        let mut state = self.0.lock();
        if !state.lists.is_empty() || state.waker.is_some() {
            state.publish(locked);
        }
    }

    /// Releases all subscribers, because the partition cannot be read.
    pub(super) fn release_all(&self) {
        self.0.lock().release(|_| true);
    }
}

impl State {
    fn publish(&mut self, locked: &Partition) {
        let fetch_state = locked.fetch_state();
        if let Some(before) =
            self.fetch_state.replace(fetch_state).filter(|before| *before != fetch_state)
        {
            self.release(|interest| fetch_state.has_changed(&before, interest));
        }
    }

    fn release(&mut self, is_met: impl Fn(Interest) -> bool) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
        for interest in Interest::ALL.into_iter().filter(|interest| is_met(*interest)) {
            while let Some((slot, list)) = self.pop(interest) {
                list.push(slot);
                // The other changes bring no records. They are sent with the next response.
                if interest != Interest::Any {
                    list.wake();
                }
            }
        }
    }

    fn pop(&mut self, interest: Interest) -> Option<(usize, Arc<ReadyList>)> {
        let first = self.lists.range(SubscriptionKey { interest, list: 0, slot: 0 }..).next();
        let key = first.map(|(key, _)| *key).filter(|key| key.interest == interest)?;
        Some((key.slot as usize, self.lists.remove(&key)?))
    }
}

impl SubscriptionKey {
    fn new(interest: Interest, list: &ReadyList, slot: usize) -> Self {
        Self { interest, list: list.number, slot: slot as u32 }
    }
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use engine::machine::Instant;
    use engine::partition::{Leadership, PartitionRequest};
    use protocol::ErrorCode;
    use protocol::ids::{LeaderEpoch, NodeId, Offset};
    use tempfile::TempDir;

    use super::*;
    use crate::logs::hosted::HostedPartition;
    use crate::logs::hosted::tests::hosted;

    /// Returns the slots that a change puts on a list, and the number of wakes.
    fn after(change: impl FnOnce(&Arc<HostedPartition>, &ReadyList)) -> (Vec<usize>, u64) {
        let dir = TempDir::new().expect("a directory");
        let hosted = hosted(&dir);
        let list = ReadyList::new(1);
        let locked = hosted.lock().expect("the lock is free");
        hosted.subscribers.add(&locked, (&list, 7), &[Interest::Visible]);
        drop(locked);
        change(&hosted, &list);
        let changes = list.take();
        (changes.slots, changes.wakes)
    }

    fn fail(hosted: &HostedPartition) {
        hosted.lock().expect("the lock is free").go_offline(ErrorCode::KafkaStorageError);
    }

    #[test]
    fn a_partition_that_goes_out_of_service_releases_its_subscribers() {
        assert_eq!(after(|hosted, _| fail(hosted)), (vec![7], 1));
        assert_eq!(after(|hosted, _| hosted.retire()), (vec![7], 1));
        let poisoned = after(|hosted, _| {
            let panics = || {
                let _locked = hosted.lock();
                panic!("a bug under the lock");
            };
            assert!(catch_unwind(AssertUnwindSafe(panics)).is_err());
        });
        assert_eq!(poisoned, (vec![7], 1));
    }

    #[test]
    fn a_change_by_a_periodic_task_releases_the_subscribers() {
        let changed = after(|hosted, _| {
            let mut locked = hosted.lock().expect("the lock is free");
            locked.untracked_mut().go_offline(ErrorCode::KafkaStorageError);
        });
        assert_eq!(changed, (vec![7], 1));
    }

    #[test]
    fn a_partition_whose_lock_is_stuck_releases_its_subscribers() {
        let stuck = after(|hosted, _| {
            let _locked = hosted.lock();
            assert!(hosted.try_lock().is_none());
        });
        assert_eq!(stuck, (vec![7], 1));
    }

    /// A partition that changes its fetcher is in two sessions for a moment. The new one must
    /// repeat what the old one overwrites.
    #[test]
    fn a_report_from_another_session_of_a_follower_makes_the_partition_due() {
        let dir = TempDir::new().expect("a directory");
        let hosted = hosted(&dir);
        let list = ReadyList::new(1);
        let now = Instant::default();
        let lock = || hosted.lock().expect("the lock is free");
        let alone = Leadership::alone(NodeId(1), LeaderEpoch(1));
        lock().become_leader(Leadership { assigned: vec![NodeId(1), NodeId(2)], ..alone }, now);
        let report = |offset: i64| {
            let wanted = PartitionRequest {
                from: Offset(offset),
                bytes_max: 1,
                leader_epoch: LeaderEpoch(1),
                last_fetched_epoch: LeaderEpoch::NONE,
                synced: Offset(offset),
                start: None,
                start_on_disk: None,
            };
            lock().update_follower(NodeId(2), 0, &wanted, now).expect("it is a replica");
        };
        report(1);
        hosted.subscribers.add(&lock(), (&list, 7), &[Interest::Appended, Interest::Any]);
        report(1);
        assert!(list.take().slots.is_empty());
        report(0);
        assert_eq!(list.take().slots, [7]);
    }

    #[test]
    fn a_list_is_not_notified_without_a_change_or_after_it_has_unsubscribed() {
        let unchanged =
            after(|hosted, _| hosted.lock().expect("the lock is free").advance_and_wake());
        assert_eq!(unchanged, (vec![], 0));
        let unsubscribed = after(|hosted, list| {
            list.unsubscribe(7, &Arc::downgrade(hosted));
            fail(hosted);
        });
        assert_eq!(unsubscribed, (vec![], 0));
    }
}
