//! Tests of a cluster against scripted brokers at the other end of in-memory pipes.

use std::sync::atomic::{AtomicUsize, Ordering};

use protocol::StrBytes;
use protocol::codec::{ApiBody, Chunks, encode_response};
use protocol::frame::{FrameDecoder, FrameLimits};
use protocol::header::decode_request_head;
use protocol::ids::{PartitionIndex, TopicName};
use protocol::messages::api_versions_response::ApiVersion;
use protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use protocol::messages::{
    ApiKey, ApiVersionsResponse, ConsumerGroupDescribeResponse, DescribeGroupsResponse,
    FindCoordinatorResponse, MetadataResponse, consumer_group_describe_response,
    describe_groups_response::DescribedGroup, find_coordinator_response::Coordinator,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

use super::*;
use crate::admin::Admin;
use crate::platform::network::Network;

/// The behaviour of a scripted broker.
#[derive(Clone)]
struct Behaviour {
    /// The address that it advertises.
    advertised: Address,
    /// The number of connections that it drops after the handshake, at the first request.
    drops: usize,
    /// The API whose request makes it drop a connection; `None` for the first request after the
    /// handshake.
    drops_at: Option<ApiKey>,
    /// The number of times that it reports the coordinator as unavailable.
    unready: usize,
}

/// The address of the scripted broker.
fn here() -> Address {
    Address::new("here", 9092)
}

/// An address at which nothing listens.
fn nowhere() -> Address {
    Address::new("nowhere", 9092)
}

/// A broker without failures.
fn healthy() -> Behaviour {
    Behaviour { advertised: here(), drops: 0, drops_at: None, unready: 0 }
}

/// Creates a cluster of one broker that answers ApiVersions, Metadata and FindCoordinator. Also
/// returns the number of connections that it has accepted.
fn cluster(mut behaviour: Behaviour) -> (Cluster, Arc<AtomicUsize>) {
    let network = Network::default();
    let mut listener = network.listen(&here());
    let connections = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&connections);
    tokio::spawn(async move {
        while let Some(stream) = listener.recv().await {
            counter.fetch_add(1, Ordering::SeqCst);
            let dropped = behaviour.drops > 0;
            behaviour.drops = behaviour.drops.saturating_sub(1);
            tokio::spawn(serve(stream, behaviour.clone(), dropped));
        }
    });
    (Cluster::lazily(network.options(vec![here()])), connections)
}

/// Serves one connection until it closes. If `dropped` is true, drops the connection at the request
/// that `behaviour` specifies.
async fn serve(mut stream: DuplexStream, mut behaviour: Behaviour, dropped: bool) {
    let mut decoder = FrameDecoder::new(FrameLimits::default());
    loop {
        while let Ok(Some(mut frame)) = decoder.take() {
            let head = decode_request_head(&mut frame).expect("the client sends valid headers");
            let version = head.version;
            let id = head.correlation_id;
            let bytes = match head.key() {
                Some(ApiKey::ApiVersions) => encoded(version, id, &versions()),
                key if dropped && (behaviour.drops_at.is_none() || behaviour.drops_at == key) => {
                    return;
                }
                Some(ApiKey::Metadata) => encoded(version, id, &metadata(&behaviour.advertised)),
                Some(ApiKey::FindCoordinator) => encoded(version, id, &coordinator(&mut behaviour)),
                Some(ApiKey::DescribeGroups) => encoded(version, id, &no_classic_group()),
                Some(ApiKey::ConsumerGroupDescribe) => encoded(version, id, &consumer_group()),
                other => panic!("unexpected request {other:?}"),
            };
            if stream.write_all(&bytes).await.is_err() {
                return;
            }
        }
        match stream.read_buf(decoder.space()).await {
            Ok(1..) => {}
            _ => return,
        }
    }
}

fn encoded<B: ApiBody>(version: i16, id: i32, body: &B) -> bytes::Bytes {
    let frame = encode_response(B::KEY, version, id, body);
    frame.map(Chunks::into_bytes).expect("the response can be encoded")
}

fn versions() -> ApiVersionsResponse {
    let api = |key: ApiKey, max| {
        ApiVersion::default().with_api_key(key as i16).with_min_version(0).with_max_version(max)
    };
    let apis = [
        api(ApiKey::ApiVersions, 4),
        api(ApiKey::Metadata, 12),
        api(ApiKey::FindCoordinator, 4),
        api(ApiKey::DescribeGroups, 5),
        api(ApiKey::ConsumerGroupDescribe, 0),
    ];
    ApiVersionsResponse::default().with_api_keys(apis.to_vec())
}

fn metadata(advertised: &Address) -> MetadataResponse {
    let broker = MetadataResponseBroker::default()
        .with_node_id(1.into())
        .with_host(StrBytes::from_string(advertised.host.clone()))
        .with_port(advertised.port.into());
    let partition = MetadataResponsePartition::default().with_leader_id(1.into());
    let topic = MetadataResponseTopic::default()
        .with_name(Some(StrBytes::from_static_str("t").into()))
        .with_partitions(vec![partition]);
    MetadataResponse::default().with_brokers(vec![broker]).with_topics(vec![topic])
}

fn coordinator(behaviour: &mut Behaviour) -> FindCoordinatorResponse {
    let ready = behaviour.unready == 0;
    behaviour.unready = behaviour.unready.saturating_sub(1);
    let code = if ready { ErrorCode::None } else { ErrorCode::CoordinatorNotAvailable };
    let coordinator = Coordinator::default()
        .with_key(StrBytes::from_static_str("g"))
        .with_node_id(1.into())
        .with_error_code(code.code());
    FindCoordinatorResponse::default().with_coordinators(vec![coordinator])
}

fn no_classic_group() -> DescribeGroupsResponse {
    let dead = DescribedGroup::default().with_group_state(StrBytes::from_static_str("Dead"));
    DescribeGroupsResponse::default().with_groups(vec![dead])
}

fn consumer_group() -> ConsumerGroupDescribeResponse {
    let stable = consumer_group_describe_response::DescribedGroup::default()
        .with_group_state(StrBytes::from_static_str("Stable"));
    ConsumerGroupDescribeResponse::default().with_groups(vec![stable])
}

fn partition() -> TopicPartition {
    let topic = TopicName::new("t").expect("a valid name");
    TopicPartition { topic, partition: PartitionIndex(0) }
}

#[tokio::test(start_paused = true)]
async fn a_broker_at_its_advertised_address_needs_one_connection() {
    let (cluster, connections) = cluster(healthy());
    let leader = cluster.leader_of(&partition()).await.expect("the partition has a leader");
    let node =
        cluster.node(leader, ConnectionType::Ordinary).await.expect("the connection that is open");
    let any = cluster.any().await.expect("the connection that is open");
    assert_eq!(node.address(), any.address());
    assert_eq!(connections.load(Ordering::SeqCst), 1);
}

#[tokio::test(start_paused = true)]
async fn the_first_request_may_be_for_a_specific_broker() {
    let (cluster, connections) = cluster(healthy());
    let node =
        cluster.node(NodeId(1), ConnectionType::Ordinary).await.expect("the address is looked up");
    assert_eq!(node.address(), &here());
    assert_eq!(connections.load(Ordering::SeqCst), 1);
}

#[tokio::test(start_paused = true)]
async fn separate_group_connections_do_not_block_each_other() {
    // Regression test: with two members of a group in one process, the JoinGroup of one blocked the
    // heartbeat of the other until the request timed out.
    let (cluster, connections) = cluster(healthy());
    let leader = cluster.leader_of(&partition()).await.expect("the partition has a leader");
    let one = cluster.with_dedicated_connections();
    let other = cluster.with_dedicated_connections();
    let mut group_connections = Vec::new();
    for member in [&one, &other, &one.clone()] {
        group_connections
            .push(member.node(leader, ConnectionType::Group).await.expect("a connection"));
        member.node(leader, ConnectionType::Ordinary).await.expect("the shared connection");
    }
    assert_eq!(connections.load(Ordering::SeqCst), 3, "a shared one, and one for each member");
    assert!(group_connections.iter().all(|connection| connection.ended().is_none()));
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_stops_polling_while_connecting_blocks_no_other() {
    // Regression test: after a broker was killed, each consumer's commit waited for its own fetch,
    // which held the lock for connecting but was not polled.
    let (cluster, _) = cluster(healthy());
    let leader = cluster.leader_of(&partition()).await.expect("the partition has a leader");
    let mut unpolled = std::pin::pin!(cluster.node(leader, ConnectionType::Fetch));
    assert!(futures::poll!(&mut unpolled).is_pending(), "it is connecting");
    let other =
        tokio::time::timeout(Duration::from_secs(20), cluster.node(leader, ConnectionType::Group));
    assert!(other.await.expect("the other caller is not blocked").is_ok());
    assert!(unpolled.await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_advertises_a_dead_address_is_explained() {
    let (cluster, _) = cluster(Behaviour { advertised: nowhere(), ..healthy() });
    let leader = cluster.leader_of(&partition()).await.expect("the partition has a leader");
    let error =
        cluster.node(leader, ConnectionType::Ordinary).await.expect_err("nothing listens there");
    let expected = (here(), nowhere(), NodeId(1));
    match &error {
        Error::Advertised { bootstrap, advertised, node, .. } => {
            assert_eq!((bootstrap.clone(), advertised.clone(), *node), expected);
        }
        other => panic!("{other:?}"),
    }
    assert!(error.advice().is_some_and(|advice| advice.contains("advertised.listeners")));
    assert!(!error.is_retriable(), "waiting does not change a configuration");
}

/// Regression test (found by simulation): all brokers were fenced while a consumer connected to one
/// of them, and the consumer failed permanently.
#[tokio::test(start_paused = true)]
async fn a_view_without_brokers_does_not_imply_a_wrong_advertised_address() {
    let (cluster, _) = cluster(healthy());
    cluster.bootstrap().await.expect("the broker answers");
    let refused =
        Error::Unreachable { address: here().to_string(), cause: "connection refused".into() };
    assert!(cluster.explain_connect_error(NodeId(1), &here(), refused).is_retriable());
}

#[tokio::test(start_paused = true)]
async fn a_request_is_retried_on_a_new_connection() {
    let (cluster, _) = cluster(Behaviour { drops: 2, ..healthy() });
    let once = cluster.refresh(TopicSelection::Brokers).await;
    assert!(matches!(once, Err(Error::Disconnected { .. })), "{once:?}");
    let view = cluster.retrying(|| cluster.refresh(TopicSelection::Brokers)).await;
    assert_eq!(view.expect("the third connection stays open").brokers.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn finding_a_coordinator_is_retried_and_the_result_is_cached() {
    let (cluster, _) = cluster(Behaviour { unready: 2, ..healthy() });
    assert_eq!(cluster.coordinator_of(CoordinatorType::Group, "g").await, Ok(NodeId(1)));
    assert_eq!(
        cluster.shared.coordinators.lock().get(&(CoordinatorType::Group, "g".into())),
        Some(&NodeId(1))
    );
    cluster.forget_coordinator(CoordinatorType::Group, "g");
    assert!(cluster.shared.coordinators.lock().is_empty());
}

/// Regression test: the first response found no classic group, the second was lost, and an active
/// group was reported as dead.
#[tokio::test(start_paused = true)]
async fn a_lost_group_description_is_requested_again() {
    let drops_at = Some(ApiKey::ConsumerGroupDescribe);
    let (cluster, _) = cluster(Behaviour { drops: 1, drops_at, ..healthy() });
    let described = Admin::new(cluster).describe_groups(&["g"]).await.expect("one result");
    let (_, group) = described.first().expect("one was requested");
    assert_eq!(group.as_ref().map(|group| group.state.as_str()), Ok("Stable"));
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_cluster_is_reported_with_all_addresses() {
    let elsewhere = Address::new("elsewhere", 1);
    let options = Network::default().options(vec![nowhere(), elsewhere]);
    let error = Cluster::connect(options).await.expect_err("nothing listens there");
    let message = error.to_string();
    assert!(message.contains("nowhere:9092") && message.contains("elsewhere:1"), "{message}");
}

#[test]
fn a_rejected_login_is_reported_even_if_another_broker_is_down() {
    let rejected = Error::refused("log in", ErrorCode::SaslAuthenticationFailed, None);
    let down = Error::Unreachable { address: nowhere().to_string(), cause: "refused".into() };
    let error = Error::combine_failures(vec![(&here(), rejected), (&nowhere(), down)]);
    assert_eq!(error.code(), Some(ErrorCode::SaslAuthenticationFailed));
}
