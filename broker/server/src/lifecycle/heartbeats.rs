//! Heartbeats: tell the active controller that this broker is alive, in a cluster of several nodes.
//!
//! The broker registers as fenced, and is unfenced once it serves clients: from then on it may lead
//! partitions. A single broker sends no heartbeats.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::{
    ApiError, Heartbeat, HeartbeatReply, RegisterBroker, ReplicaConditions, SubmitError,
};
use platform::watch;
use protocol::ErrorCode;
use protocol::ids::NodeId;
use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use crate::Broker;
use crate::peers::failures::Symptom;
use crate::peers::lease::HeartbeatOutcome;
use crate::peers::recently_failed::LISTED_AFTER_HANDOVER;
use crate::replication::handovers::seal_remaining;

/// The pause after a heartbeat that failed, or that did not unfence the broker.
const SOON: Duration = Duration::from_millis(100);

/// The maximum time that a stopping broker waits for a controller that does not answer.
const CONTROLLER_WAIT_MAX: Duration = Duration::from_secs(5);

/// The maximum time that the controller may take to report on the handover. The controller may also
/// be shutting down.
const HAND_OVER_ANSWER_MAX: Duration = Duration::from_millis(500);

/// The interval at which a stopping broker asks whether its handovers have ended.
const HAND_OVER_LOOK: Duration = Duration::from_millis(20);

/// The time for which the broker keeps responding after it is fenced. Its clients learn the new
/// leaders from its responses (KIP-951), and the other brokers stop listing it.
const FAREWELL: Duration = LISTED_AFTER_HANDOVER.saturating_mul(2);

/// Runs until it is aborted. `serves` is true once clients are served.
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
    let mut logged = Logged::default();
    loop {
        if broker.node.controller.is_alone() {
            // No later heartbeat would clear a failure of the last one.
            let now = broker.node.platform.clock.instant();
            record_heartbeat(&broker, now, HeartbeatOutcome::Needless);
            if images.changed().await.is_err() {
                return;
            }
            continue;
        }
        let interval = broker.config().node.broker_heartbeat_interval;
        let caught_up = *serves.borrow_and_update();
        let sent = broker.node.platform.clock.instant();
        logged.disks(!broker.partitions.accepts_records());
        let answer = beat(&broker, caught_up, false, interval).await;
        let outcome = match answer {
            // The reply says only that the broker is not fenced. Its partitions can still be moved,
            // and with its ports blocked it would never find out.
            Ok(Ok(HeartbeatReply { fenced: false, .. })) => {
                if broker.node.controller.is_reachable(broker.config().node.broker_session_timeout)
                {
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
        logged.silence(broker.node.peers.is_unanswered());
        let pause = match answer {
            Ok(Ok(_)) if outcome == HeartbeatOutcome::Confirmed || !caught_up => interval,
            Ok(Err(refusal)) if refusal.code == ErrorCode::StaleBrokerEpoch => {
                register_again(&broker, &registration).await;
                SOON
            }
            Ok(_) | Err(_) => SOON,
        };
        // Send the next heartbeat at once when the broker starts serving clients.
        let _ = timeout(pause, serves.changed()).await;
    }
}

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
struct Logged {
    read_only: bool,
    silence: bool,
}

impl Logged {
    fn disks(&mut self, read_only: bool) {
        match (std::mem::replace(&mut self.read_only, read_only), read_only) {
            (false, true) => {
                warn!("no log dir is writable: asking other in-sync replicas to lead")
            }
            (true, false) => info!("the log dirs are writable again"),
            _ => {}
        }
    }

    fn silence(&mut self, is_unanswered: bool) {
        match (std::mem::replace(&mut self.silence, is_unanswered), is_unanswered) {
            (false, true) => warn!(
                "no controller is responding, or none can connect to this node: topics and leaders cannot change, and a leader takes records only while all its in-sync replicas fetch from it"
            ),
            (true, false) => info!("reconnected to a controller"),
            _ => {}
        }
    }
}

async fn beat(
    broker: &Broker,
    caught_up: bool,
    want_shut_down: bool,
    wait: Duration,
) -> Result<Result<HeartbeatReply, ApiError>, SubmitError> {
    // A broker that no longer receives the metadata would ignore new leaders, topics and ISRs.
    // Without a lease it turns clients away already, so the wait is shorter.
    let session = broker.config().node.broker_session_timeout;
    let stale_max =
        if broker.node.peers.lease.current().is_confirmed() { session } else { session / 3 };
    let want_fence = broker.node.controller.stale_for() >= Some(stale_max);
    let heartbeat = Heartbeat {
        id: broker.node.id,
        epoch: broker.epoch(),
        caught_up,
        want_fence,
        is_stopping: broker.queues.is_stopping(),
        want_shut_down,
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
        let has_any = !report.partitions.is_empty() || !report.stalled_leaders.is_empty();
        if has_any || is_reported {
            let reply = broker.node.controller.submit_within(report, interval).await;
            is_reported = has_any || !matches!(reply, Ok(Ok(())));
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

/// Waits for share groups, unless no other broker could take over from this one. The partitions in
/// which they hold no records are handed over meanwhile.
pub(super) async fn drain_queues(broker: &Broker) {
    let announce = async {
        // The regular heartbeats say so too, but the next one may be seconds away.
        let _ = beat(broker, true, false, HAND_OVER_ANSWER_MAX).await;
        std::future::pending().await
    };
    tokio::select! {
        // The first poll marks the broker as stopping.
        biased;
        () = broker.queues.drain(|| has_successor(broker) && !broker.node.peers.is_unanswered()) => {}
        () = announce => {}
    }
}

/// Hands over this broker's partitions where possible, and has it fenced.
pub(super) async fn hand_over(broker: &Broker) {
    if broker.node.controller.is_alone() {
        return;
    }
    broker.replication.is_shutting_down.store(true, Ordering::Relaxed);
    let is_fenced = await_fencing(broker).await;
    seal_remaining(&broker.replication);
    if is_fenced && has_successor(broker) {
        sleep(FAREWELL).await;
    }
}

/// Asks to shut down until the controller agrees. Returns false if it has not done so in time, or
/// if no other broker is left to take over.
async fn await_fencing(broker: &Broker) -> bool {
    // A handover waits a session timeout for its successor at most.
    let deadline =
        Instant::now() + broker.config().node.broker_session_timeout + CONTROLLER_WAIT_MAX;
    let mut answered_at = Instant::now();
    while has_successor(broker) {
        match beat(broker, true, true, HAND_OVER_ANSWER_MAX).await {
            Ok(Ok(HeartbeatReply { should_shut_down: true, .. })) | Ok(Err(_)) => return true,
            Ok(Ok(_)) => answered_at = Instant::now(),
            Err(_) => {}
        }
        if Instant::now() >= deadline || answered_at.elapsed() >= CONTROLLER_WAIT_MAX {
            warn!(
                "not all leaderships were handed over in time; stopping anyway. If other brokers take them over, records that were written with acks=1 and are not replicated yet may be lost"
            );
            return false;
        }
        sleep(HAND_OVER_LOOK).await;
    }
    false
}

/// Returns whether any other broker can take over. If all brokers stop together, the last ones have
/// no successor.
fn has_successor(broker: &Broker) -> bool {
    let image = broker.image();
    let others = image.brokers().iter().filter(|other| other.id != broker.node.id);
    others.into_iter().any(|other| other.may_lead())
}
