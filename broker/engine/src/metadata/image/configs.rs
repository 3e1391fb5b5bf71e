//! The configuration in an image: the values that were set for topics, brokers, groups and client metrics.
//!
//! It contains only values that were set explicitly. The broker's own file and the defaults are handled in the crate `config`.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::TopicName;

use crate::metadata::config_resource::ConfigResource;
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{ConfigRecord, Record};

/// The values of one resource, by key.
pub type ConfigValues = BTreeMap<Arc<str>, Arc<str>>;

/// The configurations of all resources that have one. A resource without a value is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configs(ChunkedMap<ConfigResource, Arc<ConfigValues>>);

impl Configs {
    /// Returns the values that are set for this resource, or `None` if there are none.
    pub fn of(&self, resource: &ConfigResource) -> Option<&Arc<ConfigValues>> {
        self.0.get(resource)
    }

    /// Returns the values that are set for this topic, or `None` if there are none.
    pub fn of_topic(&self, topic: &TopicName) -> Option<&Arc<ConfigValues>> {
        self.of(&ConfigResource::topic(topic))
    }

    /// Returns the value of one key of one resource.
    pub fn value(&self, resource: &ConfigResource, key: &str) -> Option<&Arc<str>> {
        self.of(resource)?.get(key)
    }

    /// Returns all resources that have a configuration.
    pub fn iter(&self) -> impl Iterator<Item = (&ConfigResource, &Arc<ConfigValues>)> {
        self.0.iter()
    }

    pub(in crate::metadata) fn map(&self) -> &ChunkedMap<ConfigResource, Arc<ConfigValues>> {
        &self.0
    }

    pub(super) fn fold(&mut self, record: &ConfigRecord) {
        self.0.update(&record.resource, |values| match &record.value {
            Some(value) => values.insert(record.key.clone(), value.clone()),
            None => values.remove(&record.key),
        });
    }

    pub(super) fn forget_topic(&mut self, topic: &TopicName) {
        self.0.remove(&ConfigResource::topic(topic));
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (resource, values) in self.iter() {
            let rows = values.iter().map(|(key, value)| ConfigRecord {
                resource: resource.clone(),
                key: key.clone(),
                value: Some(value.clone()),
            });
            records.extend(rows.map(Record::from));
        }
    }
}
