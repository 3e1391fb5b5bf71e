//! Space: everything that frees it (docs/decisions/deletion.md).
//!
//! [`retention`], [`budgets`] and [`pressure`] propose to delete records, and [`deletion`] applies
//! the engine's rule to each proposal. The [`trash`] purges deleted topics, and the [`cleaner`]
//! compacts logs. [`quotas`] measures the disk usage of each tenant.
//!
//! Records are deleted in three steps:
//!
//! 1. The leader advances the log start, and its followers copy it. If the log is uploaded, the
//!    [metadata](super::remote) must have the new start first.
//! 2. The next pass of [`retention`] detaches the segments before that start from the log.
//! 3. Their files are [removed](removals) after `file.delete.delay.ms`.

mod budgets;
pub(super) mod cleaner;
mod deleted_logs;
mod deleted_topics;
mod deletion;
pub(super) mod evictable;
mod pressure;
mod quotas;
mod reclaim;
pub(super) mod removals;
pub(super) mod retention;
mod stored;
mod trash;
mod undeleted;

use std::sync::Arc;
use std::time::Duration;

use platform::Tasks;

pub(crate) use self::quotas::StorageUsage;
pub(crate) use self::stored::StoredBytes;
use super::Partitions;

/// The interval at which the free space is checked.
pub(super) const SPACE_CHECK: Duration = Duration::from_secs(1);

/// Starts the tasks. Retention is a part of the [maintenance](super::maintenance) of each log dir.
pub(super) fn start(partitions: &Arc<Partitions>, tasks: &Tasks, stored: &StoredBytes) {
    for log_dir in partitions.dirs.ids() {
        tasks.spawn_restartable("the handling of disk pressure", partitions, move |partitions| {
            pressure::run(partitions, log_dir)
        });
    }
    let stored = stored.clone();
    tasks.spawn_restartable("the trash", partitions, move |partitions| {
        trash::run(partitions, stored.clone())
    });
    tasks.spawn_restartable("the transactions of undeleted partitions", partitions, undeleted::run);
    tasks.spawn_restartable("the budgets", partitions, budgets::run);
    if partitions.config().log.cleaner_enable {
        tasks.spawn_restartable("the cleaner", partitions, cleaner::run);
    }
}
