//! Sapwood's Kafka client, which works with any Kafka-compatible broker.
//!
//! ```no_run
//! use std::time::Duration;
//!
//! use sapwood_client::consumer::{Consumer, ConsumerOptions};
//! use sapwood_client::ids::TopicName;
//! use sapwood_client::offsets::OffsetAt;
//! use sapwood_client::producer::{Producer, ProducerOptions, Record};
//! use sapwood_client::{Address, Cluster, ClusterOptions};
//!
//! #[tokio::main]
//! async fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let brokers = Address::parse_list("127.0.0.1:9092")?;
//!     let cluster = Cluster::connect(ClusterOptions::new(brokers)).await?;
//!     let logs = TopicName::new("logs")?;
//!
//!     let producer = Producer::new(cluster.clone(), ProducerOptions::default())?;
//!     let written = producer.write(Record::new(logs.clone(), "hello")).await?;
//!     println!("{} has it at offset {:?}", written.partition, written.offset);
//!     producer.close().await;
//!
//!     // A group without committed offsets starts at the end by default, as with Kafka's client.
//!     let in_group = ConsumerOptions::in_group("readers");
//!     let options = ConsumerOptions { reset: Some(OffsetAt::Start), ..in_group };
//!     let mut consumer = Consumer::new(cluster, options);
//!     consumer.subscribe([logs])?;
//!     for record in consumer.poll(Duration::from_secs(10)).await? {
//!         println!("{}: {:?}", record.offset, record.value);
//!     }
//!     consumer.close().await?;
//!     Ok(())
//! }
//! ```
//!
//! - [`connection`]: one TCP stream with many requests in flight.
//! - [`cluster`]: the connections to the brokers of a cluster, its metadata, and retries.
//! - [`producer`], [`consumer`], [`share`], [`admin`]: the clients for applications.
//! - [`settings`]: configuration of these clients, with the property names of the Java client and
//!   librdkafka.
//!
//! This crate depends on tokio. Sockets, wall-clock time and randomness come from its [`platform`],
//! so that a simulation can run it. Pure logic is kept separate and tested on its own:
//! `producer::batches`, `producer::partitioner`, [`consumer::assignors`].

pub mod address;
pub mod admin;
mod advice;
pub mod bulk;
pub mod cluster;
pub mod connection;
pub mod consumer;
pub mod coordinator_topics;
pub mod error;
pub mod filter;
pub mod health;
pub mod nearest;
pub mod offsets;
pub mod pattern;
pub mod platform;
pub mod producer;
pub mod properties;
pub mod quantity;
pub mod record_json;
pub mod replay;
pub mod retry;
pub mod sasl;
pub mod settings;
pub mod share;
pub mod time_spec;
pub mod tls;
pub mod untrusted;
pub mod url;
pub mod warnings;
mod wire;
pub mod wording;

pub use address::Address;
/// Makes an `async fn` return a boxed future, so that it is compiled in its own crate instead of in
/// each one that calls it (docs/decisions/build-profiles.md). It costs an allocation, so it is not
/// for code that runs for each record.
pub use async_recursion::async_recursion as boxed;
pub use cluster::{Cluster, ClusterOptions};
pub use error::Error;
pub use platform::Platform;
pub use protocol::{ErrorCode, ids};
