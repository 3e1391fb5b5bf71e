//! Tests of links.

use protocol::ids::{LeaderEpoch, Offset, TopicName};
use protocol::link::{LinkSpec, LinkState};

use super::*;
use crate::metadata::{
    ConfigResource, ConfigValues, EntityName, LinkedItem, LinkedTopic, Quota, QuotaEntity,
    QuotaKey, framing,
};

const ID: TopicId = TopicId(Uuid::from_u128(77));

fn put(source: &str, is_new: bool) -> PutLink {
    let spec =
        LinkSpec { name: "old".into(), bootstrap: "kafka:9092".into(), ..LinkSpec::default() };
    PutLink { spec: spec.into(), source_cluster_id: source.into(), is_new }
}

/// Returns a cluster of one broker with the link "old".
fn with_link() -> Harness {
    with_link_and(Arc::new(AnyConfig))
}

fn with_link_and(rules: Arc<dyn ConfigRules>) -> Harness {
    let mut harness = Harness::with_rules(Options::default(), rules);
    harness
        .call(Bootstrap { cluster_id: None, fresh_cluster_id: "ours".into(), users: Vec::new() })
        .expect("bootstrapped");
    harness.call(registration(1, false)).expect("registered");
    harness.call(put("theirs", true)).expect("created");
    harness
}

fn orders(partitions: i32, configs: &[(&str, &str)]) -> SourceTopic {
    SourceTopic {
        name: TopicName::new("orders").expect("a valid topic name"),
        source_id: ID,
        fresh_id: TopicId(Uuid::from_u128(78)),
        partitions,
        replication_factor: 3,
        configs: configs.iter().map(|(key, value)| (Arc::from(*key), Arc::from(*value))).collect(),
    }
}

fn copy(harness: &mut Harness, topic: SourceTopic) -> CopiedTopics {
    harness.call(CopyTopics { link: "old".into(), topics: vec![topic] }).expect("the link exists")
}

fn linked(harness: &Harness) -> LinkedTopic {
    harness.controller.image().links().topic(ID).expect("the topic is linked").clone()
}

fn version(harness: &Harness) -> LinkVersion {
    LinkVersion::of("old", harness.controller.image()).expect("the link exists")
}

/// Returns the request that switches a link whose only partition ends at offset 5.
fn switch_request(harness: &Harness) -> SwitchLink {
    SwitchLink { link: version(harness), ends: vec![vec![Offset(5)]] }
}

fn other() -> SourceTopic {
    let name = TopicName::new("other").expect("a valid topic name");
    SourceTopic { name, source_id: TopicId(Uuid::from_u128(79)), ..orders(1, &[]) }
}

fn stop(harness: &mut Harness) -> bool {
    harness.call(StopLinkedTopic { topic: ID, reason: "broken".into() })
}

fn switch(harness: &mut Harness) -> Result<(), ApiError> {
    let request = switch_request(harness);
    harness.call(request)
}

fn delete(harness: &mut Harness) -> Result<DeletedTopic, ApiError> {
    harness.call(DeleteTopics { topics: vec![TopicRef::Id(ID)] }).remove(0)
}

#[test]
fn a_link_stays_with_its_source() {
    let mut harness = with_link();
    assert_eq!(code(harness.call(put("theirs", true))), ErrorCode::DuplicateResource);
    assert_eq!(code(harness.call(put("others", false))), ErrorCode::InvalidRequest);
}

#[test]
fn a_copy_follows_the_partitions_and_the_configuration_of_the_source() {
    let mut harness = with_link();
    let throttle = ("leader.replication.throttled.replicas", "*");
    copy(&mut harness, orders(1, &[("a", "1"), ("b", "2"), throttle]));
    let copied = copy(&mut harness, orders(2, &[("a", "3")]));
    assert_eq!((copied.reconfigured.len(), copied.problems.len()), (1, 0));
    let image = harness.controller.image().clone();
    let topic = image.topics().by_id(ID).expect("it has the source's id");
    assert_eq!((topic.partitions.len(), topic.replication_factor()), (2, 1));
    let configs =
        image.configs().of(&ConfigResource::topic(&topic.name)).expect("it is configured");
    assert_eq!(format!("{configs:?}"), r#"{"a": "3"}"#);
    let written = harness.log.len();
    assert_eq!(copy(&mut harness, orders(2, &[("a", "3")])), CopiedTopics::default());
    assert_eq!(harness.log.len(), written, "an unchanged source costs no records");
}

#[test]
fn a_local_topic_of_the_same_name_is_left_alone() {
    let mut harness = with_link();
    let local = harness.create("orders", 1, 1);
    assert_eq!(copy(&mut harness, orders(2, &[])).problems.len(), 1);
    assert_eq!(harness.controller.image().links().topic(local.id), None);
}

#[test]
fn a_copy_accepts_no_local_changes_and_may_be_deleted_once_its_source_is_recreated() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    let topics = vec![MorePartitions { name: "orders".into(), count: 2, assignments: None }];
    let refused = harness.call(CreatePartitions { topics, validate_only: false }).remove(0);
    assert_eq!(
        refused.expect_err("the topic is linked").message,
        "topic orders belongs to link \"old\": add partitions at its source (kafka:9092), or finish the link first"
    );
    assert_eq!(code(delete(&mut harness)), ErrorCode::PolicyViolation);
    copy(&mut harness, SourceTopic { source_id: TopicId(Uuid::from_u128(99)), ..orders(1, &[]) });
    assert!(linked(&harness).stopped.is_some());
    assert_eq!(code(switch(&mut harness)), ErrorCode::InvalidRequest);
    delete(&mut harness).expect("deleted");
    assert_eq!(harness.controller.image().links().topic(ID), None);
}

#[test]
fn a_switch_starts_a_leader_epoch_and_stores_its_offsets_once() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    let epoch = |harness: &Harness| harness.partition("orders", 0).leader_epoch;
    let raise = RaiseLeaderEpochs { partitions: vec![((ID, PartitionIndex(0)), LeaderEpoch(6))] };
    harness.call(raise.clone()).expect("raised");
    harness.call(raise).expect("a repetition changes nothing");
    assert_eq!(epoch(&harness), LeaderEpoch(7));
    switch(&mut harness).expect("switched");
    assert_eq!(code(switch(&mut harness)), ErrorCode::InvalidRequest);
    assert_eq!(epoch(&harness), LeaderEpoch(8));
    assert_eq!(linked(&harness).state, LinkState::Switched);
    assert_eq!(linked(&harness).switch_offsets, [Offset(5)]);
}

#[test]
fn a_change_fails_if_the_link_has_gained_a_topic_since_its_checks() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    let switch = switch_request(&harness);
    let finish = FinishLink { link: version(&harness) };
    copy(&mut harness, other());
    assert_eq!(code(harness.call(switch)), ErrorCode::InvalidUpdateVersion);
    assert_eq!(code(harness.call(finish)), ErrorCode::InvalidUpdateVersion);
}

#[test]
fn a_switch_fails_if_a_topic_has_gained_a_partition_since_its_checks() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    let switch = switch_request(&harness);
    copy(&mut harness, orders(2, &[]));
    assert_eq!(code(harness.call(switch)), ErrorCode::InvalidUpdateVersion);
    assert_eq!(linked(&harness).state, LinkState::Copying);
}

#[test]
fn a_switched_link_neither_gains_nor_stops_nor_loses_a_topic() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    switch(&mut harness).expect("switched");
    copy(&mut harness, other());
    assert_eq!(version(&harness).topics.len(), 1);
    assert!(!stop(&mut harness));
    assert_eq!(code(delete(&mut harness)), ErrorCode::PolicyViolation);
}

#[test]
fn the_copies_of_a_finished_link_get_a_new_leader_epoch() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    harness.call(FinishLink { link: version(&harness) }).expect("finished");
    assert_eq!(harness.controller.image().links().topic(ID), None);
    assert_eq!(harness.partition("orders", 0).leader_epoch, LeaderEpoch(1));
}

#[test]
fn the_epoch_of_the_schemas_jumps_only_if_their_link_is_finished_without_a_switch() {
    for is_switched in [false, true] {
        let mut harness = with_link();
        let name = TopicName::new(TopicName::SCHEMAS).expect("a valid topic name");
        copy(&mut harness, SourceTopic { name, ..orders(1, &[]) });
        if is_switched {
            switch(&mut harness).expect("switched");
        }
        harness.call(FinishLink { link: version(&harness) }).expect("finished");
        assert_eq!(harness.partition(TopicName::SCHEMAS, 0).epoch_jumps(), i32::from(!is_switched));
    }
}

#[test]
fn a_link_removes_only_its_own_quotas_and_a_snapshot_keeps_all_of_its_state() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[]));
    let key = QuotaKey::Produced;
    let quota = Some(Quota::new(1.0));
    let entity = |name: &str| QuotaEntity::Topic(EntityName::Name(name.into()));
    let entities = vec![QuotaChange { entity: entity("local"), quotas: vec![(key, quota)] }];
    harness.call(AlterQuotas { entities, validate_only: false }).remove(0).expect("set");
    let change = |(name, quota): (&str, Option<Quota>)| ItemChange {
        item: LinkedItem::Quota((entity(name), key)),
        is_present: quota.is_some(),
        quota,
    };
    let changes = [("kept", quota), ("gone", quota), ("gone", None), ("local", None)].map(change);
    assert_eq!(
        harness.call(CopyItems { link: "old".into(), changes: changes.to_vec() }),
        Ok(Vec::new())
    );
    let image = harness.controller.image();
    let left: Vec<_> = image.quotas().iter().map(|(entity, _)| entity.clone()).collect();
    assert_eq!(left, [entity("kept"), entity("local")]);
    let mut snapshot = Vec::new();
    framing::encode(&image.to_records(), image.features().metadata_version(), &mut snapshot);
    assert_eq!(Image::default().apply(&framing::decode(&snapshot).expect("decoded")), *image);
}

const TIERING: &str = "remote.storage.enable";

fn configs_of_orders(harness: &Harness) -> String {
    let configs = harness.controller.image().configs().of_topic(&orders(1, &[]).name);
    format!("{:?}", configs.expect("it is configured"))
}

#[test]
fn tiering_is_copied_once_and_is_then_a_local_setting() {
    let mut harness = with_link();
    copy(&mut harness, orders(1, &[("local.retention.ms", "1"), (TIERING, "true")]));
    let mut set = |key: &str, value: &str| {
        let changes = vec![ConfigChange::set(key.into(), value.into())];
        let resources = vec![(ConfigResource::topic(&orders(1, &[]).name), changes)];
        harness.call(IncrementalAlterConfigs { resources, validate_only: false }).remove(0)
    };
    set("local.retention.ms", "2").expect("a local setting");
    assert_eq!(code(set(TIERING, "false")), ErrorCode::InvalidConfig);
    assert_eq!(
        copy(&mut harness, orders(1, &[("local.retention.ms", "3")])),
        CopiedTopics::default()
    );
    let expected = r#"{"local.retention.ms": "2", "remote.storage.enable": "true"}"#;
    assert_eq!(configs_of_orders(&harness), expected);
}

/// The rules of a cluster without an object store.
#[derive(Debug)]
struct NoStore;

impl ConfigRules for NoStore {
    fn apply(
        &self,
        resource: &ConfigResource,
        change: &ConfigChange,
        current: Option<&str>,
    ) -> Result<Option<Arc<str>>, ApiError> {
        AnyConfig.apply(resource, change, current)
    }

    fn check(&self, _: &ConfigResource, values: &ConfigValues) -> Result<(), ApiError> {
        if values.contains_key(TIERING) {
            Err(ApiError::new(ErrorCode::InvalidConfig, "no store"))
        } else {
            Ok(())
        }
    }

    fn topic(&self, values: &ConfigValues) -> TopicRules {
        AnyConfig.topic(values)
    }
}

#[test]
fn a_cluster_without_a_store_copies_all_settings_except_tiering() {
    let mut harness = with_link_and(Arc::new(NoStore));
    let tiered = orders(1, &[("a", "1"), ("local.retention.ms", "1"), (TIERING, "true")]);
    assert_eq!(copy(&mut harness, tiered.clone()).problems.len(), 1);
    assert_eq!(copy(&mut harness, tiered), CopiedTopics::default());
    assert_eq!(configs_of_orders(&harness), r#"{"a": "1"}"#);
}
