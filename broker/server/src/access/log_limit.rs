//! Limits how many denials and failed logins are logged, so that one client can neither flood a log
//! nor crowd out other clients.

use std::collections::HashMap;
use std::time::Duration;

use engine::machine::Instant;

use crate::scheduling::Tenant;

/// The overall limit, as a multiple of the limit for one client.
const OVERALL_FACTOR: usize = 10;

/// Counts the lines of the current interval. Only admitted lines are counted, so the overall limit
/// also bounds the memory.
#[derive(Debug)]
pub(super) struct LogLimit {
    interval: Duration,
    per_client_max: usize,
    since: Instant,
    total: usize,
    by_client: HashMap<Tenant, usize>,
}

impl LogLimit {
    pub(super) fn new(interval: Duration, per_client_max: usize) -> Self {
        let since = Instant::default();
        Self { interval, per_client_max, since, total: 0, by_client: HashMap::new() }
    }

    /// Starts a new interval if the current one is over. Returns whether it did.
    pub(super) fn roll(&mut self, now: Instant) -> bool {
        let is_over = now >= self.since.after(self.interval);
        if is_over {
            *self = Self { since: now, ..Self::new(self.interval, self.per_client_max) };
        }
        is_over
    }

    /// Returns whether another line about this client may be logged, and counts it if so.
    pub(super) fn admit(&mut self, client: Tenant, now: Instant) -> bool {
        self.roll(now);
        if self.total >= self.per_client_max.saturating_mul(OVERALL_FACTOR) {
            return false;
        }
        let count = self.by_client.entry(client).or_default();
        if *count >= self.per_client_max {
            return false;
        }
        *count += 1;
        self.total += 1;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_clients_share_an_overall_limit_that_bounds_the_memory() {
        let at = |seconds| Instant(Duration::from_secs(seconds));
        let client = |host: u8| Tenant::Address([10, 0, 0, host].into());
        let mut limit = LogLimit::new(Duration::from_secs(1), 2);
        let admitted = (0..=u8::MAX).filter(|host| limit.admit(client(*host), at(0))).count();
        assert_eq!((admitted, limit.by_client.len()), (20, 20));
        assert!(limit.admit(client(99), at(1)));
        assert_eq!(limit.by_client.len(), 1);
    }
}
