//! All nodes stop together, as with `docker compose down`, while their followers lag. No
//! acknowledged line is lost, even with `min.acks=1`, and whichever nodes return first
//! (docs/decisions/handovers.md).

use std::time::Duration;

use anyhow::{Result, ensure};
use futures::future::join_all;
use protocol::ids::NodeId;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use tokio::time::sleep;

use super::harness::{Harness, SESSION};
use super::shipper::{MinAcks, Shipper};
use crate::sim::network::{Flow, PacketFault};
use crate::sim::shape::Role::{self, Both, Broker, Controller};

/// The way in which the nodes return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Return {
    /// The last leader of a partition returns only after the others have replaced it.
    LeaderLate,
    /// The same, and one follower was frozen while the others stopped.
    FollowerFrozen,
    /// Any one broker is that late.
    BrokerLate,
    /// All return within a few seconds.
    AnyOrder,
}

pub(super) const CASES: [Return; 4] =
    [Return::LeaderLate, Return::FollowerFrozen, Return::BrokerLate, Return::AnyOrder];

const CLUSTERS: [&[Role]; 5] = [
    &[Both; 3],
    &[Both; 3],
    &[Both, Both, Both, Broker],
    &[Controller, Broker, Broker, Broker],
    &[Both; 5],
];

/// The latency between two nodes, in addition to that of the network.
const DISTANCE: Duration = Duration::from_millis(20);

pub(super) async fn run(harness: &mut Harness, case: Return) -> Result<()> {
    let mut roles = *CLUSTERS.choose(&mut harness.rng).expect("not empty");
    // Controllers without a replica stop at once. Without a quorum, the frozen follower cannot be
    // removed from the ISR.
    if case == Return::FollowerFrozen {
        roles = CLUSTERS[0];
    }
    harness.start(case, (roles, 1), &[]).await?;
    let mut replicas = harness.world.shape.brokers();
    replicas.shuffle(&mut harness.rng);
    replicas.truncate(3);
    let active = harness.active_controller()?;
    let mut frozen = None;
    if case == Return::FollowerFrozen {
        frozen = replicas[1..].iter().copied().find(|id| *id != active);
        harness.avoided = frozen;
    }
    // Each of the three brokers leads a partition, unless it freezes, and follows the other two.
    let mut shippers = Vec::new();
    for min_acks in [MinAcks::One, MinAcks::One, MinAcks::One, MinAcks::All] {
        let interval = Duration::from_millis(harness.rng.random_range(10..40));
        if Some(replicas[0]) != frozen {
            shippers.push(Shipper::start(harness, min_acks, &replicas, interval).await?);
        }
        replicas.rotate_left(1);
    }
    separate_nodes(harness);
    let lag_max_ms = *[40, 100, 400].choose(&mut harness.rng).expect("not empty");
    harness.delay_replication(20..lag_max_ms);
    sleep(Duration::from_millis(harness.rng.random_range(500..1_500))).await;

    let first_leader = harness.partition(&shippers[0].partition).leader;
    if let Some(frozen) = frozen {
        let flows = Flow::of(&harness.world.host(frozen));
        harness.world.network.add_fault(&flows, PacketFault::Blackhole);
        let before_stop_ms = *[0, 50, 500, 1_500].choose(&mut harness.rng).expect("not empty");
        sleep(Duration::from_millis(before_stop_ms)).await;
    }
    stop_all(harness).await;
    for shipper in &mut shippers {
        shipper.stop();
    }
    harness.world.network.heal_all();
    let late = match case {
        Return::LeaderLate | Return::FollowerFrozen => {
            harness.partition(&shippers[0].partition).leader.or(first_leader)
        }
        Return::BrokerLate => replicas.choose(&mut harness.rng).copied(),
        Return::AnyOrder => None,
    };
    start_all(harness, late).await?;
    for shipper in shippers {
        shipper.finish(harness).await?.check_kept(None)?;
    }
    Ok(())
}

/// Adds the [`DISTANCE`] to the links between the nodes. Clients stay close to all of them.
fn separate_nodes(harness: &Harness) {
    let processes = &harness.fleet.processes;
    for (index, one) in processes.iter().enumerate() {
        for other in &processes[..index] {
            let flows = Flow::between(&one.host, &other.host);
            harness.world.network.add_fault(&flows, PacketFault::Delay(DISTANCE));
        }
    }
}

/// Stops the nodes at almost the same time. They get their signals in any order.
async fn stop_all(harness: &mut Harness) {
    harness.log_event("all nodes stop");
    let spread_ms = *[0, 40, 40, 400].choose(&mut harness.rng).expect("not empty");
    let mut stops = Vec::new();
    for process in &mut harness.fleet.processes {
        let delay = Duration::from_millis(harness.rng.random_range(0..=spread_ms));
        stops.push(async move {
            sleep(delay).await;
            process.stop().await;
        });
    }
    join_all(stops).await;
}

/// Starts the nodes in any order. The session of the `late` one expires before it starts.
async fn start_all(harness: &mut Harness, late: Option<NodeId>) -> Result<()> {
    harness.log_event(format!("the nodes return, and {late:?} is late"));
    let mut starts = Vec::new();
    for process in &mut harness.fleet.processes {
        let mut delay = Duration::from_millis(harness.rng.random_range(0..3_000));
        if Some(process.id) == late {
            delay += 2 * SESSION;
        }
        starts.push(async move {
            sleep(delay).await;
            process.start().await
        });
    }
    ensure!(join_all(starts).await.into_iter().all(|serves| serves), "the nodes do not start");
    Ok(())
}
