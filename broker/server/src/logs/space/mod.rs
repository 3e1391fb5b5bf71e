//! Space: everything that frees it (docs/decisions/deletion.md).
//!
//! [`retention`], [`budgets`] and [`pressure`] propose to delete records, and [`deletion`] applies the engine's rule to each proposal. The
//! [`trash`] erases deleted topics, and the [`cleaner`] compacts logs. [`quotas`] measures what each tenant takes.

mod budgets;
pub(super) mod cleaner;
mod deleted_topics;
mod deletion;
mod pressure;
mod quotas;
mod reclaim;
pub(super) mod removals;
pub(super) mod retention;
mod trash;
mod undeleted;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use engine::metadata::QuotaEntity;
use platform::Tasks;

use super::Partitions;

/// The interval at which the free space is checked.
pub(super) const SPACE_CHECK: Duration = Duration::from_secs(1);

/// The bytes that live topics take on this broker, for each storage quota.
pub(crate) type StoredBytes = Arc<ArcSwap<BTreeMap<QuotaEntity, u64>>>;

/// Starts the tasks. Retention is a part of the [upkeep](super::upkeep) of each log dir.
pub(super) fn start(partitions: &Arc<Partitions>, tasks: &Tasks, stored: &StoredBytes) {
    for log_dir in partitions.dirs.ids() {
        tasks.restarted("the relief of a disk", partitions, move |it| pressure::run(it, log_dir));
    }
    let stored = Arc::clone(stored);
    tasks.restarted("the trash", partitions, move |it| trash::run(it, Arc::clone(&stored)));
    tasks.restarted("the settling of undeleted partitions", partitions, undeleted::run);
    tasks.restarted("the budgets", partitions, budgets::run);
    if partitions.config().log.cleaner_enable {
        tasks.restarted("the cleaner", partitions, cleaner::run);
    }
}
