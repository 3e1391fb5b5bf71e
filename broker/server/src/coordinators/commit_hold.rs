//! The transaction coordinators' part in a backup, which is consistent only if no transaction
//! commits while its snapshot is taken.
//!
//! A hold delays commits, which makes that likely. Only the comparison of two [`QuiescentState`]s
//! makes it safe. Aborts need no delay, because a restore aborts all open transactions anyway.
//! Commit markers that no coordinator of this cluster writes, such as those that a link copies, are
//! neither delayed nor detected.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use engine::txn;
use platform::watch;
use protocol::ids::{LeaderEpoch, PartitionIndex};
use tokio::time::{Instant, timeout_at};

use super::Coordinators;
use super::coordinator_map::RunningCoordinator;
use super::transactions::Transactions;

/// The maximum time for which a hold delays commits.
const HOLD_MAX: Duration = Duration::from_millis(500);

type Running = RunningCoordinator<txn::Coordinator>;

/// Blocks requests to commit during a hold.
#[derive(Debug, Default)]
pub(crate) struct CommitGate {
    /// The deadline of each [`GateGuard`].
    deadlines: watch::Sender<Vec<Instant>>,
    /// True if there is any guard.
    is_closed: AtomicBool,
}

/// Keeps the gate closed until it is dropped, or until its deadline.
#[derive(Debug)]
struct GateGuard {
    gate: Arc<CommitGate>,
    until: Instant,
}

/// A delay of commits, and the coordinators that had none under way when it began.
#[derive(Debug)]
pub(crate) struct CommitHold {
    transactions: Arc<Transactions>,
    drained: Vec<(PartitionIndex, QuiescentState)>,
    _guard: GateGuard,
}

/// The state of a coordinator in which no commit writes its markers.
#[derive(Debug)]
struct QuiescentState {
    /// The term. A broker may begin a second one in the same leader epoch.
    coordinator: Weak<Running>,
    epoch: LeaderEpoch,
    /// The number of times that the term has loaded its state machine, and the number of commits of
    /// the current machine. A reload replaces the second counter, so both must be compared.
    counts: (u64, u64),
}

impl CommitGate {
    /// Returns whether a commit may have to wait.
    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Acquire)
    }

    /// Waits until the gate is open. Holds that begin meanwhile do not extend the deadline.
    pub(crate) async fn pass(&self) {
        let Some(until) = self.deadlines.borrow().iter().max().copied() else { return };
        let mut deadlines = self.deadlines.subscribe();
        let opened =
            deadlines.wait_for(|all| all.iter().all(|deadline| *deadline <= Instant::now()));
        drop(timeout_at(until, opened).await);
    }

    fn close(self: &Arc<Self>) -> GateGuard {
        let until = Instant::now() + HOLD_MAX;
        self.change(|deadlines| deadlines.push(until));
        GateGuard { gate: Arc::clone(self), until }
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Instant>)) {
        self.deadlines.send_modify(|deadlines| {
            change(deadlines);
            self.is_closed.store(!deadlines.is_empty(), Ordering::Release);
        });
    }
}

impl Drop for GateGuard {
    fn drop(&mut self) {
        self.gate.change(|deadlines| {
            if let Some(at) = deadlines.iter().position(|deadline| *deadline == self.until) {
                deadlines.swap_remove(at);
            }
        });
    }
}

impl Coordinators {
    /// Delays new commits, and waits until the earlier ones have written their markers. Both end
    /// after [`HOLD_MAX`].
    pub(crate) async fn hold_commits(self: &Arc<Self>) -> CommitHold {
        let guard = self.commit_gate.close();
        let transactions = Arc::clone(&self.transactions);
        let _ = timeout_at(guard.until, drain(&transactions)).await;
        let read = |coordinator: &Arc<Running>| {
            Some((coordinator.hosted.id.partition, QuiescentState::of(coordinator)?))
        };
        let drained = transactions.all().iter().filter_map(read).collect();
        CommitHold { transactions, drained, _guard: guard }
    }
}

impl CommitHold {
    /// Ends the delay. Returns the coordinators that have had no commit under way since it began.
    pub(crate) fn release(self) -> Vec<(PartitionIndex, LeaderEpoch)> {
        let still_quiescent = |(partition, first): &(PartitionIndex, QuiescentState)| {
            let second = QuiescentState::of(&self.transactions.at(*partition)?)?;
            let is_same_term = first.coordinator.ptr_eq(&second.coordinator);
            (is_same_term && first.counts == second.counts).then_some((*partition, first.epoch))
        };
        self.drained.iter().filter_map(still_quiescent).collect()
    }
}

impl QuiescentState {
    /// Returns `None` if the coordinator is not loaded, or has a commit under way.
    fn of(coordinator: &Arc<Running>) -> Option<Self> {
        let counts = coordinator
            .inspect_term(|term| Some((term.loads(), term.machine()?.completed_commits()?)))?;
        Some(Self { coordinator: Arc::downgrade(coordinator), epoch: coordinator.epoch, counts })
    }
}

/// Waits until no loaded coordinator has a commit under way. One that had none may still get one
/// that has just passed the gate.
async fn drain(transactions: &Transactions) {
    let mut steps = transactions.changed.subscribe();
    let is_committing = |coordinator: &Arc<Running>| {
        coordinator.inspect(txn::Coordinator::completed_commits) == Some(None)
    };
    while transactions.all().iter().any(is_committing) {
        steps.changed().await.expect("the coordinators hold the sender");
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_commit_passes_once_all_holds_have_ended() {
        let gate = Arc::<CommitGate>::default();
        assert!(!gate.is_closed());
        let first = gate.close();
        let second = gate.close();
        let mut commit = Box::pin(gate.pass());
        drop(second);
        assert!(gate.is_closed() && commit.as_mut().now_or_never().is_none());
        drop(first);
        assert!(!gate.is_closed() && commit.now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn neither_a_forgotten_hold_nor_a_later_one_extends_the_wait() {
        let gate = Arc::<CommitGate>::default();
        let began = Instant::now();
        let _forgotten = gate.close();
        let mut commit = Box::pin(gate.pass());
        assert!(commit.as_mut().now_or_never().is_none());
        advance(HOLD_MAX / 2).await;
        let later = gate.close();
        commit.await;
        assert!(began + HOLD_MAX <= Instant::now() && Instant::now() < later.until);

        let mut commit = Box::pin(gate.pass());
        assert!(commit.as_mut().now_or_never().is_none());
        drop(later);
        assert!(commit.now_or_never().is_some());
    }
}
