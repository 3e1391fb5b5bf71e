//! The conditions of the store for an offload, after which it has the only copy of some records.

use std::time::Duration;

use config::TopicConfig;
use engine::partition::{Circumstances, Offload};
use protocol::ids::Offset;

use super::is_uploaded;
use crate::logs::Partitions;
use crate::logs::hosted::{HostedPartition, Partition};

/// The least time for which a listing is valid. It must last until the next round of retention or of disk pressure.
const VALIDITY_MIN: Duration = Duration::from_secs(10);

impl Partitions {
    /// Returns whether an offload must wait for a listing, and asks for one if so. Blocks.
    pub(in crate::logs) fn lists_before_offload(
        &self,
        (hosted, partition): (&HostedPartition, &Partition),
        reason: Offload,
        circumstances: &Circumstances,
    ) -> bool {
        let Some(remote) = &self.remote else { return false };
        let must_list = self.has_outdated_runs((hosted, partition))
            && partition.wanted_offload(reason, circumstances) > partition.offsets().local_start;
        if must_list {
            remote.uploads.listings.want(hosted.key());
        }
        must_list
    }

    /// Returns the local start that a leader can reach soon. That includes the records without a run while the store works, unless space
    /// is too short to wait for them.
    pub(in crate::logs) fn offload_limit(
        &self,
        (hosted, partition): (&HostedPartition, &Partition),
        config: &TopicConfig,
        circumstances: &Circumstances,
    ) -> Offset {
        let (local_start, covered) = (partition.offsets().local_start, partition.offloadable());
        let Some(remote) = &self.remote else { return local_start };
        if remote.uploads.has_failed_listing() && self.has_outdated_runs((hosted, partition)) {
            return local_start;
        }
        let expects_uploads = remote.bucket.takes_uploads()
            && !remote.uploads.backoff.is_failing()
            && is_uploaded(&hosted.id.topic, config)
            && circumstances.policy.tail.is_some()
            && partition.log().suspect_from().is_none()
            && partition.tier().is_none_or(|tier| covered >= tier.log().end());
        if expects_uploads && !circumstances.is_space_short { Offset(i64::MAX) } else { covered }
    }

    /// Returns whether a leader has runs that it has not seen for `remote.sweep.interval.ms`. Someone may have deleted them since.
    pub(super) fn has_outdated_runs(
        &self,
        (hosted, partition): (&HostedPartition, &Partition),
    ) -> bool {
        let validity = self.config().remote.sweep_interval.max(VALIDITY_MIN);
        partition.tier().is_some_and(|tier| !tier.log().spans.is_empty())
            && !hosted.upload.has_seen_runs_within(validity)
    }
}
