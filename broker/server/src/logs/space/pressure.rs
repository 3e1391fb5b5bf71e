//! Disk pressure: frees bytes and inodes on a file system that is fuller than
//! `log.dir.usage.max.percent`.
//!
//! It tries these remedies in order, beginning with those that lose nothing:
//!
//! 1. Regular retention.
//! 2. Tiered topics offload the segments that the store has.
//! 3. The broker drops its copies of deleted topics.
//! 4. Topics that have opted in with `retention.min.ms` lose their oldest segments, as far as their
//!    leaders agree.
//!
//! It deletes nothing unless that [helps](Capacity::amount_to_free). The space becomes free only a
//! moment later. To avoid deleting twice for the same shortage, each pass counts the [purged
//! logs](DeletedLogs) as free, and chooses the same segments as the previous one.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::eviction;
use engine::partition::RetentionPolicy;
use engine::partition::budget::{Capacity, Excess, oldest_segments};
use futures::future::join_all;
use protocol::extension::{FreeSpace, NewStart, SegmentSize};
use protocol::ids::{NodeId, PartitionIndex, TopicId};

use super::budgets::call;
use super::deleted_logs::DeletedLogs;
use super::deletion::{ONLY_OFFLOADS, segment_size};
use super::{SPACE_CHECK, trash};
use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::Key;
use crate::logs::topic::BUDGET_SEGMENT_BYTES_MIN;

/// The number of checks after which a disk that stays under pressure gets another pass, unless that
/// is urgent.
const CHECKS_PER_PASS: u64 = 5;

/// Partitions, each with its leader.
type Starts = Vec<(NodeId, NewStart)>;

/// The local starts that tiered partitions are about to get.
type Offloaded = BTreeMap<Key, i64>;

/// Empties the trash of a log dir, and frees more while it is under pressure. Runs until the log
/// dir fails.
pub(super) async fn run(partitions: Arc<Partitions>, log_dir: LogDirId) {
    let partitions = &partitions;
    let dir = &partitions.dirs[log_dir];
    let mut trash_collector = trash::TrashCollector::default();
    let measure = || {
        let percent_max = partitions.config().log.dir_usage_max_percent.unsigned_abs().into();
        dir.monitor.write(|| dir.space.measure_pressure(percent_max, partitions.free_bytes_min()))
    };
    for check in 0_u64.. {
        partitions.ticks.wait(SPACE_CHECK).await;
        if dir.has_failed() {
            return;
        }
        trash_collector.erase(partitions, log_dir).await;
        let is_due = check % CHECKS_PER_PASS == 0 || dir.space.is_deleting_early();
        if is_due && partitions.dirty_sets.has_listed(MaintenanceTask::Rolling, log_dir) {
            partitions.run_pass(move |partitions| partitions.roll_evictable(log_dir)).await;
        }
        // This must be read before the measurement changes it.
        let has_begun = !dir.space.is_under_pressure();
        let Some([bytes, _]) = measure() else { continue };
        if !(is_due || has_begun || dir.space.is_nearly_full()) {
            // A leader forgets the pressure of a replica that stops reporting it.
            if bytes.is_under_pressure() {
                report_pressure(partitions, log_dir).await;
            }
            continue;
        }
        partitions
            .run_pass(move |partitions| partitions.free_without_loss(log_dir, has_begun))
            .await;
        // Retention may have freed enough.
        let Some(measured) = measure() else { continue };
        let Ok(deleted_logs) =
            partitions.blocking(move |partitions| partitions.deleted_logs(log_dir)).await
        else {
            continue;
        };
        let [bytes, inodes] = deleted_logs.after_erasure(measured);
        if inodes.is_under_pressure() {
            free_inodes(partitions, inodes, &deleted_logs).await;
        }
        if bytes.is_under_pressure() {
            Box::pin(free_bytes(partitions, log_dir, bytes, &deleted_logs)).await;
        }
    }
}

/// Drops the copies of deleted topics, beginning with those that have the fewest records for their
/// files.
async fn free_inodes(partitions: &Partitions, inodes: Capacity, deleted_logs: &DeletedLogs) {
    let image = partitions.image();
    let mut trash_usages = deleted_logs.trash_usages(&image, |usage| usage.inodes);
    trash_usages
        .sort_by_key(|(trashed, inodes)| deleted_logs.of(trashed.topic.id).written / inodes);
    let excess = inodes.amount_to_free(trash_usages.iter().map(|(_, inodes)| inodes).sum());
    let reason = format!("a disk of broker {} is short of inodes", partitions.node.id);
    trash::drop_copies(partitions, &eviction::choose(&image, &trash_usages, excess), &reason).await;
}

/// Frees bytes with the remedies 2 to 4.
async fn free_bytes(
    partitions: &Arc<Partitions>,
    log_dir: LogDirId,
    bytes: Capacity,
    deleted_logs: &DeletedLogs,
) {
    let limits = report_pressure(partitions, log_dir).await;
    let (bytes, offloaded) = Box::pin(offload(partitions, log_dir, bytes)).await;
    let evictable = partitions
        .blocking(move |partitions| partitions.evictable_segments(limits, &offloaded))
        .await;
    let Ok((limits, logs)) = evictable else { return };
    let image = partitions.image();
    let trash_usages = deleted_logs.trash_usages(&image, |usage| usage.bytes);
    // The trash and the evictable segments count together, since only both may be enough to help.
    let in_trash: u64 = trash_usages.iter().map(|(_, bytes)| bytes).sum();
    let excess = bytes.amount_to_free(in_trash + size_of_all(&logs));
    let reason = format!("a disk of broker {} is under pressure", partitions.node.id);
    trash::drop_copies(partitions, &eviction::choose(&image, &trash_usages, excess), &reason).await;

    // Live records are deleted only for the part that the whole trash cannot cover.
    let wanted = oldest_starts(limits, &logs, excess.saturating_sub(in_trash));
    partitions.dirs[log_dir].space.set_deleting_early(!wanted.is_empty());
    ask_leaders(partitions, partitions.node.id, wanted).await;
}

/// Offloads the oldest segments of tiered topics, which the store has or is about to get. Returns
/// the capacity as it will be afterwards, and their new starts.
async fn offload(
    partitions: &Arc<Partitions>,
    log_dir: LogDirId,
    bytes: Capacity,
) -> (Capacity, Offloaded) {
    if !partitions.has_remote_logs() {
        return (bytes, Offloaded::new());
    }
    let tiered = partitions
        .blocking(move |partitions| {
            partitions.opted_in(log_dir, |policy| policy.local_retention.is_some())
        })
        .await;
    let limits = ask_leaders(partitions, ONLY_OFFLOADS, tiered.unwrap_or_default()).await;
    let uploaded = partitions
        .blocking(|partitions| partitions.evictable_segments(limits, &Offloaded::new()))
        .await;
    let (limits, logs) = uploaded.unwrap_or_default();
    let excess = bytes.amount_to_free(u64::MAX);
    let in_store = size_of_all(&logs);
    let mut wanted = oldest_starts(limits.clone(), &logs, excess);
    let offloaded: Offloaded = wanted.iter().map(|(_, new)| (key_of(new), new.start)).collect();
    if in_store < excess {
        // The upload of the other records becomes urgent, so that a later pass can free them.
        let mut all = Starts::new();
        for (leader, limit) in limits {
            all.push((leader, NewStart { start: i64::MAX, ..limit }));
        }
        wanted.extend(
            partitions.blocking(|partitions| partitions.seal_all(all)).await.unwrap_or_default(),
        );
    } else {
        // An active segment that keeps growing would never be uploaded as a whole.
        let chosen = wanted.clone();
        drop(partitions.blocking(|partitions| partitions.seal_all(chosen)).await);
    }
    ask_leaders(partitions, ONLY_OFFLOADS, wanted).await;
    let freed = in_store.min(excess);
    let used = bytes.used.saturating_sub(freed);
    let free = bytes.free + freed;
    (Capacity { used, free, ..bytes }, offloaded)
}

fn key_of(start: &NewStart) -> Key {
    (TopicId(start.topic_id), PartitionIndex(start.partition))
}

fn size_of_all(logs: &[Vec<SegmentSize>]) -> u64 {
    logs.iter().flatten().map(|segment| segment.bytes.unsigned_abs()).sum()
}

/// Returns the starts that free at least `excess` bytes of these partitions, if their segments in
/// `logs` have that many.
fn oldest_starts(limits: Starts, logs: &[Vec<SegmentSize>], excess: u64) -> Starts {
    let excess = Excess::AtLeast(excess as i64);
    let starts = oldest_segments(&Vec::from_iter(logs.iter().map(Vec::as_slice)), excess);
    assert_eq!(starts.len(), limits.len(), "each start belongs to the partition at its index");
    let mut wanted = Starts::new();
    for ((leader, limit), start) in limits.into_iter().zip(starts) {
        if let Some(start) = start {
            wanted.push((leader, NewStart { start: start.get(), ..limit }));
        }
    }
    wanted
}

/// Reports the pressure to the leaders of the partitions that have opted in, and returns the
/// highest log starts that they would accept.
async fn report_pressure(partitions: &Arc<Partitions>, log_dir: LogDirId) -> Starts {
    let opted_in = partitions
        .blocking(move |partitions| partitions.opted_in(log_dir, |policy| policy.min_ms.is_some()))
        .await;
    ask_leaders(partitions, partitions.node.id, opted_in.unwrap_or_default()).await
}

/// Asks the leaders for these log starts, and returns the highest ones that they would accept.
async fn ask_leaders(partitions: &Arc<Partitions>, replica: NodeId, starts: Starts) -> Starts {
    let mut requests = BTreeMap::<NodeId, Vec<NewStart>>::new();
    for (leader, start) in starts {
        requests.entry(leader).or_default().push(start);
    }
    let ask = async |(leader, starts)| {
        let request = FreeSpace { replica: replica.get(), partitions: starts };
        let limits = call(partitions, leader, request, Partitions::free_space).await;
        limits.into_iter().flatten().map(move |limit| (leader, limit))
    };
    join_all(requests.into_iter().map(ask)).await.into_iter().flatten().collect()
}

impl Partitions {
    /// Applies regular retention, and removes the files of deleted segments without their delay.
    /// Blocks.
    fn free_without_loss(&self, log_dir: LogDirId, has_pressure_begun: bool) {
        if has_pressure_begun {
            self.release_preallocated_space(log_dir);
        }
        self.delete_old_segments(log_dir);
        let now = self.node.platform.clock.instant();
        Self::remove_files(self.dirs[log_dir].removals.due(now, |_| true));
    }
    /// Keeps the active segments of topics with `retention.min.ms` small, because only a whole
    /// segment grows old. Blocks.
    fn roll_evictable(&self, log_dir: LogDirId) {
        for work_item in self.take_work_items(MaintenanceTask::Rolling, log_dir) {
            if self.policy(&work_item.hosted.id.topic, &work_item.config).min_ms.is_none() {
                work_item.exclude();
                continue;
            }
            let Ok(mut partition) = work_item.hosted.lock_briefly() else { continue };
            let log = partition.log();
            if log.active_bytes() >= (log.size_bytes() / 10).max(BUDGET_SEGMENT_BYTES_MIN as u64) {
                // A failure fences the log, which the maintenance reports.
                drop(partition.log_mut().try_roll());
            } else {
                work_item.end(None);
            }
        }
    }

    /// Returns the partitions in a log dir whose topics have a policy of this kind, each with the
    /// start 0.
    fn opted_in(&self, log_dir: LogDirId, is_wanted: fn(RetentionPolicy) -> bool) -> Starts {
        let image = self.image();
        let mut starts = Starts::new();
        for (hosted, _) in self.partitions_with(is_wanted) {
            if hosted.log_dir() == log_dir
                && let Some(topic) = image.topics().by_id(hosted.topic_id)
                && let Some(known) = topic.partition(hosted.id.partition)
                && let Some(leader) = known.leader
            {
                let start = NewStart {
                    topic_id: hosted.topic_id.0,
                    partition: hosted.id.partition.get(),
                    leader_epoch: known.leader_epoch.get(),
                    start: 0,
                };
                starts.push((leader, start));
            }
        }
        starts
    }

    /// Rolls the large active segments that these starts reach into. Returns for each partition the
    /// end of its sealed segments. Blocks.
    fn seal_all(&self, starts: Starts) -> Starts {
        let mut sealed = Starts::new();
        for (leader, wanted) in starts {
            if let Some(end) = self.seal(&wanted) {
                sealed.push((leader, NewStart { start: end, ..wanted }));
            }
        }
        sealed
    }

    fn seal(&self, wanted: &NewStart) -> Option<i64> {
        let (hosted, _) = self.hosted_with_config(key_of(wanted))?;
        let mut partition = hosted.lock_briefly().ok()?;
        if !partition.is_in_service() {
            return None;
        }
        let log = partition.log();
        let is_reached = log.segments().last()?.base_offset.get() < wanted.start;
        if is_reached
            && log.active_bytes() >= BUDGET_SEGMENT_BYTES_MIN as u64
            && log.suspect_from().is_none()
        {
            // A failure fences the log, which the maintenance reports.
            drop(partition.log_mut().try_roll());
        }
        Some(partition.log().segments().last()?.base_offset.get())
    }

    /// Returns the partitions that are open here, and for each one the local segments below its
    /// limit that are not offloaded. Blocks.
    fn evictable_segments(
        &self,
        limits: Starts,
        offloaded: &Offloaded,
    ) -> (Starts, Vec<Vec<SegmentSize>>) {
        let topics = self.registry.topics();
        let mut open = Starts::new();
        let mut logs = Vec::new();
        for (leader, limit) in limits {
            let Some(topic) = topics.by_id(TopicId(limit.topic_id)) else { continue };
            let Some(hosted) = topic.partition(PartitionIndex(limit.partition)) else { continue };
            let Ok(partition) = hosted.lock_briefly() else { continue };
            let local_start = offloaded.get(&key_of(&limit));
            let mut segments = Vec::new();
            for segment in partition.log().segment_ages() {
                if segment.end.get() > limit.start {
                    break;
                }
                // A segment that is about to be offloaded already counts as free.
                if local_start.is_none_or(|start| segment.end.get() > *start) {
                    segments.push(segment_size(&segment, segment.bytes));
                }
            }
            open.push((leader, limit));
            logs.push(segments);
        }
        (open, logs)
    }
}
