//! A broker's part in a backup: it records a *snapshot* of its logs and coordinators in memory, and
//! then writes the incremental segments that the snapshot needs.
//!
//! A snapshot is consistent if no transaction commits while it is recorded. The backup coordinator
//! begins each [`Step`] only after all brokers have completed the previous one. Delaying the
//! commits makes consistency likely, but only the comparison in [`Step::Compare`] proves it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use engine::controller::ApiError;
use engine::metadata::Image;
use engine::metadata::backup::{BrokerReport, Coverage, LogBackup};
use engine::metadata::codec::Field;
use parking_lot::Mutex;
use protocol::ErrorCode;
use protocol::extension::TakeBackup;
use protocol::ids::{LeaderEpoch, Offset, TopicName};
use tokio::time::{Instant, timeout};

use super::incremental_segments::IncrementalSegments;
use super::{Backups, compute, confirmation, require_bucket};
use crate::coordinators::commit_hold::CommitHold;
use crate::logs::hosted::Topics;
use crate::logs::remote::bucket::Bucket;
use crate::logs::remote::log_snapshot::LogSnapshot;
use crate::logs::remote::upload::is_uploaded;

/// The time after which the snapshot of an unresponsive backup coordinator is dropped, with the
/// segments that it keeps alive.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);

/// The steps of a backup, in their order. Their numbers are sent in [`TakeBackup`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Returns a number that stays the same while no log changes. An idle cluster needs no further
    /// step.
    CheckForChanges,
    /// Delays new commits, and waits for those that are writing their markers.
    Hold,
    /// Records the offsets of groups. This precedes `Ends`, so a restored group may repeat
    /// records, but skips none.
    Offsets,
    /// Records the ends of the logs.
    Ends,
    /// Checks that no transaction has committed since `Hold`, ends the delay, and records the end
    /// of `_schemas`.
    Compare,
    /// Writes the incremental segments, and returns a [`BrokerReport`].
    Report,
}

impl Step {
    const ALL: [Self; 6] =
        [Self::CheckForChanges, Self::Hold, Self::Offsets, Self::Ends, Self::Compare, Self::Report];

    /// Returns the time that a broker may take.
    pub(super) fn limit(self) -> Duration {
        Duration::from_secs(if self == Self::Report { 300 } else { 5 })
    }
}

/// The state of a broker between the steps.
#[derive(Debug, Default)]
pub(super) struct Snapshots {
    current: Mutex<Option<PartialSnapshot>>,
    incremental_segments: tokio::sync::Mutex<IncrementalSegments>,
    /// The number of times that [`Step::CheckForChanges`] has found a change.
    changes: AtomicU64,
    /// The image with which the last snapshot began.
    image: Mutex<Option<Arc<Image>>>,
}

/// The snapshot of one attempt, which grows with each step.
#[derive(Debug)]
struct PartialSnapshot {
    attempt: i64,
    began: Instant,
    /// The last step that was completed.
    step: Step,
    /// Delays commits from [`Step::Hold`] until [`Step::Compare`], or until it is dropped.
    hold: Option<CommitHold>,
    /// The image with which the previous snapshot began.
    previous_image: Option<Arc<Image>>,
    /// The partitions that were open in [`Step::Ends`].
    hosted: Topics,
    logs: Vec<LogSnapshot>,
    report: BrokerReport,
}

impl Snapshots {
    /// Drops the current snapshot if its backup coordinator has not continued it in time.
    pub(super) fn drop_abandoned(&self) {
        let abandoned =
            self.current.lock().take_if(|snapshot| snapshot.began.elapsed() > ABANDONED_AFTER);
        // It is freed outside the lock.
        drop(abandoned);
    }

    /// Takes the snapshot of an attempt, if `step` is its next one.
    fn take(&self, attempt: i64, step: Step) -> Result<PartialSnapshot, ApiError> {
        let is_next = |snapshot: &mut PartialSnapshot| {
            snapshot.attempt == attempt && snapshot.step as i8 + 1 == step as i8
        };
        let snapshot = self.current.lock().take_if(is_next);
        snapshot.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "another backup has begun"))
    }
}

/// Runs one step, on behalf of the backup coordinator. Returns the encoded result, if it has one.
pub(crate) async fn serve(backups: &Arc<Backups>, request: TakeBackup) -> Result<Bytes, ApiError> {
    let bucket = require_bucket(backups)?;
    let step = Step::ALL.into_iter().find(|step| *step as i8 == request.step);
    let step = step.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "unknown step"))?;
    let work = async {
        match step {
            Step::CheckForChanges => count_changes(backups).await,
            Step::Report => {
                let snapshot = backups.snapshots.take(request.attempt, step)?;
                report(backups, bucket, &request, snapshot).await
            }
            Step::Hold | Step::Offsets | Step::Ends | Step::Compare => {
                advance(backups, &request, step).await?;
                Ok(Bytes::new())
            }
        }
    };
    let timed_out = |_| ApiError::new(ErrorCode::RequestTimedOut, "the step has taken too long");
    timeout(step.limit(), Box::pin(work)).await.map_err(timed_out)?
}

/// Runs [`Step::CheckForChanges`].
async fn count_changes(backups: &Arc<Backups>) -> Result<Bytes, ApiError> {
    let shared = Arc::clone(backups);
    let count = move || {
        let backups = &*shared;
        let changes = &backups.snapshots.changes;
        let has_changed = backups.partitions.take_changes();
        let increment = u64::from(has_changed);
        changes.fetch_add(increment, Ordering::SeqCst) + increment
    };
    let changes = compute(backups, count).await?;
    Ok(Bytes::copy_from_slice(&changes.to_be_bytes()))
}

/// Runs a step that adds to the snapshot, and keeps the snapshot for the next step.
async fn advance(backups: &Arc<Backups>, request: &TakeBackup, step: Step) -> Result<(), ApiError> {
    let snapshots = &backups.snapshots;
    let snapshot = if step == Step::Hold {
        begin(backups, request).await
    } else {
        let snapshot = snapshots.take(request.attempt, step)?;
        let shared = Arc::clone(backups);
        compute(backups, move || record_step(&shared, snapshot, step)).await?
    };
    // A new attempt replaces an unfinished one, whose later steps then fail.
    let replaced = snapshots.current.lock().replace(snapshot);
    drop(replaced);
    Ok(())
}

/// Returns an image that has the backup coordinator's last backup generation.
async fn await_current_image(backups: &Backups, request: &TakeBackup) -> Arc<Image> {
    let mut images = backups.node.controller.subscribe();
    let backup_generation = request.backup_generation.cast_unsigned();
    let is_fresh = images.wait_for(|image| image.remote().last_number() >= backup_generation);
    // An error means that this node is stopping.
    drop(is_fresh.await);
    backups.node.image()
}

/// Runs [`Step::Hold`].
async fn begin(backups: &Arc<Backups>, request: &TakeBackup) -> PartialSnapshot {
    // An older image may name remote segments that the last garbage collection has deleted.
    let image = await_current_image(backups, request).await;
    let previous_image = backups.snapshots.image.lock().replace(image);
    PartialSnapshot {
        attempt: request.attempt,
        began: Instant::now(),
        step: Step::Hold,
        hold: Some(backups.coordinators.hold_commits().await),
        previous_image,
        hosted: Topics::default(),
        logs: Vec::new(),
        report: BrokerReport::default(),
    }
}

/// Runs a step that reads the coordinators or the logs. Blocks.
fn record_step(backups: &Backups, mut snapshot: PartialSnapshot, step: Step) -> PartialSnapshot {
    assert!(snapshot.hold.is_some(), "the snapshot is recorded between Hold and Compare");
    let is_schemas = |topic: &TopicName| topic.as_str() == TopicName::SCHEMAS;
    match step {
        Step::Offsets => {
            snapshot.report.coordinators = backups.coordinators.back_up_coordinators();
        }
        Step::Ends => {
            // A partition that is not open at this point has no records yet (`unopened_logs`).
            snapshot.hosted = Topics::clone(&backups.partitions.registry.topics());
            snapshot.logs = backups.partitions.snapshot_logs(|topic| !is_schemas(topic));
        }
        Step::Compare => {
            // The backup is consistent only if every transaction coordinator is reported as idle.
            if let Some(hold) = snapshot.hold.take() {
                snapshot.report.idle_txn_coordinators = hold.release();
            }
            // A producer registers a schema before it uses it. So `_schemas` comes after the other
            // logs of all brokers, and the backup has the schema of each record.
            snapshot.logs.extend(backups.partitions.snapshot_logs(is_schemas));
        }
        Step::CheckForChanges | Step::Hold | Step::Report => {
            unreachable!("{step:?} records nothing")
        }
    }
    snapshot.step = step;
    snapshot
}

/// Runs [`Step::Report`]. A log is reported only if the store has all its records.
async fn report(
    backups: &Arc<Backups>,
    bucket: &Bucket,
    request: &TakeBackup,
    PartialSnapshot { previous_image, hosted, logs, mut report, .. }: PartialSnapshot,
) -> Result<Bytes, ApiError> {
    // The first backup of the cluster may have arrived since the last listing.
    if !bucket.is_confirmed() {
        confirmation::check(backups, bucket).await?;
    }
    // An older image only lacks some new partitions.
    let image = timeout(Step::Hold.limit(), await_current_image(backups, request))
        .await
        .unwrap_or_else(|_| backups.node.image());
    report.awaiting_markers = logs.iter().flat_map(LogSnapshot::awaiting_markers).collect();
    let mut incremental_segments = backups.snapshots.incremental_segments.lock().await;
    (report.logs, report.incremental_segments) =
        incremental_segments.write(&backups.partitions, request.series, logs).await;
    let shared = Arc::clone(backups);
    let encode = move || {
        if let Some(previous_image) = previous_image {
            report.logs.extend(unopened_logs(&shared, &previous_image, &image, &hosted));
        }
        let mut out = Vec::new();
        report.put(&mut out);
        out.into()
    };
    compute(backups, encode).await
}

/// Returns the new partitions whose first leader is this broker, and which it had not opened at the
/// snapshot. They were empty then. Without them, a client that keeps creating topics would make
/// every backup inconsistent.
fn unopened_logs(
    backups: &Backups,
    previous_image: &Image,
    image: &Image,
    hosted: &Topics,
) -> Vec<LogBackup> {
    let mut logs = Vec::new();
    for topic in image.topics().iter() {
        // `hosted` is older than the snapshot of this topic, so it proves nothing about it.
        if topic.name.as_str() == TopicName::SCHEMAS {
            continue;
        }
        let previous_topic = previous_image.topics().by_id(topic.id);
        let hosted_topic = hosted.by_id(topic.id);
        for (index, partition) in topic.numbered() {
            let is_new = previous_topic.is_none_or(|topic| topic.partition(index).is_none());
            let was_open = hosted_topic.is_some_and(|topic| topic.partition(index).is_some());
            // In its first epoch, no other broker can have accepted records for it.
            let is_first_leader = partition.leader == Some(backups.node.id)
                && partition.leader_epoch == LeaderEpoch(0);
            if !is_new || was_open || !is_first_leader {
                continue;
            }
            if is_uploaded(&topic.name, &backups.partitions.resolve_topic(image, &topic.name)) {
                let leadership = ((topic.id, index), partition.leader_epoch);
                let empty = LogBackup::of_remote_segments(
                    leadership,
                    None,
                    Offset::ZERO,
                    Coverage::Complete,
                );
                logs.push(empty);
            }
        }
    }
    logs
}
