//! Writes the state of a cluster as a document. The same state always gives the same document.

use std::collections::{BTreeMap, BTreeSet};

use client::admin::{Acl, QuotaEntity, Resource};
use protocol::acl::{ANY, Operation, PatternType, Permission, ResourceType};
use protocol::ids::TopicName;
use serde_json::{Map, Value, json};

use super::node::EXACT_MAX;
use super::state::{
    DEFAULT_ENTITY, ENTITY_FIELDS, ESCAPED_ENTITY, Scope, State, Topic, User, Values, is_temporary,
};
use crate::terminal::print_note;

/// Returns the document for a state. Warns about everything that it cannot contain.
pub(super) fn document(state: &State) -> Value {
    let group = |(name, values): (&String, &Values)| {
        let config = config(&Resource::Group(name.clone()), values)?;
        Some(json!({"name": name, "config": config}))
    };
    object([
        ("brokers", state.brokers.as_ref().map(brokers)),
        ("topics", state.topics.as_ref().map(|all| all.iter().filter_map(topic).collect())),
        ("groups", state.groups.as_ref().map(|all| all.iter().filter_map(group).collect())),
        ("users", state.users.as_ref().map(|all| all.iter().map(user).collect())),
        ("acls", state.acls.as_ref().map(acls)),
        ("quotas", state.quotas.as_ref().map(|all| all.iter().map(quota).collect())),
    ])
}

/// Returns a map of the fields that have a value.
fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Option<Value>)>) -> Value {
    let present = fields.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?)));
    Value::Object(present.collect())
}

fn brokers(all: &BTreeMap<Scope, Values>) -> Value {
    let broker = |(scope, values): (&Scope, &Values)| {
        let key = scope.map_or("default".into(), |id| id.to_string());
        Some((key, config(&Resource::Broker(*scope), values)?))
    };
    Value::Object(all.iter().filter_map(broker).collect())
}

fn topic((name, topic): (&TopicName, &Topic)) -> Option<Value> {
    if topic.is_internal {
        return None;
    }
    if topic.replicas.is_none() {
        print_note(format!(
            "warning: the replicas of topic \"{name}\" are not exported, because its partitions have different numbers of them"
        ));
    }
    Some(object([
        ("name", Some(name.as_str().into())),
        ("partitions", topic.partitions.map(Value::from)),
        ("replicas", topic.replicas.map(Value::from)),
        ("config", config(&Resource::Topic(name.to_string()), &topic.config)),
    ]))
}

/// Returns the settings of a resource, or `None` if it has none to export.
fn config(resource: &Resource, values: &Values) -> Option<Value> {
    let mut config = Map::new();
    // Tools throttle single brokers. A throttle for all brokers was set by the operator and is
    // exported, but a pause and a dismissal are always temporary.
    let always_temporary = ["cluster.moves.paused", client::health::DISMISSALS_KEY];
    let is_for_all = *resource == Resource::Broker(None);
    let is_permanent =
        |key: &str| !is_temporary(key) || (is_for_all && !always_temporary.contains(&key));
    for (key, value) in values.iter().filter(|(key, _)| is_permanent(key)) {
        match value {
            Some(text) => {
                config.insert(key.clone(), scalar(text));
            }
            None => print_note(format!("warning: the secret {key} of {resource} is not exported")),
        }
    }
    (!config.is_empty()).then_some(Value::Object(config))
}

/// Returns a number or a boolean if every reader of JSON converts it back to the same text, and
/// otherwise a string.
fn scalar(text: &str) -> Value {
    let is_exact = |value: &Value| {
        let number = value.as_f64().filter(|number| value.is_i64() || number.fract() != 0.0);
        let is_safe = value.is_boolean() || number.is_some_and(|number| number.abs() < EXACT_MAX);
        let written = value.to_string();
        is_safe && written == text
    };
    serde_json::from_str(text).ok().filter(is_exact).unwrap_or_else(|| text.into())
}

fn user((name, user): (&String, &User)) -> Value {
    let mechanisms: Vec<_> = user.mechanisms.iter().flatten().map(|one| one.mechanism()).collect();
    json!({"name": name, "mechanisms": mechanisms})
}

/// Returns the ACLs by principal. Entries that differ only in their operation become one item.
fn acls(all: &BTreeSet<Acl>) -> Value {
    let mut items: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for Acl { resource, name, pattern, principal, host, operation, permission } in all {
        let item =
            (principal.as_str(), *resource, name.as_str(), *pattern, host.as_str(), *permission);
        items.entry(item).or_default().push(operation_name(*operation));
    }
    let items = items.into_iter().map(|(item, operations)| {
        let (principal, resource, name, pattern, host, permission) = item;
        let word = |name| Value::from(spelled(name));
        object([
            ("principal", Some(principal.into())),
            ("operations", Some(operations.into())),
            ("resource", Some(word(resource.name()))),
            ("name", (resource != ResourceType::Cluster).then(|| name.into())),
            ("pattern", (pattern != PatternType::Literal).then(|| word(pattern.name()))),
            ("host", (host != ANY).then(|| host.into())),
            ("permission", (permission != Permission::Allow).then(|| word(permission.name()))),
        ])
    });
    items.collect()
}

/// Returns the file's spelling of one of Kafka's constants: `TRANSACTIONAL_ID` is
/// `transactional-id`.
pub(super) fn spelled(constant: &str) -> String {
    constant.to_ascii_lowercase().replace('_', "-")
}

/// Returns the name of an operation as `kafka-acls.sh` documents it, such as `DescribeConfigs`.
pub(super) fn operation_name(operation: Operation) -> String {
    let capitalized = |word: &str| word[..1].to_owned() + &word[1..].to_ascii_lowercase();
    operation.name().split('_').map(capitalized).collect()
}

fn quota((entity, limits): (&QuotaEntity, &Values)) -> Value {
    let limits = limits.iter().map(|(key, limit)| (key.as_str(), limit.as_deref().map(scalar)));
    let names = entity_fields(entity).map(|(field, name)| (field, Some(name.into())));
    object(names.chain([("limits", Some(object(limits)))]))
}

/// Returns the fields that identify the entity of a quota.
pub(super) fn entity_fields(entity: &QuotaEntity) -> impl Iterator<Item = (&str, &str)> {
    ENTITY_FIELDS.into_iter().filter_map(|(field, kind)| {
        let (_, name) = entity.iter().find(|(found, _)| found == kind)?;
        let name = match name.as_deref() {
            None => DEFAULT_ENTITY,
            Some(DEFAULT_ENTITY) => ESCAPED_ENTITY,
            Some(name) => name,
        };
        Some((field, name))
    })
}
