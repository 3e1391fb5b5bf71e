//! The run delay of a thread: the time in which it was ready to run, but had no processor. Linux
//! reports it in its scheduler statistics.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use crate::Workers;

/// Measures the run delay of one thread. It is always zero in a simulation, and on a system that
/// does not report it.
#[derive(Debug)]
pub struct RunDelay {
    statistics: Option<File>,
    /// The total at the last measurement.
    total: Duration,
}

impl RunDelay {
    /// Begins to measure the calling thread.
    pub fn of_this_thread(workers: &Workers) -> Self {
        let statistics = if workers.are_simulated() {
            None
        } else {
            File::open("/proc/thread-self/schedstat").ok()
        };
        let mut delay = Self { statistics, total: Duration::ZERO };
        delay.take();
        delay
    }

    /// Returns the delay since the last call.
    pub fn take(&mut self) -> Duration {
        let Some(total) = self.read() else { return Duration::ZERO };
        total.saturating_sub(std::mem::replace(&mut self.total, total))
    }

    /// The file has three numbers, of which the second is the delay in nanoseconds.
    fn read(&self) -> Option<Duration> {
        let mut buffer = [0; 64];
        let len = self.statistics.as_ref()?.read_at(&mut buffer, 0).ok()?;
        let nanos = str::from_utf8(&buffer[..len]).ok()?.split(' ').nth(1)?;
        nanos.parse().ok().map(Duration::from_nanos)
    }
}
