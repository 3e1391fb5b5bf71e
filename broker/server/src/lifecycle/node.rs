//! The lifecycle of a node: starts and stops every part of a broker except its sockets.

use std::sync::Arc;

use arc_swap::ArcSwap;
use client::boxed;
use client::platform::Connector;
use config::{BrokerConfig, Settings, Tls};
use engine::controller::{self, RegisterBroker};
use engine::metadata::{Endpoint, Image};
use platform::{Platform, Tasks, watch};
use protocol::ids::NodeId;
use protocol::system_topics::SystemTopic;
use raft::{ControllerConnections, Deps, RaftHost, RaftOptions};
use storage::dir::Process;
use tokio::sync::oneshot;
use tracing::warn;

use super::config_rules::KeyDefinitionRules;
use super::error::StartError;
use super::heartbeats;
use super::lost_replicas;
use super::metadata_dir::MetadataDir;
use super::parts::Parts;
use super::quorum::{
    NodeIdentity, addresses, check_bootstrap, configured_controllers, initial_voters, join_quorum,
};
use super::reconciler::Reconciler;
use super::registration::{register, registration, report_role};
use super::shutdown;
use crate::Broker;
use crate::access::{self, audit_writer};
use crate::api::{BrokerHandle, RecordResources};
use crate::auto_creation::own_min_isr;
use crate::logs::dirs::probe;
use crate::logs::dirs::{LogDirs, LogsError};
use crate::logs::sync::flushers;
use crate::logs::sync::wake_queue::WakeQueue;
use crate::net::tls;
use crate::telemetry::Metrics;
use crate::{backups, coordinators, link, queues, replication};

/// The epoch of a node that is not a broker.
const NOT_REGISTERED: i64 = -1;

/// A node whose log dirs and metadata log are open. Its controller responds to other controllers,
/// but has not joined a cluster yet, or has not heard from the cluster since startup.
#[derive(Debug)]
pub struct OpenedNode {
    pub(super) platform: Platform,
    pub(super) settings: Arc<ArcSwap<Settings>>,
    metadata: MetadataDir,
    logs: LogDirs,
    pub(super) controller: Arc<RaftHost>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) broker_handle: BrokerHandle,
    pub(super) tasks: Tasks,
}

impl OpenedNode {
    /// Opens the log dirs and the metadata log. `controllers_at` lists the endpoints of this node's
    /// controller listeners, if any.
    #[boxed]
    pub async fn open(
        platform: Platform,
        settings: Settings,
        controllers_at: Vec<Endpoint>,
    ) -> Result<Self, StartError> {
        let config = Arc::clone(settings.broker());
        let metadata = MetadataDir::open(&platform, &config).map_err(LogsError::from)?;
        if !metadata.has_log {
            // This check precedes the opening of the log dirs, which creates their journals. If it
            // fails, the dirs stay empty, as a restore requires.
            Box::pin(check_bootstrap(&platform, &config, &metadata)).await?;
        }
        let logs = LogDirs::open(&platform, &config, metadata.has_log)?;
        audit_writer::check(&config.audit).await.map_err(StartError::Audit)?;
        let settings = Arc::new(ArcSwap::from_pointee(settings));
        let identity =
            NodeIdentity { directory_id: metadata.directory_id(&logs), endpoints: controllers_at };
        let controller = open_controller(&config, &settings, &logs, &metadata, identity, &platform);
        let controller = controller.await?;
        let metrics = Arc::new(Metrics::default());
        let broker_handle = BrokerHandle::default();
        Ok(Self {
            platform,
            settings,
            metadata,
            logs,
            controller,
            metrics,
            broker_handle,
            tasks: Tasks::default(),
        })
    }

    /// Returns this node's copy of the metadata.
    pub fn controller(&self) -> &Arc<RaftHost> {
        &self.controller
    }

    /// Bootstraps the cluster or rejoins it, registers as reachable at `endpoints`, and opens the
    /// partitions. The node leads and follows partitions only after [`Node::start_serving`] is
    /// called.
    #[boxed]
    pub async fn join(self, endpoints: Vec<Endpoint>) -> Result<Node, StartError> {
        let controller = Arc::clone(self.controller());
        let joined = self.join_cluster(endpoints).await;
        if joined.is_err() {
            controller.shutdown().await;
        }
        joined
    }

    async fn join_cluster(self, endpoints: Vec<Endpoint>) -> Result<Node, StartError> {
        let Self {
            platform,
            settings,
            mut metadata,
            mut logs,
            controller,
            metrics,
            broker_handle,
            tasks,
        } = self;
        let config = Arc::clone(settings.load().broker());
        join_quorum(&controller, &config, metadata.initial.as_ref(), &platform, &tasks).await?;
        let cluster_id = logs.cluster_id().map(Arc::from);
        let users = &mut metadata.bootstrap.users;
        controller.join_cluster(cluster_id, std::mem::take(users), &platform.random).await?;
        let image = controller.image();
        let cluster_id = image.cluster_id().expect("a started controller belongs to a cluster");
        // This fails for a dir of another cluster, before any of its partitions is touched.
        metadata.join(&mut logs, cluster_id)?;
        metadata.finish_adoption(&platform.disk, &image)?;
        let registration = registration(&controller, &platform, &config, &logs, endpoints);
        let registered = image.brokers().get(registration.id).map(|broker| broker.incarnation);
        let process = Process { id: registration.incarnation, registered };
        let has_replicas = has_replicas(&image, registration.id);
        logs.record_siblings(&metadata.path, metadata.separate_id(), process, has_replicas)?;
        // A node that is only a controller has no partitions, so it does not register as a broker.
        let registration = config.node.process_roles.broker.then_some(registration);
        let epoch = match &registration {
            Some(registration) => {
                let session = config.node.broker_session_timeout;
                register(&controller, registration, session).await?
            }
            None => NOT_REGISTERED,
        };

        let wakes = logs.ids().map(|_| wake_queue(&platform, &tasks));
        let wakes = wakes.collect::<std::io::Result<Vec<_>>>()?;
        let cluster_id = cluster_id.into();
        let link_connector = Arc::clone(&platform.connector);
        let connector = connector("other brokers", config.cluster.to_brokers(), &platform)?;
        let platform = Platform { connector, ..platform };
        let parts = Parts {
            platform,
            settings,
            logs,
            cluster_id,
            controller,
            metrics,
            epoch,
            wakes,
            link_connector,
        };
        let broker = Arc::new(parts.into_broker(&config));
        broker_handle.set(&broker);
        let registration = registration.map(|registration| (registration, process));
        let node = Node::open(&broker, metadata, tasks, registration).await;
        // The flushers keep the partitions alive, and end only when the queue is closed.
        node.inspect_err(|_| broker.partitions.flush_queue.close())
    }
}

/// A node that is ready to serve.
#[derive(Debug)]
pub struct Node {
    /// The state that the tasks of the node share.
    pub broker: Arc<Broker>,
    /// The background tasks, which end when the node stops.
    pub tasks: Tasks,
    /// One receiver per flusher, notified when that flusher exits.
    flushers: Vec<oneshot::Receiver<()>>,
    /// True once clients are served.
    serves: watch::Sender<bool>,
    /// Locked until the metadata log is closed.
    _metadata: MetadataDir,
}

impl Node {
    /// Opens the existing logs, and applies the current metadata, before any client is served.
    async fn open(
        broker: &Arc<Broker>,
        metadata: MetadataDir,
        tasks: Tasks,
        registration: Option<(RegisterBroker, Process)>,
    ) -> Result<Self, StartError> {
        // Opening and reconciling the logs may request syncs, so the flushers come first.
        let flushers = flushers::start(&broker.partitions, &tasks)?;
        let failed = std::io::Error::other;
        let opened = broker.blocking(|broker| Reconciler::open(Arc::clone(broker))).await;
        let reconciler = opened.map_err(failed)??;
        // The controller must be told of lost replicas before `catch_up` creates empty logs for
        // them, and before the heartbeats can unfence this broker.
        if let Some(registration) = &registration {
            lost_replicas::report(broker, registration, reconciler.lost_replicas()).await?;
        }
        // An unverified replica cannot lead, and a single broker must lead from the start.
        replication::ReplicaVerifier::new(&broker.replication).resolve_alone().await;
        probe::start_watchdog(&broker.partitions, &tasks)?;
        let reconciler = reconciler.catch_up().await.map_err(failed)?;
        tasks.spawn_critical("the metadata reconciler", reconciler.run());
        replication::start(&broker.replication, &tasks);
        coordinators::start(&broker.coordinators, &tasks);
        backups::start(&broker.backups, &tasks);
        queues::start(&broker.queues, &tasks);
        link::start(&broker.links, &tasks);
        broker.partitions.start(&tasks, &broker.access.quotas.stored);
        broker.node.peers.start(&tasks);
        access::start(&broker.access, &broker.partitions, &tasks);
        tasks.spawn_restartable(
            "the eviction of fetch sessions",
            broker,
            RecordResources::evict_sessions,
        );
        let serves = watch::Sender::new(false);
        if let Some((registration, _)) = registration {
            let run = heartbeats::run(Arc::clone(broker), registration, serves.subscribe());
            tasks.spawn_critical("the broker's heartbeats", run);
        } else {
            tasks.spawn_critical("the report of the node's role", report_role(Arc::clone(broker)));
        }
        Ok(Self { broker: Arc::clone(broker), tasks, flushers, serves, _metadata: metadata })
    }

    /// Reports that clients are served from now on, and waits until the controller has unfenced
    /// this broker.
    #[boxed]
    pub async fn start_serving(&self) {
        if !self.is_broker() {
            return;
        }
        self.serves.send_replace(true);
        let mut images = self.broker.node.controller.subscribe();
        let me = self.broker.node.id;
        // An error means that the controller has stopped, which is reported elsewhere.
        drop(images.wait_for(|image| image.brokers().is_active(me)).await);
    }

    /// Stops delivering to share groups, and waits for the records that they hold. Dropping the
    /// future gives up on them.
    #[boxed]
    pub async fn drain_queues(&self) {
        if self.hands_over() {
            shutdown::drain_queues(&self.broker).await;
        }
    }

    /// Hands over this broker's partitions to other brokers before it stops, where possible. It
    /// begins with [`Self::drain_queues`], unless that was called before. The rest takes as long as
    /// it makes progress.
    #[boxed]
    pub async fn hand_over(&self) {
        self.drain_queues().await;
        if self.hands_over() {
            shutdown::hand_over(&self.broker).await;
        }
    }

    fn hands_over(&self) -> bool {
        self.is_broker() && self.broker.config().node.controlled_shutdown_enable
    }

    /// Returns whether this node has the broker role.
    fn is_broker(&self) -> bool {
        self.broker.config().node.process_roles.broker
    }

    /// Returns the broker.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.broker
    }

    /// Waits until an essential part of the broker fails.
    #[boxed]
    pub async fn failed(&self) -> StartError {
        let metadata = self.broker.node.controller.stopped();
        tokio::select! {
            biased;
            Err(reason) = metadata => StartError::MetadataFailed(reason),
            task = self.tasks.failed() => StartError::TaskFailed(task),
        }
    }

    /// Syncs and closes every log, and leaves the marker that lets the next start skip recovery.
    /// Must be called only after the broker has stopped serving clients.
    #[boxed]
    pub async fn stop(self) {
        // A compaction runs on a blocking thread, which aborting its task would not stop.
        self.broker.partitions.compactions.stop();
        // The writer of the audit log is one of the tasks, so it must finish before they end.
        if let Some(audit) = &self.broker.access.audit {
            audit.finish().await;
        }
        self.tasks.abort().await;
        let broker = self.broker;
        // A reconciler pass in progress outlives its aborted task. Wait for it, because it may load
        // another coordinator.
        let _ = broker.blocking(|broker| *broker.partitions.may_change.write() = false).await;
        // Coordinators append on timers too, so they must end before the logs are closed.
        broker.coordinators.groups.unload_all();
        broker.coordinators.transactions.unload_all();
        broker.coordinators.share_states.unload_all();
        // No sync may be in progress when a log is closed.
        broker.partitions.flush_queue.close();
        for flusher in self.flushers {
            let _ = flusher.await;
        }
        let all_closed =
            broker.blocking(|broker| broker.partitions.close_logs()).await.unwrap_or(false);
        broker.node.controller.shutdown().await;
        // The marker of a clean shutdown comes last, and only if every log is durable.
        if all_closed {
            broker.partitions.dirs.close(broker.epoch());
        } else {
            warn!("some logs could not be closed cleanly; the next start recovers them");
        }
    }
}

/// Returns whether a broker has any replica.
fn has_replicas(image: &Image, id: NodeId) -> bool {
    let mut partitions = image.topics().iter().flat_map(|topic| &topic.partitions);
    partitions.any(|partition| partition.replicas.contains(&id))
}

fn wake_queue(platform: &Platform, tasks: &Tasks) -> std::io::Result<Arc<WakeQueue>> {
    if platform.workers.are_simulated() {
        return Ok(Arc::new(WakeQueue::at_once()));
    }
    let (wakes, receiver) = WakeQueue::new()?;
    let wakes = Arc::new(wakes);
    let run = Arc::clone(&wakes);
    tasks.spawn_critical("the wake queue", async move { run.run(receiver).await });
    Ok(wakes)
}

async fn open_controller(
    config: &BrokerConfig,
    settings: &Arc<ArcSwap<Settings>>,
    logs: &LogDirs,
    metadata: &MetadataDir,
    identity: NodeIdentity,
    platform: &Platform,
) -> Result<Arc<RaftHost>, StartError> {
    let node_id = config.cluster.node_id;
    let alone = RaftOptions::alone(&metadata.path, identity.directory_id, node_id);
    let options = RaftOptions {
        cluster_id: logs.cluster_id().map(Arc::from),
        snapshot_bytes: config.controller.metadata_log_max_record_bytes_between_snapshots as u64,
        // If other controllers are configured, they all bootstrap the cluster together.
        initial_voters: initial_voters(config, &identity, metadata.initial.as_ref()),
        adopted: metadata.adopted.clone(),
        endpoints: identity.endpoints,
        addresses: addresses(config),
        controllers: configured_controllers(config)
            .into_iter()
            .map(|controller| controller.endpoints)
            .collect(),
        ..alone
    };
    let default_factor = config.topics.default_replication_factor;
    let controller = controller::Options {
        tokens_per_owner_max: config.delegation.delegation_token_max_per_owner,
        local: config.node.process_roles.broker.then_some(node_id),
        partitions_default: config.topics.num_partitions,
        replication_factor_default: default_factor
            .map(|factor| i16::try_from(factor).unwrap_or(i16::MAX)),
        configured_controllers: config.cluster.controllers().count(),
        transactions_min_in_sync: own_min_isr(SystemTopic::TransactionState, &settings.load()),
        share_state_min_in_sync: own_min_isr(SystemTopic::ShareGroupState, &settings.load()),
        offsets_replication_factor: config.groups.offsets_topic_replication_factor,
        share_state_replication_factor: config.queues.state_topic_replication_factor,
        transactions_replication_factor: config
            .transactions
            .transaction_state_log_replication_factor,
        delete_topics: config.topics.delete_topic_enable,
        session_timeout: config.node.broker_session_timeout,
        balance_interval: config
            .replication
            .auto_leader_rebalance_enable
            .then_some(config.replication.leader_imbalance_check_interval),
        first_levels: metadata.bootstrap.levels.clone(),
        ..controller::Options::default()
    };
    let deps = Deps {
        controller: Arc::new(controller),
        rules: Arc::new(KeyDefinitionRules(Arc::clone(settings))),
        platform: platform.clone(),
        transport: Arc::new(ControllerConnections::new(
            connector("the controllers", config.cluster.to_controllers.as_ref(), platform)?,
            config.cluster.controller_login.clone(),
        )),
    };
    Ok(RaftHost::open(platform.disk.clone(), options, deps).await?)
}

/// Returns a connector to these nodes, which uses TLS if their listeners do.
fn connector(
    peers: &str,
    tls: Option<&Tls>,
    platform: &Platform,
) -> Result<Arc<dyn Connector>, StartError> {
    let failed = |error| StartError::Tls { listener: peers.into(), error };
    tls::connector(tls, &platform.connector).map_err(failed)
}
