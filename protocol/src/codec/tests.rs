//! Encodes and decodes messages in every version of every API.

use super::*;
use crate::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use crate::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use crate::messages::*;
use crate::versions::with_apis;

fn request_round_trip<R>(request: &R, version: i16)
where
    R: RequestBody + PartialEq + std::fmt::Debug,
{
    let chunks = encode_request(version, 7, Some("tester"), request).expect("encodes");
    let mut frame = chunks.into_bytes();
    let len = frame.split_to(4);
    assert_eq!(len, (frame.len() as i32).to_be_bytes().as_slice());
    let head = header::decode_request_head(&mut frame).expect("has a header");
    assert_eq!(head.supported_key(), Some(R::KEY));
    assert_eq!((head.version, head.correlation_id), (version, 7));
    assert_eq!(head.client_id.as_deref(), Some("tester"));
    let back: R = decode_request(version, &mut frame).expect("decodes");
    assert_eq!(&back, request, "{:?} {version}", R::KEY);
    assert!(frame.is_empty());
}

fn response_round_trip<R>(response: &R, version: i16)
where
    R: ApiBody + PartialEq + std::fmt::Debug,
{
    let chunks = encode_response(R::KEY, version, 7, response).expect("encodes");
    let mut frame = chunks.into_bytes();
    let len = frame.split_to(4);
    assert_eq!(len, (frame.len() as i32).to_be_bytes().as_slice());
    assert_eq!(header::decode_correlation_id(&mut frame), Ok(7));
    let back: R = decode_response(version, &mut frame).expect("decodes");
    assert_eq!(&back, response, "{:?} {version}", R::KEY);
    assert!(frame.is_empty());
}

macro_rules! defaults {
    ($($key:ident: $request:ident => $response:ident, $versions:expr, flexible from $flexible:expr, $kind:ident;)*) => {
        $(for version in $versions {
            request_round_trip(&$request::default(), version);
            response_round_trip(&$response::default(), version);
        })*
    };
}

#[test]
fn empty_messages_of_every_version_survive_the_round_trip() {
    with_apis!(defaults);
}

#[test]
fn unsupported_versions_are_rejected() {
    let error = DecodeError::Version { key: ApiKey::OffsetCommit, version: 11 };
    assert_eq!(decode_request::<OffsetCommitRequest>(11, &mut Bytes::new()), Err(error));
    let error = EncodeError::Version { key: ApiKey::Produce, version: 14 };
    let request = ProduceRequest::default();
    assert_eq!(encode_request(14, 0, None, &request), Err(error));
}

#[test]
fn topic_ids_of_offset_commit_10_survive_the_round_trip() {
    let partition = OffsetCommitRequestPartition::default()
        .with_partition_index(3)
        .with_committed_offset(1 << 40)
        .with_committed_metadata(Some("note".into()));
    let topic = OffsetCommitRequestTopic::default()
        .with_topic_id(uuid::Uuid::from_u128(77))
        .with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(GroupId("group".into()))
        .with_member_id("member".into())
        .with_topics(vec![topic]);
    request_round_trip(&request, 10);
}

#[test]
fn fetched_records_are_slices_of_the_log_and_not_copies() {
    let records = Bytes::from(vec![1; 100_000]);
    let partition = PartitionData::default().with_records(Some(records.clone()));
    let topic = FetchableTopicResponse::default().with_partitions(vec![partition]);
    let response = FetchResponse::default().with_responses(vec![topic]);
    for version in 4..=18 {
        let chunks = encode_response(ApiKey::Fetch, version, 1, &response).expect("encodes");
        assert_eq!(chunks.as_slice()[1].as_ptr(), records.as_ptr());
        let small = chunks.len() - records.len();
        assert!(small < 100, "{small} bytes beside the records");
        response_round_trip(&response, version);
    }
}

#[test]
fn produced_records_are_slices_of_the_frame_and_not_copies() {
    use produce_request::{PartitionProduceData, TopicProduceData};
    let records = Bytes::from(vec![1; 100_000]);
    let partition = PartitionProduceData::default().with_records(Some(records));
    let topic = TopicProduceData::default().with_partition_data(vec![partition]);
    let request = ProduceRequest::default().with_topic_data(vec![topic]);
    let mut frame = encode_request(9, 1, None, &request).expect("encodes").into_bytes();
    let range = frame.as_ptr_range();
    frame.advance(4);
    header::decode_request_head(&mut frame).expect("has a header");
    let back: ProduceRequest = decode_request(9, &mut frame).expect("decodes");
    let records = back.topic_data[0].partition_data[0].records.as_ref().expect("has some");
    assert!(range.contains(&records.as_ptr()));
}

#[test]
fn dropped_versions_have_the_format_of_kafka_3_9() {
    fn again<B: ApiBody>(version: i16, hex: &str) -> B {
        let digit = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex");
        let bytes: Bytes = (0..hex.len()).step_by(2).map(digit).collect();
        let body = check::<B>(version, &mut bytes.clone()).and_then(Checked::decode).expect(hex);
        let encoded = encode(version, &body, |_| {}).expect(hex).into_bytes();
        assert_eq!(encoded.slice(SIZE_LEN..), bytes, "{:?} {version}", B::KEY);
        body
    }
    fn both<R: RequestBody>(version: i16, request: &str, response: &str) -> R {
        again::<R::Response>(version, response);
        again(version, request)
    }
    let text = include_str!("../../tests/golden/dropped_versions_3.9.1.txt");
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let [api, version, request, response] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("invalid line {line}")
        };
        let version = version.parse().expect("a version");
        match api {
            "Produce" => {
                assert_eq!(
                    both::<ProduceRequest>(version, request, response).transactional_id,
                    None
                );
            }
            "Fetch" => {
                assert_eq!(both::<FetchRequest>(version, request, response).max_bytes, i32::MAX)
            }
            "OffsetCommit" => {
                let request: OffsetCommitRequest = both(version, request, response);
                let generation = request.generation_id_or_member_epoch;
                assert_eq!((generation, request.retention_time_ms), (-1, -1));
            }
            "OffsetFetch" => drop(both::<OffsetFetchRequest>(version, request, response)),
            _ => {
                let request: OffsetForLeaderEpochRequest = both(version, request, response);
                assert_eq!(request.topics[0].partitions[0].current_leader_epoch, -1);
            }
        }
    }
}
