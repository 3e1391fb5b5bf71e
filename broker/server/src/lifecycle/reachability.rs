//! Checks that this broker can connect to the other brokers, and reports the unreachable ones to
//! the controller.
//!
//! Each broker is probed once per heartbeat interval, and reported after half a session timeout
//! without a response. In a large cluster, only a rotating sample is probed while all brokers
//! respond. A report is always based on probes of all brokers, because the controller ignores a
//! report that names most of them.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::controller::BrokersUnreachable;
use futures::future::join_all;
use protocol::ids::NodeId;
use tokio::time::sleep;
use tracing::warn;

use crate::Broker;
use crate::peers::failures::Symptom;

/// The number of brokers that are probed in one interval while all respond.
const SAMPLE_SIZE: usize = 6;

/// A broker, and its broker epoch.
type Peer = (NodeId, i64);

/// Runs until it is aborted.
pub(super) async fn run(broker: Arc<Broker>) {
    let id = broker.node.id;
    let mut images = broker.node.controller.subscribe();
    let mut failing_since = BTreeMap::new();
    let mut reported = Vec::new();
    let mut last_sampled = id;
    while images.wait_for(|image| image.brokers().len() > 1).await.is_ok() {
        let interval = broker.config().node.broker_heartbeat_interval;
        sleep(interval).await;
        let image = broker.image();
        let others = image.brokers().active().filter(|other| other.id != id);
        let others: Vec<_> = others.map(|other| (other.id, other.epoch)).collect();
        let has_reached = |&(id, epoch): &Peer| broker.node.peers.has_reached(id, epoch);
        if others.len() > SAMPLE_SIZE && failing_since.is_empty() && others.iter().all(has_reached)
        {
            let sample = next_sample(&others, &mut last_sampled);
            if probe(&broker, &sample).await.iter().all(Option::is_none) {
                continue;
            }
        }
        let began = broker.node.platform.clock.instant();
        let errors = probe(&broker, &others).await;
        let now = broker.node.platform.clock.instant();
        let before = std::mem::take(&mut failing_since);
        let mut brokers = Vec::new();
        let mut reasons = BTreeMap::new();
        for (other, error) in others.into_iter().zip(errors) {
            let Some(error) = error else { continue };
            let since = before.get(&other).copied().unwrap_or(began);
            failing_since.insert(other, since);
            if now >= since.after(broker.config().node.broker_session_timeout / 2) {
                brokers.push(other);
                reasons.insert(other.0, error.to_string());
                if !reported.contains(&other) {
                    warn!(broker = %other.0, %error, "cannot connect to a running broker; check its advertised.listeners");
                }
            }
        }
        broker.node.peers.failures.replace(Symptom::FailedProbes, reasons);
        if !brokers.is_empty() || !reported.is_empty() {
            reported.clone_from(&brokers);
            // A lost report is repeated, and an outdated one expires.
            let _ = broker
                .node
                .controller
                .submit_within(BrokersUnreachable { id, brokers }, interval)
                .await;
        }
    }
}

async fn probe(broker: &Broker, peers: &[Peer]) -> Vec<Option<client::Error>> {
    join_all(peers.iter().map(|&(id, epoch)| broker.node.peers.probe(id, epoch))).await
}

/// Returns the brokers that follow `last` by id, wrapping around, and advances `last`. `others` is
/// sorted.
fn next_sample(others: &[Peer], last: &mut NodeId) -> Vec<Peer> {
    let (earlier, later) = others.split_at(others.partition_point(|(id, _)| *id <= *last));
    let sample: Vec<_> = later.iter().chain(earlier).take(SAMPLE_SIZE).copied().collect();
    *last = sample.last().map_or(*last, |(id, _)| *id);
    sample
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_begin_after_this_broker_and_cover_all_others_in_rotation() {
        let others: Vec<Peer> = (1..=10).filter(|id| *id != 3).map(|id| (NodeId(id), 0)).collect();
        let mut last = NodeId(3);
        let mut next = || Vec::from_iter(next_sample(&others, &mut last).iter().map(|peer| peer.0));
        assert_eq!(next(), [4, 5, 6, 7, 8, 9].map(NodeId));
        assert_eq!(next(), [10, 1, 2, 4, 5, 6].map(NodeId));
    }
}
