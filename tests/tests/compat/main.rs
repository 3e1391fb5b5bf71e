//! Common clients and programs, in the versions that people use. Most of them are installed by their tests.

mod connect;
mod flink;
mod go;
mod java;
mod kafka_tools;
mod kcat;
mod librdkafka;
mod link;
mod logging;
mod message_sets;
mod migrate;
mod mirror;
mod node;
mod old_clients;
mod python;
mod releases;
mod rust;
mod security;
mod streams;
mod zookeeper;
