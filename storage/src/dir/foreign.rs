//! Refuses directories with data that Sapwood did not write. The check runs before Sapwood changes
//! anything in them.

use std::io;
use std::path::Path;

use super::{LOCK_FILE_NAME, OpenError, apache_kafka, identity, restore};
use crate::disk::{AnyDisk, DirEntry, Disk, TEMPORARY_SUFFIX};

/// The directory in which `sapwood dev` keeps its clusters, inside the log dir of its single
/// broker. No partition can have this name.
pub const DEV_CLUSTERS_DIR: &str = "dev.clusters";

/// Refuses a directory with another program's data, or with an unfinished restore. Changes nothing.
///
/// # Errors
/// [`OpenError::ApacheKafka`], [`OpenError::NotEmpty`], [`OpenError::Restoring`], or an I/O error.
pub fn refuse_foreign(disk: &AnyDisk, path: &Path) -> Result<(), OpenError> {
    let failed = |operation| move |error| OpenError::Io { path: path.into(), operation, error };
    let evidence = apache_kafka::evidence(disk, path).map_err(failed("check its owner"))?;
    if let Some(evidence) = evidence {
        return Err(OpenError::ApacheKafka { path: path.into(), evidence });
    }
    match disk.list(path) {
        Ok(entries) if entries.iter().any(|entry| entry.name == restore::MARKER_FILE_NAME) => {
            Err(OpenError::Restoring { path: path.into() })
        }
        Ok(entries) => refuse_unidentified(path, &entries),
        // Taking the lock creates the directory.
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(failed("list the directory")(error)),
    }
}

/// Refuses a directory that is not empty and has no `meta.properties`.
pub(super) fn refuse_unidentified(path: &Path, entries: &[DirEntry]) -> Result<(), OpenError> {
    if entries.iter().any(|entry| entry.name == identity::FILE_NAME) {
        return Ok(());
    }
    match entries.iter().find(|entry| !is_allowed_in_empty_dir(&entry.name)) {
        Some(entry) => Err(OpenError::NotEmpty { path: path.into(), found: entry.name.clone() }),
        None => Ok(()),
    }
}

/// Returns whether an interrupted first start, a new file system or `sapwood dev` may have left
/// this file.
pub(super) fn is_allowed_in_empty_dir(name: &str) -> bool {
    [LOCK_FILE_NAME, "lost+found", DEV_CLUSTERS_DIR].contains(&name)
        || name.ends_with(TEMPORARY_SUFFIX)
}
