//! Configuration resources: topics, brokers, groups and client metrics subscriptions.

use std::sync::Arc;

use protocol::ConfigResourceKind;
use protocol::ids::{NodeId, TopicName};
use serde::{Deserialize, Serialize};

use super::codec::{codes, structs};

/// The owner of a configuration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize, Serialize)]
pub struct ConfigResource {
    /// The kind of resource.
    pub kind: ResourceKind,
    /// The name. For a broker, it is the id; the empty name means all brokers.
    pub name: Arc<str>,
}

impl ConfigResource {
    /// The maximum length of the name of a new resource, in bytes.
    pub const NAME_LENGTH_MAX: usize = 1024;

    /// Returns the resource of a topic.
    pub fn topic(name: &TopicName) -> Self {
        Self { kind: ResourceKind::Topic, name: name.as_str().into() }
    }

    /// Returns the name of the topic, if this is one.
    pub fn as_topic(&self) -> Option<TopicName> {
        match self.kind {
            ResourceKind::Topic => TopicName::new(&self.name).ok(),
            _ => None,
        }
    }

    /// Returns the resource with one broker's dynamic configuration.
    pub fn broker(id: NodeId) -> Self {
        Self { kind: ResourceKind::Broker, name: id.to_string().into() }
    }

    /// Returns the resource with the dynamic configuration of all brokers.
    pub fn all_brokers() -> Self {
        Self { kind: ResourceKind::Broker, name: "".into() }
    }

    /// Returns the resource of a consumer group (KIP-848).
    pub fn group(name: &str) -> Self {
        Self { kind: ResourceKind::Group, name: name.into() }
    }
}

structs! {
    ConfigResource { kind, name }
}

codes! {
    ResourceKind: "unknown configuration resource type"
}

/// The kinds of resources whose configuration the cluster stores. Loggers are not among them: a log
/// level belongs to a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize, Serialize)]
pub enum ResourceKind {
    /// A topic.
    Topic,
    /// A broker, or all of them.
    Broker,
    /// A subscription to client metrics (KIP-714).
    ClientMetrics,
    /// A consumer group (KIP-848).
    Group,
}

impl ResourceKind {
    /// Returns the kind with this number in the protocol.
    pub const fn from_code(code: i8) -> Option<Self> {
        match ConfigResourceKind::from_code(code) {
            Some(ConfigResourceKind::Topic) => Some(Self::Topic),
            Some(ConfigResourceKind::Broker) => Some(Self::Broker),
            Some(ConfigResourceKind::ClientMetrics) => Some(Self::ClientMetrics),
            Some(ConfigResourceKind::Group) => Some(Self::Group),
            Some(ConfigResourceKind::BrokerLogger) | None => None,
        }
    }

    /// Returns the code of this kind, which is the same in Kafka's protocol and in the metadata
    /// log.
    pub const fn code(self) -> i8 {
        let kind = match self {
            Self::Topic => ConfigResourceKind::Topic,
            Self::Broker => ConfigResourceKind::Broker,
            Self::ClientMetrics => ConfigResourceKind::ClientMetrics,
            Self::Group => ConfigResourceKind::Group,
        };
        kind.code()
    }
}
