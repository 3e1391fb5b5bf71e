//! Compares the wall clocks of the nodes through the active controller.
//!
//! Every node sends its clock reading to the active controller, which replies with the other
//! clocks' offsets from its own. Messages may be delayed by seconds, so the comparison only detects
//! clocks that are off by minutes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::machine::{Instant, Now};
use engine::metadata::codec::structs;
use parking_lot::Mutex;
use protocol::ids::NodeId;

/// The time after which a clock reading expires. A running node sends one every few seconds.
const READING_AGE_MAX: Duration = Duration::from_secs(10);

/// The reading of a node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ClockReading {
    pub(crate) node: NodeId,
    pub(crate) wall_ms: i64,
}

/// The active controller's answer to a [`ClockReading`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClockOffsets {
    /// The reading of its own clock.
    pub(crate) wall_ms: i64,
    /// The offsets of the other nodes' clocks from the controller's, excluding the node that asked.
    /// Positive means ahead.
    pub(crate) ahead_ms: Vec<i64>,
}

structs! {
    ClockReading { node, wall_ms }
    ClockOffsets { wall_ms, ahead_ms }
}

/// The result of comparing a node's clock with the clocks of the other nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClockComparison {
    /// The cluster has no other node.
    Alone,
    /// The active controller has no readings of other clocks.
    NoReadings,
    /// No active controller has responded.
    Unanswered,
    /// The offsets of the other nodes' clocks from this node's, in milliseconds. Positive means
    /// ahead.
    Ahead(Vec<i64>),
}

/// The last readings of the other nodes' clocks, and when they arrived. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clocks(Arc<Mutex<BTreeMap<NodeId, (i64, Instant)>>>);

impl Clocks {
    /// Stores the clock reading of another node, and returns the reply.
    pub(crate) fn exchange_reading(&self, now: Now, reading: ClockReading) -> ClockOffsets {
        let ClockReading { node, wall_ms } = reading;
        self.0.lock().insert(node, (wall_ms, now.instant));
        ClockOffsets { wall_ms: now.wall.get(), ahead_ms: self.ahead_of_us(now, node) }
    }

    /// Returns how far the clock of each node except `asking` is ahead of ours. Accounts for any
    /// jump of our clock since the readings arrived.
    pub(crate) fn ahead_of_us(&self, now: Now, asking: NodeId) -> Vec<i64> {
        let mut readings = self.0.lock();
        readings.retain(|_, (_, at)| now.instant.since(*at) <= READING_AGE_MAX);
        let ahead = |(wall_ms, at): &(i64, Instant)| {
            let since = i64::try_from(now.instant.since(*at).as_millis()).unwrap_or(i64::MAX);
            wall_ms.saturating_add(since).saturating_sub(now.wall.get())
        };
        readings.iter().filter(|(node, _)| **node != asking).map(|(_, one)| ahead(one)).collect()
    }
}

#[cfg(test)]
mod tests {
    use protocol::ids::TimestampMs;

    use super::*;

    #[test]
    fn a_node_learns_only_recent_clock_readings() {
        let clocks = Clocks::default();
        let exchange_reading = |seconds: u64, node, ahead_ms| {
            let wall_ms = 1000 * i64::try_from(seconds).expect("small");
            let now =
                Now { instant: Instant(Duration::from_secs(seconds)), wall: TimestampMs(wall_ms) };
            let reading = ClockReading { node: NodeId(node), wall_ms: wall_ms + ahead_ms };
            clocks.exchange_reading(now, reading).ahead_ms
        };
        assert!(exchange_reading(0, 2, 500).is_empty());
        assert_eq!(exchange_reading(1, 3, -100), [500]);
        assert_eq!(exchange_reading(2, 2, 700), [-100]);
        assert_eq!(exchange_reading(12, 4, 0), [700], "node 3 was silent for too long");
    }

    /// Regression: after its clock had jumped, the active controller relied on old readings, and
    /// deleted records that seemed expired.
    #[test]
    fn a_jump_of_our_clock_shows_in_old_readings() {
        let clocks = Clocks::default();
        let now = |seconds, wall_ms| Now {
            instant: Instant(Duration::from_secs(seconds)),
            wall: TimestampMs(wall_ms),
        };
        clocks.exchange_reading(now(0, 1_000), ClockReading { node: NodeId(2), wall_ms: 1_000 });
        assert_eq!(clocks.ahead_of_us(now(1, 902_000), NodeId(1)), [-900_000]);
    }
}
