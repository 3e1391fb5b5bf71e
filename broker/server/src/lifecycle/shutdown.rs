//! Controlled shutdown: a stopping broker gives up its leaderships before it closes its listeners.
//!
//! 1. [`drain_queues`] lets share groups finish the records that they hold.
//! 2. [`hand_over`] sends heartbeats that announce the stop. The controller answers by naming a
//!    successor for each partition that a lasting broker can take, and the handovers do the rest.
//! 3. The broker seals the other partitions, and waits until their followers have all records.
//! 4. It asks to shut down. It now hands over to other stopping brokers too, and is then fenced.
//! 5. It keeps fetching for as long as leaders depend on it.
//!
//! Steps 3 and 5 are in [`stopping`], and need no controller. Each time limit is for a lack of
//! progress, so a broker stops if the controller or a successor is down, but not because it is slow.

use std::pin::pin;
use std::time::Duration;

use engine::controller::HeartbeatReply;
use engine::metadata::Anomaly;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::warn;

use super::heartbeats::{Phase, send_heartbeat};
use crate::Broker;
use crate::peers::recently_failed::LISTED_AFTER_HANDOVER;
use crate::replication::stopping::{self, ProgressTimer};

/// The maximum time that a stopping broker waits while no active controller is running.
const ELECTION_WAIT_MAX: Duration = Duration::from_secs(5);

/// The time after which a broker without any reply seals its partitions. Its followers may be
/// stopping too, and wait only for [`ELECTION_WAIT_MAX`].
const UNSEALED_WAIT_MAX: Duration = Duration::from_secs(3);

/// The interval at which a broker that waits for a reply checks whether one can still come.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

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
        let _ = send_heartbeat(broker, Phase::Serving, session_timeout(broker)).await;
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
    let replication = &broker.replication;
    replication.begin_shutdown();
    let mut outcome = repeat_heartbeats(broker, Phase::Serving).await;
    // A fenced broker leads nothing, so its followers must catch up first.
    let led = stopping::seal_all(replication);
    stopping::await_followers(replication).await;
    // A partition that it inherits later has no records of its own.
    stopping::warn_of_unreplicated(replication, &led);
    if outcome == Outcome::Done {
        outcome = repeat_heartbeats(broker, Phase::ShuttingDown).await;
    }
    let linger_until = Instant::now() + LINGER_AFTER_FENCING;
    match outcome {
        Outcome::Done if has_possible_successor(broker) => {
            stopping::await_removal_from_isrs(replication).await;
            stopping::await_leaders(replication).await;
            sleep_until(linger_until).await;
        }
        Outcome::Done | Outcome::NoSuccessor => stopping::await_followers(replication).await,
        Outcome::GivenUp => {
            warn!(
                "not all leaderships were handed over, because the controller or a successor does not respond; stopping anyway"
            );
            stopping::await_followers(replication).await;
            stopping::await_leaders(replication).await;
        }
    }
}

/// The way in which a phase of the stop has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    /// The handovers of the phase have ended.
    Done,
    /// No other broker is left to take over.
    NoSuccessor,
    /// The controller has not replied, or the handovers have made no progress.
    GivenUp,
}

/// Sends heartbeats until the handovers that they begin have ended.
async fn repeat_heartbeats(broker: &Broker, phase: Phase) -> Outcome {
    // A handover waits a session timeout for its successor, and then needs the controller.
    let stall_max = session_timeout(broker) + ELECTION_WAIT_MAX;
    let mut timer = ProgressTimer::new();
    let mut is_first = true;
    loop {
        let reply = match await_reply(broker, phase).await {
            Ok(reply) => reply,
            Err(outcome) => return outcome,
        };
        let is_done = match phase {
            Phase::ShuttingDown => reply.should_shut_down,
            Phase::Starting | Phase::Serving => reply.fenced || !is_handing_over(broker),
        };
        if is_done {
            return Outcome::Done;
        }
        if std::mem::take(&mut is_first) {
            stopping::seal_without_successor(&broker.replication);
        }
        // While another broker shuts down, its handovers are the progress that this one waits for.
        let others = (phase == Phase::ShuttingDown).then(|| count_handovers(broker));
        if timer.stalled_for((broker.replication.handover_progress(), others)) >= stall_max {
            return Outcome::GivenUp;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Sends a heartbeat until it is answered. A reply may take as long as a session lasts.
async fn await_reply(broker: &Broker, phase: Phase) -> Result<HeartbeatReply, Outcome> {
    let session = session_timeout(broker);
    let began = Instant::now();
    let mut reply = pin!(async {
        loop {
            match send_heartbeat(broker, phase, session).await {
                Ok(Ok(reply)) => return reply,
                // The controller does not know this process, so it leads nothing.
                Ok(Err(_)) => return HeartbeatReply { fenced: true, should_shut_down: true },
                Err(_) => sleep(POLL_INTERVAL).await,
            }
        }
    });
    let mut is_sealed = false;
    while has_possible_successor(broker) {
        if let Ok(reply) = timeout(CHECK_INTERVAL, &mut reply).await {
            return Ok(reply);
        }
        if !is_sealed && began.elapsed() >= UNSEALED_WAIT_MAX {
            is_sealed = true;
            stopping::seal_all(&broker.replication);
        }
        if began.elapsed() >= ELECTION_WAIT_MAX
            && (began.elapsed() >= session || !broker.node.controller.has_running_leader().await)
        {
            return Err(Outcome::GivenUp);
        }
    }
    Err(Outcome::NoSuccessor)
}

fn is_handing_over(broker: &Broker) -> bool {
    let image = broker.image();
    let mut handovers = image.topics().with_anomaly(Anomaly::HandingOver);
    handovers.any(|(_, _, partition)| partition.leader == Some(broker.node.id))
}

/// Returns the number of handovers in the whole cluster.
fn count_handovers(broker: &Broker) -> usize {
    broker.image().topics().state_index().with(Anomaly::HandingOver).count()
}

fn session_timeout(broker: &Broker) -> Duration {
    broker.config().node.broker_session_timeout
}

/// Returns whether any other broker can take over. If all brokers stop together, the last ones have
/// no successor.
fn has_possible_successor(broker: &Broker) -> bool {
    let image = broker.image();
    image.brokers().iter().any(|other| other.id != broker.node.id && other.may_lead())
}
