//! The last two minutes of a group's lag in one topic, and the rates and estimates that follow.
//!
//! The lag of a healthy group is a sawtooth: it rises until the next commit, or jumps with each
//! batch of a producer. So the lag is compared by its minimum over a minute, which is longer than
//! the teeth. Only offsets and the monotonic clock are used, never timestamps.

use std::collections::VecDeque;
use std::time::Duration;

use engine::machine::Instant;
use protocol::extension::Backlog;

const MINUTE: Duration = Duration::from_secs(60);
/// The time over which the rates are measured, and for which the lag must rise to count as growing.
const WINDOW: Duration = Duration::from_secs(120);
/// The minimum time between two samples that are kept. Clients may ask for many more.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// The shortest time over which a rate is measured.
const MEASURED_MIN: Duration = Duration::from_secs(2);
/// A lag that the group reads within this time may be due to the moments of the samples alone.
const NOISE: Duration = Duration::from_secs(20);
const HOUR_MS: f64 = 3_600_000.0;

/// The recent samples of a group in a topic.
#[derive(Debug, Default)]
pub(super) struct LagWindow {
    /// The oldest first. They reach back to the start of the window, and end with the newest.
    samples: VecDeque<Sample>,
    /// The number of partitions that the samples add up.
    partitions: usize,
    /// The time since which the minimum of the lag has been rising.
    rising_since: Option<Instant>,
}

/// The sums over the partitions in which a group has an offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at: Instant,
    /// The sum of the end offsets.
    pub(super) written: i64,
    pub(super) lag: i64,
    /// The number of records that were deleted unread so far.
    pub(super) deleted: i64,
}

impl Sample {
    /// Includes the deleted records, because a deletion does not count as progress.
    fn unread(&self) -> i64 {
        self.lag + self.deleted
    }

    fn read(&self) -> i64 {
        self.written - self.unread()
    }
}

impl LagWindow {
    /// Adds a sample over this number of partitions.
    pub(super) fn add(&mut self, sample: Sample, partitions: usize) {
        // After a seek, a truncation or a new partition, the sums are not comparable.
        let has_receded =
            |last: &Sample| sample.written < last.written || sample.read() < last.read();
        if partitions != self.partitions || self.samples.back().is_some_and(has_receded) {
            *self = Self { partitions, ..Self::default() };
        }
        let count = self.samples.len();
        if count >= 2
            && self.samples[count - 1].at.since(self.samples[count - 2].at) < SAMPLE_INTERVAL
        {
            self.samples.pop_back();
        }
        self.samples.push_back(sample);
        while self.samples.get(1).is_some_and(|second| sample.at.since(second.at) >= WINDOW) {
            self.samples.pop_front();
        }
        self.rising_since = self.rise(sample).map(|since| self.rising_since.unwrap_or(since));
    }

    /// Returns the time of the first sample of the last minute, if the lag has stayed above the
    /// minimum of the minute before.
    fn rise(&self, newest: Sample) -> Option<Instant> {
        let split = self.samples.partition_point(|sample| newest.at.since(sample.at) > MINUTE);
        let before = self.samples.range(..split).map(Sample::unread).min()?;
        let after = self.samples.range(split..).min_by_key(|sample| sample.unread())?;
        let (_, read_per_hour) = self.rates()?;
        let noise = read_per_hour as f64 * NOISE.as_millis() as f64 / HOUR_MS;
        (after.unread() > before && after.lag as f64 > noise).then_some(self.samples[split].at)
    }

    /// Returns the records that are written and read in an hour.
    fn rates(&self) -> Option<(i64, i64)> {
        let mut first = self.samples.front()?;
        let mut last = self.samples.back()?;
        // Measure from one commit to another, so that rare commits do not distort the rate.
        let pairs = self.samples.iter().zip(self.samples.iter().skip(1));
        let mut commits = pairs.filter(|(a, b)| b.read() > a.read()).map(|(_, after)| after);
        if let (Some(earliest), Some(latest)) = (commits.next(), commits.next_back())
            && latest.at.since(earliest.at) >= MINUTE / 2
        {
            first = earliest;
            last = latest;
        }
        let elapsed = last.at.since(first.at);
        if elapsed < MEASURED_MIN {
            return None;
        }
        let per_hour =
            |records: i64| (records as f64 * HOUR_MS / elapsed.as_millis() as f64) as i64;
        Some((per_hour(last.written - first.written), per_hour(last.read() - first.read())))
    }

    /// Returns whether the lag has risen for a whole window, and has not passed its peak. A spike
    /// lifts the minimum for minutes, but its peak is the moment at which it ended.
    fn is_growing(&self) -> bool {
        let Some(since) = self.rising_since else { return false };
        let peak = self.samples.iter().max_by_key(|sample| sample.unread());
        let (Some(peak), Some(newest)) = (peak, self.samples.back()) else { return false };
        // The half interval allows for samples that are taken a little early.
        peak.at.since(since) >= WINDOW - SAMPLE_INTERVAL / 2 && newest.at.since(peak.at) <= MINUTE
    }

    /// Returns whether the group has had records to read during the whole window. Only then does
    /// its rate show how fast it can read.
    fn was_saturated(&self) -> bool {
        let (Some(oldest), Some(newest)) = (self.samples.front(), self.samples.back()) else {
            return false;
        };
        newest.at.since(oldest.at) >= WINDOW && newest.read() < oldest.written
    }

    /// Returns the time in which the group reads this lag, if its lag has fallen in the last
    /// minute.
    fn catch_up_ms(&self, lag: i64) -> Option<i64> {
        let newest = self.samples.back()?;
        let earlier = self.samples.iter().find(|sample| newest.at.since(sample.at) <= MINUTE)?;
        let elapsed = newest.at.since(earlier.at);
        let gained = earlier.unread() - newest.unread();
        if elapsed < MEASURED_MIN || gained <= 0 {
            return None;
        }
        Some((lag as f64 * elapsed.as_millis() as f64 / gained as f64) as i64)
    }

    /// Sets the rates and the estimates of a backlog, from its other fields and the topic's
    /// `retention.ms`.
    pub(super) fn estimate(&self, backlog: &mut Backlog, retention_ms: Option<i64>) {
        let Some((written, read)) = self.rates() else { return };
        backlog.written_per_hour = written;
        backlog.read_per_hour = read;
        let Some(age_ms) = backlog.age_ms else { return };
        let lag = backlog.lag - backlog.uncommitted_lag;
        backlog.catch_up_ms = self.catch_up_ms(lag);
        backlog.is_growing = written > read && self.is_growing();
        let Some(expires_ms) = backlog.expires_ms else { return };

        // A record outlives `retention.ms` until its whole segment expires, but that extra time is
        // not guaranteed.
        let until_too_old_ms = retention_ms.map_or(i64::MAX, |ms| ms.saturating_sub(age_ms).max(0));
        let margin_ms = expires_ms.min(until_too_old_ms) as f64;
        if backlog.is_growing {
            // The group uses up the margin only by the share of the writes that it does not read.
            backlog.loss_ms = Some((margin_ms * written as f64 / (written - read) as f64) as i64);
        } else if let Some(retention_ms) = retention_ms
            && read > 0
            && self.was_saturated()
        {
            // A spike has ended, but its last record expires before the group reaches it.
            let drain_ms = lag as f64 * HOUR_MS / read as f64;
            if drain_ms > retention_ms.max(age_ms.saturating_add(expires_ms)) as f64 {
                backlog.loss_ms = Some((margin_ms * drain_ms / (drain_ms - age_ms as f64)) as i64);
            }
        }
    }
}
