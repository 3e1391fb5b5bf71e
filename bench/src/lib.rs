//! Benchmarks for brokers that speak Kafka's protocol.
//!
//! ```text
//! workload ─┐                              ┌─► screen (lines, panel)
//! schedule ─┼─► engine ─► measure, verify ─┼─► result ─► report
//! plan ─────┘     ▲                        └─► HDR log, CSV
//!            machine (environment, the brokers' processes)
//! ```
//!
//! - [`command`]: the commands `sapwood bench …`;
//! - [`assessment`]: the result of `sapwood bench` without a command, and the rules that find a
//!   cluster's limit;
//! - [`engine`]: the threads that write and read, and the clock that they share;
//! - [`workload`], [`schedule`], [`measure`], [`verify`], [`result`], [`report`]: the parts that
//!   need no broker, and are tested on their own;
//! - [`openmessaging`]: the workload files of OpenMessaging's benchmark;
//! - [`machine`]: the machine on which a run takes place, and the brokers' processes on it;
//! - [`kafka_scripts`]: Kafka's own load tools, such as `kafka-producer-perf-test.sh`;
//! - [`throttle`], [`payload`], [`latency`]: the building blocks of those load tools.
//!
//! Outside this library, `bench/compare` runs workloads with librdkafka's load generator, and
//! `examples/null-broker` is the baseline for those runs: a broker that stores what it receives,
//! and does nothing else.

pub mod assessment;
mod clock;
pub mod command;
pub mod engine;
pub mod kafka_scripts;
pub mod latency;
pub mod machine;
pub mod measure;
pub mod openmessaging;
pub mod payload;
pub mod quantity;
mod queue;
pub mod report;
pub mod result;
pub mod schedule;
mod screen;
pub mod throttle;
pub mod verify;
mod wording;
pub mod workload;
