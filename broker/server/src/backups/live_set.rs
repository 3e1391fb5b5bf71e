//! The live set of a garbage collection: the objects that the metadata and the backups need.
//!
//! It has offset ranges instead of the names of remote segments, so its size does not grow with
//! their number.

use std::collections::BTreeSet;

use engine::controller::ApiError;
use engine::metadata::backup::BackupName;
use engine::metadata::{RemoteOffsetRange, RemoteOffsetRanges};
use platform::Retries;
use storage::remote::IncrementalSegmentName;

use super::Backups;
use super::compute;
use super::listing::{Listing, ReadResult};
use crate::logs::remote::bucket::Bucket;
use crate::logs::remote::damage::ObjectName;

/// The union of the objects that the metadata needs, and those of the backups that were read.
#[derive(Clone, Debug, Default)]
pub(super) struct LiveSet {
    pub(super) remote_segments: RemoteOffsetRanges,
    pub(super) incremental_segments: BTreeSet<IncrementalSegmentName>,
    /// The backups that cannot be read. They need nothing, since they cannot be restored.
    pub(super) damaged: Vec<BackupName>,
    /// The backups that were added.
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
        if self.has_read(name) {
            return Ok(());
        }
        match listing.read(backups, bucket, name, retries).await? {
            ReadResult::Intact(backup) => {
                self.incremental_segments.extend(&backup.incremental_segments);
                // The merge works on a copy, so a failed attempt leaves the set intact.
                let mut remote_segments = self.remote_segments.clone();
                let merge = move || {
                    remote_segments.extend(backup.offset_ranges());
                    remote_segments
                };
                self.remote_segments = compute(backups, merge).await?;
            }
            ReadResult::Damaged => self.damaged.push(name.clone()),
            ReadResult::Expired => {}
        }
        self.read.insert(name.clone());
        Ok(())
    }

    /// Returns whether a backup was added.
    pub(super) fn has_read(&self, name: &BackupName) -> bool {
        self.read.contains(name)
    }

    /// Returns whether an object is needed.
    pub(super) fn contains(&self, name: &ObjectName) -> bool {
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
