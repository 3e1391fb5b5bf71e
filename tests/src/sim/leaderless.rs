//! Finds partitions that have no leader even though a complete replica is alive.

use engine::metadata::Image;
use protocol::ids::NodeId;

/// Returns the partitions that have no leader `now`, although their leader from `before` the
/// blackout is alive. Only that leader counts, because an in-flight ISR change may have removed its
/// followers from the ISR.
pub(super) fn leaderless(before: &Image, now: &Image) -> Vec<String> {
    let mut found = Vec::new();
    for topic in now.topics().iter() {
        let Some(then) = before.topics().by_id(topic.id) else { continue };
        for ((index, partition), then) in topic.numbered().zip(&then.partitions) {
            // An operator may have removed the replica since, and added it again.
            let is_kept = |id: &NodeId| {
                partition.replicas.contains(id) && !partition.reassignment.adding.contains(id)
            };
            let incarnations = |id: &&NodeId| is_kept(id) && now.brokers().is_active(**id);
            if partition.leader.is_none()
                && let Some(id) = then.leader.iter().find(incarnations)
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
