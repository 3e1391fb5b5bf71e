//! Batch listeners, which are notified once per batch, whereas a [`Delivery`](super::Delivery)
//! tracks a single record.
//!
//! A load generator must measure delivery times for two million records per second. A future for
//! each would cost more than the record itself. A few bytes of user data that come back with the
//! batch are much cheaper.

use std::fmt;

use protocol::ids::{Offset, TopicPartition};

use crate::error::Error;

/// The user data attached to a record, such as the time at which it was due.
pub type UserData = [u64; 3];

/// The records of one batch, which has been written or has failed.
#[derive(Clone, Copy, Debug)]
pub struct CompletedBatch<'a> {
    /// The partition that they were sent to.
    pub partition: &'a TopicPartition,
    /// The user data of the records that have any, in order.
    pub user_data: &'a [UserData],
    /// The offset of the first record, if the broker reported it, or the error.
    pub outcome: Result<Option<Offset>, &'a Error>,
}

/// Receives the outcomes of batches.
pub trait BatchListener: fmt::Debug + Send + Sync {
    /// Called by the producer's sender for each batch. It must return quickly, since it blocks the
    /// sender.
    fn on_completion(&self, batch: CompletedBatch<'_>);

    /// Called when a batch has failed, and will be sent again.
    fn on_retry(&self, _error: &Error) {}
}
