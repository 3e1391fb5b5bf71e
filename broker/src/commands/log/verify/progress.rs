//! A progress line for terminals, which shows how much of the data has been read.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cli::terminal::shows_progress;

/// The minimum time between two updates of the line.
const STEP: Duration = Duration::from_millis(100);

/// A line on standard error that is removed at the end.
pub(super) struct Progress {
    /// The time of the last update; `None` if there is no terminal.
    shown: Option<Instant>,
    total: u64,
    done: u64,
    wrote: bool,
}

impl Progress {
    /// Creates a progress line whose total is the size of all files in these directories.
    pub(super) fn over(dirs: &[PathBuf]) -> Self {
        let visible = shows_progress();
        let total = if visible { dirs.iter().map(|dir| size(dir)).sum() } else { 0 };
        Self { shown: visible.then(now), total, done: 0, wrote: false }
    }

    /// Adds bytes that have been read from a directory.
    pub(super) fn add(&mut self, bytes: u64, dir: &Path) {
        self.done += bytes;
        if self.shown.is_none_or(|shown| now().duration_since(shown) < STEP) {
            return;
        }
        self.shown = Some(now());
        self.wrote = true;
        let percent = self.done.saturating_mul(100) / self.total.max(1);
        let name = dir.file_name().unwrap_or_default().to_string_lossy();
        // Keep going even if the terminal is gone.
        let _ = write!(io::stderr(), "\r\x1b[K{:3} %  {name}", percent.min(100));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.wrote {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "limits the updates of the progress line")]
fn now() -> Instant {
    Instant::now()
}

fn size(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.metadata().ok()).map(|info| info.len()).sum()
}
