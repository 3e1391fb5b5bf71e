//! The completion of a load, which tells a reader when to try the cache again.

use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot::{self, Receiver, Sender};
use futures::future::{Shared, pending, select_all};
use tokio::time::{sleep, timeout};

/// The wait for something that sends no signal: a listing, or a place in the queue of loads.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The longest wait. A reader must repeat its request, or the cache drops the load before it
/// starts.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// The end of a load, whether or not it succeeds. The default is a short pause.
#[derive(Clone, Debug, Default)]
pub(crate) struct LoadCompletion(Option<Shared<Receiver<()>>>);

impl LoadCompletion {
    /// Returns a completion that fires when the sender is dropped.
    pub(super) fn new_pending() -> (Sender<()>, Self) {
        let (sender, receiver) = oneshot::channel();
        (sender, Self(Some(receiver.shared())))
    }

    /// Waits until another attempt may find more.
    pub(crate) async fn wait(self) {
        Self::first_of(vec![self]).await;
    }

    /// Waits for one of these completions, or forever if there is none.
    pub(crate) async fn first_of(all: Vec<Self>) {
        if all.is_empty() {
            return pending().await;
        }
        let polls = all.iter().any(|completion| completion.0.is_none());
        let limit = if polls { POLL_INTERVAL } else { WAIT_MAX };
        let loads: Vec<_> = all.into_iter().filter_map(|completion| completion.0).collect();
        if loads.is_empty() {
            sleep(limit).await;
        } else {
            drop(timeout(limit, select_all(loads)).await);
        }
    }
}
