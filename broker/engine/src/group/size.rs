//! The size of a group: the topic names, tags and task offsets that its members have sent.
//!
//! A change of a group may visit all of them, while the other groups of its coordinator wait. So
//! their number is limited, and a request is checked before anything is built from it.

use protocol::ErrorCode;
use protocol::messages::streams::{Subtopology, Topology};

use crate::machine::ApiError;

/// The maximum number of items in one group. 20 members may name 20,000 topics each.
const ITEMS_MAX: usize = 400_000;
/// The maximum number of items in a topology, all of which each heartbeat visits.
pub(super) const TOPOLOGY_ITEMS_MAX: usize = 50_000;

/// Checks that a member may replace its `known` items with `sent` ones. `all` counts the items of
/// all members, including this one. A refused client retries, and succeeds once others have left. A
/// group may always shrink.
pub(super) fn check_items(known: usize, sent: usize, all: usize) -> Result<(), ApiError> {
    if sent <= known {
        return Ok(());
    }
    let items = all + sent - known;
    if items <= ITEMS_MAX {
        return Ok(());
    }
    let message = format!(
        "The group's members would list {items} topics or tasks in all; the maximum is {ITEMS_MAX}. Subscribe with a pattern, or split the group."
    );
    Err(ApiError::new(ErrorCode::CoordinatorLoadInProgress, message))
}

/// Returns the number of items in all lists of a topology.
pub(super) fn topology_items(topology: &Topology) -> usize {
    let items = |subtopology: &Subtopology| {
        let internal =
            subtopology.state_changelog_topics.iter().chain(&subtopology.repartition_source_topics);
        1 + subtopology.source_topics.len()
            + subtopology.source_topic_regex.len()
            + subtopology.repartition_sink_topics.len()
            + subtopology.copartition_groups.len()
            + internal.map(|topic| 1 + topic.topic_configs.len()).sum::<usize>()
    };
    topology.subtopologies.iter().map(items).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_may_have_many_topics_or_many_members_and_may_always_shrink() {
        assert!(check_items(0, 100, 100 * 999).is_ok());
        assert!(check_items(0, 10_000, 10_000 * 19).is_ok());
        assert!(check_items(0, 19_000, 19_000 * 39).is_err());
        assert!(check_items(19_000, 19_000, 19_000 * 40).is_ok());
    }
}
