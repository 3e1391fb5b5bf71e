//! Reclaiming: a full disk or an exceeded quota rewrites the oldest segment of a partition without
//! its deleted records. Otherwise, only whole segments are removed. A trim cannot be undone, so the
//! broker also predicts what both will free.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use protocol::extension::{PlannedTrim, TrimEffect};
use protocol::ids::{Offset, PartitionIndex, TopicId};
use storage::disk::Disk;
use storage::log::{BoundarySegment, Footprint};

use crate::logs::Partitions;
use crate::logs::damage::repair::swap_in;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::HostedPartition;

/// The minimum size of the deleted records for which a full disk rewrites a segment.
const RECLAIMED_MIN: u64 = 1 << 20;

/// Returns whether a full disk with `free` bytes rewrites a segment of which only the `live` bytes
/// remain.
fn is_rewritten(live: &Range<u64>, free: u64) -> bool {
    live.start >= RECLAIMED_MIN && live.end - live.start <= free / 2
}

/// The reason to rewrite a segment.
#[derive(Clone, Copy, Debug)]
pub(super) enum ReclaimReason {
    FullDisk,
    /// The topic has exceeded a storage quota, against which its deleted records count.
    Quota,
}

impl ReclaimReason {
    /// Returns whether it justifies rewriting a segment of which only the `live` bytes remain.
    fn justifies(self, live: &Range<u64>, free: u64) -> bool {
        let live_bytes = live.end - live.start;
        match self {
            Self::FullDisk => is_rewritten(live, free),
            // A tenant can repeat this at will, so each copied byte must free a tenth of one.
            Self::Quota => {
                live.start >= (live_bytes / 10).max(Footprint::BLOCK_BYTES)
                    && live_bytes <= free / 2
            }
        }
    }
}

/// The effect of a trim on a replica, and the segment that would keep deleted records, with its
/// live bytes.
struct Prediction {
    effect: TrimEffect,
    boundary: Option<(BoundarySegment, Range<u64>)>,
}

impl Partitions {
    /// Frees the deleted records in the oldest segment of a partition, if its other records fit
    /// into half of the free space. The active segment needs two calls. Returns `None` if it does
    /// nothing.
    pub(super) fn reclaim(
        &self,
        hosted: &Arc<HostedPartition>,
        reason: ReclaimReason,
    ) -> Option<()> {
        let mut partition = hosted.lock_blocking().ok()?;
        // The rewrite leaves a gap, which only the checkpointed log start explains after a crash.
        if partition.has_unwritten_start() {
            return None;
        }
        let mut log = partition.log_mut();
        let oldest = log.segment_snapshots().next()?;
        if oldest.base() >= log.start_offset() {
            return None;
        }
        let live = oldest.live_bytes().ok()?;
        let free = log.disk().free_bytes(log.dir()).ok()?;
        if !reason.justifies(&live, free) {
            return None;
        }
        if !oldest.is_sealed() {
            log.try_roll().ok()?;
        }
        if !oldest.is_sealed() || !log.is_flushed() {
            // A later call rewrites the segment, once it is sealed and synced.
            self.flush_queue.enqueue(hosted);
            return None;
        }
        let truncations = log.truncations();
        drop(partition);
        // The copy is made without the lock. `swap_in` discards it if the log has changed
        // meanwhile.
        let _pause = self.compactions.pause(hosted)?;
        let swap = oldest.without_deleted().ok()?;
        swap_in(self, hosted, &swap, truncations).ok()
    }

    /// Predicts what the trims free on this broker. Blocks.
    pub(crate) fn predict_trims(&self, trims: &[PlannedTrim]) -> Vec<TrimEffect> {
        let trims =
            BTreeMap::from_iter(trims.iter().map(|trim| ((trim.topic_id, trim.partition), trim)));
        let mut by_dir = BTreeMap::<LogDirId, Vec<Prediction>>::new();
        for (log_dir, prediction) in trims.values().filter_map(|trim| self.predict_removal(trim)) {
            by_dir.entry(log_dir).or_default().push(prediction);
        }
        let is_any_full = self.image().brokers().active().any(|broker| broker.read_only);
        let mut effects = Vec::new();
        for (log_dir, mut predictions) in by_dir {
            let is_full = !self.dirs[log_dir].space.has_space();
            let free = self.predict_rewrites(log_dir, &mut predictions);
            for Prediction { mut effect, boundary } in predictions {
                let better = boundary.map(|(segment, live)| better_start(&segment, live.end, free));
                effect.better_start = better.map_or(-1, Offset::get);
                effect.is_delayed = !is_full && !is_any_full;
                effects.push(effect);
            }
        }
        effects
    }

    /// Predicts the removal of whole segments. Also returns the replica's log dir.
    fn predict_removal(&self, trim: &PlannedTrim) -> Option<(LogDirId, Prediction)> {
        let PlannedTrim { topic_id, partition, start } = *trim;
        let topic = self.registry.topics().by_id(TopicId(topic_id)).cloned()?;
        let hosted = topic.partition(PartitionIndex(partition))?;
        let prefix = hosted.lock_briefly().ok()?.log().prefix(Offset(start));
        let boundary = prefix
            .boundary
            .and_then(|segment| segment.live_bytes().ok().map(|live| (segment, live)));
        let kept = boundary.as_ref().map_or(0, |(_, live)| live.start);
        let effect = TrimEffect {
            topic_id,
            partition,
            deleted_bytes: (prefix.whole_bytes + kept) as i64,
            freed_bytes: prefix.whole_bytes as i64,
            ..TrimEffect::default()
        };
        Some((hosted.log_dir(), Prediction { effect, boundary }))
    }

    /// Adds the rewrites that follow while a disk is full. Returns its free space if it stays full.
    fn predict_rewrites(&self, log_dir: LogDirId, predictions: &mut [Prediction]) -> Option<u64> {
        if self.dirs[log_dir].space.has_space() {
            return None;
        }
        let dir = &self.dirs[log_dir].store;
        let removed: i64 = predictions.iter().map(|prediction| prediction.effect.freed_bytes).sum();
        let mut free = dir.disk().free_bytes(dir.path()).ok()? + removed.unsigned_abs();
        let wanted = self.free_bytes_min();
        while free < wanted.saturating_add(wanted / 4) {
            // The old files are removed at the end of each pass.
            let before = free;
            let mut headroom = free;
            for Prediction { effect, boundary } in &mut *predictions {
                if let Some((_, live)) = boundary.take_if(|(_, live)| is_rewritten(live, headroom))
                {
                    headroom -= live.end - live.start;
                    free += live.start;
                    effect.freed_bytes = effect.deleted_bytes;
                }
            }
            if free == before {
                return Some(free);
            }
        }
        None
    }
}

/// Returns an offset from which a segment of this size frees space. `free` is the free space of a
/// full disk.
fn better_start(segment: &BoundarySegment, size: u64, free: Option<u64>) -> Offset {
    // A third instead of a half, because the free space may shrink until the next trim.
    let position = free.map(|free| size.saturating_sub(free / 3).max(RECLAIMED_MIN));
    position.and_then(|position| segment.offset_from(position).ok()).unwrap_or(segment.end())
}
