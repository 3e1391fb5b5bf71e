//! The checks of `sapwood server can-stop`, which a node's machine makes with the node's own
//! credentials.

use client::admin::Admin;
use client::cluster::{EndpointType, TopicSelection};
use protocol::ids::NodeId;

use super::checks::{self, Check};
use crate::failure::Failure;

/// Checks that node `id` can stop without affecting clients, or that it is the only node of its
/// cluster.
pub async fn node_can_stop(admin: &Admin, id: NodeId) -> Result<(), Failure> {
    let quorum = admin.quorum().await?;
    let checks = if admin.cluster().options().endpoint_type == EndpointType::Controllers {
        vec![checks::controllers_left(&quorum, id)]
    } else {
        // The list includes brokers that are down, so the last running broker of a cluster does not
        // count as its only node.
        let brokers = admin.describe_cluster().await?.brokers;
        let voters = quorum.voters.iter().map(|voter| voter.node);
        if brokers.iter().map(|broker| broker.id).chain(voters).all(|node| node == id) {
            return Ok(());
        }
        require_visible_topics(admin, id).await?;
        checks::can_stop(admin, id).await?
    };
    let reason =
        |check: &Check| format!("failed check \"{}\": {}", check.name, check.problems.join(", "));
    let reasons: Vec<String> = checks.iter().filter(|check| !check.is_ok()).map(reason).collect();
    if reasons.is_empty() {
        return Ok(());
    }
    Err(Failure::unhealthy(format!("node {id} cannot be stopped safely"))
        .because(reasons.join("; ")))
}

/// Fails if broker `id` stores a topic that this client may not describe. The checks would overlook
/// that topic.
async fn require_visible_topics(admin: &Admin, id: NodeId) -> Result<(), Failure> {
    let own = admin.log_dirs().await?.into_iter().find(|(broker, _)| *broker == id);
    let dirs = own.map(|(_, dirs)| dirs).transpose()?.unwrap_or_default();
    let view = admin.cluster().refresh(TopicSelection::All).await?;
    let replicas = dirs.iter().flatten().flat_map(|dir| &dir.partitions);
    let mut topics = replicas.map(|replica| &replica.partition.topic);
    match topics.find(|topic| !view.topics.contains_key(*topic)) {
        None => Ok(()),
        Some(topic) => Err(Failure::failed(format!(
            "cannot describe the topic {topic}, which broker {id} stores"
        ))
        .advise("allow the inter-broker user to Describe and DescribeConfigs all topics")),
    }
}
