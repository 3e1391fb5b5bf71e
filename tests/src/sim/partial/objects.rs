//! The store loses, empties and corrupts objects, and fails pages of its listings
//! (docs/decisions/damaged-objects.md).
//!
//! 1. No record is lost while one intact copy exists, on a disk or in the store.
//! 2. Once a garbage collection has passed, a backup is shown as good if and only if all its
//!    objects are intact.
//! 3. Such a backup restores exactly.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use client::admin::{ConfigChange, NewTopic, Resource};
use engine::metadata::backup::{BACKUPS_PREFIX, BackupName};
use engine::restore::Destination;
use platform::Workers;
use protocol::extension::ListBackups;
use protocol::ids::{NodeId, Offset, TopicPartition};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use server::restore::{Depth, Request, Source};
use storage::disk::MemDisk;
use storage::remote::{INCREMENTAL_SEGMENTS_PREFIX, REMOTE_SEGMENTS_PREFIX, RemoteSegmentName};
use tokio::time::{Instant, sleep};

use super::backups::recovery::new_machines;
use super::losses::{any_node, halt};
use super::stage::{Stage, TIMEOUT};
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::store::{Paging, StoreFault};

/// A way in which an object is damaged.
#[derive(Clone, Copy, Debug)]
enum Harm {
    Lose,
    Empty,
    Truncate,
    FlipBit,
}

const HARMS: [Harm; 4] = [Harm::Lose, Harm::Empty, Harm::Truncate, Harm::FlipBit];

/// Each harm three times: twice with one broker, and once with three.
pub(super) const CASES: usize = 3 * HARMS.len();

/// Eight records fill a remote segment.
const RECORD_BYTES: usize = 9_000;

/// Each garbage collection reads all objects, and no backup expires by its age.
const SETTINGS: &[&str] = &[
    "remote.store.url=file:///bucket",
    "remote.object.bytes=65536",
    "remote.backup.interval.ms=2000",
    "remote.gc.interval.ms=5000",
    "remote.scrub.interval.ms=5000",
    "log.retention.check.interval.ms=700",
    "broker.session.timeout.ms=4000",
];

pub(super) async fn run(stage: &mut Stage, case: usize) -> Result<()> {
    let harm = HARMS[case % HARMS.len()];
    let roles: &[_] = if case / HARMS.len() == 2 { &[Both; 3] } else { &[Both] };
    stage.start(harm, (roles, 1), SETTINGS).await?;
    let paging =
        Paging { objects: stage.rng.random_range(2..8), seeks: stage.rng.random_ratio(3, 4) };
    stage.world.bucket.set_paging(paging);
    let mut replicas = stage.world.shape.brokers();
    replicas.shuffle(&mut stage.rng);
    let tiered = stage
        .create(NewTopic::new("tiered").config("remote.storage.enable", "true"), &replicas)
        .await?;
    let plain = stage.create(NewTopic::new("plain"), &replicas).await?;
    let table =
        stage.create(NewTopic::new("table").config("cleanup.policy", "compact"), &replicas).await?;
    let partitions = [tiered, plain, table];

    for _ in 0..2 {
        for of in &partitions {
            let count = stage.rng.random_range(5..25);
            stage.write(of, (count, RECORD_BYTES), TIMEOUT).await?;
        }
        await_good_backup(stage, &partitions).await?;
        Box::pin(strike(stage, harm, &partitions)).await?;
    }
    if replicas.len() > 1 {
        Box::pin(strike_while_a_follower_is_down(stage, harm, &partitions)).await?;
    }
    for of in &partitions {
        stage.read(of).await?;
    }
    Box::pin(restore_any_good_backup(stage, &partitions)).await
}

/// Damages some objects, and checks that the cluster repairs them or tells the truth.
async fn strike(stage: &mut Stage, harm: Harm, partitions: &[TopicPartition]) -> Result<()> {
    let only_copies = damage_objects(stage, harm, &partitions[0])?;
    if stage.rng.random() {
        stage
            .world
            .bucket
            .fail(StoreFault::Overloaded, Duration::from_millis(stage.rng.random_range(0..8_000)));
    }
    if stage.rng.random_ratio(1, 3) {
        // A new leader does not know the names of lost remote segments.
        let victim = any_node(stage);
        halt(stage, victim).await;
        stage.start_stopped().await?;
    }
    if stage.rng.random_ratio(2, 3) {
        offload(stage, &partitions[0]).await?;
    }
    Box::pin(await_truth(stage)).await?;
    if !only_copies.is_empty() {
        stage.note("the operator puts the objects back");
        *stage.fault_counts.entry("only copy").or_default() += 1;
        stage.world.bucket.apply(|objects| objects.extend(only_copies));
    }
    await_good_backup(stage, partitions).await
}

/// Damages up to three objects. Returns the content of those that had the only copy of their
/// records.
fn damage_objects(
    stage: &mut Stage,
    harm: Harm,
    tiered: &TopicPartition,
) -> Result<BTreeMap<String, Bytes>> {
    let topic_id =
        stage.world.metadata.image().topic(&tiered.topic).context("the topic is gone")?.id;
    let local_start = local_offsets(stage, tiered).map_or(Offset::ZERO, |offsets| offsets.0);
    let mut only_copies = BTreeMap::new();
    for _ in 0..stage.rng.random_range(1..=3) {
        let prefix = *[
            REMOTE_SEGMENTS_PREFIX,
            REMOTE_SEGMENTS_PREFIX,
            INCREMENTAL_SEGMENTS_PREFIX,
            BACKUPS_PREFIX,
        ]
        .choose(&mut stage.rng)
        .expect("not empty");
        let objects = stage.world.bucket.objects(prefix);
        // A store without any backup looks like the wrong one.
        let spared = if prefix == BACKUPS_PREFIX { 1 } else { 0 };
        let Some((key, content)) =
            objects.choose(&mut stage.rng).filter(|_| objects.len() > spared).cloned()
        else {
            continue;
        };
        if content.is_empty() {
            continue;
        }
        *stage.fault_counts.entry(prefix).or_default() += 1;
        if RemoteSegmentName::parse(&key).is_some_and(|name| {
            name.partition.0 == topic_id && name.remote_segment.first < local_start
        }) {
            only_copies.entry(key.clone()).or_insert_with(|| content.clone());
        }
        damage_object(stage, harm, key, &content);
    }
    Ok(only_copies)
}

fn damage_object(stage: &mut Stage, harm: Harm, key: String, content: &Bytes) {
    stage.note(format!("{harm:?} {key}"));
    let position = stage.rng.random_range(0..content.len());
    let mut changed = content.to_vec();
    match harm {
        Harm::Lose | Harm::Empty => changed.clear(),
        Harm::Truncate => changed.truncate(position),
        Harm::FlipBit => changed[position] ^= 1,
    }
    stage.world.bucket.apply(|objects| match harm {
        Harm::Lose => objects.remove(&key),
        _ => objects.insert(key, changed.into()),
    });
}

/// Damages runs whose only other copy is on a follower that has missed their offload, and checks
/// that it repairs them when it returns.
async fn strike_while_a_follower_is_down(
    stage: &mut Stage,
    harm: Harm,
    partitions: &[TopicPartition],
) -> Result<()> {
    let tiered = &partitions[0];
    let count = stage.rng.random_range(20..40);
    stage.write(tiered, (count, RECORD_BYTES), TIMEOUT).await?;
    stage.converge(tiered).await?;
    // A follower uses only the records that it knows to be committed, so its high watermark must
    // reach the disk.
    sleep(Duration::from_secs(15)).await;
    let (kept_from, kept_to) = local_offsets(stage, tiered).context("no leader")?;
    let known = stage.partition(tiered);
    let mut followers = stage.world.shape.brokers();
    followers.retain(|id| Some(*id) != known.leader);
    let follower = *followers.choose(&mut stage.rng).context("no follower")?;
    halt(stage, follower).await;
    if stage.rng.random() {
        // The follower's log then ends before the leader's begins.
        stage.write(tiered, (10, RECORD_BYTES), TIMEOUT).await?;
    }
    offload(stage, tiered).await?;

    let topic_id =
        stage.world.metadata.image().topic(&tiered.topic).context("the topic is gone")?.id;
    let mut candidates = Vec::new();
    for (key, content) in
        stage.world.bucket.objects(&RemoteSegmentName::prefix((topic_id, tiered.partition)))
    {
        let remote_segment =
            RemoteSegmentName::parse(&key).context("an invalid key")?.remote_segment;
        // Without the name, only the epoch of the uploader shows that the follower has the same
        // records.
        let is_comparable = !matches!(harm, Harm::Lose)
            || remote_segment.epoch_range.epoch == remote_segment.last_epoch;
        if is_comparable && kept_from <= remote_segment.first && remote_segment.end <= kept_to {
            candidates.push((key, content));
        }
    }
    candidates.shuffle(&mut stage.rng);
    candidates.truncate(stage.rng.random_range(1..=3));
    if !candidates.is_empty() {
        *stage.fault_counts.entry("last copy on a follower").or_default() += 1;
    }
    for (key, content) in candidates {
        damage_object(stage, harm, key, &content);
    }
    // The follower finds only the damage that a listing shows. An object that is cut within its
    // index still has a possible length.
    if matches!(harm, Harm::FlipBit | Harm::Truncate) || stage.rng.random() {
        Box::pin(await_truth(stage)).await?;
    } else if stage.rng.random() {
        stage.world.bucket.fail(StoreFault::Overloaded, Duration::from_secs(8));
    }
    stage.start_stopped().await?;
    await_good_backup(stage, partitions).await?;
    stage.converge(tiered).await
}

/// Returns the local start and the end of the leader's log.
fn local_offsets(stage: &mut Stage, of: &TopicPartition) -> Option<(Offset, Offset)> {
    let leader = stage.partition(of).leader?;
    let topics = stage.node(leader).broker().registry().topics();
    let offsets = topics.by_name(&of.topic)?.partition(of.partition)?.lock().ok()?.offsets();
    Some((offsets.local_start, offsets.end))
}

/// Lowers the local retention until all records have left the disks.
async fn offload(stage: &mut Stage, of: &TopicPartition) -> Result<()> {
    set_local_retention(stage, of, "1").await?;
    let limit = Instant::now() + 2 * TIMEOUT;
    while local_offsets(stage, of).is_none_or(|(start, end)| start < end) {
        ensure!(Instant::now() < limit, "{of} keeps its local records");
        sleep(Duration::from_millis(300)).await;
    }
    set_local_retention(stage, of, "-2").await
}

async fn set_local_retention(stage: &Stage, of: &TopicPartition, ms: &str) -> Result<()> {
    let change = [("local.retention.ms".to_owned(), ConfigChange::Set(ms.to_owned()))];
    Ok(stage.admin().alter_configs(&Resource::Topic(of.topic.to_string()), &change, false).await?)
}

/// Returns the backups that the cluster shows as good, and those that it shows as damaged, oldest
/// first.
async fn shown(stage: &Stage) -> Result<[Vec<BackupName>; 2]> {
    let mut good = Vec::new();
    let mut damaged = Vec::new();
    for backup in stage.admin().ask_any(&ListBackups {}, "list the backups").await? {
        let name = BackupName::parse(&backup.key).context("an invalid key")?;
        if backup.is_consistent {
            good.push(name);
        } else if backup.is_damaged {
            damaged.push(name);
        }
    }
    Ok([good, damaged])
}

/// Reads all objects of a backup. Fails if one is missing or damaged.
async fn verify(stage: &Stage, name: &BackupName) -> Result<Source> {
    let store = stage.world.bucket.store_of(MemDisk::new());
    let workers = Workers::simulated(|| Duration::ZERO);
    let source =
        Box::pin(Source::open(&*store, &workers, name, Depth::Content(&mut |_| {}))).await?;
    ensure!(source.missing.is_empty(), "{:?}", source.missing);
    Ok(source)
}

/// Waits until each backup is shown as it is. That takes one garbage collection.
async fn await_truth(stage: &Stage) -> Result<()> {
    let limit = Instant::now() + TIMEOUT;
    loop {
        sleep(Duration::from_secs(4)).await;
        let Err(error) = Box::pin(check_truth(stage)).await else { return Ok(()) };
        ensure!(Instant::now() < limit, "{error:#}");
    }
}

async fn check_truth(stage: &Stage) -> Result<()> {
    let [good, damaged] = shown(stage).await?;
    for name in &good {
        verify(stage, name).await.with_context(|| format!("{} is shown as good", name.key()))?;
    }
    for name in &damaged {
        ensure!(
            verify(stage, name).await.is_err(),
            "{} is intact, but shown as damaged",
            name.key()
        );
    }
    Ok(())
}

/// Waits until the newest backup that is shown as good is intact, and has all records.
async fn await_good_backup(stage: &Stage, partitions: &[TopicPartition]) -> Result<()> {
    let limit = Instant::now() + TIMEOUT;
    loop {
        sleep(Duration::from_secs(2)).await;
        let Err(error) = Box::pin(check_newest(stage, partitions)).await else { return Ok(()) };
        ensure!(Instant::now() < limit, "no good backup has all records: {error:#}");
    }
}

async fn check_newest(stage: &Stage, partitions: &[TopicPartition]) -> Result<()> {
    let [good, damaged] = shown(stage).await?;
    let source =
        verify(stage, good.last().with_context(|| format!("{} are damaged", damaged.len()))?)
            .await?;
    for of in partitions {
        let end = end_in(stage, &source, of);
        ensure!(stage.acknowledged[of].keys().all(|offset| *offset < end), "{of} ends at {end}");
    }
    Ok(())
}

fn end_in(stage: &Stage, source: &Source, of: &TopicPartition) -> Offset {
    let image = stage.world.metadata.image();
    let log = image.topic(&of.topic).and_then(|topic| source.backup.log((topic.id, of.partition)));
    log.map_or(Offset::ZERO, |log| log.end)
}

/// Loses all machines, and restores one of the backups that were shown as good.
async fn restore_any_good_backup(stage: &mut Stage, partitions: &[TopicPartition]) -> Result<()> {
    stage.world.bucket.heal();
    Box::pin(await_truth(stage)).await?;
    let [mut good, _] = shown(stage).await?;
    stage.crash_all(Crash::PowerCut);
    // A request that was under way may still let one of them expire.
    sleep(Duration::from_secs(1)).await;
    good.retain(|name| stage.world.bucket.has(&name.key()));
    let name = good.choose(&mut stage.rng).context("no backup is good")?;
    let source = verify(stage, name).await?;

    let settings = Vec::from_iter(SETTINGS.iter().map(ToString::to_string));
    let mut second = new_machines(&stage.world, 1, &settings);
    let to = Destination { cluster_id: "restored".into(), brokers: vec![(NodeId(1), None)] };
    let request =
        Request { backup: name.clone(), to, accepts_loss: false, downloads: stage.rng.random() };
    second.node(NodeId(1)).restore(&request).await.with_context(|| name.key())?;
    second.node(NodeId(1)).die(Crash::PowerCut);
    if request.downloads {
        stage.world.bucket.apply(BTreeMap::clear);
    }
    second.start_stopped().await?;
    for of in partitions {
        let mut expected = stage.acknowledged[of].clone();
        expected.split_off(&end_in(stage, &source, of));
        if !expected.is_empty() {
            second.acknowledged.insert(of.clone(), expected);
            ensure!(
                second.read(of).await? == second.acknowledged[of],
                "the restored {of} has other records"
            );
        }
    }
    second.end().await;
    Ok(())
}
