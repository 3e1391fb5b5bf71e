//! Heartbeats: tell the active controller that this broker is alive, in a cluster of several nodes.
//!
//! The broker registers as fenced, and is unfenced once it serves clients: from then on it may lead
//! partitions. A single broker sends no heartbeats.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{
    ApiError, Heartbeat, HeartbeatReply, RegisterBroker, ReplicaConditions, SubmitError,
};
use platform::watch;
use protocol::ErrorCode;
use protocol::ids::NodeId;
use tokio::time::{Instant, timeout};
use tracing::{info, warn};

use crate::Broker;
use crate::peers::failures::Symptom;
use crate::peers::lease::HeartbeatOutcome;

/// The pause after a heartbeat that failed, or that did not unfence the broker.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// The phase of the broker's lifecycle that a heartbeat reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It does not serve clients yet, and must stay fenced.
    Starting,
    /// It serves clients, and may be unfenced.
    Serving,
    /// It asks the controller to move its leaderships, and then to fence it.
    ShuttingDown,
}

/// Sends the heartbeats and the other regular reports to the controller, until it is aborted.
/// `serves` is true once clients are served.
pub(super) async fn run(
    broker: Arc<Broker>,
    registration: RegisterBroker,
    serves: watch::Receiver<bool>,
) {
    let probes = super::reachability::run(Arc::clone(&broker));
    let heartbeats = send_heartbeats(Arc::clone(&broker), registration, serves);
    futures::future::join4(
        report_conditions(&broker),
        super::cordon::run(&broker),
        heartbeats,
        probes,
    )
    .await;
}

async fn send_heartbeats(
    broker: Arc<Broker>,
    registration: RegisterBroker,
    mut serves: watch::Receiver<bool>,
) {
    let registration = RegisterBroker { fenced: true, ..registration };
    let mut images = broker.node.controller.subscribe();
    let mut logged = LoggedConditions::default();
    loop {
        if broker.node.controller.is_alone() {
            // No later heartbeat would clear a failure of the last one.
            let now = broker.node.platform.clock.instant();
            record_heartbeat(&broker, now, HeartbeatOutcome::SingleNode);
            if images.changed().await.is_err() {
                return;
            }
            continue;
        }
        let interval = broker.config().node.broker_heartbeat_interval;
        let phase = if *serves.borrow_and_update() { Phase::Serving } else { Phase::Starting };
        // The lease counts from the sending, so that it ends before the session does.
        let sent = broker.node.platform.clock.instant();
        logged.update_read_only(!broker.partitions.accepts_records());
        let session = broker.config().node.broker_session_timeout;
        let next_at = Instant::now() + interval;
        let answer = await_heartbeat(&broker, phase, sent).await;
        let outcome = match answer {
            // The reply says only that the broker is not fenced. Its partitions can still be moved,
            // and with its ports blocked it would never find out.
            Ok(Ok(HeartbeatReply { fenced: false, .. })) => {
                if broker.node.controller.is_reachable(session) {
                    HeartbeatOutcome::Confirmed
                } else {
                    HeartbeatOutcome::Unreachable
                }
            }
            Ok(_) => HeartbeatOutcome::Fenced,
            Err(_) => HeartbeatOutcome::Unanswered,
        };
        record_heartbeat(&broker, sent, outcome);
        if answer.is_err() && broker.node.peers.is_last_alive().await {
            broker.node.peers.lease.record_alone();
        }
        logged.update_unanswered(broker.node.peers.are_controllers_silent());
        let pause = match answer {
            Ok(Ok(_)) if outcome == HeartbeatOutcome::Confirmed || phase == Phase::Starting => {
                // A slow reply has used up a part of the lease already.
                next_at.saturating_duration_since(Instant::now())
            }
            Ok(Err(refusal)) if refusal.code == ErrorCode::StaleBrokerEpoch => {
                register_again(&broker, &registration).await;
                RETRY_BACKOFF
            }
            Ok(_) | Err(_) => RETRY_BACKOFF,
        };
        // Send the next heartbeat at once when the broker starts serving clients.
        let _ = timeout(pause, serves.changed()).await;
    }
}

/// Sends a regular heartbeat. It counts as unanswered after one interval, but a slow reply still
/// extends the lease.
async fn await_heartbeat(
    broker: &Broker,
    phase: Phase,
    sent: engine::machine::Instant,
) -> Result<Result<HeartbeatReply, ApiError>, SubmitError> {
    let interval = broker.config().node.broker_heartbeat_interval;
    let session = broker.config().node.broker_session_timeout;
    // A lost heartbeat must leave time for another one. Those of a stopping broker wait for the
    // controller's other work, and are not its only ones.
    let wait = if broker.replication.is_stopping() { session } else { interval.max(session / 2) };
    let mut answer = pin!(send_heartbeat(broker, phase, wait));
    if let Ok(answer) = timeout(interval, &mut answer).await {
        return answer;
    }
    record_heartbeat(broker, sent, HeartbeatOutcome::Unanswered);
    answer.await
}

/// Updates the lease. Coordinators are woken unless it stays confirmed, because they must notice a
/// change even without a request.
fn record_heartbeat(broker: &Broker, sent: engine::machine::Instant, outcome: HeartbeatOutcome) {
    let lease = &broker.node.peers.lease;
    let was_confirmed = lease.current().is_confirmed();
    lease.record_heartbeat(sent, outcome);
    if !was_confirmed || !lease.current().is_confirmed() {
        broker.coordinators.check_leases();
    }
}

/// The conditions that have been logged. Each is logged once when it begins, and once when it ends.
#[derive(Default)]
struct LoggedConditions {
    read_only: bool,
    is_unanswered: bool,
}

impl LoggedConditions {
    fn update_read_only(&mut self, read_only: bool) {
        if read_only && !self.read_only {
            warn!("no log dir is writable: asking other in-sync replicas to lead");
        } else if !read_only && self.read_only {
            info!("the log dirs are writable again");
        }
        self.read_only = read_only;
    }

    fn update_unanswered(&mut self, is_unanswered: bool) {
        if is_unanswered && !self.is_unanswered {
            warn!(
                "no controller is responding, or none can connect to this node: topics and leaders cannot change, and a leader accepts records only while all its in-sync replicas fetch from it"
            );
        } else if !is_unanswered && self.is_unanswered {
            info!("reconnected to a controller");
        }
        self.is_unanswered = is_unanswered;
    }
}

/// Sends one heartbeat, and waits for its reply for `wait` at most.
pub(super) async fn send_heartbeat(
    broker: &Broker,
    phase: Phase,
    wait: Duration,
) -> Result<Result<HeartbeatReply, ApiError>, SubmitError> {
    // A broker that no longer receives the metadata would ignore new leaders, topics and ISRs.
    // Without a lease it redirects clients already, so the wait is shorter.
    let session = broker.config().node.broker_session_timeout;
    let stale_max =
        if broker.node.peers.lease.current().is_confirmed() { session } else { session / 3 };
    let want_fence = broker.node.controller.stale_for() >= Some(stale_max);
    let heartbeat = Heartbeat {
        id: broker.node.id,
        epoch: broker.epoch(),
        caught_up: phase != Phase::Starting,
        want_fence,
        is_stopping: broker.replication.is_stopping(),
        want_shut_down: phase == Phase::ShuttingDown,
        read_only: !broker.partitions.accepts_records(),
    };
    broker.node.controller.submit_within(heartbeat, wait).await
}

/// Reports the replicas that cannot serve or replicate, so that other brokers take over if they
/// can.
async fn report_conditions(broker: &Broker) {
    let mut images = broker.node.controller.subscribe();
    // True if the controller may still hold a report that is not empty.
    let mut is_reported = false;
    let mut was_paused = false;
    while is_reported || images.wait_for(|image| image.brokers().len() > 1).await.is_ok() {
        let interval = broker.config().node.broker_heartbeat_interval;
        let report = ReplicaConditions {
            id: broker.node.id,
            epoch: broker.epoch(),
            partitions: broker.partitions.replica_conditions(),
            // After a pause of this process, the responses may only be unread.
            stalled_leaders: if was_paused { Vec::new() } else { stalled_leaders(broker) },
        };
        let has_problems = !report.partitions.is_empty() || !report.stalled_leaders.is_empty();
        if has_problems || is_reported {
            let reply = broker.node.controller.submit_within(report, interval).await;
            is_reported = has_problems || !matches!(reply, Ok(Ok(())));
        }
        let began = Instant::now();
        let _ = timeout(interval, broker.partitions.events.conditions_changed.notified()).await;
        was_paused = began.elapsed() > 2 * interval;
    }
}

/// Returns the leaders that have not answered this broker's fetches for half a session timeout,
/// with their broker epochs. Records them for the operator too.
fn stalled_leaders(broker: &Broker) -> Vec<(NodeId, i64)> {
    let session = broker.config().node.broker_session_timeout;
    let limit = broker.node.peers.lease.silence_max().max(session / 2);
    let reasons = broker.partitions.following.stalled_leaders(limit);
    let image = broker.image();
    let mut stalled = Vec::new();
    for leader in reasons.keys().filter_map(|id| image.brokers().get(*id)) {
        stalled.push((leader.id, leader.epoch));
    }
    for leader in broker.node.peers.failures.replace(Symptom::StalledFetches, reasons) {
        warn!(%leader, "fetches from a leader have stalled; if it is running, check the network and its MTU");
    }
    stalled
}

/// Registers again, because the controller does not know this process: an operator has removed the
/// broker, or another process uses its id.
pub(super) async fn register_again(broker: &Broker, registration: &RegisterBroker) {
    match broker.node.controller.submit(registration.clone()).await {
        Ok(Ok(epoch)) => {
            info!(epoch, "re-registered with the controller");
            broker.node.peers.set_epoch(epoch);
        }
        Ok(Err(refusal)) => warn!(%refusal, "cannot re-register this broker"),
        Err(error) => warn!(%error, "cannot re-register this broker"),
    }
}
