//! The offsets of partitions in the checkpoints of one log dir.

use std::collections::BTreeSet;

use protocol::ids::{Offset, TopicPartition};
use storage::checkpoint::appendable::Changes;
use storage::checkpoint::{Checkpoint, Offsets};
use storage::dir::TrashedLog;

/// The offsets, and their changes that no file has received yet. Both are in the order of
/// [`Checkpoint::ALL`].
#[derive(Debug)]
pub(super) struct CheckpointOffsets {
    offsets: [Offsets; 4],
    changes: [Changes; 4],
    /// False while the dir has had no log, and so needs no checkpoints.
    pub(super) is_used: bool,
}

impl CheckpointOffsets {
    pub(super) fn new(offsets: [Offsets; 4]) -> Self {
        let is_used = !offsets[Checkpoint::RecoveryPoint as usize].is_empty();
        Self { offsets, changes: Default::default(), is_used }
    }

    pub(super) fn of(&self, checkpoint: Checkpoint) -> &Offsets {
        &self.offsets[checkpoint as usize]
    }

    pub(super) fn get(&self, checkpoint: Checkpoint, id: &TopicPartition) -> Option<Offset> {
        self.of(checkpoint).get(id).copied()
    }

    /// Sets or removes one offset. Every change comes through here.
    pub(super) fn set(&mut self, kind: Checkpoint, id: &TopicPartition, offset: Option<Offset>) {
        let offsets = &mut self.offsets[kind as usize];
        let before = match offset {
            Some(offset) => offsets.insert(id.clone(), offset),
            None => offsets.remove(id),
        };
        if before != offset {
            self.changes[kind as usize].insert(id.clone(), offset);
            self.is_used = true;
        }
    }

    pub(super) fn take_changes(&mut self, checkpoint: Checkpoint) -> Changes {
        std::mem::take(&mut self.changes[checkpoint as usize])
    }

    /// Lowers the offsets of a partition whose log ends at `end`.
    pub(super) fn lower(&mut self, id: &TopicPartition, end: Offset) {
        for checkpoint in Checkpoint::ALL {
            let lowered = self.get(checkpoint, id).map(|point| point.min(end));
            self.set(checkpoint, id, lowered);
        }
    }

    /// Removes a partition.
    pub(super) fn forget(&mut self, id: &TopicPartition) {
        for checkpoint in Checkpoint::ALL {
            self.set(checkpoint, id, None);
        }
    }

    /// Removes all partitions except these.
    pub(super) fn keep_only(&mut self, kept: &BTreeSet<TopicPartition>) {
        let listed = self.offsets.iter().flat_map(|offsets| offsets.keys());
        let others: Vec<_> = listed.filter(|id| !kept.contains(*id)).cloned().collect();
        for id in others.iter() {
            self.forget(id);
        }
    }

    /// Records the offsets of a log that leaves the trash.
    pub(super) fn restore(&mut self, id: &TopicPartition, log: &TrashedLog) {
        self.forget(id);
        self.set_log(id, log.start, log.end, log.high_watermark);
    }

    /// Records the offsets of a partition.
    pub(super) fn record(&mut self, id: &TopicPartition, offsets: &engine::partition::Offsets) {
        debug_assert!(
            offsets.flushed.max(offsets.high_watermark) <= offsets.end,
            "a checkpoint of {id} lies beyond the log end: {offsets:?}"
        );
        self.set_log(id, offsets.local_start, offsets.flushed, offsets.high_watermark);
    }

    fn set_log(
        &mut self,
        id: &TopicPartition,
        start: Offset,
        flushed: Offset,
        high_watermark: Offset,
    ) {
        self.set(Checkpoint::LogStart, id, (start > Offset::ZERO).then_some(start));
        self.set(Checkpoint::RecoveryPoint, id, Some(flushed));
        self.set(Checkpoint::HighWatermark, id, Some(high_watermark));
    }
}
