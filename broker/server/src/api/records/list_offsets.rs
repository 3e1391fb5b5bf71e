//! ListOffsets (key 2): returns the earliest or latest offset of a partition, or the one for a
//! timestamp.
//!
//! A search by timestamp may read a segment that is not in memory, so it waits in
//! `RecordResources::searches`. The earliest and latest offsets are returned at once. Partitions
//! with records only in the object store are searched first, many at a time, until the timeout of
//! the request or `remote.list.offsets.request.timeout.ms` (KIP-1075).
//!
//! Version 0 works differently: it returns a list of possible start offsets that precede the
//! timestamp, newest first. The candidates are the log end offset and the base offsets of the
//! segments.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::Arc;

use engine::metadata::TopicRef;
use engine::partition::{Isolation, ListedOffset, OffsetLookup, OffsetSpec};
use futures::{StreamExt, stream};
use protocol::codec::offsets_max;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};
use protocol::messages::list_offsets_request::ListOffsetsPartition;
use protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use storage::log::FoundTimestamp;
use tokio::time::{Instant, timeout_at};

use super::isolation;
use crate::Broker;
use crate::api::meter::{QuotaMeter, QuotaOwner};
use crate::api::prelude::*;
use crate::logs::hosted::Key;
use crate::logs::searches::Search;

/// The number of remote logs that one request searches at a time.
const SEARCHES_MAX: usize = 32;

/// The results of the searches in remote logs.
type RemoteResults = BTreeMap<Key, Result<Option<FoundTimestamp>, ErrorCode>>;

impl Api for ListOffsetsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=11;

    shape!(unique topics(name).partitions(partition_index) => topics.partitions(partition_index));
    needs!(Describe on each Topic in topics(name));

    fn handle(call: Call<'_>, request: Self) -> Stage<ListOffsetsResponse> {
        let broker = Arc::clone(call.broker);
        let version = call.version();
        if !request.topics.iter().flat_map(|topic| &topic.partitions).any(is_search) {
            return Stage::Ready(list(&broker, version, request, &RemoteResults::new()));
        }
        let quota_owner = QuotaOwner::new(&call, QuotaMeter::of(&call));
        Stage::waiting(async move {
            let searched = Box::pin(search_remote_logs(&broker, &quota_owner, &request)).await;
            let shared = Arc::clone(&broker);
            let job = move || list(&shared, version, request, &searched);
            quota_owner.run(&broker.records.searches, job).await
        })
    }
}

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// Returns whether the version knows this timestamp. Each special timestamp has its own version
/// (KIP-734, KIP-405, KIP-1005, KIP-1023).
fn is_supported(version: i16, timestamp: i64) -> bool {
    match timestamp {
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        _ => timestamp >= EARLIEST,
    }
}

fn is_search(wanted: &ListOffsetsPartition) -> bool {
    wanted.timestamp >= 0 || wanted.timestamp == MAX_TIMESTAMP
}

/// Searches the requested partitions that have records only in the object store.
async fn search_remote_logs(
    broker: &Broker,
    quota_owner: &QuotaOwner,
    request: &ListOffsetsRequest,
) -> RemoteResults {
    let partitions = &broker.partitions;
    let queue = &broker.records.searches;
    if broker.image().remote().is_empty() {
        return RemoteResults::new();
    }
    let limit = match request.timeout_ms {
        1.. => duration(request.timeout_ms),
        _ => broker.config().remote.list_offsets_timeout,
    };
    let deadline = Instant::now() + limit;
    let mut searches = Vec::new();
    for topic in &request.topics {
        let topics = partitions.registry.topics();
        for wanted in topic.partitions.iter().filter(|wanted| is_search(wanted)) {
            let index = PartitionIndex(wanted.partition_index);
            let time = wanted.timestamp;
            let found = partitions.find(&topics, TopicRef::Name(topic.name.as_str()), index).ok();
            let found = found.filter(|hosted| {
                hosted.lock_briefly().is_ok_and(|partition| partition.has_remote_only_records())
            });
            let Some(hosted) = found.cloned() else { continue };
            searches.push(async move {
                let tenant = &quota_owner.tenant;
                let time_charge = quota_owner.time_charge();
                let search = Search { partitions, hosted: &hosted, tenant, queue, time_charge };
                let found = match time {
                    MAX_TIMESTAMP => {
                        timeout_at(deadline, Box::pin(search.with_max_timestamp())).await
                    }
                    _ => timeout_at(deadline, Box::pin(search.first_at(TimestampMs(time)))).await,
                };
                (hosted.key(), found.unwrap_or(Err(ErrorCode::RequestTimedOut)))
            });
        }
    }
    stream::iter(searches).buffer_unordered(SEARCHES_MAX).collect().await
}

/// Decodes the timestamp of a request. Returns `None` for the offsets that only a tiered topic has.
fn offset_spec(
    timestamp: i64,
    isolation: Isolation,
    is_tiered: bool,
) -> Result<Option<OffsetSpec>, ErrorCode> {
    match timestamp {
        LATEST => Ok(Some(OffsetSpec::Latest(isolation))),
        EARLIEST => Ok(Some(OffsetSpec::Earliest)),
        EARLIEST_LOCAL => Ok(Some(OffsetSpec::EarliestLocal)),
        MAX_TIMESTAMP => Ok(Some(OffsetSpec::MaxTimestamp(isolation))),
        LATEST_TIERED => Ok(is_tiered.then_some(OffsetSpec::LatestTiered)),
        EARLIEST_PENDING_UPLOAD => Ok(is_tiered.then_some(OffsetSpec::EarliestPendingUpload)),
        0.. => Ok(Some(OffsetSpec::AtTime(TimestampMs(timestamp), isolation))),
        _ => Err(ErrorCode::UnsupportedVersion),
    }
}

fn list(
    broker: &Broker,
    version: i16,
    request: ListOffsetsRequest,
    searched: &RemoteResults,
) -> ListOffsetsResponse {
    let isolation = isolation(request.isolation_level);
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().flat_map(|wanted| {
            let found = match version {
                _ if !is_supported(version, wanted.timestamp) => Err(ErrorCode::UnsupportedVersion),
                0 => before(broker, &topic.name, wanted, searched),
                _ => listed(broker, &topic.name, wanted, isolation, searched)
                    .map(|listed| vec![listed]),
            };
            let (code, found) = match found {
                Ok(found) => (ErrorCode::None, found),
                // The error code exists since version 5 (KIP-207).
                Err(ErrorCode::OffsetNotAvailable) if version < 5 => {
                    (ErrorCode::LeaderNotAvailable, vec![NOTHING])
                }
                Err(code) => (code, vec![NOTHING]),
            };
            let index = wanted.partition_index;
            found.into_iter().map(move |listed| response(version, index, code, listed))
        });
        let partitions = partitions.collect();
        ListOffsetsTopicResponse::default().with_name(topic.name).with_partitions(partitions)
    });
    ListOffsetsResponse::default().with_topics(topics.collect())
}

const NOTHING: ListedOffset = ListedOffset {
    timestamp: TimestampMs::NONE,
    offset: Offset(-1),
    leader_epoch: LeaderEpoch::NONE,
};

fn listed(
    broker: &Broker,
    topic: &str,
    wanted: &ListOffsetsPartition,
    isolation: Isolation,
    searched: &RemoteResults,
) -> Result<ListedOffset, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let index = PartitionIndex(wanted.partition_index);
    let hosted = broker.partitions.find(&topics, TopicRef::Name(topic), index)?;
    let is_tiered =
        topics.by_id(hosted.topic_id).is_some_and(|topic| topic.config().remote_storage_enable);
    let partition = hosted.lock()?;
    let leader = partition.leader_under(&broker.node.peers.lease.for_reads())?;
    leader.check_epoch(LeaderEpoch(wanted.current_leader_epoch))?;
    let Some(offset_spec) = offset_spec(wanted.timestamp, isolation, is_tiered)? else {
        return Ok(NOTHING);
    };
    let listing = partition.list_offset(offset_spec)?;
    let has_remote_only_records = partition.has_remote_only_records();
    drop(partition);
    let (search, below) = match listing {
        OffsetLookup::Known(listed) => return Ok(listed),
        OffsetLookup::Search { search, below } => (search, below),
    };
    let found = match searched.get(&hosted.key()).copied() {
        Some(found) => Ok(found?),
        // The first local segment was deleted after the remote searches.
        None if has_remote_only_records => return Err(ErrorCode::OffsetNotAvailable),
        None => search.run(),
    };
    match found {
        Ok(Some(found)) if found.offset < below => Ok(ListedOffset {
            timestamp: found.timestamp,
            offset: found.offset,
            leader_epoch: found.leader_epoch,
        }),
        Ok(_) => Ok(NOTHING),
        // The segment was deleted, compacted or moved in the meantime.
        Err(error) if error.kind() == ErrorKind::NotFound => {
            listed(broker, topic, wanted, isolation, searched)
        }
        Err(error) => {
            tracing::error!(topic, partition = wanted.partition_index, %error, "cannot search a log by time");
            Err(ErrorCode::KafkaStorageError)
        }
    }
}

/// Returns the offsets for version 0: at most as many as requested, newest first, or [`NOTHING`].
fn before(
    broker: &Broker,
    topic: &str,
    wanted: &ListOffsetsPartition,
    searched: &RemoteResults,
) -> Result<Vec<ListedOffset>, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let index = PartitionIndex(wanted.partition_index);
    let hosted = broker.partitions.find(&topics, TopicRef::Name(topic), index)?;
    let boundaries = hosted.lock()?.segment_boundaries()?;
    let reached = match wanted.timestamp {
        LATEST => boundaries.len(),
        EARLIEST => 1,
        0.. => {
            let at_time = wanted.clone().with_current_leader_epoch(LeaderEpoch::NONE.get());
            let first =
                listed(broker, topic, &at_time, Isolation::ReadUncommitted, searched)?.offset;
            // Count the segments that lie entirely before the timestamp: those whose successor
            // starts at or before `first`.
            let later = boundaries.iter().skip(1).filter(|boundary| **boundary <= first).count();
            if first == NOTHING.offset { boundaries.len() } else { later }
        }
        _ => 0,
    };
    let newest_first = boundaries.into_iter().take(reached).rev().take(offsets_max(wanted));
    let found: Vec<_> = newest_first.map(|offset| ListedOffset { offset, ..NOTHING }).collect();
    Ok(if found.is_empty() { vec![NOTHING] } else { found })
}

fn response(
    version: i16,
    index: i32,
    code: ErrorCode,
    listed: ListedOffset,
) -> ListOffsetsPartitionResponse {
    ListOffsetsPartitionResponse::default()
        .with_partition_index(index)
        .with_error_code(code.code())
        .with_timestamp(listed.timestamp.get())
        .with_offset(listed.offset.get())
        // The field exists since version 4 (KIP-320).
        .with_leader_epoch(if version >= 4 { listed.leader_epoch.get() } else { -1 })
}
