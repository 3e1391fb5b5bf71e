//! Real peers: existing clients and tools, installed by name and run against a broker.
//!
//! A peer is a small program in its own language (under `tests/peers/`), or a tool as published by
//! its authors. Its packages are installed once below cargo's target directory ([`install`]). All
//! programs share the same scenarios and report format ([`report`]), so a test only says which peer
//! runs which scenarios.
//!
//! `SAPWOOD_TEST_BROKER` selects the broker under test ([`Broker`]): ours, or Apache Kafka itself.
//! A scenario that fails against Apache Kafka indicates a bug in the test, so every suite is run
//! there first.

pub mod apache;
mod azurite;
mod broker;
mod browser;
pub mod carbon;
pub mod collectd;
mod commands;
pub mod conda;
mod connect;
mod copiers;
pub mod debian;
mod endurance;
mod fake_clock;
mod flink;
mod franz_go;
pub mod install;
mod kafka_cluster;
mod kafka_release;
mod kafka_tools;
mod known;
mod kubernetes;
mod librdkafka;
mod old_clients;
mod opensearch;
mod program;
pub mod prometheus;
mod releases;
pub mod report;
pub mod rsyslog;
mod seaweedfs;
mod serializers;
mod service;
pub mod shipper;
mod stored;
mod streams;

pub use azurite::Azurite;
pub use broker::{Broker, Kind};
pub use browser::browser_script;
pub use commands::{
    go_program, java_classes, maven, node_modules, old_python_with, python_packages, rust_program,
};
pub use connect::{Connect, Worker};
pub use copiers::Copiers;
pub use endurance::Endurance;
pub use fake_clock::FakeClock;
pub use flink::{flink_job, flink_sql};
pub use franz_go::franz_go_tests;
pub use kafka_cluster::KafkaCluster;
pub use kafka_release::KafkaRelease;
pub use kafka_tools::{KafkaTools, ToolOutput};
pub use known::CONFLUENT_KAFKA;
pub use kubernetes::{Kubernetes, custom_resource_definitions, helm};
pub use librdkafka::Suite;
pub use opensearch::{Document, OpenSearch};
pub use program::{CODECS, Peer};
pub use releases::{Program, Releases, Step};
pub use seaweedfs::SeaweedFs;
pub use serializers::{SerializerRun, Serializers};
pub use service::{Library, Service};
pub use stored::{stored_batches, stored_codecs};
pub use streams::{STREAMS, Streams};
