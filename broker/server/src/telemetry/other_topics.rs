//! The sums of the topics that a page does not list.
//!
//! A counter must neither fall nor jump when a topic enters or leaves the list. So the sum includes
//! everything that was counted while its topic was not listed.

use std::collections::BTreeMap;
use std::sync::Arc;

/// A value for each metric of a topic.
pub(super) type Counts = Vec<u64>;

/// The state of the sums after the last page.
#[derive(Debug)]
pub(super) struct OtherTopics {
    /// The counts of the topics on that page.
    listed: BTreeMap<Arc<str>, Counts>,
    /// The part of the totals that pages have shown under the name of a topic.
    shown: Counts,
    sums: Counts,
}

impl OtherTopics {
    /// Begins with these topics on the list, as if they had always been there.
    pub(super) fn new(listed: &BTreeMap<Arc<str>, Counts>, metrics: usize) -> Self {
        let listed = listed.keys().map(|name| (Arc::clone(name), vec![0; metrics])).collect();
        Self { listed, shown: vec![0; metrics], sums: vec![0; metrics] }
    }

    /// Returns the sums for the next page. `totals` includes the listed topics.
    pub(super) fn next(&mut self, listed: BTreeMap<Arc<str>, Counts>, totals: &[u64]) -> &[u64] {
        for (name, counts) in &listed {
            let Some(before) = self.listed.get(name) else { continue };
            for (index, shown) in self.shown.iter_mut().enumerate() {
                *shown += counts[index].saturating_sub(before[index]);
            }
        }
        self.listed = listed;
        // The totals lack a topic for a moment while it is deleted.
        for (index, sum) in self.sums.iter_mut().enumerate() {
            *sum = totals[index].saturating_sub(self.shown[index]).max(*sum);
        }
        &self.sums
    }
}
