//! Disk pressure: frees space on a file system that is fuller than `log.dir.usage.max.percent`.
//!
//! Regular retention has run by then. This module purges deleted topics, oldest first. If that is not enough, it deletes the oldest
//! segments of the topics that have opted in with `retention.min.ms`. Space comes free a moment later, so each round counts everything
//! that is still on the disk, and arrives at the same decisions as the last one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use engine::controller::PurgeTopics;
use engine::metadata::{Image, QuotaEntity, QuotaKey};
use engine::partition::budget::{Excess, oldest_segments};
use futures::future::join_all;
use protocol::extension::{FreeSpace, NewStart};
use protocol::ids::{NodeId, TopicId};
use tracing::warn;

use super::budgets::call;
use crate::node::Broker;
use crate::node::partitions::logs::TrashedCopy;
use crate::node::partitions::topic::BUDGET_SEGMENT_BYTES_MIN;

/// The time for which a round waits for the controller.
const CONTROLLER_WAIT: Duration = Duration::from_secs(2);

/// Tries to free `excess` bytes in a log dir.
pub(super) async fn relieve(broker: &Arc<Broker>, log_dir: usize, excess: u64) {
    let excess = purge_trash(broker, log_dir, excess).await;
    let Ok(requests) =
        broker.blocking(move |broker| broker.plan_early_deletions(log_dir, excess)).await
    else {
        return;
    };
    broker.partitions.disk_space.set_squeezed(log_dir, !requests.is_empty());
    let replica = broker.node_id.get();
    let send = |(leader, partitions)| {
        call(broker, leader, FreeSpace { replica, partitions }, Broker::free_space)
    };
    join_all(requests.into_iter().map(send)).await;
}

/// Returns the storage quotas that are exceeded on this broker if deleted topics count too.
fn over_quota(broker: &Broker, image: &Image) -> BTreeSet<QuotaEntity> {
    let (mut stored, mut exceeded) =
        (BTreeMap::clone(&broker.access.quotas.stored.load()), BTreeSet::new());
    for copy in broker.partitions.logs.trashed() {
        let Some(trashed) = image.trash().get(copy.log.topic_id) else { continue };
        for (quota, entity) in image.quotas().of_topic(QuotaKey::Storage, &trashed.topic.name) {
            let bytes = stored.entry(entity.clone()).or_default();
            *bytes += copy.bytes;
            exceeded.extend((*bytes as f64 > quota.limit()).then_some(entity));
        }
    }
    exceeded
}

/// Purges the oldest deleted topics that have logs in this dir, but first those of tenants that are over their quotas. Returns the excess that remains.
async fn purge_trash(broker: &Broker, log_dir: usize, mut excess: u64) -> u64 {
    let mut sizes = BTreeMap::<TopicId, u64>::new();
    let copies =
        broker.partitions.logs.trashed().into_iter().filter(|copy| copy.log_dir == log_dir);
    copies.for_each(|copy| *sizes.entry(copy.log.topic_id).or_default() += copy.bytes);
    let (image, mut topics) = (broker.image(), Vec::new());
    let mut order = image.trash().oldest_first();
    let wasteful = over_quota(broker, &image);
    order.sort_by_key(|it| {
        !image
            .quotas()
            .of_topic(QuotaKey::Storage, &it.topic.name)
            .any(|(_, of)| wasteful.contains(&of))
    });
    for trashed in order {
        if let Some(bytes) = sizes.get(&trashed.topic.id).filter(|_| excess > 0) {
            excess = excess.saturating_sub(*bytes);
            topics.push((trashed.topic.id, trashed.deleted_at));
        }
    }
    if topics.is_empty() {
        return excess;
    }
    for purged in broker
        .controller
        .submit_within(PurgeTopics { topics }, CONTROLLER_WAIT)
        .await
        .into_iter()
        .flatten()
    {
        broker.metrics.totals.topics_purged_early.increment();
        let path = broker.partitions.logs.dir(log_dir).path().display();
        warn!(topic = %purged.name, id = %purged.id, log_dir = %path, "purged a deleted topic early, because a disk is under pressure");
        let text = format!(
            "Purged the deleted topic {} early, because a disk of broker {} is under pressure.",
            purged.name, broker.node_id
        );
        broker.notices.add(broker.date(), (&purged.name, None), text);
    }
    excess
}

impl Broker {
    /// Keeps the active segments of topics with `retention.min.ms` small, because only a sealed segment grows old. Blocks.
    pub(super) fn roll_expendable(&self, log_dir: usize) {
        for (hosted, budget) in self.with_budgets() {
            let is_concerned = hosted.log_dir() == log_dir && budget.kept_ms_min.is_some();
            let Some(Ok(mut partition)) = is_concerned.then(|| hosted.lock_briefly()) else {
                continue;
            };
            let log = partition.log_mut();
            if log.active_bytes() >= (log.size_bytes() / 10).max(BUDGET_SEGMENT_BYTES_MIN as u64) {
                // A failure fences the log, which housekeeping reports.
                drop(log.roll_if_there_is_room());
            }
        }
    }

    /// Returns the requests to the leaders of the partitions that have opted in.
    fn plan_early_deletions(&self, log_dir: usize, excess: u64) -> BTreeMap<NodeId, Vec<NewStart>> {
        let (image, mut logs) = (self.image(), Vec::new());
        for (hosted, budget) in self
            .with_budgets()
            .into_iter()
            .filter(|(hosted, _)| hosted.log_dir() == log_dir && excess > 0)
        {
            let known = image
                .topics()
                .by_id(hosted.topic_id)
                .and_then(|topic| topic.partition(hosted.id.partition));
            let known = known.filter(|known| !known.reassignment.adding.contains(&self.node_id));
            let (Some(known), Some(kept_ms), Ok(partition)) =
                (known, budget.kept_ms_min, hosted.lock_briefly())
            else {
                continue;
            };
            let new = NewStart {
                topic_id: hosted.topic_id.0,
                partition: hosted.id.partition.get(),
                leader_epoch: known.leader_epoch.get(),
                start: 0,
            };
            logs.extend(
                known
                    .leader
                    .map(|leader| (leader, new, self.expendable_segments(&partition, kept_ms))),
            );
        }
        let excess = Excess::AtLeast(i64::try_from(excess).unwrap_or(i64::MAX));
        let starts = oldest_segments(
            &Vec::from_iter(logs.iter().map(|(.., segments)| &segments[..])),
            excess,
        );
        let mut requests = BTreeMap::<_, Vec<_>>::new();
        for ((leader, new, _), start) in logs.into_iter().zip(starts) {
            requests
                .entry(leader)
                .or_default()
                .push(NewStart { start: start.map_or(0, |start| start.get()), ..new });
        }
        requests
    }

    /// Returns the logs in the trash of a log dir that no topic needs any more.
    pub(super) fn needless_trash(&self, log_dir: usize) -> Vec<TrashedCopy> {
        let mut copies = self.partitions.logs.trashed();
        let image = self.image();
        copies.retain(|copy| copy.log_dir == log_dir && !self.is_needed(&image, copy));
        copies
    }

    /// Deletes such logs. Blocks.
    pub(super) fn erase_trash(&self, log_dir: usize) {
        for copy in self.needless_trash(log_dir) {
            if let Err(error) = self.partitions.logs.erase(log_dir, copy.log.key()) {
                return warn!(partition = %copy.log.partition, %error, "cannot remove the files of a purged topic");
            }
        }
    }

    fn is_needed(&self, image: &Image, copy: &TrashedCopy) -> bool {
        let (id, index) = copy.log.key();
        let is_assigned = || {
            image
                .topics()
                .by_id(id)
                .and_then(|topic| topic.partition(index))
                .is_some_and(|it| it.replicas.contains(&self.node_id))
        };
        image.trash().get(id).is_some() || (image.trash().restored(id).is_some() && is_assigned())
    }
}
