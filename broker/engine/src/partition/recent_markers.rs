//! The producers whose transactions have ended here most recently.
//!
//! Before an append, the broker asks the coordinator whether the transaction is ongoing. If the
//! transaction's marker were written between that check and the append, the records would open a
//! hanging transaction (KIP-890). So the append checks again, under its lock.

use std::collections::VecDeque;

use protocol::ids::{LeaderEpoch, ProducerId};

use crate::machine::MarkerCursor;

/// The number of producers remembered. The coordinator responds long before this many further
/// transactions can end.
const REMEMBERED_MAX: usize = 1024;

/// Tracks the producers whose transactions ended most recently in this partition.
#[derive(Debug, Default)]
pub(super) struct RecentMarkers {
    count: u64,
    last: VecDeque<ProducerId>,
}

impl RecentMarkers {
    pub(super) fn record(&mut self, producer: ProducerId) {
        self.count += 1;
        if self.last.len() == REMEMBERED_MAX {
            self.last.pop_front();
        }
        self.last.push_back(producer);
    }

    pub(super) fn cursor(&self, epoch: LeaderEpoch) -> MarkerCursor {
        MarkerCursor { epoch, markers: self.count }
    }

    /// Returns whether a transaction of this producer may have ended after the cursor `since` was
    /// taken.
    pub(super) fn may_have_ended_since(&self, since: MarkerCursor, producer: ProducerId) -> bool {
        let newer = usize::try_from(self.count - since.markers).unwrap_or(usize::MAX);
        newer > self.last.len() || self.last.iter().rev().take(newer).any(|id| *id == producer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_producers_whose_transaction_may_have_ended_must_verify_again() {
        let mut markers = RecentMarkers::default();
        markers.record(ProducerId(1));
        let since = markers.cursor(LeaderEpoch(0));
        assert!(!markers.may_have_ended_since(since, ProducerId(1)));
        markers.record(ProducerId(2));
        assert!(markers.may_have_ended_since(since, ProducerId(2)));
        assert!(!markers.may_have_ended_since(since, ProducerId(1)));
        for _ in 0..REMEMBERED_MAX {
            markers.record(ProducerId(3));
        }
        assert!(markers.may_have_ended_since(since, ProducerId(1)), "older entries are evicted");
    }
}
