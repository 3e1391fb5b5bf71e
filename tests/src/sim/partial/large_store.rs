//! A benchmark in simulated time: one broker with 1.2 million remote segments, in a store that
//! takes 100 ms for a request and fails one in a hundred.
//!
//! The cluster is restored from a backup that was extended with those remote segments. The figures
//! are in the statistics of the run.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use client::admin::NewTopic;
use client::consumer::{Consumer, ConsumerOptions};
use engine::metadata::backup::{BACKUPS_PREFIX, Backup, BackupKind, BackupName};
use engine::restore::Destination;
use mimalloc as _;
use protocol::batch::{BatchBuilder, BatchOptions};
use protocol::ids::{
    LeaderEpoch, NodeId, Offset, PartitionIndex, TimestampMs, TopicId, TopicPartition,
};
use server::backups::restore::Request;
use storage::remote::{
    EpochRange, EpochRangeId, RemoteLog, RemoteSegment, RemoteSegmentIndex, RemoteSegmentName,
};
use tokio::time::{Instant, sleep, timeout};

use super::backups::recovery::{claim, new_machines};
use super::harness::{Harness, TIMEOUT};
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::store::{Paging, StoreFault};
use crate::sim::topics::topic;

const PARTITIONS: usize = 6;
const REMOTE_SEGMENTS_PER_PARTITION: i64 = 200_000;
const EPOCH_RANGE: EpochRangeId = EpochRangeId { epoch: LeaderEpoch(0), number: 1 };

const NODE: NodeId = NodeId(1);
const COLLECTIONS: u32 = 3;
const GC_INTERVAL: Duration = Duration::from_secs(400);

/// Backups have their default interval. Garbage collections are more frequent, but each scrubs its
/// default share.
const SETTINGS: &[&str] = &[
    "remote.store.url=file:///bucket",
    "remote.gc.interval.ms=400000",
    "remote.scrub.interval.ms=288000000",
];

#[expect(unsafe_code, reason = "the crate of the allocator does not wrap this function")]
// SAFETY: this is the signature in mimalloc.h, and any thread may call it at any time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

pub(super) async fn run(harness: &mut Harness) -> Result<()> {
    harness.start("1.2 million objects", (&[Both], 1), SETTINGS).await?;
    let mut logs = NewTopic::new("logs").config("remote.storage.enable", "true");
    logs.assignment = vec![vec![NODE]; PARTITIONS];
    harness.admin().create_topics(&[logs], false).await?;
    harness.create(NewTopic::new("live"), &[NODE]).await?;
    sleep(Duration::from_secs(70)).await;
    harness.crash_all(Crash::PowerCut);
    let backup = extend_backup(harness)?;
    harness.world.bucket.set_paging(Paging { objects: 1_000, seeks: true });
    harness.world.bucket.fail(StoreFault::HighLatency, Duration::from_secs(86_400));

    let mut second =
        new_machines(&harness.world, 1, &Vec::from_iter(SETTINGS.iter().map(ToString::to_string)));
    let to = Destination { cluster_id: "restored".into(), brokers: vec![(NODE, None)] };
    let began = Instant::now();
    second
        .node(NODE)
        .restore(&Request { backup, to, accepts_loss: false, downloads: false })
        .await?;
    second.node(NODE).die(Crash::PowerCut);
    harness.fault_counts.insert("seconds of the restore", began.elapsed().as_secs() as u32);

    let memory_without_broker = resident_megabytes()?;
    second.start_stopped().await?;
    // The broker has only just begun to list its remote segments.
    let memory_before = resident_megabytes()?;
    harness
        .fault_counts
        .insert("megabytes at the start", memory_before.saturating_sub(memory_without_broker));
    harness.fault_counts.insert(
        "milliseconds until an old offset is read",
        read_old_offset(&second).await?.as_millis() as u32,
    );
    Box::pin(claim(&second)).await?;
    let memory_peak = Box::pin(await_collections(&mut second)).await?;
    harness.fault_counts.insert("megabytes more", memory_peak.saturating_sub(memory_before));
    harness.fault_counts.insert(
        "longest seconds between backups",
        longest_pause_of_backups(&second).as_secs() as u32,
    );
    second.end().await;
    Ok(())
}

/// Gives the newest backup many remote segments in each partition of `logs`, and writes them to the
/// store. Returns its name.
fn extend_backup(harness: &Harness) -> Result<BackupName> {
    let bucket = &harness.world.bucket;
    let (key, content) = bucket.objects(BACKUPS_PREFIX).pop().context("there is no backup")?;
    let mut backup = Backup::decode(&content)?;
    let id = harness.world.metadata.image().topic(&topic("logs")).context("there is no topic")?.id;
    let wall_time = harness.world.wall_time();
    let end = Offset(REMOTE_SEGMENTS_PER_PARTITION);
    for log in backup.logs.iter_mut().filter(|log| log.partition.0 == id) {
        log.remote = RemoteLog {
            epoch_ranges: [EpochRange { id: EPOCH_RANGE, first: Offset::ZERO, end }].into(),
            ..RemoteLog::default()
        };
        log.incremental_start = end;
        log.end = end;
        bucket.apply(|objects| {
            objects.extend(
                (0..REMOTE_SEGMENTS_PER_PARTITION)
                    .map(|offset| remote_segment_of(log.partition, Offset(offset), wall_time)),
            )
        });
    }
    bucket.apply(|objects| objects.insert(key.clone(), backup.encode()));
    BackupName::parse(&key).context("an invalid key")
}

/// Returns the key and the content of a remote segment with one record.
fn remote_segment_of(
    partition: (TopicId, PartitionIndex),
    first: Offset,
    time: TimestampMs,
) -> (String, Bytes) {
    let mut builder = BatchBuilder::new(BatchOptions {
        leader_epoch: EPOCH_RANGE.epoch,
        ..BatchOptions::default()
    });
    builder.append(time, None, Some(b"old"), &[]);
    let batch = builder.build(first).expect("it has a record");
    let bytes = batch.size_in_bytes() as u64;
    let remote_segment = RemoteSegment {
        epoch_range: EPOCH_RANGE,
        first,
        end: first.next(),
        last_epoch: EPOCH_RANGE.epoch,
        max_timestamp: time,
        bytes,
    };
    let name = RemoteSegmentName { partition, remote_segment };
    let index = RemoteSegmentIndex::build(&name, std::slice::from_ref(&batch), Vec::new()).encode();
    (name.key(), [&batch.bytes()[..], &index[..]].concat().into())
}

/// Returns the time that a broker which has just started takes to read a record late in the remote
/// log.
async fn read_old_offset(harness: &Harness) -> Result<Duration> {
    let began = Instant::now();
    let topic_partition = TopicPartition { topic: topic("logs"), partition: PartitionIndex(3) };
    let offset = Offset(REMOTE_SEGMENTS_PER_PARTITION * 9 / 10);
    let mut consumer = Consumer::new(harness.world.cluster(0), ConsumerOptions::default());
    consumer.assign([topic_partition.clone()]);
    consumer.seek(&topic_partition, offset);
    let first = async {
        loop {
            if let Some(record) = consumer.poll(Duration::from_millis(100)).await?.first() {
                return anyhow::Ok(record.offset);
            }
        }
    };
    ensure!(timeout(TIMEOUT, first).await?? == offset, "the consumer gets another record");
    Ok(began.elapsed())
}

/// Writes records until several garbage collections in a row have each deleted new garbage. Returns
/// the peak of the memory.
async fn await_collections(harness: &mut Harness) -> Result<u32> {
    let live = TopicPartition { topic: topic("live"), partition: PartitionIndex(0) };
    let mut peak = 0;
    for garbage_collection in 0..COLLECTIONS {
        // It comes first in the listing, so only a garbage collection that begins later finds it.
        let (key, content) = remote_segment_of(
            (TopicId::ZERO, PartitionIndex(0)),
            Offset(garbage_collection.into()),
            TimestampMs(0),
        );
        harness.world.bucket.apply(|objects| objects.insert(key.clone(), content));
        let limit = Instant::now() + 2 * GC_INTERVAL;
        while harness.world.bucket.has(&key) {
            ensure!(
                Instant::now() < limit,
                "garbage collection {garbage_collection} does not finish"
            );
            harness.write(&live, (1, 100), TIMEOUT).await?;
            peak = peak.max(resident_megabytes()?);
            sleep(Duration::from_secs(5)).await;
        }
    }
    ensure!(
        harness.world.metadata.image().remote().damage().is_empty(),
        "a garbage collection has missed a page"
    );
    Ok(peak)
}

fn longest_pause_of_backups(harness: &Harness) -> Duration {
    let uploads = harness.world.bucket.uploads_from(0);
    let own = uploads.iter().filter(|upload| upload.user == harness.world.bucket.user());
    let names = own.filter_map(|upload| BackupName::parse(&upload.key));
    let mut times = Vec::from_iter(
        names.filter(|name| name.kind == BackupKind::Consistent).map(|name| name.time),
    );
    times.push(harness.world.wall_time());
    Duration::from_millis(
        times
            .windows(2)
            .map(|pair| pair[1].get().abs_diff(pair[0].get()))
            .max()
            .unwrap_or(u64::MAX),
    )
}

/// Returns the memory of this process, without its code.
fn resident_megabytes() -> Result<u32> {
    // The allocator keeps freed memory for a second of real time, which is minutes of simulated
    // time.
    mi_collect(true);
    let status = fs::read_to_string("/proc/self/status")?;
    let line =
        status.lines().find_map(|line| line.strip_prefix("RssAnon:")).context("no RssAnon")?;
    Ok(line.trim().trim_end_matches(" kB").parse::<u32>()? / 1_000)
}
