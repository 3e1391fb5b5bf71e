//! Unusual requests: empty lists and strings, repeated items and odd flags. The expected errors are
//! those of Kafka 4.4.

use std::time::Duration;

use protocol::messages::*;
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::raw_client::{RawClient, member};

const LIMIT: Duration = Duration::from_secs(60);
const TOPIC: i8 = 2;
const UNKNOWN_TYPE: i8 = 99;

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

/// Starts a broker with the topic `t`, and waits for the coordinator of the group `g`.
fn begin() -> (Sapwood, RawClient) {
    let broker = Sapwood::start().expect("a broker");
    let mut client = RawClient::connect(broker.address());
    let topic = create_topics_request::CreatableTopic::default()
        .with_name(TopicName(text("t")))
        .with_num_partitions(1)
        .with_replication_factor(1);
    let created = client.call(7, &CreateTopicsRequest::default().with_topics(vec![topic]));
    assert_eq!(created.topics[0].error_code, 0);
    let find = FindCoordinatorRequest::default().with_key(text("g"));
    wait::until("a coordinator", LIMIT, || (client.call(3, &find).error_code == 0).then_some(()))
        .expect("the group has a coordinator");
    (broker, client)
}

#[test]
fn an_empty_list_of_keys_describes_all_keys() {
    let (_broker, mut client) = begin();
    let mut described = |keys| {
        let resource = describe_configs_request::DescribeConfigsResource::default()
            .with_resource_type(TOPIC)
            .with_resource_name(text("t"))
            .with_configuration_keys(keys);
        client.call(4, &DescribeConfigsRequest::default().with_resources(vec![resource]))
    };
    assert_eq!(described(Some(Vec::new())), described(None));
}

#[test]
fn a_repeated_partition_is_added_to_a_transaction() {
    let (_broker, mut client) = begin();
    let id = TransactionalId(text("id"));
    let find = FindCoordinatorRequest::default().with_key(text("id")).with_key_type(1);
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(id.clone()))
        .with_transaction_timeout_ms(600_000);
    let producer = wait::until("a producer id", LIMIT, || {
        client.call(3, &find);
        Some(client.call(4, &init)).filter(|response| response.error_code == 0)
    })
    .expect("a producer");
    let topic = add_partitions_to_txn_request::AddPartitionsToTxnTopic::default()
        .with_name(TopicName(text("t")))
        .with_partitions(vec![0, 0]);
    let add = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id)
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![topic]);
    let results = client.call(3, &add).results_by_topic_v3_and_below;
    assert_eq!(results[0].results_by_partition[0].partition_error_code, 0);
}

#[test]
fn a_change_that_names_a_key_or_an_entity_twice_is_refused() {
    use alter_client_quotas_request::{EntityData, EntryData, OpData};
    use alter_configs_request::{AlterConfigsResource, AlterableConfig};

    let (_broker, mut client) = begin();
    let config =
        AlterableConfig::default().with_name(text("retention.ms")).with_value(Some(text("-1")));
    let resource = AlterConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text("t"))
        .with_configs(vec![config; 2]);
    let altered = client.call(2, &AlterConfigsRequest::default().with_resources(vec![resource]));
    assert_eq!(altered.responses[0].error_code, ErrorCode::InvalidRequest.code());

    let user = EntityData::default().with_entity_type(text("user")).with_entity_name(None);
    let quota = OpData::default().with_key(text("producer_byte_rate")).with_value(1e6);
    for (entries, quotas) in [(2, 1), (1, 2)] {
        let entry =
            EntryData::default()
                .with_entity(vec![user.clone()])
                .with_ops(vec![quota.clone(); quotas]);
        let request = AlterClientQuotasRequest::default().with_entries(vec![entry; entries]);
        let code = client.call(1, &request).entries[0].error_code;
        assert_eq!(code, ErrorCode::InvalidRequest.code(), "{entries} entries");
    }
}

/// An unknown type used to elect the preferred leaders, or to allow a downgrade.
#[test]
fn an_unknown_type_of_election_or_upgrade_is_refused() {
    let (_broker, mut client) = begin();
    let elect = ElectLeadersRequest::default().with_election_type(UNKNOWN_TYPE);
    assert_eq!(client.call(2, &elect).error_code, ErrorCode::InvalidRequest.code());
    let update = update_features_request::FeatureUpdateKey::default()
        .with_feature(text("group.version"))
        .with_max_version_level(1)
        .with_upgrade_type(UNKNOWN_TYPE);
    let request = UpdateFeaturesRequest::default().with_feature_updates(vec![update]);
    assert_eq!(client.call(2, &request).error_code, ErrorCode::InvalidUpdateVersion.code());
}

#[test]
fn an_empty_name_is_invalid_rather_than_unknown() {
    let (_broker, mut client) = begin();
    let topic = describe_configs_request::DescribeConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text(""));
    let described = client.call(4, &DescribeConfigsRequest::default().with_resources(vec![topic]));
    assert_eq!(described.results[0].error_code, ErrorCode::InvalidTopicException.code());

    let consumers = ConsumerGroupDescribeRequest::default().with_group_ids(vec![GroupId(text(""))]);
    let shares = ShareGroupDescribeRequest { group_ids: vec![text("")], ..Default::default() };
    let invalid = ErrorCode::InvalidGroupId.code();
    let is_invalid = || (client.call(1, &consumers).groups[0].error_code == invalid).then_some(());
    wait::until("the coordinator", LIMIT, is_invalid).expect("the id is invalid");
    assert_eq!(client.call(1, &shares).groups[0].error_code, invalid);

    let topic = alter_configs_request::AlterConfigsResource::default().with_resource_type(TOPIC);
    let altered = client.call(2, &AlterConfigsRequest::default().with_resources(vec![topic]));
    assert_eq!(altered.responses[0].error_code, ErrorCode::InvalidRequest.code());

    let find = FindCoordinatorRequest::default().with_key(text("id")).with_key_type(1);
    let is_refused = || {
        client.call(3, &find);
        let code = client.call(3, &EndTxnRequest::default()).error_code;
        (code == ErrorCode::InvalidRequest.code()).then_some(())
    };
    wait::until("the coordinator", LIMIT, is_refused).expect("the transactional id is invalid");
}

#[test]
fn an_empty_name_or_id_gets_an_error() {
    use offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};

    let (_broker, mut client) = begin();
    let join = member("g").with_instance_id(Some(text("")));
    assert_eq!(client.call(1, &join).error_code, ErrorCode::InvalidRequest.code());

    let topic = txn_offset_commit_request::TxnOffsetCommitRequestTopic::default()
        .with_name(TopicName(text("t")))
        .with_partitions(vec![Default::default()]);
    let without_group = TxnOffsetCommitRequest::default().with_topics(vec![topic]);
    let code = client.call(3, &without_group).topics[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::InvalidGroupId.code());

    for (kind, name) in [("user", None), ("", Some(text("ada")))] {
        let component = describe_client_quotas_request::ComponentData::default()
            .with_entity_type(text(kind))
            .with_match(name);
        let request = DescribeClientQuotasRequest::default().with_components(vec![component]);
        assert_eq!(client.call(1, &request).error_code, ErrorCode::InvalidRequest.code());
    }

    let without_id = OffsetFetchRequestTopics::default().with_partition_indexes(vec![0]);
    let group = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(text("g")))
        .with_topics(Some(vec![without_id]));
    let fetched = client.call(10, &OffsetFetchRequest::default().with_groups(vec![group]));
    let code = fetched.groups[0].topics[0].partitions[0].error_code;
    assert_eq!(code, ErrorCode::UnknownTopicId.code());
}
