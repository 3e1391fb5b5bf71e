//! The configuration of a topic: its overrides on top of the broker's values.
//!
//! Most topic keys inherit their default from a broker key. A definition in the table below names
//! both, so that a change of the broker's value reaches all topics without an override.

use super::broker::BrokerConfig;
use super::check::{Check, at_least, between};
use super::definition::InheritedDefinition;
use super::definitions::reasons::UPLOADS_BY_SIZE;
use super::inherited::inherited_keys;
use super::layers::Overrides;
use super::throttled::ThrottledReplicas;
use super::value::{CleanupPolicy, CompressionType, Count, MessageTimestampType, MinAcks};

inherited_keys! {
    /// The supported keys of a topic, typed: the topic's overrides, or else the broker's values.
    TopicConfig, pub TOPIC_DEFINITIONS;

    /// The cleanup policy for old records. `delete` deletes segments that exceed the retention time
    /// or size; `compact` keeps the latest record of each key. Both can be combined. If the list is
    /// empty, all records are kept.
    cleanup_policy: CleanupPolicy = "cleanup.policy", Check::Among(CleanupPolicy::TEXTS), from("log.cleanup.policy", |broker| broker.log.cleanup_policy);
    /// The time that records are kept, in milliseconds; −1 for no limit. A segment is deleted once
    /// its newest record is older than this.
    retention_ms: i64 = "retention.ms", at_least(-1), from("log.retention.ms", |broker| broker.log.retention_ms());
    /// The maximum size of a partition before its oldest segments are deleted, in bytes; −1 for no
    /// limit. The limit applies to each partition, not to the whole topic.
    retention_bytes: i64 = "retention.bytes", Check::Any, from("log.retention.bytes", |broker| broker.log.retention_bytes);
    /// The budget of the whole topic, in bytes; −1 for no limit. It counts one replica of each
    /// partition. The oldest segments of the topic are deleted as long as the rest fills the
    /// budget, whichever partitions they are in. Segments roll at a tenth of a partition's share,
    /// but not below 1 MiB. Sapwood-specific.
    retention_topic_bytes: i64 = "retention.topic.bytes", at_least(-1), from("log.retention.topic.bytes", |broker| broker.log.retention_topic_bytes);
    /// The age below which no record is deleted for space, in milliseconds: neither for
    /// `retention.bytes` or `retention.topic.bytes`, nor for a disk under pressure. Older records
    /// may be deleted for such a disk (`log.dir.usage.max.percent`) before `retention.ms` ends.
    /// With −1, no record of the topic is deleted for a disk. Sapwood-specific.
    retention_min_ms: i64 = "retention.min.ms", at_least(-1), from("log.retention.min.ms", |broker| broker.log.retention_min_ms);
    /// If true, the topic cannot be deleted until this key is removed. Sapwood-specific.
    deletion_protection: bool = "deletion.protection", Check::Any, fixed("false");
    /// The maximum size of a segment, in bytes. Retention deletes whole segments, so it is more
    /// precise with smaller ones.
    segment_bytes: Count<i32> = "segment.bytes", at_least(1_048_576), from("log.segment.bytes", |broker| broker.log.segment_bytes);
    /// The time after which a new segment is started even if the active one is not full, in
    /// milliseconds, so that retention can delete the records of a topic with little traffic.
    segment_ms: i64 = "segment.ms", at_least(1), from("log.roll.ms", |broker| broker.log.roll_ms());
    /// The maximum random time that is subtracted from `segment.ms`, in milliseconds.
    segment_jitter_ms: i64 = "segment.jitter.ms", at_least(0), from("log.roll.jitter.ms", |broker| broker.log.roll_jitter_ms());
    /// The maximum size of an index file, in bytes. A new segment is started when the index is
    /// full.
    segment_index_bytes: Count<i32> = "segment.index.bytes", at_least(4), from("log.index.size.max.bytes", |broker| broker.log.index_size_max_bytes);
    /// The distance between two index entries, in bytes of records.
    index_interval_bytes: Count<i32> = "index.interval.bytes", at_least(0), from("log.index.interval.bytes", |broker| broker.log.index_interval_bytes);
    /// The maximum size of a record batch as it is stored, in bytes. If the batch is compressed,
    /// this is its compressed size.
    max_message_bytes: Count<i32> = "max.message.bytes", at_least(0), from("message.max.bytes", |broker| broker.log.message_max_bytes);
    /// The maximum size of a single record in a compressed batch after decompression, in bytes.
    /// Records in uncompressed batches are only limited by the size of the batch.
    max_decompressed_message_bytes: Count<i32> = "max.decompressed.message.bytes", between(1, 2_147_483_639), from("max.decompressed.message.bytes", |broker| broker.log.max_decompressed_message_bytes);
    /// If false, consumers from before Kafka 0.11 get the error `UNSUPPORTED_VERSION` instead of
    /// converted records. Kafka removed this key in 4.0, so it is Sapwood-specific.
    message_downconversion_enable: bool = "message.downconversion.enable", Check::Any, from("log.message.downconversion.enable", |broker| broker.log.message_downconversion_enable);
    /// The source of record timestamps: the producer's clock (`CreateTime`), or the broker's clock
    /// at the time of the append (`LogAppendTime`).
    message_timestamp_type: MessageTimestampType = "message.timestamp.type", Check::OneOf(MessageTimestampType::TEXTS), from("log.message.timestamp.type", |broker| broker.log.message_timestamp_type);
    /// The maximum time by which a producer's timestamp can precede the broker's clock, in
    /// milliseconds. Records with earlier timestamps are rejected.
    message_timestamp_before_max_ms: i64 = "message.timestamp.before.max.ms", at_least(0), from("log.message.timestamp.before.max.ms", |broker| broker.log.message_timestamp_before_max_ms);
    /// The maximum time by which a producer's timestamp can be ahead of the broker's clock, in
    /// milliseconds. Records with later timestamps are rejected.
    message_timestamp_after_max_ms: i64 = "message.timestamp.after.max.ms", at_least(0), from("log.message.timestamp.after.max.ms", |broker| broker.log.message_timestamp_after_max_ms);
    /// The compression of stored batches. `producer` keeps the producer's compression. Otherwise,
    /// the broker recompresses batches that arrive with another compression.
    compression_type: CompressionType = "compression.type", Check::OneOf(CompressionType::TEXTS), from("compression.type", |broker| broker.log.compression_type);
    /// The gzip compression level, if the broker compresses; −1 for gzip's default.
    compression_gzip_level: i32 = "compression.gzip.level", Check::BetweenOr(1, 9, -1), from("compression.gzip.level", |broker| broker.log.compression_gzip_level);
    /// The lz4 compression level, if the broker compresses.
    compression_lz4_level: i32 = "compression.lz4.level", between(1, 17), from("compression.lz4.level", |broker| broker.log.compression_lz4_level);
    /// The zstd compression level, if the broker compresses.
    compression_zstd_level: i32 = "compression.zstd.level", between(-131_072, 22), from("compression.zstd.level", |broker| broker.log.compression_zstd_level);
    /// The minimum number of in-sync replicas for produce requests with `acks=all`. If there are
    /// fewer, such requests are rejected. If it is not set, it is 2 for a partition with three or
    /// more replicas, and otherwise 1. Kafka's default is 1.
    min_insync_replicas: Option<i32> = "min.insync.replicas", at_least(1), from("min.insync.replicas", |broker| broker.replication.min_insync_replicas);
    /// With `all`, the broker answers produce requests with `acks=1` as it answers those with
    /// `acks=all`, so their records survive a crash or a network failure. With `1`, producers get
    /// what they ask for, as in Kafka. Requests with `acks=0` get no response, so this does not
    /// protect them. Sapwood-specific.
    min_acks: MinAcks = "min.acks", Check::OneOf(MinAcks::TEXTS), from("min.acks", |broker| broker.replication.min_acks);
    /// If true, a replica that lacks acknowledged records can become the leader if no other one is
    /// available. This trades durability for availability.
    unclean_leader_election_enable: bool = "unclean.leader.election.enable", Check::Any, from("unclean.leader.election.enable", |broker| broker.replication.unclean_leader_election_enable);
    /// If false, records with `acks=all` are acknowledged when they are on disk. If true, they are
    /// acknowledged when all in-sync replicas have them, as in Kafka: a power failure that hits all
    /// of these replicas at once can lose up to a minute of acknowledged records, or half a second
    /// if `flush.ms` or `flush.messages` is set. On `__consumer_offsets`, it lets offset commits
    /// skip the sync. That topic does not inherit the broker's value, and the topics of
    /// transactions, share groups and schemas refuse it. Sapwood-specific.
    write_caching: bool = "write.caching", Check::Any, from("log.write.caching", |broker| broker.log.write_caching);
    /// The number of records after which Kafka flushes a partition. Sapwood ignores the number and
    /// flushes every half second. If `write.caching` is true, these flushes happen only if this key
    /// or `flush.ms` is set.
    flush_messages: i64 = "flush.messages", at_least(1), from("log.flush.interval.messages", |broker| broker.log.flush_interval_messages);
    /// The time after which Kafka flushes a partition, in milliseconds. Sapwood ignores the time
    /// and flushes every half second. If `write.caching` is true, these flushes happen only if this
    /// key or `flush.messages` is set.
    flush_ms: i64 = "flush.ms", at_least(0), from("log.flush.interval.ms", |broker| broker.log.flush_ms());
    /// The time that the files of a deleted segment are kept for current readers, in milliseconds.
    file_delete_delay_ms: i64 = "file.delete.delay.ms", at_least(0), from("log.segment.delete.delay.ms", |broker| broker.log.segment_delete_delay_ms);
    /// The time that a tombstone (a record without a value) is kept after compaction has first
    /// processed it, in milliseconds. Consumers must read it within this time to learn of the
    /// deletion.
    delete_retention_ms: i64 = "delete.retention.ms", at_least(0), from("log.cleaner.delete.retention.ms", |broker| broker.log.cleaner_delete_retention_ms);
    /// The minimum time that a record remains uncompacted, in milliseconds.
    min_compaction_lag_ms: i64 = "min.compaction.lag.ms", at_least(0), from("log.cleaner.min.compaction.lag.ms", |broker| broker.log.cleaner_min_compaction_lag_ms);
    /// The maximum time that a record remains uncompacted, in milliseconds. The active segment is
    /// rolled early enough to meet this limit.
    max_compaction_lag_ms: i64 = "max.compaction.lag.ms", at_least(1), from("log.cleaner.max.compaction.lag.ms", |broker| broker.log.cleaner_max_compaction_lag_ms);
    /// The minimum fraction of a log that must be uncompacted before the log is compacted again.
    min_cleanable_dirty_ratio: f64 = "min.cleanable.dirty.ratio", Check::Fraction(0.0, 1.0), from("log.cleaner.min.cleanable.ratio", |broker| broker.log.cleaner_min_cleanable_ratio);
    /// The replicas that `leader.replication.throttled.rate` limits when they send records to a
    /// follower that is not in sync: `partition:broker` pairs, or `*` for all.
    leader_replication_throttled_replicas: ThrottledReplicas = "leader.replication.throttled.replicas", Check::Replicas, fixed("");
    /// The replicas that `follower.replication.throttled.rate` applies to while they are not in
    /// sync: `partition:broker` pairs, or `*` for all.
    follower_replication_throttled_replicas: ThrottledReplicas = "follower.replication.throttled.replicas", Check::Replicas, fixed("");
    /// If true, share groups can send records that they cannot process to this topic.
    accepts_dead_letters: bool = "errors.deadletterqueue.group.enable", Check::Any, fixed("false");
    /// If true, the topic is tiered: its old records are only in the object store, and
    /// `local.retention.*` limits those on the brokers' disks. It requires `remote.store.url` and
    /// `cleanup.policy=delete`.
    remote_storage_enable: bool = "remote.storage.enable", Check::Any, fixed("false");
    /// The time that a tiered topic keeps records on the brokers' disks, in milliseconds; −1 for no
    /// limit, −2 to use `retention.ms`. Records always stay until they are uploaded.
    local_retention_ms: i64 = "local.retention.ms", at_least(-2), from("log.local.retention.ms", |broker| broker.remote.local_retention_ms);
    /// The maximum size of a tiered partition on a broker's disk, in bytes; −1 for no limit, −2 to
    /// use `retention.bytes`. Records always stay until they are uploaded.
    local_retention_bytes: i64 = "local.retention.bytes", at_least(-2), from("log.local.retention.bytes", |broker| broker.remote.local_retention_bytes);
    /// If true, new records are not uploaded. Those in the object store remain readable until
    /// retention deletes them.
    remote_log_copy_disable: bool = "remote.log.copy.disable", Check::Any, fixed("false");
    /// If true, `remote.storage.enable` may be disabled. That deletes the records that only the
    /// object store has.
    remote_log_delete_on_disable: bool = "remote.log.delete.on.disable", Check::Any, fixed("false");
    /// If false, the topic's records stay out of the object store. A tiered topic needs it to be
    /// true. If true, a compacted topic keeps each tombstone until the store has it.
    /// Sapwood-specific.
    remote_backup_enable: bool = "remote.backup.enable", Check::Any, fixed("true");

    no_effect {
        /// If true, segment files are created with their full size.
        "preallocate": Boolean = Check::Any, from("log.preallocate", ()), "segments are preallocated in steps that grow with the write rate of the partition";
        /// The minimum age of a segment before it is copied to remote storage, in milliseconds.
        "remote.copy.lag.ms": Long = at_least(-1), from("log.remote.copy.lag.ms", ()), UPLOADS_BY_SIZE;
        /// The minimum amount of newer data that must follow a segment before it is copied to
        /// remote storage, in bytes.
        "remote.copy.lag.bytes": Long = at_least(-1), from("log.remote.copy.lag.bytes", ()), UPLOADS_BY_SIZE;
    }
}

/// The keys that let the broker delete records early.
pub(crate) const EARLY_DELETION: [&str; 2] = ["retention.topic.bytes", "retention.min.ms"];

/// Returns whether a topic leaves its retention to the cluster. Otherwise, the broker's values for
/// [`EARLY_DELETION`] do not apply to it: its owner has chosen what to keep.
pub(crate) fn inherits_retention(overrides: &impl Overrides) -> bool {
    let protection = overrides.value("deletion.protection");
    !protection.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
        && !overrides.keys().any(|key| key.starts_with("retention."))
}

/// Returns whether a topic takes `cleanup.policy` from the cluster. A tiered topic does not: a
/// later default must not compact it.
pub(crate) fn inherits_cleanup_policy(overrides: &impl Overrides) -> bool {
    !overrides
        .value("remote.storage.enable")
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

impl TopicConfig {
    /// Like [`Self::resolve`], with two exceptions: a topic with its own retention does not inherit
    /// the broker's values for early deletion, and a tiered topic does not inherit its cleanup
    /// policy.
    pub fn of(broker: &BrokerConfig, overrides: &impl Overrides) -> Self {
        let mut config = Self::resolve(broker, overrides);
        let values = [&mut config.retention_topic_bytes, &mut config.retention_min_ms];
        for (key, value) in EARLY_DELETION.into_iter().zip(values) {
            if *value >= 0 && overrides.value(key).is_none() && !inherits_retention(overrides) {
                *value = -1;
            }
        }
        if !inherits_cleanup_policy(overrides) && overrides.value("cleanup.policy").is_none() {
            config.cleanup_policy = CleanupPolicy { compact: false, delete: true };
        }
        config
    }

    /// Returns the definition of a topic key.
    pub fn definition(key: &str) -> Option<&'static InheritedDefinition> {
        TOPIC_DEFINITIONS.iter().find(|topic_definition| topic_definition.definition.key == key)
    }
}

impl Default for TopicConfig {
    /// Returns the configuration of a topic without overrides on a broker without any settings. For
    /// tests.
    fn default() -> Self {
        let none: std::collections::BTreeMap<String, String> = std::collections::BTreeMap::new();
        Self::resolve(&BrokerConfig::default(), &none)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn overrides(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }

    #[test]
    fn a_topic_inherits_keys_without_an_override() {
        let broker = BrokerConfig::default();
        let topic = TopicConfig::resolve(&broker, &overrides(&[("retention.ms", "1000")]));
        assert_eq!(topic.retention_ms, 1000);
        assert_eq!(topic.segment_ms, 7 * 24 * 3_600_000);
        assert_eq!(topic.max_message_bytes, 1_048_588);
        assert!(!topic.write_caching);
    }

    #[test]
    fn an_override_that_cannot_be_parsed_is_ignored() {
        let topic =
            TopicConfig::resolve(&BrokerConfig::default(), &overrides(&[("retention.ms", "soon")]));
        assert_eq!(topic.retention_ms, 604_800_000);
    }
}
