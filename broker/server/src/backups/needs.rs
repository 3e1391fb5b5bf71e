//! The objects that some backups need. Their memory grows with the epoch ranges and the incremental
//! segments, not with the remote segments.

use std::collections::BTreeSet;

use engine::controller::ApiError;
use engine::metadata::backup::BackupName;
use engine::metadata::{RemoteOffsetRange, RemoteOffsetRanges};
use platform::Retries;
use storage::remote::IncrementalSegmentName;

use super::Backups;
use super::compute;
use super::listing::{Listing, Read};
use crate::logs::remote::bucket::Bucket;
use crate::logs::remote::damage::ObjectName;

/// The union over the backups that were read.
#[derive(Clone, Debug, Default)]
pub(super) struct LiveSet {
    pub(super) remote_segments: RemoteOffsetRanges,
    pub(super) incremental_segments: BTreeSet<IncrementalSegmentName>,
    /// The backups that cannot be read. They need nothing, since they cannot be restored.
    pub(super) damaged: Vec<BackupName>,
    read: BTreeSet<BackupName>,
}

impl LiveSet {
    /// Adds a listed backup, unless it was added before.
    pub(super) async fn add(
        &mut self,
        backups: &Backups,
        bucket: &Bucket,
        listing: &Listing,
        name: &BackupName,
        retries: Retries,
    ) -> Result<(), ApiError> {
        if self.read.contains(name) {
            return Ok(());
        }
        match listing.read(backups, bucket, name, retries).await? {
            Read::Intact(backup) => {
                self.incremental_segments.extend(&backup.incremental_segments);
                let mut remote_segments = self.remote_segments.clone();
                let merge = move || {
                    remote_segments.extend(backup.offset_ranges());
                    remote_segments
                };
                self.remote_segments = compute(backups, merge).await?;
            }
            Read::Damaged => self.damaged.push(name.clone()),
            Read::Expired => {}
        }
        self.read.insert(name.clone());
        Ok(())
    }

    pub(super) fn has(&self, name: &ObjectName) -> bool {
        match name {
            ObjectName::RemoteSegment(remote_segment) => {
                self.remote_segments.overlaps(RemoteOffsetRange::of_remote_segment(remote_segment))
            }
            ObjectName::IncrementalSegment(incremental_segment) => {
                self.incremental_segments.contains(incremental_segment)
            }
        }
    }
}
