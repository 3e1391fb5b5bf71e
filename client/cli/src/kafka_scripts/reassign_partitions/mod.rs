//! `kafka-reassign-partitions`: moves partitions between brokers.
//!
//! `--generate` proposes an assignment, `--execute` starts it, `--verify` shows its progress and
//! removes throttles, and `--list` and `--cancel` show and cancel current reassignments.

mod assignment;
mod execute;
mod generate;
mod log_dirs;
mod options;
mod throttles;
mod verify;

use std::collections::BTreeMap;
use std::sync::Arc;

use client::admin::Reassignment;
use client::cluster::{ClusterView, Topic};
use protocol::ErrorCode;
use protocol::ids::{TopicName, TopicPartition};

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Parsed, Script, hash_map_order};
use assignment::{Replica, Replicas};
use options::{
    BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, CANCEL, COMMAND_CONFIG, EXECUTE, GENERATE, PARSER,
    VERIFY,
};

/// `kafka-reassign-partitions.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-reassign-partitions",
    classes: &[
        "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
        "kafka.admin.ReassignPartitionsCommand",
    ],
    run: |args| super::start(async move |output| reassign_partitions(&args, output).await),
};

/// The default `client.id`.
const CLIENT_ID: &str = "reassign-partitions-tool";

/// Runs the tool. Usage errors go to standard error, and all other errors to standard output.
async fn reassign_partitions(args: &[String], output: &mut Output) -> u8 {
    let parsed = match options::parse(args) {
        Ok(parsed) => parsed,
        Err(stop) => {
            let handled = stop.handle_common(&PARSER, output);
            return handled.unwrap_or_else(|exception| output.uncaught(&exception));
        }
    };
    let Err(exception) = run_action(&parsed, output).await else { return 0 };
    let message = exception.message();
    output.line(if exception.is_a("TerseException") {
        message.to_owned()
    } else {
        format!("Error: {message}")
    });
    1
}

async fn run_action(parsed: &Parsed, output: &mut Output) -> Result<(), JavaException> {
    let client = &lazy_admin(parsed)?;
    if parsed.has(VERIFY) {
        verify::verify(parsed, client, output).await
    } else if parsed.has(GENERATE) {
        generate::generate(parsed, client, output).await
    } else if parsed.has(EXECUTE) {
        execute::execute(parsed, client, output).await
    } else if parsed.has(CANCEL) {
        execute::cancel(parsed, client, output).await
    } else {
        verify::list(client, output).await
    }
}

fn lazy_admin(parsed: &Parsed) -> Result<LazyAdmin, JavaException> {
    let mut config = command_config(parsed.value(COMMAND_CONFIG)?.as_deref())?;
    if config.get("client.id").is_none() {
        config.set("client.id", CLIENT_ID);
    }
    let servers = parsed.value(BOOTSTRAP_SERVER)?;
    let controllers = parsed.value(BOOTSTRAP_CONTROLLER)?;
    if servers.is_none() && controllers.is_none() {
        return Err(JavaException::bare("java.lang.NullPointerException"));
    }
    LazyAdmin::either(servers.as_deref(), controllers.as_deref(), &config)
}

/// Returns all current reassignments.
async fn ongoing(
    client: &LazyAdmin,
    output: &mut Output,
) -> Result<BTreeMap<TopicPartition, Reassignment>, JavaException> {
    client.reach_wrapped("listPartitionReassignments", output).await?;
    client.admin.reassignments().await.map_err(JavaException::wrapped)
}

/// Returns these topics. Fails if one does not exist.
fn existing(view: &ClusterView, topics: Vec<String>) -> Result<Vec<&Arc<Topic>>, JavaException> {
    let topics = hash_map_order(topics, String::clone);
    let found = |topic: &String| {
        let known = TopicName::new(topic).ok().and_then(|name| view.topics.get(&name));
        let message = format!("Topic {topic} not found.");
        let missing = || JavaException::of_code(ErrorCode::UnknownTopicOrPartition, Some(&message));
        known.ok_or_else(|| missing().in_execution())
    };
    topics.iter().map(found).collect()
}

/// Returns all replicas on live brokers.
fn replicas_of(assignment: &Replicas, view: &ClusterView) -> impl Iterator<Item = Replica> {
    let replicas = assignment.iter().flat_map(|(id, brokers)| {
        brokers.iter().map(|broker| Replica { broker: *broker, partition: id.clone() })
    });
    replicas.filter(|replica| view.brokers.contains_key(&replica.broker))
}
