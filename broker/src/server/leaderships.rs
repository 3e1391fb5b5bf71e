//! Metrics about replica changes in the partitions that this broker leads.

use protocol::ids::NodeId;

use crate::metadata::{Diff, Image, Partition, TopicDiff};
use crate::telemetry::Metrics;

/// Counts the changes between two images.
pub(super) fn count(me: NodeId, before: &Image, now: &Image, diff: &Diff, metrics: &Metrics) {
    for topic in &diff.topics {
        let TopicDiff::Changed { id, partitions, .. } = topic else { continue };
        let [was, is] = [before, now].map(|image| image.topics().by_id(*id));
        for index in partitions {
            let both = was.and_then(|was| was.partition(*index));
            let both = both.zip(is.and_then(|is| is.partition(*index)));
            if let Some((was, is)) = both.filter(|(_, is)| is.leader == Some(me)) {
                count_one(was, is, metrics);
            }
        }
    }
}

fn count_one(was: &Partition, is: &Partition, metrics: &Metrics) {
    let lacks = |one: &Partition, other: &Partition| {
        other.isr.iter().any(|replica| !one.isr.contains(replica))
    };
    let totals = &metrics.totals;
    if lacks(is, was) {
        totals.isr_shrinks.increment();
    }
    if lacks(was, is) {
        totals.isr_expands.increment();
    }
    let knows_all = is.isr.iter().any(|replica| was.isr.contains(replica));
    if !knows_all && was.leader != is.leader {
        totals.unclean_elections.increment();
    }
}
