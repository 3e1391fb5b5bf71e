//! Serves Kafka's protocol: the sockets, tasks and threads around the state machines of `engine`.
//!
//! A request arrives in [`net`], and its handler in [`api`] acts on the parts of a [`Broker`]. Each
//! part has a module with its state and its tasks, and holds only the lower parts that it needs.
//! [`lifecycle`] starts and stops all of them.

pub mod access;
pub mod api;
mod auto_creation;
pub mod backups;
mod broker;
pub mod context;
pub mod coordinators;
pub mod lifecycle;
pub mod link;
pub mod logs;
pub mod net;
pub mod peers;
mod queues;
mod replication;
pub mod scheduling;
pub mod schemas;
pub mod telemetry;

pub use self::api::cost::of_frame as request_cost;
pub use self::broker::Broker;
