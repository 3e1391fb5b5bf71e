//! Encoding and decoding messages, and the versions that this client supports.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use bytes::Bytes;
use protocol::codec::{self, ApiBody, RequestBody};
use protocol::fields::text;
use protocol::ids::{TopicName, TopicPartition};
use protocol::validator::{self, ValidationProblem};
use protocol::{ApiKey, ErrorCode, StrBytes, header, messages, versions};

/// The last version of OffsetCommit and OffsetFetch with topic names. Later ones only use topic
/// ids, but a group may have offsets of deleted topics.
const OFFSETS_BY_NAME_MAX: i16 = 9;

/// The first version of OffsetForLeaderEpoch for clients. Earlier ones require a broker's
/// permissions (KIP-320).
const EPOCHS_FOR_CLIENTS_MIN: i16 = 3;

/// A request that can be sent, with a response that can move between tasks.
pub trait Call: RequestBody<Response: Send + Sync> + Send + Sync {}

impl<R: RequestBody<Response: Send + Sync> + Send + Sync> Call for R {}

/// Returns the versions of an API that this client uses. They exclude the versions that Kafka 4.0
/// has dropped.
pub fn supported(key: ApiKey) -> Option<RangeInclusive<i16>> {
    let all = versions::supported(key)?;
    let range = versions::oldest_current(key).max(*all.start())..=*all.end();
    match key {
        ApiKey::OffsetCommit | ApiKey::OffsetFetch => {
            Some(*range.start()..=(*range.end()).min(OFFSETS_BY_NAME_MAX))
        }
        ApiKey::OffsetForLeaderEpoch => Some(EPOCHS_FOR_CLIENTS_MIN..=*range.end()),
        _ => Some(range),
    }
}

/// Encodes a request as a frame.
pub(crate) fn encode<R: Call>(
    request: &R,
    version: i16,
    correlation: i32,
    client_id: &StrBytes,
) -> Result<Vec<Bytes>, String> {
    let frame = codec::encode_request(version, correlation, Some(client_id.as_str()), request);
    let frame = frame.map_err(|error| error.to_string())?;
    // These are large and frequent, and name only topics. DescribeCluster carries the extensions,
    // which have their own limits.
    let is_exempt = matches!(R::KEY, ApiKey::Produce | ApiKey::Fetch | ApiKey::DescribeCluster);
    if !is_exempt && frame.len() > validator::STRING_BYTES_MAX {
        check_strings(R::KEY, version, &frame.clone().into_bytes())?;
    }
    Ok(frame.into_vec())
}

/// Fails if a string is too long. Flexible versions can encode it, but a broker would close the
/// connection without a reason.
fn check_strings(key: ApiKey, version: i16, frame: &Bytes) -> Result<(), String> {
    let mut body = frame.slice(protocol::frame::SIZE_LEN..);
    header::decode_request_head(&mut body).map_err(|error| error.to_string())?;
    match validator::check(key, version, &body) {
        Err(error) if matches!(error.problem, ValidationProblem::TooLong(_)) => {
            Err(error.to_string())
        }
        _ => Ok(()),
    }
}

/// Decodes the response in a frame, whose correlation id has been checked.
pub(crate) fn decode<R: Call>(version: i16, mut frame: Bytes) -> Result<R::Response, String> {
    header::decode_correlation_id(&mut frame).map_err(|error| error.to_string())?;
    let version = if is_refusal::<R>(&frame) { 0 } else { version };
    codec::decode_response::<R::Response>(version, &mut frame).map_err(|error| error.to_string())
}

/// Returns whether this is an ApiVersions response that rejects the request's version. Such a
/// response uses version 0 (KIP-511).
fn is_refusal<R: Call>(body: &[u8]) -> bool {
    let refusal = ErrorCode::UnsupportedVersion.code().to_be_bytes();
    <R as ApiBody>::KEY == ApiKey::ApiVersions && body.starts_with(&refusal)
}

/// Groups a request's partition entries by topic, sorted by topic name. `topic` creates the entry
/// for a topic.
pub(crate) fn by_topic<'a, P, T>(
    partitions: impl Iterator<Item = (&'a TopicPartition, P)>,
    topic: impl Fn(messages::TopicName, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics: BTreeMap<&TopicName, Vec<P>> = BTreeMap::new();
    for (topic_partition, partition) in partitions {
        topics.entry(&topic_partition.topic).or_default().push(partition);
    }
    topics.into_iter().map(|(name, partitions)| topic(text(name).into(), partitions)).collect()
}

/// Converts a duration to milliseconds for the wire, saturating at the maximum.
pub(crate) fn millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
