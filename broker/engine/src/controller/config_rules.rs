//! The validation rules for configuration keys, which the host passes to the controller.

use std::fmt;
use std::sync::Arc;

use protocol::ConfigOperation;

use super::ApiError;
use crate::metadata::{ConfigResource, ConfigValues};

/// The rules of configuration keys. They must be pure: the same arguments always give the same
/// result.
pub trait ConfigRules: fmt::Debug + Send + Sync {
    /// Applies `change` to a key whose value is `current`. Returns the new value, or `None` if the
    /// key is unset. Errors name the key.
    fn apply(
        &self,
        resource: &ConfigResource,
        change: &ConfigChange,
        current: Option<&str>,
    ) -> Result<Option<Arc<str>>, ApiError>;

    /// Checks whether `values`, each valid on its own, are consistent as the whole configuration of
    /// `resource`.
    fn check(&self, resource: &ConfigResource, values: &ConfigValues) -> Result<(), ApiError>;

    /// Returns the keys that keep their values in `existing`, although a request sets these keys
    /// and values.
    fn pinned_by(&self, _existing: &ConfigValues, _set: &[(&str, &str)]) -> Vec<&'static str> {
        Vec::new()
    }

    /// Returns the settings of a topic that the controller needs.
    fn topic(&self, values: &ConfigValues) -> TopicRules;
}

/// A change to one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigChange {
    /// The key.
    pub key: Arc<str>,
    /// The operation.
    pub operation: ConfigOperation,
    /// The operand. DELETE has none.
    pub value: Option<Arc<str>>,
}

impl ConfigChange {
    /// Sets the key to this value.
    pub fn set(key: Arc<str>, value: Arc<str>) -> Self {
        Self { key, operation: ConfigOperation::Set, value: Some(value) }
    }
}

/// The settings of a topic on which the controller's decisions depend.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicRules {
    /// `unclean.leader.election.enable`: true if a replica that lacks acknowledged records may lead
    /// as a last resort.
    pub allows_unclean: bool,
    /// `min.insync.replicas`, if it is set.
    pub min_insync_replicas: Option<i32>,
    /// `deletion.protection`: true if the topic must not be deleted.
    pub is_protected: bool,
    /// `remote.storage.enable`: true if the topic may have records that only the object store has.
    pub is_tiered: bool,
    /// `remote.log.delete.on.disable`: true if those may be deleted when tiering is disabled.
    pub deletes_on_disable: bool,
}

/// Rules that accept everything, for tests and simulations that are not about configuration.
#[derive(Clone, Copy, Debug, Default)]
pub struct AnyConfig;

impl ConfigRules for AnyConfig {
    fn apply(
        &self,
        _: &ConfigResource,
        change: &ConfigChange,
        _: Option<&str>,
    ) -> Result<Option<Arc<str>>, ApiError> {
        Ok(change.value.clone().filter(|_| change.operation != ConfigOperation::Delete))
    }
    fn check(&self, _: &ConfigResource, _: &ConfigValues) -> Result<(), ApiError> {
        Ok(())
    }
    fn topic(&self, values: &ConfigValues) -> TopicRules {
        let is_set = |key| values.get(key).is_some_and(|value: &Arc<str>| &**value == "true");
        let min_insync_replicas =
            values.get("min.insync.replicas").and_then(|value| value.parse().ok());
        TopicRules {
            allows_unclean: is_set("unclean.leader.election.enable"),
            min_insync_replicas,
            is_protected: is_set("deletion.protection"),
            is_tiered: is_set("remote.storage.enable"),
            deletes_on_disable: is_set("remote.log.delete.on.disable"),
        }
    }
}
