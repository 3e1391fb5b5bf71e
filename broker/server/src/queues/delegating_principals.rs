//! The users on whose behalf a share group writes dead letters (docs/decisions/delegated-work.md).

use std::sync::Arc;

use config::{DelegatingKey, Grant};
use engine::metadata::{ConfigResource, Image};
use protocol::acl::{Operation, ResourceType};

use crate::access::Access;
use crate::access::audit::{Client, Interface};
use crate::access::permissions::Permissions;

/// The users that have set a group's keys, with their current permissions.
#[derive(Debug)]
pub(super) struct DelegatingPrincipals {
    topic: DelegatingPrincipal,
    copy: DelegatingPrincipal,
}

#[derive(Debug)]
struct DelegatingPrincipal {
    key: DelegatingKey,
    /// `None` if the key was set without an authorizer, or in Kafka. The broker's own permissions
    /// then apply, as they do in Kafka.
    permissions: Option<Permissions>,
}

impl DelegatingPrincipals {
    /// Reads the grants of a group. Its settings must come from the same image.
    pub(super) fn of(access: &Arc<Access>, image: &Image, group: &str) -> Result<Self, String> {
        let group = ConfigResource::group(group);
        let delegating_principal = |key: DelegatingKey| -> Result<DelegatingPrincipal, String> {
            let damaged =
                || format!("the user that has set {} is unknown; set {}=self", key.name, key.grant);
            let stored = image.configs().value(&group, key.grant);
            let grant = stored.map(|text| Grant::parse(text).ok_or_else(damaged)).transpose()?;
            let permissions = grant.map(|Grant { principal, address }| {
                Permissions::new(access, || {
                    Client::new(principal, address, "", Interface::DeadLetters)
                })
            });
            Ok(DelegatingPrincipal { key, permissions })
        };
        Ok(Self {
            topic: delegating_principal(DelegatingKey::TOPIC)?,
            copy: delegating_principal(DelegatingKey::COPY)?,
        })
    }

    /// Checks that the dead letter topic may be written.
    pub(super) fn may_write(&self, topic: &str) -> Result<(), String> {
        self.topic.require(Operation::Write, topic)
    }

    /// Checks that the dead letter topic may be created.
    pub(super) fn may_create(&self, topic: &str) -> Result<(), String> {
        let create = Operation::Create;
        let Some(permissions) = &self.topic.permissions else { return Ok(()) };
        let allowed = permissions.require_or_cluster(create, ResourceType::Topic, topic, create);
        allowed.map_err(|_| self.topic.lacks(create, topic))
    }

    /// Checks that the records of `source` may be copied. One user has chosen the destination, and
    /// another may have asked for the copy.
    pub(super) fn may_copy(&self, source: &str) -> Result<(), String> {
        self.topic.require(Operation::Read, source)?;
        self.copy.require(Operation::Read, source)
    }
}

impl DelegatingPrincipal {
    fn require(&self, operation: Operation, topic: &str) -> Result<(), String> {
        let Some(permissions) = &self.permissions else { return Ok(()) };
        let allowed = permissions.require(operation, ResourceType::Topic, topic);
        allowed.map_err(|_| self.lacks(operation, topic))
    }

    fn lacks(&self, operation: Operation, topic: &str) -> String {
        let DelegatingKey { name, grant } = self.key;
        format!(
            "the user that has set {name} lacks the permission {operation} on topic {topic}; grant it, or set {grant}=self to use your own permissions"
        )
    }
}
