//! Partial failures: faults that do not end, and damage that causes no error
//! (docs/decisions/partial-failures.md).
//!
//! The other simulations heal every fault before they require progress. These require it while the
//! fault lasts, like the liveness mode of TigerBeetle's simulator. Unless they have a store, their
//! brokers use the default timeouts and intervals.

mod backups;
mod budgets;
mod cluster_stops;
mod cut_links;
mod damage;
mod formation;
mod full;
mod gray_failure;
mod handovers;
mod harness;
mod histories;
mod large_store;
mod losses;
mod lost_broker;
mod network_partitions;
mod objects;
mod queues;
mod registry;
mod shipper;
mod slow_nodes;
mod tiered_features;
mod tiers;
mod undelete;

use std::time::Duration;

use anyhow::Result;
use tokio::time::timeout;

use self::harness::Harness;
use super::check::Violation;
use super::history::{Event, trace};
use super::run::Outcome;

/// A family of partial failures. A seed selects one of its cases in turn, and draws the details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartialFailure {
    /// One node is degraded, but does not stop.
    GrayFailure,
    /// One file of one replica is damaged.
    Damage,
    /// Disks stay full.
    FullDisks,
    /// A replica returns with a log whose history has caused a bug before.
    History,
    /// A topic exceeds its budget, or fills a disk.
    Budgets,
    /// A topic is deleted and undeleted, and something goes wrong meanwhile.
    Undelete,
    /// Clocks, file times, foreign files, tenants and undeletes could make the brokers lose records.
    Losses,
    /// Old records are in an object store, which fails along with the nodes.
    Tiers,
    /// A tiered topic is combined with disk pressure, a budget, a share group, or a crash at one
    /// step of an upload.
    TieredFeatures,
    /// Backups are taken under faults, and a second cluster is restored from one.
    Backups,
    /// Clients register and delete schemas while the brokers fail.
    Registry,
    /// The workers of a share group fail, and an operator moves its leaders.
    Queues,
    /// Leaders change as planned, while shippers write without idempotence.
    Handovers,
    /// Leaders change as planned, while the controller is slow or a follower is frozen.
    SlowNodes,
    /// All nodes stop together, while shippers write.
    ClusterStops,
    /// Clients create topics while the nodes of a new cluster start one by one.
    Formation,
    /// A leader loses its disk, in a cluster with the default settings.
    LostBroker,
    /// One or two links fail, but some controller still reaches every node.
    CutLinks,
    /// Some links between the nodes fail, while clients reach all of them.
    NetworkPartitions,
    /// The store loses, empties and corrupts objects.
    DamagedObjects,
    /// The store has 1.2 million objects, has a high latency, and fails now and then.
    LargeStore,
}

impl PartialFailure {
    /// Returns the number of consecutive seeds that cover all cases.
    pub fn cases(self) -> u64 {
        let cases = match self {
            Self::GrayFailure => gray_failure::CASES,
            Self::Damage => damage::cases(),
            Self::FullDisks => full::CASES,
            Self::History => histories::CASES,
            Self::Budgets => budgets::CASES.len(),
            Self::Undelete => undelete::CASES.len(),
            Self::Losses => losses::CASES.len(),
            Self::Tiers => tiers::CASES,
            Self::TieredFeatures => tiered_features::CASES.len(),
            Self::Backups => backups::CASES.len(),
            Self::Registry => registry::CASES,
            Self::Queues => queues::CASES,
            Self::Handovers => handovers::CASES,
            Self::SlowNodes => slow_nodes::CASES.len(),
            Self::ClusterStops => cluster_stops::CASES.len(),
            Self::Formation => formation::CASES.len(),
            Self::LostBroker => lost_broker::STOPPED_FOLLOWERS.len(),
            Self::CutLinks => cut_links::CASES.len(),
            Self::NetworkPartitions => network_partitions::CASES,
            Self::DamagedObjects => objects::CASES,
            Self::LargeStore => 1,
        };
        cases as u64
    }

    /// Returns the time limit of a run.
    fn timeout(self) -> Duration {
        Duration::from_secs(if matches!(self, Self::Tiers | Self::LargeStore) {
            7_200
        } else {
            1_200
        })
    }

    fn guarantee(self) -> &'static str {
        match self {
            Self::GrayFailure => "healthy replicas serve while a fault lasts",
            Self::Damage | Self::History => {
                "a fault of one replica never makes the others lose a record"
            }
            Self::Backups => "a consistent backup restores a state that the cluster could have had",
            Self::Registry => "the registry keeps its schemas, and gives no id to two of them",
            Self::Queues => "a queue delivers jobs as documented",
            Self::Handovers | Self::SlowNodes => {
                "a planned change of leader loses and duplicates nothing"
            }
            Self::ClusterStops => "a stop of all nodes loses nothing",
            Self::Formation => "a new cluster creates no topic with too few replicas",
            Self::LostBroker => "an acknowledged line survives the loss of any one broker",
            Self::CutLinks => "replicas that reach each other serve",
            Self::NetworkPartitions => {
                "a network partition keeps no client from a working leader, and loses few records"
            }
            Self::DamagedObjects => {
                "a backup that is shown as good restores, and no record is lost while it has an intact copy"
            }
            Self::LargeStore => "the size of the store delays neither backups nor readers",
            Self::FullDisks => "full disks drain and recover",
            Self::Budgets | Self::Undelete => {
                "no record is deleted before its guaranteed retention ends"
            }
            Self::Losses | Self::Tiers | Self::TieredFeatures => {
                "every record that disappears has a reason that its owner chose"
            }
        }
    }
}

pub(super) async fn simulate(seed: u64, failure: PartialFailure) -> Outcome {
    let mut harness = Harness::new(seed);
    let run = run_case(&mut harness, failure);
    match timeout(failure.timeout(), run).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => harness.world.record_violation(format!("{error:#}")),
        Err(_) => harness.world.record_violation("the run does not end"),
    }
    let events = harness.world.history.events();
    let reported_violations = events.iter().filter_map(|timed| {
        let Event::Violation(what) = &timed.event else { return None };
        let found = format!("{}, at {:.1?}: {what}", harness.case, timed.at);
        Some(Violation { guarantee: failure.guarantee(), found })
    });
    let violations = reported_violations.collect();
    let fault_counts = std::mem::take(&mut harness.fault_counts);
    harness.end().await;
    Outcome { seed, trace: trace(&events), events, fault_counts, violations }
}

/// Runs the case that the seed selects.
async fn run_case(harness: &mut Harness, failure: PartialFailure) -> Result<()> {
    let case = usize::try_from(harness.world.seed % failure.cases()).expect("there are few cases");
    match failure {
        PartialFailure::GrayFailure => gray_failure::run(harness, case).await,
        PartialFailure::Damage => damage::run(harness, case).await,
        PartialFailure::FullDisks => full::run(harness, case).await,
        PartialFailure::History => histories::run(harness, case).await,
        PartialFailure::Budgets => Box::pin(budgets::run(harness, budgets::CASES[case])).await,
        PartialFailure::Losses => Box::pin(losses::run(harness, losses::CASES[case])).await,
        PartialFailure::Tiers => Box::pin(tiers::run(harness, case)).await,
        PartialFailure::Registry => Box::pin(registry::run(harness, case)).await,
        PartialFailure::Queues => Box::pin(queues::run(harness, case)).await,
        PartialFailure::Handovers => Box::pin(handovers::run(harness, case)).await,
        PartialFailure::SlowNodes => {
            Box::pin(slow_nodes::run(harness, slow_nodes::CASES[case])).await
        }
        PartialFailure::ClusterStops => {
            Box::pin(cluster_stops::run(harness, cluster_stops::CASES[case])).await
        }
        PartialFailure::Formation => {
            Box::pin(formation::run(harness, formation::CASES[case])).await
        }
        PartialFailure::LostBroker => {
            Box::pin(lost_broker::run(harness, lost_broker::STOPPED_FOLLOWERS[case])).await
        }
        PartialFailure::CutLinks => Box::pin(cut_links::run(harness, cut_links::CASES[case])).await,
        PartialFailure::NetworkPartitions => Box::pin(network_partitions::run(harness, case)).await,
        PartialFailure::DamagedObjects => Box::pin(objects::run(harness, case)).await,
        PartialFailure::LargeStore => Box::pin(large_store::run(harness)).await,
        PartialFailure::TieredFeatures => {
            Box::pin(tiered_features::run(harness, tiered_features::CASES[case])).await
        }
        PartialFailure::Backups => Box::pin(backups::run(harness, backups::CASES[case])).await,
        PartialFailure::Undelete => Box::pin(undelete::run(harness, undelete::CASES[case])).await,
    }
}
