//! The draining of share groups before a partition changes its leader, or its broker stops.
//!
//! Locks live only in the leader's memory, and clients drop their acknowledgements when the leader
//! changes. A new leader would deliver the locked records again, and then the next records of their
//! keys. So a share-partition delivers nothing while the metadata names a successor, and the
//! [handover](crate::replication) waits until its locks have ended.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use engine::metadata::Image;
use engine::share::Key;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::Queues;
use super::sessions::PartitionKey;

/// The interval at which a stopping broker looks at the locks.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The interval at which a stopping broker logs what it waits for.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// The reason why a share-partition delivers nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pause {
    /// The controller wants another leader.
    Moving,
    /// The broker is about to stop. This pause never ends.
    Stopping,
}

impl Pause {
    /// Describes the pause for an operator.
    pub(super) fn blocker(self) -> String {
        let cause = match self {
            Self::Moving => "The partition moves to another leader",
            Self::Stopping => "The leader stops",
        };
        format!(
            "{cause} when members have finished the records that they hold, or after group.share.handover.timeout.ms. No record is delivered until then."
        )
    }
}

impl Queues {
    /// Returns a group that holds records of a partition, or that could still acquire some.
    pub(crate) fn undrained_group(&self, partition_key: PartitionKey) -> Option<Arc<str>> {
        let shares =
            Vec::from_iter(self.share_partitions.lock().of_partition(partition_key).cloned());
        let undrained = shares.iter().find(|share| !share.is_drained())?;
        Some(Arc::clone(&undrained.key.group))
    }

    /// Returns the reason why a share-partition must deliver nothing, according to an image.
    pub(super) fn pause_of(&self, image: &Image, key: &Key) -> Option<Pause> {
        if self.is_stopping() {
            return Some(Pause::Stopping);
        }
        let partition = image.topics().by_id(key.topic)?.partition(key.partition)?;
        // Without a controller, a handover cannot end.
        (partition.successor.is_some() && !self.node.peers.are_controllers_silent())
            .then_some(Pause::Moving)
    }

    /// Stops delivering permanently, and waits until members have finished their records, as long
    /// as `is_worthwhile`. Only the first call waits.
    pub(crate) async fn drain(&self, is_worthwhile: impl Fn() -> bool) {
        if !is_worthwhile() || self.stopping.swap(true, Ordering::SeqCst) {
            return;
        }
        let mut busy = self.all();
        for share in &busy {
            share.pause(Some(Pause::Stopping));
        }
        let since = Instant::now();
        let mut log_at = since;
        while is_worthwhile() && since.elapsed() < self.node.config().queues.share_handover_timeout
        {
            busy.retain(|share| !share.is_drained());
            let Some(first) = busy.first() else { return };
            if Instant::now() >= log_at {
                log_at += LOG_INTERVAL;
                info!(group = %first.key.group, partition = %first.hosted.id, others = busy.len() - 1, "waiting for share groups to finish their records, for group.share.handover.timeout.ms at most; a second signal ends the wait");
            }
            sleep(POLL_INTERVAL).await;
        }
        if let Some(share) = busy.iter().find(|share| !share.is_drained()) {
            warn!(group = %share.key.group, partition = %share.hosted.id, "stopping although a share group holds records; they are delivered again");
        }
    }
}
