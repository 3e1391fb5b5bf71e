//! Narrows ApiVersions to what the source of a joined link supports too, because a request is forwarded in the client's version.

use protocol::messages::ApiVersionsResponse;

use crate::Broker;
use crate::api::call::Call;
use crate::api::peer::{ClientConnection, EndpointType};
use crate::api::served;

/// The feature that tells producers which transaction protocol to use (KIP-890).
const TRANSACTION_VERSION: &str = "transaction.version";

/// Lowers the newest versions of the forwarded APIs, and the transaction protocol, while coordinators are at the source.
pub(in crate::api) fn narrow_versions(
    broker: &Broker,
    peer: &mut ClientConnection,
    response: &mut ApiVersionsResponse,
) {
    if !broker.links.switching.is_at_source(&broker.image()) {
        return;
    }
    let Some(source) = broker.links.switching.source_versions.lock().clone() else { return };
    response.api_keys.retain_mut(|api| {
        let key = api.api_key;
        if !served(EndpointType::Brokers).any(|row| row.is_forwarded && row.key as i16 == key) {
            return true;
        }
        api.max_version = source.of(key).map_or(-1, |theirs| api.max_version.min(*theirs.end()));
        api.min_version <= api.max_version
    });
    response.finalized_features.retain_mut(|feature| {
        if feature.name.as_str() != TRANSACTION_VERSION {
            return true;
        }
        let level = feature.max_version_level.min(source.level(TRANSACTION_VERSION));
        peer.has_narrowed_transactions = level < feature.max_version_level;
        (feature.min_version_level, feature.max_version_level) = (level, level);
        level > 0
    });
}

/// Returns whether a transactional producer must negotiate again. Its newer connections announce this cluster's transaction protocol,
/// which it would then use with the narrowed versions of this one.
pub(super) fn is_outdated(call: &Call<'_>) -> bool {
    call.peer.has_narrowed_transactions
        && !call.broker.links.switching.is_at_source(&call.broker.image())
}
