//! The records that groups have yet to read.
//!
//! A coordinator knows only the committed offsets, so it asks the leaders of the partitions. Its
//! own replica would not do: it may have none, or one that is out of sync.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use client::health::unread;
use config::TopicConfig;
use engine::partition::Offsets;
use futures::future::{join, join_all};
use protocol::extension::{
    CommittedOffsets, DescribeUnreadRecords, PartitionUnreadRecords, UnreadRecords,
};
use protocol::ids::{NodeId, Offset, PartitionIndex, TopicName};
use storage::log::Unread;
use tokio::time::timeout;

use super::Coordinators;
use super::positions::{Group, Position};
use super::retention_estimate::RetentionEstimate;
use crate::logs::hosted::HostedPartition;

/// The positions of all groups in one partition.
#[derive(Debug)]
struct PartitionPositions<'a> {
    topic: TopicName,
    partition: PartitionIndex,
    /// Each with its [next offset](Position::next), by which they are sorted.
    positions: Vec<(i64, &'a mut Position)>,
}

/// Sets the lag and the unread records of each position whose leader responds within `wait`.
pub(super) async fn fill(coordinators: &Arc<Coordinators>, groups: &mut [Group], wait: Duration) {
    let partitions = by_partition(groups);
    // Reading the unread records may be slow. A request without offsets, on its own connection,
    // gets the lag in records nevertheless.
    let (all_bounds, all_unread) = join(
        call_leaders(coordinators, "lag", requests(coordinators, &partitions, false), wait),
        call_leaders(coordinators, "backlog", requests(coordinators, &partitions, true), wait),
    )
    .await;
    for PartitionPositions { topic, partition, positions } in partitions {
        let key = (topic.to_string(), partition.get());
        let bounds = all_bounds.get(&key).map(|bounds| (Offset(bounds.start), Offset(bounds.end)));
        let ranges = all_unread.get(&key).into_iter().flat_map(|unread| &unread.unread_records);
        // The response is sorted like the positions, but lacks the offsets that were unreadable.
        let mut ranges = ranges.peekable();
        for (next, position) in positions {
            while ranges.next_if(|range| range.committed < next).is_some() {}
            position.unread_range =
                ranges.peek().filter(|range| range.committed == next).map(|range| **range);
            position.start = bounds.map(|(start, _)| start);
            position.lag = bounds
                .map(|bounds| (unread(position.committed, bounds) - position.finished).max(0));
        }
    }
}

fn by_partition(groups: &mut [Group]) -> Vec<PartitionPositions<'_>> {
    let mut topics =
        BTreeMap::<TopicName, BTreeMap<PartitionIndex, Vec<(i64, &mut Position)>>>::new();
    for group in groups {
        for of_topic in group.positions.chunk_by_mut(|one, other| one.topic == other.topic) {
            let partitions = topics.entry(of_topic[0].topic.clone()).or_default();
            for position in of_topic {
                let next = position.next().get();
                partitions.entry(position.partition).or_default().push((next, position));
            }
        }
    }
    let mut all = Vec::new();
    for (topic, partitions) in topics {
        for (partition, mut positions) in partitions {
            positions.sort_unstable_by_key(|(next, _)| *next);
            all.push(PartitionPositions { topic: topic.clone(), partition, positions });
        }
    }
    all
}

type Requests = BTreeMap<NodeId, DescribeUnreadRecords>;

fn requests(
    coordinators: &Coordinators,
    partitions: &[PartitionPositions<'_>],
    with_offsets: bool,
) -> Requests {
    let image = coordinators.node.image();
    let mut requests = Requests::new();
    for PartitionPositions { topic, partition, positions } in partitions {
        let Some(leader) = image.partition(topic, *partition).and_then(|known| known.leader) else {
            continue;
        };
        let mut offsets = Vec::new();
        if with_offsets {
            offsets.extend(positions.iter().map(|(next, _)| *next));
            offsets.dedup();
        }
        let wanted =
            CommittedOffsets { topic: topic.to_string(), partition: partition.get(), offsets };
        requests.entry(leader).or_default().partitions.push(wanted);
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
            let committed = Vec::from_iter(wanted.offsets.iter().copied().map(Offset));
            let unread_records = self.unread_from(hosted, &topic.config(), &committed);
            Some(PartitionUnreadRecords {
                topic: wanted.topic.clone(),
                partition: wanted.partition,
                start: offsets.start.get(),
                end: offsets.high_watermark.get(),
                unread_records: unread_records.unwrap_or_default(),
            })
        };
        request.partitions.iter().filter_map(describe).collect()
    }

    /// Describes the records after each of these ascending offsets, except where they cannot be
    /// read. Returns `None` without offsets, or if this broker does not lead the partition.
    fn unread_from(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
        committed: &[Offset],
    ) -> Option<Vec<UnreadRecords>> {
        let lowest = *committed.first()?;
        let policy = self.partitions.policy(&hosted.id.topic, config);
        let rate = self.partitions.write_rate(hosted) as i64;
        let is_under_pressure = self.partitions.dirs[hosted.log_dir()].space.is_deleting_early();
        let partition = self.partitions.observe(hosted).filter(|held| held.leader().is_ok())?;
        let Offsets { start, local_start, last_stable, high_watermark, .. } = partition.offsets();
        let log = partition.log();
        let retention = RetentionEstimate {
            policy,
            now: self.node.wall_time().get(),
            bytes_per_second: rate,
            active_bytes: log.active_bytes() as i64,
            segment_bytes: i64::from(log.config().segment_bytes),
            roll_time: log.next_roll(),
            is_under_pressure,
        };
        let range = |from: Offset, unread: Option<Unread>| UnreadRecords {
            committed: from.get(),
            first: unread.map(|unread| retention.describe(&unread, last_stable)),
            bytes_per_second: rate,
        };

        let mut ranges = Vec::with_capacity(committed.len());
        let remote_count = committed.partition_point(|from| start.max(*from) < local_start);
        let (remote, local) = committed.split_at(remote_count);
        for &from in remote {
            if let Some(unread) = partition.unread_in_remote_log(from.max(start)) {
                ranges.push(range(from, Some(unread)));
            }
        }
        let search = log.first_unread(lowest, high_watermark);
        drop(partition);
        for (&from, found) in local.iter().zip(search.run_from_each(local)) {
            if let Ok(unread) = found {
                ranges.push(range(from, unread));
            }
        }
        Some(ranges)
    }
}
