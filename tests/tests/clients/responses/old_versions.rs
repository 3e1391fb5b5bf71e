//! Responses that Kafka changes for old versions, in situations that the script cannot create on
//! its single broker.

use std::net::{Ipv4Addr, SocketAddr};

use protocol::ErrorCode;
use protocol::messages::create_topics_request::CreatableReplicaAssignment;
use protocol::messages::*;
use sapwood_tests::process::{Cluster, Sapwood, free_port};
use sapwood_tests::raw_client::RawClient;

use super::groups::group;
use super::session::{text, topic};
use super::topics::creation;

/// Clients of version 0 look up each replica in the list of brokers, and the Scala client fails if
/// one is missing.
#[test]
fn metadata_accounts_for_brokers_that_it_does_not_list() {
    use ErrorCode::{LeaderNotAvailable, ListenerNotFound, ReplicaNotAvailable};
    let extra = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let cluster = Cluster::start_with(2, |id, properties| {
        if id == 1 {
            for key in ["listeners", "advertised.listeners"] {
                properties.set(key, &format!("{},EXTRA://{extra}", properties.get(key)));
            }
            let protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,EXTRA:PLAINTEXT";
            properties.set("listener.security.protocol.map", protocols);
        }
    });
    let _cluster = cluster.expect("a cluster in which only broker 1 has the listener");
    let mut client = RawClient::connect(extra);
    let mut create = creation("t");
    let assignments = [(0, [1, 2]), (1, [2, 1])].map(|(partition_index, ids)| {
        new!(CreatableReplicaAssignment { partition_index, broker_ids: ids.map(BrokerId).to_vec() })
    });
    let new = &mut create.topics[0];
    (new.num_partitions, new.replication_factor, new.assignments) = (-1, -1, assignments.to_vec());
    assert_eq!(client.call(7, &create).topics[0].error_code, 0);
    let mut partitions = |version| {
        let one = new!(metadata_request::MetadataRequestTopic { name: Some(topic("t")) });
        let topics =
            client.call(version, &new!(MetadataRequest { topics: Some(vec![one]) })).topics;
        let partitions = topics[0].partitions.iter().map(|partition| {
            let code = ErrorCode::from_code(partition.error_code).expect("a known error");
            (code, partition.leader_id.0, partition.replica_nodes.len(), partition.isr_nodes.len())
        });
        partitions.collect::<Vec<_>>()
    };
    assert_eq!(partitions(0), [(ReplicaNotAvailable, 1, 1, 1), (LeaderNotAvailable, -1, 1, 1)]);
    assert_eq!(partitions(5), [(ErrorCode::None, 1, 2, 2), (LeaderNotAvailable, -1, 2, 2)]);
    assert_eq!(partitions(6), [(ErrorCode::None, 1, 2, 2), (ListenerNotFound, -1, 2, 2)]);
}

#[test]
fn delete_topics_reports_that_deletion_is_disabled_since_version_3() {
    let broker = Sapwood::start_with(|it| _ = it.set("delete.topic.enable", "false"));
    let broker = broker.expect("a broker");
    let mut client = RawClient::connect(broker.address());
    client.call(7, &creation("t"));
    let delete = new!(DeleteTopicsRequest { topic_names: vec![topic("t")] });
    let codes = [2, 3].map(|version| client.call(version, &delete).responses[0].error_code);
    assert_eq!(codes, [ErrorCode::InvalidRequest.code(), ErrorCode::TopicDeletionDisabled.code()]);
}

/// Java producers before Kafka 2.0 treat COORDINATOR_LOAD_IN_PROGRESS as fatal (KAFKA-7296).
#[test]
fn txn_offset_commit_reports_a_loading_coordinator_since_version_2() {
    use txn_offset_commit_request::TxnOffsetCommitRequestTopic;
    let broker = Sapwood::start().expect("a broker");
    let mut client = RawClient::connect(broker.address());
    client.call(7, &creation("t"));
    client.join(&sapwood_tests::raw_client::member("g"));
    // The group has a coordinator, but the transaction has none yet.
    let name = topic("t");
    let partitions = vec![Default::default()];
    let commit = new!(TxnOffsetCommitRequest {
        transactional_id: TransactionalId(text("copier")),
        group_id: group("g"),
        topics: vec![new!(TxnOffsetCommitRequestTopic { name, partitions })],
    });
    let codes = [1, 2].map(|it| client.call(it, &commit).topics[0].partitions[0].error_code);
    let expected = [ErrorCode::CoordinatorNotAvailable, ErrorCode::CoordinatorLoadInProgress];
    assert_eq!(codes, expected.map(ErrorCode::code));
}
