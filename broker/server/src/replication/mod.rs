//! Replication: copying partitions between brokers, and keeping the ISR up to date.
//!
//! ```text
//! leader                                              follower
//!   produce ─► log ──── answers the long fetch ────►  fetcher ─► log ─► disk
//!                ▲                                       │               │
//!   acks=all ◄── │ ◄── the next fetch reports log end and synced offset ─┘
//!                └─► proposes the ISR ─► controller
//! ```
//!
//! [`partition`](engine::partition) decides what a leader concludes from its followers' fetches,
//! and what a follower does with a response. This module has the tasks that act on these decisions:
//!
//! | module | task |
//! |---|---|
//! | [`fetchers`] | copies records from each leader to each log dir |
//! | [`isr`] | proposes changes of the ISR to the controller |
//! | [`handovers`] | lets a successor catch up before a planned change of leader |
//! | [`unclean`] | elects the best available leader if no in-sync or eligible replica is alive |
//! | [`verification`] | compares replicas with their peers after a crash or damage |
//! | [`balancer`] | moves replicas if `cluster.balance=auto` |

mod balancer;
mod departures;
mod fetcher;
mod fetchers;
mod handovers;
mod isr;
pub(crate) mod isr_candidates;
pub(crate) mod leaderless;
mod out_of_sync;
mod session;
pub(crate) mod stopping;
mod unclean;
mod verification;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use engine::metadata::Image;
use platform::Tasks;
use protocol::ids::NodeId;

use self::isr_candidates::IsrCandidates;
pub(crate) use self::verification::ReplicaVerifier;
use crate::context::NodeContext;
use crate::logs::Partitions;
use crate::queues::Queues;
use crate::scheduling::throttle::Throttles;

/// The part of a broker that replicates partitions: the state that its tasks share with each other
/// and with the request handlers.
#[derive(Debug)]
pub struct Replication {
    node: Arc<NodeContext>,
    partitions: Arc<Partitions>,
    /// A handover waits until share groups have finished the records that they hold.
    queues: Arc<Queues>,
    /// The partitions whose ISR may have to change.
    pub(crate) isr_candidates: Arc<IsrCandidates>,
    /// Throttles replication while partitions are reassigned.
    pub(crate) throttles: Throttles,
    /// True once all replicas on this broker have been in sync since its start.
    caught_up: AtomicBool,
    /// True once the broker hands over all partitions, and no longer waits for share groups.
    is_shutting_down: AtomicBool,
    /// Grows whenever a handover ends, or the successor of a stopping broker fetches records.
    handover_progress: AtomicU64,
}

impl Replication {
    pub(crate) fn new(
        node: Arc<NodeContext>,
        partitions: Arc<Partitions>,
        queues: Arc<Queues>,
    ) -> Self {
        Self {
            node,
            partitions,
            queues,
            isr_candidates: Arc::default(),
            throttles: Throttles::default(),
            caught_up: AtomicBool::new(false),
            is_shutting_down: AtomicBool::new(false),
            handover_progress: AtomicU64::new(0),
        }
    }

    /// Makes all seals permanent from now on, and ends the waits for share groups.
    pub(crate) fn begin_shutdown(&self) {
        self.is_shutting_down.store(true, Ordering::Relaxed);
    }

    /// Returns whether [`Self::begin_shutdown`] was called.
    pub(crate) fn is_shutting_down(&self) -> bool {
        self.is_shutting_down.load(Ordering::Relaxed)
    }

    /// Returns whether this broker is about to stop. It may still wait for share groups.
    pub(crate) fn is_stopping(&self) -> bool {
        self.queues.is_stopping() || self.is_shutting_down()
    }

    /// Returns a number that changes whenever a handover makes progress.
    pub(crate) fn handover_progress(&self) -> u64 {
        self.handover_progress.load(Ordering::Relaxed)
    }

    /// Returns how many replicas on this broker have yet to catch up since it started. Once the
    /// count reaches 0, it stays 0. A rolling restart must wait until then; otherwise two replicas
    /// of a partition would be offline at once.
    pub fn replicas_behind(&self, image: &Image, me: NodeId) -> usize {
        if self.caught_up.load(Ordering::Relaxed) {
            return 0;
        }
        let mut behind = 0;
        for partition in image.topics().iter().flat_map(|topic| &topic.partitions) {
            // A replica that is being added may be throttled for hours, and its partition does not
            // depend on it yet.
            let is_added = partition.reassignment.adding.contains(&me);
            if partition.replicas.contains(&me) && !partition.isr.contains(&me) && !is_added {
                behind += 1;
            }
        }
        self.caught_up.store(behind == 0 && image.brokers().is_active(me), Ordering::Relaxed);
        behind
    }
}

/// Starts the tasks.
pub(crate) fn start(replication: &Arc<Replication>, tasks: &Tasks) {
    tasks.spawn_critical("the tracking of in-sync replicas", isr::run(Arc::clone(replication)));
    tasks.spawn_critical("the comparison of replicas", ReplicaVerifier::new(replication).run());
    tasks.spawn_critical("the election of unclean leaders", unclean::run(Arc::clone(replication)));
    tasks.spawn_critical("the handovers of partitions", handovers::run(Arc::clone(replication)));
    tasks.spawn_critical("the balancer", balancer::run(Arc::clone(replication)));
    tasks.spawn_critical("replication", fetchers::run(Arc::clone(replication)));
}
