//! Opens the logs that exist in the log dirs, in parallel, when the broker starts.

use std::collections::BTreeSet;
use std::sync::Arc;

use engine::metadata::Image;
use engine::partition::UnverifiedReason;
use engine::reconcile::{LocalPartition, Origin, Role};
use protocol::ids::{LeaderEpoch, TopicId, TopicPartition};
use storage::dir::RetireReason;
use storage::log::Log;
use tracing::{error, warn};

use super::reconciler::Reconciler;
use super::undelete::why_unverified;
use crate::Broker;
use crate::logs::dirs::FoundLog;
use crate::logs::hosted::Partition;
use crate::logs::topic::log_config;

/// A log that was found, and the result of opening it.
struct Opened {
    found: FoundLog,
    topic_id: TopicId,
    /// `None` if it could not be opened, which has been logged.
    log: Option<Log>,
}

/// The minimum number of logs to open in parallel. Opening a log mostly waits for the disk, and the
/// file system's journal merges the syncs of several threads.
const OPEN_THREADS_MIN: usize = 16;

/// The pause before unopened logs are retried, as a multiple of the duration of the last attempt.
const REOPEN_PAUSE_FACTOR: u32 = 20;

/// Opens logs in parallel, so that a start waits for the disk once, not once for each log.
fn open_all(broker: &Arc<Broker>, image: &Image, found: &[FoundLog]) -> Vec<Opened> {
    let wanted = broker.config().log.num_recovery_threads_per_data_dir;
    let threads = wanted.max(OPEN_THREADS_MIN);
    broker.node.platform.workers.parallel_map(found, threads, |log| open_one(broker, image, log))
}

/// Opens and recovers one log.
fn open_one(broker: &Broker, image: &Image, found: &FoundLog) -> Opened {
    let dirs = &broker.partitions.dirs;
    let partition = &found.partition;
    let topic_config = broker.partitions.resolve_topic(image, &partition.topic);
    let config = log_config(&topic_config, partition, image);
    let id_by_name = image.topic(&partition.topic).map_or(TopicId::ZERO, |topic| topic.id);
    // A directory without a topic id is assumed to belong to the topic with its name.
    let topic_id = dirs.topic_id(found).unwrap_or(id_by_name);
    let has_failed_before = dirs.is_unopened(partition);
    let mut log = match dirs.open_found(found, config, broker.node.platform.clock.wall()) {
        Ok(log) => log,
        Err(error) => {
            if !has_failed_before {
                let log_dir = dirs[found.log_dir].store.path().display();
                error!(
                    %partition, %log_dir, %error,
                    "cannot open a log; its partition is offline, and its files are left unchanged"
                );
            }
            return Opened { found: found.clone(), topic_id, log: None };
        }
    };
    check_last_epoch(&mut log, image, partition, topic_id);
    // The controller is told only of the losses in topics that exist, so a log that moves to the
    // trash must remember its own.
    let is_deleted = image.trash().deleted_at(topic_id).is_some() && id_by_name != topic_id;
    if is_deleted && (log.lost().is_some() || dirs[found.log_dir].is_outdated()) {
        drop(log.mark_suspect(log.end_offset()));
    }
    Opened { found: found.clone(), topic_id, log: Some(log) }
}

/// Handles a log whose last leader epoch is later than any in the metadata. That indicates damage,
/// because no checksum covers the epoch of a batch.
fn check_last_epoch(log: &mut Log, image: &Image, partition: &TopicPartition, topic_id: TopicId) {
    let Some(topic) = image.topics().by_id(topic_id) else { return };
    let Some(metadata) = topic.partition(partition.partition) else { return };
    let Some(last) = log.epochs().latest() else { return };
    if last.epoch <= metadata.leader_epoch {
        return;
    }
    // The only replica has no peer from which it could copy the batch again.
    if metadata.replicas.len() == 1 && log.revert_last_epoch().unwrap_or(false) {
        warn!(
            %partition,
            epoch = %last.epoch,
            "corrected the impossible leader epoch of the last batch"
        );
    } else {
        // The mark need not be durable, because the next start would find the same batch.
        drop(log.mark_suspect(last.start_offset));
    }
}

impl Reconciler {
    /// Opens logs. A log that cannot be opened still counts as existing, so that no new log is
    /// created in its place.
    pub(super) fn open_logs(&mut self, image: &Image, found: &[FoundLog]) {
        let mut hosted = Vec::with_capacity(found.len());
        let opened = open_all(&self.broker, image, found);
        let found_ids = BTreeSet::from_iter(
            opened.iter().map(|log| (log.topic_id, log.found.partition.clone())),
        );
        for Opened { found, topic_id, log } in opened {
            let high_watermark =
                self.broker.partitions.dirs[found.log_dir].high_watermark(&found.partition);
            let FoundLog { partition, log_dir } = found;
            let role = Role::Idle { epoch: LeaderEpoch::NONE };
            let is_wanted = image.topic(&partition.topic).is_some_and(|topic| topic.id == topic_id);
            // A log that the metadata does not know is later set aside, and not deleted.
            let origin = if is_wanted { Origin::Assigned } else { Origin::Found };
            let topic = self.local_topic(image, &partition.topic);
            let local = LocalPartition { topic_id, role, origin };
            topic.partitions.insert_if_absent(partition.partition, local);
            let Some(log) = log else { continue };
            let renamed = image.topics().by_id(topic_id).filter(|_| !is_wanted).map(|topic| {
                TopicPartition { topic: topic.name.clone(), partition: partition.partition }
            });
            if renamed.is_some_and(|renamed| found_ids.contains(&(topic_id, renamed))) {
                // The topic was undeleted under another name, and has its log there. This directory
                // is left over from an older copy of the log dir.
                self.broker.partitions.dirs.mark_unopened(&partition, log_dir);
                continue;
            }
            if !self.broker.partitions.dirs[log_dir].lists(&partition) {
                self.disk_tasks.not_checkpointed.insert(partition.clone());
            }
            let dirs = &self.broker.partitions.dirs;
            // Only a clean shutdown proves that the end of the log is intact.
            let was_closed = dirs[log_dir].store.last_shutdown().is_clean();
            let unverified_reason = if was_closed && log.suspect_from().is_none() {
                dirs[log_dir].are_starts_damaged().then_some(UnverifiedReason::Crash)
            } else {
                Some(why_unverified(&log))
            };
            let opened = Partition::new(partition, topic_id, log);
            let opened = opened.with_high_watermark(high_watermark);
            let opened = self.broker.partitions.host(opened, log_dir);
            self.broker.partitions.set_unverified_reason(&opened, unverified_reason);
            hosted.push(opened);
        }
        self.add_to_registry(image, &hosted);
    }

    /// Sets aside the damaged logs on which their partitions no longer depend. The next plan
    /// creates them again.
    fn replace_damaged(&mut self, image: &Image) {
        let me = self.broker.node.id;
        for id in self.broker.partitions.dirs.unopened() {
            // Another replica leads, and the controller does not rely on this one.
            let is_replaceable = image.partition(&id.topic, id.partition).is_some_and(|metadata| {
                metadata.leader.is_some()
                    && !metadata.isr.contains(&me)
                    && !metadata.eligible.contains(&me)
            });
            if is_replaceable
                && self.broker.partitions.dirs.is_damaged(&id)
                && !self.disk_tasks.busy.contains(&id)
            {
                self.remove(image, &id, TopicId::ZERO, RetireReason::Stray);
            }
        }
    }

    /// Retries the logs that could not be opened. A retry delays the creation of new topics, so the
    /// pause before the next retry is proportional to the duration of this one.
    pub(super) fn retry_unopened(&mut self, image: &Image) {
        self.replace_damaged(image);
        let partitions = &self.broker.partitions;
        let began = self.broker.node.platform.clock.instant();
        let mut found = partitions.dirs.to_open_again();
        found.retain(|log| {
            partitions.dirs[log.log_dir].is_responsive()
                && !self.disk_tasks.busy.contains(&log.partition)
        });
        if found.is_empty() || began < self.reopen_at {
            return;
        }
        self.open_logs(image, &found);
        let ended = self.broker.node.platform.clock.instant();
        self.reopen_at = ended.after(ended.since(began) * REOPEN_PAUSE_FACTOR);
    }
}
