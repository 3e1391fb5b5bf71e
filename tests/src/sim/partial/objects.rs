//! The store loses, empties and corrupts objects, and fails pages of its listings
//! (docs/internals/damaged-objects.md).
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
use server::backups::restore::{Request, Source, Verification};
use storage::disk::MemDisk;
use storage::remote::{INCREMENTAL_SEGMENTS_PREFIX, REMOTE_SEGMENTS_PREFIX, RemoteSegmentName};
use tokio::time::{Instant, sleep};

use super::backups::recovery::new_machines;
use super::harness::{Harness, TIMEOUT};
use super::losses::{any_node, halt};
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::store::{Paging, StoreFault};

/// A way in which an object is damaged.
#[derive(Clone, Copy, Debug)]
enum DamageKind {
    Lose,
    Empty,
    Truncate,
    FlipBit,
}

const DAMAGE_KINDS: [DamageKind; 4] =
    [DamageKind::Lose, DamageKind::Empty, DamageKind::Truncate, DamageKind::FlipBit];

/// Each kind of damage three times: twice with one broker, and once with three.
pub(super) const CASES: usize = 3 * DAMAGE_KINDS.len();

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

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let damage_kind = DAMAGE_KINDS[case % DAMAGE_KINDS.len()];
    let roles: &[_] = if case / DAMAGE_KINDS.len() == 2 { &[Both; 3] } else { &[Both] };
    harness.start(damage_kind, (roles, 1), SETTINGS).await?;
    let paging =
        Paging { objects: harness.rng.random_range(2..8), seeks: harness.rng.random_ratio(3, 4) };
    harness.world.bucket.set_paging(paging);
    let mut replicas = harness.world.shape.brokers();
    replicas.shuffle(&mut harness.rng);
    let tiered = harness
        .create(NewTopic::new("tiered").config("remote.storage.enable", "true"), &replicas)
        .await?;
    let plain = harness.create(NewTopic::new("plain"), &replicas).await?;
    let table = harness
        .create(NewTopic::new("table").config("cleanup.policy", "compact"), &replicas)
        .await?;
    let partitions = [tiered, plain, table];

    for _ in 0..2 {
        for topic_partition in &partitions {
            let count = harness.rng.random_range(5..25);
            harness.write(topic_partition, (count, RECORD_BYTES), TIMEOUT).await?;
        }
        await_good_backup(harness, &partitions).await?;
        Box::pin(inject(harness, damage_kind, &partitions)).await?;
    }
    if replicas.len() > 1 {
        Box::pin(damage_while_a_follower_is_down(harness, damage_kind, &partitions)).await?;
    }
    for topic_partition in &partitions {
        harness.read(topic_partition).await?;
    }
    Box::pin(restore_any_good_backup(harness, &partitions)).await
}

/// Damages some objects, and checks that the cluster repairs them or reports the damage.
async fn inject(
    harness: &mut Harness,
    damage_kind: DamageKind,
    partitions: &[TopicPartition],
) -> Result<()> {
    let only_copies = damage_objects(harness, damage_kind, &partitions[0])?;
    if harness.rng.random() {
        harness.world.bucket.fail(
            StoreFault::Overloaded,
            Duration::from_millis(harness.rng.random_range(0..8_000)),
        );
    }
    if harness.rng.random_ratio(1, 3) {
        // A new leader does not know the names of lost remote segments.
        let victim = any_node(harness);
        halt(harness, victim).await;
        harness.start_stopped().await?;
    }
    if harness.rng.random_ratio(2, 3) {
        offload(harness, &partitions[0]).await?;
    }
    Box::pin(await_accurate_backup_states(harness)).await?;
    if !only_copies.is_empty() {
        harness.log_event("the operator puts the objects back");
        *harness.fault_counts.entry("only copy").or_default() += 1;
        harness.world.bucket.apply(|objects| objects.extend(only_copies));
    }
    await_good_backup(harness, partitions).await
}

/// Damages up to three objects. Returns the content of those that had the only copy of their
/// records.
fn damage_objects(
    harness: &mut Harness,
    damage_kind: DamageKind,
    tiered: &TopicPartition,
) -> Result<BTreeMap<String, Bytes>> {
    let topic_id =
        harness.world.metadata.image().topic(&tiered.topic).context("the topic is gone")?.id;
    let local_start = local_offsets(harness, tiered).map_or(Offset::ZERO, |offsets| offsets.0);
    let mut only_copies = BTreeMap::new();
    for _ in 0..harness.rng.random_range(1..=3) {
        let prefix = *[
            REMOTE_SEGMENTS_PREFIX,
            REMOTE_SEGMENTS_PREFIX,
            INCREMENTAL_SEGMENTS_PREFIX,
            BACKUPS_PREFIX,
        ]
        .choose(&mut harness.rng)
        .expect("not empty");
        let objects = harness.world.bucket.objects(prefix);
        // A store without any backup looks like the wrong one.
        let spared = if prefix == BACKUPS_PREFIX { 1 } else { 0 };
        let Some((key, content)) =
            objects.choose(&mut harness.rng).filter(|_| objects.len() > spared).cloned()
        else {
            continue;
        };
        if content.is_empty() {
            continue;
        }
        *harness.fault_counts.entry(prefix).or_default() += 1;
        if RemoteSegmentName::parse(&key).is_some_and(|name| {
            name.partition.0 == topic_id && name.remote_segment.first < local_start
        }) {
            only_copies.entry(key.clone()).or_insert_with(|| content.clone());
        }
        damage_object(harness, damage_kind, key, &content);
    }
    Ok(only_copies)
}

fn damage_object(harness: &mut Harness, damage_kind: DamageKind, key: String, content: &Bytes) {
    harness.log_event(format!("{damage_kind:?} {key}"));
    let position = harness.rng.random_range(0..content.len());
    let mut changed = content.to_vec();
    match damage_kind {
        DamageKind::Lose | DamageKind::Empty => changed.clear(),
        DamageKind::Truncate => changed.truncate(position),
        DamageKind::FlipBit => changed[position] ^= 1,
    }
    harness.world.bucket.apply(|objects| match damage_kind {
        DamageKind::Lose => objects.remove(&key),
        _ => objects.insert(key, changed.into()),
    });
}

/// Damages remote segments whose only other copy is on a follower that has missed their offload, and checks
/// that it repairs them when it returns.
async fn damage_while_a_follower_is_down(
    harness: &mut Harness,
    damage_kind: DamageKind,
    partitions: &[TopicPartition],
) -> Result<()> {
    let tiered = &partitions[0];
    let count = harness.rng.random_range(20..40);
    harness.write(tiered, (count, RECORD_BYTES), TIMEOUT).await?;
    harness.converge(tiered).await?;
    // A follower uses only the records that it knows to be committed, so its high watermark must
    // reach the disk.
    sleep(Duration::from_secs(15)).await;
    let (kept_from, kept_to) = local_offsets(harness, tiered).context("no leader")?;
    let known = harness.partition(tiered);
    let mut followers = harness.world.shape.brokers();
    followers.retain(|id| Some(*id) != known.leader);
    let follower = *followers.choose(&mut harness.rng).context("no follower")?;
    halt(harness, follower).await;
    if harness.rng.random() {
        // The follower's log then ends before the leader's begins.
        harness.write(tiered, (10, RECORD_BYTES), TIMEOUT).await?;
    }
    offload(harness, tiered).await?;

    let topic_id =
        harness.world.metadata.image().topic(&tiered.topic).context("the topic is gone")?.id;
    let mut candidates = Vec::new();
    for (key, content) in
        harness.world.bucket.objects(&RemoteSegmentName::prefix((topic_id, tiered.partition)))
    {
        let remote_segment =
            RemoteSegmentName::parse(&key).context("an invalid key")?.remote_segment;
        // Without the name, only the epoch of the uploader shows that the follower has the same
        // records.
        let is_comparable = !matches!(damage_kind, DamageKind::Lose)
            || remote_segment.epoch_range.epoch == remote_segment.last_epoch;
        if is_comparable && kept_from <= remote_segment.first && remote_segment.end <= kept_to {
            candidates.push((key, content));
        }
    }
    candidates.shuffle(&mut harness.rng);
    candidates.truncate(harness.rng.random_range(1..=3));
    if !candidates.is_empty() {
        *harness.fault_counts.entry("last copy on a follower").or_default() += 1;
    }
    for (key, content) in candidates {
        damage_object(harness, damage_kind, key, &content);
    }
    // The follower finds only the damage that a listing shows. An object that is truncated within
    // its index still has a possible length.
    if matches!(damage_kind, DamageKind::FlipBit | DamageKind::Truncate) || harness.rng.random() {
        Box::pin(await_accurate_backup_states(harness)).await?;
    } else if harness.rng.random() {
        harness.world.bucket.fail(StoreFault::Overloaded, Duration::from_secs(8));
    }
    harness.start_stopped().await?;
    await_good_backup(harness, partitions).await?;
    harness.converge(tiered).await
}

/// Returns the local start and the end of the leader's log.
fn local_offsets(
    harness: &mut Harness,
    topic_partition: &TopicPartition,
) -> Option<(Offset, Offset)> {
    let leader = harness.partition(topic_partition).leader?;
    let topics = harness.node(leader).broker().registry().topics();
    let offsets = topics
        .by_name(&topic_partition.topic)?
        .partition(topic_partition.partition)?
        .lock()
        .ok()?
        .offsets();
    Some((offsets.local_start, offsets.end))
}

/// Lowers the local retention until all records have left the disks.
async fn offload(harness: &mut Harness, topic_partition: &TopicPartition) -> Result<()> {
    set_local_retention(harness, topic_partition, "1").await?;
    let limit = Instant::now() + 2 * TIMEOUT;
    while local_offsets(harness, topic_partition).is_none_or(|(start, end)| start < end) {
        ensure!(Instant::now() < limit, "{topic_partition} keeps its local records");
        sleep(Duration::from_millis(300)).await;
    }
    set_local_retention(harness, topic_partition, "-2").await
}

async fn set_local_retention(
    harness: &Harness,
    topic_partition: &TopicPartition,
    ms: &str,
) -> Result<()> {
    let change = [("local.retention.ms".to_owned(), ConfigChange::Set(ms.to_owned()))];
    Ok(harness
        .admin()
        .alter_configs(&Resource::Topic(topic_partition.topic.to_string()), &change, false)
        .await?)
}

/// Returns the backups that the cluster shows as good, and those that it shows as damaged, oldest
/// first.
async fn shown(harness: &Harness) -> Result<[Vec<BackupName>; 2]> {
    let mut good = Vec::new();
    let mut damaged = Vec::new();
    for backup in harness.admin().ask_any(&ListBackups {}, "list the backups").await? {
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
async fn verify(harness: &Harness, name: &BackupName) -> Result<Source> {
    let store = harness.world.bucket.store_of(MemDisk::new());
    let workers = Workers::simulated(|| Duration::ZERO);
    let source =
        Box::pin(Source::open(&*store, &workers, name, Verification::Content(&mut |_| {}))).await?;
    ensure!(source.missing.is_empty(), "{:?}", source.missing);
    Ok(source)
}

/// Waits until each backup is listed with its actual state. That takes one garbage collection.
async fn await_accurate_backup_states(harness: &Harness) -> Result<()> {
    let limit = Instant::now() + TIMEOUT;
    loop {
        sleep(Duration::from_secs(4)).await;
        let Err(error) = Box::pin(check_backup_states(harness)).await else { return Ok(()) };
        ensure!(Instant::now() < limit, "{error:#}");
    }
}

async fn check_backup_states(harness: &Harness) -> Result<()> {
    let [good, damaged] = shown(harness).await?;
    for name in &good {
        verify(harness, name).await.with_context(|| format!("{} is shown as good", name.key()))?;
    }
    for name in &damaged {
        ensure!(
            verify(harness, name).await.is_err(),
            "{} is intact, but shown as damaged",
            name.key()
        );
    }
    Ok(())
}

/// Waits until the newest backup that is shown as good is intact, and has all records.
async fn await_good_backup(harness: &Harness, partitions: &[TopicPartition]) -> Result<()> {
    let limit = Instant::now() + TIMEOUT;
    loop {
        sleep(Duration::from_secs(2)).await;
        let Err(error) = Box::pin(check_newest(harness, partitions)).await else { return Ok(()) };
        ensure!(Instant::now() < limit, "no good backup has all records: {error:#}");
    }
}

async fn check_newest(harness: &Harness, partitions: &[TopicPartition]) -> Result<()> {
    let [good, damaged] = shown(harness).await?;
    let source =
        verify(harness, good.last().with_context(|| format!("{} are damaged", damaged.len()))?)
            .await?;
    for topic_partition in partitions {
        let end = end_in(harness, &source, topic_partition);
        ensure!(
            harness.acknowledged[topic_partition].keys().all(|offset| *offset < end),
            "{topic_partition} ends at {end}"
        );
    }
    Ok(())
}

fn end_in(harness: &Harness, source: &Source, topic_partition: &TopicPartition) -> Offset {
    let image = harness.world.metadata.image();
    let log = image
        .topic(&topic_partition.topic)
        .and_then(|topic| source.backup.log((topic.id, topic_partition.partition)));
    log.map_or(Offset::ZERO, |log| log.end)
}

/// Loses all machines, and restores one of the backups that were shown as good.
async fn restore_any_good_backup(
    harness: &mut Harness,
    partitions: &[TopicPartition],
) -> Result<()> {
    harness.world.bucket.heal();
    Box::pin(await_accurate_backup_states(harness)).await?;
    let [mut good, _] = shown(harness).await?;
    harness.crash_all(Crash::PowerCut);
    // A request that was under way may still let one of them expire.
    sleep(Duration::from_secs(1)).await;
    good.retain(|name| harness.world.bucket.has(&name.key()));
    let name = good.choose(&mut harness.rng).context("no backup is good")?;
    let source = verify(harness, name).await?;

    let settings = Vec::from_iter(SETTINGS.iter().map(ToString::to_string));
    let mut second = new_machines(&harness.world, 1, &settings);
    let to = Destination { cluster_id: "restored".into(), brokers: vec![(NodeId(1), None)] };
    let request =
        Request { backup: name.clone(), to, accepts_loss: false, downloads: harness.rng.random() };
    second.node(NodeId(1)).restore(&request).await.with_context(|| name.key())?;
    second.node(NodeId(1)).die(Crash::PowerCut);
    if request.downloads {
        harness.world.bucket.apply(BTreeMap::clear);
    }
    second.start_stopped().await?;
    for topic_partition in partitions {
        let mut expected = harness.acknowledged[topic_partition].clone();
        expected.split_off(&end_in(harness, &source, topic_partition));
        if !expected.is_empty() {
            second.acknowledged.insert(topic_partition.clone(), expected);
            ensure!(
                second.read(topic_partition).await? == second.acknowledged[topic_partition],
                "the restored {topic_partition} has other records"
            );
        }
    }
    second.end().await;
    Ok(())
}
