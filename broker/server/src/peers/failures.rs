//! The failures of this broker's connections to other nodes, for `doctor` and the console.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use protocol::extension::PeerFailure;
use protocol::ids::NodeId;

use super::Peers;

/// The way in which a failure was noticed, from the most to the least specific.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Symptom {
    RefusedLogin,
    FailedProbes,
    StalledFetches,
}

/// The current failures, with a description of each.
#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<BTreeMap<(NodeId, Symptom), String>>);

impl Failures {
    /// Records that one broker has this symptom, or no longer has it.
    pub(crate) fn set(&self, broker: NodeId, symptom: Symptom, reason: Option<String>) {
        let mut all = self.0.lock();
        match reason {
            Some(reason) => all.insert((broker, symptom), reason),
            None => all.remove(&(broker, symptom)),
        };
    }

    /// Replaces all brokers with this symptom. Returns those that did not have it before.
    pub(crate) fn replace(
        &self,
        symptom: Symptom,
        reasons: BTreeMap<NodeId, String>,
    ) -> Vec<NodeId> {
        let mut all = self.0.lock();
        all.retain(|(broker, known), _| *known != symptom || reasons.contains_key(broker));
        let mut new = Vec::new();
        for (broker, reason) in reasons {
            if all.insert((broker, symptom), reason).is_none() {
                new.push(broker);
            }
        }
        new
    }
}

impl Peers {
    /// Returns the nodes that this broker cannot work with, each once, and the controllers last.
    pub fn failures(&self) -> Vec<PeerFailure> {
        let image = self.controller.image();
        let mut failures: Vec<PeerFailure> = Vec::new();
        for ((id, symptom), reason) in self.failures.0.lock().iter() {
            let broker = Some(id.get());
            let is_listed = failures.last().is_some_and(|last| last.broker == broker);
            if !is_listed && image.brokers().get(*id).is_some() {
                let is_login_refused = *symptom == Symptom::RefusedLogin;
                failures.push(PeerFailure {
                    broker,
                    is_login_refused,
                    is_inbound: false,
                    reason: reason.clone(),
                });
            }
        }
        // The election of a controller takes less than that.
        if self.lease.unanswered_for().is_some_and(|time| time >= self.session() / 2) {
            // The first two show that this node's own requests reach the controller. A node that
            // knows none sends no requests.
            let is_inbound = self.lease.is_unreachable()
                || self.controller.stale_for().is_some()
                || self.controller.leader().is_none();
            let reason =
                if is_inbound { "no metadata arrives" } else { "its heartbeats get no answer" };
            let reason = reason.to_owned();
            failures.push(PeerFailure {
                broker: None,
                is_login_refused: false,
                is_inbound,
                reason,
            });
        }
        failures
    }
}
