//! With the default settings, a line that is acknowledged with `acks=1` survives the loss of its
//! leader and that leader's disk, whatever state the followers are in.

use std::time::Duration;

use anyhow::Result;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use tokio::time::sleep;

use super::harness::Harness;
use super::shipper::{MinAcks, Shipper};
use crate::sim::process::Crash;
use crate::sim::shape::Replication;
use crate::sim::shape::Role::{self, Both, Broker, Controller};

/// The number of followers that are stopped before the leader is lost. The others lag.
pub(super) const STOPPED_FOLLOWERS: [usize; 3] = [2, 0, 1];

const SEPARATE_CONTROLLER: &[Role] = &[Controller, Broker, Broker, Broker];
const CLUSTERS: [&[Role]; 3] = [&[Both; 3], &[Both; 5], SEPARATE_CONTROLLER];

pub(super) async fn run(harness: &mut Harness, stopped: usize) -> Result<()> {
    // The ISR shrinks to the leader only if the controllers keep their majority.
    let clusters = if stopped == 2 { &CLUSTERS[1..] } else { &CLUSTERS };
    let roles = *clusters.choose(&mut harness.rng).expect("not empty");
    harness.replication = Replication::Defaults;
    harness.start(format!("{stopped} stopped followers"), (roles, 1), &[]).await?;
    let mut replicas = harness.world.shape.brokers();
    replicas.shuffle(&mut harness.rng);
    replicas.truncate(3);
    let interval = Duration::from_millis(harness.rng.random_range(20..100));
    let mut shipper = Shipper::start(harness, MinAcks::All, &replicas, interval).await?;
    harness.delay_replication(20..200);
    for follower in &replicas[1..=stopped] {
        sleep(Duration::from_millis(harness.rng.random_range(0..1_000))).await;
        harness.node(*follower).stop().await;
    }
    sleep(Duration::from_millis(harness.rng.random_range(1_000..3_000))).await;

    harness.log_event(format!("broker {} loses its disk", replicas[0]));
    let downtime = Duration::from_millis(harness.rng.random_range(0..3_000));
    let is_silent = harness.rng.random();
    let leader = harness.node(replicas[0]);
    leader.die(Crash::PowerCut);
    leader.disk.replace();
    leader.stay_down(downtime, is_silent).await;
    shipper.stop();
    harness.world.network.heal_all();
    harness.start_stopped().await?;
    shipper.finish(harness).await?.check_kept(None)
}
