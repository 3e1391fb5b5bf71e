//! The configuration in an image: the values that were set for topics, brokers, groups and client
//! metrics.
//!
//! It contains only values that were set explicitly. The broker's own file and the defaults are
//! handled in the crate `config`.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::ids::TopicName;

use crate::metadata::config_resource::{ConfigResource, ResourceKind};
use crate::metadata::map::ChunkedMap;
use crate::metadata::record::{ConfigRecord, Record};

/// The values of one resource, by key.
pub type ConfigValues = BTreeMap<Arc<str>, Arc<str>>;

/// The configurations of all resources that have one. A resource without a value is absent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Configs {
    values: ChunkedMap<ConfigResource, Arc<ConfigValues>>,
    /// The sum of [`Self::weight`] for each kind of resource.
    weights: [usize; 4],
}

/// The memory of a value without its texts, if it is the only one of its resource.
const VALUE_BYTES: usize = 512;
/// The length up to which a value of a topic has no weight, because the topic itself takes more.
const SHORT_VALUE_BYTES: usize = 128;

impl Configs {
    /// The limit on [`Self::total_weight`]. Every node keeps all configurations in memory, and a
    /// group need not exist to have one.
    pub const WEIGHT_MAX: usize = 32 << 20;

    /// Returns the bytes with which a value counts toward the limit for its kind of resource. Each
    /// record repeats the name.
    fn weight(resource: &ConfigResource, key: &str, value: &str) -> usize {
        match resource.kind {
            ResourceKind::Broker => 0,
            ResourceKind::Topic => value.len().saturating_sub(SHORT_VALUE_BYTES),
            ResourceKind::Group | ResourceKind::ClientMetrics => {
                VALUE_BYTES + 2 * resource.name.len() + key.len() + value.len()
            }
        }
    }

    /// Returns the bytes that setting a value adds to [`Self::total_weight`].
    pub fn growth(&self, resource: &ConfigResource, key: &str, value: &str) -> usize {
        let known =
            self.value(resource, key).map_or(0, |old_value| Self::weight(resource, key, old_value));
        Self::weight(resource, key, value).saturating_sub(known)
    }

    /// Returns the weight of all values for this kind of resource, in bytes.
    pub fn total_weight(&self, kind: ResourceKind) -> usize {
        self.weights[kind as usize]
    }

    /// Returns the values that are set for this resource, or `None` if there are none.
    pub fn of(&self, resource: &ConfigResource) -> Option<&Arc<ConfigValues>> {
        self.values.get(resource)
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
        self.values.iter()
    }

    /// Returns the resources of one kind that have a configuration.
    pub fn resources(&self, kind: ResourceKind) -> impl Iterator<Item = &ConfigResource> {
        self.values.range(move |resource| resource.kind.cmp(&kind)).map(|(resource, _)| resource)
    }

    /// Returns the topics whose values differ from those in `old`.
    pub fn topics_changed_since(&self, old: &Self) -> Vec<TopicName> {
        use crate::metadata::Change::{Added, Changed, Removed};
        let changes = self.values.changes(&old.values, Arc::ptr_eq).into_iter();
        changes
            .filter_map(|(Added(resource, _) | Changed(resource, ..) | Removed(resource, _))| {
                resource.as_topic()
            })
            .collect()
    }

    pub(in crate::metadata) fn map(&self) -> &ChunkedMap<ConfigResource, Arc<ConfigValues>> {
        &self.values
    }

    pub(super) fn fold(&mut self, record: &ConfigRecord) {
        let weight = |value: &Arc<str>| Self::weight(&record.resource, &record.key, value);
        let replaced = self.value(&record.resource, &record.key).map_or(0, weight);
        let total = &mut self.weights[record.resource.kind as usize];
        *total = *total - replaced + record.value.as_ref().map_or(0, weight);
        self.values.update(&record.resource, |values| match &record.value {
            Some(value) => values.insert(record.key.clone(), value.clone()),
            None => values.remove(&record.key),
        });
    }

    pub(super) fn forget_topic(&mut self, topic: &TopicName) {
        let resource = ConfigResource::topic(topic);
        let values = self.values.remove(&resource).unwrap_or_default();
        let weights = values.iter().map(|(key, value)| Self::weight(&resource, key, value));
        self.weights[resource.kind as usize] -= weights.sum::<usize>();
    }

    pub(super) fn list(&self, records: &mut Vec<Record>) {
        for (resource, values) in self.iter() {
            let config_records = values.iter().map(|(key, value)| ConfigRecord {
                resource: resource.clone(),
                key: key.clone(),
                value: Some(value.clone()),
            });
            records.extend(config_records.map(Record::from));
        }
    }
}
