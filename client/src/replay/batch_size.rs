//! The size limit of a batch. It doubles after a fast transaction, and halves after a slow one.
//!
//! A transaction that a quota slows down must still end before its timeout. The first batch has a
//! single job, so a replay that begins at a refused job does not write the later ones: groups with
//! `read_uncommitted` would get them despite the abort.

use std::time::Duration;

const BYTES_MAX: usize = 1 << 20;
/// The time above which a batch is too slow.
const TIME_MAX: Duration = Duration::from_secs(2);

/// The bytes of jobs at which a batch ends. Its last job may exceed them.
#[derive(Clone, Copy, Debug)]
pub(super) struct BatchSize(usize);

impl BatchSize {
    pub(super) const FIRST: Self = Self(1);

    /// Returns the size that follows a batch with these bytes, whose transaction took this long.
    pub(super) fn after(bytes: usize, took: Duration) -> Self {
        let next = if took > TIME_MAX { bytes / 2 } else { 2 * bytes };
        Self(next.clamp(1, BYTES_MAX))
    }

    pub(super) fn is_reached_by(self, bytes: usize) -> bool {
        bytes >= self.0
    }
}
