//! Uploads: a leader copies its records to the store, one remote segment at a time.
//!
//! | trigger | queue and workers | result |
//! |---|---|---|
//! | a remote segment is [due](progress) | [`transfer`]: read, check, PUT | a proposal for the metadata |
//! | the remote segments of earlier leaders are unknown | [`listings`]: LIST | the leader knows their names |
//! | an [offload](offloads) | [`confirmations`]: GET, check | the local copy may be deleted |
//! | damage in the metadata | [`repairs`]: read, check, PUT, GET | the damage is cleared |
//!
//! The queues only choose the partitions. Each step decides from the partition's own state.

mod backoff;
mod budget;
mod confirmations;
mod listings;
mod offloads;
mod progress;
mod queue;
mod repairs;
mod report;
mod transfer;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use config::TopicConfig;
use engine::metadata::RemoteOffsetRange;
use engine::partition::Seek;
use platform::{Store, StoreError, Tasks};
use protocol::ids::{TimestampMs, TopicName};
use tokio::sync::SemaphorePermit;
use tokio::time::{Instant, sleep};

use self::backoff::Backoff;
use self::budget::Budget;
use self::confirmations::Confirmations;
use self::listings::Listings;
use self::progress::UploadDecision;
pub(in crate::logs) use self::progress::UploadProgress;
use self::queue::Queue;
use self::repairs::Repairs;
pub(crate) use self::transfer::{CHUNK_BYTES, TENANT, check_chunk};
use super::Remote;
use super::damage::{Integrity, ObjectName};
use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::dirty_set::{MaintenanceTask, WorkItem};
use crate::logs::hosted::{HostedPartition, Partition};

/// The interval at which the partitions that have changed are examined, and at which a task that
/// waits for the bucket checks it.
const TICK: Duration = Duration::from_secs(1);

/// The time that a new process has to find its backups in the store.
const START_WAIT: Duration = Duration::from_secs(60);

/// The longest pause after a failed PUT that does not count as an outage.
const SHORT_PAUSE: Duration = Duration::from_secs(2);

/// The uploads and the listings of a broker.
#[derive(Debug, Default)]
pub(crate) struct Uploads {
    /// The partitions in which a remote segment is due.
    due: Queue,
    backoff: Backoff,
    budget: Budget,
    listings: Listings,
    confirmations: Confirmations,
    repairs: Repairs,
}

/// The state of the tasks that write records to the store.
#[derive(Clone, Debug)]
pub(crate) struct Uploader {
    pub(crate) partitions: Arc<Partitions>,
    remote: Arc<Remote>,
}

impl Uploads {
    /// Looks for the remote segments that a reader needs, and that the leader does not know.
    pub(crate) fn seek(&self, hosted: &HostedPartition, seek: Seek) {
        if hosted.upload.want_seek(seek) {
            self.listings.seeks.push(hosted.key());
        }
    }

    /// Records that a leader has found no intact remote segment with these offsets. It reports that
    /// within a second.
    pub(crate) fn record_damage(&self, range: RemoteOffsetRange) {
        self.repairs.found.lock().insert(range);
    }

    /// Returns whether the last listing of remote segments has failed.
    pub(crate) fn has_failed_listing(&self) -> bool {
        self.listings.is_failing()
    }
}

/// Starts the tasks. Each log dir has its own task for the dirty set, so that a hung disk does not
/// delay the others.
pub(super) fn start(partitions: &Arc<Partitions>, remote: &Arc<Remote>, tasks: &Tasks) {
    let uploader = Uploader { partitions: Arc::clone(partitions), remote: Arc::clone(remote) };
    for log_dir in partitions.dirs.ids() {
        tasks.spawn_restartable("the selection of uploads", &uploader, move |uploader| {
            uploader.examine_regularly(log_dir)
        });
    }
    tasks.spawn_restartable("the uploads", &uploader, transfer::run);
    tasks.spawn_restartable("the listings of remote segments", &uploader, listings::run);
    tasks.spawn_restartable("the confirmations of remote segments", &uploader, confirmations::run);
    tasks.spawn_restartable("the repairs of remote segments", &uploader, repairs::run);
}

/// Returns whether the new records of a topic go to the store.
pub(crate) fn is_uploaded(name: &TopicName, config: &TopicConfig) -> bool {
    config.remote_backup_enable && !config.remote_log_copy_disable && !name.is_internal()
}

impl Partitions {
    /// Returns whether this broker uploads a partition when it leads and the store works.
    pub(in crate::logs) fn backs_up(&self, hosted: &HostedPartition, config: &TopicConfig) -> bool {
        self.remote.as_ref().is_some_and(|remote| !remote.bucket.is_read_only())
            && is_uploaded(&hosted.id.topic, config)
    }

    /// Returns whether a leader can expect to offload its records soon. That remains true while the
    /// broker starts, and during a short failure of the store.
    pub(in crate::logs) fn expects_offloads(
        &self,
        (hosted, partition): (&HostedPartition, &Partition),
        config: &TopicConfig,
    ) -> bool {
        let Some(remote) = &self.remote else { return false };
        let backoff = if listings::is_needed(partition, config) {
            &remote.uploads.listings.backoff
        } else {
            &remote.uploads.backoff
        };
        let has_failed =
            backoff.has_failed_long() || remote.uploads.confirmations.backoff.has_failed_long();
        let is_available =
            (remote.is_starting(self) || remote.bucket.accepts_uploads()) && !has_failed;
        is_available && config.remote_storage_enable && is_uploaded(&hosted.id.topic, config)
    }
}

impl Remote {
    /// Returns whether this process may still be looking for its backups in the store.
    fn is_starting(&self, partitions: &Partitions) -> bool {
        partitions.node.platform.clock.instant().since(self.opened) < START_WAIT
    }

    /// Reads an object and [checks](ObjectName::verify) it. Its memory comes from the budget of the
    /// uploads.
    pub(crate) async fn verify(
        &self,
        partitions: &Partitions,
        name: ObjectName,
    ) -> Result<Integrity, StoreError> {
        let _reserved = self.uploads.budget.reserve_memory(name.bytes()).await;
        name.verify(&*self.bucket, &partitions.node.platform.workers).await
    }
}

impl Uploader {
    /// Returns `None` without a store.
    pub(crate) fn of(partitions: &Arc<Partitions>) -> Option<Self> {
        Some(Self { remote: partitions.remote.clone()?, partitions: Arc::clone(partitions) })
    }

    /// Waits until an object of this size may be read and written. Returns its share of the memory.
    pub(crate) async fn reserve(&self, bytes: u64) -> SemaphorePermit<'_> {
        let uploads = &self.remote.uploads;
        let reserved = uploads.budget.reserve(&self.partitions, bytes).await;
        // Another upload may have failed while this one waited.
        uploads.backoff.wait().await;
        reserved
    }

    /// Makes one attempt to write an object. A failure pauses all uploads.
    pub(crate) async fn put(&self, key: &str, parts: Vec<Bytes>) -> Result<(), StoreError> {
        let result = self.remote.bucket.put(key, parts).await;
        let backoff = &self.remote.uploads.backoff;
        match &result {
            Ok(()) => backoff.succeed(),
            Err(_) => backoff.fail(Instant::now(), self.partitions.node.platform.random.seed()),
        }
        result
    }

    /// Waits until the bucket is confirmed. In a wrong one, or a directory that is not mounted, all
    /// remote segments would seem to be missing.
    async fn await_confirmed_bucket(&self) {
        while !self.remote.bucket.is_confirmed() {
            self.partitions.ticks.wait(TICK).await;
        }
    }

    /// Waits until the bucket accepts no uploads, or failures have paused them for long.
    pub(crate) async fn await_outage(&self) {
        let bucket = &self.remote.bucket;
        let backoff = &self.remote.uploads.backoff;
        while bucket.accepts_uploads() && backoff.remaining(Instant::now()) <= SHORT_PAUSE {
            sleep(TICK).await;
        }
    }

    /// Runs until it is aborted.
    async fn examine_regularly(self, log_dir: LogDirId) {
        loop {
            self.partitions.ticks.wait(TICK).await;
            let work_items = self.partitions.take_work_items(MaintenanceTask::Upload, log_dir);
            if !work_items.is_empty() {
                let uploader = self.clone();
                self.partitions
                    .run_pass(move |_| {
                        for work_item in &work_items {
                            uploader.examine(work_item);
                        }
                    })
                    .await;
            }
        }
    }

    /// Queues a partition for each step that it needs. Blocks.
    fn examine(&self, work_item: &WorkItem) {
        let hosted = &work_item.hosted;
        let config = &*work_item.config;
        let partitions = &self.partitions;
        let uploads = &self.remote.uploads;
        let Ok(partition) = hosted.lock_briefly() else { return };
        let is_wanted = partition.leader().is_ok() && is_uploaded(&hosted.id.topic, config);
        if !is_wanted && partition.tier().is_none() {
            hosted.upload.forget();
            work_item.exclude();
            return;
        }
        partitions.record_proposal(hosted, &partition, config);
        if listings::is_needed(&partition, config) {
            uploads.listings.wanted.push(hosted.key());
        }
        drop(partition);
        let wait = match partitions.examine_upload(hosted, config) {
            UploadDecision::Nothing => None,
            UploadDecision::Wait(wait) => Some(wait),
            UploadDecision::Due { .. } => {
                uploads.due.push(hosted.key());
                None
            }
        };
        let deadline = wait
            .map(|wait| TimestampMs(partitions.dirty_set_time().get() + wait.as_millis() as i64));
        work_item.end(deadline);
    }
}
