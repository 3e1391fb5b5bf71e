//! The wait of a fetch that has found too little.

use std::sync::Arc;

use engine::partition::WaiterId;
use tokio::time::{Instant, timeout_at};

use super::results::{PartitionResult, Records};
use super::{Attempt, FetchContext};
use crate::logs::hosted::HostedPartition;
use crate::logs::remote::cache::LoadCompletion;
use crate::logs::signal::Signal;

impl FetchContext {
    /// Waits until another attempt may find more. Returns `false` if the time is up.
    pub(super) async fn wait_for_more(&self, attempt: &Attempt, deadline: Instant) -> bool {
        let remote_reads: Vec<_> =
            attempt.results.iter().filter_map(PartitionResult::remote_read).cloned().collect();
        if remote_reads.is_empty() {
            return self.wait_for_partitions(attempt, deadline).await;
        }
        // A fetch with a short wait would otherwise come back empty, again and again, until the
        // store has responded.
        let remote_wait = self.broker.config().remote.fetch_max_wait;
        let deadline = if attempt.needs_store {
            deadline + remote_wait.saturating_sub(self.wait)
        } else {
            deadline
        };
        tokio::select! {
            biased;
            has_time = self.wait_for_partitions(attempt, deadline) => has_time,
            () = Box::pin(LoadCompletion::first_of(remote_reads)) => true,
        }
    }

    async fn wait_for_partitions(&self, attempt: &Attempt, deadline: Instant) -> bool {
        let resumes =
            attempt.resumes_in.map(|pause| Instant::now() + pause).filter(|at| *at < deadline);
        let until = resumes.unwrap_or(deadline);
        let ready = self.responder.session().map(|session| session.lock().ready());
        let is_woken = match ready {
            Some(ready) => {
                let woken = timeout_at(until, ready.woken(attempt.pass.wakes)).await;
                // `timeout_at` polls the future before the timer, so constant wake-ups would keep
                // the fetch waiting beyond its deadline.
                woken.is_ok() && Instant::now() < deadline
            }
            None => {
                let signal = Signal::after(1);
                let _parked = self.park(attempt, &signal);
                timeout_at(until, signal.fired()).await.is_ok()
            }
        };
        is_woken || resumes.is_some()
    }

    /// Parks a fetch without a session on each of its partitions.
    fn park(&self, attempt: &Attempt, signal: &Arc<Signal>) -> Parked {
        let mut parked = Parked::default();
        for Records { hosted, offsets, .. } in
            attempt.results.iter().filter_map(|result| result.outcome.as_deref().ok())
        {
            let reader = self.limits.reader;
            let waker = signal.waker();
            let waiter = hosted
                .lock_briefly()
                .map(|mut partition| partition.park_reader(reader, offsets, waker));
            match waiter {
                Ok(Some(id)) => parked.0.push((Arc::clone(hosted), id)),
                Ok(None) => break,
                // The partition has gone offline in the meantime. The next pass reports the error
                // to the client.
                Err(_) => signal.count_down(),
            }
        }
        parked
    }
}

/// The partitions that a fetch is parked on. Dropping this unparks the fetch, either when the wait
/// ends or when the client disconnects.
#[derive(Default)]
struct Parked(Vec<(Arc<HostedPartition>, WaiterId)>);

impl Drop for Parked {
    fn drop(&mut self) {
        for (hosted, id) in self.0.drain(..) {
            if let Ok(mut partition) = hosted.lock_briefly() {
                partition.unpark(id);
            }
        }
    }
}
