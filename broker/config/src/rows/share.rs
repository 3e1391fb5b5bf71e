//! The group protocols of KIP-932 and KIP-1071.

use super::reasons::{NO_JAVA_CLASSES, NO_SHARE, NO_STREAMS};
use crate::check::{Check, at_least, between};
use crate::row::{CLUSTER_WIDE, READ_ONLY, chapter};

chapter! {
    /// Share groups (KIP-932) and streams groups (KIP-1071) are not implemented. Kafka Streams works without streams groups.
    "Share groups and streams groups";

    no_effect {
        /// The time without a heartbeat after which a member is removed from a share group, in milliseconds.
        "group.share.session.timeout.ms": Int = "45000", at_least(1), READ_ONLY, NO_SHARE;
        /// The minimum session timeout that can be set for a share group, in milliseconds.
        "group.share.min.session.timeout.ms": Int = "45000", at_least(1), READ_ONLY, NO_SHARE;
        /// The maximum session timeout that can be set for a share group, in milliseconds.
        "group.share.max.session.timeout.ms": Int = "60000", at_least(1), READ_ONLY, NO_SHARE;
        /// The interval between the heartbeats of a share group's members, in milliseconds.
        "group.share.heartbeat.interval.ms": Int = "5000", at_least(1), READ_ONLY, NO_SHARE;
        /// The minimum heartbeat interval that can be set for a share group, in milliseconds.
        "group.share.min.heartbeat.interval.ms": Int = "5000", at_least(1), READ_ONLY, NO_SHARE;
        /// The maximum heartbeat interval that can be set for a share group, in milliseconds.
        "group.share.max.heartbeat.interval.ms": Int = "15000", at_least(1), READ_ONLY, NO_SHARE;
        /// The minimum time between two assignments in a share group, in milliseconds.
        "group.share.assignment.interval.ms": Int = "1000", at_least(0), CLUSTER_WIDE, NO_SHARE;
        /// The minimum assignment interval that can be set for a share group, in milliseconds.
        "group.share.min.assignment.interval.ms": Int = "0", at_least(0), READ_ONLY, NO_SHARE;
        /// The maximum assignment interval that can be set for a share group, in milliseconds.
        "group.share.max.assignment.interval.ms": Int = "15000", at_least(0), READ_ONLY, NO_SHARE;
        /// The assignors for share groups.
        "group.share.assignors": List = "simple", Check::Any, READ_ONLY, NO_SHARE;
        /// If true, assignments for share groups are computed in the background.
        "group.share.assignor.offload.enable": Boolean = "true", Check::Any, CLUSTER_WIDE, NO_SHARE;
        /// The maximum number of members in a share group.
        "group.share.max.size": Int = "200", between(1, 1000), READ_ONLY, NO_SHARE;
        /// The maximum number of share sessions on a broker.
        "group.share.max.share.sessions": Int = "2000", at_least(1), READ_ONLY, NO_SHARE;
        /// The maximum number of times that a record is delivered in a share group.
        "group.share.delivery.count.limit": Int = "5", between(2, 10), READ_ONLY, NO_SHARE;
        /// The lowest delivery limit that can be set for a share group.
        "group.share.min.delivery.count.limit": Int = "2", between(2, 5), READ_ONLY, NO_SHARE;
        /// The highest delivery limit that can be set for a share group.
        "group.share.max.delivery.count.limit": Int = "10", between(5, 25), READ_ONLY, NO_SHARE;
        /// The time that a member of a share group can lock a record to process it, in milliseconds.
        "group.share.record.lock.duration.ms": Int = "30000", between(1000, 3_600_000), READ_ONLY, NO_SHARE;
        /// The minimum lock duration that can be set for a share group, in milliseconds.
        "group.share.min.record.lock.duration.ms": Int = "15000", between(1000, 30_000), READ_ONLY, NO_SHARE;
        /// The maximum lock duration that can be set for a share group, in milliseconds.
        "group.share.max.record.lock.duration.ms": Int = "60000", between(30_000, 3_600_000), READ_ONLY, NO_SHARE;
        /// The maximum number of records of a partition that a share group can lock at the same time.
        "group.share.partition.max.record.locks": Int = "2000", between(100, 10_000), READ_ONLY, NO_SHARE;
        /// The lowest limit on record locks that can be set for a share group.
        "group.share.min.partition.max.record.locks": Int = "100", between(100, 2000), READ_ONLY, NO_SHARE;
        /// The highest limit on record locks that can be set for a share group.
        "group.share.max.partition.max.record.locks": Int = "4000", between(2000, 10_000), READ_ONLY, NO_SHARE;
        /// The time between two attempts to initialize the state of a share group, in milliseconds.
        "group.share.initialize.retry.interval.ms": Int = "30000", at_least(1), READ_ONLY, NO_SHARE;
        /// The class that stores the state of share groups.
        "group.share.persister.class.name": String = "org.apache.kafka.server.share.persister.DefaultStatePersister", Check::Any, READ_ONLY, NO_SHARE;
        /// The class that sends undeliverable records to another topic.
        "group.share.dlq.manager.class.name": String = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", Check::Any, READ_ONLY, NO_SHARE;
        /// The number of completed share fetches after which they are purged from the purgatory.
        "share.fetch.purgatory.purge.interval.requests": Int = "1000", Check::Any, READ_ONLY, NO_SHARE;
        /// The number of threads for share coordinators.
        "share.coordinator.threads": Int = "1", at_least(1), READ_ONLY, NO_SHARE;
        /// The time that a share coordinator collects records before it writes them, in milliseconds; −1 to adapt it to the load.
        "share.coordinator.append.linger.ms": Int = "-1", at_least(-1), READ_ONLY, NO_SHARE;
        /// The maximum size of the buffer that a share coordinator keeps between writes, in bytes.
        "share.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524_288), CLUSTER_WIDE, NO_SHARE;
        /// The size of the buffer for reading `__share_group_state` when a coordinator loads, in bytes.
        "share.coordinator.load.buffer.size": Int = "5242880", at_least(1), READ_ONLY, NO_SHARE;
        /// The number of changes to a share partition after which a snapshot of its state is written.
        "share.coordinator.snapshot.update.records.per.snapshot": Int = "500", between(0, 500), READ_ONLY, NO_SHARE;
        /// The interval at which snapshots of inactive share partitions are written, in milliseconds.
        "share.coordinator.cold.partition.snapshot.interval.ms": Int = "300000", at_least(1), READ_ONLY, NO_SHARE;
        /// The number of partitions of `__share_group_state`.
        "share.coordinator.state.topic.num.partitions": Int = "50", at_least(1), READ_ONLY, NO_SHARE;
        /// The replication factor of `__share_group_state`.
        "share.coordinator.state.topic.replication.factor": Short = "3", at_least(1), READ_ONLY, NO_SHARE;
        /// The minimum number of in-sync replicas for writes to `__share_group_state`.
        "share.coordinator.state.topic.min.isr": Short = "2", at_least(1), READ_ONLY, NO_SHARE;
        /// The maximum size of a segment of `__share_group_state`, in bytes.
        "share.coordinator.state.topic.segment.bytes": Int = "104857600", at_least(1), READ_ONLY, NO_SHARE;
        /// The compression codec of `__share_group_state`, as a number; 0 for none.
        "share.coordinator.state.topic.compression.codec": Int = "0", Check::Any, READ_ONLY, NO_SHARE;
        /// The interval at which obsolete records of `__share_group_state` are deleted, in milliseconds.
        "share.coordinator.state.topic.prune.interval.ms": Int = "300000", at_least(1), READ_ONLY, NO_SHARE;
        /// The maximum time for a share coordinator's write, in milliseconds.
        "share.coordinator.write.timeout.ms": Int = "5000", at_least(1), READ_ONLY, NO_SHARE;
        /// If true, topics for undeliverable records are created automatically.
        "errors.deadletterqueue.auto.create.topics.enable": Boolean = "false", Check::Any, CLUSTER_WIDE, NO_SHARE;
        /// The prefix of the names of topics for undeliverable records.
        "errors.deadletterqueue.topic.name.prefix": String = "dlq.", Check::Any, CLUSTER_WIDE, NO_SHARE;
        /// The time without a heartbeat after which a member is removed from a streams group, in milliseconds.
        "group.streams.session.timeout.ms": Int = "45000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The minimum session timeout that can be set for a streams group, in milliseconds.
        "group.streams.min.session.timeout.ms": Int = "45000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The maximum session timeout that can be set for a streams group, in milliseconds.
        "group.streams.max.session.timeout.ms": Int = "60000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The interval between the heartbeats of a streams group's members, in milliseconds.
        "group.streams.heartbeat.interval.ms": Int = "5000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The minimum heartbeat interval that can be set for a streams group, in milliseconds.
        "group.streams.min.heartbeat.interval.ms": Int = "5000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The maximum heartbeat interval that can be set for a streams group, in milliseconds.
        "group.streams.max.heartbeat.interval.ms": Int = "15000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The minimum time between two assignments in a streams group, in milliseconds.
        "group.streams.assignment.interval.ms": Int = "1000", at_least(0), CLUSTER_WIDE, NO_STREAMS;
        /// The minimum assignment interval that can be set for a streams group, in milliseconds.
        "group.streams.min.assignment.interval.ms": Int = "0", at_least(0), READ_ONLY, NO_STREAMS;
        /// The maximum assignment interval that can be set for a streams group, in milliseconds.
        "group.streams.max.assignment.interval.ms": Int = "15000", at_least(0), READ_ONLY, NO_STREAMS;
        /// The time that an empty streams group waits for further members after the first one, in milliseconds.
        "group.streams.initial.rebalance.delay.ms": Int = "3000", at_least(0), READ_ONLY, NO_STREAMS;
        /// The maximum number of members in a streams group.
        "group.streams.max.size": Int = "2147483647", at_least(1), READ_ONLY, NO_STREAMS;
        /// The number of standby replicas of a task's state in a streams group.
        "group.streams.num.standby.replicas": Int = "0", at_least(0), READ_ONLY, NO_STREAMS;
        /// The maximum number of standby replicas that can be set for a streams group.
        "group.streams.max.standby.replicas": Int = "2", at_least(0), READ_ONLY, NO_STREAMS;
        /// The maximum number of warm-up replicas in a streams group: replicas to which the state of a task is copied before the task
        /// moves.
        "group.streams.num.warmup.replicas": Int = "2", at_least(0), READ_ONLY, NO_STREAMS;
        /// The maximum number of warm-up replicas that can be set for a streams group.
        "group.streams.max.warmup.replicas": Int = "20", at_least(0), READ_ONLY, NO_STREAMS;
        /// The maximum lag at which a replica of a task's state can take over the task.
        "group.streams.acceptable.recovery.lag": Long = "10000", at_least(0), READ_ONLY, NO_STREAMS;
        /// The interval at which members of a streams group report the offsets of their tasks, in milliseconds.
        "group.streams.task.offset.interval.ms": Int = "60000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The minimum task offset interval that can be set for a streams group, in milliseconds.
        "group.streams.min.task.offset.interval.ms": Int = "15000", at_least(1), READ_ONLY, NO_STREAMS;
        /// The assignors for streams groups.
        "group.streams.assignors": List = "sticky", Check::Any, READ_ONLY, NO_STREAMS;
        /// If true, assignments for streams groups are computed in the background.
        "group.streams.assignor.offload.enable": Boolean = "true", Check::Any, CLUSTER_WIDE, NO_STREAMS;
        /// The client tags over which standby replicas are spread.
        "group.streams.rack.aware.assignment.tags": List = "", Check::Any, READ_ONLY, NO_STREAMS;
    }
    refused {
        /// A plug-in that describes the topology of streams groups.
        "group.streams.topology.description.plugin.class": Class = null, Check::Any, READ_ONLY, NO_JAVA_CLASSES;
    }
}
