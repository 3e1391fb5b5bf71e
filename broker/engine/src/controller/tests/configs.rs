//! Tests of dynamic configuration.

use protocol::ConfigOperation;

use super::*;
use crate::metadata::{ConfigResource, ConfigValues};

/// Test rules with one list-valued key and one numeric key.
#[derive(Debug)]
struct Rules;

impl ConfigRules for Rules {
    fn topic(&self, _: &ConfigValues) -> TopicRules {
        TopicRules {
            allows_unclean: false,
            min_insync_replicas: Some(1),
            is_protected: false,
            is_tiered: false,
            deletes_on_disable: false,
        }
    }

    fn apply(
        &self,
        _: &ConfigResource,
        change: &ConfigChange,
        current: Option<&str>,
    ) -> Result<Option<Arc<str>>, ApiError> {
        let value = change.value.as_deref().unwrap_or_default();
        match (change.operation, &*change.key) {
            (ConfigOperation::Delete, _) | (_, "of.the.past") => Ok(None),
            (ConfigOperation::Append, "cleanup.policy") => {
                Ok(Some(format!("{},{value}", current.unwrap_or("delete")).into()))
            }
            (_, "retention.ms") if value.parse::<i64>().is_err() => {
                Err(ApiError::new(ErrorCode::InvalidConfig, format!("retention.ms is {value}")))
            }
            _ => Ok(Some(value.into())),
        }
    }

    fn check(&self, _: &ConfigResource, values: &ConfigValues) -> Result<(), ApiError> {
        if values.contains_key("this") && values.contains_key("that") {
            Err(ApiError::new(ErrorCode::InvalidConfig, "this or that"))
        } else {
            Ok(())
        }
    }
}

fn harness() -> Harness {
    let mut harness = Harness::with_rules(Options::default(), Arc::new(Rules));
    harness.call(registration(1, false)).expect("registered");
    harness.create("logs", 1, 1);
    harness
}

fn logs() -> ConfigResource {
    ConfigResource { kind: crate::metadata::ResourceKind::Topic, name: "logs".into() }
}

fn change(key: &str, operation: ConfigOperation, value: &str) -> ConfigChange {
    let value = (operation != ConfigOperation::Delete).then(|| value.into());
    ConfigChange { key: key.into(), operation, value }
}

fn alter(harness: &mut Harness, changes: &[ConfigChange]) -> Result<(), ApiError> {
    let resources = vec![(logs(), changes.to_vec())];
    harness.call(IncrementalAlterConfigs { resources, validate_only: false }).remove(0)
}

fn values(harness: &Harness) -> Vec<(String, String)> {
    let values = harness.controller.image().configs().of(&logs()).cloned().unwrap_or_default();
    values.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
}

#[test]
fn keys_are_set_and_deleted_one_by_one() {
    let mut harness = harness();
    let set = change("retention.ms", ConfigOperation::Set, "5");
    assert_eq!(alter(&mut harness, std::slice::from_ref(&set)), Ok(()));
    assert_eq!(values(&harness), [("retention.ms".into(), "5".into())]);
    let before = harness.log.len();
    assert_eq!(alter(&mut harness, &[set]), Ok(()));
    assert_eq!(harness.log.len(), before, "an unchanged value is not written again");
    assert_eq!(alter(&mut harness, &[change("retention.ms", ConfigOperation::Delete, "")]), Ok(()));
    assert_eq!(values(&harness), []);
}

#[test]
fn appending_to_a_list_extends_its_current_value() {
    let mut harness = harness();
    let append = |value: &str| [change("cleanup.policy", ConfigOperation::Append, value)];
    assert_eq!(alter(&mut harness, &append("compact")), Ok(()));
    assert_eq!(alter(&mut harness, &append("more")), Ok(()));
    assert_eq!(values(&harness), [("cleanup.policy".into(), "delete,compact,more".into())]);
}

#[test]
fn an_obsolete_key_is_accepted_but_not_stored() {
    let mut harness = harness();
    let before = harness.log.len();
    assert_eq!(alter(&mut harness, &[change("of.the.past", ConfigOperation::Set, "2.8")]), Ok(()));
    let mut topic = harness.new_topic("old", 1, 1);
    topic.configs = vec![("of.the.past".into(), Some("2.8".into()))];
    assert!(harness.create_one(topic).is_ok());
    assert!(!harness.log[before..].iter().any(|record| matches!(record, Record::Config(_))));
}

#[test]
fn a_key_that_conflicts_with_another_one_is_rejected() {
    let mut harness = harness();
    assert_eq!(alter(&mut harness, &[change("this", ConfigOperation::Set, "1")]), Ok(()));
    let that = [change("that", ConfigOperation::Set, "1")];
    assert_eq!(code(alter(&mut harness, &that)), ErrorCode::InvalidConfig);
    assert_eq!(values(&harness), [("this".into(), "1".into())]);
}

#[test]
fn one_invalid_key_rejects_the_whole_change() {
    let mut harness = harness();
    let changes = [
        change("a", ConfigOperation::Set, "1"),
        change("retention.ms", ConfigOperation::Set, "soon"),
    ];
    assert_eq!(code(alter(&mut harness, &changes)), ErrorCode::InvalidConfig);
    assert_eq!(values(&harness), []);
    let twice = [change("a", ConfigOperation::Set, "1"), change("a", ConfigOperation::Delete, "")];
    assert_eq!(code(alter(&mut harness, &twice)), ErrorCode::InvalidRequest);
    let null = ConfigChange { value: None, ..change("a", ConfigOperation::Set, "") };
    assert_eq!(code(alter(&mut harness, &[null])), ErrorCode::InvalidRequest);
    let long = [change("a", ConfigOperation::Set, &"x".repeat(40_000))];
    assert_eq!(code(alter(&mut harness, &long)), ErrorCode::InvalidConfig);
}

#[test]
fn alter_configs_replaces_all_keys() {
    let mut harness = harness();
    let replace = |harness: &mut Harness, values: &[(&str, Option<&str>)]| {
        let values = values.iter().map(|(key, value)| ((*key).into(), value.map(Into::into)));
        let resources = vec![(logs(), values.collect())];
        harness.call(AlterConfigs { resources, validate_only: false }).remove(0)
    };
    assert_eq!(replace(&mut harness, &[("a", Some("1")), ("b", Some("2"))]), Ok(()));
    assert_eq!(replace(&mut harness, &[("b", Some("3"))]), Ok(()));
    assert_eq!(values(&harness), [("b".into(), "3".into())]);
    assert_eq!(code(replace(&mut harness, &[("c", None)])), ErrorCode::InvalidRequest);
    assert_eq!(replace(&mut harness, &[]), Ok(()));
    assert_eq!(values(&harness), []);
}

#[test]
fn a_resource_must_exist_and_be_named_once_in_a_request() {
    use crate::metadata::ResourceKind::{Broker, ClientMetrics, Group, Topic};
    let mut harness = harness();
    let table = [
        (Topic, "logs", ErrorCode::None),
        (Topic, "nothing", ErrorCode::UnknownTopicOrPartition),
        (Broker, "", ErrorCode::None),
        (Broker, "1", ErrorCode::None),
        (Broker, "2", ErrorCode::BrokerIdNotRegistered),
        (Broker, "one", ErrorCode::InvalidRequest),
        (Group, "any", ErrorCode::None),
        (Group, "", ErrorCode::InvalidRequest),
        (ClientMetrics, "any", ErrorCode::None),
    ];
    for (kind, name, expected) in table {
        let resource = ConfigResource { kind, name: name.into() };
        let changes = vec![change("k", ConfigOperation::Set, "v")];
        let resources = vec![(resource, changes)];
        let reply =
            harness.call(IncrementalAlterConfigs { resources, validate_only: false }).remove(0);
        assert_eq!(
            reply.map_or_else(|refusal| refusal.code, |()| ErrorCode::None),
            expected,
            "{kind:?} {name:?}"
        );
    }
    let resources = vec![(logs(), vec![]), (logs(), vec![])];
    let reply = harness.call(IncrementalAlterConfigs { resources, validate_only: false });
    for each in reply {
        assert_eq!(code(each), ErrorCode::InvalidRequest);
    }
}

#[test]
fn a_topic_is_not_created_with_an_invalid_configuration() {
    let mut harness = harness();
    let mut topic = harness.new_topic("new", 1, 1);
    topic.configs = vec![("retention.ms".into(), Some("soon".into()))];
    assert_eq!(code(harness.create_one(topic.clone())), ErrorCode::InvalidConfig);
    assert!(harness.controller.image().topic("new").is_none());
    topic.configs = vec![("retention.ms".into(), None)];
    assert_eq!(code(harness.create_one(topic.clone())), ErrorCode::InvalidConfig);
    topic.configs = vec![("retention.ms".into(), Some("5".into()))];
    assert!(harness.create_one(topic).is_ok());
    let name = protocol::ids::TopicName::new("new").expect("a valid topic name");
    assert!(harness.controller.image().configs().of_topic(&name).is_some());
}

fn configure_group(
    harness: &mut Harness,
    name: &str,
    change: ConfigChange,
) -> Result<(), ApiError> {
    let resources = vec![(ConfigResource::group(name), vec![change])];
    harness.call(IncrementalAlterConfigs { resources, validate_only: false }).remove(0)
}

#[test]
fn the_configurations_of_groups_are_limited_and_leave_space_for_those_of_topics() {
    let mut harness = harness();
    let long = change("key", ConfigOperation::Set, &"x".repeat(32_000));
    let refused = configure_group(&mut harness, &"g".repeat(1_025), long.clone());
    assert_eq!(code(refused), ErrorCode::InvalidRequest);

    let groups = (0..1_100).map(|number| ConfigResource::group(&format!("g{number:04}")));
    let resources = groups.map(|group| (group, vec![long.clone()])).collect();
    let mut results = harness.call(IncrementalAlterConfigs { resources, validate_only: false });
    assert_eq!(code(results.remove(1_099)), ErrorCode::PolicyViolation);
    assert!(results[..1_000].iter().all(Result::is_ok));
    alter(&mut harness, std::slice::from_ref(&long)).expect("topics have their own limit");

    let delete = change("key", ConfigOperation::Delete, "");
    configure_group(&mut harness, "g0000", delete).expect("a deletion needs no space");
    configure_group(&mut harness, "g1099", long).expect("the deletion has freed space");
}
