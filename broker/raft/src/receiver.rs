//! The receiver: answers messages from other members of the quorum.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::{Endpoint, Image, KnownFeature};
use futures::FutureExt;
use futures::future::BoxFuture;
use openraft::raft::{AppendError, TransferLeaderRequest};
use parking_lot::Mutex;
use platform::{Clock, watch};
use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::adopted::Adopted;
use super::check_quorum::Contact;
use super::clocks::Clocks;
use super::components::{RaftComponents, initialize};
use super::confirmed::Confirmations;
use super::inbox::ControllerInbox;
use super::mailboxes::Mailboxes;
use super::membership::Members;
use super::message::{
    AppendOutcome, Confirmation, Fetch, LastKnownState, Message, NodeInfo, Response, SnapshotChunk,
    Submit, Submitted,
};
use super::options::{Deps, RaftOptions};
use super::quorum::QuorumInfo;
use super::reach::Reach;
use super::snapshot::{Snapshot, SnapshotBytes};
use super::state_machine::Raft;
use super::types::{Member, Vote, error_text};

/// This node as a member of the quorum, independent of the type of its disk.
pub(crate) trait LocalMember: Send + Sync {
    /// Answers an encoded message.
    fn receive(&self, message: Vec<u8>) -> BoxFuture<'_, Vec<u8>>;
    /// Writes the first entry of the log, which makes `voters` the voters of a new cluster.
    fn initialize(
        &self,
        voters: BTreeMap<DirectoryId, Member>,
    ) -> BoxFuture<'_, Result<(), String>>;
    /// Stands for election to replace a leader whose process has ended. The other voters then need
    /// not wait for the election timeout.
    fn take_over(&self) -> BoxFuture<'_, Result<(), String>>;
    /// Returns the information that this node sends in a handshake.
    fn node_info(&self) -> BoxFuture<'_, Result<NodeInfo, String>>;
    /// Returns this node's entry in the membership and whether it votes, or `None` if it is not a
    /// member.
    fn membership_entry(&self) -> BoxFuture<'_, Result<Option<(Member, bool)>, String>>;
    /// Returns the metadata that this node has adopted from Apache Kafka or a backup.
    fn adopted(&self) -> Option<&Adopted>;
    /// Returns the controllers that have sent this node a handshake.
    fn known_peers(&self) -> Vec<NodeInfo>;
    /// Returns whether the active controller has sent this node entries or a heartbeat within this
    /// time.
    fn has_leader_contact(&self, within: Duration) -> bool;
    /// Returns the times at which other nodes last reached this one.
    fn contact(&self) -> &Contact;
    /// Returns the measure of which nodes this one reaches.
    fn reach(&self) -> &Reach;
}

/// The maximum number of peers that are remembered.
const KNOWN_PEERS_MAX: usize = 64;

/// The maximum size of a snapshot from another node.
const SNAPSHOT_BYTES_MAX: usize = 1 << 30;

/// Answers the messages of the quorum's other members.
struct Receiver {
    node_id: NodeId,
    me: DirectoryId,
    raft: Raft,
    inbox: ControllerInbox,
    images: watch::Receiver<Arc<Image>>,
    quorum: watch::Receiver<QuorumInfo>,
    /// The snapshot that is being received.
    incoming: Mutex<Option<IncomingSnapshot>>,
    /// The addresses of this node's controller listener.
    endpoints: Vec<Endpoint>,
    /// The features that this release supports.
    features: Vec<KnownFeature>,
    mailboxes: Mailboxes,
    members: Arc<Members>,
    clock: Clock,
    clocks: Clocks,
    last_leader_contact: LastLeaderContact,
    contact: Contact,
    reach: Reach,
    confirmations: Confirmations,
    /// The cluster id in this node's log dirs, if they already belong to a cluster.
    cluster_id: Option<Arc<str>>,
    adopted: Option<Arc<Adopted>>,
    known_peers: Mutex<BTreeMap<DirectoryId, NodeInfo>>,
    /// True if this node votes and accepts entries. False until its disk has passed the stale disk
    /// check.
    is_participating: watch::Receiver<bool>,
}

/// The time at which a leader was last heard from.
pub(crate) type LastLeaderContact = Arc<Mutex<Option<Instant>>>;

struct IncomingSnapshot {
    from: Vote,
    bytes: Vec<u8>,
}

/// Creates the receiver, which answers other members.
pub(crate) fn new(
    components: &RaftComponents,
    options: &RaftOptions,
    deps: &Deps,
    inbox: &ControllerInbox,
    (quorum, last_leader_contact, clocks): (
        &watch::Receiver<QuorumInfo>,
        &LastLeaderContact,
        &Clocks,
    ),
    is_participating: watch::Receiver<bool>,
) -> Arc<dyn LocalMember> {
    Arc::new(Receiver {
        node_id: options.node_id,
        me: options.directory_id,
        raft: components.raft.clone(),
        inbox: inbox.clone(),
        images: components.state_machine.images(),
        quorum: quorum.clone(),
        clock: deps.platform.clock,
        clocks: clocks.clone(),
        last_leader_contact: Arc::clone(last_leader_contact),
        contact: components.contact.clone(),
        reach: Reach {
            node: options.node_id,
            quorum: quorum.clone(),
            transport: Arc::clone(&deps.transport),
            mailboxes: components.mailboxes.clone(),
            session: deps.controller.session_timeout,
        },
        incoming: Mutex::default(),
        endpoints: options.endpoints.clone(),
        features: deps.controller.features.clone(),
        mailboxes: components.mailboxes.clone(),
        confirmations: components.confirmations.clone(),
        cluster_id: options.cluster_id.clone(),
        adopted: options.adopted.clone(),
        known_peers: Mutex::default(),
        is_participating,
        members: Arc::clone(&components.members),
    })
}

impl LocalMember for Receiver {
    fn receive(&self, bytes: Vec<u8>) -> BoxFuture<'_, Vec<u8>> {
        async move {
            let answer = match Message::decode(&bytes) {
                Ok((Some(to), _)) if to != self.me => Err(format!(
                    "this controller has directory.id {}, but the message is for {to}",
                    self.me
                )),
                Ok((None, message)) if !message.needs_no_receiver_id() => {
                    Err("the message has no receiver".into())
                }
                Ok((_, message)) => self.answer(Message::sender(&bytes), message).await,
                Err(error) => Err(error.to_string()),
            };
            answer.unwrap_or_else(|reason| Response::Refused(reason.into())).encode()
        }
        .boxed()
    }

    fn initialize(
        &self,
        voters: BTreeMap<DirectoryId, Member>,
    ) -> BoxFuture<'_, Result<(), String>> {
        initialize(&self.raft, voters, self.adopted.as_deref()).boxed()
    }

    fn take_over(&self) -> BoxFuture<'_, Result<(), String>> {
        async move {
            let leader = self.raft.metrics().borrow().vote;
            // Simulate the request that the leader would have sent during a clean shutdown.
            let request = TransferLeaderRequest::new(leader, self.me, None);
            let transferred =
                self.raft.handle_transfer_leader(request).await.map_err(error_text)?;
            transferred.map_err(error_text)
        }
        .boxed()
    }

    fn node_info(&self) -> BoxFuture<'_, Result<NodeInfo, String>> {
        async move {
            // After startup, the image is empty until a leader reports the committed entries.
            let in_image = self.images.borrow().cluster_id().map(Arc::from);
            // The image is read first. Otherwise, the creator of a cluster could report no log, and
            // another node would create a cluster too.
            let has_log = self.raft.is_initialized().await.map_err(error_text)?;
            let adopted = self.adopted.as_ref().filter(|_| in_image.is_none());
            Ok(NodeInfo {
                node_id: self.node_id,
                directory_id: self.me,
                cluster_id: in_image.or_else(|| self.cluster_id.clone()),
                has_log,
                endpoints: self.endpoints.clone(),
                features: self.features.clone(),
                adopted: adopted.map(|adopted| adopted.end),
            })
        }
        .boxed()
    }

    fn membership_entry(&self) -> BoxFuture<'_, Result<Option<(Member, bool)>, String>> {
        async move {
            // Read Raft's state directly, because its metrics may not reflect a recent change yet.
            let current =
                self.raft.with_raft_state(|state| state.membership_state.effective().clone());
            let current = current.await.map_err(error_text)?;
            let membership = current.membership();
            let votes = membership.voter_ids().any(|voter| voter == self.me);
            Ok(membership.get_node(&self.me).map(|member| (member.clone(), votes)))
        }
        .boxed()
    }

    fn adopted(&self) -> Option<&Adopted> {
        self.adopted.as_deref()
    }

    fn has_leader_contact(&self, within: Duration) -> bool {
        let now = self.clock.instant();
        self.last_leader_contact.lock().is_some_and(|at| now.since(at) < within)
    }

    fn contact(&self) -> &Contact {
        &self.contact
    }

    fn reach(&self) -> &Reach {
        &self.reach
    }

    fn known_peers(&self) -> Vec<NodeInfo> {
        self.known_peers.lock().values().cloned().collect()
    }
}

impl Receiver {
    async fn answer(&self, sender: Option<NodeId>, message: Message) -> Result<Response, String> {
        if message.is_raft_protocol() && !*self.is_participating.borrow() {
            return Err(
                "this controller is still starting and does not take part in the quorum yet".into(),
            );
        }
        let voter = sender.filter(|id| self.quorum.borrow().is_voter(*id));
        self.contact.record(voter, &message);
        let raft = &self.raft;
        Ok(match message {
            Message::Vote(request) => {
                Response::Voted(raft.vote(request).await.map_err(error_text)?)
            }
            Message::PreVote(request) => {
                Response::Voted(raft.pre_vote(request).await.map_err(error_text)?)
            }
            Message::Append(request) => {
                *self.last_leader_contact.lock() = Some(self.clock.instant());
                let outcome = match raft.append_entries(request).await.map_err(error_text)? {
                    Ok(_) => AppendOutcome::Success,
                    Err(AppendError::Conflict { .. }) => AppendOutcome::Conflict,
                    Err(AppendError::HigherVote(vote)) => AppendOutcome::HigherVote(vote),
                };
                Response::Appended(outcome)
            }
            Message::SnapshotChunk(chunk) => self.receive_chunk(chunk).await?,
            Message::Submit(Submit { request, wait_ms }) => {
                let reply = self.inbox.call(request, Duration::from_millis(wait_ms)).await;
                Response::Submitted(Submitted { reply, applied: self.inbox.applied() })
            }
            Message::Describe => {
                Response::Described(self.quorum.borrow().clone().reported_by(self.node_id))
            }
            Message::GetConfirmedState(member) => {
                let confirmed = self.confirmations.of(member);
                Response::ConfirmedState(LastKnownState { by: self.node_id, confirmed })
            }
            Message::Confirm(Confirmation { member, confirmed }) => {
                self.confirmations.record(member, confirmed);
                Response::Accepted
            }
            Message::Handshake(peer) => {
                self.mailboxes.restarted(peer.directory_id);
                self.remember(peer);
                Response::Handshake(self.node_info().await?)
            }
            Message::CompareClocks(reading) => {
                Response::ClockOffsets(self.clocks.exchange_reading(self.clock.now(), reading))
            }
            Message::FindReachable(nodes) => {
                Response::Reachable(self.reach.reachable(&nodes).await)
            }
            Message::CallBack => {
                if !self.reach.call_back(sender).await {
                    return Err("the sender cannot be called".into());
                }
                Response::Accepted
            }
            Message::Join(joining) => self.members.add(joining).await?,
            Message::Leave(leaving) => self.members.remove(leaving).await?,
            Message::Fetch(Fetch { directory_id, answered }) => {
                Response::Fetched(self.mailboxes.fetch(directory_id, answered).await)
            }
            Message::TransferLeader(request) => {
                let transferred = raft.handle_transfer_leader(request).await.map_err(error_text)?;
                transferred.map(|()| Response::Campaigning).map_err(error_text)?
            }
        })
    }

    fn remember(&self, peer: NodeInfo) {
        let mut known_peers = self.known_peers.lock();
        if known_peers.len() < KNOWN_PEERS_MAX {
            known_peers.insert(peer.directory_id, peer);
        }
    }

    /// Assembles the chunks of a snapshot, and installs it after the last one.
    async fn receive_chunk(&self, chunk: SnapshotChunk) -> Result<Response, String> {
        let SnapshotChunk { vote, meta, at, bytes, is_last } = chunk;
        let whole = {
            let mut incoming = self.incoming.lock();
            if at == 0 {
                *incoming = Some(IncomingSnapshot { from: vote, bytes: Vec::new() });
            }
            let fits = incoming.take().filter(|incoming| {
                incoming.from == vote
                    && incoming.bytes.len() as u64 == at
                    && incoming.bytes.len() + bytes.len() <= SNAPSHOT_BYTES_MAX
            });
            let Some(mut snapshot) = fits else {
                return Err("a snapshot chunk arrived out of order".into());
            };
            snapshot.bytes.extend_from_slice(&bytes);
            if !is_last {
                *incoming = Some(snapshot);
                return Ok(Response::Accepted);
            }
            snapshot.bytes
        };
        let snapshot = Snapshot { meta, snapshot: SnapshotBytes::received(whole) };
        let installed =
            self.raft.install_full_snapshot(vote, snapshot).await.map_err(error_text)?;
        Ok(Response::Installed(installed.vote))
    }
}
