//! Replication: its defaults, the rule for `acks=all`, and the tagged fields that Sapwood adds to
//! Kafka's Fetch API. Other software ignores those fields.
//!
//! A follower reports where its log starts and ends on disk, which `acks=all` and DeleteRecords
//! depend on. The leader reports whether a producer is waiting for records to reach the disk, and
//! the offset up to which all replicas have synced.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::ids::Offset;
use crate::messages::fetch_request::FetchPartition;
use crate::messages::fetch_response::PartitionData;
use crate::tags;

/// The number of replicas with which a partition keeps its records, and accepts new ones, after the
/// loss of any one broker.
pub const SAFE_REPLICAS: usize = 3;

/// Returns the value of an unset `default.replication.factor` in a cluster of this many brokers.
pub fn default_replication_factor(brokers: usize) -> usize {
    brokers.clamp(1, SAFE_REPLICAS)
}

/// Returns the value of `min.insync.replicas` for a partition with this many replicas. Unset, it
/// asks for a second copy wherever that still lets one replica fail.
pub fn effective_min_in_sync(min_insync_replicas: Option<i32>, replicas: usize) -> i32 {
    min_insync_replicas.unwrap_or(if replicas >= SAFE_REPLICAS { 2 } else { 1 })
}

/// Returns the number of in-sync replicas that `acks=all` requires: the topic's
/// `min.insync.replicas`, but at most the number of replicas (KIP-966). Otherwise, a topic with
/// fewer replicas could never be written to.
pub fn required_in_sync(min_insync_replicas: Option<i32>, replicas: usize) -> usize {
    usize::try_from(effective_min_in_sync(min_insync_replicas, replicas)).unwrap_or(0).min(replicas)
}

/// Adds the offsets where the follower's log starts and ends on disk.
pub fn with_on_disk(
    partition: FetchPartition,
    start: Option<Offset>,
    synced: Offset,
) -> FetchPartition {
    let start = start.map(|start| (tags::LOG_START, field(start)));
    let fields = [(tags::SYNCED, field(synced))].into_iter().chain(start);
    partition.with_unknown_tagged_fields(fields.collect())
}

/// Returns the end of the follower's log on disk, or 0 if the field is missing.
pub fn synced(partition: &FetchPartition) -> Offset {
    offset(&partition.unknown_tagged_fields, tags::SYNCED).unwrap_or(Offset::ZERO)
}

/// Returns the start of the follower's log on disk, if the field is there.
pub fn start_on_disk(partition: &FetchPartition) -> Option<Offset> {
    offset(&partition.unknown_tagged_fields, tags::LOG_START)
}

fn field(offset: Offset) -> Bytes {
    Bytes::copy_from_slice(&offset.get().to_be_bytes())
}

fn offset(fields: &BTreeMap<i32, Bytes>, tag: i32) -> Option<Offset> {
    let field = fields.get(&tag)?;
    Some(Offset(i64::from_be_bytes(field.as_ref().try_into().ok()?)))
}

/// Adds the field that signals that a producer is waiting for all in-sync followers to sync the
/// records to disk.
pub fn with_sync_awaited(partition: PartitionData) -> PartitionData {
    partition.with_unknown_tagged_field(tags::SYNCED, Bytes::new())
}

/// Returns whether a producer is waiting for the followers to sync.
pub fn is_sync_awaited(partition: &PartitionData) -> bool {
    partition.unknown_tagged_fields.contains_key(&tags::SYNCED)
}

/// Adds the offset up to which all replicas that may be elected leader have synced, if it is below
/// the high watermark.
pub fn with_all_synced(partition: PartitionData, synced: Offset) -> PartitionData {
    if synced.get() < partition.high_watermark {
        partition.with_unknown_tagged_field(tags::ALL_SYNCED, field(synced))
    } else {
        partition
    }
}

/// Returns the offset up to which all replicas have synced, or the high watermark if the field is
/// missing.
pub fn all_synced(partition: &PartitionData) -> Offset {
    let synced = offset(&partition.unknown_tagged_fields, tags::ALL_SYNCED);
    synced.unwrap_or(Offset(partition.high_watermark))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec;
    use crate::messages::fetch_request::FetchTopic;
    use crate::messages::fetch_response::FetchableTopicResponse;
    use crate::messages::{FetchRequest, FetchResponse};

    #[test]
    fn the_defaults_keep_two_copies_wherever_one_replica_may_still_fail() {
        assert_eq!([0, 1, 2, 3, 9].map(default_replication_factor), [1, 1, 2, 3, 3]);
        assert_eq!([1, 2, 3, 5].map(|replicas| required_in_sync(None, replicas)), [1, 1, 2, 2]);
        assert_eq!([1, 3].map(|replicas| required_in_sync(Some(1), replicas)), [1, 1]);
        assert_eq!([2, 5].map(|replicas| required_in_sync(Some(3), replicas)), [2, 3]);
    }

    #[test]
    fn the_fields_round_trip_and_are_optional() {
        let reported = with_on_disk(FetchPartition::default(), Some(Offset(3)), Offset(7));
        let partitions = vec![reported, FetchPartition::default()];
        let topic = FetchTopic::default().with_partitions(partitions);
        let request = FetchRequest::default().with_topics(vec![topic]);
        let frame = codec::encode_request(18, 1, None, &request).expect("it can be encoded");
        let mut body = Bytes::from(frame.into_vec().concat()).slice(4..);
        crate::header::decode_request_head(&mut body).expect("a header");
        let decoded: FetchRequest = codec::decode_request(18, &mut body).expect("a request");
        let decoded =
            decoded.topics[0].partitions.iter().map(|one| (start_on_disk(one), synced(one)));
        let decoded: Vec<_> = decoded.collect();
        assert_eq!(decoded, [(Some(Offset(3)), Offset(7)), (None, Offset::ZERO)]);

        let partitions =
            vec![with_sync_awaited(PartitionData::default()), PartitionData::default()];
        let topic = FetchableTopicResponse::default().with_partitions(partitions);
        let response = FetchResponse::default().with_responses(vec![topic]);
        let key = crate::ApiKey::Fetch;
        let frame = codec::encode_response(key, 18, 1, &response).expect("it can be encoded");
        let mut body = Bytes::from(frame.into_vec().concat()).slice(4..);
        crate::header::decode_correlation_id(&mut body).expect("a header");
        let decoded: FetchResponse = codec::decode_response(18, &mut body).expect("a response");
        let decoded = decoded.responses[0].partitions.iter().map(is_sync_awaited);
        assert_eq!(decoded.collect::<Vec<_>>(), [true, false]);
    }
}
