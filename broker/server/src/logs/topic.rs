//! Converts a topic's configuration into validation rules for produced records and settings for its
//! logs.

use std::hash::{DefaultHasher, Hash, Hasher};

use config::{CompressionType, MessageTimestampType, TopicConfig};
use engine::metadata::Image;
use engine::partition::LocalRetention;
use engine::share::BATCH_BYTES_MAX;
use protocol::batch::validate::Rules;
use protocol::batch::{Compression, TimestampType};
use protocol::extension::AppendSchemaLog;
use protocol::ids::{TimestampMs, TopicName, TopicPartition};
use protocol::system_topics::SystemTopic;
use storage::log::LogConfig;

use crate::scheduling::DecompressionLimits;

/// Returns the rules for validating and storing produced records.
pub(crate) fn produce_rules(
    topic: &TopicConfig,
    produce_version: i16,
    now: TimestampMs,
    decompression_limits: DecompressionLimits,
) -> Rules {
    let compression = stored_compression(topic);
    Rules {
        produce_version,
        max_batch_size: topic.max_message_bytes,
        compacted: topic.cleanup_policy.compact,
        timestamp_type: timestamp_type(topic),
        timestamp_before_max_ms: topic.message_timestamp_before_max_ms,
        timestamp_after_max_ms: topic.message_timestamp_after_max_ms,
        compression,
        max_decompressed_record_size: topic.max_decompressed_message_bytes,
        // Compaction holds all records of a batch in memory, and recompression may do so too.
        decompressed_len_max: if topic.cleanup_policy.compact || compression.is_some() {
            decompression_limits.held_len_max()
        } else {
            decompression_limits.batch_len_max()
        },
        now,
    }
}

/// The size below which neither a budget nor local retention shrinks segments.
pub(crate) const BUDGET_SEGMENT_BYTES_MIN: usize = 1 << 20;

/// The time below which local retention does not shorten the life of an active segment.
const TIERED_SEGMENT_MS_MIN: i64 = 10_000;

/// The value of `local.retention.*` that stands for the limit of the whole log.
const AS_RETENTION: i64 = -2;

/// Returns the limits of the local records, if the topic is tiered.
pub(crate) fn local_retention(topic: &TopicConfig) -> Option<LocalRetention> {
    let limit = |local: i64, whole: i64| {
        let limit = if local == AS_RETENTION { whole } else { local };
        (limit >= 0 && !topic.remote_log_copy_disable).then_some(limit)
    };
    topic.remote_storage_enable.then(|| LocalRetention {
        ms: limit(topic.local_retention_ms, topic.retention_ms),
        bytes: limit(topic.local_retention_bytes, topic.retention_bytes),
    })
}

/// The part of a topic's configuration on which its logs depend.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LogSettings {
    /// The configuration of a log, with the largest jitter and before the budget applies.
    common: LogConfig,
    budget: Option<usize>,
}

impl LogSettings {
    pub(crate) fn of(topic: &TopicConfig) -> Self {
        // A record is not compacted until its segment has been rolled.
        let segment_ms = if topic.cleanup_policy.compact {
            topic.segment_ms.min(topic.max_compaction_lag_ms)
        } else {
            topic.segment_ms
        };
        // Only whole segments are deleted, so a short local retention needs small ones. A batch
        // must still fit.
        let LocalRetention { ms, bytes } = local_retention(topic).unwrap_or_default();
        let segment_ms =
            segment_ms.min(ms.map_or(i64::MAX, |ms| TIERED_SEGMENT_MS_MIN.max(ms / 4)));
        let min_bytes = BUDGET_SEGMENT_BYTES_MIN.max(topic.max_message_bytes);
        let quarter = bytes.map_or(usize::MAX, |bytes| min_bytes.max(bytes as usize / 4));
        let common = LogConfig {
            segment_bytes: size(topic.segment_bytes.min(quarter)),
            segment_ms,
            // Without this cap, the roll time could be negative, and every record would start a new
            // segment.
            roll_jitter_ms: topic.segment_jitter_ms.min(segment_ms),
            index_interval_bytes: size(topic.index_interval_bytes),
            segment_index_bytes: size(topic.segment_index_bytes),
            max_message_bytes: size(topic.max_message_bytes),
            write_caching: topic.write_caching,
            flush_messages: topic.flush_messages,
            flush_ms: topic.flush_ms,
            file_delete_delay_ms: topic.file_delete_delay_ms,
            timestamp_type: timestamp_type(topic),
            compact: topic.cleanup_policy.compact,
        };
        let budget = usize::try_from(topic.retention_topic_bytes).ok();
        Self { common, budget: budget.filter(|_| topic.cleanup_policy.delete) }
    }
}

/// Returns the configuration for the log of a partition.
pub(crate) fn log_config(topic: &TopicConfig, id: &TopicPartition, image: &Image) -> LogConfig {
    let LogSettings { common, budget } = LogSettings::of(topic);
    let partitions = image.topic(&id.topic).map_or(1, |known| known.partitions.len().max(1));
    let system_topic = SystemTopic::named(&id.topic);
    let budget = budget.filter(|_| system_topic.is_none());
    // A batch must fit into a segment.
    let min_bytes = BUDGET_SEGMENT_BYTES_MIN.max(common.max_message_bytes as usize);
    let share = budget.map_or(usize::MAX, |budget| (budget / 10 / partitions).max(min_bytes));
    let own_batch = match id.topic.as_str() {
        // The snapshot of a share-partition is one record.
        TopicName::SHARE_GROUP_STATE => BATCH_BYTES_MAX,
        TopicName::SCHEMAS => AppendSchemaLog::BATCH_BYTES_MAX,
        _ => 0,
    };
    // The broker itself depends on these topics, so the default for all topics does not apply.
    // `_schemas` always counts, because the brokers may take it over at any time.
    let is_always_synced = system_topic.is_some_and(|system_topic| {
        !system_topic.allows_write_caching() || !sets_write_caching(image, &id.topic)
    });
    LogConfig {
        segment_bytes: size(share.min(common.segment_bytes as usize).max(own_batch)),
        roll_jitter_ms: jitter(common.roll_jitter_ms, id),
        max_message_bytes: common.max_message_bytes.max(size(own_batch)),
        write_caching: common.write_caching && !is_always_synced,
        ..common
    }
}

/// Returns whether a topic has `write.caching=true` as its own setting.
pub(crate) fn sets_write_caching(image: &Image, topic: &str) -> bool {
    let overrides = image.topic(topic).and_then(|topic| image.configs().of_topic(&topic.name));
    let value = overrides.and_then(|overrides| overrides.get("write.caching"));
    value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fn size(bytes: usize) -> u32 {
    u32::try_from(bytes).expect("Kafka's limit fits in 31 bits")
}

/// Returns a fraction of `max_ms` that differs between partitions, and stays the same after a
/// restart.
fn jitter(max_ms: i64, id: &TopicPartition) -> i64 {
    let mut hasher = DefaultHasher::new();
    id.hash(&mut hasher);
    let hash = i64::try_from(hasher.finish() >> 1).expect("63 bits");
    if max_ms > 0 { hash % max_ms } else { 0 }
}

fn timestamp_type(topic: &TopicConfig) -> TimestampType {
    match topic.message_timestamp_type {
        MessageTimestampType::CreateTime => TimestampType::CreateTime,
        MessageTimestampType::LogAppendTime => TimestampType::LogAppendTime,
    }
}

/// Returns the codec and level with which batches are stored, or `None` to store them as they were
/// sent.
pub(crate) fn stored_compression(topic: &TopicConfig) -> Option<(Compression, Option<i32>)> {
    match topic.compression_type {
        CompressionType::Producer => None,
        CompressionType::Uncompressed => Some((Compression::None, None)),
        CompressionType::Gzip => Some((Compression::Gzip, Some(topic.compression_gzip_level))),
        CompressionType::Snappy => Some((Compression::Snappy, None)),
        CompressionType::Lz4 => Some((Compression::Lz4, Some(topic.compression_lz4_level))),
        CompressionType::Zstd => Some((Compression::Zstd, Some(topic.compression_zstd_level))),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use config::{BrokerConfig, TOPIC_DEFINITIONS};
    use engine::metadata::{ConfigRecord, ConfigResource, TopicRecord};
    use protocol::ErrorCode;
    use protocol::batch::validate::produced;
    use protocol::batch::{BatchBuilder, BatchOptions};
    use protocol::ids::{Offset, PartitionIndex, TopicId, TopicName};
    use uuid::Uuid;

    use super::*;

    /// Regression: a few kilobytes made a small broker run out of memory, at once or in the
    /// cleaner.
    #[test]
    fn a_batch_that_decompresses_to_over_half_of_the_budget_is_refused() {
        let options = BatchOptions { compression: Compression::Zstd, ..BatchOptions::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(TimestampMs(0), Some(b"key"), Some(&vec![0; 17 << 20]), &[]);
        let batch = builder.build(Offset::ZERO).expect("a batch").into_bytes();
        let plain = TopicConfig { max_message_bytes: 1 << 30, ..TopicConfig::default() };
        let mut compacted = plain.clone();
        compacted.cleanup_policy.compact = true;
        let recompressed =
            TopicConfig { compression_type: CompressionType::Uncompressed, ..plain.clone() };
        for topic in [plain, compacted, recompressed] {
            let error = |budget| {
                let rules =
                    produce_rules(&topic, 9, TimestampMs(0), DecompressionLimits::new(budget));
                produced(batch.clone(), &rules).err().map(|rejected| rejected.code)
            };
            assert_eq!(error(32 << 20), Some(ErrorCode::MessageTooLarge));
            assert_eq!(error(128 << 20), None);
        }
    }

    /// Returns whether an override changes the log of a topic, or `None` if it is refused.
    fn changes_log(topic: &str, key: &str, value: &str) -> Option<bool> {
        let broker = BrokerConfig::default();
        let overrides = BTreeMap::from([(key, value)]);
        config::alter::check_together(topic, &overrides, &broker).ok()?;
        let name = TopicName::new(topic).expect("a legal name");
        let created = TopicRecord { id: TopicId(Uuid::from_u128(7)), name: name.clone() };
        let resource = ConfigResource::topic(&name);
        let set = ConfigRecord { resource, key: key.into(), value: Some(value.into()) };
        let before = Image::default().apply(&[created.into()]);
        let after = before.apply(&[set.into()]);
        let id = TopicPartition { topic: name, partition: PartitionIndex(0) };
        let changed = log_config(&TopicConfig::of(&broker, &overrides), &id, &after);
        Some(changed != log_config(&TopicConfig::default(), &id, &before))
    }

    /// `tidy` checks that the broker reads each key at all. `write.caching` was read, and then
    /// overruled for some topics.
    #[test]
    fn a_key_that_changes_a_log_does_so_in_each_system_topic_or_is_refused() {
        let mut effective_keys = 0;
        for definition in TOPIC_DEFINITIONS.iter().map(|inherited| &inherited.definition) {
            for value in ["true", "500000000", "compact", "LogAppendTime"] {
                if definition.accepts(value).is_err()
                    || changes_log("logs", definition.key, value) != Some(true)
                {
                    continue;
                }
                effective_keys += 1;
                for topic in SystemTopic::ALL.map(SystemTopic::name) {
                    let outcome = changes_log(topic, definition.key, value);
                    assert_ne!(outcome, Some(false), "{topic} ignores {}={value}", definition.key);
                }
            }
        }
        assert!(effective_keys >= 12, "only {effective_keys} keys have changed a log");
    }

    #[test]
    fn segments_roll_at_a_quarter_of_the_local_retention() {
        let limits = |remote_storage_enable, local_retention_ms, local_retention_bytes| {
            let topic = TopicConfig {
                remote_storage_enable,
                local_retention_ms,
                local_retention_bytes,
                retention_ms: 400_000,
                max_message_bytes: 1_000,
                ..TopicConfig::default()
            };
            let log = LogSettings::of(&topic).common;
            (log.segment_ms, log.segment_bytes)
        };
        let (usual_ms, usual_bytes) = limits(false, 1, 1);
        assert_eq!(limits(true, -1, -1), (usual_ms, usual_bytes));
        assert_eq!(limits(true, -2, -2), (100_000, usual_bytes));
        assert_eq!(limits(true, 80_000, 40 << 20), (20_000, 10 << 20));
        assert_eq!(limits(true, 1, 1), (10_000, 1 << 20));
    }

    /// Regression: with a jitter longer than `segment.ms`, every record started a new segment.
    #[test]
    fn jitter_never_exceeds_the_segment_roll_time() {
        let mut topic =
            TopicConfig { segment_ms: 1000, segment_jitter_ms: i64::MAX, ..TopicConfig::default() };
        for compact in [false, true] {
            topic.cleanup_policy.compact = compact;
            topic.max_compaction_lag_ms = 700;
            let jitter_max_ms = if compact { 700 } else { 1000 };
            let jitters = (0..100).map(|partition| {
                let name = TopicName::new("t").expect("a legal name");
                let id = TopicPartition { topic: name, partition: PartitionIndex(partition) };
                log_config(&topic, &id, &Image::default()).roll_jitter_ms
            });
            let jitters: Vec<_> = jitters.collect();
            assert!(
                jitters.iter().all(|jitter| (0..jitter_max_ms).contains(jitter)),
                "{jitters:?}"
            );
            assert!(
                jitters.iter().any(|jitter| *jitter > jitter_max_ms / 2),
                "they differ: {jitters:?}"
            );
        }
    }
}
