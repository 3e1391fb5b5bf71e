//! The read-ahead of a share-partition: a copy of the records that follow the last delivery in its
//! batch.
//!
//! A record can only be found by reading, decompressing and walking its batch from the start.
//! Members that take one record at a time would cause that work once for each record.
//!
//! The copy refers to no file. A truncation closes the share-partition, and the window skips
//! deleted records, so neither is served from it. Compacted topics do not use it.

use std::time::Duration;

use engine::machine::Instant;
use engine::share::Window;
use protocol::Isolation;
use protocol::batch::RecordBatch;

use crate::scheduling::{MemoryPool, Reservation};
use crate::telemetry::choices::MemoryCategory;

/// The maximum number of records. Each fetch walks through the ones before its own.
pub(crate) const RECORDS_MAX: usize = 256;
/// Their maximum size.
pub(crate) const BYTES_MAX: usize = 32 << 10;
/// The time for which they are kept. An idle group then holds no memory, and a slow one reads its
/// batch only this often.
const LIFETIME: Duration = Duration::from_secs(1);

/// Consecutive records of one batch.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    /// It is not compressed, and has no gaps.
    batch: RecordBatch,
    /// The level at which they were read. The copy does not say whether they were aborted.
    isolation: Isolation,
    pub(super) expires_at: Instant,
    _reservation: Reservation,
}

impl ReadAhead {
    /// Returns `None` if the tenant has no memory for it.
    pub(crate) fn new(
        batch: RecordBatch,
        isolation: Isolation,
        now: Instant,
        memory_pool: &MemoryPool,
    ) -> Option<Self> {
        // The buffer has grown by doubling.
        let bytes = 2 * batch.size_in_bytes();
        let reservation = memory_pool.try_retain(MemoryCategory::Windows, bytes)?;
        Some(Self { batch, isolation, expires_at: now.after(LIFETIME), _reservation: reservation })
    }

    /// Returns the batch if it has all `records` that a fetch would acquire from offset `from` on.
    pub(crate) fn batch_for(
        &self,
        window: &Window,
        from: i64,
        records: i64,
        isolation: Isolation,
    ) -> Option<&RecordBatch> {
        let header = self.batch.header();
        let offsets = header.base_offset.get()..header.next_offset().get();
        let is_hit = isolation == self.isolation
            && offsets.contains(&from)
            && window.count_eligible(offsets) >= records;
        is_hit.then_some(&self.batch)
    }
}
