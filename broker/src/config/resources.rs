//! The keys of groups and client metrics subscriptions.
//!
//! Most of them belong to features that do not exist yet. They are listed so that tools that set or describe them get a
//! proper response instead of an "unknown key" error.

use super::check::{Check, at_least};
use super::row::{CLUSTER_WIDE, Class, InheritedRow, Row};
use super::rows::reasons::{INLINE_ASSIGNMENT, NO_PUSH, NO_SHARE, NO_STREAMS};
use super::value::Kind;

const fn group(
    key: &'static str,
    kind: Kind,
    default: Option<&'static str>,
    check: Check,
    class: Class,
    broker_key: Option<&'static str>,
    doc: &'static str,
) -> InheritedRow {
    let row = Row { key, kind, default, check, update: CLUSTER_WIDE, class, doc, field: None };
    InheritedRow { row, broker_key }
}

/// All keys of a group.
pub(super) const GROUP_ROWS: &[InheritedRow] = &[
    group(
        "consumer.session.timeout.ms",
        Kind::Int,
        Some("45000"),
        at_least(1),
        Class::Supported,
        Some("group.consumer.session.timeout.ms"),
        "The time without a heartbeat after which a member is removed from this group, in milliseconds.",
    ),
    group(
        "consumer.heartbeat.interval.ms",
        Kind::Int,
        Some("5000"),
        at_least(1),
        Class::Supported,
        Some("group.consumer.heartbeat.interval.ms"),
        "The interval between the heartbeats of this group's members, in milliseconds.",
    ),
    group(
        "consumer.assignment.interval.ms",
        Kind::Int,
        Some("1000"),
        at_least(0),
        Class::NoEffect(INLINE_ASSIGNMENT),
        Some("group.consumer.assignment.interval.ms"),
        "The minimum time between two assignments in this group, in milliseconds.",
    ),
    group(
        "consumer.assignor.offload.enable",
        Kind::Boolean,
        Some("true"),
        Check::Any,
        Class::NoEffect(INLINE_ASSIGNMENT),
        Some("group.consumer.assignor.offload.enable"),
        "If true, assignments for this group are computed in the background.",
    ),
    group(
        "share.session.timeout.ms",
        Kind::Int,
        Some("45000"),
        at_least(1),
        Class::NoEffect(NO_SHARE),
        Some("group.share.session.timeout.ms"),
        "The time without a heartbeat after which a member is removed from this share group, in milliseconds.",
    ),
    group(
        "share.heartbeat.interval.ms",
        Kind::Int,
        Some("5000"),
        at_least(1),
        Class::NoEffect(NO_SHARE),
        Some("group.share.heartbeat.interval.ms"),
        "The interval between the heartbeats of this share group's members, in milliseconds.",
    ),
    group(
        "share.assignment.interval.ms",
        Kind::Int,
        Some("1000"),
        at_least(0),
        Class::NoEffect(NO_SHARE),
        Some("group.share.assignment.interval.ms"),
        "The minimum time between two assignments in this share group, in milliseconds.",
    ),
    group(
        "share.assignor.offload.enable",
        Kind::Boolean,
        Some("true"),
        Check::Any,
        Class::NoEffect(NO_SHARE),
        Some("group.share.assignor.offload.enable"),
        "If true, assignments for this share group are computed in the background.",
    ),
    group(
        "share.record.lock.duration.ms",
        Kind::Int,
        Some("30000"),
        at_least(1000),
        Class::NoEffect(NO_SHARE),
        Some("group.share.record.lock.duration.ms"),
        "The time that a member of this share group can lock a record to process it, in milliseconds.",
    ),
    group(
        "share.delivery.count.limit",
        Kind::Int,
        Some("5"),
        at_least(2),
        Class::NoEffect(NO_SHARE),
        Some("group.share.delivery.count.limit"),
        "The maximum number of times that a record is delivered in this share group.",
    ),
    group(
        "share.partition.max.record.locks",
        Kind::Int,
        Some("2000"),
        at_least(100),
        Class::NoEffect(NO_SHARE),
        Some("group.share.partition.max.record.locks"),
        "The maximum number of records of a partition that this share group can lock at the same time.",
    ),
    group(
        "share.auto.offset.reset",
        Kind::String,
        Some("latest"),
        Check::Any,
        Class::NoEffect(NO_SHARE),
        None,
        "The offset at which this share group starts: `latest`, `earliest`, or `by_duration:` followed by a duration.",
    ),
    group(
        "share.isolation.level",
        Kind::String,
        Some("read_uncommitted"),
        Check::OneOf(&["read_committed", "read_uncommitted"]),
        Class::NoEffect(NO_SHARE),
        None,
        "The isolation level of this share group: whether it also reads records of open and aborted transactions.",
    ),
    group(
        "share.renew.acknowledge.enable",
        Kind::Boolean,
        Some("true"),
        Check::Any,
        Class::NoEffect(NO_SHARE),
        None,
        "If true, members of this share group can extend the lock on a record.",
    ),
    group(
        "errors.deadletterqueue.topic.name",
        Kind::String,
        Some(""),
        Check::Any,
        Class::NoEffect(NO_SHARE),
        None,
        "The topic for records that this share group could not process.",
    ),
    group(
        "errors.deadletterqueue.copy.record.enable",
        Kind::Boolean,
        Some("false"),
        Check::Any,
        Class::NoEffect(NO_SHARE),
        None,
        "If true, records that this share group could not process are copied completely.",
    ),
    group(
        "streams.session.timeout.ms",
        Kind::Int,
        Some("45000"),
        at_least(1),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.session.timeout.ms"),
        "The time without a heartbeat after which a member is removed from this streams group, in milliseconds.",
    ),
    group(
        "streams.heartbeat.interval.ms",
        Kind::Int,
        Some("5000"),
        at_least(1),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.heartbeat.interval.ms"),
        "The interval between the heartbeats of this streams group's members, in milliseconds.",
    ),
    group(
        "streams.assignment.interval.ms",
        Kind::Int,
        Some("1000"),
        at_least(0),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.assignment.interval.ms"),
        "The minimum time between two assignments in this streams group, in milliseconds.",
    ),
    group(
        "streams.assignor.name",
        Kind::String,
        None,
        Check::Any,
        Class::NoEffect(NO_STREAMS),
        None,
        "The assignor for this streams group.",
    ),
    group(
        "streams.assignor.offload.enable",
        Kind::Boolean,
        Some("true"),
        Check::Any,
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.assignor.offload.enable"),
        "If true, assignments for this streams group are computed in the background.",
    ),
    group(
        "streams.initial.rebalance.delay.ms",
        Kind::Int,
        Some("3000"),
        at_least(0),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.initial.rebalance.delay.ms"),
        "The time that this streams group, when empty, waits for further members after the first one, in milliseconds.",
    ),
    group(
        "streams.num.standby.replicas",
        Kind::Int,
        Some("0"),
        at_least(0),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.num.standby.replicas"),
        "The number of standby replicas of a task's state in this streams group.",
    ),
    group(
        "streams.num.warmup.replicas",
        Kind::Int,
        Some("2"),
        at_least(0),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.num.warmup.replicas"),
        "The maximum number of warm-up replicas in this streams group.",
    ),
    group(
        "streams.acceptable.recovery.lag",
        Kind::Long,
        Some("10000"),
        at_least(0),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.acceptable.recovery.lag"),
        "The maximum lag at which a replica of a task's state can take over the task.",
    ),
    group(
        "streams.task.offset.interval.ms",
        Kind::Int,
        Some("60000"),
        at_least(1),
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.task.offset.interval.ms"),
        "The interval at which members of this streams group report the offsets of their tasks, in milliseconds.",
    ),
    group(
        "streams.rack.aware.assignment.tags",
        Kind::List,
        Some(""),
        Check::Any,
        Class::NoEffect(NO_STREAMS),
        Some("group.streams.rack.aware.assignment.tags"),
        "The client tags over which this streams group spreads standby replicas.",
    ),
];

const fn client_metrics(
    key: &'static str,
    kind: Kind,
    default: &'static str,
    check: Check,
    doc: &'static str,
) -> Row {
    Row {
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
pub(super) const CLIENT_METRICS_ROWS: &[Row] = &[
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

/// The keys of client quotas, which have their own requests and are not broker configuration; and `mechanismName`, a key for
/// credentials that Kafka's tools set in the same way.
pub(super) const QUOTA_KEYS: &[&str] = &[
    "producer_byte_rate",
    "consumer_byte_rate",
    "request_percentage",
    "controller_mutation_rate",
    "connection_creation_rate",
    "mechanismName",
];
