//! Deletion: gathers the facts for the engine's [rule](engine::partition::Reason), applies it, and logs the result.
//!
//! Other brokers only propose deletions for budgets and disks. The leader checks each one itself, so that no record is deleted before its
//! topic's promise ends, and all replicas keep one log start.

use std::ops::Range;
use std::sync::Arc;

use config::TopicConfig;
use engine::partition::{Circumstances, Policy, Reason};
use protocol::ErrorCode;
use protocol::extension::{FreeSpace, NewStart, PartitionSegments, SegmentSize, TrimToBudget};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicId, TopicName};
use storage::log::SegmentAge;
use tracing::{info, warn};

use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Partition};

impl Partitions {
    /// Returns what a topic allows to be deleted. The broker's own topics and the audit log lose no record early.
    pub fn policy(&self, name: &TopicName, config: &TopicConfig) -> Policy {
        let deletes = config.cleanup_policy.delete;
        let set = |value: i64| (deletes && value >= 0).then_some(value);
        let is_own = || {
            let own = [protocol::zookeeper::LOG_TOPIC, &self.config().audit.audit_log_topic];
            name.is_internal() || own.contains(&name.as_str())
        };
        Policy {
            deletes,
            retention_ms: set(config.retention_ms),
            retention_bytes: set(config.retention_bytes),
            budget_bytes: set(config.retention_topic_bytes).filter(|_| !is_own()),
            min_ms: set(config.retention_min_ms).filter(|_| !is_own()),
        }
    }

    /// Returns the circumstances of a partition whose topic has this configuration. Only [`Self::free_space`] knows if it lacks room.
    pub fn circumstances(&self, hosted: &HostedPartition, config: &TopicConfig) -> Circumstances {
        let image = self.image();
        let history = image.trash().history(hosted.topic_id);
        Circumstances {
            policy: self.policy(&hosted.id.topic, config),
            date: self.services.peers.trusted_date(),
            is_undeleted: history.is_some_and(|it| it.state.spares_records),
            is_space_short: self.dirs[hosted.log_dir()].space.is_nearly_full()
                || image.brokers().active().any(|other| other.read_only),
            lacks_room: false,
        }
    }

    /// Deletes the records of a locked partition that a reason allows, and returns their offsets. Blocks, except for a request.
    pub(crate) fn delete_records(
        &self,
        (hosted, partition): (&HostedPartition, &mut Partition),
        reason: Reason,
        circumstances: &Circumstances,
    ) -> Result<Range<Offset>, ErrorCode> {
        let deleted = partition.delete(reason, circumstances)?;
        let id = &hosted.id;
        let from = deleted.start;
        let to = deleted.end;
        let limit = match reason {
            _ if deleted.is_empty() => return Ok(deleted),
            // The caller knows who has asked, and waits for the checkpoint itself.
            Reason::Request(_) | Reason::Leader(_) => return Ok(deleted),
            Reason::Age => "retention.ms",
            Reason::Size => "retention.bytes",
            Reason::Budget(_) => "retention.topic.bytes",
            Reason::Pressure(_) => "log.dir.usage.max.percent",
        };
        info!(partition = %id, %from, %to, limit, "deleted the oldest records");
        self.dirs[hosted.log_dir()].want_checkpoints();
        Ok(deleted)
    }

    /// Returns the partitions of the expendable topics with a policy of this kind, each with its topic's configuration.
    pub(crate) fn partitions_with(
        &self,
        is_wanted: impl Fn(Policy) -> bool,
    ) -> Vec<(Arc<HostedPartition>, Arc<TopicConfig>)> {
        let topics = self.registry.topics();
        let image = self.image();
        let expendable = self.expendable_topics(&image, &is_wanted).into_iter();
        let expendable = expendable.filter_map(|topic| topics.by_id(topic.id));
        let wanted = expendable.filter(|it| is_wanted(self.policy(&it.name, &it.config())));
        let partitions = wanted.flat_map(|topic| {
            let hosted = topic.partitions.iter().flatten();
            hosted.map(|hosted| (Arc::clone(hosted), Arc::clone(&topic.config())))
        });
        partitions.collect()
    }

    /// Describes the partitions that this broker leads in topics with `retention.topic.bytes`. Blocks.
    pub(crate) fn describe_segments(&self) -> Vec<PartitionSegments> {
        let describe = |(hosted, config): (Arc<HostedPartition>, Arc<TopicConfig>)| {
            let partition = hosted.lock_briefly().ok()?;
            let circumstances = self.circumstances(&hosted, &config);
            let limit =
                partition.deletable(Reason::Budget(Offset(i64::MAX)), &circumstances).ok()?;
            let all = Vec::from_iter(partition.log().segment_ages());
            let deletable = all.iter().take_while(|it| it.end <= limit);
            Some(PartitionSegments {
                topic_id: hosted.topic_id.0,
                partition: hosted.id.partition.get(),
                leader_epoch: partition.leader().ok()?.epoch().get(),
                bytes: all.iter().map(|it| it.live_bytes as i64).sum(),
                segments: deletable.map(|it| segment_size(it, it.live_bytes)).collect(),
            })
        };
        let limited = self.partitions_with(|policy| policy.budget_bytes.is_some());
        limited.into_iter().filter_map(describe).collect()
    }

    /// Deletes the records that exceed a topic's budget. Blocks.
    pub(crate) fn trim_to_budget(&self, request: &TrimToBudget) {
        for wanted in &request.partitions {
            self.with_leader(wanted, |hosted, partition, config| {
                let circumstances = self.circumstances(hosted, config);
                circumstances.policy.budget_bytes.filter(|budget| *budget == request.budget)?;
                let reason = Reason::Budget(Offset(wanted.start));
                self.delete_records((hosted, partition), reason, &circumstances).ok()
            });
        }
    }

    /// Deletes records early for a replica whose disk is under pressure. Returns how far each partition may be deleted. Blocks.
    pub(crate) fn free_space(&self, request: &FreeSpace) -> Vec<NewStart> {
        let image = self.image();
        let replica = NodeId(request.replica);
        let free = |wanted: &NewStart| {
            let topic = image.topics().by_id(TopicId(wanted.topic_id))?;
            let known = topic.partition(PartitionIndex(wanted.partition))?;
            // A move onto a small disk must not cost the partition its records.
            if !known.replicas.contains(&replica) || known.reassignment.adding.contains(&replica) {
                return None;
            }
            self.with_leader(wanted, |hosted, partition, config| {
                let now = self.services.platform.clock.instant();
                let lacks_room = partition.note_pressure(replica, config.min_insync_replicas, now);
                let circumstances =
                    Circumstances { lacks_room, ..self.circumstances(hosted, config) };
                let reason = Reason::Pressure(Offset(wanted.start));
                let deleted =
                    self.delete_records((hosted, partition), reason, &circumstances).ok()?;
                if !deleted.is_empty() {
                    self.report_early_deletion(hosted, deleted, replica);
                }
                let limit = partition.deletable(Reason::Pressure(Offset(i64::MAX)), &circumstances);
                Some(NewStart { start: limit.ok()?.get(), ..*wanted })
            })
        };
        request.partitions.iter().filter_map(free).collect()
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
        self.services.metrics.totals.records_deleted_early.add(to.get().abs_diff(from.get()));
        warn!(partition = %id, %from, %to, %replica, "deleted records before their retention time, because a disk is under pressure");
        let last = to.get() - 1;
        let text = format!(
            "Deleted the offsets {from} to {last} of {id} early, because a disk of broker {replica} is under pressure."
        );
        self.notices.add(self.services.peers.date(), (&id.topic, None), text);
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
        // The registry's configuration may lag behind the metadata, in which the topic may even be gone.
        let image = self.image();
        let config = self.resolve_topic(&image, &image.topics().by_id(topic.id)?.name);
        let mut partition = hosted.lock_briefly().ok()?;
        partition.leader().ok().filter(|leader| leader.epoch().get() == wanted.leader_epoch)?;
        work(hosted, &mut partition, &config)
    }
}

/// Describes a segment that counts as `bytes`. One of unknown age counts as young as the next one.
pub(crate) fn segment_size(segment: &SegmentAge, bytes: u64) -> SegmentSize {
    let youngest = segment.youngest.map_or(i64::MAX, |time| time.get());
    SegmentSize { end: segment.end.get(), bytes: bytes as i64, youngest }
}
