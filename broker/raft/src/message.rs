//! The messages between members of the quorum.
//!
//! ```text
//! version  u8     0
//! to       uuid?  the receiver's directory, unless it is unknown: another node may have taken
//!                 over its address, and must not vote in its place
//! from     i32    the sender's node id
//! kind     u8     kind of the message or answer
//! body            its fields, in the codec of the metadata records
//! ```
//!
//! As on disk ([`super::format`]), openraft's types are not encoded directly.

use std::sync::Arc;

use engine::controller::{Reply, Request, SubmitError};
use engine::metadata::codec::{CodecError, Field, Reader, enums, structs};
use engine::metadata::{Endpoint, KnownFeature};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse};
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::adopted::LogEnd;
use super::clocks::{ClockOffsets, ClockReading};
use super::format::Openraft;
use super::quorum::QuorumInfo;
use super::types::{DurableState, LogId, Member, SnapshotMeta, Types, Vote};

/// The version of all messages and answers, and the newest that can be read.
const VERSION: u8 = 0;

/// A request from one member to another.
#[derive(Clone, Debug)]
pub(crate) enum Message {
    /// Requests a vote for a term.
    Vote(VoteRequest<Types>),
    /// Asks whether the member would grant a vote, without starting an election.
    PreVote(VoteRequest<Types>),
    /// Appends entries. Without entries it is a heartbeat.
    Append(AppendEntriesRequest<Types>),
    /// Sends a chunk of a snapshot.
    SnapshotChunk(SnapshotChunk),
    /// Asks the member to stand for election at once.
    TransferLeader(TransferLeaderRequest<Types>),
    /// Submits a metadata request to the active controller.
    Submit(Submit),
    /// Exchanges the node infos of the sender and the receiver. Needs no directory id.
    Handshake(NodeInfo),
    /// Asks to add a node, or to update its entry. Needs no directory id.
    Join(JoinRequest),
    /// Asks to remove a member. Needs no directory id.
    Leave(LeaveRequest),
    /// Fetches a relayed message, for a member that accepts no connections. Includes the last
    /// message's answer. Needs no directory id.
    Fetch(Fetch),
    /// Asks the leader for the progress of the quorum's members.
    Describe,
    /// Asks for the state that the member with this directory has confirmed. Any node may answer.
    GetConfirmedState(DirectoryId),
    /// Reports the state of the leader's own disk. The leader infers the state of a follower's disk
    /// from that follower's answers.
    Confirm(Confirmation),
    /// Compares the sender's clock with those of the other nodes.
    CompareClocks(ClockReading),
    /// Asks a voter which of these nodes it [reaches](super::reach).
    FindReachable(Vec<NodeId>),
    /// Asks the member to call the sender, which is a voter.
    CallBack,
}

/// A node to add.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct JoinRequest {
    /// The directory for its log.
    pub(crate) directory_id: DirectoryId,
    /// Its entry in the membership.
    pub(crate) member: Member,
    pub(crate) role: QuorumRole,
}

/// The role that a node wants in the quorum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumRole {
    /// It copies the log, but does not vote.
    Observer,
    /// It becomes a voter once the number of voters would be odd. Two voters tolerate no more
    /// failures than one, and fail twice as often.
    Voter,
    /// It votes at once.
    VoterNow,
}

/// A member to remove.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaveRequest {
    /// Demotes a voter to an observer, which still receives the log.
    Voter(DirectoryId),
    /// Removes the node permanently, unless it is a voter.
    Node(NodeId),
}

/// A member's request for a relayed message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fetch {
    pub(crate) directory_id: DirectoryId,
    /// The answer to the previously fetched message, with that message's number.
    pub(crate) answered: Option<RelayedMessage>,
}

/// A message to a member that accepts no connections, or the answer to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RelayedMessage {
    pub(crate) number: u64,
    pub(crate) bytes: Vec<u8>,
}

/// The identity and state that a controller reports in a handshake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct NodeInfo {
    /// `node.id`.
    pub(crate) node_id: NodeId,
    /// The directory of its log, which may not exist yet.
    pub(crate) directory_id: DirectoryId,
    /// The cluster that it belongs to, if any.
    pub(crate) cluster_id: Option<Arc<str>>,
    /// True if its log has entries.
    pub(crate) has_log: bool,
    /// The addresses of its controller listener.
    pub(crate) endpoints: Vec<Endpoint>,
    /// The features that its release supports.
    pub(crate) features: Vec<KnownFeature>,
    /// The end of the Kafka log that it has adopted. Absent once it has the metadata of its
    /// cluster.
    pub(crate) adopted: Option<LogEnd>,
}

/// The state of a member's disk, as the member reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Confirmation {
    pub(crate) member: DirectoryId,
    pub(crate) confirmed: DurableState,
}

/// The last state of a member that a controller remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastKnownState {
    /// The controller.
    pub(crate) by: NodeId,
    /// The state that the member has confirmed to it.
    pub(crate) confirmed: Option<DurableState>,
}

/// A request to the active controller.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Submit {
    pub(crate) request: Request,
    /// The client's timeout.
    pub(crate) wait_ms: u64,
}

/// The controller's reply.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Submitted {
    pub(crate) reply: Result<Reply, SubmitError>,
    /// The index after the last entry that the reply depends on.
    pub(crate) applied: u64,
}

/// A chunk of a snapshot. Chunks are sent in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotChunk {
    /// The leader's vote.
    pub(crate) vote: Vote,
    /// Identifies the snapshot.
    pub(crate) meta: SnapshotMeta,
    /// The chunk's offset in the snapshot.
    pub(crate) at: u64,
    pub(crate) bytes: Arc<[u8]>,
    /// True for the last chunk. The snapshot is installed before the answer.
    pub(crate) is_last: bool,
}

/// A follower's answer to entries. It has no log ids, because the leader knows what it has sent.
#[derive(Clone, Debug)]
pub(crate) enum AppendOutcome {
    /// All entries are on the follower's disk.
    Success,
    /// The follower lacks the entry that precedes them.
    Conflict,
    /// The follower has this vote, which is newer than the sender's.
    HigherVote(Vote),
}

/// The answer to a [`Message`].
#[derive(Clone, Debug)]
pub(crate) enum Response {
    /// To `Vote` and `PreVote`.
    Voted(VoteResponse<Types>),
    /// To `Append`.
    Appended(AppendOutcome),
    /// To `SnapshotChunk`: send the next chunk. To `Join`, `Leave`, `Confirm` and `CallBack`: done.
    Accepted,
    /// To `Join`: the node has the log, but does not vote yet, for this reason.
    JoinedAsObserver(Arc<str>),
    /// To `Join` and `Leave`: ask the active controller, which is at these addresses.
    Redirect(Vec<Endpoint>),
    /// To `Fetch`: a relayed message, if there is one.
    Fetched(Option<RelayedMessage>),
    /// To the last `SnapshotChunk`: the snapshot is installed, or this vote is newer than the
    /// sender's.
    Installed(Vote),
    /// To `TransferLeader`: the node stands for election.
    Campaigning,
    /// To `Submit`.
    Submitted(Submitted),
    /// To `Handshake`.
    Handshake(NodeInfo),
    /// To `Describe`: this node's view of the quorum.
    Described(QuorumInfo),
    /// To `GetConfirmedState`.
    ConfirmedState(LastKnownState),
    /// The request failed for this reason.
    Refused(Arc<str>),
    /// To `CompareClocks`.
    ClockOffsets(ClockOffsets),
    /// To `FindReachable`.
    Reachable(Vec<NodeId>),
}

enums! {
    Message: "unknown controller message" {
        0 => Vote(it),
        1 => PreVote(it),
        2 => Append(it),
        3 => SnapshotChunk(it),
        4 => TransferLeader(it),
        5 => Submit(it),
        6 => Handshake(it),
        7 => Join(it),
        8 => Describe,
        9 => Leave(it),
        10 => Fetch(it),
        11 => GetConfirmedState(it),
        12 => Confirm(it),
        13 => CompareClocks(it),
        14 => FindReachable(it),
        15 => CallBack,
    }
    QuorumRole: "unknown quorum role" {
        0 => Observer,
        1 => Voter,
        2 => VoterNow,
    }
    LeaveRequest: "unknown quorum removal" {
        0 => Voter(it),
        1 => Node(it),
    }
    Response: "unknown controller response" {
        0 => Voted(it),
        1 => Appended(it),
        2 => Accepted,
        3 => Installed(it),
        4 => Campaigning,
        5 => Refused(it),
        6 => Submitted(it),
        7 => Handshake(it),
        8 => Described(it),
        9 => JoinedAsObserver(it),
        10 => Redirect(it),
        11 => Fetched(it),
        12 => ConfirmedState(it),
        13 => ClockOffsets(it),
        14 => Reachable(it),
    }
    AppendOutcome: "unknown append response" {
        0 => Success,
        2 => Conflict,
        3 => HigherVote(it),
    }
}

structs! {
    VoteRequest<Types> via Openraft { vote, last_log_id, leadership_transfer_from }
    VoteResponse<Types> via Openraft { vote, vote_granted, last_log_id }
    AppendEntriesRequest<Types> via Openraft { vote, prev_log_id, leader_commit, entries }
    SnapshotMeta via Openraft { last_log_id, last_membership }
    SnapshotChunk { vote, meta, at, bytes, is_last }
    Submit { request, wait_ms }
    Submitted { reply, applied }
    NodeInfo { node_id, directory_id, cluster_id, has_log, endpoints, features, adopted }
    JoinRequest { directory_id, member, role }
    Fetch { directory_id, answered }
    RelayedMessage { number, bytes }
    LastKnownState { by, confirmed }
    Confirmation { member, confirmed }
}

impl Message {
    /// Returns whether it can be sent without knowing the receiver's directory id.
    pub(crate) const fn needs_no_receiver_id(&self) -> bool {
        matches!(
            self,
            Self::Handshake(_)
                | Self::Join(_)
                | Self::Leave(_)
                | Self::Fetch(_)
                | Self::GetConfirmedState(_)
        )
    }

    /// Returns whether it is part of the Raft protocol.
    pub(crate) const fn is_raft_protocol(&self) -> bool {
        matches!(
            self,
            Self::Vote(_)
                | Self::PreVote(_)
                | Self::Append(_)
                | Self::SnapshotChunk(_)
                | Self::TransferLeader(_)
        )
    }

    /// Encodes the message for the member with this directory, or for any receiver.
    pub(crate) fn encode(&self, to: Option<DirectoryId>, from: NodeId) -> Vec<u8> {
        let mut out = vec![VERSION];
        to.put(&mut out);
        from.put(&mut out);
        self.put(&mut out);
        out
    }

    /// Decodes a message and its intended receiver.
    pub(crate) fn decode(bytes: &[u8]) -> Result<(Option<DirectoryId>, Self), CodecError> {
        let mut input = begin(bytes, "a controller message")?;
        let to = Field::take(&mut input)?;
        NodeId::take(&mut input)?;
        let message = Field::take(&mut input)?;
        end(&input).map(|()| (to, message))
    }

    /// Returns the node that claims to have sent these bytes.
    pub(crate) fn sender(bytes: &[u8]) -> Option<NodeId> {
        let mut input = begin(bytes, "a controller message").ok()?;
        let _: Option<DirectoryId> = Field::take(&mut input).ok()?;
        NodeId::take(&mut input).ok()
    }
}

impl Response {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = vec![VERSION];
        self.put(&mut out);
        out
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, CodecError> {
        let mut input = begin(bytes, "a controller response")?;
        let answer = Field::take(&mut input)?;
        end(&input).map(|()| answer)
    }
}

fn begin<'a>(bytes: &'a [u8], what: &'static str) -> Result<Reader<'a>, CodecError> {
    let mut input = Reader::new(bytes);
    match u8::take(&mut input)? {
        VERSION => Ok(input),
        version => Err(CodecError::UnknownVersion { what, version, known: VERSION }),
    }
}

fn end(input: &Reader<'_>) -> Result<(), CodecError> {
    if input.is_empty() {
        Ok(())
    } else {
        Err(CodecError::Invalid("trailing bytes after a controller message"))
    }
}

impl Field<Openraft> for TransferLeaderRequest<Types> {
    fn put(&self, out: &mut Vec<u8>) {
        self.from_leader().put(out);
        self.to_node_id().put(out);
        self.last_log_id().copied().put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        let from = Field::take(input)?;
        let to = Field::take(input)?;
        let last: Option<LogId> = Field::take(input)?;
        Ok(Self::new(from, to, last))
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::KNOWN_FEATURES;
    use openraft::EntryPayload;
    use protocol::ids::{LeaderEpoch, Offset};

    use super::*;
    use crate::types::{Batch, Entry, log_id};

    fn dir(number: u128) -> DirectoryId {
        DirectoryId::from_random(number << 8)
    }

    #[test]
    fn every_message_and_answer_is_decoded_as_it_was_encoded() {
        let vote = Vote::new(7, dir(1));
        let last = log_id(6, dir(2), 42);
        let entry = |payload| Entry { log_id: last, payload };
        let entries = vec![
            entry(EntryPayload::Blank),
            entry(EntryPayload::Normal(Batch { records: [1, 2, 3].into() })),
        ];
        let append =
            AppendEntriesRequest { vote, prev_log_id: Some(last), entries, leader_commit: None };
        let meta = SnapshotMeta { last_log_id: Some(last), ..SnapshotMeta::default() };
        let chunk = SnapshotChunk { vote, meta, at: 9, bytes: [4, 5].into(), is_last: true };
        let node_info = NodeInfo {
            node_id: NodeId(3),
            directory_id: dir(3),
            cluster_id: Some("ours".into()),
            has_log: true,
            endpoints: Vec::new(),
            features: KNOWN_FEATURES.to_vec(),
            adopted: None,
        };
        let adopted = Some(LogEnd { epoch: LeaderEpoch(2), offset: Offset(9) });
        let relayed = RelayedMessage { number: 5, bytes: vec![6, 7] };
        let member = Member { node_id: NodeId(3), endpoints: Vec::new(), features: Vec::new() };
        let messages = [
            Message::Handshake(node_info.clone()),
            Message::Handshake(NodeInfo { adopted, ..node_info.clone() }),
            Message::Describe,
            Message::CompareClocks(ClockReading { node: NodeId(9), wall_ms: 8 }),
            Message::Join(JoinRequest { directory_id: dir(3), member, role: QuorumRole::VoterNow }),
            Message::Leave(LeaveRequest::Voter(dir(3))),
            Message::Leave(LeaveRequest::Node(NodeId(3))),
            Message::Fetch(Fetch { directory_id: dir(3), answered: Some(relayed.clone()) }),
            Message::GetConfirmedState(dir(3)),
            Message::Confirm(Confirmation {
                member: dir(3),
                confirmed: DurableState::new(&vote, None),
            }),
            Message::Vote(VoteRequest::new(vote, Some(last))),
            Message::PreVote(VoteRequest::new(vote, None)),
            Message::Append(append),
            Message::SnapshotChunk(chunk),
            Message::TransferLeader(TransferLeaderRequest::new(vote, dir(3), Some(last))),
        ];
        for message in messages {
            let (to, decoded) = {
                let bytes = message.encode(Some(dir(4)), NodeId(9));
                assert_eq!(Message::sender(&bytes), Some(NodeId(9)));
                Message::decode(&bytes).expect("it was just sent")
            };
            assert_eq!((to, format!("{decoded:?}")), (Some(dir(4)), format!("{message:?}")));
        }
        let answers = [
            Response::Voted(VoteResponse::new(vote, Some(last), true)),
            Response::Appended(AppendOutcome::Success),
            Response::Appended(AppendOutcome::Conflict),
            Response::Appended(AppendOutcome::HigherVote(vote)),
            Response::Accepted,
            Response::Installed(vote),
            Response::Campaigning,
            Response::Refused("not here".into()),
            Response::Handshake(node_info),
            Response::JoinedAsObserver("they would be two".into()),
            Response::Redirect(Vec::new()),
            Response::Fetched(Some(relayed)),
            Response::ConfirmedState(LastKnownState {
                by: NodeId(3),
                confirmed: Some(DurableState::new(&vote, Some(last))),
            }),
            Response::ClockOffsets(ClockOffsets { wall_ms: 7, ahead_ms: vec![1, -1] }),
            Response::Described(QuorumInfo { epoch: 3, ..QuorumInfo::default() }),
        ];
        for answer in answers {
            let decoded = Response::decode(&answer.encode()).expect("it was just sent");
            assert_eq!(format!("{decoded:?}"), format!("{answer:?}"));
        }
    }

    #[test]
    fn messages_of_a_newer_version_or_with_trailing_bytes_are_rejected() {
        let mut bytes = Response::Accepted.encode();
        bytes.push(0);
        assert!(matches!(Response::decode(&bytes), Err(CodecError::Invalid(_))));
        bytes[0] = VERSION + 1;
        assert!(matches!(Response::decode(&bytes), Err(CodecError::UnknownVersion { .. })));
    }
}
