//! Requests that break the rules get Kafka's errors, and affect only their sender.

use protocol::messages::share_state::{ReadShareGroupStateSummaryRequest, ReadStateData, Reading};
use protocol::messages::{JoinGroupRequest, OffsetFetchRequest, join_group_request};

use super::*;

#[tokio::test]
async fn malformed_acknowledgements_change_nothing() {
    let queue = Queue::start(&[("share.renew.acknowledge.enable", "false")]).await;
    queue.write(10);
    let mut ada = queue.join("ada");
    ada.take(10);
    let good = || batch(0..1, &[1]);
    for (bad, wanted) in [
        (
            AcknowledgementBatch { first_offset: 5, last_offset: 3, acknowledge_types: vec![1] },
            ErrorCode::InvalidRequest,
        ),
        (batch(0..2, &[1]), ErrorCode::InvalidRequest),
        (batch(-5..2, &[1]), ErrorCode::InvalidRequest),
        (batch(1..4, &[1, 1]), ErrorCode::InvalidRequest),
        (batch(1..2, &[]), ErrorCode::InvalidRequest),
        (batch(1..2, &[9]), ErrorCode::InvalidRequest),
        (batch(1..2, &[-1]), ErrorCode::InvalidRequest),
        (batch(1..2, &[4]), ErrorCode::InvalidRequest),
        (batch(9..11, &[1]), ErrorCode::InvalidRecordState),
        (batch(1..i64::MAX, &[1]), ErrorCode::InvalidRecordState),
    ] {
        assert_eq!(ada.send_batches(vec![good(), bad.clone()], false), wanted, "{bad:?}");
    }
    assert_eq!(ada.try_acknowledge(0..1, AcknowledgeType::Renew), ErrorCode::InvalidRecordState);
    assert_eq!(queue.describe().await.held, 10);
    assert_eq!(ada.send_batches(vec![batch(0..3, &[1, 0, 3])], false), ErrorCode::None);
    assert_eq!(queue.progress().await, (Some(3), Some(7)));
}

#[tokio::test]
async fn sessions_follow_their_epochs_and_have_limits() {
    let queue =
        Queue::start_with(&[], |it| _ = it.set("group.share.max.share.sessions", "2")).await;
    queue.write(3);
    let [mut ada, mut bob, mut eve] = ["ada", "bob", "eve"].map(|member| queue.join(member));
    let open = eve.request(1, 0);
    let other = ada.request(1, 0);
    assert_eq!(
        acquired(&ada.client.call(2, &ShareFetchRequest { max_wait_ms: 30_000, ..other.clone() })),
        [(0, 1)]
    );
    let unknown = (0..2_000)
        .map(|partition_index| AcknowledgePartition { partition_index, ..Default::default() });
    for (request, wanted) in [
        (
            ShareFetchRequest { share_session_epoch: 1, ..open.clone() },
            ErrorCode::ShareSessionNotFound,
        ),
        (
            ShareFetchRequest { share_session_epoch: -1, ..open.clone() },
            ErrorCode::ShareSessionNotFound,
        ),
        (
            ShareFetchRequest { share_session_epoch: 7, ..other.clone() },
            ErrorCode::InvalidShareSessionEpoch,
        ),
        (
            ShareFetchRequest { share_session_epoch: -2, ..other },
            ErrorCode::InvalidShareSessionEpoch,
        ),
        (ShareFetchRequest { group_id: None, ..open.clone() }, ErrorCode::InvalidRequest),
        (
            ShareFetchRequest { member_id: Some(text(&"m".repeat(37))), ..open.clone() },
            ErrorCode::InvalidRequest,
        ),
        (
            ShareFetchRequest { topics: eve.topics(vec![batch(0..1, &[1])]), ..open.clone() },
            ErrorCode::InvalidRequest,
        ),
        (ShareFetchRequest { is_renew_ack: true, ..open.clone() }, ErrorCode::InvalidRequest),
        (
            ShareFetchRequest {
                topics: vec![AcknowledgeTopic {
                    topic_id: queue.id,
                    partitions: unknown.collect(),
                }],
                ..open.clone()
            },
            ErrorCode::InvalidRequest,
        ),
    ] {
        assert_eq!(
            code(eve.client.call(2, &request).error_code),
            wanted,
            "epoch {}",
            request.share_session_epoch
        );
    }
    assert_eq!(bob.take(1), [(1, 1)]);
    assert_eq!(code(eve.client.call(2, &open).error_code), ErrorCode::ShareSessionLimitReached);
    let last = ShareFetchRequest {
        share_session_epoch: -1,
        topics: bob.topics(vec![batch(1..2, &[1])]),
        ..bob.request(9, 0)
    };
    assert_eq!(acquired(&bob.client.call(2, &last)), []);
    (eve.epoch, eve.topic) = (0, Uuid::from_u128(7));
    assert_eq!(
        results(&eve.fetch(1, 30_000)).map(|it| code(it.error_code)).collect::<Vec<_>>(),
        [ErrorCode::UnknownTopicId]
    );
    ada.acknowledge(0..1, AcknowledgeType::Accept);
    assert_eq!(queue.progress().await, (Some(2), Some(1)));
}

#[tokio::test]
async fn a_member_that_does_not_read_its_responses_delays_no_other() {
    let queue = Queue::start(&[]).await;
    let mut ada = queue.join("ada");
    let mut eve = queue.join("eve");
    let mut socket = std::net::TcpStream::connect(queue.broker.address()).expect("a connection");
    for _ in 0..3 {
        std::io::Write::write_all(
            &mut socket,
            &sapwood_tests::raw_client::frame(2, &eve.request(1, i32::MAX)),
        )
        .expect("it is sent");
    }
    ada.assert_idle();
    queue.write(10);
    assert!(!acquired(&ada.fetch(1, 30_000)).is_empty());
}

#[tokio::test]
async fn a_group_has_one_type_and_members_have_epochs() {
    let queue = Queue::start_with(&[], |it| _ = it.set("group.share.max.size", "1")).await;
    let mut ada = queue.join("ada");
    assert_eq!(code(ada.heartbeat(99).error_code), ErrorCode::FencedMemberEpoch);
    ada.member = "bob";
    assert_eq!(
        [1, 0].map(|epoch| code(ada.heartbeat(epoch).error_code)),
        [ErrorCode::UnknownMemberId, ErrorCode::GroupMaxSizeReached]
    );
    let protocols =
        vec![join_group_request::JoinGroupRequestProtocol::default().with_name(text("range"))];
    let join = JoinGroupRequest::default()
        .with_group_id(text(GROUP).into())
        .with_session_timeout_ms(10_000);
    let joined =
        ada.client.call(5, &join.with_protocol_type(text("consumer")).with_protocols(protocols));
    assert_eq!(code(joined.error_code), ErrorCode::InconsistentGroupProtocol);
    let fetch = OffsetFetchRequest::default().with_group_id(text(GROUP).into()).with_topics(None);
    assert_eq!(code(ada.client.call(7, &fetch).error_code), ErrorCode::GroupIdNotFound);
    assert_eq!(
        code(ada.client.call(1, &sapwood_tests::raw_client::member(GROUP)).error_code),
        ErrorCode::GroupIdNotFound
    );
}

#[tokio::test]
async fn share_coordinators_are_found_by_their_keys() {
    let queue = Queue::start(&[]).await;
    let mut client = queue.join("ada").client;
    let key = format!("{GROUP}:{}:0", protocol::ids::TopicId(queue.id));
    let find = FindCoordinatorRequest::default()
        .with_key_type(2)
        .with_coordinator_keys(vec![text(&key), text("workers:0")]);
    let codes = |client: &mut RawClient, version| {
        Vec::from_iter(
            client
                .call(version, &find)
                .coordinators
                .iter()
                .map(|coordinator| code(coordinator.error_code)),
        )
    };
    assert_eq!(codes(&mut client, 6), [ErrorCode::None, ErrorCode::InvalidRequest]);
    assert_eq!(codes(&mut client, 5), [ErrorCode::InvalidRequest; 2]);
    let partitions = [0, 1, -1].map(|partition| Reading { partition, ..Reading::default() }).into();
    let summary = ReadShareGroupStateSummaryRequest {
        group_id: text(GROUP),
        topics: vec![ReadStateData { topic_id: queue.id, partitions }],
    };
    let results = client
        .call(1, &summary)
        .results
        .remove(0)
        .partitions
        .into_iter()
        .map(|partition| code(partition.error_code));
    assert_eq!(
        Vec::from_iter(results),
        [ErrorCode::None, ErrorCode::UnknownTopicOrPartition, ErrorCode::InvalidRequest]
    );
}
