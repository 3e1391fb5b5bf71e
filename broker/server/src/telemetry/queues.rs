//! The metrics of share groups.

use super::choices::{AbandonReason, Acknowledgement};
use super::counter::Counter;
use super::definition::{MetricDefinition, MetricKind, counted, jmx, observed};
use super::family::{ByChoice, Metric};
use super::page::Page;

counted! {
    /// The counters of a share group in a topic, for the partitions that this broker leads.
    QueueMetrics, &["group", "topic"];

    /// Records that were delivered to members of share groups, including redeliveries.
    delivered: Counter = "sapwood_share_delivered_records_total";
    /// Records that members of share groups have acknowledged, by type.
    acknowledged: ByChoice<Acknowledgement, Counter> = "sapwood_share_acknowledged_records_total";
    /// Records whose lock expired before they were acknowledged.
    lock_timeouts: Counter = "sapwood_share_lock_timeouts_total";
    /// Records that no member has accepted or rejected, and that will not be delivered again, by
    /// reason.
    abandoned: ByChoice<AbandonReason, Counter> = "sapwood_share_abandoned_records_total";
    /// Records that were written to a dead letter topic.
    dead_letters: Counter = "sapwood_share_dead_letters_total";
    /// Dead-letter records that were written without the key, the value and the headers of the
    /// original, although their group copies records.
    dead_letters_without_content: Counter = "sapwood_share_dead_letters_without_content_total";
    /// Failed attempts to write to a dead letter topic.
    dead_letter_failures: Counter = "sapwood_share_dead_letter_failures_total";
    /// Records that ask for a longer delay than `share.delivery.delay.max.ms`, and so become due
    /// early. A leader counts a waiting record again when it reloads the group's state.
    capped_delays: Counter = "sapwood_share_capped_delays_total";
    /// Records whose header `share.delivery.time.header` was ignored, because it is not a number.
    malformed_headers: Counter = "sapwood_share_malformed_time_headers_total";
}

observed! {
    /// The sessions that members of share groups have with this broker.
    SHARE_SESSIONS: Gauge [] = "sapwood_share_sessions", jmx("kafka_server_sharesessioncache_sharesessionscount");
    /// Records that members of a share group have acquired, in the partitions that this broker
    /// leads.
    SHARE_HELD: Gauge ["group", "topic"] = "sapwood_share_acquired_records";
    /// Records that wait for the end of a retry backoff or a delivery delay.
    SHARE_WAITING: Gauge ["group", "topic"] = "sapwood_share_waiting_records";
    /// Records that wait for an earlier record with the same key.
    SHARE_BLOCKED: Gauge ["group", "topic"] = "sapwood_share_blocked_records";
    /// Records that wait for the dead letter topic.
    SHARE_ARCHIVING: Gauge ["group", "topic"] = "sapwood_share_archiving_records";
}
