//! Fair scheduling of connections: round robin over per-tenant queues, as in Nagle's fair queueing
//! (RFC 970). See docs/decisions/scheduler.md.
//!
//! The runtime polls tasks in the order in which they were woken, so a tenant with a hundred
//! connections would get a hundred times the processor time of a tenant with one. To prevent that,
//! an event does not wake the task of a connection. The connection first needs one of a fixed
//! number of [`slots`], and waits in the queue of its tenant if none is free. It keeps the slot for
//! one poll, its *time slice*.
//!
//! While tenants compete, each may hold only a share of the slots, so that another tenant finds a
//! free one at once.
//!
//! The fast path takes no lock. It applies while no connection waits, no tenants compete, and less
//! than a whole share of the slots is in use. `tests/loom` checks this module with loom, so its
//! other files reach atomics, locks and the runtime only through [`primitives`].

mod connection;
mod origin;
mod primitives;
mod scheduler;
mod slots;
mod status;

use std::sync::Arc;

use tokio::runtime::Handle;

pub use self::origin::Origin;
pub use self::scheduler::FairScheduler;
use super::Tenant;

impl FairScheduler {
    /// Returns a scheduler for the threads of the current runtime.
    pub(crate) fn for_runtime() -> Arc<Self> {
        // Serve as many connections at a time as there are threads. With a lower limit, a few
        // connections stalled on page faults in a memory map would block all the others.
        let threads = Handle::current().metrics().num_workers();
        // While it competes with others, a tenant can still use all processors of a small machine,
        // and most of a large one.
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let share = processors.max(2).min(threads - threads / 8);
        Self::new(threads, share)
    }
}

#[cfg(test)]
mod tests;
