//! A careless operator: link commands in any order, mixed with changes to both clusters.
//!
//! A run is a random sequence of [actions](actions). The [`Model`] remembers what clients were
//! guaranteed, and is checked after every command that succeeds. When a link ends or is abandoned,
//! the run continues with the next cluster: a chain, or a second attempt.

mod actions;
mod commands;
mod model;
mod site;

use std::time::Duration;

use protocol::link::LinkState;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;

use self::actions::ACTIONS;
use self::model::Model;
use self::site::Site;
use crate::sim::check::reported;
use crate::sim::history::{Event, trace};
use crate::sim::nemesis::FaultCounts;
use crate::sim::run::Outcome;
use crate::sim::shape::Shape;
use crate::sim::world::World;

const LINK: &str = "old";
const STEPS: usize = 70;

/// The topics that links select. The last one is compacted.
const TOPICS: [&str; 3] = ["alpha", "beta", COMPACTED];
const COMPACTED: &str = "gamma";
/// A topic that no link selects, and the group that reads it.
const LOCAL: &str = "local";
/// The group that reads the selected topics.
const READERS: &str = "readers";

/// One of the two clusters of the current link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Source,
    Here,
}

/// A run in progress.
struct Run {
    rng: SmallRng,
    source: Site,
    target: Site,
    /// The names of the clusters that have not been started.
    unused: Vec<&'static str>,
    model: Model,
    counts: FaultCounts,
    /// True once the last cluster has been used up.
    is_over: bool,
}

/// Runs the simulation for a seed.
pub(in crate::sim) async fn simulate(seed: u64) -> Outcome {
    let world = World::new(seed, Shape::alone());
    let mut run = Box::pin(Run::begin(&world)).await;
    for _ in 0..STEPS {
        let action = ACTIONS.choose_weighted(&mut run.rng, |it| it.1).expect("not empty").0;
        Box::pin(run.perform(action)).await;
        if run.is_over {
            break;
        }
        // Most steps follow each other before the link has noticed the previous one.
        let pause = *[0, 0, 0, 50, 1_000, 12_000].choose(&mut run.rng).expect("not empty");
        sleep(Duration::from_millis(pause)).await;
    }
    for side in [Side::Source, Side::Here] {
        Box::pin(run.verify(side)).await;
    }
    run.target.retire().await;
    run.source.retire().await;
    let events = world.history.events();
    let violations = reported(&events).collect();
    Outcome { seed, trace: trace(&events), events, fault_counts: run.counts, violations }
}

impl Run {
    async fn begin(world: &World) -> Self {
        let mut rng = SmallRng::seed_from_u64(world.seed_of(8_000));
        let is_secured = rng.random();
        let source = Box::pin(Site::start(world, "first", is_secured)).await;
        let target =
            Box::pin(Site::start(&source.world, "second", is_secured && rng.random_bool(0.9)))
                .await;
        let unused = vec!["fourth", "third"];
        let model = Model::default();
        let counts = FaultCounts::new();
        let mut run = Self { rng, source, target, unused, model, counts, is_over: false };
        for topic in [TOPICS[0], COMPACTED] {
            run.create_topic(Side::Source, topic).await;
            Box::pin(run.write(Side::Source, topic, true)).await;
        }
        run
    }

    /// Replaces the cluster on one side. If that is the source, the cluster here becomes the source
    /// of the next link.
    async fn replace(&mut self, side: Side) {
        let Some(name) = self.unused.pop() else { return self.is_over = true };
        let is_secured = self.source.is_secured && self.rng.random_bool(0.9);
        let next = Box::pin(Site::start(&self.target.world, name, is_secured)).await;
        let mut retired = std::mem::replace(&mut self.target, next);
        if side == Side::Source {
            std::mem::swap(&mut retired, &mut self.source);
        }
        retired.retire().await;
        self.model.retire(side);
    }

    fn site(&mut self, side: Side) -> &mut Site {
        match side {
            Side::Source => &mut self.source,
            Side::Here => &mut self.target,
        }
    }

    /// Returns the state of the link, if it exists.
    fn state(&self) -> Option<LinkState> {
        let image = self.target.world.metadata.image();
        image.links().get(LINK).map(|_| image.links().state(LINK))
    }

    fn is_linked(&self, topic: &str) -> bool {
        let image = self.target.world.metadata.image();
        image.topic(topic).is_some_and(|topic| image.links().topic(topic.id).is_some())
    }

    /// Returns the cluster that coordinates the link's groups and the transactional ids.
    fn coordinator(&self) -> Side {
        if self.state().is_none_or(LinkState::is_copy) { Side::Source } else { Side::Here }
    }

    fn log_event(&self, text: String) {
        self.target.world.log_event(Event::Note(text));
    }

    fn count(&mut self, kind: &'static str) {
        *self.counts.entry(kind).or_default() += 1;
    }
}
