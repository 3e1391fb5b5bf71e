//! The consumer.
//!
//! ```text
//!                    ┌────────────── poll ──────────────┐
//!  group task ─────► events ─► positions ─► fetcher ────► records
//!  (heartbeats)      assign,    offsets to   one fetch
//!                    revoke     read next    per leader
//! ```
//!
//! A [`Consumer`] belongs to one task. Its assignment and positions only change within
//! [`Consumer::poll`], and each call marks the records of the previous one as processed. Between
//! polls, only heartbeats and pending fetches continue.
//!
//! The application either chooses the partitions ([`Consumer::assign`]) or has a group assign them
//! ([`Consumer::subscribe`]).

pub mod assignors;
mod commit;
mod completed_fetch;
mod fetch;
mod group;
mod group_metadata;
mod initial_positions;
mod messages;
mod options;
mod peek;
mod pending_request;
mod positions;
mod rebalance;
mod record;
mod subscription;
mod validation;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use protocol::ids::{LeaderEpoch, Offset, TopicName, TopicPartition};
use tokio::time::Instant;

use crate::boxed;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::offsets::{Committed, OffsetAt};
use fetch::Fetcher;
use group::{Event, Identity, Membership};
use pending_request::{PendingRequest, PendingRequests};
use positions::{Position, Positions};
use subscription::Subscribed;

pub use assignors::Assignor;
pub use group_metadata::GroupMetadata;
pub use options::{ConsumerOptions, Isolation};
pub use peek::Peek;
pub use rebalance::{NoopListener, RebalanceListener};
pub use record::Record;

/// A consumer. It must be created on a tokio runtime, which runs its heartbeats.
pub struct Consumer {
    cluster: Cluster,
    options: ConsumerOptions,
    positions: Positions,
    fetcher: Fetcher,
    subscribed: Subscribed,
    /// The requests that no broker has answered yet.
    pending: PendingRequests,
    membership: Option<Membership>,
    /// The group event being handled. It is kept until it has been fully handled, since the
    /// application may cancel a poll midway.
    unfinished: Option<Event>,
    /// The member id and generation that came with the last assignment.
    identity: Option<Identity>,
    /// True if this member is the group's leader, which assigns the partitions and has to notice
    /// new ones.
    leads: bool,
    /// True if the topics or partitions have changed since the last assignment.
    is_outdated: bool,
    listener: Box<dyn RebalanceListener>,
    /// The time of the next automatic commit.
    commit_at: Option<Instant>,
    /// The time of the next metadata refresh.
    view_until: Instant,
    wants_metadata: bool,
}

impl Consumer {
    /// Creates a consumer without an assignment.
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the consumer takes ownership of its cluster, as the producer does"
    )]
    pub fn new(cluster: Cluster, options: ConsumerOptions) -> Self {
        // Its fetches and its JoinGroup wait at the broker, and must not block other requests.
        let cluster = cluster.with_dedicated_connections();
        let fetcher = Fetcher::new(cluster.clone(), options.clone());
        let now = Instant::now();
        Self {
            fetcher,
            positions: Positions::default(),
            subscribed: Subscribed::Nothing,
            pending: PendingRequests::default(),
            membership: None,
            unfinished: None,
            identity: None,
            leads: false,
            is_outdated: false,
            listener: Box::new(NoopListener),
            commit_at: options.auto_commit.filter(|_| options.group.is_some()).map(|t| now + t),
            view_until: now + options.view_age_max,
            wants_metadata: false,
            cluster,
            options,
        }
    }

    /// Registers a listener for changes of the assignment.
    pub fn listen(&mut self, listener: impl RebalanceListener + 'static) {
        self.listener = Box::new(listener);
    }

    /// Assigns exactly these partitions. Each starts at the group's committed offset. If there is
    /// none, the reset policy applies. [`Consumer::seek`] overrides both.
    pub fn assign(&mut self, partitions: impl IntoIterator<Item = TopicPartition>) {
        self.subscribed = Subscribed::Nothing;
        self.membership = None;
        self.unfinished = None;
        self.pending = PendingRequests::default();
        self.positions = Positions::default();
        for partition in partitions {
            self.positions.add(partition);
        }
    }

    /// Joins the group to consume its share of these topics. Topics that do not exist yet are
    /// included once they do.
    ///
    /// Errors: [`Error::Invalid`] without a group in the options.
    pub fn subscribe(&mut self, topics: impl IntoIterator<Item = TopicName>) -> Result<(), Error> {
        self.start_subscription(Subscribed::topics(topics))
    }

    /// Joins the group to consume its share of all topics whose names match, including future ones.
    ///
    /// Errors: [`Error::Invalid`] without a group in the options.
    pub fn subscribe_pattern(&mut self, pattern: regex::Regex) -> Result<(), Error> {
        self.start_subscription(Subscribed::pattern(pattern))
    }

    /// Waits up to `max_wait` for records, which are in order within each partition. The result is
    /// empty if none arrive in time. Each call marks the records from the previous call as
    /// processed.
    ///
    /// An error applies to the consumer as a whole or to the first partition that fails. Temporary
    /// failures are not reported. The consumer can be polled again after any error.
    #[boxed]
    pub async fn poll(&mut self, max_wait: Duration) -> Result<Vec<Record>, Error> {
        let deadline = Instant::now() + max_wait;
        if let Some(membership) = &self.membership {
            *membership.polled.lock() = Instant::now();
        }
        self.commit_if_due().await;
        loop {
            self.handle_events().await?;
            let in_time = match tokio::time::timeout_at(deadline, self.prepare()).await {
                Ok(Ok(())) => true,
                // A broker that is down may come back: return the records that are available, and
                // retry the failed step later.
                Ok(Err(error)) if error.is_retriable() => {
                    tracing::debug!(%error, "cannot determine yet what to fetch");
                    self.wants_metadata = true;
                    true
                }
                Ok(Err(error)) => return Err(error),
                Err(_) => false,
            };
            while let Some(response) = self.fetcher.try_next_response() {
                self.handle_fetch_response(response)?;
            }
            let records = self.fetcher.drain(&mut self.positions)?;
            if !records.is_empty() || !in_time || Instant::now() >= deadline {
                return match self.fetch_ahead() {
                    // Defer the error. The positions have already advanced, so returning it now
                    // would lose the records.
                    Err(error) if !records.is_empty() => {
                        self.fetcher.defer_error(error);
                        Ok(records)
                    }
                    ahead => ahead.map(|()| records),
                };
            }
            self.wants_metadata |= self.fetcher.send(&self.positions, Instant::now());
            if !self.wait(deadline).await? {
                return Ok(Vec::new());
            }
        }
    }

    /// The assigned partitions.
    pub fn assignment(&self) -> Vec<TopicPartition> {
        self.positions.partitions()
    }

    /// The generation that this consumer belongs to; `None` without a group, or if the group has
    /// removed it.
    pub fn generation(&self) -> Option<i32> {
        self.identity.as_ref().map(|identity| identity.generation)
    }

    /// Returns the identity for
    /// [`send_offsets_to_transaction`](crate::producer::Producer::send_offsets_to_transaction)
    /// (KIP-447).
    ///
    /// Errors: [`Error::Invalid`] without a group.
    pub fn group_metadata(&self) -> Result<GroupMetadata, Error> {
        let identity = self.identity.as_ref();
        Ok(GroupMetadata {
            group: self.group()?.to_string(),
            generation: identity.map_or(-1, |known| known.generation),
            member: identity.map(|known| known.member.to_string()).unwrap_or_default(),
            instance: self.options.instance.clone(),
        })
    }

    /// Returns the offset of the next record to read, if known.
    pub fn position(&self, partition: &TopicPartition) -> Option<Offset> {
        self.positions.offset(partition)
    }

    /// Returns all known positions, in the form that [`Consumer::commit_offsets`] takes.
    pub fn positions(&self) -> Committed {
        self.positions.to_commit()
    }

    /// Returns the partitions in which the reset policy has replaced a position that was out of
    /// range since the last call, each with that position. Retention may have deleted its records.
    pub fn take_out_of_range(&mut self) -> BTreeMap<TopicPartition, Offset> {
        std::mem::take(&mut self.positions.out_of_range)
    }

    /// Returns the end of the partition as of the last fetch: the high watermark, or the last
    /// stable offset.
    pub fn end(&self, partition: &TopicPartition) -> Option<Offset> {
        self.positions.get(partition)?.end
    }

    /// Returns the last temporary failure of a fetch from a partition, unless records have arrived
    /// since.
    pub fn last_error(&self, partition: &TopicPartition) -> Option<&Error> {
        self.positions.get(partition)?.last_error.as_ref()
    }

    /// Seeks to this offset in a partition. Does nothing if the partition is not assigned.
    pub fn seek(&mut self, partition: &TopicPartition, offset: Offset) {
        let epoch = LeaderEpoch::NONE;
        self.positions.set_position(partition, Position::At { offset, epoch });
    }

    /// Seeks to a record that was read earlier. If log truncation has removed it (KIP-320), resumes
    /// where its leader epoch ends, so that records written in its place are not skipped.
    pub fn read_again(&mut self, record: &Record) {
        let position = Position::At { offset: record.offset, epoch: record.leader_epoch };
        self.positions.set_position(&record.partition, position);
    }

    /// Seeks to the start or end of a partition, or to a timestamp.
    pub fn seek_to(&mut self, partition: &TopicPartition, at: OffsetAt) {
        // Discard any pending ListOffsets request, since it may belong to an earlier seek.
        self.pending.resets = PendingRequest::default();
        self.positions.set_position(partition, Position::Resetting(at));
    }

    /// Stops fetching a partition, and keeps its position.
    pub fn pause(&mut self, partition: &TopicPartition) {
        if let Some(state) = self.positions.get_mut(partition) {
            state.paused = true;
        }
    }

    /// Resumes fetching a partition.
    pub fn resume(&mut self, partition: &TopicPartition) {
        if let Some(state) = self.positions.get_mut(partition) {
            state.paused = false;
        }
    }

    /// Commits if automatic commits are enabled, and leaves the group. If the consumer is dropped
    /// instead, it only sends LeaveGroup if the runtime lives long enough. Otherwise the group
    /// waits for the member until `session_timeout`.
    ///
    /// Errors: those of [`Consumer::commit`], unless the group is rebalancing or has removed this
    /// member. In that case other members may read some records again, which every group must be
    /// prepared for.
    #[boxed]
    pub async fn close(mut self) -> Result<(), Error> {
        let committed = match self.options.auto_commit {
            Some(_) if self.options.group.is_some() => self.commit_on_close().await,
            _ => Ok(()),
        };
        if let Some(membership) = self.membership.take() {
            let (done, left) = tokio::sync::oneshot::channel();
            let sent = membership.commands.send(group::Command::Leave(done));
            if sent.is_ok() {
                let limit = self.cluster.options().connection.request_timeout;
                // If leaving times out, the coordinator removes this member when its session
                // expires.
                let _ = tokio::time::timeout(limit, left).await;
            }
        }
        committed
    }

    /// Prepares for fetching. A poll may end before this is done: slow requests are kept as a
    /// [`PendingRequest`], and the next poll continues with them.
    async fn prepare(&mut self) -> Result<(), Error> {
        self.refresh_metadata().await?;
        self.init_positions().await?;
        self.resolve_resets().await?;
        self.validate_positions().await
    }

    /// Sends the next fetches, which are in flight while the application processes its records.
    fn fetch_ahead(&mut self) -> Result<(), Error> {
        self.wants_metadata |= self.fetcher.send(&self.positions, Instant::now());
        match self.fetcher.try_next_response() {
            Some(response) => self.handle_fetch_response(response),
            None => Ok(()),
        }
    }

    /// Waits for a response, a group event, or the time of a retry. Returns `false` after the
    /// deadline.
    async fn wait(&mut self, deadline: Instant) -> Result<bool, Error> {
        // Partitions that failed or wait for metadata are checked again after a moment.
        let backoff = self.cluster.options().backoff.initial;
        let pause = Instant::now() + if self.wants_metadata { backoff } else { backoff * 5 };
        let event = async {
            match &mut self.membership {
                Some(membership) => membership.events.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            Some(response) = self.fetcher.next_response(), if self.fetcher.is_waiting() => {
                self.handle_fetch_response(response)?;
            }
            Some(event) = event => self.unfinished = Some(event),
            () = tokio::time::sleep_until(deadline.min(pause)) => {
                return Ok(Instant::now() < deadline);
            }
        }
        Ok(true)
    }

    fn handle_fetch_response(&mut self, response: fetch::Response) -> Result<(), Error> {
        self.wants_metadata |=
            self.fetcher.handle_response(response, &mut self.positions, Instant::now())?;
        Ok(())
    }

    /// Handles all new events from the group's task.
    async fn handle_events(&mut self) -> Result<(), Error> {
        while let Some(event) = self.next_event() {
            self.unfinished = Some(event.clone());
            let handled = self.handle_event(event).await;
            self.unfinished = None;
            handled?;
        }
        Ok(())
    }

    fn next_event(&mut self) -> Option<Event> {
        let membership = self.membership.as_mut()?;
        if let Some(event) = self.unfinished.take() {
            return Some(event);
        }
        if std::mem::take(&mut self.is_outdated) {
            // Treat the change as if the coordinator had started a rebalance. Rejoining will
            // trigger one.
            Some(Event::Rebalancing)
        } else {
            membership.events.try_recv().ok()
        }
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Consumer")
            .field("group", &self.options.group)
            .field("positions", &self.positions)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::PartitionIndex;
    use tokio::sync::mpsc;

    use super::*;

    fn assert_send<T: Send>(_: &T) {}

    #[tokio::test(start_paused = true)]
    async fn polling_waits_for_an_unreachable_cluster_without_an_error() {
        let dead = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let port = dead.local_addr().expect("a bound listener").port();
        drop(dead);
        let options = crate::ClusterOptions::new(vec![crate::Address::new("127.0.0.1", port)]);
        let in_group = ConsumerOptions::in_group("g");
        let mut consumer = Consumer::new(Cluster::lazily(options), in_group);
        let topic = TopicName::new("t").expect("a valid name");
        consumer.subscribe([topic]).expect("there is a group");
        let began = Instant::now();
        let max_wait = Duration::from_secs(3);
        assert_eq!(consumer.poll(max_wait).await, Ok(Vec::new()));
        assert!(began.elapsed() >= max_wait, "it waits");
    }

    /// Creates a member of a group whose brokers are down, and returns it with the task's ends of
    /// the channels.
    fn member() -> (Consumer, mpsc::UnboundedReceiver<group::Command>, mpsc::UnboundedSender<Event>)
    {
        let options = crate::ClusterOptions::new(vec![crate::Address::new("127.0.0.1", 1)]);
        let mut consumer = Consumer::new(Cluster::lazily(options), ConsumerOptions::in_group("g"));
        let (commands, command_receiver) = mpsc::unbounded_channel();
        let (event_sender, events) = mpsc::unbounded_channel();
        let polled = std::sync::Arc::new(parking_lot::Mutex::new(Instant::now()));
        consumer.membership = Some(Membership { commands, events, polled });
        (consumer, command_receiver, event_sender)
    }

    /// Regression test: a dropped poll stalled the rebalance until the poll interval expired, and
    /// all records were then read again.
    #[tokio::test(start_paused = true)]
    async fn a_rebalance_continues_in_the_next_poll_if_one_is_dropped() {
        let (mut consumer, mut command_receiver, group) = member();
        let partition = TopicPartition {
            topic: TopicName::new("t").expect("a valid name"),
            partition: PartitionIndex(0),
        };
        consumer.positions.add(partition.clone());
        consumer.seek(&partition, Offset(7));
        group.send(Event::Rebalancing).expect("the consumer is there");
        let dropped =
            tokio::time::timeout(Duration::from_millis(10), consumer.poll(Duration::from_secs(60)));
        assert!(dropped.await.is_err(), "it tries to commit");
        assert!(command_receiver.try_recv().is_err());
        consumer.poll(Duration::ZERO).await.expect("there is no error");
        assert!(matches!(command_receiver.try_recv(), Ok(group::Command::Join { .. })));
        assert!(consumer.assignment().is_empty());
    }

    #[tokio::test]
    async fn a_consumer_rejoins_once_when_partitions_are_added() {
        let (mut consumer, mut command_receiver, _group) = member();
        consumer.is_outdated = true;
        consumer.handle_events().await.expect("there is no error");
        assert!(matches!(command_receiver.try_recv(), Ok(group::Command::Join { .. })));
        assert!(command_receiver.try_recv().is_err());
    }

    #[tokio::test]
    async fn a_consumer_may_be_polled_on_any_thread() {
        let address = crate::Address::new("127.0.0.1", 1);
        let options = crate::ClusterOptions::new(vec![address]);
        let mut consumer = Consumer::new(Cluster::lazily(options), ConsumerOptions::default());
        assert_send(&consumer);
        assert_send(&consumer.poll(Duration::ZERO));
        assert_send(&consumer.commit());
        assert_send(&consumer.close());
    }
}
