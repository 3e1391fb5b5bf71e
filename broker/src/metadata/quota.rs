//! Quotas, as stored in metadata records.

use std::sync::Arc;

use super::codec::{CodecError, Field, Reader, enums, structs};

/// The entity that a quota applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaEntity {
    /// A user, a client, or a client of a user.
    Client(QuotaClient),
    /// All clients with an IP address (KIP-612).
    Address(EntityName),
    /// All clients of a topic.
    Topic(EntityName),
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

/// The rate that a quota limits.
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
}

impl QuotaKey {
    /// All keys.
    pub const ALL: [Self; 5] =
        [Self::Produced, Self::Fetched, Self::RequestTime, Self::Mutations, Self::Connections];

    /// Returns Kafka's name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Produced => "producer_byte_rate",
            Self::Fetched => "consumer_byte_rate",
            Self::RequestTime => "request_percentage",
            Self::Mutations => "controller_mutation_rate",
            Self::Connections => "connection_creation_rate",
        }
    }

    /// Returns the key with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.name() == name)
    }

    /// Returns whether such an entity can have this quota.
    pub const fn is_for(self, entity: &QuotaEntity) -> bool {
        match entity {
            QuotaEntity::Client(_) => !matches!(self, Self::Connections),
            QuotaEntity::Address(_) => matches!(self, Self::Connections),
            QuotaEntity::Topic(_) => matches!(self, Self::Produced | Self::Fetched),
        }
    }
}

/// A limit, stored as the bits of an `f64` so that it can implement `Eq`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota(u64);

impl Quota {
    /// Creates a limit per second.
    pub fn new(per_second: f64) -> Self {
        Self(per_second.to_bits())
    }

    /// Returns the limit per second.
    pub fn per_second(self) -> f64 {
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
