//! Compares this node's clock with the clocks of the other nodes every few seconds
//! ([`crate::peers::clock_check`]).

use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use protocol::ids::TimestampMs;
use tokio::time::sleep;
use tracing::{info, warn};

use super::Peers;
use super::clock_check::Skew;

/// The pause between two comparisons.
const PAUSE: Duration = Duration::from_secs(2);

/// The number of consecutive mismatches before a warning is logged. After a system suspend, the
/// first comparisons use stale readings.
const MISMATCHES_BEFORE_WARNING: u32 = 3;

/// Runs until it is aborted.
pub(super) async fn run(peers: Arc<Peers>) {
    let mut mismatches = 0;
    let mut had_jumped = false;
    loop {
        // Read the clock before sending the request, because it may jump before the response
        // arrives.
        let sent_at = peers.clock.now();
        let compared = peers.controller.compare_clocks(peers.clock, PAUSE).await;
        peers.clock_check.record_comparison(sent_at, &compared);
        let has_jumped = peers.clock_check.awaits_correction(sent_at);
        let is_new_jump = has_jumped && !had_jumped;
        had_jumped = has_jumped;
        if is_new_jump {
            warn!(
                "the clock has jumped forward, or the machine was suspended: nothing expires by age until a producer confirms the time, or for 15 minutes"
            );
        }
        match peers.clock_check.wrong_by(peers.clock.now()) {
            Some(skew) => {
                mismatches += 1;
                if mismatches == MISMATCHES_BEFORE_WARNING {
                    log_skew(skew);
                }
            }
            None => {
                if mismatches >= MISMATCHES_BEFORE_WARNING {
                    info!(
                        "the clock of this node agrees with the others again: time-based expiry has resumed"
                    );
                }
                mismatches = 0;
            }
        }
        sleep(PAUSE).await;
    }
}

fn log_skew(skew: Skew) {
    let time = |at: TimestampMs| {
        Timestamp::from_millisecond(at.get()).map_or_else(|_| at.to_string(), |at| at.to_string())
    };
    let apart = SignedDuration::from_secs(skew.ahead_ms() / 1000).abs();
    warn!(
        this_node = time(skew.ours),
        other_nodes = time(skew.others),
        "the clock of this node differs by {apart:#} from those of the other nodes: no records, offsets or transactional ids expire by \
         age here until it agrees with the majority. Correct the wrong clock, and keep all of them synchronized (NTP)"
    );
}
