//! The topic of the schema registry. It is an ordinary topic until the brokers take it over,
//! because another registry may use it.

use protocol::ids::TopicName;

use super::Image;
use crate::metadata::REGISTRY_VERSION;

impl Image {
    /// Returns whether a topic is `_schemas`, and only the brokers may change it. A link's copy
    /// belongs to its source.
    pub fn is_registry_topic(&self, name: &str) -> bool {
        name == TopicName::SCHEMAS
            && self.features().level(REGISTRY_VERSION) > 0
            && self.topic(name).is_some_and(|topic| !self.links().is_copy(topic.id))
    }

    /// Returns whether a topic has the brokers' own state. Such a topic is written and replicated
    /// on a full disk too.
    pub fn is_own_topic(&self, name: &TopicName) -> bool {
        name.is_internal() || self.is_registry_topic(name)
    }
}
