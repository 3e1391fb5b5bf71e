//! Siblings: each log dir of a broker lists all of the broker's log dirs, and the location of its
//! metadata log.
//!
//! Suppose that a broker starts without one of its log dirs, because a disk is not mounted or a
//! line is missing in `log.dirs`. It would find no trace of that dir's partitions, and would
//! recreate them empty in another dir, silently losing data. Each dir therefore lists the IDs of
//! all dirs, and the broker refuses to start without one of them. It also refuses to start without
//! the metadata log: no topic would be known, and every partition would be set aside. The paths are
//! used only in error messages, since a dir may be remounted at another path.
//!
//! ```text
//! 4_4QedThQ2iamiPueYyk8Q /var/lib/sapwood/a
//! Pj8QmLwUQ3-0Ch9TqZ9X0g /var/lib/sapwood/b
//! metadata /var/lib/sapwood/a
//! ```
//!
//! If the metadata log has a dir of its own, the line `metadata.id ID` identifies that dir.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use super::{DirectoryId, KafkaDir, LogDir};
use crate::checkpoint::{read_if_exists, replace};
use crate::disk::{AnyDisk, Disk, if_exists};

/// The name of the file in each log dir.
pub const SIBLINGS_FILE_NAME: &str = "sapwood-log-dirs";

/// The first word of the line for the metadata log.
const METADATA: &str = "metadata";

/// The first word of the line with the id of a separate `metadata.log.dir`.
const METADATA_ID: &str = "metadata.id";

/// The warning for a missing dir that also held the metadata log.
const HAD_METADATA: &str = ". It also held the metadata log: a node of a cluster copies that from \
    the other controllers, but a single broker loses its topics, and sets all partitions aside";

/// The reason why a broker cannot start with these log dirs.
#[derive(Debug, thiserror::Error)]
pub enum SiblingsError {
    /// A log dir is missing.
    #[error(
        "the log dir that was last at {} (directory.id={id}) is missing, and without it its \
         partitions would start empty. Mount it, and add it to log.dirs. If it is lost permanently, \
         set log.dirs.lost={id} to start without its data{}",
        last_path,
        if *had_metadata { HAD_METADATA } else { "" }
    )]
    Missing {
        /// Its id.
        id: DirectoryId,
        /// The path where it was when the broker last started.
        last_path: String,
        /// True if the metadata log is missing with it.
        had_metadata: bool,
    },
    /// A log dir that was declared lost is present.
    #[error(
        "log.dirs.lost names {id}, but that log dir is present at {path}. Remove the id from \
         log.dirs.lost to keep the dir, or remove the dir from log.dirs"
    )]
    NotLost {
        /// Its id.
        id: DirectoryId,
        /// Its path.
        path: String,
    },
    /// The metadata log is missing.
    #[error(
        "the metadata log that was last in {last_path} is missing: without it no topic is known, \
         and all partitions would be set aside. Mount that directory, or set metadata.log.dir to \
         its new location. If it is lost permanently, {}",
        without_metadata(*id)
    )]
    NoMetadata {
        /// The id of its dir, if that is not a log dir and the list has the id.
        id: Option<DirectoryId>,
        /// The path where it was when the broker last started.
        last_path: String,
    },
    /// An I/O error.
    #[error("log dir {}: cannot {operation} {}: {error}", path.display(), SIBLINGS_FILE_NAME)]
    Io {
        /// The log dir.
        path: PathBuf,
        /// The operation that failed.
        operation: &'static str,
        /// The underlying error.
        #[source]
        error: io::Error,
    },
}

/// Says how to start without the metadata log.
fn without_metadata(id: Option<DirectoryId>) -> String {
    match id {
        Some(id) => format!(
            "set log.dirs.lost={id} to start without it: a node of a cluster copies it from the other controllers, but a single \
             broker loses its topics"
        ),
        None => format!(
            "start a node of a cluster with empty log dirs. For a single broker, delete the file {SIBLINGS_FILE_NAME} in every log \
             dir, and create the topics again"
        ),
    }
}

/// Checks that the metadata log and every log dir that the broker had at its last start are still
/// present, except for the dirs whose IDs are in `lost`. Returns the last paths of the dirs whose
/// loss it has accepted.
///
/// After a loss, the remaining dirs lose their lists, which makes them
/// [blank](super::Freshness::Blank). The broker then reports every replica that it cannot find as
/// incomplete, even if it crashes before that.
///
/// # Errors
/// [`SiblingsError`].
pub fn check_siblings(
    dirs: &[&LogDir],
    has_metadata: bool,
    lost: &[String],
) -> Result<BTreeSet<String>, SiblingsError> {
    let is_lost = |id: &DirectoryId| lost.contains(&id.to_string());
    // Otherwise a stale setting would later hide the fact that this disk is not mounted.
    if let Some((id, path)) = present(dirs).into_iter().find(|(id, _)| is_lost(id)) {
        return Err(SiblingsError::NotLost { id, path });
    }
    let mut lost_paths = BTreeSet::new();
    for error in missing(dirs, has_metadata, is_lost)? {
        match error {
            SiblingsError::Missing { id, last_path, .. }
            | SiblingsError::NoMetadata { id: Some(id), last_path }
                if is_lost(&id) =>
            {
                lost_paths.insert(last_path);
            }
            error => return Err(error),
        }
    }
    if !lost_paths.is_empty() {
        for dir in dirs {
            let removed = if_exists(dir.disk().remove_file(&dir.path().join(SIBLINGS_FILE_NAME)));
            removed.map_err(failed(dir, "remove"))?;
            dir.disk().sync_dir(dir.path()).map_err(failed(dir, "remove"))?;
        }
    }
    Ok(lost_paths)
}

/// Returns an error for each dir that is listed but missing, and for a metadata log that is missing
/// on its own.
fn missing(
    dirs: &[&LogDir],
    has_metadata: bool,
    is_lost: impl Fn(&DirectoryId) -> bool,
) -> Result<Vec<SiblingsError>, SiblingsError> {
    let present = present(dirs);
    let mut missing = Vec::new();
    for dir in dirs {
        let text = read(dir)?;
        let lines = || text.lines().filter_map(|line| line.split_once(' '));
        let value = |key: &str| lines().find(|(what, _)| *what == key).map(|(_, value)| value);
        let metadata_id = value(METADATA_ID).and_then(|id| id.parse::<DirectoryId>().ok());
        if let Some(id) = metadata_id.filter(|id| has_metadata && is_lost(id)) {
            return Err(SiblingsError::NotLost {
                id,
                path: value(METADATA).unwrap_or_default().into(),
            });
        }
        let mut metadata = value(METADATA).filter(|_| !has_metadata);
        for (id, path) in listed(&text) {
            if !present.contains_key(&id) {
                let had_metadata = metadata.take_if(|last| *last == path).is_some();
                missing.push(SiblingsError::Missing { id, last_path: path.into(), had_metadata });
            }
        }
        if let Some(path) = metadata {
            missing.push(SiblingsError::NoMetadata { id: metadata_id, last_path: path.into() });
        }
    }
    Ok(missing)
}

/// Returns the last path of a log dir that these dirs of a stopped node list, but that is not among
/// them.
///
/// # Errors
/// An I/O error.
pub fn missing_sibling<'a>(
    disk: &AnyDisk,
    dirs: impl Iterator<Item = &'a KafkaDir> + Clone,
) -> io::Result<Option<String>> {
    let present: BTreeSet<_> = dirs.clone().filter_map(|dir| dir.identity.directory_id).collect();
    for dir in dirs {
        let bytes = read_if_exists(disk, &dir.path.join(SIBLINGS_FILE_NAME))?.unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        if let Some((_, path)) = listed(&text).find(|(id, _)| !present.contains(id)) {
            return Ok(Some(path.into()));
        }
    }
    Ok(None)
}

/// Returns the log dirs in the file's text. Invalid lines are ignored: the file is replaced as a
/// whole, and a manual edit must not keep the broker from starting.
fn listed(text: &str) -> impl Iterator<Item = (DirectoryId, &str)> {
    let lines = text.lines().filter_map(|line| line.split_once(' '));
    lines.filter_map(|(id, path)| Some((id.parse().ok()?, path)))
}

/// Writes the list of siblings into each dir. Call this once the metadata log exists. `metadata_id`
/// is the id of its dir, unless that is one of `dirs`.
///
/// # Errors
/// [`SiblingsError::Io`].
pub fn record_siblings(
    dirs: &[&LogDir],
    metadata_log_dir: &Path,
    metadata_id: Option<DirectoryId>,
) -> Result<(), SiblingsError> {
    let now = to_text(present(dirs), metadata_log_dir, metadata_id);
    for dir in dirs {
        if read(dir)? != now {
            replace(dir.disk(), dir.path(), SIBLINGS_FILE_NAME, now.as_bytes())
                .map_err(failed(dir, "write"))?;
        }
    }
    Ok(())
}

/// Formats the content of the file.
pub(super) fn to_text(
    dirs: BTreeMap<DirectoryId, String>,
    metadata_log_dir: &Path,
    metadata_id: Option<DirectoryId>,
) -> String {
    let lines = dirs.into_iter().map(|(id, path)| format!("{id} {path}\n"));
    let metadata = format!("{METADATA} {}\n", metadata_log_dir.display());
    let id = metadata_id.map(|id| format!("{METADATA_ID} {id}\n"));
    lines.chain([metadata]).chain(id).collect()
}

fn present(dirs: &[&LogDir]) -> BTreeMap<DirectoryId, String> {
    let known =
        |dir: &&LogDir| Some((dir.identity().directory_id?, dir.path().display().to_string()));
    dirs.iter().filter_map(known).collect()
}

/// Reads the file's text, which is empty if the file does not exist.
fn read(dir: &LogDir) -> Result<String, SiblingsError> {
    let bytes = read_if_exists(dir.disk(), &dir.path().join(SIBLINGS_FILE_NAME));
    let bytes = bytes.map_err(failed(dir, "read"))?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn failed(dir: &LogDir, operation: &'static str) -> impl FnOnce(io::Error) -> SiblingsError {
    let path = dir.path().to_owned();
    move |error| SiblingsError::Io { path, operation, error }
}
