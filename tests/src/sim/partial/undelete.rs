//! A deleted topic returns with its id, its records, its log start, its settings and its offsets,
//! whatever happens in between.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::{Election, NewTopic};
use client::offsets::CommittedOffset;
use protocol::ErrorCode;
use protocol::ids::{NodeId, Offset, TopicId, TopicPartition};
use rand::RngExt;
use storage::disk::Disk;
use tokio::time::{Instant, sleep, timeout};

use super::harness::{Harness, PROMPTLY, TIMEOUT, Values};
use crate::sim::process::Crash;
use crate::sim::shape::Role::Both;
use crate::sim::topics::topic;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Case {
    AllRestart,
    /// A producer recreates the name, and the topic returns under another one.
    Recreated,
    /// The same, while one broker is down throughout.
    RecreatedWithoutOne,
    /// The leader's copy is removed, and the other brokers return late.
    EmptiedLeader,
    /// The leader's disk is restored from a backup that has an earlier deletion of the topic.
    RestoredLeader,
    /// All copies are removed.
    NoCopy,
    /// The power of all nodes fails at some step of the deletion, and at some step of the return.
    PowerCuts,
    /// The same for a single broker.
    PowerCutsOnOneNode,
    GracePeriodEnds,
    FullDisks,
}

pub(super) const CASES: [Case; 10] = {
    use Case::*;
    [
        AllRestart,
        Recreated,
        RecreatedWithoutOne,
        EmptiedLeader,
        RestoredLeader,
        NoCopy,
        PowerCuts,
        PowerCutsOnOneNode,
        GracePeriodEnds,
        FullDisks,
    ]
};

const LEADER: NodeId = NodeId(1);
const START: Offset = Offset(3);
const COMMITTED: Offset = Offset(7);
const GROUP: &str = "indexers";

/// The topic as it must return.
struct Original {
    topic_partition: TopicPartition,
    id: TopicId,
}

pub(super) async fn run(harness: &mut Harness, case: Case) -> Result<()> {
    let roles: &[_] = if case == Case::PowerCutsOnOneNode { &[Both] } else { &[Both; 3] };
    let delay = format!(
        "topic.delete.delay.ms={}",
        if case == Case::GracePeriodEnds { 30_000 } else { 86_400_000 }
    );
    let log_dirs = if case == Case::FullDisks { 1 } else { harness.rng.random_range(1..=2) };
    harness.start(case, (roles, log_dirs), &[&delay, "storage.min.free.bytes=1000000"]).await?;
    let original = fill(harness).await?;
    match case {
        Case::AllRestart => {
            delete(harness).await?;
            let crash = if harness.rng.random() { Crash::PowerCut } else { Crash::Killed };
            harness.crash_all(crash);
            harness.start_stopped().await?;
            undelete(harness, &original, "logs").await
        }
        Case::Recreated | Case::RecreatedWithoutOne => {
            recreated(harness, &original, case == Case::RecreatedWithoutOne).await
        }
        Case::EmptiedLeader | Case::RestoredLeader => {
            damaged_leader(harness, &original, case == Case::RestoredLeader).await
        }
        Case::NoCopy => no_copy(harness, &original).await,
        Case::PowerCuts | Case::PowerCutsOnOneNode => power_cuts(harness, &original).await,
        Case::GracePeriodEnds => grace_period_ends(harness, &original).await,
        Case::FullDisks => full_disks(harness, &original).await,
    }
}

async fn fill(harness: &mut Harness) -> Result<Original> {
    let new = NewTopic::new("logs")
        .config("retention.ms", "123456789")
        .config("min.insync.replicas", "1");
    let topic_partition = harness.create(new, &harness.world.shape.brokers()).await?;
    harness.write(&topic_partition, (20, 1_000), TIMEOUT).await?;
    let admin = harness.admin();
    admin
        .delete_records(&[(topic_partition.clone(), Some(START))].into())
        .await?
        .into_iter()
        .try_for_each(|(_, it)| it.map(drop))?;
    let values = harness.acknowledged.entry(topic_partition.clone()).or_default();
    *values = values.split_off(&START);
    admin
        .commit_offsets(GROUP, &[(topic_partition.clone(), CommittedOffset::at(COMMITTED))].into())
        .await?;
    Ok(Original {
        id: harness.world.metadata.image().topic("logs").context("no topic")?.id,
        topic_partition,
    })
}

async fn delete(harness: &mut Harness) -> Result<()> {
    harness
        .admin()
        .delete_topics(&[topic("logs")])
        .await?
        .into_iter()
        .try_for_each(|(_, it)| it)?;
    sleep(Duration::from_millis(harness.rng.random_range(0..2_000))).await;
    Ok(())
}

async fn undelete(harness: &mut Harness, original: &Original, name: &str) -> Result<()> {
    harness.admin().undelete_topic(original.id, name).await?;
    sleep(Duration::from_millis(500)).await;
    check(harness, original, name).await
}

async fn check(harness: &mut Harness, original: &Original, name: &str) -> Result<()> {
    let topic_partition = TopicPartition { topic: topic(name), ..original.topic_partition.clone() };
    let image = harness.world.metadata.image();
    ensure!(
        image.topic(name).map(|known| known.id) == Some(original.id),
        "the topic has another id"
    );
    let retention = image
        .configs()
        .of_topic(&topic_partition.topic)
        .and_then(|values| values.get("retention.ms"));
    ensure!(retention.is_some_and(|ms| &**ms == "123456789"), "the topic has lost its settings");
    let values: Values = harness.acknowledged[&original.topic_partition].clone();
    harness.acknowledged.insert(topic_partition.clone(), values.clone());
    harness.until(&topic_partition, "a leader", |now| now.leader.is_some()).await?;
    ensure!(harness.read(&topic_partition).await? == values, "deleted records have reappeared");
    ensure!(
        committed(harness, &topic_partition).await? == Some(COMMITTED),
        "the group has lost its offset"
    );
    harness.write(&topic_partition, (2, 100), TIMEOUT).await?;
    harness.converge(&topic_partition).await
}

async fn committed(harness: &Harness, topic_partition: &TopicPartition) -> Result<Option<Offset>> {
    Ok(harness
        .admin()
        .committed_offsets(GROUP)
        .await?
        .remove(topic_partition)
        .flatten()
        .map(|it| it.offset))
}

/// Returns the directories of a node that the topic has had, in the trash or not.
fn subdirs(harness: &Harness, id: NodeId) -> Vec<PathBuf> {
    let list = |dir: PathBuf| {
        harness
            .world
            .disk(id)
            .list(&dir)
            .unwrap_or_default()
            .into_iter()
            .map(move |entry| (dir.join(&entry.name), entry.name))
    };
    harness
        .world
        .shape
        .dirs()
        .flat_map(list)
        .filter(|(_, name)| name.starts_with("logs-0"))
        .map(|(path, _)| path)
        .collect()
}

async fn recreated(harness: &mut Harness, original: &Original, is_one_down: bool) -> Result<()> {
    if is_one_down {
        let victim = NodeId(harness.rng.random_range(1..=3));
        harness.avoided = Some(victim);
        harness.node(victim).die(Crash::PowerCut);
        sleep(super::harness::SESSION + PROMPTLY).await;
    }
    delete(harness).await?;
    let values = harness.acknowledged.remove(&original.topic_partition).unwrap_or_default();
    let new = harness.create(NewTopic::new("logs"), &harness.world.shape.brokers()).await?;
    harness.write(&new, (5, 100), TIMEOUT).await?;
    ensure!(committed(harness, &new).await?.is_none(), "the new topic has inherited an offset");
    let refused = harness.admin().undelete_topic(original.id, "logs").await;
    ensure!(
        refused.err().and_then(|error| error.code()) == Some(ErrorCode::TopicAlreadyExists),
        "two topics have one name"
    );
    harness.admin().undelete_topic(original.id, "old").await?;
    harness.start_stopped().await?;
    ensure!(
        harness.read(&new).await? == harness.acknowledged[&new],
        "the new topic has old records"
    );
    harness.converge(&new).await?;
    ensure!(committed(harness, &new).await?.is_none(), "the new topic has got an offset");
    harness.acknowledged.insert(original.topic_partition.clone(), values);
    check(harness, original, "old").await
}

async fn damaged_leader(
    harness: &mut Harness,
    original: &Original,
    is_restored: bool,
) -> Result<()> {
    let is_backup_deleted = is_restored && harness.rng.random();
    if is_backup_deleted {
        delete(harness).await?;
    }
    harness.node(LEADER).stop().await;
    harness.node(LEADER).back_up();
    harness.start_stopped().await?;
    if is_backup_deleted {
        undelete(harness, original, "logs").await?;
    }
    harness.elect_preferred(&original.topic_partition).await?;
    harness.write(&original.topic_partition, (5, 100), TIMEOUT).await?;
    delete(harness).await?;
    harness.crash_all(Crash::Killed);
    let dirs = Vec::from_iter(harness.world.shape.dirs());
    let damaged = subdirs(harness, LEADER);
    let leader = harness.node(LEADER);
    if is_restored {
        dirs.iter().for_each(|dir| leader.disk.restore(dir, leader.backup(dir).as_ref()))
    } else {
        damaged.iter().for_each(|subdir| leader.disk.restore(subdir, None))
    }
    harness.start_stopped().await?;
    // The others take longer to bring their copies back than an unverified replica waits for them.
    for id in [2, 3].map(NodeId).iter() {
        harness.world.disk(*id).set_latency(storage::disk::Work::Sync, Duration::from_millis(700));
    }
    harness.admin().undelete_topic(original.id, "logs").await?;
    sleep(2 * super::harness::SESSION).await;
    for id in [2, 3].map(NodeId).iter() {
        harness.world.disk(*id).set_latency(storage::disk::Work::Sync, Duration::ZERO);
    }
    check(harness, original, "logs").await
}

async fn no_copy(harness: &mut Harness, original: &Original) -> Result<()> {
    delete(harness).await?;
    harness.crash_all(Crash::Killed);
    for id in harness.world.shape.brokers() {
        for subdir in subdirs(harness, id).iter() {
            harness.world.disk(id).restore(subdir, None);
        }
    }
    harness.start_stopped().await?;
    harness.admin().undelete_topic(original.id, "logs").await?;
    sleep(TIMEOUT).await;
    let topic_partition = &original.topic_partition;
    let partition = harness.partition(&original.topic_partition);
    ensure!(
        partition.leader.is_none() && partition.isr.is_empty(),
        "an empty replica leads: {partition:?}"
    );
    harness
        .admin()
        .elect_leaders(Election::Unclean, Some(std::slice::from_ref(topic_partition)))
        .await?;
    harness.acknowledged.clear();
    harness.write(topic_partition, (2, 100), TIMEOUT).await
}

async fn power_cuts(harness: &mut Harness, original: &Original) -> Result<()> {
    for should_exist in [false, true] {
        for id in harness.world.shape.brokers() {
            harness.world.disk(id).cut_power_after(harness.rng.random_range(0..40));
        }
        for attempt in 0.. {
            let admin = harness.admin();
            if should_exist {
                drop(timeout(PROMPTLY, admin.undelete_topic(original.id, "logs")).await)
            } else {
                drop(timeout(PROMPTLY, admin.delete_topics(&[topic("logs")])).await)
            }
            sleep(Duration::from_secs(1)).await;
            harness.crash_all(Crash::PowerCut);
            harness.start_stopped().await?;
            if harness.world.metadata.image().topic("logs").is_some() == should_exist {
                break;
            }
            ensure!(attempt < 2, "the request has no effect");
        }
    }
    check(harness, original, "logs").await
}

async fn grace_period_ends(harness: &mut Harness, original: &Original) -> Result<()> {
    let deleted_at = Instant::now();
    delete(harness).await?;
    // A clock that is far ahead must not end the period.
    harness.node(LEADER).set_clock(86_400_000);
    tokio::time::sleep_until(deleted_at + Duration::from_secs(28)).await;
    ensure!(harness.admin().deleted_topics().await?.len() == 1, "the topic is purged early");
    harness.node(LEADER).set_clock(0);
    let limit = Instant::now() + 15 * TIMEOUT;
    while harness.world.shape.brokers().into_iter().any(|id| !subdirs(harness, id).is_empty()) {
        ensure!(Instant::now() < limit, "files remain");
        sleep(PROMPTLY).await;
    }
    ensure!(
        harness.admin().undelete_topic(original.id, "logs").await.is_err(),
        "a purged topic reappears"
    );
    ensure!(harness.admin().list_groups().await?.is_empty(), "a hidden offset remains");
    Ok(())
}

async fn full_disks(harness: &mut Harness, original: &Original) -> Result<()> {
    let other = harness.create(NewTopic::new("other"), &harness.world.shape.brokers()).await?;
    harness.write(&original.topic_partition, (40, 200_000), TIMEOUT).await?;
    for id in harness.world.shape.brokers() {
        harness.world.disk(id).set_capacity(Some(harness.world.disk(id).bytes() + 900_000));
    }
    sleep(PROMPTLY).await;
    harness
        .write(&original.topic_partition, (40, 200_000), PROMPTLY)
        .await
        .err()
        .context("no disk is full")?;
    let limit = Instant::now() + Duration::from_secs(10);
    delete(harness).await?;
    harness.write(&other, (1, 100), limit - Instant::now()).await?;
    let notices =
        harness.fleet.processes.iter().flat_map(|process| process.broker().notices().all());
    ensure!(
        notices
            .filter(|notice| notice.text.contains("Purged the deleted topic logs early"))
            .count()
            == 1,
        "the purge is not reported once"
    );
    Ok(())
}
