//! The host: the handle through which the rest of the broker uses the metadata.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use arc_swap::{ArcSwap, Guard};
use client::boxed;
use engine::controller::{Reply, Request, SubmitError, TypedRequest};
use engine::metadata::Image;
use parking_lot::Mutex;
use platform::{Clock, watch};
use protocol::ids::NodeId;
use tokio::time::{Instant, sleep, timeout};

use super::clocks::{ClockComparison, ClockReading, Clocks};
use super::failure_detector::FailureDetector;
use super::inbox::ControllerInbox;
use super::message::{Message, Response, Submit, Submitted};
use super::network::{MessageClass, Transport};
use super::quorum::{QuorumInfo, ReplicaInfo};
use super::receiver::LocalMember;
use super::start::ELECTION_MS;

/// Gives access to this node's copy of the cluster metadata, and submits changes to it.
pub struct RaftHost {
    pub(crate) node: NodeId,
    pub(crate) images: watch::Receiver<Arc<Image>>,
    pub(crate) latest: Arc<ArcSwap<Image>>,
    pub(crate) inbox: ControllerInbox,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) quorum: watch::Receiver<QuorumInfo>,
    pub(crate) local: Arc<dyn LocalMember>,
    pub(crate) failure_detector: FailureDetector,
    /// True if this node votes and accepts entries.
    pub(crate) is_participating: watch::Receiver<bool>,
    /// The clock readings of the other nodes.
    pub(crate) clocks: Clocks,
    /// True once this node has joined the cluster in this run: the active controller has replied,
    /// and the changes are applied here.
    pub(crate) has_joined: AtomicBool,
    /// The oldest count of applied entries that the active controller has reported and this node
    /// has not reached, with the time.
    pub(crate) awaited: Mutex<Option<(u64, Instant)>>,
    /// Stops the controller when set or dropped.
    pub(crate) close: watch::Sender<bool>,
    /// The controller's exit result, set once it has released its directory.
    pub(crate) closed: watch::Receiver<Option<Result<(), String>>>,
}

/// The default timeout of a request to the controller, the same as in Kafka's clients.
const WAIT: Duration = Duration::from_secs(30);

/// The timeout for the leader's description of the quorum.
const DESCRIBE_WAIT: Duration = Duration::from_secs(2);

/// The delay before retrying a request that no controller has accepted, in case this node has
/// missed a change of leader.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// The time that a replaced controller has left to respond.
const LAST_RESPONSE_WAIT: Duration = Duration::from_secs(2);

impl RaftHost {
    /// Submits a request to the active controller, on whichever node it is. The reply comes after
    /// the changes are durable and applied to this node's image. Times out after 30 seconds.
    /// Dropping the future does not cancel the request.
    pub async fn submit<R: TypedRequest>(&self, request: R) -> Result<R::Reply, SubmitError> {
        self.submit_within(request, WAIT).await
    }

    /// Submits a request with the given timeout.
    pub async fn submit_within<R: TypedRequest>(
        &self,
        request: R,
        wait: Duration,
    ) -> Result<R::Reply, SubmitError> {
        let reply = timeout(wait, self.call(request.into(), wait)).await;
        let reply = reply.unwrap_or(Err(SubmitError::TimedOut))?;
        Ok(R::reply(reply).expect("the reply matches the request"))
    }

    /// Sends the request to the current leader, and retries until a controller accepts it.
    #[boxed]
    async fn call(&self, request: Request, wait: Duration) -> Result<Reply, SubmitError> {
        let mut quorum = self.quorum.clone();
        loop {
            let leader = quorum.borrow_and_update().leading().cloned();
            let reply = match leader.filter(|leader| leader.id != self.node) {
                Some(leader) => self.forward(&leader, request.clone(), wait).await,
                None => self.inbox.call(request.clone(), wait).await,
            };
            if !matches!(reply, Err(SubmitError::NotController(_))) {
                return reply;
            }
            if let Ok(Err(_)) = timeout(RETRY_DELAY, quorum.changed()).await {
                return Err(SubmitError::Stopped);
            }
        }
    }

    async fn forward(
        &self,
        leader: &ReplicaInfo,
        request: Request,
        wait: Duration,
    ) -> Result<Reply, SubmitError> {
        // A heartbeat is safe to repeat, and the next controller is waiting for it.
        let (class, grace) = match request {
            Request::Heartbeat(_) => (MessageClass::Urgent, Duration::ZERO),
            _ => (MessageClass::Requests, LAST_RESPONSE_WAIT),
        };
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let message = Message::Submit(Submit { request, wait_ms })
            .encode(Some(leader.directory_id), self.node);
        let answer = tokio::select! {
            biased;
            answer = self.transport.call(&leader.endpoints, class, message) => answer,
            () = self.replaced(leader.id, grace) => return Err(SubmitError::Interrupted),
        };
        let answer = match answer {
            Ok(answer) => Response::decode(&answer),
            Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                return Err(SubmitError::NotController(None));
            }
            Err(_) => return Err(SubmitError::Interrupted),
        };
        match answer {
            Ok(Response::Submitted(Submitted { reply, applied })) => {
                if self.stale_for().is_none() {
                    *self.awaited.lock() = Some((applied, Instant::now()));
                }
                let mut images = self.images.clone();
                match images.wait_for(|_| self.inbox.applied() >= applied).await {
                    Ok(_) => reply,
                    Err(_) => Err(SubmitError::Stopped),
                }
            }
            Ok(Response::Refused(_)) => Err(SubmitError::NotController(None)),
            Ok(_) | Err(_) => Err(SubmitError::Interrupted),
        }
    }

    async fn replaced(&self, leader: NodeId, grace: Duration) {
        let mut quorum = self.quorum.clone();
        drop(quorum.wait_for(|now| now.leader.is_some_and(|id| id != leader)).await);
        sleep(grace).await;
    }

    /// Returns how long this node has known that its image is outdated: its metadata disk may hang,
    /// or its controller port be blocked.
    pub fn stale_for(&self) -> Option<Duration> {
        let (awaited, since) = (*self.awaited.lock())?;
        (self.applied() < awaited).then(|| since.elapsed())
    }

    /// Returns whether the other controllers can connect to this node. If not, it may miss changes
    /// even though its own requests succeed. `session` is `broker.session.timeout.ms`.
    pub fn is_reachable(&self, session: Duration) -> bool {
        if !self.is_leader() {
            return self.local.has_leader_contact(Duration::from_millis(ELECTION_MS.0));
        }
        // If most voters cannot reach the active controller, it will soon resign. It will then get
        // no messages from the new leader either.
        self.local.contact().is_recent(&self.quorum.borrow(), session)
    }

    /// Returns this node's current copy of the committed image.
    pub fn image(&self) -> Arc<Image> {
        self.latest.load_full()
    }

    /// Like [`Self::image`], but does not change the reference count that all threads share. For
    /// short reads in frequent requests.
    pub fn peek_image(&self) -> Guard<Arc<Image>> {
        self.latest.load()
    }

    /// Returns the number of log entries that are in the image. It never decreases.
    pub fn applied(&self) -> u64 {
        self.inbox.applied()
    }

    /// Returns a stream of committed images. A slow reader skips to the newest.
    pub fn subscribe(&self) -> watch::Receiver<Arc<Image>> {
        self.images.clone()
    }

    /// Answers a message that another controller has sent over its [`Transport`](super::Transport).
    #[boxed]
    pub async fn receive(&self, message: Vec<u8>) -> Vec<u8> {
        self.local.receive(message).await
    }

    /// Returns the node that claims to have sent a message.
    pub fn sender(message: &[u8]) -> Option<NodeId> {
        Message::sender(message)
    }

    /// Handles the end of a connection from another node. If its process has ended too, other nodes
    /// take over its roles.
    #[boxed]
    pub async fn connection_closed(&self, node: NodeId) {
        self.failure_detector.connection_closed(node).await;
    }

    /// Returns the leader and the voters. The progress of the members is available only on the
    /// leader.
    pub fn quorum(&self) -> QuorumInfo {
        self.quorum.borrow().clone().reported_by(self.node)
    }

    /// Returns the leader's view of the quorum, or this node's own view if the leader does not
    /// respond in time.
    #[boxed]
    pub async fn describe_quorum(&self) -> QuorumInfo {
        let local_view = self.quorum();
        let Some(leader) = local_view.leading().filter(|leader| leader.id != self.node) else {
            return local_view;
        };
        let message = Message::Describe.encode(Some(leader.directory_id), self.node);
        let answer = self.transport.call(&leader.endpoints, MessageClass::Requests, message);
        let Ok(Ok(answer)) = timeout(DESCRIBE_WAIT, answer).await else { return local_view };
        match Response::decode(&answer) {
            Ok(Response::Described(leader_view)) => leader_view,
            _ => local_view,
        }
    }

    /// Returns the active controller, if this node knows it.
    pub fn leader(&self) -> Option<NodeId> {
        self.quorum().leader
    }

    /// Returns whether there is an active controller whose process has not ended. It may be slow.
    #[boxed]
    pub async fn has_running_leader(&self) -> bool {
        let quorum = self.quorum();
        let Some(leader) = quorum.leading() else { return false };
        leader.id == self.node || !self.transport.is_refused(&leader.endpoints).await
    }

    /// Returns whether this node is the active controller.
    pub fn is_leader(&self) -> bool {
        self.leader() == Some(self.node)
    }

    /// Waits until the host has stopped. Returns `Ok` after [`RaftHost::shutdown`], or an error if
    /// the metadata log has failed, in which case the broker must stop too.
    pub async fn stopped(&self) -> Result<(), String> {
        let mut closed = self.closed.clone();
        let ended = closed.wait_for(Option::is_some).await;
        let ended = ended.ok().and_then(|ended| ended.clone());
        ended.unwrap_or_else(|| Err("the controller's thread has panicked".into()))
    }

    /// Stops the host. The current commit is completed, and all other requests fail with
    /// [`SubmitError::Stopped`]. Everything acknowledged is already durable.
    #[boxed]
    pub async fn shutdown(&self) {
        self.close.send_replace(true);
        // A failure was logged when it happened.
        let _ = self.stopped().await;
    }
}

impl std::fmt::Debug for RaftHost {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RaftHost").field("node", &self.node).finish_non_exhaustive()
    }
}

impl RaftHost {
    /// Returns whether the cluster has no other node.
    pub fn is_alone(&self) -> bool {
        let quorum = self.quorum();
        quorum.voters.len() + quorum.observers.len() == 1
            && self.image().brokers().iter().all(|broker| broker.id == self.node)
    }

    /// Compares this node's wall clock with those of the other nodes, using the readings that the
    /// active controller has collected.
    #[boxed]
    pub async fn compare_clocks(&self, clock: Clock, wait: Duration) -> ClockComparison {
        if self.is_alone() {
            return ClockComparison::Alone;
        }
        let quorum = self.quorum();
        let Some(leader) = quorum.leading() else { return ClockComparison::Unanswered };
        if leader.id == self.node {
            let ahead = self.clocks.ahead_of_us(clock.now(), self.node);
            return if ahead.is_empty() {
                ClockComparison::NoReadings
            } else {
                ClockComparison::Ahead(ahead)
            };
        }
        let sent_at = clock.now();
        let reading = ClockReading { node: self.node, wall_ms: sent_at.wall.get() };
        let message = Message::CompareClocks(reading).encode(Some(leader.directory_id), self.node);
        let answer = self.transport.call(&leader.endpoints, MessageClass::Requests, message);
        let answer =
            timeout(wait, answer).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        match answer.map(|answer| Response::decode(&answer)) {
            Ok(Ok(Response::ClockOffsets(offsets))) => {
                // The controller is assumed to have read its clock halfway between request and
                // response.
                let half = clock.instant().since(sent_at.instant).as_millis() / 2;
                let ours =
                    sent_at.wall.get().saturating_add(i64::try_from(half).unwrap_or(i64::MAX));
                let controller = offsets.wall_ms.saturating_sub(ours);
                let others =
                    offsets.ahead_ms.into_iter().map(|ahead| ahead.saturating_add(controller));
                ClockComparison::Ahead(others.chain([controller]).collect())
            }
            Ok(Ok(Response::Refused(_))) => ClockComparison::NoReadings,
            Ok(_) | Err(_) => ClockComparison::Unanswered,
        }
    }
}
