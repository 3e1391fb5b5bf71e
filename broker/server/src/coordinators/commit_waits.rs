//! Finds the consumers that wait for each offset commit, and spend most of their time on that.
//!
//! Such a consumer reads one record or batch for each sync of `__consumer_offsets`. Its lag grows
//! although nothing fails, so only this measurement can name the cause.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use engine::group::GroupId;
use engine::machine::Instant;
use parking_lot::Mutex;
use protocol::extension::CommitWait;

/// The time over which a consumer's waits are added up.
const WINDOW: Duration = Duration::from_secs(10);
/// The share of a window from which the waits limit the consumer, in percent.
const LIMITING_PERCENT: u128 = 50;
/// The number of such windows in a row that are reported.
const WINDOWS_MIN: u32 = 2;
/// The maximum number of connections that are measured. The others are measured when a slot becomes
/// free.
const CONNECTIONS_MAX: usize = 1_000;
/// The length above which a group's id is not kept, in bytes.
const GROUP_BYTES_MAX: usize = 249;

/// The measurements of this broker.
#[derive(Debug, Default)]
pub(crate) struct CommitWaits(Mutex<WaitTable>);

#[derive(Debug, Default)]
struct WaitTable {
    by_connection: BTreeMap<SocketAddr, WaitStats>,
    evicted_at: Instant,
}

#[derive(Debug, Default)]
struct WaitStats {
    group: GroupId,
    window_start: Instant,
    /// The time at which the last commit was answered.
    last_end: Instant,
    waited: Duration,
    commits: u32,
    /// The number of commits in the window that were sent before the previous one was answered.
    pipelined: u32,
    /// The number of limited windows in a row, and the rate and the share of the last one.
    limited_windows: u32,
    commits_per_second: u32,
    percent: u32,
}

impl CommitWaits {
    /// Records a commit that has arrived on a connection at `start`, and was answered at `end`.
    pub(crate) fn record(
        &self,
        connection: SocketAddr,
        group: GroupId,
        start: Instant,
        end: Instant,
    ) {
        let mut table = self.0.lock();
        if end.since(table.evicted_at) >= 2 * WINDOW {
            table.evicted_at = end;
            table.by_connection.retain(|_, stats| stats.may_be_limited(end));
        }
        let has_capacity = table.by_connection.len() < CONNECTIONS_MAX;
        match table.by_connection.get_mut(&connection) {
            Some(stats) if stats.group == group => stats.record(start, end),
            _ if has_capacity && group.len() <= GROUP_BYTES_MAX => {
                let stats =
                    WaitStats { group, window_start: end, last_end: end, ..WaitStats::default() };
                table.by_connection.insert(connection, stats);
            }
            _ => {}
        }
    }

    /// Returns the consumers that their commits limit. `is_synced` says whether those await a sync.
    pub(crate) fn limited(&self, now: Instant, is_synced: bool) -> Vec<CommitWait> {
        let mut limited = Vec::new();
        for stats in self.0.lock().by_connection.values() {
            if stats.limited_windows >= WINDOWS_MIN && stats.may_be_limited(now) {
                limited.push(CommitWait {
                    group: stats.group.to_string(),
                    commits_per_second: stats.commits_per_second.cast_signed(),
                    percent: stats.percent.cast_signed(),
                    is_synced,
                });
            }
        }
        limited
    }
}

impl WaitStats {
    fn record(&mut self, start: Instant, end: Instant) {
        self.commits += 1;
        self.pipelined += u32::from(start < self.last_end);
        self.waited += end.since(start.max(self.last_end));
        self.last_end = end;
        let elapsed = end.since(self.window_start);
        if elapsed < WINDOW {
            return;
        }
        let percent = self.waited.as_millis() * 100 / elapsed.as_millis();
        // A consumer that commits asynchronously always has a commit in flight, but does not wait.
        let is_synchronous = self.pipelined * 10 < self.commits;
        let is_limited = is_synchronous && percent >= LIMITING_PERCENT;
        *self = Self {
            group: self.group.clone(),
            window_start: end,
            last_end: end,
            limited_windows: if is_limited { self.limited_windows.saturating_add(1) } else { 0 },
            commits_per_second: (f64::from(self.commits) / elapsed.as_secs_f64()).ceil() as u32,
            percent: percent as u32,
            ..Self::default()
        };
    }

    /// Returns whether it still commits, and was limited or has yet to complete a window.
    fn may_be_limited(&self, now: Instant) -> bool {
        let is_new = self.commits_per_second == 0;
        now.since(self.last_end) < WINDOW && (is_new || self.limited_windows > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns what is reported after a minute of commits, one every `interval_ms`.
    fn reported(interval_ms: u64, wait_ms: u64) -> Vec<CommitWait> {
        let waits = CommitWaits::default();
        let at = |ms| Instant(Duration::from_millis(ms));
        for start in (0..60_000).step_by(interval_ms as usize) {
            waits.record(([10, 0, 0, 1], 1).into(), "g".into(), at(start), at(start + wait_ms));
        }
        waits.limited(at(60_000), true)
    }

    #[test]
    fn only_a_consumer_that_mostly_waits_is_reported() {
        let waiting = reported(5, 4);
        assert_eq!((waiting[0].commits_per_second, waiting[0].percent), (200, 80));
        assert_eq!(reported(5_000, 4), [], "it commits rarely");
        assert_eq!(reported(1, 4), [], "it commits asynchronously");
    }
}
