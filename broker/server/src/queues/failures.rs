//! The recent failures of share groups, for the health report.
//!
//! A cumulative sum (Page's CUSUM) tells a run of failed jobs from an occasional one: each failed
//! job adds one, each accepted job subtracts one, and the series ends when the sum reaches zero.
//!
//! An entry outlives its share-partitions, because a worker that crashes at each job closes them
//! every time. Its memory is reserved from the pool of their tenant.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::machine::Instant;
use engine::metadata::Image;
use engine::share::{Cause, WindowEvents};
use parking_lot::Mutex;
use protocol::extension::{Backlog, DeadLetterFailure, FailedJobs, Pipelines};
use protocol::ids::TopicId;

use super::partition::SharePartition;
use crate::access::tracking_budget;
use crate::scheduling::Reservation;
use crate::telemetry::choices::MemoryCategory;

/// The limit of the sum, and thus the number of accepted jobs that end a series of any length.
const EXCESS_MAX: i64 = 20;
/// The time after which a series of failed jobs, or a loss, is forgotten.
const KEPT_FOR: Duration = Duration::from_secs(300);
/// The time without a failed write after which dead letters no longer count as failing. It exceeds
/// the longest backoff plus the timeout of a write.
const DEAD_LETTER_PAUSE_MAX: Duration = Duration::from_secs(60);
/// The memory of an entry, without the id of its group.
const ENTRY_BYTES: usize = 1 << 10;

/// The failures in the partitions that this broker leads, by group and topic. A healthy group has
/// no entry.
#[derive(Debug, Default)]
pub(crate) struct Failures(Mutex<BTreeMap<(Arc<str>, TopicId), Entry>>);

#[derive(Debug)]
struct Entry {
    jobs: Option<JobSeries>,
    dead_letters: Option<DeadLetterSeries>,
    /// The number of unfinished records that were deleted, and the last time at which it rose.
    loss: Option<(i64, Instant)>,
    _reservation: Reservation,
}

/// A time in which more jobs have failed than were accepted.
#[derive(Debug)]
struct JobSeries {
    first: Instant,
    last: Instant,
    /// The cumulative sum, from 1 to [`EXCESS_MAX`].
    excess: i64,
    /// The counts. Its names and its time are filled in when it is reported.
    failed: FailedJobs,
}

/// A time in which the writes of dead letters have failed.
#[derive(Debug)]
struct DeadLetterSeries {
    first: Instant,
    last: Instant,
    reason: String,
}

impl Failures {
    /// Counts the jobs that have ended in a share-partition.
    pub(super) fn record(&self, share: &SharePartition, events: &WindowEvents, now: Instant) {
        let mut failed = failed_jobs(events);
        let [_, accepted, ..] = events.acknowledged.map(u64::cast_signed);
        if failed.total() > 0 {
            failed.has_dead_letters = share.with(|state| state.rules.has_dead_letters);
        }
        let count = |entry: &mut Entry| {
            entry.jobs = JobSeries::next(entry.jobs.take(), &failed, accepted, now);
            if events.deleted > 0 {
                let before = entry.loss.map_or(0, |(records, _)| records);
                entry.loss = Some((before + events.deleted.cast_signed(), now));
            }
        };
        if failed.total() > accepted || events.deleted > 0 {
            self.update_or_create(share, count);
        } else if accepted > 0 {
            self.update(share, count);
        }
    }

    /// Records a write of dead letters that has failed.
    pub(super) fn record_failed_write(&self, share: &SharePartition, reason: &str, now: Instant) {
        self.update_or_create(share, |entry| {
            let first = entry.dead_letters.as_ref().map_or(now, |series| series.first);
            entry.dead_letters = Some(DeadLetterSeries { first, last: now, reason: reason.into() });
        });
    }

    /// Records that the dead letters of a share-partition can be written again.
    pub(super) fn end_failed_writes(&self, share: &SharePartition) {
        self.update(share, |entry| entry.dead_letters = None);
    }

    fn update(&self, share: &SharePartition, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.0.lock().get_mut(&key(share)) {
            change(entry);
        }
    }

    /// Does nothing if the entry is new, and its tenant has no memory for it.
    fn update_or_create(&self, share: &SharePartition, change: impl FnOnce(&mut Entry)) {
        let memory_pool = share.memory_pool();
        let bytes = ENTRY_BYTES + share.key.group.len();
        let mut entries = self.0.lock();
        if let Some(entry) = entries.get_mut(&key(share)) {
            change(entry);
        } else if tracking_budget::covers(&memory_pool, bytes) {
            let _reservation = memory_pool.reserve(MemoryCategory::Activity, bytes);
            let mut entry = Entry { jobs: None, dead_letters: None, loss: None, _reservation };
            change(&mut entry);
            entries.insert(key(share), entry);
        }
    }

    /// Forgets the failures that have ended. Must be called every few seconds.
    pub(crate) fn evict_ended(&self, now: Instant) {
        self.0.lock().retain(|_, entry| {
            entry.jobs.take_if(|series| now.since(series.last) > KEPT_FOR);
            entry.dead_letters.take_if(|series| now.since(series.last) > DEAD_LETTER_PAUSE_MAX);
            entry.loss.take_if(|(_, at)| now.since(*at) > KEPT_FOR);
            entry.jobs.is_some() || entry.dead_letters.is_some() || entry.loss.is_some()
        });
    }

    /// Adds the failures to this broker's facts.
    pub(crate) fn add_to(&self, facts: &mut Pipelines, image: &Image, now: Instant) {
        for ((group, id), entry) in self.0.lock().iter() {
            let Some(topic) = image.topics().by_id(*id) else { continue };
            if let Some(series) = &entry.jobs {
                facts.failed_jobs.push(FailedJobs {
                    group: group.to_string(),
                    topic: topic.name.to_string(),
                    lasted_ms: now.since(series.first).as_millis() as i64,
                    ..series.failed.clone()
                });
            }
            if let Some(series) = &entry.dead_letters {
                facts.dead_letter_failures.push(DeadLetterFailure {
                    group: group.to_string(),
                    topic: topic.name.to_string(),
                    reason: series.reason.clone(),
                    span_ms: series.last.since(series.first).as_millis() as i64,
                });
            }
            // A loaded window moves past deleted records at once, so the samples of the group's
            // coordinator miss them.
            if let Some((records, at)) = entry.loss {
                facts.backlogs.push(Backlog {
                    group: group.to_string(),
                    topic: topic.name.to_string(),
                    members: 1,
                    deleted_unread: records,
                    lost_ms: Some(now.since(at).as_millis() as i64),
                    ..Backlog::default()
                });
            }
        }
    }
}

impl JobSeries {
    /// Returns the series after these outcomes, unless they end it.
    fn next(
        current: Option<Self>,
        failed: &FailedJobs,
        accepted: i64,
        now: Instant,
    ) -> Option<Self> {
        let new = || Self { first: now, last: now, excess: 0, failed: FailedJobs::default() };
        let mut series = current.unwrap_or_else(new);
        series.excess = (series.excess + failed.total() - accepted).min(EXCESS_MAX);
        if failed.total() > 0 {
            series.last = now;
            series.failed.add(failed);
        }
        (series.excess > 0).then_some(series)
    }
}

fn key(share: &SharePartition) -> (Arc<str>, TopicId) {
    (Arc::clone(&share.key.group), share.key.topic)
}

/// Returns the jobs that have failed for good. Those that expire by `share.record.ttl.ms` are meant
/// to be skipped.
fn failed_jobs(events: &WindowEvents) -> FailedJobs {
    let [_, _, releases, rejected, _] = events.acknowledged.map(u64::cast_signed);
    let mut at_limit = 0;
    for range in &events.abandoned {
        if range.cause == Cause::DeliveryLimit {
            at_limit += range.offsets.end - range.offsets.start;
        }
    }
    // A job reaches the limit when its last delivery ends, so the same events say how it has ended.
    let timed_out = at_limit.min(events.lock_timeouts.cast_signed());
    let released = (at_limit - timed_out).min(releases);
    let disconnected = at_limit - timed_out - released;
    FailedJobs { rejected, released, timed_out, disconnected, ..FailedJobs::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of failed jobs in the series after runs of failed and accepted jobs.
    fn in_series(runs: &[(i64, i64)]) -> Option<i64> {
        let mut series = None;
        for &(rejected, accepted) in runs {
            let failed = FailedJobs { rejected, ..FailedJobs::default() };
            series = JobSeries::next(series, &failed, 0, Instant::default());
            series = JobSeries::next(series, &FailedJobs::default(), accepted, Instant::default());
        }
        series.map(|series| series.failed.total())
    }

    #[test]
    fn a_series_lasts_while_most_jobs_fail() {
        assert_eq!(in_series(&[(1, 0); 196]), Some(196), "every job fails");
        assert_eq!(in_series(&[(3, 1); 100]), Some(300), "most jobs fail");
        assert_eq!(in_series(&[(1, 9); 100]), None, "one job in ten fails");
        assert_eq!(in_series(&[(1, 9), (1, 9), (1, 0)]), Some(1), "the last job has failed");
        assert_eq!(in_series(&[(10_000, 20)]), None, "the workers are repaired");
    }
}
