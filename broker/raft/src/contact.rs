//! Contact: an active controller that others cannot reach resigns, instead of fencing every broker.
//!
//! Raft pushes entries, so a leader keeps its quorum while only its outgoing connections work. Heartbeats come in, however, and all
//! sessions would expire. Each other voter therefore calls the leader regularly, as Kafka's voters do with their fetches (KIP-595).

use std::sync::Arc;
use std::time::Duration;

use engine::controller::Request;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use super::commit::hand_over;
use super::failure_detector::FailureDetector;
use super::message::{Message, Submit};
use super::network::Lane;
use super::state_machine::Raft;

/// The number of calls and checks in a session timeout.
const CHECKS: u32 = 12;

/// The times at which other nodes last reached this one. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contact(Arc<Mutex<Times>>);

#[derive(Debug, Default)]
struct Times {
    message: Option<Instant>,
    heartbeat: Option<Instant>,
}

impl Contact {
    pub(crate) fn note(&self, message: &Message) {
        let (mut times, now) = (self.0.lock(), Some(Instant::now()));
        times.message = now;
        if matches!(message, Message::Submit(Submit { request: Request::Heartbeat(_), .. })) {
            times.heartbeat = now;
        }
    }

    /// Returns whether all nodes, or all of several brokers, have fallen silent. If those brokers are dead, the successor never hears
    /// them, and fences them.
    fn is_lost(&self, brokers: usize, session: Duration) -> bool {
        let times = self.0.lock();
        let is_older = |time: Option<Instant>, age| time.is_some_and(|at| at.elapsed() >= age);
        is_older(times.message, session / 2)
            || (brokers > 1 && is_older(times.heartbeat, session * 2 / 3))
    }

    fn reset(&self) {
        *self.0.lock() = Times { message: Some(Instant::now()), heartbeat: None };
    }

    /// Calls the leader, or checks that others call this node. Runs for as long as the controller's loop.
    pub(crate) async fn watch(self, raft: Raft, peers: FailureDetector, session: Duration) {
        let FailureDetector { node, images, mut quorum, transport, .. } = peers;
        let votes = |now: &super::QuorumInfo| {
            now.voters.len() > 1 && now.voters.iter().any(|voter| voter.id == node)
        };
        while quorum.wait_for(votes).await.is_ok() {
            let leader = quorum.borrow().leading().cloned();
            let brokers = images.borrow().brokers().active().filter(|one| one.id != node).count();
            match leader {
                Some(leader) if leader.id != node => {
                    let message = Message::Describe.encode(Some(leader.directory_id), node);
                    let call = transport.call(&leader.endpoints, Lane::Urgent, message);
                    drop(timeout(session / 6, call).await);
                    self.reset();
                }
                Some(_) if !quorum.borrow().is_followed() => self.reset(),
                Some(_) if self.is_lost(brokers, session) => {
                    warn!("other nodes cannot reach this controller's listener; handing over");
                    hand_over(&raft).await;
                    self.reset();
                }
                Some(_) => {}
                None => self.reset(),
            }
            sleep(session / CHECKS).await;
        }
    }
}
