//! Waiters: requests that wait for a partition to advance.
//!
//! A produce with `acks=all` waits until its last record is acknowledged; a long-polling fetch
//! waits for new records. The partition does not depend on sockets or tasks: it only wakes or
//! returns the waiters that its caller has parked.

use std::collections::BTreeMap;
use std::task::Waker;

use protocol::ids::Offset;

/// A parked request. The broker parks the waker of the request's task; unit tests use a stub.
pub trait Waiter {
    /// Signals that the wait is over or can no longer be satisfied, so that the request checks
    /// again.
    fn wake(&self);
}

/// In a running broker, a request waits for a partition by registering its task's waker with the
/// partition.
impl Waiter for Waker {
    fn wake(&self) {
        self.wake_by_ref();
    }
}

/// The offset that a waiter watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Watch {
    /// The acknowledged offset (a produce with `acks=all`, a coordinator's reply).
    Acknowledged,
    /// The high watermark (a consumer's fetch at the end of the visible records).
    Visible,
    /// The log end offset (a follower's fetch at the end of the log).
    Appended,
    /// The low watermark (a DeleteRecords request).
    Deleted,
}

/// Identifies a parked waiter, so that it can be removed early (a fetch that times out).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaiterId {
    watch: Watch,
    reaches: Offset,
    number: u64,
}

/// The waiters of one partition, by the offset that releases them.
#[derive(Debug)]
pub struct Waiters<W> {
    parked: BTreeMap<WaiterId, W>,
    next_number: u64,
}

impl<W: Waiter> Waiters<W> {
    /// Creates an empty set of waiters.
    pub fn new() -> Self {
        Self { parked: BTreeMap::new(), next_number: 0 }
    }

    /// Parks `waiter` until the watched offset is at least `reaches`.
    pub fn park(&mut self, watch: Watch, reaches: Offset, waiter: W) -> WaiterId {
        let id = WaiterId { watch, reaches, number: self.next_number };
        self.next_number += 1;
        self.parked.insert(id, waiter);
        id
    }

    /// Returns whether no waiter is parked.
    pub fn is_empty(&self) -> bool {
        self.parked.is_empty()
    }

    /// Returns whether the waiter is still parked.
    pub fn has(&self, id: WaiterId) -> bool {
        self.parked.contains_key(&id)
    }

    /// Removes a waiter. Does nothing if it was released already.
    pub fn unpark(&mut self, id: WaiterId) {
        self.parked.remove(&id);
    }

    /// Removes and returns the waiters whose watched offset has been reached. The caller must wake
    /// them.
    pub fn release(&mut self, watch: Watch, reached: Offset) -> Vec<W> {
        let mut released = Vec::new();
        while let Some(id) = self.first_of(watch)
            && id.reaches <= reached
        {
            if let Some(waiter) = self.parked.remove(&id) {
                released.push(waiter);
            }
        }
        if !released.is_empty() && self.parked.is_empty() {
            // An emptied map keeps a node of half a kilobyte, in every partition that has ever had
            // a request.
            self.parked = BTreeMap::new();
        }
        released
    }

    /// Removes and wakes all waiters: the replica's role has changed, so each request must check
    /// its condition again.
    pub fn release_all(&mut self) {
        for waiter in std::mem::take(&mut self.parked).into_values() {
            waiter.wake();
        }
    }

    /// Returns whether a waiter watches this offset.
    pub fn is_watched(&self, watch: Watch) -> bool {
        self.first_of(watch).is_some()
    }

    fn first_of(&self, watch: Watch) -> Option<WaiterId> {
        let from = WaiterId { watch, reaches: Offset(i64::MIN), number: 0 };
        self.parked.range(from..).next().map(|(id, _)| *id).filter(|id| id.watch == watch)
    }
}

impl<W: Waiter> Default for Waiters<W> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::rc::Rc;

    use super::*;

    #[derive(Clone)]
    struct Named(&'static str, Rc<RefCell<Vec<&'static str>>>);

    impl Waiter for Named {
        fn wake(&self) {
            self.1.borrow_mut().push(self.0);
        }
    }

    fn wake(released: &[Named]) {
        for waiter in released.iter() {
            Waiter::wake(waiter);
        }
    }

    #[test]
    fn waiters_are_released_by_the_offset_that_they_watch() {
        let woken = Rc::new(RefCell::new(Vec::new()));
        let named = |name| Named(name, Rc::clone(&woken));
        let mut waiters = Waiters::new();
        waiters.park(Watch::Acknowledged, Offset(5), named("produce to 5"));
        waiters.park(Watch::Acknowledged, Offset(9), named("produce to 9"));
        let fetch = waiters.park(Watch::Visible, Offset(3), named("fetch from 2"));
        waiters.park(Watch::Visible, Offset(3), named("another fetch from 2"));

        wake(&waiters.release(Watch::Acknowledged, Offset(8)));
        assert_eq!(*woken.borrow(), ["produce to 5"]);
        waiters.unpark(fetch);
        wake(&waiters.release(Watch::Visible, Offset(3)));
        assert_eq!(*woken.borrow(), ["produce to 5", "another fetch from 2"]);
        waiters.release_all();
        assert_eq!(woken.borrow().last(), Some(&"produce to 9"));
        assert!(waiters.parked.is_empty());
    }
}
