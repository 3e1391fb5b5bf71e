//! Checks of the user's permissions, for dry runs of requests that a broker cannot validate.
//!
//! A dry run fails as the real command would. The brokers still decide about every real request.

use client::admin::Admin;
use client::error::Error;
use client::untrusted::shell_word;
use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use protocol::ids::TopicName;

use crate::denials::{grant_advice, operation_word};
use crate::failure::{Failure, Outcome};

/// Fails unless the user may perform the operation on the cluster. `action` completes "cannot …".
pub async fn require_on_cluster(
    admin: &Admin,
    operation: Operation,
    action: &str,
) -> Result<(), Failure> {
    if admin.cluster_operations().await?.allows(operation) {
        return Ok(());
    }
    Err(denial(action, ErrorCode::ClusterAuthorizationFailed, operation, "--cluster"))
}

/// Fails unless the user may perform the operation on the group. `verb` precedes the group in the
/// error, as in "cannot delete group …".
pub(crate) async fn require_on_group(
    admin: &Admin,
    operation: Operation,
    verb: &str,
    group: &str,
) -> Result<(), Failure> {
    if admin.group_operations(group).await?.allows(operation) {
        return Ok(());
    }
    let action = format!("{verb} group \"{group}\"");
    let target = format!("--group {}", shell_word(group));
    Err(denial(&action, ErrorCode::GroupAuthorizationFailed, operation, &target))
}

/// Like [`require_on_group`], for all these topics. They may be repeated.
pub(crate) async fn require_on_topics(
    admin: &Admin,
    operation: Operation,
    verb: &str,
    mut topics: Vec<TopicName>,
) -> Result<(), Failure> {
    topics.sort();
    topics.dedup();
    let mut outcome = Outcome::default();
    permitted_topics(admin, operation, verb, &topics, &mut outcome).await?;
    outcome.done()
}

/// Returns the topics on which the user may perform the operation, and records a failure for each
/// of the others.
pub(crate) async fn permitted_topics(
    admin: &Admin,
    operation: Operation,
    verb: &str,
    topics: &[TopicName],
    outcome: &mut Outcome,
) -> Result<Vec<TopicName>, Failure> {
    let mut permitted = Vec::new();
    for (topic, operations) in topics.iter().zip(admin.topic_operations(topics).await?) {
        if operations.allows(operation) {
            permitted.push(topic.clone());
        } else {
            let action = format!("{verb} topic \"{topic}\"");
            let target = format!("--topic {}", shell_word(topic));
            let code = ErrorCode::TopicAuthorizationFailed;
            outcome.failed(denial(&action, code, operation, &target));
        }
    }
    Ok(permitted)
}

/// Like [`permitted_topics`], for the deletion of whole topics.
pub(crate) async fn deletable_topics(
    admin: &Admin,
    topics: &[TopicName],
    outcome: &mut Outcome,
) -> Result<Vec<TopicName>, Failure> {
    // Delete on the cluster is enough. Brokers do not report it, and only All grants it.
    let on_cluster = admin.cluster_operations().await?;
    if on_cluster.allows_all(ResourceType::Cluster) {
        return Ok(topics.to_vec());
    }
    permitted_topics(admin, Operation::Delete, "delete", topics, outcome).await
}

/// `target` is the resource, as the flags of `acl create` name it.
fn denial(action: &str, code: ErrorCode, operation: Operation, target: &str) -> Failure {
    let reason = format!("this user lacks the permission {}", operation_word(operation));
    let error = Error::refused(action, code, Some(&reason));
    Failure::from(error).advise(grant_advice("USER", operation, target))
}
