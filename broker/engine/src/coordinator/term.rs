//! A term: the coordinator of one partition during one leader epoch. It loads and runs the
//! coordinator's state machine.
//!
//! ```text
//!            ┌──────────────── after a pause ◄───────────────┐
//!            ▼                                               │
//!   Pending ──► Loading ──► Active: answers once all records │
//!      ▲           │        that it read are acknowledged    │
//!      │           │          │                              │
//!      └───────────┴──────────┴─ a read or a write fails ────┘
//!
//!   from anywhere ──► Ended: the leadership has ended, or the log is invalid
//! ```
//!
//! | state | reply to a request | other inputs |
//! |---|---|---|
//! | Pending, Loading | COORDINATOR_LOAD_IN_PROGRESS | dropped: the next machine gets them again |
//! | Active, not acknowledged yet | COORDINATOR_LOAD_IN_PROGRESS | handled |
//! | Active, for a transaction that may have ended since it was verified | COORDINATOR_LOAD_IN_PROGRESS | |
//! | Active | from the machine | handled |
//! | Pending, without a [lease](crate::partition::Lease) | NOT_COORDINATOR | dropped: the next machine gets them again |
//! | Ended | NOT_COORDINATOR | dropped |
//!
//! Every request is answered once, whatever happens: when a machine is dropped, its waiting
//! requests get an error.

use std::sync::Arc;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use tracing::{error, info, warn};

use super::host::{DiskWatch, FailedAppend, Host};
use super::load::{LoadError, Loader};
use super::machine::PartitionMachine;
use crate::machine::{Instant, Now};
use crate::partition::{AppendError, Partition, Waiter};

/// The pause after the partition could not be read or written. An immediate retry might fail again.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// The coordinator of one partition, for as long as this broker leads it in one epoch.
#[derive(Debug)]
pub struct CoordinatorTerm<M: PartitionMachine> {
    partition: TopicPartition,
    /// The leader epoch. Each leader epoch has its own `CoordinatorTerm`.
    epoch: LeaderEpoch,
    config: M::Config,
    stage: Stage<M>,
    /// The number of group generations that were started in this term by machines that have since
    /// been dropped.
    generations: u64,
    /// The number of machines that were loaded in this term.
    loads: u64,
    /// False while another broker may have taken over.
    has_lease: bool,
    watch: Option<Arc<dyn DiskWatch>>,
}

#[derive(Debug)]
enum Stage<M: PartitionMachine> {
    /// The partition will be loaded at this time.
    Pending(Instant),
    /// Loading started at this time.
    Loading(Instant),
    Active(Box<Active<M>>),
    Ended,
}

#[derive(Debug)]
struct Active<M: PartitionMachine> {
    host: Host<M>,
    /// The end offset of the loaded records, or `None` once they are acknowledged. Until then,
    /// requests are refused.
    loaded_end: Option<Offset>,
}

/// The caller's next step.
#[derive(Debug)]
pub enum NextStep<M> {
    /// Run this loader, and pass it to [`CoordinatorTerm::loaded`].
    Load(Box<Loader<M>>),
    /// Call again when the partition has acknowledged [`CoordinatorTerm::waits_for`], or at this
    /// time.
    Wait(Option<Instant>),
    /// Drop the `CoordinatorTerm`.
    End,
}

impl<M: PartitionMachine> CoordinatorTerm<M> {
    /// Creates the coordinator of `partition`, which this broker now leads in `epoch`.
    pub fn new(partition: TopicPartition, epoch: LeaderEpoch, config: M::Config) -> Self {
        let stage = Stage::Pending(Instant::default());
        Self {
            partition,
            epoch,
            config,
            stage,
            generations: 0,
            loads: 0,
            has_lease: true,
            watch: None,
        }
    }

    /// Lets `watch` see each append.
    #[must_use]
    pub fn watched_by(self, watch: Arc<dyn DiskWatch>) -> Self {
        Self { watch: Some(watch), ..self }
    }

    /// Handles a request or a notification, and adds all outputs that can be released now to
    /// `released`. `partition` is `None` if this broker no longer has or serves the partition.
    pub fn handle<W: Waiter>(
        &mut self,
        now: Now,
        input: M::Input,
        partition: Option<&mut Partition<W>>,
        released: &mut Vec<M::Output>,
    ) {
        let partition = self.check_leadership(partition, released);
        match (self.error_for(&input, partition.as_deref()), partition) {
            (None, Some(partition)) => self.decide(now, input, partition, released),
            (error, _) => {
                released.extend(M::refusal(input, error.unwrap_or(ErrorCode::NotCoordinator)));
            }
        }
    }

    /// Runs the work that is due, and returns the next step. Adds all outputs that can be released
    /// now to `released`. `is_clock_trusted` is true if `now.wall` can be trusted.
    pub fn next<W: Waiter>(
        &mut self,
        now: Now,
        is_clock_trusted: bool,
        partition: Option<&mut Partition<W>>,
        released: &mut Vec<M::Output>,
    ) -> NextStep<M> {
        let Some(partition) = self.check_leadership(partition, released) else {
            return NextStep::End;
        };
        if let Stage::Active(active) = &mut self.stage {
            active.host.release(now.instant, partition.acknowledged(), released);
            if active.host.machine().wake_at().is_some_and(|at| at <= now.instant) {
                self.decide(now, M::tick(is_clock_trusted), partition, released);
            }
        }
        match &self.stage {
            Stage::Pending(_) if !self.has_lease => NextStep::Wait(None),
            Stage::Pending(until) if *until <= now.instant => {
                self.stage = Stage::Loading(now.instant);
                NextStep::Load(Box::new(Loader::new(self.config.clone(), self.epoch, partition)))
            }
            Stage::Pending(until) => NextStep::Wait(Some(*until)),
            Stage::Loading(_) => NextStep::Wait(None),
            Stage::Active(active) => {
                let times = [active.host.machine().wake_at(), active.host.expires_at()];
                NextStep::Wait(times.into_iter().flatten().min())
            }
            Stage::Ended => NextStep::End,
        }
    }

    /// Handles the result of loading the partition.
    pub fn loaded(&mut self, now: Now, loaded: Result<Loader<M>, LoadError>) {
        // The coordinator may have resigned in the meantime.
        let Stage::Loading(began) = self.stage else { return };
        let partition = &self.partition;
        self.stage = match loaded {
            Ok(loader) => {
                let counts = loader.counts();
                if counts.unreadable + counts.unknown > 0 {
                    let unreadable = counts.unreadable;
                    let unknown = counts.unknown;
                    warn!(%partition, unreadable, unknown, "skipped unreadable records, or records of an unknown kind");
                }
                if counts.records > 0 {
                    let took = now.instant.since(began);
                    info!(%partition, records = counts.records, ?took, "{} loaded", M::NAME);
                }
                self.loads += 1;
                let (machine, end) = loader.into_parts();
                let host = Host::new(machine, M::reply_timeout(&self.config));
                Stage::Active(Box::new(Active { host, loaded_end: Some(end) }))
            }
            // A change of leader is no fault, so the operator is told nothing.
            Err(LoadError::EpochEnded) => Stage::Ended,
            Err(LoadError::Disk(error)) => {
                warn!(%partition, %error, "cannot load the partition of a {}; trying again soon",
                    M::NAME);
                Stage::Pending(now.instant.after(RETRY_BACKOFF))
            }
            Err(error) => {
                error!(%partition, %error, "cannot load the partition of a {}; it is unavailable",
                    M::NAME);
                Stage::Ended
            }
        };
    }

    /// Suspends the coordinator while another broker may have taken over. Waiting clients are told
    /// to look it up again.
    ///
    /// The machine is dropped, because its timers would expire the members that are told to find
    /// the new coordinator. If the lease returns, it is loaded again, as after a change of leader.
    pub fn set_lease(&mut self, has_lease: bool, released: &mut Vec<M::Output>) {
        self.has_lease = has_lease;
        if !has_lease && matches!(self.stage, Stage::Loading(_) | Stage::Active(_)) {
            let pending = Stage::Pending(Instant::default());
            self.leave_stage(pending, ErrorCode::NotCoordinator, released);
        }
    }

    /// Resigns as coordinator. Waiting clients are told to look up the new one.
    pub fn resign(&mut self, released: &mut Vec<M::Output>) {
        self.leave_stage(Stage::Ended, ErrorCode::NotCoordinator, released);
    }

    /// Returns whether a request would be answered now.
    pub fn is_available<W: Waiter>(&self, partition: &Partition<W>) -> bool {
        match &self.stage {
            Stage::Active(active) => {
                active.loaded_end.is_none_or(|end| end <= partition.acknowledged())
            }
            _ => false,
        }
    }

    /// Returns the machine, once it is loaded.
    pub fn machine(&self) -> Option<&M> {
        match &self.stage {
            Stage::Active(active) => Some(active.host.machine()),
            _ => None,
        }
    }

    /// Returns the number of machines that were loaded in this term. A failed write replaces the
    /// machine.
    pub fn loads(&self) -> u64 {
        self.loads
    }

    /// Returns the ids whose footprints may have changed since the last call, or since the machine
    /// was loaded.
    pub fn take_resized(&mut self) -> Vec<Arc<str>> {
        match &mut self.stage {
            Stage::Active(active) => active.host.take_resized(),
            _ => Vec::new(),
        }
    }

    /// Returns the offset that must be acknowledged before all waiting requests are answered.
    pub fn waits_for(&self) -> Option<Offset> {
        match &self.stage {
            Stage::Active(active) => active.host.waits_for().max(active.loaded_end),
            _ => None,
        }
    }

    /// Returns the number of group generations that have started during this term.
    pub fn generations(&self) -> u64 {
        match &self.stage {
            Stage::Active(active) => self.generations + active.host.machine().generations(),
            _ => self.generations,
        }
    }

    /// Returns the partition if this broker still leads it in our epoch, and resigns otherwise.
    /// Once all loaded records are acknowledged, the coordinator starts to answer requests.
    fn check_leadership<'a, W: Waiter>(
        &mut self,
        partition: Option<&'a mut Partition<W>>,
        released: &mut Vec<M::Output>,
    ) -> Option<&'a mut Partition<W>> {
        let ours = |partition: &&mut Partition<W>| {
            partition.leader().is_ok_and(|leader| leader.epoch() == self.epoch)
        };
        let Some(partition) = partition.filter(ours) else {
            self.resign(released);
            return None;
        };
        if let Stage::Active(active) = &mut self.stage {
            active.loaded_end = active.loaded_end.filter(|end| *end > partition.acknowledged());
        }
        Some(partition)
    }

    /// Returns the error for an input that cannot be passed to the machine now.
    fn error_for<W: Waiter>(
        &self,
        input: &M::Input,
        partition: Option<&Partition<W>>,
    ) -> Option<ErrorCode> {
        let is_request = M::request_ticket(input).is_some();
        let may_have_ended = M::verified(input).is_some_and(|(producer, since)| {
            partition.is_some_and(|partition| partition.may_have_ended_since(since, producer.id))
        });
        match &self.stage {
            _ if !self.has_lease => Some(ErrorCode::NotCoordinator),
            // The client retries, and then the transaction's coordinator is asked again.
            Stage::Active(_) if may_have_ended => Some(ErrorCode::CoordinatorLoadInProgress),
            Stage::Active(active) if active.loaded_end.is_none() || !is_request => None,
            Stage::Ended => Some(ErrorCode::NotCoordinator),
            _ => Some(ErrorCode::CoordinatorLoadInProgress),
        }
    }

    fn decide<W: Waiter>(
        &mut self,
        now: Now,
        input: M::Input,
        partition: &mut Partition<W>,
        released: &mut Vec<M::Output>,
    ) {
        let Stage::Active(active) = &mut self.stage else { return };
        assert!(
            partition.leader().is_ok_and(|leader| leader.epoch() == self.epoch),
            "a coordinator writes only in the leader epoch that it was loaded in"
        );
        let Err(FailedAppend { error, outputs }) =
            active.host.handle(now, input, (partition, self.watch.as_deref()), released)
        else {
            return;
        };
        if let AppendError::Log(storage::log::AppendError::Producer(rejected)) = &error {
            // The transaction has ended, or is not the open one. Only this request is refused: it
            // has not changed the machine.
            let code = rejected.code();
            let refused = outputs.into_iter().filter_map(|output| M::refused(output, code));
            return released.extend(refused);
        }
        warn!(partition = %self.partition, %error, "a {} cannot write; reloading it from its log",
            M::NAME);
        let (next, code) = match error {
            AppendError::NotLeader(_) => (Stage::Ended, ErrorCode::NotCoordinator),
            AppendError::Log(_) => (
                Stage::Pending(now.instant.after(RETRY_BACKOFF)),
                ErrorCode::CoordinatorNotAvailable,
            ),
        };
        released.extend(outputs.into_iter().filter_map(|output| M::refused(output, code)));
        self.leave_stage(next, code, released);
    }

    /// Moves to `next`, and answers all requests that wait for the old machine with `error`.
    fn leave_stage(&mut self, next: Stage<M>, error: ErrorCode, released: &mut Vec<M::Output>) {
        self.generations = self.generations();
        if let Stage::Active(active) = std::mem::replace(&mut self.stage, next) {
            released.extend(active.host.abandon(error));
        }
    }
}

#[cfg(test)]
mod tests;
