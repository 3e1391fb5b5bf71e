//! The objects that some backups need. Their memory grows with the spans and the tails, not with the runs.

use std::collections::BTreeSet;

use engine::controller::ApiError;
use engine::metadata::backup::BackupName;
use engine::metadata::{SpanRange, SpanRanges};
use platform::Retries;
use storage::remote::TailName;

use super::compute;
use super::listing::{Listing, Read};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;
use crate::logs::remote::damage::ObjectName;

/// The union over the backups that were read.
#[derive(Clone, Debug, Default)]
pub(super) struct Needs {
    pub(super) runs: SpanRanges,
    pub(super) tails: BTreeSet<TailName>,
    /// The backups that cannot be read. They need nothing, since they cannot be restored.
    pub(super) damaged: Vec<BackupName>,
    read: BTreeSet<BackupName>,
}

impl Needs {
    /// Adds a listed backup, unless it was added before.
    pub(super) async fn add(
        &mut self,
        broker: &Broker,
        bucket: &Bucket,
        listing: &Listing,
        name: &BackupName,
        retries: Retries,
    ) -> Result<(), ApiError> {
        if self.read.contains(name) {
            return Ok(());
        }
        match listing.read(broker, bucket, name, retries).await? {
            Read::Intact(backup) => {
                self.tails.extend(&backup.tails);
                let mut runs = self.runs.clone();
                let merge = move || {
                    runs.extend(backup.span_ranges());
                    runs
                };
                self.runs = compute(broker, merge).await?;
            }
            Read::Damaged => self.damaged.push(name.clone()),
            Read::Expired => {}
        }
        self.read.insert(name.clone());
        Ok(())
    }

    pub(super) fn has(&self, name: &ObjectName) -> bool {
        match name {
            ObjectName::Run(run) => self.runs.overlaps(SpanRange::of_run(run)),
            ObjectName::Tail(tail) => self.tails.contains(tail),
        }
    }
}
