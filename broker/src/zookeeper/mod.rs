//! The ZooKeeper service, for clients and tools of Kafka 0.8 to 2.8. It is off unless
//! `zookeeper.listener` is set.
//!
//! ```text
//! port ─► connection ─► handler ─┬─► service   stored nodes: read here, changed through the log (topic `__zookeeper`)
//!                                ├─► admin     brokers, topics and settings: read from the image, changed with Kafka's APIs
//!                                └─► offsets   the offsets of groups, with OffsetFetch and OffsetCommit
//! ```
//!
//! The rules are in [`crate::zookeeper::tree`]. docs/decisions/zookeeper-service.md explains the
//! design.

mod admin;
mod connection;
mod handler;
mod log;
mod offsets;
mod peer;
mod port;
mod reservations;
mod service;
mod state;
mod tree;

pub(crate) use port::Port;
