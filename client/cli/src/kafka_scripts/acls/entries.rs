//! The resources and access control entries that the command line describes.

use std::fmt;

use client::admin::{Acl, AclFilter, PatternFilter};
use protocol::acl::{ANY, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType};

use super::options::{
    ALLOW_HOST, ALLOW_PRINCIPAL, CLUSTER, CONSUMER, DELEGATION_TOKEN, DENY_HOST, DENY_PRINCIPAL,
    GROUP, IDEMPOTENT, OPERATION, PRODUCER, TOPIC, TRANSACTIONAL_ID, USER_PRINCIPAL, pattern,
};
use crate::kafka_scripts::java::principal;
use crate::kafka_scripts::{JavaException, Opt, Parsed, Stop};

/// An access control entry without its resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    principal: String,
    host: String,
    operation: Operation,
    permission: Permission,
}

impl Entry {
    /// Combines this entry with a resource into an ACL. Returns `None` if `target` lacks a resource
    /// type or a name.
    pub(super) fn of(&self, target: &AclFilter, pattern: PatternType) -> Option<Acl> {
        Some(Acl {
            resource: target.resource?,
            name: target.name.clone()?,
            pattern,
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: self.operation,
            permission: self.permission,
        })
    }

    /// Creates a filter that finds this entry for a resource.
    pub(super) fn filter(&self, target: &AclFilter) -> AclFilter {
        AclFilter {
            principal: Some(self.principal.clone()),
            host: Some(self.host.clone()),
            operation: Some(self.operation),
            permission: Some(self.permission),
            ..target.clone()
        }
    }
}

impl From<&Acl> for Entry {
    fn from(acl: &Acl) -> Self {
        Self {
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission: acl.permission,
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { principal, host, operation, permission } = self;
        write!(
            f,
            "(principal={principal}, host={host}, operation={operation}, permissionType={permission})"
        )
    }
}

/// Formats entries, one per line.
pub(super) fn lines(entries: &[Entry]) -> String {
    entries.iter().map(|entry| format!("\t{entry}")).collect::<Vec<_>>().join("\n")
}

/// Formats a resource like Kafka's tools.
pub(super) fn format_resource(target: &AclFilter) -> String {
    let resource = target.resource.map_or("ANY", ResourceType::name);
    let name = target.name.as_deref().unwrap_or("<any>");
    let pattern = pattern_name(target.pattern);
    format!("ResourcePattern(resourceType={resource}, name={name}, patternType={pattern})")
}

/// Returns Kafka's name of a pattern type.
pub(super) fn pattern_name(pattern: PatternFilter) -> &'static str {
    match pattern {
        PatternFilter::Any => "ANY",
        PatternFilter::Match => "MATCH",
        PatternFilter::Of(pattern) => pattern.name(),
    }
}

/// Returns the resources on the command line.
pub(super) fn targets(parsed: &Parsed) -> Result<Vec<AclFilter>, JavaException> {
    let pattern = pattern(parsed)?;
    let literal = PatternFilter::Of(PatternType::Literal);
    let target = |resource, name: &str, pattern| AclFilter {
        resource: Some(resource),
        name: Some(name.trim().to_owned()),
        pattern,
        ..AclFilter::default()
    };
    let mut targets = Vec::new();
    for (option, resource) in [
        (TOPIC, ResourceType::Topic),
        (GROUP, ResourceType::Group),
        (TRANSACTIONAL_ID, ResourceType::TransactionalId),
        (DELEGATION_TOKEN, ResourceType::DelegationToken),
        (USER_PRINCIPAL, ResourceType::User),
    ] {
        for name in parsed.texts(option) {
            let target = target(resource, &name, pattern);
            if !targets.contains(&target) {
                targets.push(target);
            }
        }
    }
    if parsed.has(IDEMPOTENT) || parsed.has(CLUSTER) && pattern == literal {
        targets.push(target(ResourceType::Cluster, CLUSTER_NAME, literal));
    }
    Ok(targets)
}

/// Returns the resources on the command line with their entries. With `--producer` or `--consumer`,
/// omits the resources on which a producer or consumer needs no permissions.
pub(super) fn targets_with_entries(parsed: &Parsed) -> Result<Vec<(AclFilter, Vec<Entry>)>, Stop> {
    let targets = targets(parsed)?;
    if targets.is_empty() {
        return Err(Stop::Usage(
            "You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>".into(),
        ));
    }
    let grantees = grantees(parsed)?;
    let has_role = parsed.has(PRODUCER) || parsed.has(CONSUMER);
    let mut wanted = Vec::new();
    for target in targets {
        let Some(resource) = target.resource else { continue };
        let operations = if has_role {
            role_operations(parsed, resource)
        } else if grantees.is_empty() {
            Vec::new()
        } else {
            operations(parsed, resource)?
        };
        if has_role && operations.is_empty() {
            continue;
        }
        let entries = grantees.iter().flat_map(|(principal, host, permission)| {
            operations.iter().map(|operation| Entry {
                principal: principal.clone(),
                host: host.clone(),
                operation: *operation,
                permission: *permission,
            })
        });
        wanted.push((target, entries.collect()));
    }
    Ok(wanted)
}

/// Returns the operations that producers or consumers need on a kind of resource.
fn role_operations(parsed: &Parsed, resource: ResourceType) -> Vec<Operation> {
    use Operation::{Create, Describe, IdempotentWrite, Read, Write};
    let mut operations = Vec::new();
    if parsed.has(PRODUCER) {
        operations.extend_from_slice(match resource {
            ResourceType::Topic => &[Write, Describe, Create],
            ResourceType::TransactionalId => &[Write, Describe],
            ResourceType::Cluster if parsed.has(IDEMPOTENT) => &[IdempotentWrite],
            _ => &[],
        });
    }
    if parsed.has(CONSUMER) {
        operations.extend_from_slice(match resource {
            ResourceType::Topic => &[Read, Describe],
            ResourceType::Group => &[Read],
            _ => &[],
        });
    }
    operations.sort_unstable();
    operations.dedup();
    operations
}

/// Returns the operations on the command line, or a usage error if the resource does not support
/// them.
fn operations(parsed: &Parsed, resource: ResourceType) -> Result<Vec<Operation>, Stop> {
    let known = |name: &String| {
        let operation = Operation::from_name(name.trim());
        operation.filter(|operation| resource.operations().contains(operation))
    };
    let operations: Option<Vec<Operation>> = parsed.texts(OPERATION).iter().map(known).collect();
    operations.ok_or_else(|| {
        let names: Vec<&str> = resource.operations().iter().map(|one| one.name()).collect();
        let names = names.join(", ");
        Stop::Usage(format!("ResourceType {resource} only supports operations [{names}]"))
    })
}

/// Returns the allowed and denied principals, with their hosts.
fn grantees(parsed: &Parsed) -> Result<Vec<(String, String, Permission)>, JavaException> {
    let mut grantees = Vec::new();
    for (principal_option, host_option, permission) in [
        (ALLOW_PRINCIPAL, ALLOW_HOST, Permission::Allow),
        (DENY_PRINCIPAL, DENY_HOST, Permission::Deny),
    ] {
        let mut hosts = parsed.texts(host_option);
        if hosts.is_empty() {
            hosts.push(ANY.to_owned());
        }
        for principal in principals(parsed, principal_option)? {
            let grantee_at =
                |host: &String| (principal.clone(), host.trim().to_owned(), permission);
            grantees.extend(hosts.iter().map(grantee_at));
        }
    }
    Ok(grantees)
}

/// Returns the principals that an option lists.
pub(super) fn principals(parsed: &Parsed, option: Opt) -> Result<Vec<String>, JavaException> {
    let mut principals = Vec::new();
    for text in parsed.texts(option) {
        let text = principal(&text)?;
        if !principals.contains(&text) {
            principals.push(text);
        }
    }
    Ok(principals)
}
