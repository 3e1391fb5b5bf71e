//! The timers of a state machine, stored as data.

use std::collections::{BTreeMap, BTreeSet};

use super::Instant;

/// The deadlines in order of time, one per timer.
#[derive(Clone, Debug)]
pub(crate) struct Timers<T> {
    order: BTreeSet<(Instant, T)>,
    deadlines: BTreeMap<T, Instant>,
}

impl<T> Default for Timers<T> {
    fn default() -> Self {
        Self { order: BTreeSet::new(), deadlines: BTreeMap::new() }
    }
}

impl<T: Clone + Ord> Timers<T> {
    /// Sets the deadline of `timer`, replacing any earlier one.
    pub(crate) fn set(&mut self, timer: T, deadline: Instant) {
        self.cancel(&timer);
        self.order.insert((deadline, timer.clone()));
        self.deadlines.insert(timer, deadline);
    }

    /// Sets the deadline of `timer`, unless it has one.
    pub(crate) fn set_first(&mut self, timer: T, deadline: Instant) {
        if !self.deadlines.contains_key(&timer) {
            self.set(timer, deadline);
        }
    }

    /// Removes a timer.
    pub(crate) fn cancel(&mut self, timer: &T) {
        if let Some((timer, deadline)) = self.deadlines.remove_entry(timer) {
            self.order.remove(&(deadline, timer));
        }
    }

    /// Returns the next deadline.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.order.first().map(|(deadline, _)| *deadline)
    }

    /// Removes and returns the earliest timer that is due at `now`.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<T> {
        if self.next()? > now {
            return None;
        }
        let (_, timer) = self.order.pop_first()?;
        self.deadlines.remove(&timer);
        Some(timer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    #[test]
    fn a_timer_that_is_set_again_fires_once_at_the_new_time() {
        let mut timers = Timers::default();
        timers.set("expiry", at(1));
        timers.set("expiry", at(3));
        assert_eq!(timers.pop_due(at(2)), None);
        assert_eq!(timers.pop_due(at(3)), Some("expiry"));
        assert_eq!(timers.next(), None);
    }

    #[test]
    fn set_first_does_not_change_a_pending_timer() {
        let mut timers = Timers::default();
        timers.set_first("revoke", at(1));
        timers.set_first("revoke", at(3));
        assert_eq!(timers.pop_due(at(1)), Some("revoke"));
        assert_eq!(timers.next(), None);
    }

    #[test]
    fn timers_fire_in_order_of_their_times() {
        let mut timers = Timers::default();
        timers.set("join", at(2));
        timers.set("sync", at(1));
        timers.set("expiry", at(1));
        timers.cancel(&"expiry");
        assert_eq!(timers.pop_due(at(9)), Some("sync"));
        assert_eq!(timers.pop_due(at(9)), Some("join"));
        assert_eq!(timers.pop_due(at(9)), None);
    }
}
