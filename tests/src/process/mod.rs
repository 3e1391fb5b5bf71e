//! Child processes that a test starts, waits for and signals. They never outlive the test.
//!
//! The tests in this package run the product as a user would: a real binary, real sockets, real
//! files. A [`Child`] writes its output to a file, so that it never blocks on a full pipe, and a
//! failing test can show the last lines. It is killed by its own pid when it is dropped. Tests
//! always wait for a condition ([`wait::until`]), never just for time to pass.

mod access_log;
mod cgroup;
mod child;
mod cluster;
pub mod http;
pub mod lab;
pub mod loop_fs;
mod numbers;
mod output;
mod paths;
mod ports;
mod proc_stat;
mod properties;
mod ready;
mod relay;
mod sapwood;
pub mod signal;
mod terminal;
pub mod wait;

pub use access_log::{AccessLog, Line};
pub use cgroup::Cgroup;
pub use child::{Child, run, run_checked};
pub use cluster::{Cluster, NewCluster};
pub use numbers::{committed_numbers, has_each_number_once, write_numbers};
pub use output::{CmdOutput, remove_inherited_settings, run_sapwood, sapwood_command};
pub use paths::{target_dir, workspace};
pub use ports::free_port;
pub use proc_stat::{cpu_seconds, forget_peak_bytes, peak_bytes, read_bytes, resident_bytes};
pub use properties::Properties;
pub use ready::{is_serving, wait_until_serving};
pub use relay::Relay;
pub use sapwood::{Environment, Sapwood, binary, build};
pub use terminal::Terminal;

/// Keeps the journal from restoring a segment of a killed broker, as if its entries had never
/// reached the disk.
pub fn revoke_journal_entries(segment: &std::path::Path) {
    let dir = segment.parent().expect("a segment is in a directory");
    for entry in std::fs::read_dir(dir).expect("the partition exists").flatten() {
        if storage::journal::LogId::parse(&entry.file_name().to_string_lossy()).is_some() {
            std::fs::remove_file(entry.path()).expect("the directory is writable");
        }
    }
}
