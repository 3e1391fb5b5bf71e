//! Checks the brokers' clocks. A broker whose clock is wrong suspends time-based retention, and its disk may fill up.

use client::admin::Admin;
use jiff::SignedDuration;
use protocol::clock_skew::ClockSkew;
use protocol::ids::NodeId;

use super::finding::Finding;

/// Returns a finding for each broker whose clock is wrong, or a single "ok" finding if all clocks are right. Brokers that do not respond
/// are reported by the disk check.
pub(super) async fn all(admin: &Admin) -> Vec<Finding> {
    let Ok(clocks) = admin.wrong_clocks().await else { return Vec::new() };
    if clocks.iter().all(|(_, skew)| matches!(skew, Ok(None))) {
        return vec![Finding::ok("clocks", "the clocks of all brokers agree")];
    }
    let wrong = clocks.into_iter().filter_map(|(broker, skew)| Some(wrong(broker, skew.ok()??)));
    wrong.collect()
}

fn wrong(broker: NodeId, ClockSkew { ahead_ms }: ClockSkew) -> Finding {
    let side = if ahead_ms > 0 { "ahead of" } else { "behind" };
    let apart = SignedDuration::from_secs(ahead_ms / 1000).abs();
    let detail = format!(
        "{apart:#} {side} the clocks of the other nodes: no records or offsets expire on this broker"
    );
    let advice = "correct the clock, and keep all clocks synchronized (NTP)".to_owned();
    Finding::error(format!("clock of broker {broker}"), detail, Some(advice))
}
