//! `sapwood server recover-quorum`: the last resort after the permanent loss of most controllers.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use cli::Failure;
use config::BrokerConfig;
use futures::future::join_all;
use raft::StoppedLog;
use server::logs::dirs::metadata_dir;
use storage::dir::{self, DirectoryId, Identity};
use storage::disk::AnyDisk;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::process::start::StartArguments;

/// The time after which a controller that accepts no connection counts as stopped.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Make a stopped controller the only voter, after the permanent loss of most controllers
///
/// Use this only if the disks of the lost nodes cannot be brought back. Changes and records that
/// only they had are lost. The command supports clusters of up to three nodes that are all
/// controllers; restore other clusters from backups.
///
/// Stop all nodes, and run the command on the survivor, with the arguments that the node is started
/// with. Then start the survivor, and the replacements with empty disks. The old metadata logs of
/// the other nodes are refused from then on.
#[derive(Debug, clap::Args)]
pub struct RecoverQuorum {
    #[command(flatten)]
    node: StartArguments,
    /// Make this node the only voter; without this flag, only check that this is possible
    #[arg(long)]
    execute: bool,
}

impl RecoverQuorum {
    /// Runs `sapwood server recover-quorum`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| self.recover(self.node.load()?.broker(), out).await)
    }

    async fn recover(
        &self,
        config: &BrokerConfig,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let node = config.cluster.node_id;
        let path = metadata_dir::path(&AnyDisk::OS, config);
        if !raft::has_log(&AnyDisk::OS, &path) {
            return Err(Failure::failed(format!("{} has no metadata log", path.display()))
                .advise("run the command on a node that still has its disk"));
        }
        let _lock = dir::lock(&AnyDisk::OS, &path).map_err(|error| {
            Failure::other("lock the metadata log", &error).advise("stop all nodes first")
        })?;
        let me = directory_id(&path)?;
        let log = StoppedLog::open(AnyDisk::OS, &path)
            .map_err(|error| Failure::other("recover the quorum", &error))?;
        let voters = log.voters();
        if voters.keys().eq([&me]) {
            return Ok(writeln!(
                out,
                "nothing was changed: node {node} is already the only voter"
            )?);
        }
        if !log.has_single_survivor() {
            return Err(Failure::failed(
                "only a cluster of up to three nodes that are all voters can be recovered",
            )
            .because("another surviving node may have acted on changes that this node lacks")
            .advise(
                "bring back a majority of the controllers, or restore the cluster from backups",
            ));
        }
        if voters.get(&me) != Some(&node) {
            return Err(Failure::failed(format!("node {node} is not a voter"))
                .advise("run the command on a surviving voter"));
        }
        let configured = config.cluster.controllers().map(|at| (at.host.as_str(), at.port));
        refuse_running(configured.chain(log.endpoints().map(|at| (&*at.host, at.port))).collect())
            .await?;
        if !self.execute {
            return Ok(writeln!(
                out,
                "nothing was changed; --execute makes node {node} the only voter"
            )?);
        }
        log.force_single_voter(me)
            .map_err(|error| Failure::other("write the metadata log", &error))?;
        Ok(writeln!(out, "node {node} is now the only voter. Start it before the other nodes")?)
    }
}

fn directory_id(dir: &Path) -> Result<DirectoryId, Failure> {
    let file = dir.join("meta.properties");
    let id = std::fs::read(&file).ok().and_then(|text| Identity::parse(&text).ok()?.directory_id);
    id.ok_or_else(|| Failure::failed(format!("cannot read directory.id from {}", file.display())))
}

/// Fails if a controller accepts connections. It may belong to a working quorum, whose log the
/// recovered node would overwrite.
async fn refuse_running(controllers: BTreeSet<(&str, u16)>) -> Result<(), Failure> {
    let attempts = controllers.iter().map(|at| timeout(CONNECT_TIMEOUT, TcpStream::connect(*at)));
    let results = join_all(attempts).await;
    match controllers.iter().zip(results).find(|(_, result)| matches!(result, Ok(Ok(_)))) {
        Some(((host, port), _)) => {
            Err(Failure::failed(format!("a controller is running at {host}:{port}"))
                .because("a recovery would discard the changes that only running controllers have")
                .advise("if a majority of the controllers still has its disks, start them instead; otherwise stop all nodes first"))
        }
        None => Ok(()),
    }
}
