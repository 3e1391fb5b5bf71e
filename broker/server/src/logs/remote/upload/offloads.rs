//! Offloads: a leader removes the local copies of uploaded records.
//!
//! The store has the only copy afterwards, so an offload takes two attempts. The first one queues
//! the remote segments for a [confirmation](super::confirmations), which reads them back. The next
//! one advances the local start as far as they were intact.

use std::ops::Range;

use config::TopicConfig;
use engine::partition::{OffloadReason, RetentionContext};
use protocol::ids::Offset;

use super::is_uploaded;
use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Partition};

impl Partitions {
    /// Advances the local start of a locked leader as far as its remote segments are confirmed, and
    /// queues the confirmation of the others. Returns the offloaded offsets. Retention deletes
    /// their segments later. Blocks.
    pub(in crate::logs) fn offload_confirmed(
        &self,
        (hosted, partition): (&HostedPartition, &mut Partition),
        reason: OffloadReason,
        context: &RetentionContext,
    ) -> Range<Offset> {
        let confirmed_end = match partition.leader() {
            Ok(leader) => hosted.upload.confirmed_end(leader.epoch()),
            Err(_) => Offset::ZERO,
        };
        let offloaded = partition.offload(reason, context, confirmed_end);
        assert!(
            offloaded.removed.is_empty() || offloaded.removed.end <= confirmed_end,
            "{} has offloaded {:?}, but is confirmed only up to {confirmed_end}",
            hosted.id,
            offloaded.removed
        );

        if let Some(remote) = &self.remote
            && !offloaded.unconfirmed.is_empty()
        {
            hosted.upload.set_confirmation_target(offloaded.unconfirmed.end);
            remote.uploads.confirmations.wanted.push(hosted.key());
        }
        offloaded.removed
    }

    /// Returns the local start that a leader can reach soon. That includes the records without a
    /// remote segment while the store works, unless space is too short to wait for them.
    pub(in crate::logs) fn offload_limit(
        &self,
        (hosted, partition): (&HostedPartition, &Partition),
        config: &TopicConfig,
        context: &RetentionContext,
    ) -> Offset {
        let local_start = partition.offsets().local_start;
        let Some(remote) = &self.remote else { return local_start };
        // Nothing is offloaded without a confirmation.
        if remote.uploads.confirmations.backoff.is_failing() {
            return local_start;
        }
        let mut covered = partition.offloadable();
        if let Some(tier) = partition.tier() {
            // The local copy of a damaged remote segment is needed for its repair.
            let image = self.image();
            let mut damaged = image.remote().damage().in_log(hosted.key(), tier.log());
            if let Some(range) = damaged.find(|range| range.epoch_range.end > local_start) {
                covered = covered.min(range.epoch_range.first.max(local_start));
            }
        }
        let expects_uploads = remote.bucket.accepts_uploads()
            && !remote.uploads.backoff.is_failing()
            && is_uploaded(&hosted.id.topic, config)
            && context.policy.local_retention.is_some()
            && partition.log().suspect_from().is_none()
            && partition.tier().is_none_or(|tier| covered >= tier.log().end());
        if expects_uploads && !context.is_space_short { Offset(i64::MAX) } else { covered }
    }
}
