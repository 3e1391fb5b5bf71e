//! Retention: deletes old segments. It runs at its interval, after a trim or a change of configuration, and every second while a disk
//! of the cluster is full, because only a leader can let its followers delete records.

use engine::machine::Now;
use storage::disk::AnyDisk;
use storage::log::{AppendError, Removal};
use tracing::{info, warn};

use crate::node::Broker;
use crate::node::partitions::hosted::HostedPartition;

impl Broker {
    /// Deletes the old segments of a log dir. Their files stay until [`Self::remove_files`].
    pub(super) fn delete_old_segments(&self, log_dir: usize) {
        let now = self.platform.clock.now();
        for hosted in self.partitions.registry.partitions_in(log_dir) {
            match self.retain(&hosted, now) {
                Ok(Some(removal)) => self.partitions.removals.note(log_dir, now.instant, removal),
                Ok(None) => {}
                Err(error) => warn!(partition = %hosted.id, %error, "cannot delete old segments"),
            }
        }
    }

    /// Removes the files of deleted segments.
    pub(super) fn remove_files(removals: Vec<Removal<AnyDisk>>) {
        for error in removals.into_iter().filter_map(|removal| removal.run().err()) {
            warn!(%error, "cannot remove the files of an old segment");
        }
    }

    /// Deletes the old segments of one partition: a leader applies the topic's retention, a follower or a linked leader
    /// deletes up to the start of the log that it copies. While the clock cannot be trusted, nothing is deleted by age.
    fn retain(
        &self,
        hosted: &HostedPartition,
        now: Now,
    ) -> Result<Option<Removal<AnyDisk>>, AppendError> {
        let Ok(mut partition) = hosted.lock_blocking() else { return Ok(None) };
        if partition.log().suspect_from().is_some() || self.partitions.has_failed(hosted.log_dir())
        {
            return Ok(None);
        }
        partition.log_mut().roll_if_due(now.wall)?;
        let high_watermark = partition.offsets().high_watermark;
        let leads = partition.leader().is_ok()
            && !partition.is_linked()
            && !self.image().trash().pauses_retention(hosted.topic_id, now.wall);
        let is_stalled = partition.leader().is_ok_and(|leader| leader.is_high_watermark_stalled());
        let log = partition.log_mut();
        let retained = match leads {
            true if self.peers.clock_check.is_trusted(now) => {
                if is_stalled {
                    log.expire_up_to(now.wall, high_watermark)?;
                }
                log.retention(now.wall, high_watermark)?
            }
            true => log.retention_by_size(high_watermark)?,
            false => log.delete_before_start(high_watermark)?,
        };
        partition.settle();
        if partition.has_unwritten_start() {
            self.partitions.logs.want_checkpoints(hosted.log_dir());
        }
        self.metrics.totals.segments_deleted.add(retained.segments as u64);
        if retained.segments > 0 {
            let (segments, bytes, start) =
                (retained.segments, retained.bytes, retained.start_offset.get());
            info!(partition = %hosted.id, segments, bytes, start, "deleted old segments");
        }
        Ok(retained.removal)
    }
}
