//! The settings of a topic or a group, as the cluster reports them.

use client::admin::{Admin, ConfigEntry, ConfigSource, Resource};
use client::error::Error;

/// All settings of one resource.
#[derive(Debug)]
pub(super) struct Settings(Vec<ConfigEntry>);

impl Settings {
    pub(super) async fn of(admin: &Admin, resource: Resource) -> Result<Self, Error> {
        admin.describe_configs_with_synonyms(&resource).await.map(Self)
    }

    /// Returns whether the cluster has this key.
    pub(super) fn has_key(&self, key: &str) -> bool {
        self.entry(key).is_some()
    }

    pub(super) fn value(&self, key: &str) -> Option<&str> {
        self.entry(key)?.value.as_deref()
    }

    pub(super) fn number(&self, key: &str) -> Option<i64> {
        self.value(key)?.parse().ok()
    }

    /// Returns the value that a user has set for a group.
    pub(super) fn own(&self, key: &str) -> Option<&str> {
        self.entry(key).filter(|entry| entry.source == ConfigSource::Group)?.value.as_deref()
    }

    fn entry(&self, key: &str) -> Option<&ConfigEntry> {
        self.0.iter().find(|entry| entry.name == key)
    }
}
