//! Commits the active controller's proposals as Raft entries, replicated to a quorum.

use std::collections::BTreeSet;
use std::future::pending;
use std::pin::Pin;
use std::time::Duration;

use engine::controller::{LogSpace, Proposal};
use openraft::errors::{ClientWriteError, ForwardToLeader, LinearizableReadError, RaftError};
use openraft::{ReadPolicy, ServerState};
use storage::dir::DirectoryId;
use tokio::time::timeout;

use super::state_machine::Raft;
use super::types::{Batch, Types};
use super::writer::Writer;

/// The maximum time that a stopping leader waits for its successor.
const HAND_OVER_MAX: Duration = Duration::from_millis(500);

/// A commit in progress.
pub(crate) type Committing = Pin<Box<dyn Future<Output = Outcome> + Send>>;

/// Waits for the outcome of the current commit, or forever if there is none.
pub(crate) async fn outcome_of(committing: &mut Option<Committing>) -> Outcome {
    match committing {
        Some(committing) => committing.await,
        None => pending().await,
    }
}

/// The result of a commit.
pub(crate) enum Outcome {
    /// The proposal is committed and applied, and this node is still the leader.
    Done,
    /// The log has no space. Nothing was written.
    NoSpace,
    /// This node is no longer the leader.
    NotLeader,
    /// Raft has stopped.
    Fatal(String),
}

/// Commits a proposal if the log has space for it.
pub(crate) async fn commit(
    raft: Raft,
    writer: Writer,
    headroom: u64,
    proposal: Proposal,
) -> Outcome {
    if proposal.entries.is_empty() {
        return confirm(raft).await;
    }
    let free_bytes = writer.preallocate(proposal.bytes() + headroom).await;
    if !proposal.fits(LogSpace { free_bytes, headroom }) {
        return Outcome::NoSpace;
    }
    for records in proposal.entries {
        if let Err(error) = raft.client_write(Batch { records: records.into() }).await {
            return error.into();
        }
    }
    Outcome::Done
}

/// Confirms with a quorum that this node is the leader, and waits until everything committed so far
/// is applied. This costs nothing if there is only one voter.
pub(crate) async fn confirm(raft: Raft) -> Outcome {
    match raft.ensure_linearizable(ReadPolicy::ReadIndex).await {
        Ok(_) => Outcome::Done,
        Err(error) => error.into(),
    }
}

impl From<RaftError<Types, ClientWriteError<Types>>> for Outcome {
    fn from(error: RaftError<Types, ClientWriteError<Types>>) -> Self {
        match error {
            RaftError::Fatal(fatal) => Self::Fatal(fatal.to_string()),
            RaftError::APIError(
                ClientWriteError::ForwardToLeader(ForwardToLeader { .. })
                | ClientWriteError::LogEntryDiscarded(_),
            ) => Self::NotLeader,
            RaftError::APIError(error) => Self::Fatal(error.to_string()),
        }
    }
}

impl From<RaftError<Types, LinearizableReadError<Types>>> for Outcome {
    fn from(error: RaftError<Types, LinearizableReadError<Types>>) -> Self {
        match error {
            RaftError::Fatal(fatal) => Self::Fatal(fatal.to_string()),
            RaftError::APIError(_) => Self::NotLeader,
        }
    }
}

/// Transfers the leadership to the most up-to-date voter, so that the others need not wait for a
/// timeout.
pub(crate) async fn hand_over(raft: &Raft) {
    let now = raft.metrics().borrow().clone();
    let voters: BTreeSet<_> = now.membership_config.membership().voter_ids().collect();
    let others = now.replication.iter().flatten();
    let others = others.filter(|(id, _)| **id != now.id && voters.contains(*id));
    let furthest = others.max_by_key(|(_, last)| last.map(|last| last.index));
    if now.state == ServerState::Leader
        && let Some((successor, _)) = furthest
    {
        transfer_leadership(raft, *successor).await;
    }
}

/// Asks this voter to stand for election, and waits briefly until this node no longer leads.
pub(crate) async fn transfer_leadership(raft: &Raft, successor: DirectoryId) {
    if raft.trigger().transfer_leader(successor).await.is_ok() {
        let mut metrics = raft.metrics();
        let has_stepped_down = async {
            while metrics.borrow().state == ServerState::Leader {
                if metrics.changed().await.is_err() {
                    return;
                }
            }
        };
        let _ = timeout(HAND_OVER_MAX, has_stepped_down).await;
    }
}
