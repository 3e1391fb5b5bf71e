//! Tiered storage.

use super::reasons::NO_TIERS;
use crate::check::{Check, at_least};
use crate::row::{CLUSTER_WIDE, READ_ONLY, chapter};

chapter! {
    /// Remote storage for old segments, which is not implemented.
    "Remote storage";

    no_effect {
        /// The time that a segment is kept locally after it was copied to remote storage, in milliseconds; −2 to use `log.retention.ms`.
        "log.local.retention.ms": Long = "-2", at_least(-2), CLUSTER_WIDE, NO_TIERS;
        /// The maximum size of a partition on the local disk after segments were copied to remote storage, in bytes; −2 to use
        /// `log.retention.bytes`.
        "log.local.retention.bytes": Long = "-2", at_least(-2), CLUSTER_WIDE, NO_TIERS;
        /// The minimum age of a segment before it is copied to remote storage, in milliseconds.
        "log.remote.copy.lag.ms": Long = "0", at_least(-1), CLUSTER_WIDE, NO_TIERS;
        /// The minimum amount of newer data that must follow a segment before it is copied to remote storage, in bytes.
        "log.remote.copy.lag.bytes": Long = "-1", at_least(-1), CLUSTER_WIDE, NO_TIERS;
        /// The maximum time for a fetch from remote storage, in milliseconds.
        "remote.fetch.max.wait.ms": Int = "500", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The maximum time for finding an offset in remote storage, in milliseconds.
        "remote.list.offsets.request.timeout.ms": Long = "30000", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The maximum size of the local cache for the indexes of remote segments, in bytes.
        "remote.log.index.file.cache.total.size.bytes": Long = "1073741824", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The time after which an unused index of a remote segment is removed from the cache, in milliseconds.
        "remote.log.index.file.cache.ttl.ms": Long = "900000", at_least(-1), READ_ONLY, NO_TIERS;
        /// The number of threads that manage remote segments.
        "remote.log.manager.thread.pool.size": Int = "2", at_least(1), READ_ONLY, NO_TIERS;
        /// The number of threads that copy segments to remote storage.
        "remote.log.manager.copier.thread.pool.size": Int = "10", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The number of threads that delete expired remote segments.
        "remote.log.manager.expiration.thread.pool.size": Int = "10", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The number of threads that track the remote segments of leaders.
        "remote.log.manager.follower.thread.pool.size": Int = "2", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The interval between checks for segments to copy or delete, in milliseconds.
        "remote.log.manager.task.interval.ms": Long = "30000", at_least(1), READ_ONLY, NO_TIERS;
        /// The initial time between two attempts to copy a segment, in milliseconds.
        "remote.log.manager.task.retry.backoff.ms": Long = "500", at_least(1), READ_ONLY, NO_TIERS;
        /// The maximum time between two attempts to copy a segment, in milliseconds.
        "remote.log.manager.task.retry.backoff.max.ms": Long = "30000", at_least(1), READ_ONLY, NO_TIERS;
        /// The maximum random variation of the retry backoff, as a fraction.
        "remote.log.manager.task.retry.jitter": Double = "0.2", Check::Fraction(0.0, 0.5), READ_ONLY, NO_TIERS;
        /// The maximum rate at which segments are copied to remote storage, in bytes per second.
        "remote.log.manager.copy.max.bytes.per.second": Long = "9223372036854775807", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The number of samples for the rate of copying.
        "remote.log.manager.copy.quota.window.num": Int = "11", at_least(1), READ_ONLY, NO_TIERS;
        /// The duration of each sample for the rate of copying, in seconds.
        "remote.log.manager.copy.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, NO_TIERS;
        /// The maximum rate at which segments are read from remote storage, in bytes per second.
        "remote.log.manager.fetch.max.bytes.per.second": Long = "9223372036854775807", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The number of samples for the rate of reading.
        "remote.log.manager.fetch.quota.window.num": Int = "11", at_least(1), READ_ONLY, NO_TIERS;
        /// The duration of each sample for the rate of reading, in seconds.
        "remote.log.manager.fetch.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, NO_TIERS;
        /// The number of threads that read from remote storage.
        "remote.log.reader.threads": Int = "10", at_least(1), CLUSTER_WIDE, NO_TIERS;
        /// The maximum number of pending reads from remote storage.
        "remote.log.reader.max.pending.tasks": Int = "100", at_least(1), READ_ONLY, NO_TIERS;
        /// The maximum size of the data that a storage plug-in can attach to a segment, in bytes.
        "remote.log.metadata.custom.metadata.max.bytes": Int = "128", at_least(0), READ_ONLY, NO_TIERS;
        /// The plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.class.name": String = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", Check::NotEmpty, READ_ONLY, NO_TIERS;
        /// The class path of the plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.class.path": String = null, Check::Any, READ_ONLY, NO_TIERS;
        /// The prefix of the configuration keys for the plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.impl.prefix": String = "rlmm.config.", Check::NotEmpty, READ_ONLY, NO_TIERS;
        /// The listener that is used by the plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.listener.name": String = null, Check::NotEmpty, READ_ONLY, NO_TIERS;
        /// The maximum time for a change of remote metadata to become visible on all brokers, in milliseconds.
        "remote.log.metadata.consume.wait.ms": Long = "120000", Check::Any, READ_ONLY, NO_TIERS;
        /// The time between two attempts to initialize remote metadata, in milliseconds.
        "remote.log.metadata.initialization.retry.interval.ms": Long = "100", Check::Any, READ_ONLY, NO_TIERS;
        /// The maximum total time for initializing remote metadata, in milliseconds.
        "remote.log.metadata.initialization.retry.max.timeout.ms": Long = "120000", Check::Any, READ_ONLY, NO_TIERS;
        /// The number of partitions of the topic for remote metadata.
        "remote.log.metadata.topic.num.partitions": Int = "50", Check::Any, READ_ONLY, NO_TIERS;
        /// The replication factor of the topic for remote metadata.
        "remote.log.metadata.topic.replication.factor": Short = "3", Check::Any, READ_ONLY, NO_TIERS;
        /// The minimum number of in-sync replicas of the topic for remote metadata.
        "remote.log.metadata.topic.min.isr": Short = "2", Check::Any, READ_ONLY, NO_TIERS;
        /// The time that remote metadata is kept, in milliseconds; −1 for no limit.
        "remote.log.metadata.topic.retention.ms": Long = "-1", Check::Any, READ_ONLY, NO_TIERS;
        /// The class path of the storage plug-in.
        "remote.log.storage.manager.class.path": String = null, Check::Any, READ_ONLY, NO_TIERS;
        /// The prefix of the configuration keys for the storage plug-in.
        "remote.log.storage.manager.impl.prefix": String = "rsm.config.", Check::NotEmpty, READ_ONLY, NO_TIERS;
    }
    refused {
        /// If true, old segments can be moved to remote storage.
        "remote.log.storage.system.enable": Boolean = "false", Check::Any, READ_ONLY, NO_TIERS;
        /// The plug-in that moves segments to remote storage.
        "remote.log.storage.manager.class.name": String = null, Check::NotEmpty, READ_ONLY, NO_TIERS;
    }
}
