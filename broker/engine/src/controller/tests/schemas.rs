//! Tests of the rules for `_schemas`.

use protocol::ids::TopicName;

use super::*;
use crate::metadata::{ConfigResource, REGISTRY_VERSION, TopicRef};

const NAME: &str = TopicName::SCHEMAS;

/// Returns a cluster of two brokers, in which both have a replica of `_schemas`.
fn with_topic(partitions: i32, policy: Option<&str>) -> Harness {
    let mut harness = Harness::with_brokers(&[1, 2]);
    let mut topic = harness.new_topic(NAME, partitions, 2);
    topic.configs.extend(policy.map(|policy| ("cleanup.policy".into(), Some(policy.into()))));
    harness.create_one(topic).expect("created");
    harness
}

fn taken_over() -> Harness {
    let mut harness = with_topic(1, Some("compact"));
    set_level(&mut harness, 1).expect("the topic is compacted");
    harness
}

fn set_level(harness: &mut Harness, level: i16) -> Result<(), ApiError> {
    let name = REGISTRY_VERSION.into();
    let updates = vec![FeatureUpdate { name, level, allow_downgrade: level == 0 }];
    harness.call(UpdateFeatures { updates, validate_only: false, known: Vec::new() })
}

fn resource() -> ConfigResource {
    ConfigResource::topic(&TopicName::new(NAME).expect("a valid name"))
}

fn set(harness: &mut Harness, key: &str, value: &str) -> Result<(), ApiError> {
    let resources = vec![(resource(), vec![ConfigChange::set(key.into(), value.into())])];
    harness.call(IncrementalAlterConfigs { resources, validate_only: false }).remove(0)
}

fn grow(harness: &mut Harness) -> Result<(), ApiError> {
    let topics = vec![MorePartitions { name: NAME.into(), count: 2, assignments: None }];
    harness.call(CreatePartitions { topics, validate_only: false }).remove(0)
}

fn delete(harness: &mut Harness) -> Result<DeletedTopic, ApiError> {
    harness.call(DeleteTopics { topics: vec![TopicRef::Name(NAME.into())] }).remove(0)
}

fn lose_replica(harness: &mut Harness, id: NodeId) {
    let image = harness.controller.image();
    let epoch = image.brokers().get(id).expect("registered").epoch;
    let partitions = vec![(image.topic(NAME).expect("it exists").id, PartitionIndex(0))];
    harness.call(ReplicasLost { id, epoch, partitions }).expect("a current epoch");
}

fn elect_unclean(harness: &mut Harness, only_if_enabled: bool) -> Result<(), ApiError> {
    let partition = PartitionIndex(0);
    let replicas = nodes(&[1, 2]);
    let partitions = vec![UncleanElection { topic: NAME.into(), partition, replicas }];
    harness.call(UncleanElections { partitions, only_if_enabled }).remove(0).outcome
}

#[test]
fn only_a_compacted_topic_with_one_partition_is_taken_over() {
    let unfit = [
        Harness::with_brokers(&[1]),
        with_topic(2, Some("compact")),
        with_topic(1, Some("compact,delete")),
        with_topic(1, None),
    ];
    for mut harness in unfit {
        assert_eq!(code(set_level(&mut harness, 1)), ErrorCode::InvalidUpdateVersion);
        assert!(!harness.controller.image().is_registry_topic(NAME));
    }
    assert!(taken_over().controller.image().is_registry_topic(NAME));
}

#[test]
fn the_registrys_topic_keeps_its_records_its_partition_and_its_policy() {
    let mut harness = taken_over();
    assert_eq!(code(delete(&mut harness)), ErrorCode::PolicyViolation);
    assert_eq!(code(grow(&mut harness)), ErrorCode::PolicyViolation);
    assert_eq!(code(set(&mut harness, "cleanup.policy", "delete")), ErrorCode::PolicyViolation);
    let reset = AlterConfigs { resources: vec![(resource(), Vec::new())], validate_only: false };
    assert_eq!(code(harness.call(reset).remove(0)), ErrorCode::PolicyViolation);
    assert_eq!(set(&mut harness, "min.insync.replicas", "2"), Ok(()));
}

#[test]
fn disabling_the_feature_hands_the_topic_back() {
    let mut harness = taken_over();
    set_level(&mut harness, 0).expect("disabled");
    assert_eq!(set(&mut harness, "cleanup.policy", "delete"), Ok(()));
    assert_eq!(grow(&mut harness), Ok(()));
    delete(&mut harness).expect("an ordinary topic");
}

#[test]
fn an_unclean_election_needs_an_operator_and_makes_the_epoch_jump() {
    let mut harness = taken_over();
    set(&mut harness, "unclean.leader.election.enable", "true").expect("a valid setting");
    for losses in 0..2 {
        for id in nodes(&[1, 2]) {
            lose_replica(&mut harness, id);
        }
        assert_eq!(code(elect_unclean(&mut harness, true)), ErrorCode::EligibleLeadersNotAvailable);
        assert_eq!(harness.partition(NAME, 0).epoch_jumps(), losses);
        assert_eq!(elect_unclean(&mut harness, false), Ok(()));
        assert_eq!(harness.partition(NAME, 0).epoch_jumps(), losses + 1);
    }
}

#[test]
fn a_failover_to_an_in_sync_replica_is_no_loss() {
    let mut harness = taken_over();
    let first = harness.partition(NAME, 0).leader.expect("it has a leader");
    lose_replica(&mut harness, first);
    let partition = harness.partition(NAME, 0);
    assert!(partition.leader.is_some_and(|leader| leader != first));
    assert_eq!(partition.epoch_jumps(), 0);
}

#[test]
fn a_damaged_replica_can_make_the_epoch_jump() {
    let mut harness = taken_over();
    let id = harness.controller.image().topic(NAME).expect("it exists").id;
    let partitions = vec![((id, PartitionIndex(0)), harness.partition(NAME, 0).unused_epoch())];
    harness.call(RaiseLeaderEpochs { partitions }).expect("raised");
    assert_eq!(harness.partition(NAME, 0).epoch_jumps(), 1);
}
