//! The process of a node: it starts, shuts down, is killed, or loses power.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use client::Address;
use config::{Settings, Sources, load};
use engine::metadata::Endpoint;
use platform::{Clock, Platform, Random, Workers};
use protocol::ids::NodeId;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use registry::SchemaRegistry;
use server::Broker;
use server::api::ExtensionHandlers;
use server::backups::restore::{self, Outcome, Progress, Request, RestoreError};
use server::context::NodeContext;
use server::lifecycle::{Node, OpenedNode, StartError, StreamListener};
use storage::disk::{DirCopy, MemDisk};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::history::Event;
use super::network::{Flow, PacketFault};
use super::shape::Role;
use super::topics::COORDINATORS;
use super::world::{CONTROLLER_PORT, PORT, World};

/// The time limit for startup, for shutdown, and for the tasks of a dead process to end. They may
/// wait for minutes for a slow disk, or for a response that never comes.
const TIMEOUT: Duration = Duration::from_secs(600);

/// The longest time that a slow disk delays a blocking task. The task runs at once, and
/// then waits for the total latency of its syncs. Without a limit, that wait could outlast the
/// fault by minutes.
const WAIT_MAX: Duration = Duration::from_secs(15);

/// The time that a supervisor waits before it restarts a process that exited.
pub(super) const RESTART_DELAY: Duration = Duration::from_secs(1);

/// The way in which a process ends unexpectedly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Crash {
    /// SIGKILL: everything that was written survives.
    Killed,
    /// A power cut: only some of the unsynced data survives.
    PowerCut,
}

/// The successive broker processes of one node.
#[derive(Debug)]
pub(super) struct Process {
    world: World,
    pub(super) id: NodeId,
    role: Role,
    pub(super) disk: MemDisk,
    pub(super) host: String,
    settings: Vec<String>,
    /// The error of its clock in milliseconds.
    clock_error: &'static AtomicI64,
    /// Copies of its log dirs, and the number of the process that ran when they were made.
    backups: (u64, BTreeMap<PathBuf, DirCopy>),
    running: Option<Node>,
    incarnations: u64,
    /// The earlier processes. Their tasks end by themselves, and must then have freed
    /// their memory. Every part of a broker holds the context, so it is freed last.
    old_processes: Vec<(JoinHandle<()>, Weak<NodeContext>)>,
}

impl Process {
    /// Creates a node with these settings (`key=value`) on top of those of the simulation. It does
    /// not run yet.
    pub(super) fn new(world: World, id: NodeId, role: Role, settings: Vec<String>) -> Self {
        Self {
            id,
            role,
            disk: world.disk(id).clone(),
            host: world.host(id),
            settings,
            clock_error: Box::leak(Box::default()),
            backups: (0, BTreeMap::new()),
            running: None,
            incarnations: 0,
            old_processes: Vec::new(),
            world,
        }
    }

    /// Starts the broker, and returns whether it is serving. A failed start is reported as a
    /// violation unless the power was cut.
    pub(super) async fn start(&mut self) -> bool {
        self.incarnations += 1;
        let disk = self.disk.for_current_process();
        match timeout(TIMEOUT, self.boot()).await {
            Ok(Ok(node)) => {
                self.running = Some(node);
                self.world.log_event(Event::Note(format!("{} serves", self.host)));
                return true;
            }
            Ok(Err(error)) if disk.is_powered() => {
                self.world.record_violation(format!("{} does not start: {error}", self.host));
            }
            Err(_) if disk.is_powered() => {
                self.world.record_violation(format!("{} hangs while it starts", self.host))
            }
            Ok(Err(_)) | Err(_) => {}
        }
        false
    }

    /// Restores a backup on its disks, in a process of its own.
    pub(super) async fn restore(&mut self, request: &Request) -> Result<Outcome, RestoreError> {
        self.incarnations += 1;
        let platform = self.platform();
        let settings = self.settings();
        let mut ignore = |_: Progress| {};
        Box::pin(restore::run(&platform.disk, &platform, settings.broker(), request, &mut ignore))
            .await
    }

    async fn boot(&self) -> Result<Node, StartError> {
        let network = &self.world.network;
        let endpoint = |listener: &str, port| Endpoint {
            listener: listener.into(),
            host: self.host.as_str().into(),
            port,
            security_protocol: 0,
        };
        let controllers_at = if self.role.is_controller() {
            vec![endpoint("CONTROLLER", CONTROLLER_PORT)]
        } else {
            Vec::new()
        };
        let node = OpenedNode::open(self.platform(), self.settings(), controllers_at).await?;
        self.world.metadata.opened(self.id, node.controller());
        let mut images = node.controller().subscribe();
        let world = self.world.clone();
        tokio::spawn(async move {
            while images.changed().await.is_ok() {
                world.durability.metadata_changed();
            }
        });
        if self.role.is_controller() {
            let controllers = StreamListener::for_controllers(&node, "CONTROLLER");
            network.listen(Address::new(self.host.clone(), CONTROLLER_PORT), controllers);
        }
        let clients_at =
            if self.role.is_broker() { vec![endpoint("PLAINTEXT", PORT)] } else { Vec::new() };
        let node = node.join(clients_at).await?;
        let mut extensions = ExtensionHandlers::NONE;
        if node.broker().config().schemas.enable {
            extensions.registry = Some(Arc::new(SchemaRegistry::new(node.broker())));
        }
        if self.role.is_broker() {
            let clients = StreamListener::new(&node, "PLAINTEXT", extensions);
            network.listen(Address::new(self.host.clone(), PORT), clients);
        }
        let broker = Arc::downgrade(node.broker());
        let disk = self.disk.clone();
        tokio::spawn(async move {
            while let Some(now) = broker.upgrade().map(|broker| broker.platform().clock.wall()) {
                // Files get the time of the next tick, so that none seems older than it is.
                disk.set_time(protocol::ids::TimestampMs(now.get().saturating_add(1_000)));
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
        node.start_serving().await;
        Ok(node)
    }

    fn platform(&self) -> Platform {
        let disk = self.disk.for_current_process();
        let seed = self.seed(0);
        let timed_disk = disk.clone();
        let mut rng = SmallRng::seed_from_u64(seed);
        let slowest = u64::try_from(self.world.shape.work_max.as_micros()).expect("fits a u64");
        let jitter = move || Duration::from_micros(rng.random_range(0..slowest));
        let jitter = parking_lot::Mutex::new(jitter);
        let has_store = self.settings.iter().any(|it| it.starts_with("remote.store.url="));
        Platform {
            clock: Clock::simulated(self.world.wall_time(), self.clock_error),
            random: Random::seeded(seed),
            workers: Workers::simulated(move || {
                timed_disk.take_hang() + timed_disk.take_elapsed().min(WAIT_MAX) + (jitter.lock())()
            }),
            disk: disk.any(),
            connector: Arc::new(self.world.network.network_of(&self.host)),
            store: has_store.then(|| self.world.bucket.store_of(disk.clone())),
            memory_bytes: 1 << 30,
            processors: 2,
        }
    }

    /// Returns a seed for one purpose in the current process.
    fn seed(&self, purpose: u64) -> u64 {
        let node = u64::try_from(self.id.get() - 1).expect("node ids start at 1");
        self.world.seed_of(self.incarnations + purpose + 10_000 * node)
    }

    fn settings(&self) -> Settings {
        let shape = &self.world.shape;
        let dirs: Vec<String> = shape.dirs().map(|dir| dir.display().to_string()).collect();
        let mut overrides = vec![
            format!("node.id={}", self.id),
            format!("log.dirs={}", dirs.join(",")),
            "group.initial.rebalance.delay.ms=0".to_owned(),
            format!("offsets.topic.num.partitions={COORDINATORS}"),
            format!("transaction.state.log.num.partitions={COORDINATORS}"),
            format!("share.coordinator.state.topic.num.partitions={COORDINATORS}"),
        ];
        let clients = format!("PLAINTEXT://{}:{PORT}", self.host);
        let controllers = format!("CONTROLLER://{}:{CONTROLLER_PORT}", self.host);
        if shape.roles.len() == 1 {
            overrides.push(format!("listeners={clients}"));
        } else {
            let voter = |id| format!("{id}@{}:{CONTROLLER_PORT}", self.world.host(id));
            let voters: Vec<_> = shape.controllers().into_iter().map(voter).collect();
            let listeners = match self.role {
                Role::Both => format!("{clients},{controllers}"),
                Role::Broker => clients,
                Role::Controller => controllers,
            };
            overrides.extend([
                format!("process.roles={}", self.role.roles()),
                format!("listeners={listeners}"),
                "controller.listener.names=CONTROLLER".to_owned(),
                format!("controller.quorum.voters={}", voters.join(",")),
            ]);
        }
        overrides.extend(shape.replication_settings());
        overrides.extend(self.settings.iter().cloned());
        let sources = Sources {
            file: None,
            environment: Vec::new(),
            overrides,
            lenient: false,
            data_directory: PathBuf::from("/disk-1"),
        };
        load(&sources).into_settings().expect("the settings are valid").0
    }

    /// Copies the log dirs, like a snapshot of the disk.
    pub(super) fn back_up(&mut self) {
        let copy = |dir: PathBuf| Some((dir.clone(), self.disk.copy(&dir)?));
        self.backups = (self.incarnations, self.world.shape.dirs().filter_map(copy).collect());
    }

    /// Returns the copy of a log dir, but only if the broker has restarted since the backup:
    /// otherwise the broker could not detect that the copy is old.
    pub(super) fn backup(&self, dir: &Path) -> Option<DirCopy> {
        let (incarnation, copies) = &self.backups;
        copies.get(dir).filter(|_| *incarnation < self.incarnations).cloned()
    }

    /// Sets its clock's offset from the true time, in milliseconds. Returns whether the offset
    /// changed.
    pub(super) fn set_clock(&self, error: i64) -> bool {
        self.clock_error.swap(error, Ordering::Relaxed) != error
    }

    /// Returns the broker, which must be running.
    pub(super) fn broker(&self) -> Arc<Broker> {
        Arc::clone(self.running.as_ref().expect("the node runs").broker())
    }

    pub(super) fn runs(&self) -> bool {
        self.running.is_some()
    }

    /// Waits until the broker exits by itself.
    pub(super) async fn exited(&self) {
        match &self.running {
            Some(node) => {
                let reason = node.failed().await;
                self.world.log_event(Event::Note(format!("{} gives up: {reason}", self.host)));
            }
            None => std::future::pending().await,
        }
    }

    /// Shuts the node down.
    pub(super) async fn stop(&mut self) {
        let Some(node) = self.running.take() else { return };
        let context = Arc::downgrade(node.broker().node());
        let end = async {
            node.hand_over().await;
            for listener in self.world.network.refuse(&self.host) {
                listener.close().await;
            }
            node.stop().await;
        };
        if timeout(TIMEOUT, end).await.is_err() {
            self.world.record_violation(format!("{} hangs while it shuts down", self.host));
        }
        // The end of a process releases its file locks.
        self.disk.kill();
        self.world.network.disconnect(&self.host);
        self.old_processes.push((tokio::spawn(async {}), context));
    }

    /// Ends the process at once.
    pub(super) fn die(&mut self, crash: Crash) {
        let listeners = self.world.network.disconnect(&self.host);
        match crash {
            Crash::Killed => self.disk.kill(),
            Crash::PowerCut => {
                self.disk.crash(self.seed(500));
                self.world.log_event(Event::UnsyncedLost(self.world.name));
            }
        }
        let Some(node) = self.running.take() else { return };
        let context = Arc::downgrade(node.broker().node());
        // The tasks of a real process would be gone. Here they run until they notice that their
        // disk and network no longer work.
        let end = tokio::spawn(async move {
            for listener in listeners {
                listener.close().await;
            }
            node.stop().await;
        });
        self.old_processes.push((end, context));
    }

    /// Waits while the machine is down. If `is_silent`, the other nodes notice the outage only when
    /// this node's session expires.
    pub(super) async fn stay_down(&self, time: Duration, is_silent: bool) {
        let flows = if is_silent { Flow::of(&self.host) } else { Vec::new() };
        self.world.network.add_fault(&flows, PacketFault::Blackhole);
        sleep(time).await;
        self.world.network.heal(&flows, PacketFault::Blackhole);
    }

    /// Waits for the end of earlier processes, and checks that they have freed their memory.
    pub(super) async fn reap(&mut self) {
        for (number, (end, context)) in
            std::mem::take(&mut self.old_processes).into_iter().enumerate()
        {
            let incarnation = number + 1;
            // Tasks that still wait for a response or for a disk end after their own timeouts.
            let freed = async {
                while context.upgrade().is_some() {
                    sleep(RESTART_DELAY).await;
                }
            };
            if timeout(TIMEOUT, end).await.is_err() {
                self.world
                    .record_violation(format!("process {incarnation} of a broker never ends"));
            } else if timeout(TIMEOUT, freed).await.is_err() {
                self.world.record_violation(format!(
                    "process {incarnation} of a broker does not free its memory"
                ));
            }
        }
    }
}
