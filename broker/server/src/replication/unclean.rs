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
    let mut images = replication.node.controller.subscribe();
    let mut must_recheck = true;
    loop {
        let changed = if must_recheck {
            timeout(RECHECK_INTERVAL, images.changed()).await.unwrap_or(Ok(()))
        } else {
            images.changed().await
        };
        if changed.is_err() {
            return;
        }
        tokio::time::sleep(DEBOUNCE).await;
        let image = images.borrow_and_update().clone();
        let mut leaderless: Vec<TopicPartition> = leaderless(&image).collect();
        must_recheck = !leaderless.is_empty();
        leaderless.retain(|of| is_responsible(&replication, &image, of));
        if leaderless.is_empty() {
            continue;
        }
        let partitions = candidates(&replication.node, &leaderless).await;
        let request = UncleanElections { partitions, only_if_enabled: true };
        match replication.node.controller.submit_within(request, REQUEST_TIMEOUT).await {
            Ok(elections) => {
                let elected = elections.iter().filter(|election| election.outcome.is_ok());
                for election in elected {
                    let partition = format!("{}-{}", election.topic, election.partition);
                    warn!(
                        partition,
                        "elected a leader that may lack records, as unclean.leader.election.enable allows"
                    );
                }
            }
            Err(error) => info!(%error, "cannot elect leaders; trying again"),
        }
    }
}

/// Returns whether this broker handles a leaderless partition: the topic allows unclean elections,
/// and this is the first live replica.
fn is_responsible(replication: &Replication, image: &Image, of: &TopicPartition) -> bool {
    let Some(partition) = image.partition(&of.topic, of.partition) else { return false };
    let first = partition.replicas.iter().find(|id| image.brokers().is_active(**id));
    first == Some(&replication.node.id)
        && !image.is_registry_topic(&of.topic)
        && replication.partitions.resolve_topic(image, &of.topic).unclean_leader_election_enable
}
