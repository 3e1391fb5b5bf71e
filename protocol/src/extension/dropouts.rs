//! Consumers that lose their membership although they keep running. All durations are in
//! milliseconds.

use super::messages;

/// The number of dropouts in a row that are a rebalance loop.
pub(super) const LOOP_DROPOUTS: i32 = 3;

messages! {
    /// The recent series of dropouts from a group, with the details of the last one. A consumer
    /// drops out if it loses its membership although its process keeps running.
    #[derive(Debug, Default)]
    Dropouts {
        /// The group.
        group: String,
        /// The number of dropouts in the series. Members that drop out together count once.
        count: i32,
        /// The time since the first of them.
        span_ms: i64,
        /// The [name](DepartureCause::name) of the cause.
        cause: String,
        /// The reason that the client has given (KIP-800), which can be any text; may be empty.
        reason: String,
        /// The member's client id.
        client_id: String,
        /// The member's IP address.
        address: String,
        /// The member's rebalance timeout, which clients set to their `max.poll.interval.ms`.
        rebalance_timeout_ms: i64,
    }
}

impl Dropouts {
    /// Returns whether there are too many for an accident.
    pub fn is_loop(&self) -> bool {
        self.count >= LOOP_DROPOUTS
    }
}

/// The way in which a member has lost its membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DepartureCause {
    /// It has left.
    Left,
    /// It has left, because the application did not poll within `max.poll.interval.ms`.
    PollTimeout,
    /// It has sent no heartbeat within its session timeout.
    SessionTimeout,
    /// It has not done its part of a rebalance within the rebalance timeout.
    RebalanceTimeout,
}

impl DepartureCause {
    const ALL: [Self; 4] =
        [Self::Left, Self::PollTimeout, Self::SessionTimeout, Self::RebalanceTimeout];

    /// Returns its name on the wire and in the log.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Left => "left",
            Self::PollTimeout => "poll_timeout",
            Self::SessionTimeout => "session_timeout",
            Self::RebalanceTimeout => "rebalance_timeout",
        }
    }

    /// Returns the cause with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|cause| cause.name() == name)
    }
}
