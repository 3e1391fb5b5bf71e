//! A fetch's position in the queue of a share-partition, and the records that it has acquired
//! there.

use std::sync::Arc;

use bytes::Bytes;
use engine::share::Acquired;

use crate::queues::notifier::{LogWatch, Notifier};
use crate::queues::partition::Attachment;

/// Records of one partition that a member has acquired.
pub(super) struct Delivery {
    pub(super) attachment: Arc<Attachment>,
    /// The round trip that must be complete before they are sent.
    pub(super) round_trip: u64,
    pub(super) acquired: Vec<Acquired>,
    pub(super) bytes: Bytes,
}

impl Delivery {
    /// Returns the number of its records.
    pub(super) fn records(&self) -> i64 {
        self.acquired.iter().map(|range| range.offsets.end - range.offsets.start).sum()
    }

    /// Takes the records back, because they will not be sent.
    pub(super) fn revoke(self) {
        let Attachment { share, holder, .. } = &*self.attachment;
        share.with_window(|window| {
            self.acquired.into_iter().for_each(|range| window.revoke(holder, range.offsets))
        });
    }
}

/// A fetch's position in the queue of a share-partition. Dropping it lets the next fetch proceed.
pub(super) struct QueueSlot {
    pub(super) attachment: Arc<Attachment>,
    /// The first round trip after the request arrived.
    pub(super) round_trip: u64,
    pub(super) is_queued: bool,
    /// It is parked while the fetch waits for new records.
    pub(super) watch: LogWatch,
}

impl QueueSlot {
    pub(super) fn new(attachment: Arc<Attachment>, notifier: Arc<Notifier>) -> Self {
        let round_trip = attachment.share.with(|state| {
            state.queue_slots += 1;
            state.next_round_trip()
        });
        let watch = LogWatch::new(&attachment.share.hosted, notifier);
        Self { attachment, round_trip, is_queued: false, watch }
    }
}

impl Drop for QueueSlot {
    fn drop(&mut self) {
        self.attachment.share.with(|state| {
            state.queue_slots -= 1;
            if self.is_queued {
                state.dequeue_fetch(&self.watch.notifier);
            }
        });
    }
}
