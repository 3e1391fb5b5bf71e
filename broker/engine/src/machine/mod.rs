//! The state machine interface of every part of Sapwood that makes durable decisions.
//!
//! A machine is deterministic. It gets an input and the time, and returns *records*, which are
//! durable facts, and *outputs*, which are replies and messages. It never waits, does no I/O, and
//! reads no clock. Its host writes the records to a log (the Raft log, or a partition), applies
//! them with [`Machine::apply`], and releases the outputs once the records are committed.
//!
//! # Decide, then apply
//!
//! [`Machine::handle`] may read all state, but may only change *soft* state (timers, waiting
//! requests, connections). *Hard* state, which must survive a restart, changes only in
//! [`Machine::apply`]. A host applies records to the working state as soon as `handle` returns
//! them, so that the next decision sees them. It releases the reply when they are committed. If it
//! loses leadership, it drops the machine and replays the log.
//!
//! # The four properties
//!
//! A generic test (`broker/engine/tests/machines/properties`) checks them for every machine:
//!
//! - **replay**: hard state rebuilt from the emitted records equals live hard state;
//! - **pure apply**: `apply` emits nothing and cannot fail;
//! - **determinism**: the same inputs at the same times give the same records and outputs;
//! - **recovery**: the state that `apply` rebuilds is valid even though all soft state is lost.

mod api_error;
pub mod fields;
mod marker_cursor;
mod partitioner;
mod producer;
mod requests;
mod small_map;
mod string_id;
mod timers;
mod transaction_outcome;

use std::time::Duration;

use protocol::ids::TimestampMs;

pub use api_error::ApiError;
pub use marker_cursor::MarkerCursor;
pub use partitioner::partition_for;
pub use producer::{BatchKind, Producer};
pub(crate) use requests::requests;
pub use small_map::SmallMap;
pub(crate) use string_id::string_id;
pub(crate) use timers::Timers;
pub use transaction_outcome::TransactionOutcome;

/// A time on the host's monotonic clock, measured from its start. Used for deadlines, so that a
/// jump of the wall clock does not expire anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Instant(pub Duration);

impl Instant {
    /// Returns this time plus `wait`. Saturates, so an extremely long wait never ends.
    pub fn after(self, wait: Duration) -> Self {
        Self(self.0.saturating_add(wait))
    }

    /// Returns the duration since `earlier`, or zero if `earlier` is later.
    pub fn since(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

/// The current time on both clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Now {
    /// The monotonic time, for deadlines.
    pub instant: Instant,
    /// The wall clock time, for stored timestamps: commits, retention. May jump.
    pub wall: TimestampMs,
}

/// Identifies a request that waits for its reply. The host issues tickets, and maps them back to
/// the clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket(pub u64);

/// The time at which an output may be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// After everything that was in the log when the output was produced is committed. This is the
    /// default, since the receiver may rely on the output.
    Committed,
    /// At once. For outputs that do not depend on the log: errors, retries, heartbeats.
    Now,
}

/// The result of handling an input: records to write, and outputs to release.
#[derive(Debug)]
pub struct Effects<R, O> {
    records: Vec<R>,
    outputs: Vec<(Release, O)>,
}

/// The effects of one input to the machine `M`.
pub type Out<M> = Effects<<M as Machine>::Record, <M as Machine>::Output>;

impl<R, O> Effects<R, O> {
    /// Creates an empty result.
    pub fn new() -> Self {
        Self { records: Vec::new(), outputs: Vec::new() }
    }

    /// Adds a record. The records of one `handle` call are written as one atomic batch, in this
    /// order.
    pub fn record(&mut self, record: R) {
        self.records.push(record);
    }

    /// Adds an output that depends on the log. It is released once everything up to this point is
    /// committed.
    pub fn commit_then(&mut self, output: O) {
        self.outputs.push((Release::Committed, output));
    }

    /// Adds an output that does not depend on the log. It is released at once.
    pub fn now(&mut self, output: O) {
        self.outputs.push((Release::Now, output));
    }

    /// Returns the records added so far.
    pub fn records(&self) -> &[R] {
        &self.records
    }

    /// Returns the records and outputs for the host.
    pub fn into_parts(self) -> (Vec<R>, Vec<(Release, O)>) {
        (self.records, self.outputs)
    }
}

impl<R, O> Default for Effects<R, O> {
    fn default() -> Self {
        Self::new()
    }
}

/// A deterministic state machine whose only lasting effect is a sequence of records.
pub trait Machine {
    /// A request with its [`Ticket`], or a local notification such as a tick.
    type Input;
    /// A durable fact. Its codec is versioned, and defined in the same module.
    type Record: Clone + std::fmt::Debug + PartialEq;
    /// A reply to a ticket, or a message to a peer.
    type Output;

    /// Decides how to respond to `input`. Must not change hard state, which only [`Machine::apply`]
    /// does.
    fn handle(&mut self, now: Now, input: Self::Input, out: &mut Out<Self>);

    /// Applies a record to hard state. Accepts every record that `handle` can emit, never fails,
    /// and has no outputs.
    fn apply(&mut self, record: &Self::Record);

    /// Returns when this machine needs its next tick.
    fn wake_at(&self) -> Option<Instant>;
}
