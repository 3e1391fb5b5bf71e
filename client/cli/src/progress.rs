//! Progress bars, which are only shown on a terminal, and status lines.

use std::path::Path;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use tokio::time::Instant;

use crate::terminal::{print_note, shows_progress};

/// The interval between status lines if standard error is not a terminal.
const STATUS_INTERVAL: Duration = Duration::from_secs(10);

/// The progress of an operation in bytes.
#[derive(Debug)]
pub(super) struct Progress {
    bar: ProgressBar,
}

impl Progress {
    /// Creates a progress bar for reading a file. The bar is hidden if there is no file or no
    /// terminal.
    pub(super) fn over(file: Option<&Path>) -> Self {
        let length = file.and_then(|path| std::fs::metadata(path).ok()).map(|file| file.len());
        let bar = match length.filter(|_| shows_progress()) {
            Some(length) => ProgressBar::new(length),
            None => ProgressBar::hidden(),
        };
        let style = "{wide_bar} {binary_bytes}/{binary_total_bytes} {binary_bytes_per_sec} {eta}";
        bar.set_style(ProgressStyle::with_template(style).expect("a template"));
        Self { bar }
    }

    /// Advances the progress bar by `bytes`.
    pub(super) fn advance(&mut self, bytes: usize) {
        self.bar.inc(bytes as u64);
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// The status of a long operation. On a terminal, each line replaces the previous one. Elsewhere, a
/// line is printed now and then.
#[derive(Debug)]
pub struct Status {
    line: Option<Progress>,
    printed_at: Option<Instant>,
    /// The current status, if it came too early to be printed.
    withheld: Option<String>,
}

impl Default for Status {
    fn default() -> Self {
        let line = shows_progress().then(|| Progress { bar: ProgressBar::new_spinner() });
        Self { line, printed_at: None, withheld: None }
    }
}

impl Status {
    /// Shows the current status.
    pub fn show(&mut self, text: String) {
        if let Some(line) = &self.line {
            line.bar.set_message(text);
        } else if self.printed_at.is_none_or(|at| at.elapsed() >= STATUS_INTERVAL) {
            self.printed_at = Some(Instant::now());
            self.withheld = None;
            print_note(text);
        } else {
            self.withheld = Some(text);
        }
    }

    /// Prints the last status, unless it has been shown.
    pub fn finish(self) {
        if let Some(text) = self.withheld {
            print_note(text);
        }
    }
}
