//! The part of the reconciler that moves logs into the trash, and brings them back when their topic
//! is undeleted.
//!
//! The controller assumes that every in-sync or eligible replica of an undeleted partition has all
//! its records. A broker without a complete copy therefore has no log at all until the controller
//! has taken it out of those sets.
//!
//! The copy may be from an earlier deletion, if the broker has missed the undelete after it. It is
//! still complete: if a record had been committed without this replica, the replica would have left
//! those sets. But if the trash has two copies, such a copy may be the older one, and is not
//! trusted.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use engine::controller::ReplicasLost;
use engine::metadata::Image;
use engine::partition::UnverifiedReason;
use platform::watch;
use protocol::ids::{TopicId, TopicPartition};
use storage::dir::RetireReason;
use storage::log::Log;
use tracing::error;

use super::disk_tasks::{DiskTask, Trashing};
use super::reconciler::Reconciler;
use crate::Broker;
use crate::logs::hosted::{HostedPartition, Key};
use crate::logs::topic::log_config;

/// The interval at which lost copies are reported, until the metadata shows them.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The state of the logs that enter or leave the trash.
#[derive(Debug)]
pub(super) struct TrashState {
    /// The logs that have not reached the trash yet.
    pub(super) trashing: BTreeSet<Key>,
    /// The partitions that cannot get a log in this pass.
    pub(super) waiting: BTreeSet<TopicPartition>,
    /// The replicas that the controller must remove from the ISR and the eligible replicas.
    pub(super) lost: watch::Sender<BTreeSet<Key>>,
}

impl Default for TrashState {
    fn default() -> Self {
        Self {
            trashing: BTreeSet::new(),
            waiting: BTreeSet::new(),
            lost: watch::Sender::new(BTreeSet::new()),
        }
    }
}

impl Reconciler {
    /// Returns the task that removes a log from its place. The log moves to the trash if its topic
    /// is there, or was undeleted under another name.
    pub(super) fn removal(
        &mut self,
        image: &Image,
        (id, topic_id): (&TopicPartition, TopicId),
        hosted: Option<Arc<HostedPartition>>,
        reason: RetireReason,
    ) -> DiskTask {
        // If the topic exists under this name, the replica has only moved to another broker.
        let is_live = image.topic(&id.topic).is_some_and(|topic| topic.id == topic_id);
        if !is_live && let Some(deleted_at) = image.trash().deleted_at(topic_id) {
            self.trash.trashing.insert((topic_id, id.partition));
            let trashing = Trashing { hosted, topic_id, deleted_at, closed: OnceLock::new() };
            return DiskTask::Trash(trashing);
        }
        // The metadata proves that a purged topic was deleted on purpose, so even a directory that
        // was merely found need not be set aside.
        if image.trash().is_purged(topic_id) {
            return DiskTask::Remove(hosted, RetireReason::Delete);
        }
        DiskTask::Remove(hosted, reason)
    }

    /// Queues the return of an undeleted partition's log from the trash, or makes the partition
    /// wait. Returns `false` if it needs an empty log instead.
    pub(super) fn restore(
        &mut self,
        image: &Image,
        id: &TopicPartition,
        topic_id: TopicId,
    ) -> bool {
        let Some(restored) = image.trash().restored(topic_id) else { return false };
        // This partition was added after the undelete.
        if id.partition.get() >= restored.partitions {
            return false;
        }
        let key = (topic_id, id.partition);
        let partitions = &self.broker.partitions;
        let mut copy = partitions.dirs.trashed_copy(key);
        if copy.is_some() && partitions.has_dropped(image, topic_id) {
            copy = None;
        }
        let is_only_copy = partitions.dirs.trashed_count(key) == 1;
        let complete_at = copy.as_ref().and_then(|copy| copy.log.complete_at);
        let is_complete = complete_at.is_some_and(|at| at == restored.deleted_at || is_only_copy);
        // In a single-node cluster, the controller has no other broker to elect.
        let is_lost = !is_complete
            && is_in_sync_or_eligible(&self.broker, image, key)
            && !self.broker.node.controller.is_alone();

        // A log that is still on its way into the trash may turn out to be complete.
        let is_trashing = self.trash.trashing.contains(&key);
        if is_lost && !is_trashing {
            if self.trash.lost.send_if_modified(|lost| lost.insert(key)) {
                error!(
                    partition = %id,
                    "this broker has no complete copy of an undeleted partition; it is copied from other replicas, if those have it"
                );
            }
        } else {
            self.trash.lost.send_if_modified(|lost| lost.remove(&key));
        }
        // An empty or incomplete log must not exist while the controller could elect it.
        if is_lost || is_trashing {
            self.trash.waiting.insert(id.clone());
            return true;
        }

        let Some(copy) = copy else { return false };
        let config = log_config(&partitions.resolve_topic(image, &id.topic), id, image);
        self.queue(id, copy.log_dir, DiskTask::Restore(copy, config));
        true
    }
}

/// Returns the reason to verify a log that may have been damaged while no process had it open.
pub(super) fn why_unverified(log: &Log) -> UnverifiedReason {
    match log.suspect_from() {
        Some(_) => UnverifiedReason::Damage,
        None if log.config().write_caching => UnverifiedReason::Unsynced,
        None => UnverifiedReason::Crash,
    }
}

/// Returns whether the controller assumes that this broker has all records of a partition.
fn is_in_sync_or_eligible(broker: &Broker, image: &Image, (topic, index): Key) -> bool {
    let metadata = image.topics().by_id(topic).and_then(|topic| topic.partition(index));
    metadata.is_some_and(|metadata| {
        metadata.isr.contains(&broker.node.id) || metadata.eligible.contains(&broker.node.id)
    })
}

/// Reports lost copies to the controller, until the reconciler ends.
pub(super) async fn report_lost(broker: Arc<Broker>, mut lost: watch::Receiver<BTreeSet<Key>>) {
    loop {
        let mut partitions = Vec::from_iter(lost.borrow_and_update().iter().copied());
        let image = broker.image();
        partitions.retain(|key| is_in_sync_or_eligible(&broker, &image, *key));
        if !partitions.is_empty() {
            let report = ReplicasLost { id: broker.node.id, epoch: broker.epoch(), partitions };
            drop(broker.node.controller.submit(report).await);
            tokio::time::sleep(REPORT_INTERVAL).await;
        } else if lost.changed().await.is_err() {
            return;
        }
    }
}
