//! Tracks when other nodes were last heard from, to detect that this broker is cut off from all of them.
//!
//! The controllers fence a broker after a session timeout of silence, and elect other leaders for its partitions. A broker that the
//! network has cut off is not told about this. It notices only that no controller answers its heartbeats, and that no
//! replica fetches from it. Records that it appends then reach no replica, and a client that is connected to no other broker
//! would never learn of the new leaders.
//!
//! But if the silent nodes are dead, clients can read only from this broker. So it alternates: for one session timeout it redirects its
//! clients to the other brokers, and for the next three it serves the clients that come back. The redirect does not name a new leader. Even
//! if it named the right one, the client would not know the new leader epoch, and the old epoch could lead it back to this broker.
//!
//! A process that has ended is easier to detect: its port refuses connections. While all other brokers refuse connections, none of them can
//! be a leader, so this broker counts as the only one left rather than as cut off.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use arc_swap::ArcSwap;
use engine::machine::Instant;
use engine::partition::Silence;
use protocol::ids::NodeId;

/// The number of session timeouts in a cycle. During the first one, clients are redirected to other brokers.
const CYCLE_SESSIONS: u128 = 4;

/// Every fetch and every `acks=all` request consults it, so it has no lock.
#[derive(Debug, Default)]
pub(crate) struct IsolationDetector(ArcSwap<LastContact>);

#[derive(Clone, Debug, Default)]
struct LastContact {
    /// The time of the first heartbeat that no controller has answered; `None` if the last one was answered.
    unanswered_since: Option<Instant>,
    /// The send time of the last heartbeat that found this broker unfenced; `None` if it sends no heartbeats.
    confirmed_at: Option<Instant>,
    /// The time at which each replica last fetched from this broker, in nanoseconds.
    fetched_at: BTreeMap<NodeId, Arc<AtomicU64>>,
    /// The time at which all other brokers last refused connections.
    alone_at: Instant,
}

impl LastContact {
    /// Returns each replica with the time of its last fetch.
    fn fetches(&self) -> impl Iterator<Item = (NodeId, Instant)> {
        let instant = |nanos| Instant(Duration::from_nanos(nanos));
        self.fetched_at.iter().map(move |(replica, at)| (*replica, instant(at.load(Relaxed))))
    }
}

impl IsolationDetector {
    fn change(&self, change: impl Fn(&mut LastContact)) {
        self.0.rcu(|heard| {
            let mut next = LastContact::clone(heard);
            change(&mut next);
            next
        });
    }

    /// Records whether the heartbeat sent at this time was answered.
    pub(crate) fn tried(&self, sent: Instant, is_answered: bool) {
        self.change(|heard| {
            heard.unanswered_since =
                if is_answered { None } else { heard.unanswered_since.or(Some(sent)) };
        });
    }

    /// Records the send time of a heartbeat that found this broker unfenced, or `None` if no other node could fence it.
    pub(crate) fn confirm(&self, sent: Option<Instant>) {
        self.change(|heard| heard.confirmed_at = sent);
    }

    /// Returns whether the session may have expired. A process that was paused notices this before any heartbeat has failed.
    pub(crate) fn may_be_fenced(&self, now: Instant, session: Duration) -> bool {
        let heard = self.0.load();
        heard.confirmed_at.or(heard.unanswered_since).is_some_and(|at| now >= at.after(session))
    }

    /// Records that a replica has fetched.
    pub(crate) fn fetched(&self, replica: NodeId, now: Instant) {
        let nanos = now.0.as_nanos() as u64;
        match self.0.load().fetched_at.get(&replica) {
            Some(at) => at.store(nanos, Relaxed),
            None => self.change(|heard| {
                heard.fetched_at.insert(replica, Arc::new(AtomicU64::new(nanos)));
            }),
        }
    }

    /// Records that all other brokers refuse connections.
    pub(crate) fn note_alone(&self, now: Instant) {
        self.change(|heard| heard.alone_at = now);
    }

    /// Returns whether no controller has answered for the duration of `session`.
    pub(crate) fn is_unanswered(&self, now: Instant, session: Duration) -> bool {
        self.0.load().unanswered_since.is_some_and(|since| now >= since.after(session))
    }

    /// Returns how long this broker has been cut off, excluding the session timeout that the controllers wait before they fence it.
    pub(crate) fn lost_for(&self, now: Instant, session: Duration) -> Option<Duration> {
        let heard = self.0.load();
        let unanswered_since = heard.unanswered_since?;
        let fetched_at = heard.fetches().map(|(_, at)| at).max().unwrap_or_default();
        let lost = unanswered_since.max(fetched_at).max(heard.alone_at).after(session);
        (now >= lost).then(|| now.since(lost))
    }

    /// Returns whether clients should be redirected to other brokers now.
    pub(crate) fn redirects_clients(&self, now: Instant, session: Duration) -> bool {
        let phase = |lost: Duration| lost.as_millis() / session.as_millis().max(1) % CYCLE_SESSIONS;
        self.lost_for(now, session).is_some_and(|lost| phase(lost) == 0)
    }

    /// Returns the nodes that have been silent for longer than `silence_max`.
    pub(crate) fn silence(
        &self,
        now: Instant,
        silence_max: Duration,
        session: Duration,
    ) -> Silence {
        let is_cut_off = self.lost_for(now, session).is_some();
        let is_silent = |last: &Instant| now >= last.after(silence_max);
        let heard = self.0.load();
        let silent = heard.fetches().filter(|(_, fetched_at)| is_silent(fetched_at));
        Silence {
            replicas: silent.map(|(id, _)| id).collect(),
            controllers: heard.unanswered_since.as_ref().is_some_and(is_silent),
            is_cut_off,
            began: Instant(now.0.saturating_sub(silence_max)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: Duration = Duration::from_secs(9);
    const SILENCE_MAX: Duration = Duration::from_secs(2);

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    #[test]
    fn a_broker_is_cut_off_when_controllers_and_replicas_were_silent_for_a_session() {
        let detector = IsolationDetector::default();
        let is_lost = |now| detector.lost_for(at(now), SESSION).is_some();
        assert!(!is_lost(100), "a single broker sends no heartbeats");
        detector.tried(at(100), false);
        detector.tried(at(105), false);
        assert!(!is_lost(108) && is_lost(109));
        assert!(
            !detector.is_unanswered(at(108), SESSION) && detector.is_unanswered(at(109), SESSION)
        );
        detector.fetched(NodeId(2), at(104));
        assert!(!is_lost(112) && is_lost(113), "a replica fetched at 104");
        detector.tried(at(113), true);
        assert!(!is_lost(200));
    }

    #[test]
    fn a_paused_broker_may_be_fenced_although_no_heartbeat_has_failed() {
        let detector = IsolationDetector::default();
        detector.confirm(Some(at(10)));
        assert!(!detector.may_be_fenced(at(18), SESSION));
        assert!(
            detector.may_be_fenced(at(19), SESSION) && !detector.is_unanswered(at(19), SESSION)
        );
        detector.confirm(None);
        assert!(!detector.may_be_fenced(at(100), SESSION), "it is the only node");
    }

    #[test]
    fn a_broker_is_not_cut_off_while_all_others_refuse_connections() {
        let detector = IsolationDetector::default();
        detector.tried(at(0), false);
        detector.note_alone(at(60));
        assert!(detector.lost_for(at(68), SESSION).is_none());
        assert!(detector.lost_for(at(69), SESSION).is_some(), "one of them is back and silent");
    }

    #[test]
    fn clients_are_redirected_for_one_session_timeout_and_then_served_for_three() {
        let detector = IsolationDetector::default();
        detector.tried(at(0), false);
        let redirects =
            [8, 9, 17, 18, 44, 45, 54].map(|now| detector.redirects_clients(at(now), SESSION));
        assert_eq!(redirects, [false, true, true, false, false, true, false]);
    }

    #[test]
    fn replicas_that_have_stopped_fetching_are_silent() {
        let detector = IsolationDetector::default();
        detector.fetched(NodeId(2), at(10));
        detector.fetched(NodeId(3), at(11));
        detector.tried(at(11), false);
        let silence = detector.silence(at(12), SILENCE_MAX, SESSION);
        assert_eq!((silence.replicas, silence.controllers), (vec![NodeId(2)], false));
        let silence = detector.silence(at(13), SILENCE_MAX, SESSION);
        assert_eq!((silence.replicas, silence.controllers), (vec![NodeId(2), NodeId(3)], true));
        assert!(!silence.is_cut_off && detector.silence(at(20), SILENCE_MAX, SESSION).is_cut_off);
    }
}
