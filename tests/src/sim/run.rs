//! A run: the simulation of one seed from beginning to end, and the final checks.

use std::time::Duration;

use tokio::time::Instant;

use super::check::{Evidence, Violation};
use super::fleet::Fleet;
use super::history::{Event, Timed, trace};
use super::nemesis::{FaultCounts, inject_faults};
use super::partial::{self, PartialFailure};
use super::plan::Plan;
use super::workload::{Found, READER, READER_OF_COPIES, TIMEOUT, Workload, groups};
use super::world::World;
use super::{link, panics, replication};

/// The longest time that a broker can remain unaware that another has taken over from it, because
/// of silent or slow links or a hung disk.
const TAKEOVER: Duration = Duration::from_secs(60);

/// The outcome of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The seed of the run.
    pub seed: u64,
    /// A hash of the events, which is the same for identical runs.
    pub trace: u64,
    /// All events.
    pub events: Vec<Timed>,
    /// The faults that occurred.
    pub fault_counts: FaultCounts,
    /// The guarantees that were broken.
    pub violations: Vec<Violation>,
}

impl Outcome {
    fn unfinished(seed: u64) -> Self {
        Self {
            seed,
            trace: 0,
            events: Vec::new(),
            fault_counts: FaultCounts::new(),
            violations: Vec::new(),
        }
    }
}

/// The size of the simulated cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scale {
    /// One broker.
    SingleBroker,
    /// Three to five nodes.
    Cluster,
    /// The replicas of one partition and a controller, without the rest of their brokers
    /// (`replication`).
    Replicas,
    /// Two clusters with a `link` between them.
    Link,
    /// A chain of single brokers, whose links a careless operator runs.
    Careless,
    /// A cluster with one fault that lasts.
    Partial(PartialFailure),
}

/// Runs the simulation for a seed to completion. Blocks, and needs a thread of its own.
pub fn run(seed: u64, scale: Scale) -> Outcome {
    let (outcome, panics) = panics::watched(|| {
        if scale == Scale::Replicas {
            return replication::run(seed);
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("the runtime starts");
        match scale {
            Scale::Link => runtime.block_on(link::simulate(seed)),
            Scale::Careless => runtime.block_on(link::careless::simulate(seed)),
            Scale::Partial(failure) => runtime.block_on(partial::simulate(seed, failure)),
            _ => runtime.block_on(simulate(seed, scale)),
        }
    });
    let mut outcome = outcome.unwrap_or_else(|| Outcome::unfinished(seed));
    outcome
        .violations
        .extend(panics.into_iter().map(|found| Violation { guarantee: "nothing panics", found }));
    outcome
}

async fn simulate(seed: u64, scale: Scale) -> Outcome {
    let plan = Plan::of(seed, scale == Scale::Cluster);
    let world = World::new(seed, plan.shape.clone());
    let version = plan.transaction_version;
    let settings = format!("transaction.version={version} {}", plan.settings.join(" "));
    world.log_event(Event::Note(format!("{:?} with {settings}", plan.shape)));
    let mut fault_counts = FaultCounts::new();
    let mut found = Found::default();
    tokio::select! {
        biased;
        () = world.durability.watch(&world) => {}
        () = run_to_the_end(&world, &plan, &mut fault_counts, &mut found) => {}
    }

    let events = world.history.events();
    let guarantees = plan.writers.iter().map(|one| (one.id, one.guarantee.given_by(&plan.shape)));
    let evidence = Evidence {
        guarantees: guarantees.collect(),
        events: &events,
        logs: found.written(),
        copies: found.copies(),
        committed: found.committed(),
        reader_of_copies: READER_OF_COPIES,
        readers: vec![READER],
        groups: groups(&plan),
        takeover: if scale == Scale::Cluster { TAKEOVER } else { Duration::ZERO },
    };
    let violations = evidence.violations();
    Outcome { seed, trace: trace(&events), events, fault_counts, violations }
}

async fn run_to_the_end(
    world: &World,
    plan: &Plan,
    fault_counts: &mut FaultCounts,
    found: &mut Found,
) {
    let mut fleet = Fleet::new(world, &plan.settings);
    if fleet.start().await {
        let workload = Workload::begin(world, plan).await;
        *fault_counts = inject_faults(world, &mut fleet, plan).await;
        tokio::select! {
            biased;
            logs = workload.finish(world, plan.is_long) => *found = logs,
            () = fleet.supervise(Instant::now() + 10 * TIMEOUT) => world.record_violation("the run does not end"),
        }
    }
    fleet.stop().await;
    fleet.reap().await;
}
