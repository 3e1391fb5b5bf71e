//! The faults of the simulation. Each [`Blow`] is one thing that goes wrong.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use storage::disk::Fault;

/// The direction in which a link between two machines is affected. Real cables and switches can fail in one direction only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Both,
    /// Packets that the victim sends.
    Out,
    /// Packets that are sent to the victim.
    In,
}

/// A fault. Each strikes a victim, which is one of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Blow {
    /// The power fails after this many more disk operations, in the middle of any operation.
    PowerCut {
        changes: u64,
        away: Duration,
        /// If set, the power fails again during the next start, after this many operations.
        again: Option<u64>,
        /// True if the machine does not respond while it is down. Otherwise it refuses connections.
        is_silent: bool,
    },
    /// The process is killed after this many more disk operations.
    Kill {
        changes: u64,
        away: Duration,
    },
    Restart,
    /// Some of the connections are cut.
    CutConnections {
        percent: u8,
    },
    /// Some connections deliver nothing in one direction for a while. Other connections between the same machines work.
    StallConnections {
        percent: u8,
        lasts: Duration,
    },
    /// Every sync takes this long for a while.
    SlowDisk {
        latency: Duration,
        lasts: Duration,
    },
    /// The disk has only this many free bytes for a while.
    FullDisk {
        left: u64,
        lasts: Duration,
    },
    /// The `nth` operation of this kind fails. The operator restarts the broker.
    FailingDisk {
        fault: Fault,
        nth: u64,
    },
    /// The page cache is emptied.
    Evict,
    /// All nodes lose power at the same time. The victim may come back much later than the others.
    Blackout {
        away: Duration,
        victim_away: Duration,
    },
    /// All packets to and from the victim are lost, without an error.
    Isolate {
        lasts: Duration,
    },
    /// All packets to and from the victim are delayed for a while, so that it falls behind.
    SlowLinks {
        latency: Duration,
        lasts: Duration,
    },
    /// Packets between the victim and another node are delayed, or lost if `latency` is `None`. Both can still reach all other nodes.
    Link {
        /// The index of the other node, counted from the victim.
        other: usize,
        direction: Direction,
        latency: Option<Duration>,
        lasts: Duration,
    },
    /// The machine breaks for good, and is replaced by one with empty disks.
    ReplaceMachine {
        away: Duration,
        is_silent: bool,
    },
    /// One of several log dirs is full for a while. The node keeps running.
    FullDir {
        dir: usize,
        room: u64,
        lasts: Duration,
    },
    /// One of several log dirs fails, and the node keeps running without it. Then the disk is repaired and the node restarted.
    BrokenDir {
        dir: usize,
        lasts: Duration,
    },
    /// One of several disks is replaced by an empty one, or by one with an older copy of its contents.
    ReplaceDir {
        dir: usize,
        is_old: bool,
        away: Duration,
    },
    /// The directory of a partition is missing when the node comes back.
    LosePartition {
        nth: usize,
        away: Duration,
    },
    /// A firewall cuts the victim's followers off, one after the other. Once it is alone in the ISR, it loses the journal topic's replicas.
    LoseLastReplica {
        gap: Duration,
    },
    /// Two brokers [take turns leading](super::seesaw), without replicating from each other.
    Seesaw {
        turns: u32,
    },
    /// The node's clock jumps by this many milliseconds, while the node runs or while it restarts.
    WrongDate {
        ahead: i64,
        restarts: bool,
        /// True if another node's clock has the same error until this jump.
        is_inherited: bool,
    },
}

/// A kind of fault.
pub(super) struct Kind {
    /// The name in the statistics.
    pub(super) name: &'static str,
    /// The relative frequency.
    weight: u32,
    takes: Takes,
    draw: fn(&mut SmallRng) -> Blow,
}

/// The nodes that a kind of fault requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Takes {
    Node,
    SeveralNodes,
    /// Several nodes, each with several log dirs.
    SeveralDirs,
}

const fn kind(
    name: &'static str,
    weight: u32,
    takes: Takes,
    draw: fn(&mut SmallRng) -> Blow,
) -> Kind {
    Kind { name, weight, takes, draw }
}

/// All kinds of faults.
const KINDS: &[Kind] = &[
    kind("power cut", 5, Takes::Node, |chance| Blow::PowerCut {
        changes: chance.random_range(0..80),
        away: millis(chance, 3_000),
        again: chance.random_ratio(1, 3).then(|| chance.random_range(0..120)),
        is_silent: chance.random(),
    }),
    kind("kill", 3, Takes::Node, |chance| Blow::Kill {
        changes: chance.random_range(0..80),
        away: millis(chance, 3_000),
    }),
    kind("restart", 2, Takes::Node, |_| Blow::Restart),
    kind("cut connections", 3, Takes::Node, |chance| Blow::CutConnections {
        percent: chance.random_range(20..=100),
    }),
    kind("stalled connections", 3, Takes::Node, |chance| Blow::StallConnections {
        percent: chance.random_range(5..=50),
        lasts: millis(chance, 15_000),
    }),
    kind("slow disk", 2, Takes::Node, |chance| {
        // Half of the slow disks take longer than clients wait for a response.
        let is_slow = chance.random();
        let latency = if is_slow { millis(chance, 900) } else { Duration::from_secs(15) };
        Blow::SlowDisk { latency, lasts: millis(chance, 8_000) }
    }),
    kind("full disk", 1, Takes::Node, |chance| Blow::FullDisk {
        left: chance.random_range(0..20_000),
        lasts: millis(chance, 8_000),
    }),
    kind("failing disk", 2, Takes::Node, |chance| Blow::FailingDisk {
        fault: one_of(
            chance,
            &[Fault::Write, Fault::Sync, Fault::SyncDir, Fault::Allocate, Fault::Rename],
        ),
        nth: chance.random_range(1..40),
    }),
    kind("empty page cache", 1, Takes::Node, |_| Blow::Evict),
    kind("blackout", 3, Takes::SeveralNodes, |chance| {
        let away = millis(chance, 3_000);
        let is_longer: bool = chance.random();
        let longer = if is_longer { millis(chance, 8_000) } else { Duration::ZERO };
        Blow::Blackout { away, victim_away: away + longer }
    }),
    kind("isolated node", 2, Takes::SeveralNodes, |chance| Blow::Isolate {
        lasts: millis(chance, 20_000),
    }),
    kind("slow links", 2, Takes::SeveralNodes, |chance| Blow::SlowLinks {
        latency: millis(chance, 2_500),
        lasts: millis(chance, 15_000),
    }),
    kind("bad link", 5, Takes::SeveralNodes, |chance| Blow::Link {
        other: chance.random_range(0..60),
        direction: one_of(chance, &[Direction::Both, Direction::Out, Direction::In]),
        latency: chance.random::<bool>().then(|| millis(chance, 2_500)),
        lasts: millis(chance, 20_000),
    }),
    kind("replaced machine", 2, Takes::SeveralNodes, |chance| Blow::ReplaceMachine {
        away: millis(chance, 3_000),
        is_silent: chance.random(),
    }),
    kind("full log dir", 2, Takes::SeveralDirs, |chance| Blow::FullDir {
        dir: chance.random_range(0..60),
        room: chance.random_range(0..20_000),
        lasts: millis(chance, 30_000),
    }),
    kind("failed log dir", 3, Takes::SeveralDirs, |chance| Blow::BrokenDir {
        dir: chance.random_range(0..60),
        lasts: millis(chance, 7_000),
    }),
    kind("replaced log dir", 3, Takes::SeveralDirs, |chance| Blow::ReplaceDir {
        dir: chance.random_range(0..60),
        is_old: chance.random(),
        away: millis(chance, 3_000),
    }),
    kind("lost partition", 3, Takes::SeveralNodes, |chance| Blow::LosePartition {
        nth: chance.random_range(0..600),
        away: millis(chance, 3_000),
    }),
    kind("lost last replica", 2, Takes::SeveralNodes, |chance| Blow::LoseLastReplica {
        gap: millis(chance, 2_000),
    }),
    kind("seesaw", 1, Takes::SeveralNodes, |chance| Blow::Seesaw {
        turns: chance.random_range(2..6),
    }),
    kind("wrong clock", 2, Takes::SeveralNodes, |chance| Blow::WrongDate {
        // Stay less than an hour behind, or the node would reject incoming records because their timestamps are too far in the future.
        ahead: one_of(chance, &[-30, 10, 120, 200 * 60]) * 60_000,
        restarts: chance.random(),
        is_inherited: chance.random(),
    }),
];

/// Draws a duration of less than `most` milliseconds.
fn millis(chance: &mut SmallRng, most: u64) -> Duration {
    Duration::from_millis(chance.random_range(0..most))
}

fn one_of<T: Copy>(chance: &mut SmallRng, these: &[T]) -> T {
    *these.choose(chance).expect("not empty")
}

/// The maximum number of kinds in one run. With few kinds, each strikes more often, and some bugs only show then.
const KINDS_MAX: usize = 4;

/// Draws some of the kinds that are possible with this many nodes and log dirs per node.
pub(super) fn draw_kinds(chance: &mut SmallRng, nodes: usize, dirs: usize) -> Vec<&'static Kind> {
    let can_strike = |kind: &&Kind| match kind.takes {
        Takes::Node => true,
        Takes::SeveralNodes => nodes > 1,
        Takes::SeveralDirs => nodes > 1 && dirs > 1,
    };
    let possible: Vec<&Kind> = KINDS.iter().filter(can_strike).collect();
    let count = chance.random_range(1..=KINDS_MAX);
    let chosen = possible.choose_multiple_weighted(chance, count, |kind| kind.weight);
    chosen.expect("the weights are valid").copied().collect()
}

impl Kind {
    pub(super) fn draw(&self, chance: &mut SmallRng) -> Blow {
        (self.draw)(chance)
    }
}
