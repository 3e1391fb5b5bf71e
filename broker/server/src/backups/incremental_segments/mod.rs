//! Incremental segments: the records that a backup needs, but that no remote segment has yet.
//!
//! ```text
//! snapshot_logs ─► LogSnapshot ─► minus its slice sequence ─► measure ─► is it behind?
//!     ─► read, check, PUT ─► the slice sequence grows
//! ```
//!
//! All partitions of a broker share the objects, and an incremental series writes each batch once.

mod pending_batches;
mod writer;
mod written_sequence;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::metadata::backup::LogBackup;
use storage::remote::{IncrementalSegmentDirectory, IncrementalSegmentName, SliceSequence};
use tokio::time::timeout;
use uuid::Uuid;

use self::pending_batches::PendingBatches;
use self::written_sequence::WrittenSequence;
use crate::logs::Partitions;
use crate::logs::hosted::Key;
use crate::logs::remote::log_snapshot::LogSnapshot;
use crate::logs::remote::upload::Uploader;

/// The time limit for writing. The backup omits the unfinished partitions. The backup coordinator
/// waits longer, so that it still gets the result for the others.
const WRITE_TIMEOUT: Duration = Duration::from_secs(240);

/// The number of partitions from which planning takes too long for a network thread.
const INLINE_PARTITIONS_MAX: usize = 1_000;

/// The incremental segments that this process has written for the current incremental series.
#[derive(Debug, Default)]
pub(super) struct IncrementalSegments {
    series: Uuid,
    names: Vec<IncrementalSegmentName>,
    /// The slice sequence of the partitions that had records after their remote segments in the
    /// last snapshot.
    sequences: BTreeMap<Key, WrittenSequence>,
}

impl IncrementalSegments {
    /// Writes the batches of these snapshots that the incremental series lacks. Returns the
    /// partitions that the store then has completely, and all incremental segments of the
    /// incremental series. It is safe to cancel: the objects that were written still count.
    pub(super) async fn write(
        &mut self,
        partitions: &Arc<Partitions>,
        series: Uuid,
        snapshots: Vec<LogSnapshot>,
    ) -> (Vec<LogBackup>, Vec<IncrementalSegmentName>) {
        // A garbage collection may have deleted the objects of an earlier series.
        if self.series != series {
            *self = Self { series, ..Self::default() };
        }
        let workers = &partitions.node.platform.workers;
        let is_long = snapshots.len() >= INLINE_PARTITIONS_MAX;
        let (mut logs, pending) =
            workers.block_in_place_if(is_long, || self.plan(partitions, snapshots));
        if let Some(uploader) = Uploader::of(partitions)
            && !pending.is_empty()
        {
            let written = Box::pin(timeout(WRITE_TIMEOUT, writer::run(&uploader, self, pending)));
            tokio::select! {
                biased;
                () = uploader.await_outage() => {}
                _ = written => {}
            }
        }
        // A backup must not name records that the store lacks.
        logs.retain(|log| {
            self.sequences.get(&log.partition).is_none_or(|sequence| sequence.end >= log.end)
        });
        (logs, self.names.clone())
    }

    /// Gives each partition its slice sequence, and forgets all others. Returns the partitions, and
    /// the batches that their slice sequences lack.
    fn plan(
        &mut self,
        partitions: &Partitions,
        snapshots: Vec<LogSnapshot>,
    ) -> (Vec<LogBackup>, Vec<PendingBatches>) {
        let series = self.series;
        let node = &partitions.node;
        let mut earlier = std::mem::take(&mut self.sequences);
        let mut logs = Vec::with_capacity(snapshots.len());
        let mut pending = Vec::new();
        for LogSnapshot { mut log, tail, last_stable, .. } in snapshots {
            if let Some((hosted, tail)) = tail {
                let log_version = (log.leader_epoch, tail.truncations());
                let start = log.incremental_start;
                let sequence = match earlier.remove(&log.partition) {
                    Some(sequence) if sequence.continues(log_version, start) => sequence,
                    _ => WrittenSequence::new(node.platform.random.seed(), log_version, start),
                };
                log.slice_sequence =
                    Some(SliceSequence { series, node: node.id, number: sequence.number });
                if sequence.end < log.end {
                    pending.push(PendingBatches::new(
                        hosted,
                        tail,
                        sequence.number,
                        sequence.end..log.end,
                        last_stable,
                    ));
                }
                self.sequences.insert(log.partition, sequence);
            }
            logs.push(log);
        }
        (logs, pending)
    }

    /// Records that the store has an incremental segment.
    fn add(&mut self, name: IncrementalSegmentName, directory: &IncrementalSegmentDirectory) {
        self.names.push(name);
        for slice in &directory.0 {
            if let Some(sequence) = self.sequences.get_mut(&slice.partition) {
                sequence.add(slice.first..slice.end);
            }
        }
    }
}
