//! Access: a link must not let a user do what the source denies.
//!
//! Brokers read the source as the link's user. Only this cluster's ACLs then protect the source's
//! records from its clients. They must be enforced, and for the link's topics they must be the
//! source's. `link.allow.wider.access` leaves all of that to the operator.

use std::collections::BTreeSet;

use config::BrokerConfig;
use engine::controller::{ApiError, linked_topics};
use engine::metadata::{AclEntry, AclFilter, Image, LinkedItem, ResourcePattern};
use protocol::ErrorCode;
use protocol::acl::{ANY, Operation, PatternType, Permission, ResourceType};
use protocol::link::LinkState;

use super::LinkManager;
use super::sources::Selection;

/// The authorization of a source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SourceAuthorizer {
    /// It has no authorizer.
    Absent,
    /// The link copies its ACLs.
    Copied,
    /// The link does not know its ACLs, for this reason.
    Unknown(String),
}

impl SourceAuthorizer {
    /// Returns why a broker with this configuration admits clients that the source rejects,
    /// whichever ACLs it has.
    pub(super) fn why_unenforced(&self, config: &BrokerConfig) -> Option<String> {
        let rules = &config.authorization;
        match self {
            _ if config.links.link_allow_wider_access => None,
            Self::Absent => None,
            _ if rules.authorizer_class_name.is_empty() => Some(
                "the source has an authorizer, but authorizer.class.name is not set here".into(),
            ),
            _ if rules.allow_everyone_if_no_acl_found => Some(
                "the source has an authorizer, but allow.everyone.if.no.acl.found is set here"
                    .into(),
            ),
            Self::Copied => None,
            Self::Unknown(reason) => {
                Some(format!("the ACLs of the source are not copied: {reason}"))
            }
        }
    }
}

/// The topics, groups or transactional ids of both clusters, divided by a link's selection.
#[derive(Debug)]
pub(super) struct ResourceNames<'a> {
    pub(super) selection: &'a Selection,
    pub(super) inside: BTreeSet<String>,
    pub(super) outside: BTreeSet<String>,
}

impl ResourceNames<'_> {
    /// Returns patterns that match what `pattern` matches inside the link, and nothing outside it.
    pub(super) fn narrowed(&self, pattern: &ResourcePattern) -> Vec<ResourcePattern> {
        let is_contained = if is_literal(pattern) {
            self.selection.has(&pattern.name)
        } else {
            self.selection.is_open_ended()
        };
        if is_contained && !self.outside.iter().any(|name| matches(pattern, name)) {
            return vec![pattern.clone()];
        }
        let inside = self.inside.iter().filter(|name| matches(pattern, name));
        inside.map(|name| ResourcePattern::literal(pattern.resource, name)).collect()
    }
}

fn is_literal(pattern: &ResourcePattern) -> bool {
    pattern.pattern == PatternType::Literal && *pattern.name != *ANY
}

fn matches(pattern: &ResourcePattern, name: &str) -> bool {
    match pattern.pattern {
        PatternType::Literal => [name, ANY].contains(&&*pattern.name),
        PatternType::Prefixed => name.starts_with(&*pattern.name),
    }
}

/// Returns whether an entry lets its user read or change one of these topics.
pub(super) fn grants_access<'a>(
    (pattern, entry): (&ResourcePattern, &AclEntry),
    mut topics: impl Iterator<Item = &'a str>,
) -> bool {
    let only_describes =
        matches!(entry.operation, Operation::Describe | Operation::DescribeConfigs);
    entry.permission == Permission::Allow
        && !only_describes
        && pattern.resource == ResourceType::Topic
        && topics.any(|name| matches(pattern, name))
}

/// Rejects a new ACL entry that grants access to the resources of a link whose ACLs are copied from
/// its source.
pub(crate) fn check_new_acl(
    manager: &LinkManager,
    acl: &(ResourcePattern, AclEntry),
) -> Result<(), ApiError> {
    let image = manager.node.image();
    let (pattern, entry) = acl;
    if image.acls().of(pattern).is_some_and(|existing| existing.contains(entry)) {
        return Ok(());
    }
    check_grant(manager, acl, None)
}

/// Rejects an entry that grants access to the resources of a link whose ACLs are copied from its
/// source, unless that link is `except`.
pub(super) fn check_grant(
    manager: &LinkManager,
    (pattern, entry): &(ResourcePattern, AclEntry),
    except: Option<&str>,
) -> Result<(), ApiError> {
    if entry.permission == Permission::Deny {
        return Ok(());
    }
    let image = manager.node.image();
    for link in source_authorized_links(manager, &image).filter(|link| Some(*link) != except) {
        let topics = linked_topics(link, &image).map(|(topic, _)| topic.name.as_str());
        if grants_access((pattern, entry), topics) {
            return Err(refusal(link));
        }
    }
    Ok(())
}

/// Rejects a filter that would delete a denial that a link has copied.
pub(crate) fn check_deleted_acls(
    manager: &LinkManager,
    filter: &AclFilter,
) -> Result<(), ApiError> {
    let image = manager.node.image();
    for link in source_authorized_links(manager, &image) {
        let mut denials = image.acls().matching(filter);
        denials.retain(|(_, entry)| entry.permission == Permission::Deny);
        if denials.into_iter().any(|acl| image.links().owner(&LinkedItem::Acl(acl)) == Some(link)) {
            return Err(refusal(link));
        }
    }
    Ok(())
}

/// Returns the links whose source decides who has access.
fn source_authorized_links<'a>(
    manager: &LinkManager,
    image: &'a Image,
) -> impl Iterator<Item = &'a str> {
    let links = image.links();
    let is_checked = !manager.node.config().links.link_allow_wider_access;
    links.iter().map(|link| link.spec.name.as_str()).filter(move |link| {
        is_checked && links.has_acls(link) && links.state(link) != LinkState::Switched
    })
}

fn refusal(link: &str) -> ApiError {
    let message = format!(
        "the change would allow what the source of link {link:?} denies; make it at the source, or after the switch"
    );
    ApiError::new(ErrorCode::PolicyViolation, message)
}
