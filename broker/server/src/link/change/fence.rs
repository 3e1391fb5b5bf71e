//! The fence: ACLs at the source that deny WRITE on switched topics to every user but the link's.
//!
//! A DENY entry overrides all others, so `User:*` would lock out the link too. The fence has one entry for each user that may write.
//! Each has a marker: the same entry for a user name with a prefix. The markers distinguish the fence from the operator's entries, so that
//! any broker can remove it later, and so that the link never copies it.

use std::collections::BTreeSet;
use std::fmt::Display;

use client::Error;
use client::admin::{Acl, AclFilter, Admin, PatternFilter};
use client::sasl::Login;
use protocol::ErrorCode;
use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::ids::TopicName;

use crate::Broker;
use crate::link::sources::LinkSource;

/// The prefix of a marker's principal. The fenced principal follows it.
const MARKER: &str = "User:sapwood-fence/";

/// Denies WRITE on these topics to the users that have it.
pub(super) async fn add(source: &LinkSource, topics: &BTreeSet<TopicName>) -> Result<(), String> {
    let failed = |why: &dyn Display| format!("cannot fence the source: {why}");
    let own = match &source.cluster.options().connection.login {
        Some(Login::Plain(user) | Login::Scram(_, user)) if !user.is_token => {
            format!("User:{}", user.name)
        }
        _ => return Err(failed(&"the link must authenticate with a user name and a password")),
    };
    let admin = Admin::new(source.cluster.clone());
    let all = topic_acls(&admin).await.map_err(|error| failed(&error))?;
    let denials = plan(&all, topics, &own).map_err(|why| failed(&why))?;
    // The markers come first, so that an entry is never seen without its marker.
    for acls in [denials.iter().map(marker).collect(), denials] {
        let created = admin.create_acls(&acls).await;
        let created = created.and_then(|each| each.into_iter().collect::<Result<(), Error>>());
        created.map_err(|error| failed(&error))?;
    }
    Ok(())
}

/// Removes the fence from these topics, if they have one. Until that has succeeded, a background task tries again.
pub(in crate::link) async fn remove(
    broker: &Broker,
    source: &LinkSource,
    topics: &BTreeSet<TopicName>,
) -> Result<(), String> {
    broker.links.switching.stale_fences.lock().extend(topics.iter().cloned());
    let failed = |error: Error| format!("cannot remove the fence at the source: {error}");
    let admin = Admin::new(source.cluster.clone());
    let cannot_be_fenced = [ErrorCode::SecurityDisabled, ErrorCode::ClusterAuthorizationFailed];
    let all = match topic_acls(&admin).await {
        Err(error) if error.code().is_some_and(|code| cannot_be_fenced.contains(&code)) => {
            Vec::new()
        }
        all => all.map_err(failed)?,
    };
    let ours = all.iter().filter(|acl| topics.contains(acl.name.as_str()));
    let denials: Vec<Acl> = ours.filter_map(marked).collect();
    let markers: Vec<Acl> = denials.iter().map(marker).collect();
    for acls in [denials, markers] {
        let filters: Vec<AclFilter> = acls.into_iter().map(exactly).collect();
        if !filters.is_empty() {
            admin.delete_acls(&filters).await.map_err(failed)?;
        }
    }
    broker.links.switching.stale_fences.lock().retain(|topic| !topics.contains(topic));
    Ok(())
}

/// Removes the entries of fences from the ACLs of a source.
pub(in crate::link) fn leave_out(acls: &mut Vec<Acl>) {
    let denials: BTreeSet<Acl> = acls.iter().filter_map(marked).collect();
    acls.retain(|acl| !acl.principal.starts_with(MARKER) && !denials.contains(acl));
}

async fn topic_acls(admin: &Admin) -> Result<Vec<Acl>, Error> {
    admin
        .describe_acls(&AclFilter { resource: Some(ResourceType::Topic), ..AclFilter::default() })
        .await
}

/// Returns the entries that a fence adds to `all`.
fn plan(all: &[Acl], topics: &BTreeSet<TopicName>, own: &str) -> Result<Vec<Acl>, String> {
    let allows_writing = |acl: &&Acl| {
        acl.permission == Permission::Allow
            && matches!(acl.operation, Operation::Write | Operation::All)
    };
    let (mut denials, mut unrestricted) = (BTreeSet::new(), topics.clone());
    for acl in all.iter().filter(allows_writing) {
        let applies = |topic: &&TopicName| match acl.pattern == PatternType::Literal {
            true => acl.name == "*" || ***topic == *acl.name,
            false => topic.starts_with(&acl.name),
        };
        for topic in topics.iter().filter(applies) {
            unrestricted.remove(topic);
            if acl.principal == "User:*" {
                return Err(format!(
                    "an ACL allows all users to write to topic {topic}; remove it first"
                ));
            }
            denials.insert(Acl {
                name: topic.to_string(),
                pattern: PatternType::Literal,
                host: "*".into(),
                operation: Operation::Write,
                permission: Permission::Deny,
                ..acl.clone()
            });
        }
    }
    if let Some(topic) = unrestricted.first() {
        return Err(format!("no ACL names the users that may write to topic {topic}"));
    }
    denials.retain(|denial| denial.principal != own);
    for existing in all {
        denials.remove(existing);
    }
    Ok(denials.into_iter().collect())
}

fn marker(denial: &Acl) -> Acl {
    Acl { principal: format!("{MARKER}{}", denial.principal), ..denial.clone() }
}

/// Returns the entry that a marker stands for.
fn marked(marker: &Acl) -> Option<Acl> {
    Some(Acl { principal: marker.principal.strip_prefix(MARKER)?.into(), ..marker.clone() })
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

    fn write(permission: Permission, user: &str, name: &str) -> Acl {
        Acl {
            resource: ResourceType::Topic,
            name: name.into(),
            pattern: PatternType::Literal,
            principal: format!("User:{user}"),
            host: "*".into(),
            operation: Operation::Write,
            permission,
        }
    }

    fn logs() -> BTreeSet<TopicName> {
        BTreeSet::from([TopicName::new("logs").expect("a valid name")])
    }

    #[test]
    fn a_fence_spares_the_link_and_is_told_from_the_operators_own_entries() {
        let mut operators =
            ["ada", "bob", "link"].map(|user| write(Permission::Allow, user, "*")).to_vec();
        operators.push(write(Permission::Allow, "eve", "other"));
        operators.push(write(Permission::Deny, "bob", "logs"));
        let fence = plan(&operators, &logs(), "User:link").expect("no wildcard user");
        assert_eq!(fence, [write(Permission::Deny, "ada", "logs")]);

        let mut all = [operators.clone(), fence.iter().map(marker).collect(), fence].concat();
        leave_out(&mut all);
        assert_eq!(all, operators);
    }

    #[test]
    fn a_topic_that_all_users_may_write_to_cannot_be_fenced() {
        assert!(plan(&[write(Permission::Allow, "*", "logs")], &logs(), "User:link").is_err());
        assert!(plan(&[], &logs(), "User:link").is_err());
    }
}
