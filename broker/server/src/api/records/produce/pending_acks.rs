//! The acknowledgements that a produce request with `acks=all` is still waiting for.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use engine::partition::Awaited;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use protocol::messages::ProduceResponse;
use tokio::time::Instant;

use crate::Broker;
use crate::logs::hosted::HostedPartition;
use crate::logs::signal::Signal;

/// The interval at which the broker checks whether it is cut off from the cluster. In-sync replicas normally respond in milliseconds.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The partitions that have not acknowledged yet, and the signal that they share.
pub(in crate::api) struct PendingAcks {
    signal: Arc<Signal>,
    /// The number of wake-ups that the signal waits for.
    expected: usize,
    acks: Vec<PendingAck>,
}

struct PendingAck {
    hosted: Arc<HostedPartition>,
    awaited: Awaited,
    /// The position of its result in the response: topic, partition.
    place: (usize, usize),
}

impl PendingAck {
    /// Returns the result, or `None` if it is pending. `late` is the error to report once the wait for replicas has timed out.
    fn outcome(&self, late: Option<ErrorCode>, now: TimestampMs) -> Option<Result<(), ErrorCode>> {
        match self.hosted.lock() {
            Ok(mut partition) => partition.conclude(&self.awaited, late, now),
            Err(code) => Some(Err(code)),
        }
    }
}

impl PendingAcks {
    /// Creates an empty list for at most this many partitions.
    pub(in crate::api) fn with_capacity(partitions: usize) -> Self {
        Self { signal: Signal::after(partitions), expected: partitions, acks: Vec::new() }
    }

    /// Returns the waker to register with a partition.
    pub(in crate::api) fn waker(&self) -> Waker {
        self.signal.waker()
    }

    pub(in crate::api) fn is_empty(&self) -> bool {
        self.acks.is_empty()
    }

    /// Adds a partition that has not acknowledged yet. [`Self::waker`] must already be registered with it.
    pub(in crate::api) fn push(
        &mut self,
        hosted: Arc<HostedPartition>,
        awaited: Awaited,
        place: (usize, usize),
    ) {
        self.acks.push(PendingAck { hosted, awaited, place });
    }

    /// Requests the syncs of all partitions together, so that they share one write to the journal.
    pub(in crate::api) fn request_syncs(&self, broker: &Broker) {
        let waiting = self.acks.iter().filter(|ack| ack.awaited.needs_sync);
        waiting.for_each(|ack| broker.partitions.flush_queue.enqueue(&ack.hosted));
    }

    /// Waits for all partitions, and writes the errors into the response. Partitions whose replicas are too slow
    /// fail once `timeout` has elapsed from `since`, or sooner if this broker is cut off from the cluster. Partitions that are waiting
    /// only for the local disk must not time out, because the client would resend records that are already stored.
    ///
    /// The future is first polled when all earlier responses have been sent, but the timeout counts from `since`.
    pub(in crate::api) async fn settle(
        mut self,
        broker: &Broker,
        mut response: ProduceResponse,
        since: Instant,
        timeout: Duration,
    ) -> ProduceResponse {
        let _waiting = broker.metrics.totals.waiting_produces.hold();
        for _ in self.acks.len()..self.expected {
            self.signal.count_down();
        }
        let (deadline, mut check_at) = (since + timeout, since + CHECK_INTERVAL);
        let mut late = None;
        loop {
            if late.is_some() {
                self.signal.fired().await;
            } else {
                let given = tokio::time::timeout_at(check_at.min(deadline), self.signal.fired());
                if given.await.is_err() {
                    late = timeout_error(broker, deadline);
                    check_at = Instant::now() + CHECK_INTERVAL;
                    if late.is_none() {
                        continue;
                    }
                }
            }
            let now = broker.platform.clock.wall();
            self.acks.retain(|ack| match ack.outcome(late, now) {
                Some(outcome) => {
                    record_outcome(&mut response, ack, outcome);
                    false
                }
                None => true,
            });
            if self.acks.is_empty() {
                return response;
            }
            self.park_again();
        }
    }

    /// Registers a new waker with the remaining partitions, after their timeout has expired or an
    /// acknowledgement has become invalid (because the topic's `write.caching` has changed).
    fn park_again(&mut self) {
        self.signal = Signal::after(self.acks.len());
        for ack in &self.acks {
            match ack.hosted.lock() {
                Ok(mut partition) => partition.park_for(&ack.awaited, self.signal.waker()),
                Err(_) => self.signal.count_down(),
            }
        }
    }
}

/// Returns the error for slow replicas, once it is time to stop waiting for them.
fn timeout_error(broker: &Broker, deadline: Instant) -> Option<ErrorCode> {
    let is_over = (Instant::now() >= deadline).then_some(ErrorCode::RequestTimedOut);
    if broker.peers.is_cut_off() { Some(ErrorCode::NotLeaderOrFollower) } else { is_over }
}

fn record_outcome(
    response: &mut ProduceResponse,
    ack: &PendingAck,
    outcome: Result<(), ErrorCode>,
) {
    if let Err(code) = outcome {
        ack.hosted.metrics.failed_produce_requests.increment();
        let (topic, partition) = ack.place;
        let result = &mut response.responses[topic].partition_responses[partition];
        result.error_code = code.code();
        result.base_offset = -1;
    }
}
