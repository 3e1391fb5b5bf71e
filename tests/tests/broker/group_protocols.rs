//! The conversion of a classic group to the consumer protocol.

use bytes::Bytes;
use protocol::ErrorCode;
use protocol::consumer::{Assignment, Subscription};
use protocol::messages::join_group_request::JoinGroupRequestProtocol;
use protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use protocol::messages::{JoinGroupRequest, SyncGroupRequest};
use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::{RawClient, member};

#[test]
fn a_classic_group_is_converted_only_if_no_assignment_data_is_lost() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("offsets.topic.num.partitions", "1");
        properties.set("group.initial.rebalance.delay.ms", "0");
    });
    let broker = broker.expect("a broker");
    let mut client = RawClient::connect(broker.address());
    assert_eq!(client.join(&member("first")).error_code, 0, "the coordinator is ready");
    let with = |data: &'static [u8]| {
        Assignment { partitions: Vec::new(), user_data: Some(data.into()) }.encode()
    };
    for (group, assignor, assignment, expected) in [
        ("streams", "stream", with(b"tasks"), ErrorCode::GroupIdNotFound),
        ("garbled", "range", Bytes::from_static(b"?"), ErrorCode::GroupIdNotFound),
        ("plain", "range", with(b""), ErrorCode::None),
        ("librdkafka", "cooperative-sticky", with(b"echo"), ErrorCode::None),
    ] {
        let newcomer = member(group);
        let protocol = JoinGroupRequestProtocol::default().with_name(assignor.into());
        let join = JoinGroupRequest::default()
            .with_group_id(newcomer.group_id.clone())
            .with_session_timeout_ms(600_000)
            .with_rebalance_timeout_ms(600_000)
            .with_protocol_type("consumer".into())
            .with_protocols(vec![protocol.with_metadata(Subscription::default().encode())]);
        let joined = client.call(3, &join);
        let member_assignment =
            SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone());
        let sync = SyncGroupRequest::default()
            .with_group_id(newcomer.group_id.clone())
            .with_generation_id(joined.generation_id)
            .with_member_id(joined.member_id)
            .with_assignments(vec![member_assignment.with_assignment(assignment.clone())]);
        assert_eq!(client.call(2, &sync).error_code, 0, "{group}");
        assert_eq!(client.call(1, &newcomer).error_code, expected.code(), "{group}");
        if expected != ErrorCode::None {
            assert_eq!(client.call(2, &sync).assignment, assignment, "{group} is unchanged");
        }
    }
}
