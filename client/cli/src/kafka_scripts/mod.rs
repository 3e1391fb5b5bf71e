//! Kafka's scripts, such as `kafka-topics.sh`. This binary runs them when it is invoked under one
//! of their names.
//!
//! They are compatible with the tools of Apache Kafka [`KAFKA_VERSION`], so that existing callers
//! keep working: the same options, the same standard output and the same exit codes, but without
//! the startup time of a JVM. Their output is an interface, so messages are copied verbatim. The
//! descriptions of options are defined with each tool, and the messages of error codes are in
//! `java/errors.tsv`.
//!
//! ```text
//! kafka_scripts/
//!   topics/ configs/ …   one directory or file per tool, with its options, checks and actions
//!   jopt/                joptsimple and Kafka's CommandLineUtils: command lines and help pages
//!   java/                details of Java in the output: the order of a HashMap, exceptions
//!   broker_ids.rs        lists of brokers, in Java's format
//!   json.rs              the JSON files of tools
//!   lazy_admin.rs        the connection to the cluster, with --command-config
//!   settings.rs          the properties of Kafka's clients, based on client::settings
//!   removed_flags.rs     options that Kafka has removed, and their replacements
//!   output.rs            standard output and standard error
//!   stop.rs              the reasons why a tool ends early
//!   table.rs             the tables of newer tools
//!   zookeeper.rs         finding the brokers for --zookeeper
//! ```
//!
//! A tool prints the same output as Kafka's, even where Sapwood's own commands would say more.
//! Additional messages go to standard error, like the log of Kafka's tools.

mod acls;
pub mod argparse;
mod broker_api_versions;
mod broker_ids;
mod cluster;
mod configs;
mod console_consumer;
mod console_producer;
mod consumer_groups;
mod delegation_tokens;
mod delete_records;
mod features;
mod get_offsets;
mod groups;
mod java;
mod jopt;
mod json;
mod lazy_admin;
mod leader_election;
mod log_dirs;
mod metadata_quorum;
mod output;
mod reassign_partitions;
mod removed_flags;
mod settings;
mod stop;
mod table;
mod topics;
mod transactions;
mod zookeeper;

use std::process::ExitCode;

pub use java::{
    JavaException, double, duplicates, hash_map_order, hash_order, partition_hash, uuid_error,
};
pub use jopt::{Kind, Opt, Parsed, Parser};
pub use lazy_admin::{LazyAdmin, check_servers, command_config};
pub use output::Output;
pub use settings::{consumer_options, key_values, producer_options};
pub use stop::Stop;

pub use client::properties::Properties;

/// The release of Kafka that these tools emulate.
pub const KAFKA_VERSION: &str = "4.4.0";

/// One of Kafka's scripts.
#[derive(Clone, Copy, Debug)]
pub struct Script {
    /// The name without the file extension: `kafka-topics`.
    pub name: &'static str,
    /// The fully qualified class names for `kafka-run-class`, beginning with the current one.
    pub classes: &'static [&'static str],
    /// Runs the script with these arguments.
    pub run: fn(Vec<String>) -> ExitCode,
}

/// The scripts that connect to a cluster.
pub const SCRIPTS: &[Script] = &[
    acls::SCRIPT,
    broker_api_versions::SCRIPT,
    cluster::SCRIPT,
    configs::SCRIPT,
    console_consumer::SCRIPT,
    console_consumer::SHARE_SCRIPT,
    console_producer::SCRIPT,
    consumer_groups::SCRIPT,
    consumer_groups::SHARE_SCRIPT,
    consumer_groups::STREAMS_SCRIPT,
    delegation_tokens::SCRIPT,
    delete_records::SCRIPT,
    features::SCRIPT,
    get_offsets::SCRIPT,
    groups::SCRIPT,
    leader_election::SCRIPT,
    log_dirs::SCRIPT,
    metadata_quorum::SCRIPT,
    reassign_partitions::SCRIPT,
    topics::SCRIPT,
    transactions::SCRIPT,
];

/// Runs a tool on a single-threaded runtime. The tool returns its exit code.
pub fn start(tool: impl AsyncFnOnce(&mut Output) -> u8) -> ExitCode {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("cannot start: {error}");
            return ExitCode::FAILURE;
        }
    };
    let mut output = Output::standard();
    let code = crate::block_on(&runtime, tool(&mut output));
    output.flush();
    crate::shut_down(runtime);
    code.into()
}
