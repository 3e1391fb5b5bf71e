//! The platform: the client's access to the outside world.
//!
//! It provides streams to brokers, wall-clock time and randomness. All other time comes from
//! tokio's clock. So the same client runs over sockets and in a simulation, where streams are
//! in-memory pipes, the clock jumps from event to event, and a seed determines all random choices,
//! which makes every run reproducible.

mod clock;
mod connector;
mod loopback;
#[cfg(test)]
pub(crate) mod network;
mod random;

pub use clock::Clock;
pub use connector::{Connector, Stream, Tcp};
pub use loopback::is_loopback;
pub use random::Random;

use std::sync::Arc;

/// The client's access to the outside world. Clones share it.
#[derive(Clone, Debug)]
pub struct Platform {
    /// Opens the streams of connections.
    pub connector: Arc<dyn Connector>,
    /// The wall clock, for records without a timestamp.
    pub clock: Clock,
    /// The randomness for retries, and for records without a key.
    pub random: Random,
}

impl Platform {
    /// The platform of the running process.
    pub fn system() -> Self {
        Self { connector: Arc::new(Tcp), clock: Clock::system(), random: Random::system() }
    }
}

impl Default for Platform {
    fn default() -> Self {
        Self::system()
    }
}
