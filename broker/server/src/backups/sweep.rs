//! The sweep: the only code that deletes runs. It covers retention, purged topics and abandoned uploads.
//!
//! Its steps must keep their order:
//!
//! 1. List the runs. The metadata comes later, so it knows every leader that has written one of them.
//! 2. List the backups, and read them. A cluster that is restored meanwhile shows up here before it needs a run.
//! 3. Commit a round, and take that image. Stop if a backup is foreign.
//! 4. Delete the listed runs that neither the image nor a backup needs.
//!
//! Garbage stays garbage, so the last step may take any time. No step depends on a clock.

use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::Backup;
use engine::metadata::codec::CodecError;
use futures::future::join_all;
use platform::Object;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use storage::remote::{RUNS_PREFIX, RunName};
use tokio::time::Instant;
use uuid::Uuid;

use super::listing::Listing;
use super::round::Round;
use super::{REQUESTS_MAX, compute, store_failed};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// Returns whether a new interval has begun since `last`. Intervals count from 1970, so that restarts do not put off the sweep.
pub(super) fn is_due(last: TimestampMs, date: TimestampMs, interval: Duration) -> bool {
    let interval_ms = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX).max(1);
    last.get() / interval_ms != date.get() / interval_ms
}

/// Returns the runs that may be deleted.
pub(super) async fn find_garbage(
    broker: &Broker,
    bucket: &Bucket,
    chain: Uuid,
) -> Result<Vec<RunName>, ApiError> {
    let objects = bucket.list(RUNS_PREFIX).await.map_err(store_failed)?;
    let mut runs = compute(broker, move || runs_among(&objects)).await?;

    let listing = Listing::fetch(bucket).await?;
    for (name, size) in listing.backups() {
        let key = name.key();
        let bytes = bucket.get(&key, 0..*size).await.map_err(store_failed)?;
        runs = compute(broker, move || not_in_backup(runs, &bytes)).await?.map_err(|error| {
            ApiError::new(ErrorCode::CorruptMessage, format!("cannot read {key}: {error}"))
        })?;
    }

    let image = Round::begin(broker, chain).await?.image;
    if !listing.allows_sweep(image.remote()) {
        let message = "the store has a backup of another cluster, or none of this one; see `sapwood cluster backups`";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    compute(broker, move || runs.into_iter().filter(|run| !image.needs_run(run)).collect()).await
}

fn runs_among(objects: &[Object]) -> Vec<RunName> {
    objects.iter().filter_map(|object| RunName::parse(&object.key)).collect()
}

fn not_in_backup(mut runs: Vec<RunName>, backup: &[u8]) -> Result<Vec<RunName>, CodecError> {
    let remote = Backup::decode(backup)?.remote();
    runs.retain(|run| !remote.contains(run));
    Ok(runs)
}

/// Deletes runs until the deadline, and returns their number. It gives up if the store deletes none; the next sweep finds them again.
pub(super) async fn delete(
    bucket: &Bucket,
    garbage: &mut Vec<RunName>,
    deadline: Instant,
) -> usize {
    let mut deleted = 0;
    loop {
        let first = garbage.len().saturating_sub(REQUESTS_MAX);
        let keys = Vec::from_iter(garbage.drain(first..).map(|run| run.key()));
        let results = join_all(keys.iter().map(|key| bucket.delete(key))).await;
        let succeeded = results.iter().filter(|result| result.is_ok()).count();
        deleted += succeeded;
        if succeeded == 0 || garbage.is_empty() {
            *garbage = Vec::new();
            return deleted;
        }
        if Instant::now() >= deadline {
            return deleted;
        }
    }
}

#[cfg(test)]
mod tests {
    use engine::metadata::{Image, RemoteLogRecord};
    use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
    use storage::remote::{RemoteUpdate, Run, Span, SpanId};

    use super::*;

    fn run(number: u64, first: i64) -> RunName {
        let run = Run {
            span: SpanId { epoch: LeaderEpoch(0), number },
            first: Offset(first),
            end: Offset(first + 10),
            last_epoch: LeaderEpoch(0),
            youngest: TimestampMs(0),
            bytes: 100,
        };
        RunName { partition: (TopicId(Uuid::from_u128(7)), PartitionIndex(0)), run }
    }

    #[test]
    fn a_sweep_is_due_in_each_interval_however_short_the_life_of_a_process() {
        let due =
            |(last, date)| is_due(TimestampMs(last), TimestampMs(date), Duration::from_secs(1));
        let cases = [(1_000, 1_999), (1_999, 2_000), (1_000, 9_000), (9_000, 1_000)];
        assert_eq!(cases.map(due), [false, true, true, true]);
    }

    #[test]
    fn a_backup_protects_its_runs_and_other_objects_are_never_garbage() {
        let RunName { partition: (topic_id, partition), run: Run { span: id, .. } } = run(1, 0);
        let span = Some((Span { id, first: Offset(0), end: Offset(30) }, id.epoch));
        let update = Some(RemoteUpdate { start: Offset(15), span });
        let image =
            Image::default().apply(&[RemoteLogRecord { topic_id, partition, update }.into()]);
        let backup = Backup::encode(TimestampMs(0), &image);

        let listed = [run(1, 0), run(1, 10), run(1, 20), run(2, 20), run(1, 30)];
        let others = [format!("{}.bak", run(1, 0).key()), "runs/notes.txt".into()];
        let keys = listed.iter().map(RunName::key).chain(others);
        let runs = runs_among(&Vec::from_iter(keys.map(|key| Object { key, bytes: 1 })));
        assert!(not_in_backup(runs.clone(), &backup[..backup.len() - 1]).is_err());
        assert_eq!(not_in_backup(runs, &backup), Ok(vec![run(1, 0), run(2, 20), run(1, 30)]));
    }
}
