//! The rule for wrong clocks. A broker whose clock is wrong suspends time-based retention, and its
//! disk may fill up.

use jiff::SignedDuration;
use protocol::ids::NodeId;

use super::Warning;

/// A clock that its broker has found to disagree with the clocks of the other nodes.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The broker.
    pub broker: NodeId,
    /// The amount by which the clock is ahead; negative if it is behind.
    pub ahead_ms: i64,
}

impl Clock {
    /// Describes the skew and its consequence.
    pub fn warning(&self) -> Warning {
        let side = if self.ahead_ms > 0 { "ahead of" } else { "behind" };
        let skew = SignedDuration::from_secs(self.ahead_ms / 1000).abs();
        let detail = format!(
            "{skew:#} {side} the clocks of the other nodes: no records or offsets expire on this broker"
        );
        let advice = "correct the clock, and keep all clocks synchronized (NTP)";
        Warning::new(format!("clock of broker {}", self.broker), detail, advice).critical_if(true)
    }
}
