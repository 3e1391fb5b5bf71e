//! Advice for a denied request, from the permission that the broker has reported as missing.

use std::sync::Mutex;

use client::error::Error;
use client::untrusted::shell_word;
use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use protocol::denial::MissingPermission;

/// The latest missing permission for each type of resource. A process runs one command, and its
/// error names only that type.
static MISSING: Mutex<Vec<MissingPermission>> = Mutex::new(Vec::new());

/// Remembers a permission that a request of this process lacked.
pub(crate) fn record(missing: MissingPermission) {
    let mut latest = MISSING.lock().expect("no code panics under this lock");
    latest.retain(|earlier| earlier.resource != missing.resource);
    latest.push(missing);
}

/// Returns the command that grants the missing permission that caused `error`.
pub(crate) fn advice(error: &Error) -> Option<String> {
    let Error::Refused { operation, code, message } = error else { return None };
    // A setting of a group needs a permission on another resource, which only the message names.
    let needed = message.as_ref().and_then(|message| message.rsplit_once(" on topic "));
    if let Some(topic) = needed.and_then(|(_, rest)| rest.strip_suffix('.')) {
        return acl_advice(*code, &format!("use topic \"{topic}\""));
    }
    acl_advice(*code, operation)
}

/// Like [`advice`], for a request that the schema registry has denied with this message.
pub(crate) fn registry_advice(message: &str) -> Option<String> {
    if message.ends_with("It needs an ACL for the cluster") {
        return acl_advice(ErrorCode::ClusterAuthorizationFailed, "");
    }
    let (_, quoted) = message.rsplit_once("It needs an ACL for the topic '")?;
    let topic = quoted.strip_suffix('\'')?;
    acl_advice(ErrorCode::TopicAuthorizationFailed, &format!("use topic \"{topic}\""))
}

/// Returns the advice for an error with this code. `action` may name the resource.
fn acl_advice(code: ErrorCode, action: &str) -> Option<String> {
    let (resource, flag, noun) = match code {
        ErrorCode::TopicAuthorizationFailed => (ResourceType::Topic, "--topic", "topic"),
        ErrorCode::GroupAuthorizationFailed => (ResourceType::Group, "--group", "group"),
        ErrorCode::TransactionalIdAuthorizationFailed => {
            (ResourceType::TransactionalId, "--transactional-id", "id")
        }
        ErrorCode::ClusterAuthorizationFailed => (ResourceType::Cluster, "--cluster", ""),
        _ => return None,
    };
    let latest = MISSING.lock().expect("no code panics under this lock");
    let missing = latest.iter().find(|missing| missing.resource == resource)?;

    let mut target = flag.to_owned();
    if resource != ResourceType::Cluster {
        // The broker reports one denial of a request, and hides a name that the user may not
        // describe. The error is about one item, and has its name as the user has given it.
        let reported = Some(missing.name.as_str()).filter(|name| !name.is_empty());
        let name = quoted_after(noun, action).or(reported);
        target += &format!(" {}", name.map_or_else(|| noun.to_uppercase(), shell_word));
    }
    let user = shell_word(&missing.principal);
    if missing.has_deny_entry {
        let operation = operation_word(missing.operation);
        return Some(format!(
            "an ACL denies {operation} to {user}; an administrator can find it with `sapwood acl list`"
        ));
    }
    Some(grant_advice(&user, missing.operation, &target))
}

/// Returns the advice to allow an operation. `target` has the flags that name the resource.
pub(crate) fn grant_advice(user: &str, operation: Operation, target: &str) -> String {
    let operation = operation_word(operation);
    format!(
        "an administrator can grant access: `sapwood acl create --allow {user} --operation {operation} {target}`"
    )
}

/// Returns an operation as `--operation` takes it.
pub(crate) fn operation_word(operation: Operation) -> String {
    operation.name().to_lowercase().replace('_', "-")
}

/// Returns `logs` for the noun `topic` and a phrase such as `delete topic "logs"`.
fn quoted_after<'a>(noun: &str, phrase: &'a str) -> Option<&'a str> {
    let (_, rest) = phrase.split_once(&format!("{noun} \""))?;
    rest.rsplit_once('"').map(|(name, _)| name)
}
