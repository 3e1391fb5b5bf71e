//! The writer: the only task that writes the journal.
//!
//! All waiting requests are written together and synced once (group commit), in order: openraft
//! requires that votes and entries are never reordered. [`Workers`] do the blocking disk access, so
//! a slow disk delays only this task.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::storage::IOFlushed;
use parking_lot::Mutex;
use platform::Workers;
use tokio::sync::{mpsc, oneshot};

use super::journal::{Journal, JournalRecord};
use super::types::{DurableState, Types};

/// The name of the file with the confirmed states of the members.
pub(crate) const CONFIRMED_FILE: &str = "confirmed";

/// A request to the writer.
enum Task {
    /// Writes these records, and reports when they are durable.
    Write(Vec<JournalRecord>, Done),
    /// Replaces the file with the [confirmed](super::confirmed) states of the members.
    ReplaceConfirmed(String),
    /// Allocates this many bytes.
    Reserve(u64, oneshot::Sender<()>),
    /// Writes without changing anything, to check that the disk responds.
    Probe(oneshot::Sender<()>),
    /// Stops the writer after the current [`WriteBatch`] of requests.
    Close(oneshot::Sender<()>),
}

/// The recipient of a write's result.
pub(crate) enum Done {
    /// No recipient. These records become durable no later than any subsequent write.
    Ignore,
    /// openraft, for entries.
    Entries(IOFlushed<Types>),
    /// A waiting task.
    Reply(oneshot::Sender<io::Result<()>>),
}

/// A handle to the writer.
#[derive(Clone, Debug)]
pub(crate) struct Writer {
    tasks: mpsc::UnboundedSender<Task>,
    /// The last result of [`Journal::free_bytes`].
    free_bytes: Arc<AtomicU64>,
    synced: Synced,
}

/// The state of the disk after the last sync.
type Synced = Arc<Mutex<Option<DurableState>>>;

/// The task that performs the writes. It must be running for [`Writer`] handles to work.
pub(crate) struct WriterTask {
    journal: Journal,
    tasks: mpsc::UnboundedReceiver<Task>,
    free_bytes: Arc<AtomicU64>,
    synced: Synced,
    workers: Workers,
}

impl Writer {
    /// Creates a writer for this journal. Nothing is written until the task runs.
    pub(crate) fn new(journal: Journal, workers: Workers) -> (Self, WriterTask) {
        let (sender, tasks) = mpsc::unbounded_channel();
        let free_bytes = Arc::new(AtomicU64::new(journal.free_bytes()));
        let synced = Arc::new(Mutex::new(journal.state()));
        let writer = Self {
            tasks: sender,
            free_bytes: Arc::clone(&free_bytes),
            synced: Arc::clone(&synced),
        };
        (writer, WriterTask { journal, tasks, free_bytes, synced, workers })
    }

    /// Queues records. If the writer has ended, reports an error to `done`.
    pub(crate) fn write(&self, records: Vec<JournalRecord>, done: Done) {
        if let Err(mpsc::error::SendError(Task::Write(_, done))) =
            self.tasks.send(Task::Write(records, done))
        {
            done.notify(&Err(io::Error::other("the writer of the metadata log has stopped")));
        }
    }

    /// Writes records and waits until they are durable, along with everything queued before.
    pub(crate) async fn write_durably(&self, records: Vec<JournalRecord>) -> io::Result<()> {
        let (reply, done) = oneshot::channel();
        self.write(records, Done::Reply(reply));
        done.await
            .unwrap_or_else(|_| Err(io::Error::other("the writer of the metadata log has stopped")))
    }

    /// Queues a new version of the file with the confirmed states, without waiting for it.
    pub(crate) fn replace_confirmed(&self, text: String) {
        let _ = self.tasks.send(Task::ReplaceConfirmed(text));
    }

    /// Returns the state of the disk after the last sync.
    pub(crate) fn synced(&self) -> Option<DurableState> {
        *self.synced.lock()
    }

    /// Returns the number of allocated but unused bytes in the log after the last write.
    pub(crate) fn known_free_bytes(&self) -> u64 {
        self.free_bytes.load(Ordering::Relaxed)
    }

    /// Returns the number of allocated but unused bytes in the log. Allocates more if there are
    /// fewer than `wanted`.
    pub(crate) async fn preallocate(&self, wanted: u64) -> u64 {
        if self.known_free_bytes() < wanted {
            let (reply, done) = oneshot::channel();
            let _ = self.tasks.send(Task::Reserve(wanted, reply));
            let _ = done.await;
        }
        self.known_free_bytes()
    }

    /// Waits until the disk has responded to a write. Returns false if the writer has ended.
    pub(crate) async fn probe(&self) -> bool {
        let (reply, done) = oneshot::channel();
        self.tasks.send(Task::Probe(reply)).is_ok() && done.await.is_ok()
    }

    /// Stops the writer, and waits until it has finished writing.
    pub(crate) async fn close(&self) {
        let (reply, done) = oneshot::channel();
        let _ = self.tasks.send(Task::Close(reply));
        let _ = done.await;
    }
}

/// The requests that arrived while the previous batch was being written.
#[derive(Default)]
struct WriteBatch {
    records: Vec<JournalRecord>,
    /// The newest content for [`CONFIRMED_FILE`].
    confirmed: Option<String>,
    /// The number of bytes to preallocate.
    reserve: u64,
    probes_disk: bool,
    /// The recipients of the write's result.
    written: Vec<Done>,
    /// The tasks that wait for a preallocation or a probe.
    reserved: Vec<oneshot::Sender<()>>,
    /// The tasks that wait for the writer's end.
    closed: Vec<oneshot::Sender<()>>,
}

impl WriterTask {
    /// Writes until it is told to stop, or all handles are dropped.
    pub(crate) async fn run(self) {
        let Self { mut journal, mut tasks, free_bytes, synced, workers } = self;
        while let Some(first) = tasks.recv().await {
            let mut batch = WriteBatch::default();
            batch.add(first);
            while let Ok(next) = tasks.try_recv() {
                batch.add(next);
            }
            let closed = std::mem::take(&mut batch.closed);
            // The journal moves to a worker thread and back.
            let Some(returned) = batch.write(journal, &free_bytes, &synced, &workers).await else {
                return;
            };
            journal = returned;
            if !closed.is_empty() {
                // Close the file before the directory is opened again.
                drop(journal);
                for waiting in closed {
                    notify(waiting);
                }
                return;
            }
        }
    }
}

impl WriteBatch {
    fn add(&mut self, task: Task) {
        match task {
            Task::Write(records, done) => {
                self.records.extend(records);
                self.written.push(done);
            }
            Task::ReplaceConfirmed(text) => self.confirmed = Some(text),
            Task::Reserve(bytes, reply) => {
                self.reserve += bytes;
                self.reserved.push(reply);
            }
            Task::Probe(reply) => {
                self.probes_disk = true;
                self.reserved.push(reply);
            }
            Task::Close(reply) => self.closed.push(reply),
        }
    }

    /// Executes the requests and reports the results. Returns the journal, or `None` if a panic has
    /// dropped it.
    async fn write(
        self,
        mut journal: Journal,
        free_bytes: &AtomicU64,
        synced: &Synced,
        workers: &Workers,
    ) -> Option<Journal> {
        let Self { records, confirmed, reserve, probes_disk, written, reserved, .. } = self;
        let has_purge = records.iter().any(|record| matches!(record, JournalRecord::Purge(_)));
        let work = move || (write(&mut journal, &records, reserve, probes_disk), Some(journal));
        let (outcome, journal) =
            workers.run(work).await.unwrap_or_else(|panicked| (Err(panicked.into()), None));
        if let Err(error) = &outcome {
            tracing::error!(%error, "cannot write the metadata log; it accepts no more writes");
        }
        if let Some(journal) = &journal {
            free_bytes.store(journal.free_bytes(), Ordering::Relaxed);
        }
        if let (Ok(()), Some(journal)) = (&outcome, &journal) {
            // Must precede the replies: other nodes must never learn of a state that is ahead of
            // `synced`.
            *synced.lock() = journal.state();
        }
        for done in written {
            done.notify(&outcome);
        }
        for waiting in reserved {
            notify(waiting);
        }
        match (outcome, journal) {
            // The cleanup runs after the replies, because no request waits for it.
            (Ok(()), Some(journal)) if has_purge || confirmed.is_some() => {
                workers.run(move || clean_up(journal, has_purge, confirmed)).await.ok()
            }
            (_, journal) => journal,
        }
    }
}

fn write(
    journal: &mut Journal,
    records: &[JournalRecord],
    reserve: u64,
    probes_disk: bool,
) -> io::Result<()> {
    journal.check()?;
    if !records.is_empty() {
        journal.write(records)?;
        journal.sync()?;
    } else if probes_disk {
        journal.probe()?;
    }
    if reserve > 0 {
        journal.reserve(reserve);
    }
    Ok(())
}

/// Sends a signal. A receiver that has given up is ignored.
fn notify(waiting: oneshot::Sender<()>) {
    let _ = waiting.send(());
}

/// Removes purged segments, and writes the confirmed states of the members.
fn clean_up(mut journal: Journal, has_purge: bool, confirmed: Option<String>) -> Journal {
    if has_purge && let Err(error) = journal.remove_purged() {
        tracing::warn!(%error, "cannot remove an obsolete part of the metadata log");
    }
    if let Some(text) = confirmed
        && let Err(error) = journal.replace(CONFIRMED_FILE, text.as_bytes())
    {
        tracing::error!(%error, "the disk of the metadata log has failed; it accepts no more writes");
    }
    journal
}

impl Done {
    fn notify(self, outcome: &io::Result<()>) {
        let copy = |error: &io::Error| io::Error::new(error.kind(), error.to_string());
        let outcome = outcome.as_ref().copied().map_err(copy);
        match self {
            Self::Ignore => {}
            Self::Entries(callback) => callback.io_completed(outcome),
            Self::Reply(reply) => drop(reply.send(outcome)),
        }
    }
}
