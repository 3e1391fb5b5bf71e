//! Finds partitions that have no leader even though a complete replica is alive.

use engine::metadata::Image;
use protocol::ids::NodeId;

/// Returns the partitions that have no leader `now`, although their leader from `before` the
/// blackout is alive. Only that leader counts, because an in-flight ISR change may have removed its
/// followers from the ISR.
pub(super) fn leaderless(before: &Image, now: &Image) -> Vec<String> {
    let mut found = Vec::new();
    for topic in now.topics().iter() {
        let Some(earlier) = before.topics().by_id(topic.id) else { continue };
        for ((index, partition), earlier) in topic.numbered().zip(&earlier.partitions) {
            // The controller may have completed a handover just before the blackout. A former
            // leader with a full disk then leaves the ISR.
            let has_handed_over = earlier.successor.is_some_and(|id| partition.isr.contains(&id))
                && earlier.leader.is_some_and(|id| !partition.isr.contains(&id));
            if has_handed_over {
                continue;
            }
            // An operator may have removed the replica since, and added it again.
            let is_kept = |id: &NodeId| {
                partition.replicas.contains(id) && !partition.reassignment.adding.contains(id)
            };
            let is_live_replica = |id: &&NodeId| is_kept(id) && now.brokers().is_active(**id);
            if partition.leader.is_none()
                && let Some(id) = earlier.leader.iter().find(is_live_replica)
            {
                found.push(format!(
                    "{}-{index} has no leader, but broker {id} is alive and has every record: {partition:?}",
                    topic.name
                ));
            }
        }
    }
    found
}
