//! The default tier: real brokers with our own client. Only the ignored tests, which belong to the
//! soak tier, may need root, the network or another toolchain (docs/internals/testing.md).

mod abandoned_state;
#[cfg(target_os = "linux")]
mod accounts;
mod answers;
mod bench;
mod bench_assessment;
mod bench_trouble;
mod cli;
mod client;
mod cluster;
mod compaction;
mod completion;
mod configs;
mod console;
mod crash;
mod dev;
mod docs;
mod dumps;
mod fetch_sessions;
mod graphite;
mod group_protocols;
mod health;
mod hostile;
mod idle;
mod images;
mod kafka_scripts;
mod kafka_server;
mod log_files;
mod logs;
mod many_topics;
mod metrics;
mod metrics_limits;
mod moving_groups;
mod pipelines;
mod queues;
mod retention;
mod schemas;
mod scrubber;
mod security;
mod server_config;
mod signals;
mod sloppy;
#[cfg(target_os = "linux")]
mod stalled_consumers;
mod stores;
mod streams_groups;
mod systemd;
mod tables;
mod tidy;
mod tiers;
mod transactions;
mod unopened;
mod versions;
