//! A ready list: the partitions of a fetch session that have changed since it read them.

use std::sync::{Arc, Weak};

use engine::partition::Interest;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::hosted::{HostedPartition, Partition};

/// The changed partitions of one session, by their slots in it. Each entry has used up a
/// subscription, which bounds the list.
#[derive(Debug)]
pub(crate) struct ReadyList {
    /// Distinguishes it from all other lists of the broker.
    pub(super) number: u64,
    changes: Mutex<Changes>,
    woken: Notify,
}

/// The content of a ready list.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    /// A slot may be here twice, or may have got another partition since.
    pub(crate) slots: Vec<usize>,
    /// The number of wakes so far, for [`ReadyList::woken`].
    pub(crate) wakes: u64,
}

/// The slot of a partition in a session.
#[derive(Debug)]
pub(crate) struct Subscription<'a> {
    pub(crate) list: &'a Arc<ReadyList>,
    pub(crate) slot: usize,
    /// The partition to unsubscribe from. A session must not keep the files of a deleted one.
    pub(crate) hosted: &'a mut Weak<HostedPartition>,
}

impl ReadyList {
    pub(crate) fn new(number: u64) -> Arc<Self> {
        Arc::new(Self { number, changes: Mutex::default(), woken: Notify::new() })
    }

    pub(super) fn push(&self, slot: usize) {
        self.changes.lock().slots.push(slot);
    }

    /// Empties the list.
    pub(crate) fn take(&self) -> Changes {
        let mut changes = self.changes.lock();
        Changes { slots: std::mem::take(&mut changes.slots), wakes: changes.wakes }
    }

    /// Wakes the fetches that wait, and those that are about to.
    pub(crate) fn wake(&self) {
        self.changes.lock().wakes += 1;
        self.woken.notify_waiters();
    }

    /// Waits until there have been more than `seen` wakes.
    pub(crate) async fn woken(&self, seen: u64) {
        let woken = self.woken.notified();
        let wakes = self.changes.lock().wakes;
        if wakes == seen {
            woken.await;
        }
    }

    /// Ends the subscriptions of a slot. Never waits for the partition's lock.
    pub(crate) fn unsubscribe(&self, slot: usize, hosted: &Weak<HostedPartition>) {
        if let Some(hosted) = hosted.upgrade() {
            hosted.subscribers.remove(self, slot);
        }
    }
}

impl Subscription<'_> {
    /// Puts the slot on the list at the next change of these kinds. The caller reads the partition
    /// under the same lock.
    pub(crate) fn renew(
        self,
        hosted: &Arc<HostedPartition>,
        locked: &Partition,
        interests: &[Interest],
    ) {
        // Another partition in this slot has been retired, which has ended its subscriptions.
        if self.hosted.as_ptr() != Arc::as_ptr(hosted) {
            *self.hosted = Arc::downgrade(hosted);
        }
        hosted.subscribers.add(locked, (self.list, self.slot), interests);
    }
}
