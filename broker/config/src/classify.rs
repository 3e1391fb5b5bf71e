//! Classifies the keys in a broker's configuration.

use super::group::GROUP_ROWS;
use super::removed::{RemovedKey, removed};
use super::resources::{CLIENT_METRICS_ROWS, QUOTA_KEYS};
use super::row::Row;
use super::rows::broker_rows;
use super::topic::{TOPIC_ROWS, TopicConfig};

/// The kind of a key in a broker's configuration.
#[derive(Clone, Copy, Debug)]
pub(crate) enum KeyKind {
    /// A broker key.
    Broker(&'static Row),
    /// A broker key for one listener: `listener.name.<listener>.<key>`.
    Listener(&'static Row),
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
    if let Some(row) = broker_rows().get(key) {
        return KeyKind::Broker(row);
    }
    if let Some(removed) = removed(key) {
        return KeyKind::Removed(removed);
    }
    if let Some(row) = listener_key(key).and_then(longest_suffix) {
        return KeyKind::Listener(row);
    }
    if key.starts_with("rsm.config.") || key.starts_with("rlmm.config.") {
        return KeyKind::Plugin;
    }
    if let Some(topic) = TopicConfig::row(key) {
        return KeyKind::Topic(topic.broker_key);
    }
    other_resource(key).map_or(KeyKind::Unknown, KeyKind::OtherResource)
}

fn listener_key(key: &str) -> Option<&str> {
    key.strip_prefix("listener.name.")?.split_once('.').map(|(_, key)| key)
}

/// Finds the row of a listener's key. The key may begin with a SASL mechanism: the row of both
/// `sasl.jaas.config` and `plain.sasl.jaas.config` is `sasl.jaas.config`.
fn longest_suffix(key: &str) -> Option<&'static Row> {
    broker_rows().get(key).or_else(|| broker_rows().get(key.split_once('.')?.1))
}

fn other_resource(key: &str) -> Option<&'static str> {
    if GROUP_ROWS.iter().any(|group| group.row.key == key) {
        Some("a group")
    } else if CLIENT_METRICS_ROWS.iter().any(|row| row.key == key) {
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
    broker_rows().keys().copied()
}

/// Returns all topic keys, for suggestions.
pub(crate) fn topic_keys() -> impl Iterator<Item = &'static str> {
    TOPIC_ROWS.iter().map(|topic| topic.row.key)
}
