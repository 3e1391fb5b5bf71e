//! Validates the configuration changes of CreateTopics, AlterConfigs and IncrementalAlterConfigs.
//!
//! These are pure functions from the old overrides to the new ones. The controller stores their
//! result.

use std::collections::{BTreeMap, BTreeSet};

use protocol::error::ErrorCode;
use protocol::ids::TopicName;
use protocol::system_topics::SystemTopic;
use protocol::{ConfigOperation, ConfigSource};

use super::broker::BrokerConfig;
use super::classify::{broker_keys, topic_keys};
use super::definition::{Class, KeyDefinition, Update};
use super::definitions::broker_definitions;
use super::describe::inherited_text;
use super::group::{GROUP_DEFINITIONS, GroupSettings};
use super::layers::{Layers, Overrides};
use super::listener_limits::ListenerLimits;
use super::problem::{Problem, Severity};
use super::removed::REMOVED_TOPIC_KEYS;
use super::resources::CLIENT_METRICS_DEFINITIONS;
use super::suggest;
use super::synonyms;
use super::target::Target;
use super::tiering;
use super::topic::TopicConfig;
use super::value::{CompressionType, Kind, members};

/// The reason why a configuration change is rejected. The text is sent to the client.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the text of each variant says what its parts are")]
pub enum AlterError {
    /// The key does not exist.
    #[error("Unknown configuration key {key}. {suggestion}")]
    Unknown { key: String, suggestion: String },
    /// The value is not valid for this key.
    #[error("Invalid value {value:?} for configuration {key}: {reason}")]
    Invalid { key: String, value: String, reason: String },
    /// The key exists, but this release does not support it.
    #[error("Configuration {key} cannot be set to {value:?}: {reason}")]
    Refused { key: String, value: String, reason: &'static str },
    /// The key is read-only, or cannot be set for all brokers at once.
    #[error("Configuration {key} cannot be altered {place}")]
    NotAlterable { key: String, place: String },
    /// APPEND or SUBTRACT was used on a key that is not a list.
    #[error(
        "Configuration {key} is of type {kind}, not a list: APPEND and SUBTRACT are not allowed"
    )]
    NotAList { key: String, kind: &'static str },
    /// Two overrides contradict each other.
    #[error("{0}")]
    Conflict(String),
}

impl AlterError {
    /// Returns Kafka's error code.
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NotAlterable { .. } => ErrorCode::InvalidRequest,
            _ => ErrorCode::InvalidConfig,
        }
    }
}

/// Returns the definition of `key` for `target`.
pub fn definition(target: Target, key: &str) -> Result<&'static KeyDefinition, AlterError> {
    let definition = match target {
        Target::Topic => TopicConfig::definition(key).map(|topic| &topic.definition),
        Target::Broker | Target::EveryBroker => {
            broker_definitions().get(key).or_else(|| ListenerLimits::definition(key))
        }
        Target::Group => GROUP_DEFINITIONS
            .iter()
            .map(|group| &group.definition)
            .find(|definition| definition.key == key),
        Target::ClientMetrics => {
            CLIENT_METRICS_DEFINITIONS.iter().find(|definition| definition.key == key)
        }
    };
    definition
        .ok_or_else(|| AlterError::Unknown { key: key.into(), suggestion: suggestion(target, key) })
}

fn suggestion(target: Target, key: &str) -> String {
    match target {
        Target::Topic => suggest::suggestion(key, topic_keys()),
        Target::Broker | Target::EveryBroker => suggest::suggestion(key, broker_keys()),
        Target::Group => {
            suggest::suggestion(key, GROUP_DEFINITIONS.iter().map(|group| group.definition.key))
        }
        Target::ClientMetrics => suggest::suggestion(
            key,
            CLIENT_METRICS_DEFINITIONS.iter().map(|definition| definition.key),
        ),
    }
}

/// Checks that `key` may be set to `value` for `target`.
pub fn check(target: Target, key: &str, value: &str) -> Result<(), AlterError> {
    let definition = definition(target, key)?;
    check_update_mode(target, definition)?;
    definition.accepts(value).map_err(|reason| AlterError::Invalid {
        key: key.into(),
        value: if definition.is_sensitive() { "[hidden]".into() } else { value.into() },
        reason,
    })?;
    match definition.class {
        Class::Refused(reason) if !definition.is_default(value) => {
            Err(AlterError::Refused { key: key.into(), value: value.into(), reason })
        }
        _ => Ok(()),
    }
}

fn check_update_mode(target: Target, definition: &KeyDefinition) -> Result<(), AlterError> {
    let place = match (target, definition.update) {
        (Target::Broker | Target::EveryBroker, Update::ReadOnly) => {
            match synonyms::primary_of(definition.key) {
                Some(primary) => format!("while the broker runs. Use {primary} instead"),
                None => "while the broker runs".into(),
            }
        }
        (Target::EveryBroker, Update::PerBroker) => "for all brokers at once".into(),
        _ => return Ok(()),
    };
    Err(AlterError::NotAlterable { key: definition.key.into(), place })
}

/// Returns whether this is a topic key that Kafka has removed. Tools that create topics still send
/// such keys: they are accepted, but not stored.
pub fn is_removed_key(target: Target, key: &str) -> bool {
    target == Target::Topic && REMOVED_TOPIC_KEYS.contains(&key)
}

/// Checks the overrides of a topic against each other, and against the broker's values. Each must
/// already be valid on its own.
pub fn check_together(
    topic: &str,
    overrides: &impl Overrides,
    all: &BrokerConfig,
) -> Result<(), AlterError> {
    let number = |key: &str, default: i64| {
        overrides.value(key).and_then(|text| text.trim().parse().ok()).unwrap_or(default)
    };
    let low = number("min.compaction.lag.ms", 0);
    let high = number("max.compaction.lag.ms", i64::MAX);
    if low > high {
        return Err(AlterError::Conflict(format!(
            "min.compaction.lag.ms={low} must not be greater than max.compaction.lag.ms={high}"
        )));
    }
    check_system_topic(topic, overrides, all)?;
    // A topic that inherits compaction must not lose it merely by becoming tiered.
    let cleanup_policy = TopicConfig::resolve(all, overrides).cleanup_policy;
    let config = TopicConfig { cleanup_policy, ..TopicConfig::of(all, overrides) };
    tiering::check_topic(topic, &config, &all.remote).map_err(AlterError::Conflict)
}

/// Refuses the overrides that the brokers would ignore on one of their own topics.
fn check_system_topic(
    topic: &str,
    overrides: &impl Overrides,
    all: &BrokerConfig,
) -> Result<(), AlterError> {
    let system_topic = SystemTopic::named(topic);
    if system_topic.is_none() && topic != all.audit.audit_log_topic {
        return Ok(());
    }
    let config = TopicConfig::resolve(all, overrides);
    let never_early = "the brokers never delete the records of their own topics early";
    let always_synced = system_topic.is_some_and(|topic| !topic.allows_write_caching());
    let has_coordinators = TopicName::new(topic).is_ok_and(|name| name.is_internal());
    let is_compressed = !matches!(
        config.compression_type,
        CompressionType::Producer | CompressionType::Uncompressed
    );
    let conflicts = [
        ("retention.topic.bytes", config.retention_topic_bytes >= 0, never_early),
        ("retention.min.ms", config.retention_min_ms >= 0, never_early),
        ("compression.type", is_compressed && has_coordinators, "coordinators do not compress"),
        (
            "write.caching",
            config.write_caching && always_synced,
            "the brokers always sync this topic, because a power failure must not undo its records",
        ),
    ];
    for (key, is_ignored, reason) in conflicts {
        if is_ignored && let Some(value) = overrides.value(key) {
            return Err(AlterError::Refused { key: key.into(), value: value.into(), reason });
        }
    }
    Ok(())
}

/// Checks the overrides of a group against each other, and against the broker's values and limits.
pub fn check_group_together(
    overrides: &impl Overrides,
    all: &BrokerConfig,
) -> Result<(), AlterError> {
    GroupSettings::contradiction(all, overrides)
        .map_or(Ok(()), |reason| Err(AlterError::Conflict(reason)))
}

/// Applies an operation to a key. Returns the new override, or `None` if there is none.
///
/// `current` is the current override. Without one, APPEND and SUBTRACT start from the inherited
/// value, so that appending `compact` to a topic that inherits `delete` results in both.
pub fn apply(
    layers: &Layers,
    target: Target,
    key: &str,
    operation: ConfigOperation,
    current: Option<&str>,
    value: Option<&str>,
) -> Result<Option<String>, AlterError> {
    if is_removed_key(target, key) {
        // Tools repeat the old default, which means no limit. Any other limit would be ignored.
        let limit = value.and_then(|text| text.trim().parse::<i64>().ok());
        if key == "message.timestamp.difference.max.ms"
            && operation == ConfigOperation::Set
            && let Some(limit) = limit.filter(|limit| *limit != i64::MAX)
        {
            let reason = "Kafka has removed it; set message.timestamp.before.max.ms and message.timestamp.after.max.ms";
            return Err(AlterError::Refused { key: key.into(), value: limit.to_string(), reason });
        }
        return Ok(None);
    }
    let definition = definition(target, key)?;
    check_update_mode(target, definition)?;
    let value = value.unwrap_or_default();
    let list = match operation {
        ConfigOperation::Delete => return Ok(None),
        ConfigOperation::Set => {
            check(target, key, value)?;
            return Ok(Some(value.trim().into()));
        }
        ConfigOperation::Append | ConfigOperation::Subtract if definition.kind != Kind::List => {
            return Err(AlterError::NotAList { key: key.into(), kind: definition.kind.name() });
        }
        // The result would reveal the provided value.
        ConfigOperation::Append | ConfigOperation::Subtract
            if current.is_none() && layers.template(key, ConfigSource::Static).is_some() =>
        {
            let place = "with APPEND or SUBTRACT, because a configuration provider sets it";
            return Err(AlterError::NotAlterable { key: key.into(), place: place.into() });
        }
        ConfigOperation::Append | ConfigOperation::Subtract => {
            let now = current.map_or_else(
                || inherited_text(layers, target, definition.key),
                |text| Some(text.into()),
            );
            combined(&now.unwrap_or_default(), operation, value)
        }
    };
    check(target, key, &list)?;
    Ok(Some(list))
}

/// Appends to or subtracts from a list. Duplicates are dropped, and the order is kept.
fn combined(list: &str, operation: ConfigOperation, value: &str) -> String {
    let mut left_out: BTreeSet<&str> = match operation {
        ConfigOperation::Subtract => members(value).collect(),
        _ => BTreeSet::new(),
    };
    let added = (operation == ConfigOperation::Append).then_some(value);
    let all = members(list).chain(added.into_iter().flat_map(members));
    all.filter(|member| left_out.insert(member)).collect::<Vec<_>>().join(",")
}

/// Returns the valid values of a dynamic layer. Invalid values are left out and reported.
pub(crate) fn valid_overrides(
    layer: &impl Overrides,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, String> {
    let mut valid = BTreeMap::new();
    for key in layer.keys() {
        let value = layer.value(key).unwrap_or_default();
        match check(Target::Broker, key, value) {
            Ok(()) => {
                valid.insert(key.to_owned(), value.to_owned());
            }
            Err(error) => problems.push(
                Problem::error(
                    format!("the dynamic value of {key}"),
                    error.to_string(),
                    "Delete it, or set a valid value",
                )
                .with_severity(Severity::Warning),
            ),
        }
    }
    valid
}

#[cfg(test)]
mod tests {
    use super::*;

    fn incremental(
        key: &str,
        op: ConfigOperation,
        current: Option<&str>,
        value: &str,
    ) -> Result<Option<String>, AlterError> {
        apply(&Layers::default(), Target::Topic, key, op, current, Some(value))
    }

    #[test]
    fn appending_starts_from_the_inherited_value() {
        let appended = incremental("cleanup.policy", ConfigOperation::Append, None, "compact");
        assert_eq!(appended, Ok(Some("delete,compact".into())));
        let again =
            incremental("cleanup.policy", ConfigOperation::Append, Some("compact"), "compact");
        assert_eq!(again, Ok(Some("compact".into())));
        let less = incremental(
            "cleanup.policy",
            ConfigOperation::Subtract,
            Some("compact,delete"),
            "delete",
        );
        assert_eq!(less, Ok(Some("compact".into())));
    }

    #[test]
    fn only_lists_can_be_appended_to() {
        let refusal = incremental("retention.ms", ConfigOperation::Append, None, "1")
            .expect_err("not a list");
        assert_eq!(refusal.code(), ErrorCode::InvalidConfig);
        assert!(refusal.to_string().contains("type long"), "{refusal}");
    }

    #[test]
    fn deleting_restores_the_inherited_value() {
        assert_eq!(incremental("retention.ms", ConfigOperation::Delete, Some("5"), ""), Ok(None));
        assert!(incremental("no.such.key", ConfigOperation::Delete, None, "").is_err());
    }

    #[test]
    fn the_error_for_an_unknown_topic_key_suggests_a_similar_one() {
        let refusal = check(Target::Topic, "retention.sm", "1").expect_err("unknown");
        assert_eq!(
            refusal.to_string(),
            "Unknown configuration key retention.sm. Did you mean retention.ms?"
        );
        assert_eq!(refusal.code(), ErrorCode::InvalidConfig);
    }

    #[test]
    fn the_error_for_a_value_out_of_range_states_the_range() {
        let refusal = check(Target::Topic, "retention.ms", "-2").expect_err("too low");
        assert_eq!(
            refusal.to_string(),
            "Invalid value \"-2\" for configuration retention.ms: it must be at least -1"
        );
    }

    #[test]
    fn removed_topic_keys_are_accepted_but_not_stored() {
        let set = |key, value| incremental(key, ConfigOperation::Set, None, value);
        assert_eq!(set("message.format.version", "2.8"), Ok(None));
        assert_eq!(set("retention.ms", " 5 "), Ok(Some("5".into())));
    }

    /// Regression test: a list of 0.4 MB took half a minute, which blocked all metadata changes.
    #[test]
    fn long_lists_are_combined_quickly() {
        let many: Vec<_> = (0..100_000).map(|number| number.to_string()).collect();
        let all = many.join(",");
        let half = many[..50_000].join(",");
        assert_eq!(combined(&half, ConfigOperation::Append, &all), all);
        assert_eq!(combined(&all, ConfigOperation::Subtract, &half), many[50_000..].join(","));
    }

    #[test]
    fn contradictions_between_keys_are_rejected() {
        let together = |pairs: [(&str, &str); 2]| {
            let overrides: BTreeMap<String, String> =
                pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
            check_together("t", &overrides, &BrokerConfig::default())
        };
        let lag = [("min.compaction.lag.ms", "10"), ("max.compaction.lag.ms", "5")];
        assert!(together(lag).is_err());
        // Valid, as in Kafka, whose minimum `segment.bytes` is 12 bytes less than its default
        // `max.message.bytes`. A batch that is larger than a segment is rejected when it is
        // appended.
        let size = [("segment.bytes", "1048576"), ("max.message.bytes", "1048588")];
        assert_eq!(together(size), Ok(()));
    }

    #[test]
    fn the_session_timeout_must_exceed_the_heartbeat_interval() {
        let all = BrokerConfig::default();
        let with = |key: &str, value: &str| {
            let overrides = BTreeMap::from([(key.to_owned(), value.to_owned())]);
            check_group_together(&overrides, &all)
        };
        assert_eq!(with("consumer.session.timeout.ms", "6000"), Ok(()));
        // An operator might assume that the unit is seconds.
        let refused = with("consumer.session.timeout.ms", "45")
            .expect_err("the heartbeat interval is 5,000 ms");
        assert_eq!(refused.code(), ErrorCode::InvalidConfig);
        assert!(with("consumer.heartbeat.interval.ms", "45000").is_err());
    }

    #[test]
    fn broker_keys_can_be_altered_at_run_time_as_in_kafka() {
        assert_eq!(check(Target::EveryBroker, "log.retention.ms", "5"), Ok(()));
        assert_eq!(check(Target::EveryBroker, "num.io.threads", "16"), Ok(()));
        let fixed = check(Target::Broker, "log.dirs", "x").expect_err("read-only");
        assert_eq!(fixed.code(), ErrorCode::InvalidRequest);
        let own = check(Target::EveryBroker, "ssl.provider", "x").expect_err("per broker");
        assert_eq!(own.code(), ErrorCode::InvalidRequest);
    }
}
