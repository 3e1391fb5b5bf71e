//! The metadata dir: the directory for this node's metadata log. It is locked against other
//! processes.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::{BrokerConfig, InitialControllers};
use engine::metadata::Image;
use platform::Platform;
use raft::Adopted;
use storage::dir::{ClusterId, DirectoryId, LogDir, OpenError, Owner, refuse_foreign};
use storage::disk::{AnyDisk, Disk, read_file, write_file};

use super::bootstrap::BootstrapMetadata;
use super::error::StartError;
use crate::logs::dirs::metadata_dir::{is_same, path};
use crate::logs::dirs::{LogDirs, LogsError};

/// The open metadata dir, with the files that a first start needs.
#[derive(Debug)]
pub(super) struct MetadataDir {
    pub(super) path: PathBuf,
    /// True if the log already exists, or metadata was adopted for it.
    pub(super) has_log: bool,
    /// The metadata of Apache Kafka or of a backup, if this node has adopted it and has not joined
    /// its cluster yet.
    pub(super) adopted: Option<Arc<Adopted>>,
    /// The initial controllers, if the dir was formatted with them and has no log yet.
    pub(super) initial: Option<InitialControllers>,
    /// The initial users and feature levels of the cluster, if this node bootstraps it.
    pub(super) bootstrap: BootstrapMetadata,
    /// The open directory; `None` if the metadata dir is also one of the log dirs.
    separate: Option<LogDir>,
}

impl MetadataDir {
    /// Opens the dir at [`path`].
    pub(super) fn open(platform: &Platform, config: &BrokerConfig) -> Result<Self, OpenError> {
        let Platform { disk, random, .. } = platform;
        let log_dirs = &config.cluster.log_dirs;
        // All dirs are checked before the first one is written to.
        for path in log_dirs.iter().chain([&config.cluster.metadata_log_dir]) {
            refuse_foreign(disk, path)?;
        }
        let path = path(disk, config);
        let owner = || Owner {
            node_id: config.cluster.node_id,
            cluster_id: config.node.cluster_id.as_deref().and_then(ClusterId::new),
            fresh_directory_id: DirectoryId::from_random(random.uuid().as_u128()),
        };
        let separate = if log_dirs.iter().any(|dir| is_same(dir, &path)) {
            None
        } else {
            Some(LogDir::open(disk, &path, &owner())?)
        };
        let operation = "read the adopted metadata";
        let unreadable = |error| OpenError::Io { path: path.clone(), operation, error };
        let adopted = Adopted::read(disk, &path).map_err(unreadable)?.map(Arc::new);
        let has_log = raft::has_log(disk, &path) || adopted.is_some();
        let initial = if has_log { None } else { initial_controllers(disk, &path)? };
        // A log does not prove that the cluster exists: the node may have stopped while it waited
        // for the others. An existing cluster ignores the bootstrap metadata.
        let bootstrap = if adopted.is_some() {
            BootstrapMetadata::default()
        } else {
            BootstrapMetadata::read(disk, &path)?
                .with_users(config.node.initial_scram_users.as_ref())
        };
        Ok(Self { has_log, adopted, initial, bootstrap, path, separate })
    }

    /// Returns the dir's id, which identifies this node among the controllers.
    pub(super) fn directory_id(&self, logs: &LogDirs) -> DirectoryId {
        let dir = self.separate.as_ref();
        let dir = dir.or_else(|| logs.stores().find(|dir| is_same(dir.path(), &self.path)));
        let id = dir.and_then(|dir| dir.identity().directory_id);
        id.expect("the metadata dir is open, and an open dir has an id")
    }

    /// Returns the dir's id, unless it is one of the log dirs.
    pub(super) fn separate_id(&self) -> Option<DirectoryId> {
        self.separate.as_ref()?.identity().directory_id
    }

    /// Completes an adoption or a restore, now that the node has the metadata of its cluster.
    ///
    /// A cluster that has none of the adopted topics was created empty, and would make this node
    /// set all its partitions aside. A restore is identified by its backup generations: with
    /// another one, the replicas would have different records at the same offsets.
    pub(super) fn finish_adoption(
        &mut self,
        disk: &AnyDisk,
        image: &Image,
    ) -> Result<(), StartError> {
        let Some(adopted) = self.adopted.take() else { return Ok(()) };
        if !image.remote().has_generations_of(adopted.image.remote()) {
            return Err(StartError::OtherRestore);
        }
        let topics = adopted.image.topics();
        let is_known = topics.iter().any(|topic| image.topics().by_id(topic.id).is_some());
        if !is_known && !topics.is_empty() && !adopted.is_restored() {
            return Err(StartError::NotAdopted);
        }
        Ok(Adopted::remove(disk, &self.path)?)
    }

    /// Marks this dir and all log dirs as belonging to the cluster.
    pub(super) fn join(&mut self, logs: &mut LogDirs, cluster_id: &str) -> Result<(), LogsError> {
        logs.join(cluster_id)?;
        match (&mut self.separate, ClusterId::new(cluster_id)) {
            (Some(separate), Some(cluster_id)) => Ok(separate.join(&cluster_id)?),
            _ => Ok(()),
        }
    }
}

/// The file in which `kafka-storage.sh format` stores the initial controllers.
const INITIAL_CONTROLLERS: &str = "sapwood-initial-controllers";

/// Stores the initial controllers in a metadata dir that has no log yet.
pub fn set_initial_controllers(dir: &Path, controllers: &InitialControllers) -> io::Result<()> {
    let text = format!("{controllers}\n");
    write_file(&AnyDisk::OS, &dir.join(INITIAL_CONTROLLERS), text.as_bytes())?;
    AnyDisk::OS.sync_dir(dir)
}

fn initial_controllers(
    disk: &AnyDisk,
    dir: &Path,
) -> Result<Option<InitialControllers>, OpenError> {
    let operation = "read sapwood-initial-controllers";
    let failed = |error| OpenError::Io { path: dir.into(), operation, error };
    let text = match read_file(disk, &dir.join(INITIAL_CONTROLLERS)) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed(error)),
    };
    let controllers = InitialControllers::parse(&String::from_utf8_lossy(&text));
    controllers
        .map(Some)
        .map_err(|reason| failed(io::Error::new(io::ErrorKind::InvalidData, reason)))
}
