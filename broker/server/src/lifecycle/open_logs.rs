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
const OPENERS: usize = 16;

/// Opens logs in parallel, so that a start waits for the disk once, not once for each log.
fn open_all(broker: &Arc<Broker>, image: &Image, found: &[FoundLog]) -> Vec<Opened> {
    let wanted = broker.config().log.num_recovery_threads_per_data_dir;
    let threads = wanted.max(OPENERS);
    broker.node.platform.workers.parallel_map(found, threads, |log| open_one(broker, image, log))
}

fn open_one(broker: &Broker, image: &Image, found: &FoundLog) -> Opened {
    let partition = &found.partition;
    let config =
        log_config(&broker.partitions.resolve_topic(image, &partition.topic), partition, image);
    // If the log's directory has no topic id, look the topic up by name.
    let by_name = || image.topic(&partition.topic).map_or(TopicId::ZERO, |topic| topic.id);
    let topic_id = broker.partitions.dirs.topic_id(found).unwrap_or_else(by_name);
    let is_logged = broker.partitions.dirs.is_unopened(partition);
    let log = match broker.partitions.dirs.open_found(
        found,
        config,
        broker.node.platform.clock.wall(),
    ) {
        Ok(mut log) => {
            // No checksum covers a batch's epoch. The batch is its own evidence, so this need not
            // be durable.
            let known = image
                .topics()
                .by_id(topic_id)
                .and_then(|topic| topic.partition(partition.partition));
            let is_future = |epoch| known.is_some_and(|known| epoch > known.leader_epoch);
            if let Some(last) = log.epochs().latest().filter(|last| is_future(last.epoch)) {
                let is_alone = known.is_some_and(|known| known.replicas.len() == 1);
                if is_alone && log.revert_last_epoch().unwrap_or(false) {
                    warn!(%partition, epoch = %last.epoch, "corrected the impossible leader epoch of the last batch");
                } else {
                    drop(log.mark_suspect(last.start_offset));
                }
            }
            // The controller hears only of the losses in topics that exist, so a log that goes to
            // the trash must remember its own.
            let is_deleted = image.trash().deleted_at(topic_id).is_some() && by_name() != topic_id;
            if is_deleted
                && (log.lost().is_some() || broker.partitions.dirs[found.log_dir].is_outdated())
            {
                drop(log.mark_suspect(log.end_offset()));
            }
            Some(log)
        }
        Err(error) => {
            if !is_logged {
                let log_dir = broker.partitions.dirs[found.log_dir].store.path().display();
                error!(%partition, %log_dir, %error, "cannot open a log; its partition is offline, and its files are left unchanged");
            }
            None
        }
    };
    Opened { found: found.clone(), topic_id, log }
}

impl Reconciler {
    /// Opens logs. A log that cannot be opened still counts as existing, so that no new log is
    /// created in its place.
    pub(super) fn open_logs(&mut self, image: &Image, found: &[FoundLog]) {
        let mut hosted = Vec::with_capacity(found.len());
        let opened = open_all(&self.broker, image, found);
        let all =
            BTreeSet::from_iter(opened.iter().map(|it| (it.topic_id, it.found.partition.clone())));
        for Opened { found, topic_id, log } in opened {
            let high_watermark =
                self.broker.partitions.dirs[found.log_dir].high_watermark(&found.partition);
            let FoundLog { partition, log_dir } = found;
            let role = Role::Idle { epoch: LeaderEpoch::NONE };
            let is_wanted = image.topic(&partition.topic).is_some_and(|topic| topic.id == topic_id);
            let origin = if is_wanted { Origin::Assigned } else { Origin::Found };
            let topic = self.local_topic(image, &partition.topic);
            let local = LocalPartition { topic_id, role, origin };
            topic.partitions.insert_if_absent(partition.partition, local);
            let Some(log) = log else { continue };
            let successor = image.topics().by_id(topic_id).filter(|_| !is_wanted).map(|topic| {
                TopicPartition { topic: topic.name.clone(), partition: partition.partition }
            });
            if successor.is_some_and(|successor| all.contains(&(topic_id, successor))) {
                // An earlier copy of the log dir has left this log, which has returned from the
                // trash under another name since.
                self.broker.partitions.dirs.mark_unopened(&partition, log_dir);
                continue;
            }
            if !self.broker.partitions.dirs[log_dir].lists(&partition) {
                self.disk_tasks.unlisted.insert(partition.clone());
            }
            let dirs = &self.broker.partitions.dirs;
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
    /// creates them anew.
    fn replace_damaged(&mut self, image: &Image) {
        let me = self.broker.node.id;
        for id in self.broker.partitions.dirs.unopened() {
            let is_spare = image.partition(&id.topic, id.partition).is_some_and(|known| {
                known.leader.is_some() && !known.isr.contains(&me) && !known.eligible.contains(&me)
            });
            if is_spare
                && self.broker.partitions.dirs.is_damaged(&id)
                && !self.disk_tasks.busy.contains(&id)
            {
                self.remove(image, &id, TopicId::ZERO, RetireReason::Stray);
            }
        }
    }

    /// Retries the logs that could not be opened. A retry delays the creation of new topics, so the
    /// pause before the next retry is proportional to the duration of this one.
    pub(super) fn open_again(&mut self, image: &Image) {
        self.replace_damaged(image);
        let partitions = &self.broker.partitions;
        let began = self.broker.node.platform.clock.instant();
        let mut found = partitions.dirs.to_open_again();
        found.retain(|it| {
            partitions.dirs[it.log_dir].is_responsive()
                && !self.disk_tasks.busy.contains(&it.partition)
        });
        if found.is_empty() || began < self.open_again_at {
            return;
        }
        self.open_logs(image, &found);
        let ended = self.broker.node.platform.clock.instant();
        self.open_again_at = ended.after(ended.since(began) * 20);
    }
}
