//! A link under faults: one simulated cluster copies another and switches, while both of them fail.
//!
//! The clients of `events` move from the source to the new cluster, which is called "here"
//! ([`migration`]). The topic `metrics` is only copied, so the source may lose its records. Delays
//! and packet loss on the shared network make the source respond late. At the end, a new writer
//! starts at the source. Some runs have no faults, and their groups must read no record twice.
//! [`invariants`] has the checks that only apply to links.

pub(super) mod careless;
mod invariants;
mod migration;

use std::time::Duration;

use engine::metadata::LinkedTopic;
use futures::future::join;
use protocol::link::LinkState;
use tokio::sync::Notify;
use tokio::time::Instant;

use self::migration::Migration;
use super::check::Evidence;
use super::durability::Durability;
use super::fleet::Fleet;
use super::history::{Event, trace};
use super::nemesis::{FaultCounts, inject_faults};
use super::plan::{EVENTS, Plan};
use super::run::Outcome;
use super::workload::{Found, READER, READER_OF_COPIES, TIMEOUT};
use super::world::World;

/// The two clusters of a run.
#[derive(Clone, Debug)]
struct Pair {
    source: World,
    target: World,
    /// The acknowledged records of the moving clients. The cluster in which new records originate
    /// must have all of them on its disks.
    guaranteed: Durability,
}

impl Pair {
    /// Returns one cluster as the moving clients see it.
    fn for_clients(&self, side: &World) -> World {
        World { durability: self.guaranteed.clone(), ..side.clone() }
    }

    /// Returns the link's state of a topic, or `None` if the topic has not been copied yet.
    fn linked(&self, topic: &str) -> Option<LinkedTopic> {
        let image = self.target.metadata.image();
        image.links().topic(image.topic(topic)?.id).cloned()
    }

    fn state(&self) -> Option<LinkState> {
        self.linked(EVENTS).map(|topic| topic.state)
    }
}

/// Runs the simulation of a link for a seed.
pub(super) async fn simulate(seed: u64) -> Outcome {
    let plans = Plan::of_link(seed);
    let target = World::new(seed, plans[1].shape.clone());
    let source = target.beside("source", plans[0].shape.clone());
    let pair = Pair { source, target, guaranteed: Durability::new() };
    for (world, plan) in [&pair.source, &pair.target].into_iter().zip(&plans) {
        let settings = plan.settings.join(" ");
        world.log_event(Event::Note(format!("{} is {:?} with {settings}", world.name, plan.shape)));
    }
    let mut fault_counts = FaultCounts::new();
    let mut found = Found::default();
    tokio::select! {
        biased;
        () = pair.source.durability.watch(&pair.source) => {}
        () = pair.target.durability.watch(&pair.target) => {}
        () = invariants::watch(&pair) => {}
        () = Box::pin(run_to_the_end(&pair, &plans, &mut fault_counts, &mut found)) => {}
    }

    let events = pair.target.history.events();
    let evidence = Evidence {
        guarantees: migration::guarantees(),
        events: &events,
        logs: found.written(),
        copies: found.copies(),
        committed: found.committed(),
        reader_of_copies: READER_OF_COPIES,
        readers: vec![READER],
        groups: migration::groups(&plans[1]),
        takeover: Duration::ZERO,
    };
    let mut violations = evidence.violations();
    violations.extend(invariants::failed_writes(&evidence));
    Outcome { seed, trace: trace(&events), events, fault_counts, violations }
}

async fn run_to_the_end(
    pair: &Pair,
    plans: &[Plan; 2],
    fault_counts: &mut FaultCounts,
    found: &mut Found,
) {
    let mut old = Fleet::new(&pair.source, &plans[0].settings);
    let mut new = Fleet::new(&pair.target, &plans[1].settings);
    if Box::pin(join(old.start(), new.start())).await == (true, true)
        && let Some(migration) = Box::pin(Migration::begin(pair, &plans[1])).await
    {
        let faults_ended = Notify::new();
        let faults = async {
            let at_source = Box::pin(inject_faults(&pair.source, &mut old, &plans[0]));
            let at_here = Box::pin(inject_faults(&pair.target, &mut new, &plans[1]));
            let (at_source, at_here) = join(at_source, at_here).await;
            let totals: [(_, u32); 2] = [
                ("fault at the source", at_source.values().sum()),
                ("fault here", at_here.values().sum()),
            ];
            for (kind, count) in at_source.into_iter().chain(at_here).chain(totals) {
                *fault_counts.entry(kind).or_default() += count;
            }
            faults_ended.notify_one();
            let until = Instant::now() + 10 * TIMEOUT;
            Box::pin(join(old.supervise(until), new.supervise(until))).await;
        };
        let ended = tokio::select! {
            biased;
            ended = Box::pin(migration.run(&faults_ended)) => ended,
            () = faults => return pair.target.record_violation("the run does not end"),
        };
        *found = ended.0;
        fault_counts.extend(ended.1);
        fault_counts.insert("run without faults", u32::from(plans[1].faults.is_empty()));
    }
    for fleet in [&mut new, &mut old] {
        fleet.stop().await;
        fleet.reap().await;
    }
}
