//! Retention: deletes old segments. It runs at its interval, after a trim or a change of configuration, and every second while a disk
//! of the cluster is full, because only a leader can let its followers delete records.

use config::TopicConfig;
use engine::partition::Reason;
use storage::disk::AnyDisk;
use storage::log::{AppendError, Removal};
use tracing::{info, warn};

use crate::node::Broker;
use crate::node::partitions::hosted::HostedPartition;

impl Broker {
    /// Deletes the old segments of a log dir. Their files stay until [`Self::remove_files`].
    pub(super) fn delete_old_segments(&self, log_dir: usize) {
        let (now, topics) = (self.platform.clock.instant(), self.partitions.registry.topics());
        for topic in topics.all() {
            for hosted in topic.partitions.iter().flatten().filter(|it| it.log_dir() == log_dir) {
                match self.retain(hosted, &topic.config) {
                    Ok(Some(removal)) => self.partitions.removals.note(log_dir, now, removal),
                    Ok(None) => {}
                    Err(error) => {
                        warn!(partition = %hosted.id, %error, "cannot delete old segments")
                    }
                }
            }
        }
    }

    /// Removes the files of deleted segments.
    pub(super) fn remove_files(removals: Vec<Removal<AnyDisk>>) {
        for error in removals.into_iter().filter_map(|removal| removal.run().err()) {
            warn!(%error, "cannot remove the files of an old segment");
        }
    }

    /// Applies the topic's retention if this is the original of a partition, and deletes the segments before the log start.
    fn retain(
        &self,
        hosted: &HostedPartition,
        config: &TopicConfig,
    ) -> Result<Option<Removal<AnyDisk>>, AppendError> {
        let Ok(mut partition) = hosted.lock_blocking() else { return Ok(None) };
        if self.partitions.has_failed(hosted.log_dir()) {
            return Ok(None);
        }
        let circumstances = self.circumstances(hosted, config);
        for reason in [Reason::Age, Reason::Size] {
            // A copy refuses both.
            _ = self.delete_records((hosted, &mut partition), reason, &circumstances);
        }
        if partition.log().suspect_from().is_some() {
            // Its files are the evidence of the damage.
            return Ok(None);
        }
        partition.log_mut().roll_if_due(self.platform.clock.wall())?;
        let retained = partition.log_mut().delete_before_start()?;
        partition.settle();
        if partition.has_unwritten_start() {
            self.partitions.logs.want_checkpoints(hosted.log_dir());
        }
        self.metrics.totals.segments_deleted.add(retained.segments as u64);
        if retained.segments > 0 {
            let (segments, bytes, start) =
                (retained.segments, retained.bytes, partition.offsets().start.get());
            info!(partition = %hosted.id, segments, bytes, start, "deleted old segments");
        }
        Ok(retained.removal)
    }
}
