//! The controller's rules for valid configurations, implemented with the key definitions in
//! `config`.

use std::sync::Arc;

use arc_swap::ArcSwap;
use config::alter::{self, AlterError};
use config::{DelegatingKey, Grant, Settings, Target};
use engine::controller::{ApiError, ConfigChange, ConfigRules, TopicRules};
use engine::metadata::{ConfigResource, ConfigValues, ResourceKind};

/// Validates changes against this release's key definitions and this broker's settings.
#[derive(Debug)]
pub(super) struct KeyDefinitionRules(pub(super) Arc<ArcSwap<Settings>>);

/// Returns the kind of configuration that a resource has.
pub fn target(resource: &ConfigResource) -> Target {
    match resource.kind {
        ResourceKind::Topic => Target::Topic,
        ResourceKind::Broker if resource.name.is_empty() => Target::EveryBroker,
        ResourceKind::Broker => Target::Broker,
        ResourceKind::Group => Target::Group,
        ResourceKind::ClientMetrics => Target::ClientMetrics,
    }
}

impl ConfigRules for KeyDefinitionRules {
    fn apply(
        &self,
        resource: &ConfigResource,
        change: &ConfigChange,
        current: Option<&str>,
    ) -> Result<Option<Arc<str>>, ApiError> {
        let settings = self.0.load();
        let target = target(resource);
        let ConfigChange { key, operation, value } = change;
        if target == Target::Group && Grant::is_key(key) {
            // A broker has added it: the handlers refuse or replace the values of clients.
            let grant =
                value.as_deref().map(|text| text.strip_prefix(Grant::TAKEOVER).unwrap_or(text));
            return Ok(grant.map(Arc::from));
        }
        alter::apply(settings.layers(), target, key, *operation, current, value.as_deref())
            .map(|value| value.map(Arc::from))
            .map_err(|error| refusal(&error))
    }

    fn check(&self, resource: &ConfigResource, values: &ConfigValues) -> Result<(), ApiError> {
        let checked = match target(resource) {
            Target::Topic => alter::check_together(&resource.name, values, self.0.load().broker()),
            Target::Group => alter::check_group_together(values, self.0.load().broker()),
            _ => Ok(()),
        };
        checked.map_err(|error| refusal(&error))
    }

    /// Writing an unchanged value leaves its grant alone, because tools send back the values that
    /// they have read.
    fn pinned_by(&self, current: &ConfigValues, set: &[(&str, &str)]) -> Vec<&'static str> {
        let new = |key: &str| set.iter().find(|(name, _)| *name == key).map(|(_, value)| *value);
        let is_pinned = |key: &DelegatingKey| {
            let is_unchanged = current
                .get(key.name)
                .zip(new(key.name))
                .is_some_and(|(old, new)| key.is_same(old, new));
            let is_taken_over =
                new(key.grant).is_some_and(|value| value.starts_with(Grant::TAKEOVER));
            is_unchanged && current.contains_key(key.grant) && !is_taken_over
        };
        DelegatingKey::ALL.into_iter().filter(is_pinned).map(|key| key.grant).collect()
    }

    fn topic(&self, values: &ConfigValues) -> TopicRules {
        let config = self.0.load().topic(values);
        TopicRules {
            allows_unclean: config.unclean_leader_election_enable,
            min_insync_replicas: config.min_insync_replicas,
            is_protected: config.deletion_protection,
            is_tiered: config.remote_storage_enable,
            deletes_on_disable: config.remote_log_delete_on_disable,
        }
    }
}

fn refusal(error: &AlterError) -> ApiError {
    ApiError::new(error.code(), error.to_string())
}
