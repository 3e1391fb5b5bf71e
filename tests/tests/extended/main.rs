//! The extended tier (`tests/run extended`): real brokers under load, with hostile clients, or with
//! long timers. Like the default tier, it needs only Rust (docs/internals/testing.md).

mod abandoned_state;
mod advice;
mod bench_assessment;
mod bench_faults;
mod cluster;
mod compaction;
mod console;
mod crash;
mod dumps;
mod fetch_sessions;
mod fuzz;
mod hostile;
mod idle;
mod log_files;
mod many_topics;
#[cfg(target_os = "linux")]
mod memory_pools;
mod metrics_limits;
mod mutations;
mod pipelines;
mod queues;
mod schemas;
mod scrubber;
mod security;
#[cfg(target_os = "linux")]
mod stalled_consumers;
mod stores;
mod tables;
mod tiers;
mod transactions;
mod unopened;
