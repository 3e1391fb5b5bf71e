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
use super::start::ELECTION_MS;
use super::state_machine::Raft;

/// The number of calls and checks in a session timeout.
const CHECKS: u32 = 12;

/// The time after a leader's message in which no election can be due.
const REST: Duration = Duration::from_millis(ELECTION_MS.0 * 3 / 4);

/// The times at which other nodes last reached this one. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Contact(Arc<Mutex<Times>>);

#[derive(Debug, Default)]
struct Times {
    /// When the last message arrived or the timer was last reset, whichever is later.
    message: Option<Instant>,
    /// When the last message arrived. A reset does not change it.
    arrival: Option<Instant>,
    heartbeat: Option<Instant>,
    /// The arrival of the last message from a leader that Raft has accepted.
    leader: Option<Instant>,
}

impl Contact {
    pub(crate) fn note(&self, message: &Message) {
        let (mut times, now) = (self.0.lock(), Some(Instant::now()));
        times.message = now;
        times.arrival = now;
        if matches!(message, Message::Submit(Submit { request: Request::Heartbeat(_), .. })) {
            times.heartbeat = now;
        }
    }

    /// Notes that Raft has accepted a leader's message, which arrived at this time. A deposed leader must not count.
    pub(crate) fn note_leader(&self, arrived: Instant) {
        let mut times = self.0.lock();
        times.leader = times.leader.max(Some(arrived));
    }

    /// Returns the time for which a follower needs no ticks, since their only use for it is to start an election.
    pub(crate) fn rest_left(&self) -> Option<Duration> {
        let arrived = self.0.lock().leader?;
        REST.checked_sub(arrived.elapsed()).filter(|left| !left.is_zero())
    }

    /// Returns whether a message has arrived within the last two check intervals.
    pub(crate) fn is_recent(&self, session: Duration) -> bool {
        self.0.lock().arrival.is_some_and(|at| at.elapsed() < 2 * session / CHECKS)
    }

    /// Returns whether all nodes, or all of several brokers, have fallen silent. If those brokers are dead, the successor never hears
    /// them, and fences them.
    fn is_lost(&self, brokers: usize, session: Duration) -> bool {
        let times = self.0.lock();
        let is_older = |time: Option<Instant>, age| time.is_some_and(|at| at.elapsed() >= age);
        is_older(times.message, session / 3)
            || (brokers > 1 && is_older(times.heartbeat, session * 2 / 3))
    }

    fn reset(&self) {
        let mut times = self.0.lock();
        times.message = Some(Instant::now());
        times.heartbeat = None;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_follower_rests_after_a_message_of_the_leader_but_not_until_an_election_is_due() {
        let (contact, arrived) = (Contact::default(), Instant::now());
        assert_eq!(contact.rest_left(), None);
        contact.note_leader(arrived);
        sleep(contact.rest_left().expect("it rests")).await;
        assert_eq!(contact.rest_left(), None);
        assert!(arrived.elapsed() < Duration::from_millis(ELECTION_MS.0));
    }
}
