//! The progress of an assessment: a bar with the rates tried so far on a terminal, and otherwise a
//! line for each of them.

use std::ops::Range;
use std::time::Duration;

use cli::terminal::{is_colored, print_note, shows_progress};
use client::untrusted::printable_lines;
use indicatif::{ProgressBar, ProgressStyle};

use crate::assessment::Step;
use crate::wording::{records_per_second, time};

/// The number of positions of the bar.
const LENGTH: u64 = 1000;

/// Shows the progress on standard error, and clears it when it is dropped.
#[derive(Debug)]
pub(crate) struct Progress {
    bar: ProgressBar,
    /// A line for each finished step.
    lines: String,
    /// The part of the bar, from 0 to 1, that the current run covers.
    part: Range<f64>,
}

impl Progress {
    pub(crate) fn new(cluster: &str) -> Self {
        let bar = if shows_progress() { ProgressBar::new(LENGTH) } else { ProgressBar::hidden() };
        let template = if is_colored() {
            "{prefix:.bold}  {bar:30.green/dim} {percent:>3}%  {elapsed:.dim}\n\n{msg}"
        } else {
            "{prefix}  {bar:30} {percent:>3}%  {elapsed}\n\n{msg}"
        };
        let style = ProgressStyle::with_template(template).expect("a template");
        bar.set_style(style.progress_chars("━╸─"));
        bar.set_prefix(printable_lines(format_args!("Testing {cluster}")));
        if bar.is_hidden() {
            print_note(format_args!("testing {cluster}"))
        } else {
            bar.enable_steady_tick(Duration::from_millis(500))
        }
        Self { bar, lines: String::new(), part: 0.0..0.0 }
    }

    /// Begins a run at this rate.
    pub(crate) fn begin(&mut self, rate: f64, operation: &str, part: Range<f64>) {
        self.part = part;
        self.advance(0.0);
        self.bar.set_message(format!(
            "{}› {:>19}  {operation}…",
            self.lines,
            records_per_second(rate)
        ));
    }

    /// Shows that this share of the current run is over.
    pub(crate) fn advance(&self, share: f64) {
        let Range { start, end } = self.part;
        self.bar.set_position(((start + (end - start) * share.min(1.0)) * LENGTH as f64) as u64);
    }

    /// Shows the result of the current run.
    pub(crate) fn finish(&mut self, step: &Step) {
        let mark = if step.is_sustained { '✓' } else { '✗' };
        let rate = records_per_second(step.rate);
        let p99 = time(step.p99_ms);
        let line =
            printable_lines(format_args!("{mark} {rate:>19}  p99 {p99:>7}  {}", step.result));
        if self.bar.is_hidden() {
            print_note(&line);
        }
        self.lines += &(line + "\n");
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
