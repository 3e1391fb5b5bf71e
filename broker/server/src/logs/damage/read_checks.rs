//! Checks the records that fetches read, so that damage is repaired when a read detects it, and not
//! only by the scrubber's next pass.
//!
//! Fetches normally do not touch the records. Every read is checked for a gap at its start, but
//! checksums only within a budget.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use indexmap::IndexMap;
use platform::SharedMutex;
use protocol::batch::batches;
use protocol::ids::{LeaderEpoch, Offset};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::logs::hosted::HostedPartition;
use crate::logs::hosted::Key;

/// The number of bytes whose checksums a broker verifies in a second, at most.
const BYTES_PER_SECOND: usize = 8 << 20;

/// A replica, and an offset in its suspicious segment. `None` stands for all segments.
type SuspectSegment = (Arc<HostedPartition>, Option<Offset>);

/// The reads of a partition that are checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ReadVerification {
    /// Those within the budget.
    #[default]
    Sample,
    /// All, until the scrubber has looked at a suspicious one.
    All,
    /// None until the next start, because no other replica has anything better.
    Off,
}

/// The budget, and the suspicious reads that wait for the scrubber.
#[derive(Debug, Default)]
pub(crate) struct ReadChecks {
    /// The time of the first read, from which the seconds are counted.
    began: OnceLock<Instant>,
    second: AtomicU64,
    /// The bytes that were verified in that second.
    spent: AtomicUsize,
    suspects: SharedMutex<IndexMap<Key, SuspectSegment>>,
    added: Notify,
}

impl ReadChecks {
    /// Returns whether records that were read from this offset look intact. If not, alerts the
    /// scrubber.
    pub(crate) fn verify(
        &self,
        hosted: &Arc<HostedPartition>,
        (from, records): (Offset, &Bytes),
        is_compacted: bool,
    ) -> bool {
        let verifies_checksums = match *hosted.verification.lock() {
            ReadVerification::Off => return true,
            ReadVerification::All => true,
            ReadVerification::Sample => self.try_consume_budget(records.len()),
        };
        let mut next = from;
        let mut epoch = LeaderEpoch::NONE;
        let mut size = 0;
        // The offset before a gap that precedes the last batch.
        let mut last_gap = None;
        let mut are_intact = true;
        for batch in batches(records.clone()).take(if verifies_checksums { usize::MAX } else { 1 })
        {
            let Ok(batch) = batch else {
                are_intact = false;
                break;
            };
            // No checksum covers the base offset and the leader epoch, so they are compared with
            // those of the previous batch. Only the first batch may begin before `next`.
            let header = batch.header();
            let is_first = size == 0;
            let has_gap = header.base_offset > next;
            let overlaps = !is_first && header.base_offset < next;
            let follows =
                (is_compacted || !has_gap) && !overlaps && header.partition_leader_epoch >= epoch;
            if !follows || (verifies_checksums && batch.verify_crc().is_err()) {
                are_intact = false;
                break;
            }
            last_gap = (!is_first && has_gap).then(|| next.plus(-1));
            next = header.next_offset();
            epoch = header.partition_leader_epoch;
            size += batch.size_in_bytes();
        }
        // Only the end of the segment can contradict the offset of the last batch.
        let fits = |before| {
            hosted
                .lock_briefly()
                .ok()
                .is_none_or(|partition| next <= partition.log().segment_end(before))
        };
        let passes = are_intact
            && last_gap.is_none_or(fits)
            && size > 0
            && (!verifies_checksums || size == records.len());
        if !passes {
            self.request_inspection(hosted, Some(from));
        }
        passes
    }

    fn try_consume_budget(&self, bytes: usize) -> bool {
        let second = self.began.get_or_init(Instant::now).elapsed().as_secs();
        // All fetches share these counters, so the loads come first: most fetches then change
        // neither.
        if self.second.load(Relaxed) < second && self.second.fetch_max(second, Relaxed) < second {
            self.spent.store(0, Relaxed);
        }
        self.spent.load(Relaxed) < BYTES_PER_SECOND
            && self.spent.fetch_add(bytes, Relaxed) < BYTES_PER_SECOND
    }

    /// Asks the scrubber to inspect the segment with this offset, unless it has found damage that
    /// it cannot repair.
    pub(crate) fn request_inspection(&self, hosted: &Arc<HostedPartition>, offset: Option<Offset>) {
        let verification = *hosted.verification.lock();
        if verification == ReadVerification::Sample {
            self.force_inspection(hosted, offset);
        }
    }

    /// Asks the scrubber in any case, for a reader that cannot continue without a repair.
    pub(crate) fn force_inspection(&self, hosted: &Arc<HostedPartition>, offset: Option<Offset>) {
        *hosted.verification.lock() = ReadVerification::All;
        self.suspects.lock().insert(hosted.key(), (Arc::clone(hosted), offset));
        self.added.notify_one();
    }

    /// Waits for suspicious reads, and takes them.
    pub(crate) async fn next(&self) -> Vec<SuspectSegment> {
        self.added.notified().await;
        std::mem::take(&mut *self.suspects.lock()).into_values().collect()
    }
}
