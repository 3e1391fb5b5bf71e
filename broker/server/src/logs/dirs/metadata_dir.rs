//! The location of the metadata dir, which may be one of the log dirs.

use std::path::{Path, PathBuf};

use config::BrokerConfig;
use storage::disk::AnyDisk;

/// Returns `metadata.log.dir`. The default is the entry of `log.dirs` that holds the metadata log,
/// or else the first entry.
pub fn path(disk: &AnyDisk, config: &BrokerConfig) -> PathBuf {
    let found = match config.controller.metadata_log_dir {
        Some(_) => None,
        None => config.cluster.log_dirs.iter().find(|path| raft::has_log(disk, path)),
    };
    found.unwrap_or(&config.cluster.metadata_log_dir).clone()
}

/// Returns whether two paths name the same directory.
pub fn is_same(one: &Path, other: &Path) -> bool {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.into());
    real(one) == real(other)
}
