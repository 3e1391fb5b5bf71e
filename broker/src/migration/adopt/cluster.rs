//! The checks of the cluster as Kafka's metadata describes it: its quorum, this node's log dirs,
//! and features that Sapwood lacks.

use std::path::Path;

use config::{BrokerConfig, Problem, Severity};
use engine::controller::has_foreign_state_topic;
use engine::metadata::{FeatureRecord, Image, Record, SHARE_VERSION};
use protocol::ids::NodeId;
use serde_json::Value;
use server::lifecycle::quorum::configured_controllers;
use storage::dir::DirectoryId;
use storage::disk::{AnyDisk, read_file};

use super::dirs::Dirs;
use crate::migration::kraft::KafkaMetadata;

/// Returns Kafka's voters. `log` is the directory of its metadata log.
///
/// The log lists the voters of a dynamic quorum (KIP-853), and `quorum-state` those of a static
/// one. The configuration comes last, because it may have been edited since Kafka ran.
pub(super) fn voters(config: &BrokerConfig, kafka: &KafkaMetadata, log: &Path) -> Vec<NodeId> {
    if !kafka.voters.is_empty() {
        return kafka.voters.keys().copied().collect();
    }
    let configured = || config.cluster.voters.iter().map(|voter| voter.id).collect();
    static_voters(log).filter(|voters| !voters.is_empty()).unwrap_or_else(configured)
}

fn static_voters(log: &Path) -> Option<Vec<NodeId>> {
    let state = read_file(&AnyDisk::OS, &log.join("quorum-state")).ok()?;
    let state: Value = serde_json::from_slice(&state).ok()?;
    let id = |voter: &Value| i32::try_from(voter.get("voterId")?.as_i64()?).ok().map(NodeId);
    state.get("currentVoters")?.as_array()?.iter().map(id).collect()
}

/// Runs the checks.
pub(super) fn check(
    config: &BrokerConfig,
    kafka: &KafkaMetadata,
    voters: &[NodeId],
    dirs: &Dirs,
) -> Vec<Problem> {
    let mut problems = missing_dirs(config, &kafka.image, dirs);
    if kafka.is_migrating {
        problems.push(Problem::error(
            "the migration from ZooKeeper is not finished",
            "ZooKeeper may have metadata that the log lacks",
            "Finish the migration with Kafka 3.9, or copy the topics with `sapwood link`",
        ));
    }
    // A node that names no controller is a cluster of one.
    let configured = configured_controllers(config).len().max(1);
    if config.node.process_roles.controller && configured < voters.len() {
        problems.push(Problem::error(
            format!(
                "Kafka's quorum has {} voters, but the configuration has {configured}",
                voters.len()
            ),
            "the voters compare their metadata logs when they form the cluster",
            "List all controllers in controller.quorum.voters or controller.quorum.bootstrap.servers, on every controller",
        ));
    }
    if !kafka.image.tokens().is_empty() && config.delegation.delegation_token_secret_key.is_none() {
        let problem = Problem::error(
            "delegation.token.secret.key is not set",
            "clients cannot authenticate with the existing delegation tokens",
            "Set it to the value that Kafka used",
        );
        problems.push(problem.with_severity(Severity::Warning));
    }
    problems
}

/// Returns the record that disables share groups, if the topic for their state exists with settings
/// under which it would lose records.
pub(super) fn disable_share_groups(image: &Image, problems: &mut Vec<Problem>) -> Option<Record> {
    if !has_foreign_state_topic(image) {
        return None;
    }
    let problem = Problem::error(
        "topic __share_group_state lacks cleanup.policy=delete or unlimited retention",
        "share groups stay disabled, because they would lose their state",
        "Set these values if Kafka has share groups. Otherwise, delete the topic",
    );
    problems.push(problem.with_severity(Severity::Warning));
    Some(FeatureRecord { name: SHARE_VERSION.into(), level: 0 }.into())
}

/// Returns a problem for each log dir that the broker has registered, unless it is present or
/// declared lost.
fn missing_dirs(config: &BrokerConfig, image: &Image, dirs: &Dirs) -> Vec<Problem> {
    let present: Vec<DirectoryId> =
        dirs.logs.iter().filter_map(|dir| dir.identity.directory_id).collect();
    let Some(broker) = image.brokers().get(config.cluster.node_id) else { return Vec::new() };
    let registered = broker.log_dirs.iter().filter_map(|id| DirectoryId::new(*id));
    let is_missing = |id: &DirectoryId| {
        !present.contains(id) && !config.log.log_dirs_lost.contains(&id.to_string())
    };
    let problem = |id| {
        let found: Vec<String> = present.iter().map(ToString::to_string).collect();
        Problem::error(
            format!("the log dir with directory.id={id} is missing"),
            format!(
                "Kafka used it, but the directories in log.dirs have the ids [{}]",
                found.join(", ")
            ),
            format!(
                "Mount it, and add it to log.dirs. If it is permanently lost, set log.dirs.lost={id}"
            ),
        )
    };
    registered.filter(is_missing).map(problem).collect()
}
