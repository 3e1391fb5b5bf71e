//! Users and their permissions, as stored in metadata records.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;

use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::sasl::scram::{Keys, ScramHash};

use super::codec::{codes, structs};

/// A credential that verifies a password (RFC 5802). The password cannot be recovered from it.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// The salt of the password.
    pub salt: Vec<u8>,
    /// The number of iterations.
    pub iterations: u32,
    /// The resulting keys.
    pub keys: Keys,
}

impl ScramCredential {
    /// The accepted iteration counts, as in Kafka: fewer would be too weak, and more would keep
    /// brokers busy.
    pub const ITERATIONS: RangeInclusive<i32> = 4_096..=16_384;
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// A delegation token (KIP-48), which lets a client authenticate as the token's owner for a limited
/// time. Its secret is not stored, but derived from its id and a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DelegationToken {
    /// The principal that the token authenticates, such as `User:ada`.
    pub owner: Arc<str>,
    /// The principal that requested the token.
    pub requester: Arc<str>,
    /// The principals that may renew the token, besides the owner and the requester.
    pub renewers: Vec<Arc<str>>,
    /// The issue time, in milliseconds since 1970.
    pub issued: i64,
    /// The expiry time.
    pub until: i64,
    /// The latest possible expiry time.
    pub latest: i64,
}

/// The resources that an entry applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ResourcePattern {
    /// The resource type.
    pub resource: ResourceType,
    /// The type of the pattern: literal or prefixed.
    pub pattern: PatternType,
    /// The name, or its prefix.
    pub name: Arc<str>,
}

impl ResourcePattern {
    /// Returns a pattern for one name.
    pub fn literal(resource: ResourceType, name: &str) -> Self {
        Self { resource, pattern: PatternType::Literal, name: name.into() }
    }

    /// Returns a pattern for all names with this prefix.
    pub fn prefixed(resource: ResourceType, name: &str) -> Self {
        Self { resource, pattern: PatternType::Prefixed, name: name.into() }
    }
}

/// An entry of the access control lists, which allows or denies an operation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AclEntry {
    /// The principal: `User:ada`, or `User:*` for all users.
    pub principal: Arc<str>,
    /// The client's host: an address, a range of addresses, or `*`.
    pub host: Arc<str>,
    /// The operation.
    pub operation: Operation,
    /// The permission: allow or deny.
    pub permission: Permission,
}

structs! {
    ScramCredential { salt, iterations, keys }
    DelegationToken { owner, requester, renewers, issued, until, latest }
    Keys { stored, server }
    ResourcePattern { resource, pattern, name }
    AclEntry { principal, host, operation, permission }
}

codes! {
    ScramHash: "unknown hash function"
    ResourceType: "unknown resource type"
    PatternType: "unknown pattern type"
    Operation: "unknown operation"
    Permission: "unknown permission"
}
