//! The share consumer: a member of a share group (KIP-932), which reads topics as queues.
//!
//! [`ShareConsumer::poll`] returns records that are locked for this member. The application
//! [acknowledges](ShareConsumer::acknowledge) each one. The next poll sends these acknowledgements,
//! and so does [`ShareConsumer::commit`], which also waits until they are stored. A record without
//! an acknowledgement is delivered again when its lock expires, or when the consumer is closed.

mod membership;
mod records;
mod session;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::time::Duration;

use protocol::StrBytes;
use protocol::fields::text;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName, TopicPartition};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use self::membership::Membership;
use self::session::{Exchange, Purpose, Session};
use crate::boxed;
use crate::cluster::Cluster;
use crate::consumer::Record;
use crate::error::Error;

/// A partition, as the requests of share groups name it.
type TopicIdPartition = (TopicId, PartitionIndex);

/// The settings of a share consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareOptions {
    /// `group.id`.
    pub group: String,
    /// `max.poll.records`: the number of records to ask each leader for.
    pub records_max: i32,
    /// True if that is a strict limit (`share.acquire.mode=record_limit`, KIP-1206). Otherwise,
    /// Apache Kafka acquires whole batches.
    pub is_exact: bool,
    /// `fetch.max.wait.ms`.
    pub fetch_wait: Duration,
    /// `fetch.max.bytes`.
    pub bytes_max: i32,
}

impl ShareOptions {
    /// Returns the defaults of Kafka's client.
    pub fn in_group(group: impl Into<String>) -> Self {
        Self {
            group: group.into(),
            records_max: 500,
            is_exact: false,
            fetch_wait: Duration::from_millis(500),
            bytes_max: 50 << 20,
        }
    }
}

/// A record that is locked for this member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The record.
    pub record: Record,
    /// The number of its deliveries, including this one.
    pub count: i16,
    /// The time at which it was requested. Its lock began no earlier.
    pub requested_at: Instant,
    /// The broker that has locked it.
    pub leader: NodeId,
    topic: TopicId,
}

/// A member's decision on a record, with Kafka's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record. The consumer sends this by itself.
    Gap = 0,
    /// The record was processed.
    Accept = 1,
    /// The record should be delivered again.
    Release = 2,
    /// The record cannot be processed.
    Reject = 3,
    /// The member needs another lock duration (KIP-1222).
    Renew = 4,
}

/// The leader's answer to the acknowledgements on records of one partition.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The partition.
    pub partition: TopicPartition,
    /// The offsets, with their acknowledgements.
    pub acknowledge_types: Vec<(Range<i64>, AcknowledgeType)>,
    /// After an error, the records may be delivered again.
    pub result: Result<(), Error>,
}

/// A member of a share group. It belongs to one task; only its heartbeats and its pending requests
/// continue between calls.
pub struct ShareConsumer {
    cluster: Cluster,
    options: ShareOptions,
    member: StrBytes,
    assignments: mpsc::UnboundedReceiver<Result<Vec<TopicIdPartition>, Error>>,
    heartbeats: JoinSet<()>,
    assigned: Vec<TopicIdPartition>,
    sessions: BTreeMap<NodeId, Session>,
    exchanges: JoinSet<Exchange>,
    received: Vec<Delivery>,
    /// An error that the next poll without records returns.
    failure: Option<Error>,
    listener: Box<dyn FnMut(&Outcome) + Send + Sync>,
    /// The time at which to refresh the metadata, if it is stale.
    refresh_at: Option<Instant>,
}

impl fmt::Debug for ShareConsumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ShareConsumer").field("member", &self.member).finish_non_exhaustive()
    }
}

impl ShareConsumer {
    /// Joins the group in the background, and subscribes to these topics.
    pub fn new(cluster: &Cluster, options: ShareOptions, topics: Vec<TopicName>) -> Self {
        let cluster = cluster.with_dedicated_connections();
        let member = text(&cluster.options().platform.random.text());
        let (sender, assignments) = mpsc::unbounded_channel();
        let mut heartbeats = JoinSet::new();
        heartbeats.spawn(
            Membership {
                cluster: cluster.clone(),
                group: text(&options.group),
                member: member.clone(),
            }
            .run(topics, sender),
        );
        Self {
            cluster,
            options,
            member,
            assignments,
            heartbeats,
            assigned: Vec::new(),
            sessions: BTreeMap::new(),
            exchanges: JoinSet::new(),
            received: Vec::new(),
            failure: None,
            listener: Box::new(|_| ()),
            refresh_at: None,
        }
    }

    /// Calls `listener` with the outcome of all acknowledgements, from within the consumer's
    /// methods.
    pub fn listen(&mut self, listener: impl FnMut(&Outcome) + Send + Sync + 'static) {
        self.listener = Box::new(listener);
    }

    /// Sends the acknowledgements so far, and returns records; none if there are none within
    /// `max_wait`. It may be cancelled.
    ///
    /// # Errors
    ///
    /// Fails if the cluster refuses the group or a topic permanently, or if a batch is damaged.
    /// Temporary failures are retried.
    #[boxed]
    pub async fn poll(&mut self, max_wait: Duration) -> Result<Vec<Delivery>, Error> {
        let deadline = Instant::now() + max_wait;
        loop {
            while let Some(Ok(exchange)) = self.exchanges.try_join_next() {
                self.finish(exchange);
            }
            if !self.received.is_empty() {
                self.send(Purpose::Acknowledge);
                return Ok(std::mem::take(&mut self.received));
            }
            self.failure.take().map_or(Ok(()), Err)?;
            self.send(Purpose::Fetch);
            let wake_at = self.refresh_at.map_or(deadline, |at| at.min(deadline));
            tokio::select! {
                biased;
                Some(assigned) = self.assignments.recv() => self.assigned = assigned?,
                Some(Ok(exchange)) = self.exchanges.join_next() => {
                    self.finish(exchange);
                    if !self.received.is_empty() {
                        return Ok(std::mem::take(&mut self.received));
                    }
                }
                () = sleep_until(wake_at) => {}
            }
            if self.refresh_at.take_if(|at| *at <= Instant::now()).is_some() {
                drop(timeout(REFRESH_WAIT_MAX, self.cluster.refresh_known()).await);
                for session in self.sessions.values_mut() {
                    session.is_paused = false;
                }
            }
            if Instant::now() >= deadline {
                return Ok(Vec::new());
            }
        }
    }

    /// Records the acknowledgement of a record. The next request to its leader sends it.
    pub fn acknowledge(&mut self, delivery: &Delivery, acknowledge_type: AcknowledgeType) {
        let Record { partition, offset, .. } = &delivery.record;
        self.sessions.entry(delivery.leader).or_default().record_acknowledgement(
            (delivery.topic, partition),
            offset.get()..offset.get() + 1,
            acknowledge_type,
        );
    }

    /// Sends the acknowledgements so far, and waits until the leaders have answered.
    ///
    /// # Errors
    ///
    /// Returns the first failure, such as INVALID_RECORD_STATE for a lock that has expired.
    #[boxed]
    pub async fn commit(&mut self) -> Result<(), Error> {
        self.drain(Purpose::Acknowledge).await
    }

    /// Commits, releases the other records, and leaves the group.
    ///
    /// # Errors
    ///
    /// As for [`Self::commit`].
    #[boxed]
    pub async fn close(mut self) -> Result<(), Error> {
        let committed = self.drain(Purpose::Close).await;
        self.heartbeats.shutdown().await;
        let cluster = self.cluster.clone();
        let group = text(&self.options.group);
        // If leaving times out, the coordinator removes this member when its session expires.
        let limit = cluster.options().connection.request_timeout;
        drop(timeout(limit, Membership { cluster, group, member: self.member }.leave()).await);
        committed
    }

    async fn drain(&mut self, purpose: Purpose) -> Result<(), Error> {
        let mut result = Ok(());
        loop {
            self.send(purpose);
            if self.sessions.values().all(|session| session.is_done(purpose)) {
                return result;
            }
            let exchange =
                self.exchanges.join_next().await.and_then(Result::ok).ok_or(Error::Closed)?;
            result = result.and(self.finish(exchange).map_or(Ok(()), Err));
        }
    }

    /// Sends a request to each leader that has none in flight, if there is anything to fetch or
    /// acknowledge.
    fn send(&mut self, purpose: Purpose) {
        let view = self.cluster.view();
        let mut wanted = BTreeMap::<NodeId, BTreeMap<TopicIdPartition, TopicPartition>>::new();
        if purpose == Purpose::Fetch {
            for &(id, index) in &self.assigned {
                let partition =
                    view.topic_name("", id).map(|topic| TopicPartition { topic, partition: index });
                if let Some(partition) = partition
                    && let Some(known) = view.partition(&partition)
                    && let Some(leader) = known.leader
                {
                    wanted.entry(leader).or_default().insert((id, index), partition);
                } else {
                    // The topic or its leader is unknown, so the metadata is stale.
                    let backoff = self.cluster.options().backoff.initial;
                    self.refresh_at.get_or_insert(Instant::now() + backoff);
                }
            }
        }
        for leader in wanted.keys() {
            self.sessions.entry(*leader).or_default();
        }
        for (leader, session) in &mut self.sessions {
            let partitions = wanted.remove(leader).unwrap_or_default();
            if let Some(request) =
                session.next_request(purpose, partitions, (&self.options, &self.member))
            {
                self.exchanges.spawn(request.send(self.cluster.clone(), *leader));
            }
        }
    }

    /// Handles a response. Returns the first failure of its acknowledgements.
    fn finish(&mut self, mut exchange: Exchange) -> Option<Error> {
        let session = self.sessions.entry(exchange.leader).or_default();
        for error in session.finish(&mut exchange, &mut self.received) {
            if error.is_retriable() {
                tracing::debug!(%error, "a share fetch has failed");
                session.is_paused = true;
                self.refresh_at
                    .get_or_insert(Instant::now() + self.cluster.options().backoff.initial);
            } else {
                self.failure = Some(error);
            }
        }
        for outcome in exchange.outcomes.values() {
            (self.listener)(outcome);
        }
        exchange.outcomes.into_values().find_map(|outcome| outcome.result.err())
    }
}

/// The maximum time for which a poll waits for metadata.
const REFRESH_WAIT_MAX: Duration = Duration::from_secs(5);
