//! A sick node: within two session timeouts, every partition with two healthy replicas takes
//! `acks=all` writes, and every group commits. Partitions without a replica on that node keep their
//! leaders.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::NewTopic;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::time::sleep;

use super::stage::{PROMPTLY, SESSION, Stage, TIMEOUT};
use crate::sim::network::{Trouble, Way};
use crate::sim::process::Crash;
use crate::sim::shape::Role::{self, Both, Broker};
use crate::sim::world::{CONTROLLER_PORT, PORT};

#[derive(Clone, Copy, Debug)]
enum Sickness {
    /// These ports accept nothing, while outgoing connections work.
    Deaf(&'static [u16]),
    /// The last log dir hangs.
    HungDisk,
    /// The disk of the metadata log hangs.
    HungMetadata,
    /// The last log dir fails all writes.
    BrokenDisk,
    /// The last log dir fails only reads.
    UnreadableDisk,
    /// Threads panic under the locks of all partitions.
    Panic,
}

const ALL: [Sickness; 8] = [
    Sickness::Deaf(&[PORT, CONTROLLER_PORT]),
    Sickness::Deaf(&[PORT]),
    Sickness::Deaf(&[CONTROLLER_PORT]),
    Sickness::HungDisk,
    Sickness::HungMetadata,
    Sickness::BrokenDisk,
    Sickness::UnreadableDisk,
    Sickness::Panic,
];

/// Each sickness strikes the active controller, and another node.
pub(super) const CASES: usize = 2 * ALL.len();

const METADATA_DIR: &str = "/metadata";
const CLUSTERS: [&[Role]; 4] = [&[Both; 3], &[Both; 3], &[Both, Both, Both, Broker], &[Both; 5]];

pub(super) async fn run(stage: &mut Stage, case: usize) -> Result<()> {
    let sickness = ALL[case % ALL.len()];
    let is_active = case < ALL.len();
    let shape =
        (*CLUSTERS.choose(&mut stage.rng).expect("not empty"), stage.rng.random_range(1..3));
    let metadata = format!("metadata.log.dir={METADATA_DIR}");
    stage.start((sickness, is_active), shape, &[&metadata]).await?;
    let active = stage.node(NodeId(1)).broker().controller().leader().context("no controller")?;
    let mut healthy = stage.world.shape.brokers();
    let sick = *healthy.iter().rfind(|id| (**id == active) == is_active).expect("several nodes");
    healthy.retain(|id| *id != sick);

    let apart = stage.create(NewTopic::new("apart"), &healthy[..2]).await?;
    let mut all = create_around(stage, "before", sick, &healthy).await?;
    all.push(apart.clone());
    assert_serving(stage, &all, TIMEOUT).await?;
    let before = stage.partition(&apart);

    sleep(Duration::from_millis(stage.rng.random_range(0..3_000))).await;
    strike(stage, sick, sickness);
    stage.avoided = Some(sick);
    sleep(2 * SESSION).await;
    if is_active && matches!(sickness, Sickness::HungMetadata) {
        // The broker serves until it is fenced, so a write would not reveal a failover that is
        // still to come.
        ensure!(stage.partition(&all[0]).leader != Some(sick), "the failover is late");
    }
    assert_serving(stage, &all, PROMPTLY).await?;
    all.extend(create_around(stage, "after", sick, &healthy).await?);
    sleep(2 * SESSION).await;
    assert_serving(stage, &all, PROMPTLY).await.context("with new topics")?;
    let after = stage.partition(&apart);
    ensure!(after.leader_epoch == before.leader_epoch, "{before:?} has become {after:?}");

    stage.node(sick).die(Crash::Killed);
    stage.world.network.heal_all();
    stage.world.disk(sick).repair_devices();
    stage.start_stopped().await?;
    for of in &all {
        stage.converge(of).await?;
    }
    Ok(())
}

/// Creates partitions that the sick node leads and follows, in each of its log dirs.
async fn create_around(
    stage: &Stage,
    name: &str,
    sick: NodeId,
    healthy: &[NodeId],
) -> Result<Vec<TopicPartition>> {
    let mut all = Vec::new();
    for number in 0..4 {
        let mut replicas = [sick, healthy[0], healthy[1]];
        replicas.rotate_left(number / 2);
        all.push(stage.create(NewTopic::new(format!("{name}{number}")), &replicas).await?);
    }
    Ok(all)
}

async fn assert_serving(stage: &mut Stage, all: &[TopicPartition], limit: Duration) -> Result<()> {
    for of in all {
        stage.write(of, (1, 100), limit).await?;
        stage.read(of).await?;
    }
    stage.commit(&all[0], limit).await
}

fn strike(stage: &mut Stage, id: NodeId, sickness: Sickness) {
    stage.note(format!("node {id} gets sick"));
    let world = stage.world.clone();
    let broker = stage.node(id).broker();
    let disk = world.disk(id);
    let dir = world.shape.dirs().last().expect("a log dir");
    match sickness {
        Sickness::Deaf(ports) => {
            let others = world.shape.brokers().into_iter().map(|other| world.host(other));
            for from in others.chain(["client".into()]) {
                let ways = ports.iter().map(|port| Way::to_port(&from, &world.host(id), *port));
                world.network.trouble(&ways.collect::<Vec<_>>(), Trouble::Firewall);
            }
        }
        Sickness::HungDisk => disk.hang(Some(&dir)),
        Sickness::HungMetadata => disk.hang(None),
        Sickness::BrokenDisk => disk.set_broken(&dir, true),
        Sickness::UnreadableDisk => disk.fail_reads(&dir),
        Sickness::Panic => {
            for hosted in broker.registry().partitions() {
                let _ = catch_unwind(AssertUnwindSafe(|| {
                    let _partition = hosted.lock();
                    resume_unwind(Box::new(()))
                }));
            }
        }
    }
}
