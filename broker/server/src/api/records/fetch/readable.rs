//! The topics that a fetch may read.

use std::collections::HashMap;
use std::net::IpAddr;

use engine::metadata::{Acls, Image};
use engine::partition::Reader;
use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use uuid::Uuid;

use crate::access::permissions::{Denial, Permissions};
use crate::api::records::fetch_sessions::TopicKey;

/// Authorizes each topic once per request, however many partitions it has and however often a
/// waiting fetch reads them.
pub(super) struct Readable {
    /// `None` if there is nothing to check.
    permissions: Option<Permissions>,
    checked: HashMap<TopicKey, Result<(), Denial>>,
}

impl Readable {
    /// Followers need no per-topic permissions. They were authorized when their request arrived.
    pub(super) fn new(permissions: &Permissions, reader: Reader) -> Self {
        let is_checked = matches!(reader, Reader::Consumer(_)) && !permissions.are_unchecked();
        Self { permissions: is_checked.then(|| permissions.clone()), checked: HashMap::new() }
    }

    /// Checks a topic before it is looked up, so that the error does not reveal whether it exists.
    pub(super) fn check(&mut self, topic: &TopicKey) -> Result<(), ErrorCode> {
        let Some(permissions) = &self.permissions else { return Ok(()) };
        let checked = self.checked.entry(topic.clone()).or_insert_with(|| match topic {
            TopicKey::Name(name) => permissions.require_topic(Operation::Read, name, Uuid::nil()),
            TopicKey::Id(id) => permissions.require_topic(Operation::Read, "", id.0),
        });
        checked.map_err(Denial::code)
    }

    /// Returns the state that the checks depend on. While it stays the same, a session need not
    /// check its idle topics again.
    pub(super) fn decision_inputs(&self) -> Option<(Acls, IpAddr)> {
        self.permissions.as_ref()?.decision_inputs()
    }

    /// Returns whether the client has lost the permission for a topic since its request arrived.
    pub(super) fn is_revoked(&self, image: &Image, topic: &str) -> bool {
        let may_read = |permissions: &Permissions| {
            permissions.may_still_read(image, ResourceType::Topic, topic)
        };
        !self.permissions.as_ref().is_none_or(may_read)
    }
}
