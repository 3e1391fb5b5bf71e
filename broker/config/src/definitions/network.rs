//! Listeners, connections, and memory for requests.

use super::reasons::{FIXED_TIMEOUTS, LIMITED_BY_SIZE, NO_EARLY_START, NO_JVM, SESSIONS_BY_SIZE};
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::listeners::{Endpoints, ProtocolMap, SecurityProtocol};
use crate::per_address::PerAddress;
use crate::value::{Count, Ms};

section! {
    /// Listeners, connection limits, and the memory for requests.
    Network, "Network";

    /// The addresses to listen on, as a comma-separated list of `NAME://host:port`. A name is
    /// either a security protocol, such as `PLAINTEXT`, or mapped to one by
    /// `listener.security.protocol.map`. An empty host means all interfaces, and port 0 any free
    /// port.
    listeners: Endpoints = "listeners", "PLAINTEXT://:9092", Check::Any, READ_ONLY;
    /// The addresses that clients connect to, if they differ from `listeners`, for example behind a
    /// proxy or in a container. If it is not set, `listeners` is advertised, with this machine's
    /// host name in place of an empty host.
    advertised_listeners: Option<Endpoints> = "advertised.listeners", null, Check::Any, READ_ONLY;
    /// The security protocol of each listener, as a comma-separated list of `NAME:PROTOCOL`.
    /// Listeners that are named after a protocol need no entry.
    listener_security_protocol_map: ProtocolMap = "listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL", Check::Any, READ_ONLY;
    /// The listener for connections between brokers. If it is not set, the listener with
    /// `security.inter.broker.protocol` is used.
    inter_broker_listener_name: Option<String> = "inter.broker.listener.name", null, Check::NotEmpty, READ_ONLY;
    /// The security protocol for connections between brokers, if `inter.broker.listener.name` is
    /// not set.
    security_inter_broker_protocol: SecurityProtocol = "security.inter.broker.protocol", "PLAINTEXT", Check::OneOf(SecurityProtocol::TEXTS), READ_ONLY;
    /// The maximum number of open connections. Further connections are closed, except a few for the
    /// admin commands of `sapwood`. By default, the memory of the machine or container is the
    /// limit: one connection for each 40 KiB, or 120 KiB with TLS. With the prefix
    /// `listener.name.NAME.`, it is a further limit for that listener.
    max_connections: Count<i32> = "max.connections", "2147483647", at_least(0), CLUSTER_WIDE;
    /// The maximum number of open connections from one IP address.
    max_connections_per_ip: Count<i32> = "max.connections.per.ip", "2147483647", at_least(0), CLUSTER_WIDE;
    /// Limits for individual IP addresses instead of `max.connections.per.ip`, as a comma-separated
    /// list of `host:count`. A host name is looked up when the broker starts.
    max_connections_per_ip_overrides: PerAddress = "max.connections.per.ip.overrides", "", Check::Any, READ_ONLY;
    /// The maximum number of new connections per second, across all listeners except the
    /// inter-broker listener. Excess connections are delayed, or refused if the delay would exceed
    /// ten seconds. `sapwood quota set --address` limits individual addresses. With the prefix
    /// `listener.name.NAME.`, it is a further limit for that listener.
    max_connection_creation_rate: i32 = "max.connection.creation.rate", "2147483647", at_least(0), CLUSTER_WIDE;
    /// The time after which idle connections are closed, in milliseconds; negative for no limit.
    connections_max_idle: Ms<i64> = "connections.max.idle.ms", "600000", Check::Any, READ_ONLY;
    /// The time that the broker waits before it responds to a failed authentication, in
    /// milliseconds.
    connection_failed_authentication_delay: Ms<i32> = "connection.failed.authentication.delay.ms", "100", at_least(0), READ_ONLY;
    /// The maximum time for a new connection to send its first complete request, in milliseconds.
    /// The timeout keeps silent connections from locking out other clients. It applies only while
    /// connection slots are scarce, which means that less than an eighth of `max.connections`,
    /// `max.connections.per.ip` or the file descriptor limit is left. Otherwise,
    /// `connections.max.idle.ms` applies. Authentication must always complete within this timeout.
    /// Sapwood-specific.
    connection_first_request_timeout: Ms<i64> = "connection.first.request.timeout.ms", "30000", at_least(1), READ_ONLY;
    /// The maximum time for the rest of a request to arrive after its first byte, in milliseconds.
    /// The broker allows one more second for every 16 KB of the request. The timeout applies only
    /// while connection slots are scarce (see `connection.first.request.timeout.ms`) or its tenant
    /// has no headroom within `client.memory.max.bytes`; then it also closes a connection that
    /// holds memory without progress. Otherwise, `connections.max.idle.ms` applies.
    /// Sapwood-specific.
    connection_stall_timeout: Ms<i64> = "connection.stall.timeout.ms", "60000", at_least(1), READ_ONLY;
    /// The maximum size of a request, in bytes. A connection that sends a larger one is closed
    /// before any memory is allocated.
    socket_request_max_bytes: Count<i32> = "socket.request.max.bytes", "104857600", at_least(1), READ_ONLY;
    /// The maximum size of a request from a client that has yet to authenticate, in bytes.
    sasl_server_max_receive_size: Count<i32> = "sasl.server.max.receive.size", "524288", Check::Any, READ_ONLY;
    /// The memory that all clients together may keep alive for requests, unsent responses and
    /// sessions, in bytes. Groups, transactional ids and producer ids get one and a half times as
    /// much again. One tenant gets at most half of each. A tenant without headroom waits, or loses
    /// its sessions and its oldest idle producer ids. −1 means a quarter of the memory of the
    /// machine or container. Other values must be at least 2 MiB. A request that needs more than
    /// this, and more than 64 MiB, is refused. Other nodes have a separate reserve.
    /// Sapwood-specific.
    client_memory_max_bytes: Count<i64> = "client.memory.max.bytes", "-1", Check::BetweenOr(2 << 20, i64::MAX, -1), CLUSTER_WIDE;
    /// The size of a connection's send buffer in the kernel, in bytes; −1 lets the system adjust
    /// it. Kafka's default is 102400, which slows down fast connections.
    socket_send_buffer_bytes: i32 = "socket.send.buffer.bytes", "-1", at_least(-1), READ_ONLY;
    /// The size of a connection's receive buffer in the kernel, in bytes; −1 lets the system adjust
    /// it. Kafka's default is 102400.
    socket_receive_buffer_bytes: i32 = "socket.receive.buffer.bytes", "-1", at_least(-1), READ_ONLY;
    /// The maximum number of connections that wait to be accepted. The system's own limit
    /// (`net.core.somaxconn`) also applies. Kafka's default is 50, which is too low if many clients
    /// reconnect after a restart.
    socket_listen_backlog_size: i32 = "socket.listen.backlog.size", "4096", at_least(1), READ_ONLY;
    /// The maximum size of the records in a fetch response, in bytes, even if the client allows
    /// more. A single batch is returned even if it is larger.
    fetch_max_bytes: Count<i32> = "fetch.max.bytes", "57671680", at_least(1024), READ_ONLY;
    /// The maximum number of partitions in a DescribeTopicPartitions response. Clients request the
    /// rest with a cursor.
    max_request_partition_size_limit: i32 = "max.request.partition.size.limit", "2000", at_least(1), READ_ONLY;

    no_effect {
        /// The maximum time that the broker waits for the response to its own requests, in
        /// milliseconds.
        "request.timeout.ms": Int = "30000", Check::Any, READ_ONLY, FIXED_TIMEOUTS;
        /// The number of threads that read requests from the network and send responses.
        "num.network.threads": Int = "3", at_least(1), CLUSTER_WIDE, NO_JVM;
        /// The maximum number of queued requests before the broker stops reading.
        "queued.max.requests": Int = "500", at_least(1), READ_ONLY, LIMITED_BY_SIZE;
        /// The maximum total size of queued requests before the broker stops reading, in bytes.
        "queued.max.request.bytes": Long = "-1", Check::Any, READ_ONLY, LIMITED_BY_SIZE;
        /// The maximum number of incremental fetch sessions (KIP-227).
        "max.incremental.fetch.session.cache.slots": Int = "1000", at_least(0), READ_ONLY, SESSIONS_BY_SIZE;
        /// The initial timeout for connecting to another node, in milliseconds.
        "socket.connection.setup.timeout.ms": Long = "10000", Check::Any, READ_ONLY, FIXED_TIMEOUTS;
        /// The maximum timeout for connecting to another node, in milliseconds.
        "socket.connection.setup.timeout.max.ms": Long = "30000", Check::Any, READ_ONLY, FIXED_TIMEOUTS;
        /// The listeners that open before the broker has loaded the cluster's metadata.
        "early.start.listeners": List = null, Check::Any, READ_ONLY, NO_EARLY_START;
    }
}

impl Network {
    /// Returns the budget for clients, in bytes, on a machine or in a container with this much
    /// memory.
    pub fn client_memory(&self, memory_bytes: usize) -> usize {
        match self.client_memory_max_bytes {
            usize::MAX => memory_bytes / 4,
            bytes => bytes,
        }
    }
}
