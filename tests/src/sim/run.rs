//! A run: a world from its beginning to its end, and the final checks.

use std::time::Duration;

use tokio::time::Instant;

use super::check::{Evidence, Violation};
use super::crowd::{Crowd, Found, PATIENCE, READER, READER_OF_COPIES, groups};
use super::fleet::Fleet;
use super::history::{Event, Timed, trace};
use super::nemesis::{Struck, rage};
use super::plan::Plan;
use super::world::World;
use super::{replication, trouble};

/// The longest time that a broker can remain unaware of its successor, because of silent or slow links, or a disk that hangs.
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
    /// The faults that struck.
    pub struck: Struck,
    /// The promises that were broken.
    pub violations: Vec<Violation>,
}

impl Outcome {
    fn unfinished(seed: u64) -> Self {
        Self { seed, trace: 0, events: Vec::new(), struck: Struck::new(), violations: Vec::new() }
    }
}

/// The size of the simulated cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scale {
    /// One broker.
    Alone,
    /// Three to five nodes.
    Cluster,
    /// The replicas of one partition and a controller, without the rest of their brokers ([`replication`]).
    Replicas,
}

/// Runs the simulation for a seed to completion. Blocks, and needs a thread of its own.
pub fn run(seed: u64, scale: Scale) -> Outcome {
    let (outcome, panics) = trouble::watched(|| {
        if scale == Scale::Replicas {
            return replication::run(seed);
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("the runtime starts");
        runtime.block_on(live(seed, scale))
    });
    let mut outcome = outcome.unwrap_or_else(|| Outcome::unfinished(seed));
    outcome
        .violations
        .extend(panics.into_iter().map(|found| Violation { promise: "nothing panics", found }));
    outcome
}

async fn live(seed: u64, scale: Scale) -> Outcome {
    let plan = Plan::of(seed, scale == Scale::Cluster);
    let world = World::new(seed, plan.shape.clone());
    let version = plan.transaction_version;
    let settings = format!("transaction.version={version} {}", plan.settings.join(" "));
    world.note(Event::Struck(format!("{:?} with {settings}", plan.shape)));
    let (mut struck, mut found) = (Struck::new(), Found::default());
    tokio::select! {
        biased;
        () = world.durability.watch(&world) => {}
        () = live_to_the_end(&world, &plan, &mut struck, &mut found) => {}
    }

    let events = world.history.events();
    let evidence = Evidence {
        promises: plan.writers.iter().map(|writer| (writer.id, writer.promise)).collect(),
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
    Outcome { seed, trace: trace(&events), events, struck, violations }
}

async fn live_to_the_end(world: &World, plan: &Plan, struck: &mut Struck, found: &mut Found) {
    let mut fleet = Fleet::new(world, &plan.settings);
    if fleet.start().await {
        let crowd = Crowd::begin(world, plan).await;
        *struck = rage(world, &mut fleet, plan).await;
        tokio::select! {
            biased;
            logs = crowd.finish(world, plan.is_long) => *found = logs,
            () = fleet.attend(Instant::now() + 10 * PATIENCE) => world.broken("the run does not end"),
        }
    }
    fleet.stop().await;
    fleet.bury().await;
}
