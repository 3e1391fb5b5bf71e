//! Simulates three replicas of a partition on disks that lose unsynced data, and a controller whose decisions arrive
//! late. Every acknowledged record must be in the log of every later leader.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use protocol::batch::{BatchBuilder, BatchOptions, batches};
use protocol::ids::{NodeId, PartitionIndex, TopicName};
use rand::distr::Distribution;
use rand::distr::weighted::WeightedIndex;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use storage::disk::MemDisk;
use storage::files::{Budget, OpenFiles};
use storage::log::{LogConfig, Opening, ReadLimits};
use uuid::Uuid;

use super::*;

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const LAG_MAX: Duration = Duration::from_secs(10);

/// A waiter that only notes that it was woken.
#[derive(Clone, Debug, Default)]
struct Nobody(Rc<Cell<bool>>);

impl Waiter for Nobody {
    fn wake(&self) {
        self.0.set(true);
    }
}

type Held = Partition<MemDisk, Nobody>;

/// The controller's current decision.
#[derive(Clone, Debug)]
struct Decision {
    leader: Option<NodeId>,
    epoch: LeaderEpoch,
    partition_epoch: i32,
    in_sync: Vec<NodeId>,
}

type Event = fn(&mut World, NodeId);

/// The events that can happen to a broker, with their weights.
const EVENTS: [(Event, u32); 10] = [
    (World::write, 50),
    (World::copy, 70),
    (World::flush, 30),
    (World::tell, 30),
    (World::propose, 10),
    (|world, id| world.kill(&[id]), 3),
    (|world, _| world.kill(&NODES), 1),
    (World::replace_disk, 1),
    (World::prefer, 2),
    (World::revive, 5),
];

/// Scales the weight of each event at random. Some bugs show only when fetches are rare and crashes are frequent, which
/// the usual weights seldom produce.
fn habits(chance: &mut SmallRng) -> WeightedIndex<u32> {
    let weights = EVENTS.map(|(_, usual)| usual * [1, 4, 16][chance.random_range(0..3)]);
    WeightedIndex::new(weights).expect("no weight is zero")
}

struct World {
    chance: SmallRng,
    habits: WeightedIndex<u32>,
    now: Instant,
    disks: BTreeMap<NodeId, MemDisk>,
    /// The running brokers.
    held: BTreeMap<NodeId, Held>,
    /// The number of restarts of each broker, which is its broker epoch.
    lives: BTreeMap<NodeId, i64>,
    decision: Decision,
    /// Every record that was ever acknowledged, by offset.
    promised: BTreeMap<Offset, u64>,
    written: u64,
}

fn topic_id() -> TopicId {
    TopicId(Uuid::from_u128(7))
}

fn open(disk: &MemDisk) -> Held {
    let topic = TopicName::new("t").expect("a valid topic name");
    let id = TopicPartition { topic, partition: PartitionIndex(0) };
    let opening = Opening {
        topic_id: Some(topic_id()),
        clean_shutdown: false,
        recovery_point: Offset::ZERO,
        log_start_offset: Offset::ZERO,
        now: TimestampMs(0),
    };
    let config = LogConfig { segment_bytes: 1_000, ..LogConfig::default() };
    let files = OpenFiles::new(disk.clone(), Budget::default());
    let (log, _) = Log::open(&files, Path::new("t-0"), config, opening).expect("the log opens");
    Partition::new(id, topic_id(), log)
}

/// Returns every record before `end`.
fn content(held: &Held, end: Offset) -> BTreeMap<Offset, u64> {
    let mut found = BTreeMap::new();
    let mut at = held.log().start_offset();
    while at < end {
        let limits = ReadLimits { max_bytes: usize::MAX, up_to: end, at_least_one: true };
        let bytes = held.log().read(at, limits).expect("within").load().expect("read").concat();
        for batch in batches(bytes.into()) {
            let batch = batch.expect("whole");
            for record in batch.records().expect("whole") {
                let record = record.expect("whole");
                let value = record.value.as_deref().and_then(|value| value.try_into().ok());
                found.insert(record.offset, u64::from_be_bytes(value.expect("ours")));
            }
            at = batch.header().next_offset();
        }
    }
    found
}

impl World {
    fn new(seed: u64) -> Self {
        let disks: BTreeMap<_, _> = NODES.map(|id| (id, MemDisk::new())).into();
        let held = disks.iter().map(|(id, disk)| (*id, open(disk))).collect();
        let decision = Decision {
            leader: Some(NODES[0]),
            epoch: LeaderEpoch(0),
            partition_epoch: 0,
            in_sync: NODES.to_vec(),
        };
        let mut chance = SmallRng::seed_from_u64(seed);
        Self {
            habits: habits(&mut chance),
            chance,
            now: Instant::default(),
            disks,
            held,
            lives: NODES.map(|id| (id, 0)).into(),
            decision,
            promised: BTreeMap::new(),
            written: 0,
        }
    }

    fn somebody(&mut self) -> NodeId {
        NODES[self.chance.random_range(0..NODES.len())]
    }

    fn step(&mut self) {
        self.now = self.now.after(Duration::from_millis(self.chance.random_range(0..500)));
        let id = self.somebody();
        let event = EVENTS[self.habits.sample(&mut self.chance)].0;
        event(self, id);
        self.note_promises();
    }

    fn write(&mut self, id: NodeId) {
        let Some(held) = self.held.get_mut(&id) else { return };
        let mut batch = BatchBuilder::new(BatchOptions::default());
        self.written += 1;
        batch.append(TimestampMs(0), None, Some(&self.written.to_be_bytes()), &[]);
        let batch = batch.build(Offset::ZERO).expect("a batch");
        // A broker that is not the leader rejects the append.
        let _ = held.append(vec![batch], TimestampMs(0), Origin::Client { verified: false });
    }

    /// Lets a follower fetch from its leader once.
    fn copy(&mut self, id: NodeId) {
        let Some(mut held) = self.held.remove(&id) else { return };
        if let (Some(following), Some(wanted)) = (held.following(), held.wants(300))
            && let Some(leader) = self.held.get_mut(&following.leader)
        {
            let broker_epoch = self.lives[&id];
            let fetch = Fetch {
                wanted,
                at_least_one: true,
                reader: Reader::Replica { id, broker_epoch },
                followers_serve: false,
            };
            if leader.heard_of(id, broker_epoch, &wanted, self.now).is_ok() {
                let fetched = leader.fetch(&fetch).expect("it leads in this epoch");
                let Fetched { plan, offsets, diverging, .. } = fetched;
                if let Some((epoch, end)) = diverging {
                    let cut = Cut::Part(epoch, end);
                    held.cut(following.epoch, cut, |_| Ok(())).expect("the disk works");
                } else {
                    let records =
                        plan.map_or(Vec::new(), |plan| plan.load().expect("read").concat());
                    let said = LeaderOffsets {
                        start: offsets.start,
                        high_watermark: offsets.high_watermark,
                    };
                    let copied =
                        held.append_copied(following.epoch, records.into(), said, TimestampMs(0));
                    copied.expect("it follows");
                }
            }
        }
        self.held.insert(id, held);
    }

    fn flush(&mut self, id: NodeId) {
        let Some(held) = self.held.get_mut(&id) else { return };
        if let Some(task) = held.unflushed() {
            let flushed = task.run().expect("the disk works");
            drop(held.flushed(flushed));
        }
    }

    /// Delivers the controller's current decision to a broker.
    fn tell(&mut self, id: NodeId) {
        let Decision { leader, epoch, partition_epoch, in_sync } = self.decision.clone();
        let Some(held) = self.held.get_mut(&id) else { return };
        match leader {
            Some(leader) if leader == id => {
                let assigned = NODES.to_vec();
                let settled = assigned.len();
                let alone = Leadership::alone(id, epoch);
                let given = Leadership { partition_epoch, assigned, settled, in_sync, ..alone };
                held.become_leader(given, self.now);
            }
            Some(leader) => held.follow(leader, epoch),
            None => held.go_offline(ErrorCode::LeaderNotAvailable),
        }
    }

    fn propose(&mut self, id: NodeId) {
        let alive: Vec<NodeId> = self.held.keys().copied().collect();
        let Some(held) = self.held.get_mut(&id) else { return };
        // The leader may not know yet which brokers have died.
        let knows = self.chance.random_bool(0.5);
        let runs = |id: NodeId, epoch: Option<i64>| {
            alive.contains(&id) && epoch.is_none_or(|epoch| self.lives[&id] == epoch)
        };
        let serves = |id, epoch| !knows || runs(id, epoch);
        let Some(proposal) = held.propose(self.now, LAG_MAX, serves) else { return };
        let IsrProposal { epoch, partition_epoch, in_sync, joining } = &proposal;
        let known = (self.decision.epoch, self.decision.partition_epoch);
        let new = in_sync.iter().filter(|id| !self.decision.in_sync.contains(id));
        let heard =
            |id: &NodeId| joining.iter().find(|(one, _)| one == id).map(|(_, epoch)| *epoch);
        let may_join = |id: &NodeId| heard(id).is_some_and(|epoch| runs(*id, Some(epoch)));
        if known == (*epoch, *partition_epoch) && new.clone().all(may_join) {
            self.decision.in_sync = in_sync.clone();
            self.decision.partition_epoch += 1;
        } else if let Some(held) = self.held.get_mut(&id) {
            held.proposal_refused(&proposal);
        }
    }

    /// Cuts the power of these brokers.
    fn kill(&mut self, ids: &[NodeId]) {
        for id in ids {
            if self.held.remove(id).is_some() {
                let seed = self.chance.random();
                self.disks[id].crash(seed);
            }
        }
        self.elect();
    }

    fn revive(&mut self, id: NodeId) {
        if !self.held.contains_key(&id) {
            self.held.insert(id, open(&self.disks[&id]));
            *self.lives.entry(id).or_default() += 1;
            self.elect();
        }
    }

    /// Restarts a broker with an empty disk, provided that another in-sync replica has everything.
    fn replace_disk(&mut self, id: NodeId) {
        if self.decision.in_sync.iter().all(|other| *other == id) {
            return;
        }
        self.decision.in_sync.retain(|other| *other != id);
        self.decision.partition_epoch += 1;
        self.held.remove(&id);
        self.elect();
        self.disks.insert(id, MemDisk::new());
        self.revive(id);
    }

    /// Moves the leadership to another in-sync replica while the leader is alive: a preferred election or a controlled shutdown.
    fn prefer(&mut self, id: NodeId) {
        let Decision { leader, epoch, partition_epoch, in_sync } = &mut self.decision;
        if *leader != Some(id) && in_sync.contains(&id) && self.held.contains_key(&id) {
            *leader = Some(id);
            *epoch = LeaderEpoch(epoch.get() + 1);
            *partition_epoch += 1;
        }
    }

    /// Elects any live replica of the ISR. Only leaders remove the others from it.
    fn elect(&mut self) {
        let lives = |id: &NodeId| self.held.contains_key(id);
        let Decision { leader, epoch, partition_epoch, in_sync } = &self.decision;
        let living: Vec<_> = in_sync.iter().copied().filter(|id| lives(id)).collect();
        let next = leader.filter(lives).or_else(|| living.choose(&mut self.chance).copied());
        let in_sync = in_sync.clone();
        // Every change of leader has its own epoch.
        let epoch = if next == *leader { *epoch } else { LeaderEpoch(epoch.get() + 1) };
        let is_same = (next, &in_sync) == (*leader, &self.decision.in_sync);
        let partition_epoch = if is_same { *partition_epoch } else { partition_epoch + 1 };
        self.decision = Decision { leader: next, epoch, partition_epoch, in_sync };
    }

    /// Checks that a record acknowledged now never differs from one acknowledged earlier at the same offset.
    fn note_promises(&mut self) {
        for (id, held) in &self.held {
            if held.leader().is_err() {
                continue;
            }
            for (offset, value) in content(held, held.acknowledged()) {
                let promised = *self.promised.entry(offset).or_insert(value);
                assert_eq!(promised, value, "broker {id} has another record at {offset}");
            }
        }
    }
}

/// Returns the seeds to run; `SAPWOOD_SEEDS=from..to` overrides the default.
fn seeds() -> std::ops::Range<u64> {
    let number = |text: &str| text.parse().expect("SAPWOOD_SEEDS is a range a..b");
    let wanted = std::env::var("SAPWOOD_SEEDS").ok();
    let wanted = wanted.as_deref().and_then(|text| text.split_once(".."));
    wanted.map_or(0..200, |(from, to)| number(from)..number(to))
}

/// Runs a seed, and returns the number of acknowledged records.
fn run(seed: u64) -> usize {
    let mut world = World::new(seed);
    (0..800).for_each(|_| world.step());
    // All brokers restart, learn the last decision and fetch until nothing is left to copy.
    NODES.iter().for_each(|id| world.revive(*id));
    for _ in 0..200 {
        for id in NODES {
            world.tell(id);
            world.copy(id);
            world.flush(id);
        }
    }
    world.note_promises();
    let leader = world.decision.leader.expect("all brokers are alive");
    let logs = NODES.map(|id| content(&world.held[&id], world.held[&id].log().end_offset()));
    let theirs =
        &logs[NODES.iter().position(|id| *id == leader).expect("the leader is one of the nodes")];
    for (offset, value) in &world.promised {
        assert_eq!(theirs.get(offset), Some(value), "offset {offset}");
    }
    assert!(logs.iter().all(|log| log == theirs), "the logs differ");
    world.promised.len()
}

#[test]
fn acknowledged_records_are_in_the_log_of_every_later_leader() {
    let mut acknowledged = 0;
    for seed in seeds() {
        let outcome = std::panic::catch_unwind(|| run(seed));
        acknowledged += outcome.unwrap_or_else(|_| panic!("seed {seed}: the run failed"));
    }
    assert!(acknowledged > 3_000, "only {acknowledged} records were acknowledged");
}
