//! A signal: wakes a task that waits for partitions to advance.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Poll, Wake, Waker};

use futures::task::AtomicWaker;

/// A signal that fires after a number of wakes. One task waits for it; any thread can wake it
/// through [`Signal::waker`].
#[derive(Debug)]
pub(crate) struct Signal {
    left: AtomicUsize,
    waker: AtomicWaker,
}

impl Signal {
    /// Returns a signal that fires after `wakes` calls of [`Waker::wake`].
    pub(crate) fn after(wakes: usize) -> Arc<Self> {
        Arc::new(Self { left: AtomicUsize::new(wakes), waker: AtomicWaker::new() })
    }

    /// Returns a waker that can be registered with a partition.
    pub(crate) fn waker(self: &Arc<Self>) -> Waker {
        Waker::from(Arc::clone(self))
    }

    /// Counts one wake.
    pub(crate) fn count_down(self: &Arc<Self>) {
        self.wake_by_ref();
    }

    /// Waits until the signal fires.
    pub(crate) async fn fired(&self) {
        poll_fn(|cx| {
            if self.has_fired() {
                return Poll::Ready(());
            }
            self.waker.register(cx.waker());
            if self.has_fired() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    fn has_fired(&self) -> bool {
        self.left.load(Ordering::Acquire) == 0
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let before =
            self.left.try_update(Ordering::AcqRel, Ordering::Acquire, |left| left.checked_sub(1));
        if before == Ok(1) {
            self.waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_wake_fires_the_signal_and_extra_wakes_do_nothing() {
        let signal = Signal::after(2);
        signal.count_down();
        assert!(!signal.has_fired());
        signal.count_down();
        signal.count_down();
        signal.fired().await;
    }
}
