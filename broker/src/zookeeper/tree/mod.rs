//! ZooKeeper's data model: a tree of nodes (znodes), sessions and watches. [`crate::zookeeper`]
//! serves it to clients.
//!
//! Every broker that runs the service has a [`Store`], and applies the same log of [`Entry`] values
//! to it. The result of an entry depends only on the entries before it, so all stores agree. For
//! the same reason, the store's limits are constants, not settings.
//!
//! The store holds only the nodes that clients create. Brokers, topics and their settings are
//! computed from the metadata ([`catalog`]), and the offsets of groups are in `__consumer_offsets`.
//! [`Area`] says which paths belong where.
//!
//! docs/decisions/zookeeper-service.md explains the design.

pub(crate) mod catalog;
mod command;
mod expiry;
mod failure;
mod nodes;
pub(crate) mod path;
mod store;
#[cfg(test)]
mod tests;
mod view;
mod watches;

pub(crate) use self::store::{Entry, LogRecord, Outcome, Store};
pub(crate) use command::{Change, Command, ConnectionId, Data, SessionId};
pub(crate) use expiry::Expiry;
pub(crate) use failure::Failure;
pub(crate) use path::Area;
pub(crate) use view::View;
pub(crate) use watches::{Watch, WatchKind, Watches};

pub(crate) use protocol::zookeeper::{CLIENT_ID, LOG_TOPIC};
