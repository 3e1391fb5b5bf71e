//! Lets a task block its thread without holding up other tasks or connections.

use std::cell::Cell;
use std::sync::Arc;

use tokio::runtime::{Handle, RuntimeFlavor};

/// One of the few places in which connections are served.
pub(crate) trait Slot {
    /// Passes the place on to another connection.
    fn release(&self);
}

thread_local! {
    /// The slot of the connection that this thread is serving.
    static SLOT: Cell<Option<Arc<dyn Slot>>> = const { Cell::new(None) };
}

/// Serves a connection in its slot.
pub(crate) fn in_slot<T>(slot: Arc<dyn Slot>, turn: impl FnOnce() -> T) -> T {
    SLOT.set(Some(slot));
    let done = turn();
    SLOT.set(None);
    done
}

/// Runs `work` on the current thread, after the thread's slot and its other tasks have moved to
/// other threads.
pub(crate) fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    if !Handle::try_current().is_ok_and(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread) {
        return work();
    }
    if let Some(slot) = SLOT.take() {
        slot.release();
    }
    tokio::task::block_in_place(work)
}
