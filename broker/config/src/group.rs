//! The configuration of a group: its overrides on top of the broker's values, within the broker's
//! limits.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use protocol::ids::TopicName;

use super::broker::BrokerConfig;
use super::check::{Check, at_least, between};
use super::definitions::Queues;
use super::definitions::reasons::{INLINE_ASSIGNMENT, NO_TAGS, ONE_ASSIGNOR};
use super::inherited::inherited_keys;
use super::layers::Overrides;
use super::offset_reset::OffsetReset;
use super::value::{Count, Ms};

inherited_keys! {
    /// The supported keys of a group, typed: the group's overrides, or else the broker's values.
    GroupSettings, pub(crate) GROUP_DEFINITIONS;

    /// The time without a heartbeat after which a member is removed from this group, in
    /// milliseconds.
    consumer_session_timeout: Ms<i32> = "consumer.session.timeout.ms", at_least(1), from("group.consumer.session.timeout.ms", |broker| broker.groups.group_consumer_session_timeout);
    /// The interval between the heartbeats of this group's members, in milliseconds.
    consumer_heartbeat_interval: Ms<i32> = "consumer.heartbeat.interval.ms", at_least(1), from("group.consumer.heartbeat.interval.ms", |broker| broker.groups.group_consumer_heartbeat_interval);
    /// The longest wait between two assignments in this group, in milliseconds.
    consumer_assignment_interval: Ms<i32> = "consumer.assignment.interval.ms", at_least(0), from("group.consumer.assignment.interval.ms", |broker| broker.groups.group_consumer_assignment_interval);
    /// The time without a heartbeat after which a member is removed from this share group, in
    /// milliseconds.
    share_session_timeout: Ms<i32> = "share.session.timeout.ms", at_least(1), from("group.share.session.timeout.ms", |broker| broker.queues.share_session_timeout);
    /// The interval between the heartbeats of this share group's members, in milliseconds.
    share_heartbeat_interval: Ms<i32> = "share.heartbeat.interval.ms", at_least(1), from("group.share.heartbeat.interval.ms", |broker| broker.queues.share_heartbeat_interval);
    /// The longest wait between two assignments in this share group, in milliseconds.
    share_assignment_interval: Ms<i32> = "share.assignment.interval.ms", at_least(0), from("group.share.assignment.interval.ms", |broker| broker.queues.share_assignment_interval);
    /// The time without a heartbeat after which a member is removed from this streams group, in
    /// milliseconds.
    streams_session_timeout: Ms<i32> = "streams.session.timeout.ms", at_least(1), from("group.streams.session.timeout.ms", |broker| broker.queues.streams_session_timeout);
    /// The interval between the heartbeats of this streams group's members, in milliseconds.
    streams_heartbeat_interval: Ms<i32> = "streams.heartbeat.interval.ms", at_least(1), from("group.streams.heartbeat.interval.ms", |broker| broker.queues.streams_heartbeat_interval);
    /// The longest wait between two assignments in this streams group, in milliseconds.
    streams_assignment_interval: Ms<i32> = "streams.assignment.interval.ms", at_least(0), from("group.streams.assignment.interval.ms", |broker| broker.queues.streams_assignment_interval);
    /// The time that a member of this share group can lock a record to process it, in milliseconds.
    lock_duration: Ms<i32> = "share.record.lock.duration.ms", at_least(1000), from("group.share.record.lock.duration.ms", |broker| broker.queues.share_record_lock_duration);
    /// The maximum number of times that a record is delivered in this share group.
    delivery_limit: i32 = "share.delivery.count.limit", at_least(2), from("group.share.delivery.count.limit", |broker| broker.queues.share_delivery_count_limit);
    /// The maximum number of records of a partition that this share group can lock at the same
    /// time. Unlike in Kafka, finished records between the locked ones do not count.
    locks_max: i32 = "share.partition.max.record.locks", at_least(100), from("group.share.partition.max.record.locks", |broker| broker.queues.share_partition_max_record_locks);
    /// The offset at which this share group starts: `latest`, `earliest`, or `by_duration:`
    /// followed by an ISO 8601 duration such as `PT12H`.
    offset_reset: OffsetReset = "share.auto.offset.reset", Check::OffsetReset, fixed("latest");
    /// The isolation level of this share group: whether it also reads records of open and aborted
    /// transactions.
    isolation_level: String = "share.isolation.level", Check::OneOf(&["read_committed", "read_uncommitted"]), fixed("read_uncommitted");
    /// If true, members of this share group can extend the lock on a record.
    allows_renewal: bool = "share.renew.acknowledge.enable", Check::Any, fixed("true");
    /// The time that a record waits before its second delivery, in milliseconds. It applies if a
    /// member releases the record or disconnects, and if the lock expires. Sapwood-specific.
    backoff: Ms<i64> = "share.redelivery.backoff.ms", at_least(0), fixed("0");
    /// The backoff doubles with each delivery up to this time, in milliseconds. With 0, it stays
    /// the same. Sapwood-specific.
    backoff_max: Ms<i64> = "share.redelivery.backoff.max.ms", at_least(0), fixed("0");
    /// The time after its timestamp at which a record is due, in milliseconds. Sapwood-specific.
    delay_ms: i64 = "share.delivery.delay.ms", at_least(0), fixed("0");
    /// The header that says when a record is due, as a decimal number of milliseconds since 1970.
    /// It replaces `share.delivery.delay.ms` for that record. Sapwood-specific.
    time_header: String = "share.delivery.time.header", Check::Any, fixed("");
    /// A record is due at the latest this long after its timestamp, in milliseconds.
    /// Sapwood-specific.
    delay_max_ms: i64 = "share.delivery.delay.max.ms", at_least(0), fixed("86400000");
    /// A record that has been due for longer than this is treated as rejected, in milliseconds; −1
    /// for no limit. Sapwood-specific.
    ttl_ms: i64 = "share.record.ttl.ms", at_least(-1), fixed("-1");
    /// If true, a record is delivered only after all earlier records with its key are finished.
    /// Sapwood-specific.
    has_key_order: bool = "share.key.order", Check::Any, fixed("false");
    /// The maximum number of unfinished records of a partition whose due times and keys are
    /// tracked. At this limit, the group reads no further. Sapwood-specific.
    waiting_max: Count<i32> = "share.partition.max.waiting.records", between(100, 1_000_000), fixed("100000");
    /// The topic for records that this share group has rejected, or has failed to process within
    /// its delivery limit. Setting it needs the permission to write to that topic.
    dead_letter_topic: String = "errors.deadletterqueue.topic.name", Check::Any, fixed("");
    /// If true, a dead letter has the key, the value and the headers of its record. Otherwise it
    /// only says where the record is. Setting it needs the permission to read the group's topics.
    copies_dead_letters: bool = "errors.deadletterqueue.copy.record.enable", Check::Any, fixed("false");
    /// The action if this share group cannot write to its dead letter topic: `wait` keeps the
    /// records and retries, and `drop` gives up after five attempts, as Kafka does.
    /// Sapwood-specific.
    dead_letter_on_failure: String = "errors.deadletterqueue.on.failure", Check::OneOf(&["wait", "drop"]), from("errors.deadletterqueue.on.failure", |broker| broker.queues.dead_letter_on_failure.clone());
    /// The time that this streams group, when empty, waits for further members after the first one,
    /// in milliseconds.
    streams_initial_delay: Ms<i32> = "streams.initial.rebalance.delay.ms", at_least(0), from("group.streams.initial.rebalance.delay.ms", |broker| broker.queues.streams_initial_rebalance_delay);
    /// The number of standby replicas of a task's state in this streams group.
    standbys: Count<i32> = "streams.num.standby.replicas", at_least(0), from("group.streams.num.standby.replicas", |broker| broker.queues.streams_num_standby_replicas);
    /// The maximum number of warm-up replicas in this streams group.
    warmups_max: Count<i32> = "streams.num.warmup.replicas", at_least(0), from("group.streams.num.warmup.replicas", |broker| broker.queues.streams_num_warmup_replicas);
    /// The maximum lag at which a replica of a task's state can take over the task.
    recovery_lag_max: i64 = "streams.acceptable.recovery.lag", at_least(0), from("group.streams.acceptable.recovery.lag", |broker| broker.queues.streams_acceptable_recovery_lag);
    /// The interval at which members of this streams group report the offsets of their tasks, in
    /// milliseconds.
    task_offset_interval: Ms<i32> = "streams.task.offset.interval.ms", at_least(1), from("group.streams.task.offset.interval.ms", |broker| broker.queues.streams_task_offset_interval);

    no_effect {
        /// If true, assignments for this group are computed in the background.
        "consumer.assignor.offload.enable": Boolean = Check::Any, from("group.consumer.assignor.offload.enable", ()), INLINE_ASSIGNMENT;
        /// If true, assignments for this share group are computed in the background.
        "share.assignor.offload.enable": Boolean = Check::Any, from("group.share.assignor.offload.enable", ()), INLINE_ASSIGNMENT;
        /// The assignor for this streams group.
        "streams.assignor.name": String = Check::Any, fixed(null), ONE_ASSIGNOR;
        /// If true, assignments for this streams group are computed in the background.
        "streams.assignor.offload.enable": Boolean = Check::Any, from("group.streams.assignor.offload.enable", ()), INLINE_ASSIGNMENT;
        /// The client tags over which this streams group spreads standby replicas.
        "streams.rack.aware.assignment.tags": List = Check::Any, from("group.streams.rack.aware.assignment.tags", ()), NO_TAGS;
    }
}

/// Returns the group keys that the broker limits, each with its range.
fn limits(all: &Queues) -> [(&'static str, RangeInclusive<i64>); 10] {
    let ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
    let times = |low, high| ms(low)..=ms(high);
    let numbers = |low: i32, high: i32| low.into()..=high.into();
    [
        (
            "share.session.timeout.ms",
            times(all.share_min_session_timeout, all.share_max_session_timeout),
        ),
        (
            "share.heartbeat.interval.ms",
            times(all.share_min_heartbeat_interval, all.share_max_heartbeat_interval),
        ),
        (
            "share.record.lock.duration.ms",
            times(all.share_min_record_lock_duration, all.share_max_record_lock_duration),
        ),
        (
            "share.delivery.count.limit",
            numbers(all.share_min_delivery_count_limit, all.share_max_delivery_count_limit),
        ),
        (
            "share.partition.max.record.locks",
            numbers(
                all.share_min_partition_max_record_locks,
                all.share_max_partition_max_record_locks,
            ),
        ),
        (
            "streams.session.timeout.ms",
            times(all.streams_min_session_timeout, all.streams_max_session_timeout),
        ),
        (
            "streams.heartbeat.interval.ms",
            times(all.streams_min_heartbeat_interval, all.streams_max_heartbeat_interval),
        ),
        ("streams.num.standby.replicas", 0..=all.streams_max_standby_replicas as i64),
        ("streams.num.warmup.replicas", 0..=all.streams_max_warmup_replicas as i64),
        (
            "streams.task.offset.interval.ms",
            times(all.streams_min_task_offset_interval, Duration::MAX),
        ),
    ]
}

/// Returns the overrides that are outside the broker's limits, each with its value and the nearest
/// one that is allowed.
fn out_of_range_overrides(
    broker: &BrokerConfig,
    overrides: &impl Overrides,
) -> impl Iterator<Item = (&'static str, i64, i64)> {
    limits(&broker.queues).into_iter().filter_map(|(key, range)| {
        let value: i64 = overrides.value(key)?.trim().parse().ok()?;
        (!range.contains(&value)).then(|| (key, value, value.min(*range.end()).max(*range.start())))
    })
}

impl GroupSettings {
    /// Like [`Self::resolve`], but keeps the overrides within the broker's limits, which may have
    /// changed since they were set.
    pub fn within_limits(broker: &BrokerConfig, overrides: &impl Overrides) -> Self {
        let pair =
            |key: &str| (key.to_owned(), overrides.value(key).unwrap_or_default().to_owned());
        let mut limited: BTreeMap<_, _> = overrides.keys().map(pair).collect();
        limited.extend(
            out_of_range_overrides(broker, overrides)
                .map(|(key, _, nearest)| (key.to_owned(), nearest.to_string())),
        );
        Self::resolve(broker, &limited)
    }

    /// Returns the protocols whose sessions would end between two heartbeats, with both times in
    /// milliseconds.
    pub(crate) fn expiring_sessions(
        &self,
    ) -> impl Iterator<Item = (&'static str, u128, u128)> + use<> {
        let all = [
            ("consumer", self.consumer_heartbeat_interval, self.consumer_session_timeout),
            ("share", self.share_heartbeat_interval, self.share_session_timeout),
            ("streams", self.streams_heartbeat_interval, self.streams_session_timeout),
        ];
        let expiring = all.into_iter().filter(|(_, heartbeat, session)| heartbeat >= session);
        expiring
            .map(|(kind, heartbeat, session)| (kind, heartbeat.as_millis(), session.as_millis()))
    }

    /// Returns the dead letter topic, if there is one. The error says why its name is not allowed.
    pub fn dead_letters(&self, broker: &BrokerConfig) -> Result<Option<TopicName>, String> {
        let name = &self.dead_letter_topic;
        let prefix = &broker.queues.dead_letter_topic_name_prefix;
        let reason = match TopicName::new(name) {
            _ if name.is_empty() => return Ok(None),
            Err(error) => error.to_string(),
            Ok(_) if name.starts_with("__") => "it must not begin with __".into(),
            Ok(_) if !name.starts_with(prefix) => {
                format!("it must begin with {prefix} (errors.deadletterqueue.topic.name.prefix)")
            }
            Ok(name) => return Ok(Some(name)),
        };
        Err(format!("errors.deadletterqueue.topic.name={name} is not allowed: {reason}"))
    }

    /// Returns a reason why a group must not have these overrides. Each must already be valid on
    /// its own.
    pub(crate) fn contradiction(
        broker: &BrokerConfig,
        overrides: &impl Overrides,
    ) -> Option<String> {
        if let Some((key, value, nearest)) = out_of_range_overrides(broker, overrides).next() {
            let (kind, rest) = key.split_once('.')?;
            let (side, limit) = if value < nearest { ("least", "min") } else { ("most", "max") };
            let rest = rest.trim_start_matches("num.");
            return Some(format!(
                "{key}={value} must be at {side} {nearest} (the broker's group.{kind}.{limit}.{rest})"
            ));
        }
        let all = Self::resolve(broker, overrides);
        if let Some((kind, heartbeat, session)) = all.expiring_sessions().next() {
            return Some(format!(
                "{kind}.session.timeout.ms={session} must be greater than {kind}.heartbeat.interval.ms={heartbeat}, or members would be removed between heartbeats"
            ));
        } else if all.delay_ms > all.delay_max_ms {
            return Some(format!(
                "share.delivery.delay.ms={} must not be greater than share.delivery.delay.max.ms={}",
                all.delay_ms, all.delay_max_ms
            ));
        } else if !all.backoff_max.is_zero() && all.backoff_max < all.backoff {
            return Some("share.redelivery.backoff.max.ms must be 0, or at least share.redelivery.backoff.ms".into());
        }
        all.dead_letters(broker).err()
    }
}
