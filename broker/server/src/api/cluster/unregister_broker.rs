//! UnregisterBroker (key 64): permanently removes a broker from the cluster (KIP-746).

use std::sync::Arc;

use engine::controller;
use protocol::ids::NodeId;
use protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::api::forward::decide_one;
use crate::api::prelude::*;

impl Api for UnregisterBrokerRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=0;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code, error_message);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<UnregisterBrokerResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let node = NodeId(request.broker_id.0);
            let outcome = decide_one(&broker, controller::UnregisterBroker { id: node }).await;
            if outcome.is_ok() {
                let mut images = broker.node.controller.subscribe();
                tokio::select! {
                    biased;
                    // If the broker is still running, it registers again and must keep receiving
                    // the metadata log.
                    _ = images.wait_for(|image| image.brokers().get(node).is_some()) => {}
                    forgotten = broker.node.controller.remove_node(node) => if let Err(refusal) = forgotten {
                        tracing::warn!(broker = %node, %refusal, "cannot stop replicating the metadata log to an unregistered broker");
                    },
                }
            }
            with_outcome!(UnregisterBrokerResponse::default(), outcome)
        })
    }
}
