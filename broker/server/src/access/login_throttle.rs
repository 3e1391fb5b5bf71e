//! Limits the rate at which passwords can be guessed, for every way to log in.
//!
//! Delaying a failure is not enough: a client can guess on many connections, and take a late
//! response for a failure. So the results for one user and one address form a queue. Each failure
//! occupies it for `connection.failed.authentication.delay.ms`, and a success waits for the
//! failures before it. Other users, and the same user at other addresses, do not wait.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::time::Duration;

use config::BrokerConfig;
use engine::machine::Instant;
use parking_lot::Mutex;

/// The maximum number of failures in one queue.
const QUEUED_MAX: u32 = 50;

/// The queues of failed logins.
#[derive(Debug)]
pub struct LoginThrottle {
    delay: Duration,
    hasher: RandomState,
    /// The time at which each queue is empty, by the hash of its address and user.
    queues: Mutex<HashMap<u64, Instant>>,
}

impl LoginThrottle {
    /// The reason for refusing an attempt.
    pub const TOO_MANY: &str = "too many logins of this user from this address have failed";

    pub(crate) fn new(config: &BrokerConfig) -> Self {
        let delay = config.network.connection_failed_authentication_delay;
        Self { delay, hasher: RandomState::new(), queues: Mutex::default() }
    }

    /// Verifies a login. Returns the result, and the time for which the client must not learn it.
    /// Returns `None` without verifying if the queue is full. A step that names no user has no
    /// password to guess, and only its own failure is delayed.
    pub fn attempt<T, E>(
        &self,
        (address, user): (IpAddr, Option<&str>),
        now: Instant,
        verify: impl FnOnce() -> Result<T, E>,
    ) -> Option<(Result<T, E>, Duration)> {
        let key = user.map(|user| self.hasher.hash_one((address, user)));
        let ends = |queues: &HashMap<u64, Instant>| {
            key.and_then(|key| queues.get(&key)).map_or(now, |ends| now.max(*ends))
        };
        if ends(&self.queues.lock()).since(now) > self.delay * QUEUED_MAX {
            return None;
        }
        let result = verify();
        let mut queues = self.queues.lock();
        let due = ends(&queues).after(if result.is_ok() { Duration::ZERO } else { self.delay });
        if let Some(key) = key.filter(|_| result.is_err()) {
            if queues.len() == queues.capacity() {
                queues.retain(|_, ends| *ends > now);
            }
            queues.insert(key, due);
        }
        Some((result, due.since(now)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_wait_for_the_failures_of_the_same_user_and_address() {
        let throttle = LoginThrottle::new(&BrokerConfig::default());
        let wait = |host: u8, user, is_right: bool, millis| {
            let address = [10, 0, 0, host].into();
            let now = Instant(Duration::from_millis(millis));
            let verify = || is_right.then_some(()).ok_or(());
            throttle.attempt((address, Some(user)), now, verify).map(|(_, wait)| wait.as_millis())
        };
        let waits = [false, false, true].map(|is_right| wait(1, "ada", is_right, 0));
        assert_eq!(waits, [Some(100), Some(200), Some(200)]);
        assert_eq!([wait(2, "ada", true, 0), wait(1, "bob", true, 0)], [Some(0); 2]);
        assert_eq!((0..1_000).filter_map(|_| wait(1, "ada", false, 0)).count(), 49);
        assert_eq!([wait(1, "ada", true, 0), wait(1, "ada", true, 5_100)], [None, Some(0)]);
    }
}
