//! The faults of the simulation. Each [`NodeFault`] is one thing that goes wrong.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use storage::disk::Fault;

/// The direction in which a link between two machines is affected. Real cables and switches can
/// fail in one direction only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Both,
    /// Packets that the victim sends.
    Out,
    /// Packets that are sent to the victim.
    In,
}

/// A fault. Each affects a victim, which is one of the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NodeFault {
    /// The power fails after this many more disk operations, in the middle of any operation.
    PowerCut {
        changes: u64,
        downtime: Duration,
        /// If set, the power fails again during the next start, after this many operations.
        again: Option<u64>,
        /// True if the machine does not respond while it is down. Otherwise it refuses connections.
        is_silent: bool,
    },
    /// The process is killed after this many more disk operations.
    Kill {
        changes: u64,
        downtime: Duration,
    },
    Restart,
    /// Some of the connections are cut.
    CutConnections {
        percent: u8,
    },
    /// Some connections deliver nothing in one direction for a while. Other connections between the
    /// same machines work.
    StallConnections {
        percent: u8,
        duration: Duration,
    },
    /// Every sync takes this long for a while.
    SlowDisk {
        latency: Duration,
        duration: Duration,
    },
    /// The disk has only this many free bytes for a while.
    FullDisk {
        free_bytes: u64,
        duration: Duration,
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
        downtime: Duration,
        victim_downtime: Duration,
    },
    /// All packets to and from the victim are lost, without an error.
    Isolate {
        duration: Duration,
    },
    /// All packets to and from the victim are delayed for a while, so that it falls behind.
    SlowLinks {
        latency: Duration,
        duration: Duration,
    },
    /// Packets between the victim and another node are delayed, or lost if `latency` is `None`.
    /// Both can still reach all other nodes.
    Link {
        /// The index of the other node, counted from the victim.
        other: usize,
        direction: Direction,
        latency: Option<Duration>,
        duration: Duration,
    },
    /// The machine breaks permanently, and is replaced by one with empty disks.
    ReplaceMachine {
        downtime: Duration,
        is_silent: bool,
    },
    /// One of several log dirs is full for a while. The node keeps running.
    FullDir {
        dir: usize,
        free_bytes: u64,
        duration: Duration,
    },
    /// One of several log dirs fails, and the node keeps running without it. Then the disk is
    /// repaired and the node restarted.
    BrokenDir {
        dir: usize,
        duration: Duration,
    },
    /// One of several disks is replaced by an empty one, or by one with an older copy of its
    /// contents.
    ReplaceDir {
        dir: usize,
        is_old: bool,
        downtime: Duration,
    },
    /// The directory of a partition is missing when the node comes back.
    LosePartition {
        nth: usize,
        downtime: Duration,
    },
    /// A firewall cuts the victim's followers off, one after the other. Once the victim is alone in
    /// the ISR, it loses its replicas of the `metrics` topic.
    LoseLastReplica {
        gap: Duration,
    },
    /// Two brokers [take turns leading](super::alternating_leaders), without replicating from each other.
    AlternatingLeaders {
        steps: u32,
    },
    /// The node's clock jumps by this many milliseconds, while the node runs or while it restarts.
    WrongClock {
        ahead: i64,
        restarts: bool,
        /// True if another node's clock gets the same error first, and is corrected when the
        /// victim's clock jumps.
        is_inherited: bool,
    },
}

/// A kind of fault.
pub(super) struct Kind {
    /// The name in the statistics.
    pub(super) name: &'static str,
    /// The relative frequency.
    weight: u32,
    requires: Requires,
    draw: fn(&mut SmallRng) -> NodeFault,
}

/// The nodes that a kind of fault requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requires {
    Node,
    SeveralNodes,
    /// Several nodes, each with several log dirs.
    SeveralDirs,
}

const fn kind(
    name: &'static str,
    weight: u32,
    requires: Requires,
    draw: fn(&mut SmallRng) -> NodeFault,
) -> Kind {
    Kind { name, weight, requires, draw }
}

/// All kinds of faults.
const KINDS: &[Kind] = &[
    kind("power cut", 5, Requires::Node, |rng| NodeFault::PowerCut {
        changes: rng.random_range(0..80),
        downtime: millis(rng, 3_000),
        again: rng.random_ratio(1, 3).then(|| rng.random_range(0..120)),
        is_silent: rng.random(),
    }),
    kind("kill", 3, Requires::Node, |rng| NodeFault::Kill {
        changes: rng.random_range(0..80),
        downtime: millis(rng, 3_000),
    }),
    kind("restart", 2, Requires::Node, |_| NodeFault::Restart),
    kind("cut connections", 3, Requires::Node, |rng| NodeFault::CutConnections {
        percent: rng.random_range(20..=100),
    }),
    kind("stalled connections", 3, Requires::Node, |rng| NodeFault::StallConnections {
        percent: rng.random_range(5..=50),
        duration: millis(rng, 15_000),
    }),
    kind("slow disk", 2, Requires::Node, |rng| {
        // Half of the slow disks take longer than clients wait for a response.
        let is_slow = rng.random();
        let latency = if is_slow { millis(rng, 900) } else { Duration::from_secs(15) };
        NodeFault::SlowDisk { latency, duration: millis(rng, 8_000) }
    }),
    kind("full disk", 1, Requires::Node, |rng| NodeFault::FullDisk {
        free_bytes: rng.random_range(0..20_000),
        duration: millis(rng, 8_000),
    }),
    kind("failing disk", 2, Requires::Node, |rng| NodeFault::FailingDisk {
        fault: one_of(
            rng,
            &[Fault::Write, Fault::Sync, Fault::SyncDir, Fault::Allocate, Fault::Rename],
        ),
        nth: rng.random_range(1..40),
    }),
    kind("empty page cache", 1, Requires::Node, |_| NodeFault::Evict),
    kind("blackout", 3, Requires::SeveralNodes, |rng| {
        let downtime = millis(rng, 3_000);
        let is_longer: bool = rng.random();
        let longer = if is_longer { millis(rng, 8_000) } else { Duration::ZERO };
        NodeFault::Blackout { downtime, victim_downtime: downtime + longer }
    }),
    kind("isolated node", 2, Requires::SeveralNodes, |rng| NodeFault::Isolate {
        duration: millis(rng, 20_000),
    }),
    kind("slow links", 2, Requires::SeveralNodes, |rng| NodeFault::SlowLinks {
        latency: millis(rng, 2_500),
        duration: millis(rng, 15_000),
    }),
    kind("bad link", 5, Requires::SeveralNodes, |rng| NodeFault::Link {
        other: rng.random_range(0..60),
        direction: one_of(rng, &[Direction::Both, Direction::Out, Direction::In]),
        latency: rng.random::<bool>().then(|| millis(rng, 2_500)),
        duration: millis(rng, 20_000),
    }),
    kind("replaced machine", 2, Requires::SeveralNodes, |rng| NodeFault::ReplaceMachine {
        downtime: millis(rng, 3_000),
        is_silent: rng.random(),
    }),
    kind("full log dir", 2, Requires::SeveralDirs, |rng| NodeFault::FullDir {
        dir: rng.random_range(0..60),
        free_bytes: rng.random_range(0..20_000),
        duration: millis(rng, 30_000),
    }),
    kind("failed log dir", 3, Requires::SeveralDirs, |rng| NodeFault::BrokenDir {
        dir: rng.random_range(0..60),
        duration: millis(rng, 7_000),
    }),
    kind("replaced log dir", 3, Requires::SeveralDirs, |rng| NodeFault::ReplaceDir {
        dir: rng.random_range(0..60),
        is_old: rng.random(),
        downtime: millis(rng, 3_000),
    }),
    kind("lost partition", 3, Requires::SeveralNodes, |rng| NodeFault::LosePartition {
        nth: rng.random_range(0..600),
        downtime: millis(rng, 3_000),
    }),
    kind("lost last replica", 2, Requires::SeveralNodes, |rng| NodeFault::LoseLastReplica {
        gap: millis(rng, 2_000),
    }),
    kind("alternating leaders", 1, Requires::SeveralNodes, |rng| NodeFault::AlternatingLeaders {
        steps: rng.random_range(2..6),
    }),
    kind("wrong clock", 2, Requires::SeveralNodes, |rng| NodeFault::WrongClock {
        // The clock is never set back by an hour or more: the node would reject incoming records as
        // too far in the future.
        ahead: one_of(rng, &[-30, 10, 120, 200 * 60]) * 60_000,
        restarts: rng.random(),
        is_inherited: rng.random(),
    }),
];

/// Draws a duration of less than `max_ms` milliseconds.
fn millis(rng: &mut SmallRng, max_ms: u64) -> Duration {
    Duration::from_millis(rng.random_range(0..max_ms))
}

fn one_of<T: Copy>(rng: &mut SmallRng, choices: &[T]) -> T {
    *choices.choose(rng).expect("not empty")
}

/// The maximum number of fault kinds in one run. With few kinds, each occurs more often, and some
/// bugs appear only then.
const KINDS_MAX: usize = 4;

/// Draws some of the kinds that are possible with this many nodes and log dirs per node.
pub(super) fn draw_kinds(rng: &mut SmallRng, nodes: usize, dirs: usize) -> Vec<&'static Kind> {
    let is_possible = |kind: &&Kind| match kind.requires {
        Requires::Node => true,
        Requires::SeveralNodes => nodes > 1,
        Requires::SeveralDirs => nodes > 1 && dirs > 1,
    };
    let possible: Vec<&Kind> = KINDS.iter().filter(is_possible).collect();
    let count = rng.random_range(1..=KINDS_MAX);
    let chosen = possible.sample_weighted(rng, count, |kind| kind.weight);
    chosen.expect("the weights are valid").copied().collect()
}

impl Kind {
    pub(super) fn draw(&self, rng: &mut SmallRng) -> NodeFault {
        (self.draw)(rng)
    }
}
