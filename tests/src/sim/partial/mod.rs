//! Partial failures: faults that do not end, and damage that causes no error
//! (docs/decisions/partial-failures.md).
//!
//! The other simulations heal every fault before they require progress. These require it while the
//! fault lasts, like the liveness mode of TigerBeetle's simulator. Unless they have a store, their
//! brokers use the default timeouts and intervals.

mod backups;
mod budgets;
mod damage;
mod full;
mod gray_failure;
mod handovers;
mod harness;
mod histories;
mod large_store;
mod losses;
mod network_partitions;
mod objects;
mod queues;
mod registry;
mod shipper;
mod tiered_features;
mod tiers;
mod undelete;

use std::time::Duration;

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
            Self::Handovers => "a planned change of leader loses and duplicates nothing",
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
    let case = usize::try_from(seed % failure.cases()).expect("there are few cases");
    let run = async {
        match failure {
            PartialFailure::GrayFailure => gray_failure::run(&mut harness, case).await,
            PartialFailure::Damage => damage::run(&mut harness, case).await,
            PartialFailure::FullDisks => full::run(&mut harness, case).await,
            PartialFailure::History => histories::run(&mut harness, case).await,
            PartialFailure::Budgets => {
                Box::pin(budgets::run(&mut harness, budgets::CASES[case])).await
            }
            PartialFailure::Losses => {
                Box::pin(losses::run(&mut harness, losses::CASES[case])).await
            }
            PartialFailure::Tiers => Box::pin(tiers::run(&mut harness, case)).await,
            PartialFailure::Registry => Box::pin(registry::run(&mut harness, case)).await,
            PartialFailure::Queues => Box::pin(queues::run(&mut harness, case)).await,
            PartialFailure::Handovers => Box::pin(handovers::run(&mut harness, case)).await,
            PartialFailure::NetworkPartitions => {
                Box::pin(network_partitions::run(&mut harness, case)).await
            }
            PartialFailure::DamagedObjects => Box::pin(objects::run(&mut harness, case)).await,
            PartialFailure::LargeStore => Box::pin(large_store::run(&mut harness)).await,
            PartialFailure::TieredFeatures => {
                Box::pin(tiered_features::run(&mut harness, tiered_features::CASES[case])).await
            }
            PartialFailure::Backups => {
                Box::pin(backups::run(&mut harness, backups::CASES[case])).await
            }
            PartialFailure::Undelete => {
                Box::pin(undelete::run(&mut harness, undelete::CASES[case])).await
            }
        }
    };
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
