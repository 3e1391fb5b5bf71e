//! Tiered storage and backups.

use super::reasons::{
    BUILT_IN_STORE, NO_TASK_DELAY, REMOTE_BACKOFF, REMOTE_CACHE, REMOTE_METADATA, REMOTE_RATES,
    REMOTE_TASKS, UPLOADS_BY_SIZE,
};
use crate::check::{Check, at_least, between};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::value::{Count, Ms, Secret, UnlessBlank};

section! {
    /// With `remote.store.url`, brokers upload records to an object store. A topic with
    /// `remote.storage.enable=true` then needs only its newest records on their disks (KIP-405).
    Remote, "Remote storage";

    /// The object store: `s3://bucket/prefix`, `gs://bucket/prefix`, `az://container/prefix`, or
    /// `file:///path` for a directory that all brokers share. Use the same value on all nodes,
    /// including controllers, and another one for each cluster. Sapwood-specific.
    store_url: UnlessBlank<String> = "remote.store.url", null, Check::Any, READ_ONLY;
    /// The address of the store's server, such as `https://s3.example.com`, if it is not the cloud
    /// provider's. Sapwood-specific.
    store_endpoint: UnlessBlank<String> = "remote.store.endpoint", null, Check::Any, READ_ONLY;
    /// The region of an S3 bucket. If it is not set, it comes from the environment.
    /// Sapwood-specific.
    store_region: UnlessBlank<String> = "remote.store.region", null, Check::Any, READ_ONLY;
    /// The id of the access key. If it is not set, the credentials come from the environment, the
    /// machine's role or its web identity. Sapwood-specific.
    store_access_key: UnlessBlank<String> = "remote.store.access.key", null, Check::Any, READ_ONLY;
    /// The secret of the access key, or the key of an Azure storage account. Sapwood-specific.
    store_secret_key: UnlessBlank<Secret> = "remote.store.secret.key", null, Check::Any, READ_ONLY;
    /// The name of an Azure storage account. Sapwood-specific.
    store_account: UnlessBlank<String> = "remote.store.account", null, Check::Any, READ_ONLY;
    /// The KMS key with which the store encrypts new objects. If it is not set, the bucket's
    /// default applies. Sapwood-specific.
    store_encryption: UnlessBlank<String> = "remote.store.encryption", null, Check::Any, READ_ONLY;
    /// If true, the broker neither writes nor deletes objects, and refuses all records, since it
    /// could not back them up. Sapwood-specific.
    store_read_only: bool = "remote.store.read.only", "false", Check::Any, READ_ONLY;
    /// The size at which the new records of a partition are uploaded as one object, in bytes.
    /// Retention deletes whole objects. Sapwood-specific.
    object_bytes: Count<i32> = "remote.object.bytes", "33554432", between(65_536, 1_073_741_824), READ_ONLY;
    /// The maximum memory for records that were read from the store, in bytes. It is allocated on
    /// use. Sapwood-specific.
    cache_bytes: Count<i64> = "remote.cache.bytes", "268435456", at_least(16_777_216), READ_ONLY;
    /// The interval between backups, in milliseconds. Sapwood-specific.
    backup_interval: Ms<i64> = "remote.backup.interval.ms", "60000", at_least(1), READ_ONLY;
    /// The time for which one backup of each hour is kept, in milliseconds. Deleted records stay in
    /// the store for that time. Sapwood-specific.
    backup_keep: Ms<i64> = "remote.backup.keep.ms", "86400000", at_least(0), READ_ONLY;
    /// The interval between garbage collections, in milliseconds. A garbage collection deletes the
    /// objects that neither the cluster nor a backup needs. Sapwood-specific.
    gc_interval: Ms<i64> = "remote.gc.interval.ms", "3600000", at_least(1), READ_ONLY;
    /// The time within which the garbage collections read every object once, to check its content,
    /// in milliseconds. Sapwood-specific.
    scrub_interval: Ms<i64> = "remote.scrub.interval.ms", "2592000000", at_least(1), READ_ONLY;
    /// If true, the broker does not start without `remote.store.url`. That key enables remote
    /// storage, whatever this one says.
    system_enable: bool = "remote.log.storage.system.enable", "false", Check::Any, READ_ONLY;
    /// The default of `local.retention.ms`.
    local_retention_ms: i64 = "log.local.retention.ms", "-2", at_least(-2), CLUSTER_WIDE;
    /// The default of `local.retention.bytes`.
    local_retention_bytes: i64 = "log.local.retention.bytes", "-2", at_least(-2), CLUSTER_WIDE;
    /// The maximum time that a fetch waits for the store, in milliseconds. The read then continues,
    /// and the next fetch gets its records.
    fetch_max_wait: Ms<i32> = "remote.fetch.max.wait.ms", "500", at_least(1), CLUSTER_WIDE;
    /// The maximum time for finding an offset in the store, in milliseconds.
    list_offsets_timeout: Ms<i64> = "remote.list.offsets.request.timeout.ms", "30000", at_least(1), CLUSTER_WIDE;
    /// The maximum rate at which a broker uploads records, in bytes per second.
    copy_max_bytes_per_second: i64 = "remote.log.manager.copy.max.bytes.per.second", "9223372036854775807", at_least(1), CLUSTER_WIDE;
    /// The maximum rate at which a broker reads records from the store, in bytes per second.
    fetch_max_bytes_per_second: i64 = "remote.log.manager.fetch.max.bytes.per.second", "9223372036854775807", at_least(1), CLUSTER_WIDE;

    no_effect {
        /// The minimum age of a segment before it is copied to remote storage, in milliseconds.
        "log.remote.copy.lag.ms": Long = "0", at_least(-1), CLUSTER_WIDE, UPLOADS_BY_SIZE;
        /// The minimum amount of newer data that must follow a segment before it is copied to
        /// remote storage, in bytes.
        "log.remote.copy.lag.bytes": Long = "-1", at_least(-1), CLUSTER_WIDE, UPLOADS_BY_SIZE;
        /// The maximum size of the local cache for the indexes of remote segments, in bytes.
        "remote.log.index.file.cache.total.size.bytes": Long = "1073741824", at_least(1), CLUSTER_WIDE, REMOTE_CACHE;
        /// The time after which an unused index of a remote segment is removed from the cache, in
        /// milliseconds.
        "remote.log.index.file.cache.ttl.ms": Long = "900000", at_least(-1), READ_ONLY, REMOTE_CACHE;
        /// The number of threads that manage remote segments.
        "remote.log.manager.thread.pool.size": Int = "2", at_least(1), READ_ONLY, REMOTE_TASKS;
        /// The number of threads that copy segments to remote storage.
        "remote.log.manager.copier.thread.pool.size": Int = "10", at_least(1), CLUSTER_WIDE, REMOTE_TASKS;
        /// The number of threads that delete expired remote segments.
        "remote.log.manager.expiration.thread.pool.size": Int = "10", at_least(1), CLUSTER_WIDE, REMOTE_TASKS;
        /// The number of threads that track the remote segments of leaders.
        "remote.log.manager.follower.thread.pool.size": Int = "2", at_least(1), CLUSTER_WIDE, REMOTE_TASKS;
        /// The interval between checks for segments to copy or delete, in milliseconds.
        "remote.log.manager.task.interval.ms": Long = "30000", at_least(1), READ_ONLY, NO_TASK_DELAY;
        /// The initial time between two attempts to copy a segment, in milliseconds.
        "remote.log.manager.task.retry.backoff.ms": Long = "500", at_least(1), READ_ONLY, REMOTE_BACKOFF;
        /// The maximum time between two attempts to copy a segment, in milliseconds.
        "remote.log.manager.task.retry.backoff.max.ms": Long = "30000", at_least(1), READ_ONLY, REMOTE_BACKOFF;
        /// The maximum random variation of the retry backoff, as a fraction.
        "remote.log.manager.task.retry.jitter": Double = "0.2", Check::Fraction(0.0, 0.5), READ_ONLY, REMOTE_BACKOFF;
        /// The number of samples for the rate of copying.
        "remote.log.manager.copy.quota.window.num": Int = "11", at_least(1), READ_ONLY, REMOTE_RATES;
        /// The duration of each sample for the rate of copying, in seconds.
        "remote.log.manager.copy.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, REMOTE_RATES;
        /// The number of samples for the rate of reading.
        "remote.log.manager.fetch.quota.window.num": Int = "11", at_least(1), READ_ONLY, REMOTE_RATES;
        /// The duration of each sample for the rate of reading, in seconds.
        "remote.log.manager.fetch.quota.window.size.seconds": Int = "1", at_least(1), READ_ONLY, REMOTE_RATES;
        /// The number of threads that read from remote storage.
        "remote.log.reader.threads": Int = "10", at_least(1), CLUSTER_WIDE, REMOTE_TASKS;
        /// The maximum number of pending reads from remote storage.
        "remote.log.reader.max.pending.tasks": Int = "100", at_least(1), READ_ONLY, REMOTE_TASKS;
        /// The maximum size of the data that a storage plug-in can attach to a segment, in bytes.
        "remote.log.metadata.custom.metadata.max.bytes": Int = "128", at_least(0), READ_ONLY, REMOTE_METADATA;
        /// The plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.class.name": String = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", Check::NotEmpty, READ_ONLY, REMOTE_METADATA;
        /// The class path of the plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.class.path": String = null, Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The prefix of the configuration keys for the plug-in that manages the metadata of remote
        /// segments.
        "remote.log.metadata.manager.impl.prefix": String = "rlmm.config.", Check::NotEmpty, READ_ONLY, REMOTE_METADATA;
        /// The listener that is used by the plug-in that manages the metadata of remote segments.
        "remote.log.metadata.manager.listener.name": String = null, Check::NotEmpty, READ_ONLY, REMOTE_METADATA;
        /// The maximum time for a change of remote metadata to become visible on all brokers, in
        /// milliseconds.
        "remote.log.metadata.consume.wait.ms": Long = "120000", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The time between two attempts to initialize remote metadata, in milliseconds.
        "remote.log.metadata.initialization.retry.interval.ms": Long = "100", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The maximum total time for initializing remote metadata, in milliseconds.
        "remote.log.metadata.initialization.retry.max.timeout.ms": Long = "120000", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The number of partitions of the topic for remote metadata.
        "remote.log.metadata.topic.num.partitions": Int = "50", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The replication factor of the topic for remote metadata.
        "remote.log.metadata.topic.replication.factor": Short = "3", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The minimum number of in-sync replicas of the topic for remote metadata.
        "remote.log.metadata.topic.min.isr": Short = "2", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The time that remote metadata is kept, in milliseconds; −1 for no limit.
        "remote.log.metadata.topic.retention.ms": Long = "-1", Check::Any, READ_ONLY, REMOTE_METADATA;
        /// The class path of the storage plug-in.
        "remote.log.storage.manager.class.path": String = null, Check::Any, READ_ONLY, BUILT_IN_STORE;
        /// The prefix of the configuration keys for the storage plug-in.
        "remote.log.storage.manager.impl.prefix": String = "rsm.config.", Check::NotEmpty, READ_ONLY, BUILT_IN_STORE;
        /// The plug-in that moves segments to remote storage.
        "remote.log.storage.manager.class.name": String = null, Check::NotEmpty, READ_ONLY, BUILT_IN_STORE;
    }
}
