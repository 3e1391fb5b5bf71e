//! Restores a stopped node from a backup in the object store. Each node of the new cluster does so
//! alone, with the same [`Request`].
//!
//! The steps must keep their order:
//!
//! 1. Lock the dirs, and refuse those with other data. Refuse a new cluster that has already run,
//!    and a backup that the store lacks.
//! 2. Write an empty backup of the new cluster. The old one, if it is alive, deletes no remote
//!    segments or incremental segments from then on.
//! 3. Read the backup, and check that its objects exist.
//! 4. Write the logs, and then the metadata, with which the next start founds or joins the cluster
//!    ([`raft::Adopted`]).
//!
//! All replicas of a partition get the same batches. A node that was interrupted, or has other logs
//! than the cluster's founder, does not start. One that was never restored is like a node with a
//! new disk: it founds no cluster beside a restored controller, and reports its replicas as lost
//! before it could lead them.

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
use engine::metadata::backup::{Backup, BackupName, CoordinatorBackup};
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
use self::replica::{Replica, SharedState, Writer, Written};
pub use self::source::{Depth, Source, Verified, list, superseding};
use self::transfer::{Copied, Loss, Transfer};
use crate::backups::retention_defaults;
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
    /// The backup.
    pub backup: BackupName,
    /// The new cluster.
    pub to: Destination,
    /// True if a log may lack the records of a missing or damaged object. Each node then reads the
    /// records of all partitions, because the groups' offsets depend on those ends.
    pub accepts_loss: bool,
    /// True if all records go to the disks, so that the new cluster needs no store.
    pub downloads: bool,
}

/// The state of a running restore.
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
    /// Sentences about everything that was dropped, changed or lost.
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

/// Returns a sentence for each loss that a restore would cause. It reads no batches, so it finds no
/// damage in them.
pub async fn foresee(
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

struct Restore<'a> {
    disk: &'a AnyDisk,
    platform: &'a Platform,
    config: &'a BrokerConfig,
    request: &'a Request,
    chunk_bytes: u64,
}

/// The logs so far.
#[derive(Default)]
struct Tally {
    logs: Vec<Written>,
    losses: BTreeMap<Key, Loss>,
    bytes: u64,
}

impl Restore<'_> {
    async fn run(
        &self,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<Outcome, RestoreError> {
        let Self { platform, config, request, .. } = *self;
        let announcement = engine::restore::announcement(&request.backup, &request.to);
        let Some(vacant) = self.lock(announcement.clone()).await? else {
            return Ok(Outcome { was_restored_before: true, ..Outcome::default() });
        };
        self.check_brokers()?;
        let store = platform.store.as_deref().ok_or(RestoreError::NoStore)?;
        // An announcement stops the garbage collections of a live cluster, so a wrong key or URL
        // must not leave one.
        let names = list(store).await?;
        if superseding(&names, &request.to.cluster_id).is_some() {
            return Err(RestoreError::Superseded(request.to.cluster_id.clone()));
        }
        if !names.contains(&request.backup) {
            return Err(RestoreError::NoBackup(request.backup.key()));
        }
        if !config.remote.store_read_only {
            requests::put(store, &announcement.key(), Backup::default().encode()).await?;
        }
        let source =
            Box::pin(Source::open(store, &platform.workers, &request.backup, Depth::Listing))
                .await?;
        let Restored { image, mut notes } = metadata(&source, config, request);
        let layout = self.lay_out(store, &source, &image).await?;

        let metadata_dir = vacant.metadata_dir.clone();
        let site = self.begin(vacant).await?;
        let Tally { logs, losses, bytes } =
            self.write_logs(store, &site, (&source, &image), layout, progress).await?;
        let mut records = abandon_copies(&image, &losses);
        records.push(fingerprint(&announcement, &source, request.downloads, &losses).into());
        let image = image.apply(&records);
        let partitions = logs.len();
        let aborted_transactions = logs.iter().map(|log| log.aborted_transactions).sum();
        let finish = move || dirs::finish(&site, &logs, &metadata_dir, image);
        blocking(&platform.workers, finish).await?;

        notes.extend(source.missing);
        notes.extend(losses.into_values().flat_map(|loss| loss.gaps).map(|gap| gap.description));
        notes.extend(source.remedies.into_iter().filter(|_| !request.downloads));
        Ok(Outcome { was_restored_before: false, partitions, bytes, aborted_transactions, notes })
    }

    fn cluster_id(&self) -> Result<ClusterId, RestoreError> {
        let id = &self.request.to.cluster_id;
        let refuse = |why: String| RestoreError::ClusterId { id: id.clone(), why };
        if *id == self.request.backup.cluster_id {
            return Err(refuse("the old cluster has it. Choose a new one".into()));
        }
        if let Some(configured) = self.config.node.cluster_id.as_ref().filter(|it| *it != id) {
            return Err(refuse(format!("cluster.id is {configured}. Change or remove that key")));
        }
        let invalid = || refuse("it must be one word. Choose another".into());
        ClusterId::new(id).ok_or_else(invalid)
    }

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

    async fn lock(&self, announcement: BackupName) -> Result<Option<ErasableDirs>, RestoreError> {
        let disk = self.disk.clone();
        let cluster_id = self.cluster_id()?;
        let config = Box::new(self.config.clone());
        let lock = move || ErasableDirs::lock(disk, &config, cluster_id, &announcement);
        blocking(&self.platform.workers, lock).await
    }

    /// Plans the work, and refuses a loss that is already known, unless it is accepted.
    async fn lay_out(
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
        layout.spread(self.config);
        Ok(layout)
    }

    async fn begin(&self, vacant: ErasableDirs) -> Result<Arc<SharedState>, RestoreError> {
        let random = self.platform.random.clone();
        let dirs = blocking(&self.platform.workers, move || vacant.begin(&random)).await?;
        let files = OpenFiles::new(self.disk.clone(), FILES);
        let now = self.platform.clock.wall();
        let backup_time = self.request.backup.time;
        Ok(Arc::new(SharedState { dirs, files, now, backup_time }))
    }

    async fn write_logs(
        &self,
        store: &dyn Store,
        site: &Arc<SharedState>,
        (source, image): (&Source, &Image),
        layout: Layout,
        progress: &mut (dyn FnMut(Progress) + Send),
    ) -> Result<Tally, RestoreError> {
        let partitions_total = layout.replicas();
        let mut tally = Tally::default();
        let mut report = |tally: &Tally| {
            progress(Progress {
                partitions: tally.logs.len(),
                partitions_total,
                bytes: tally.bytes,
            });
        };
        report(&tally);
        let workers = &self.platform.workers;
        let accepts_loss = self.request.accepts_loss;
        let transfer =
            Transfer { store, workers, site, chunk_bytes: self.chunk_bytes, accepts_loss };
        let mut note = |finished: Vec<Copied>, bytes: u64| {
            for Copied { key, written, loss } in finished {
                tally.logs.extend(written);
                tally.losses.extend(loss.map(|loss| (key, loss)));
            }
            tally.bytes += bytes;
            report(&tally);
        };
        transfer.run(layout.tasks, &mut note).await?;

        let mut jobs = Vec::new();
        for replica in layout.coordinators {
            jobs.push(coordinator_job(
                site,
                replica,
                (&source.backup, image),
                self.request.downloads,
                &tally.losses,
            ));
        }
        tally.logs.extend(in_parallel(workers, jobs).await?);
        report(&tally);
        Ok(tally)
    }
}

/// Returns the job that writes a coordinator's log. No offset in it exceeds the end of the restored
/// records, so a group skips nothing.
fn coordinator_job(
    site: &Arc<SharedState>,
    replica: Replica,
    (backup, image): (&Backup, &Image),
    downloads: bool,
    losses: &BTreeMap<Key, Loss>,
) -> impl FnOnce() -> Result<Written, RestoreError> + Send + use<> {
    let end_of = |key: Key| match losses.get(&key) {
        Some(loss) => Some(loss.end),
        None => backup.log(key).map(|log| plan::local_offsets(log, downloads).end),
    };
    let is_its = |it: &&CoordinatorBackup| {
        it.topic == replica.id.topic && it.partition == replica.id.partition
    };
    let coordinator = backup.coordinators.iter().find(is_its);
    let records = coordinator.map(|it| engine::restore::coordinator_records(it, image, end_of));
    let records = records.unwrap_or_default();
    let site = Arc::clone(site);
    move || {
        let mut writer = Writer::create(&site, &replica, Offset::ZERO)?;
        writer.append_records(&site, &records)?;
        writer.finish(&site, Offset::ZERO)
    }
}

/// Returns the records that give up the remote segments of the compacted logs with a loss. Their
/// leaders then upload them again, so the new cluster's backups are complete.
fn abandon_copies(image: &Image, losses: &BTreeMap<Key, Loss>) -> Vec<Record> {
    let has_copy = |key: &Key| image.remote().log(*key).is_some_and(|log| log.is_compacted);
    let record = |(topic_id, partition): Key| RemoteLogRecord { topic_id, partition, update: None };
    losses.keys().copied().filter(has_copy).map(record).map(Record::from).collect()
}

/// Returns an incremental series without backups that stands for the ends and gaps of the logs. A
/// node joins only a cluster that has its incremental series.
///
/// An object may vanish between the restores of two nodes. Their logs would then have different
/// markers in the same epoch, which replication does not notice.
fn fingerprint(
    announcement: &BackupName,
    source: &Source,
    downloads: bool,
    losses: &BTreeMap<Key, Loss>,
) -> BackupRecord {
    let mut hash = digest::Context::new(&digest::SHA256);
    hash.update(announcement.key().as_bytes());
    hash.update(&[u8::from(downloads)]);
    for ((topic, index), (remote_segment, _)) in &source.overhangs {
        hash.update(format!(" {topic} {index} from {}", remote_segment.first).as_bytes());
    }
    for ((topic, index), loss) in losses {
        hash.update(format!(" {topic} {index} {}", loss.end).as_bytes());
        for gap in &loss.gaps {
            hash.update(format!(" {}..{}", gap.offsets.start, gap.offsets.end).as_bytes());
        }
    }
    let series = *hash.finish().as_ref().first_chunk().expect("the hash has 32 bytes");
    let BackupName { backup_generation, time, .. } = *announcement;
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

/// Runs such jobs, several at a time. It waits for all of them even after an error, so that none
/// keeps the dirs locked.
async fn in_parallel<T: Send + 'static>(
    workers: &Workers,
    jobs: Vec<impl FnOnce() -> Result<T, RestoreError> + Send + 'static>,
) -> Result<Vec<T>, RestoreError> {
    let turns = &Semaphore::new(WRITERS);
    let mut running = Vec::new();
    for job in jobs {
        running.push(async move {
            let _turn = turns.acquire().await;
            blocking(workers, job).await
        });
    }
    join_all(running).await.into_iter().collect()
}
