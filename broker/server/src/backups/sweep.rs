//! The sweep: the only code that deletes runs and tails. It covers retention, purged topics and abandoned uploads.
//!
//! Its steps must keep their order:
//!
//! 1. List the runs and the tails. The metadata comes later, so it knows every leader and chain that has written one of them.
//! 2. List the backups, and read them. A cluster that is restored meanwhile shows up here before it needs an object.
//! 3. Commit a round, which ends all other chains, and take that image. Stop if a backup is foreign, or another chain has had a round.
//! 4. Delete the listed objects that neither the image, nor a backup, nor the current chain needs.
//!
//! Garbage stays garbage, so the last step may take any time. No step depends on a clock.

use std::time::Duration;

use engine::controller::ApiError;
use engine::metadata::backup::Backup;
use futures::future::join_all;
use platform::Object;
use protocol::ErrorCode;
use protocol::ids::TimestampMs;
use storage::remote::{RUNS_PREFIX, RunName, TAILS_PREFIX, TailName};
use tokio::time::Instant;

use super::listing::Listing;
use super::round::{Chain, Round};
use super::{REQUESTS_MAX, compute, gaps, store_failed};
use crate::Broker;
use crate::logs::remote::bucket::Bucket;

/// The listed objects that nothing has needed so far. Objects with other names are left out.
#[derive(Debug, PartialEq, Eq)]
struct Candidates {
    runs: Vec<RunName>,
    tails: Vec<TailName>,
}

impl Candidates {
    fn among(objects: &[Object]) -> Self {
        Self {
            runs: objects.iter().filter_map(|object| RunName::parse(&object.key)).collect(),
            tails: objects.iter().filter_map(|object| TailName::parse(&object.key)).collect(),
        }
    }

    fn without(mut self, backup: &Backup) -> Self {
        self.runs.retain(|run| !backup.needs_run(run));
        self.tails.retain(|tail| !backup.needs_tail(tail));
        self
    }

    /// Returns the keys of those that the metadata does not need either. A chain that it does not know is another cluster's.
    fn garbage(self, Round { chain, image, .. }: &Round) -> Vec<String> {
        let has_ended =
            |it: &&TailName| it.chain != *chain && image.remote().round(it.chain).is_some();
        let runs = self.runs.iter().filter(|run| !image.needs_run(run)).map(RunName::key);
        runs.chain(self.tails.iter().filter(has_ended).map(TailName::key)).collect()
    }
}

/// Returns whether a new interval has begun since `last`. Intervals count from 1970, so that restarts do not put off the sweep.
pub(super) fn is_due(last: TimestampMs, date: TimestampMs, interval: Duration) -> bool {
    let interval_ms = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX).max(1);
    last.get() / interval_ms != date.get() / interval_ms
}

/// Returns the keys of the objects that may be deleted, and reports the runs that are missing.
pub(super) async fn find_garbage(
    broker: &Broker,
    bucket: &Bucket,
    chain: &mut Chain,
) -> Result<Vec<String>, ApiError> {
    let before = broker.image();
    let mut objects = bucket.list(RUNS_PREFIX).await.map_err(store_failed)?;
    objects.extend(bucket.list(TAILS_PREFIX).await.map_err(store_failed)?);
    let compare = move || {
        let listed = Candidates::among(&objects);
        (gaps::find(before.remote(), &listed.runs), listed)
    };
    let (missing, mut candidates) = compute(broker, compare).await?;

    let listing = Listing::fetch(bucket).await?;
    for name in listing.backups().keys() {
        let backup = listing.read(broker, bucket, name).await?;
        candidates = compute(broker, move || candidates.without(&backup)).await?;
    }

    let own = chain.id;
    let round = chain.next_round(broker).await?;
    // That planner may have written backups since the listing.
    if round.chain != own {
        let message = "another broker has taken backups meanwhile";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    if !listing.allows_sweep(round.image.remote()) {
        let message = "the store has a backup of another cluster, or none of this one; see `sapwood cluster backups`";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    gaps::report(broker, &missing, &round.image);
    compute(broker, move || candidates.garbage(&round)).await
}

/// Deletes objects until the deadline, and returns their number. It gives up if the store deletes none; the next sweep finds them again.
pub(super) async fn delete(bucket: &Bucket, garbage: &mut Vec<String>, deadline: Instant) -> usize {
    let mut deleted = 0;
    loop {
        let first = garbage.len().saturating_sub(REQUESTS_MAX);
        let keys = garbage.split_off(first);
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
    use engine::metadata::backup::{Coverage, LogBackup};
    use protocol::ids::{LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId};
    use storage::remote::{RemoteLog, RemoteUpdate, Run, Span, SpanId};
    use uuid::Uuid;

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
    fn a_backup_protects_its_objects_and_other_names_are_never_garbage() {
        let RunName { partition, run: Run { span: id, .. } } = run(1, 0);
        let span = Some((Span { id, first: Offset(0), end: Offset(30) }, id.epoch));
        let mut remote = RemoteLog::default();
        remote.apply(&RemoteUpdate { span, ..RemoteUpdate::start_at(Offset(15)) });
        let place = (partition, id.epoch);
        let logs = vec![LogBackup::of_runs(place, Some(&remote), Offset(0), Coverage::Complete)];
        let tail =
            |number| TailName { chain: Uuid::nil(), node: NodeId(1), number, directory_bytes: 9 };
        let backup = Backup { logs, tails: vec![tail(1)], ..Backup::default() };

        let runs = [run(1, 0), run(1, 10), run(1, 20), run(2, 20), run(1, 30)];
        let others = [format!("{}.bak", run(1, 0).key()), "tails/notes.txt".into()];
        let keys =
            runs.iter().map(RunName::key).chain([tail(1).key(), tail(2).key()]).chain(others);
        let listed = Candidates::among(&Vec::from_iter(keys.map(|key| Object { key, bytes: 1 })));
        let runs = vec![run(1, 0), run(2, 20), run(1, 30)];
        assert_eq!(listed.without(&backup), Candidates { runs, tails: vec![tail(2)] });
    }
}
