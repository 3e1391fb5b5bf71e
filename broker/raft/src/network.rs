//! The network between the members of the quorum: sends openraft's messages, with limits on time
//! and size.
//!
//! A [`Transport`] carries the bytes. [`super::message`] defines the messages, and
//! [`super::receiver`] answers them.

use std::fmt;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::Endpoint;
use futures::FutureExt;
use futures::future::{BoxFuture, Either, join, select};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use platform::Workers;
use protocol::ids::NodeId;
use storage::dir::DirectoryId;
use tokio::time::timeout;

use super::addresses::Addresses;
use super::confirmed::Confirmations;
use super::mailboxes::Mailboxes;
use super::message::{AppendOutcome, Confirmation, Message, Response, SnapshotChunk};
use super::snapshot::{Snapshot, SnapshotBytes};
use super::types::{DurableState, LogId, Member, Types, Vote};
use super::writer::Writer;

/// A class of messages to a node. Messages of different classes do not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MessageClass {
    /// Votes and heartbeats.
    Urgent,
    /// Entries, which are answered when they are on disk.
    Log,
    /// Snapshots.
    Bulk,
    /// Requests to the controller, which are answered when they are committed.
    Requests,
    /// Fetches of relayed messages, which wait until a message is available.
    Relay,
    /// Requests to call back, which wait for that call.
    Probes,
}

/// Sends messages to other controllers.
pub trait Transport: Send + Sync + 'static {
    /// Sends a message to these endpoints and returns the answer. Dropping the future cancels it.
    /// An [`io::ErrorKind::ConnectionRefused`] error means that the message has not arrived and
    /// will not.
    fn call(
        &self,
        to: &Arc<[Endpoint]>,
        class: MessageClass,
        message: Vec<u8>,
    ) -> BoxFuture<'static, io::Result<Vec<u8>>>;

    /// Returns whether all of these endpoints refuse connections. A silent machine may only be
    /// slow, but a refusal proves that the process has closed its port.
    fn is_refused(&self, to: &Arc<[Endpoint]>) -> BoxFuture<'static, bool>;
}

/// The transport of a standalone controller, which has no peers to connect to.
#[derive(Clone, Copy, Debug)]
pub struct NoTransport;

impl Transport for NoTransport {
    fn call(
        &self,
        _: &Arc<[Endpoint]>,
        _: MessageClass,
        _: Vec<u8>,
    ) -> BoxFuture<'static, io::Result<Vec<u8>>> {
        let reason = "this controller has no connections to others";
        std::future::ready(Err(io::Error::other(reason))).boxed()
    }

    fn is_refused(&self, _: &Arc<[Endpoint]>) -> BoxFuture<'static, bool> {
        std::future::ready(false).boxed()
    }
}

/// The timeout for another node to write entries to disk. openraft uses the heartbeat timeout,
/// which is too short for a slow disk.
const APPEND_WAIT_MAX: Duration = Duration::from_secs(10);

/// The size of the chunks in which a snapshot is sent.
const CHUNK_BYTES: usize = 1 << 20;

/// Creates the connection to each member.
#[derive(Clone)]
pub(crate) struct Network {
    /// This node.
    pub(crate) node: NodeId,
    pub(crate) me: DirectoryId,
    pub(crate) addresses: Addresses,
    /// The states that members have confirmed to this node.
    pub(crate) confirmations: Confirmations,
    /// Provides the state of this node's disk.
    pub(crate) writer: Writer,
    /// The messages to members without an address.
    pub(crate) mailboxes: Mailboxes,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) workers: Workers,
}

/// The connection to one member.
pub(crate) struct Peer {
    to: DirectoryId,
    /// The class for `Append` messages: [`MessageClass::Log`], or [`MessageClass::Urgent`] for
    /// heartbeats.
    class: MessageClass,
    /// The last state of this node's disk that was reported to the member.
    reported: Option<DurableState>,
    network: Network,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, to: DirectoryId, member: &Member) -> Peer {
        self.addresses.learn(to, member);
        Peer { to, class: MessageClass::Log, reported: None, network: self.clone() }
    }

    async fn new_heartbeat_client(&mut self, to: DirectoryId, member: &Member) -> Peer {
        Peer { class: MessageClass::Urgent, ..self.new_client(to, member).await }
    }
}

impl Peer {
    async fn call(
        &self,
        message: &Message,
        wait: Duration,
    ) -> Result<Response, Unreachable<Types>> {
        let class = match message {
            Message::Vote(_)
            | Message::PreVote(_)
            | Message::TransferLeader(_)
            | Message::Confirm(_) => MessageClass::Urgent,
            Message::Append(_) => self.class,
            Message::SnapshotChunk(_) => MessageClass::Bulk,
            _ => MessageClass::Requests,
        };
        let Network { node, addresses, mailboxes, transport, .. } = &self.network;
        // The member may have moved since the last message.
        let endpoints = addresses.of(self.to);
        let message = message.encode(Some(self.to), *node);
        let call = if endpoints.is_empty() {
            mailboxes.send(self.to, message).boxed()
        } else {
            transport.call(&endpoints, class, message)
        };
        let answer = match timeout(wait, call).await {
            Ok(Ok(bytes)) => Response::decode(&bytes).map_err(|error| error.to_string()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_) => Err(format!("no response within {wait:?}")),
        };
        match answer {
            Ok(Response::Refused(reason)) => Err(Unreachable::from_string(reason)),
            Ok(answer) => Ok(answer),
            Err(reason) => Err(Unreachable::from_string(reason)),
        }
    }

    /// Reports the state of this node's disk along with a heartbeat. Returns the last state that
    /// the member has received.
    async fn confirm(&self, wait: Duration) -> Option<DurableState> {
        let synced = self.network.writer.synced().filter(|_| self.class == MessageClass::Urgent);
        let Some(confirmed) = synced.filter(|_| synced != self.reported) else {
            return self.reported;
        };
        let message = Message::Confirm(Confirmation { member: self.network.me, confirmed });
        self.call(&message, wait).await.map_or(self.reported, |_| synced)
    }

    /// Stores the state that the member has confirmed to be on its disk.
    fn record(&self, vote: &Vote, last: Option<LogId>) {
        self.network.confirmations.record(self.to, DurableState::new(vote, last));
    }

    async fn request_vote(
        &self,
        message: Message,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        match self.call(&message, option.soft_ttl()).await? {
            Response::Voted(answer) => Ok(answer),
            other => Err(unexpected(&other).into()),
        }
    }

    async fn send_snapshot(&self, vote: Vote, snapshot: Snapshot) -> Result<Vote, String> {
        let Snapshot { meta, snapshot } = snapshot;
        let read = self.network.workers.run(move || snapshot.read()).await;
        let bytes = read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        let mut at = 0;
        loop {
            let end = (at + CHUNK_BYTES).min(bytes.len());
            let is_last = end == bytes.len();
            let chunk = SnapshotChunk {
                vote,
                meta: meta.clone(),
                at: at as u64,
                bytes: bytes[at..end].into(),
                is_last,
            };
            match self.call(&Message::SnapshotChunk(chunk), APPEND_WAIT_MAX).await {
                Ok(Response::Accepted) if !is_last => at = end,
                Ok(Response::Installed(vote)) => return Ok(vote),
                Ok(other) => return Err(unexpected(&other).to_string()),
                Err(error) => return Err(error.to_string()),
            }
        }
    }
}

fn unexpected(answer: &Response) -> Unreachable<Types> {
    Unreachable::from_string(format!("unexpected response: {answer:?}"))
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = SnapshotBytes;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let wait = if request.entries.is_empty() { option.soft_ttl() } else { APPEND_WAIT_MAX };
        let vote = request.vote;
        let last = request.entries.last().map(|entry| entry.log_id);
        let previous = request.prev_log_id;
        let last = last.or(previous);
        let message = Message::Append(request);
        let (answer, reported) = join(self.call(&message, wait), self.confirm(wait)).await;
        self.reported = reported;
        match answer? {
            Response::Appended(AppendOutcome::Success) => {
                self.record(&vote, last);
                Ok(Ok(last))
            }
            // Entries from the start of the log have no predecessor, and so cannot conflict.
            Response::Appended(AppendOutcome::Conflict) if let Some(log_id) = previous => {
                Ok(Err(AppendError::Conflict { log_id, hint: None }))
            }
            Response::Appended(AppendOutcome::HigherVote(higher)) => {
                Ok(Err(AppendError::HigherVote(higher)))
            }
            other => Err(unexpected(&other).into()),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let vote = request.vote;
        let answer = self.request_vote(Message::Vote(request), option).await?;
        if answer.vote_granted {
            self.record(&vote, None);
        }
        Ok(answer)
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        self.request_vote(Message::PreVote(request), option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let sending = std::pin::pin!(self.send_snapshot(vote, snapshot));
        match select(sending, std::pin::pin!(cancel)).await {
            Either::Left((Ok(vote), _)) => Ok(SnapshotResponse::new(vote)),
            Either::Left((Err(reason), _)) => Err(Unreachable::from_string(reason).into()),
            Either::Right((closed, _)) => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        match self.call(&Message::TransferLeader(request), option.soft_ttl()).await? {
            Response::Campaigning => Ok(Ok(())),
            other => Err(unexpected(&other).into()),
        }
    }
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Network").finish_non_exhaustive()
    }
}
