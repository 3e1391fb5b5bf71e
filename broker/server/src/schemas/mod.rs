//! The broker's part of the schema registry: the log in `_schemas`. The crate `registry` serves the
//! API on top of it.

pub(crate) mod append;
mod cursor;
mod leader;
pub(crate) mod read;
mod takeover;

use std::sync::Arc;

use bytes::Bytes;
use protocol::extension::{
    AppendSchemaLog, ReadSchemaLog, RegistryReply, SchemaCursor, SchemaLogPart,
};

use crate::access::permissions::Permissions;
use crate::context::NodeContext;
use crate::coordinators::groups::Groups;
use crate::link::LinkManager;
use crate::logs::Partitions;
use crate::scheduling::Tenant;

/// The body of every reply while the registry is off.
const DISABLED: &str = r#"{"error_code":50005,"message":"The schema registry is not enabled. Set schema.registry.enable=true on the brokers."}"#;

/// Reads and appends to `_schemas`, whichever broker leads it.
#[derive(Debug)]
pub struct SchemaLog {
    node: Arc<NodeContext>,
    partitions: Arc<Partitions>,
    /// A takeover looks for the group of another registry.
    groups: Arc<Groups>,
    /// A takeover checks that no link is about to copy the topic.
    links: Arc<LinkManager>,
}

/// The sender of a request to the registry.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The tenant whose memory pool and time slices the request uses.
    pub tenant: Tenant,
    /// Its permissions.
    pub permissions: Permissions,
}

/// The reason why `_schemas` cannot be read or changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaLogError {
    /// It accepts no records until an operator acts. The text says why, and what to do.
    ReadOnly(String),
    /// It has no leader, or the leader has not responded. An append may have happened or not.
    Unavailable(String),
}

/// Returns the reply that says how to enable the registry (status 503, error code 50005).
pub fn disabled_reply() -> RegistryReply {
    RegistryReply { status: 503, body: Bytes::from_static(DISABLED.as_bytes()) }
}

impl SchemaLog {
    pub(crate) fn new(
        node: Arc<NodeContext>,
        partitions: Arc<Partitions>,
        groups: Arc<Groups>,
        links: Arc<LinkManager>,
    ) -> Self {
        Self { node, partitions, groups, links }
    }

    /// Makes one attempt to get the acknowledged records after a cursor from the leader. A missing
    /// topic is an empty log.
    pub async fn read(&self, after: SchemaCursor) -> Result<SchemaLogPart, SchemaLogError> {
        if !leader::topic_exists(self).await? {
            let restarts = after != SchemaCursor::default();
            return Ok(SchemaLogPart { restarts, is_complete: true, ..SchemaLogPart::default() });
        }
        let serve_locally = Box::pin(read::serve(self, after));
        leader::call(self, "schema-reads", &ReadSchemaLog { after }, serve_locally).await
    }

    /// Makes one attempt to append a batch, and waits until it is acknowledged. Returns false if
    /// the log does not end at the request's cursor, or has another leader epoch.
    ///
    /// The first call creates the topic, or takes it over. It may then return false.
    pub async fn append(&self, request: AppendSchemaLog) -> Result<bool, SchemaLogError> {
        Box::pin(takeover::ensure(self)).await?;
        let serve_locally = Box::pin(append::serve(self, request.clone()));
        leader::call(self, "schema-appends", &request, serve_locally).await
    }
}
