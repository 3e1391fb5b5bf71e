//! A broker's part in a backup: it notes a *snapshot* through its logs, and then writes their
//! incremental segments.
//!
//! A snapshot is consistent if no transaction commits while it is noted. The backup coordinator
//! begins each [`Step`] only after all brokers have ended the previous one. Delaying the commits
//! makes that likely, but only the comparison in [`Step::Compare`] makes it safe.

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

use super::Backups;
use super::incremental_segments::IncrementalSegments;
use super::{compute, confirmation, require_bucket};
use crate::coordinators::commit_hold::CommitHold;
use crate::logs::hosted::Topics;
use crate::logs::remote::bucket::Bucket;
use crate::logs::remote::log_snapshot::LogSnapshot;
use crate::logs::remote::upload::is_uploaded;

/// The time after which the snapshot of a silent backup coordinator is dropped, with the segments
/// that it keeps alive.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);

/// The steps of a backup, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Returns a number that stays the same while no log changes. An idle cluster needs no further
    /// step.
    Probe,
    /// Delays new commits, and waits for those that are writing their markers.
    Hold,
    /// Notes the offsets of groups. They precede the records, so a restored group may repeat
    /// records, but skips none.
    Offsets,
    /// Notes the ends of the logs.
    Ends,
    /// Notes the end of the schemas, checks that no transaction has committed, and ends the delay.
    Compare,
    /// Writes the incremental segments, and returns a [`BrokerReport`].
    Report,
}

impl Step {
    const ALL: [Self; 6] =
        [Self::Probe, Self::Hold, Self::Offsets, Self::Ends, Self::Compare, Self::Report];

    /// Returns the time that a broker may take.
    pub(super) fn limit(self) -> Duration {
        Duration::from_secs(if self == Self::Report { 300 } else { 5 })
    }
}

/// The state of a broker between the steps.
#[derive(Debug, Default)]
pub(super) struct Snapshots {
    current: Mutex<Option<ConsistentSnapshot>>,
    incremental_segments: tokio::sync::Mutex<IncrementalSegments>,
    /// The number of probes that have found a change.
    changes: AtomicU64,
    /// The image with which the last snapshot began.
    image: Mutex<Option<Arc<Image>>>,
}

#[derive(Debug)]
struct ConsistentSnapshot {
    attempt: i64,
    began: Instant,
    /// The last step that has ended.
    step: Step,
    hold: Option<CommitHold>,
    /// The image with which the previous snapshot began.
    earlier: Option<Arc<Image>>,
    /// The partitions that were open in [`Step::Ends`].
    hosted: Topics,
    logs: Vec<LogSnapshot>,
    report: BrokerReport,
}

impl Snapshots {
    pub(super) fn drop_abandoned(&self) {
        let abandoned =
            self.current.lock().take_if(|snapshot| snapshot.began.elapsed() > ABANDONED_AFTER);
        drop(abandoned);
    }

    /// Takes the snapshot of an attempt, if `step` is its next one.
    fn take(&self, attempt: i64, step: Step) -> Result<ConsistentSnapshot, ApiError> {
        let fits = |snapshot: &mut ConsistentSnapshot| {
            snapshot.attempt == attempt && snapshot.step as i8 + 1 == step as i8
        };
        let taken = self.current.lock().take_if(fits);
        taken.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "another backup has begun"))
    }
}

/// Runs one step.
pub(crate) async fn serve(backups: &Arc<Backups>, request: TakeBackup) -> Result<Bytes, ApiError> {
    let bucket = require_bucket(backups)?;
    let step = Step::ALL.into_iter().find(|step| *step as i8 == request.step);
    let step = step.ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, "unknown step"))?;
    let work = async {
        match step {
            Step::Probe => probe(backups).await,
            Step::Report => {
                let snapshot = backups.snapshots.take(request.attempt, step)?;
                report(backups, bucket, &request, snapshot).await
            }
            _ => advance(backups, &request, step).await.map(|()| Bytes::new()),
        }
    };
    let late = |_| ApiError::new(ErrorCode::RequestTimedOut, "the step has taken too long");
    timeout(step.limit(), Box::pin(work)).await.map_err(late)?
}

async fn probe(backups: &Arc<Backups>) -> Result<Bytes, ApiError> {
    let shared = Arc::clone(backups);
    let count = move || {
        let backups = &*shared;
        let changes = &backups.snapshots.changes;
        let is_new = backups.partitions.take_changes();
        changes.fetch_add(is_new.into(), Ordering::SeqCst) + u64::from(is_new)
    };
    let changes = compute(backups, count).await?;
    Ok(Bytes::copy_from_slice(&changes.to_be_bytes()))
}

async fn advance(backups: &Arc<Backups>, request: &TakeBackup, step: Step) -> Result<(), ApiError> {
    let snapshots = &backups.snapshots;
    let snapshot = if step == Step::Hold {
        begin(backups, request).await
    } else {
        let snapshot = snapshots.take(request.attempt, step)?;
        let shared = Arc::clone(backups);
        compute(backups, move || note(&shared, snapshot, step)).await?
    };
    let replaced = snapshots.current.lock().replace(snapshot);
    drop(replaced);
    Ok(())
}

/// Returns an image that has the backup coordinator's last backup generation.
async fn fresh_image(backups: &Backups, request: &TakeBackup) -> Arc<Image> {
    let mut images = backups.node.controller.subscribe();
    let backup_generation = request.backup_generation.cast_unsigned();
    let is_fresh = images.wait_for(|image| image.remote().last_number() >= backup_generation);
    drop(is_fresh.await);
    backups.node.image()
}

async fn begin(backups: &Arc<Backups>, request: &TakeBackup) -> ConsistentSnapshot {
    // An older image may name remote segments that the last garbage collection has deleted.
    let image = fresh_image(backups, request).await;
    let earlier = backups.snapshots.image.lock().replace(image);
    ConsistentSnapshot {
        attempt: request.attempt,
        began: Instant::now(),
        step: Step::Hold,
        hold: Some(backups.coordinators.hold_commits().await),
        earlier,
        hosted: Topics::default(),
        logs: Vec::new(),
        report: BrokerReport::default(),
    }
}

/// Blocks.
fn note(backups: &Backups, mut snapshot: ConsistentSnapshot, step: Step) -> ConsistentSnapshot {
    // The topic of a schema registry is noted last, so that a backup has the schema of each record.
    let is_schemas = |topic: &TopicName| topic.as_str() == TopicName::SCHEMAS;
    if step == Step::Ends {
        snapshot.hosted = Topics::clone(&backups.partitions.registry.topics());
    }
    match step {
        Step::Offsets => snapshot.report.coordinators = backups.coordinators.back_up_coordinators(),
        Step::Ends => snapshot.logs = backups.partitions.snapshot_logs(|topic| !is_schemas(topic)),
        _ => {
            snapshot.report.idle_txn_coordinators =
                snapshot.hold.take().map(CommitHold::release).unwrap_or_default();
            snapshot.logs.extend(backups.partitions.snapshot_logs(is_schemas));
        }
    }
    ConsistentSnapshot { step, ..snapshot }
}

async fn report(
    backups: &Arc<Backups>,
    bucket: &Bucket,
    request: &TakeBackup,
    ConsistentSnapshot { earlier, hosted, logs, mut report, .. }: ConsistentSnapshot,
) -> Result<Bytes, ApiError> {
    // The first backup of the cluster may have arrived since the last listing.
    if !bucket.is_confirmed() {
        confirmation::check(backups, bucket).await?;
    }
    // An older image only lacks some new partitions.
    let image = timeout(Step::Hold.limit(), fresh_image(backups, request))
        .await
        .unwrap_or_else(|_| backups.node.image());
    report.awaiting_markers = logs.iter().flat_map(LogSnapshot::held).collect();
    let mut incremental_segments = backups.snapshots.incremental_segments.lock().await;
    (report.logs, report.incremental_segments) =
        incremental_segments.write(&backups.partitions, request.series, logs).await;
    let this = Arc::clone(backups);
    let encode = move || {
        if let Some(earlier) = earlier {
            report.logs.extend(unopened(&this, &earlier, &image, &hosted));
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
fn unopened(backups: &Backups, earlier: &Image, image: &Image, hosted: &Topics) -> Vec<LogBackup> {
    let mut logs = Vec::new();
    for topic in image.topics().iter().filter(|topic| topic.name.as_str() != TopicName::SCHEMAS) {
        let known = earlier.topics().by_id(topic.id);
        let open = hosted.by_id(topic.id);
        for (index, partition) in topic.numbered() {
            if known.is_none_or(|it| it.partition(index).is_none())
                && open.is_none_or(|it| it.partition(index).is_none())
                && partition.leader == Some(backups.node.id)
                && partition.leader_epoch == LeaderEpoch(0)
                && is_uploaded(&topic.name, &backups.partitions.resolve_topic(image, &topic.name))
            {
                let place = ((topic.id, index), partition.leader_epoch);
                logs.push(LogBackup::of_remote_segments(
                    place,
                    None,
                    Offset::ZERO,
                    Coverage::Complete,
                ));
            }
        }
    }
    logs
}
