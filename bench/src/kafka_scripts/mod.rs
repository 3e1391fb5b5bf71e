//! Kafka's load tools, reimplemented on our client with the same flags and output.
//!
//! Each tool has its own module. The rest of this crate does the measuring.

mod consumer_perf;
mod dates;
mod producer_perf;

use cli::kafka_scripts::{JavaException, LazyAdmin, Output, Parser, Properties, Script, Stop};
use client::Cluster;
use protocol::ids::TopicName;

/// The load tools.
pub const SCRIPTS: &[Script] = &[producer_perf::SCRIPT, consumer_perf::SCRIPT];

/// Returns the cluster for these properties.
fn cluster(config: &Properties) -> Result<Cluster, JavaException> {
    Ok(LazyAdmin::new(None, config)?.admin.cluster().clone())
}

/// Parses a topic name, and fails like Java's client if it is invalid.
fn topic_name(name: &str) -> Result<TopicName, JavaException> {
    TopicName::new(name).map_err(|_| {
        JavaException::kafka("InvalidTopicException", format!("Invalid topics: [{name}]"))
    })
}

/// Prints the reason why a tool stopped early, and returns its exit code.
fn exit_code(stop: Stop, parser: &Parser, output: &mut Output) -> u8 {
    stop.handle_common(parser, output).unwrap_or_else(|exception| {
        output.error(exception.message());
        output.error(format!("{exception}\n"));
        1
    })
}
