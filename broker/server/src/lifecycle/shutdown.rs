//! Controlled shutdown: a stopping broker gives up its leaderships before it closes its listeners.
//!
//! 1. [`drain_queues`] lets share groups finish the records that they hold.
//! 2. [`hand_over`] sends heartbeats that ask to shut down. The controller answers by naming a
//!    successor for each partition, and [`handovers`](crate::replication::handovers) does the rest.
//! 3. After the last handover, the controller fences the broker, and allows it to stop.
//!
//! Every wait has a time limit, so a broker stops even if the controller or a successor is down.

use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::controller::HeartbeatReply;
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::heartbeats::{Phase, send_heartbeat};
use crate::Broker;
use crate::peers::recently_failed::LISTED_AFTER_HANDOVER;
use crate::replication::handovers::seal_remaining;

/// The maximum time that a stopping broker waits for a controller that does not answer.
const CONTROLLER_WAIT_MAX: Duration = Duration::from_secs(5);

/// The maximum time that the controller may take to report on the handover. The controller may also
/// be shutting down.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);

/// The interval at which a stopping broker asks whether its handovers have ended.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The time for which the broker keeps responding after it is fenced. Its clients learn the new
/// leaders from its responses (KIP-951), and the other brokers stop listing it.
const LINGER_AFTER_FENCING: Duration = LISTED_AFTER_HANDOVER.saturating_mul(2);

/// Waits for share groups, unless no other broker could take over from this one. The partitions in
/// which they hold no records are handed over meanwhile.
pub(super) async fn drain_queues(broker: &Broker) {
    let announce = async {
        // The regular heartbeats say so too, but the next one may be seconds away.
        let _ = send_heartbeat(broker, Phase::Serving, REPLY_TIMEOUT).await;
        std::future::pending().await
    };
    tokio::select! {
        // The first poll marks the broker as stopping.
        biased;
        () = broker.queues.drain(|| has_possible_successor(broker) && !broker.node.peers.are_controllers_silent()) => {}
        () = announce => {}
    }
}

/// Hands over this broker's partitions where possible, and has it fenced.
pub(super) async fn hand_over(broker: &Broker) {
    if broker.node.controller.is_alone() {
        return;
    }
    // From now on, a seal is permanent, and no handover waits for share groups.
    broker.replication.is_shutting_down.store(true, Ordering::Relaxed);
    let is_fenced = await_fencing(broker).await;
    // A partition that still has no new leader must not acknowledge records that only it has.
    seal_remaining(&broker.replication);
    if is_fenced && has_possible_successor(broker) {
        sleep(LINGER_AFTER_FENCING).await;
    }
}

/// Asks to shut down until the controller agrees. Returns false if it has not done so in time, or
/// if no other broker is left to take over.
async fn await_fencing(broker: &Broker) -> bool {
    // A handover waits a session timeout for its successor at most.
    let deadline =
        Instant::now() + broker.config().node.broker_session_timeout + CONTROLLER_WAIT_MAX;
    let mut answered_at = Instant::now();
    while has_possible_successor(broker) {
        match send_heartbeat(broker, Phase::ShuttingDown, REPLY_TIMEOUT).await {
            Ok(Ok(HeartbeatReply { should_shut_down: true, .. })) => return true,
            // The controller does not know this process, so it leads nothing.
            Ok(Err(_)) => return true,
            Ok(Ok(_)) => answered_at = Instant::now(),
            Err(_) => {}
        }
        if Instant::now() >= deadline || answered_at.elapsed() >= CONTROLLER_WAIT_MAX {
            warn!(
                "not all leaderships were handed over in time; stopping anyway. If other brokers take them over, records that were written with acks=1 and are not replicated yet may be lost"
            );
            return false;
        }
        sleep(POLL_INTERVAL).await;
    }
    false
}

/// Returns whether any other broker can take over. If all brokers stop together, the last ones have
/// no successor.
fn has_possible_successor(broker: &Broker) -> bool {
    let image = broker.image();
    image.brokers().iter().any(|other| other.id != broker.node.id && other.may_lead())
}
