//! ZooKeeper's data model: a tree of nodes (znodes), sessions and watches. [`crate::zookeeper`] serves it to clients.
//!
//! Every broker that runs the service has a [`Store`], and applies the same log of [`Entry`] values to it. The result of an entry
//! depends only on the entries before it, so all stores agree. For the same reason, the store's limits are constants, not settings.
//!
//! The store holds only the nodes that clients create. Brokers, topics and their settings are computed from the metadata
//! ([`catalog`]), and the offsets of groups are in `__consumer_offsets`. [`Area`] says which paths belong where.
//!
//! docs/decisions/zookeeper-service.md explains the design.

pub(crate) mod catalog;
mod command;
mod expiry;
mod failure;
pub(crate) mod path;
mod store;
#[cfg(test)]
mod tests;
mod tree;
mod view;
mod watches;

pub(crate) use command::{Change, Command, ConnectionId, Data, SessionId};
pub(crate) use expiry::Expiry;
pub(crate) use failure::Failure;
pub(crate) use path::Area;
pub(crate) use store::{Entry, LogRecord, Outcome, Store};
pub(crate) use view::View;
pub(crate) use watches::{Watch, WatchKind, Watches};

/// The topic that holds the log.
pub(crate) const LOG_TOPIC: &str = "__zookeeper";
/// The client id of the service. Brokers reject changes to the log from any other client id.
pub(crate) const CLIENT_ID: &str = "sapwood-zookeeper";
