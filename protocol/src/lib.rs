//! Kafka's wire protocol. Received data is validated before it is trusted.
//!
//! This crate is in the innermost layer (ring 1 in docs/architecture.md): it uses no IO, no clock,
//! no randomness and no async.

pub mod acl;
mod api_key;
pub mod batch;
pub mod clock_skew;
pub mod codec;
pub mod commit_time;
pub mod consumer;
pub mod control;
pub mod coordinator;
pub mod cordon;
pub mod crc32c;
pub mod denial;
pub mod disk_saturation;
pub mod enums;
pub mod error;
pub mod extension;
pub mod fields;
pub mod frame;
pub mod header;
pub mod ids;
pub mod impersonation;
pub mod kraft;
mod layout;
pub mod link;
pub mod log_end;
pub mod log_growth;
pub mod lost_records;
pub mod messages;
pub mod placement;
pub mod replication;
pub mod sasl;
pub mod system_topics;
pub mod tags;
pub mod traffic;
pub mod validator;
pub mod varint;
pub mod versions;
pub mod zookeeper;

pub use api_key::ApiKey;
pub use kafka_protocol::protocol::StrBytes;

pub use enums::{Acks, ConfigOperation, ConfigResourceKind, ConfigSource, Isolation};
pub use error::ErrorCode;

/// In the documentation of a key in DescribeConfigs, precedes the reason why Sapwood ignores it.
pub const NO_EFFECT: &str = " In Sapwood, it has no effect: ";
