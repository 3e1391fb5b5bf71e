//! ApiVersions (key 18): lists the APIs that this broker serves, derived from the table of APIs.
//!
//! An ApiVersions request with an unknown version gets a version 0 response that contains
//! `UNSUPPORTED_VERSION` (35) and the range of ApiVersions versions that this broker supports
//! (KIP-511; see the dispatcher).
//!
//! Since version 5 a client names the cluster and node that it expects (KIP-1242). If they do not
//! match this broker, the client is told to rebootstrap, because the address now belongs to a
//! different broker and the client's metadata does not apply here.
//!
//! The web console adds a tagged field with which a super user's connection continues as another
//! user (docs/decisions/console.md).

use engine::metadata::KNOWN_FEATURES;
use protocol::ApiKey;
use protocol::ids::NodeId;
use protocol::impersonation::Impersonation;
use protocol::messages::api_versions_response::{
    ApiVersion, FinalizedFeatureKey, SupportedFeatureKey,
};
use protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use raft::RaftHost;

use crate::access::audit::Interface;
use crate::api::peer::EndpointType;
use crate::api::prelude::*;

/// The maximum length of the name or version of a client's software.
const SOFTWARE_LENGTH_MAX: usize = 128;

/// The first version whose clients accept a feature with the minimum level 0. Java clients 3.3 to
/// 3.7 reject the whole response (KAFKA-17011).
const LEVEL_ZERO_SINCE: i16 = 4;

impl Api for ApiVersionsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;
    const ON_CONTROLLERS: bool = true;
    const BEFORE_AUTHENTICATION: bool = true;

    shape!(error_code);
    needs!(nothing);

    fn handle(call: Call<'_>, request: Self) -> Stage<ApiVersionsResponse> {
        if call.version() >= 3 {
            let name = &request.client_software_name;
            let version = &request.client_software_version;
            if !is_valid_name(name) || !is_valid_name(version) {
                return refused(ErrorCode::InvalidRequest);
            }
            let cluster_id = &*call.broker.node.cluster_id;
            let node_id = call.broker.node.id;
            if let Err(code) = check_expected_node(&request, cluster_id, node_id) {
                return refused(code);
            }
            call.peer.is_sapwood = name.as_str() == protocol::denial::SOFTWARE_NAME;
            let software = &call.broker.node.metrics.software;
            call.peer.software = Some(software.track(&call.peer.listener, name, version));
            call.peer.activity = None;
        }
        let mut response = ApiVersionsResponse::default()
            .with_api_keys(advertised(call.peer.endpoint_type).collect());
        if let Some(user) = Impersonation::of(&request.unknown_tagged_fields) {
            if !may_impersonate(&call, &user) {
                return refused(ErrorCode::ClusterAuthorizationFailed);
            }
            call.peer.impersonate(&user);
            response.unknown_tagged_fields = user.to_fields();
        }
        if call.version() >= 3 {
            response = with_features(response, &call.broker.node.controller);
        }
        if call.version() < LEVEL_ZERO_SINCE {
            response.supported_features.retain(|feature| feature.min_version > 0);
        }
        Stage::Ready(response)
    }
}

/// Decides whether the connection may continue as `user`, and records the decision.
fn may_impersonate(call: &Call<'_>, user: &Impersonation) -> bool {
    let access = &call.broker.access;
    let peer = &call.peer;
    let client = peer.client(call.client_id(), Interface::Api(ApiKey::ApiVersions));
    let is_allowed = peer.endpoint_type == EndpointType::Brokers
        && peer.can_impersonate()
        && access.may_impersonate(&client.principal);
    let name = format!("{} from {}", user.principal, user.address);
    access.record_impersonation(&client, &name, is_allowed);
    is_allowed
}

fn refused(code: ErrorCode) -> Stage<ApiVersionsResponse> {
    Stage::Ready(ApiVersionsResponse::default().with_error_code(code.code()))
}

/// Adds the features that this node supports, and the cluster's finalized levels (KIP-584). Clients
/// use the response with the highest epoch.
fn with_features(response: ApiVersionsResponse, controller: &RaftHost) -> ApiVersionsResponse {
    let image = controller.image();
    let is_listed =
        |name: &str| !KNOWN_FEATURES.iter().any(|known| known.name == name && known.is_on_demand());
    let supported = KNOWN_FEATURES.iter().filter(|known| is_listed(&known.name)).map(|known| {
        SupportedFeatureKey::default()
            .with_name(StrBytes::from_string(known.name.to_string()))
            .with_min_version(*known.levels.start())
            .with_max_version(*known.levels.end())
    });
    let epoch = i64::try_from(controller.applied()).unwrap_or(i64::MAX);
    let finalized = image.features().iter().filter(|(name, _)| is_listed(name));
    let finalized = finalized.map(|(name, level)| {
        FinalizedFeatureKey::default()
            .with_name(StrBytes::from_string(name.to_string()))
            .with_min_version_level(level)
            .with_max_version_level(level)
    });
    response
        .with_supported_features(supported.collect())
        .with_finalized_features(finalized.collect())
        .with_finalized_features_epoch(epoch)
}

/// Checks that the client has reached the node it expects. The request names both the cluster and
/// the node, or neither.
fn check_expected_node(
    request: &ApiVersionsRequest,
    cluster_id: &str,
    node_id: NodeId,
) -> Result<(), ErrorCode> {
    let node = Some(NodeId(request.node_id)).filter(|node| node.get() >= 0);
    match (request.cluster_id.as_deref(), node) {
        (None, None) => Ok(()),
        (Some(cluster), Some(node)) if cluster == cluster_id && node == node_id => Ok(()),
        (Some(_), Some(_)) => Err(ErrorCode::RebootstrapRequired),
        _ => Err(ErrorCode::InvalidRequest),
    }
}

/// Returns whether the text has only letters, digits, dots and dashes, with a letter or digit at
/// both ends (KIP-511).
fn is_valid_name(text: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-';
    let outer = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    let bytes = text.as_bytes();
    bytes.len() <= SOFTWARE_LENGTH_MAX
        && bytes.iter().copied().all(inner)
        && outer(bytes.first())
        && outer(bytes.last())
}

fn advertised(on: EndpointType) -> impl Iterator<Item = ApiVersion> {
    crate::api::served(on)
        .map(|entry| version(entry.key, *entry.versions.start(), *entry.versions.end()))
}

fn version(key: ApiKey, first: i16, last: i16) -> ApiVersion {
    ApiVersion::default().with_api_key(key as i16).with_min_version(first).with_max_version(last)
}

/// Returns the response to an unknown version of ApiVersions, to be encoded in version 0.
pub(in crate::api) fn unsupported_version() -> ApiVersionsResponse {
    let own = version(
        ApiKey::ApiVersions,
        *ApiVersionsRequest::VERSIONS.start(),
        *ApiVersionsRequest::VERSIONS.end(),
    );
    ApiVersionsResponse::default()
        .with_error_code(ErrorCode::UnsupportedVersion.code())
        .with_api_keys(vec![own])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected results are those of an Apache Kafka 4.4.0 broker.
    #[test]
    fn a_client_that_expects_another_cluster_or_node_must_rebootstrap() {
        let check = |cluster: Option<&str>, node| {
            let cluster = cluster.map(|id| protocol::StrBytes::from_string(id.to_owned()));
            let request = ApiVersionsRequest::default().with_cluster_id(cluster);
            check_expected_node(&request.with_node_id(node), "ours", NodeId(1))
        };
        assert_eq!(check(None, -1), Ok(()));
        assert_eq!(check(Some("ours"), 1), Ok(()));
        assert_eq!(check(Some("theirs"), 1), Err(ErrorCode::RebootstrapRequired));
        assert_eq!(check(Some("ours"), 2), Err(ErrorCode::RebootstrapRequired));
        assert_eq!(check(Some("ours"), -1), Err(ErrorCode::InvalidRequest));
        assert_eq!(check(None, 1), Err(ErrorCode::InvalidRequest));
    }

    #[test]
    fn client_names_that_could_forge_a_log_line_are_refused() {
        assert!(is_valid_name("apache-kafka-java") && is_valid_name("4.3.1"));
        assert!(
            !is_valid_name("")
                && !is_valid_name("-x")
                && !is_valid_name("a\nb")
                && !is_valid_name(&"x".repeat(129))
        );
    }
}
