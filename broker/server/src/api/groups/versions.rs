//! Test helpers for these APIs: a check that responses encode in every version, and a cluster for
//! them to describe.

use std::fmt::Debug;

use engine::metadata::{Image, PartitionRecord, TopicRecord};
use protocol::ApiKey;
use protocol::codec::{ApiBody, decode_response, encode_response};
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use uuid::Uuid;

/// Encodes and decodes the response in each version that we support, and passes the result to
/// `check`. This fails if a field is set that the version lacks.
pub(super) fn in_every_version<R: ApiBody + Debug>(
    key: ApiKey,
    response: impl Fn(i16) -> R,
    check: impl Fn(i16, R),
) {
    for version in protocol::versions::supported(key).expect("a supported API") {
        let response = response(version);
        let encoded = encode_response(key, version, 7, &response);
        let encoded =
            encoded.unwrap_or_else(|error| panic!("{key:?} {version}: {error}; {response:?}"));
        let mut frame = encoded.into_bytes().slice(8..);
        let decoded = decode_response(version, &mut frame);
        check(version, decoded.unwrap_or_else(|error| panic!("{key:?} {version}: {error}")));
        assert!(frame.is_empty(), "{key:?} {version}: {} bytes left over", frame.len());
    }
}

/// The id of the topic `logs`.
pub(super) const LOGS: TopicId = TopicId(Uuid::from_u128(7));

pub(super) fn logs() -> TopicName {
    TopicName::new("logs").expect("a legal name")
}

/// Returns a cluster with one topic, `logs`, of two partitions.
pub(super) fn image() -> Image {
    let replicas = [NodeId(1)];
    let partition = |index| PartitionRecord::new(LOGS, PartitionIndex(index), &replicas, &replicas);
    let topic = TopicRecord { id: LOGS, name: logs() };
    Image::default().apply(&[topic.into(), partition(0).into(), partition(1).into()])
}
