//! The state machine: applies committed entries to the image, and publishes each new image.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use engine::controller;
use engine::metadata::{Image, Record, codec, framing};
use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use parking_lot::Mutex;
use platform::Workers;
use platform::watch;

use super::options::Deps;
use super::snapshot::{AppliedState, Snapshot, SnapshotBytes, Snapshots};
use super::types::{Entry, LogId, SnapshotMeta, StoredMembership, Types};
use super::writer::Writer;

/// Applies committed entries to the image and publishes it. Clones share their state.
#[derive(Clone, Debug)]
pub(crate) struct StateMachine {
    applied: Arc<Mutex<AppliedState>>,
    snapshots: Snapshots,
    writer: Writer,
    workers: Workers,
    /// The controller's options, which list the features that this release supports.
    controller_options: Arc<controller::Options>,
    images: Arc<watch::Sender<Arc<Image>>>,
    /// The value of `images`, for readers that must take no lock.
    latest: Arc<ArcSwap<Image>>,
    /// The first entry that is not in the published image.
    next: Arc<AtomicU64>,
    /// The size of the records applied since the last snapshot.
    unsaved: Arc<AtomicU64>,
}

impl StateMachine {
    /// Continues from the snapshot, if there is one. `writer` writes the corresponding log.
    pub(crate) fn new(
        snapshots: Snapshots,
        saved: Option<AppliedState>,
        writer: Writer,
        deps: &Deps,
    ) -> Self {
        let applied = saved.unwrap_or_default();
        let next = applied.next();
        let image = Arc::new(applied.image.clone());
        Self {
            applied: Arc::new(Mutex::new(applied)),
            snapshots,
            writer,
            workers: deps.platform.workers.clone(),
            controller_options: Arc::clone(&deps.controller),
            images: Arc::new(watch::Sender::new(Arc::clone(&image))),
            latest: Arc::new(ArcSwap::new(image)),
            next: Arc::new(AtomicU64::new(next)),
            unsaved: Arc::default(),
        }
    }

    /// Returns a receiver of the published images.
    pub(crate) fn images(&self) -> watch::Receiver<Arc<Image>> {
        self.images.subscribe()
    }

    /// Returns the cell that always has the published image.
    pub(crate) fn latest(&self) -> Arc<ArcSwap<Image>> {
        Arc::clone(&self.latest)
    }

    /// Returns the size of the records applied since the last snapshot.
    pub(crate) fn unsaved_bytes(&self) -> u64 {
        self.unsaved.load(Ordering::Relaxed)
    }

    /// Returns the size of the last snapshot.
    pub(crate) fn saved_bytes(&self) -> u64 {
        self.snapshots.bytes()
    }

    /// Waits for a snapshot that is being written, and prevents further snapshots.
    pub(crate) async fn close(&self) {
        let snapshots = self.snapshots.clone();
        let _ = self.workers.run(move || snapshots.close()).await;
    }

    /// Returns the index of the first entry that is not in the published image.
    pub(crate) fn next(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.next)
    }

    fn publish(&self, applied: &AppliedState) {
        let image = Arc::new(applied.image.clone());
        // Both change under the channel's lock, so a reader of one never finds an older image in
        // the other.
        self.images.send_modify(|published| {
            self.latest.store(Arc::clone(&image));
            *published = image;
            // Another thread that sees this count must find its entries in the image. The count
            // must also precede the notification, because that wakes those who wait for it.
            self.next.store(applied.next(), Ordering::Release);
        });
    }

    fn apply_one(&self, applied: &mut AppliedState, entry: Entry) -> Result<(), codec::CodecError> {
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(batch) => {
                let records: Vec<Record> = framing::decode(&batch.records)?;
                for record in records.iter() {
                    applied.image.fold(record);
                }
                self.unsaved.fetch_add(batch.records.len() as u64, Ordering::Relaxed);
            }
            EntryPayload::Membership(membership) => {
                applied.membership = StoredMembership::new(Some(entry.log_id), membership);
            }
        }
        applied.last_applied = Some(entry.log_id);
        Ok(())
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotBytes;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.applied.lock();
        Ok((applied.last_applied, applied.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let entries: Vec<EntryResponder<Types>> = entries.try_collect().await?;
        let mut waiting = Vec::new();
        {
            let mut current = self.applied.lock();
            // All entries change one copy, so the parts that it shares with the published image are
            // copied once.
            let mut applied = AppliedState::clone(&current);
            for (entry, responder) in entries {
                self.apply_one(&mut applied, entry).map_err(io::Error::other)?;
                if let Some(responder) = responder {
                    waiting.push(responder);
                }
            }
            // A node that does not support the cluster's features must stop.
            let features = applied.image.features();
            features.check_known(&self.controller_options.features).map_err(io::Error::other)?;
            self.publish(&applied);
            *current = applied;
        }
        // The image is published before the requests are answered.
        for responder in waiting {
            responder.send(());
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    /// Installs a snapshot once the truncation of conflicting entries is durable. Otherwise those
    /// entries could reappear after a restart and contradict the snapshot.
    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta,
        snapshot: SnapshotBytes,
    ) -> io::Result<()> {
        // An empty write completes when all earlier ones are durable.
        self.writer.write_durably(Vec::new()).await?;
        let snapshots = self.snapshots.clone();
        let controller_options = Arc::clone(&self.controller_options);
        let install = move || {
            let state = AppliedState::decode(&snapshot.read()?).map_err(io::Error::other)?;
            state
                .image
                .features()
                .check_known(&controller_options.features)
                .map_err(io::Error::other)?;
            snapshots.save(&state).map(|()| state)
        };
        let installed: io::Result<AppliedState> = self.workers.run(install).await?;
        let state = installed?;
        self.unsaved.store(0, Ordering::Relaxed);
        self.publish(&state);
        *self.applied.lock() = state;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let snapshots = self.snapshots.clone();
        self.workers.run(move || snapshots.newest()).await?
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = SnapshotBytes;

    /// A failure to write a snapshot, for example on a full disk, is not fatal: the log is only
    /// purged up to an existing snapshot. openraft then gets the previous snapshot, which changes
    /// nothing.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let state = self.applied.lock().clone();
        let covered_bytes = self.unsaved_bytes();
        let snapshots = self.snapshots.clone();
        let build = move || (snapshots.save(&state), snapshots.newest());
        let (saved, newest) = self.workers.run(build).await?;
        match saved {
            Ok(()) => drop(self.unsaved.fetch_sub(covered_bytes, Ordering::Relaxed)),
            Err(error) => {
                tracing::warn!(%error, "cannot write a metadata snapshot; the log keeps growing");
            }
        }
        Ok(newest?.unwrap_or_else(Snapshots::placeholder))
    }
}

/// A Raft node with this state machine.
pub(crate) type Raft = openraft::Raft<Types, StateMachine>;

#[cfg(test)]
mod tests {
    use std::path::Path;

    use openraft::storage::RaftLogStorage;
    use storage::dir::DirectoryId;
    use storage::disk::MemDisk;

    use super::*;
    use crate::journal::{Journal, JournalOptions, JournalRecord};
    use crate::log_store::LogStore;
    use crate::test_support::deps;
    use crate::types::log_id;

    const DIR: &str = "/log";

    fn at(term: u64, index: u64) -> LogId {
        log_id(term, DirectoryId::from_random(1 << 100), index)
    }

    /// Returns a leader's snapshot of an empty image after this entry.
    fn snapshot_after(last: LogId) -> Snapshot {
        let disk = MemDisk::new();
        let (snapshots, _) = Snapshots::open(disk.any(), Path::new("/")).expect("it is new");
        let state = AppliedState { last_applied: Some(last), ..AppliedState::default() };
        snapshots.save(&state).expect("the disk works");
        snapshots.newest().expect("it opens").expect("it was just saved")
    }

    #[tokio::test(start_paused = true)]
    async fn after_a_power_cut_no_snapshot_contradicts_the_entries() {
        let deps = deps();
        for cut in 0..20 {
            let disk = MemDisk::new();
            let open = || Journal::open(disk.any(), Path::new(DIR), JournalOptions::default());
            let (mut journal, mut contents) = open().expect("it is new");
            for index in 0..10 {
                let entry = Entry { log_id: at(1, index), payload: EntryPayload::Blank };
                let record = JournalRecord::Entry(entry);
                journal.write(std::slice::from_ref(&record)).expect("the disk works");
                assert!(contents.add(record));
            }
            journal.sync().expect("the disk works");
            let (writer, task) = Writer::new(journal, deps.platform.workers.clone());
            let writing = tokio::spawn(task.run());
            let (snapshots, _) = Snapshots::open(disk.any(), Path::new(DIR)).expect("it is new");
            let mut log = LogStore::new(contents, writer.clone(), snapshots.saved());
            let mut state_machine = StateMachine::new(snapshots, None, writer, &deps);

            // A leader of a later term has different entries from index 3 on, and sends its
            // snapshot.
            disk.cut_power_after(cut);
            log.truncate_after(Some(at(1, 2))).await.expect("the truncation succeeds");
            let Snapshot { meta, snapshot } = snapshot_after(at(2, 5));
            let installed = state_machine.install_snapshot(&meta, snapshot).await;
            drop((log, state_machine));
            writing.await.expect("it does not panic");
            disk.crash(cut);

            let (_, contents) = open().expect("it is readable");
            let (_, saved) = Snapshots::open(disk.any(), Path::new(DIR)).expect("it is readable");
            assert!(installed.is_err() || saved.is_some());
            assert!(saved.is_none() || contents.last() == Some(at(1, 2)), "after a cut at {cut}");
        }
    }
}
