//! The scrubber: reads every full segment from time to time, and replaces damaged ones with copies from another replica.
//!
//! An old segment may not be read for months. Without the scrubber, its replicas could become corrupt one by one, and nobody
//! would notice until the last one is needed.

use std::sync::Arc;
use std::time::Duration;

use storage::disk::AnyDisk;
use storage::log::{Damage, SealedSegment};
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use super::cleaner::Cleaner;
use crate::node::Broker;
use crate::node::partitions::hosted::HostedPartition;
use crate::replication;

/// The delay of the first round after a start, unless the configured interval is shorter.
const FIRST: Duration = Duration::from_secs(600);

/// The interval at which the configuration is checked for changes.
const CONFIG_CHECK: Duration = Duration::from_secs(60);

/// The number of bytes that are read at once.
const CHUNK_BYTES: u64 = 1 << 20;

/// The task that finds damaged segments, and replaces them with another replica's copies.
#[derive(Debug)]
struct Scrubber {
    broker: Arc<Broker>,
    cleaner: Arc<Cleaner>,
}

/// Runs until it is aborted.
pub(crate) async fn run(broker: Arc<Broker>, cleaner: Arc<Cleaner>) {
    let scrubber = Scrubber { broker, cleaner };
    let mut next = Instant::now() + FIRST.min(scrubber.interval());
    loop {
        let interval = scrubber.interval();
        let check_at = Instant::now() + CONFIG_CHECK;
        // If the interval is zero, no round is due.
        tokio::time::sleep_until(if interval.is_zero() { check_at } else { next.min(check_at) })
            .await;
        if interval.is_zero() || Instant::now() < next {
            continue;
        }
        next = Instant::now() + interval;
        scrubber.round().await;
    }
}

impl Scrubber {
    fn interval(&self) -> Duration {
        self.broker.config().log.verify_interval
    }

    async fn round(&self) {
        for hosted in self.broker.partitions.registry.partitions() {
            let Some((segments, truncations)) = segments(&hosted) else { continue };
            for segment in segments {
                match self.inspect(&segment).await {
                    Err(damage) if !damage.is_gone() => {
                        self.repair(&hosted, &segment, truncations, &damage).await;
                    }
                    Ok(()) | Err(_) => {}
                }
            }
        }
    }

    /// Reads a segment, no faster than `log.verify.io.max.bytes.per.second`.
    async fn inspect(&self, segment: &SealedSegment<AnyDisk>) -> Result<(), Damage> {
        let begun = segment.clone();
        let failed = |error| Damage::Unreadable(std::io::Error::other(error));
        let work = self.broker.blocking(move |_| begun.inspect());
        let mut inspection = work.await.map_err(failed)??;
        loop {
            let read = move |_: &Arc<Broker>| {
                let outcome = inspection.advance(CHUNK_BYTES);
                (inspection, outcome)
            };
            let (read, outcome) = self.broker.blocking(read).await.map_err(failed)?;
            if !outcome? {
                return Ok(());
            }
            inspection = read;
            let rate = self.broker.config().log.verify_io_max_bytes_per_second.max(1);
            sleep(Duration::from_secs_f64(CHUNK_BYTES as f64 / rate as f64)).await;
        }
    }

    async fn repair(
        &self,
        hosted: &Arc<HostedPartition>,
        segment: &SealedSegment<AnyDisk>,
        truncations: u64,
        damage: &Damage,
    ) {
        let (partition, base) = (&hosted.id, segment.base().get());
        self.broker.metrics.totals.damaged_segments.increment();
        warn!(%partition, base, %damage, "found a damaged segment");
        let Some(_reserved) = self.cleaner.reserve(hosted) else {
            return info!(%partition, base, "the log is being compacted or moved; the next round repairs it");
        };
        match replication::repair(&self.broker, hosted, segment, truncations).await {
            Ok(source) => {
                self.broker.metrics.totals.repaired_segments.increment();
                info!(%partition, base, %source, "repaired a damaged segment from another replica");
            }
            Err(why) => {
                self.broker.metrics.totals.failed_repairs.increment();
                error!(
                    %partition, base, %why,
                    "cannot repair a damaged segment: its records are lost here. `sapwood log verify` shows which; the next round tries again"
                );
            }
        }
    }
}

/// Returns the full segments that every in-sync replica has, and the number of truncations of the log.
fn segments(hosted: &HostedPartition) -> Option<(Vec<SealedSegment<AnyDisk>>, u64)> {
    let partition = hosted.lock().ok().filter(|partition| partition.is_in_service())?;
    let (log, visible) = (partition.log(), partition.offsets().high_watermark);
    let mut segments = log.sealed_segments();
    segments.retain(|segment| segment.end() <= visible.min(log.flushed_offset()));
    Some((segments, log.truncations()))
}
