//! Deletion: gathers the inputs for the engine's [rule](engine::partition::DeletionReason), applies
//! it, and logs the result.
//!
//! Other brokers only propose deletions for budgets and disks. The leader checks each one itself,
//! so that no record is deleted earlier than its topic's settings allow, and all replicas keep one
//! log start.

use std::ops::Range;
use std::sync::Arc;

use config::TopicConfig;
use engine::metadata::{Image, REMOTE_VERSION};
use engine::partition::{DeletionReason, OffloadReason, RetentionContext, RetentionPolicy};
use protocol::ErrorCode;
use protocol::extension::{FreeSpace, NewStart, PartitionSegments, SegmentSize, TrimToBudget};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicId, TopicName};
use protocol::system_topics::SystemTopic;
use storage::log::SegmentAge;
use tracing::{debug, info, warn};

use crate::logs::Partitions;
use crate::logs::dirty_set::MaintenanceTask;
use crate::logs::hosted::{HostedPartition, Partition};
use crate::logs::remote::proposals::current_epoch;
use crate::logs::topic::local_retention;

/// The replica in a [`FreeSpace`] request that asks only for offloads.
pub(super) const ONLY_OFFLOADS: NodeId = NodeId(-1);

/// The number of a partition's oldest remote segments and segments that are reported for the
/// enforcement of budgets.
const DESCRIBED_MAX: usize = 1_000;

impl Partitions {
    /// Returns the retention limits of a topic. The broker's own topics and the audit log lose no
    /// record early.
    pub fn policy(&self, name: &TopicName, config: &TopicConfig) -> RetentionPolicy {
        let deletes = config.cleanup_policy.delete;
        let enabled = |value: i64| (deletes && value >= 0).then_some(value);
        let is_system_topic = || {
            SystemTopic::named(name).is_some()
                || name.as_str() == self.config().audit.audit_log_topic
        };
        RetentionPolicy {
            deletes,
            retention_ms: enabled(config.retention_ms),
            retention_bytes: enabled(config.retention_bytes),
            budget_bytes: enabled(config.retention_topic_bytes).filter(|_| !is_system_topic()),
            min_ms: enabled(config.retention_min_ms).filter(|_| !is_system_topic()),
            local_retention: local_retention(config).filter(|_| !self.image().is_own_topic(name)),
        }
    }

    /// Returns the inputs of the deletion rule for a partition. `would_reject_writes` is false;
    /// only [`Self::free_space`] can determine it.
    pub fn retention_context(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
    ) -> RetentionContext {
        let image = self.image();
        let history = image.trash().history(hosted.topic_id);
        RetentionContext {
            policy: self.policy(&hosted.id.topic, config),
            wall_time: self.node.peers.trusted_wall_time(),
            is_retention_paused: history.is_some_and(|history| history.state.is_retention_paused),
            is_space_short: self.dirs[hosted.log_dir()].space.is_nearly_full()
                || image.brokers().active().any(|other| other.read_only),
            would_reject_writes: false,
        }
    }

    /// Deletes the records of a locked partition that a reason allows, and returns their offsets.
    /// Blocks, except for a request.
    pub(crate) fn delete_records(
        &self,
        (hosted, partition): (&HostedPartition, &mut Partition),
        reason: DeletionReason,
        context: &RetentionContext,
    ) -> Result<Range<Offset>, ErrorCode> {
        let deleted = partition.delete(reason, context)?;
        if deleted.is_empty() {
            return Ok(deleted);
        }
        // The start of an uploaded log moves only once the metadata has it. The garbage collection
        // then deletes the remote segments before it.
        if partition.tier().is_some() {
            self.proposals.enqueue(hosted.key());
            if matches!(reason, DeletionReason::Request(_)) {
                self.proposals.expedite();
            }
        }
        let limit = match reason {
            // The caller logs these deletions, and waits for the checkpoint itself.
            DeletionReason::Request(_) | DeletionReason::Leader(_) => return Ok(deleted),
            DeletionReason::Age => "retention.ms",
            DeletionReason::Size => "retention.bytes",
            DeletionReason::Budget(_) => "retention.topic.bytes",
            DeletionReason::Pressure(_) => "log.dir.usage.max.percent",
        };
        info!(partition = %hosted.id, from = %deleted.start, to = %deleted.end, limit, "deleted the oldest records");
        // A new local start survives a crash only once a checkpoint has it.
        self.dirs[hosted.log_dir()].want_checkpoints();
        Ok(deleted)
    }

    /// Removes the local copies of uploaded records from a locked partition, as far as a reason
    /// asks for it. That loses nothing. Blocks.
    pub(super) fn offload(
        &self,
        (hosted, partition): (&HostedPartition, &mut Partition),
        reason: OffloadReason,
        context: &RetentionContext,
    ) {
        // Without the feature, the controller would refuse each new log start of a partition that
        // waits for uploads.
        if context.policy.local_retention.is_none() || !self.has_remote_logs() {
            return;
        }
        // Removing a remote log ends the leader epoch. If the image already shows a later epoch,
        // the remote segments that this leader knows may be garbage.
        if current_epoch(&self.image(), hosted, partition).is_none() {
            return;
        }
        let removed = self.offload_confirmed((hosted, &mut *partition), reason, context);
        if !removed.is_empty() {
            let from = removed.start;
            let to = removed.end;
            debug!(partition = %hosted.id, %from, %to, ?reason, "removed the local copies of uploaded records");
            self.dirs[hosted.log_dir()].want_checkpoints();
        }
        if partition.next_upload().is_some_and(|upload| upload.is_awaited) {
            hosted.mark_dirty_for(MaintenanceTask::Upload);
        }
    }

    /// Returns whether the metadata may have remote logs.
    pub(super) fn has_remote_logs(&self) -> bool {
        self.image().features().level(REMOTE_VERSION) > 0
    }

    /// Returns the partitions of the evictable topics with a policy of this kind, each with its
    /// topic's configuration.
    pub(crate) fn partitions_with(
        &self,
        is_wanted: impl Fn(RetentionPolicy) -> bool,
    ) -> Vec<(Arc<HostedPartition>, Arc<TopicConfig>)> {
        let topics = self.registry.topics();
        let image = self.image();
        let mut partitions = Vec::new();
        for candidate in self.evictable_topics(&image, &is_wanted) {
            let Some(topic) = topics.by_id(candidate.id) else { continue };
            if !is_wanted(self.policy(&topic.name, &topic.config())) {
                continue;
            }
            for hosted in topic.partitions.iter().flatten() {
                partitions.push((Arc::clone(hosted), Arc::clone(&topic.config())));
            }
        }
        partitions
    }

    /// Describes the partitions that this broker leads in topics with `retention.topic.bytes`.
    /// Blocks.
    pub(crate) fn describe_segments(&self) -> Vec<PartitionSegments> {
        let mut described = Vec::new();
        for (hosted, config) in self.partitions_with(|policy| policy.budget_bytes.is_some()) {
            let Ok(partition) = hosted.lock_briefly() else { continue };
            let context = self.retention_context(&hosted, &config);
            let everything = DeletionReason::Budget(Offset(i64::MAX));
            let Ok(limit) = partition.deletable(everything, &context) else { continue };
            let segments = Vec::from_iter(partition.segment_ages());
            let Ok(leader) = partition.leader() else { continue };
            // All segments count against the budget, but only some may be deleted.
            let deletable = segments.iter().take_while(|segment| segment.end <= limit);
            described.push(PartitionSegments {
                topic_id: hosted.topic_id.0,
                partition: hosted.id.partition.get(),
                leader_epoch: leader.epoch().get(),
                bytes: segments.iter().map(|segment| segment.live_bytes as i64).sum(),
                segments: oldest_sizes(deletable),
            });
        }
        described
    }

    /// Deletes the records that exceed a topic's budget. Blocks.
    pub(crate) fn trim_to_budget(&self, request: &TrimToBudget) {
        for wanted in &request.partitions {
            self.with_leader(wanted, |hosted, partition, config| {
                let context = self.retention_context(hosted, config);
                // The budget may have been raised or removed since the request was planned.
                if context.policy.budget_bytes != Some(request.budget) {
                    return None;
                }
                let reason = DeletionReason::Budget(Offset(wanted.start));
                self.delete_records((hosted, partition), reason, &context).ok()
            });
        }
    }

    /// Deletes records early, or only offloads them, for a replica whose disk is under pressure.
    /// Returns for each partition the highest start that this leader would accept. Blocks.
    pub(crate) fn free_space(&self, request: &FreeSpace) -> Vec<NewStart> {
        let image = self.image();
        let replica = NodeId(request.replica);
        let mut limits = Vec::new();
        for wanted in &request.partitions {
            let limit = if replica == ONLY_OFFLOADS {
                self.offload_before(wanted)
            } else {
                self.delete_early(&image, replica, wanted)
            };
            if let Some(limit) = limit {
                limits.push(limit);
            }
        }
        limits
    }

    /// Records that the disk of `replica` is under pressure, and deletes the records before the
    /// wanted start as far as the rule allows. Returns the highest start that it would allow.
    fn delete_early(&self, image: &Image, replica: NodeId, wanted: &NewStart) -> Option<NewStart> {
        let topic = image.topics().by_id(TopicId(wanted.topic_id))?;
        let known = topic.partition(PartitionIndex(wanted.partition))?;
        // A reassignment to a small disk must not delete the partition's records.
        if !known.replicas.contains(&replica) || known.reassignment.adding.contains(&replica) {
            return None;
        }
        self.with_leader(wanted, |hosted, partition, config| {
            let now = self.node.platform.clock.instant();
            // Deleting a local record also deletes all older remote ones. A tiered topic therefore
            // waits for its uploads, which free the same space without a loss.
            let awaits_upload = self.expects_offloads((hosted, &*partition), config);
            let has_too_few_replicas =
                partition.record_pressure(replica, config.min_insync_replicas, now);
            let would_reject_writes = has_too_few_replicas && !awaits_upload;
            let context =
                RetentionContext { would_reject_writes, ..self.retention_context(hosted, config) };

            let reason = DeletionReason::Pressure(Offset(wanted.start));
            let deleted = self.delete_records((hosted, partition), reason, &context).ok()?;
            if !deleted.is_empty() {
                self.report_early_deletion(hosted, deleted, replica);
            }

            let everything = DeletionReason::Pressure(Offset(i64::MAX));
            let limit = partition.deletable(everything, &context).ok()?;
            Some(NewStart { start: limit.get(), ..*wanted })
        })
    }

    /// Offloads a partition up to a local start. Returns the highest one that it can reach soon.
    fn offload_before(&self, wanted: &NewStart) -> Option<NewStart> {
        self.with_leader(wanted, |hosted, partition, config| {
            let context = self.retention_context(hosted, config);
            let reason = OffloadReason::Before(Offset(wanted.start));
            self.offload((hosted, &mut *partition), reason, &context);
            let limit = self.offload_limit((hosted, &*partition), config, &context);
            Some(NewStart { start: limit.get(), ..*wanted })
        })
    }

    fn report_early_deletion(
        &self,
        hosted: &HostedPartition,
        deleted: Range<Offset>,
        replica: NodeId,
    ) {
        let id = &hosted.id;
        let from = deleted.start;
        let to = deleted.end;
        self.node.metrics.totals.records_deleted_early.add(to.get().abs_diff(from.get()));
        warn!(partition = %id, %from, %to, %replica, "deleted records before their retention time, because a disk is under pressure");
        let last = to.get() - 1;
        let text = format!(
            "Deleted the offsets {from} to {last} of {id} early, because a disk of broker {replica} is under pressure."
        );
        self.notices.add(self.node.peers.wall_time(), (&id.topic, None), text);
    }

    /// Locks a partition for `work`, if this broker leads it in the epoch of the request.
    fn with_leader<T>(
        &self,
        wanted: &NewStart,
        work: impl FnOnce(&HostedPartition, &mut Partition, &TopicConfig) -> Option<T>,
    ) -> Option<T> {
        let topics = self.registry.topics();
        let topic = topics.by_id(TopicId(wanted.topic_id))?;
        let hosted = topic.partition(PartitionIndex(wanted.partition))?;
        // The registry's configuration may lag behind the metadata, in which the topic may even be
        // gone.
        let image = self.image();
        let config = self.resolve_topic(&image, &image.topics().by_id(topic.id)?.name);
        let mut partition = hosted.lock_briefly().ok()?;
        if partition.leader().ok()?.epoch().get() != wanted.leader_epoch {
            return None;
        }
        work(hosted, &mut partition, &config)
    }
}

/// Describes the oldest of these segments. If there are more, it adds a sentinel that is larger
/// than any excess. The planner stops there, instead of choosing newer records of other
/// partitions.
fn oldest_sizes<'a>(mut segments: impl Iterator<Item = &'a SegmentAge>) -> Vec<SegmentSize> {
    let mut sizes = Vec::new();
    for segment in segments.by_ref().take(DESCRIBED_MAX) {
        sizes.push(segment_size(segment, segment.live_bytes));
    }
    if let Some(next) = segments.next() {
        sizes.push(segment_size(next, i64::MAX.unsigned_abs()));
    }
    sizes
}

/// Describes a segment that counts as `bytes`. One of unknown age gets the age of the next one.
pub(crate) fn segment_size(segment: &SegmentAge, bytes: u64) -> SegmentSize {
    let max_timestamp = segment.max_timestamp.map_or(i64::MAX, |time| time.get());
    SegmentSize { end: segment.end.get(), bytes: bytes as i64, max_timestamp }
}

#[cfg(test)]
mod tests {
    use engine::partition::budget::{Excess, oldest_segments};
    use protocol::ids::TimestampMs;

    use super::*;

    #[test]
    fn a_long_remote_log_deletes_no_newer_records_of_another_partition() {
        let segment = |end| {
            let max_timestamp = Some(TimestampMs(end));
            SegmentAge { end: Offset(end), bytes: 1, live_bytes: 1, max_timestamp }
        };
        let long = oldest_sizes(Vec::from_iter((1..=3_000).map(segment)).iter());
        let short = oldest_sizes([segment(5_000)].iter());
        let starts = oldest_segments(&[&long[..], &short[..]], Excess::AtMost(2_000));
        assert_eq!(starts, [Some(Offset(1_000)), None]);
    }
}
