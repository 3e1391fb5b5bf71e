//! `sapwood server restore`: fills the empty data directories of a node from a backup in the object
//! store.
//!
//! The command chooses the backup ([`choice`]) and the new cluster ([`destination`]), and reports
//! on both. [`server::backups::restore`] writes the files.

mod choice;
mod destination;
mod report;

use std::io::Write;
use std::process::ExitCode;
use std::sync::Arc;

use cli::output::{OutputArgs, counted, size};
use cli::{Failure, Status};
use client::untrusted::shell_word;
use config::BrokerConfig;
use engine::metadata::backup::BackupName;
use platform::{Platform, Store};
use protocol::ids::TimestampMs;
use server::backups::restore::{self, Outcome, Progress, Request, RestoreError};
use server::logs::dirs::metadata_dir;
use storage::dir::cluster_of;

use self::choice::{Choice, ChoiceArgs};
use self::destination::DestinationArgs;
use self::report::Report;
use crate::process::start::StartArguments;

/// Fill the empty data directories of a node from a backup in the object store
///
/// Run it with the configuration that the node is started with, including remote.store.url, and as
/// the user of the broker. A cluster of one node needs no other option. For several nodes,
/// --dry-run prints the command to run on each. Then start the nodes.
///
/// The result is a new cluster, and the old one loses nothing. With remote.store.read.only=true, it
/// is a rehearsal, which writes nothing to the store. If the command is interrupted, run it again.
#[derive(Debug, clap::Args)]
#[command(
    after_help = "Exit codes: 0 restored, or the backup can be restored; 1 refused or failed; 2 an option is missing or invalid; 3 the \
                  backup does not exist."
)]
pub struct Restore {
    #[command(flatten)]
    node: StartArguments,
    /// Only describe the backup, and print the command that restores it; with `-o wide`, list all
    /// backups
    #[arg(long)]
    dry_run: bool,
    /// Like --dry-run, but read every object of the backup, and check its checksum; this needs no
    /// data directories
    #[arg(long)]
    verify: bool,
    #[command(flatten)]
    choice: ChoiceArgs,
    #[command(flatten)]
    destination: DestinationArgs,
    /// Restore a backup even if some of its objects are missing or damaged, and give up their
    /// records
    #[arg(long)]
    accept_loss: bool,
    /// Put all records on the disks, also those of tiered topics, so that the new cluster needs no
    /// store
    #[arg(long)]
    download: bool,
    #[command(flatten)]
    output: OutputArgs,
}

/// The node that is restored.
struct Node {
    config: Arc<BrokerConfig>,
    platform: Platform,
    store: Arc<dyn Store>,
}

impl Restore {
    /// Runs `sapwood server restore`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| self.restore(out).await)
    }

    /// Restores the node, or only describes the backup.
    pub(crate) async fn restore(&self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let node = Node::open(&self.node)?;
        let is_dry_run = self.dry_run || self.verify;
        let to = self.destination.resolve(&node, self.verify)?;
        let is_alone = destination::is_alone(&node.config, &to);
        let is_pinned = self.choice.backup.is_some() && self.destination.has_id(&node.config);
        if !(is_dry_run || is_alone || is_pinned) {
            return Err(Failure::usage(
                "a cluster of several nodes needs --backup and --cluster-id",
            )
            .because("all nodes must restore the same backup into the same cluster")
            .advise("--dry-run prints the command to run on each node"));
        }
        // A script may repeat the command before each start, long after the backup has expired.
        let is_repeated = !is_dry_run && node.belongs_to(&to.cluster_id);
        let is_superseded = node.superseding_backup(&to.cluster_id).await?.is_some();
        let choice = match &self.choice.backup {
            Some(name) if is_repeated || is_superseded => Choice::name_only(name),
            _ => Box::pin(self.choice.choose(&node, &to, self.verify)).await?,
        };
        if to.cluster_id == choice.name.cluster_id {
            return Err(Failure::usage(format!("{} is the id of the old cluster", to.cluster_id))
                .because("a restore creates a new cluster")
                .advise(
                    "change or remove --cluster-id and cluster.id (CLUSTER_ID in a container)",
                ));
        }
        if is_superseded {
            return Err(not_restored(&RestoreError::Superseded(to.cluster_id)));
        }
        let completeness = if self.accept_loss {
            Ok(())
        } else {
            Box::pin(self.choice.require_complete(&node, &to, &choice)).await
        };
        let request = Request {
            backup: choice.name.clone(),
            to,
            accepts_loss: self.accept_loss,
            downloads: self.download,
        };
        let outcome = if completeness.is_ok() && !is_dry_run {
            Some(node.restore(&request).await?)
        } else {
            None
        };
        let report = Report {
            ok: completeness.is_ok(),
            choice: &choice,
            request: &request,
            config: &node.config,
            outcome: outcome.as_ref(),
            command: self.command(&request),
            has_overrides: !self.node.settings().is_empty(),
            is_alone,
            is_rehearsal: node.config.remote.store_read_only,
            now: node.now(),
        };
        let printed = report.print(self.output.format, out).and_then(|()| out.flush());
        // A closed pipe must not turn a refusal into a success.
        completeness.and(printed.map_err(Failure::from))
    }

    /// Returns the backup of the *new* cluster for which the restore would be refused.
    pub(crate) async fn superseding_backup(&self) -> Result<Option<BackupName>, Failure> {
        let node = Node::open(&self.node)?;
        let id = self.destination.resolve(&node, self.verify)?.cluster_id;
        node.superseding_backup(&id).await
    }

    /// Returns the command that makes the same request on any node. It leaves out the overrides,
    /// which may be secret or this node's own.
    fn command(&self, request: &Request) -> String {
        let file = self.node.config.iter().map(|file| ("config", file.display().to_string()));
        let options = file.chain([
            ("backup", request.backup.key()),
            ("cluster-id", request.to.cluster_id.clone()),
            ("brokers", destination::broker_list(&request.to)),
        ]);
        let mut words = vec!["sapwood server restore".to_owned()];
        words.extend(options.map(|(name, value)| format!("--{name} {}", shell_word(&value))));
        if self.node.lenient {
            words.push("--lenient".to_owned());
        }
        if self.accept_loss {
            words.push("--accept-loss".to_owned());
        }
        if self.download {
            words.push("--download".to_owned());
        }
        words.join(" ")
    }
}

impl Node {
    fn open(arguments: &StartArguments) -> Result<Self, Failure> {
        let config = Arc::clone(arguments.load()?.broker());
        let store = store::open(&config).map_err(|error| {
            Failure::usage("the settings of the store are invalid").because(error.to_string())
        })?;
        let store = store.ok_or_else(|| {
            Failure::usage("remote.store.url is not set")
                .advise("set it to the URL that the old cluster has written its backups to")
        })?;
        let platform = Platform { store: Some(Arc::clone(&store)), ..Platform::system() };
        Ok(Self { config, platform, store })
    }

    fn now(&self) -> TimestampMs {
        self.platform.clock.wall()
    }

    /// Returns whether the metadata dir has the id of this cluster.
    fn belongs_to(&self, cluster_id: &str) -> bool {
        let disk = &self.platform.disk;
        let found = cluster_of(disk, &metadata_dir::path(disk, &self.config));
        found.is_some_and(|found| found.as_str() == cluster_id)
    }

    /// Returns the [superseding](restore::superseding) backup of a cluster. A node that belongs to
    /// it does not ask the store.
    async fn superseding_backup(&self, cluster_id: &str) -> Result<Option<BackupName>, Failure> {
        if self.belongs_to(cluster_id) {
            return Ok(None);
        }
        let names = list(&*self.store).await?;
        Ok(restore::superseding(&names, cluster_id).cloned())
    }

    async fn restore(&self, request: &Request) -> Result<Outcome, Failure> {
        let mut status = Status::default();
        let mut show = |Progress { partitions, partitions_total, bytes }: Progress| {
            let total = counted(partitions_total, "replica");
            status.show(format!("restored {partitions} of {total}, {}", size(bytes)));
        };
        let Self { config, platform, .. } = self;
        let outcome = Box::pin(restore::run(&platform.disk, platform, config, request, &mut show));
        let outcome = outcome.await.map_err(|error| not_restored(&error))?;
        status.finish();
        Ok(outcome)
    }
}

fn not_restored(error: &RestoreError) -> Failure {
    Failure::other("restore this node", error)
}

/// Lists all backups, in ascending order.
async fn list(store: &dyn Store) -> Result<Vec<BackupName>, Failure> {
    let failed = |error: RestoreError| Failure::other("list the backups", &error);
    restore::list(store).await.map_err(failed)
}
