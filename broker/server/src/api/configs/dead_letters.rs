//! Authorizes the dead-letter settings of a share group.
//!
//! The checks here only give the user an early error. Concurrent requests, new topics and revoked
//! ACLs bypass them, so the user is stored with each setting, and [each write is
//! authorized](crate::queues::dead_letters).

use std::sync::Arc;

use config::{DelegatingKey, Grant};
use engine::controller::{ApiError, ConfigChange};
use engine::metadata::{ConfigResource, ResourceKind};
use protocol::ConfigOperation;
use protocol::messages::share::{DescribeShareGroupOffsetsRequest, WantedGroup};

use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::prelude::*;
use crate::coordinators::share_calls;
use crate::peers::ConnectionClass;
use crate::queues::dead_letters::why_unsuitable;
use crate::scheduling::Tenant;

const TOPIC: &str = DelegatingKey::TOPIC.name;
const COPY: &str = DelegatingKey::COPY.name;
/// The only value that a client may give to a grant. It takes the grant over.
const SELF: &str = "self";

/// Returns whether a key of a request names a grant. The result of [`grants`] replaces it.
pub(super) fn is_grant(resource: &ConfigResource, key: &str) -> bool {
    resource.kind == ResourceKind::Group && Grant::is_key(key)
}

/// Returns the changes that store the user with the keys that a request sets, and forget it for
/// those that it deletes. `changed` has each key of the request, with its value unless it is
/// deleted. The controller ignores the grant for a value that stays the same, unless the request
/// takes it over.
pub(super) fn grants<'a>(
    permissions: &Permissions,
    resource: &ConfigResource,
    changed: impl Iterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<Vec<ConfigChange>, ApiError> {
    let changed = Vec::from_iter(changed.filter(|_| resource.kind == ResourceKind::Group));
    for &(key, value) in &changed {
        if Grant::is_key(key) && (value != Some(SELF) || permissions.grant().is_none()) {
            let message = format!(
                "Configuration {key} is maintained by the broker. With an authorizer, you can set it to {SELF}."
            );
            return Err(ApiError::new(ErrorCode::InvalidConfig, message));
        }
    }
    let Some(grant) = permissions.grant() else { return Ok(Vec::new()) };
    let find = |key: &str| changed.iter().find(|entry| entry.0 == key).map(|entry| entry.1);
    let change = |key: DelegatingKey| {
        let (operation, value) = match (find(key.name), find(key.grant)) {
            (None, None) => return None,
            (Some(None), _) => (ConfigOperation::Delete, None),
            (_, Some(_)) => (ConfigOperation::Set, Some(format!("{}{grant}", Grant::TAKEOVER))),
            (_, None) => (ConfigOperation::Set, Some(grant.to_string())),
        };
        Some(ConfigChange { key: key.grant.into(), operation, value: value.map(Arc::from) })
    };
    Ok(DelegatingKey::ALL.into_iter().filter_map(change).collect())
}

/// Checks the keys that a request sets for a resource.
pub(super) async fn authorize(
    broker: &Broker,
    permissions: &Permissions,
    resource: &ConfigResource,
    set: Vec<(&str, &str)>,
) -> Result<(), ApiError> {
    let new = |key| set.iter().rfind(|entry| entry.0 == key).map(|entry| entry.1.trim());
    if resource.kind != ResourceKind::Group || new(TOPIC).or(new(COPY)).is_none() {
        return Ok(());
    }
    let image = broker.image();
    let current = broker.resolve_group(&image, &resource.name);
    let topic = new(TOPIC).unwrap_or(&current.dead_letter_topic);
    let require = |operation, topic: &str, shown: &str| {
        let allowed = permissions.require(operation, ResourceType::Topic, topic);
        allowed.map_err(|denial| {
            ApiError::new(
                denial.code(),
                format!("Dead letters need the permission {operation} on {shown}."),
            )
        })
    };
    if topic.is_empty() {
        return Ok(());
    }
    require(Operation::Write, topic, &format!("topic {topic}"))?;
    let named = image.topic(topic).filter(|_| new(TOPIC).is_some());
    if let Some(reason) = named.and_then(|named_topic| {
        why_unsuitable(&broker.partitions.resolve_topic(&image, &named_topic.name))
    }) {
        return Err(ApiError::new(
            ErrorCode::InvalidConfig,
            format!("Topic {topic} accepts no dead letters: it {reason}."),
        ));
    } else if permissions.are_unchecked()
        || !new(COPY)
            .map_or(current.copies_dead_letters, |value| value.eq_ignore_ascii_case("true"))
    {
        return Ok(());
    }
    let request = DescribeShareGroupOffsetsRequest {
        groups: vec![WantedGroup { group_id: wire(&resource.name), topics: None }],
    };
    // The response time grows with the group's partitions, so the tenant gets its own connection.
    let tenant = permissions.grant().map(|user| Tenant::of(Some(&user.principal), user.address));
    let class = tenant.map_or(ConnectionClass::Shared, ConnectionClass::Tenant);
    let group = share_calls::call_group_coordinator(
        &broker.coordinators,
        class,
        &resource.name,
        &request,
        0,
    )
    .await
    .and_then(|mut response| {
        let group = response.groups.pop().unwrap_or_default();
        share_calls::check(group.error_code).map(|()| group)
    });
    match group {
        Ok(group) => group.topics.iter().try_for_each(|topic| {
            require(Operation::Read, &topic.topic_name, "each topic of the group")
        }),
        Err(ErrorCode::GroupIdNotFound) => Ok(()),
        Err(code) => Err(ApiError::new(
            ErrorCode::RequestTimedOut,
            format!("The topics of the group are not known: {code}."),
        )),
    }
}
