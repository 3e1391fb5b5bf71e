//! Consumer groups and their offsets.

use super::reasons::{
    BY_FEATURE, INLINE_ASSIGNMENT, INLINE_COORDINATOR, MIGRATION, NO_GROUP_LIMITS, PATTERNS,
    SHORT_WAIT, UNCOMPRESSED,
};
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::value::{Count, MinimumMs, Minutes, Ms};

section! {
    /// Consumer groups, and the topic `__consumer_offsets`, which stores them.
    Groups, "Consumer groups";

    /// The minimum session timeout that a member can request, in milliseconds.
    group_min_session_timeout: MinimumMs = "group.min.session.timeout.ms", "6000", Check::Any, READ_ONLY;
    /// The maximum session timeout that a member can request, in milliseconds.
    group_max_session_timeout: Ms<i32> = "group.max.session.timeout.ms", "1800000", at_least(0), READ_ONLY;
    /// The time that an empty group waits for more members after the first one joins, before it
    /// assigns partitions, in milliseconds. A longer delay avoids rebalances when many consumers
    /// start; 0 is useful for tests.
    group_initial_rebalance_delay: MinimumMs = "group.initial.rebalance.delay.ms", "3000", Check::Any, READ_ONLY;
    /// The maximum number of members in a group.
    group_max_size: Count<i32> = "group.max.size", "2147483647", at_least(1), READ_ONLY;
    /// The maximum size of the metadata that a client attaches to a committed offset, in bytes.
    offset_metadata_max_bytes: Count<i32> = "offset.metadata.max.bytes", "4096", at_least(0), READ_ONLY;
    /// The time that committed offsets are kept after the group has lost its last member, in
    /// minutes. For consumers that are not members of a group, this time is counted from the last
    /// commit (KIP-211).
    offsets_retention: Minutes<i32> = "offsets.retention.minutes", "10080", at_least(1), READ_ONLY;
    /// The interval between checks for expired offsets, in milliseconds.
    offsets_retention_check_interval: Ms<i64> = "offsets.retention.check.interval.ms", "600000", at_least(1), READ_ONLY;
    /// The maximum time for an offset commit to be written and replicated, in milliseconds. If it
    /// takes longer, the client gets a retriable error.
    offsets_commit_timeout: Ms<i32> = "offsets.commit.timeout.ms", "5000", at_least(1), READ_ONLY;
    /// The number of partitions of `__consumer_offsets`. It must not change after the topic has
    /// been created, because it determines the partition of each group.
    offsets_topic_num_partitions: i32 = "offsets.topic.num.partitions", "50", at_least(1), READ_ONLY;
    /// The replication factor of `__consumer_offsets`. If there are fewer brokers when the topic is
    /// created, it gets one replica on each, so that a single broker needs no configuration. Kafka
    /// instead waits for enough brokers before it creates the topic.
    offsets_topic_replication_factor: i16 = "offsets.topic.replication.factor", "3", at_least(1), READ_ONLY;
    /// The maximum size of a segment of `__consumer_offsets`, in bytes. Smaller segments are
    /// compacted sooner, so that coordinators load faster.
    offsets_topic_segment_bytes: Count<i32> = "offsets.topic.segment.bytes", "104857600", at_least(1), READ_ONLY;

    /// The time without a heartbeat after which a member is removed from a group with the consumer
    /// protocol (KIP-848), in milliseconds. A group can override it with
    /// `consumer.session.timeout.ms`.
    group_consumer_session_timeout: Ms<i32> = "group.consumer.session.timeout.ms", "45000", at_least(1), READ_ONLY;
    /// The interval between a member's heartbeats in the consumer protocol, in milliseconds. A
    /// group can override it with `consumer.heartbeat.interval.ms`.
    group_consumer_heartbeat_interval: Ms<i32> = "group.consumer.heartbeat.interval.ms", "5000", at_least(1), READ_ONLY;
    /// The longest wait between two assignments in a group with the consumer protocol, in
    /// milliseconds. A group of over 32 members waits 2 ms for each.
    group_consumer_assignment_interval: Ms<i32> = "group.consumer.assignment.interval.ms", "1000", at_least(0), CLUSTER_WIDE;
    /// The maximum number of members in a group with the consumer protocol.
    group_consumer_max_size: Count<i32> = "group.consumer.max.size", "2147483647", at_least(1), READ_ONLY;
    /// The assignors for groups with the consumer protocol. If the members do not choose one, the
    /// first supported assignor in the list is used. `uniform` gives all members the same number of
    /// partitions; `range` gives a member the same partition numbers in each of its topics. Members
    /// can choose either assignor, even if it is not in the list.
    group_consumer_assignors: Vec<String> = "group.consumer.assignors", "uniform,range", Check::Any, READ_ONLY;

    no_effect {
        /// The number of threads for group coordinators.
        "group.coordinator.threads": Int = "4", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The number of threads for long-running tasks of group coordinators.
        "group.coordinator.background.threads": Int = "2", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The time that a coordinator collects records before it writes them, in milliseconds; −1
        /// to adapt it to the load.
        "group.coordinator.append.linger.ms": Int = "-1", at_least(-1), READ_ONLY, INLINE_COORDINATOR;
        /// The maximum size of the buffer that a coordinator keeps between writes, in bytes.
        "group.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524_288), CLUSTER_WIDE, INLINE_COORDINATOR;
        /// The size of the buffer for reading `__consumer_offsets` when a coordinator loads, in
        /// bytes.
        "offsets.load.buffer.size": Int = "5242880", at_least(1), READ_ONLY, INLINE_COORDINATOR;
        /// The compression codec of `__consumer_offsets`, as a number; 0 for none.
        "offsets.topic.compression.codec": Int = "0", Check::Any, READ_ONLY, UNCOMPRESSED;
        /// The enabled group protocols.
        "group.coordinator.rebalance.protocols": List = "classic,consumer,streams", Check::Among(&["consumer", "classic", "share", "streams"]), READ_ONLY, BY_FEATURE;
        /// The minimum session timeout that can be set for a group with the consumer protocol, in
        /// milliseconds.
        "group.consumer.min.session.timeout.ms": Int = "45000", at_least(1), READ_ONLY, NO_GROUP_LIMITS;
        /// The maximum session timeout that can be set for a group with the consumer protocol, in
        /// milliseconds.
        "group.consumer.max.session.timeout.ms": Int = "60000", at_least(1), READ_ONLY, NO_GROUP_LIMITS;
        /// The minimum heartbeat interval that can be set for a group with the consumer protocol,
        /// in milliseconds.
        "group.consumer.min.heartbeat.interval.ms": Int = "5000", at_least(1), READ_ONLY, NO_GROUP_LIMITS;
        /// The maximum heartbeat interval that can be set for a group with the consumer protocol,
        /// in milliseconds.
        "group.consumer.max.heartbeat.interval.ms": Int = "15000", at_least(1), READ_ONLY, NO_GROUP_LIMITS;
        /// The minimum assignment interval that can be set for a group with the consumer protocol,
        /// in milliseconds.
        "group.consumer.min.assignment.interval.ms": Int = "0", at_least(0), READ_ONLY, SHORT_WAIT;
        /// The maximum assignment interval that can be set for a group with the consumer protocol,
        /// in milliseconds.
        "group.consumer.max.assignment.interval.ms": Int = "15000", at_least(0), READ_ONLY, SHORT_WAIT;
        /// If true, assignments for groups with the consumer protocol are computed in the
        /// background.
        "group.consumer.assignor.offload.enable": Boolean = "true", Check::Any, CLUSTER_WIDE, INLINE_ASSIGNMENT;
        /// The directions in which a group with members can switch between the classic and the
        /// consumer protocol.
        "group.consumer.migration.policy": String = "bidirectional", Check::Any, READ_ONLY, MIGRATION;
        /// The interval at which subscriptions by regular expression are matched with the topics
        /// again, in milliseconds.
        "group.consumer.regex.refresh.interval.ms": Int = "600000", at_least(10_000), READ_ONLY, PATTERNS;
    }
}
