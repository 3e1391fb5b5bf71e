//! Replicas: once all are in sync, their batches are identical, byte for byte.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use client::admin::Admin;
use client::offsets::{Isolation, OffsetAt};
use engine::metadata::Image;
use protocol::batch::batches;
use protocol::control::EndTransactionMarker;
use protocol::ids::{NodeId, Offset, TopicPartition};
use storage::disk::{Disk, read_file};
use tokio::time::{Instant, sleep};

use super::plan::EVENTS;
use super::saved::SavedLogs;
use super::topics::{events, used_partitions};
use super::world::World;

/// The time limit for records to be synced. A disk that was slow may still be busy with its last
/// sync.
const SYNC_MAX: Duration = Duration::from_secs(20);

/// The batches of a replica, by base offset.
type Log = BTreeMap<Offset, Bytes>;

/// Waits until all replicas are in sync and identical, and all their records are visible. Reports a
/// violation on timeout.
pub(super) async fn converge(world: &World, admin: &Admin, max_wait: Duration) {
    let limit = Instant::now() + max_wait;
    while let Err(reason) = compare_all(world, admin).await {
        if Instant::now() >= limit {
            return world.record_violation(format!("the replicas do not converge: {reason}"));
        }
        sleep(Duration::from_millis(500)).await;
    }
}

async fn compare_all(world: &World, admin: &Admin) -> Result<(), String> {
    let wanted = events(EVENTS).map(|topic_partition| (topic_partition, OffsetAt::End)).collect();
    let listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await;
    for (topic_partition, visible) in listed.map_err(|error| error.to_string())? {
        let visible = visible.map_err(|error| error.to_string())?.offset;
        let end = compare(world, &topic_partition)?;
        if visible != Some(end) {
            return Err(format!(
                "{topic_partition} ends at {end}, but its high watermark is {visible:?}"
            ));
        }
    }
    out_of_sync(&world.metadata.image()).map_or(Ok(()), Err)
}

/// Waits until every replica has synced all its records, including those that no request has waited
/// for. Reports a violation on timeout.
pub(super) async fn sync(world: &World) {
    let limit = Instant::now() + SYNC_MAX;
    while let Some(reason) = unsynced(world) {
        if Instant::now() >= limit {
            return world.record_violation(reason);
        }
        sleep(Duration::from_millis(300)).await;
    }
}

fn unsynced(world: &World) -> Option<String> {
    used_partitions(true, true).iter().find_map(|topic_partition| {
        let mut saved = SavedLogs::default();
        let mut brokers = world.shape.brokers().into_iter();
        let id = brokers.find(|id| {
            end(read(world, *id, topic_partition))
                > saved.read(world, *id, topic_partition).0.end().unwrap_or_default()
        })?;
        Some(format!("broker {id} does not sync the last records of {topic_partition}"))
    })
}

/// Describes the first partition with a replica that is out of sync.
pub(super) fn out_of_sync(image: &Image) -> Option<String> {
    let all = image.topics().iter().flat_map(|topic| {
        topic.numbered().map(move |(index, partition)| (&topic.name, index, partition))
    });
    let mut found = all.filter(|(_, _, partition)| partition.isr.len() < partition.replicas.len());
    let (topic, index, partition) = found.next()?;
    Some(format!(
        "a replica of {topic}-{index} is out of sync although nothing fails: {partition:?}"
    ))
}

/// Returns the log end offset of a partition if all its replicas are identical. The partition must
/// not be compacted.
fn compare(world: &World, topic_partition: &TopicPartition) -> Result<Offset, String> {
    let image = world.metadata.image();
    let partition = image
        .partition(&topic_partition.topic, topic_partition.partition)
        .ok_or("the topic does not exist")?;
    let mut logs = partition.replicas.iter().map(|id| (id, read(world, *id, topic_partition)));
    let (first, known) = logs.next().expect("a partition has a replica");
    for (id, log) in logs {
        if let Some(offset) = difference(&known, &log) {
            return Err(format!(
                "{topic_partition}@{offset} differs between brokers {first} and {id}"
            ));
        }
    }
    Ok(end(known))
}

/// Describes the batches of a partition, to help debug a run in which a transaction went wrong.
pub(super) fn describe(world: &World, topic_partition: &TopicPartition) -> String {
    let image = world.metadata.image();
    let leader = image
        .partition(&topic_partition.topic, topic_partition.partition)
        .and_then(|partition| partition.leader);
    let log = leader.map(|id| read(world, id, topic_partition)).unwrap_or_default();
    let all = log.into_values().flat_map(|batch| batches(batch).map_while(Result::ok));
    let each = all.map(|batch| {
        let header = batch.header();
        let marker = EndTransactionMarker::of_batch(&batch).ok().flatten();
        let what = marker.map_or("records".into(), |marker| format!("{:?}", marker.outcome));
        format!(
            "{}: {what} of {}.{}",
            header.base_offset, header.producer_id, header.producer_epoch
        )
    });
    format!("{topic_partition} has {}", each.collect::<Vec<_>>().join(", "))
}

/// Returns the log end offset of the longest replica, including unsynced records.
pub(super) fn longest(world: &World, topic_partition: &TopicPartition) -> Offset {
    let ends = world.shape.brokers().into_iter().map(|id| end(read(world, id, topic_partition)));
    ends.max().unwrap_or_default()
}

fn end(log: Log) -> Offset {
    let last = log.into_values().next_back().and_then(|batch| batches(batch).next()?.ok());
    last.map_or(Offset::ZERO, |batch| batch.header().next_offset())
}

pub(super) fn read(world: &World, id: NodeId, topic_partition: &TopicPartition) -> Log {
    let disk = world.disk(id);
    let name = format!("{}-{}", topic_partition.topic, topic_partition.partition.get());
    let subdirs = world.shape.dirs().map(|dir| dir.join(&name));
    let segments = subdirs.flat_map(|subdir| {
        let entries = disk.list(&subdir).unwrap_or_default().into_iter();
        let logs = entries.filter(|entry| entry.name.ends_with(".log"));
        logs.map(move |entry| subdir.join(entry.name))
    });
    let contents = segments.filter_map(|path| read_file(&disk.any(), &path).ok());
    // The last batch of a segment is followed by preallocated space.
    let all = contents.flat_map(|content| batches(content.into()).map_while(Result::ok));
    all.map(|batch| (batch.header().base_offset, batch.into_bytes())).collect()
}

/// Returns the first offset at which two logs differ. One may start later than the other.
fn difference(one: &Log, other: &Log) -> Option<Offset> {
    let begin = |log: &Log| log.keys().next().copied();
    let common_start = begin(one).max(begin(other)).unwrap_or(Offset::ZERO);
    let mut one = one.range(common_start..);
    let mut other = other.range(common_start..);
    loop {
        match (one.next(), other.next()) {
            (None, None) => return None,
            (left, right) if left == right => {}
            (left, right) => return left.or(right).map(|(offset, _)| *offset),
        }
    }
}
