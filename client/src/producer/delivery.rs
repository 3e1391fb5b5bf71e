//! Deliveries: the outcomes of records that were handed to a producer.
//!
//! The records of a batch share one outcome and one channel. A delivery holds that channel and the
//! record's index in the batch.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::future::Shared;
use protocol::ids::{Offset, TimestampMs, TopicPartition};
use tokio::sync::oneshot;

use crate::error::Error;

/// The broker's response for a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Acked {
    /// The offset of its first record; `None` if the broker does not report it (acks=0, or a
    /// duplicate batch).
    pub(super) base_offset: Option<Offset>,
    /// The time of the append, if the topic uses that instead of the record's own timestamp.
    pub(super) append_time: Option<TimestampMs>,
}

pub(super) type Outcome = Result<Acked, Error>;
pub(super) type SharedOutcome = Shared<oneshot::Receiver<Outcome>>;

/// The position of a record in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivered {
    /// The partition that the record specified, or that the partitioner chose.
    pub partition: TopicPartition,
    /// Its offset; `None` with acks=0, and if a batch was sent again although the first attempt had
    /// succeeded.
    pub offset: Option<Offset>,
    /// Its timestamp in the log.
    pub timestamp: TimestampMs,
}

/// A future that resolves to the position of a record in the log. The record is sent even if the
/// future is dropped.
#[derive(Clone, Debug)]
#[must_use = "delivery errors are only reported here"]
pub struct Delivery {
    pub(super) partition: TopicPartition,
    pub(super) index: i64,
    pub(super) timestamp: TimestampMs,
    pub(super) shared_outcome: SharedOutcome,
}

impl Future for Delivery {
    type Output = Result<Delivered, Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let outcome = match Pin::new(&mut self.shared_outcome).poll(context) {
            Poll::Pending => return Poll::Pending,
            // The sender task ended because its runtime shut down.
            Poll::Ready(Err(_)) => Err(Error::Closed),
            Poll::Ready(Ok(outcome)) => outcome,
        };
        Poll::Ready(outcome.map(|acked| Delivered {
            partition: self.partition.clone(),
            offset: acked.base_offset.map(|base| base.plus(self.index)),
            timestamp: acked.append_time.unwrap_or(self.timestamp),
        }))
    }
}
