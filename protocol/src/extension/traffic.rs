//! The last hour of a broker's traffic.

use super::messages;

messages! {
    /// Asks a broker for the history of all its traffic, and of that of some topics.
    #[derive(Debug, Default)]
    DescribeTraffic {
        /// The topics, at most [`Self::TOPICS_MAX`].
        topics: Vec<String>,
    }

    /// The traffic between clients and one broker.
    #[derive(Debug, Default)]
    TrafficHistory {
        /// The topic; empty for all topics together.
        topic: String,
        /// Consecutive periods, the newest first. It has ended within the last few seconds.
        periods: Vec<TrafficPeriod>,
    }

    /// The average rates in a period, in bytes per second.
    #[derive(Debug, Default)]
    TrafficPeriod {
        /// Its length, in milliseconds.
        duration_ms: i32,
        /// The rate at which producers have written.
        bytes_in: i64,
        /// The rate at which consumers have read.
        bytes_out: i64,
    }
}

impl DescribeTraffic {
    /// The number of topics that a request may name. The history of each takes up to 8 KB.
    pub const TOPICS_MAX: usize = 100;
}
