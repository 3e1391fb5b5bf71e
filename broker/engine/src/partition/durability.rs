//! The syncs of a partition, which release the requests that wait for its disk.

use storage::journal::Journaled;
use storage::log::{FlushTask, Flushed};

use super::{Partition, Waiter};

impl<W: Waiter> Partition<W> {
    /// Returns a task that syncs the log, or `None` if everything is on disk. Run it without the
    /// partition's lock.
    pub fn unflushed(&self) -> Option<FlushTask> {
        self.log.unflushed()
    }

    /// Records a completed sync. Returns the waiters to wake. Release the partition's lock before
    /// waking them, because they lock the partition as soon as they run.
    #[must_use = "the waiters must be woken"]
    pub fn flushed(&mut self, flushed: Flushed) -> Vec<W> {
        self.log.flushed(flushed);
        self.advance()
    }

    /// Like [`Partition::flushed`], after a write to the journal. Returns `None` if the log still
    /// needs a flush.
    pub fn journaled(&mut self, journaled: Journaled) -> Option<Vec<W>> {
        self.log.journaled(journaled).then(|| self.advance())
    }
}
