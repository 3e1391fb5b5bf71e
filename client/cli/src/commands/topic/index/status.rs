//! The counts and warnings that the operator sees.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use client::consumer::Consumer;
use client::wording::grouped;
use tokio::time::Instant;

use crate::progress::Status;
use crate::terminal::print_note;

/// The shortest time between two warnings of one kind.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// The time over which the rate is measured.
const RATE_WINDOW: Duration = Duration::from_secs(5);

/// Counts the results of all batches, and prints their warnings.
#[derive(Debug, Default)]
pub(super) struct Reporter {
    stored: AtomicU64,
    dead_letters: AtomicU64,
    waiting_warning: Warning,
    dead_letter_warning: Warning,
}

/// A warning that is printed at most once in [`WARNING_INTERVAL`].
#[derive(Debug, Default)]
struct Warning {
    printed_at: Mutex<Option<Instant>>,
}

/// The line with the rate, the lag and the rejections.
#[derive(Debug)]
pub(super) struct StatusLine {
    status: Status,
    shown: String,
    /// The start of the current window of the rate, and the number of stored records at that time.
    window: (Instant, u64),
    rate: u64,
}

impl Reporter {
    pub(super) fn count_stored(&self, count: usize) {
        self.stored.fetch_add(count as u64, Ordering::Relaxed);
    }

    pub(super) fn count_dead_letters(&self, count: usize, summary: &str) {
        self.dead_letters.fetch_add(count as u64, Ordering::Relaxed);
        self.dead_letter_warning.print(summary);
    }

    /// Warns that records wait for something, which `cause` names and explains.
    pub(super) fn warn_of_waiting(&self, cause: &str) {
        self.waiting_warning.print(&format!("waiting for {cause}"));
    }

    /// Returns the totals since the start.
    pub(super) fn totals(&self) -> String {
        let stored = grouped(self.stored.load(Ordering::Relaxed));
        let dead_letters = grouped(self.dead_letters.load(Ordering::Relaxed));
        format!("indexed {stored}, dead letters {dead_letters}")
    }
}

impl Warning {
    fn print(&self, text: &str) {
        let mut printed_at = self.printed_at.lock().unwrap_or_else(PoisonError::into_inner);
        if printed_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            *printed_at = Some(Instant::now());
            print_note(format!("warning: {text}"));
        }
    }
}

impl StatusLine {
    pub(super) fn new() -> Self {
        Self {
            status: Status::default(),
            shown: String::new(),
            window: (Instant::now(), 0),
            rate: 0,
        }
    }

    /// Shows the current state. `unfinished` is the number of records in batches, and `stopped`
    /// that of the partitions that a rejected record has stopped.
    pub(super) fn update(
        &mut self,
        reporter: &Reporter,
        consumer: &Consumer,
        unfinished: usize,
        stopped: usize,
    ) {
        let stored = reporter.stored.load(Ordering::Relaxed);
        let (began, stored_before) = self.window;
        self.rate = ((stored - stored_before) as f64 / began.elapsed().as_secs_f64()) as u64;
        if began.elapsed() >= RATE_WINDOW {
            self.window = (Instant::now(), stored);
        }
        let mut lag = unfinished as u64;
        for partition in consumer.assignment() {
            if let (Some(position), Some(end)) =
                (consumer.position(&partition), consumer.end(&partition))
            {
                lag += u64::try_from(end.get() - position.get()).unwrap_or(0);
            }
        }
        let mut text =
            format!("{}, rate {}/s, lag {}", reporter.totals(), grouped(self.rate), grouped(lag));
        if stopped > 0 {
            text += &format!(", stopped partitions {stopped}");
        }
        // An idle indexer does not fill its log.
        if text != self.shown {
            self.shown.clone_from(&text);
            self.status.show(text);
        }
    }
}
