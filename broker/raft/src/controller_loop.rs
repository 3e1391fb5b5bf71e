//! The loop that runs the active controller: it commits the proposals of [`ActiveController`], and
//! reports the results to it. An active controller exists only while this node leads. It starts
//! from the committed image, and ends with the leadership.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use engine::controller::{
    ActiveController, Controller, LogSpace, Request, Submission, SubmitError,
};
use engine::metadata::SnapshotSchedule;
use openraft::ServerState;
use platform::{restart_after_panics, watch};
use protocol::ids::NodeId;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::clocks::Clocks;
use super::commit::{Committing, Outcome, commit, confirm, hand_over, outcome_of};
use super::components::RaftComponents;
use super::failure_detector::FailureDetector;
use super::host::RaftHost;
use super::inbox::{ControllerInbox, ReplyTo};
use super::options::{Deps, RaftOptions};
use super::quorum::QuorumInfo;
use super::receiver::{self, LastLeaderContact};
use super::types::Metrics;
use super::{disk_watchdog, membership};

/// The maximum number of waiting requests. Further submissions block.
const WAITING_MAX: usize = 4_096;

/// The size of the entries that stay in the log after a snapshot, if another node may need them.
const KEPT_BYTES: usize = 4 << 20;

/// The delay before this node checks again whether it is still the leader during a leadership
/// transfer. The successor may be down.
const HAND_OVER_CHECK_DELAY: Duration = Duration::from_millis(50);

/// The maximum time that a shutdown waits for a hung disk.
pub(crate) const CLOSE_WAIT_MAX: Duration = Duration::from_secs(30);

/// The maximum time that a shutdown waits for the current commit. Without a quorum it would never
/// complete.
const LAST_COMMIT_WAIT_MAX: Duration = Duration::from_secs(5);

/// Commits the active controller's proposals through Raft, and reports the results to it.
pub(crate) struct ControllerLoop {
    failure_detector: FailureDetector,
    pub(crate) components: RaftComponents,
    deps: Deps,
    node: NodeId,
    submissions: mpsc::Receiver<Submission<ReplyTo>>,
    heartbeats: mpsc::Receiver<Submission<ReplyTo>>,
    close: watch::Receiver<bool>,
    closed: watch::Sender<Option<Result<(), String>>>,
    quorum: watch::Sender<QuorumInfo>,
    /// True if this node votes and accepts entries.
    is_participating: watch::Sender<bool>,
    role: Role,
    /// The previous leader, and the time at which a leader was last heard from.
    previous_leader: Option<NodeId>,
    last_leader_contact: LastLeaderContact,
    /// True if there are other members, so that heartbeats and elections are needed.
    has_peers: bool,
    /// True if this node leads and a change of voters is in progress.
    is_changing: bool,
    /// True if this node is still the leader after its removal from the voters.
    is_removed: bool,
    /// The current commit.
    committing: Option<Committing>,
    snapshots: SnapshotSchedule,
    /// The last entry in the newest known snapshot.
    snapshot: Option<u64>,
}

/// The role of this node for the metadata.
enum Role {
    /// Another node leads, or there is no leader.
    Standby,
    /// This node leads in this term, but has not applied all entries of earlier terms yet.
    CatchingUp(u64),
    /// This node leads in this term.
    Active(u64, Box<ActiveController<ReplyTo>>),
}

impl ControllerLoop {
    /// Creates the loop and its handle.
    pub(crate) fn new(
        components: RaftComponents,
        options: &RaftOptions,
        deps: Deps,
    ) -> (RaftHost, Self) {
        let (submissions, waiting) = mpsc::channel(WAITING_MAX);
        let (heartbeats, heartbeat_receiver) = mpsc::channel(WAITING_MAX);
        let (close, closing) = watch::channel(false);
        let (closed, has_closed) = watch::channel(None);
        let (quorum, quorum_seen) = watch::channel(QuorumInfo::default());
        let clock = deps.platform.clock;
        let last_leader_contact = LastLeaderContact::default();
        let clocks = Clocks::default();
        let inbox = ControllerInbox {
            clock,
            submissions,
            heartbeats,
            applied: components.state_machine.next(),
        };
        let (is_participating, participating) = watch::channel(false);
        let sources = (&quorum_seen, &last_leader_contact, &clocks);
        let local =
            receiver::new(&components, options, &deps, &inbox, sources, participating.clone());
        let failure_detector = FailureDetector {
            node: options.node_id,
            inbox: inbox.clone(),
            images: components.state_machine.images(),
            quorum: quorum_seen.clone(),
            transport: Arc::clone(&deps.transport),
            local: Arc::clone(&local),
        };
        let host = RaftHost {
            node: options.node_id,
            images: components.state_machine.images(),
            latest: components.state_machine.latest(),
            inbox,
            transport: Arc::clone(&deps.transport),
            quorum: quorum_seen,
            local,
            failure_detector: failure_detector.clone(),
            is_participating: participating,
            clocks,
            awaited: Default::default(),
            has_joined: AtomicBool::new(false),
            close,
            closed: has_closed,
        };
        let controller = Self {
            failure_detector,
            components,
            deps,
            node: options.node_id,
            submissions: waiting,
            heartbeats: heartbeat_receiver,
            close: closing,
            closed,
            quorum,
            is_participating,
            role: Role::Standby,
            previous_leader: None,
            last_leader_contact,
            has_peers: false,
            is_changing: false,
            is_removed: false,
            committing: None,
            snapshots: SnapshotSchedule::new(options.snapshot_bytes),
            snapshot: None,
        };
        (host, controller)
    }

    /// Runs until it is told to stop, or Raft fails. Nothing is written after it returns.
    pub(crate) async fn run(mut self) {
        let begun = tokio::select! {
            biased;
            _ = self.close.changed() => None,
            begun = self.components.begin(&self.is_participating) => Some(begun),
        };
        let raft = self.components.raft.clone();
        let session = self.deps.controller.session_timeout;
        let contact = self.components.contact.clone();
        let detector = self.failure_detector.clone();
        let watch = move || contact.clone().watch(raft.clone(), detector.clone(), session);
        let watch = tokio::spawn(restart_after_panics("the contact with the quorum", watch));
        let reach_watch = self.watch_reach();
        let outcome = match begun {
            Some(Ok(late_answers)) => tokio::select! {
                biased;
                Err(reason) = late_answers => Err(reason),
                outcome = self.serve() => outcome,
            },
            Some(Err(reason)) => Err(reason),
            // The host was shut down during startup.
            None => Ok(()),
        };
        watch.abort();
        reach_watch.abort();
        if let Err(error) = &outcome {
            tracing::error!(%error, "the controller has failed");
        }
        let closed = timeout(CLOSE_WAIT_MAX, self.finish()).await;
        let late = |_| Err("the disk of the metadata log is not responding".to_owned());
        let outcome = outcome.and(closed.unwrap_or_else(late));
        self.closed.send_replace(Some(outcome));
    }

    async fn serve(&mut self) -> Result<(), String> {
        let mut metrics = self.components.raft.metrics();
        loop {
            let seen = metrics.borrow_and_update().clone();
            self.handle_metrics(&seen).await?;
            self.propose();
            self.send_answers();
            let wake = self.until_wake();
            tokio::select! {
                biased;
                // The host was shut down or dropped.
                _ = self.close.changed() => return Ok(()),
                changed = metrics.changed() => changed.map_err(|_| "Raft has stopped")?,
                Some(heartbeat) = self.heartbeats.recv() => self.handle_submission(heartbeat),
                outcome = outcome_of(&mut self.committing) => self.handle_commit_outcome(outcome)?,
                Some(first) = self.submissions.recv(), if self.role.is_accepting() => {
                    self.handle_submission(first);
                    while self.role.is_accepting() && let Ok(next) = self.submissions.try_recv() {
                        self.handle_submission(next);
                    }
                }
                () = sleep(wake) => {}
            }
        }
    }

    /// Completes the current commit, and answers all requests.
    async fn finish(&mut self) -> Result<(), String> {
        self.submissions.close();
        self.heartbeats.close();
        let finished = match &mut self.committing {
            Some(committing) => match timeout(LAST_COMMIT_WAIT_MAX, committing).await {
                Ok(outcome) => self.handle_commit_outcome(outcome),
                Err(_) => Ok(()),
            },
            None => Ok(()),
        };
        self.step_down(&SubmitError::Stopped);
        hand_over(&self.components.raft).await;
        let stopped = self.components.raft.shutdown().await;
        self.components.confirmations.flush();
        self.components.writer.close().await;
        self.components.state_machine.close().await;
        self.quorum.send_modify(|quorum| quorum.leader = None);
        finished.and(stopped.map_err(|error| error.to_string()))
    }

    /// Publishes the state of the quorum, and starts or stops the active controller.
    async fn handle_metrics(&mut self, metrics: &Metrics) -> Result<(), String> {
        metrics.running_state.clone().map_err(|fatal| fatal.to_string())?;
        let quorum = QuorumInfo::of(metrics, &self.components.addresses, &self.quorum.borrow());
        let leader = quorum.leader.filter(|leader| *leader != self.node);
        self.previous_leader = leader.or(self.previous_leader);
        self.quorum.send_if_modified(|known| std::mem::replace(known, quorum) != *known);
        let has_peers = metrics.membership_config.membership().nodes().count() > 1;
        if self.has_peers != has_peers {
            self.has_peers = has_peers;
            let timers = self.components.raft.runtime_config();
            timers.tick(has_peers);
            timers.heartbeat(has_peers);
            timers.elect(has_peers);
            self.watch_disk();
        }
        let leads = metrics.state == ServerState::Leader;
        let is_changing = leads && membership::is_changing(metrics);
        let was_changing = std::mem::replace(&mut self.is_changing, is_changing);
        if is_changing && !was_changing {
            let members = Arc::clone(&self.components.members);
            let complete = move || Arc::clone(&members).complete_change();
            tokio::spawn(restart_after_panics("a change of voters", complete));
        }
        let is_removed = membership::is_removed_leader(metrics);
        let was_removed = std::mem::replace(&mut self.is_removed, is_removed);
        if is_removed && !was_removed {
            let members = Arc::clone(&self.components.members);
            let resign = move || Arc::clone(&members).resign();
            tokio::spawn(restart_after_panics("the resignation of a removed voter", resign));
        }
        let term = leads.then_some(metrics.current_term);
        // An active controller lasts for one term, because another leader may have changed the
        // metadata in between.
        if self.role.term() != term {
            self.step_down(&SubmitError::NotController(leader));
            if let Some(term) = term {
                self.role = Role::CatchingUp(term);
                self.committing = Some(Box::pin(confirm(self.components.raft.clone())));
            }
        }
        self.snapshot_and_purge(metrics).await
    }

    /// Triggers a snapshot when one is due, and purges the entries that a snapshot covers.
    async fn snapshot_and_purge(&mut self, metrics: &Metrics) -> Result<(), String> {
        let trigger = self.components.raft.trigger();
        let state_machine = &self.components.state_machine;
        if self.snapshots.is_due(state_machine.unsaved_bytes(), state_machine.saved_bytes()) {
            trigger.snapshot().await.map_err(|fatal| fatal.to_string())?;
        }
        let snapshot = metrics.snapshot.map(|last| last.index);
        if snapshot != self.snapshot {
            self.snapshot = snapshot;
            let kept = if self.has_peers { KEPT_BYTES } else { 0 };
            let upto = snapshot.and_then(|last| self.components.log.purgeable(last, kept));
            if let Some(upto) = upto {
                trigger.purge_log(upto).await.map_err(|fatal| fatal.to_string())?;
            }
        }
        Ok(())
    }

    /// Watches for a voter that reaches more brokers, to transfer the leadership to it.
    fn watch_reach(&self) -> JoinHandle<()> {
        let raft = self.components.raft.clone();
        let FailureDetector { images, local, .. } = self.failure_detector.clone();
        let watch = move || {
            local.reach().clone().watch(raft.clone(), images.clone(), local.contact().clone())
        };
        tokio::spawn(restart_after_panics("the comparison of the voters' reach", watch))
    }

    /// Watches the disk, to transfer the leadership if it hangs.
    fn watch_disk(&self) {
        if let Role::Active(term, _) = self.role {
            let raft = self.components.raft.clone();
            let writer = self.components.writer.clone();
            let disk_timeout = self.deps.controller.session_timeout;
            let watch =
                move || disk_watchdog::watch(raft.clone(), writer.clone(), term, disk_timeout);
            tokio::spawn(restart_after_panics("the watchdog of the metadata disk", watch));
        }
    }

    /// Ends the active controller, if there is one, and fails its pending requests with this error.
    fn step_down(&mut self, reason: &SubmitError) {
        self.committing = None;
        if let Role::Active(_, controller) = std::mem::replace(&mut self.role, Role::Standby) {
            send_replies(controller.resign(reason));
        }
    }

    /// Passes a request to the active controller, or refuses it.
    fn handle_submission(&mut self, mut submission: Submission<ReplyTo>) {
        if let Request::UpdateFeatures(request) = &mut submission.request {
            request.known = membership::known_features(&self.components.raft.metrics().borrow());
        }
        let is_heartbeat = matches!(submission.request, Request::Heartbeat(_));
        let session = self.deps.controller.session_timeout;
        let may_answer =
            !is_heartbeat || self.components.contact.may_confirm(&self.quorum.borrow(), session);
        match &mut self.role {
            Role::Active(_, controller) if may_answer => {
                controller.submit(self.deps.platform.clock.now(), submission)
            }
            Role::Standby | Role::CatchingUp(_) | Role::Active(..) => {
                let leader = self.quorum.borrow().leader.filter(|leader| *leader != self.node);
                let refused = Err(SubmitError::NotController(leader));
                send_replies([(submission.reply_to, refused)]);
            }
        }
    }

    /// Starts to commit the active controller's next proposal, if it has one.
    fn propose(&mut self) {
        let Role::Active(_, controller) = &mut self.role else {
            return;
        };
        let headroom = self.components.headroom;
        let space = LogSpace { free_bytes: self.components.writer.known_free_bytes(), headroom };
        let began = self.deps.platform.clock.now();
        controller.set_voters(self.quorum.borrow().voters.iter().map(|voter| voter.id));
        let proposal = controller.propose(began, space);
        controller.was_busy(began.instant, self.deps.platform.clock.instant());
        if let Some(proposal) = proposal {
            let raft = self.components.raft.clone();
            let writer = self.components.writer.clone();
            self.committing = Some(Box::pin(commit(raft, writer, headroom, proposal)));
        }
    }

    fn handle_commit_outcome(&mut self, outcome: Outcome) -> Result<(), String> {
        self.committing = None;
        match (outcome, &mut self.role) {
            (Outcome::Fatal(error), _) => return Err(error),
            // A leadership transfer is in progress, and the successor has not taken over yet.
            (Outcome::NotLeader, Role::CatchingUp(_)) => {
                let raft = self.components.raft.clone();
                self.committing = Some(Box::pin(async move {
                    sleep(HAND_OVER_CHECK_DELAY).await;
                    confirm(raft).await
                }));
            }
            // If this node still leads, the next iteration of the loop starts a new active
            // controller.
            (Outcome::NotLeader, _) => {
                self.step_down(&SubmitError::NotController(None));
            }
            (Outcome::Done, Role::CatchingUp(term)) => {
                let image = (**self.components.state_machine.images().borrow()).clone();
                let Deps { controller, rules, .. } = &self.deps;
                let mut controller = Controller::new(image, controller.clone(), rules.clone());
                if let (Some(node), Some(last_leader_contact)) =
                    (self.previous_leader, *self.last_leader_contact.lock())
                {
                    controller = controller.with_previous_controller(node, last_leader_contact);
                }
                self.role = Role::Active(*term, Box::new(ActiveController::new(controller)));
                if self.has_peers {
                    let failure_detector = self.failure_detector.clone();
                    tokio::spawn(async move { failure_detector.check_all_brokers().await });
                }
                self.watch_disk();
            }
            (Outcome::Done, Role::Active(_, controller)) => controller.committed(),
            (Outcome::NoSpace, Role::Active(_, controller)) => {
                controller.refused(&SubmitError::NoSpace);
            }
            (Outcome::Done | Outcome::NoSpace, _) => {}
        }
        self.send_answers();
        Ok(())
    }

    fn send_answers(&mut self) {
        if let Role::Active(_, controller) = &mut self.role {
            send_replies(controller.take_answers());
        }
    }

    /// Returns how long the controller can stay idle.
    fn until_wake(&self) -> Duration {
        const IDLE: Duration = Duration::from_secs(3600);
        let wake_at = match &self.role {
            Role::Active(_, controller) => controller.wake_at(),
            Role::Standby | Role::CatchingUp(_) => None,
        };
        wake_at.map_or(IDLE, |at| at.since(self.deps.platform.clock.instant()))
    }
}

impl Role {
    /// Returns the term in which this node leads, if it does.
    fn term(&self) -> Option<u64> {
        match self {
            Self::Standby => None,
            Self::CatchingUp(term) | Self::Active(term, _) => Some(*term),
        }
    }

    /// Returns whether requests can be accepted now. They wait while a new leader catches up.
    fn is_accepting(&self) -> bool {
        match self {
            Self::Standby => true,
            Self::CatchingUp(_) => false,
            Self::Active(_, controller) => controller.waiting() < WAITING_MAX,
        }
    }
}

/// Sends the replies. Receivers that have given up are ignored.
fn send_replies(answers: impl IntoIterator<Item = engine::controller::Answered<ReplyTo>>) {
    for (reply_to, answer) in answers {
        drop(reply_to.send(answer));
    }
}
