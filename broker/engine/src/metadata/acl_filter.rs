//! A filter for the entries of access control lists.

use std::sync::Arc;

use protocol::acl::{ANY, Operation, PatternType, Permission, ResourceType};

use super::codec::{enums, structs};
use super::security::{AclEntry, ResourcePattern};

/// A filter that selects ACL entries. A field that is `None` matches everything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclFilter {
    /// The resource type.
    pub resource: Option<ResourceType>,
    /// The resource name.
    pub name: Option<Arc<str>>,
    /// The way in which `name` is matched against resource patterns.
    pub pattern: PatternFilter,
    /// The principal.
    pub principal: Option<Arc<str>>,
    /// The host.
    pub host: Option<Arc<str>>,
    /// The operation.
    pub operation: Option<Operation>,
    /// The permission: allow or deny.
    pub permission: Option<Permission>,
}

/// Determines which resource patterns match the name in a filter (KIP-290).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatternFilter {
    /// Patterns with exactly this name, literal or prefixed.
    Any,
    /// All patterns that apply to the resource with this name.
    Match,
    /// Literal patterns with this name.
    Literal,
    /// Prefixed patterns with this name.
    Prefixed,
}

structs! {
    AclFilter { resource, name, pattern, principal, host, operation, permission }
}

enums! {
    PatternFilter: "unknown ACL pattern filter" {
        1 => Any,
        2 => Match,
        3 => Literal,
        4 => Prefixed,
    }
}

impl PatternFilter {
    /// Returns the variant for a code in Kafka's protocol.
    pub const fn from_code(code: i8) -> Option<Self> {
        match code {
            1 => Some(Self::Any),
            2 => Some(Self::Match),
            3 => Some(Self::Literal),
            4 => Some(Self::Prefixed),
            _ => None,
        }
    }

    fn matches(self, name: &str, pattern: &ResourcePattern) -> bool {
        let is_same = *pattern.name == *name;
        let found = &*pattern.name;
        match (self, pattern.pattern) {
            (Self::Any, _)
            | (Self::Literal, PatternType::Literal)
            | (Self::Prefixed, PatternType::Prefixed) => is_same,
            (Self::Match, PatternType::Literal) => is_same || found == ANY,
            (Self::Match, PatternType::Prefixed) => name.starts_with(found),
            (Self::Literal, PatternType::Prefixed) | (Self::Prefixed, PatternType::Literal) => {
                false
            }
        }
    }

    fn matches_type(self, pattern: PatternType) -> bool {
        match self {
            Self::Any | Self::Match => true,
            Self::Literal => pattern == PatternType::Literal,
            Self::Prefixed => pattern == PatternType::Prefixed,
        }
    }
}

impl AclFilter {
    /// Returns whether entries of this pattern may match.
    pub fn matches_pattern(&self, pattern: &ResourcePattern) -> bool {
        let matches_name = match &self.name {
            Some(name) => self.pattern.matches(name, pattern),
            None => self.pattern.matches_type(pattern.pattern),
        };
        matches_name && self.resource.is_none_or(|wanted| wanted == pattern.resource)
    }

    /// Returns whether this entry matches, provided that its pattern does.
    pub fn matches_entry(&self, entry: &AclEntry) -> bool {
        let is =
            |wanted: &Option<Arc<str>>, found| wanted.as_ref().is_none_or(|text| text == found);
        is(&self.principal, &entry.principal)
            && is(&self.host, &entry.host)
            && self.operation.is_none_or(|wanted| wanted == entry.operation)
            && self.permission.is_none_or(|wanted| wanted == entry.permission)
    }
}
