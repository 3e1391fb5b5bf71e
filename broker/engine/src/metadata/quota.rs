//! Quotas, as stored in metadata records.

use core::net::IpAddr;
use std::fmt;
use std::sync::Arc;

use super::codec::{CodecError, Field, Reader, enums, structs};

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";
const IP: &str = "ip";
const TOPIC: &str = "topic";

/// The entity that a quota applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaEntity {
    /// A user, a client, or a client of a user.
    Client(QuotaClient),
    /// All clients with an IP address (KIP-612).
    Address(EntityName),
    /// All clients of a topic. A name that ends with `*` stands for all topics with that prefix
    /// together.
    Topic(EntityName),
}

impl QuotaEntity {
    /// The types of an entity's parts, as Kafka names them. `topic` is a Sapwood extension.
    pub const TYPES: [&'static str; 4] = [USER, CLIENT_ID, IP, TOPIC];

    /// Returns the entity with these types and names. The error says why there is none.
    pub fn from_parts<'a>(
        parts: impl IntoIterator<Item = (&'a str, EntityName)>,
    ) -> Result<Self, String> {
        let mut user = None;
        let mut client_id = None;
        let mut address = None;
        let mut topic = None;
        for (kind, named) in parts {
            let slot = match kind {
                USER => &mut user,
                CLIENT_ID => &mut client_id,
                IP => &mut address,
                TOPIC => &mut topic,
                other => return Err(format!("unknown quota entity type {other:?}")),
            };
            if slot.replace(named).is_some() {
                return Err(format!("duplicate entity type {kind:?}"));
            }
        }
        match (user, client_id, address, topic) {
            (None, None, None, None) => Err("empty quota entity".into()),
            (user, client_id, None, None) => Ok(Self::Client(QuotaClient { user, client_id })),
            (None, None, Some(from), None) => normalize(from).map(Self::Address),
            (None, None, None, Some(topic)) => Ok(Self::Topic(topic)),
            _ => Err("ip and topic cannot be combined with other entity types".into()),
        }
    }

    /// Returns the prefix of the topics that share the quotas of this entity, if it is one.
    pub fn prefix(&self) -> Option<&str> {
        let Self::Topic(EntityName::Name(name)) = self else { return None };
        name.strip_suffix('*')
    }

    /// Returns the type and the name of each part.
    pub fn parts(&self) -> Vec<(&'static str, &EntityName)> {
        match self {
            Self::Client(QuotaClient { user, client_id }) => {
                let user = user.as_ref().map(|named| (USER, named));
                let client = client_id.as_ref().map(|named| (CLIENT_ID, named));
                user.into_iter().chain(client).collect()
            }
            Self::Address(named) => vec![(IP, named)],
            Self::Topic(named) => vec![(TOPIC, named)],
        }
    }
}

impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.parts().into_iter().map(|(kind, name)| match name {
            EntityName::Default => format!("the default {kind}"),
            EntityName::Name(name) => format!("{kind} {name:?}"),
        });
        f.write_str(&parts.collect::<Vec<_>>().join(" with "))
    }
}

/// Normalizes an IP address to the form in which connections are looked up.
fn normalize(address: EntityName) -> Result<EntityName, String> {
    let EntityName::Name(text) = address else { return Ok(address) };
    let parsed = text.parse::<IpAddr>().map_err(|_| format!("invalid IP address {text:?}"))?;
    Ok(EntityName::Name(parsed.to_canonical().to_string().into()))
}

/// A user, a client, or a client of a user.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuotaClient {
    /// The user.
    pub user: Option<EntityName>,
    /// The client id.
    pub client_id: Option<EntityName>,
}

/// The name of a quota entity, or the default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EntityName {
    /// The default, for all entities without a quota of their own.
    Default,
    /// The entity with this name.
    Name(Arc<str>),
}

/// The quantity that a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaKey {
    /// Bytes produced per second.
    Produced,
    /// Bytes fetched per second.
    Fetched,
    /// The CPU time of requests, in percent (KIP-124).
    RequestTime,
    /// Partitions created and deleted per second (KIP-599).
    Mutations,
    /// Connections opened per second (KIP-612).
    Connections,
    /// The bytes of topics on the disks of a broker.
    Storage,
    /// The partitions of topics.
    Partitions,
}

impl QuotaKey {
    /// All keys.
    pub const ALL: [Self; 7] = [
        Self::Produced,
        Self::Fetched,
        Self::RequestTime,
        Self::Mutations,
        Self::Connections,
        Self::Storage,
        Self::Partitions,
    ];

    /// Returns the name, which is Kafka's unless only Sapwood has the quota.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Produced => "producer_byte_rate",
            Self::Fetched => "consumer_byte_rate",
            Self::RequestTime => "request_percentage",
            Self::Mutations => "controller_mutation_rate",
            Self::Connections => "connection_creation_rate",
            Self::Storage => "storage_bytes",
            Self::Partitions => "partitions",
        }
    }

    /// Returns the key with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.name() == name)
    }

    /// Returns whether such an entity can have this quota.
    pub const fn is_for(self, entity: &QuotaEntity) -> bool {
        match entity {
            QuotaEntity::Client(_) => !matches!(self, Self::Connections) && !self.is_amount(),
            QuotaEntity::Address(_) => matches!(self, Self::Connections),
            QuotaEntity::Topic(_) => {
                matches!(self, Self::Produced | Self::Fetched) || self.is_amount()
            }
        }
    }

    /// Returns whether it limits an amount instead of a rate.
    pub const fn is_amount(self) -> bool {
        matches!(self, Self::Storage | Self::Partitions)
    }
}

/// A limit, stored as the bits of an `f64` so that it can implement `Eq`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota(u64);

impl Quota {
    /// Creates a limit.
    pub fn new(limit: f64) -> Self {
        Self(limit.to_bits())
    }

    /// Returns the limit. That of a rate is per second.
    pub fn limit(self) -> f64 {
        f64::from_bits(self.0)
    }
}

structs! {
    QuotaClient { user, client_id }
}

enums! {
    QuotaEntity: "unknown quota entity" {
        0 => Client(it),
        1 => Address(it),
        2 => Topic(it),
    }
    EntityName: "unknown quota entity name" {
        0 => Default,
        1 => Name(it),
    }
    QuotaKey: "unknown quota key" {
        1 => Produced,
        2 => Fetched,
        3 => RequestTime,
        4 => Mutations,
        5 => Connections,
        6 => Storage,
        7 => Partitions,
    }
}

impl Field for Quota {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, CodecError> {
        u64::take(input).map(Self)
    }
}
