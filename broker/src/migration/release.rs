//! `sapwood server release`: gives the data of a stopped node to Apache Kafka.
//! [`storage::dir::begin_release`] changes the files.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use cli::Failure;
use cli::output::counted;
use config::BrokerConfig;
use engine::metadata::Image;
use protocol::ids::NodeId;
use raft::{Adopted, StoppedLog};
use server::logs::dirs::metadata_dir;
use storage::compact::swap;
use storage::dir::{
    self, AdoptionStage, ClusterId, DirectoryId, KEPT_METADATA_DIR, KafkaDir, METADATA_DIR, Owner,
    Subdir,
};
use storage::disk::{AnyDisk, AnyFile, Disk};
use storage::log::remove_incomplete_indexes;

use crate::migration::kraft::releases::{self, LATEST};
use crate::migration::kraft::{self, Export, OLDEST_TARGET, Position, Voter};
use crate::process::start::StartArguments;

/// The directories that Kafka accepts in a log dir besides partitions, or that the release moves
/// away.
const OTHER_DIRS: [&str; 3] = [METADATA_DIR, KEPT_METADATA_DIR, "remote-log-index-cache"];

/// The advice for a cluster. With this order, no controller is ahead of the one that Kafka elects.
const START_ORDER: &str = "\
In a cluster, release all nodes before you start Kafka. Then start a bare majority of the controllers,
including the one whose snapshot name sorts last. Start the others once these have elected a leader.";

/// Give the data of a stopped node to Apache Kafka
///
/// The partitions are already in Kafka's format. This command converts the metadata: topics,
/// settings, users, ACLs, quotas and voters. It lists the settings that Kafka does not have, and
/// keeps Sapwood's metadata log in a subdirectory.
///
/// Stop all nodes, and run the command on each one, with the arguments that the node is started
/// with: first with --dry-run on all of them, and then without. Then start Kafka with the same
/// configuration.
///
/// If the command is interrupted, run it again.
#[derive(Debug, clap::Args)]
pub struct Release {
    #[command(flatten)]
    node: StartArguments,
    /// The release of Kafka that will run on the data, such as 4.3
    #[arg(long, value_name = "RELEASE")]
    kafka: String,
    /// Check and report, but leave the data with Sapwood
    #[arg(long)]
    dry_run: bool,
    /// Release a tiered topic, and give up its records that only the object store has
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    local_only: Vec<String>,
}

impl Release {
    /// Runs `sapwood server release`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| self.release(self.node.load()?.broker(), out))
    }

    fn release(&self, config: &BrokerConfig, out: &mut dyn Write) -> Result<(), Failure> {
        let target = releases::named(releases::stable(), &self.kafka).ok_or_else(|| {
            Failure::usage(format!("unknown release of Kafka: {:?}", self.kafka)).advise(format!(
                "name a release from {OLDEST_TARGET} to {LATEST}, such as --kafka 4.3"
            ))
        })?;
        let node = StoppedNode::open(config)?;
        // An interrupted release is completed with the snapshot that it has already written.
        if let Some(name) =
            dir::pending_release(&AnyDisk::OS, node.metadata_dir()).map_err(unreadable)?
        {
            writeln!(out, "An earlier release was interrupted after it had written {name}.")?;
            return self.execute(&node, true, out, || node.finish(&name));
        }
        match node.log()? {
            Some(log) => self.convert(config, &node, &log, target, out),
            None => {
                writeln!(
                    out,
                    "Sapwood has not run on this node, so Kafka's own metadata log applies."
                )?;
                let undo = || dir::undo_adoption(&AnyDisk::OS, node.metadata_dir(), &node.paths);
                self.execute(&node, true, out, undo)
            }
        }
    }

    /// Checks that Kafka can run on the data, and replaces Sapwood's metadata log with a snapshot
    /// in Kafka's format.
    fn convert(
        &self,
        config: &BrokerConfig,
        node: &StoppedNode,
        log: &StoppedLog,
        target: releases::Release,
        out: &mut dyn Write,
    ) -> Result<(), Failure> {
        // Every check precedes the first change, so a refusal leaves the node as it was.
        for path in &node.paths {
            check_subdirs(path)?;
        }
        let image = log.replay().map_err(unreadable)?;
        let export = Export::new(&image, voters(config, log)?, target)
            .map_err(|error| Failure::other("convert the metadata", &error))?;
        super::queues::check(&node.paths, &image, target)?;
        super::remote_records::check_release(&node.paths, &image, &self.local_only)?;
        let position = position(node.metadata_dir.identity.node_id, log)?;
        let name = position.snapshot_name();
        writeln!(out, "metadata.version  {}", target.0)?;
        writeln!(
            out,
            "snapshot          {}",
            node.metadata_dir().join(METADATA_DIR).join(&name).display()
        )?;
        writeln!(out, "kept              {}", summary(&image))?;
        for setting in &export.omitted {
            writeln!(out, "omitted           {setting}")?;
        }
        for warning in &export.warnings {
            writeln!(out, "warning           {warning}")?;
        }
        if export.voters.is_empty() && config.cluster.voters.is_empty() {
            writeln!(
                out,
                "Kafka also needs a controller listener, and this node in controller.quorum.voters."
            )?;
        }
        if !self.dry_run {
            node.prune_indexes(out)?;
        }
        let has_peers = log.members().count() > 1;
        self.execute(node, has_peers, out, || {
            let snapshot = kraft::write_snapshot(&export, position.epoch);
            dir::begin_release(
                &AnyDisk::OS,
                node.metadata_dir(),
                &name,
                position.offset,
                &snapshot,
            )?;
            node.finish(&name)
        })
    }

    /// Makes the change unless this is a dry run, and says what to do next.
    fn execute(
        &self,
        node: &StoppedNode,
        may_have_peers: bool,
        out: &mut dyn Write,
        change: impl FnOnce() -> io::Result<()>,
    ) -> Result<(), Failure> {
        if self.dry_run {
            return Ok(writeln!(out, "This was a dry run: nothing was released.")?);
        }
        node.assert_releasable();
        change().map_err(|error| {
            Failure::other("release the data", &error)
                .advise("remove the cause, and run the command again")
        })?;
        writeln!(
            out,
            "The data of node {} now belongs to Apache Kafka.",
            node.metadata_dir.identity.node_id
        )?;
        if may_have_peers {
            writeln!(out, "{START_ORDER}")?;
        }
        Ok(())
    }
}

/// The locked dirs of a node.
struct StoppedNode {
    /// The metadata dir.
    metadata_dir: KafkaDir,
    log_dirs: Vec<KafkaDir>,
    /// The paths of all dirs, each once.
    paths: Vec<PathBuf>,
    /// The lock of each of `paths`. It is held while its file is open.
    locks: Vec<AnyFile>,
}

impl StoppedNode {
    /// Locks all dirs of the node. Fails if Kafka would miss any of their records.
    fn open(config: &BrokerConfig) -> Result<Self, Failure> {
        let metadata_dir = &config.cluster.metadata_log_dir;
        let found = metadata_dir::path(&AnyDisk::OS, config);
        if *metadata_dir != found {
            let metadata_dir = metadata_dir.display();
            let found = found.display();
            return Err(Failure::failed(format!(
                "the metadata log is in {found}, but Kafka would look in {metadata_dir}"
            ))
            .advise(format!("set metadata.log.dir={found}")));
        }
        let mut log_dirs = Vec::new();
        for path in &config.cluster.log_dirs {
            log_dirs.push(read_dir(path, config)?);
        }
        let metadata_dir = read_dir(metadata_dir, config)?;

        // The metadata dir may be a log dir under another name, and can be locked only once.
        let mut paths = BTreeSet::new();
        for dir in log_dirs.iter().chain([&metadata_dir]) {
            paths.insert(dir.path.canonicalize().map_err(unreadable)?);
        }
        let mut locks = Vec::new();
        for path in &paths {
            let lock = dir::lock(&AnyDisk::OS, path).map_err(|error| {
                Failure::other("lock the data", &error).advise("stop all nodes first")
            })?;
            locks.push(lock);
        }

        // A dir keeps the salt of its journal until it is closed cleanly.
        if let Some(dir) = log_dirs.iter().find(|dir| dir.identity.journal_salt.is_some()) {
            return Err(Failure::failed(format!(
                "{} was not closed cleanly, and Kafka cannot read the records in its journal",
                dir.path.display()
            ))
            .advise("start the node, and stop it cleanly"));
        }
        let all = log_dirs.iter().chain([&metadata_dir]);
        if let Some(path) = dir::missing_sibling(&AnyDisk::OS, all).map_err(unreadable)? {
            return Err(Failure::failed(format!(
                "the log dir that was last at {path} is not in log.dirs, and Kafka would start its partitions empty"
            ))
            .advise("add it to log.dirs. If it is permanently lost, start the node once with log.dirs.lost"));
        }
        Ok(Self { metadata_dir, log_dirs, paths: paths.into_iter().collect(), locks })
    }

    /// Asserts the conditions from [`Self::open`] that every change to the files relies on.
    fn assert_releasable(&self) {
        assert_eq!(self.locks.len(), self.paths.len(), "all dirs are locked during a release");
        assert!(
            self.log_dirs.iter().all(|dir| dir.identity.journal_salt.is_none()),
            "no log dir has records that are only in its journal"
        );
    }

    fn metadata_dir(&self) -> &Path {
        &self.metadata_dir.path
    }

    /// Returns Sapwood's metadata log, or `None` if the node was adopted and has not joined a
    /// cluster since.
    fn log(&self) -> Result<Option<StoppedLog>, Failure> {
        let metadata_dir = self.metadata_dir();
        if raft::has_log(&AnyDisk::OS, metadata_dir) {
            return match StoppedLog::open(AnyDisk::OS, metadata_dir) {
                Ok(log) => Ok(Some(log)),
                // The node has created its log, but still has the metadata of its adoption.
                Err(_)
                    if Adopted::read(&AnyDisk::OS, metadata_dir).map_err(unreadable)?.is_some() =>
                {
                    Ok(None)
                }
                Err(error) => Err(Failure::other("read the metadata log", &error)),
            };
        }
        match AdoptionStage::of(&AnyDisk::OS, &self.log_dirs, &self.metadata_dir)
            .map_err(unreadable)?
        {
            AdoptionStage::Begun => Ok(None),
            AdoptionStage::NotBegun | AdoptionStage::Ambiguous => Err(Failure::failed(format!(
                "{} already belongs to Apache Kafka",
                metadata_dir.display()
            ))),
            AdoptionStage::Finished | AdoptionStage::NoLog => Err(Failure::failed(format!(
                "{} has no metadata log",
                metadata_dir.display()
            ))
            .advise(
                "start the node, so that it copies the log from the others, and stop it again",
            )),
        }
    }

    /// Removes the incomplete indexes, which Kafka would trust. It rebuilds missing ones.
    fn prune_indexes(&self, out: &mut dyn Write) -> Result<(), Failure> {
        self.assert_releasable();
        let mut removed = 0;
        for dir in &self.log_dirs {
            let is_partition =
                |name: &str| matches!(Subdir::parse(name), Some(Subdir::Partition(_)));
            let entries = AnyDisk::OS.list(&dir.path).map_err(unreadable)?;
            for entry in entries.iter().filter(|entry| entry.is_dir && is_partition(&entry.name)) {
                let path = dir.path.join(&entry.name);
                removed += remove_incomplete_indexes(&AnyDisk::OS, &path).map_err(|error| {
                    Failure::other(&format!("check the indexes in {}", path.display()), &error)
                })?;
            }
        }
        if removed > 0 {
            let segments = counted(removed, "segment");
            writeln!(
                out,
                "removed           the incomplete indexes of {segments}; Kafka rebuilds them"
            )?;
        }
        Ok(())
    }

    fn finish(&self, snapshot: &str) -> io::Result<()> {
        dir::finish_release(&AnyDisk::OS, self.metadata_dir(), &self.paths, snapshot)
    }
}

/// Reads the identity of a dir, which must exist and belong to this node.
fn read_dir(path: &Path, config: &BrokerConfig) -> Result<KafkaDir, Failure> {
    let owner = Owner {
        node_id: config.cluster.node_id,
        cluster_id: config.node.cluster_id.as_deref().and_then(ClusterId::new),
        // A release writes no identity, so this id is never stored.
        fresh_directory_id: DirectoryId::from_random(0),
    };
    let found = KafkaDir::read(&AnyDisk::OS, path, &owner);
    found.map_err(|error| Failure::other("read the data", &error))?.ok_or_else(|| {
        Failure::failed(format!("{} is missing or empty", path.display()))
            .advise("use the configuration that the node is started with, and mount all its disks")
    })
}

/// Refuses the directories in a log dir that Kafka cannot take over.
fn check_subdirs(log_dir: &Path) -> Result<(), Failure> {
    for entry in AnyDisk::OS.list(log_dir).map_err(unreadable)?.iter().filter(|entry| entry.is_dir)
    {
        let path = log_dir.join(&entry.name);
        let (problem, advice) = match Subdir::parse(&entry.name) {
            Some(Subdir::Partition(_))
                if swap::is_unfinished(&AnyDisk::OS, &path).map_err(unreadable)? =>
            {
                ("has an interrupted compaction", "start the node, and stop it cleanly")
            }
            Some(Subdir::Future(_)) => (
                "is an unfinished move between log directories",
                "start the node, and stop it when the move has finished",
            ),
            Some(Subdir::Trash(_)) => (
                "belongs to a purged topic",
                "remove it, or start the node and stop it a few seconds later",
            ),
            None if !OTHER_DIRS.contains(&entry.name.as_str()) => {
                ("is not a partition, so Kafka would not start", "move it out of the log directory")
            }
            _ => continue,
        };
        return Err(Failure::failed(format!("{} {problem}", path.display())).advise(advice));
    }
    Ok(())
}

/// Returns the voters for the snapshot. There are none if Kafka takes them from
/// `controller.quorum.voters`.
fn voters(config: &BrokerConfig, log: &StoppedLog) -> Result<Vec<Voter>, Failure> {
    let actual = log.voters();
    if config.cluster.voters.is_empty() {
        // A standalone broker has no controller listener.
        let members = log
            .members()
            .filter(|(id, member)| actual.contains_key(id) && !member.endpoints.is_empty());
        let voters = members.map(|(id, member)| Voter {
            id: member.node_id,
            directory: id.get(),
            endpoints: member.endpoints.clone(),
        });
        return Ok(voters.collect());
    }
    let actual: BTreeSet<NodeId> = actual.into_values().collect();
    if actual != config.cluster.voters.iter().map(|voter| voter.id).collect::<BTreeSet<_>>() {
        let actual = actual.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
        return Err(Failure::failed(format!(
            "controller.quorum.voters does not list exactly the voters, which are {actual}"
        ))
        .advise("correct the key on all nodes, because Kafka takes its voters from it"));
    }
    Ok(Vec::new())
}

/// Returns the position of the snapshot. Voters get the same one if and only if their logs end with
/// the same entry.
fn position(node: NodeId, log: &StoppedLog) -> Result<Position, Failure> {
    let (term, index) = log.end();
    let position = Position::of_voter(term, index).ok_or_else(|| {
        Failure::failed(format!("Raft term {term} exceeds Kafka's highest epoch"))
    })?;
    let is_voter = log.voters().into_values().any(|voter| voter == node);
    Ok(if is_voter { position } else { position.of_observer() })
}

fn summary(image: &Image) -> String {
    let acls: usize = image.acls().iter().map(|(_, entries)| entries.len()).sum();
    let topics = image.topics();
    let users = image.users().iter().count();
    format!(
        "topics: {}, partitions: {}, users: {users}, ACLs: {acls}",
        topics.len(),
        topics.partition_count()
    )
}

#[expect(clippy::needless_pass_by_value, reason = "the argument of `map_err`")]
fn unreadable(error: io::Error) -> Failure {
    Failure::other("read the data", &error)
}
