//! Consumer options. Most defaults are those of Kafka 4's Java client.

use std::time::Duration;

use super::assignors::Assignor;
pub use crate::offsets::Isolation;
use crate::offsets::OffsetAt;

/// Options for a consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerOptions {
    /// The group that offsets are committed to; required for a subscription.
    pub group: Option<String>,
    /// The id of a static member, which survives restarts: the group waits for the member to come
    /// back instead of rebalancing immediately (`group.instance.id`, KIP-345).
    pub instance: Option<String>,
    /// The starting point if there is no committed offset or it is out of range; `None` makes that
    /// an error.
    pub reset: Option<OffsetAt>,
    /// Controls whether records of open and aborted transactions are returned.
    pub isolation: Isolation,
    /// The interval of automatic commits, which [`Consumer::poll`](super::Consumer::poll) makes;
    /// `None` disables them. Each poll marks the records of the previous one as processed.
    pub auto_commit: Option<Duration>,
    /// The assignors in order of preference. The group uses one that all members support. If all of
    /// these are cooperative, the member keeps consuming during a rebalance (KIP-429).
    pub assignors: Vec<Assignor>,
    /// The time without heartbeats after which the group removes the member (`session.timeout.ms`).
    pub session_timeout: Duration,
    /// The interval of heartbeats (`heartbeat.interval.ms`).
    pub heartbeat_interval: Duration,
    /// The time without a poll after which the member leaves (`max.poll.interval.ms`); also the
    /// rebalance timeout.
    pub poll_interval_max: Duration,
    /// The maximum number of records that one poll returns.
    pub poll_records_max: usize,
    /// The size of the records, after decompression, at which a poll returns no more of them.
    pub poll_bytes_max: usize,
    /// The time that the broker may wait for records before it answers a fetch.
    pub fetch_wait: Duration,
    /// The number of bytes that the broker waits for within that time.
    pub fetch_bytes_min: usize,
    /// The maximum size of a response. A larger first batch is returned anyway.
    pub fetch_bytes_max: usize,
    /// The maximum size per partition in a response.
    pub partition_bytes_max: usize,
    /// True if the checksums of batches are verified.
    pub check_crcs: bool,
    /// The interval at which topics and partitions are refreshed (`metadata.max.age.ms`).
    pub view_age_max: Duration,
}

impl Default for ConsumerOptions {
    fn default() -> Self {
        Self {
            group: None,
            instance: None,
            reset: Some(OffsetAt::End),
            isolation: Isolation::ReadUncommitted,
            auto_commit: Some(Duration::from_secs(5)),
            assignors: vec![Assignor::Range],
            session_timeout: Duration::from_secs(45),
            heartbeat_interval: Duration::from_secs(3),
            poll_interval_max: Duration::from_secs(300),
            poll_records_max: 500,
            poll_bytes_max: usize::MAX,
            fetch_wait: Duration::from_millis(500),
            fetch_bytes_min: 1,
            fetch_bytes_max: 50 << 20,
            partition_bytes_max: 1 << 20,
            check_crcs: true,
            view_age_max: Duration::from_secs(300),
        }
    }
}

impl ConsumerOptions {
    /// Creates default options for a member of this group.
    pub fn in_group(group: impl Into<String>) -> Self {
        Self { group: Some(group.into()), ..Self::default() }
    }

    /// Returns whether the member keeps its partitions during a rebalance.
    pub(super) fn is_cooperative(&self) -> bool {
        self.assignors.iter().all(|assignor| assignor.is_cooperative())
    }
}
