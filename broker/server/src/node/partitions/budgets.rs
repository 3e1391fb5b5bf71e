//! The leader's part in the budgets of topics and disks. Other brokers only propose deletions: the leader checks each one itself, so that
//! no record is deleted before its topic's promise ends, and all replicas keep one log start.

use std::sync::Arc;

use config::TopicConfig;
use engine::metadata::Image;
use protocol::extension::{
    DeletedTopic, FreeSpace, NewStart, PartitionSegments, SegmentSize, TrimToBudget,
};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicId, TopicName};
use tracing::warn;

use super::hosted::{HostedPartition, Partition};
use crate::node::Broker;

/// The limits of a topic, beyond its regular retention.
#[derive(Clone, Copy, Debug, Default)]
pub struct Budget {
    /// `retention.topic.bytes`.
    pub bytes: Option<i64>,
    /// `retention.min.ms`.
    pub kept_ms_min: Option<i64>,
}

impl Broker {
    /// Returns the budget of a topic. The broker's own topics, the audit log and the copies of a link have none.
    pub fn budget(
        &self,
        image: &Image,
        (name, id): (&TopicName, TopicId),
        config: &TopicConfig,
    ) -> Budget {
        let set = |value: i64| (value >= 0).then_some(value);
        let budget = Budget {
            bytes: set(config.retention_topic_bytes),
            kept_ms_min: set(config.retention_min_ms),
        };
        let is_own = || {
            name.is_internal()
                || [protocol::zookeeper::LOG_TOPIC, &self.config().audit.audit_log_topic]
                    .contains(&name.as_str())
        };
        let is_exempt = || {
            !config.cleanup_policy.delete
                || is_own()
                || image.links().is_copy(id)
                || image.trash().pauses_retention(id, self.date())
        };
        if budget.bytes.or(budget.kept_ms_min).is_none() || is_exempt() {
            Budget::default()
        } else {
            budget
        }
    }

    /// Returns the hosted partitions whose topics have a budget.
    pub(crate) fn with_budgets(&self) -> Vec<(Arc<HostedPartition>, Budget)> {
        let (topics, image) = (self.partitions.registry.topics(), self.image());
        let budgets = topics
            .all()
            .map(|topic| (topic, self.budget(&image, (&topic.name, topic.id), &topic.config)));
        let budgets = budgets.filter(|(_, budget)| budget.bytes.or(budget.kept_ms_min).is_some());
        budgets
            .flat_map(|(topic, budget)| {
                topic.partitions.iter().flatten().map(move |hosted| (Arc::clone(hosted), budget))
            })
            .collect()
    }

    /// Describes the partitions that this broker leads in topics with `retention.topic.bytes`. Blocks.
    pub(crate) fn describe_segments(&self) -> Vec<PartitionSegments> {
        let describe = |(hosted, _): (Arc<HostedPartition>, Budget)| {
            let partition = hosted.lock_briefly().ok()?;
            let (leader_epoch, log) = (partition.leader().ok()?.epoch().get(), partition.log());
            let sealed = log.sealed_segments().ok()?;
            let bytes =
                (sealed.iter().map(|it| it.live_bytes).sum::<u64>() + log.active_bytes()) as i64;
            let committed =
                sealed.iter().take_while(|it| it.end <= partition.offsets().high_watermark);
            let segments = committed.map(|it| SegmentSize {
                end: it.end.get(),
                bytes: it.live_bytes as i64,
                written_at: it.written_at.get(),
            });
            Some(PartitionSegments {
                topic_id: hosted.topic_id.0,
                partition: hosted.id.partition.get(),
                leader_epoch,
                bytes,
                segments: segments.collect(),
            })
        };
        self.with_budgets()
            .into_iter()
            .filter(|(_, budget)| budget.bytes.is_some())
            .filter_map(describe)
            .collect()
    }

    /// Deletes the records that exceed a topic's budget. Blocks.
    pub(crate) fn trim_to_budget(&self, request: &TrimToBudget) {
        for wanted in &request.partitions {
            self.trim(wanted, |_, budget| {
                (budget.bytes == Some(request.budget)).then_some(Offset(wanted.start))
            });
        }
    }

    /// Deletes records early for a replica whose disk is under pressure, as far as `retention.min.ms` allows. Blocks.
    pub(crate) fn free_space(&self, request: &FreeSpace) {
        let (image, replica) = (self.image(), NodeId(request.replica));
        for wanted in &request.partitions {
            let known = image
                .topics()
                .by_id(TopicId(wanted.topic_id))
                .and_then(|topic| topic.partition(PartitionIndex(wanted.partition)));
            // A move onto a small disk must not cost the partition its records.
            if known.is_none_or(|known| {
                !known.replicas.contains(&replica) || known.reassignment.adding.contains(&replica)
            }) {
                continue;
            }
            let limit = |partition: &Partition, budget: Budget| {
                let expendable = self.expendable_segments(partition, budget.kept_ms_min?);
                Some(Offset(expendable.last()?.end.min(wanted.start)))
            };
            let Some((hosted, from, to)) = self.trim(wanted, limit) else { continue };
            self.metrics.totals.records_deleted_early.add(to.get().abs_diff(from.get()));
            warn!(partition = %hosted.id, %from, %to, %replica, "deleted records before their retention time, because a disk is under pressure");
            let text = format!(
                "Deleted the offsets {from} to {} of {} early, because a disk of broker {replica} is under pressure.",
                to.get() - 1,
                hosted.id
            );
            self.notices.add(self.date(), (&hosted.id.topic, None), text);
        }
    }

    /// Returns the oldest segments of a partition that were written more than `kept_ms` ago, and hold no open transaction. Blocks.
    pub(crate) fn expendable_segments(
        &self,
        partition: &Partition,
        kept_ms: i64,
    ) -> Vec<SegmentSize> {
        let (now, stable) = (self.platform.clock.now(), partition.offsets().last_stable);
        let log = partition.log();
        let sealed = log
            .sealed_segments()
            .ok()
            .filter(|_| self.peers.clock_check.is_trusted(now))
            .unwrap_or_default();
        let old = sealed.into_iter().take_while(|it| {
            it.end <= stable && now.wall.get().saturating_sub(it.written_at.get()) >= kept_ms
        });
        old.map(|it| SegmentSize {
            end: it.end.get(),
            bytes: it.bytes as i64,
            written_at: it.written_at.get(),
        })
        .collect()
    }

    /// Advances the log start of a partition to the offset that `limit` returns. Returns the old and the new start if it has moved.
    fn trim(
        &self,
        wanted: &NewStart,
        limit: impl FnOnce(&Partition, Budget) -> Option<Offset>,
    ) -> Option<(Arc<HostedPartition>, Offset, Offset)> {
        let topics = self.partitions.registry.topics();
        let topic = topics.by_id(TopicId(wanted.topic_id))?;
        let (hosted, image) = (topic.partition(PartitionIndex(wanted.partition))?, self.image());
        // The registry's configuration may lag behind the metadata.
        let budget =
            self.budget(&image, (&topic.name, topic.id), &self.resolve_topic(&image, &topic.name));
        let mut partition = hosted.lock_briefly().ok()?;
        if partition.leader().ok()?.epoch().get() != wanted.leader_epoch
            || partition.log().suspect_from().is_some()
        {
            return None;
        }
        let from = partition.offsets().start;
        let to = limit(&partition, budget).filter(|to| *to > from)?;
        partition.delete_records(to).ok()?;
        partition.settle();
        self.partitions.logs.want_checkpoints(hosted.log_dir());
        Some((Arc::clone(hosted), from, to))
    }

    /// Returns the topics in the trash, oldest deletion first.
    pub fn deleted_topics(&self) -> Vec<DeletedTopic> {
        let mut sizes = std::collections::BTreeMap::<TopicId, u64>::new();
        self.partitions
            .logs
            .trashed()
            .iter()
            .for_each(|copy| *sizes.entry(copy.log.topic_id).or_default() += copy.bytes);
        let (image, delay) = (self.image(), self.config().topics.topic_delete_delay_ms);
        let describe = |trashed: &Arc<engine::metadata::TrashedTopic>| DeletedTopic {
            id: trashed.topic.id.0,
            name: trashed.topic.name.to_string(),
            partitions: trashed.topic.partitions.len() as i32,
            deleted_at: trashed.deleted_at.get(),
            purged_at: trashed.deleted_at.get().saturating_add(delay),
            bytes: sizes.get(&trashed.topic.id).map_or(0, |bytes| *bytes as i64),
        };
        image.trash().oldest_first().into_iter().map(describe).collect()
    }
}
