//! Check Quorum: an active controller that most voters cannot reach resigns, instead of fencing
//! their brokers.
//!
//! Raft pushes entries, so a leader keeps its quorum while only its outgoing connections work.
//! Brokers' heartbeats need incoming connections, however, so their sessions would expire. Each
//! other voter therefore calls the leader regularly, as Kafka's voters do with their fetches
//! (KIP-595), and the leader needs the calls of a majority (KIP-996 calls this Check Quorum).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::Request;
use parking_lot::Mutex;
use protocol::ids::NodeId;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::commit::transfer_leadership;
use super::failure_detector::FailureDetector;
use super::message::{Message, Submit};
use super::network::MessageClass;
use super::quorum::{QuorumInfo, ReplicaInfo};
use super::state_machine::Raft;

/// The number of calls and checks in a session timeout.
const CHECKS: u32 = 12;

/// The times at which other nodes last reached this one. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contact(Arc<Mutex<Times>>);

#[derive(Debug, Default)]
struct Times {
    /// The arrival of the last message from each voter.
    voters: BTreeMap<NodeId, Instant>,
    /// The last time at which the voters had no reason to call this node.
    reset: Option<Instant>,
    /// The arrival of the last heartbeat of a broker, since `reset`.
    heartbeat: Option<Instant>,
}

impl Contact {
    /// Records the arrival of a message. `voter` is its sender, if that is a voter.
    pub(crate) fn record(&self, voter: Option<NodeId>, message: &Message) {
        let mut times = self.0.lock();
        if let Some(voter) = voter {
            times.voters.insert(voter, Instant::now());
        }
        if matches!(message, Message::Submit(Submit { request: Request::Heartbeat(_), .. })) {
            times.heartbeat = Some(Instant::now());
        }
    }

    /// Returns whether a majority has reached this leader within the last two check intervals.
    pub(crate) fn is_recent(&self, quorum: &QuorumInfo, session: Duration) -> bool {
        self.has_majority(quorum, 2 * session / CHECKS)
    }

    /// Returns whether a voter has reached this node within this time.
    pub(crate) fn has_called(&self, voter: NodeId, within: Duration) -> bool {
        self.0.lock().voters.get(&voter).is_some_and(|at| at.elapsed() < within)
    }

    /// Returns whether this leader may extend the sessions of brokers. One that is about to resign
    /// must not, or their leases would outlast the sessions that its successor counts.
    pub(crate) fn may_confirm(&self, quorum: &QuorumInfo, session: Duration) -> bool {
        quorum.has_majority() && !self.lacks_majority_for(quorum, 2 * session / CHECKS)
    }

    /// Returns whether the voters that have reached this leader within this time are a majority
    /// with it.
    fn has_majority(&self, quorum: &QuorumInfo, within: Duration) -> bool {
        let times = self.0.lock();
        let mut count = 0;
        for voter in &quorum.voters {
            let is_recent = times.voters.get(&voter.id).is_some_and(|at| at.elapsed() < within);
            if is_recent || Some(voter.id) == quorum.leader {
                count += 1;
            }
        }
        count * 2 > quorum.voters.len()
    }

    /// Returns whether the voters have had this long to reach this leader, and most have not.
    fn lacks_majority_for(&self, quorum: &QuorumInfo, time: Duration) -> bool {
        let is_due = self.0.lock().reset.is_some_and(|at| at.elapsed() >= time);
        is_due && !self.has_majority(quorum, time)
    }

    /// Returns whether most voters, or all of several brokers, have stopped calling this leader. If
    /// those brokers are dead, the successor gets no heartbeats from them either, and fences them.
    fn is_lost(&self, quorum: &QuorumInfo, brokers: usize, session: Duration) -> bool {
        let heartbeat = self.0.lock().heartbeat;
        self.lacks_majority_for(quorum, session / 3)
            || (brokers > 1 && heartbeat.is_some_and(|at| at.elapsed() >= session * 2 / 3))
    }

    /// Returns the voter to hand over to: of those that this leader reaches, the one that has not
    /// reached it for the longest time. One that still does may be behind the same firewall.
    fn successor<'a>(&self, quorum: &'a QuorumInfo) -> Option<&'a ReplicaInfo> {
        let times = self.0.lock();
        let others = quorum.voters.iter().filter(|voter| Some(voter.id) != quorum.leader);
        let responsive = others.filter(|voter| voter.is_responsive());
        responsive.min_by_key(|voter| times.voters.get(&voter.id))
    }

    fn reset(&self) {
        let mut times = self.0.lock();
        times.reset = Some(Instant::now());
        times.heartbeat = None;
    }

    /// Calls the leader, or checks that others call this node. Runs for as long as the controller's
    /// loop.
    pub(crate) async fn watch(
        self,
        raft: Raft,
        failure_detector: FailureDetector,
        session: Duration,
    ) {
        let FailureDetector { node, images, quorum: mut quorums, transport, .. } = failure_detector;
        let votes = |quorum: &QuorumInfo| quorum.voters.len() > 1 && quorum.is_voter(node);
        while quorums.wait_for(votes).await.is_ok() {
            let quorum = quorums.borrow().clone();
            let brokers =
                images.borrow().brokers().active().filter(|broker| broker.id != node).count();
            let mut pause = session / CHECKS;
            if quorum.leader != Some(node) || !quorum.has_majority() {
                self.reset();
            } else if self.is_lost(&quorum, brokers, session) {
                warn!("other nodes cannot reach this controller's listener; handing over");
                if let Some(successor) = self.successor(&quorum) {
                    transfer_leadership(&raft, successor.directory_id).await;
                }
                // It may never learn of its successor, so it must not confirm heartbeats again as a
                // new leader would.
                self.0.lock().heartbeat = None;
                pause = session / 3;
            }
            let call_and_pause = async {
                if let Some(leader) = quorum.leading().filter(|leader| leader.id != node) {
                    let message = Message::Describe.encode(Some(leader.directory_id), node);
                    let call = transport.call(&leader.endpoints, MessageClass::Urgent, message);
                    drop(timeout(session / 6, call).await);
                }
                sleep(pause).await;
            };
            // A new leader expects a call soon, and the one to its predecessor may hang.
            tokio::select! {
                biased;
                changed = quorums.wait_for(|now| now.leader != quorum.leader) => {
                    // The controller's loop has panicked, and so could not abort this task.
                    if changed.is_err() {
                        return;
                    }
                    self.reset();
                }
                () = call_and_pause => {}
            }
        }
    }
}
