//! The plan of a run: its clients and its faults, all drawn from the seed.
//!
//! Each seed uses only a few kinds of faults. If every run mixed a dozen kinds, a bug that needs
//! three failed syncs in a row, or a quiet period, would never be triggered. For the same reason,
//! each seed uses only some of the clients.
//!
//! Most runs are short, so that more combinations can be tried in the same time. Some are long
//! enough for sessions, transactional ids and records to expire.

use std::time::Duration;

use client::producer::Compression;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

use super::clients::{ACTIONS, Action};
use super::fault::{NodeFault, draw_kinds};
use super::shape::{Replication, Shape};

/// The delivery guarantee for a writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Guarantee {
    /// acks=all and idempotence: each acknowledged record is in the log once, in order.
    Once,
    /// acks=all: each acknowledged record is in the log, perhaps more than once.
    AtLeastOnce,
    /// acks=1: with `min.acks=1`, each acknowledged record is in the log, unless the leader changed
    /// or lost power.
    UntilPowerCut,
}

impl Guarantee {
    /// Returns what a writer that asks for this guarantee gets from a cluster.
    pub(super) fn given_by(self, shape: &Shape) -> Self {
        if self == Self::UntilPowerCut && shape.has_defaults() { Self::AtLeastOnce } else { self }
    }
}

/// The behavior of group members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum CommitPolicy {
    /// They commit often, but may give up a partition or die without a commit.
    #[default]
    Frequent,
    /// They commit rarely, but always before they give up a partition. In a run without faults,
    /// they must read no record twice.
    OnRevocation,
}

impl CommitPolicy {
    /// Draws whether a member commits after a poll.
    pub(super) fn commits(self, rng: &mut SmallRng) -> bool {
        match self {
            Self::Frequent => rng.random_ratio(2, 3),
            Self::OnRevocation => rng.random_ratio(1, 8),
        }
    }
}

/// The settings of a writer.
#[derive(Clone, Debug)]
pub(super) struct WriterPlan {
    pub(super) id: u32,
    pub(super) topic: &'static str,
    pub(super) guarantee: Guarantee,
    pub(super) compression: Compression,
    /// The maximum number of records that are sent at once.
    pub(super) burst: u32,
    /// The maximum number of padding bytes in a value, in addition to the writer id and record
    /// number that identify the record.
    pub(super) padding: usize,
    /// The retention time of the topic. `None`: longer than the run.
    pub(super) retention: Option<Duration>,
}

/// The behavior of the operator.
#[derive(Clone, Debug)]
pub(super) struct OperatorPlan {
    /// Its actions, all equally likely.
    pub(super) actions: Vec<Action>,
    /// The longest pause between two actions.
    pub(super) pause_max: Duration,
    /// The minimum number of replicas that it assigns to a partition.
    pub(super) replicas_min: usize,
}

/// A fault with its time and its victim.
#[derive(Clone, Debug)]
pub(super) struct PlannedFault {
    pub(super) at: Duration,
    pub(super) kind: &'static str,
    pub(super) fault: NodeFault,
    /// The index of a node, modulo the number of nodes.
    pub(super) victim: usize,
}

/// The clients and faults of one run.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) shape: Shape,
    /// Settings on top of those of every simulated broker.
    pub(super) settings: Vec<String>,
    pub(super) writers: Vec<WriterPlan>,
    /// The retention time of the [metrics topic](METRICS).
    pub(super) retention: Option<Duration>,
    /// The number of members in the classic group, and whether they keep their partitions during a
    /// rebalance.
    pub(super) members: u32,
    pub(super) is_cooperative: bool,
    /// The number of members in the group with the consumer protocol (KIP-848).
    pub(super) subscribers: u32,
    pub(super) commit_policy: CommitPolicy,
    /// The number of clients that copy all records of the `events` topic in transactions.
    pub(super) copiers: u32,
    /// The share group, if the run has one.
    pub(super) queue: Option<QueuePlan>,
    /// The `transaction.version`. In version 1, all transactions of a producer share an epoch, so a
    /// delayed request may become part of a later transaction.
    pub(super) transaction_version: i16,
    pub(super) operator: OperatorPlan,
    /// The faults, in order of time.
    pub(super) faults: Vec<PlannedFault>,
    /// The time during which writers write.
    pub(super) length: Duration,
    /// True for a long run. Long runs also check that the ISR is stable after the faults have
    /// ended.
    pub(super) is_long: bool,
    /// True if a client creates and deletes topics.
    pub(super) has_tenant: bool,
}

/// The topic that all groups and readers read.
pub(super) const EVENTS: &str = "events";
/// The number of its partitions.
pub(super) const EVENTS_PARTITIONS: i32 = 3;
/// The dead letter topic of the share group.
pub(super) const DEAD_LETTERS: &str = "dlq.events";
/// The topic that copiers write to.
pub(super) const COPIES: &str = "copies";
/// The compacted topic.
pub(super) const SETTINGS: &str = "settings";
/// The topic whose old records are deleted, by retention and by the operator. Only the [durability
/// check](super::durability) reads it.
pub(super) const METRICS: &str = "metrics";
/// The number of its partitions.
pub(super) const METRICS_PARTITIONS: i32 = 4;

const COMPRESSIONS: [Compression; 4] =
    [Compression::None, Compression::Lz4, Compression::Zstd, Compression::Snappy];

impl Plan {
    /// Draws the plan of this seed, for a single node or for a cluster.
    pub(super) fn of(seed: u64, is_cluster: bool) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let mut shape = if is_cluster { Shape::draw(&mut rng) } else { Shape::alone() };
        // The lowest bit decides about the trash, and both values should occur with the defaults.
        if seed & 2 != 0 {
            shape.replication = Replication::Defaults;
        } else if !is_cluster {
            shape.replication = Replication::Explicit { in_sync_min: 1 };
        }
        let is_long = !is_cluster || rng.random_ratio(1, 16);
        let length = Duration::from_secs(rng.random_range(if is_long { 8..30 } else { 4..10 }));
        let retentions = [None, None, Some(Duration::from_secs(4)), Some(Duration::from_secs(12))];
        let retention = *retentions.choose(&mut rng).expect("not empty");
        let members = [0, 0, 1, 2, 3][rng.random_range(0..5)];
        let is_cooperative = rng.random();
        // Two copiers take partitions over from each other. Copiers make a run longer, so not every
        // run has them.
        let copiers = [0, 0, 0, 1, 2][rng.random_range(0..5)];
        let mut plan = Self {
            settings: settings(&mut rng, &shape),
            writers: writers(&mut rng, &shape, retention),
            retention,
            members,
            is_cooperative,
            subscribers: [0, 0, 0, 1, 2][rng.random_range(0..5)],
            commit_policy: CommitPolicy::Frequent,
            copiers,
            queue: None,
            transaction_version: rng.random_range(1..3),
            operator: OperatorPlan::draw(&mut rng, is_cluster),
            faults: faults(&mut rng, &shape, length),
            length,
            is_long,
            has_tenant: rng.random_ratio(1, 3),
            shape,
        };
        if plan.shape.log_dirs > 1 && rng.random_bool(0.6) {
            plan.operator.actions.push(Action::MoveDisks);
        }
        if is_cluster {
            let fetchers = [2, 1, 3, 2, 4][(seed % 5) as usize];
            plan.settings.push(format!("num.replica.fetchers={fetchers}"));
            if seed % 7 < 2 {
                plan.operator.actions.push(Action::ChangeFetchers);
            }
        }
        // A topic that is deleted at once does not pass through the trash.
        if seed.is_multiple_of(2) {
            plan.settings.push("topic.delete.delay.ms=0".into());
        }
        // It has random numbers of its own, because the plans of links are derived from this one.
        plan.queue = seed
            .is_multiple_of(3)
            .then(|| QueuePlan::draw(&mut SmallRng::seed_from_u64(!seed), &mut plan.settings));
        plan
    }

    /// Draws the plans of a link's source and of its new cluster. The second one also selects the
    /// clients. The two lowest bits of the seed say which of them have several nodes. Every fifth
    /// seed has no faults.
    pub(super) fn of_link(seed: u64) -> [Self; 2] {
        let mut rng = SmallRng::seed_from_u64(seed);
        let length = Duration::from_secs(rng.random_range(20..36));
        let [mut source, mut target] = [1, 2].map(|bit| {
            let mut plan = Self::of(rng.random(), seed & bit != 0);
            // A switch waits until the sessions of members that have vanished expire.
            plan.settings.push("group.consumer.session.timeout.ms=6000".into());
            Self { faults: faults(&mut rng, &plan.shape, length), length, is_long: false, ..plan }
        });
        // The clusters share a network, and the settings of each allow for the latency that it has
        // drawn.
        target.shape.latency_max = target.shape.latency_max.min(source.shape.latency_max);
        if seed.is_multiple_of(5) {
            source.remove_faults();
            target.remove_faults();
        } else {
            source.add_source_faults(&mut rng);
        }
        [source, target]
    }

    /// Removes the faults, and selects members that commit on revocation, with both protocols.
    fn remove_faults(&mut self) {
        self.faults.clear();
        (self.members, self.subscribers, self.copiers, self.commit_policy) =
            (2, 2, 0, CommitPolicy::OnRevocation);
        // On slower machines, the short sessions of the members could expire.
        self.shape.latency_max = self.shape.latency_max.min(Duration::from_millis(20));
        self.shape.work_max = self.shape.work_max.min(Duration::from_millis(15));
    }

    /// Adds the faults that make a source respond late, or lose records that consumers have read.
    fn add_source_faults(&mut self, rng: &mut SmallRng) {
        let at = rng.random_range(Duration::ZERO..self.length);
        let victim = rng.random_range(0..60);
        let mut add = |after: Duration, kind, fault| {
            self.faults.push(PlannedFault { at: at + after, kind, fault, victim })
        };
        let gap = Duration::from_secs(2);
        let duration = Duration::from_secs(8);
        if rng.random() {
            let latency = rng.random_range(Duration::ZERO..duration);
            add(Duration::ZERO, "late source", NodeFault::SlowLinks { latency, duration });
        } else if self.shape.roles.len() == 1 {
            add(
                Duration::ZERO,
                "slow disk",
                NodeFault::SlowDisk { latency: duration, duration: gap },
            );
            add(gap, "lossy source", NodeFault::Blackout { downtime: gap, victim_downtime: gap });
            // Otherwise the writer would wait for the slow disk.
            self.shape.replication = Replication::Explicit { in_sync_min: 1 };
        } else {
            add(Duration::ZERO, "lossy source", NodeFault::LoseLastReplica { gap });
            // Otherwise consumers would not see the records that only the last replica has.
            self.shape.replication = Replication::Explicit { in_sync_min: 1 };
        }
        self.faults.sort_by_key(|fault| fault.at);
    }
}

/// A share group that reads the `events` topic.
#[derive(Clone, Debug)]
pub(super) struct QueuePlan {
    pub(super) workers: u32,
    pub(super) has_key_order: bool,
    pub(super) backoff_ms: u32,
    /// True if dead letters have the contents of their records.
    pub(super) copies_records: bool,
}

impl QueuePlan {
    fn draw(rng: &mut SmallRng, settings: &mut Vec<String>) -> Self {
        settings.extend([
            "group.share.session.timeout.ms=6000".into(),
            "group.share.heartbeat.interval.ms=1500".into(),
            "group.share.record.lock.duration.ms=8000".into(),
            format!(
                "share.coordinator.snapshot.update.records.per.snapshot={}",
                rng.random_range(0..20)
            ),
            format!(
                "share.coordinator.state.topic.prune.interval.ms={}",
                rng.random_range(1..8) * 1_000
            ),
        ]);
        Self {
            workers: rng.random_range(1..5),
            has_key_order: rng.random_ratio(1, 3),
            backoff_ms: rng.random_range(0..2) * 300,
            copies_records: rng.random(),
        }
    }
}

impl OperatorPlan {
    fn draw(rng: &mut SmallRng, is_cluster: bool) -> Self {
        let possible = ACTIONS.iter().filter(|action| is_cluster || action.suits_one_broker());
        let mut actions: Vec<Action> = possible.copied().filter(|_| rng.random_bool(0.4)).collect();
        if actions.is_empty() {
            actions.push(if is_cluster { Action::Reassign } else { Action::Trim });
        }
        let pause_max = Duration::from_millis(*[300, 1_500, 4_000].choose(rng).expect("not empty"));
        Self { actions, pause_max, replicas_min: rng.random_range(1..=2) }
    }
}

fn settings(rng: &mut SmallRng, shape: &Shape) -> Vec<String> {
    let segment_bytes = *[2 << 10, 16 << 10, 1 << 20].choose(rng).expect("not empty");
    let checkpoints_ms = *[500, 2_000, 5_000, 60_000].choose(rng).expect("not empty");
    let expiration_ms = *[15_000, 604_800_000].choose(rng).expect("not empty");
    let mut settings = vec![
        format!("log.roll.ms={}", [300, 1_000, 4_000, 15_000].choose(rng).expect("not empty")),
        format!("offsets.topic.segment.bytes={segment_bytes}"),
        "log.index.interval.bytes=512".into(),
        "log.cleaner.backoff.ms=2000".into(),
        "log.segment.delete.delay.ms=3000".into(),
        format!("log.retention.check.interval.ms={}", [700, 5_000].choose(rng).expect("not empty")),
        format!("log.flush.offset.checkpoint.interval.ms={checkpoints_ms}"),
        format!("transactional.id.expiration.ms={expiration_ms}"),
        "transaction.remove.expired.transaction.cleanup.interval.ms=5000".into(),
        format!("metadata.log.max.record.bytes.between.snapshots={}", rng.random_range(1..8) * 256),
    ];
    if shape.roles.len() > 1 {
        // Short enough for followers to drop out of the ISR during a run, but long enough for a
        // healthy follower to fetch and sync twice.
        let lag =
            Duration::from_secs(rng.random_range(2..6)) + 12 * (shape.latency_max + shape.work_max);
        settings.extend([
            format!("replica.lag.time.max.ms={}", lag.as_millis()),
            format!("broker.session.timeout.ms={}", rng.random_range(4..8) * 1_000),
            format!(
                "leader.imbalance.check.interval.seconds={}",
                [5, 300].choose(rng).expect("not empty")
            ),
        ]);
    }
    settings
}

fn writers(rng: &mut SmallRng, shape: &Shape, retention: Option<Duration>) -> Vec<WriterPlan> {
    let mut writer = |id, topic, guarantee| WriterPlan {
        id,
        topic,
        guarantee,
        compression: *COMPRESSIONS.choose(rng).expect("not empty"),
        burst: rng.random_range(1..8),
        padding: rng.random_range(0..600),
        retention: retention.filter(|_| topic == METRICS),
    };
    let mut writers = vec![
        writer(0, EVENTS, Guarantee::Once),
        writer(1, EVENTS, Guarantee::Once),
        writer(2, EVENTS, Guarantee::AtLeastOnce),
        writer(3, EVENTS, Guarantee::UntilPowerCut),
        writer(4, SETTINGS, Guarantee::Once),
        writer(5, METRICS, Guarantee::Once),
    ];
    writers.retain(|one| {
        let is_drawn = one.id == 0 || one.topic == METRICS || rng.random_bool(0.4);
        // The defaults matter most to a writer with `acks=1`.
        is_drawn || (one.guarantee == Guarantee::UntilPowerCut && shape.has_defaults())
    });
    writers
}

fn faults(rng: &mut SmallRng, shape: &Shape, length: Duration) -> Vec<PlannedFault> {
    let kinds = draw_kinds(rng, shape.roles.len(), shape.log_dirs);
    let mut faults = Vec::new();
    let mut at = rng.random_range(Duration::ZERO..length / 3);
    while at < length {
        let kind = kinds.choose(rng).expect("not empty");
        let fault = kind.draw(rng);
        let victim = rng.random_range(0..60);
        faults.push(PlannedFault { at, kind: kind.name, fault, victim });
        at += rng.random_range(Duration::from_millis(200)..length / 2);
    }
    faults
}
