//! A fetch's place at a share-partition, and the records that it has acquired there.

use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use engine::partition::{Offsets, Reader, WaiterId};
use engine::share::Acquired;
use protocol::Isolation;

use crate::queues::partition::{Attachment, Bell};

/// Records of one partition that a member has acquired.
pub(super) struct Delivery {
    pub(super) attachment: Arc<Attachment>,
    /// The round that must be complete before they are sent.
    pub(super) round: u64,
    pub(super) acquired: Vec<Acquired>,
    pub(super) bytes: Bytes,
}

impl Delivery {
    /// Returns the number of its records.
    pub(super) fn records(&self) -> i64 {
        self.acquired.iter().map(|it| it.offsets.end - it.offsets.start).sum()
    }

    /// Takes the records back, because they will not be sent.
    pub(super) fn revoke(self) {
        let Attachment { share, holder, .. } = &*self.attachment;
        share.with_window(|window| {
            self.acquired.into_iter().for_each(|it| window.revoke(holder, it.offsets))
        });
    }
}

/// A fetch's place in the queue of a share-partition. Dropping it passes the turn on.
pub(super) struct Seat {
    pub(super) attachment: Arc<Attachment>,
    pub(super) bell: Arc<Bell>,
    /// The first round after the request arrived.
    pub(super) round: u64,
    pub(super) is_queued: bool,
    /// The registration with the log, while it waits for new records.
    parked: Option<WaiterId>,
}

impl Seat {
    pub(super) fn new(attachment: Arc<Attachment>, bell: Arc<Bell>) -> Self {
        let round = attachment.share.with(|state| {
            state.seats += 1;
            state.next_round()
        });
        Self { attachment, bell, round, is_queued: false, parked: None }
    }

    /// Lets the log ring the bell once it has advanced beyond `seen`, or stops that.
    pub(super) fn park(&mut self, seen: Option<&Offsets>) {
        if (self.parked.is_some() || seen.is_some())
            && let Ok(mut partition) = self.attachment.share.hosted.lock_briefly()
        {
            self.parked.take().into_iter().for_each(|id| partition.leave(id));
            let (reader, waker) =
                (Reader::Consumer(Isolation::ReadUncommitted), Waker::from(Arc::clone(&self.bell)));
            self.parked = seen.and_then(|seen| partition.park_reader(reader, seen, waker));
        }
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.park(None);
        self.attachment.share.with(|state| {
            state.seats -= 1;
            if self.is_queued {
                state.leave(&self.bell);
            }
        });
    }
}
