//! Determines whether a fetch comes from a consumer or a follower, and which other replicas a
//! consumer may read from.

use std::sync::Arc;

use engine::metadata;
use engine::partition::Reader;
use protocol::ErrorCode;
use protocol::ids::NodeId;
use protocol::messages::FetchRequest;

use crate::Broker;
use crate::api::call::Call;
use crate::api::records::isolation;

/// Identifies the reader. A client that poses as a follower must not move a high watermark
/// (CVE-2018-1288). A follower must therefore send its current broker epoch (KIP-903) and, if an
/// authorizer is configured, have `ClusterAction` on the cluster. It may use any listener: while
/// the inter-broker listener is being changed, some brokers already use the new one.
pub(super) fn reader(call: &Call<'_>, request: &FetchRequest) -> Result<Reader, ErrorCode> {
    let state = &request.replica_state;
    let (replica, epoch) = match call.version() {
        15.. => (NodeId(state.replica_id.0), state.replica_epoch),
        _ => (NodeId(request.replica_id.0), -1),
    };
    if replica < NodeId(0) {
        return Ok(Reader::Consumer(isolation(request.isolation_level)));
    }
    let broker = call.broker;
    match broker.image().brokers().get(replica) {
        Some(known) if known.epoch == epoch => {
            broker.node.peers.lease.record_fetch(replica);
            Ok(Reader::Replica { id: replica, broker_epoch: epoch })
        }
        // The follower has registered again, and this broker has not learned of it yet.
        Some(known) if known.epoch < epoch => Err(ErrorCode::NotLeaderOrFollower),
        _ => Err(ErrorCode::ClusterAuthorizationFailed),
    }
}

/// Returns whether the reader may be redirected to a follower (KIP-392). The reader must be a
/// consumer that uses version 11 or later, and `replica.selector.class` must be set.
pub(super) fn may_fetch_from_follower(reader: Reader, version: i16, broker: &Broker) -> bool {
    let is_wanted = || broker.config().replication.replica_selector_class.is_some();
    version >= 11 && matches!(reader, Reader::Consumer(_)) && is_wanted()
}

/// Returns the other brokers in the reader's rack, or an empty list if this broker is in that rack
/// too.
pub(super) fn rack_peers(
    request: &FetchRequest,
    reader: Reader,
    version: i16,
    broker: &Broker,
) -> Vec<NodeId> {
    if request.rack_id.is_empty() || !may_fetch_from_follower(reader, version, broker) {
        return Vec::new();
    }
    let image = broker.image();
    let is_in_rack = |candidate: &&Arc<metadata::Broker>| {
        candidate.rack.as_deref() == Some(request.rack_id.as_str()) && !candidate.fenced
    };
    let rack_peers: Vec<NodeId> =
        image.brokers().iter().filter(is_in_rack).map(|peer| peer.id).collect();
    if rack_peers.contains(&broker.node.id) { Vec::new() } else { rack_peers }
}
