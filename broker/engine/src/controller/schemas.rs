//! The rules for `_schemas`. A schema id must never be assigned twice, so nothing may delete the
//! records of the registry's topic.

use protocol::ErrorCode;
use protocol::ids::TopicName;

use super::ApiError;
use crate::metadata::{ConfigResource, Image, REGISTRY_VERSION, Topic};

/// Refuses an action on the topic of the brokers' schema registry.
pub fn check_not_registry_topic(name: &str, action: &str, image: &Image) -> Result<(), ApiError> {
    if !image.is_registry_topic(name) {
        return Ok(());
    }
    let message = format!(
        "cannot {action}: topic {name} belongs to the brokers' schema registry; use its API, or set \
         schema.registry.enable=false and disable the feature {REGISTRY_VERSION}"
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// Returns the reason why the brokers cannot write to `_schemas`, with the remedy.
pub fn schemas_topic_problem(image: &Image) -> Option<String> {
    let name = TopicName::SCHEMAS;
    let Some(topic) = image.topic(name) else {
        return Some(format!("topic {name} does not exist; register a schema to create it"));
    };
    let partitions = topic.partitions.len();
    if let Some(copy) = image.links().topic(topic.id).filter(|linked| linked.state.is_copy()) {
        let link = &copy.link;
        Some(format!(
            "link {link:?} copies topic {name}; use the source's registry, or switch the link"
        ))
    } else if partitions != 1 {
        Some(format!(
            "topic {name} has {partitions} partitions; copy its records into a new one with 1 partition"
        ))
    } else if !is_only_compacted(topic, image) {
        Some(format!("topic {name} may delete schemas; set cleanup.policy=compact on the topic"))
    } else {
        None
    }
}

/// Refuses to enable the feature for a topic that could not be repaired afterwards.
pub(super) fn check_takeover(image: &Image) -> Result<(), ApiError> {
    let Some(reason) = schemas_topic_problem(image) else { return Ok(()) };
    let message = format!("feature {REGISTRY_VERSION} cannot be enabled: {reason}");
    Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message))
}

/// Refuses a configuration under which the registry's topic could lose records.
pub(super) fn check_configs(resource: &ConfigResource, image: &Image) -> Result<(), ApiError> {
    match resource.as_topic().and_then(|name| image.topic(&name)) {
        Some(topic) if !is_only_compacted(topic, image) => {
            check_not_registry_topic(&topic.name, "change cleanup.policy", image)
        }
        _ => Ok(()),
    }
}

/// An inherited policy does not count, because it changes with the brokers' default.
fn is_only_compacted(topic: &Topic, image: &Image) -> bool {
    let policy =
        image.configs().of_topic(&topic.name).and_then(|values| values.get("cleanup.policy"));
    policy.is_some_and(|policy| policy.split(',').all(|part| part.trim() == "compact"))
}
