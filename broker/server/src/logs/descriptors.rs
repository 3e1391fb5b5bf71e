//! The file descriptor limit of this process: half of the descriptors are for the logs, half for
//! connections.

use storage::files::Budget;

/// Returns the budget for open files and memory maps of the logs.
pub(super) fn budget() -> Budget {
    let default = Budget::default();
    Budget { files_max: default.files_max.min(file_limit() / 2), ..default }
}

/// Returns the maximum number of segments that may stay open because they wait for a checkpoint of
/// the journal.
pub(super) fn unsynced_files_max() -> usize {
    file_limit() / 2
}

/// Returns the process's limit on open files, which an operator can raise while it runs.
pub(crate) fn file_limit() -> usize {
    let limit = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    limit.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX))
}
