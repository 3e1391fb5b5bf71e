//! Group membership: the task that keeps a consumer in its group (classic protocol).
//!
//! | state | exit |
//! |---|---|
//! | outside | `Command::Join` → joining |
//! | joining (JoinGroup, then SyncGroup) | an assignment → member; a permanent error → outside |
//! | member | REBALANCE_IN_PROGRESS → asked to rejoin; fenced, removed or not polled in time → outside |
//! | asked to rejoin | `Command::Join` → joining, after the consumer has revoked any partitions that it must give up |
//!
//! The task sends heartbeats in the states "member" and "asked to rejoin", but not while it is
//! joining. It never changes the positions: it sends events to the consumer, which revokes and
//! takes over partitions when it is next polled, and then sends the next command. So a consumer
//! that is not polled delays a rebalance by at most `poll_interval_max`; then the task leaves the
//! group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use protocol::consumer::{Assignment, Subscription};
use protocol::ids::{NodeId, TopicName, TopicPartition};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{
    ApiKey, HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest,
    SyncGroupRequest,
};
use protocol::{ErrorCode, StrBytes};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::assignors::{Assignor, Member};
pub(super) use super::messages::{Command, Event, Identity};
use super::options::ConsumerOptions;
use crate::cluster::{Cluster, ConnectionType, CoordinatorType, TopicSelection};
use crate::connection::Connection;
use crate::error::Error;
use crate::wire::millis;

/// The protocol type of consumers.
const CONSUMER: &str = "consumer";
/// The extra time to wait for the coordinator beyond the rebalance timeout.
const JOIN_SLACK: Duration = Duration::from_secs(5);

/// The consumer's handle to the task.
pub(super) struct Membership {
    pub(super) commands: mpsc::UnboundedSender<Command>,
    pub(super) events: mpsc::UnboundedReceiver<Event>,
    /// The time of the last poll.
    pub(super) polled: Arc<Mutex<Instant>>,
}

impl Membership {
    /// Starts the task, which does not join the group yet.
    pub(super) fn start(cluster: Cluster, group: &str, options: ConsumerOptions) -> Self {
        let (commands, receiver) = mpsc::unbounded_channel();
        let (sender, events) = mpsc::unbounded_channel();
        let polled = Arc::new(Mutex::new(Instant::now()));
        let task = Task {
            cluster,
            group: StrBytes::from_string(group.to_owned()),
            options,
            coordinator: None,
            identity: Identity { member: StrBytes::default(), generation: -1 },
            state: State::Outside,
            events: sender,
            polled: Arc::clone(&polled),
        };
        tokio::spawn(task.run(receiver));
        Self { commands, events, polled }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Outside,
    Member,
    /// The consumer has been asked to rejoin.
    Rejoining,
}

struct Task {
    cluster: Cluster,
    group: StrBytes,
    options: ConsumerOptions,
    /// The last known coordinator, which gets the LeaveGroup request.
    coordinator: Option<NodeId>,
    identity: Identity,
    state: State,
    events: mpsc::UnboundedSender<Event>,
    polled: Arc<Mutex<Instant>>,
}

/// The result of joining.
struct Joined {
    partitions: Vec<TopicPartition>,
    leads: bool,
}

impl Task {
    async fn run(mut self, mut commands: mpsc::UnboundedReceiver<Command>) {
        let mut heartbeat_timer = tokio::time::interval(self.options.heartbeat_interval);
        heartbeat_timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut next: Option<Command> = None;
        loop {
            let command = match next.take() {
                Some(command) => Some(command),
                None => tokio::select! {
                    biased;
                    command = commands.recv() => command,
                    _ = heartbeat_timer.tick(), if self.state != State::Outside => {
                        self.send_heartbeat().await;
                        continue;
                    }
                },
            };
            match command {
                Some(Command::Join { topics, owned }) => {
                    // Joining takes as long as the slowest member. A request to leave must not wait
                    // for that.
                    tokio::select! {
                        biased;
                        joined = self.join(&topics, &owned) => self.joined(joined),
                        command = commands.recv() => next = command.or(Some(leave_without_reply())),
                    }
                    heartbeat_timer.reset();
                }
                Some(Command::Leave(done)) => {
                    self.leave("the consumer is closed").await;
                    // The consumer may have stopped waiting for the reply.
                    let _ = done.send(());
                    return;
                }
                None => return self.leave("the consumer is gone").await,
            }
        }
    }

    fn joined(&mut self, joined: Result<Joined, Error>) {
        match joined {
            Ok(Joined { partitions, leads }) => {
                self.state = State::Member;
                let identity = self.identity.clone();
                self.notify(Event::Assigned { identity, partitions, leads });
            }
            Err(error) => {
                self.state = State::Outside;
                let lost = is_evicted(&error);
                self.notify(if lost { Event::Lost(error) } else { Event::Failed(error) });
            }
        }
    }

    fn notify(&self, event: Event) {
        // If the consumer is gone, the closed command channel will end this task.
        let _ = self.events.send(event);
    }

    /// Sends a heartbeat, and handles a rebalance or the loss of the membership. Leaves if the
    /// consumer was not polled in time.
    async fn send_heartbeat(&mut self) {
        let since_poll = self.polled.lock().elapsed();
        if since_poll > self.options.poll_interval_max {
            self.leave("the consumer's poll timeout has expired").await;
            let operation = "waiting for the application to poll the consumer".into();
            self.notify(Event::Lost(Error::TimedOut { operation, after: since_poll }));
            return;
        }
        let Err(error) = self.heartbeat().await else { return };
        match error.code() {
            Some(ErrorCode::RebalanceInProgress) => {
                if self.state == State::Member {
                    self.state = State::Rejoining;
                    self.notify(Event::Rebalancing);
                }
            }
            Some(ErrorCode::FencedInstanceId) => {
                self.reset();
                self.notify(Event::Failed(error));
            }
            _ if is_evicted(&error) => {
                self.reset();
                self.notify(Event::Lost(error));
            }
            _ => {
                tracing::debug!(%error, "a heartbeat failed; retrying");
                self.forget_coordinator();
            }
        }
    }

    async fn heartbeat(&mut self) -> Result<(), Error> {
        let request = HeartbeatRequest::default()
            .with_group_id(self.group.clone().into())
            .with_generation_id(self.identity.generation)
            .with_member_id(self.identity.member.clone())
            .with_group_instance_id(self.instance());
        let response = self.connection().await?.call(&request).await?;
        Error::check(response.error_code, None, || self.operation("stay in"))
    }

    /// Joins the group. Retries until it succeeds or fails permanently.
    async fn join(
        &mut self,
        topics: &[TopicName],
        owned: &[TopicPartition],
    ) -> Result<Joined, Error> {
        let mut failures = 0;
        loop {
            let error = match self.join_and_sync(topics, owned).await {
                Ok(joined) => return Ok(joined),
                Err(error) => error,
            };
            match error.code() {
                // The coordinator has assigned an id to rejoin with (KIP-394), or another rebalance
                // has begun.
                Some(ErrorCode::MemberIdRequired | ErrorCode::RebalanceInProgress) => continue,
                _ if is_evicted(&error) => {
                    self.reset();
                    if !owned.is_empty() {
                        return Err(error);
                    }
                }
                _ if error.is_retriable() => self.forget_coordinator(),
                _ => return Err(error),
            }
            failures += 1;
            let options = self.cluster.options();
            let random = options.platform.random.fraction();
            tokio::time::sleep(options.backoff.wait(failures, random)).await;
        }
    }

    /// Sends one JoinGroup and one SyncGroup.
    async fn join_and_sync(
        &mut self,
        topics: &[TopicName],
        owned: &[TopicPartition],
    ) -> Result<Joined, Error> {
        let connection = self.connection().await?;
        let request = self.join_request(topics, owned);
        let wait = self.options.poll_interval_max + JOIN_SLACK;
        let version = connection.versions().pick(ApiKey::JoinGroup, connection.address())?;
        let response = connection.send(&request, version, wait).await?.await?;
        if !response.member_id.is_empty() {
            self.identity.member = response.member_id.clone();
        }
        Error::check(response.error_code, None, || self.operation("join"))?;
        self.identity.generation = response.generation_id;
        let leads = response.leader == response.member_id;
        let assignments = if leads && !response.skip_assignment {
            self.assign(&response).await?
        } else {
            Vec::new()
        };
        let partitions = self.sync(&connection, &response, assignments).await?;
        Ok(Joined { partitions, leads })
    }

    fn join_request(&self, topics: &[TopicName], owned: &[TopicPartition]) -> JoinGroupRequest {
        let subscription = Subscription {
            topics: topics.to_vec(),
            owned: owned.to_vec(),
            generation: self.identity.generation,
            ..Subscription::default()
        };
        let metadata = subscription.encode();
        let protocols = self.options.assignors.iter().map(|assignor| {
            JoinGroupRequestProtocol::default()
                .with_name(StrBytes::from_static_str(assignor.name()))
                .with_metadata(metadata.clone())
        });
        JoinGroupRequest::default()
            .with_group_id(self.group.clone().into())
            .with_session_timeout_ms(millis(self.options.session_timeout))
            .with_rebalance_timeout_ms(millis(self.options.poll_interval_max))
            .with_member_id(self.identity.member.clone())
            .with_group_instance_id(self.instance())
            .with_protocol_type(StrBytes::from_static_str(CONSUMER))
            .with_protocols(protocols.collect())
    }

    /// Computes the assignment, as the leader.
    async fn assign(
        &self,
        response: &JoinGroupResponse,
    ) -> Result<Vec<SyncGroupRequestAssignment>, Error> {
        let chosen = response.protocol_name.as_deref().unwrap_or_default();
        let assignor = Assignor::from_name(chosen).ok_or_else(|| {
            Error::refused(self.operation("lead"), ErrorCode::InconsistentGroupProtocol, None)
        })?;
        let mut members = Vec::with_capacity(response.members.len());
        for member in &response.members {
            let subscription = Subscription::decode(&member.metadata)
                .map_err(|error| Error::Invalid(format!("{}: {error}", self.operation("lead"))))?;
            members.push(Member {
                id: member.member_id.to_string(),
                instance: member.group_instance_id.as_ref().map(ToString::to_string),
                topics: subscription.topics,
                owned: subscription.owned,
                generation: subscription.generation,
            });
        }
        let topics: BTreeSet<_> = members.iter().flat_map(|each| &each.topics).cloned().collect();
        let view =
            self.cluster.refresh(TopicSelection::Topics(topics.iter().cloned().collect())).await?;
        let count = |topic: TopicName| {
            let known = view.topics.get(&topic)?;
            Some((topic, i32::try_from(known.partitions.len()).unwrap_or(i32::MAX)))
        };
        let counts: BTreeMap<TopicName, i32> = topics.into_iter().filter_map(count).collect();
        let assignment = assignor.assign(&members, &counts);
        let assignment = assignment.into_iter().map(|(member, partitions)| {
            let bytes = Assignment { partitions, user_data: None }.encode();
            SyncGroupRequestAssignment::default()
                .with_member_id(StrBytes::from_string(member))
                .with_assignment(bytes)
        });
        Ok(assignment.collect())
    }

    async fn sync(
        &self,
        connection: &Connection,
        joined: &JoinGroupResponse,
        assignments: Vec<SyncGroupRequestAssignment>,
    ) -> Result<Vec<TopicPartition>, Error> {
        let request = SyncGroupRequest::default()
            .with_group_id(self.group.clone().into())
            .with_generation_id(self.identity.generation)
            .with_member_id(self.identity.member.clone())
            .with_group_instance_id(self.instance())
            .with_protocol_type(Some(StrBytes::from_static_str(CONSUMER)))
            .with_protocol_name(joined.protocol_name.clone())
            .with_assignments(assignments);
        let wait = self.options.poll_interval_max + JOIN_SLACK;
        let version = connection.versions().pick(ApiKey::SyncGroup, connection.address())?;
        let response = connection.send(&request, version, wait).await?.await?;
        Error::check(response.error_code, None, || self.operation("join"))?;
        let bytes: &Bytes = &response.assignment;
        let assignment = Assignment::decode(bytes)
            .map_err(|error| Error::Invalid(format!("{}: {error}", self.operation("join"))))?;
        Ok(assignment.partitions)
    }

    /// Leaves the group. A static member stays in it, since it is expected to come back.
    async fn leave(&mut self, reason: &'static str) {
        let member = self.identity.member.clone();
        if member.is_empty() || self.options.instance.is_some() {
            return self.reset();
        }
        // Avoid the group's connection, where an unanswered JoinGroup may block the request.
        let Some(coordinator) = self.coordinator else { return self.reset() };
        let connection = self.cluster.node(coordinator, ConnectionType::Ordinary).await;
        let Ok(connection) = connection else { return self.reset() };
        let versions = connection.versions();
        let version = versions.pick(ApiKey::LeaveGroup, connection.address()).unwrap_or(0);
        let request = LeaveGroupRequest::default().with_group_id(self.group.clone().into());
        let request = if version >= 3 {
            let mut identity = MemberIdentity::default().with_member_id(member);
            if version >= 5 {
                identity = identity.with_reason(Some(StrBytes::from_static_str(reason)));
            }
            request.with_members(vec![identity])
        } else {
            request.with_member_id(member)
        };
        if let Err(error) = connection.call(&request).await {
            tracing::debug!(%error, "cannot leave the group; the member will time out");
        }
        self.reset();
    }

    /// Resets the identity and the state after the membership has ended.
    fn reset(&mut self) {
        self.identity = Identity { member: StrBytes::default(), generation: -1 };
        self.state = State::Outside;
    }

    /// Forgets the coordinator, since it may have moved.
    fn forget_coordinator(&mut self) {
        self.coordinator = None;
        self.cluster.forget_coordinator(CoordinatorType::Group, &self.group);
    }

    /// Connects to the coordinator that also receives the commits. A stale coordinator could keep
    /// this member in a group of its own.
    async fn connection(&mut self) -> Result<Connection, Error> {
        let coordinator = self.cluster.coordinator_of(CoordinatorType::Group, &self.group).await?;
        self.coordinator = Some(coordinator);
        self.cluster.node(coordinator, ConnectionType::Group).await
    }

    fn instance(&self) -> Option<StrBytes> {
        self.options.instance.clone().map(StrBytes::from_string)
    }

    fn operation(&self, verb: &str) -> String {
        format!("{verb} group \"{}\"", self.group)
    }
}

/// A Leave command without a consumer to reply to.
fn leave_without_reply() -> Command {
    Command::Leave(oneshot::channel().0)
}

/// Returns whether the coordinator has removed this member.
fn is_evicted(error: &Error) -> bool {
    matches!(error.code(), Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration))
}
