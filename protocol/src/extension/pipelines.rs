//! The facts from which the verdict judges pipelines: refusals, the rhythm of writes, and groups in trouble.
//!
//! All durations are in milliseconds. They are relative to the response, so the clocks of the brokers need not agree.

use super::{Backlog, ClientError, messages};
use crate::acl::{CLUSTER_NAME, ResourceType};

messages! {
    /// Asks a broker for its facts about pipelines. The broker responds from its memory, without a disk or another broker.
    #[derive(Debug, Default)]
    DescribePipelines {
        /// Limits the response to the writes to these topics. If it is empty, the response has all facts.
        topics: Vec<String>,
    }

    /// The facts that one broker has about pipelines.
    #[derive(Debug, Default)]
    Pipelines {
        /// The refusals of the last minutes.
        refusals: Vec<Refusal>,
        /// The topics that clients have written through this broker since it started.
        topics: Vec<TopicWrites>,
        /// The backlogs that [are troubled](Backlog::is_troubled), as of the last measurement.
        backlogs: Vec<Backlog>,
        /// True if the user may not see all facts.
        is_restricted: bool,
    }

    /// The name of a client, for all its connections.
    #[derive(Debug, Default, PartialOrd, Ord)]
    ClientName {
        /// The IP address.
        address: String,
        /// The principal, such as `User:ada`. Empty if a login has failed without naming a user that exists.
        principal: String,
        /// The client id.
        client_id: String,
    }

    /// A series of events, such as the writes of a client.
    #[derive(Copy, Debug, Default)]
    Rhythm {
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
        /// True if a login has failed for a user of the broker's `sasl.jaas.config`.
        is_configured_user: bool,
        /// The times of the errors.
        rhythm: Rhythm,
    }

    /// The writes to a topic.
    #[derive(Debug, Default)]
    TopicWrites {
        /// The topic.
        topic: String,
        /// The writes of all clients together.
        rhythm: Rhythm,
        /// The time for which each of its partitions has had the same leader; 0 while one has none.
        settled_ms: i64,
        /// The clients that have written it.
        writers: Vec<Writer>,
        /// True if the broker had no room to remember some of those clients.
        is_crowded: bool,
    }

    /// The writes of one client to a topic.
    #[derive(Debug, Default)]
    Writer {
        /// The client.
        client: ClientName,
        /// The times of its writes.
        rhythm: Rhythm,
    }
}

impl Pipelines {
    /// Removes the facts that a user may not see. `may_describe` has the permissions of that user, whose name is `principal`.
    pub fn restrict(&mut self, principal: &str, may_describe: impl Fn(ResourceType, &str) -> bool) {
        let sees_all_clients = may_describe(ResourceType::Cluster, CLUSTER_NAME);
        let may_see = |client: &ClientName| sees_all_clients || client.principal == principal;
        let before = (self.topics.len(), self.backlogs.len());
        self.refusals.retain(|it| may_see(&it.client));
        for Refusal { error, group, .. } in &mut self.refusals {
            for (resource, name) in
                [(ResourceType::Topic, &mut error.topic), (ResourceType::Group, group)]
            {
                if !name.is_empty() && !may_describe(resource, name) {
                    name.clear();
                }
            }
        }
        self.topics.retain(|it| may_describe(ResourceType::Topic, &it.topic));
        for topic in &mut self.topics {
            topic.writers.retain(|it| may_see(&it.client));
        }
        self.backlogs.retain(|it| {
            may_describe(ResourceType::Group, &it.group)
                && may_describe(ResourceType::Topic, &it.topic)
        });
        self.is_restricted |=
            !sees_all_clients || before != (self.topics.len(), self.backlogs.len());
    }
}
