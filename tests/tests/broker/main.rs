//! The default tier: real brokers with our own client. Only the ignored tests, which belong to the
//! soak tier, may need root, the network or another toolchain. Tests with load or long timers
//! belong to the extended tier (docs/internals/testing.md).

mod bench;
mod cli;
mod client;
mod cluster;
mod compaction;
mod compatibility;
mod completion;
mod configs;
mod console;
mod crash;
mod dev;
mod dev_for_tests;
mod docs;
mod graphite;
mod group_protocols;
mod health;
mod images;
mod kafka_scripts;
mod kafka_server;
mod logs;
mod metrics;
mod moving_groups;
mod pipelines;
mod queues;
mod responses;
mod retention;
mod schemas;
mod search;
mod security;
mod server_config;
mod signals;
mod streams_groups;
mod systemd;
mod tidy;
mod tiers;
mod transactions;
mod unusual_requests;
mod versions;
