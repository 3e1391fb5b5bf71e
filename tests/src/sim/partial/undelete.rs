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

use super::stage::{PROMPTLY, Stage, TIMEOUT, Values};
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
    PowerCutsAlone,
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
        PowerCutsAlone,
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
    of: TopicPartition,
    id: TopicId,
}

pub(super) async fn run(stage: &mut Stage, case: Case) -> Result<()> {
    let roles: &[_] = if case == Case::PowerCutsAlone { &[Both] } else { &[Both; 3] };
    let delay = format!(
        "topic.delete.delay.ms={}",
        if case == Case::GracePeriodEnds { 30_000 } else { 86_400_000 }
    );
    let log_dirs = if case == Case::FullDisks { 1 } else { stage.rng.random_range(1..=2) };
    stage.start(case, (roles, log_dirs), &[&delay, "storage.min.free.bytes=1000000"]).await?;
    let original = fill(stage).await?;
    match case {
        Case::AllRestart => {
            delete(stage).await?;
            let crash = if stage.rng.random() { Crash::PowerCut } else { Crash::Killed };
            stage.crash_all(crash);
            stage.start_stopped().await?;
            undelete(stage, &original, "logs").await
        }
        Case::Recreated | Case::RecreatedWithoutOne => {
            recreated(stage, &original, case == Case::RecreatedWithoutOne).await
        }
        Case::EmptiedLeader | Case::RestoredLeader => {
            spoiled_leader(stage, &original, case == Case::RestoredLeader).await
        }
        Case::NoCopy => no_copy(stage, &original).await,
        Case::PowerCuts | Case::PowerCutsAlone => power_cuts(stage, &original).await,
        Case::GracePeriodEnds => grace_period_ends(stage, &original).await,
        Case::FullDisks => full_disks(stage, &original).await,
    }
}

async fn fill(stage: &mut Stage) -> Result<Original> {
    let new = NewTopic::new("logs")
        .config("retention.ms", "123456789")
        .config("min.insync.replicas", "1");
    let of = stage.create(new, &stage.world.shape.brokers()).await?;
    stage.write(&of, (20, 1_000), TIMEOUT).await?;
    let admin = stage.admin();
    admin
        .delete_records(&[(of.clone(), Some(START))].into())
        .await?
        .into_iter()
        .try_for_each(|(_, it)| it.map(drop))?;
    let values = stage.acknowledged.entry(of.clone()).or_default();
    *values = values.split_off(&START);
    admin.commit_offsets(GROUP, &[(of.clone(), CommittedOffset::at(COMMITTED))].into()).await?;
    Ok(Original { id: stage.world.metadata.image().topic("logs").context("no topic")?.id, of })
}

async fn delete(stage: &mut Stage) -> Result<()> {
    stage.admin().delete_topics(&[topic("logs")]).await?.into_iter().try_for_each(|(_, it)| it)?;
    sleep(Duration::from_millis(stage.rng.random_range(0..2_000))).await;
    Ok(())
}

async fn undelete(stage: &mut Stage, original: &Original, name: &str) -> Result<()> {
    stage.admin().undelete_topic(original.id, name).await?;
    sleep(Duration::from_millis(500)).await;
    check(stage, original, name).await
}

async fn check(stage: &mut Stage, original: &Original, name: &str) -> Result<()> {
    let of = TopicPartition { topic: topic(name), ..original.of.clone() };
    let image = stage.world.metadata.image();
    ensure!(
        image.topic(name).map(|known| known.id) == Some(original.id),
        "the topic has another id"
    );
    let retention =
        image.configs().of_topic(&of.topic).and_then(|values| values.get("retention.ms"));
    ensure!(retention.is_some_and(|ms| &**ms == "123456789"), "the topic has lost its settings");
    let values: Values = stage.acknowledged[&original.of].clone();
    stage.acknowledged.insert(of.clone(), values.clone());
    stage.until(&of, "a leader", |now| now.leader.is_some()).await?;
    ensure!(stage.read(&of).await? == values, "deleted records have returned");
    ensure!(committed(stage, &of).await? == Some(COMMITTED), "the group has lost its offset");
    stage.write(&of, (2, 100), TIMEOUT).await?;
    stage.converge(&of).await
}

async fn committed(stage: &Stage, of: &TopicPartition) -> Result<Option<Offset>> {
    Ok(stage.admin().committed_offsets(GROUP).await?.remove(of).flatten().map(|it| it.offset))
}

/// Returns the directories of a node that the topic has had, in the trash or not.
fn folders(stage: &Stage, id: NodeId) -> Vec<PathBuf> {
    let list = |dir: PathBuf| {
        stage
            .world
            .disk(id)
            .list(&dir)
            .unwrap_or_default()
            .into_iter()
            .map(move |entry| (dir.join(&entry.name), entry.name))
    };
    stage
        .world
        .shape
        .dirs()
        .flat_map(list)
        .filter(|(_, name)| name.starts_with("logs-0"))
        .map(|(path, _)| path)
        .collect()
}

async fn recreated(stage: &mut Stage, original: &Original, is_one_down: bool) -> Result<()> {
    if is_one_down {
        let victim = NodeId(stage.rng.random_range(1..=3));
        stage.avoided = Some(victim);
        stage.node(victim).die(Crash::PowerCut);
        sleep(super::stage::SESSION + PROMPTLY).await;
    }
    delete(stage).await?;
    let values = stage.acknowledged.remove(&original.of).unwrap_or_default();
    let new = stage.create(NewTopic::new("logs"), &stage.world.shape.brokers()).await?;
    stage.write(&new, (5, 100), TIMEOUT).await?;
    ensure!(committed(stage, &new).await?.is_none(), "the new topic has inherited an offset");
    let refused = stage.admin().undelete_topic(original.id, "logs").await;
    ensure!(
        refused.err().and_then(|error| error.code()) == Some(ErrorCode::TopicAlreadyExists),
        "two topics have one name"
    );
    stage.admin().undelete_topic(original.id, "old").await?;
    stage.start_stopped().await?;
    ensure!(stage.read(&new).await? == stage.acknowledged[&new], "the new topic has old records");
    stage.converge(&new).await?;
    ensure!(committed(stage, &new).await?.is_none(), "the new topic has got an offset");
    stage.acknowledged.insert(original.of.clone(), values);
    check(stage, original, "old").await
}

async fn spoiled_leader(stage: &mut Stage, original: &Original, is_restored: bool) -> Result<()> {
    let is_backup_deleted = is_restored && stage.rng.random();
    if is_backup_deleted {
        delete(stage).await?;
    }
    stage.node(LEADER).stop().await;
    stage.node(LEADER).back_up();
    stage.start_stopped().await?;
    if is_backup_deleted {
        undelete(stage, original, "logs").await?;
    }
    stage.elect_preferred(&original.of).await?;
    stage.write(&original.of, (5, 100), TIMEOUT).await?;
    delete(stage).await?;
    stage.crash_all(Crash::Killed);
    let dirs = Vec::from_iter(stage.world.shape.dirs());
    let spoiled = folders(stage, LEADER);
    let leader = stage.node(LEADER);
    if is_restored {
        dirs.iter().for_each(|dir| leader.disk.restore(dir, leader.backup(dir).as_ref()))
    } else {
        spoiled.iter().for_each(|folder| leader.disk.restore(folder, None))
    }
    stage.start_stopped().await?;
    // The others take longer to bring their copies back than an unverified replica waits for them.
    for id in [2, 3].map(NodeId).iter() {
        stage.world.disk(*id).set_latency(storage::disk::Work::Sync, Duration::from_millis(700));
    }
    stage.admin().undelete_topic(original.id, "logs").await?;
    sleep(2 * super::stage::SESSION).await;
    for id in [2, 3].map(NodeId).iter() {
        stage.world.disk(*id).set_latency(storage::disk::Work::Sync, Duration::ZERO);
    }
    check(stage, original, "logs").await
}

async fn no_copy(stage: &mut Stage, original: &Original) -> Result<()> {
    delete(stage).await?;
    stage.crash_all(Crash::Killed);
    for id in stage.world.shape.brokers() {
        for folder in folders(stage, id).iter() {
            stage.world.disk(id).restore(folder, None);
        }
    }
    stage.start_stopped().await?;
    stage.admin().undelete_topic(original.id, "logs").await?;
    sleep(TIMEOUT).await;
    let of = &original.of;
    let partition = stage.partition(&original.of);
    ensure!(
        partition.leader.is_none() && partition.isr.is_empty(),
        "an empty replica leads: {partition:?}"
    );
    stage.admin().elect_leaders(Election::Unclean, Some(std::slice::from_ref(of))).await?;
    stage.acknowledged.clear();
    stage.write(of, (2, 100), TIMEOUT).await
}

async fn power_cuts(stage: &mut Stage, original: &Original) -> Result<()> {
    for should_exist in [false, true] {
        for id in stage.world.shape.brokers() {
            stage.world.disk(id).cut_power_after(stage.rng.random_range(0..40));
        }
        for attempt in 0.. {
            let admin = stage.admin();
            if should_exist {
                drop(timeout(PROMPTLY, admin.undelete_topic(original.id, "logs")).await)
            } else {
                drop(timeout(PROMPTLY, admin.delete_topics(&[topic("logs")])).await)
            }
            sleep(Duration::from_secs(1)).await;
            stage.crash_all(Crash::PowerCut);
            stage.start_stopped().await?;
            if stage.world.metadata.image().topic("logs").is_some() == should_exist {
                break;
            }
            ensure!(attempt < 2, "the request has no effect");
        }
    }
    check(stage, original, "logs").await
}

async fn grace_period_ends(stage: &mut Stage, original: &Original) -> Result<()> {
    let deleted_at = Instant::now();
    delete(stage).await?;
    // A clock that is far ahead must not end the period.
    stage.node(LEADER).set_clock(86_400_000);
    tokio::time::sleep_until(deleted_at + Duration::from_secs(28)).await;
    ensure!(stage.admin().deleted_topics().await?.len() == 1, "the topic is purged early");
    stage.node(LEADER).set_clock(0);
    let limit = Instant::now() + 15 * TIMEOUT;
    while stage.world.shape.brokers().into_iter().any(|id| !folders(stage, id).is_empty()) {
        ensure!(Instant::now() < limit, "files remain");
        sleep(PROMPTLY).await;
    }
    ensure!(
        stage.admin().undelete_topic(original.id, "logs").await.is_err(),
        "a purged topic returns"
    );
    ensure!(stage.admin().list_groups().await?.is_empty(), "a hidden offset remains");
    Ok(())
}

async fn full_disks(stage: &mut Stage, original: &Original) -> Result<()> {
    let other = stage.create(NewTopic::new("other"), &stage.world.shape.brokers()).await?;
    stage.write(&original.of, (40, 200_000), TIMEOUT).await?;
    for id in stage.world.shape.brokers() {
        stage.world.disk(id).set_capacity(Some(stage.world.disk(id).bytes() + 900_000));
    }
    sleep(PROMPTLY).await;
    stage.write(&original.of, (40, 200_000), PROMPTLY).await.err().context("no disk is full")?;
    let limit = Instant::now() + Duration::from_secs(10);
    delete(stage).await?;
    stage.write(&other, (1, 100), limit - Instant::now()).await?;
    let notices = stage.fleet.processes.iter().flat_map(|process| process.broker().notices().all());
    ensure!(
        notices
            .filter(|notice| notice.text.contains("Purged the deleted topic logs early"))
            .count()
            == 1,
        "the purge is not reported once"
    );
    Ok(())
}
