//! Loads the window of a share-partition from its coordinator.

use std::sync::Arc;
use std::time::Duration;

use config::OffsetReset;
use engine::partition::{OffsetLookup, OffsetSpec};
use engine::share::{Reply, Request, Window};
use protocol::fields::text;
use protocol::ids::TimestampMs;
use protocol::messages::ShareGroupDescribeRequest;
use protocol::messages::share_state::EpochStart;
use protocol::{ErrorCode, Isolation};
use tokio::time::timeout;
use tracing::{info, warn};

use super::Queues;
use super::partition::SharePartition;
use crate::coordinators::share_calls;
use crate::logs::searches::Search;
use crate::peers::ConnectionClass;

/// The first delay after a failure. It doubles up to [`BACKOFF_MAX`]. A new session ends it at
/// once.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// The time for which one notice of skipped records stands for all partitions of its topic, so that
/// they do not displace other notices.
const NOTICE_INTERVAL_MS: u64 = 60_000;

/// Loads the window, for as long as the driver runs, and returns the state epoch.
pub(super) async fn load(queues: &Arc<Queues>, share: &SharePartition) -> i32 {
    let mut changed = share.changed.subscribe();
    let mut backoff = BACKOFF_MIN;
    loop {
        let reason = match try_load(queues, share).await {
            Ok(state_epoch) => {
                share.with(|state| state.state_failure = None);
                return state_epoch;
            }
            Err(ErrorCode::InvalidRequest) if restore_lost_state(queues, share).await.is_some() => {
                continue;
            }
            Err(ErrorCode::InvalidRequest) => {
                "The group has no state in this partition, and has assigned it to no member.".into()
            }
            Err(code) => format!("The leader cannot load the group's state: {code}."),
        };
        share.with(|state| state.state_failure = Some(reason));
        drop(timeout(backoff, changed.changed()).await);
        backoff = (2 * backoff).min(BACKOFF_MAX);
    }
}

/// Sends a request to the coordinator, and records why it has to wait.
pub(super) async fn call_coordinator(
    queues: &Queues,
    share: &SharePartition,
    request: &Request,
) -> Result<Reply, ErrorCode> {
    let failed = |code: ErrorCode| {
        let reason =
            format!("The group's partition of __share_group_state is not available: {code}.");
        share.with(|state| state.state_failure = Some(reason));
    };
    share_calls::decide(&queues.coordinators, &share.key, request, failed).await
}

async fn try_load(queues: &Arc<Queues>, share: &SharePartition) -> Result<i32, ErrorCode> {
    let read =
        Request::Read { leader_epoch: share.epoch.get(), epoch_starts: epoch_starts(share)? };
    let Reply::State(stored) = call_coordinator(queues, share, &read).await? else {
        return Err(ErrorCode::UnknownServerError);
    };
    let start = if stored.start < 0 { first_offset(queues, share).await? } else { stored.start };
    if stored.start < 0 {
        report_skipped(queues, share, start)?;
    }
    share.open(|rules| {
        Window::load(
            rules,
            queues.node.platform.clock.instant(),
            (start, stored.start < 0),
            &stored.batches,
        )
    });
    Ok(stored.state_epoch)
}

/// Returns the leader epochs of the log, up to the one in which the share-partition was created.
fn epoch_starts(share: &SharePartition) -> Result<Vec<EpochStart>, ErrorCode> {
    let partition = share.hosted.lock_briefly()?;
    let earlier = partition
        .log()
        .epochs()
        .starts()
        .iter()
        .filter(|start| start.epoch < share.epoch)
        .map(|it| (it.epoch, it.start_offset));
    let later = partition.log().epochs().starts().iter().find(|start| start.epoch >= share.epoch);
    let own = (share.epoch, later.map_or(partition.offsets().end, |it| it.start_offset));
    Ok(earlier
        .chain([own])
        .map(|(epoch, offset)| EpochStart { epoch: epoch.get(), offset: offset.get() })
        .collect())
}

/// Applies `share.auto.offset.reset`.
async fn first_offset(queues: &Arc<Queues>, share: &SharePartition) -> Result<i64, ErrorCode> {
    let offsets = share.check_leader()?;
    let age = match share.with(|state| state.settings.offset_reset) {
        OffsetReset::Earliest => return Ok(offsets.start.get()),
        OffsetReset::Latest => return Ok(offsets.high_watermark.get()),
        OffsetReset::ByDuration(age) => i64::try_from(age.as_millis()).unwrap_or(i64::MAX),
    };
    let since = TimestampMs(queues.node.wall_time().get().saturating_sub(age).max(0));
    let listing = share
        .hosted
        .lock_briefly()?
        .list_offset(OffsetSpec::AtTime(since, Isolation::ReadUncommitted))?;
    let has_remote_records = share.hosted.lock_briefly()?.has_remote_only_records();
    let found = match listing {
        OffsetLookup::Known(listed) => Some(listed.offset).filter(|offset| offset.get() >= 0),
        OffsetLookup::Search { search, .. } if has_remote_records => {
            drop(search);
            let memory_pool = share.memory_pool();
            let partitions = &queues.partitions;
            let queue = &queues.searches;
            let search = Search {
                partitions,
                hosted: &share.hosted,
                tenant: memory_pool.tenant(),
                queue,
                time_charge: None,
            };
            let limit = queues.node.config().remote.list_offsets_timeout;
            let found = timeout(limit, Box::pin(search.first_at(since))).await;
            found.unwrap_or(Err(ErrorCode::RequestTimedOut))?.map(|found| found.offset)
        }
        OffsetLookup::Search { search, .. } => {
            let found = queues
                .node
                .platform
                .workers
                .run(move || search.run())
                .await
                .ok()
                .and_then(Result::ok);
            found.ok_or(ErrorCode::KafkaStorageError)?.map(|found| found.offset)
        }
    };
    Ok(found.unwrap_or(offsets.high_watermark).min(offsets.high_watermark).get())
}

/// Reports it if a new group begins after the first record, because its lag does not show the
/// earlier ones.
fn report_skipped(queues: &Queues, share: &SharePartition, start: i64) -> Result<(), ErrorCode> {
    const REMEDY: &str = "To deliver them, stop its members and run `sapwood group seek`. A group from `sapwood queue create` skips nothing.";
    let records = start - share.check_leader()?.start.get();
    if records <= 0 {
        return Ok(());
    }
    let group = &*share.key.group;
    let partition = &share.hosted.id;
    info!(group, %partition, start, records, remedy = REMEDY, "a new share group skips earlier records, because of share.auto.offset.reset");
    let text = format!(
        "Share group {group} has skipped {records} earlier records of {partition}, because of share.auto.offset.reset. {REMEDY}"
    );
    share.with(|state| state.skipped = Some((start, text.clone())));
    let notices = &queues.partitions.notices;
    let now = queues.node.wall_time();
    let is_reported = notices.all().iter().any(|notice| {
        (notice.topic.as_str(), notice.group.as_deref()) == (partition.topic.as_str(), Some(group))
            && notice.at.abs_diff(now.get()) < NOTICE_INTERVAL_MS
    });
    if !is_reported {
        notices.add(now, (&partition.topic, Some(group)), text);
    }
    Ok(())
}

/// Starts over at the beginning of the log if the state is missing although a member has the
/// partition, as after an unclean election in `__share_group_state`. Any other start could skip
/// records.
async fn restore_lost_state(queues: &Queues, share: &SharePartition) -> Option<()> {
    let key = &share.key;
    let request =
        ShareGroupDescribeRequest { group_ids: vec![text(&key.group)], ..Default::default() };
    let group = share_calls::call_group_coordinator(
        &queues.coordinators,
        ConnectionClass::Shared,
        &key.group,
        &request,
        1,
    )
    .await
    .ok()?
    .groups
    .pop()?;
    let mut assigned = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
    assigned
        .find(|it| it.topic_id == key.topic.0 && it.partitions.contains(&key.partition.get()))?;
    let start = share.check_leader().ok()?.start.get();
    call_coordinator(
        queues,
        share,
        &Request::Initialize { state_epoch: group.group_epoch, start, keeps_existing: true },
    )
    .await
    .ok()?;
    warn!(group = %key.group, partition = %share.hosted.id, start, "the state of a share group was lost; its records are delivered again");
    let text = format!(
        "Share group {} has lost its state in {}, and starts again at offset {start}.",
        key.group, share.hosted.id
    );
    queues.partitions.notices.add(
        queues.node.wall_time(),
        (&share.hosted.id.topic, Some(&key.group)),
        text,
    );
    Some(())
}
