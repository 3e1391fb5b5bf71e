//! The configuration of the group coordinator: limits, delays and retention, under Kafka's names.

use std::time::Duration;

/// The settings of the group coordinator. Each field names the broker configuration that it comes
/// from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`: the shortest session timeout that a member may request.
    pub session_timeout_min: Duration,
    /// `group.max.session.timeout.ms`: the longest session timeout that a member may request.
    pub session_timeout_max: Duration,
    /// `group.max.size`: the maximum number of members of a classic group.
    pub size_max: usize,
    /// `group.initial.rebalance.delay.ms`: how long an empty group waits for more members after the
    /// first.
    pub initial_rebalance_delay: Duration,
    /// `group.consumer.session.timeout.ms`: the session timeout that applies to a member until this
    /// coordinator receives its first heartbeat.
    pub consumer_session_timeout: Duration,
    /// `group.share.session.timeout.ms` and `group.streams.session.timeout.ms`, which apply in the
    /// same way.
    pub roster_session_timeouts: [Duration; 2],
    /// `group.consumer.max.size`: the maximum number of members of a group of the consumer
    /// protocol.
    pub consumer_size_max: usize,
    /// `group.consumer.assignors`: the default assignor of the consumer protocol; see
    /// `known_assignor`.
    pub consumer_assignor: &'static str,
    /// The time for which a new member's JoinGroup may be parked before the member is removed. Such
    /// a member cannot send heartbeats yet, and a client that timed out and rejoined would leave a
    /// stale member behind that stalls the rebalance.
    pub new_member_join_timeout: Duration,
    /// The maximum number of pending member ids of one group (KIP-394). Beyond it, the id that
    /// expires first is dropped; its client, if it is still running, requests another.
    pub pending_members_max: usize,
    /// `offset.metadata.max.bytes`: the maximum length of the text attached to an offset, in UTF-16
    /// code units as in Kafka.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`: how long an offset is kept after it was last needed (KIP-211).
    pub offsets_retention: Duration,
    /// `offsets.retention.check.interval.ms`: the time between two searches for expired offsets.
    pub offsets_retention_check_interval: Duration,
    /// `offsets.commit.timeout.ms`: how long a response may wait for the log before the client is
    /// told to retry.
    pub commit_timeout: Duration,
    /// True if commits store the topic id, as in Kafka 4.3. This is off by default, because
    /// monitoring tools from before 2025 (including Debian's Burrow) cannot read that record
    /// layout; see `docs/decisions/kafka-formats.md`.
    pub offset_topic_ids: bool,
    /// The `max.message.bytes` of the offsets topic: the largest record, and the largest batch,
    /// that it accepts.
    pub record_bytes_max: usize,
}

impl Default for GroupConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            session_timeout_min: Duration::from_secs(6),
            session_timeout_max: Duration::from_secs(30 * 60),
            size_max: i32::MAX as usize,
            initial_rebalance_delay: Duration::from_secs(3),
            consumer_session_timeout: Duration::from_secs(45),
            roster_session_timeouts: [Duration::from_secs(45); 2],
            consumer_size_max: i32::MAX as usize,
            consumer_assignor: "uniform",
            new_member_join_timeout: Duration::from_secs(5 * 60),
            pending_members_max: 10_000,
            offset_metadata_max: 4096,
            offsets_retention: Duration::from_secs(7 * 24 * 3600),
            offsets_retention_check_interval: Duration::from_secs(600),
            commit_timeout: Duration::from_secs(5),
            offset_topic_ids: false,
            record_bytes_max: 1_048_588,
        }
    }
}

impl GroupConfig {
    /// The time between two searches for expired offsets. It is at least one second, so that an
    /// interval of zero causes no busy loop.
    pub(super) fn expiry_interval(&self) -> Duration {
        self.offsets_retention_check_interval.max(Duration::from_secs(1))
    }
}
