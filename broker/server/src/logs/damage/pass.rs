//! A pass of the scrubber through one log dir: its order, its rate and its stored position.
//!
//! A pass begins at the stored position, and wraps around. So after a restart, the segments that
//! have waited the longest come first.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use protocol::ids::Offset;
use storage::dir::ScrubPosition;
use tokio::time::{Instant, sleep_until};

use crate::logs::Partitions;
use crate::logs::dirs::LogDirId;
use crate::logs::hosted::HostedPartition;

/// The offsets of a whole log.
pub(super) const ALL_OFFSETS: Range<Offset> = Offset::ZERO..Offset(i64::MAX);

/// The rate of a pass that has plenty of time, in bytes per second.
const RATE_MIN: f64 = 1024.0 * 1024.0;
/// The part of the interval that a pass plans to take. The rest is for repairs and new records.
const PLANNED_SHARE: f64 = 0.75;
/// The minimum time between two writes of the position, unless passes are more frequent.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum time between two measurements of the logs, which may grow during a pass.
const MEASURE_INTERVAL: Duration = Duration::from_secs(3_600);

/// A replica, and the offsets whose segments are checked next.
pub(super) type ScrubRange = (Arc<HostedPartition>, Range<Offset>);

/// A pass in progress.
#[derive(Debug)]
pub(super) struct ScrubPass {
    partitions: Arc<Partitions>,
    log_dir: LogDirId,
    /// The size of the logs.
    bytes: u64,
    measured_at: Instant,
    /// The time before which it reads no more.
    due: Instant,
    saved_at: Instant,
}

impl ScrubPass {
    /// Begins a pass, and returns it with the ranges to check, in order.
    pub(super) async fn begin(
        partitions: &Arc<Partitions>,
        log_dir: LogDirId,
    ) -> Option<(Self, Vec<ScrubRange>)> {
        let plan = move |partitions: &Arc<Partitions>| {
            let hosted = partitions.registry.partitions_in(log_dir);
            (bytes_of(&hosted), ranges(hosted, partitions.dirs[log_dir].store.scrub_position()))
        };
        let (bytes, ranges) = partitions.blocking(plan).await.ok()?;
        let partitions = Arc::clone(partitions);
        let now = Instant::now();
        Some((
            Self { partitions, log_dir, bytes, measured_at: now, due: now, saved_at: now },
            ranges,
        ))
    }

    /// Stores the position of the next segment, unless one was stored recently.
    pub(super) async fn record_position(&mut self, position: ScrubPosition) {
        let interval = SAVE_INTERVAL.min(self.partitions.config().log.verify_interval);
        if self.saved_at.elapsed() < interval {
            return;
        }
        self.saved_at = Instant::now();
        let log_dir = self.log_dir;
        let save = move |partitions: &Arc<Partitions>| {
            if let Err(error) = partitions.dirs[log_dir].store.save_scrub_position(&position) {
                tracing::debug!(%error, "cannot store the position of the scrubber");
            }
        };
        drop(self.partitions.blocking(save).await);
    }

    /// Waits until it may read on, after it has read this number of bytes.
    pub(super) async fn throttle(&mut self, bytes: u64) {
        if self.measured_at.elapsed() >= MEASURE_INTERVAL {
            let log_dir = self.log_dir;
            let measure = move |partitions: &Arc<Partitions>| {
                bytes_of(&partitions.registry.partitions_in(log_dir))
            };
            self.bytes = self.partitions.blocking(measure).await.unwrap_or(self.bytes);
            self.measured_at = Instant::now();
        }
        let config = self.partitions.config();
        let rate = rate(self.bytes, config.log.verify_interval)
            .min(config.log.verify_io_max_bytes_per_second.max(1) as f64);
        let now = Instant::now();
        self.due = now.max(self.due + Duration::from_secs_f64(bytes as f64 / rate));
        if self.due > now {
            sleep_until(self.due).await;
        }
    }
}

/// Returns the size of the logs. This blocks.
fn bytes_of(hosted: &[Arc<HostedPartition>]) -> u64 {
    hosted.iter().filter_map(|replica| Some(replica.lock().ok()?.log().size_bytes())).sum()
}

/// Returns the rate at which this number of bytes is read in time, in bytes per second.
fn rate(bytes: u64, interval: Duration) -> f64 {
    if interval.is_zero() {
        RATE_MIN
    } else {
        (bytes as f64 / (interval.as_secs_f64() * PLANNED_SHARE)).max(RATE_MIN)
    }
}

/// Orders the replicas by name, beginning at the position. The earlier segments of its partition
/// come last.
fn ranges(
    mut hosted: Vec<Arc<HostedPartition>>,
    position: Option<ScrubPosition>,
) -> Vec<ScrubRange> {
    hosted.sort_by(|replica, other| replica.id.cmp(&other.id));
    let mut ranges = Vec::from_iter(hosted.into_iter().map(|replica| (replica, ALL_OFFSETS)));
    let Some(ScrubPosition { partition, offset }) = position else { return ranges };
    let earlier = ranges.partition_point(|(replica, _)| replica.id < partition);
    ranges.rotate_left(earlier);
    if let Some((first, offsets)) =
        ranges.first_mut().filter(|(replica, _)| replica.id == partition)
    {
        offsets.start = offset;
        let last = (Arc::clone(first), Offset::ZERO..offset);
        ranges.push(last);
    }
    ranges
}

#[cfg(test)]
mod tests {
    use config::BrokerConfig;

    use super::*;

    #[test]
    fn the_default_settings_cover_thirty_terabytes_within_the_interval() {
        let log = BrokerConfig::default().log;
        for bytes in [1_000_000, 20_000_000_000_000, 30_000_000_000_000] {
            let rate =
                rate(bytes, log.verify_interval).min(log.verify_io_max_bytes_per_second as f64);
            assert!(bytes as f64 / rate < log.verify_interval.as_secs_f64(), "{bytes} bytes");
        }
    }

    #[test]
    fn the_default_settings_leave_most_of_a_cloud_volume_to_clients() {
        let log = BrokerConfig::default().log;
        assert!(rate(1_000_000_000_000, log.verify_interval) < 2_500_000.0);
        assert!(log.verify_io_max_bytes_per_second < 125_000_000 / 2);
    }
}
