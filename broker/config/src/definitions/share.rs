//! The group protocols of KIP-932 and KIP-1071.

use super::reasons::*;
use crate::check::{Check, at_least, between};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::value::{Count, Ms};

section! {
    /// The defaults and limits of [share groups](../guides/queues.md) (KIP-932) and streams groups
    /// (KIP-1071), and the topic `__share_group_state`.
    Queues, "Share groups and streams groups";

    /// The time without a heartbeat after which a member is removed from a share group, in
    /// milliseconds.
    share_session_timeout: Ms<i32> = "group.share.session.timeout.ms", "45000", at_least(1), READ_ONLY;
    /// The minimum session timeout that can be set for a share group, in milliseconds.
    share_min_session_timeout: Ms<i32> = "group.share.min.session.timeout.ms", "45000", at_least(1), READ_ONLY;
    /// The maximum session timeout that can be set for a share group, in milliseconds.
    share_max_session_timeout: Ms<i32> = "group.share.max.session.timeout.ms", "60000", at_least(1), READ_ONLY;
    /// The interval between the heartbeats of a share group's members, in milliseconds.
    share_heartbeat_interval: Ms<i32> = "group.share.heartbeat.interval.ms", "5000", at_least(1), READ_ONLY;
    /// The longest wait between two assignments in a share group, in milliseconds.
    /// A group of over 32 members waits 2 ms for each.
    share_assignment_interval: Ms<i32> = "group.share.assignment.interval.ms", "1000", at_least(0), CLUSTER_WIDE;
    /// The minimum heartbeat interval that can be set for a share group, in milliseconds.
    share_min_heartbeat_interval: Ms<i32> = "group.share.min.heartbeat.interval.ms", "5000", at_least(1), READ_ONLY;
    /// The maximum heartbeat interval that can be set for a share group, in milliseconds.
    share_max_heartbeat_interval: Ms<i32> = "group.share.max.heartbeat.interval.ms", "15000", at_least(1), READ_ONLY;
    /// The maximum number of members in a share group.
    share_max_size: Count<i32> = "group.share.max.size", "200", between(1, 1000), READ_ONLY;
    /// The maximum number of share sessions on a broker.
    share_max_share_sessions: Count<i32> = "group.share.max.share.sessions", "2000", at_least(1), READ_ONLY;
    /// The maximum number of times that a record is delivered in a share group.
    share_delivery_count_limit: i32 = "group.share.delivery.count.limit", "5", between(2, 1000), CLUSTER_WIDE;
    /// The lowest delivery limit that can be set for a share group.
    share_min_delivery_count_limit: i32 = "group.share.min.delivery.count.limit", "2", between(2, 5), CLUSTER_WIDE;
    /// The highest delivery limit that can be set for a share group. Kafka's default is 10.
    share_max_delivery_count_limit: i32 = "group.share.max.delivery.count.limit", "1000", between(5, 1000), CLUSTER_WIDE;
    /// The time that a member of a share group can lock a record to process it, in milliseconds.
    share_record_lock_duration: Ms<i32> = "group.share.record.lock.duration.ms", "30000", between(1000, 43_200_000), CLUSTER_WIDE;
    /// The minimum lock duration that can be set for a share group, in milliseconds.
    share_min_record_lock_duration: Ms<i32> = "group.share.min.record.lock.duration.ms", "15000", between(1000, 30_000), CLUSTER_WIDE;
    /// The maximum lock duration that can be set for a share group, in milliseconds. Kafka's
    /// default is 60000.
    share_max_record_lock_duration: Ms<i32> = "group.share.max.record.lock.duration.ms", "43200000", between(30_000, 43_200_000), CLUSTER_WIDE;
    /// The maximum number of records of a partition that a share group can lock at the same time.
    share_partition_max_record_locks: i32 = "group.share.partition.max.record.locks", "2000", between(100, 10_000), READ_ONLY;
    /// The lowest limit on record locks that can be set for a share group.
    share_min_partition_max_record_locks: i32 = "group.share.min.partition.max.record.locks", "100", between(100, 2000), READ_ONLY;
    /// The highest limit on record locks that can be set for a share group.
    share_max_partition_max_record_locks: i32 = "group.share.max.partition.max.record.locks", "4000", between(2000, 10_000), READ_ONLY;
    /// The maximum time that a planned change of leader, or a broker that stops, waits for members
    /// of share groups to finish the records that they hold, in milliseconds. The partition
    /// delivers no records meanwhile. 0 turns waiting off. Sapwood-specific.
    share_handover_timeout: Ms<i32> = "group.share.handover.timeout.ms", "300000", at_least(0), CLUSTER_WIDE;
    /// The number of changes to a share partition after which a snapshot of its state is written.
    snapshot_update_records_per_snapshot: Count<i32> = "share.coordinator.snapshot.update.records.per.snapshot", "500", between(0, 500), READ_ONLY;
    /// The number of partitions of `__share_group_state`.
    state_topic_num_partitions: i32 = "share.coordinator.state.topic.num.partitions", "50", at_least(1), READ_ONLY;
    /// The replication factor of `__share_group_state`. If there are fewer brokers when the topic
    /// is created, it gets one replica on each.
    state_topic_replication_factor: i16 = "share.coordinator.state.topic.replication.factor", "3", at_least(1), READ_ONLY;
    /// The minimum number of in-sync replicas for writes to `__share_group_state`. The default
    /// applies to three or more replicas; with fewer, it is 1.
    state_topic_min_isr: i16 = "share.coordinator.state.topic.min.isr", "2", at_least(1), READ_ONLY;
    /// The maximum size of a segment of `__share_group_state`, in bytes.
    state_topic_segment_bytes: Count<i32> = "share.coordinator.state.topic.segment.bytes", "104857600", at_least(1), READ_ONLY;
    /// The interval at which obsolete records of `__share_group_state` are deleted, in
    /// milliseconds.
    state_topic_prune_interval: Ms<i32> = "share.coordinator.state.topic.prune.interval.ms", "300000", at_least(1), READ_ONLY;
    /// The maximum time for a share coordinator's write, in milliseconds.
    write_timeout: Ms<i32> = "share.coordinator.write.timeout.ms", "5000", at_least(1), READ_ONLY;
    /// If true, topics for undeliverable records are created automatically.
    dead_letter_auto_create_topics_enable: bool = "errors.deadletterqueue.auto.create.topics.enable", "false", Check::Any, CLUSTER_WIDE;
    /// The prefix of the names of topics for undeliverable records.
    dead_letter_topic_name_prefix: String = "errors.deadletterqueue.topic.name.prefix", "dlq.", Check::Any, CLUSTER_WIDE;
    /// The action if a share group cannot write to its dead letter topic: `wait` keeps the records
    /// and retries, and `drop` gives up after five attempts, as Kafka does. Sapwood-specific.
    dead_letter_on_failure: String = "errors.deadletterqueue.on.failure", "wait", Check::OneOf(&["wait", "drop"]), CLUSTER_WIDE;
    /// The time without a heartbeat after which a member is removed from a streams group, in
    /// milliseconds.
    streams_session_timeout: Ms<i32> = "group.streams.session.timeout.ms", "45000", at_least(1), READ_ONLY;
    /// The minimum session timeout that can be set for a streams group, in milliseconds.
    streams_min_session_timeout: Ms<i32> = "group.streams.min.session.timeout.ms", "45000", at_least(1), READ_ONLY;
    /// The maximum session timeout that can be set for a streams group, in milliseconds.
    streams_max_session_timeout: Ms<i32> = "group.streams.max.session.timeout.ms", "60000", at_least(1), READ_ONLY;
    /// The interval between the heartbeats of a streams group's members, in milliseconds.
    streams_heartbeat_interval: Ms<i32> = "group.streams.heartbeat.interval.ms", "5000", at_least(1), READ_ONLY;
    /// The longest wait between two assignments in a streams group, in milliseconds.
    /// A group of over 32 members waits 2 ms for each.
    streams_assignment_interval: Ms<i32> = "group.streams.assignment.interval.ms", "1000", at_least(0), CLUSTER_WIDE;
    /// The minimum heartbeat interval that can be set for a streams group, in milliseconds.
    streams_min_heartbeat_interval: Ms<i32> = "group.streams.min.heartbeat.interval.ms", "5000", at_least(1), READ_ONLY;
    /// The maximum heartbeat interval that can be set for a streams group, in milliseconds.
    streams_max_heartbeat_interval: Ms<i32> = "group.streams.max.heartbeat.interval.ms", "15000", at_least(1), READ_ONLY;
    /// The time that an empty streams group waits for further members after the first one, in
    /// milliseconds.
    streams_initial_rebalance_delay: Ms<i32> = "group.streams.initial.rebalance.delay.ms", "3000", at_least(0), READ_ONLY;
    /// The maximum number of members in a streams group.
    streams_max_size: Count<i32> = "group.streams.max.size", "2147483647", at_least(1), READ_ONLY;
    /// The number of standby replicas of a task's state in a streams group.
    streams_num_standby_replicas: Count<i32> = "group.streams.num.standby.replicas", "0", at_least(0), READ_ONLY;
    /// The maximum number of standby replicas that can be set for a streams group.
    streams_max_standby_replicas: Count<i32> = "group.streams.max.standby.replicas", "2", at_least(0), READ_ONLY;
    /// The maximum number of warm-up replicas in a streams group: replicas to which the state of a
    /// task is copied before the task moves.
    streams_num_warmup_replicas: Count<i32> = "group.streams.num.warmup.replicas", "2", at_least(0), READ_ONLY;
    /// The maximum number of warm-up replicas that can be set for a streams group.
    streams_max_warmup_replicas: Count<i32> = "group.streams.max.warmup.replicas", "20", at_least(0), READ_ONLY;
    /// The maximum lag at which a replica of a task's state can take over the task.
    streams_acceptable_recovery_lag: i64 = "group.streams.acceptable.recovery.lag", "10000", at_least(0), READ_ONLY;
    /// The interval at which members of a streams group report the offsets of their tasks, in
    /// milliseconds.
    streams_task_offset_interval: Ms<i32> = "group.streams.task.offset.interval.ms", "60000", at_least(1), READ_ONLY;
    /// The minimum task offset interval that can be set for a streams group, in milliseconds.
    streams_min_task_offset_interval: Ms<i32> = "group.streams.min.task.offset.interval.ms", "15000", at_least(1), READ_ONLY;

    no_effect {
        /// The minimum assignment interval that can be set for a share group, in milliseconds.
        "group.share.min.assignment.interval.ms": Int = "0", at_least(0), READ_ONLY, SHORT_WAIT;
        /// The maximum assignment interval that can be set for a share group, in milliseconds.
        "group.share.max.assignment.interval.ms": Int = "15000", at_least(0), READ_ONLY, SHORT_WAIT;
        /// The assignors for share groups.
        "group.share.assignors": List = "simple", Check::Any, READ_ONLY, ONE_ASSIGNOR;
        /// If true, assignments for share groups are computed in the background.
        "group.share.assignor.offload.enable": Boolean = "true", Check::Any, CLUSTER_WIDE, INLINE_ASSIGNMENT;
        /// The time between two attempts to initialize the state of a share group, in milliseconds.
        "group.share.initialize.retry.interval.ms": Int = "30000", at_least(1), READ_ONLY, INITIALIZED_BY_HEARTBEAT;
        /// The class that stores the state of share groups.
        "group.share.persister.class.name": String = "org.apache.kafka.server.share.persister.DefaultStatePersister", Check::Any, READ_ONLY, BUILT_IN_QUEUES;
        /// The class that sends undeliverable records to another topic.
        "group.share.dlq.manager.class.name": String = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", Check::Any, READ_ONLY, BUILT_IN_QUEUES;
        /// The number of completed share fetches after which they are purged from the purgatory.
        "share.fetch.purgatory.purge.interval.requests": Int = "1000", Check::Any, READ_ONLY, NO_PURGATORY;
        /// The number of threads for share coordinators.
        "share.coordinator.threads": Int = "1", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The time that a share coordinator collects records before it writes them, in
        /// milliseconds; −1 to adapt it to the load.
        "share.coordinator.append.linger.ms": Int = "-1", at_least(-1), READ_ONLY, INLINE_COORDINATOR;
        /// The maximum size of the buffer that a share coordinator keeps between writes, in bytes.
        "share.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524_288), CLUSTER_WIDE, INLINE_COORDINATOR;
        /// The size of the buffer for reading `__share_group_state` when a coordinator loads, in
        /// bytes.
        "share.coordinator.load.buffer.size": Int = "5242880", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The interval at which snapshots of inactive share partitions are written, in
        /// milliseconds.
        "share.coordinator.cold.partition.snapshot.interval.ms": Int = "300000", at_least(1), READ_ONLY, SNAPSHOTS_TO_PRUNE;
        /// The compression codec of `__share_group_state`, as a number; 0 for none.
        "share.coordinator.state.topic.compression.codec": Int = "0", Check::Any, READ_ONLY, UNCOMPRESSED;
        /// The minimum assignment interval that can be set for a streams group, in milliseconds.
        "group.streams.min.assignment.interval.ms": Int = "0", at_least(0), READ_ONLY, SHORT_WAIT;
        /// The maximum assignment interval that can be set for a streams group, in milliseconds.
        "group.streams.max.assignment.interval.ms": Int = "15000", at_least(0), READ_ONLY, SHORT_WAIT;
        /// The assignors for streams groups.
        "group.streams.assignors": List = "sticky", Check::Any, READ_ONLY, ONE_ASSIGNOR;
        /// If true, assignments for streams groups are computed in the background.
        "group.streams.assignor.offload.enable": Boolean = "true", Check::Any, CLUSTER_WIDE, INLINE_ASSIGNMENT;
        /// The client tags over which standby replicas are spread.
        "group.streams.rack.aware.assignment.tags": List = "", Check::Any, READ_ONLY, NO_TAGS;
    }
    refused {
        /// A plug-in that describes the topology of streams groups.
        "group.streams.topology.description.plugin.class": Class = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
    }
}
