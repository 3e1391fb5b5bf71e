//! The permissions of a client. Every authorization decision is made here, so every one reaches the
//! audit log.

use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use config::Grant;
use engine::metadata::{Acls, Image};
use protocol::ErrorCode;
use protocol::acl::{ANY, CLUSTER_NAME, Operation, ResourceType};
use protocol::denial::MissingPermission;
use protocol::ids::TopicId;
use uuid::Uuid;

use super::Access;
use super::audit::Client;
use super::auth::{Authorizer, Requester};

/// The permissions of a client at the time of its request. `None` if there is neither an authorizer
/// nor an audit log.
#[derive(Clone, Debug)]
pub struct Permissions(Option<Arc<Checker>>);

#[derive(Debug)]
struct Checker {
    access: Arc<Access>,
    image: Arc<Image>,
    client: Client,
    /// The first permission that the request has lacked.
    missing: OnceLock<MissingPermission>,
}

/// The reason why a request, or an item of it, is not handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Denial {
    /// The client lacks this permission.
    Unauthorized(Operation, ResourceType),
    /// This broker cannot resolve the topic id to a name, so it cannot authorize the request.
    UnknownTopicId,
    /// Another item of the request is denied, and all items succeed or fail together.
    NotAttempted,
}

impl Permissions {
    /// Returns the permissions of a client. `client` is only called if they are checked.
    pub fn new(access: &Arc<Access>, client: impl FnOnce() -> Client) -> Self {
        let are_checked = access.authorizer.is_some() || access.audit.is_some();
        let checker = || Checker {
            access: Arc::clone(access),
            image: access.node.image(),
            client: client(),
            missing: OnceLock::new(),
        };
        Self(are_checked.then(|| Arc::new(checker())))
    }

    /// Returns whether everything is allowed and nothing is recorded, so that checks can be
    /// skipped.
    pub fn are_unchecked(&self) -> bool {
        self.0.is_none()
    }

    /// Returns the client's principal, if its permissions are checked.
    pub fn principal(&self) -> Option<&str> {
        self.0.as_ref().map(|checker| &*checker.client.principal)
    }

    /// Returns the client's identity, to be stored with work that the broker does for it later.
    /// `None` without an authorizer.
    pub(crate) fn grant(&self) -> Option<Grant> {
        let (_, _, Requester { principal, host }) = self.authorizer()?;
        Some(Grant { principal: principal.into(), address: host })
    }

    /// Returns everything besides the principal that the decisions depend on. `None` without an
    /// authorizer.
    pub(crate) fn decision_inputs(&self) -> Option<(Acls, IpAddr)> {
        let (_, image, requester) = self.authorizer()?;
        Some((image.acls().clone(), requester.host))
    }

    /// Checks an operation that the client has asked for, and records the result.
    pub fn require(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
    ) -> Result<(), Denial> {
        self.record(operation, resource, name, self.allows(operation, resource, name))
    }

    /// Like [`Self::require`], but also succeeds if the client may perform the operation
    /// `on_cluster` on the cluster resource.
    pub(crate) fn require_or_cluster(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
        on_cluster: Operation,
    ) -> Result<(), Denial> {
        let is_allowed = self.allows(operation, resource, name)
            || self.allows(on_cluster, ResourceType::Cluster, CLUSTER_NAME);
        self.record(operation, resource, name, is_allowed)
    }

    /// Like [`Self::require`], for a topic that is given by name, by id, or both.
    pub(crate) fn require_topic(
        &self,
        operation: Operation,
        name: &str,
        id: Uuid,
    ) -> Result<(), Denial> {
        self.for_topic(name, id, |name| self.require(operation, ResourceType::Topic, name))
    }

    /// Checks that the client may be an idempotent producer. Permission to write to any topic is
    /// sufficient (KIP-679).
    pub(crate) fn require_idempotent_write(&self) -> Result<(), Denial> {
        let operation = Operation::IdempotentWrite;
        let cluster = ResourceType::Cluster;
        let is_allowed =
            self.may_write_any_topic() || self.allows(operation, cluster, CLUSTER_NAME);
        self.record(operation, cluster, CLUSTER_NAME, is_allowed)
    }

    /// Returns whether the client may write to at least one topic. Nothing is recorded.
    pub fn may_write_any_topic(&self) -> bool {
        self.authorizer().is_none_or(|(authorizer, image, requester)| {
            authorizer.allows_any(image.acls(), requester, Operation::Write, ResourceType::Topic)
        })
    }

    /// Returns whether an entry denies the operation on a topic. Nothing is recorded.
    pub fn is_denied(&self, operation: Operation, topic: &str) -> bool {
        self.authorizer().is_some_and(|(_, image, requester)| {
            let resource = (ResourceType::Topic, topic);
            Authorizer::has_deny_entry(image.acls(), requester, operation, resource)
        })
    }

    /// Returns whether an ACL of any user names a topic, or a prefix of it.
    pub fn has_own_acl(&self, topic: &str) -> bool {
        self.authorizer().is_some_and(|(_, image, _)| {
            let mut patterns = image.acls().applicable_to(ResourceType::Topic, topic);
            patterns.any(|(pattern, _)| &*pattern.name != ANY)
        })
    }

    /// Returns the first permission that was denied. It names the resource only if the client may
    /// describe that, because the client may have named it by an id.
    pub(crate) fn first_missing(&self) -> Option<&MissingPermission> {
        self.0.as_ref()?.missing.get()
    }

    /// Returns whether a response may include something that the client has not asked for by name.
    /// A denial is not recorded, because the client has not attempted anything, and one listing
    /// would crowd out the denials that matter. Nor is the permission for a change: it only filters
    /// the response, and its record would claim that the client has changed something.
    pub fn may_see(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        use Operation::{ClusterAction, Describe, DescribeConfigs, Read};
        let is_recorded = matches!(operation, Describe | DescribeConfigs | Read | ClusterAction);
        self.allows(operation, resource, name)
            && (!is_recorded || self.record(operation, resource, name, true).is_ok())
    }

    /// Returns whether the client has a permission. Nothing is recorded, so the caller must
    /// [require](Self::require) the one it acts on.
    pub fn allows(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.authorizer().is_none_or(|(authorizer, image, requester)| {
            authorizer.allows(image.acls(), requester, operation, (resource, name))
        })
    }

    /// Returns whether a request that was allowed to read something, and has waited since, may
    /// still read it according to `image`: the ACLs allow it, and the credentials of its user are
    /// unchanged. Nothing is recorded, because the client's next request is refused.
    pub(crate) fn may_still_read(&self, image: &Image, resource: ResourceType, name: &str) -> bool {
        let Some(checker) = self.0.as_ref().filter(|it| !std::ptr::eq(&*it.image, image)) else {
            return true;
        };
        let user = checker.client.principal.strip_prefix("User:").unwrap_or_default();
        checker.image.users().get(user) == image.users().get(user)
            && self.authorizer().is_none_or(|(authorizer, _, requester)| {
                authorizer.allows(image.acls(), requester, Operation::Read, (resource, name))
            })
    }

    /// Returns whether the client has the permission of a node. Nothing is recorded, because this
    /// only decides which tenant a request counts against.
    pub(crate) fn may_act_as_node(&self) -> bool {
        self.allows(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// Like [`Self::may_see`], for describing a topic that is given by name, by id, or both.
    pub(crate) fn may_see_topic(&self, name: &str, id: Uuid) -> bool {
        let check = |name: &str| {
            if self.may_see(Operation::Describe, ResourceType::Topic, name) {
                Ok(())
            } else {
                Err(Denial::Unauthorized(Operation::Describe, ResourceType::Topic))
            }
        };
        self.for_topic(name, id, check).is_ok()
    }

    /// Runs a check for the name of a topic. If a request has both a name and an id, both must
    /// pass, because they may belong to different topics. With an authorizer, an unknown id is
    /// denied, because the controller (or this broker, a moment later) may resolve it to a topic
    /// that was never checked.
    pub(crate) fn for_topic(
        &self,
        name: &str,
        id: Uuid,
        check: impl Fn(&str) -> Result<(), Denial>,
    ) -> Result<(), Denial> {
        let Some(checker) = &self.0 else { return Ok(()) };
        if id.is_nil() {
            return check(name);
        }
        match checker.image.topics().by_id(TopicId(id)) {
            Some(topic) if *topic.name == *name => return check(name),
            Some(topic) => check(&topic.name)?,
            None if checker.access.authorizer.is_some() => return Err(Denial::UnknownTopicId),
            None => {}
        }
        if name.is_empty() { Ok(()) } else { check(name) }
    }

    /// Clears the bits in a response's "authorized operations" field for the operations that the
    /// client may not perform (KIP-430).
    pub(crate) fn mask_operations(&self, operations: &mut i32, resource: ResourceType, name: &str) {
        for operation in Operation::ALL {
            let bit = 1 << operation.code();
            if *operations & bit != 0 && !self.allows(*operation, resource, name) {
                *operations &= !bit;
            }
        }
    }

    fn authorizer(&self) -> Option<(&Authorizer, &Image, Requester<'_>)> {
        let Checker { access, image, client, .. } = &**self.0.as_ref()?;
        Some((
            access.authorizer.as_ref()?,
            image,
            Requester { principal: &client.principal, host: client.address },
        ))
    }

    /// Records a decision. A handler calls this for a rule that needs no ACL, such as the ownership
    /// of a delegation token.
    pub fn record(
        &self,
        operation: Operation,
        resource: ResourceType,
        name: &str,
        is_allowed: bool,
    ) -> Result<(), Denial> {
        if let Some(checker) = &self.0 {
            checker.access.record_decision(
                &checker.client,
                operation,
                (resource, name),
                is_allowed,
            );
        }
        if is_allowed {
            return Ok(());
        }
        if let (Some(checker), Some((_, image, requester))) = (&self.0, self.authorizer()) {
            checker.missing.get_or_init(|| {
                let is_visible = self.allows(Operation::Describe, resource, name);
                let named = (resource, name);
                MissingPermission {
                    principal: requester.principal.to_owned(),
                    operation,
                    resource,
                    name: if is_visible { name.to_owned() } else { String::new() },
                    has_deny_entry: Authorizer::has_deny_entry(
                        image.acls(),
                        requester,
                        operation,
                        named,
                    ),
                }
            });
        }
        Err(Denial::Unauthorized(operation, resource))
    }
}

impl Denial {
    /// Returns Kafka's error code.
    pub(crate) const fn code(self) -> ErrorCode {
        use ResourceType as R;
        match self {
            Self::Unauthorized(_, R::Topic) => ErrorCode::TopicAuthorizationFailed,
            Self::Unauthorized(_, R::Group) => ErrorCode::GroupAuthorizationFailed,
            Self::Unauthorized(_, R::TransactionalId) => {
                ErrorCode::TransactionalIdAuthorizationFailed
            }
            Self::Unauthorized(_, R::DelegationToken | R::User) => {
                ErrorCode::DelegationTokenAuthorizationFailed
            }
            Self::Unauthorized(_, R::Cluster) => ErrorCode::ClusterAuthorizationFailed,
            Self::UnknownTopicId => ErrorCode::UnknownTopicId,
            Self::NotAttempted => ErrorCode::OperationNotAttempted,
        }
    }
}

impl fmt::Display for Denial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unauthorized(operation, resource) => {
                write!(f, "Not authorized: {operation} on {resource} is required.")
            }
            Self::UnknownTopicId => f.write_str("No topic has this id."),
            Self::NotAttempted => f.write_str("Another item in the request was denied."),
        }
    }
}
