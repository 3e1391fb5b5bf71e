//! The replication state shared by request handlers and the tasks in [`replication`](crate::replication).

pub(crate) mod candidates;
pub(crate) mod following;
pub(crate) mod leaderless;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine::metadata::{Image, Partition};
use protocol::ids::NodeId;

use self::candidates::Candidates;
use self::following::Following;
use super::throttle::Throttles;

/// The state that request handlers share with the replication tasks.
#[derive(Debug, Default)]
pub struct Replication {
    /// The partitions that are copied from other brokers.
    pub(crate) following: Following,
    /// The partitions whose ISR may have to grow.
    pub(crate) candidates: Candidates,
    /// Throttles replication while partitions are reassigned.
    pub(crate) throttles: Throttles,
    /// True once all replicas on this broker have been in sync since its start.
    caught_up: AtomicBool,
}

impl Replication {
    /// Returns how many replicas on this broker have yet to catch up since it started. Once the count reaches 0, it
    /// stays 0. A rolling restart must wait until then; otherwise two replicas of a partition would be offline at once.
    pub fn copies_behind(&self, image: &Image, me: NodeId) -> usize {
        if self.caught_up.load(Ordering::Relaxed) {
            return 0;
        }
        let partitions = image.topics().iter().flat_map(|topic| &topic.partitions);
        let is_behind = |partition: &&Arc<Partition>| {
            // A replica that is being added may be throttled for hours, and its partition does not depend on it yet.
            let is_added = partition.reassignment.adding.contains(&me);
            partition.replicas.contains(&me) && !partition.isr.contains(&me) && !is_added
        };
        let behind = partitions.filter(is_behind).count();
        self.caught_up.store(behind == 0 && image.brokers().is_active(me), Ordering::Relaxed);
        behind
    }
}
