//! Startup: opens the metadata log and runs the host.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use client::boxed;
use engine::controller::{Bootstrap, SubmitError, UserChange};
use openraft::{Config, SnapshotPolicy};
use platform::{Platform, Random};
use storage::dir::ClusterId;
use storage::disk::AnyDisk;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::addresses::Addresses;
use super::check_quorum::Contact;
use super::components::RaftComponents;
use super::confirmed::Confirmations;
use super::controller_loop::{CLOSE_WAIT_MAX, ControllerLoop};
use super::host::RaftHost;
use super::journal::{self, JournalOptions};
use super::log_store::LogStore;
use super::mailboxes::Mailboxes;
use super::membership::Members;
use super::network::Network;
use super::options::{Deps, METADATA_DIR_NAME, RaftOptions};
use super::recovered::Recovered;
use super::runtime::seeded;
use super::stale_disk::StaleDiskCheck;
use super::start_error::StartError;
use super::state_machine::{Raft, StateMachine};
use super::types::error_text;
use super::writer::Writer;

/// Returns whether a log dir contains a metadata log.
pub fn has_log(disk: &AnyDisk, log_dir: &Path) -> bool {
    journal::is_in(disk, &log_dir.join(METADATA_DIR_NAME))
}

/// Receives the result of startup.
type Started = oneshot::Sender<Result<Arc<RaftHost>, StartError>>;

impl RaftHost {
    /// Opens the metadata log on `disk` and runs it on its own thread. Returns when there is an
    /// active controller and the cluster has an id. If this node is the active controller, its
    /// image has everything that was ever acknowledged.
    #[boxed]
    pub async fn start(
        disk: AnyDisk,
        options: RaftOptions,
        deps: Deps,
    ) -> Result<Arc<Self>, StartError> {
        let cluster_id = options.cluster_id.clone();
        let random = deps.platform.random.clone();
        let host = Self::open(disk, options, deps).await?;
        match host.join_cluster(cluster_id, Vec::new(), &random).await {
            Ok(()) => Ok(host),
            Err(error) => {
                host.shutdown().await;
                Err(error)
            }
        }
    }

    /// Runs the first half of startup: opens the log, and starts answering other controllers
    /// ([`RaftHost::receive`]).
    #[boxed]
    pub async fn open(
        disk: AnyDisk,
        options: RaftOptions,
        deps: Deps,
    ) -> Result<Arc<Self>, StartError> {
        let Platform { random, workers, .. } = deps.platform.clone();
        let (started, outcome) = oneshot::channel();
        let seed = random.seed();
        let run = move || seeded(seed, open_and_run(disk, options, deps, started));
        workers.spawn_dedicated("controller", run, |()| ()).map_err(StartError::Thread)?;
        let panicked = || Err(StartError::Failed("its thread has panicked".into()));
        outcome.await.unwrap_or_else(|_| panicked())
    }

    /// Runs the second half of startup: waits for an active controller, and creates or rejoins the
    /// cluster. `cluster_id` is the expected one, if known. `users` are the users of a new cluster.
    #[boxed]
    pub async fn join_cluster(
        &self,
        cluster_id: Option<Arc<str>>,
        users: Vec<UserChange>,
        random: &Random,
    ) -> Result<(), StartError> {
        let fresh_cluster_id = ClusterId::from_random(random.uuid().as_u128()).as_str().into();
        let request = Bootstrap { cluster_id, fresh_cluster_id, users };
        let mut is_logged = false;
        loop {
            let refusal = match self.submit(request.clone()).await {
                Ok(Ok(_)) => {
                    self.has_joined.store(true, Ordering::Release);
                    return Ok(());
                }
                Ok(Err(refusal)) => refusal,
                Err(SubmitError::Stopped) => return Err(self.why_stopped().await),
                Err(SubmitError::NoSpace) => {
                    return Err(StartError::Failed(SubmitError::NoSpace.to_string()));
                }
                // Not enough controllers are running yet. The request is idempotent, so retry it.
                Err(error) => {
                    if !is_logged {
                        is_logged = true;
                        tracing::warn!(%error, "no active controller yet; waiting for the other controllers");
                    }
                    continue;
                }
            };
            return Err(match (self.image().cluster_id(), request.cluster_id) {
                (Some(found), Some(wanted)) => {
                    StartError::OtherCluster { found: found.into(), wanted: wanted.to_string() }
                }
                _ => StartError::Failed(refusal.to_string()),
            });
        }
    }

    /// Returns the reason why the host stopped during startup.
    pub(crate) async fn why_stopped(&self) -> StartError {
        let reason = self.stopped().await.err();
        StartError::Failed(reason.unwrap_or_else(|| "it was stopped".into()))
    }
}

/// Opens a node's metadata log and runs it. When this returns, the directory may be opened again.
async fn open_and_run(disk: AnyDisk, options: RaftOptions, deps: Deps, started: Started) {
    match open(disk, &options, deps).await {
        Ok((host, controller)) => {
            let _ = started.send(Ok(Arc::new(host)));
            controller.run().await;
        }
        Err(error) => drop(started.send(Err(error))),
    }
}

/// Reads the log, and starts Raft with its contents.
pub(crate) async fn open(
    disk: AnyDisk,
    options: &RaftOptions,
    deps: Deps,
) -> Result<(RaftHost, ControllerLoop), StartError> {
    options.check()?;
    let recovered = Recovered::load(disk, options, &deps).await?;
    let addresses = Addresses::new(options.addresses.clone());
    let mailboxes = Mailboxes::default();
    let controllers = recovered.controllers(options, &addresses);
    let Recovered { journal, contents, snapshots, saved, known } = recovered;
    let (writer, task) = Writer::new(journal, deps.platform.workers.clone());
    // If it panics, the next write fails, which stops Raft and the node.
    tokio::spawn(task.run());
    let log = LogStore::new(contents, writer.clone(), snapshots.saved());
    let state_machine = StateMachine::new(snapshots, saved, writer.clone(), &deps);
    let log_state = (writer.clone(), state_machine.next());
    let stale_disk = StaleDiskCheck::new(options, log_state, controllers, &deps);
    let confirmations = Confirmations::new(known, writer.clone());
    let network = Network {
        node: options.node_id,
        me: options.directory_id,
        writer: writer.clone(),
        addresses: addresses.clone(),
        confirmations: confirmations.clone(),
        mailboxes: mailboxes.clone(),
        transport: Arc::clone(&deps.transport),
        workers: deps.platform.workers.clone(),
    };
    let config = config().validate().map_err(error_text).map_err(StartError::Failed)?;
    let me = options.directory_id;
    let raft = Raft::new(me, Arc::new(config), network, log.clone(), state_machine.clone()).await;
    let raft = match raft {
        Ok(raft) => raft,
        Err(reason) => {
            // The cause may be a hung disk.
            let _ = timeout(CLOSE_WAIT_MAX, writer.close()).await;
            return Err(StartError::Failed(reason.to_string()));
        }
    };
    let components = RaftComponents {
        members: Arc::new(Members::new(raft.clone(), addresses.clone(), deps.platform.clock)),
        raft,
        state_machine,
        log,
        writer,
        addresses,
        contact: Contact::default(),
        mailboxes,
        confirmations,
        stale_disk: Arc::new(stale_disk),
        initial_voters: options.initial_voters.clone(),
        adopted: options.adopted.clone(),
        headroom: JournalOptions::default().headroom_bytes,
    };
    Ok(ControllerLoop::new(components, options, deps))
}

/// The heartbeat interval of a leader, and the range of the election timeout. Both exceed an
/// ordinary disk's sync time.
const HEARTBEAT_MS: u64 = 250;
pub(crate) const ELECTION_MS: (u64, u64) = (1_000, 2_000);

fn config() -> Config {
    Config {
        cluster_name: "metadata".into(),
        heartbeat_interval: HEARTBEAT_MS,
        election_timeout_min: ELECTION_MS.0,
        election_timeout_max: ELECTION_MS.1,
        // The controller's loop enables these if there are other members. Without timers, an idle
        // broker uses no CPU.
        enable_tick: false,
        enable_heartbeat: false,
        enable_elect: false,
        // A node that was offline must not disrupt the leader when it returns.
        enable_pre_vote: Some(true),
        // A restarted leader must not stand for election at once: its disk may be stale, and that
        // is checked after Raft has started.
        enable_leader_restore: Some(false),
        // Snapshots and purges are triggered by size in bytes, which openraft does not track.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        ..Config::default()
    }
}

impl RaftOptions {
    fn check(&self) -> Result<(), StartError> {
        if self.initial_voters.is_empty() {
            return Ok(());
        }
        if !self.initial_voters.contains_key(&self.directory_id) {
            return Err(StartError::NotAVoter(self.node_id));
        }
        // Without discovery, this node knows no adopted log but its own.
        match &self.adopted {
            Some(adopted) => adopted.check_majority(&[self.node_id]).map_err(StartError::Voters),
            None => Ok(()),
        }
    }
}
