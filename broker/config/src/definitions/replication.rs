//! Replication.

use super::reasons::{
    IMMEDIATE_ELECTION, KERNEL_BUFFERS, NO_FETCH_MINIMUM, NO_PURGATORY, QUORUM_TIMES, TAIL_ONLY,
};
use crate::balance::BalanceMode;
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::value::{Count, MinAcks, MinimumMs, Ms, Seconds};

section! {
    /// Replication between brokers, acknowledgements, and leader elections.
    Replication, "Replication";

    /// The minimum number of in-sync replicas for produce requests with `acks=all`. If there are
    /// fewer, such requests are rejected. If it is not set, it is 2 for a partition with three or
    /// more replicas, and otherwise 1. Kafka's default is 1.
    min_insync_replicas: Option<i32> = "min.insync.replicas", null, at_least(1), CLUSTER_WIDE;
    /// With `all`, the broker answers produce requests with `acks=1` as it answers those with
    /// `acks=all`, so their records survive a crash or a network failure. With `1`, producers get
    /// what they ask for, as in Kafka. Requests with `acks=0` get no response, so this does not
    /// protect them. Sapwood-specific.
    min_acks: MinAcks = "min.acks", "all", Check::OneOf(MinAcks::TEXTS), CLUSTER_WIDE;

    /// The time after which a follower that has not caught up with the leader is removed from the
    /// in-sync replicas, in milliseconds.
    replica_lag_time_max: Ms<i64> = "replica.lag.time.max.ms", "30000", at_least(1), READ_ONLY;
    /// The maximum number of fetchers for each leader and log directory. Each has its own
    /// connection, and starts when it gets a partition. Values above 64 count as 64. If it is not
    /// set, all leaders and log directories share one fetcher for every two processors and 256 MiB
    /// of memory, and each gets from 1 to 8. Kafka's default is 1.
    num_replica_fetchers: Option<Count<i32>> = "num.replica.fetchers", null, at_least(1), CLUSTER_WIDE;
    /// The maximum time that a follower's fetch request waits at the leader for new records, in
    /// milliseconds.
    replica_fetch_wait_max: MinimumMs = "replica.fetch.wait.max.ms", "500", Check::Any, READ_ONLY;
    /// The maximum size of the records that a follower fetches from one partition per request, in
    /// bytes.
    replica_fetch_max_bytes: Count<i32> = "replica.fetch.max.bytes", "1048576", at_least(0), READ_ONLY;
    /// The maximum size of the records that a follower fetches per request, in bytes.
    replica_fetch_response_max_bytes: Count<i32> = "replica.fetch.response.max.bytes", "10485760", at_least(0), READ_ONLY;
    /// The maximum time between a follower's attempts to connect to an unreachable leader, in
    /// milliseconds.
    replica_fetch_backoff: Ms<i32> = "replica.fetch.backoff.ms", "1000", at_least(0), READ_ONLY;
    /// The maximum time that a follower waits for the leader's response in addition to
    /// `replica.fetch.wait.max.ms`, in milliseconds.
    replica_socket_timeout: Ms<i32> = "replica.socket.timeout.ms", "30000", at_least(1), READ_ONLY;
    /// The policy that selects the replica that a consumer reads from. If it is not set, consumers
    /// read from the leader. With Kafka's
    /// `org.apache.kafka.common.replica.RackAwareReplicaSelector`, they read from an in-sync
    /// replica whose `broker.rack` matches their `client.rack` (KIP-392). A consumer that reads
    /// from a follower sees new records up to `replica.fetch.wait.max.ms` later than it would on
    /// the leader.
    replica_selector_class: Option<String> = "replica.selector.class", null, Check::OneOf(&["org.apache.kafka.common.replica.RackAwareReplicaSelector"]), READ_ONLY;
    /// If true, a replica that lacks acknowledged records can become the leader if no other one is
    /// available. This trades durability for availability.
    unclean_leader_election_enable: bool = "unclean.leader.election.enable", "false", Check::Any, CLUSTER_WIDE;
    /// The maximum rate at which this broker, as a leader, sends records to throttled replicas that
    /// are not in sync, in bytes per second. Each topic lists its throttled replicas in
    /// `leader.replication.throttled.replicas`.
    leader_replication_throttled_rate: i64 = "leader.replication.throttled.rate", "9223372036854775807", at_least(0), CLUSTER_WIDE;
    /// The maximum rate at which this broker fetches records for its own throttled replicas that
    /// are not in sync, in bytes per second. Each topic lists its throttled replicas in
    /// `follower.replication.throttled.replicas`.
    follower_replication_throttled_rate: i64 = "follower.replication.throttled.rate", "9223372036854775807", at_least(0), CLUSTER_WIDE;
    /// The maximum rate at which this broker copies replicas between its log directories, in bytes
    /// per second. If it is not set, `cluster.moves.max.bytes.per.second` applies.
    replica_alter_log_dirs_io_max_bytes_per_second: i64 = "replica.alter.log.dirs.io.max.bytes.per.second", "9223372036854775807", at_least(0), CLUSTER_WIDE;
    /// The maximum rate at which each broker copies the replicas that reassignments add to it, in
    /// bytes per second. The same rate applies, separately, to moves between its log directories.
    /// Records that are written during a move are copied on top of this rate. Kafka's throttles
    /// take precedence where they are set. A replica that merely catches up, for example after a
    /// restart, is not affected. Sapwood-specific.
    cluster_moves_max_bytes_per_second: i64 = "cluster.moves.max.bytes.per.second", "104857600", at_least(1), CLUSTER_WIDE;
    /// If true, reassignments and moves between log directories stop copying, and automatic
    /// balancing starts no moves. Sapwood-specific.
    cluster_moves_paused: bool = "cluster.moves.paused", "false", Check::Any, CLUSTER_WIDE;
    /// With `auto`, the cluster balances its brokers and their log directories in the background,
    /// as `sapwood cluster balance` would. Sapwood-specific.
    cluster_balance: BalanceMode = "cluster.balance", "off", Check::OneOf(BalanceMode::TEXTS), CLUSTER_WIDE;
    /// The interval at which automatic balancing checks the cluster, in milliseconds. It starts
    /// when two checks in a row find an imbalance, or 16 if only the traffic is uneven. Afterwards,
    /// it waits for 30 intervals, unless the set of available brokers or log directories changes.
    /// Sapwood-specific.
    cluster_balance_interval: Ms<i64> = "cluster.balance.interval.ms", "60000", at_least(1000), CLUSTER_WIDE;
    /// If true, leadership is automatically moved back to the preferred replicas.
    auto_leader_rebalance_enable: bool = "auto.leader.rebalance.enable", "true", Check::Any, READ_ONLY;
    /// The interval between checks for partitions that are not led by their preferred replica, in
    /// seconds.
    leader_imbalance_check_interval: Seconds<i64> = "leader.imbalance.check.interval.seconds", "300", at_least(1), READ_ONLY;
    /// The interval at which the high watermarks of replicated partitions are saved if they have
    /// changed, in milliseconds.
    high_watermark_checkpoint_interval_ms: i64 = "replica.high.watermark.checkpoint.interval.ms", "5000", Check::Any, READ_ONLY;

    no_effect {
        /// The minimum size of a fetch response to a follower, in bytes, unless
        /// `replica.fetch.wait.max.ms` has passed.
        "replica.fetch.min.bytes": Int = "1", Check::Any, READ_ONLY, NO_FETCH_MINIMUM;
        /// The size of the receive buffer of a follower's connection, in bytes.
        "replica.socket.receive.buffer.bytes": Int = "65536", Check::Any, READ_ONLY, KERNEL_BUFFERS;
        /// The maximum time that a controller waits for a broker's response, in milliseconds.
        "controller.socket.timeout.ms": Int = "30000", Check::Any, READ_ONLY, QUORUM_TIMES;
        /// The interval between checks for partitions that need an unclean leader election, in
        /// milliseconds.
        "unclean.leader.election.interval.ms": Long = "300000", at_least(1), READ_ONLY, IMMEDIATE_ELECTION;
        /// The number of completed produce requests after which they are purged from the purgatory.
        "producer.purgatory.purge.interval.requests": Int = "1000", Check::Any, READ_ONLY, NO_PURGATORY;
        /// The number of completed fetch requests after which they are purged from the purgatory.
        "fetch.purgatory.purge.interval.requests": Int = "1000", Check::Any, READ_ONLY, NO_PURGATORY;
        /// The number of completed DeleteRecords requests after which they are purged from the
        /// purgatory.
        "delete.records.purgatory.purge.interval.requests": Int = "1", Check::Any, READ_ONLY, NO_PURGATORY;
        /// If true, a new follower starts after the records that are already in remote storage.
        "follower.fetch.last.tiered.offset.enable": Boolean = "false", Check::Any, CLUSTER_WIDE, TAIL_ONLY;
    }
}
