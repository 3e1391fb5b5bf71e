//! One or two links stay cut, while some controller still reaches every node
//! (docs/decisions/leases.md). After two session timeouts:
//!
//! 1. No broker is fenced, and the active controller stays the same.
//! 2. Every partition whose replicas all reach each other accepts `acks=all`.
//! 3. No line is lost with `min.acks=all`. With `min.acks=1`, only those of the first session
//!    timeout may be.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use client::admin::NewTopic;
use protocol::ids::{NodeId, TopicPartition};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use tokio::time::{Instant, sleep};

use super::harness::{Harness, PROMPTLY, SESSION, TIMEOUT};
use super::shipper::{MinAcks, Shipper};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::shape::Role::Both;

/// A cluster and its cut links.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cuts {
    nodes: usize,
    /// The ends of each link, as indexes. 0 is the active controller, and the others are drawn.
    links: &'static [[usize; 2]],
}

pub(super) const CASES: [Cuts; 6] = [
    Cuts { nodes: 5, links: &[[0, 1], [0, 2]] },
    Cuts { nodes: 3, links: &[[0, 1]] },
    Cuts { nodes: 3, links: &[[1, 2]] },
    Cuts { nodes: 5, links: &[[0, 1]] },
    Cuts { nodes: 5, links: &[[0, 1], [1, 2]] },
    Cuts { nodes: 5, links: &[[0, 1], [2, 3]] },
];

const PACKET_FAULTS: [PacketFault; 2] = [PacketFault::Blackhole, PacketFault::Refusal];

/// The interval between two lines of a shipper.
const INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn run(harness: &mut Harness, cuts: Cuts) -> Result<()> {
    let packet_fault = *PACKET_FAULTS.choose(&mut harness.rng).expect("not empty");
    harness.start((cuts, packet_fault), (&vec![Both; cuts.nodes], 1), &[]).await?;
    let active = harness.active_controller()?;
    let mut nodes = harness.world.shape.brokers();
    nodes.shuffle(&mut harness.rng);
    nodes.sort_by_key(|id| *id != active);

    let mut connected = Vec::new();
    for (number, indexes) in cuts.connected_majorities().into_iter().enumerate() {
        let mut replicas = Vec::from_iter(indexes.into_iter().map(|index| nodes[index]));
        replicas.shuffle(&mut harness.rng);
        let partition = harness.create(NewTopic::new(format!("logs{number}")), &replicas).await?;
        harness.write(&partition, (1, 100), TIMEOUT).await?;
        connected.push(partition);
    }
    // The shippers' leader loses its link to one of its followers.
    let [follower, leader] = cuts.links[0].map(|index| nodes[index]);
    let third = *nodes.iter().rfind(|id| ![leader, follower].contains(id)).context("two nodes")?;
    let replicas = [leader, follower, third];
    let quick = Shipper::start(harness, MinAcks::One, &replicas, INTERVAL).await?;
    let safe = Shipper::start(harness, MinAcks::All, &replicas, INTERVAL).await?;

    sleep(Duration::from_millis(harness.rng.random_range(500..2_500))).await;
    let began = Instant::now();
    for link in cuts.links {
        let [one, other] = link.map(|index| harness.world.host(nodes[index]));
        harness.log_event(format!("the link between {one} and {other} is cut"));
        harness.world.network.add_fault(&Flow::between(&one, &other), packet_fault);
    }
    sleep(2 * SESSION).await;
    let successor = check_serving(harness, &connected).await?;
    sleep(SESSION).await;
    let later = check_serving(harness, &connected).await.context("a session later")?;
    ensure!(later == successor, "controller {successor} has handed over again, to {later}");

    harness.log_event("the links heal");
    harness.world.network.heal_all();
    safe.finish(harness).await?.check_kept(None)?;
    quick.finish(harness).await?.check_kept(Some(began + SESSION))?;
    for partition in &connected {
        harness.read(partition).await?;
    }
    Ok(())
}

impl Cuts {
    /// Returns the smallest majorities of nodes that all reach each other, as indexes.
    fn connected_majorities(self) -> Vec<Vec<usize>> {
        let mut majorities = Vec::new();
        for bits in 0..1_u32 << self.nodes {
            let members = Vec::from_iter((0..self.nodes).filter(|index| bits & (1 << index) != 0));
            let is_inside = |link: &[usize; 2]| link.iter().all(|end| members.contains(end));
            if members.len() == self.nodes / 2 + 1 && !self.links.iter().any(is_inside) {
                majorities.push(members);
            }
        }
        majorities
    }
}

/// Checks that no broker is fenced, and that these partitions accept `acks=all`. Returns the active
/// controller.
async fn check_serving(harness: &mut Harness, partitions: &[TopicPartition]) -> Result<NodeId> {
    let image = harness.world.metadata.image();
    for id in harness.world.shape.brokers() {
        ensure!(image.brokers().is_active(id), "broker {id} is fenced");
    }
    for partition in partitions {
        harness.write(partition, (1, 100), PROMPTLY).await?;
    }
    harness.active_controller()
}
