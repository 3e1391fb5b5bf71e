//! The openraft types for this broker.

use std::fmt;
use std::sync::Arc;

use engine::metadata::codec::structs;
use engine::metadata::{Endpoint, KnownFeature};
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::runtime::Runtime;

openraft::declare_raft_types!(
    /// Entries are batches of metadata records. A member of the quorum is identified by its log's
    /// directory id (KIP-853), never by `node.id`: a node that returns without its log is a new
    /// member.
    pub(crate) Types:
        D = Batch,
        R = (),
        NodeId = DirectoryId,
        Node = Member,
        AsyncRuntime = Runtime,
);

// The stored types are defined without `Types`, since their codec does not depend on the rest of
// the Raft configuration.
pub(crate) type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, DirectoryId>;
pub(crate) type LogId = openraft::LogId<LeaderId>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
pub(crate) type Payload = openraft::EntryPayload<Batch, Membership>;
pub(crate) type Entry = openraft::Entry<LeaderId, Payload>;
pub(crate) type Membership = openraft::Membership<DirectoryId, Member>;
pub(crate) type StoredMembership = openraft::StoredMembership<LeaderId, Membership>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<LeaderId, Membership>;

pub(crate) type Metrics = openraft::RaftMetrics<Types>;

/// The content of a Raft entry: metadata records, in the codec of the log.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Batch {
    pub(crate) records: Arc<[u8]>,
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Batch({} bytes)", self.records.len())
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The details that the membership stores for a member, under its directory id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// `node.id`.
    pub node_id: NodeId,
    /// The addresses of its controller listener; empty for a standalone broker, which has no such
    /// listener.
    pub endpoints: Vec<Endpoint>,
    /// The features that its release supports (KIP-584); empty if it has not reported them yet.
    pub features: Vec<KnownFeature>,
}

/// Creates a log id.
#[cfg(test)]
pub(crate) fn log_id(term: u64, leader: DirectoryId, index: u64) -> LogId {
    LogId { leader_id: LeaderId { term, node_id: leader }, index }
}

/// Converts one of openraft's errors to its message.
#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
pub(crate) fn error_text(error: impl ToString) -> String {
    error.to_string()
}

/// The state of a member's disk. Later states compare greater: votes only move forward, and a log
/// only shrinks when the member follows a new leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct DurableState {
    /// The term of the latest vote.
    pub(crate) term: u64,
    /// The candidate that got the vote, or the current leader.
    pub(crate) leader: DirectoryId,
    /// The number of entries in the log, including purged ones.
    pub(crate) entries: u64,
}

impl DurableState {
    /// Returns a state that no disk can reach, for a member that `by` has excluded in a
    /// [recovery](super::quorum_recovery).
    pub(crate) fn abandoned(by: DirectoryId) -> Self {
        Self { term: u64::MAX, leader: by, entries: 0 }
    }

    /// Creates the state from a vote and a last entry.
    pub(crate) fn new(vote: &Vote, last: Option<LogId>) -> Self {
        let term = vote.leader_id.term;
        let leader = vote.leader_id.node_id;
        Self { term, leader, entries: last.map_or(0, |last| last.index + 1) }
    }
}

structs! {
    DurableState { term, leader, entries }
}
