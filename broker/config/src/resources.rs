//! The keys of client metrics subscriptions and of quotas.
//!
//! Subscriptions have no effect. Their keys are listed so that tools that set or describe them get
//! a proper response instead of an "unknown key" error.

use super::check::Check;
use super::definition::{CLUSTER_WIDE, Class, KeyDefinition};
use super::definitions::reasons::NO_PUSH;
use super::value::Kind;

const fn client_metrics(
    key: &'static str,
    kind: Kind,
    default: &'static str,
    check: Check,
    doc: &'static str,
) -> KeyDefinition {
    KeyDefinition {
        key,
        kind,
        default: Some(default),
        check,
        update: CLUSTER_WIDE,
        class: Class::NoEffect(NO_PUSH),
        doc,
        field: None,
    }
}

/// All keys of a client metrics subscription (KIP-714).
pub(crate) const CLIENT_METRICS_DEFINITIONS: &[KeyDefinition] = &[
    client_metrics(
        "interval.ms",
        Kind::Int,
        "300000",
        Check::Between(100, 3_600_000),
        "The interval at which clients push their metrics, in milliseconds.",
    ),
    client_metrics(
        "match",
        Kind::List,
        "",
        Check::Any,
        "The clients that push metrics, as pairs of a label and a pattern.",
    ),
    client_metrics(
        "metrics",
        Kind::List,
        "",
        Check::Any,
        "The prefixes of the names of the metrics that are pushed.",
    ),
];

/// The keys of client quotas, which are set through their own APIs and are not broker
/// configuration. The list also has `mechanismName`, a credential key that Kafka's tools set in the
/// same way.
pub(crate) const QUOTA_KEYS: &[&str] = &[
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
    "mechanismName",
];
