//! The state that all handlers of the HTTP port share.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tracing::info;

use super::derived::Derived;
use super::history::History;
use super::sampler;
use crate::machine::Instant;
use crate::node::Broker;
use crate::platform::watch;
use crate::telemetry::Compat;

/// The maximum number of browsers that tail topics at once. Each keeps a connection open, and the remaining connections must stay free for
/// health checks and metrics scrapers.
const TAILS_MAX: usize = 64;

/// The state behind the pages.
#[derive(Clone, Debug)]
pub(crate) struct Console {
    /// Empty until the broker serves clients.
    pub(super) broker: Arc<OnceLock<Arc<Broker>>>,
    /// True once the broker has begun to stop.
    pub(super) stopping: watch::Receiver<bool>,
    pub(super) compat: Arc<[Compat]>,
    pub(super) history: Arc<Mutex<History>>,
    /// True if the port can only be reached from this machine.
    pub(super) is_local: bool,
    /// The time when the broker began to serve clients; set with `broker`.
    pub(super) since: Arc<OnceLock<Instant>>,
    pub(super) derived: Arc<Derived>,
    /// Permits for browsers that follow a topic.
    pub(super) tails: Arc<Semaphore>,
}

/// The state of the broker. The numeric values match Kafka's `BrokerState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    /// Log directories are being opened and logs recovered, or the broker waits for the controller.
    Recovering = 2,
    /// The broker serves clients.
    Running = 3,
    /// The broker is stopping.
    Stopping = 6,
}

impl Console {
    /// Creates the console of a broker that does not serve clients yet.
    pub(crate) fn new(
        compat: &[Compat],
        address: Option<SocketAddr>,
        stopping: watch::Receiver<bool>,
    ) -> Self {
        Self {
            broker: Arc::default(),
            stopping,
            compat: compat.into(),
            derived: Arc::default(),
            history: Arc::default(),
            is_local: address.is_none_or(|address| address.ip().is_loopback()),
            since: Arc::default(),
            tails: Arc::new(Semaphore::new(TAILS_MAX)),
        }
    }

    /// Records that the broker has begun to serve clients. Returns a task that samples its counters until it is aborted.
    pub(crate) fn opened(&self, broker: &Arc<Broker>) -> JoinHandle<()> {
        let first = self.since.set(broker.platform.clock.instant()).is_ok()
            && self.broker.set(Arc::clone(broker)).is_ok();
        assert!(first, "a broker starts once");
        if broker.access.authorizer.is_some() {
            info!("metrics and the console require a user with Describe permission on the cluster");
        }
        tokio::spawn(sampler::run(Arc::clone(broker), Arc::clone(&self.history)))
    }

    /// Returns the time since the broker began to serve clients.
    pub(super) fn served_for(&self, broker: &Broker) -> Duration {
        self.since
            .get()
            .map_or(Duration::ZERO, |since| broker.platform.clock.instant().since(*since))
    }

    pub(super) fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.get()
    }

    pub(super) fn state(&self) -> State {
        match (*self.stopping.borrow(), self.broker()) {
            (true, _) => State::Stopping,
            (false, None) => State::Recovering,
            (false, Some(_)) => State::Running,
        }
    }
}
