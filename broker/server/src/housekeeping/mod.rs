//! Housekeeping: the background work of a broker.
//!
//! [`flush`] syncs records, [`cleaner`] compacts logs, and [`mover`] moves them between log dirs. [`scrubber`] looks for damage,
//! [`disk_probe`] for hung disks, and [`clock`] for a wrong clock. [`budgets`] and [`pressure`] bound the size of topics and disks,
//! and [`trash`] erases deleted topics.
//! This file runs the remaining tasks, each at its own interval. It
//! deletes old segments, writes the checkpoints for the next start, and monitors free space. It also syncs records that no
//! producer waits for, so that a power failure loses only seconds of them (a minute with `write.caching`). Left to itself, the kernel may
//! take half a minute to write them to disk.
//!
//! Each log dir has its own loop, so that a hung disk does not delay the others.

pub(crate) mod audit;
mod budgets;
pub(crate) mod cleaner;
pub(crate) mod clock;
pub(crate) mod disk_probe;
pub(crate) mod flush;
pub(crate) mod mover;
mod pressure;
mod reclaim;
mod retention;
pub(crate) mod scrubber;
mod trash;

use std::sync::Arc;
use std::time::Duration;

use engine::metadata::QuotaKey;
use futures::future::join_all;
use storage::producer::Limits as ProducerLimits;
use tracing::warn;

use self::cleaner::Cleaner;
use crate::node::Broker;

/// The maximum time that an append stays unsynced if no producer waits for it.
const LAZY_SYNC: Duration = Duration::from_millis(500);

/// The interval at which idle logs release the memory and files that they do not need.
const COOLING: Duration = Duration::from_secs(30);

/// The maximum number of producers that one partition tracks. A client can request any number of producer ids, so a limit is needed.
const PRODUCERS_MAX: usize = 100_000;

/// The interval at which a log dir's generation counter is incremented. After a crash, the broker detects a restored backup
/// if that backup is more than two generations old.
const GENERATION: Duration = Duration::from_secs(5);

/// The interval at which the free space is checked.
const SPACE_CHECK: Duration = Duration::from_secs(1);

/// The interval at which topics are compared with their storage quotas.
const STORAGE_CHECK: Duration = Duration::from_millis(500);

impl Broker {
    /// Releases the memory and files that quiet logs do not need, and forgets expired producers and old traffic.
    fn cool_logs(&self, log_dir: usize) {
        let now = self.platform.clock.now();
        let expiration_ms = match self.peers.clock_check.is_trusted(now) {
            true => i64::from(self.config().log.producer_id_expiration_ms),
            false => i64::MAX,
        };
        let limits = ProducerLimits { expiration_ms, producers_max: PRODUCERS_MAX };
        for hosted in self.partitions.registry.partitions_in(log_dir) {
            hosted.traffic.expire(now.instant);
            if let Ok(mut partition) = hosted.lock() {
                partition.log_mut().producers_mut().forget(now.wall, &limits);
                partition.log_mut().cool();
            }
        }
    }

    /// Releases preallocated space, because other logs need it when a disk runs low.
    fn give_back_space(&self, log_dir: usize) {
        for hosted in self.partitions.registry.partitions_in(log_dir) {
            let Ok(mut partition) = hosted.lock() else { continue };
            if let Err(error) = partition.log_mut().release_preallocated() {
                warn!(partition = %hosted.id, %error, "cannot release preallocated space");
            }
        }
    }

    /// Requests a sync of everything that is still unsynced: with `write.caching`, this includes acknowledged records.
    /// Otherwise a restart would read all of it again, and the files of full segments would stay open.
    fn sync_remaining(&self, log_dir: usize) {
        for hosted in self.partitions.registry.partitions_in(log_dir) {
            let Ok(partition) = hosted.lock() else { continue };
            // A closed log rejects appends like a failed log, but that is not a failure.
            let has_failed = partition.is_in_service() && partition.log().is_failed();
            let is_left = !partition.log().is_flushed();
            drop(partition);
            if has_failed {
                // Some writers, such as a group coordinator, cannot report the failure themselves.
                let why = std::io::Error::other("a write to one of its logs failed");
                self.partitions.fail_log_dir(hosted.log_dir(), "append", &why);
            } else if is_left {
                self.partitions.flush_queue.enqueue(&hosted);
            }
        }
    }

    /// Records the size of the logs in a log dir, from which their growth is estimated.
    fn measure_logs(&self, log_dir: usize) {
        let hosted = self.partitions.registry.partitions_in(log_dir);
        let sizes = hosted.into_iter().filter_map(|one| Some(one.lock().ok()?.log().size_bytes()));
        self.partitions.disk_space.record_size(log_dir, self.platform.clock.wall(), sizes.sum());
    }
}

async fn blocking(broker: &Arc<Broker>, work: impl FnOnce(&Broker) + Send + 'static) {
    if broker.blocking(|broker| work(broker)).await.is_err() {
        warn!("a round of housekeeping failed");
    }
}

/// Runs until the broker is dropped or the task is aborted.
pub(crate) async fn run(broker: Arc<Broker>, cleaner: Arc<Cleaner>) {
    let log_dirs =
        (0..broker.partitions.disk_space.len()).map(|log_dir| maintain(&broker, &cleaner, log_dir));
    let pressure = (0..broker.partitions.disk_space.len()).map(|dir| pressure::run(&broker, dir));
    tokio::join!(
        sync_noted(&broker),
        join_all(log_dirs),
        join_all(pressure),
        trash::run(&broker),
        revisit_undeleted(&broker),
        budgets::run(&broker),
        measure_storage(&broker)
    );
}

async fn sync_noted(broker: &Broker) {
    let mut lazy_sync = tokio::time::interval(LAZY_SYNC);
    loop {
        lazy_sync.tick().await;
        broker.partitions.flush_queue.request_lazy_syncs();
    }
}

/// Ends the old transactions of undeleted partitions, as their outcomes become known.
async fn revisit_undeleted(broker: &Arc<Broker>) {
    loop {
        tokio::time::sleep(LAZY_SYNC).await;
        if !broker.partitions.undeleted.lock().is_empty() {
            blocking(broker, Broker::revisit_undeleted).await;
        }
    }
}

/// Measures the topics that have a storage quota.
async fn measure_storage(broker: &Arc<Broker>) {
    loop {
        tokio::time::sleep(STORAGE_CHECK).await;
        if broker.image().quotas().has_any(QuotaKey::Storage) {
            blocking(broker, Broker::measure_storage).await;
        }
    }
}

/// Checks the free space, and frees as much as possible if a disk is full. `is_wanted` requests retention in any case.
async fn manage_space(
    broker: &Arc<Broker>,
    cleaner: &Arc<Cleaner>,
    log_dir: usize,
    is_wanted: bool,
) {
    let Broker { partitions, platform, .. } = &**broker;
    let check = || {
        partitions.disk_space.check_free_space(log_dir, &platform.disk, partitions.free_bytes_min())
    };
    let mut has_changed = partitions.monitor.write(log_dir, check);
    let is_full = !partitions.disk_space.has_space(log_dir);
    if has_changed && is_full {
        blocking(broker, move |broker| broker.give_back_space(log_dir)).await;
    }
    let is_scarce = is_full || broker.image().brokers().active().any(|other| other.read_only);
    if is_scarce || is_wanted {
        let cleaner = Arc::clone(cleaner);
        let free = move |broker: &Broker| {
            broker.delete_old_segments(log_dir);
            for hosted in
                broker.partitions.registry.partitions_in(log_dir).iter().filter(|_| is_full)
            {
                broker.reclaim(hosted, &cleaner);
            }
        };
        blocking(broker, free).await;
    }
    let due = partitions.removals.due(log_dir, platform.clock.instant(), is_scarce);
    if !due.is_empty() {
        blocking(broker, |_| Broker::remove_files(due)).await;
    }
    has_changed |= is_full && partitions.monitor.write(log_dir, check);
    if has_changed {
        partitions.conditions_changed.notify_one();
    }
}

async fn maintain(broker: &Arc<Broker>, cleaner: &Arc<Cleaner>, log_dir: usize) {
    let (wanted, mut seen) = (broker.partitions.retention_wanted.subscribe(), 0);
    let high_watermarks = broker.config().replication.high_watermark_checkpoint_interval_ms;
    let high_watermarks = Duration::from_millis(high_watermarks.max(1).unsigned_abs());
    let mut high_watermarks = tokio::time::interval(high_watermarks);
    let retention = broker.config().log.retention_check_interval;
    let mut space = tokio::time::interval(SPACE_CHECK);
    let mut retention =
        tokio::time::interval_at(tokio::time::Instant::now() + retention, retention);
    let checkpoint = broker.config().log.flush_offset_checkpoint_interval;
    let mut checkpoint = tokio::time::interval(checkpoint.max(Duration::from_millis(1)));
    let mut cooling = tokio::time::interval(COOLING);
    let mut generation = tokio::time::interval(GENERATION);
    generation.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            _ = space.tick() => {
                let count = *wanted.borrow();
                manage_space(broker, cleaner, log_dir, std::mem::replace(&mut seen, count) != count).await;
                if broker.partitions.logs.journal(log_dir).is_replaying() {
                    blocking(broker, move |broker| broker.partitions.logs.finish_replay(log_dir)).await;
                }
                space.reset();
            }
            // Everything that waits for the disk runs on threads that may block.
            _ = retention.tick() => {
                blocking(broker, move |broker| {
                    broker.delete_old_segments(log_dir);
                    broker.measure_logs(log_dir);
                }).await;
            }
            _ = cooling.tick() => blocking(broker, move |broker| broker.cool_logs(log_dir)).await,
            () = broker.partitions.logs.checkpoints_wanted(log_dir) => blocking(broker, move |broker| {
                broker.write_checkpoints_in(log_dir);
            }).await,
            _ = checkpoint.tick() => blocking(broker, move |broker| {
                broker.sync_remaining(log_dir);
                broker.write_checkpoints_in(log_dir);
            }).await,
            _ = high_watermarks.tick(), if broker.image().brokers().len() > 1 => {
                blocking(broker, move |broker| {
                    broker.checkpoint(log_dir, true);
                }).await;
                high_watermarks.reset();
            }
            _ = generation.tick(), if broker.partitions.disk_space.len() > 1 => {
                blocking(broker, move |broker| broker.partitions.logs.next_generation(log_dir)).await;
            }
        }
    }
}
