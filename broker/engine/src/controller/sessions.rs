//! Sessions: the deadline for each broker's next heartbeat. Soft state, lost when the active
//! controller changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::ids::NodeId;

use crate::machine::Instant;
use crate::metadata::Brokers;

/// The sessions of the brokers.
#[derive(Clone, Debug)]
pub struct Sessions {
    timeout: Duration,
    /// The broker in the controller's own process. Its session starts only with its first
    /// heartbeat, as a standalone broker sends none.
    local: Option<NodeId>,
    expiry: BTreeMap<NodeId, Instant>,
    /// The brokers whose session was extended by [`Self::extend_after_pause`] since their last
    /// heartbeat.
    extended: BTreeSet<NodeId>,
    has_begun: bool,
    /// The node of the previous active controller, and when it was last heard from.
    previous_controller: Option<(NodeId, Instant)>,
}

impl Sessions {
    /// Creates an empty set of sessions.
    pub fn new(timeout: Duration, local: Option<NodeId>) -> Self {
        Self {
            timeout,
            local,
            expiry: BTreeMap::new(),
            extended: BTreeSet::new(),
            has_begun: false,
            previous_controller: None,
        }
    }

    /// Records that the previous active controller was on node `id`, which was last heard from at
    /// `last_contact`.
    pub fn set_previous_controller(&mut self, id: NodeId, last_contact: Instant) {
        self.previous_controller = Some((id, last_contact));
    }

    /// Starts the sessions under a new controller. Does nothing after the first call. Returns
    /// whether this was the first call.
    ///
    /// The last heartbeats went to the previous controller, so the sessions of the brokers that are
    /// not fenced are measured from its last message, or else from now. Each broker still gets
    /// three quarters of a session timeout to find this controller; the one on the node of the
    /// previous controller, which has probably failed, gets half.
    pub fn begin(&mut self, now: Instant, brokers: &Brokers) -> bool {
        if std::mem::replace(&mut self.has_begun, true) {
            return false;
        }
        for broker in brokers.active() {
            self.start_session(now, broker.id);
            if let Some((previous, last_contact)) = self.previous_controller
                && let Some(expiry) = self.expiry.get_mut(&broker.id)
            {
                let grace =
                    if broker.id == previous { self.timeout / 2 } else { self.timeout * 3 / 4 };
                *expiry = last_contact.after(self.timeout).max(now.after(grace));
            }
        }
        true
    }

    /// Starts the session of a broker that has not sent a heartbeat yet.
    pub fn start_session(&mut self, now: Instant, id: NodeId) {
        if self.local != Some(id) {
            self.record_heartbeat(now, id);
        }
    }

    /// Extends the session after a heartbeat.
    pub fn record_heartbeat(&mut self, now: Instant, id: NodeId) {
        self.expiry.insert(id, now.after(self.timeout));
        self.extended.remove(&id);
    }

    /// Records that the controller was busy, and could not handle heartbeats, from `since` until
    /// `now`. After a long time, each broker gets half a session to send one. It gets that only
    /// once, so that a stream of costly requests cannot keep a dead broker alive.
    pub fn extend_after_pause(&mut self, since: Instant, now: Instant) {
        if now.since(since) < self.timeout / 4 {
            return;
        }
        let until = now.after(self.timeout / 2);
        for (id, expiry) in &mut self.expiry {
            if *expiry < until && self.extended.insert(*id) {
                *expiry = until;
            }
        }
    }

    /// Ends the session of a broker that is fenced or unregistered.
    pub fn forget(&mut self, id: NodeId) {
        self.expiry.remove(&id);
        self.extended.remove(&id);
    }

    /// Returns whether the broker has a session that has not expired.
    pub fn is_alive(&self, now: Instant, id: NodeId) -> bool {
        self.expiry.get(&id).is_some_and(|expiry| now < *expiry)
    }

    /// Removes and returns the brokers whose session has expired.
    pub fn expire(&mut self, now: Instant) -> Vec<NodeId> {
        let ended: Vec<NodeId> =
            self.expiry.iter().filter(|(_, expiry)| **expiry <= now).map(|(id, _)| *id).collect();
        for id in ended.iter() {
            self.forget(*id);
        }
        ended
    }

    /// Returns when the next session expires.
    pub fn first_expiry(&self) -> Option<Instant> {
        self.expiry.values().min().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_controller_fences_only_the_broker_that_stays_silent_afterwards() {
        let at = |seconds| Instant::default().after(Duration::from_secs(seconds));
        let mut sessions = Sessions::new(Duration::from_secs(8), None);
        sessions.record_heartbeat(at(0), NodeId(1));
        sessions.record_heartbeat(at(0), NodeId(2));
        sessions.extend_after_pause(at(1), at(20));
        assert!(sessions.expire(at(21)).is_empty());
        sessions.record_heartbeat(at(21), NodeId(1));
        sessions.extend_after_pause(at(22), at(40));
        assert_eq!(sessions.expire(at(41)), [NodeId(2)]);
    }
}
