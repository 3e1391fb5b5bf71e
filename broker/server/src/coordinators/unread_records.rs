//! The records that groups have yet to read.
//!
//! A coordinator knows only the committed offsets, so it asks the leaders of the partitions. Its
//! own replica would not do: it may have none, or one that is out of sync.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::health::unread;
use config::TopicConfig;
use engine::partition::Offsets;
use futures::future::{join, join_all};
use protocol::extension::{
    CommittedOffsets, DescribeUnreadRecords, FirstUnread, PartitionUnreadRecords, UnreadRecords,
};
use protocol::ids::{NodeId, Offset, PartitionIndex};
use tokio::time::timeout;

use super::Coordinators;
use super::positions::Group;
use crate::logs::hosted::HostedPartition;

/// Sets the lag and the unread records of each position whose leader responds within `wait`.
pub(super) async fn fill(coordinators: &Arc<Coordinators>, groups: &mut [Group], wait: Duration) {
    // Reading the unread records may be slow. A request without offsets, on its own connection,
    // gets the lag in records nevertheless.
    let (all_bounds, unread_records) = join(
        call_leaders(coordinators, "lag", requests(coordinators, groups, false), wait),
        call_leaders(coordinators, "backlog", requests(coordinators, groups, true), wait),
    )
    .await;
    for position in groups.iter_mut().flat_map(|group| &mut group.positions) {
        let key = (position.topic.to_string(), position.partition.get());
        let bounds = all_bounds.get(&key).map(|it| (Offset(it.start), Offset(it.end)));
        position.start = bounds.map(|(start, _)| start);
        position.lag =
            bounds.map(|bounds| (unread(position.committed, bounds) - position.finished).max(0));
        position.unread_range = unread_records.get(&key).and_then(|it| {
            let found =
                it.unread_records.binary_search_by_key(&position.next().get(), |unread_range| {
                    unread_range.committed
                });
            Some(it.unread_records[found.ok()?])
        });
    }
}

type Requests = BTreeMap<NodeId, DescribeUnreadRecords>;

fn requests(coordinators: &Coordinators, groups: &[Group], with_offsets: bool) -> Requests {
    let mut committed = BTreeMap::<_, BTreeSet<i64>>::new();
    for position in groups.iter().flat_map(|group| &group.positions) {
        let offsets = committed.entry((&position.topic, position.partition)).or_default();
        if with_offsets {
            offsets.insert(position.next().get());
        }
    }
    let image = coordinators.node.image();
    let mut requests = Requests::new();
    for ((topic, index), offsets) in committed {
        let Some(leader) = image.partition(topic, index).and_then(|it| it.leader) else { continue };
        requests.entry(leader).or_default().partitions.push(CommittedOffsets {
            topic: topic.to_string(),
            partition: index.get(),
            offsets: offsets.into_iter().collect(),
        });
    }
    requests
}

/// Returns the responses that arrive within `wait`, by topic and partition.
async fn call_leaders(
    coordinators: &Arc<Coordinators>,
    task: &'static str,
    requests: Requests,
    wait: Duration,
) -> BTreeMap<(String, i32), PartitionUnreadRecords> {
    let call = |(leader, request): (NodeId, DescribeUnreadRecords)| async move {
        if leader == coordinators.node.id {
            let local = Arc::clone(coordinators);
            let describe = move || local.describe_unread_records(&request);
            return coordinators.node.platform.workers.run(describe).await.ok();
        }
        coordinators.node.peers.call_even_if_fenced(task, leader, &request, 0).await?.content
    };
    let responses =
        join_all(requests.into_iter().map(|request| timeout(wait, call(request)))).await;
    let partitions = responses.into_iter().flatten().flatten().flatten();
    partitions.map(|it| ((it.topic.clone(), it.partition), it)).collect()
}

impl Coordinators {
    /// Describes the requested partitions that this broker leads. May block on a disk.
    pub(crate) fn describe_unread_records(
        &self,
        request: &DescribeUnreadRecords,
    ) -> Vec<PartitionUnreadRecords> {
        let topics = self.partitions.registry.topics();
        let describe = |wanted: &CommittedOffsets| {
            let topic = topics.by_name(&wanted.topic)?;
            let hosted = topic.partition(PartitionIndex(wanted.partition))?;
            let offsets =
                self.partitions.observe(hosted).filter(|it| it.leader().is_ok())?.offsets();
            let unread_range =
                |offset: &i64| self.unread_from(hosted, &topic.config(), Offset(*offset));
            Some(PartitionUnreadRecords {
                topic: wanted.topic.clone(),
                partition: wanted.partition,
                start: offsets.start.get(),
                end: offsets.high_watermark.get(),
                unread_records: wanted.offsets.iter().filter_map(unread_range).collect(),
            })
        };
        request.partitions.iter().filter_map(describe).collect()
    }

    fn unread_from(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
        from: Offset,
    ) -> Option<UnreadRecords> {
        let partition = self.partitions.observe(hosted).filter(|held| held.leader().is_ok())?;
        let Offsets { start, local_start, last_stable, high_watermark, .. } = partition.offsets();
        let log = partition.log();
        let active_bytes = log.active_bytes() as i64;
        let free_bytes = i64::from(log.config().segment_bytes) - active_bytes;
        let roll_time = log.next_roll();
        let unread = if from.max(start) < local_start {
            let unread = partition.unread_in_remote_log(from.max(start))?;
            drop(partition);
            Some(unread)
        } else {
            let search = partition.log().first_unread(from, high_watermark);
            drop(partition);
            search.run().ok()?
        };
        let now = self.node.wall_time().get();
        let rate = self.partitions.write_rate(hosted) as i64;
        let policy = self.partitions.policy(&hosted.id.topic, config);
        let first = unread.map(|unread| {
            let later_bytes = unread.later_bytes as i64;
            let until_older =
                |ms| unread.max_timestamp.get().saturating_add(ms).saturating_sub(now);
            let kept = policy.min_ms.map(until_older);
            let by_time = policy.retention_ms.map(until_older);
            let until_written = |bytes: i64| bytes.saturating_mul(1000).checked_div(rate);
            let by_size = policy.retention_bytes.and_then(|limit| {
                let mut ms = until_written(limit - later_bytes)?;
                // A segment is deleted once the later ones fill the limit, and those begin only
                // when it is rolled. A limit of zero needs no later segment.
                let is_in_active_segment = later_bytes == 0 && active_bytes > 0;
                if is_in_active_segment && limit > 0 {
                    let until_full = until_written(free_bytes)?;
                    let until_old = roll_time.map_or(i64::MAX, |at| at.get().saturating_sub(now));
                    ms = ms.saturating_add(until_full.min(until_old).max(0));
                }
                Some(ms.max(kept.unwrap_or(0)))
            });
            let by_pressure =
                kept.filter(|_| self.partitions.dirs[hosted.log_dir()].space.is_deleting_early());
            FirstUnread {
                offset: unread.offset.get(),
                timestamp: unread.timestamp.get(),
                expires_ms: [by_time, by_size, by_pressure].into_iter().flatten().min(),
                retention_ms: policy.retention_ms,
                budget: policy.budget_bytes,
                kept_ms: kept.unwrap_or(0),
                later_bytes,
                last_stable: last_stable.get(),
            }
        });
        Some(UnreadRecords { committed: from.get(), first, bytes_per_second: rate })
    }
}
