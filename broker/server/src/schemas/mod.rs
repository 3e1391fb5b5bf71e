//! The broker's part of the schema registry: the log in `_schemas`, and the slot for the crate that
//! serves the API.

pub(crate) mod append;
mod cursor;
mod leader;
pub(crate) mod read;
mod takeover;

use std::fmt::Debug;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::future::BoxFuture;
use protocol::extension::{
    AppendSchemaLog, CallRegistry, ReadSchemaLog, RegistryReply, SchemaCursor, SchemaLogPart,
};
use protocol::ids::TopicName;

use crate::Broker;
use crate::access::permissions::Permissions;
use crate::scheduling::Tenant;

/// The body of every reply while the registry is off.
const DISABLED: &str = r#"{"error_code":50005,"message":"The schema registry is not enabled. Set schema.registry.enable=true on the brokers."}"#;

/// Answers the requests of the registry's REST API.
pub trait SchemaService: Debug + Send + Sync {
    /// Authorizes and answers a request. Every failure is a reply with Confluent's error code.
    fn call(
        self: Arc<Self>,
        broker: Arc<Broker>,
        caller: Caller,
        call: CallRegistry,
    ) -> BoxFuture<'static, RegistryReply>;
}

/// The sender of a request to the registry.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The tenant that pays for it.
    pub tenant: Tenant,
    /// Its permissions.
    pub permissions: Permissions,
}

/// The reason why `_schemas` cannot be read or changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SchemaLogError {
    /// It takes no records until an operator acts. The text says why, and what to do.
    ReadOnly(String),
    /// It has no leader, or the leader has not responded. An append may have happened or not.
    Unavailable(String),
}

/// The part of a broker that belongs to the registry.
#[derive(Debug, Default)]
pub(crate) struct Schemas {
    service: OnceLock<Arc<dyn SchemaService>>,
}

impl Broker {
    /// Returns the slot in which the registry registers. It is empty in most simulations.
    pub fn schema_service(&self) -> &OnceLock<Arc<dyn SchemaService>> {
        &self.schemas.service
    }

    /// Answers a request of the registry's API, or says how to enable the registry (status 503,
    /// error code 50005).
    pub async fn call_registry(
        self: &Arc<Self>,
        caller: Caller,
        call: CallRegistry,
    ) -> RegistryReply {
        let config = self.config();
        let is_served = config.schemas.enable
            || config.schemas.listener.address.is_some()
            || self.image().is_registry_topic(TopicName::SCHEMAS);
        match self.schemas.service.get().filter(|_| is_served) {
            Some(service) => Arc::clone(service).call(Arc::clone(self), caller, call).await,
            None => RegistryReply { status: 503, body: Bytes::from_static(DISABLED.as_bytes()) },
        }
    }

    /// Makes one attempt to get the acknowledged records after a cursor from the leader. A missing
    /// topic is an empty log.
    pub async fn read_schema_log(
        self: &Arc<Self>,
        after: SchemaCursor,
    ) -> Result<SchemaLogPart, SchemaLogError> {
        if !leader::topic_exists(self).await? {
            let restarts = after != SchemaCursor::default();
            return Ok(SchemaLogPart { restarts, is_complete: true, ..SchemaLogPart::default() });
        }
        let here = Box::pin(read::serve(self, after));
        leader::call(self, "schema-reads", &ReadSchemaLog { after }, here).await
    }

    /// Makes one attempt to append a batch, and waits until it is acknowledged. Returns false if
    /// the log does not end at the cursor.
    ///
    /// The first call creates the topic, or takes it over. It may then return false.
    pub async fn append_schema_log(
        self: &Arc<Self>,
        after: SchemaCursor,
        batch: Bytes,
    ) -> Result<bool, SchemaLogError> {
        Box::pin(takeover::ensure(self)).await?;
        let request = AppendSchemaLog { after, batch };
        let here = Box::pin(append::serve(self, request.clone()));
        leader::call(self, "schema-appends", &request, here).await
    }
}
