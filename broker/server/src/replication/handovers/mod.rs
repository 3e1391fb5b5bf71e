//! Handovers: the leader's part in a planned change of leader (docs/decisions/handovers.md).
//!
//! This is the leadership transfer of Raft (Ongaro's dissertation, section 3.10), applied to a
//! partition. A new leader that was elected at once could lack records that the old one has
//! acknowledged with `acks=1`. So a stop, an election, a reassignment and a full disk all take
//! these steps:
//!
//! 1. The controller names a *successor* in the metadata (`engine::controller::handovers`).
//! 2. The leader waits until share groups have finished the records that they hold, for
//!    `group.share.handover.timeout.ms` at most. Producers continue meanwhile.
//! 3. It *seals* the partition: it refuses records, so the end of the log stays fixed. The
//!    response, `NOT_LEADER_OR_FOLLOWER`, waits up to a second, to name the next leader.
//! 4. It waits until the successor has fetched up to that end, and no produce request waits for its
//!    acknowledgement, for `broker.session.timeout.ms` at most. A stopping broker waits for as long
//!    as the successor makes progress. No wait is for a follower that has gone [silent](SILENCE).
//! 5. It sends [`CompleteHandovers`], with the followers that have caught up.
//! 6. The controller moves the leadership. If no suitable follower has caught up, it cancels the
//!    handover instead, unless the leader is stopping.
//!
//! Either decision raises the partition epoch, and a seal lasts for only one partition epoch. The
//! request is a compare-and-swap on that epoch, so it is safe to repeat, and a delayed copy cannot
//! move a partition that has accepted records in a later epoch. The exception is a leader that no
//! controller has answered for a session timeout: it [ends the seal](handover::Handover::suspend) within the
//! epoch, so a delayed request can then lose records that were written with `acks=1`. A broker that
//! is shutting down keeps its partitions sealed, even if their handovers are cancelled.
//!
//! Many handovers go in steps. The busy partitions have the first steps to themselves, so that their
//! producers do not wait for the work on idle ones.
//!
//! The metadata is the only durable state. This task keeps just the times at which its waits began.

mod handover;
mod pending;

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::{CompleteHandovers, SealedPartition};
use tokio::time::{sleep, timeout};

pub(super) use self::handover::SILENCE;
use self::pending::PendingHandovers;
use super::Replication;

/// The maximum number of sealed partitions that wait for their successors at once, because their
/// producers wait for all of them.
const SEALED_MAX: usize = 1_000;

/// The first interval at which the progress of handovers is polled. It doubles while none ends.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(1);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(20);

/// The delay before a request that has failed is repeated.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

/// Drives all handovers of this broker. Runs until it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    // The reconciler signals this after each pass, so the partitions already have their new epochs.
    let mut reconciled = replication.partitions.registry.changed.subscribe();
    let mut handovers = PendingHandovers::new(&replication);
    let mut poll_interval = POLL_INTERVAL_MIN;
    let mut is_suspended = false;
    let mut has_new_metadata = true;
    loop {
        if has_new_metadata {
            handovers.update(&replication);
        }

        let is_controller_down = replication.node.peers.are_controllers_silent();
        if is_suspended != is_controller_down {
            is_suspended = is_controller_down;
            // Share groups pause for a handover only while it can end.
            replication.queues.wake_all();
        }

        if is_suspended {
            // Only a controller can end a handover. Without one, a sealed partition would refuse
            // records indefinitely.
            for handover in handovers.iter_mut() {
                handover.suspend();
            }
        } else {
            let ready = advance_all(&replication, &mut handovers);
            if !ready.is_empty() {
                request_completion(&replication, ready).await;
                handovers.update(&replication);
                poll_interval = POLL_INTERVAL_MIN;
            }
        }

        // Neither followers nor share groups notify this task of their progress, so it polls while
        // there are handovers.
        has_new_metadata = if handovers.is_empty() {
            reconciled.changed().await.is_ok()
        } else {
            timeout(poll_interval, reconciled.changed()).await.is_ok()
        };
        if has_new_metadata {
            poll_interval = POLL_INTERVAL_MIN;
        } else {
            poll_interval = POLL_INTERVAL_MAX.min(2 * poll_interval);
        }
    }
}

/// Takes steps 2 to 4 for each handover. Returns the partitions that are ready for step 5.
fn advance_all(
    replication: &Replication,
    handovers: &mut PendingHandovers,
) -> Vec<SealedPartition> {
    begin_step(replication, handovers);
    let mut ready = Vec::new();
    for handover in handovers.iter_mut().filter(|handover| handover.sealed_at.is_some()) {
        let state = handover.seal(replication);
        if let Some(partition) = handover.check_successor(replication, state) {
            ready.push(partition);
        }
    }
    ready
}

/// Chooses the next partitions to seal, the busiest first.
fn begin_step(replication: &Replication, handovers: &mut PendingHandovers) {
    let mut sealed = 0;
    let mut has_busy_step = false;
    let mut waiting = Vec::new();
    for handover in handovers.iter_mut() {
        match handover.sealed_at {
            Some(at) => {
                sealed += 1;
                // A busy partition whose successor is slow must not hold up all idle ones.
                has_busy_step |= handover.recent_bytes > 0 && at.elapsed() < SILENCE;
            }
            None => waiting.push(handover),
        }
    }
    debug_assert!(sealed <= SEALED_MAX, "only this function seals, and within the limit");
    // If all partitions fit into one step, the idle ones need not wait for the busy ones.
    let needs_steps = sealed + waiting.len() > SEALED_MAX;
    // The sort is stable. Neighbours by name share the parts of the image that a change copies.
    waiting.sort_by_key(|handover| Reverse(handover.recent_bytes));
    for handover in waiting {
        let is_busy = handover.recent_bytes > 0;
        if sealed >= SEALED_MAX || (needs_steps && has_busy_step && !is_busy) {
            return;
        }
        if handover.waits_for_sign_of_life(replication) {
            has_busy_step |= is_busy && handover.began.elapsed() < SILENCE;
            continue;
        }
        if handover.waits_for_share_groups(replication) {
            continue;
        }
        handover.begin_seal();
        has_busy_step |= is_busy;
        sealed += 1;
    }
}

/// Asks the controller to move these leaderships (step 5). The partitions stay sealed if that
/// fails, because the request may still take effect. The next iteration repeats it for those
/// whose successor has caught up. The others wait for it once more, with a new time limit.
async fn request_completion(replication: &Replication, partitions: Vec<SealedPartition>) {
    let node = &replication.node;
    let request = CompleteHandovers { id: node.id, epoch: node.epoch(), partitions };
    // A slow controller would drop a request with a short time limit, however often it is sent. A
    // successful call returns once this broker's metadata has the decision.
    let reply = node.controller.submit_within(request, node.config().node.broker_session_timeout);
    let is_down = async {
        while !node.peers.are_controllers_silent() {
            sleep(RETRY_BACKOFF).await;
        }
    };
    tokio::select! {
        biased;
        reply = reply => if !matches!(reply, Ok(Ok(()))) {
            sleep(RETRY_BACKOFF).await;
        },
        () = is_down => {}
    }
}
