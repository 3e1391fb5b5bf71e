//! The platform: the services of the machine that a node runs on.
//!
//! It provides clocks, randomness, a disk, workers for blocking operations, and connections to
//! other nodes. The broker always uses these instead of the system's, so the same broker runs on a
//! real machine and in a simulation. A simulation has one thread, a clock that jumps from event to
//! event (tokio's paused clock), seeded randomness, and a disk whose delays pass in virtual time.
//! So the simulator tests the code that ships, and a failure can be reproduced from its seed.

mod cached;
mod clock;
mod memory;
mod random;
mod run_delay;
mod shared_mutex;
mod store;
mod tasks;
pub mod wakes;
pub mod watch;
mod workers;

pub use self::cached::Cached;
pub use self::clock::Clock;
pub use self::random::Random;
pub use self::run_delay::RunDelay;
pub use self::shared_mutex::{SharedMutex, shared_locks_taken};
pub use self::store::{Cursor, Object, Page, Pages, Retries, Store, StoreError, StoreErrorKind};
pub use self::tasks::{OnPanic, Task, Tasks, propagate_panic, restart_after_panics, task_restarts};
pub use self::workers::Workers;

use std::sync::Arc;

use client::platform::{Connector, Tcp};
use storage::disk::AnyDisk;

/// The services for a node. Clones share them.
#[derive(Clone, Debug)]
pub struct Platform {
    /// The clocks.
    pub clock: Clock,
    /// Generates unique ids and seeds.
    pub random: Random,
    /// Runs operations that block on a disk.
    pub workers: Workers,
    /// The file system.
    pub disk: AnyDisk,
    /// Connects to other nodes.
    pub connector: Arc<dyn Connector>,
    /// The object store at `remote.store.url`, if that is set.
    pub store: Option<Arc<dyn Store>>,
    /// The memory of the machine or container, in bytes.
    pub memory_bytes: usize,
    /// The number of processors that the process may use.
    pub processors: usize,
}

impl Platform {
    /// Returns the services of the system that this process runs on.
    pub fn system() -> Self {
        Self {
            clock: Clock::system(),
            random: Random::system(),
            workers: Workers::threads(),
            disk: AnyDisk::OS,
            connector: Arc::new(Tcp),
            store: None,
            memory_bytes: memory::of_process(),
            processors: std::thread::available_parallelism().map_or(1, usize::from),
        }
    }
}
