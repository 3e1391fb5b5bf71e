//! Progress bars, which are only shown on a terminal.

use std::path::Path;

use indicatif::{ProgressBar, ProgressStyle};

use crate::terminal::shows_progress;

/// The progress of an operation in bytes.
#[derive(Debug)]
pub(super) struct Progress {
    bar: ProgressBar,
}

impl Progress {
    /// Creates a progress bar for reading a file. The bar is hidden if there is no file or no terminal.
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
