//! The offsets of partitions in the checkpoints of one log dir.

use protocol::ids::{Offset, TopicPartition};
use storage::checkpoint::{Checkpoint, Offsets};

#[derive(Clone, Debug, Default)]
pub(crate) struct CheckpointOffsets {
    pub(crate) recovery: Offsets,
    pub(crate) start: Offsets,
    pub(crate) high_watermark: Offsets,
    pub(crate) cleaner: Offsets,
}

impl CheckpointOffsets {
    pub(super) fn of(&mut self, checkpoint: Checkpoint) -> &mut Offsets {
        match checkpoint {
            Checkpoint::RecoveryPoint => &mut self.recovery,
            Checkpoint::LogStart => &mut self.start,
            Checkpoint::HighWatermark => &mut self.high_watermark,
            Checkpoint::Cleaner => &mut self.cleaner,
        }
    }

    /// Copies the offsets of a partition from `others`. Offsets that `self` already has are kept.
    pub(crate) fn take_over(&mut self, id: &TopicPartition, others: &mut Self) {
        for checkpoint in Checkpoint::ALL {
            if let Some(offset) = others.of(checkpoint).get(id) {
                self.of(checkpoint).entry(id.clone()).or_insert(*offset);
            }
        }
    }

    /// Lowers the offsets of a partition whose log ends at `end`. Returns the checkpoints that have changed.
    pub(crate) fn lower(&mut self, id: &TopicPartition, end: Offset) -> Vec<Checkpoint> {
        let mut lower = |checkpoint: &Checkpoint| {
            let point = self.of(*checkpoint).get_mut(id).filter(|point| **point > end);
            point.map(|point| *point = end).is_some()
        };
        Checkpoint::ALL.into_iter().filter(|checkpoint| lower(checkpoint)).collect()
    }

    /// Removes a partition. Returns the checkpoints that contained it.
    pub(crate) fn forget(&mut self, id: &TopicPartition) -> Vec<Checkpoint> {
        let all = Checkpoint::ALL.into_iter();
        all.filter(|checkpoint| self.of(*checkpoint).remove(id).is_some()).collect()
    }

    /// Records the offsets of a log that leaves the trash. Returns the checkpoints that may have changed.
    pub(crate) fn restore(
        &mut self,
        id: &TopicPartition,
        log: &storage::dir::TrashedLog,
    ) -> Vec<Checkpoint> {
        let mut changed = self.forget(id);
        self.recovery.insert(id.clone(), log.end);
        self.high_watermark.insert(id.clone(), log.high_watermark);
        self.start.extend((log.start > Offset::ZERO).then(|| (id.clone(), log.start)));
        changed.extend([
            Checkpoint::LogStart,
            Checkpoint::RecoveryPoint,
            Checkpoint::HighWatermark,
        ]);
        changed
    }

    /// Records the offsets of a partition.
    pub(crate) fn note(&mut self, id: &TopicPartition, offsets: &engine::partition::Offsets) {
        debug_assert!(
            offsets.flushed.max(offsets.high_watermark) <= offsets.end,
            "a checkpoint of {id} lies beyond the log end: {offsets:?}"
        );
        self.recovery.insert(id.clone(), offsets.flushed);
        self.high_watermark.insert(id.clone(), offsets.high_watermark);
        if offsets.start > Offset::ZERO {
            self.start.insert(id.clone(), offsets.start);
        }
    }
}
