//! The inputs of the health report on pipelines: refused requests, the timing of writes, and
//! lagging groups.
//!
//! All durations are in milliseconds. They are relative to the response, so the clocks of the
//! brokers need not agree.

use super::{Backlog, ClientError, Dropouts, messages};
use crate::acl::{CLUSTER_NAME, ResourceType};

messages! {
    /// Asks a broker for its facts about pipelines. The broker responds from its memory, without a
    /// disk or another broker.
    #[derive(Debug, Default)]
    DescribePipelines {
        /// Limits the response to the writes to these topics. If it is empty, the response has all
        /// facts.
        topics: Vec<String>,
    }

    /// The facts that one broker has about pipelines.
    #[derive(Debug, Default)]
    Pipelines {
        /// The refusals of the last minutes.
        refusals: Vec<Refusal>,
        /// The topics that clients have written through this broker since it started.
        topics: Vec<TopicWrites>,
        /// The backlogs that [need attention](Backlog::needs_attention), as of the last
        /// measurement.
        backlogs: Vec<Backlog>,
        /// The groups from which consumers have recently dropped out.
        dropouts: Vec<Dropouts>,
        /// The limits that clients have reached, or are about to reach.
        limits: Vec<LimitUsage>,
        /// The groups whose consumers spend most of their time waiting for offset commits.
        commit_waits: Vec<CommitWait>,
        /// The share groups in which most jobs have recently failed, in this broker's partitions.
        failed_jobs: Vec<FailedJobs>,
        /// The share groups whose dead letters this broker cannot write.
        dead_letter_failures: Vec<DeadLetterFailure>,
        /// The members of the setting `health.dismissed.findings`.
        dismissals: Vec<String>,
        /// The time of this broker's clock, in milliseconds since 1970. It dates dismissals.
        wall_time_ms: i64,
        /// True if the user may not see all facts.
        is_restricted: bool,
    }

    /// The name of a client, for all its connections.
    #[derive(Debug, Default, PartialOrd, Ord)]
    ClientName {
        /// The IP address.
        address: String,
        /// The principal, such as `User:ada`. Empty if a login has failed without naming a user
        /// that exists.
        principal: String,
        /// The client id.
        client_id: String,
    }

    /// The timing of a series of events, such as the writes of a client.
    #[derive(Copy, Debug, Default)]
    EventTiming {
        /// The time since the last event.
        idle_ms: i64,
        /// The time from the first event to the last.
        span_ms: i64,
        /// The number of seconds in which there was an event.
        active_seconds: i64,
        /// The longest recent time between two events.
        pause_ms: i64,
    }

    /// A series of equal errors with which a broker has refused a client.
    #[derive(Debug, Default)]
    Refusal {
        /// The client.
        client: ClientName,
        /// The error.
        error: ClientError,
        /// The group that the client may not use, or cannot join; otherwise empty.
        group: String,
        /// The topic that keeps a missing one from being created, because their names differ only
        /// in `.` and `_`; otherwise empty.
        colliding_topic: String,
        /// True if a login has failed for a user of the broker's `sasl.jaas.config`.
        is_configured_user: bool,
        /// The times of the errors.
        timing: EventTiming,
    }

    /// The use of one limit of a broker.
    #[derive(Debug, Default)]
    LimitUsage {
        /// The broker's id.
        broker: i32,
        /// The [name](Limit::name) of the limit.
        limit: String,
        /// The principal or the address that uses the most of it, or was refused.
        tenant: String,
        /// The amount in use, in bytes or connections.
        used: i64,
        /// The stored state of all other tenants, and that from before a restart, in bytes.
        used_by_others: i64,
        /// The amount at which the broker refuses more.
        max: i64,
        /// The present value of the setting that raises the limit.
        setting: i64,
        /// True if the limit has refused a client within the last minute.
        is_refusing: bool,
    }

    /// The time that a consumer of a group spends waiting for its offset commits.
    #[derive(Debug, Default)]
    CommitWait {
        /// The group.
        group: String,
        /// The rate of the consumer's commits.
        commits_per_second: i32,
        /// The share of the consumer's time, from 0 to 100.
        percent: i32,
        /// True if each commit waits for a sync, as it does without `write.caching`.
        is_synced: bool,
    }

    /// The jobs on which a share group has given up, since more began to fail than were accepted.
    #[derive(Debug, Default)]
    FailedJobs {
        /// The group.
        group: String,
        /// The topic.
        topic: String,
        /// The time since the first of them.
        lasted_ms: i64,
        /// The number that a member has rejected.
        rejected: i64,
        /// The number that a member has released in their last delivery.
        released: i64,
        /// The number whose lock has expired in their last delivery.
        timed_out: i64,
        /// The number whose member has lost its session in their last delivery.
        disconnected: i64,
        /// True if the group has a dead letter topic.
        has_dead_letters: bool,
    }

    /// A series of failed attempts to write the dead letters of a share group.
    #[derive(Debug, Default)]
    DeadLetterFailure {
        /// The group.
        group: String,
        /// The topic from which the dead letters come.
        topic: String,
        /// The reason for the last failure, as a phrase.
        reason: String,
        /// The time from the first attempt to the last.
        span_ms: i64,
    }

    /// The writes to a topic.
    #[derive(Debug, Default)]
    TopicWrites {
        /// The topic.
        topic: String,
        /// The writes of all clients together.
        timing: EventTiming,
        /// The time since the last leader change in any of its partitions; 0 while one has none.
        since_leader_change_ms: i64,
        /// The clients that have written it.
        writers: Vec<Writer>,
        /// True if the broker lacked the memory to track some of those clients.
        has_untracked_writers: bool,
    }

    /// The writes of one client to a topic.
    #[derive(Debug, Default)]
    Writer {
        /// The client.
        client: ClientName,
        /// The times of its writes.
        timing: EventTiming,
    }
}

/// A limit with which a broker protects its memory and its file descriptors from clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// The memory for groups, transactional ids and producer ids.
    StoredState,
    /// The memory for the sessions and windows of share groups.
    Sessions,
    /// The memory for requests and unsent responses.
    Requests,
    /// `max.connections`, or the number of connections that fit into the memory.
    Connections,
    /// `max.connections` with the prefix of a listener.
    ListenerConnections,
    /// `max.connections.per.ip`.
    ConnectionsPerIp,
    /// `max.connection.creation.rate`, or the quota of an address.
    ConnectionRate,
    /// The process's limit on open files.
    FileDescriptors,
}

impl Limit {
    /// All limits.
    pub const ALL: [Self; 8] = [
        Self::StoredState,
        Self::Sessions,
        Self::Requests,
        Self::Connections,
        Self::ListenerConnections,
        Self::ConnectionsPerIp,
        Self::ConnectionRate,
        Self::FileDescriptors,
    ];

    /// Returns its name on the wire and in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::StoredState => "stored_state",
            Self::Sessions => "sessions",
            Self::Requests => "requests",
            Self::Connections => "connections",
            Self::ListenerConnections => "listener_connections",
            Self::ConnectionsPerIp => "connections_per_ip",
            Self::ConnectionRate => "connection_rate",
            Self::FileDescriptors => "file_descriptors",
        }
    }

    /// Returns the limit with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|limit| limit.name() == name)
    }
}

impl FailedJobs {
    /// Returns the number of jobs.
    pub fn total(&self) -> i64 {
        let counts = [self.rejected, self.released, self.timed_out, self.disconnected];
        counts.into_iter().fold(0, i64::saturating_add)
    }

    /// Adds later failures, or those that another broker has seen.
    pub fn add(&mut self, other: &Self) {
        self.lasted_ms = self.lasted_ms.max(other.lasted_ms);
        self.rejected = self.rejected.saturating_add(other.rejected);
        self.released = self.released.saturating_add(other.released);
        self.timed_out = self.timed_out.saturating_add(other.timed_out);
        self.disconnected = self.disconnected.saturating_add(other.disconnected);
        self.has_dead_letters = other.has_dead_letters;
    }
}

impl Pipelines {
    /// Removes the facts that a user may not see. `may_describe` has the permissions of that user,
    /// whose name is `principal`. The dismissals remain, because only `client::health` reads them.
    pub fn restrict(&mut self, principal: &str, may_describe: impl Fn(ResourceType, &str) -> bool) {
        let sees_all_clients = may_describe(ResourceType::Cluster, CLUSTER_NAME);
        let may_see = |client: &ClientName| sees_all_clients || client.principal == principal;
        let before = (self.topics.len(), self.backlogs.len(), self.failed_jobs.len());
        self.refusals.retain(|refusal| may_see(&refusal.client));
        for Refusal { error, group, colliding_topic, .. } in &mut self.refusals {
            for (resource, name) in [
                (ResourceType::Topic, &mut error.topic),
                (ResourceType::Topic, colliding_topic),
                (ResourceType::Group, group),
            ] {
                if !name.is_empty() && !may_describe(resource, name) {
                    name.clear();
                }
            }
        }
        self.topics.retain(|topic| may_describe(ResourceType::Topic, &topic.topic));
        for topic in &mut self.topics {
            topic.writers.retain(|writer| may_see(&writer.client));
        }
        self.backlogs.retain(|backlog| {
            may_describe(ResourceType::Group, &backlog.group)
                && may_describe(ResourceType::Topic, &backlog.topic)
        });
        let may_see_queue = |group: &str, topic: &str| {
            may_describe(ResourceType::Group, group) && may_describe(ResourceType::Topic, topic)
        };
        self.failed_jobs.retain(|jobs| may_see_queue(&jobs.group, &jobs.topic));
        self.dead_letter_failures.retain(|failure| may_see_queue(&failure.group, &failure.topic));
        self.limits.retain(|usage| sees_all_clients || usage.tenant == principal);
        self.dropouts.retain(|dropouts| may_describe(ResourceType::Group, &dropouts.group));
        self.commit_waits.retain(|wait| may_describe(ResourceType::Group, &wait.group));
        self.is_restricted |= !sees_all_clients
            || before != (self.topics.len(), self.backlogs.len(), self.failed_jobs.len());
    }
}
