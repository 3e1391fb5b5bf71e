//! Unclean elections: elects a replica that may lack records as the leader of a leaderless
//! partition.
//!
//! While no replica of the ISR is alive, an operator may prefer losing records to waiting, or a
//! topic may opt in to this (`unclean.leader.election.enable`). For such topics, brokers start the
//! election themselves.

use std::sync::Arc;
use std::time::Duration;

use engine::controller::UncleanElections;
use engine::metadata::Image;
use protocol::ids::TopicPartition;
use tokio::time::timeout;
use tracing::{info, warn};

use super::Replication;
use super::leaderless::{candidates, leaderless};
use crate::context::NodeContext;

/// The timeout of a request to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The interval for checking partitions that still have no leader.
const RECHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The delay after a metadata change before partitions are checked, since changes often come in
/// groups.
const DEBOUNCE: Duration = Duration::from_millis(50);

/// Elects leaders where the topic allows it and no in-sync or eligible replica is alive. Runs until
/// it is aborted.
pub(super) async fn run(replication: Arc<Replication>) {
    let node = &replication.node;
    let mut images = node.controller.subscribe();
    // An election that has failed leaves the metadata unchanged, so only a timer can repeat it.
    let mut must_recheck = true;
    loop {
        let changed = if must_recheck {
            timeout(RECHECK_INTERVAL, images.changed()).await.unwrap_or(Ok(()))
        } else {
            images.changed().await
        };
        // The controller has stopped.
        if changed.is_err() {
            return;
        }
        tokio::time::sleep(DEBOUNCE).await;
        let image = images.borrow_and_update().clone();
        let mut partitions: Vec<TopicPartition> = leaderless(&image).collect();
        must_recheck = !partitions.is_empty();
        partitions.retain(|id| is_responsible(&replication, &image, id));
        if !partitions.is_empty() {
            elect(node, &partitions).await;
        }
    }
}

/// Ranks the live replicas of these partitions, and asks the controller to elect the best ones.
async fn elect(node: &NodeContext, partitions: &[TopicPartition]) {
    let partitions = candidates(node, partitions).await;
    // This broker's image may be outdated, so the controller checks the topic's setting again.
    let request = UncleanElections { partitions, only_if_enabled: true };
    let elections = match node.controller.submit_within(request, REQUEST_TIMEOUT).await {
        Ok(elections) => elections,
        Err(error) => {
            info!(%error, "cannot elect leaders; trying again");
            return;
        }
    };
    for election in elections {
        if election.outcome.is_ok() {
            let partition = format!("{}-{}", election.topic, election.partition);
            warn!(
                partition,
                "elected a leader that may lack records, as unclean.leader.election.enable allows"
            );
        }
    }
}

/// Returns whether this broker should start an unclean election for a leaderless partition.
fn is_responsible(replication: &Replication, image: &Image, id: &TopicPartition) -> bool {
    let Some(partition) = image.partition(&id.topic, id.partition) else { return false };
    // Only the first live replica acts, so that the brokers do not all query each other.
    let first_live = partition.replicas.iter().find(|replica| image.brokers().is_active(**replica));
    if first_live != Some(&replication.node.id) {
        return false;
    }
    // Lost records of the schema registry define ids that producers may have used already.
    if image.is_registry_topic(&id.topic) {
        return false;
    }
    replication.partitions.resolve_topic(image, &id.topic).unclean_leader_election_enable
}
