//! Confluent's REST API, as a pure function from a request and a catalog to a reply and records.
//!
//! [`routes`] lists the paths, and `paths` has a file for each. A handler authorizes before it
//! looks at the catalog, so a denial reveals nothing.

mod access;
mod call;
mod candidate;
mod checks;
mod comparison;
mod cost_estimate;
#[cfg(test)]
mod document;
mod failure;
mod imports;
mod paths;
mod proto_imports;
mod query;
mod reply;
mod request;
mod routes;
mod submission;
#[cfg(test)]
mod tests;
mod view;
mod work_budget;

use std::sync::Arc;

use protocol::acl::Operation;
use protocol::extension::RegistryReply;

pub(crate) use self::checks::{Checks, Unchecked};
pub(crate) use self::reply::error_reply;
pub(crate) use self::request::Request;
use crate::catalog::Catalog;
use crate::part::Leadership;
use crate::record::Entry;

/// The permissions of the caller. A resource is the name of a topic, or `None` for the cluster.
pub(crate) trait CallerPermissions {
    /// Returns whether the caller has a permission, and records the decision in the audit log.
    fn require(&self, operation: Operation, resource: Option<&str>) -> bool;

    /// Returns the same without a record. It filters lists, and picks among alternatives.
    fn may(&self, operation: Operation, resource: Option<&str>) -> bool;

    /// Returns whether an ACL denies the operation on a topic, without a record.
    fn is_denied(&self, operation: Operation, topic: &str) -> bool;

    /// Returns whether the caller may write to some topic, and no ACL of any user has this name or
    /// a prefix of it. Nothing is recorded.
    fn may_share_name(&self, name: &str) -> bool;

    /// Records in the audit log that the caller adds its own version of an imported file.
    fn record_import(&self, subject: &str);
}

/// The work that a request takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cost {
    /// It finds a schema by id, and parses nothing. An older copy of the catalog may answer if it
    /// has the id.
    ById,
    /// It parses nothing, and reads about one subject.
    Small,
    /// It parses schemas, or visits many subjects, versions or contexts.
    Large,
}

/// Everything besides the request that an answer depends on.
pub(crate) struct Context<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) caller_permissions: &'a dyn CallerPermissions,
    /// The principal to which new records are charged, if it has a limit.
    pub(crate) owner: Option<&'a Arc<str>>,
    pub(crate) leadership: Leadership,
    pub(crate) bytes_max: usize,
    pub(crate) bytes_per_owner_max: usize,
    pub(crate) cluster_id: &'a str,
}

/// The decision about a request.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The response, which may be an error.
    pub(crate) reply: RegistryReply,
    /// The records that must be appended as one batch before the response is sent.
    pub(crate) entries: Vec<Entry>,
}
