//! Heartbeats: tell the active controller that this broker is alive, in a cluster of several nodes.
//!
//! The broker registers as fenced, and is unfenced once it serves clients: from then on it may lead partitions. A
//! single broker sends no heartbeats.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::{
    ApiError, Heartbeat, HeartbeatReply, RegisterBroker, ReplicaConditions, SubmitError,
};
use platform::watch;
use protocol::ErrorCode;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::Broker;

/// The pause after a heartbeat that failed, or that did not unfence the broker.
const SOON: Duration = Duration::from_millis(100);

/// The maximum time that a stopping broker waits for other brokers to take over. Without a majority of controllers, they never do.
const HAND_OVER_MAX: Duration = Duration::from_secs(5);

/// The maximum time that the controller may take to report on the handover. The controller may also be shutting down.
const HAND_OVER_ANSWER_MAX: Duration = Duration::from_millis(500);

/// The interval at which a stopping broker asks whether the handover is complete.
const HAND_OVER_LOOK: Duration = Duration::from_millis(20);

/// The time for which the broker keeps responding after the handover, so that its clients learn the new
/// leaders from its responses (KIP-951) without a metadata request.
const FAREWELL: Duration = Duration::from_millis(250);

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
    let mut images = broker.controller.subscribe();
    let mut logged = Logged::default();
    loop {
        if broker.controller.is_alone() {
            // No later heartbeat would clear a failure of the last one.
            broker.peers.isolation.tried(broker.platform.clock.instant(), true);
            broker.peers.isolation.confirm(None);
            if images.changed().await.is_err() {
                return;
            }
            continue;
        }
        let interval = broker.config().node.broker_heartbeat_interval;
        let caught_up = *serves.borrow_and_update();
        let sent = broker.platform.clock.instant();
        logged.disks(!broker.partitions.takes_records());
        let answer = beat(&broker, caught_up, false, interval).await;
        broker.peers.isolation.tried(sent, answer.is_ok());
        if matches!(answer, Ok(Ok(HeartbeatReply { fenced: false, .. }))) {
            broker.peers.isolation.confirm(Some(sent));
        }
        if answer.is_err() && broker.peers.is_last_alive().await {
            broker.peers.isolation.note_alone(broker.platform.clock.instant());
        }
        logged.silence(broker.peers.is_unanswered());
        let pause = match answer {
            Ok(Ok(HeartbeatReply { fenced, .. })) if !fenced || !caught_up => interval,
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
                "no controller is responding: leaders keep serving, but topics and leaders cannot change"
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
    let (id, epoch, read_only) =
        (broker.node_id, broker.epoch(), !broker.partitions.takes_records());
    // A broker that no longer receives the metadata would ignore new leaders, topics and ISRs.
    let want_fence =
        broker.controller.stale_for() >= Some(broker.config().node.broker_session_timeout);
    let heartbeat = Heartbeat { id, epoch, caught_up, want_fence, want_shut_down, read_only };
    broker.controller.submit_within(heartbeat, wait).await
}

/// Reports the replicas that cannot serve, so that other brokers take over their partitions if they can.
async fn report_conditions(broker: &Broker) {
    let mut images = broker.controller.subscribe();
    // True if the controller may still hold a report that names replicas.
    let mut is_reported = false;
    while is_reported || images.wait_for(|image| image.brokers().len() > 1).await.is_ok() {
        let interval = broker.config().node.broker_heartbeat_interval;
        let (id, epoch, partitions) =
            (broker.node_id, broker.epoch(), broker.partitions.replica_conditions());
        let has_any = !partitions.is_empty();
        if has_any || is_reported {
            let report = ReplicaConditions { id, epoch, partitions };
            let reply = broker.controller.submit_within(report, interval).await;
            is_reported = has_any || !matches!(reply, Ok(Ok(())));
        }
        let _ = timeout(interval, broker.partitions.events.conditions_changed.notified()).await;
    }
}

/// Registers again, because the controller does not know this process: an operator has removed the broker, or another process uses its id.
pub(super) async fn register_again(broker: &Broker, registration: &RegisterBroker) {
    match broker.controller.submit(registration.clone()).await {
        Ok(Ok(epoch)) => {
            info!(epoch, "re-registered with the controller");
            broker.peers.set_epoch(epoch);
        }
        Ok(Err(refusal)) => warn!(%refusal, "cannot re-register this broker"),
        Err(error) => warn!(%error, "cannot re-register this broker"),
    }
}

/// Waits for share groups, unless no other broker could take over from this one.
pub(super) async fn drain_queues(broker: &Broker) {
    broker.drain_queues(|| has_successor(broker) && !broker.peers.is_unanswered()).await;
}

/// Hands over the leadership of this broker's partitions to other brokers, where possible.
pub(super) async fn hand_over(broker: &Broker) {
    if broker.controller.is_alone() {
        return;
    }
    let handed_over = async {
        while has_successor(broker) {
            match beat(broker, true, true, HAND_OVER_ANSWER_MAX).await {
                Ok(Ok(HeartbeatReply { should_shut_down: true, .. })) | Ok(Err(_)) => return,
                Ok(Ok(_)) | Err(_) => sleep(HAND_OVER_LOOK).await,
            }
        }
    };
    match timeout(HAND_OVER_MAX, handed_over).await {
        Ok(()) if has_successor(broker) => sleep(FAREWELL).await,
        Ok(()) => {}
        Err(_) => warn!("not all leaderships were handed over in time; stopping anyway"),
    }
}

/// Returns whether any other broker can take over. If all brokers stop together, the last ones have no successor.
fn has_successor(broker: &Broker) -> bool {
    let image = broker.image();
    let others = image.brokers().iter().filter(|other| other.id != broker.node_id);
    others.into_iter().any(|other| other.may_lead())
}
