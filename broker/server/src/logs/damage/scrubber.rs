//! The scrubber: reads every segment from time to time, and at once if a fetch has found it
//! suspicious.
//!
//! An old segment may not be read for months. Without the scrubber, its replicas could become
//! corrupt one by one, unnoticed until the last one is needed.
//!
//! A sealed segment with a bad batch is replaced with a copy from another replica. After any other
//! damage, the replica is [unverified](UnverifiedReason): it stops serving, and copies its log
//! again from that segment on.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use engine::controller::Condition;
use engine::partition::UnverifiedReason;
use platform::Tasks;
use protocol::ErrorCode;
use protocol::ids::Offset;
use storage::dir::ScrubPosition;
use storage::disk::is_resource_exhausted;
use storage::log::{Damage, SegmentSnapshot};
use tokio::time::{Instant, sleep};
use tracing::{error, info, warn};

use super::pass::{ALL_OFFSETS, ScrubPass};
use super::read_checks::ReadVerification;
use super::repair::{self, RepairError};
use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::HostedPartition;

/// The delay of the first pass after a start, unless the configured interval is shorter.
const FIRST_PASS_DELAY: Duration = Duration::from_secs(600);

/// The interval at which the configuration is checked for changes.
const CONFIG_CHECK: Duration = Duration::from_secs(60);

/// The number of bytes that are read at once.
const CHUNK_BYTES: u64 = 1 << 20;
/// The pause after suspicious reads were examined.
const PAUSE: Duration = Duration::from_secs(1);

/// The task that finds damaged segments, and replaces them with another replica's copies.
#[derive(Clone, Debug)]
struct Scrubber {
    partitions: Arc<Partitions>,
}

/// The result of checking one segment.
enum Diagnosis {
    /// It is intact, or could not be checked this time.
    NothingToRepair,
    /// It lacks offsets that no in-sync replica can supply.
    GapInAllReplicas,
    Damaged(Damage),
}

/// Starts its tasks. Each log dir has its own passes, so that a slow disk does not delay the
/// others.
pub(in crate::logs) fn start(partitions: &Arc<Partitions>, tasks: &Tasks) {
    let scrubber = Scrubber { partitions: Arc::clone(partitions) };
    for log_dir in partitions.dirs.ids() {
        tasks.spawn_restartable("the scrubber", &scrubber, move |scrubber| {
            scrub_regularly(scrubber, log_dir)
        });
    }
    tasks.spawn_restartable("the inspection of suspicious reads", &scrubber, scrub_suspects);
}

async fn scrub_suspects(scrubber: Scrubber) {
    // A panic drops the suspects that this task has taken, and reads do not raise them again.
    for hosted in scrubber.partitions.registry.partitions() {
        if *hosted.verification.lock() == ReadVerification::All {
            scrubber.partitions.read_checks.force_inspection(&hosted, None);
        }
    }
    loop {
        for (hosted, offset) in scrubber.partitions.read_checks.next().await {
            let offsets = offset.map_or(ALL_OFFSETS, |at| at..at.next());
            let is_beyond_repair = scrubber.scrub(&hosted, offsets, None).await;
            *hosted.verification.lock() =
                if is_beyond_repair { ReadVerification::Off } else { ReadVerification::Sample };
        }
        sleep(PAUSE).await;
    }
}

async fn scrub_regularly(scrubber: Scrubber, log_dir: LogDirId) {
    let mut next = Instant::now() + FIRST_PASS_DELAY.min(scrubber.interval());
    loop {
        let interval = scrubber.interval();
        let check_at = Instant::now() + CONFIG_CHECK;
        // If the interval is zero, no pass is due.
        let wake_at = if interval.is_zero() { check_at } else { next.min(check_at) };
        tokio::time::sleep_until(wake_at).await;
        if interval.is_zero() || Instant::now() < next {
            continue;
        }
        next = Instant::now() + interval;
        let Some((mut pass, ranges)) = ScrubPass::begin(&scrubber.partitions, log_dir).await else {
            continue;
        };
        for (hosted, offsets) in ranges {
            scrubber.scrub(&hosted, offsets, Some(&mut pass)).await;
        }
    }
}

impl Scrubber {
    fn interval(&self) -> Duration {
        self.partitions.config().log.verify_interval
    }

    /// Checks the segments with these offsets, at once or in a pass. Returns whether any damage is
    /// beyond repair.
    async fn scrub(
        &self,
        hosted: &Arc<HostedPartition>,
        offsets: Range<Offset>,
        mut pass: Option<&mut ScrubPass>,
    ) -> bool {
        let Some((mut segments, truncations)) = self.segments(hosted) else { return false };
        self.repair_txn_indexes(hosted, segments.clone()).await;
        segments.retain(|segment| offsets.start < segment.end() && segment.base() < offsets.end);
        let mut is_beyond_repair = false;
        for segment in segments {
            if let Some(pass) = pass.as_deref_mut() {
                pass.record_position(ScrubPosition {
                    partition: hosted.id.clone(),
                    offset: segment.base(),
                })
                .await;
            }
            let damage = match self.diagnose(hosted, &segment, pass.as_deref_mut()).await {
                Diagnosis::NothingToRepair => continue,
                Diagnosis::GapInAllReplicas => {
                    is_beyond_repair = true;
                    continue;
                }
                Diagnosis::Damaged(damage) => damage,
            };
            // A truncation during the read looks like damage, and makes the other snapshots
            // outdated.
            if self.segments(hosted).is_none_or(|(_, now)| now != truncations) {
                return false;
            }
            if !segment.is_retired() && !self.repair(hosted, &segment, truncations, &damage).await {
                is_beyond_repair = true;
                if let Ok(mut partition) = hosted.lock_briefly() {
                    partition.log_mut().mark_beyond_repair(&segment);
                    // Retention offloads the segment if the store has its records.
                    if partition.tier().is_some() {
                        self.partitions.want_retention();
                    }
                }
            }
        }
        is_beyond_repair
    }

    /// Reads a segment, and asks another replica about any gap in its offsets.
    async fn diagnose(
        &self,
        hosted: &HostedPartition,
        segment: &SegmentSnapshot,
        pass: Option<&mut ScrubPass>,
    ) -> Diagnosis {
        let gap = match self.inspect(segment, pass).await {
            Ok(None) => return Diagnosis::NothingToRepair,
            Ok(Some(gap)) => gap,
            // A lack of resources, such as file descriptors, says nothing about the segment.
            Err(Damage::Unreadable(error)) if is_resource_exhausted(&error) => {
                return Diagnosis::NothingToRepair;
            }
            Err(damage) => return Diagnosis::Damaged(damage),
        };
        // Compaction leaves gaps too, so a gap is damage only if another replica has records in it.
        match repair::has_records(&self.partitions, hosted, &gap).await {
            Ok(true) => Diagnosis::Damaged(Damage::Missing(gap.start)),
            Ok(false) | Err(RepairError::NoOtherReplica) => {
                let partition = &hosted.id;
                let from = gap.start.get();
                let to = gap.end.get();
                warn!(%partition, from, to, "no in-sync replica has these offsets; unless the topic was compacted once, their records are lost");
                Diagnosis::GapInAllReplicas
            }
            Err(_) => Diagnosis::NothingToRepair,
        }
    }

    /// Rebuilds the damaged transaction indexes. A fetch may need those of all later segments.
    async fn repair_txn_indexes(
        &self,
        hosted: &Arc<HostedPartition>,
        segments: Vec<SegmentSnapshot>,
    ) {
        let find_damaged = move |_: &Arc<Partitions>| -> Vec<SegmentSnapshot> {
            segments.into_iter().filter(SegmentSnapshot::has_damaged_txn_index).collect()
        };
        let Ok(damaged) = self.partitions.blocking(find_damaged).await else { return };
        // One job for each segment, so that requests get the partition's lock in between.
        for segment in damaged {
            let hosted = Arc::clone(hosted);
            let repair = move |_: &Arc<Partitions>| {
                let Ok(mut locked) = hosted.lock() else { return };
                if !locked.is_in_service() {
                    return;
                }
                let partition = &hosted.id;
                let base = segment.base();
                match locked.log_mut().rebuild_aborted(base) {
                    Ok(()) => {
                        warn!(%partition, %base, "rebuilt a transaction index that failed its check")
                    }
                    Err(error) => {
                        error!(%partition, %base, %error, "cannot rebuild a transaction index")
                    }
                }
            };
            drop(self.partitions.blocking(repair).await);
        }
    }

    /// Returns the segments of a replica that serves, and the number of truncations of its log.
    fn segments(&self, hosted: &HostedPartition) -> Option<(Vec<SegmentSnapshot>, u64)> {
        let has_dir_failed =
            self.partitions.dirs[hosted.log_dir()].condition() == Condition::Failed;
        let partition = hosted.lock_briefly().ok()?;
        let log = partition.log();
        if has_dir_failed || !partition.is_in_service() || log.suspect_from().is_some() {
            return None;
        }
        let live = log
            .segment_snapshots()
            .filter(|segment| segment.end() > segment.base().max(log.start_offset()));
        Some((live.collect(), log.truncations()))
    }

    /// Reads a segment, and returns its first gap.
    async fn inspect(
        &self,
        segment: &SegmentSnapshot,
        mut pass: Option<&mut ScrubPass>,
    ) -> Result<Option<Range<Offset>>, Damage> {
        let begun = segment.clone();
        let failed = |error| Damage::Unreadable(std::io::Error::other(error));
        let work = self.partitions.blocking(move |_| begun.inspect());
        let mut inspection = work.await.map_err(failed)??;
        loop {
            let before = inspection.position();
            let read = move |_: &Arc<Partitions>| {
                let outcome = inspection.advance(CHUNK_BYTES);
                (inspection, outcome)
            };
            let (read, outcome) = self.partitions.blocking(read).await.map_err(failed)?;
            let has_more = outcome?;
            if let Some(pass) = pass.as_deref_mut() {
                pass.throttle(read.position() - before).await;
            }
            if !has_more {
                return Ok(read.gap());
            }
            inspection = read;
        }
    }

    /// Returns `false` if no other replica can help.
    async fn repair(
        &self,
        hosted: &Arc<HostedPartition>,
        segment: &SegmentSnapshot,
        truncations: u64,
        damage: &Damage,
    ) -> bool {
        let partitions = &self.partitions;
        let partition = &hosted.id;
        let base = segment.base().get();
        partitions.node.metrics.totals.damaged_segments.increment();
        warn!(%partition, base, %damage, "found a damaged segment");
        let Some(_pause) = partitions.compactions.pause(hosted) else {
            info!(%partition, base, "the log is being compacted or moved; the next pass repairs it");
            return true;
        };
        // Only a bad batch in a sealed segment can be repaired in place. Other damage may affect
        // the segment's other files or the leader epochs too.
        let is_confined = segment.is_sealed() && matches!(damage, Damage::Batch { .. });
        if !is_confined && repair::has_source(partitions, hosted) {
            self.mark_unverified(hosted, segment.base()).await;
            return true;
        }
        match repair::repair(partitions, hosted, segment, truncations).await {
            Ok(source) => {
                partitions.node.metrics.totals.repaired_segments.increment();
                info!(%partition, base, %source, "repaired a damaged segment from another replica");
                true
            }
            Err(reason) => {
                partitions.node.metrics.totals.failed_repairs.increment();
                error!(
                    %partition, base, %reason,
                    "cannot repair a damaged segment: its records are lost here. `sapwood log verify` shows which; the next pass tries again"
                );
                let is_permanent = matches!(
                    reason,
                    RepairError::NoOtherReplica
                        | RepairError::Rewrite(_)
                        | RepairError::Refused(ErrorCode::KafkaStorageError)
                );
                !is_permanent
            }
        }
    }

    /// Marks the replica as unverified from this offset on.
    async fn mark_unverified(&self, hosted: &Arc<HostedPartition>, from: Offset) {
        let hosted = Arc::clone(hosted);
        let mark = move |partitions: &Arc<Partitions>| {
            let Ok(mut partition) = hosted.lock() else { return };
            let from = from.max(partition.log().start_offset());
            if let Err(error) = partition.log_mut().mark_suspect(from) {
                warn!(partition = %hosted.id, %error, "cannot store the evidence of damage");
            }
            partitions.set_unverified_reason(&hosted, Some(UnverifiedReason::Damage));
            drop(partition);
            partitions.following.refresh(&hosted);
        };
        drop(self.partitions.blocking(mark).await);
    }
}
