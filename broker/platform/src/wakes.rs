//! Wake-ups: keeps a thread that blocks unexpectedly from stranding other tasks
//! (docs/decisions/partial-failures.md).
//!
//! tokio's threads steal tasks from each other's queues. But each thread also keeps tasks in two
//! places that no other can reach:
//!
//! - Its *LIFO slot* has the last task that it has woken. [`vacate_lifo_slot`] moves that task to
//!   the queue.
//! - Its list of deferred wakes has the tasks that have yielded, or used up their budget.
//!   [`yield_now`] and [`wake_if_deferred`] give these a second way to be woken.

use std::cell::Cell;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use futures::task::AtomicWaker;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::{self, Id, JoinHandle};

/// The longest time that a task which has yielded waits for its thread.
const YIELD_MAX: Duration = Duration::from_millis(100);

thread_local! {
    /// The empty task that this thread has put into its slot, unless it has woken another since.
    static PLACEHOLDER: Cell<Option<Placeholder>> = const { Cell::new(None) };
}

struct Placeholder {
    task: JoinHandle<()>,
    /// The task that has spawned it.
    parent: Option<Id>,
}

/// Lets other threads run the task that this thread has last woken, by putting an empty task in its
/// place.
///
/// Displacing a task wakes another thread, which costs more than an append. So one placeholder
/// serves a series of calls, until [`record_wake`] is called.
pub fn vacate_lifo_slot() {
    let parent = task::try_id();
    if let Some(placeholder) = PLACEHOLDER.take()
        && placeholder.parent == parent
        && !placeholder.task.is_finished()
    {
        PLACEHOLDER.set(Some(placeholder));
        return;
    }
    // Only the multi-threaded runtime has LIFO slots.
    if let Ok(runtime) = Handle::try_current()
        && runtime.runtime_flavor() == RuntimeFlavor::MultiThread
    {
        PLACEHOLDER.set(Some(Placeholder { task: runtime.spawn(async {}), parent }));
    }
}

/// Records that this thread wakes a task, which displaces the placeholder from the LIFO slot.
pub fn record_wake() {
    // A thread that is ending may have lost the cell already.
    drop(PLACEHOLDER.try_with(Cell::take));
}

/// Wraps the future of a task, so that each of its wakes is [recorded](record_wake), and none is
/// only deferred.
pub fn tracked<F: Future>(work: F) -> impl Future<Output = F::Output> {
    let mut work = Box::pin(work);
    let tracking = Arc::new(TrackingWaker(AtomicWaker::new()));
    let waker = Waker::from(Arc::clone(&tracking));
    poll_fn(move |cx| {
        tracking.0.register(cx.waker());
        let poll = work.as_mut().poll(&mut Context::from_waker(&waker));
        wake_if_deferred(&waker);
        poll
    })
}

struct TrackingWaker(AtomicWaker);

impl Wake for TrackingWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        record_wake();
        self.0.wake();
    }
}

/// Wakes the current task after a poll that has used up its budget. tokio would wake it only after
/// running other tasks on this thread.
pub fn wake_if_deferred(waker: &Waker) {
    if !task::coop::has_budget_remaining() {
        waker.wake_by_ref();
    }
}

/// Like tokio's `yield_now`, but also returns if another task blocks this thread meanwhile.
pub async fn yield_now() {
    let _ = tokio::time::timeout(YIELD_MAX, task::yield_now()).await;
}
