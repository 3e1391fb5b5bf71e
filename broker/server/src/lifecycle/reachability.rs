//! Checks that this broker can connect to the other brokers, and reports the unreachable ones to the controller.
//!
//! Each broker is probed once per heartbeat interval, and reported after half a session timeout without a response.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::controller::BrokersUnreachable;
use futures::future::join_all;
use tokio::time::sleep;
use tracing::warn;

use crate::Broker;

/// Runs until it is aborted.
pub(super) async fn run(broker: Arc<Broker>) {
    let (id, mut images) = (broker.node_id, broker.controller.subscribe());
    let (mut failing_since, mut reported) = (BTreeMap::new(), Vec::new());
    while images.wait_for(|image| image.brokers().len() > 1).await.is_ok() {
        let interval = broker.config().node.broker_heartbeat_interval;
        sleep(interval).await;
        let (image, began) = (broker.image(), broker.platform.clock.instant());
        let others = image.brokers().active().filter(|other| other.id != id);
        let others: Vec<_> = others.map(|other| (other.id, other.epoch)).collect();
        let errors =
            join_all(others.iter().map(|&(id, epoch)| broker.peers.probe(id, epoch))).await;
        let (now, before) = (broker.platform.clock.instant(), std::mem::take(&mut failing_since));
        let mut brokers = Vec::new();
        for (other, error) in others.into_iter().zip(errors) {
            let Some(error) = error else { continue };
            let since = before.get(&other).copied().unwrap_or(began);
            failing_since.insert(other, since);
            if now >= since.after(broker.config().node.broker_session_timeout / 2) {
                brokers.push(other);
                if !reported.contains(&other) {
                    warn!(broker = %other.0, %error, "cannot connect to a running broker; check its advertised.listeners");
                }
            }
        }
        if !brokers.is_empty() || !reported.is_empty() {
            reported.clone_from(&brokers);
            // A lost report is repeated, and an outdated one expires.
            let _ =
                broker.controller.submit_within(BrokersUnreachable { id, brokers }, interval).await;
        }
    }
}
