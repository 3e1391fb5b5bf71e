//! A workspace: the memory in which a window decompresses and matches records. It is reserved
//! before it is used.
//!
//! The size of a batch is unknown until it has been decompressed. So a window first allows a small
//! size, and pauses before a larger batch. It then waits for the broker's only large workspace. It
//! keeps that only for the records of one fetch, and never while it waits for a user or for
//! another fetch.

use client::consumer::Peek;
use http_server::Allowance;
use server::scheduling::{Permit, Reservation, TenantLimiter};

/// The size of the largest batch that an ordinary workspace decompresses.
pub(super) const BATCH_BYTES: usize = 2 << 20;

/// Lets one window at a time decompress larger batches.
static LARGE_BATCH_LIMITER: TenantLimiter = TenantLimiter::new(1, 1);

/// Memory for one open batch, and for the matches so far.
#[derive(Debug)]
pub(super) struct Workspace {
    reservation: Reservation,
    large: Option<Permit>,
}

impl Workspace {
    pub(super) fn new(user: &Allowance) -> Self {
        Self { reservation: user.reserve_for_step(BATCH_BYTES), large: None }
    }

    /// Waits until batches of any size may be decompressed.
    pub(super) async fn enlarge(&mut self, user: &Allowance) {
        if self.large.is_none() {
            self.large = Some(LARGE_BATCH_LIMITER.acquire(user.tenant()).await);
        }
    }

    /// Lets other windows have the permit for large batches.
    pub(super) fn shrink(&mut self, match_bytes: usize) {
        self.large = None;
        self.end_job(match_bytes);
    }

    /// Reserves memory for a job that reads this many bytes and one more batch, and copies its
    /// matches. Limits the batches of its fetch accordingly.
    pub(super) fn begin_job(&mut self, peek: &mut Peek, job_bytes: usize, match_bytes: usize) {
        peek.pause_above(self.large.is_none().then_some(BATCH_BYTES));
        let batch_bytes = self.batch_bytes();
        let copies = job_bytes + batch_bytes.max(peek.fetched_bytes());
        self.reservation.resize(match_bytes + job_bytes + batch_bytes + copies);
    }

    /// Releases the memory that only the job has needed.
    pub(super) fn end_job(&mut self, match_bytes: usize) {
        self.reservation.resize(match_bytes + self.batch_bytes());
    }

    fn batch_bytes(&self) -> usize {
        if self.large.is_some() { Peek::DECOMPRESSED_BYTES_MAX } else { BATCH_BYTES }
    }
}
