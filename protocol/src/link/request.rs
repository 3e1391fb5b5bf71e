//! The requests that manage links.

use std::fmt;

use bytes::Bytes;

use crate::enums::wire_enum;
use crate::extension::messages;

messages! {
    /// Describes links. A broker reports only the partitions that it leads, and only its own
    /// notices.
    #[derive(Debug, Default)]
    DescribeLinks {
        /// The name of the link; `None` for all.
        name: Option<String>,
    }

    /// Creates a link or replaces its definition, after the broker has reached its source.
    #[derive(Debug, Default)]
    DefineLink {
        /// The definition. The source of an existing link must stay the same cluster.
        spec: LinkSpec,
        /// True to create the link.
        is_new: bool,
    }

    /// Changes the state of a link. The response has the checks. If one has failed, nothing was
    /// changed.
    #[derive(Debug, Default)]
    ChangeLink {
        /// The change.
        change: LinkChange,
    }

    /// Stores SCRAM credentials of the source's users. Kafka's own API requires the salted
    /// password, which no broker keeps.
    #[derive(Debug, Default)]
    ImportUsers {
        /// The credentials.
        users: Vec<LinkUser>,
    }

    /// The definition of a link. Patterns are regular expressions that must match the whole name.
    #[derive(Debug, Default)]
    LinkSpec {
        /// The name of the link.
        name: String,
        /// The addresses of the source, as in `bootstrap.servers`.
        bootstrap: String,
        /// The client settings for the source, such as `security.protocol`. Paths refer to files on
        /// each broker.
        settings: Vec<LinkSetting>,
        /// The patterns of the topics to copy; empty for all. Topics whose names begin with `__`
        /// are never copied.
        topics: Vec<String>,
        /// The patterns of the topics to leave out.
        exclude_topics: Vec<String>,
        /// The patterns of the groups that belong to the link; empty for all.
        groups: Vec<String>,
        /// The patterns of the groups to leave out.
        exclude_groups: Vec<String>,
        /// True if ACLs are not copied.
        skip_acls: bool,
        /// True if quotas are not copied.
        skip_quotas: bool,
        /// The replication factor of new topics. By default it is the source's, capped at the
        /// number of brokers.
        replication_factor: Option<i16>,
        /// The limit on the bytes that each broker copies per second.
        bytes_per_second_max: Option<i64>,
        /// The limit on the size of a fetch response. Each broker has at most one fetch in flight
        /// to each broker of the source.
        fetch_bytes_max: Option<i32>,
    }

    /// A client setting.
    #[derive(Default)]
    LinkSetting {
        /// The key, as the Java client or librdkafka names it.
        key: String,
        /// The value. Responses have `[hidden]` in place of a secret.
        value: String,
    }

    /// A change to the state of a link.
    #[derive(Debug, Default)]
    LinkChange {
        /// The name of the link.
        link: String,
        /// The change.
        action: LinkAction,
        /// True to run the checks without changing anything.
        dry_run: bool,
        /// True if a switch denies WRITE on the link's topics at the source.
        fence: bool,
        /// True to finish although something is lost. The checks list it.
        force: bool,
    }

    /// A SCRAM credential, as brokers store it.
    #[derive(Default)]
    LinkUser {
        /// The user's name.
        name: String,
        /// Kafka's code for the mechanism (KIP-554).
        mechanism: i8,
        /// The number of iterations.
        iterations: i32,
        /// The salt.
        salt: Bytes,
        /// The key that verifies the client's proof.
        stored_key: Bytes,
        /// The key that signs the server's proof.
        server_key: Bytes,
    }
}

wire_enum! {
    /// A transition in the lifecycle of a link.
    #[derive(Default)]
    LinkAction: i8 {
        /// Stops copying, and makes this cluster accept new records. It cannot be undone.
        #[default]
        Switch = 0,
        /// Ends the link. Its topics become ordinary topics.
        Finish = 1,
    }
}

impl fmt::Display for LinkAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Switch => "switch",
            Self::Finish => "finish",
        })
    }
}

impl fmt::Debug for LinkSetting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LinkSetting").field("key", &self.key).finish_non_exhaustive()
    }
}

impl fmt::Debug for LinkUser {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LinkUser").field("name", &self.name).finish_non_exhaustive()
    }
}
