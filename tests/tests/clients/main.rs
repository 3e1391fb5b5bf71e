//! The clients tier (`tests/run clients`): common clients and tools, in the versions that people
//! use. The tests install most of them.

mod clock;
mod cluster;
mod connect;
mod console;
mod crash;
mod docs;
mod flink;
mod go;
mod group_protocols;
mod java;
mod kafka_scripts;
mod kafka_tools;
mod kcat;
mod librdkafka;
mod link;
mod log_files;
mod logging;
mod logins;
mod message_sets;
mod migrate;
mod mirror;
mod node;
mod old_clients;
mod prometheus;
mod python;
mod releases;
mod responses;
mod rust;
mod security;
mod share_groups;
mod streams;
mod transactions;
mod unauthorized;
mod verifiable;
mod zookeeper;
