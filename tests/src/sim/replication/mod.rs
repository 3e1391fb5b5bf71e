//! The simulation of replication: the replicas of one partition and the controller, with messages
//! that arrive in any order.
//!
//! Some bugs need a certain order of half a dozen messages and crashes, which a whole cluster
//! hardly ever produces. Here the partitions, their logs, the controller and the reconciler's
//! planner are the production code, but there are no sockets, no timers and no Raft. A step is a
//! function call, so a run takes milliseconds.
//!
//! After every step, each in-sync or eligible replica must have synced every record that a leader
//! has acknowledged, and no replica may use an unacknowledged record to compact its log.

mod control;
mod node;
mod steps;

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ids::{NodeId, Offset};
use rand::distr::Distribution;
use rand::distr::weighted::WeightedIndex;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use self::control::Control;
use self::node::{Node, Replica};
use self::steps::{HEALING, Message, STEPS, Step};
use super::check::Violation;
use super::decisions::has_deleted_last_spare;
use super::history::{Event, Timed, trace};
use super::nemesis::FaultCounts;
use super::run::Outcome;

/// The number of random steps in a run.
const LENGTH: usize = 2_000;

/// The number of iterations of [`HEALING`] within which the replicas must converge.
const HEALING_ITERATIONS: usize = 500;

/// The replicas, the controller, and the messages between them.
struct World {
    rng: SmallRng,
    control: Control,
    nodes: BTreeMap<NodeId, Node>,
    /// The messages in flight, oldest first.
    network: Vec<Message>,
    /// The last number that was given to a record, a request or a process.
    serial: u64,
    /// The numbers of the acknowledged records, by offset.
    acknowledged: Vec<u64>,
    events: Vec<Timed>,
    fault_counts: FaultCounts,
}

/// Runs the simulation for a seed to completion.
pub(super) fn run(seed: u64) -> Outcome {
    let mut world = World::new(seed);
    let found = world.run_randomly().and_then(|()| world.heal()).err();
    let violations =
        found.map(|found| Violation { guarantee: "replicas keep every record", found });
    let World { events, fault_counts, .. } = world;
    Outcome {
        seed,
        trace: trace(&events),
        events,
        fault_counts,
        violations: Vec::from_iter(violations),
    }
}

impl World {
    fn new(seed: u64) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let ids: Vec<NodeId> = (1..=rng.random_range(2..=4)).map(NodeId).collect();
        let mut world = Self {
            control: Control::new(),
            nodes: ids.iter().map(|id| (*id, Node::new(*id))).collect(),
            network: Vec::new(),
            serial: 0,
            acknowledged: Vec::new(),
            events: Vec::new(),
            fault_counts: FaultCounts::new(),
            rng,
        };
        for id in &ids {
            world.start(*id);
            world.heartbeat(*id);
        }
        world.control.create_topic(ids.len().min(3), world.rng.random_range(1..=2));
        world
    }

    /// Takes random steps. Each seed weights the steps differently, because some bugs appear only
    /// if fetches are rare and crashes are frequent.
    fn run_randomly(&mut self) -> Result<(), String> {
        let weights = STEPS.iter().map(|step| step.weight(&mut self.rng));
        let distribution = WeightedIndex::new(weights).expect("some steps always have a weight");
        for _ in 0..LENGTH {
            self.control.advance(Duration::from_millis(self.rng.random_range(0..200)));
            let step = &STEPS[distribution.sample(&mut self.rng)];
            let id = self.any_node();
            self.take(step, id)?;
        }
        Ok(())
    }

    /// Lets everything run without faults, until all replicas are in sync and have the same
    /// records.
    fn heal(&mut self) -> Result<(), String> {
        let ids: Vec<NodeId> = self.nodes.keys().copied().collect();
        for _ in 0..HEALING_ITERATIONS {
            self.control.advance(Duration::from_millis(200));
            for id in &ids {
                HEALING.iter().try_for_each(|step| self.take(step, *id))?;
            }
            // No in-sync or eligible replica remains if a leader loses its disk while it is
            // proposing to shrink the ISR to itself.
            if self.control.electable_replicas().is_empty() || self.has_converged() {
                return Ok(());
            }
        }
        Err(format!("the replicas do not converge: {:?}", self.control.partition()))
    }

    fn has_converged(&self) -> bool {
        let partition = self.control.partition();
        let log = |id: &NodeId| self.nodes[id].synced_records(Offset::ZERO);
        partition.isr.len() == partition.replicas.len()
            && partition.reassignment.is_none()
            && partition.replicas.iter().all(|id| log(id) == self.acknowledged)
    }

    /// Takes a step, and checks the invariant if it had an effect.
    fn take(&mut self, step: &Step, id: NodeId) -> Result<(), String> {
        let Some(what) = (step.take)(self, id) else { return Ok(()) };
        *self.fault_counts.entry(step.name).or_default() += 1;
        let event = Event::Note(format!("{}: {what}", step.name));
        self.events.push(Timed { at: self.control.now().0, event });
        self.record_acknowledged();
        self.check()
    }

    fn record_acknowledged(&mut self) {
        for node in self.nodes.values() {
            let known = self.acknowledged.len();
            self.acknowledged.extend(node.acknowledged_records(offset(known)));
        }
    }

    fn check(&mut self) -> Result<(), String> {
        let partition = self.control.partition();
        let previous = self.control.previous_partition();
        if previous.is_some_and(|last| has_deleted_last_spare(last, partition)) {
            return Err(format!("all complete replicas but one were deleted: {partition:?}"));
        }
        let electable = self.control.electable_replicas();
        for (id, node) in &mut self.nodes {
            let is_exempt = node.has_unreported_loss;
            let acknowledges = node.acknowledged().min(offset(self.acknowledged.len()));
            let required = if electable.contains(id) && !is_exempt {
                offset(self.acknowledged.len())
            } else {
                acknowledges
            };
            let compactable = node.replica.as_ref().map_or(Offset::ZERO, Replica::compactable);
            if compactable > offset(self.acknowledged.len()) {
                return Err(format!(
                    "broker {id} may compact up to {compactable}, which is not acknowledged"
                ));
            }
            let verified = node.verify(&self.acknowledged);
            if verified < required {
                return Err(format!("broker {id} lacks the record at {verified}: {partition:?}"));
            }
        }
        Ok(())
    }

    fn any_node(&mut self) -> NodeId {
        let count = i32::try_from(self.nodes.len()).expect("there are few nodes");
        NodeId(self.rng.random_range(1..=count))
    }

    fn node(&mut self, id: NodeId) -> &mut Node {
        self.nodes.get_mut(&id).expect("the node exists")
    }

    fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }
}

fn offset(index: usize) -> Offset {
    Offset(i64::try_from(index).expect("runs are short"))
}
