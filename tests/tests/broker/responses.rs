//! Responses that clients act on, checked over the wire. Each of them was wrong once; the comments
//! describe the consequences.

use std::time::Duration;

use protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use protocol::messages::*;
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::raw_client::RawClient;

const TOPIC: i8 = 2;
const APPEND: i8 = 2;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn topic(name: &str) -> TopicName {
    TopicName(text(name))
}

/// Starts a broker, connects a client, and creates the topic `t` with one partition and these
/// settings.
fn begin(settings: &[(&str, &str)]) -> (Sapwood, RawClient) {
    let broker = Sapwood::start().expect("a broker");
    let mut client = RawClient::connect(broker.address());
    let setting = |(key, value): &(&str, &str)| {
        CreatableTopicConfig::default().with_name(text(key)).with_value(Some(text(value)))
    };
    let new_topic = CreatableTopic::default()
        .with_name(topic("t"))
        .with_num_partitions(1)
        .with_replication_factor(1)
        .with_configs(settings.iter().map(setting).collect());
    let create = CreateTopicsRequest::default().with_topics(vec![new_topic]).with_timeout_ms(5000);
    let answer = client.call(7, &create).topics.remove(0);
    assert_eq!((answer.error_code, answer.error_message), (0, None));
    (broker, client)
}

/// If a coordinator that was just found returns NOT_COORDINATOR, librdkafka reports the error to
/// the application.
#[test]
fn a_coordinator_is_returned_only_once_it_is_ready() {
    let (broker, _) = begin(&[]);
    let group = || GroupId(text("g"));
    let new_client = |_| {
        let address = broker.address();
        move || {
            let mut client = RawClient::connect(address);
            let find = FindCoordinatorRequest::default().with_key(text("g"));
            let found = wait::until("a coordinator", Duration::from_secs(30), || {
                let code = client.call(3, &find).error_code;
                let later = ErrorCode::CoordinatorNotAvailable.code();
                assert!([0, later].contains(&code), "FindCoordinator returned {code}");
                (code == 0).then_some(())
            });
            found.expect("the group has a coordinator");
            let fetch = OffsetFetchRequest::default().with_group_id(group()).with_topics(None);
            client.call(7, &fetch).error_code
        }
    };
    #[expect(clippy::disallowed_methods, reason = "clients that ask at the same time")]
    let clients: Vec<_> = (0..8).map(new_client).map(std::thread::spawn).collect();
    let codes: Vec<_> = clients.into_iter().map(|one| one.join().expect("a client")).collect();
    assert_eq!(codes, [0; 8]);
}

/// Previously, when the topic grew from 50 to 60 partitions, 32 of 40 groups lost their offsets.
#[test]
fn partitions_cannot_be_added_to_the_offsets_topic() {
    let (_broker, mut client) = begin(&[]);
    client.call(3, &FindCoordinatorRequest::default().with_key(text("g")));
    let partitions = |client: &mut RawClient| {
        let all = client.call(12, &MetadataRequest::default().with_topics(None));
        all.topics.iter().map(|known| known.partitions.len()).max()
    };
    let before = partitions(&mut client);
    let more = create_partitions_request::CreatePartitionsTopic::default()
        .with_name(topic("__consumer_offsets"))
        .with_count(60)
        .with_assignments(None);
    let more = CreatePartitionsRequest::default().with_topics(vec![more]).with_timeout_ms(5000);
    let answer = client.call(3, &more).results.remove(0);
    assert_eq!(answer.error_code, ErrorCode::InvalidPartitions.code(), "{answer:?}");
    assert_eq!(partitions(&mut client), before);
}

/// Previously, `kafka-consumer-groups.sh --delete-offsets` reported success for a mistyped topic.
#[test]
fn deleting_offsets_of_an_unknown_partition_is_an_error() {
    use offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
    let (_broker, mut client) = begin(&[]);
    client.call(3, &FindCoordinatorRequest::default().with_key(text("g")));
    let one = offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(topic("t"))
        .with_partitions(vec![Default::default()]);
    let commit = OffsetCommitRequest::default().with_group_id(GroupId(text("g")));
    let committed = client.call(8, &commit.with_topics(vec![one])).topics.remove(0);
    assert_eq!(committed.partitions[0].error_code, 0);
    let request_topic = |name, index| {
        let index = OffsetDeleteRequestPartition::default().with_partition_index(index);
        OffsetDeleteRequestTopic::default().with_name(topic(name)).with_partitions(vec![index])
    };
    let delete = OffsetDeleteRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_topics(vec![request_topic("t", 0), request_topic("t", 5), request_topic("tt", 0)]);
    let answer = client.call(0, &delete);
    let errors = answer.topics.iter().flat_map(|topic| {
        let partitions = topic.partitions.iter();
        partitions.map(|one| (topic.name.to_string(), one.partition_index, one.error_code))
    });
    let mut errors: Vec<_> = errors.collect();
    errors.sort();
    let unknown = ErrorCode::UnknownTopicOrPartition.code();
    let expected = [("t", 0, 0), ("t", 5, unknown), ("tt", 0, unknown)];
    assert_eq!(errors, expected.map(|(name, index, code)| (name.to_owned(), index, code)));
}

/// Previously, responses always had the value that means "not requested". Without an authorizer,
/// all operations are allowed.
#[test]
fn authorized_operations_are_returned_on_request() {
    const TOPICS: i32 = 0b1101_1111_1000;
    const CLUSTER: i32 = 0b1_1111_1010_0000;
    const GROUPS: i32 = 0b1101_0100_1000;
    let (_broker, mut client) = begin(&[]);
    let metadata =
        MetadataRequest::default().with_topics(None).with_include_topic_authorized_operations(true);
    let of_cluster = metadata.clone().with_include_cluster_authorized_operations(true);
    let response = client.call(8, &of_cluster);
    assert_eq!(response.cluster_authorized_operations, CLUSTER);
    for version in [8, 12] {
        let response = client.call(version, &metadata);
        assert_eq!(response.topics[0].topic_authorized_operations, TOPICS);
    }
    let cluster =
        DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
    assert_eq!(client.call(0, &cluster).cluster_authorized_operations, CLUSTER);
    client.call(3, &FindCoordinatorRequest::default().with_key(text("g")));
    let join = JoinGroupRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_protocol_type(text("consumer"))
        .with_session_timeout_ms(10_000)
        .with_protocols(vec![Default::default()]);
    assert_eq!(client.call(3, &join).error_code, 0);
    let groups = DescribeGroupsRequest::default()
        .with_groups(vec![GroupId(text("g"))])
        .with_include_authorized_operations(true);
    assert_eq!(client.call(5, &groups).groups[0].authorized_operations, GROUPS);
}

/// Some tools still create topics with configs that Kafka has removed. Previously, these were
/// stored but hidden, and values were untrimmed.
#[test]
fn removed_configs_are_ignored_and_values_are_trimmed() {
    let set = [("message.format.version", "2.8"), ("retention.ms", " 5000 ")];
    let (_broker, mut client) = begin(&set);
    let resource = describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text("t"))
        .with_configuration_keys(Some(set.map(|(key, _)| text(key)).to_vec()));
    let describe = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let mut response = client.call(4, &describe).results.remove(0).configs;
    let response: Vec<_> = response.drain(..).map(|one| (one.name, one.value)).collect();
    assert_eq!(response, [(text("retention.ms"), Some(text("5000")))]);
}

/// Previously, appending 0.4 MB to a list config took 29 seconds, during which nothing else could
/// be changed.
#[test]
fn a_list_config_has_a_maximum_length() {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let (_broker, mut client) = begin(&[]);
    let mut append = |partitions: std::ops::Range<u32>| {
        let list: Vec<_> = partitions.map(|partition| format!("{partition}:1")).collect();
        let change = AlterableConfig::default()
            .with_name(text("leader.replication.throttled.replicas"))
            .with_config_operation(APPEND)
            .with_value(Some(text(&list.join(","))));
        let resource = AlterConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text("t"))
            .with_configs(vec![change]);
        let alter = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        client.call(1, &alter).responses.remove(0)
    };
    // The decoder limits each string, so a list can only grow too long in several steps.
    assert_eq!(append(0..4000).error_code, 0);
    let refused = append(4000..8000);
    assert_eq!(refused.error_code, ErrorCode::InvalidConfig.code(), "{refused:?}");
    assert!(refused.error_message.is_some_and(|reason| reason.contains("the maximum is 32767")));
}

/// Previously, clients could write to `__share_group_state`, and add any internal topic to a
/// transaction.
#[test]
fn clients_cannot_change_the_records_of_any_internal_topic() {
    use add_partitions_to_txn_request::AddPartitionsToTxnTopic;
    use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
    use produce_request::{PartitionProduceData, TopicProduceData};

    let (_broker, mut client) = begin(&[]);
    for name in ["__share_group_state", "__consumer_offsets", "__transaction_state"] {
        let new = CreatableTopic::default().with_name(topic(name)).with_num_partitions(1);
        let create =
            CreateTopicsRequest::default().with_topics(vec![new.with_replication_factor(1)]);
        assert_eq!(client.call(7, &create.with_timeout_ms(5000)).topics[0].error_code, 0, "{name}");
        let all = client.call(12, &MetadataRequest::default().with_topics(None)).topics;
        assert!(all.iter().any(|one| one.name == Some(topic(name)) && one.is_internal), "{name}");

        let data = TopicProduceData::default()
            .with_name(topic(name))
            .with_partition_data(vec![PartitionProduceData::default()]);
        let produce = ProduceRequest::default().with_acks(1).with_topic_data(vec![data]);
        let code = client.call(9, &produce).responses[0].partition_responses[0].error_code;
        assert_eq!(code, ErrorCode::InvalidTopicException.code(), "{name}");

        let records = DeleteRecordsTopic::default()
            .with_name(topic(name))
            .with_partitions(vec![DeleteRecordsPartition::default()]);
        let delete = DeleteRecordsRequest::default().with_topics(vec![records]);
        let code = client.call(2, &delete).topics[0].partitions[0].error_code;
        assert_eq!(code, ErrorCode::InvalidTopicException.code(), "{name}");

        let added = |name| {
            AddPartitionsToTxnTopic::default().with_name(topic(name)).with_partitions(vec![0])
        };
        let add = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(TransactionalId(text("id")))
            .with_v3_and_below_topics(vec![added(name), added("t")]);
        let results = client.call(3, &add).results_by_topic_v3_and_below;
        let codes: Vec<i16> =
            results.iter().map(|one| one.results_by_partition[0].partition_error_code).collect();
        let expected = [ErrorCode::TopicAuthorizationFailed, ErrorCode::OperationNotAttempted];
        assert_eq!(codes, expected.map(ErrorCode::code), "{name}");
    }
}

/// Java cannot decode a string of more than 32,767 bytes, and each item of a request may have a
/// message.
#[test]
fn an_error_message_that_quotes_the_request_stays_short() {
    let (_broker, mut client) = begin(&[]);
    let long = text(&"x".repeat(32_767));
    let user = describe_user_scram_credentials_request::UserName::default().with_name(long.clone());
    let users = DescribeUserScramCredentialsRequest::default().with_users(Some(vec![user]));
    let message = client.call(0, &users).results.remove(0).error_message;
    assert_eq!(message.map(|message| message.len()), Some(2048));

    let groups = DescribeGroupsRequest::default().with_groups(vec![GroupId(long.clone())]);
    let describe = || {
        client.call(3, &FindCoordinatorRequest::default().with_key(long.clone()));
        let group = client.call(6, &groups).groups.remove(0);
        group.error_message.filter(|_| group.error_code == ErrorCode::GroupIdNotFound.code())
    };
    let message = wait::until("the coordinator", Duration::from_secs(60), describe);
    let message = message.expect("an error message");
    assert_eq!(message.len(), 2048);
    assert!(message.ends_with("x not found."), "{}", message.as_str());
}
