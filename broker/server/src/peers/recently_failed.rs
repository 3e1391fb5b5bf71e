//! The brokers that seem to have just died.
//!
//! A client whose leader dies asks another broker for the new leader within a millisecond, but the
//! controllers need about ten milliseconds to elect one. If the response names the dead leader
//! again, the client does not retry until its own timer expires, which takes up to a second in
//! librdkafka. So a response that would name such a broker is delayed until a new leader is
//! elected.
//!
//! A dead broker also stays in the list of brokers for a while, fenced or not. Otherwise librdkafka
//! would remove the broker while still moving its partitions to the new leader, lose track of those
//! partitions, and need another second to find them again. One that stops as planned is listed only
//! briefly, so that it has left the list before it closes its port.

use std::collections::BTreeMap;
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::Image;
use parking_lot::Mutex;
use protocol::ids::NodeId;

/// The time for which a broker is suspected. If its process has exited, the controllers detect that
/// within this time. If only a connection was lost, responses are delayed by at most this time.
pub(crate) const SUSPECTED_FOR: Duration = Duration::from_secs(1);

/// The time for which a dead broker is still listed. Clients have moved on by then.
const LISTED: Duration = Duration::from_secs(10);

/// The same for a broker that has handed over, and is about to close its port.
pub(crate) const LISTED_AFTER_HANDOVER: Duration = Duration::from_millis(150);

/// The time at which each broker was last suspected of having failed.
#[derive(Debug, Default)]
pub(crate) struct RecentlyFailed(Mutex<BTreeMap<NodeId, Instant>>);

impl RecentlyFailed {
    /// Suspects a broker, because the connection to it has ended or the metadata says that it is
    /// gone.
    pub(crate) fn suspect(&self, broker: NodeId, now: Instant) {
        self.0.lock().insert(broker, now);
    }

    /// Stops suspecting a broker, because it responds or serves again.
    pub(crate) fn clear(&self, broker: NodeId) {
        self.0.lock().remove(&broker);
    }

    /// Updates the list, given the brokers that have changed between two images.
    pub(crate) fn apply_changes(&self, changed: &[NodeId], old: &Image, new: &Image, now: Instant) {
        for id in changed.iter().copied() {
            match (old.brokers().is_active(id), new.brokers().is_active(id)) {
                (true, false) => self.suspect(id, now),
                (false, true) => self.clear(id),
                _ => {}
            }
        }
    }

    /// Returns the brokers that are suspected now.
    pub(crate) fn suspected(&self, now: Instant) -> Vec<NodeId> {
        self.failed_within(SUSPECTED_FOR, now)
    }

    /// Returns the fenced brokers that responses should still list.
    pub(crate) fn listed(&self, image: &Image, now: Instant) -> Vec<NodeId> {
        let mut listed = self.failed_within(LISTED, now);
        let just_left = self.failed_within(LISTED_AFTER_HANDOVER, now);
        let has_stopped = |id| image.brokers().get(id).is_some_and(|broker| broker.shutting_down);
        listed.retain(|id| !has_stopped(*id) || just_left.contains(id));
        listed
    }

    fn failed_within(&self, time: Duration, now: Instant) -> Vec<NodeId> {
        let mut known = self.0.lock();
        if known.is_empty() {
            return Vec::new();
        }
        known.retain(|_, lost| now.since(*lost) < LISTED);
        known.iter().filter(|(_, lost)| now.since(**lost) < time).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_is_suspected_for_a_second_and_listed_for_ten_unless_it_responds() {
        let failed = RecentlyFailed::default();
        let at = |millis| Instant(Duration::from_millis(millis));
        failed.suspect(NodeId(1), at(0));
        failed.suspect(NodeId(2), at(500));
        assert_eq!(failed.suspected(at(999)), [NodeId(1), NodeId(2)]);
        assert_eq!(failed.suspected(at(1_000)), [NodeId(2)]);
        assert_eq!(failed.listed(&Image::default(), at(9_999)), [NodeId(1), NodeId(2)]);
        failed.clear(NodeId(2));
        assert_eq!(failed.listed(&Image::default(), at(9_999)), [NodeId(1)]);
        assert_eq!(failed.listed(&Image::default(), at(10_000)), []);
    }
}
