//! The acknowledgements that a produce request with `acks=all` is still waiting for, and the
//! handovers that have refused its records.
//!
//! This is the counterpart of Kafka's `DelayedProduce`. All partitions of a request count down one
//! latch, so the request is woken once, and not once for each partition. A wake-up is only a hint:
//! the outcome is always read from the partition, under its lock.

use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use engine::partition::{AwaitedAck, Lease};
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use protocol::messages::ProduceResponse;
use tokio::time::{Instant, timeout_at};

use crate::Broker;
use crate::logs::hosted::HostedPartition;
use crate::logs::signal::Signal;

/// The interval at which the broker checks whether it has lost its lease. In-sync replicas normally
/// respond in milliseconds.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum time for which a refusal waits for the end of a handover, which normally takes
/// milliseconds.
const SUCCESSOR_WAIT_MAX: Duration = Duration::from_secs(1);

/// The partitions that have not acknowledged yet, and the signal that they share.
pub(in crate::api) struct PendingAcks {
    signal: Arc<Signal>,
    /// The initial count of the signal: one for each partition of the request.
    expected: usize,
    acks: Vec<PendingAck>,
    /// The partitions that have refused records because they are sealed.
    sealed: Vec<Arc<HostedPartition>>,
}

struct PendingAck {
    hosted: Arc<HostedPartition>,
    awaited: AwaitedAck,
    /// The position of its result in the response: topic, partition.
    position: (usize, usize),
}

impl PendingAck {
    /// Returns the result, or `None` if it is pending. `has_timed_out` is true once the wait for
    /// replicas has timed out.
    fn outcome(
        &self,
        has_timed_out: bool,
        lease: &Lease,
        now: TimestampMs,
    ) -> Option<Result<(), ErrorCode>> {
        let mut partition = match self.hosted.lock() {
            Ok(partition) => partition,
            Err(code) => return Some(Err(code)),
        };
        // This error applies only if replicas still lack the records.
        let replication_error = if partition.has_lost_lease(lease) {
            Some(ErrorCode::NotLeaderOrFollower)
        } else if has_timed_out {
            Some(ErrorCode::RequestTimedOut)
        } else {
            None
        };
        partition.produce_result(&self.awaited, replication_error, now)
    }

    fn has_lost_lease(&self, lease: &Lease) -> bool {
        self.hosted.lock_briefly().is_ok_and(|partition| partition.has_lost_lease(lease))
    }
}

impl PendingAcks {
    /// Creates an empty list for at most this many partitions.
    pub(in crate::api) fn with_capacity(partitions: usize) -> Self {
        let signal = Signal::after(partitions);
        Self { signal, expected: partitions, acks: Vec::new(), sealed: Vec::new() }
    }

    /// Returns the waker to register with a partition.
    pub(in crate::api) fn waker(&self) -> Waker {
        self.signal.waker()
    }

    pub(in crate::api) fn is_empty(&self) -> bool {
        self.acks.is_empty() && self.sealed.is_empty()
    }

    /// Delays the response until a partition's handover has ended, so that it names the next leader
    /// (KIP-951). Otherwise the client would back off, and then ask for the metadata.
    pub(in crate::api) fn await_successor(&mut self, hosted: Arc<HostedPartition>) {
        self.sealed.push(hosted);
    }

    /// Adds a partition that has not acknowledged yet. [`Self::waker`] must already be registered
    /// with it.
    pub(in crate::api) fn push(
        &mut self,
        hosted: Arc<HostedPartition>,
        awaited: AwaitedAck,
        position: (usize, usize),
    ) {
        debug_assert!(self.acks.len() < self.expected, "the signal counts every partition");
        self.acks.push(PendingAck { hosted, awaited, position });
    }

    /// Requests the syncs of all partitions together, so that they share one write to the journal.
    pub(in crate::api) fn request_syncs(&self, broker: &Broker) {
        for ack in &self.acks {
            if ack.awaited.needs_sync {
                broker.partitions.flush_queue.enqueue(&ack.hosted);
            }
        }
    }

    /// Waits for all partitions, and writes the errors into the response. Partitions whose replicas
    /// are too slow fail once `timeout` has elapsed from `since`, or sooner if their lease is lost.
    /// Partitions that are waiting only for the local disk must not time out, because the client
    /// would resend records that are already stored.
    ///
    /// The future is first polled when all earlier responses have been sent, but the timeout counts
    /// from `since`.
    pub(in crate::api) async fn await_all(
        mut self,
        broker: &Broker,
        mut response: ProduceResponse,
        since: Instant,
        timeout: Duration,
    ) -> ProduceResponse {
        let _waiting = broker.node.metrics.totals.waiting_produces.hold();
        // Partitions that have failed, or were acknowledged at once, never wake the signal.
        for _ in self.acks.len()..self.expected {
            self.signal.count_down();
        }
        if !self.sealed.is_empty() {
            Box::pin(await_handovers(broker, &self.sealed, since + SUCCESSOR_WAIT_MAX)).await;
        }
        let deadline = since + timeout;
        let mut check_at = since + CHECK_INTERVAL;
        let mut has_timed_out = false;
        loop {
            // The lease matters only if the wait is long, so it is read only after a timer.
            let mut lease = Lease::Confirmed;
            if has_timed_out {
                // The remaining partitions wait only for the local disk, which has no deadline.
                self.signal.fired().await;
            } else if timeout_at(check_at.min(deadline), self.signal.fired()).await.is_err() {
                has_timed_out = Instant::now() >= deadline;
                check_at = Instant::now() + CHECK_INTERVAL;
                lease = broker.node.peers.lease.current();
                let has_lost_lease = self.has_lost_any_lease(&lease);
                if !has_timed_out && !has_lost_lease {
                    continue;
                }
            }
            let now = broker.node.platform.clock.wall();
            self.collect_outcomes(&mut response, has_timed_out, &lease, now);
            if self.acks.is_empty() {
                return response;
            }
            self.park_again();
        }
    }

    fn has_lost_any_lease(&self, lease: &Lease) -> bool {
        // A confirmed lease covers all partitions, which spares their locks.
        !lease.is_confirmed() && self.acks.iter().any(|ack| ack.has_lost_lease(lease))
    }

    /// Removes the partitions that have an outcome, and writes their errors into the response.
    fn collect_outcomes(
        &mut self,
        response: &mut ProduceResponse,
        has_timed_out: bool,
        lease: &Lease,
        now: TimestampMs,
    ) {
        self.acks.retain(|ack| {
            let Some(outcome) = ack.outcome(has_timed_out, lease, now) else { return true };
            // The response has the successful result since the append.
            if let Err(code) = outcome {
                record_failure(response, ack, code);
            }
            false
        });
    }

    /// Registers a new waker with the remaining partitions, after their timeout has expired or an
    /// acknowledgement has become invalid (because the topic's `write.caching` has changed).
    fn park_again(&mut self) {
        self.signal = Signal::after(self.acks.len());
        for ack in &self.acks {
            match ack.hosted.lock() {
                Ok(mut partition) => partition.park_for(&ack.awaited, self.signal.waker()),
                // The next iteration reports the error.
                Err(_) => self.signal.count_down(),
            }
        }
    }
}

/// Waits until none of these partitions is sealed, or until the deadline.
async fn await_handovers(broker: &Broker, sealed: &[Arc<HostedPartition>], deadline: Instant) {
    let is_sealed = |hosted: &Arc<HostedPartition>| {
        hosted.lock_briefly().is_ok_and(|partition| partition.is_sealed())
    };
    // Subscribe before the first check, so that no change between the two is missed.
    let mut reconciled = broker.partitions.registry.changed.subscribe();
    while sealed.iter().any(is_sealed) {
        if timeout_at(deadline, reconciled.changed()).await.is_err() {
            return;
        }
    }
}

/// Replaces the successful result of an append with an error.
fn record_failure(response: &mut ProduceResponse, ack: &PendingAck, code: ErrorCode) {
    ack.hosted.metrics.failed_produce_requests.increment();
    let (topic, partition) = ack.position;
    let result = &mut response.responses[topic].partition_responses[partition];
    debug_assert_eq!(result.error_code, 0, "only a successful append is pending, and only once");
    result.error_code = code.code();
    result.base_offset = -1;
}
