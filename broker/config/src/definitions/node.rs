//! The identity of this process in its cluster.

use super::reasons::{NO_JVM, NO_STARTUP_TIMEOUT, UNSTABLE};
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::roles::Roles;
use crate::value::{Ms, Secret};

section! {
    /// The identity of this process in the cluster, and its roles.
    Node, "Identity and roles";

    /// The roles of this process: `broker` (stores partitions and serves clients), `controller`
    /// (manages the cluster's metadata), or both. Kafka has no default; Sapwood's is both.
    process_roles: Roles = "process.roles", "broker,controller", Check::Among(Roles::TEXTS), READ_ONLY;
    /// The ID of this node, which must be unique among all brokers and controllers. It is stored in
    /// every log directory and must not change. Kafka has no default; Sapwood's is 1.
    node_id: i32 = "node.id", "1", at_least(0), READ_ONLY;
    /// The old name of `node.id`; −1 if it is not set. If both are set, they must be equal.
    broker_id: i32 = "broker.id", "-1", at_least(-1), READ_ONLY;
    /// The cluster ID for formatting empty log directories: 22 characters of URL-safe base64. If it
    /// is not set, a new cluster gets a random ID. Directories that belong to another cluster are
    /// always rejected. Sapwood-specific.
    cluster_id: Option<String> = "cluster.id", null, Check::NotEmpty, READ_ONLY;
    /// The SCRAM users that a new cluster begins with, as a JAAS line:
    /// `ScramLoginModule required user_ada="password";`. It has no effect once the cluster exists.
    /// Set it on all controllers. Sapwood-specific.
    initial_scram_users: Option<Secret> = "initial.scram.users", null, Check::Any, READ_ONLY;
    /// The rack, availability zone or data centre of this broker. The replicas of a partition are
    /// spread over racks, and consumers that set `client.rack` can read from a replica nearby.
    broker_rack: Option<String> = "broker.rack", null, Check::Any, READ_ONLY;
    /// The interval between a broker's heartbeats to the active controller, in milliseconds.
    broker_heartbeat_interval: Ms<i32> = "broker.heartbeat.interval.ms", "2000", at_least(1), READ_ONLY;
    /// The time without a heartbeat after which the active controller fences a broker, in
    /// milliseconds. It also limits the time for which a leader that hands over waits for its
    /// successor to catch up.
    broker_session_timeout: Ms<i32> = "broker.session.timeout.ms", "9000", at_least(1), READ_ONLY;
    /// The maximum time that a shutdown waits for requests in progress before it closes their
    /// connections, in milliseconds. Logs are always closed cleanly. Sapwood-specific.
    shutdown_timeout: Ms<i64> = "shutdown.timeout.ms", "30000", at_least(0), READ_ONLY;

    /// If true, the broker transfers leadership to other brokers before it shuts down.
    controlled_shutdown_enable: bool = "controlled.shutdown.enable", "true", Check::Any, READ_ONLY;
    /// The names of the configuration providers, which replace variables such as
    /// `${file:/etc/secrets.properties:password}` in other values when the broker starts.
    /// `config.providers.NAME.class` selects Kafka's `FileConfigProvider`,
    /// `DirectoryConfigProvider` or `EnvVarConfigProvider`.
    config_providers: Vec<String> = "config.providers", "", Check::Any, READ_ONLY;

    no_effect {
        /// The maximum time for a starting broker to register with the controller, in milliseconds.
        "initial.broker.registration.timeout.ms": Int = "60000", Check::Any, READ_ONLY, NO_STARTUP_TIMEOUT;
        /// The number of threads for background tasks.
        "background.threads": Int = "10", at_least(1), CLUSTER_WIDE, NO_JVM;
        /// The number of threads that process requests.
        "num.io.threads": Int = "8", at_least(1), CLUSTER_WIDE, NO_JVM;
        /// The maximum time for a broker to start, in milliseconds.
        "server.max.startup.time.ms": Long = "9223372036854775807", at_least(0), READ_ONLY, NO_STARTUP_TIMEOUT;
        /// If true, unstable API versions are advertised.
        "unstable.api.versions.enable": Boolean = "false", Check::Any, READ_ONLY, UNSTABLE;
        /// If true, unstable feature levels can be used.
        "unstable.feature.versions.enable": Boolean = "false", Check::Any, READ_ONLY, UNSTABLE;
    }
}
