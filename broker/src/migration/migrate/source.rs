//! The source: the facts about a running Kafka cluster that its migration depends on.
//!
//! Only the metadata is required. Old releases and managed services reject some of the other
//! requests, and the user may lack permissions. Each such failure is recorded, so that the report
//! says what it does not cover.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use client::Error;
use client::admin::{
    AclFilter, Admin, ConfigEntry, ConfigSource, ListedGroup, Resource, TransactionFilter,
};
use client::cluster::{ClusterView, TopicSelection};
use client::connection::Versions;
use engine::metadata::METADATA_VERSION;
use protocol::ids::TopicName;
use protocol::{ApiKey, ErrorCode};

/// The number of topics in a DescribeConfigs request. Brokers reject requests that are too large.
const TOPICS_PER_REQUEST: usize = 500;

/// Releases of Kafka, newest first, each with an API version that it introduced. No API reports the
/// release itself.
const RELEASES: &[(&str, ApiKey, i16)] = &[
    ("4.1", ApiKey::Fetch, 18),
    ("4.0", ApiKey::Metadata, 13),
    ("3.9", ApiKey::Fetch, 17),
    ("3.7", ApiKey::Fetch, 16),
    ("3.5", ApiKey::Fetch, 15),
    ("3.3", ApiKey::DescribeAcls, 3),
    ("3.0", ApiKey::DescribeTransactions, 0),
    ("2.8", ApiKey::DescribeCluster, 0),
    ("2.7", ApiKey::Fetch, 12),
    ("2.3", ApiKey::Fetch, 11),
    ("2.1", ApiKey::Fetch, 10),
];

/// A key and its value.
pub(super) type Setting = (String, String);

/// The facts about a cluster. A field is empty or `None` if the cluster did not report it.
#[derive(Debug, Default)]
pub(super) struct Source {
    /// The brokers and topics.
    pub(super) view: Arc<ClusterView>,
    /// The API versions and feature levels of one broker.
    pub(super) versions: Versions,
    /// True if the brokers have Sapwood's own keys.
    pub(super) is_sapwood: bool,
    /// The settings of all brokers that are not defaults, without secrets.
    pub(super) broker_settings: BTreeSet<Setting>,
    /// The settings that topics override, each with those topics.
    pub(super) overridden: BTreeMap<Setting, Vec<String>>,
    /// The settings that topics inherit from a broker setting that is not a default, each with
    /// those topics.
    pub(super) inherited: BTreeMap<Setting, Vec<String>>,
    /// The defaults of this release of Kafka that topics use.
    pub(super) defaults: BTreeSet<Setting>,
    /// The size of one replica of each partition.
    pub(super) size_bytes: Option<i64>,
    pub(super) groups: Option<Vec<ListedGroup>>,
    pub(super) transactional_ids: Option<usize>,
    /// The number of users with SCRAM credentials.
    pub(super) users: Option<usize>,
    pub(super) acls: Option<usize>,
    pub(super) quotas: Option<usize>,
    pub(super) delegation_tokens: Option<usize>,
    /// The subjects that could not be inspected, each with the reason.
    pub(super) unchecked: Vec<(&'static str, Error)>,
}

impl Source {
    /// Inspects a cluster.
    pub(super) async fn inspect(admin: &Admin) -> Result<Self, Error> {
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        let versions = admin.cluster().any().await?.versions().clone();
        let mut source = Self { view, versions, ..Self::default() };
        let brokers = Box::pin(source.read_broker_settings(admin)).await;
        source.optional("broker settings", brokers);
        let topics = Box::pin(source.read_topic_settings(admin)).await;
        source.optional("topic settings", topics);
        let size = Box::pin(source.size(admin)).await;
        source.size_bytes = source.optional("sizes", size);
        source.groups = source.optional("groups", admin.list_groups().await);
        let transactions = admin.list_transactions(&TransactionFilter::default()).await;
        source.transactional_ids = source.count("transactions", transactions);
        source.users = source.count("users", admin.describe_users(&[]).await);
        source.acls = source.count("ACLs", admin.describe_acls(&AclFilter::default()).await);
        source.quotas = source.count("quotas", admin.describe_quotas(&[]).await);
        let tokens = admin.describe_tokens(&[]).await;
        source.delegation_tokens = source.count("delegation tokens", tokens);
        Ok(source)
    }

    /// Returns the oldest release of Kafka that has the cluster's APIs, or `None` if the cluster is
    /// older than 2.1.
    pub(super) fn release(&self) -> Option<&'static str> {
        let known = RELEASES.iter().find(|(_, api, version)| self.supports(*api, *version));
        known.map(|(release, ..)| *release)
    }

    /// Returns whether the cluster supports this version of an API, or a later one.
    pub(super) fn supports(&self, api: ApiKey, version: i16) -> bool {
        self.versions.of(api as i16).is_some_and(|range| *range.end() >= version)
    }

    /// Returns the level of `metadata.version`. Only clusters with KRaft have one, from Kafka 3.3
    /// on.
    pub(super) fn metadata_level(&self) -> Option<i16> {
        Some(self.versions.level(METADATA_VERSION)).filter(|level| *level > 0)
    }

    /// Returns whether the cluster has the topic of a schema registry.
    pub(super) fn has_schemas(&self) -> bool {
        self.view.topics.keys().any(|name| name.as_str() == TopicName::SCHEMAS)
    }

    /// Returns whether the cluster stores its metadata in ZooKeeper.
    pub(super) fn uses_zookeeper(&self) -> bool {
        let is_address = |(key, value): &Setting| key == "zookeeper.connect" && !value.is_empty();
        self.metadata_level().is_none() && self.broker_settings.iter().any(is_address)
    }

    /// Returns the names of the topics, without Kafka's internal ones.
    pub(super) fn topics(&self) -> impl Iterator<Item = &str> {
        self.view.topics.values().filter(|topic| !topic.internal).map(|topic| topic.name.as_str())
    }

    /// Returns the topics that have a value for `key`, their own or an inherited one, for which
    /// `is_wanted` is true.
    pub(super) fn topics_with(&self, key: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<String> {
        let all = self.overridden.iter().chain(&self.inherited);
        let matching = all.filter(|((name, value), _)| name == key && is_wanted(value));
        matching.flat_map(|(_, topics)| topics.clone()).collect()
    }

    async fn read_broker_settings(&mut self, admin: &Admin) -> Result<(), Error> {
        let brokers: Vec<Resource> =
            self.view.brokers.keys().map(|id| Resource::Broker(Some(*id))).collect();
        for (_, entries) in admin.describe_configs(&brokers).await? {
            let entries = entries?;
            // Kafka lists the unknown keys of its file too, but without their values.
            self.is_sapwood |=
                entries.iter().any(|entry| entry.name == "http.listener" && entry.value.is_some());
            let set = entries.into_iter().filter(is_set_on_broker);
            self.broker_settings.extend(set.filter_map(|entry| Some((entry.name, entry.value?))));
        }
        Ok(())
    }

    async fn read_topic_settings(&mut self, admin: &Admin) -> Result<(), Error> {
        let topics: Vec<Resource> =
            self.topics().map(|name| Resource::Topic(name.to_owned())).collect();
        let mut outcome = Ok(());
        for topics in topics.chunks(TOPICS_PER_REQUEST) {
            for (resource, entries) in admin.describe_configs(topics).await? {
                match (resource, entries) {
                    (Resource::Topic(topic), Ok(entries)) => self.add_topic(&topic, entries),
                    // The user may be allowed to describe the other topics.
                    (_, Err(error)) => outcome = Err(error),
                    _ => {}
                }
            }
        }
        outcome
    }

    fn add_topic(&mut self, topic: &str, entries: Vec<ConfigEntry>) {
        for entry in entries {
            let settings = match entry.source {
                ConfigSource::Topic => &mut self.overridden,
                _ if is_set_on_broker(&entry) => &mut self.inherited,
                _ => {
                    self.defaults.extend(entry.value.map(|value| (entry.name, value)));
                    continue;
                }
            };
            if let Some(value) = entry.value {
                settings.entry((entry.name, value)).or_default().push(topic.to_owned());
            }
        }
    }

    async fn size(&self, admin: &Admin) -> Result<i64, Error> {
        let mut largest = BTreeMap::new();
        for (_, dirs) in admin.log_dirs().await? {
            // The replicas of an offline directory usually exist on other brokers too.
            for replica in dirs?.into_iter().flatten().flat_map(|dir| dir.partitions) {
                let size = largest.entry(replica.partition).or_insert(0_i64);
                *size = replica.size_bytes.max(*size);
            }
        }
        largest.retain(|partition, _| {
            self.view.topics.get(&partition.topic).is_some_and(|one| !one.internal)
        });
        Ok(largest.into_values().fold(0, i64::saturating_add))
    }

    /// Returns the result of a request that may fail, and records a failure.
    fn optional<T>(&mut self, subject: &'static str, result: Result<T, Error>) -> Option<T> {
        result.map_err(|error| self.unchecked.push((subject, error))).ok()
    }

    /// Like [`Source::optional`], but returns the number of items. A feature that is disabled has
    /// none.
    fn count<T>(&mut self, subject: &'static str, result: Result<Vec<T>, Error>) -> Option<usize> {
        match result.as_ref().err().and_then(Error::code) {
            Some(ErrorCode::SecurityDisabled | ErrorCode::DelegationTokenAuthDisabled) => Some(0),
            // Kafka lists tokens only for authenticated clients.
            Some(ErrorCode::DelegationTokenRequestNotAllowed) => None,
            _ => self.optional(subject, result).map(|items| items.len()),
        }
    }
}

fn is_set_on_broker(entry: &ConfigEntry) -> bool {
    matches!(entry.source, ConfigSource::Static | ConfigSource::Broker | ConfigSource::AllBrokers)
}
