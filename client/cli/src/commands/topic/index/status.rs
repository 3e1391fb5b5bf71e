//! The counts and warnings that the operator sees.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use client::admin::Admin;
use client::cluster::Cluster;
use client::consumer::{Consumer, Isolation};
use client::error::Error;
use client::offsets::OffsetAt;
use client::wording::grouped;
use protocol::ids::TopicName;
use tokio::sync::watch;
use tokio::time::Instant;

use super::assignment::Assignment;
use super::list_offsets;
use super::writer::Writer;
use crate::commands::topic::remaining::Ends;
use crate::progress::Status;
use crate::terminal::print_note;

/// The shortest time between two warnings of one kind.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// The time over which the rate is measured, and after which the ends are listed again.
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
    writer: Arc<Writer>,
    /// The ends of all partitions. The consumer does not learn those of the paused ones.
    ends: watch::Receiver<Ends>,
    /// The start of the current window of the rate, and the number of stored records at that time.
    window: (Instant, u64),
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
    /// Starts a task that asks for the ends of these topics until the line is dropped.
    pub(super) fn start(cluster: Cluster, topics: Vec<TopicName>, writer: Arc<Writer>) -> Self {
        let (sender, ends) = watch::channel(Ends::new());
        let shared_writer = Arc::clone(&writer);
        tokio::spawn(async move {
            let admin = Admin::new(cluster);
            while !sender.is_closed() {
                match list_ends(&admin, &topics).await {
                    Ok(ends) => drop(sender.send_replace(ends)),
                    // An idle consumer retries in silence, so only this shows a dead broker or a
                    // deleted topic.
                    Err(error) => {
                        shared_writer.reporter.warn_of_waiting(&format!("the brokers: {error}"))
                    }
                }
                tokio::time::sleep(RATE_WINDOW).await;
            }
        });
        Self { status: Status::default(), writer, ends, window: (Instant::now(), 0) }
    }

    /// Shows the current state.
    pub(super) fn update(&mut self, assignment: &Assignment, consumer: &Consumer) {
        // Before the first assignment, a lag of zero would be untrue.
        if assignment.finished.is_empty() {
            return;
        }
        let reporter = &self.writer.reporter;
        let stored = reporter.stored.load(Ordering::Relaxed);
        let (began, stored_before) = self.window;
        let rate = ((stored - stored_before) as f64 / began.elapsed().as_secs_f64()) as u64;
        if began.elapsed() >= RATE_WINDOW {
            self.window = (Instant::now(), stored);
        }
        let mut lag = 0;
        for (partition, finished) in &assignment.finished {
            let listed = self.ends.borrow().get(partition).copied();
            let end = listed.max(consumer.end(partition)).unwrap_or_default();
            lag += u64::try_from(end.get() - finished.offset.get()).unwrap_or(0);
        }
        let mut text =
            format!("{}, rate {}/s, lag {}", reporter.totals(), grouped(rate), grouped(lag));
        if !assignment.stopped.is_empty() {
            text += &format!(", stopped partitions {}", assignment.stopped.len());
        }
        self.status.show(text);
    }
}

/// Returns the last stable offset of each partition.
async fn list_ends(admin: &Admin, topics: &[TopicName]) -> Result<Ends, Error> {
    let view = admin.cluster().require(topics).await?;
    let mut partitions = Vec::new();
    for topic in topics.iter().filter_map(|name| view.topics.get(name)) {
        partitions.extend(topic.topic_partitions());
    }
    list_offsets(admin, &partitions, OffsetAt::End, Isolation::ReadCommitted).await
}
