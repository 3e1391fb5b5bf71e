//! The directories of the Kafka node, and the checks of their identities, owners, locks and free
//! space.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use cli::output::size;
use config::{BrokerConfig, Problem};
use rustix::fs::{Access, access};
use rustix::process::geteuid;
use server::logs::dirs::metadata_dir::{self, is_same};
use storage::dir::{
    self, AdoptionStage, ClusterId, DirectoryId, KEPT_METADATA_DIR, KafkaDir, LOCK_FILE_NAME,
    METADATA_DIR, OpenError, Owner,
};
use storage::disk::{AnyDisk, AnyFile, Disk, DiskFile, OpenMode};
use uuid::Uuid;

/// The free space that the metadata log needs at its first start, even if `storage.min.free.bytes`
/// is lower.
const FREE_BYTES_MIN: u64 = 32 << 20;

/// The directories of the Kafka node that is being adopted.
pub(super) struct Dirs {
    /// The entries of `log.dirs`, without empty ones.
    pub(super) logs: Vec<KafkaDir>,
    /// The dir with the metadata log, which may be one of `logs`.
    pub(super) metadata: KafkaDir,
    /// True if another process uses a dir.
    pub(super) is_in_use: bool,
    /// The locks of a real run.
    locks: Vec<AnyFile>,
}

impl Dirs {
    /// Reads and checks the dirs. A real run also locks them.
    pub(super) fn open(
        config: &BrokerConfig,
        is_dry_run: bool,
        problems: &mut Vec<Problem>,
    ) -> Result<Self, Problem> {
        let mut dirs = Self::read(config)?;
        let mut paths: Vec<PathBuf> = dirs.logs.iter().map(|dir| dir.path.clone()).collect();
        if !paths.contains(&dirs.metadata.path) {
            paths.push(dirs.metadata.path.clone());
        }
        let free_min = FREE_BYTES_MIN.max(config.log.storage_min_free_bytes as u64);
        for path in &paths {
            let foreign = check_owner(path);
            // A lock file of the wrong user would keep Kafka from starting again.
            let may_create = !is_dry_run && foreign.is_none();
            problems.extend(foreign);
            problems.extend(check_space(path, free_min));
            match lock(path, may_create) {
                Ok(Some(lock)) if !is_dry_run => dirs.locks.push(lock),
                // A dry run only tests the lock, so that it never keeps Kafka from starting.
                Ok(_) => {}
                Err(OpenError::Locked { .. }) => {
                    dirs.is_in_use = true;
                    let holder = holders(&path.join(LOCK_FILE_NAME)).first().copied();
                    let holder =
                        holder.map_or("another process".into(), |id| format!("process {id}"));
                    problems.push(in_use(path, format!("{holder} holds its lock")));
                }
                Err(error) => problems.push(unusable(&error)),
            }
        }
        if !cfg!(target_os = "linux") {
            problems.push(Problem::error(
                "cannot check that Kafka has stopped",
                "the check needs Linux's /proc",
                "Run this command on Linux",
            ));
        }
        // In early releases of Kafka, a node that is only a controller takes no lock.
        let log = dirs.metadata.path.join(METADATA_DIR);
        if !dirs.is_in_use
            && let Some(id) = holders(&log).into_iter().find(|id| is_java(*id))
        {
            dirs.is_in_use = true;
            problems.push(in_use(&log, format!("process {id} has opened a file in it")));
        }
        Ok(dirs)
    }

    /// Reads the identities of the dirs. All must belong to this node and to one cluster.
    fn read(config: &BrokerConfig) -> Result<Self, Problem> {
        let path = metadata_dir::path(&AnyDisk::OS, config);
        let configured = config.node.cluster_id.as_deref().and_then(ClusterId::new);
        let cluster_id = configured.or_else(|| dir::cluster_of(&AnyDisk::OS, &path));
        let read = |path: &Path| {
            let owner = Owner {
                node_id: config.cluster.node_id,
                cluster_id: cluster_id.clone(),
                fresh_directory_id: DirectoryId::from_random(Uuid::new_v4().as_u128()),
            };
            KafkaDir::read(&AnyDisk::OS, path, &owner).map_err(|error| unusable(&error))
        };
        let mut logs = Vec::new();
        for path in &config.cluster.log_dirs {
            if let Some(dir) = read(path)? {
                logs.push(dir);
            }
        }
        let metadata = match logs.iter().find(|dir| is_same(&dir.path, &path)) {
            Some(dir) => dir.clone(),
            None => read(&path)?.ok_or_else(|| no_log(&path))?,
        };
        Ok(Self { logs, metadata, is_in_use: false, locks: Vec::new() })
    }

    /// Returns whether this process holds locks, and has found no other user of the dirs.
    pub(super) fn are_locked(&self) -> bool {
        !self.is_in_use && !self.locks.is_empty()
    }

    /// Returns the cluster that all dirs belong to.
    pub(super) fn cluster_id(&self) -> &str {
        self.metadata.identity.cluster_id.as_ref().expect("Kafka's dirs have a cluster id").as_str()
    }

    /// Returns the directory of Kafka's metadata log.
    pub(super) fn metadata_log(&self) -> Result<PathBuf, Problem> {
        let path = &self.metadata.path;
        let stage = AdoptionStage::of(&AnyDisk::OS, &self.logs, &self.metadata);
        match stage.map_err(|error| unreadable(path, &error))? {
            AdoptionStage::NotBegun => Ok(path.join(METADATA_DIR)),
            // An interrupted adoption has renamed the log already.
            AdoptionStage::Begun => Ok(path.join(KEPT_METADATA_DIR)),
            AdoptionStage::NoLog => Err(no_log(path)),
            AdoptionStage::Finished => Err(Problem::error(
                format!("{} already belongs to Sapwood", path.display()),
                "a node has been started with it",
                "Start the node with `sapwood server start`",
            )),
            AdoptionStage::Ambiguous => Err(Problem::error(
                format!("{} has both {METADATA_DIR} and {KEPT_METADATA_DIR}", path.display()),
                "Kafka was started after an adoption, and may have begun an empty metadata log",
                format!(
                    "Keep the log that has your topics, as {METADATA_DIR}, and move the other one out of the directory"
                ),
            )),
        }
    }
}

/// Returns the problem for a file or directory that cannot be read.
pub(super) fn unreadable(path: &Path, error: &io::Error) -> Problem {
    let what = format!("{} cannot be read", path.display());
    Problem::error(what, error.to_string(), "Check the disk and the permissions")
}

fn unusable(error: &OpenError) -> Problem {
    let remedy = "Run the command with the configuration and the user of the Kafka node";
    Problem::error("a directory cannot be adopted", error.to_string(), remedy)
}

fn no_log(path: &Path) -> Problem {
    Problem::error(
        format!("{} has no metadata log from Apache Kafka", path.display()),
        "Kafka has never run with this directory",
        "Set log.dirs and metadata.log.dir to Kafka's directories. A new node needs no adoption: start it with empty directories",
    )
}

/// Takes the lock of a dir. Returns `None` if the lock file is missing and must not be created.
fn lock(path: &Path, may_create: bool) -> Result<Option<AnyFile>, OpenError> {
    if may_create {
        return dir::lock(&AnyDisk::OS, path).map(Some);
    }
    let failed = |error| OpenError::Io { path: path.into(), operation: "test its lock", error };
    let file = match AnyDisk::OS.open(&path.join(LOCK_FILE_NAME), OpenMode::Write) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(failed)?,
    };
    if file.try_lock().map_err(failed)? {
        Ok(Some(file))
    } else {
        Err(OpenError::Locked { path: path.into() })
    }
}

fn in_use(path: &Path, reason: String) -> Problem {
    Problem::error(format!("{} is in use", path.display()), reason, "Stop all nodes of the cluster")
}

/// Returns the ids of the processes that have opened this file, or a file in this directory, as far
/// as this user can see them.
fn holders(path: &Path) -> Vec<u32> {
    let (Ok(path), Ok(processes)) = (path.canonicalize(), fs::read_dir("/proc")) else {
        return Vec::new();
    };
    let mut process_ids = Vec::new();
    for process in processes.flatten() {
        let Ok(id) = process.file_name().to_string_lossy().parse::<u32>() else { continue };
        // The process may have exited, or belong to another user.
        let Ok(descriptors) = fs::read_dir(process.path().join("fd")) else { continue };
        for descriptor in descriptors.flatten() {
            if fs::read_link(descriptor.path()).is_ok_and(|file| file.starts_with(&path)) {
                process_ids.push(id);
                break;
            }
        }
    }
    process_ids
}

fn is_java(process: u32) -> bool {
    fs::read(format!("/proc/{process}/comm")).is_ok_and(|name| name == b"java\n")
}

fn check_owner(path: &Path) -> Option<Problem> {
    let (file, owner) = foreign_file(path, 2)?;
    Some(Problem::error(
        format!("{} belongs to user {owner}", file.display()),
        format!(
            "this command runs as user {}, and the node must be able to write all files",
            geteuid().as_raw()
        ),
        format!(
            "Run the command and the node as user {owner}, or change the owner of {} with `chown -R`",
            path.display()
        ),
    ))
}

/// Returns a file of another user, with that user's id. Looks `depth` levels below `path`.
///
/// A file that this user can write through its group passes, as on a Kubernetes volume. Root gets
/// no such exception: it can write all files, but the owner could not write the files that root
/// creates.
fn foreign_file(path: &Path, depth: u8) -> Option<(PathBuf, u32)> {
    let me = geteuid();
    let info = fs::metadata(path).ok()?;
    if info.uid() != me.as_raw() && (me.is_root() || access(path, Access::WRITE_OK).is_err()) {
        return Some((path.into(), info.uid()));
    }
    let depth = depth.checked_sub(1).filter(|_| info.is_dir())?;
    let entries = fs::read_dir(path).ok()?.flatten();
    let mut entries = entries.filter(|entry| entry.file_name() != "lost+found");
    entries.find_map(|entry| foreign_file(&entry.path(), depth))
}

fn check_space(path: &Path, free_min: u64) -> Option<Problem> {
    match AnyDisk::OS.free_bytes(path) {
        Ok(free) if free >= free_min => None,
        Ok(free) => Some(Problem::error(
            format!("the disk of {} is nearly full", path.display()),
            format!("{} are free, but the node needs {}", size(free), size(free_min)),
            "Free some space; see also storage.min.free.bytes",
        )),
        Err(error) => Some(unreadable(path, &error)),
    }
}
