//! Dynamic configuration of topics, brokers, groups and client metrics.
//!
//! The meaning of the keys is defined elsewhere: [`super::ConfigRules`], implemented by `config`,
//! computes the result of a change, and checks whether the keys of a resource are consistent. The
//! controller has to call it, because APPEND and SUBTRACT depend on the current state.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ids::NodeId;
use protocol::{ConfigOperation, ErrorCode};

use super::config_rules::ConfigChange;
use super::draft::Draft;
use super::link_copies::check_copied_configs;
use super::{ApiError, Controller, Duplicates};
use crate::metadata::codec::structs;
use crate::metadata::{ConfigRecord, ConfigResource, ConfigValues, Configs, ResourceKind};

/// A key and its value in a request. A missing value is rejected.
pub type KeyValue = (Arc<str>, Option<Arc<str>>);

/// A request to replace the configuration of resources. Keys that it does not contain are reset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterConfigs {
    /// The resources and all their values.
    pub resources: Vec<(ConfigResource, Vec<KeyValue>)>,
    /// True to validate the request without applying it.
    pub validate_only: bool,
}

/// A request to change the configuration of resources key by key (KIP-339).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IncrementalAlterConfigs {
    /// The resources and their changes.
    pub resources: Vec<(ConfigResource, Vec<ConfigChange>)>,
    /// True to validate the request without applying it.
    pub validate_only: bool,
}

structs! {
    AlterConfigs { resources, validate_only }
    ConfigChange { key, operation, value }
    IncrementalAlterConfigs { resources, validate_only }
}

impl Controller {
    pub(super) fn alter_configs(
        &self,
        request: AlterConfigs,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let AlterConfigs { resources, validate_only } = request;
        let duplicates = Duplicates::among(resources.iter().map(|(resource, _)| resource));
        let replace = |(resource, values): (ConfigResource, Vec<_>)| {
            duplicates.check(&resource, || describe(&resource))?;
            draft.attempt(validate_only, |draft| self.replace(&resource, values, draft))
        };
        resources.into_iter().map(replace).collect()
    }

    fn replace(
        &self,
        resource: &ConfigResource,
        values: Vec<KeyValue>,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        check_exists(resource, draft)?;
        let before = current_values(resource, draft);
        let wanted: BTreeSet<Arc<str>> = values.iter().map(|(key, _)| key.clone()).collect();
        let given = values.iter().filter_map(|(key, value)| Some((&**key, value.as_deref()?)));
        let pinned: BTreeSet<&str> =
            self.rules.pinned_by(&before, &Vec::from_iter(given)).into_iter().collect();
        let is_pinned = |key: &str| pinned.contains(key);
        for key in before.keys().filter(|key| !wanted.contains(*key) && !is_pinned(key)) {
            set(resource, key, None, draft);
        }
        let duplicates = Duplicates::among(values.iter().map(|(key, _)| key));
        for (key, value) in values {
            duplicates.check(&key, || format!("configuration key {key}"))?;
            let value = value.ok_or_else(|| no_value(&key))?;
            if !is_pinned(&key) {
                self.change_config(resource, &ConfigChange::set(key, value), draft)?;
            }
        }
        check_copied_configs(resource, &before, &current_values(resource, draft), draft.image())?;
        super::remote::remove_logs_if_tiering_disabled(resource, &before, draft)?;
        self.check_configs(resource, draft)
    }

    pub(super) fn incremental_alter_configs(
        &self,
        request: IncrementalAlterConfigs,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let IncrementalAlterConfigs { resources, validate_only } = request;
        let duplicates = Duplicates::among(resources.iter().map(|(resource, _)| resource));
        let change = |(resource, changes): (ConfigResource, Vec<ConfigChange>)| {
            duplicates.check(&resource, || describe(&resource))?;
            draft.attempt(validate_only, |draft| self.change(&resource, &changes, draft))
        };
        resources.into_iter().map(change).collect()
    }

    fn change(
        &self,
        resource: &ConfigResource,
        changes: &[ConfigChange],
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        check_exists(resource, draft)?;
        let before = current_values(resource, draft);
        let duplicates = Duplicates::among(changes.iter().map(|change| &change.key));
        let given = changes
            .iter()
            .filter(|change| change.operation == ConfigOperation::Set)
            .filter_map(|change| Some((&*change.key, change.value.as_deref()?)));
        let pinned: BTreeSet<&str> =
            self.rules.pinned_by(&before, &Vec::from_iter(given)).into_iter().collect();
        for change in changes {
            duplicates.check(&change.key, || format!("configuration key {}", change.key))?;
            if change.value.is_none() && change.operation != ConfigOperation::Delete {
                return Err(no_value(&change.key));
            }
            if !pinned.contains(&*change.key) {
                self.change_config(resource, change, draft)?;
            }
        }
        check_copied_configs(resource, &before, &current_values(resource, draft), draft.image())?;
        super::remote::remove_logs_if_tiering_disabled(resource, &before, draft)?;
        self.check_configs(resource, draft)
    }

    /// Changes one key. Consistency with the other keys is checked after all changes.
    pub(super) fn change_config(
        &self,
        resource: &ConfigResource,
        change: &ConfigChange,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        if let Some(value) = &change.value {
            check_length(&change.key, value)?;
        }
        let current = draft.image().configs().value(resource, &change.key).cloned();
        let value = self.rules.apply(resource, change, current.as_deref())?;
        if let Some(value) = &value {
            check_length(&change.key, value)?;
        }
        if let Some(value) = &value {
            check_size_limit(resource, &change.key, value, draft.image().configs())?;
        }
        set(resource, &change.key, value, draft);
        Ok(())
    }

    /// Checks whether the resource's keys are consistent in the draft.
    pub(super) fn check_configs(
        &self,
        resource: &ConfigResource,
        draft: &Draft,
    ) -> Result<(), ApiError> {
        let values = current_values(resource, draft);
        super::schemas::check_configs(resource, draft.image())?;
        self.rules.check(resource, &values)
    }
}

/// The maximum length of a value: the longest string that Kafka clients can decode.
const VALUE_BYTES_MAX: usize = i16::MAX as usize;

fn check_length(key: &str, value: &str) -> Result<(), ApiError> {
    if value.len() <= VALUE_BYTES_MAX {
        return Ok(());
    }
    let message =
        format!("the value of {key} has {} bytes; the maximum is {VALUE_BYTES_MAX}", value.len());
    Err(ApiError::new(ErrorCode::InvalidConfig, message))
}

/// Refuses a value that makes the metadata too large. Existing values may always shrink.
fn check_size_limit(
    resource: &ConfigResource,
    key: &str,
    value: &str,
    configs: &Configs,
) -> Result<(), ApiError> {
    let ConfigResource { kind, name } = resource;
    let length_max = ConfigResource::NAME_LENGTH_MAX;
    if name.len() > length_max && configs.of(resource).is_none() {
        let message = format!("the name has {} bytes; the maximum is {length_max}", name.len());
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    let more = configs.growth(resource, key, value);
    if more == 0 || configs.total_weight(*kind) + more <= Configs::WEIGHT_MAX {
        return Ok(());
    }
    let message = format!(
        "the configurations of type {kind:?} would take more than {} bytes; delete those that are no longer needed",
        Configs::WEIGHT_MAX
    );
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

fn current_values(resource: &ConfigResource, draft: &Draft) -> Arc<ConfigValues> {
    draft.image().configs().of(resource).cloned().unwrap_or_default()
}

/// Sets the key's value, if it differs from the current one.
fn set(resource: &ConfigResource, key: &Arc<str>, value: Option<Arc<str>>, draft: &mut Draft) {
    if draft.image().configs().value(resource, key) != value.as_ref() {
        draft.add(ConfigRecord { resource: resource.clone(), key: key.clone(), value });
        if let Some(topic) = resource.as_topic().filter(|_| **key == *"retention.ms") {
            super::deletions::resume_retention(&topic, draft);
        }
    }
}

fn check_exists(resource: &ConfigResource, draft: &Draft) -> Result<(), ApiError> {
    let image = draft.image();
    let name = &*resource.name;
    let refuse = |code, message: String| Err(ApiError::new(code, message));
    match resource.kind {
        ResourceKind::Broker if name.is_empty() => Ok(()),
        _ if name.is_empty() => {
            refuse(ErrorCode::InvalidRequest, "the resource name is empty".into())
        }
        ResourceKind::Topic if image.topic(name).is_none() => {
            refuse(ErrorCode::UnknownTopicOrPartition, format!("topic {name:?} does not exist"))
        }
        ResourceKind::Broker => match name.parse().map(NodeId) {
            Ok(id) if image.brokers().get(id).is_some() => Ok(()),
            Ok(id) => {
                refuse(ErrorCode::BrokerIdNotRegistered, format!("broker {id} does not exist"))
            }
            Err(_) => refuse(ErrorCode::InvalidRequest, format!("invalid broker id {name:?}")),
        },
        _ => Ok(()),
    }
}

fn no_value(key: &str) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, format!("configuration key {key} has no value"))
}

/// Returns the resource's name for error messages.
fn describe(resource: &ConfigResource) -> String {
    format!("{:?} {:?}", resource.kind, resource.name)
}
