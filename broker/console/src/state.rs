//! The state that all handlers of the HTTP port share.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use client::health::PipelineFacts;
use client::platform::Connector;
use config::BrokerConfig;
use platform::{Cached, Tasks, watch};
use raft::RaftHost;
use server::Broker;
use server::api::ConsoleHandler;
use server::telemetry::Compat;
use tracing::info;

use super::derived::Derived;
use super::exposure::Exposure;
use super::observer::{Observer, RESPONSE_WAIT};
use super::sessions::Sessions;
use super::snapshot::ClusterSnapshot;
use super::startup::{Joining, MissingQuorum};
use super::submissions::Submissions;
use super::{events, sampler};

/// The maximum time that a page waits for the state of the cluster. The queries to brokers that do
/// not respond time out sooner.
pub(crate) const SNAPSHOT_WAIT: Duration = Duration::from_secs(20);

/// The state behind the pages.
#[derive(Clone, Debug)]
pub struct Console {
    /// Empty until the broker serves clients.
    pub(crate) broker: Arc<OnceLock<Arc<Broker>>>,
    /// True once the broker has begun to stop.
    pub(crate) stopping: watch::Receiver<bool>,
    pub(crate) compat: Arc<[Compat]>,
    pub(crate) exposure: Arc<Exposure>,
    pub(crate) is_https: bool,
    pub(crate) observer: Arc<Observer>,
    snapshots: Arc<Cached<ClusterSnapshot>>,
    pipelines: Arc<Cached<PipelineFacts>>,
    /// Empty until the metadata log is open.
    joining: Arc<OnceLock<Joining>>,
    missing_quorum: Arc<Cached<MissingQuorum>>,
    pub(crate) derived: Arc<Derived>,
    pub(crate) sessions: Arc<Sessions>,
    pub(crate) submissions: Arc<Submissions>,
}

/// The state of the broker. The numeric values match Kafka's `BrokerState`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// Log directories are being opened and logs recovered, or the broker waits for the controller.
    Recovering = 2,
    /// The broker serves clients.
    Running = 3,
    /// The broker is stopping.
    Stopping = 6,
}

impl Console {
    /// Creates the console of a broker that does not serve clients yet.
    pub fn new(
        config: &BrokerConfig,
        address: Option<SocketAddr>,
        stopping: watch::Receiver<bool>,
    ) -> Self {
        let observer = Arc::new(Observer::new(address));
        Self {
            broker: Arc::default(),
            stopping,
            compat: Compat::named(&config.telemetry.metrics_compat).into(),
            derived: Arc::default(),
            exposure: Arc::new(Exposure::new(config, address)),
            is_https: config.telemetry.http_listener.is_secure,
            observer,
            snapshots: Arc::default(),
            pipelines: Arc::default(),
            joining: Arc::default(),
            missing_quorum: Arc::default(),
            sessions: Arc::default(),
            submissions: Arc::default(),
        }
    }

    /// Records that the node has opened its metadata log, and is about to join its cluster.
    pub fn joining(&self, host: &Arc<RaftHost>, connector: Arc<dyn Connector>) {
        self.joining.get_or_init(|| Joining { host: Arc::clone(host), connector });
    }

    /// Records that the broker has begun to serve clients. Starts the tasks that record its history
    /// and events.
    pub fn opened(&self, broker: &Arc<Broker>, tasks: &Tasks) {
        let first = self.observer.since.set(broker.platform().clock.instant()).is_ok()
            && self.broker.set(Arc::clone(broker)).is_ok();
        assert!(first, "a broker starts once");
        if broker.authorizer().is_some() {
            info!(
                "metrics and the console's pages about the cluster require a user with Describe permission on the cluster"
            );
        }
        let shared = (Arc::clone(broker), Arc::clone(&self.observer));
        tasks.spawn_restartable("the sampling of traffic", &shared, |(broker, observer)| {
            sampler::run(broker, Arc::clone(&observer.history))
        });
        tasks.spawn_restartable("the sampling of lag", &shared, |(broker, observer)| async move {
            sampler::run_for_lag(&broker, &observer).await;
        });
        tasks.spawn_restartable(
            "the recording of events",
            &shared,
            |(broker, observer)| async move {
                tokio::join!(
                    events::record(&broker, &observer.events),
                    observer.copy_events(&broker)
                );
            },
        );
    }

    /// Returns the handler that answers the consoles of the other brokers.
    pub fn handler(&self) -> Arc<dyn ConsoleHandler> {
        self.observer.clone()
    }

    /// Returns the state of the cluster; `None` if the broker is starting, or if the snapshot takes
    /// longer than `wait`.
    pub(crate) async fn snapshot(&self, wait: Duration) -> Option<Arc<ClusterSnapshot>> {
        let broker = self.broker()?;
        self.snapshots
            .get(wait, || ClusterSnapshot::take(Arc::clone(&self.observer), Arc::clone(broker)))
            .await
    }

    /// Returns the facts of all brokers about pipelines. They are incomplete if the broker is
    /// starting, or if they take longer than `wait`.
    pub(crate) async fn pipelines(&self, wait: Duration) -> Arc<PipelineFacts> {
        let Some(broker) = self.broker().cloned() else { return Arc::default() };
        let collect = || async move { Some(broker.pipeline_facts(RESPONSE_WAIT).await) };
        self.pipelines.get(wait, collect).await.unwrap_or_default()
    }

    /// Makes the next page collect the facts about pipelines again, so that it shows a change.
    pub(crate) fn forget_pipelines(&self) {
        self.pipelines.clear();
    }

    /// Returns the quorum if the broker cannot start without it.
    pub(crate) async fn missing_quorum(&self) -> Option<Arc<MissingQuorum>> {
        let joining = self.joining.get()?;
        self.missing_quorum.get(SNAPSHOT_WAIT, || joining.clone().missing_quorum()).await
    }

    pub(crate) fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.get()
    }

    pub(crate) fn state(&self) -> State {
        match (*self.stopping.borrow(), self.broker()) {
            (true, _) => State::Stopping,
            (false, None) => State::Recovering,
            (false, Some(_)) => State::Running,
        }
    }
}
