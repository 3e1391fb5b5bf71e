//! The checks of the cluster as Kafka's metadata describes it: its quorum, this node's log dirs, and features that Sapwood lacks.

use protocol::ids::NodeId;
use storage::dir::DirectoryId;

use super::dirs::Dirs;
use crate::config::{BrokerConfig, Problem, Severity};
use crate::kraft::KafkaMetadata;
use crate::metadata::Image;
use crate::server::quorum::named;

/// Returns Kafka's voters: those in its log (KIP-853), or else those in the configuration.
pub(super) fn voters(config: &BrokerConfig, kafka: &KafkaMetadata) -> Vec<NodeId> {
    match kafka.voters.is_empty() {
        true => config.cluster.voters.iter().map(|voter| voter.id).collect(),
        false => kafka.voters.keys().copied().collect(),
    }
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
    let configured = named(config).len().max(1);
    if config.node.process_roles.controller && configured < voters.len() {
        problems.push(Problem::error(
            format!(
                "Kafka's quorum has {} voters, but the configuration has {configured}",
                voters.len()
            ),
            "the voters compare their metadata logs when they found the cluster",
            "List all controllers in controller.quorum.bootstrap.servers, on every controller",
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

/// Returns a problem for each log dir that the broker has registered, unless it is present or declared lost.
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
                "Mount it, and add it to log.dirs. If it is lost for good, set log.dirs.lost={id}"
            ),
        )
    };
    registered.filter(is_missing).map(problem).collect()
}
