//! The service: the state that the connections of one broker share, and the way to change it.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use client::admin::{Acl, Admin, ConfigChange, NewTopic, Resource};
use client::error::Kind;
use client::producer::{Producer, ProducerOptions, Record};
use client::{Cluster, ClusterOptions, Error};
use engine::metadata::AclEntry;
use parking_lot::{Mutex, MutexGuard};
use protocol::acl::{ANY, ANY_USER, Operation, PatternType, Permission, ResourceType};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use protocol::zookeeper::Code;
use server::Broker;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tracing::warn;

use super::state::State;
use crate::zookeeper::tree::{CLIENT_ID, Command, Entry, Failure, LOG_TOPIC, LogRecord, Outcome};

/// The time limit for a change, and for a request to a broker.
pub(super) const REQUEST_TIME: Duration = Duration::from_secs(10);
/// The maximum size of a record in the log. The store's limits keep a snapshot well below it.
const RECORD_BYTES_MAX: usize = 32 << 20;
/// The minimum time between two log messages about clients.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The ZooKeeper service of one broker, which all its connections share.
#[derive(Debug)]
pub(super) struct Service {
    pub(super) broker: Arc<Broker>,
    /// A client with the broker's own permissions. It is only used for the log.
    pub(super) admin: Admin,
    /// The partition that holds the log.
    pub(super) log: TopicPartition,
    producer: Producer,
    state: Mutex<State>,
    next_report: Mutex<Instant>,
}

impl Service {
    /// Creates a service that gives clients the addresses of this listener.
    pub(super) fn new(broker: Arc<Broker>, listener: String) -> Self {
        let cluster = Cluster::lazily(client_options(&broker));
        let options = ProducerOptions {
            linger: Duration::ZERO,
            request_bytes: RECORD_BYTES_MAX,
            buffer_bytes: 2 * RECORD_BYTES_MAX,
            delivery_timeout: REQUEST_TIME,
            ack_timeout: REQUEST_TIME,
            create_topics: false,
            ..ProducerOptions::default()
        };
        let topic = TopicName::new(LOG_TOPIC).expect("the name is valid");
        Self {
            broker,
            producer: Producer::new(cluster.clone(), options).expect("the options are valid"),
            admin: Admin::new(cluster),
            log: TopicPartition { topic, partition: PartitionIndex(0) },
            state: Mutex::new(State::new(listener)),
            next_report: Mutex::new(Instant::now()),
        }
    }

    /// Locks the state, after bringing it up to date with the broker's metadata.
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        state.refresh(self.broker.image());
        state
    }

    /// Appends a command to the log, and returns its outcome once this broker has applied it.
    pub(super) async fn submit(
        &self,
        command: Command,
        limit: Duration,
    ) -> Result<Outcome, Failure> {
        let id = self.broker.platform().random.seed();
        let time_ms = self.broker.wall_time().get();
        let (sender, applied) = oneshot::channel();
        self.state().waiting.insert(id, sender);
        let written = async {
            let record = LogRecord::Entry(Entry { id, time_ms, command });
            self.append(encode(&record)).await.map_err(|error| log_failure(&error))?;
            applied.await.expect("only this function drops an unused sender")
        };
        let outcome = timeout(limit, Box::pin(written)).await;
        self.state().waiting.remove(&id);
        outcome.unwrap_or_else(|_| {
            Err(Failure::Unavailable(format!(
                "{LOG_TOPIC} did not commit a change within {limit:?}"
            )))
        })
    }

    /// Appends a record to the log, and waits until it is committed.
    pub(super) async fn append(&self, value: Vec<u8>) -> Result<(), Error> {
        let record = Record::new(self.log.topic.clone(), value).partition(self.log.partition);
        Box::pin(self.producer.write(record)).await.map(drop)
    }

    /// Denies all access to the log's topic, unless that ACL exists. Only super users, such as the
    /// brokers, can then read or forge records, because a denial overrides every other ACL. Brokers
    /// without the service enforce it too.
    pub(super) async fn protect_log(&self) -> Result<(), Failure> {
        let resource = ResourceType::Topic;
        let operation = Operation::All;
        let permission = Permission::Deny;
        let entry =
            AclEntry { principal: ANY_USER.into(), host: ANY.into(), operation, permission };
        let image = self.broker.image();
        let exists =
            image.acls().applicable_to(resource, LOG_TOPIC).any(|(_, held)| held.contains(&entry));
        if exists || self.broker.authorizer().is_none() {
            return Ok(());
        }
        let name = LOG_TOPIC.into();
        let principal = ANY_USER.into();
        let host = ANY.into();
        let pattern = PatternType::Literal;
        let acls = [Acl { resource, name, pattern, principal, host, operation, permission }];
        let created = Box::pin(self.admin.create_acls(&acls)).await;
        created.and_then(|each| each.into_iter().collect::<Result<(), Error>>()).map_err(|error| {
            Failure::Unavailable(format!(
                "cannot create the ACL that protects {LOG_TOPIC}: {error}. The brokers' user must be in super.users"
            ))
        })
    }

    /// Creates the log's topic, unless it exists. It is replicated like the offsets of groups.
    pub(super) async fn create_log(&self) -> Result<(), Failure> {
        self.protect_log().await?;
        if self.broker.image().topic(LOG_TOPIC).is_some() {
            return Ok(());
        }
        // The controller refuses the configured factor as too large only once the cluster has
        // formed, so the brokers are counted after that.
        let configured = self.broker.config().groups.offsets_topic_replication_factor;
        let mut created = self.create_log_with(configured).await;
        let code = created.as_ref().err().and_then(client::Error::code);
        if code == Some(protocol::ErrorCode::InvalidReplicationFactor) {
            let brokers = i16::try_from(self.broker.image().brokers().len()).unwrap_or(i16::MAX);
            created = self.create_log_with(configured.min(brokers)).await;
        }
        match created {
            Err(error) if error.kind() != Kind::AlreadyExists => Err(log_failure(&error)),
            _ => Ok(()),
        }
    }

    async fn create_log_with(&self, replicas: i16) -> Result<(), client::Error> {
        let topic = NewTopic::new(LOG_TOPIC).partitions(1).replicas(replicas);
        let topics = [NewTopic { configs: log_settings(), ..topic }];
        Box::pin(self.admin.create_topics(&topics, false)).await.and_then(all).map(drop)
    }

    /// Restores the settings of the log's topic, if it exists and they differ.
    pub(super) async fn restore_log_settings(&self) -> Result<(), Error> {
        let image = self.broker.image();
        let current = image.configs().of_topic(&self.log.topic);
        let is_set = |key: &str, wanted: &str| {
            current.and_then(|values| values.get(key)).is_some_and(|value| **value == *wanted)
        };
        let changes: Vec<_> = log_settings()
            .into_iter()
            .filter(|(key, value)| !is_set(key, value))
            .map(|(key, value)| (key, ConfigChange::Set(value)))
            .collect();
        if changes.is_empty() || image.topic(LOG_TOPIC).is_none() {
            return Ok(());
        }
        warn!(?changes, "the ZooKeeper service is restoring the settings of {LOG_TOPIC}");
        self.admin.alter_configs(&Resource::Topic(LOG_TOPIC.to_owned()), &changes, false).await
    }

    /// Logs why a client's request or connection has failed, at most once a second.
    pub(super) fn report(&self, address: IpAddr, reason: &str) {
        let mut next = self.next_report.lock();
        let now = Instant::now();
        if now >= *next {
            *next = now + REPORT_INTERVAL;
            warn!(%address, reason, "cannot serve a ZooKeeper client");
        }
    }
}

/// Returns the settings of the log's topic. They ensure that a snapshot fits into a record, and
/// that only snapshots truncate the log.
fn log_settings() -> Vec<(String, String)> {
    let record_bytes = RECORD_BYTES_MAX.to_string();
    let settings = [
        ("cleanup.policy", "delete"),
        ("retention.ms", "-1"),
        ("retention.bytes", "-1"),
        ("max.message.bytes", record_bytes.as_str()),
        ("segment.bytes", record_bytes.as_str()),
        ("unclean.leader.election.enable", "false"),
    ];
    settings.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

/// Returns the options for the service's connections to the brokers.
pub(super) fn client_options(broker: &Broker) -> ClusterOptions {
    let mut options = broker.node().client_options(CLIENT_ID);
    options.operation_timeout = REQUEST_TIME;
    options.connection.request_timeout = REQUEST_TIME;
    options
}

/// Returns the value of a record in the log.
pub(super) fn encode(record: &LogRecord) -> Vec<u8> {
    serde_json::to_vec(record).expect("all keys are strings or numbers")
}

/// Returns the first error among the items of a response.
pub(super) fn all<K, V>(each: Vec<(K, Result<V, Error>)>) -> Result<(), Error> {
    each.into_iter().try_for_each(|(_, result)| result.map(drop))
}

/// Translates the error of a request that was sent on behalf of a client.
#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
pub(super) fn failure(error: Error) -> Failure {
    let code = match error.kind() {
        Kind::NotFound => Code::NoNode,
        Kind::AlreadyExists => Code::NodeExists,
        Kind::Denied => Code::NoAuth,
        Kind::Unreachable => return Failure::Unavailable(error.to_string()),
        _ if error.is_retriable() => return Failure::Unavailable(error.to_string()),
        Kind::Invalid | Kind::Failed => Code::BadArguments,
    };
    Failure::Refused(code, error.to_string())
}

fn log_failure(error: &Error) -> Failure {
    Failure::Unavailable(format!("cannot write to {LOG_TOPIC}: {error}"))
}
