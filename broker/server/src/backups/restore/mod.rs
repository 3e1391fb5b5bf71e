//! Restores a stopped node from a backup in the object store. Each node of the new cluster does so
//! alone, with the same [`Request`].
//!
//! The steps must keep their order:
//!
//! 1. Lock the dirs, and refuse those with other data (`dirs`). Refuse a new cluster that has
//!    already run, and a backup that the store lacks.
//! 2. Write an empty backup of the new cluster. The old cluster, if it is alive, sees a
//!    foreign backup, and collects no more garbage.
//! 3. Read the backup, and check that its objects exist (`source`). Before step 2, the old cluster
//!    could still delete an object after this check.
//! 4. Decide which ranges of which objects each log needs (`layout`, `plan`).
//! 5. Erase the dirs, and mark them so that the node cannot start.
//! 6. Write the logs (`transfer`, `reader`, `replica`), and then those of the coordinators.
//! 7. Write the metadata, with which the next start bootstraps or joins the cluster
//!    ([`raft::Adopted`]), and remove the marks.
//!
//! All replicas of a partition get the same batches. A node that was interrupted, or has other logs
//! than the node that bootstraps the cluster, does not start. One that was never restored is like a
//! node with a new disk: it bootstraps no cluster beside a restored controller, and reports its
//! replicas as lost before it could lead them.

mod dirs;
mod error;
mod layout;
mod plan;
mod reader;
mod replica;
mod requests;
mod source;
#[cfg(test)]
mod tests;
mod transfer;

use std::collections::BTreeMap;
use std::sync::Arc;

use aws_lc_rs::digest;
use config::BrokerConfig;
use engine::metadata::backup::{Backup, BackupName, CoordinatorRecord};
use engine::metadata::{BackupRecord, Image, Record, RemoteLogRecord};
use engine::restore::{Destination, Restored};
use futures::future::join_all;
use platform::{Platform, Store, Workers, propagate_panic};
use protocol::ids::Offset;
use storage::dir::ClusterId;
use storage::disk::AnyDisk;
use storage::files::{Budget, OpenFiles};
use tokio::sync::Semaphore;
use uuid::Uuid;

use self::dirs::ErasableDirs;
pub use self::error::RestoreError;
use self::layout::Layout;
use self::replica::{LogWriter, Replica, RestoreTarget, WrittenLog};
pub use self::source::{Source, Verification, VerifyProgress, list, superseding};
use self::transfer::{CopyResult, Loss, Transfer};
use super::retention_defaults;
use crate::logs::hosted::Key;

/// The size of a GET. The memory of a restore is about 64 times as large.
const CHUNK_BYTES: u64 = 4 << 20;

/// The number of logs that are written at once, so that the file system merges their syncs.
const WRITERS: usize = 32;

/// The files and maps that those logs keep open.
const FILES: Budget = Budget { files_max: 4 * WRITERS, maps_max: WRITERS };

/// The arguments of a restore, which must be the same on all nodes.
#[derive(Clone, Debug)]
pub struct Request {
    /// The backup to restore.
    pub backup: BackupName,
    /// The new cluster.
    pub to: Destination,
    /// True if a log may lack the records of a missing or damaged object. Each node then reads the
    /// records of all partitions, because the groups' offsets depend on those ends.
    pub accepts_loss: bool,
    /// True if all records go to the disks, so that the new cluster needs no store.
    pub downloads: bool,
}

/// The progress of a running restore.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The number of replicas that are written.
    pub partitions: usize,
    /// The number of this node's replicas.
    pub partitions_total: usize,
    /// The size of the batches that were read.
    pub bytes: u64,
}

/// The result of a restore.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// True if the node already belongs to the new cluster, so that nothing was done.
    pub was_restored_before: bool,
    /// The number of this node's replicas.
    pub partitions: usize,
    /// The size of the batches that were read.
    pub bytes: u64,
    /// The number of abort markers in those replicas.
    pub aborted_transactions: usize,
    /// Messages for the operator about everything that was dropped, changed or lost.
    pub notes: Vec<String>,
}

/// Restores the node with this configuration from `platform.store`. After an error, it can be
/// repeated.
pub async fn run(
    disk: &AnyDisk,
    platform: &Platform,
    config: &BrokerConfig,
    request: &Request,
    progress: &mut (dyn FnMut(Progress) + Send),
) -> Result<Outcome, RestoreError> {
    let restore = Restore { disk, platform, config, request, chunk_bytes: CHUNK_BYTES };
    Box::pin(restore.run(progress)).await
}

/// Returns the first image of the new cluster, as a node with this configuration writes it.
pub fn metadata(source: &Source, config: &BrokerConfig, request: &Request) -> Restored {
    let mut restored = engine::restore::image(&source.name, &source.backup, &request.to);
    if let Some(old) = source.backup.defaults {
        restored.keep_retention(old, retention_defaults(config));
    }
    if request.downloads {
        restored.detach_from_store();
    }
    restored
}

/// Returns a message for each loss that a restore would cause. It reads no batches, so it finds no
/// damage in them.
pub async fn predict_losses(
    store: &dyn Store,
    config: &BrokerConfig,
    source: &Source,
    to: &Destination,
) -> Result<Vec<String>, RestoreError> {
    let image = engine::restore::image(&source.name, &source.backup, to).image;
    let mut layout = Layout::new(config, &image, true);
    layout.plan(store, source, false, CHUNK_BYTES).await?;
    Ok(layout.describe_gaps())
}

/// The inputs of a restore. Tests choose a smaller `chunk_bytes`.
struct Restore<'a> {
    disk: &'a AnyDisk,
    platform: &'a Platform,
    config: &'a BrokerConfig,
    request: &'a Request,
    chunk_bytes: u64,
}

/// The results of the logs that have been written, or only checked.
#[derive(Default)]
struct LogResults {
    logs: Vec<WrittenLog>,
    losses: BTreeMap<Key, Loss>,
    /// The size of the batches that were read.
    bytes: u64,
}

impl LogResults {
    fn add(&mut self, CopyResult { key, written, loss }: CopyResult) {
        if let Some(log) = written {
            self.logs.push(log);
        }
        if let Some(loss) = loss {
            self.losses.insert(key, loss);
        }
    }

    fn progress(&self, partitions_total: usize) -> Progress {
        Progress { partitions: self.logs.len(), partitions_total, bytes: self.bytes }
    }
}

impl Restore<'_> {
    async fn run(
        &self,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<Outcome, RestoreError> {
        let Self { platform, config, request, .. } = *self;
        let empty_backup = engine::restore::empty_backup(&request.backup, &request.to);

        // Step 1. An empty backup stops the garbage collection of a live cluster, so every check
        // that needs none comes first.
        let Some(dirs) = self.lock(empty_backup.clone()).await? else {
            return Ok(Outcome { was_restored_before: true, ..Outcome::default() });
        };
        self.check_brokers()?;
        let store = platform.store.as_deref().ok_or(RestoreError::NoStore)?;
        self.check_store(store).await?;

        // Step 2. A rehearsal writes nothing, so its objects have no such protection.
        if !config.remote.store_read_only {
            requests::put(store, &empty_backup.key(), Backup::default().encode()).await?;
        }

        // Steps 3 and 4.
        let workers = &platform.workers;
        let backup = &request.backup;
        let source = Box::pin(Source::open(store, workers, backup, Verification::Listing)).await?;
        let Restored { image, mut notes } = metadata(&source, config, request);
        let layout = self.plan(store, &source, &image).await?;

        // Steps 5 and 6.
        let metadata_dir = dirs.metadata_dir.clone();
        let target = self.erase(dirs).await?;
        let LogResults { logs, losses, bytes } =
            self.write_logs(store, &target, &source, &image, layout, progress).await?;

        // Step 7.
        assert!(request.accepts_loss || losses.is_empty(), "only the operator can accept a loss");
        let mut records = drop_incomplete_remote_logs(&image, &losses);
        records.push(fingerprint(&empty_backup, &source, request.downloads, &losses).into());
        let image = image.apply(&records);
        let partitions = logs.len();
        let aborted_transactions = logs.iter().map(|log| log.aborted_transactions).sum();
        blocking(workers, move || dirs::finish(&target, &logs, &metadata_dir, image)).await?;

        notes.extend(source.missing);
        for loss in losses.into_values() {
            for gap in loss.gaps {
                notes.push(gap.description);
            }
        }
        // Consumers wait only at a gap in the store. A downloaded log simply skips it.
        if !request.downloads {
            notes.extend(source.remedies);
        }
        Ok(Outcome { was_restored_before: false, partitions, bytes, aborted_transactions, notes })
    }

    /// Fails if the new cluster has already run, or if the store lacks the backup.
    async fn check_store(&self, store: &dyn Store) -> Result<(), RestoreError> {
        let request = self.request;
        let names = list(store).await?;
        if superseding(&names, &request.to.cluster_id).is_some() {
            return Err(RestoreError::Superseded(request.to.cluster_id.clone()));
        }
        if !names.contains(&request.backup) {
            return Err(RestoreError::NoBackup(request.backup.key()));
        }
        Ok(())
    }

    /// Returns the id of the new cluster, if this node can use it.
    fn cluster_id(&self) -> Result<ClusterId, RestoreError> {
        let id = &self.request.to.cluster_id;
        let refuse = |reason: String| RestoreError::ClusterId { id: id.clone(), reason };
        if *id == self.request.backup.cluster_id {
            return Err(refuse("the old cluster has it. Choose a new one".into()));
        }
        if let Some(configured) = &self.config.node.cluster_id
            && configured != id
        {
            return Err(refuse(format!("cluster.id is {configured}. Change or remove that key")));
        }
        let invalid = || refuse("it must be one word. Choose another".into());
        ClusterId::new(id).ok_or_else(invalid)
    }

    /// Fails unless the list of new brokers has this node exactly if it has the broker role.
    fn check_brokers(&self) -> Result<(), RestoreError> {
        let me = self.config.cluster.node_id;
        let brokers = &self.request.to.brokers;
        let is_listed = brokers.iter().any(|(id, _)| *id == me);
        if !brokers.is_empty() && is_listed == self.config.node.process_roles.broker {
            Ok(())
        } else {
            Err(RestoreError::Brokers(me))
        }
    }

    /// Locks the dirs. Returns `None` if the node already belongs to the new cluster.
    async fn lock(&self, empty_backup: BackupName) -> Result<Option<ErasableDirs>, RestoreError> {
        let disk = self.disk.clone();
        let cluster_id = self.cluster_id()?;
        let config = Box::new(self.config.clone());
        let lock = move || ErasableDirs::lock(disk, &config, cluster_id, &empty_backup);
        blocking(&self.platform.workers, lock).await
    }

    /// Plans the work, and refuses a loss that is already known, unless it is accepted.
    async fn plan(
        &self,
        store: &dyn Store,
        source: &Source,
        image: &Image,
    ) -> Result<Layout, RestoreError> {
        let accepts_loss = self.request.accepts_loss;
        if !accepts_loss && let Some((first, others)) = source.missing.split_first() {
            return Err(RestoreError::Incomplete(match others.len() {
                0 => first.clone(),
                more => format!("{first}, and {more} more"),
            }));
        }
        let mut layout = Layout::new(self.config, image, accepts_loss);
        layout.plan(store, source, self.request.downloads, self.chunk_bytes).await?;
        if !accepts_loss && let Some(first) = layout.describe_gaps().into_iter().next() {
            return Err(RestoreError::Incomplete(first));
        }
        layout.assign_log_dirs(self.config);
        Ok(layout)
    }

    /// Deletes the content of the dirs. The node cannot start until the restore has finished.
    async fn erase(&self, dirs: ErasableDirs) -> Result<Arc<RestoreTarget>, RestoreError> {
        let random = self.platform.random.clone();
        let dirs = blocking(&self.platform.workers, move || dirs.erase(&random)).await?;
        let files = OpenFiles::new(self.disk.clone(), FILES);
        let now = self.platform.clock.wall();
        let backup_time = self.request.backup.time;
        Ok(Arc::new(RestoreTarget { dirs, files, now, backup_time }))
    }

    /// Writes all replicas of this node.
    async fn write_logs(
        &self,
        store: &dyn Store,
        target: &Arc<RestoreTarget>,
        source: &Source,
        image: &Image,
        layout: Layout,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<LogResults, RestoreError> {
        let partitions_total = layout.replica_count();
        let mut results = LogResults::default();
        progress(results.progress(partitions_total));

        let workers = &self.platform.workers;
        let accepts_loss = self.request.accepts_loss;
        let transfer =
            Transfer { store, workers, target, chunk_bytes: self.chunk_bytes, accepts_loss };
        let mut record_window = |finished: Vec<CopyResult>, bytes: u64| {
            for result in finished {
                results.add(result);
            }
            results.bytes += bytes;
            progress(results.progress(partitions_total));
        };
        transfer.run(layout.tasks, &mut record_window).await?;

        // The coordinators come last, because their offsets depend on the losses of the other logs.
        let mut jobs = Vec::new();
        for replica in layout.coordinators {
            let records =
                self.coordinator_records(&replica, &source.backup, image, &results.losses);
            let target = Arc::clone(target);
            jobs.push(move || {
                let mut writer = LogWriter::create(&target, &replica, Offset::ZERO)?;
                writer.append_records(&target, &records)?;
                writer.finish(&target, Offset::ZERO)
            });
        }
        results.logs.extend(in_parallel(workers, jobs).await?);
        progress(results.progress(partitions_total));

        // The metadata will list each of them as a replica that has all records.
        assert_eq!(results.logs.len(), partitions_total, "every replica must have been written");
        Ok(results)
    }

    /// Returns the records of a coordinator's log. No offset in them exceeds the end of the
    /// restored records, so a group skips nothing.
    fn coordinator_records(
        &self,
        replica: &Replica,
        backup: &Backup,
        image: &Image,
        losses: &BTreeMap<Key, Loss>,
    ) -> Vec<CoordinatorRecord> {
        let downloads = self.request.downloads;
        let restored_end = |key: Key| match losses.get(&key) {
            Some(loss) => Some(loss.end),
            None => backup.log(key).map(|log| plan::local_offsets(log, downloads).end),
        };
        let id = &replica.id;
        for coordinator in &backup.coordinators {
            if coordinator.topic == id.topic && coordinator.partition == id.partition {
                return engine::restore::coordinator_records(coordinator, image, restored_end);
            }
        }
        // For example, a backup has no transaction coordinators.
        Vec::new()
    }
}

/// Returns the records that drop the remote logs of the compacted partitions with a loss. Their
/// leaders then upload them again, so the new cluster's backups are complete.
fn drop_incomplete_remote_logs(image: &Image, losses: &BTreeMap<Key, Loss>) -> Vec<Record> {
    let mut records = Vec::new();
    for &key in losses.keys() {
        // The remote log of any other partition may have the only copy of its records.
        if image.remote().log(key).is_some_and(|log| log.is_compacted) {
            let (topic_id, partition) = key;
            records.push(RemoteLogRecord { topic_id, partition, update: None }.into());
        }
    }
    records
}

/// Returns a hash of the ends and gaps of the restored logs, as the id of an incremental series
/// without backups. A node joins only a cluster that knows all incremental series of its restored
/// metadata, so nodes with different hashes cannot form one cluster.
///
/// An object may vanish between the restores of two nodes. Their logs would then have different
/// abort markers in the same epoch, which replication does not notice.
fn fingerprint(
    empty_backup: &BackupName,
    source: &Source,
    downloads: bool,
    losses: &BTreeMap<Key, Loss>,
) -> BackupRecord {
    let mut hash = digest::Context::new(&digest::SHA256);
    hash.update(empty_backup.key().as_bytes());
    hash.update(&[u8::from(downloads)]);
    for ((topic, index), (remote_segment, _)) in &source.overlong_segments {
        hash.update(format!(" {topic} {index} from {}", remote_segment.first).as_bytes());
    }
    for ((topic, index), loss) in losses {
        hash.update(format!(" {topic} {index} {}", loss.end).as_bytes());
        for gap in &loss.gaps {
            hash.update(format!(" {}..{}", gap.offsets.start, gap.offsets.end).as_bytes());
        }
    }
    let series = *hash.finish().as_ref().first_chunk().expect("the hash has 32 bytes");
    let BackupName { backup_generation, time, .. } = *empty_backup;
    BackupRecord { series: Uuid::from_bytes(series), backup_generation, time }
}

/// Runs a job that blocks on a disk.
async fn blocking<T: Send + 'static>(
    workers: &Workers,
    job: impl FnOnce() -> Result<T, RestoreError> + Send + 'static,
) -> Result<T, RestoreError> {
    workers.run(job).await.unwrap_or_else(|failure| {
        propagate_panic(failure);
        Err(RestoreError::Interrupted)
    })
}

/// Runs jobs that block on a disk, several at a time. It waits for all of them even after an error,
/// so that none keeps the dirs locked.
async fn in_parallel<T: Send + 'static>(
    workers: &Workers,
    jobs: Vec<impl FnOnce() -> Result<T, RestoreError> + Send + 'static>,
) -> Result<Vec<T>, RestoreError> {
    let permits = &Semaphore::new(WRITERS);
    let mut running = Vec::new();
    for job in jobs {
        running.push(async move {
            let _permit = permits.acquire().await;
            blocking(workers, job).await
        });
    }
    join_all(running).await.into_iter().collect()
}
