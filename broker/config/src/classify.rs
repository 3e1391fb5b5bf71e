//! Classifies the keys in a broker's configuration.

use super::definition::KeyDefinition;
use super::definitions::broker_definitions;
use super::group::GROUP_DEFINITIONS;
use super::removed::{RemovedKey, removed};
use super::resources::{CLIENT_METRICS_DEFINITIONS, QUOTA_KEYS};
use super::topic::{TOPIC_DEFINITIONS, TopicConfig};

/// The kind of a key in a broker's configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) enum KeyKind {
    /// A broker key.
    Broker(&'static KeyDefinition),
    /// A broker key for one listener: `listener.name.<listener>.<key>`.
    Listener(&'static KeyDefinition),
    /// A key of a remote storage plug-in, which has its own prefix.
    Plugin,
    /// A key that Kafka has removed.
    Removed(&'static RemovedKey),
    /// A topic key, with the broker key that provides its default.
    Topic(Option<&'static str>),
    /// A key of a group, of client metrics, or of a quota.
    OtherResource(&'static str),
    /// An unknown key.
    Unknown,
}

/// Returns the kind of a key in a broker's configuration.
pub(crate) fn classify(key: &str) -> KeyKind {
    if let Some(definition) = broker_definitions().get(key) {
        return KeyKind::Broker(definition);
    }
    if let Some(removed) = removed(key) {
        return KeyKind::Removed(removed);
    }
    if let Some(definition) = listener_key(key).and_then(longest_suffix) {
        return KeyKind::Listener(definition);
    }
    if key.starts_with("rsm.config.") || key.starts_with("rlmm.config.") {
        return KeyKind::Plugin;
    }
    if let Some(topic) = TopicConfig::definition(key) {
        return KeyKind::Topic(topic.broker_key);
    }
    other_resource(key).map_or(KeyKind::Unknown, KeyKind::OtherResource)
}

fn listener_key(key: &str) -> Option<&str> {
    key.strip_prefix("listener.name.")?.split_once('.').map(|(_, key)| key)
}

/// Finds the definition of a listener's key. The key may begin with a SASL mechanism: the
/// definition of both `sasl.jaas.config` and `plain.sasl.jaas.config` is `sasl.jaas.config`.
fn longest_suffix(key: &str) -> Option<&'static KeyDefinition> {
    broker_definitions().get(key).or_else(|| broker_definitions().get(key.split_once('.')?.1))
}

fn other_resource(key: &str) -> Option<&'static str> {
    if GROUP_DEFINITIONS.iter().any(|group| group.definition.key == key) {
        Some("a group")
    } else if CLIENT_METRICS_DEFINITIONS.iter().any(|definition| definition.key == key) {
        Some("a client metrics subscription")
    } else if QUOTA_KEYS.contains(&key) {
        Some("a client quota")
    } else if key == "internal.segment.bytes" {
        Some("Kafka's own tests")
    } else {
        None
    }
}

/// Returns all broker keys, for suggestions.
pub(crate) fn broker_keys() -> impl Iterator<Item = &'static str> {
    broker_definitions().keys().copied()
}

/// Returns all topic keys, for suggestions.
pub(crate) fn topic_keys() -> impl Iterator<Item = &'static str> {
    TOPIC_DEFINITIONS.iter().map(|topic| topic.definition.key)
}
