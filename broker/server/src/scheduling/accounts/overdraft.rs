//! The time limit of an overdraft that no connection reviews.

use std::pin::pin;
use std::time::Duration;

use tokio::time::timeout;

use super::{Account, Charge};

/// The time for which an overdraft may keep another tenant waiting. Clients give up after 30 seconds, and lose their place.
pub(crate) const OVERDRAFT_TURN: Duration = Duration::from_secs(10);

const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// The limit of the overdraft that a charge has, if it has one. It does not borrow the charge, so the work may own that.
#[derive(Debug)]
pub(crate) struct OverdraftLimit {
    account: Account,
    ticket: Option<u64>,
}

impl OverdraftLimit {
    /// Returns the limit of a charge that has just been resized.
    pub(crate) fn of(charge: &Charge) -> Self {
        Self { account: charge.account.clone(), ticket: charge.ticket }
    }

    /// Runs the work, but drops it if the overdraft has lasted a whole turn and another tenant waits. The caller must then drop the charge.
    pub(crate) async fn run<T>(self, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        loop {
            match timeout(REVIEW_INTERVAL, &mut work).await {
                Ok(result) => return Some(result),
                Err(_) if self.is_exceeded() => return None,
                Err(_) => {}
            }
        }
    }

    fn is_exceeded(&self) -> bool {
        let queue = self.account.0.accounts.queue.lock();
        self.ticket.is_some()
            && queue.overdraft == self.ticket
            && queue.overdrawn_at.is_some_and(|at| at.elapsed() >= OVERDRAFT_TURN)
            && queue.has_other_tenant(&self.account)
    }
}
