//! Tracks this broker's [`Lease`]: when the controller last confirmed it, and which brokers still
//! fetch from it (docs/decisions/leases.md).
//!
//! Without a lease, a broker refuses writes for as long as that lasts. Reads are different, because
//! it cannot tell a network partition from the failure of all other nodes, after which clients can
//! read only here. So it alternates: for one session timeout it [redirects](Redirect) its clients
//! to the other brokers, and for the next one it serves the readers that come back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use arc_swap::ArcSwap;
use config::BrokerConfig;
use engine::machine::Instant;
use engine::metadata::Partition;
use engine::partition::{Lease, UnreachableNodes};
use platform::Clock;
use protocol::ids::NodeId;
use raft::CHECK_QUORUM_TIMEOUT;

/// The extra time that a replica or a controller gets after its next message is due.
const SILENCE_MIN: Duration = Duration::from_secs(1);

/// The expiry of a broker that no other node can fence, or that has not been unfenced yet.
const NEVER: u64 = u64::MAX;

/// The state of the lease. Every produce request reads it, so it has no lock.
#[derive(Debug)]
pub(crate) struct LeaseTracker {
    me: NodeId,
    clock: Clock,
    /// `broker.session.timeout.ms`.
    session: Duration,
    /// The time for which a confirmed heartbeat extends the lease, from its sending.
    duration: Duration,
    /// The time without a message after which a node counts as silent.
    silence_max: Duration,
    /// The end of the lease in nanoseconds, or [`NEVER`].
    expires_at: AtomicU64,
    contacts: ArcSwap<Contacts>,
}

#[derive(Clone, Debug, Default)]
struct Contacts {
    /// The time of the first heartbeat that no controller has answered; `None` if the last one was.
    unanswered_since: Option<Instant>,
    /// True if the last heartbeat had the outcome [`HeartbeatOutcome::Unreachable`].
    is_unreachable: bool,
    /// The time at which each broker last fetched from this one, in nanoseconds.
    fetched_at: BTreeMap<NodeId, Arc<AtomicU64>>,
    /// The time at which all other brokers last refused connections.
    alone_at: Instant,
}

impl Contacts {
    /// Returns each follower with the time of its last fetch.
    fn fetches(&self) -> impl Iterator<Item = (NodeId, Instant)> {
        self.fetched_at.iter().map(|(id, at)| (*id, from_nanos(at.load(Relaxed))))
    }
}

/// The outcome of a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HeartbeatOutcome {
    /// The controller has extended the session.
    Confirmed,
    /// The controller has fenced this broker, or does not know its process.
    Fenced,
    /// No controller has answered.
    Unanswered,
    /// The controller has answered, but the controllers cannot connect to this node. It counts as
    /// no answer.
    Unreachable,
    /// No heartbeat was sent, because the cluster has only one node.
    SingleNode,
}

impl LeaseTracker {
    pub(crate) fn new(config: &BrokerConfig, clock: Clock) -> Self {
        let session = config.node.broker_session_timeout;
        // A follower always has a fetch pending, which is answered after
        // `replica.fetch.wait.max.ms` at the latest. A slow network needs a longer session timeout,
        // and this limit grows with it.
        let fetches = 2 * config.replication.replica_fetch_wait_max + SILENCE_MIN;
        // An active controller that is cut off itself still confirms heartbeats for a moment, while
        // its successor already counts the session. The lease must still span several heartbeats.
        let slack = session.saturating_sub(config.node.broker_heartbeat_interval);
        let margin = CHECK_QUORUM_TIMEOUT.min(slack / 3);
        Self {
            me: config.cluster.node_id,
            clock,
            session,
            duration: session - margin,
            silence_max: fetches.max(session / 3),
            expires_at: AtomicU64::new(NEVER),
            contacts: ArcSwap::default(),
        }
    }

    /// Records the outcome of the heartbeat that was sent at this time.
    pub(crate) fn record_heartbeat(&self, sent: Instant, outcome: HeartbeatOutcome) {
        self.change(|contacts| {
            contacts.is_unreachable = outcome == HeartbeatOutcome::Unreachable;
            contacts.unanswered_since = match outcome {
                HeartbeatOutcome::Unanswered | HeartbeatOutcome::Unreachable => {
                    contacts.unanswered_since.or(Some(sent))
                }
                _ => None,
            };
        });
        // Only the heartbeat task writes it, so this needs no compare-and-swap.
        let before = self.expires_at.load(Relaxed);
        let expires_at = match outcome {
            HeartbeatOutcome::Confirmed => to_nanos(sent.after(self.duration)),
            HeartbeatOutcome::SingleNode => NEVER,
            // A broker that is starting has no roles yet, and gets them before the next reply.
            HeartbeatOutcome::Fenced if before == NEVER => NEVER,
            HeartbeatOutcome::Fenced => before.min(to_nanos(sent)),
            // The reply that has unfenced this broker may have been lost.
            HeartbeatOutcome::Unanswered | HeartbeatOutcome::Unreachable => {
                before.min(to_nanos(sent.after(self.duration)))
            }
        };
        self.expires_at.store(expires_at, Relaxed);
    }

    /// Records that a follower has fetched.
    pub(crate) fn record_fetch(&self, follower: NodeId) {
        let nanos = to_nanos(self.clock.instant());
        match self.contacts.load().fetched_at.get(&follower) {
            Some(at) => at.store(nanos, Relaxed),
            None => self.change(|contacts| {
                contacts.fetched_at.insert(follower, Arc::new(AtomicU64::new(nanos)));
            }),
        }
    }

    /// Returns the time since a follower's last fetch, unless it has never fetched.
    pub(crate) fn silent_for(&self, follower: NodeId) -> Option<Duration> {
        let fetched_at = from_nanos(self.contacts.load().fetched_at.get(&follower)?.load(Relaxed));
        Some(self.clock.instant().since(fetched_at))
    }

    /// Records that all other brokers refuse connections.
    pub(crate) fn record_alone(&self) {
        self.change(|contacts| contacts.alone_at = self.clock.instant());
    }

    /// Returns the lease as it is now. A process that was paused notices the expiry before any
    /// heartbeat has failed.
    pub(crate) fn current(&self) -> Lease {
        if self.expired_for().is_none() {
            return Lease::Confirmed;
        }
        let contacts = self.contacts.load();
        let mut fetching = Vec::new();
        // Fetches stand in for the lease only while no controller answers. After a pause of this
        // process, they are outdated.
        if contacts.unanswered_since.is_some() {
            for (id, at) in contacts.fetches() {
                if !self.is_silent_since(at) {
                    fetching.push(id);
                }
            }
        }
        Lease::Expired { fetching }
    }

    /// Returns the lease that applies to reads.
    pub(crate) fn for_reads(&self) -> Lease {
        if self.redirects_readers() { self.current() } else { Lease::Confirmed }
    }

    /// Returns the information for redirecting clients, during the periods in which they are
    /// redirected.
    pub(crate) fn redirect(&self) -> Option<Redirect> {
        let Lease::Expired { fetching } = self.for_reads() else { return None };
        // Brokers that had stopped fetching before the last confirmation do not indicate a network
        // partition.
        let expiry = from_nanos(self.expires_at.load(Relaxed));
        let mut not_fetching = Vec::new();
        for (id, at) in self.contacts.load().fetches() {
            if !fetching.contains(&id) && at.after(self.duration + self.silence_max) >= expiry {
                not_fetching.push(id);
            }
        }
        Some(Redirect { me: self.me, fetching, not_fetching })
    }

    /// Returns the time since the first heartbeat that no controller has answered, unless the last
    /// one was answered.
    pub(crate) fn unanswered_for(&self) -> Option<Duration> {
        let since = self.contacts.load().unanswered_since?;
        Some(self.clock.instant().since(since))
    }

    /// Returns whether the controllers could not connect to this node when they answered its last
    /// heartbeat.
    pub(crate) fn is_unreachable(&self) -> bool {
        self.contacts.load().is_unreachable
    }

    /// Returns whether no other node has been heard from for a session timeout, although some may
    /// be running.
    pub(crate) fn is_cut_off(&self) -> bool {
        let contacts = self.contacts.load();
        let Some(mut last_contact) = contacts.unanswered_since else { return false };
        for (_, at) in contacts.fetches() {
            last_contact = last_contact.max(at);
        }
        self.clock.instant() >= last_contact.max(contacts.alone_at).after(self.session)
    }

    /// Returns the nodes that are silent. Records that depend on them cannot be acknowledged soon.
    pub(crate) fn unreachable_nodes(&self) -> UnreachableNodes {
        let now = self.clock.instant();
        let is_silent = |last: Instant| now >= last.after(self.silence_max);
        let contacts = self.contacts.load();
        let silent = contacts.fetches().filter(|(_, fetched_at)| is_silent(*fetched_at));
        UnreachableNodes {
            replicas: silent.map(|(id, _)| id).collect(),
            controllers: contacts.unanswered_since.is_some_and(is_silent),
            began: Instant(now.0.saturating_sub(self.silence_max)),
        }
    }

    /// Returns the time without a message after which a node counts as silent.
    pub(crate) fn silence_max(&self) -> Duration {
        self.silence_max
    }

    fn expired_for(&self) -> Option<Duration> {
        let expires_at = self.expires_at.load(Relaxed);
        // This saves a single broker from reading the clock.
        if expires_at == NEVER {
            return None;
        }
        self.clock.instant().0.checked_sub(from_nanos(expires_at).0)
    }

    fn redirects_readers(&self) -> bool {
        let Some(mut elapsed) = self.expired_for() else { return false };
        // A follower stops fetching when it has a new leader. Readers must then be redirected for a
        // whole period.
        let now = self.clock.instant();
        for (_, fetched_at) in self.contacts.load().fetches() {
            if self.is_silent_since(fetched_at) {
                elapsed = elapsed.min(now.since(fetched_at.after(self.silence_max)));
            }
        }
        (elapsed.as_millis() / self.session.as_millis().max(1)).is_multiple_of(2)
    }

    fn is_silent_since(&self, time: Instant) -> bool {
        self.clock.instant() >= time.after(self.silence_max)
    }

    fn change(&self, change: impl Fn(&mut Contacts)) {
        self.contacts.rcu(|contacts| {
            let mut next = Contacts::clone(contacts);
            change(&mut next);
            next
        });
    }
}

fn to_nanos(time: Instant) -> u64 {
    time.0.as_nanos() as u64
}

fn from_nanos(nanos: u64) -> Instant {
    Instant(Duration::from_nanos(nanos))
}

/// The two sides of a network partition, as a broker without a lease sees them. It must not name
/// the brokers on its own side either: their metadata is as old as its own, and they would send the
/// clients back to it.
#[derive(Debug)]
pub(crate) struct Redirect {
    me: NodeId,
    /// The brokers that still fetch from this one.
    fetching: Vec<NodeId>,
    /// The brokers that have stopped doing so since the last confirmation.
    not_fetching: Vec<NodeId>,
}

impl Redirect {
    /// Returns whether the leader in this broker's metadata may have been replaced.
    pub(crate) fn may_be_replaced(&self, partition: &Partition) -> bool {
        let Some(leader) = partition.leader else { return false };
        let complete = partition.isr.iter().chain(partition.eligible.iter()).copied();
        let mut candidates = complete.filter(|id| *id != leader);
        if leader == self.me {
            return !Lease::Expired { fetching: self.fetching.clone() }.excludes(candidates);
        }
        self.fetching.contains(&leader) && candidates.any(|id| self.not_fetching.contains(&id))
    }

    /// Returns whether a broker is on this one's side.
    pub(crate) fn is_on_this_side(&self, id: NodeId) -> bool {
        id == self.me || self.fetching.contains(&id)
    }

    /// Returns whether half of the followers have gone, so that the other side probably has the
    /// quorum. A broker without followers cannot tell, and assumes so: it would name replaced
    /// leaders for ever.
    pub(crate) fn is_minority(&self) -> bool {
        self.not_fetching.len() >= self.fetching.len()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::HeartbeatOutcome::{Confirmed, Fenced, SingleNode, Unanswered};
    use super::*;

    /// Returns the tracker of a broker with the default timeouts, whose heartbeat was just
    /// confirmed.
    fn confirmed() -> LeaseTracker {
        let tracker = LeaseTracker::new(&BrokerConfig::default(), Clock::system());
        record(&tracker, Confirmed);
        tracker
    }

    fn record(tracker: &LeaseTracker, outcome: HeartbeatOutcome) {
        tracker.record_heartbeat(tracker.clock.instant(), outcome);
    }

    async fn wait(seconds: u64) {
        sleep(Duration::from_secs(seconds)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_ends_before_the_session_or_when_the_broker_is_fenced() {
        let tracker = confirmed();
        wait(6).await;
        assert!(tracker.current().is_confirmed());
        wait(1).await;
        assert!(!tracker.current().is_confirmed(), "no heartbeat has to fail for that");
        record(&tracker, Confirmed);
        record(&tracker, Fenced);
        assert!(!tracker.current().is_confirmed());
        record(&tracker, SingleNode);
        wait(100).await;
        assert!(tracker.current().is_confirmed(), "it is the only node");
    }

    #[tokio::test(start_paused = true)]
    async fn recent_fetches_stand_in_for_the_lease_only_while_no_controller_answers() {
        let tracker = confirmed();
        tracker.record_fetch(NodeId(7));
        wait(10).await;
        tracker.record_fetch(NodeId(8));
        assert_eq!(tracker.current(), Lease::Expired { fetching: Vec::new() });
        record(&tracker, Unanswered);
        assert_eq!(tracker.current(), Lease::Expired { fetching: vec![NodeId(8)] });
        assert_eq!(tracker.unreachable_nodes().replicas, [NodeId(7)]);
        assert_eq!(tracker.redirect().expect("it redirects").not_fetching, [NodeId(7)]);
    }

    #[tokio::test(start_paused = true)]
    async fn readers_are_redirected_and_served_for_one_session_timeout_each() {
        let tracker = confirmed();
        for is_redirected in [false, true, false, true] {
            assert_eq!(tracker.redirect().is_some(), is_redirected);
            wait(9).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn readers_are_redirected_for_a_whole_period_after_a_follower_has_left() {
        let tracker = confirmed();
        wait(14).await;
        tracker.record_fetch(NodeId(7));
        wait(10).await;
        assert!(
            tracker.redirect().is_some(),
            "the lease has expired 17 s ago, and the follower has left 7 s ago"
        );
        wait(3).await;
        assert!(tracker.redirect().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_broker_does_not_count_as_cut_off_while_all_others_refuse_connections() {
        let tracker = confirmed();
        record(&tracker, Unanswered);
        wait(60).await;
        tracker.record_alone();
        assert!(!tracker.is_cut_off());
        wait(9).await;
        assert!(tracker.is_cut_off(), "one of them is back and silent");
    }
}
