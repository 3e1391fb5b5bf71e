//! The handlers of the two extensions that other crates implement: QueryConsole and CallRegistry.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use protocol::extension::{CallRegistry, RegistryReply};

use crate::Broker;
use crate::schemas::Caller;

/// The handlers that the process passes to its client listeners. Controller listeners serve
/// neither extension.
#[derive(Clone, Debug)]
pub struct ExtensionHandlers {
    /// Without it, QueryConsole gets a response without an answer.
    pub console: Option<Arc<dyn ConsoleHandler>>,
    /// Without it, CallRegistry gets the reply that the registry is not enabled.
    pub registry: Option<Arc<dyn RegistryHandler>>,
}

impl ExtensionHandlers {
    /// The handlers of a listener without a console or a registry.
    pub const NONE: Self = Self { console: None, registry: None };
}

/// Answers the queries of the consoles of other brokers.
pub trait ConsoleHandler: Debug + Send + Sync {
    /// Returns the answer, or `None` if this release does not know the query.
    fn handle<'a>(&'a self, broker: &'a Arc<Broker>, query: Bytes) -> BoxFuture<'a, Option<Bytes>>;
}

/// Answers the requests of the schema registry's REST API.
pub trait RegistryHandler: Debug + Send + Sync {
    /// Authorizes and answers a request. Every failure is a reply with Confluent's error code.
    fn handle<'a>(
        &'a self,
        broker: &'a Arc<Broker>,
        caller: Caller,
        call: CallRegistry,
    ) -> BoxFuture<'a, RegistryReply>;
}
