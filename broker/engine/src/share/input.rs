//! The inputs of the share coordinator, and the outputs that answer them.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::messages::share_state::{EpochStart, StateBatch, StateChange};

use super::state::Key;
use crate::machine::Ticket;
use crate::metadata::Image;

/// An input of the coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// A request about one share-partition.
    Request(Ticket, Key, Request),
    /// Writes snapshots of the states after a key, as many as fit into a batch, so that earlier
    /// records can be pruned. Deletes the states of topics that are permanently gone.
    Checkpoint(Ticket, Option<Key>, Arc<Image>),
    /// Time has passed. This machine has no timers.
    Tick,
}

/// A request about one share-partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Creates the state, or resets it.
    Initialize {
        /// The group epoch.
        state_epoch: i32,
        /// The start offset; −1 lets the leader choose.
        start: i64,
        /// True if an existing state stays as it is.
        keeps_existing: bool,
    },
    /// Returns the state to a leader, and fences the earlier leaders.
    Read {
        /// The leader's epoch.
        leader_epoch: i32,
        /// The epochs in its log, ending with its own. They show whether the log has lost records
        /// that the state knows.
        epoch_starts: Vec<EpochStart>,
    },
    /// Stores changes.
    Write(StateChange),
    /// Returns the state, without its ranges.
    Summarize,
    /// Deletes the state.
    Delete,
}

/// The answer to an input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The request has succeeded, and returns no state.
    Done,
    /// The state.
    State(Stored),
    /// A checkpoint continues after this key.
    Continue(Key),
}

/// The state of a share-partition, as a request gets it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    /// The group epoch at the last initialization.
    pub state_epoch: i32,
    /// The epoch of the last leader that has read the state; −1 if none has.
    pub leader_epoch: i32,
    /// The first unfinished record; −1 until a leader has chosen it.
    pub start: i64,
    /// The number of finished records after it.
    pub finished: i32,
    /// The ranges, unless a summary was requested.
    pub batches: Vec<StateBatch>,
}

/// A reply, and the ticket of its request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output(pub Ticket, pub Result<Reply, ErrorCode>);
