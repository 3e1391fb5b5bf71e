//! Pending requests, which stay in flight between polls.
//!
//! [`Consumer::poll`](super::Consumer::poll) has a time limit, and a broker may take longer to
//! respond. The request then stays in flight, and the next poll waits for it. If every poll sent a
//! new request, a consumer that is polled more often than its brokers respond would never start.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::TopicPartition;
use tokio::task::JoinSet;

use super::group::Identity;
use crate::cluster::{ClusterView, TopicSelection};
use crate::error::Error;
use crate::offsets::{Committed, EpochEnds, ListedOffsets, OffsetAt, ReadEpoch};

/// The requests that a consumer makes before it can fetch.
#[derive(Default)]
pub(super) struct PendingRequests {
    /// The cluster's metadata.
    pub(super) view: PendingRequest<TopicSelection, Arc<ClusterView>>,
    /// The group's committed offsets. The key includes the member's identity, so that a rebalance
    /// discards a stale request.
    pub(super) commits: PendingRequest<(Option<Identity>, Vec<TopicPartition>), Committed>,
    /// The start offsets, end offsets or offsets by timestamp of the partitions that are being
    /// reset.
    pub(super) resets: PendingRequest<BTreeMap<TopicPartition, OffsetAt>, ListedOffsets>,
    /// The end offset of the leader epoch of the last record read from each partition.
    pub(super) epochs: PendingRequest<BTreeMap<TopicPartition, ReadEpoch>, EpochEnds>,
}

/// A request in flight, if any, and the task that makes it. The task processes the response when it
/// arrives, even if no poll is waiting.
pub(super) struct PendingRequest<Q, A>(Option<(Q, JoinSet<Result<A, Error>>)>);

impl<Q, A> Default for PendingRequest<Q, A> {
    fn default() -> Self {
        Self(None)
    }
}

impl<Q: Clone + PartialEq, A: Send + 'static> PendingRequest<Q, A> {
    /// Sends the request unless it is already in flight, and waits for the response. If the caller
    /// stops waiting, it can call again.
    pub(super) async fn resolve<F>(&mut self, key: Q, send: impl FnOnce(Q) -> F) -> Result<A, Error>
    where
        F: Future<Output = Result<A, Error>> + Send + 'static,
    {
        self.0.take_if(|(pending, _)| *pending != key);
        let begin = || {
            let mut task = JoinSet::new();
            task.spawn(send(key.clone()));
            (key, task)
        };
        let (_, task) = self.0.get_or_insert_with(begin);
        let response = task.join_next().await;
        self.0 = None;
        // The task ends without a response only if its runtime shuts down.
        response.and_then(Result::ok).unwrap_or(Err(Error::Closed))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{sleep, timeout};

    use super::*;

    /// Waits 0.1 s for a response that takes 1 s.
    async fn poll(pending: &mut PendingRequest<u8, u8>, key: u8, calls: &mut u32) -> Option<u8> {
        let response = pending.resolve(key, |key| {
            *calls += 1;
            async move {
                sleep(Duration::from_secs(1)).await;
                Ok(key)
            }
        });
        timeout(Duration::from_millis(100), response)
            .await
            .ok()
            .map(|response| response.expect("it is"))
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_response_is_returned_by_a_later_poll() {
        // Regression test: if brokers took over 0.1 s to respond, each poll dropped the request of
        // the previous one.
        let mut pending = PendingRequest::default();
        let mut calls = 0;
        let mut polls = 1;
        while poll(&mut pending, 7, &mut calls).await.is_none() {
            polls += 1;
            assert!(polls < 20, "it never comes");
        }
        assert_eq!(calls, 1, "one request was sent in {polls} polls");
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_request_does_not_get_the_response_to_the_last_one() {
        let mut pending = PendingRequest::default();
        let mut calls = 0;
        assert_eq!(poll(&mut pending, 1, &mut calls).await, None);
        sleep(Duration::from_secs(2)).await;
        assert_eq!(poll(&mut pending, 2, &mut calls).await, None);
        sleep(Duration::from_secs(2)).await;
        assert_eq!(poll(&mut pending, 2, &mut calls).await, Some(2));
        assert_eq!(calls, 2);
    }
}
