//! The tasks of share groups: one [`driver`] for each share-partition that this broker leads, one
//! that prunes `__share_group_state`, and one that sends [`hints`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use platform::Tasks;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::Queues;
use super::{driver, hints};

/// The number of new records in a partition of `__share_group_state` at which it is pruned early,
/// so that it loads quickly.
const PRUNE_RECORDS: i64 = 100_000;
/// The interval at which the partitions are checked for that.
const PRUNE_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// Starts the tasks.
pub(crate) fn start(queues: &Arc<Queues>, tasks: &Tasks) {
    tasks.spawn_critical("the delivery to share groups", drive(Arc::clone(queues)));
    tasks.spawn_restartable("the pruning of share states", queues, prune);
    tasks.spawn_restartable("the sending of backlog hints", queues, hints::send);
}

/// Starts the drivers, and tells them of new metadata. Runs until it is aborted, which also aborts
/// the drivers.
async fn drive(queues: Arc<Queues>) {
    let mut drivers = JoinSet::new();
    let mut images = queues.node.controller.subscribe();
    let mut seen = Arc::clone(&images.borrow_and_update());
    loop {
        tokio::select! {
            biased;
            // A driver that panics closes its share-partition, and the next fetch loads it again.
            Some(_) = drivers.join_next() => {}
            new = queues.take_new() => for share in new {
                drivers.spawn(platform::wakes::tracked(driver::run(Arc::clone(&queues), share)));
            },
            Ok(()) = images.changed() => {
                let image = Arc::clone(&images.borrow_and_update());
                queues.follow_metadata(&seen, &image);
                seen = image;
            }
        }
    }
}

/// Prunes the partitions that have new records, and drops the metrics of groups that have been
/// absent for two intervals.
async fn prune(queues: Arc<Queues>) {
    let interval = queues.node.config().queues.state_topic_prune_interval;
    let mut pruned = BTreeMap::new();
    let mut due_at = Instant::now() + interval;
    let mut present = [const { BTreeSet::new() }; 2];
    loop {
        sleep(interval.min(PRUNE_CHECK_INTERVAL)).await;
        present[1].extend(queues.groups());
        let is_due = Instant::now() >= due_at;
        if is_due {
            due_at = Instant::now() + interval;
            queues
                .node
                .metrics
                .forget_queues(|group| present.iter().all(|groups| !groups.contains(group)));
            present[0] = std::mem::take(&mut present[1]);
        }
        for hosted in queues.coordinators.share_state_logs() {
            let (index, Ok(offsets)) =
                (hosted.id.partition, hosted.lock_briefly().map(|it| it.offsets()))
            else {
                continue;
            };
            let new = offsets.end.get() - pruned.get(&index).unwrap_or(&offsets.start).get();
            if new >= PRUNE_RECORDS
                || (is_due && (new != 0 || queues.coordinators.has_share_orphans(index)))
            {
                match queues.coordinators.prune_share_states(index).await {
                    Ok(end) => drop(pruned.insert(index, end)),
                    Err(code) => {
                        tracing::debug!(partition = %hosted.id, %code, "cannot prune the state of share groups")
                    }
                }
            }
        }
    }
}
