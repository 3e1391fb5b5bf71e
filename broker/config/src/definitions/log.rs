//! Log directories, and the defaults of topics.

use super::reasons::{
    CLEANER_BUFFERS, DIR_FAILURE, NO_OWN_THREAD, NO_TASK_DELAY, PREALLOCATED, WITH_RECOVERY_POINTS,
};
use crate::check::{Check, at_least, between};
use crate::definition::{CLUSTER_WIDE, PER_BROKER, READ_ONLY, section};
use crate::value::{CleanupPolicy, CompressionType, Count, MessageTimestampType, Ms};

section! {
    /// Log directories, segments, retention, compaction and flushing. Most of these keys are
    /// defaults that topics can override.
    Log, "Logs";

    /// The log directory, if `log.dirs` is not set.
    log_dir: Option<Vec<String>> = "log.dir", null, Check::NotEmpty, READ_ONLY;
    /// The directories for partitions, as a comma-separated list. A new partition is created in the
    /// directory with the fewest partitions. If neither `log.dirs` nor `log.dir` is set, the
    /// directory is `$XDG_DATA_HOME/sapwood` or `~/.local/share/sapwood`. A service without a home
    /// directory uses `/var/lib/sapwood`. Unlike in Kafka, the default is never a temporary
    /// directory.
    log_dirs: Option<Vec<String>> = "log.dirs", null, Check::Any, READ_ONLY;
    /// The entries of `log.dirs` that get no new replicas, or `*` for all (KIP-1066). Their
    /// existing replicas stay in service. A broker whose directories are all cordoned gets no
    /// replicas from topic creation or from reassignments.
    cordoned_log_dirs: Vec<String> = "cordoned.log.dirs", "", Check::Any, PER_BROKER;
    /// The ids of log directories that are permanently lost. A broker refuses to start without one
    /// of its directories, unless the id is listed here; its error message shows the id. The
    /// replicas of a lost directory are copied from other brokers. Partitions without another
    /// replica lose their records. Sapwood-specific.
    log_dirs_lost: Vec<String> = "log.dirs.lost", "", Check::Any, READ_ONLY;
    /// The maximum size of a segment, in bytes.
    segment_bytes: Count<i32> = "log.segment.bytes", "1073741824", at_least(1_048_576), CLUSTER_WIDE;
    /// The time after which a new segment is started even if the active one is not full, in
    /// milliseconds. If it is not set, `log.roll.hours` is used.
    roll_ms: Option<i64> = "log.roll.ms", null, at_least(1), CLUSTER_WIDE;
    /// The time after which a new segment is started even if the active one is not full, in hours,
    /// if `log.roll.ms` is not set.
    roll_hours: i32 = "log.roll.hours", "168", at_least(1), READ_ONLY;
    /// The maximum random time that is subtracted from `log.roll.ms`, in milliseconds, so that many
    /// partitions do not start new segments at once. If it is not set, `log.roll.jitter.hours` is
    /// used.
    roll_jitter_ms: Option<i64> = "log.roll.jitter.ms", null, at_least(0), CLUSTER_WIDE;
    /// The maximum random time that is subtracted from `log.roll.ms`, in hours, if
    /// `log.roll.jitter.ms` is not set.
    roll_jitter_hours: i32 = "log.roll.jitter.hours", "0", at_least(0), READ_ONLY;
    /// The time that records are kept, in milliseconds; −1 for no limit. A segment is deleted once
    /// its newest record is older than this. If this key is not set, `log.retention.minutes` is
    /// used, or else `log.retention.hours`.
    retention_ms: Option<i64> = "log.retention.ms", null, Check::Any, CLUSTER_WIDE;
    /// The time that records are kept, in minutes, if `log.retention.ms` is not set.
    retention_minutes: Option<i32> = "log.retention.minutes", null, Check::Any, READ_ONLY;
    /// The time that records are kept, in hours, if neither `log.retention.ms` nor
    /// `log.retention.minutes` is set.
    retention_hours: i32 = "log.retention.hours", "168", Check::Any, READ_ONLY;
    /// The maximum size of a partition before its oldest segments are deleted, in bytes; −1 for no
    /// limit. The limit applies to each partition, not to the whole topic.
    retention_bytes: i64 = "log.retention.bytes", "-1", Check::Any, CLUSTER_WIDE;
    /// The default of `retention.topic.bytes`. It applies only to topics that set no `retention.*`
    /// key and have no deletion protection. Sapwood-specific.
    retention_topic_bytes: i64 = "log.retention.topic.bytes", "-1", at_least(-1), CLUSTER_WIDE;
    /// The default of `retention.min.ms`. It applies only to topics that set no `retention.*` key
    /// and have no deletion protection. Sapwood-specific.
    retention_min_ms: i64 = "log.retention.min.ms", "-1", at_least(-1), CLUSTER_WIDE;
    /// The usage of the bytes or inodes of a log directory's file system above which it is under
    /// pressure. The broker then applies retention at once. If that can end the pressure, it also
    /// erases deleted topics, and the oldest records of topics with `retention.min.ms`, until the
    /// usage is five points lower. Sapwood-specific.
    dir_usage_max_percent: i32 = "log.dir.usage.max.percent", "85", between(10, 100), CLUSTER_WIDE;
    /// The interval between checks for segments to delete, in milliseconds.
    retention_check_interval: Ms<i64> = "log.retention.check.interval.ms", "300000", at_least(1), READ_ONLY;
    /// The cleanup policy for old records. `delete` deletes segments that exceed the retention time
    /// or size; `compact` keeps the latest record of each key. Both can be combined. If the list is
    /// empty, all records are kept.
    cleanup_policy: CleanupPolicy = "log.cleanup.policy", "delete", Check::Among(CleanupPolicy::TEXTS), CLUSTER_WIDE;
    /// The time that the files of a deleted segment or topic are kept for current readers, in
    /// milliseconds.
    segment_delete_delay_ms: i64 = "log.segment.delete.delay.ms", "60000", at_least(0), CLUSTER_WIDE;
    /// The distance between two index entries, in bytes of records. A smaller distance makes
    /// searches faster and indexes larger.
    index_interval_bytes: Count<i32> = "log.index.interval.bytes", "4096", at_least(0), CLUSTER_WIDE;
    /// The maximum size of an index file, in bytes. A new segment is started when the index is
    /// full.
    index_size_max_bytes: Count<i32> = "log.index.size.max.bytes", "10485760", at_least(4), CLUSTER_WIDE;
    /// The maximum size of a record batch as it is stored, in bytes. If the batch is compressed,
    /// this is its compressed size.
    message_max_bytes: Count<i32> = "message.max.bytes", "1048588", at_least(0), CLUSTER_WIDE;
    /// The maximum size of a single record in a compressed batch after decompression, in bytes.
    /// Records in uncompressed batches are only limited by the size of the batch.
    max_decompressed_message_bytes: Count<i32> = "max.decompressed.message.bytes", "2147483639", between(1, 2_147_483_639), CLUSTER_WIDE;
    /// If false, consumers from before Kafka 0.11 get the error `UNSUPPORTED_VERSION` instead of
    /// converted records. Kafka removed this key in 4.0, so it is Sapwood-specific.
    message_downconversion_enable: bool = "log.message.downconversion.enable", "true", Check::Any, CLUSTER_WIDE;
    /// The source of record timestamps: the producer's clock (`CreateTime`), or the broker's clock
    /// at the time of the append (`LogAppendTime`).
    message_timestamp_type: MessageTimestampType = "log.message.timestamp.type", "CreateTime", Check::OneOf(MessageTimestampType::TEXTS), CLUSTER_WIDE;
    /// The maximum time by which a producer's timestamp can precede the broker's clock, in
    /// milliseconds. Records with earlier timestamps are rejected.
    message_timestamp_before_max_ms: i64 = "log.message.timestamp.before.max.ms", "9223372036854775807", at_least(0), CLUSTER_WIDE;
    /// The maximum time by which a producer's timestamp can be ahead of the broker's clock, in
    /// milliseconds. Records with later timestamps are rejected, because they would outlive their
    /// retention time.
    message_timestamp_after_max_ms: i64 = "log.message.timestamp.after.max.ms", "3600000", at_least(0), CLUSTER_WIDE;
    /// The compression of stored batches. `producer` keeps the producer's compression, which costs
    /// nothing. Otherwise, the broker recompresses batches that arrive with another compression.
    compression_type: CompressionType = "compression.type", "producer", Check::OneOf(CompressionType::TEXTS), CLUSTER_WIDE;
    /// The gzip compression level, if the broker compresses; −1 for gzip's default.
    compression_gzip_level: i32 = "compression.gzip.level", "-1", Check::BetweenOr(1, 9, -1), CLUSTER_WIDE;
    /// The lz4 compression level, if the broker compresses.
    compression_lz4_level: i32 = "compression.lz4.level", "9", between(1, 17), CLUSTER_WIDE;
    /// The zstd compression level, if the broker compresses.
    compression_zstd_level: i32 = "compression.zstd.level", "3", between(-131_072, 22), CLUSTER_WIDE;
    /// If false, records with `acks=all` are acknowledged when they are on disk; all waiting
    /// producers share one flush. If true, they are acknowledged when all in-sync replicas have
    /// them, as in Kafka: a power failure that hits all of these replicas at once can lose
    /// acknowledged records. Sapwood-specific.
    write_caching: bool = "log.write.caching", "false", Check::Any, CLUSTER_WIDE;
    /// The number of records after which Kafka flushes a partition. Sapwood ignores the number and
    /// flushes every half second. If `log.write.caching` is true, these flushes happen only if this
    /// key or `log.flush.interval.ms` is set.
    flush_interval_messages: i64 = "log.flush.interval.messages", "9223372036854775807", at_least(1), CLUSTER_WIDE;
    /// The time after which Kafka flushes a partition, in milliseconds. Sapwood ignores the time
    /// and flushes every half second. If `log.write.caching` is true, these flushes happen only if
    /// this key or `log.flush.interval.messages` is set. If this key is not set,
    /// `log.flush.scheduler.interval.ms` is used.
    flush_interval_ms: Option<i64> = "log.flush.interval.ms", null, at_least(0), CLUSTER_WIDE;
    /// The flush interval that applies if `log.flush.interval.ms` is not set, in milliseconds.
    flush_scheduler_interval_ms: i64 = "log.flush.scheduler.interval.ms", "9223372036854775807", at_least(0), READ_ONLY;
    /// The interval at which recovery points are saved, in milliseconds. After a crash, only
    /// records after the recovery point are scanned.
    flush_offset_checkpoint_interval: Ms<i32> = "log.flush.offset.checkpoint.interval.ms", "60000", at_least(0), READ_ONLY;
    /// The number of threads that open and recover partitions at startup. At least 16 are used,
    /// because they mostly wait for the disk.
    num_recovery_threads_per_data_dir: Count<i32> = "num.recovery.threads.per.data.dir", "2", at_least(1), CLUSTER_WIDE;
    /// The time after which a partition forgets an inactive idempotent producer, in milliseconds.
    /// If the producer retries a batch after that, the batch may be stored twice.
    producer_id_expiration_ms: i32 = "producer.id.expiration.ms", "86400000", at_least(1), CLUSTER_WIDE;
    /// The minimum free space on the file system of a log directory, in bytes. Below it, produce
    /// requests fail with a retriable error, while fetches, offset commits, metadata changes and
    /// deletions continue. Produce requests are accepted again when the free space is 25% above the
    /// minimum. Sapwood-specific.
    storage_min_free_bytes: Count<i64> = "storage.min.free.bytes", "67108864", at_least(0), CLUSTER_WIDE;
    /// The interval at which all full segments are read and checked for disk errors, in
    /// milliseconds; 0 to disable it. Damaged segments are restored from another replica.
    /// Sapwood-specific.
    verify_interval: Ms<i64> = "log.verify.interval.ms", "604800000", at_least(0), CLUSTER_WIDE;
    /// The maximum rate at which the segments of one log directory are read to check them for disk
    /// errors, in bytes per second. Within it, the check reads as fast as it must to finish in
    /// three quarters of `log.verify.interval.ms`, and at least 1 MiB/s. With the defaults, 1 TB is
    /// read at 2.2 MB/s, and 30 TB take a week. After a restart, the check resumes where it was.
    /// Sapwood-specific.
    verify_io_max_bytes_per_second: i64 = "log.verify.io.max.bytes.per.second", "52428800", at_least(1), CLUSTER_WIDE;
    /// If true, topics with the cleanup policy `compact` are compacted. If false, they grow without
    /// limit, including `__consumer_offsets`.
    cleaner_enable: bool = "log.cleaner.enable", "true", Check::Any, READ_ONLY;
    /// The maximum number of logs that are compacted at the same time; 0 disables compaction.
    cleaner_threads: Count<i32> = "log.cleaner.threads", "1", at_least(0), CLUSTER_WIDE;
    /// The pause before the next check when there is nothing to compact, in milliseconds.
    cleaner_backoff: Ms<i64> = "log.cleaner.backoff.ms", "15000", at_least(0), CLUSTER_WIDE;
    /// The total memory for the key maps of compaction, in bytes. Each key takes 24 bytes. Keys
    /// that do not fit are left for the next pass. The maps never take more than an eighth of
    /// `client.memory.max.bytes`.
    cleaner_dedupe_buffer_size: Count<i64> = "log.cleaner.dedupe.buffer.size", "134217728", at_least(0), CLUSTER_WIDE;
    /// The maximum total rate at which compaction reads and writes, in bytes per second.
    cleaner_io_max_bytes_per_second: f64 = "log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", Check::Any, CLUSTER_WIDE;
    /// The time that a tombstone is kept after compaction has first processed it, in milliseconds.
    cleaner_delete_retention_ms: i64 = "log.cleaner.delete.retention.ms", "86400000", at_least(0), CLUSTER_WIDE;
    /// The minimum time that a record remains uncompacted, in milliseconds.
    cleaner_min_compaction_lag_ms: i64 = "log.cleaner.min.compaction.lag.ms", "0", at_least(0), CLUSTER_WIDE;
    /// The maximum time that a record remains uncompacted, in milliseconds.
    cleaner_max_compaction_lag_ms: i64 = "log.cleaner.max.compaction.lag.ms", "9223372036854775807", at_least(1), CLUSTER_WIDE;
    /// The minimum fraction of a log that must be uncompacted before the log is compacted again.
    cleaner_min_cleanable_ratio: f64 = "log.cleaner.min.cleanable.ratio", "0.5", Check::Fraction(0.0, 1.0), CLUSTER_WIDE;

    no_effect {
        /// The total size of the I/O buffers for compaction, in bytes.
        "log.cleaner.io.buffer.size": Int = "524288", at_least(0), CLUSTER_WIDE, CLEANER_BUFFERS;
        /// The maximum load factor of the key maps for compaction.
        "log.cleaner.io.buffer.load.factor": Double = "0.9", Check::Any, CLUSTER_WIDE, CLEANER_BUFFERS;
        /// If true, segment files are created with their full size.
        "log.preallocate": Boolean = "false", Check::Any, CLUSTER_WIDE, PREALLOCATED;
        /// The interval at which log start offsets are saved, in milliseconds.
        "log.flush.start.offset.checkpoint.interval.ms": Int = "60000", at_least(0), READ_ONLY, WITH_RECOVERY_POINTS;
        /// The maximum time for a broker to report a failed log directory to the controller before
        /// it shuts down, in milliseconds.
        "log.dir.failure.timeout.ms": Long = "30000", at_least(1), READ_ONLY, DIR_FAILURE;
        /// The delay of background tasks after startup, in milliseconds.
        "log.initial.task.delay.ms": Long = "30000", at_least(0), READ_ONLY, NO_TASK_DELAY;
        /// The number of threads that move replicas between log directories.
        "num.replica.alter.log.dirs.threads": Int = null, Check::Any, READ_ONLY, NO_OWN_THREAD;
        /// The interval between checks for expired producers, in milliseconds.
        "producer.id.expiration.check.interval.ms": Int = "600000", at_least(1), READ_ONLY, NO_OWN_THREAD;
    }
}

impl Log {
    /// Returns the retention time in milliseconds: the first of `log.retention.{ms,minutes,hours}`
    /// that is set. −1 means forever, as do all negative numbers.
    pub fn retention_ms(&self) -> i64 {
        let minutes = self.retention_minutes.map(|minutes| i64::from(minutes) * MINUTE_MS);
        let ms = self.retention_ms.or(minutes).unwrap_or(i64::from(self.retention_hours) * HOUR_MS);
        ms.max(-1)
    }

    /// Returns the maximum age of the active segment in milliseconds: `log.roll.ms`, or else
    /// `log.roll.hours`.
    pub fn roll_ms(&self) -> i64 {
        self.roll_ms.unwrap_or(i64::from(self.roll_hours) * HOUR_MS)
    }

    /// Returns the maximum random reduction of that age in milliseconds: `log.roll.jitter.ms`, or
    /// else `log.roll.jitter.hours`.
    pub fn roll_jitter_ms(&self) -> i64 {
        self.roll_jitter_ms.unwrap_or(i64::from(self.roll_jitter_hours) * HOUR_MS)
    }

    /// Returns the configured flush interval, in milliseconds.
    pub fn flush_ms(&self) -> i64 {
        self.flush_interval_ms.unwrap_or(self.flush_scheduler_interval_ms)
    }
}

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 3_600_000;
