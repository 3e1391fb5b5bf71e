//! The fence: ACLs at the source that deny WRITE on the topics of a switch to all users.
//!
//! Each entry has a marker: the same entry for a user that does not exist. The markers distinguish
//! the fence from the operator's entries, so that a failed switch can remove it, and so that the
//! link never copies it.

use std::collections::BTreeSet;

use client::Error;
use client::admin::{Acl, AclFilter, Admin, PatternFilter};
use protocol::ErrorCode;
use protocol::acl::{ANY, Operation, PatternType, Permission, ResourceType};
use protocol::ids::TopicName;

use crate::link::sources::LinkSource;

/// The principal of a marker.
const MARKER: &str = "User:sapwood-fence";
/// The principal that stands for all users.
const ALL_USERS: &str = "User:*";

/// The advice for a fence that no switch needs.
pub(in crate::link) const REMOVAL: &str =
    "Switch again, or delete the ACLs there that deny writes to User:sapwood-fence and to User:*.";

/// Fails if the source has no authorizer, or if a fence would lock out the readers of a topic.
pub(super) async fn check(source: &LinkSource, topics: &BTreeSet<TopicName>) -> Result<(), String> {
    let planned = match topic_acls(&Admin::new(source.cluster.clone())).await {
        Ok(all) => plan(&all, topics).map(drop),
        // The switch itself reports a source that does not respond, and `--wait` then tries again.
        Err(error) if error.is_retriable() => Ok(()),
        Err(error) => Err(error.to_string()),
    };
    planned.map_err(|reason| format!("cannot fence the source: {reason}; switch without --fence"))
}

/// Denies WRITE on these topics. Super users are not affected.
pub(super) async fn add(source: &LinkSource, topics: &BTreeSet<TopicName>) -> Result<(), String> {
    let failed = |reason: String| format!("cannot fence the source: {reason}");
    let admin = Admin::new(source.cluster.clone());
    let all = topic_acls(&admin).await.map_err(|error| failed(error.to_string()))?;
    let unfenced = plan(&all, topics).map_err(failed)?;
    // The markers come first, so that an entry is never seen without its marker.
    for principal in [MARKER, ALL_USERS] {
        let acls = Vec::from_iter(unfenced.iter().map(|topic| denial(topic, principal)));
        let created = admin.create_acls(&acls).await;
        let created = created.and_then(|each| each.into_iter().collect::<Result<(), Error>>());
        created.map_err(|error| failed(error.to_string()))?;
    }
    Ok(())
}

/// Removes the fence from these topics, if they have one.
pub(super) async fn remove(
    source: &LinkSource,
    topics: &BTreeSet<TopicName>,
) -> Result<(), String> {
    let failed =
        |error: Error| format!("cannot remove the fence at the source: {error}. {REMOVAL}");
    let admin = Admin::new(source.cluster.clone());
    let cannot_be_fenced = [ErrorCode::SecurityDisabled, ErrorCode::ClusterAuthorizationFailed];
    let all = match topic_acls(&admin).await {
        Err(error) if error.code().is_some_and(|code| cannot_be_fenced.contains(&code)) => {
            return Ok(());
        }
        all => all.map_err(failed)?,
    };
    let mut fenced = fenced_topics(&all);
    fenced.retain(|name| topics.contains(name.as_str()));
    if fenced.is_empty() {
        return Ok(());
    }
    for principal in [ALL_USERS, MARKER] {
        let filters = Vec::from_iter(fenced.iter().map(|topic| exactly(denial(topic, principal))));
        admin.delete_acls(&filters).await.map_err(failed)?;
    }
    Ok(())
}

/// Removes the entries of fences from the ACLs of a source.
pub(in crate::link) fn remove_fence_entries(acls: &mut Vec<Acl>) {
    let fenced = fenced_topics(acls);
    acls.retain(|acl| {
        let is_fence = fenced.contains(&acl.name) && *acl == denial(&acl.name, ALL_USERS);
        !is_fence && acl.principal != MARKER
    });
}

async fn topic_acls(admin: &Admin) -> Result<Vec<Acl>, Error> {
    admin
        .describe_acls(&AclFilter { resource: Some(ResourceType::Topic), ..AclFilter::default() })
        .await
}

/// Returns the topics that need a fence. `all` has the source's entries for topics.
fn plan<'a>(all: &[Acl], topics: &'a BTreeSet<TopicName>) -> Result<Vec<&'a TopicName>, String> {
    let mut unfenced = Vec::new();
    for topic in topics {
        let applies = |acl: &Acl| match acl.pattern {
            PatternType::Literal => acl.name == ANY || acl.name == topic.as_str(),
            PatternType::Prefixed => topic.starts_with(&acl.name),
        };
        // With allow.everyone.if.no.acl.found, the first entry of a topic also denies all reads.
        if !all.iter().any(applies) {
            return Err(format!(
                "topic {topic} has no ACLs, so a fence could lock out its readers"
            ));
        }
        if !all.contains(&denial(topic, ALL_USERS)) {
            unfenced.push(topic);
        }
    }
    Ok(unfenced)
}

/// Returns the names of the topics that have a marker.
pub(in crate::link) fn fenced_topics(acls: &[Acl]) -> BTreeSet<String> {
    let markers = acls.iter().filter(|acl| acl.principal == MARKER);
    markers.map(|marker| marker.name.clone()).collect()
}

fn denial(topic: &str, principal: &str) -> Acl {
    Acl {
        resource: ResourceType::Topic,
        name: topic.into(),
        pattern: PatternType::Literal,
        principal: principal.into(),
        host: ANY.into(),
        operation: Operation::Write,
        permission: Permission::Deny,
    }
}

fn exactly(acl: Acl) -> AclFilter {
    AclFilter {
        resource: Some(acl.resource),
        name: Some(acl.name),
        pattern: PatternFilter::Of(acl.pattern),
        principal: Some(acl.principal),
        host: Some(acl.host),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn topics(names: &[&str]) -> BTreeSet<TopicName> {
        names.iter().map(|name| TopicName::new(name).expect("a valid name")).collect()
    }

    #[test]
    fn a_fence_is_distinguished_from_the_operators_own_acls() {
        let allowed = Acl { permission: Permission::Allow, ..denial(ANY, "User:ada") };
        let operators = vec![allowed, denial("closed", ALL_USERS), denial("logs", "User:bob")];
        let topics = topics(&["closed", "logs"]);
        let unfenced = plan(&operators, &topics).expect("both topics have ACLs");
        assert_eq!(Vec::from_iter(unfenced.iter().map(|name| name.as_str())), ["logs"]);

        let mut all = operators.clone();
        all.extend([denial("logs", MARKER), denial("logs", ALL_USERS)]);
        remove_fence_entries(&mut all);
        assert_eq!(all, operators);
    }

    #[test]
    fn a_topic_without_acls_cannot_be_fenced() {
        assert!(plan(&[denial("other", "User:ada")], &topics(&["logs"])).is_err());
    }
}
