//! Lets a task block its thread without holding up other tasks or connections.

use std::cell::Cell;
use std::sync::Arc;

use tokio::runtime::{Handle, RuntimeFlavor};

/// A slot of the [`FairScheduler`](super::FairScheduler), held by a connection.
pub(crate) trait Slot {
    /// Frees the slot, and grants it to a waiting connection.
    fn release(&self);
}

thread_local! {
    /// The slot of the connection that this thread is serving.
    static SLOT: Cell<Option<Arc<dyn Slot>>> = const { Cell::new(None) };
}

/// Serves a connection in its slot.
pub(crate) fn in_slot<T>(slot: Arc<dyn Slot>, poll: impl FnOnce() -> T) -> T {
    SLOT.set(Some(slot));
    let result = poll();
    SLOT.set(None);
    result
}

/// Runs `work` on the current thread, after the thread's slot and its other tasks have moved to
/// other threads.
pub(crate) fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    // tokio's function panics on a runtime with one thread, such as that of a simulation.
    let flavor = Handle::try_current().map(|runtime| runtime.runtime_flavor());
    if !matches!(flavor, Ok(RuntimeFlavor::MultiThread)) {
        return work();
    }
    if let Some(slot) = SLOT.take() {
        slot.release();
    }
    tokio::task::block_in_place(work)
}
