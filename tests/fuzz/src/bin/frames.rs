//! Decodes arbitrary bytes as a request frame: the header, and then the body if the validator
//! (`protocol::validator`) accepts it.
//!
//! A body that the validator accepts must decode. The limit on single allocations checks that
//! declared lengths are not trusted when memory is reserved. The tests of `protocol` check that
//! decoding uses at most forty times the request size in memory.
#![no_main]

use bytes::Bytes;
use protocol::codec::{DecodeError, RequestBody, decode_request};
use protocol::header::decode_request_head;
use protocol::{ApiKey, messages::*};

fn decodes<R: RequestBody>(version: i16, body: &mut Bytes) {
    if let Err(DecodeError::Malformed { problem, .. }) = decode_request::<R>(version, body) {
        panic!("the validator accepted it, but it does not decode: {problem}");
    }
}

sapwood_fuzz::target!(check);

fn check(data: &[u8]) -> Option<()> {
    let mut frame = Bytes::copy_from_slice(data);
    let head = decode_request_head(&mut frame).ok()?;
    let key = head.supported_key()?;
    let body = &mut frame;
    match key {
        ApiKey::Produce => decodes::<ProduceRequest>(head.version, body),
        ApiKey::Fetch => decodes::<FetchRequest>(head.version, body),
        ApiKey::ListOffsets => decodes::<ListOffsetsRequest>(head.version, body),
        ApiKey::Metadata => decodes::<MetadataRequest>(head.version, body),
        ApiKey::OffsetCommit => decodes::<OffsetCommitRequest>(head.version, body),
        ApiKey::OffsetFetch => decodes::<OffsetFetchRequest>(head.version, body),
        ApiKey::FindCoordinator => decodes::<FindCoordinatorRequest>(head.version, body),
        ApiKey::JoinGroup => decodes::<JoinGroupRequest>(head.version, body),
        ApiKey::SyncGroup => decodes::<SyncGroupRequest>(head.version, body),
        ApiKey::LeaveGroup => decodes::<LeaveGroupRequest>(head.version, body),
        ApiKey::DescribeGroups => decodes::<DescribeGroupsRequest>(head.version, body),
        ApiKey::ApiVersions => decodes::<ApiVersionsRequest>(head.version, body),
        ApiKey::CreateTopics => decodes::<CreateTopicsRequest>(head.version, body),
        ApiKey::DeleteTopics => decodes::<DeleteTopicsRequest>(head.version, body),
        ApiKey::CreatePartitions => decodes::<CreatePartitionsRequest>(head.version, body),
        ApiKey::DescribeConfigs => decodes::<DescribeConfigsRequest>(head.version, body),
        ApiKey::IncrementalAlterConfigs => {
            decodes::<IncrementalAlterConfigsRequest>(head.version, body);
        }
        ApiKey::DescribeTopicPartitions => {
            decodes::<DescribeTopicPartitionsRequest>(head.version, body);
        }
        _ => _ = protocol::validator::check(key, head.version, body),
    }
    Some(())
}
