//! The handlers of the extensions that other crates implement: QueryConsole, DescribeTraffic and
//! CallRegistry.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use protocol::extension::{CallRegistry, RegistryReply, TrafficHistory};

use crate::Broker;
use crate::schemas::Caller;

/// The handlers that the process passes to its client listeners. Controller listeners serve
/// none of these extensions.
#[derive(Clone, Debug)]
pub struct ExtensionHandlers {
    /// Without it, QueryConsole and DescribeTraffic get empty responses.
    pub console: Option<Arc<dyn ConsoleHandler>>,
    /// Without it, CallRegistry gets the reply that the registry is not enabled.
    pub registry: Option<Arc<dyn RegistryHandler>>,
}

impl ExtensionHandlers {
    /// The handlers of a listener without a console or a registry.
    pub const NONE: Self = Self { console: None, registry: None };
}

/// Reports what this broker's console has observed.
pub trait ConsoleHandler: Debug + Send + Sync {
    /// Answers the query of another console. Returns `None` if this release does not know it.
    fn handle<'a>(&'a self, broker: &'a Arc<Broker>, query: Bytes) -> BoxFuture<'a, Option<Bytes>>;

    /// Returns the history of all traffic, and of those of the topics that have one.
    fn traffic(&self, topics: &[String]) -> Vec<TrafficHistory>;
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
