//! The APIs that the broker serves, one file each.
//!
//! Each file implements `Api` for one request type: the versions, the limits, the shape of the
//! messages, the required permissions, and the handler. The `mod.rs` of each directory lists the
//! APIs in that directory. Those lists drive ApiVersions, the `pipeline` and
//! `docs/reference/protocol.md`. Sapwood's own requests are in `extensions`.
//!
//! A version is listed only if its requests decode, its handler does what Kafka documents for that
//! version, and its responses encode. A test checks every version.

mod access;
mod broker_handle;
mod call;
mod cluster;
mod configs;
mod convert;
pub(crate) mod cost;
mod extensions;
mod forward;
mod groups;
mod join_attempt;
mod meter;
mod node_login;
mod operations;
mod pattern;
mod peer;
mod pipeline;
mod pipeline_facts;
mod records;
mod security;
mod shape;
mod share;
#[cfg(test)]
mod table;
mod topics;
mod transactions;

use self::peer::EndpointType;
use self::pipeline::ApiEntry;
pub(crate) use self::records::resources::RecordResources;

pub(crate) use self::broker_handle::BrokerHandle;
pub(crate) use self::call::RawResponse;
pub use self::extensions::handlers::{ConsoleHandler, ExtensionHandlers, RegistryHandler};
pub(crate) use self::node_login::log_in_node;
pub(crate) use self::peer::ClientConnection;
pub(crate) use self::pipeline::Dispatcher;

/// The imports that all API files share.
mod prelude {
    pub(super) use std::ops::RangeInclusive;

    pub(super) use protocol::acl::{Operation, ResourceType};
    pub(super) use protocol::{ErrorCode, StrBytes};

    pub(super) use super::access::{Authorization, needs};
    pub(super) use super::call::{Api, Call, Feature, SHARE_GROUPS, STREAMS_GROUPS, Stage};
    pub(super) use super::convert::{duration, millis, wire};
    pub(super) use super::shape::{Rejection, errors, shape, unique_partitions, with_outcome};
    pub(super) use crate::access::permissions::Denial;
}

/// Returns the APIs that are served on listeners of this type.
fn served(on: EndpointType) -> impl Iterator<Item = &'static ApiEntry> {
    const ALL: [&[ApiEntry]; 8] = [
        records::APIS,
        topics::APIS,
        groups::APIS,
        share::APIS,
        transactions::APIS,
        cluster::APIS,
        configs::APIS,
        security::APIS,
    ];
    ALL.into_iter()
        .flatten()
        .filter(move |entry| on == EndpointType::Brokers || entry.on_controllers)
}
