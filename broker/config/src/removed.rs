//! Keys that Kafka has removed.
//!
//! Old configuration files and templates still contain them. A removed key is accepted with a
//! warning if ignoring it makes no visible difference. It is refused, with instructions, if it used
//! to protect something or if its value must now be set with another key.

use super::problem::Severity;

/// A removed key.
#[derive(Clone, Copy, Debug)]
pub struct RemovedKey {
    /// The name.
    pub key: &'static str,
    /// The severity: an error keeps the broker from starting.
    pub severity: Severity,
    /// The reason for the removal, or its consequence.
    pub reason: &'static str,
    /// The replacement, as an instruction.
    pub remedy: &'static str,
}

const fn accepted(key: &'static str, reason: &'static str) -> RemovedKey {
    RemovedKey { key, severity: Severity::Warning, reason, remedy: "Remove the line" }
}

const fn refused(key: &'static str, reason: &'static str, remedy: &'static str) -> RemovedKey {
    RemovedKey { key, severity: Severity::Error, reason, remedy }
}

const NO_ZOOKEEPER: &str = "ZooKeeper is not used, as in Kafka since 4.0";
const ONE_FORMAT: &str = "records are always stored in format v2, as in Kafka since 4.0";
const ONE_PROTOCOL: &str =
    "the protocol version is a feature level of the cluster, as in Kafka since 3.3";
const LISTENERS: &str = "Set it in listeners and advertised.listeners";
const NO_DEFAULT_QUOTAS: &str =
    "Kafka removed it in 3.0, and clients would be unlimited without it";

/// Removed broker keys that are still found in files.
pub const REMOVED: &[RemovedKey] = &[
    refused(
        "zookeeper.connect",
        NO_ZOOKEEPER,
        "Set process.roles=broker,controller instead; metadata is stored in log.dirs",
    ),
    refused(
        "zookeeper.metadata.migration.enable",
        NO_ZOOKEEPER,
        "Migrate to KRaft with Kafka 3.9 first",
    ),
    refused("zookeeper.set.acl", NO_ZOOKEEPER, "Remove the line"),
    refused("zookeeper.ssl.client.enable", NO_ZOOKEEPER, "Remove the line"),
    accepted("zookeeper.connection.timeout.ms", NO_ZOOKEEPER),
    accepted("zookeeper.session.timeout.ms", NO_ZOOKEEPER),
    accepted("zookeeper.sync.time.ms", NO_ZOOKEEPER),
    accepted("zookeeper.max.in.flight.requests", NO_ZOOKEEPER),
    accepted("zookeeper.clientCnxnSocket", NO_ZOOKEEPER),
    accepted("broker.id.generation.enable", NO_ZOOKEEPER),
    accepted("reserved.broker.max.id", NO_ZOOKEEPER),
    accepted("inter.broker.protocol.version", ONE_PROTOCOL),
    accepted("log.message.format.version", ONE_FORMAT),
    accepted("group.coordinator.new.enable", "there is only one group coordinator"),
    accepted("eligible.leader.replicas.enable", "it is a feature level of the cluster"),
    accepted("offsets.commit.required.acks", "offset commits always use acks=all"),
    accepted(
        "auto.include.jmx.reporter",
        "there is no JMX; metrics are served at /metrics of http.listener",
    ),
    accepted(
        "controlled.shutdown.max.retries",
        "a broker that shuts down only asks the controller once",
    ),
    accepted(
        "controlled.shutdown.retry.backoff.ms",
        "a broker that shuts down only asks the controller once",
    ),
    accepted(
        "replica.lag.max.messages",
        "Kafka removed it in 0.9: only replica.lag.time.max.ms determines the ISR",
    ),
    accepted("password.encoder.iterations", NO_ZOOKEEPER),
    accepted("password.encoder.key.length", NO_ZOOKEEPER),
    accepted("password.encoder.cipher.algorithm", NO_ZOOKEEPER),
    accepted("password.encoder.keyfactory.algorithm", NO_ZOOKEEPER),
    accepted("password.encoder.old.secret", NO_ZOOKEEPER),
    refused(
        "log.message.timestamp.difference.max.ms",
        "Kafka removed it in 4.0, and other limits would apply without it",
        "Set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms",
    ),
    refused(
        "delegation.token.master.key",
        "Kafka removed it in 4.0",
        "Set delegation.token.secret.key",
    ),
    refused(
        "control.plane.listener.name",
        "it is only used with ZooKeeper",
        "Set controller.listener.names",
    ),
    refused(
        "host.name",
        "Kafka removed it in 3.0, and the broker would listen on all interfaces without it",
        LISTENERS,
    ),
    refused(
        "port",
        "Kafka removed it in 3.0, and the broker would listen on port 9092 without it",
        LISTENERS,
    ),
    refused("advertised.host.name", "Kafka removed it in 3.0", LISTENERS),
    refused("advertised.port", "Kafka removed it in 3.0", LISTENERS),
    refused("quota.producer.default", NO_DEFAULT_QUOTAS, "Use sapwood quota instead"),
    refused("quota.consumer.default", NO_DEFAULT_QUOTAS, "Use sapwood quota instead"),
];

/// Removed topic keys. They are accepted with a warning but not stored, because tools that create
/// topics still send them.
pub(crate) const REMOVED_TOPIC_KEYS: &[&str] =
    &["message.format.version", "message.timestamp.difference.max.ms"];

/// Returns whether a topic key of Kafka 3 or earlier, with this value, selects message format 0
/// or 1.
pub fn selects_old_format(key: &str, value: &str) -> bool {
    key == "message.format.version"
        && ["0.8", "0.9", "0.10"].iter().any(|release| value.starts_with(release))
}

/// Returns the entry of a removed broker key.
pub(crate) fn removed(key: &str) -> Option<&'static RemovedKey> {
    REMOVED.iter().find(|removed| removed.key == key)
}
