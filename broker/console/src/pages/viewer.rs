//! The viewer of a page: decides which topics and groups the page may name.

use std::convert::Infallible;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use client::health::PipelineFacts;
use protocol::acl::{Operation, ResourceType};
use server::access::audit::ANONYMOUS;
use server::access::permissions::Permissions;

use crate::state::Console;

/// The permissions of the user who has requested a page.
#[derive(Clone, Debug)]
pub(super) struct Viewer {
    permissions: Option<Permissions>,
    /// True if the broker has no authorizer. Otherwise a request without permissions sees no names.
    allows_all: bool,
}

impl Viewer {
    pub(super) fn may(&self, operation: Operation, resource: ResourceType, name: &str) -> bool {
        self.allows_all
            || self
                .permissions
                .as_ref()
                .is_some_and(|permissions| permissions.may_see(operation, resource, name))
    }

    /// Returns the facts about pipelines that the user may see.
    pub(super) fn restrict(&self, facts: &PipelineFacts) -> PipelineFacts {
        let principal = self.permissions.as_ref().and_then(Permissions::principal);
        let may_describe = |resource, name: &str| self.may(Operation::Describe, resource, name);
        let mut facts = facts.clone();
        for report in &mut facts.reports {
            report.restrict(principal.unwrap_or(ANONYMOUS), may_describe);
        }
        facts
    }

    pub(super) fn may_name_topic(&self, name: &str) -> bool {
        self.may(Operation::Describe, ResourceType::Topic, name)
    }

    pub(super) fn may_name_group(&self, name: &str) -> bool {
        self.may(Operation::Describe, ResourceType::Group, name)
    }
}

impl FromRequestParts<Console> for Viewer {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, console: &Console) -> Result<Self, Infallible> {
        let allows_all = console.broker().is_some_and(|broker| broker.authorizer().is_none());
        Ok(Self { permissions: parts.extensions.get().cloned(), allows_all })
    }
}
