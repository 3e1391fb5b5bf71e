//! The authorizer: checks operations against access control lists (KIP-11, KIP-290).
//!
//! 1. Super users may do everything.
//! 2. A matching deny entry overrides every allow entry.
//! 3. An allow entry permits its operation. Read, Write, Delete and Alter imply Describe, and
//!    AlterConfigs implies DescribeConfigs.
//! 4. A resource without any entry is open to everyone if `allow.everyone.if.no.acl.found` is set.

use std::collections::BTreeSet;

use config::Authorization;
use core::net::IpAddr;
use engine::metadata::{AclEntry, Acls, ResourcePattern};
use protocol::acl::{ANY, ANY_USER, CLUSTER_NAME, Operation, Permission, ResourceType};

/// The requester of an operation.
#[derive(Clone, Copy, Debug)]
pub struct Requester<'a> {
    /// The principal, such as `User:ada`.
    pub principal: &'a str,
    /// The client's address.
    pub host: IpAddr,
}

/// Decides from the access control lists whether a principal may perform an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authorizer {
    super_users: BTreeSet<String>,
    allows_without_acl: bool,
}

impl Authorizer {
    /// Returns the configured authorizer, if there is one.
    pub fn of(config: &Authorization) -> Option<Self> {
        let is_wanted = !config.authorizer_class_name.is_empty();
        is_wanted.then(|| Self {
            super_users: config.super_users().map(str::to_owned).collect(),
            allows_without_acl: config.allow_everyone_if_no_acl_found,
        })
    }

    /// Returns whether `requester` may perform the operation on a resource.
    pub fn allows(
        &self,
        acls: &Acls,
        requester: Requester<'_>,
        operation: Operation,
        (resource, name): (ResourceType, &str),
    ) -> bool {
        if self.super_users.contains(requester.principal) {
            return true;
        }
        let mut has_acl = false;
        let mut is_allowed = false;
        for (_, entries) in acls.applicable_to(resource, name) {
            has_acl = true;
            let own = entries.range(Some(requester.principal)).chain(entries.range(Some(ANY_USER)));
            for entry in own.filter(|entry| covers_host(entry, requester.host)) {
                match entry.permission {
                    Permission::Deny if covers(entry.operation, operation) => return false,
                    Permission::Allow => is_allowed |= allows(entry.operation, operation),
                    Permission::Deny => {}
                }
            }
        }
        is_allowed || (!has_acl && self.allows_without_acl)
    }

    /// Returns whether an entry denies the operation, which no other entry can then allow.
    pub(crate) fn has_deny_entry(
        acls: &Acls,
        requester: Requester<'_>,
        operation: Operation,
        (resource, name): (ResourceType, &str),
    ) -> bool {
        acls.applicable_to(resource, name).any(|(_, entries)| {
            let mut own =
                entries.range(Some(requester.principal)).chain(entries.range(Some(ANY_USER)));
            own.any(|entry| {
                entry.permission == Permission::Deny
                    && covers(entry.operation, operation)
                    && covers_host(entry, requester.host)
            })
        })
    }

    /// Returns whether the principal is in `super.users`.
    pub fn is_super_user(&self, principal: &str) -> bool {
        self.super_users.contains(principal)
    }

    /// Returns whether `requester` may send inter-node messages, which can change any metadata.
    /// That requires an explicit permission: a starting node has not loaded the ACLs yet, so
    /// `allow.everyone.if.no.acl.found` would let everyone in.
    pub fn allows_node(&self, acls: &Acls, requester: Requester<'_>) -> bool {
        let cluster = (ResourceType::Cluster, CLUSTER_NAME);
        let has_acls = || acls.applicable_to(cluster.0, cluster.1).next().is_some();
        self.super_users.contains(requester.principal)
            || has_acls() && self.allows(acls, requester, Operation::ClusterAction, cluster)
    }

    /// Returns whether `requester` may perform the operation on at least one resource of this type,
    /// whether or not that resource exists. A wildcard deny entry overrides all allow entries.
    pub fn allows_any(
        &self,
        acls: &Acls,
        requester: Requester<'_>,
        operation: Operation,
        resource: ResourceType,
    ) -> bool {
        let grants = |(pattern, entry): (&ResourcePattern, &AclEntry)| {
            entry.permission == Permission::Allow
                && covers_host(entry, requester.host)
                && self.allows(acls, requester, operation, (resource, &*pattern.name))
        };
        let has_grant = |principal: &str| {
            let mut sufficient = Operation::ALL.iter().filter(|it| allows(**it, operation));
            sufficient.any(|listed| acls.naming(principal, *listed, resource).any(grants))
        };
        self.super_users.contains(requester.principal)
            || has_grant(requester.principal)
            || has_grant(ANY_USER)
            || (self.allows_without_acl && self.allows(acls, requester, operation, (resource, ANY)))
    }
}

fn covers_host(entry: &AclEntry, host: IpAddr) -> bool {
    &*entry.host == ANY || is_within(host, &entry.host)
}

/// Returns whether an address matches `range`, which is an address or a CIDR block (KIP-1276).
fn is_within(host: IpAddr, range: &str) -> bool {
    let (network, bits) =
        range.split_once('/').map_or((range, None), |(at, bits)| (at, Some(bits)));
    let bits = bits.map_or(Some(128), |bits| bits.parse::<u32>().ok());
    let (Ok(network), Some(bits)) = (network.parse::<IpAddr>(), bits) else { return false };
    match (host.to_canonical(), network.to_canonical()) {
        (IpAddr::V4(host), IpAddr::V4(network)) => {
            (host.to_bits() ^ network.to_bits()).leading_zeros() >= bits.min(32)
        }
        (IpAddr::V6(host), IpAddr::V6(network)) => {
            (host.to_bits() ^ network.to_bits()).leading_zeros() >= bits.min(128)
        }
        _ => false,
    }
}

fn covers(listed: Operation, wanted: Operation) -> bool {
    listed == wanted || listed == Operation::All
}

fn allows(listed: Operation, wanted: Operation) -> bool {
    use Operation as O;
    covers(listed, wanted)
        || match wanted {
            O::Describe => matches!(listed, O::Read | O::Write | O::Delete | O::Alter),
            O::DescribeConfigs => listed == O::AlterConfigs,
            _ => false,
        }
}

#[cfg(test)]
mod tests {
    use engine::metadata::{AclRecord, Image};
    use protocol::acl::ResourceType::Topic;

    use super::*;

    fn acls(rows: &[(&str, &str, &str, Operation, Permission)]) -> Acls {
        let record = |(name, principal, host, operation, permission): &(&str, &str, &str, _, _)| {
            let pattern = match name.strip_suffix('…') {
                Some(beginning) => ResourcePattern::prefixed(Topic, beginning),
                None => ResourcePattern::literal(Topic, name),
            };
            let entry = AclEntry {
                principal: (*principal).into(),
                host: (*host).into(),
                operation: *operation,
                permission: *permission,
            };
            AclRecord { pattern, entry, is_present: true }.into()
        };
        let records: Vec<_> = rows.iter().map(record).collect();
        Image::default().apply(&records).acls().clone()
    }

    fn strict() -> Authorizer {
        Authorizer { super_users: BTreeSet::from(["User:root".into()]), allows_without_acl: false }
    }

    fn may(acls: &Acls, principal: &str, host: &str, operation: Operation, name: &str) -> bool {
        let requester = Requester { principal, host: host.parse().expect("an address") };
        strict().allows(acls, requester, operation, (Topic, name))
    }

    #[test]
    fn deny_entries_win_and_access_is_denied_by_default() {
        use Operation::{All, Alter, Describe, Read, Write};
        use Permission::{Allow, Deny};
        let acls = acls(&[
            ("logs-…", "User:ada", "*", Read, Allow),
            ("logs-a…", "User:ada", "*", Write, Allow),
            ("logs-secret", "User:ada", "*", Read, Deny),
            ("*", "User:*", "10.0.0.0/8", Describe, Allow),
            ("open", "User:*", "*", All, Allow),
        ]);
        let table = [
            ("User:ada", "::1", Read, "logs-web", true),
            ("User:ada", "::1", Describe, "logs-web", true),
            ("User:ada", "::1", Write, "logs-web", false),
            ("User:ada", "::1", Write, "logs-api", true),
            ("User:ada", "::1", Read, "logs-api", true),
            ("User:ada", "::1", Read, "logs-secret", false),
            ("User:ada", "::1", Read, "log", false),
            ("User:bob", "::1", Read, "logs-web", false),
            ("User:bob", "10.7.8.9", Describe, "logs-web", true),
            ("User:bob", "::ffff:10.7.8.9", Describe, "logs-web", true),
            ("User:bob", "11.7.8.9", Describe, "logs-web", false),
            ("User:bob", "::1", Alter, "open", true),
            ("User:root", "::1", Alter, "logs-secret", true),
        ];
        for (requester, host, operation, name, expected) in table {
            assert_eq!(
                may(&acls, requester, host, operation, name),
                expected,
                "{requester} {operation} {name}"
            );
        }
        let any = |principal, operation| {
            let requester = Requester { principal, host: "::1".parse().expect("an address") };
            strict().allows_any(&acls, requester, operation, Topic)
        };
        assert!(any("User:ada", Write) && any("User:bob", Write) && any("User:root", Write));
    }

    #[test]
    fn a_setting_controls_access_to_resources_without_acls() {
        let acls = acls(&[("logs", "User:ada", "*", Operation::Read, Permission::Allow)]);
        let lenient = Authorizer { allows_without_acl: true, ..strict() };
        let requester =
            Requester { principal: "User:bob", host: "::1".parse().expect("an address") };
        assert!(lenient.allows(&acls, requester, Operation::Write, (Topic, "other")));
        assert!(!lenient.allows(&acls, requester, Operation::Write, (Topic, "logs")));
        assert!(!strict().allows(&acls, requester, Operation::Write, (Topic, "other")));
    }

    /// The index over prefixed patterns finds the same entries as a full scan.
    #[test]
    fn all_prefixed_patterns_of_a_name_are_found() {
        let names = ["a", "ab", "abc", "abd", "b", "ac", "aba", "é", "éa", "abcdef"];
        let rows: Vec<String> = names.iter().map(|name| format!("{name}…")).collect();
        let rows: Vec<_> = rows
            .iter()
            .zip(&names)
            .map(|(row, name)| (&**row, *name, "*", Operation::Read, Permission::Allow))
            .collect();
        let acls = acls(&rows);
        for name in ["abcd", "a", "abz", "c", "éab", "abcdefg", "", "aba"] {
            let entries = acls.applicable_to(Topic, name).flat_map(|(_, entries)| entries.iter());
            let mut found: Vec<_> = entries.map(|entry| entry.principal.to_string()).collect();
            found.sort_unstable();
            let mut expected: Vec<_> = names.iter().filter(|one| name.starts_with(**one)).collect();
            expected.sort_unstable();
            assert!(found.iter().eq(expected), "{name}: {found:?}");
        }
    }
}
