//! Batches: all records that a producer has accepted and that are still waiting for an outcome.
//!
//! There is one [`Queue`] per partition. The producer's handles append to it, and the sender takes
//! batches from it; both hold a lock for a short time. The logic is pure: time is an argument.

use std::collections::BTreeMap;

use indexmap::IndexMap;
use protocol::ids::{NodeId, TimestampMs, TopicName, TopicPartition};
use tokio::time::Instant;

use super::batch::{Batch, Identity};
use super::delivery::SharedOutcome;
use super::listener::UserData;
use super::queue::{Appended, Limits, Queue};
use super::record::Record;
use crate::error::Error;

/// The next actions of the sender.
#[derive(Debug, Default)]
pub(super) struct Plan {
    /// The batches to send to each broker, in one request.
    pub(super) sends: BTreeMap<NodeId, Vec<Batch>>,
    /// Batches that failed before they were sent.
    pub(super) expired: Vec<(Batch, Error)>,
    /// Topics with batches to send but without a leader.
    pub(super) leaderless: Vec<TopicName>,
    /// Partitions that must first be added to the transaction.
    pub(super) unregistered: Vec<TopicPartition>,
    /// True if a partition needs a new epoch.
    pub(super) wants_identity: bool,
    /// The time at which to check again, unless an event wakes the sender earlier.
    pub(super) wake_at: Option<Instant>,
}

/// The brokers that batches can be sent to, and the producer's identity.
pub(super) struct SendContext<'a> {
    /// Returns the leader of a partition, according to the metadata.
    pub(super) leader: &'a dyn Fn(&TopicPartition) -> Option<NodeId>,
    /// Returns whether a broker accepts another request now.
    pub(super) is_free: &'a dyn Fn(NodeId) -> bool,
    /// The producer's identity; `Err` while it is unknown and nothing can be sent.
    pub(super) identity: Result<Option<Identity>, ()>,
    /// Returns whether records can be sent to a partition: it must have been added to the
    /// transaction.
    pub(super) is_registered: &'a dyn Fn(&TopicPartition) -> bool,
    /// The maximum size of a request.
    pub(super) request_bytes: usize,
}

/// The queues of all partitions.
#[derive(Debug)]
pub(super) struct Batches {
    pub(super) limits: Limits,
    queues: IndexMap<TopicPartition, Queue>,
    /// The number of callers that are waiting for a flush.
    pub(super) flushes: usize,
    /// The queue at which the next plan begins. It rotates, so that full requests do not always
    /// leave out the same partitions.
    first_queue: usize,
    /// The index of the queue that got the last record.
    recent: usize,
}

impl Batches {
    pub(super) fn new(limits: Limits) -> Self {
        Self { limits, queues: IndexMap::new(), flushes: 0, first_queue: 0, recent: 0 }
    }

    /// Adds a record to its partition.
    pub(super) fn append(
        &mut self,
        now: Instant,
        timestamp: TimestampMs,
        partition: &TopicPartition,
        record: &Record,
        user_data: Option<UserData>,
    ) -> Appended {
        let index = self.queue_index(partition);
        let (_, queue) = self.queues.get_index_mut(index).expect("the partition has a queue");
        queue.append(now, timestamp, record, user_data, &self.limits)
    }

    /// Returns the index of the partition's queue, which is created for its first record. Records
    /// without a key go to the same partition for a long time, so this checks the last queue first.
    fn queue_index(&mut self, partition: &TopicPartition) -> usize {
        if self.queues.get_index(self.recent).is_some_and(|(known, _)| known == partition) {
            return self.recent;
        }
        let known = self.queues.get_index_of(partition);
        self.recent = known.unwrap_or_else(|| {
            self.queues.insert_full(partition.clone(), Queue::new(partition.clone())).0
        });
        self.recent
    }

    /// Returns the partition's queue, which exists for every batch that was taken.
    pub(super) fn queue(&mut self, partition: &TopicPartition) -> &mut Queue {
        self.queues.get_mut(partition).expect("batches come from queues, which are never removed")
    }

    /// Decides which batches to send now: at most one batch per partition and one request per
    /// broker.
    pub(super) fn plan(&mut self, now: Instant, context: &SendContext<'_>) -> Plan {
        let mut plan = Plan::default();
        let mut bytes_per_broker: BTreeMap<NodeId, usize> = BTreeMap::new();
        let count = self.queues.len();
        for step in 0..count {
            let (partition, queue) = self
                .queues
                .get_index_mut((self.first_queue + step) % count)
                .expect("the index is below the count");
            plan.expired.extend(queue.expire(now, &self.limits));
            if queue.is_idle() {
                continue;
            }
            plan.wake_by(queue.expires_at(&self.limits));
            let Some(due) = queue.due(&self.limits, self.flushes > 0) else { continue };
            if due > now {
                plan.wake_by(Some(due));
                continue;
            }
            let Some(leader) = (context.leader)(partition) else {
                plan.leaderless.push(partition.topic.clone());
                continue;
            };
            let Ok(identity) = context.identity else {
                plan.wants_identity = true;
                continue;
            };
            if !(context.is_registered)(partition) {
                plan.unregistered.push(partition.clone());
                continue;
            }
            let broker_bytes = bytes_per_broker.entry(leader).or_default();
            if !(context.is_free)(leader) || *broker_bytes >= context.request_bytes {
                continue;
            }
            match queue.take(identity) {
                Some(batch) => {
                    *broker_bytes += batch.bytes;
                    plan.sends.entry(leader).or_default().push(batch);
                }
                None => plan.wants_identity |= queue.wants_identity(identity),
            }
        }
        self.first_queue = if count == 0 { 0 } else { (self.first_queue + 1) % count };
        plan
    }

    /// Returns futures of the outcomes of all pending batches.
    pub(super) fn outcome_futures(&self) -> Vec<SharedOutcome> {
        self.queues.values().flat_map(Queue::outcome_futures).collect()
    }

    /// Returns whether every batch has been delivered or has failed.
    pub(super) fn is_idle(&self) -> bool {
        self.queues.values().all(Queue::is_idle)
    }

    /// Removes the waiting batches of these partitions, which the caller must fail.
    pub(super) fn abandon(&mut self, which: impl Fn(&TopicPartition) -> bool) -> Vec<Batch> {
        let chosen = self.queues.iter_mut().filter(|(partition, _)| which(partition));
        chosen.flat_map(|(_, queue)| queue.abandon()).collect()
    }

    /// Records why the batches of these partitions cannot be sent.
    pub(super) fn record_blocked(
        &mut self,
        which: impl Fn(&TopicPartition) -> bool,
        error: &Error,
    ) {
        let chosen = self.queues.iter_mut().filter(|(partition, _)| which(partition));
        for (_, queue) in chosen {
            queue.record_blocked(error.clone());
        }
    }
}

impl Plan {
    fn wake_by(&mut self, at: Option<Instant>) {
        self.wake_at = match (self.wake_at, at) {
            (Some(a), Some(b)) => Some(a.min(b)),
            (a, b) => a.or(b),
        };
    }
}
