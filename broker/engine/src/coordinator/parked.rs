//! Parked outputs, which are held back until the log is acknowledged.

use std::collections::VecDeque;

use protocol::ids::Offset;

use crate::machine::Instant;

/// Outputs in their original order. Each one is released when the log is acknowledged up to its end
/// offset.
#[derive(Debug)]
pub(super) struct Parked<O> {
    queue: VecDeque<Waiting<O>>,
}

#[derive(Debug)]
struct Waiting<O> {
    end: Offset,
    /// The time at which the client gets an error instead of this output.
    deadline: Instant,
    output: O,
}

impl<O> Parked<O> {
    pub(super) fn new() -> Self {
        Self { queue: VecDeque::new() }
    }

    /// Parks `output` until everything before `end` is acknowledged, or until `deadline`. Neither
    /// value decreases between calls, because the log only grows, and all outputs have the same
    /// timeout.
    pub(super) fn park(&mut self, end: Offset, deadline: Instant, output: O) {
        let last = self.queue.back();
        let in_order = last.is_none_or(|last| last.end <= end && last.deadline <= deadline);
        assert!(in_order, "outputs must be parked in order of their ends and deadlines");
        self.queue.push_back(Waiting { end, deadline, output });
    }

    /// Removes the outputs that can be released, in order.
    pub(super) fn release(&mut self, acknowledged: Offset) -> impl Iterator<Item = O> {
        let count = self.queue.partition_point(|waiting| waiting.end <= acknowledged);
        self.queue.drain(..count).map(|waiting| waiting.output)
    }

    /// Removes the outputs that have timed out, in order.
    pub(super) fn expire(&mut self, now: Instant) -> impl Iterator<Item = O> {
        let count = self.queue.partition_point(|waiting| waiting.deadline <= now);
        self.queue.drain(..count).map(|waiting| waiting.output)
    }

    /// Returns all outputs, in order.
    pub(super) fn into_outputs(self) -> impl Iterator<Item = O> {
        self.queue.into_iter().map(|waiting| waiting.output)
    }

    /// Returns the end offset that the last output waits for.
    pub(super) fn last_end(&self) -> Option<Offset> {
        self.queue.back().map(|waiting| waiting.end)
    }

    /// Returns the deadline of the first output.
    pub(super) fn first_deadline(&self) -> Option<Instant> {
        self.queue.front().map(|waiting| waiting.deadline)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn at(seconds: u64) -> Instant {
        Instant(Duration::from_secs(seconds))
    }

    #[test]
    fn outputs_are_released_in_order_once_acknowledged_or_expired() {
        let mut parked = Parked::new();
        parked.park(Offset(3), at(1), "a");
        parked.park(Offset(3), at(1), "b");
        parked.park(Offset(5), at(2), "c");
        parked.park(Offset(7), at(3), "d");
        assert_eq!(parked.release(Offset(2)).next(), None);
        assert_eq!(parked.release(Offset(4)).collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!((parked.last_end(), parked.first_deadline()), (Some(Offset(7)), Some(at(2))));
        assert_eq!(parked.expire(at(2)).collect::<Vec<_>>(), ["c"]);
        assert_eq!(parked.release(Offset(9)).collect::<Vec<_>>(), ["d"]);
    }
}
