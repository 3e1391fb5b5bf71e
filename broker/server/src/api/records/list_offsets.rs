//! ListOffsets (key 2): returns the earliest or latest offset of a partition, or the one for a timestamp.
//!
//! A search by timestamp may read a segment that is not in memory, so it waits in `Partitions::searches`. The
//! earliest and latest offsets are returned at once.
//!
//! Version 0 works differently: it returns a list of possible start offsets that precede the timestamp,
//! newest first. The candidates are the log end offset and the base offsets of the segments.

use std::io::ErrorKind;
use std::sync::Arc;

use engine::metadata::TopicRef;
use engine::partition::{Isolation, ListedOffset, Listing, OffsetSpec};
use protocol::codec::offsets_max;
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs};
use protocol::messages::list_offsets_request::ListOffsetsPartition;
use protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};

use super::isolation;
use crate::Broker;
use crate::api::meter::{Meter, Payer};
use crate::api::prelude::*;

impl Api for ListOffsetsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=11;

    shape!(unique topics(name).partitions(partition_index) => topics.partitions(partition_index));
    needs!(Describe on each Topic in topics(name));

    fn handle(call: Call<'_>, request: Self) -> Stage<ListOffsetsResponse> {
        let (broker, version) = (Arc::clone(call.broker), call.version());
        let searches = request
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .any(|one| one.timestamp >= 0 || one.timestamp == MAX_TIMESTAMP);
        if !searches {
            return Stage::Ready(list(&broker, version, request));
        }
        let account = Payer::new(&call, Meter::of(&call));
        Stage::waiting(async move {
            let shared = Arc::clone(&broker);
            account.run(&broker.records.searches, move || list(&shared, version, request)).await
        })
    }
}

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// Returns whether the version knows this timestamp. Each special timestamp has its own version (KIP-734, KIP-405, KIP-1005, KIP-1023).
fn is_supported(version: i16, timestamp: i64) -> bool {
    match timestamp {
        MAX_TIMESTAMP => version >= 7,
        EARLIEST_LOCAL => version >= 8,
        LATEST_TIERED => version >= 9,
        EARLIEST_PENDING_UPLOAD => version >= 11,
        _ => timestamp >= EARLIEST,
    }
}

/// Decodes the timestamp of a request. Returns `None` for the offsets that exist only with tiered storage.
fn sought(timestamp: i64, isolation: Isolation) -> Result<Option<OffsetSpec>, ErrorCode> {
    match timestamp {
        LATEST => Ok(Some(OffsetSpec::Latest(isolation))),
        // Without tiered storage, all records are local (KIP-405).
        EARLIEST | EARLIEST_LOCAL => Ok(Some(OffsetSpec::Earliest)),
        MAX_TIMESTAMP => Ok(Some(OffsetSpec::MaxTimestamp(isolation))),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => Ok(None),
        0.. => Ok(Some(OffsetSpec::AtTime(TimestampMs(timestamp), isolation))),
        _ => Err(ErrorCode::UnsupportedVersion),
    }
}

fn list(broker: &Broker, version: i16, request: ListOffsetsRequest) -> ListOffsetsResponse {
    let isolation = isolation(request.isolation_level);
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().flat_map(|wanted| {
            let found = match version {
                _ if !is_supported(version, wanted.timestamp) => Err(ErrorCode::UnsupportedVersion),
                0 => before(broker, &topic.name, wanted),
                _ => listed(broker, &topic.name, wanted, isolation).map(|listed| vec![listed]),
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
) -> Result<ListedOffset, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let index = PartitionIndex(wanted.partition_index);
    let partition = broker.partitions.find(&topics, TopicRef::Name(topic), index)?.lock()?;
    partition.leader()?.check_epoch(LeaderEpoch(wanted.current_leader_epoch))?;
    let Some(sought) = sought(wanted.timestamp, isolation)? else { return Ok(NOTHING) };
    let listing = partition.list_offset(sought)?;
    drop(partition);
    match listing {
        Listing::Known(listed) => Ok(listed),
        Listing::Search { search, below } => match search.run() {
            Ok(Some(found)) if found.offset < below => Ok(ListedOffset {
                timestamp: found.timestamp,
                offset: found.offset,
                leader_epoch: found.leader_epoch,
            }),
            Ok(_) => Ok(NOTHING),
            // The segment was deleted, compacted or moved in the meantime.
            Err(error) if error.kind() == ErrorKind::NotFound => {
                listed(broker, topic, wanted, isolation)
            }
            Err(error) => {
                tracing::error!(topic, partition = wanted.partition_index, %error, "cannot search a log by time");
                Err(ErrorCode::KafkaStorageError)
            }
        },
    }
}

/// Returns the offsets for version 0: at most as many as requested, newest first, or [`NOTHING`].
fn before(
    broker: &Broker,
    topic: &str,
    wanted: &ListOffsetsPartition,
) -> Result<Vec<ListedOffset>, ErrorCode> {
    let topics = broker.partitions.registry.topics();
    let index = PartitionIndex(wanted.partition_index);
    let hosted = broker.partitions.find(&topics, TopicRef::Name(topic), index)?;
    let places = hosted.lock()?.segment_boundaries()?;
    let reached = match wanted.timestamp {
        LATEST => places.len(),
        EARLIEST => 1,
        0.. => {
            let at_time = wanted.clone().with_current_leader_epoch(LeaderEpoch::NONE.get());
            let first = listed(broker, topic, &at_time, Isolation::ReadUncommitted)?.offset;
            // Count the segments that lie entirely before the timestamp: those whose successor starts at or before `first`.
            let later = places.iter().skip(1).filter(|place| **place <= first).count();
            if first == NOTHING.offset { places.len() } else { later }
        }
        _ => 0,
    };
    let newest_first = places.into_iter().take(reached).rev().take(offsets_max(wanted));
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
