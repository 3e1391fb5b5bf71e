//! The HTTP port: metrics, health checks, and pages for people.
//!
//! The port is bound before the log directories are opened, so that a supervisor can follow a long recovery. The broker does not depend on
//! it: the console only reads the broker's state, holds locks briefly, and serves a limited number of connections. It only requires
//! authentication if access control lists are enabled ([`guard`]), so it listens on the loopback address by default.

mod derived;
mod graphite;
mod groups;
mod guard;
mod health;
mod history;
mod metrics;
mod newest;
mod observe;
mod pages;
mod port;
mod sampler;
mod transactions;

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::routing::get;
use axum::{Router, middleware};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tracing::info;

use self::derived::Derived;
use self::history::History;
use crate::machine::Instant;
use crate::node::Broker;
use crate::platform::watch;
use crate::telemetry::Compat;

pub(crate) use graphite::Graphite;
pub(crate) use port::{Bound, bind};

/// The maximum number of browsers that follow a topic at once. Each of them keeps a connection open, and probes and scrapers
/// need the others.
const TAILS_MAX: usize = 64;

/// The state behind the pages.
#[derive(Clone, Debug)]
pub(crate) struct Console {
    /// Empty until the broker serves clients.
    broker: Arc<OnceLock<Arc<Broker>>>,
    /// True once the broker has begun to stop.
    stopping: watch::Receiver<bool>,
    compat: Arc<[Compat]>,
    history: Arc<Mutex<History>>,
    /// True if the port can only be reached from this machine.
    is_local: bool,
    /// The time when the broker began to serve clients; set with `broker`.
    since: Arc<OnceLock<Instant>>,
    derived: Arc<Derived>,
    /// Permits for browsers that follow a topic.
    tails: Arc<Semaphore>,
}

/// The state of the broker, with the numbers of Kafka's `BrokerState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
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

    /// Announces that the broker serves clients. Returns a task that samples its counters until it is aborted.
    pub(crate) fn opened(&self, broker: &Arc<Broker>) -> JoinHandle<()> {
        let first = self.since.set(broker.platform.clock.instant()).is_ok()
            && self.broker.set(Arc::clone(broker)).is_ok();
        assert!(first, "a broker starts once");
        if broker.access.authorizer.is_some() {
            info!("metrics and the console require a user with the right to DESCRIBE the CLUSTER");
        }
        tokio::spawn(sampler::run(Arc::clone(broker), Arc::clone(&self.history)))
    }

    /// Returns the time since the broker began to serve clients.
    fn served_for(&self, broker: &Broker) -> Duration {
        self.since
            .get()
            .map_or(Duration::ZERO, |since| broker.platform.clock.instant().since(*since))
    }

    fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.get()
    }

    fn state(&self) -> State {
        match (*self.stopping.borrow(), self.broker()) {
            (true, _) => State::Stopping,
            (false, None) => State::Recovering,
            (false, Some(_)) => State::Running,
        }
    }

    fn router(self) -> Router {
        Router::new()
            .route("/metrics", get(metrics::page))
            .merge(pages::router())
            .layer(middleware::from_fn_with_state(self.clone(), guard::known_only))
            .route("/healthz", get(health::live))
            .route("/readyz", get(health::ready))
            .route("/startupz", get(health::started))
            .layer(middleware::from_fn_with_state(self.clone(), guard::own_name_only))
            .with_state(self)
    }
}
