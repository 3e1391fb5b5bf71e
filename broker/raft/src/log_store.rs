//! The log store: gives openraft access to the journal.
//!
//! Entries that are not purged are kept in memory, where openraft reads them: they take at most
//! about twenty megabytes between two snapshots, and are readable as soon as `append` returns, as
//! openraft requires. The journal is only read at the start.
//!
//! openraft's core is blocked while it waits for its log. Only a vote has to be durable before it
//! continues, and that wait is bounded. Truncations and purges are written in order with the
//! entries, so they are durable by the time any later write is acknowledged.

use std::fmt::Debug;
use std::io;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::Mutex;
use tokio::time::timeout;

use super::journal::{Contents, JournalRecord};
use super::snapshot::SavedPosition;
use super::types::{Entry, LogId, Types, Vote};
use super::writer::{Done, Writer};

/// The timeout for making a vote durable. If the disk hangs for longer, this voter stops, but the
/// rest of the quorum continues.
const VOTE_WAIT_MAX: Duration = Duration::from_secs(60);

/// The maximum size of the entries in a message to another controller, unless a single entry is
/// larger.
const MESSAGE_BYTES: usize = 1 << 20;

/// The entries and the vote, kept in memory, and written to disk by the writer.
#[derive(Clone, Debug)]
pub(crate) struct LogStore {
    contents: Arc<Mutex<Contents>>,
    writer: Writer,
    /// The newest snapshot on disk.
    saved: SavedPosition,
}

impl LogStore {
    /// Continues from the contents of the journal.
    pub(crate) fn new(contents: Contents, writer: Writer, saved: SavedPosition) -> Self {
        Self { contents: Arc::new(Mutex::new(contents)), writer, saved }
    }

    /// Returns the entry up to which the log may be purged once a snapshot that ends with `last` is
    /// on disk. The newest entries stay, up to `kept_bytes`, so that a node that was briefly
    /// offline needs no snapshot.
    pub(crate) fn purgeable(&self, last: u64, kept_bytes: usize) -> Option<u64> {
        let contents = self.contents.lock();
        let mut kept = 0;
        for (index, entry) in contents.entries.range(..=last).rev() {
            kept += bytes(entry);
            if kept > kept_bytes {
                return Some(*index);
            }
        }
        None
    }

    fn add(&self, record: JournalRecord) {
        let follows = self.contents.lock().add(record);
        assert!(follows, "openraft appends entries without gaps");
    }
}

fn bytes(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(batch) => batch.records.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let contents = self.contents.lock();
        Ok(contents.entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let contents = self.contents.lock();
        let mut entries = Vec::new();
        let mut total_bytes = 0;
        for (_, entry) in contents.entries.range(start..end) {
            // An entry without records counts as one byte, which also limits the number of entries.
            total_bytes += bytes(entry).max(1);
            // The first entry is sent whatever its size, or replication could not continue.
            if total_bytes > MESSAGE_BYTES && !entries.is_empty() {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.contents.lock().vote)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let contents = self.contents.lock();
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: contents.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let record = JournalRecord::Vote(*vote);
        self.add(record.clone());
        match timeout(VOTE_WAIT_MAX, self.writer.write_durably(vec![record])).await {
            Ok(written) => written,
            Err(_) => {
                let reason = format!("the disk did not store a vote within {VOTE_WAIT_MAX:?}");
                Err(io::Error::new(io::ErrorKind::TimedOut, reason))
            }
        }
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let records: Vec<_> = entries.into_iter().map(JournalRecord::Entry).collect();
        for record in records.iter() {
            self.add(record.clone());
        }
        self.writer.write(records, Done::Entries(callback));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let record = JournalRecord::Truncate { last };
        self.add(record.clone());
        self.writer.write(vec![record], Done::Ignore);
        Ok(())
    }

    /// Fails if the entries are not in a snapshot on disk: losing them would delete topics with
    /// their data.
    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        let saved = self.saved.lock().as_ref().and_then(|saved| saved.last_log_id);
        if saved.is_none_or(|saved| saved.index < upto.index) {
            let reason = format!("cannot purge the log up to {upto}: no snapshot covers it");
            return Err(io::Error::other(reason));
        }
        let record = JournalRecord::Purge(upto);
        self.add(record.clone());
        self.writer.write(vec![record], Done::Ignore);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use platform::Workers;
    use storage::dir::DirectoryId;
    use storage::disk::MemDisk;

    use super::*;
    use crate::journal::{Journal, JournalOptions};
    use crate::types::{Batch, SnapshotMeta, log_id};

    fn at(index: u64) -> LogId {
        log_id(1, DirectoryId::from_random(1 << 100), index)
    }

    /// Returns a log with entries of these sizes, without a running writer.
    fn log(sizes: &[usize]) -> LogStore {
        let dir = Path::new("/log");
        let journal = Journal::open(MemDisk::new().any(), dir, JournalOptions::default());
        let (journal, mut contents) = journal.expect("it is new");
        for (index, size) in (0..).zip(sizes) {
            let records = vec![0; *size].into();
            let payload = EntryPayload::Normal(Batch { records });
            let entry = Entry { log_id: at(index), payload };
            assert!(contents.add(JournalRecord::Entry(entry)));
        }
        let (writer, _) = Writer::new(journal, Workers::simulated(|| Duration::ZERO));
        LogStore::new(contents, writer, SavedPosition::default())
    }

    #[tokio::test]
    async fn a_message_to_another_controller_is_bounded_unless_one_entry_alone_is_larger() {
        let count = async |sizes: &[usize]| {
            let entries = log(sizes).limited_get_log_entries(0, sizes.len() as u64).await;
            entries.expect("they are in memory").len()
        };
        assert_eq!(count(&[400_000; 6]).await, 2);
        assert_eq!(count(&[3_000_000, 10]).await, 1);
        assert_eq!(count(&[0; 50]).await, 50);
    }

    #[test]
    fn the_newest_entries_in_a_snapshot_are_kept_for_followers_that_are_behind() {
        let log = log(&[1_000; 10]);
        assert_eq!(log.purgeable(7, 3_000), Some(4));
        assert_eq!(log.purgeable(7, 0), Some(7));
        assert_eq!(log.purgeable(7, 1 << 20), None);
    }

    #[tokio::test]
    async fn only_entries_in_a_stored_snapshot_are_purged() {
        let mut log = log(&[10; 5]);
        let refused = log.purge(at(2)).await.expect_err("there is no snapshot");
        assert!(refused.to_string().contains("no snapshot covers it"), "{refused}");
        let meta = SnapshotMeta { last_log_id: Some(at(2)), ..SnapshotMeta::default() };
        *log.saved.lock() = Some(meta);
        log.purge(at(3)).await.expect_err("the snapshot ends earlier");
        log.purge(at(2)).await.expect("the snapshot covers it");
        let left = log.try_get_log_entries(0..5).await.expect("they are in memory");
        assert_eq!(left.iter().map(|entry| entry.log_id.index).collect::<Vec<_>>(), [3, 4]);
    }
}
