//! The state of a cluster, as a file describes it or as the brokers report it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use clap::ValueEnum;
use client::admin::{Acl, QuotaEntity};
use client::sasl::scram::ScramHash;
use protocol::ids::{NodeId, TopicName};
use regex::Regex;

/// The broker that a setting applies to; `None` for all brokers, which sorts first.
pub(super) type Scope = Option<NodeId>;

/// The state of a cluster. A section is `None` if the file does not manage it, or if it was not
/// fetched.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) brokers: Option<BTreeMap<Scope, Values>>,
    pub(super) topics: Option<BTreeMap<TopicName, Topic>>,
    pub(super) groups: Option<BTreeMap<String, Values>>,
    pub(super) users: Option<BTreeMap<String, User>>,
    pub(super) acls: Option<BTreeSet<Acl>>,
    /// The parts of each entity are sorted.
    pub(super) quotas: Option<BTreeMap<QuotaEntity, Values>>,
    /// The topics that a file excludes from pruning.
    pub(super) keep_topics: Vec<Regex>,
}

/// A section of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Section {
    Brokers,
    Topics,
    Groups,
    Users,
    Acls,
    Quotas,
}

/// Settings or limits, by key. In a file, `None` unsets the key. In a cluster, it is a secret that
/// the brokers do not reveal.
pub(super) type Values = BTreeMap<String, Option<String>>;

/// A topic. A file leaves a number that is `None` to the cluster.
#[derive(Debug)]
pub(super) struct Topic {
    pub(super) partitions: Option<i32>,
    /// In a cluster, `None` means that the partitions have different numbers of replicas.
    pub(super) replicas: Option<i16>,
    pub(super) config: Values,
    pub(super) is_internal: bool,
}

/// A user with SCRAM credentials.
#[derive(Debug)]
pub(super) struct User {
    /// In a file, `None` means all mechanisms for a new user, and the current ones for an existing
    /// user.
    pub(super) mechanisms: Option<Vec<ScramHash>>,
    pub(super) password: Option<Password>,
}

/// The source of a password.
#[derive(Clone, Debug)]
pub(super) enum Password {
    File(PathBuf),
    Variable(String),
}

/// The fields of a quota's entity in the file, each with its type in the protocol.
pub(super) const ENTITY_FIELDS: [(&str, &str); 4] =
    [("user", "user"), ("client_id", "client-id"), ("ip", "ip"), ("topic", "topic")];

/// The name of the default entity of a quota, as in `sapwood quota`.
pub(super) const DEFAULT_ENTITY: &str = "*";
/// The name of an entity that is really called `*`.
pub(super) const ESCAPED_ENTITY: &str = "\\*";

impl State {
    /// Returns the sections that this state has.
    pub(super) fn sections(&self) -> Vec<Section> {
        let all = [
            self.brokers.as_ref().map(|_| Section::Brokers),
            self.topics.as_ref().map(|_| Section::Topics),
            self.groups.as_ref().map(|_| Section::Groups),
            self.users.as_ref().map(|_| Section::Users),
            self.acls.as_ref().map(|_| Section::Acls),
            self.quotas.as_ref().map(|_| Section::Quotas),
        ];
        all.into_iter().flatten().collect()
    }
}

/// Returns whether tools set this key for a while, to move replicas or to dismiss a finding.
/// Resetting it would undo their work.
pub(super) fn is_temporary(key: &str) -> bool {
    key.contains(".replication.throttled.")
        || key.starts_with("cluster.moves.")
        || key == client::health::DISMISSALS_KEY
        || ["replica.alter.log.dirs.io.max.bytes.per.second", "cordoned.log.dirs"].contains(&key)
}
