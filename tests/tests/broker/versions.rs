//! Sends every version of every API that the broker advertises, and decodes the response.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use bytes::Bytes;
use protocol::StrBytes;
use protocol::codec::RequestBody;
use protocol::messages::{self, *};
use sapwood_tests::process::Sapwood;
use sapwood_tests::raw_client::{Advertised, RawClient, frame, one_record};

/// The resource type of a topic.
const TOPIC: i8 = 2;

struct Fixture {
    client: RawClient,
    advertised: Advertised,
}

impl Fixture {
    fn new(broker: &Sapwood) -> Self {
        Self::at(broker.address())
    }

    fn at(address: SocketAddr) -> Self {
        let mut client = RawClient::connect(address);
        let advertised = Advertised::by(&mut client);
        Self { client, advertised }
    }

    fn call<R: RequestBody>(&mut self, version: i16, request: &R) -> R::Response {
        self.client.call(version, request)
    }

    /// Sends a request in every version that is served. `request` creates the request for a
    /// version.
    fn every<R: RequestBody>(&mut self, request: impl Fn(i16) -> R) {
        for version in self.advertised.take(R::KEY) {
            self.call(version, &request(version));
        }
    }
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn api_versions() -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(text("versions"))
        .with_client_software_version(text("1"))
}

fn topic() -> messages::TopicName {
    messages::TopicName(text("asked"))
}

fn group() -> messages::GroupId {
    messages::GroupId(text("askers"))
}

#[test]
fn every_advertised_version_is_served() {
    let broker = Sapwood::start().expect("a broker");
    let mut fixture = Fixture::new(&broker);
    let named = create_topics_request::CreatableTopic::default()
        .with_name(topic())
        .with_num_partitions(1)
        .with_replication_factor(1);
    fixture.every::<CreateTopicsRequest>(|_| {
        CreateTopicsRequest::default().with_topics(vec![named.clone()]).with_timeout_ms(5000)
    });
    let metadata = fixture.call(12, &MetadataRequest::default().with_topics(None));
    let known = metadata.topics.iter().find(|known| known.name == Some(topic())).expect("created");
    let id = known.topic_id;
    data(&mut fixture, id);
    groups(&mut fixture, id);
    share_and_streams_groups(&mut fixture);
    replicas(&mut fixture);
    tokens(&mut fixture);
    administration(&mut fixture);
    controllers(&mut fixture);
    assert_eq!(fixture.advertised.rest(), [0_i16; 0], "these APIs are advertised but not tested");
}

fn share_and_streams_groups(fixture: &mut Fixture) {
    let group_ids = || vec![group().0];
    fixture.every(|_| ShareGroupDescribeRequest { group_ids: group_ids(), ..Default::default() });
    fixture.every(|_| StreamsGroupDescribeRequest { group_ids: group_ids(), ..Default::default() });
    fixture.every(|_| ShareGroupHeartbeatRequest::default());
    fixture.every(|_| ShareFetchRequest::default());
    fixture.every(|_| ShareAcknowledgeRequest::default());
    fixture.every(|_| DescribeShareGroupOffsetsRequest::default());
    fixture.every(|_| AlterShareGroupOffsetsRequest::default());
    fixture.every(|_| DeleteShareGroupOffsetsRequest::default());
    fixture.every(|_| InitializeShareGroupStateRequest::default());
    fixture.every(|_| ReadShareGroupStateRequest::default());
    fixture.every(|_| WriteShareGroupStateRequest::default());
    fixture.every(|_| DeleteShareGroupStateRequest::default());
    fixture.every(|_| ReadShareGroupStateSummaryRequest::default());
    fixture.every(|_| StreamsGroupHeartbeatRequest::default());
}

/// Java clients 3.3 to 3.7 cannot parse a response that has a feature with the minimum level 0
/// (KAFKA-17011).
#[test]
fn features_that_can_be_disabled_are_listed_only_from_version_4_of_api_versions() {
    let broker = Sapwood::start().expect("a broker");
    let controller = broker.properties().get("controller.quorum.bootstrap.servers");
    for address in [broker.address(), controller.parse().expect("an address")] {
        let lowest = |version| {
            let answer = RawClient::connect(address).call(version, &api_versions());
            answer.supported_features.iter().map(|feature| feature.min_version).min()
        };
        assert!(lowest(3) >= Some(1), "{:?}", lowest(3));
        assert_eq!(lowest(4), Some(0));
    }
}

/// Controllers serve administrators (KIP-919), but not producers and consumers.
#[test]
fn a_controller_serves_only_the_apis_that_it_advertises() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.properties().get("controller.quorum.bootstrap.servers");
    let at: SocketAddr = at.parse().expect("an address");
    let mut fixture = Fixture::at(at);
    controllers(&mut fixture);
    assert_eq!(fixture.advertised.rest(), [0_i16; 0], "these APIs are advertised but not tested");
    let mut client = TcpStream::connect(at).expect("the broker accepts");
    client.write_all(&frame(12, &MetadataRequest::default())).expect("the request is sent");
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).expect("the controller closes the connection");
    assert_eq!(answer, b"");
}

/// Creates the topic, with one partition.
fn create(fixture: &mut Fixture, configs: Vec<create_topics_request::CreatableTopicConfig>) {
    let named = create_topics_request::CreatableTopic::default()
        .with_name(topic())
        .with_num_partitions(1)
        .with_replication_factor(1)
        .with_configs(configs);
    let create = CreateTopicsRequest::default().with_topics(vec![named]).with_timeout_ms(5000);
    assert_eq!(fixture.call(7, &create).topics[0].error_code, 0);
}

/// Sends one record with `acks=all`, and returns the error code and the record's offset.
fn produce(fixture: &mut Fixture, timeout_ms: i32) -> (i16, i64) {
    let answer =
        &fixture.call(9, &one_record("asked", timeout_ms)).responses[0].partition_responses[0];
    (answer.error_code, answer.base_offset)
}

/// Previously, a quarter of the batches were stored but answered with REQUEST_TIMED_OUT, so retries
/// duplicated them. Also, a topic with one replica and `min.insync.replicas=2` accepted nothing at
/// all.
#[test]
fn a_slow_disk_causes_no_timeout_and_min_insync_replicas_is_capped() {
    let broker = Sapwood::start().expect("a broker");
    let mut fixture = Fixture::new(&broker);
    let two = create_topics_request::CreatableTopicConfig::default()
        .with_name(text("min.insync.replicas"))
        .with_value(Some(text("2")));
    create(&mut fixture, vec![two]);
    for number in 0..200 {
        assert_eq!(produce(&mut fixture, i32::from(number % 2 == 0)), (0, number));
    }
}

/// Previously, the response had the format of version 1: a single offset, and none for a timestamp.
#[test]
fn version_0_of_list_offsets_returns_the_start_of_each_segment() {
    use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
    let broker = Sapwood::start().expect("a broker");
    let mut fixture = Fixture::new(&broker);
    create(&mut fixture, Vec::new());
    assert_eq!([produce(&mut fixture, 1000), produce(&mut fixture, 1000)], [(0, 0), (0, 1)]);
    let mut listed = |time, offsets_max| {
        // This struct field belongs to a later version. In version 0 it holds the maximum number of
        // offsets.
        let partition = ListOffsetsPartition::default()
            .with_timestamp(time)
            .with_current_leader_epoch(offsets_max);
        let request_topic =
            ListOffsetsTopic::default().with_name(topic()).with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_topics(vec![request_topic]);
        let answer = fixture.call(0, &request);
        answer.topics[0].partitions.iter().map(|found| found.offset).collect::<Vec<_>>()
    };
    assert_eq!(listed(-1, 10), [2, 0], "the end offset and the start of each segment");
    assert_eq!(listed(-1, 1), [2]);
    assert_eq!(listed(-2, 10), [0]);
    assert_eq!(listed(1, 10), [2, 0], "all records are older");
}

/// Previously, the client retried forever, and its error message blamed a firewall.
#[test]
fn a_login_to_a_listener_without_authentication_gets_an_error() {
    let broker = Sapwood::start().expect("a broker");
    let answer = Fixture::new(&broker).call(1, &SaslHandshakeRequest::default());
    assert_eq!(answer.error_code, protocol::ErrorCode::IllegalSaslState.code());
}

fn data(fixture: &mut Fixture, id: uuid::Uuid) {
    fixture.every::<MetadataRequest>(|version| {
        let one = metadata_request::MetadataRequestTopic::default().with_name(Some(topic()));
        let gone = metadata_request::MetadataRequestTopic::default()
            .with_name(Some(messages::TopicName(text("not there"))));
        MetadataRequest::default()
            .with_topics(Some(vec![one, gone]))
            .with_allow_auto_topic_creation(version < 4)
    });
    fixture.every::<ProduceRequest>(|version| {
        use produce_request::{PartitionProduceData, TopicProduceData};
        let partitions = [0, 9].map(|index| {
            PartitionProduceData::default()
                .with_index(index)
                .with_records(Some(Bytes::from_static(b"no batch")))
        });
        let data = TopicProduceData::default().with_partition_data(partitions.to_vec());
        let data = if version >= 13 { data.with_topic_id(id) } else { data.with_name(topic()) };
        ProduceRequest::default().with_acks(-1).with_timeout_ms(1000).with_topic_data(vec![data])
    });
    fixture.every::<FetchRequest>(|version| {
        use fetch_request::{FetchPartition, FetchTopic};
        let partitions = [0, 9].map(|index| {
            FetchPartition::default().with_partition(index).with_partition_max_bytes(1024)
        });
        let one = FetchTopic::default().with_partitions(partitions.to_vec());
        let one = if version >= 13 { one.with_topic_id(id) } else { one.with_topic(topic()) };
        FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_bytes(4096)
            .with_topics(vec![one])
    });
    fixture.every::<ListOffsetsRequest>(|version| {
        use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
        let partitions =
            [-1, -2, 0].map(|time| ListOffsetsPartition::default().with_timestamp(time));
        let one =
            ListOffsetsTopic::default().with_name(topic()).with_partitions(partitions.to_vec());
        let request =
            ListOffsetsRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![one]);
        if version >= 10 { request.with_timeout_ms(1000) } else { request }
    });
    fixture.every::<OffsetForLeaderEpochRequest>(|_| {
        use offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
        let one = OffsetForLeaderTopic::default()
            .with_topic(topic())
            .with_partitions(vec![OffsetForLeaderPartition::default()]);
        OffsetForLeaderEpochRequest::default().with_topics(vec![one])
    });
    fixture.every::<InitProducerIdRequest>(|_| {
        InitProducerIdRequest::default().with_transactional_id(None)
    });
    fixture.every::<DeleteRecordsRequest>(|_| {
        use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
        let one = DeleteRecordsTopic::default()
            .with_name(topic())
            .with_partitions(vec![DeleteRecordsPartition::default()]);
        DeleteRecordsRequest::default().with_topics(vec![one])
    });
    transactions(fixture);
    fixture.every::<DescribeProducersRequest>(|_| {
        let one = describe_producers_request::TopicRequest::default()
            .with_name(topic())
            .with_partition_indexes(vec![0, 9]);
        DescribeProducersRequest::default().with_topics(vec![one])
    });
}

/// Transactions that do not exist.
fn transactions(fixture: &mut Fixture) {
    let id = || TransactionalId(text("nobody"));
    fixture.every::<AddPartitionsToTxnRequest>(|version| {
        use add_partitions_to_txn_request::{
            AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
        };
        let named = AddPartitionsToTxnTopic::default().with_name(topic()).with_partitions(vec![0]);
        let request = AddPartitionsToTxnRequest::default();
        if version < 4 {
            return request
                .with_v3_and_below_transactional_id(id())
                .with_v3_and_below_topics(vec![named]);
        }
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(id())
            .with_verify_only(true)
            .with_topics(vec![named]);
        request.with_transactions(vec![transaction])
    });
    fixture.every::<AddOffsetsToTxnRequest>(|_| {
        AddOffsetsToTxnRequest::default()
            .with_transactional_id(id())
            .with_group_id(GroupId(text("g")))
    });
    fixture.every::<TxnOffsetCommitRequest>(|_| {
        use txn_offset_commit_request::{
            TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
        };
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(topic())
            .with_partitions(vec![TxnOffsetCommitRequestPartition::default()]);
        TxnOffsetCommitRequest::default()
            .with_transactional_id(id())
            .with_group_id(GroupId(text("g")))
            .with_topics(vec![topic])
    });
    fixture.every::<EndTxnRequest>(|_| EndTxnRequest::default().with_transactional_id(id()));
    fixture.every::<WriteTxnMarkersRequest>(|_| {
        use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
        let name = TopicName(text("not there"));
        let topic =
            WritableTxnMarkerTopic::default().with_name(name).with_partition_indexes(vec![0]);
        let marker = WritableTxnMarker::default().with_topics(vec![topic]);
        WriteTxnMarkersRequest::default().with_markers(vec![marker])
    });
    fixture.every::<DescribeTransactionsRequest>(|_| {
        DescribeTransactionsRequest::default().with_transactional_ids(vec![id()])
    });
    fixture.every::<ListTransactionsRequest>(|_| {
        ListTransactionsRequest::default().with_state_filters(vec![text("Ongoing"), text("odd")])
    });
}

/// The APIs that controllers serve too.
fn controllers(fixture: &mut Fixture) {
    fixture.every::<SaslHandshakeRequest>(|_| SaslHandshakeRequest::default());
    fixture.every::<SaslAuthenticateRequest>(|_| SaslAuthenticateRequest::default());
    permissions(fixture);
    fixture.every::<ApiVersionsRequest>(|version| {
        if version >= 3 { api_versions() } else { ApiVersionsRequest::default() }
    });
    fixture.every::<DescribeClusterRequest>(|_| DescribeClusterRequest::default());
    fixture.every::<DescribeQuorumRequest>(|_| {
        let one = describe_quorum_request::TopicData::default()
            .with_topic_name(messages::TopicName(text("__cluster_metadata")))
            .with_partitions(vec![describe_quorum_request::PartitionData::default()]);
        DescribeQuorumRequest::default().with_topics(vec![one])
    });
    fixture.every::<AddRaftVoterRequest>(|_| AddRaftVoterRequest::default());
    fixture.every::<RemoveRaftVoterRequest>(|_| RemoveRaftVoterRequest::default());
    fixture.every::<UnregisterBrokerRequest>(|_| {
        UnregisterBrokerRequest::default().with_broker_id(messages::BrokerId(77))
    });
    fixture.every::<UpdateFeaturesRequest>(|_| UpdateFeaturesRequest::default());
    fixture.every::<DescribeConfigsRequest>(|_| {
        let one = describe_configs_request::DescribeConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text("asked"))
            .with_configuration_keys(None);
        DescribeConfigsRequest::default().with_resources(vec![one]).with_include_synonyms(true)
    });
    fixture.every::<IncrementalAlterConfigsRequest>(|_| {
        let one = incremental_alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text("not there"));
        IncrementalAlterConfigsRequest::default().with_resources(vec![one])
    });
    fixture.every::<AlterPartitionReassignmentsRequest>(|_| {
        let one = alter_partition_reassignments_request::ReassignablePartition::default()
            .with_replicas(None);
        let topic = alter_partition_reassignments_request::ReassignableTopic::default()
            .with_name(topic())
            .with_partitions(vec![one]);
        AlterPartitionReassignmentsRequest::default().with_topics(vec![topic])
    });
    fixture.every::<ListPartitionReassignmentsRequest>(|_| {
        ListPartitionReassignmentsRequest::default().with_topics(None)
    });
}

fn groups(fixture: &mut Fixture, id: uuid::Uuid) {
    fixture.every::<FindCoordinatorRequest>(|version| match version {
        0..=3 => FindCoordinatorRequest::default().with_key(text("askers")),
        _ => FindCoordinatorRequest::default().with_coordinator_keys(vec![text("askers")]),
    });
    fixture.every::<JoinGroupRequest>(|_| {
        JoinGroupRequest::default()
            .with_group_id(group())
            .with_member_id(text("nobody"))
            .with_session_timeout_ms(10_000)
    });
    fixture.every::<SyncGroupRequest>(|_| {
        SyncGroupRequest::default().with_group_id(group()).with_member_id(text("nobody"))
    });
    fixture.every::<HeartbeatRequest>(|_| {
        HeartbeatRequest::default().with_group_id(group()).with_member_id(text("nobody"))
    });
    fixture.every::<ConsumerGroupHeartbeatRequest>(|_| {
        ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text("consumers")))
            .with_member_id(text("one"))
            .with_rebalance_timeout_ms(60_000)
            .with_topic_partitions(Some(Vec::new()))
            .with_subscribed_topic_names(Some(vec![topic()]))
    });
    fixture.every::<ConsumerGroupDescribeRequest>(|_| {
        let consumers = GroupId(text("consumers"));
        ConsumerGroupDescribeRequest::default().with_group_ids(vec![consumers])
    });
    fixture.every::<LeaveGroupRequest>(|version| match version {
        0..=2 => LeaveGroupRequest::default().with_group_id(group()).with_member_id(text("nobody")),
        _ => {
            let member =
                leave_group_request::MemberIdentity::default().with_member_id(text("nobody"));
            LeaveGroupRequest::default().with_group_id(group()).with_members(vec![member])
        }
    });
    fixture.every::<OffsetCommitRequest>(|version| {
        use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
        let one = OffsetCommitRequestTopic::default().with_partitions(vec![
            OffsetCommitRequestPartition::default().with_committed_offset(1),
        ]);
        let one = if version >= 10 { one.with_topic_id(id) } else { one.with_name(topic()) };
        OffsetCommitRequest::default().with_group_id(group()).with_topics(vec![one])
    });
    fixture.every::<OffsetFetchRequest>(|version| match version {
        0..=7 => {
            let one = offset_fetch_request::OffsetFetchRequestTopic::default()
                .with_name(topic())
                .with_partition_indexes(vec![0]);
            OffsetFetchRequest::default().with_group_id(group()).with_topics(Some(vec![one]))
        }
        _ => {
            let one = offset_fetch_request::OffsetFetchRequestGroup::default()
                .with_group_id(group())
                .with_topics(None);
            OffsetFetchRequest::default().with_groups(vec![one])
        }
    });
    fixture.every::<OffsetDeleteRequest>(|_| OffsetDeleteRequest::default().with_group_id(group()));
    fixture.every::<DescribeGroupsRequest>(|_| {
        DescribeGroupsRequest::default().with_groups(vec![group()])
    });
    fixture.every::<ListGroupsRequest>(|_| ListGroupsRequest::default());
    fixture.every::<DeleteGroupsRequest>(|_| {
        DeleteGroupsRequest::default().with_groups_names(vec![group()])
    });
}

fn replicas(fixture: &mut Fixture) {
    fixture.every::<ElectLeadersRequest>(|_| {
        ElectLeadersRequest::default().with_topic_partitions(None).with_timeout_ms(5000)
    });
}

/// Users, ACLs and quotas. Brokers and controllers serve these requests, but only brokers describe
/// quotas.
fn permissions(fixture: &mut Fixture) {
    fixture.every::<DescribeAclsRequest>(|_| DescribeAclsRequest::default());
    fixture.every::<CreateAclsRequest>(|_| CreateAclsRequest::default());
    fixture.every::<DeleteAclsRequest>(|_| DeleteAclsRequest::default());
    fixture.every::<AlterClientQuotasRequest>(|_| AlterClientQuotasRequest::default());
    fixture.every::<DescribeUserScramCredentialsRequest>(|_| {
        DescribeUserScramCredentialsRequest::default()
    });
    fixture
        .every::<AlterUserScramCredentialsRequest>(|_| AlterUserScramCredentialsRequest::default());
}

/// Delegation tokens, which only brokers serve.
fn tokens(fixture: &mut Fixture) {
    fixture.every::<CreateDelegationTokenRequest>(|_| CreateDelegationTokenRequest::default());
    fixture.every::<RenewDelegationTokenRequest>(|_| RenewDelegationTokenRequest::default());
    fixture.every::<ExpireDelegationTokenRequest>(|_| ExpireDelegationTokenRequest::default());
    fixture.every::<DescribeDelegationTokenRequest>(|_| DescribeDelegationTokenRequest::default());
}

fn administration(fixture: &mut Fixture) {
    fixture.every::<DescribeTopicPartitionsRequest>(|_| DescribeTopicPartitionsRequest::default());
    fixture.every::<AlterConfigsRequest>(|_| {
        let one = alter_configs_request::AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text("asked"));
        AlterConfigsRequest::default().with_resources(vec![one])
    });
    fixture.every::<CreatePartitionsRequest>(|_| {
        let one = create_partitions_request::CreatePartitionsTopic::default()
            .with_name(topic())
            .with_count(2)
            .with_assignments(None);
        CreatePartitionsRequest::default().with_topics(vec![one])
    });
    fixture.every::<DescribeClientQuotasRequest>(|_| DescribeClientQuotasRequest::default());
    fixture.every::<ListConfigResourcesRequest>(|_| ListConfigResourcesRequest::default());
    fixture.every::<AlterReplicaLogDirsRequest>(|_| AlterReplicaLogDirsRequest::default());
    fixture
        .every::<DescribeLogDirsRequest>(|_| DescribeLogDirsRequest::default().with_topics(None));
    fixture.every::<DeleteTopicsRequest>(|version| match version {
        0..=5 => DeleteTopicsRequest::default().with_topic_names(vec![topic()]),
        _ => {
            let one = delete_topics_request::DeleteTopicState::default().with_name(Some(topic()));
            DeleteTopicsRequest::default().with_topics(vec![one])
        }
    });
}
