//! A gray failure of one node: within two session timeouts, every partition with two healthy
//! replicas accepts `acks=all` writes, and every group commits. Partitions without a replica on
//! that node keep their leaders.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::NewTopic;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::time::sleep;

use super::harness::{Harness, PROMPTLY, SESSION, TIMEOUT};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::process::Crash;
use crate::sim::shape::Role::{self, Both, Broker};
use crate::sim::world::{CONTROLLER_PORT, PORT};

#[derive(Clone, Copy, Debug)]
enum GrayFailure {
    /// These ports accept nothing, while outgoing connections work.
    BlockedPorts(&'static [u16]),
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

const ALL: [GrayFailure; 8] = [
    GrayFailure::BlockedPorts(&[PORT, CONTROLLER_PORT]),
    GrayFailure::BlockedPorts(&[PORT]),
    GrayFailure::BlockedPorts(&[CONTROLLER_PORT]),
    GrayFailure::HungDisk,
    GrayFailure::HungMetadata,
    GrayFailure::BrokenDisk,
    GrayFailure::UnreadableDisk,
    GrayFailure::Panic,
];

/// Each failure affects the active controller, and another node.
pub(super) const CASES: usize = 2 * ALL.len();

const METADATA_DIR: &str = "/metadata";
const CLUSTERS: [&[Role]; 4] = [&[Both; 3], &[Both; 3], &[Both, Both, Both, Broker], &[Both; 5]];

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let gray_failure = ALL[case % ALL.len()];
    let is_active = case < ALL.len();
    let shape =
        (*CLUSTERS.choose(&mut harness.rng).expect("not empty"), harness.rng.random_range(1..3));
    let metadata = format!("metadata.log.dir={METADATA_DIR}");
    harness.start((gray_failure, is_active), shape, &[&metadata]).await?;
    let active = harness.active_controller()?;
    let mut healthy = harness.world.shape.brokers();
    let faulty = *healthy.iter().rfind(|id| (**id == active) == is_active).expect("several nodes");
    healthy.retain(|id| *id != faulty);

    let unaffected = harness.create(NewTopic::new("apart"), &healthy[..2]).await?;
    let mut all = create_on_faulty_node(harness, "before", faulty, &healthy).await?;
    all.push(unaffected.clone());
    assert_serving(harness, &all, TIMEOUT).await?;
    let before = harness.partition(&unaffected);

    sleep(Duration::from_millis(harness.rng.random_range(0..3_000))).await;
    inject(harness, faulty, gray_failure);
    harness.avoided = Some(faulty);
    sleep(2 * SESSION).await;
    if is_active && matches!(gray_failure, GrayFailure::HungMetadata) {
        // The broker serves until it is fenced, so a write would not reveal a failover that is
        // still to come.
        ensure!(harness.partition(&all[0]).leader != Some(faulty), "the failover is late");
    }
    assert_serving(harness, &all, PROMPTLY).await?;
    all.extend(create_on_faulty_node(harness, "after", faulty, &healthy).await?);
    sleep(2 * SESSION).await;
    assert_serving(harness, &all, PROMPTLY).await.context("with new topics")?;
    let after = harness.partition(&unaffected);
    ensure!(after.leader_epoch == before.leader_epoch, "{before:?} has become {after:?}");

    harness.node(faulty).die(Crash::Killed);
    harness.world.network.heal_all();
    harness.world.disk(faulty).repair_devices();
    harness.start_stopped().await?;
    for topic_partition in &all {
        harness.converge(topic_partition).await?;
    }
    Ok(())
}

/// Creates partitions that the faulty node leads and follows, in each of its log dirs.
async fn create_on_faulty_node(
    harness: &Harness,
    name: &str,
    faulty: NodeId,
    healthy: &[NodeId],
) -> Result<Vec<TopicPartition>> {
    let mut all = Vec::new();
    for number in 0..4 {
        let mut replicas = [faulty, healthy[0], healthy[1]];
        replicas.rotate_left(number / 2);
        all.push(harness.create(NewTopic::new(format!("{name}{number}")), &replicas).await?);
    }
    Ok(all)
}

async fn assert_serving(
    harness: &mut Harness,
    all: &[TopicPartition],
    limit: Duration,
) -> Result<()> {
    for topic_partition in all {
        harness.write(topic_partition, (1, 100), limit).await?;
        harness.read(topic_partition).await?;
    }
    harness.commit(&all[0], limit).await
}

fn inject(harness: &mut Harness, id: NodeId, gray_failure: GrayFailure) {
    harness.log_event(format!("node {id} fails partially"));
    let world = harness.world.clone();
    let broker = harness.node(id).broker();
    let disk = world.disk(id);
    let dir = world.shape.dirs().last().expect("a log dir");
    match gray_failure {
        GrayFailure::BlockedPorts(ports) => {
            let others = world.shape.brokers().into_iter().map(|other| world.host(other));
            for from in others.chain(["client".into()]) {
                let flows = ports.iter().map(|port| Flow::to_port(&from, &world.host(id), *port));
                world.network.add_fault(&flows.collect::<Vec<_>>(), PacketFault::Firewall);
            }
        }
        GrayFailure::HungDisk => disk.hang(Some(&dir)),
        GrayFailure::HungMetadata => disk.hang(None),
        GrayFailure::BrokenDisk => disk.set_broken(&dir, true),
        GrayFailure::UnreadableDisk => disk.fail_reads(&dir),
        GrayFailure::Panic => {
            for hosted in broker.registry().partitions() {
                let _ = catch_unwind(AssertUnwindSafe(|| {
                    let _partition = hosted.lock();
                    resume_unwind(Box::new(()))
                }));
            }
        }
    }
}
