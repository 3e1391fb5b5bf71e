//! Startup discovery: how a node joins its cluster, or creates one together with others.
//!
//! The log identifies its members by directory ids, which a configuration cannot contain before the
//! directories exist. So a node that is not a member yet asks the controllers in its configuration
//! who they are.
//!
//! - If any of them has a log, the cluster exists, and the node asks to join it
//!   ([`super::membership`]). It must not create a cluster: a node that has lost its disk would
//!   otherwise start another cluster under the same name.
//! - If all have answered and none has a log, the one with the lowest id writes the first entry,
//!   which lists them all, and the others copy it. If two nodes each wrote a first entry, a disk
//!   replaced in between would make their entries differ.
//! - If controllers have [adopted](super::adopted) the metadata of Apache Kafka, the one with the
//!   most recent copy takes the place of the one with the lowest id. So does a controller that was
//!   restored from a backup.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use client::boxed;
use client::platform::is_loopback;
use engine::metadata::Endpoint;
use futures::future::{BoxFuture, join, join_all};
use storage::dir::DirectoryId;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::configured::{Answers, ConfiguredController, JoinOptions, RETRY_DELAY, address};
use super::discovery_step::{DiscoveryStep, next_step};
use super::host::RaftHost;
use super::membership::LIVENESS_TIMEOUT;
use super::message::{Fetch, JoinRequest, Message, NodeInfo, QuorumRole, RelayedMessage, Response};
use super::network::MessageClass;
use super::start_error::StartError;
use super::types::Member;

/// The timeout for a handshake with another controller.
const ANSWER_WAIT_MAX: Duration = Duration::from_secs(2);

/// The timeout for joining, during which the active controller sends the whole log.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(60);

/// The delay before a member repeats a request to the active controller.
const JOIN_RETRY_DELAY: Duration = Duration::from_secs(1);

/// The interval at which a member checks its membership.
const MEMBERSHIP_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The number of failed checks after which a member asks to join again.
const FAILED_CHECKS_MAX: usize = 5;

/// The timeout for fetching a relayed message. Must exceed the time for which the controller holds
/// a fetch open.
const FETCH_WAIT_MAX: Duration = Duration::from_secs(15);

impl RaftHost {
    /// Creates a cluster, or waits until this node is a member of one. A node that is a member
    /// already only checks that the controllers in its configuration belong to the same cluster.
    ///
    /// `veto` is awaited just before this node creates an empty cluster, and may return a
    /// reason against that.
    #[boxed]
    pub async fn join_quorum(
        &self,
        options: &JoinOptions,
        veto: BoxFuture<'static, Option<String>>,
    ) -> Result<(), StartError> {
        let mut is_participating = self.is_participating.clone();
        let mut me = self.unless_stopped(self.local.node_info().await).await?;
        // Run both at once, so that an unresponsive machine delays the start only once.
        let pending = self.call_all(&me, options);
        let checked = async { is_participating.wait_for(|yes| *yes).await.map(drop) };
        let (checked, mut answers) = join(checked, pending).await;
        if checked.is_err() {
            return Err(self.why_stopped().await);
        }
        if self.unless_stopped(self.local.membership_entry().await).await?.is_some() {
            return self.check_cluster(&me, options, answers).await;
        }
        let mut last_logged = String::new();
        let mut veto = self.local.adopted().is_none().then_some(veto);
        loop {
            match next_step(&me, self.local.adopted(), options, &answers) {
                DiscoveryStep::Create(initial_voters) => {
                    if let Some(veto) = veto.take()
                        && let Some(reason) = veto.await
                    {
                        return Err(StartError::NotCreated(reason));
                    }
                    self.local.initialize(initial_voters).await.map_err(StartError::Failed)?;
                }
                DiscoveryStep::Join(members) => {
                    log_if_new(&mut last_logged, self.request_join(&me, options, members).await)
                }
                DiscoveryStep::Wait(reason) => log_if_new(&mut last_logged, reason),
                DiscoveryStep::Refuse(reason) => return Err(StartError::Voters(reason)),
                DiscoveryStep::OtherCluster(reason) => {
                    return Err(StartError::OtherControllers(reason));
                }
            }
            if self.unless_stopped(self.local.membership_entry().await).await?.is_some() {
                return Ok(());
            }
            sleep(RETRY_DELAY).await;
            me = self.unless_stopped(self.local.node_info().await).await?;
            answers = self.call_all(&me, options).await;
        }
    }

    /// Returns Raft's result. An error means that Raft has stopped; in that case, returns the
    /// reason why it stopped.
    async fn unless_stopped<T>(&self, answer: Result<T, String>) -> Result<T, StartError> {
        match answer {
            Ok(answer) => Ok(answer),
            Err(_) => Err(self.why_stopped().await),
        }
    }

    /// Asks every other controller in the configuration for its node info.
    pub(crate) async fn call_all<'a>(
        &self,
        me: &NodeInfo,
        options: &'a JoinOptions,
    ) -> Answers<'a> {
        let handshake = |named| async move { (named, self.request_node_info(named).await) };
        let others = options.controllers.iter().filter(|named| named.id != Some(me.node_id));
        join_all(others.map(handshake)).await
    }

    /// Keeps this node's entry in the membership up to date, until the host stops.
    #[boxed]
    pub async fn maintain_membership(&self, options: &JoinOptions) {
        let mut last_logged = String::new();
        let mut failed_checks = 0;
        let has_joined = || self.has_joined.load(Ordering::Acquire);
        while let (Ok(Some((member, votes))), Ok(me)) =
            (self.local.membership_entry().await, self.local.node_info().await)
        {
            // If the configuration lists a controller with its id, the address comes from there,
            // not from the log.
            let is_named = options.controllers.iter().any(|named| named.id == Some(me.node_id));
            let has_moved = member.endpoints != me.endpoints && !is_named;
            let is_current = !has_moved && member.features == me.features;
            let is_up_to_date = is_current && (votes || options.role == QuorumRole::Observer);
            let has_contact =
                self.is_leader() || self.local.has_leader_contact(2 * LIVENESS_TIMEOUT);
            if is_up_to_date && has_joined() && has_contact {
                failed_checks = 0;
                sleep(MEMBERSHIP_CHECK_INTERVAL).await;
                continue;
            }
            failed_checks += 1;
            // A node that was removed while it was unreachable is not told: its own log still lists
            // it as a member.
            if !is_up_to_date || failed_checks > FAILED_CHECKS_MAX {
                let known = self.known_controllers(&options.controllers);
                log_if_new(&mut last_logged, self.request_join(&me, options, known).await);
            }
            sleep(JOIN_RETRY_DELAY).await;
        }
    }

    /// Asks these controllers to add this node, following their redirects. Returns a log message
    /// with the result.
    async fn request_join(
        &self,
        me: &NodeInfo,
        options: &JoinOptions,
        at: Vec<Arc<[Endpoint]>>,
    ) -> String {
        let named = options.controllers.iter().find(|named| named.id == Some(me.node_id));
        let endpoints = named.map_or_else(|| me.endpoints.clone(), |me| me.endpoints.to_vec());
        let member = Member { node_id: me.node_id, endpoints, features: me.features.clone() };
        let joining = JoinRequest { directory_id: me.directory_id, member, role: options.role };
        match self.call_active(&Message::Join(joining), at).await {
            Ok(Response::JoinedAsObserver(reason)) => {
                format!("this node has joined the quorum as an observer: {reason}")
            }
            Ok(_) => "this node has joined the cluster".into(),
            Err(reason) => format!("this node cannot join the cluster yet: {reason}"),
        }
    }

    /// Sends a message to the active controller, starting with the controllers in `at` and
    /// following their redirects.
    pub(crate) async fn call_active(
        &self,
        message: &Message,
        at: Vec<Arc<[Endpoint]>>,
    ) -> Result<Response, String> {
        let mut next = VecDeque::from(at);
        let mut tried = Vec::new();
        let mut refusals = Vec::new();
        if self.is_leader() {
            let answer = self.local.receive(message.encode(None, self.node)).await;
            match decode_answer(&answer)? {
                Response::Redirect(leader) => next.push_front(leader.into()),
                answer => return Ok(answer),
            }
        }
        while let Some(at) = next.pop_front() {
            if tried.contains(&at) {
                continue;
            }
            match self.call_at(&at, MessageClass::Requests, message, JOIN_WAIT_MAX).await {
                Ok(Response::Redirect(leader)) => next.push_front(leader.into()),
                Ok(answer) => return Ok(answer),
                Err(reason) => refusals.push(format!("{}: {reason}", address(&at))),
            }
            tried.push(at);
        }
        Err(refusals.join("; "))
    }

    async fn request_node_info(&self, named: &ConfiguredController) -> Result<NodeInfo, String> {
        let me = self.local.node_info().await?;
        // A standalone node with an authorizer would refuse its own anonymous connection.
        if named.endpoints.iter().any(|at| is_own(at, &me.endpoints)) {
            return Ok(me);
        }
        let message = Message::Handshake(me);
        match self
            .call_at(&named.endpoints, MessageClass::Requests, &message, ANSWER_WAIT_MAX)
            .await?
        {
            Response::Handshake(node_info) => Ok(node_info),
            _ => Err("unexpected response".into()),
        }
    }

    async fn call_at(
        &self,
        at: &Arc<[Endpoint]>,
        class: MessageClass,
        message: &Message,
        wait: Duration,
    ) -> Result<Response, String> {
        let call = self.transport.call(at, class, message.encode(None, self.node));
        let answer = timeout(wait, call).await.map_err(|_| "no response".to_owned())?;
        decode_answer(&answer.map_err(|error| error.to_string())?)
    }

    /// Returns the addresses of the voters and of the controllers in the configuration.
    pub(crate) fn known_controllers(&self, named: &[ConfiguredController]) -> Vec<Arc<[Endpoint]>> {
        let quorum = self.quorum.borrow();
        let voters = quorum.voters.iter().map(|voter| &voter.endpoints);
        let named = named.iter().map(|named| &named.endpoints);
        let mut known: Vec<Arc<[Endpoint]>> = Vec::new();
        for at in voters.chain(named).filter(|at| !at.is_empty()) {
            if !known.iter().any(|other| address(other) == address(at)) {
                known.push(Arc::clone(at));
            }
        }
        known
    }

    /// Fetches relayed messages from controllers that cannot connect to this node. Runs until the
    /// host stops.
    #[boxed]
    pub async fn fetch_relayed_messages(self: Arc<Self>, options: &JoinOptions) {
        let Ok(me) = self.local.node_info().await else { return };
        let mut quorum = self.quorum.clone();
        // Dropping this future aborts the tasks.
        let mut fetching = JoinSet::new();
        let mut from: BTreeMap<String, AbortHandle> = BTreeMap::new();
        loop {
            let known = self.known_controllers(&options.controllers);
            from.retain(|at, task| {
                let stays = known.iter().any(|known| address(known) == *at);
                if !stays {
                    task.abort();
                }
                stays
            });
            for at in known {
                from.entry(address(&at)).or_insert_with(|| {
                    let host = Arc::clone(&self);
                    fetching.spawn(async move { host.fetch_from(at, me.directory_id).await })
                });
            }
            tokio::select! {
                changed = quorum.changed() => if changed.is_err() { return },
                _ = self.stopped() => return,
            }
        }
    }

    async fn fetch_from(&self, at: Arc<[Endpoint]>, me: DirectoryId) {
        let mut answered = None;
        loop {
            let fetch = Fetch { directory_id: me, answered: answered.take() };
            match self
                .call_at(&at, MessageClass::Relay, &Message::Fetch(fetch), FETCH_WAIT_MAX)
                .await
            {
                Ok(Response::Fetched(Some(RelayedMessage { number, bytes }))) => {
                    answered =
                        Some(RelayedMessage { number, bytes: self.local.receive(bytes).await });
                }
                Ok(_) => {}
                Err(_) => sleep(RETRY_DELAY).await,
            }
        }
    }
}

/// Returns whether an address is certain to be this node's own. An advertised host name may belong
/// to another machine.
fn is_own(at: &Endpoint, own: &[Endpoint]) -> bool {
    is_loopback(&at.host) && own.iter().any(|own| own.port == at.port && own.host == at.host)
}

fn decode_answer(answer: &[u8]) -> Result<Response, String> {
    match Response::decode(answer) {
        Ok(Response::Refused(reason)) => Err(reason.to_string()),
        Ok(answer) => Ok(answer),
        Err(error) => Err(error.to_string()),
    }
}

/// Logs a message unless it is the same as the last one.
fn log_if_new(last_logged: &mut String, what: String) {
    if *last_logged != what {
        tracing::info!("{what}");
        *last_logged = what;
    }
}
