//! The enumerations of access control lists (KIP-140, KIP-290).

use core::net::IpAddr;
use std::fmt;

use crate::enums::wire_enum;

wire_enum! {
    /// The type of a resource.
    ResourceType: i8 {
        /// A topic.
        Topic = 2,
        /// A group.
        Group = 3,
        /// The cluster itself, whose only name is [`CLUSTER_NAME`].
        Cluster = 4,
        /// A transactional id.
        TransactionalId = 5,
        /// A delegation token.
        DelegationToken = 6,
        /// A user.
        User = 7,
    }
}

wire_enum! {
    /// The way in which an entry matches resource names.
    PatternType: i8 {
        /// The exact name; `*` matches all names.
        Literal = 3,
        /// All names that begin with this prefix.
        Prefixed = 4,
    }
}

wire_enum! {
    /// An operation on a resource.
    Operation: i8 {
        /// All operations.
        All = 2,
        /// Read records, or join a group.
        Read = 3,
        /// Write records.
        Write = 4,
        /// Create the resource.
        Create = 5,
        /// Delete the resource, or its records.
        Delete = 6,
        /// Change the resource.
        Alter = 7,
        /// See that the resource exists, and its state.
        Describe = 8,
        /// Operations between brokers.
        ClusterAction = 9,
        /// See the configuration.
        DescribeConfigs = 10,
        /// Change the configuration.
        AlterConfigs = 11,
        /// Write as an idempotent producer. Permission to write to any topic implies it (KIP-679).
        IdempotentWrite = 12,
        /// Create delegation tokens for a user.
        CreateTokens = 13,
        /// See the delegation tokens of a user.
        DescribeTokens = 14,
        /// Prepare a transaction whose outcome another system decides (KIP-939).
        TwoPhaseCommit = 15,
    }
}

wire_enum! {
    /// The effect of an entry.
    Permission: i8 {
        /// Deny the operation. This overrides all other entries.
        Deny = 2,
        /// Allow the operation.
        Allow = 3,
    }
}

/// Defines the names that Kafka's tools use.
macro_rules! names {
    ($($name:ident { $($variant:ident => $text:literal,)+ })+) => {
        $(impl $name {
            /// Returns the name, in upper case.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }

            /// Returns the variant with this name. Case, underscores and dashes do not matter.
            pub fn from_name(name: &str) -> Option<Self> {
                let plain = |name: &str| name.replace(['_', '-'], "").to_ascii_uppercase();
                let wanted = plain(name);
                Self::ALL.iter().copied().find(|one| plain(one.name()) == wanted)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        })+
    };
}

names! {
    ResourceType {
        Topic => "TOPIC",
        Group => "GROUP",
        Cluster => "CLUSTER",
        TransactionalId => "TRANSACTIONAL_ID",
        DelegationToken => "DELEGATION_TOKEN",
        User => "USER",
    }
    PatternType {
        Literal => "LITERAL",
        Prefixed => "PREFIXED",
    }
    Operation {
        All => "ALL",
        Read => "READ",
        Write => "WRITE",
        Create => "CREATE",
        Delete => "DELETE",
        Alter => "ALTER",
        Describe => "DESCRIBE",
        ClusterAction => "CLUSTER_ACTION",
        DescribeConfigs => "DESCRIBE_CONFIGS",
        AlterConfigs => "ALTER_CONFIGS",
        IdempotentWrite => "IDEMPOTENT_WRITE",
        CreateTokens => "CREATE_TOKENS",
        DescribeTokens => "DESCRIBE_TOKENS",
        TwoPhaseCommit => "TWO_PHASE_COMMIT",
    }
    Permission {
        Deny => "DENY",
        Allow => "ALLOW",
    }
}

impl ResourceType {
    /// Returns the operations that this type of resource supports.
    pub const fn operations(self) -> &'static [Operation] {
        use Operation as O;
        match self {
            Self::Topic => &[
                O::All,
                O::Read,
                O::Write,
                O::Create,
                O::Delete,
                O::Alter,
                O::Describe,
                O::DescribeConfigs,
                O::AlterConfigs,
            ],
            Self::Group => {
                &[O::All, O::Read, O::Delete, O::Describe, O::DescribeConfigs, O::AlterConfigs]
            }
            Self::Cluster => &[
                O::All,
                O::Create,
                O::Alter,
                O::Describe,
                O::ClusterAction,
                O::DescribeConfigs,
                O::AlterConfigs,
                O::IdempotentWrite,
            ],
            Self::TransactionalId => &[O::All, O::Describe, O::Write, O::TwoPhaseCommit],
            Self::DelegationToken => &[O::All, O::Describe],
            Self::User => &[O::All, O::CreateTokens, O::DescribeTokens],
        }
    }
}

/// The name of the only resource of type `CLUSTER`.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The name, host or principal that matches everything.
pub const ANY: &str = "*";

/// The principal that matches every user.
pub const ANY_USER: &str = "User:*";

/// Returns whether the host of an entry is valid. Text with a slash must be a range of IP addresses
/// (KIP-1276).
pub fn is_host(host: &str) -> bool {
    let Some((address, bits)) = host.split_once('/') else { return !host.is_empty() };
    let bits_max = match address.parse() {
        Ok(IpAddr::V4(_)) => 32,
        Ok(IpAddr::V6(_)) => 128,
        Err(_) => return false,
    };
    bits.parse::<u8>().is_ok_and(|bits| bits <= bits_max)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_parsed_in_common_spellings() {
        assert_eq!(Operation::from_name("DescribeConfigs"), Some(Operation::DescribeConfigs));
        assert_eq!(Operation::from_name("describe-configs"), Some(Operation::DescribeConfigs));
        assert_eq!(
            ResourceType::from_name("transactional_id"),
            Some(ResourceType::TransactionalId)
        );
        assert_eq!(Permission::from_name("maybe"), None);
    }
}
