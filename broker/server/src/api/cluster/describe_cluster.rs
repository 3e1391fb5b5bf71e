//! DescribeCluster (key 60): returns the cluster's id, its controller, and its brokers or its
//! controllers (KIP-700, KIP-919). The pipeline hands a request that carries an
//! [extension](crate::api::extensions) to that extension instead.

use engine::metadata::Endpoint;
use protocol::acl::CLUSTER_NAME;
use protocol::ids::NodeId;
use protocol::messages::describe_cluster_response::DescribeClusterBroker;
use protocol::messages::{BrokerId, DescribeClusterRequest, DescribeClusterResponse};

use crate::api::operations;
use crate::api::peer::EndpointType;
use crate::api::prelude::*;

impl Api for DescribeClusterRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ON_CONTROLLERS: bool = true;
    const NEEDS: &str = "Alter on Cluster, to describe the controllers";

    shape!(error_code, error_message);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        if self.endpoint_type == EndpointType::Controllers.code() {
            authorization.permissions.require(
                Operation::Alter,
                ResourceType::Cluster,
                CLUSTER_NAME,
            )?;
        }
        authorization.redact(|permissions, response| {
            permissions.mask_operations(
                &mut response.cluster_authorized_operations,
                ResourceType::Cluster,
                CLUSTER_NAME,
            );
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeClusterResponse> {
        let allowed =
            operations::CLUSTER.if_requested(request.include_cluster_authorized_operations);
        let here = call.peer.endpoint_type;
        // Version 0 can only describe brokers.
        let reported = if call.version() == 0 { EndpointType::Brokers } else { here };
        let response = DescribeClusterResponse::default()
            .with_cluster_id(wire(&call.broker.node.cluster_id))
            .with_endpoint_type(reported.code())
            .with_cluster_authorized_operations(allowed.bits());
        if request.endpoint_type != here.code() {
            let (code, message) = mismatch(request.endpoint_type);
            // The specific errors exist since version 1 (KIP-919).
            let code = if call.version() == 0 { ErrorCode::InvalidRequest } else { code };
            return Stage::Ready(
                response
                    .with_error_code(code.code())
                    .with_error_message(Some(StrBytes::from_static_str(message)))
                    .with_controller_id(BrokerId(-1)),
            );
        }
        Stage::Ready(match here {
            EndpointType::Brokers => {
                let include_fenced = call.version() >= 2 && request.include_fenced_brokers;
                response
                    .with_controller_id(BrokerId(call.broker.node.id.get()))
                    .with_brokers(brokers(&call, include_fenced))
            }
            EndpointType::Controllers => {
                let leader = call.broker.node.controller.leader();
                response
                    .with_controller_id(BrokerId(leader.map_or(-1, NodeId::get)))
                    .with_brokers(controllers(&call))
            }
        })
    }
}

/// Returns the error for an endpoint type that the listener does not serve.
fn mismatch(wanted: i8) -> (ErrorCode, &'static str) {
    let is = |endpoint_type: EndpointType| wanted == endpoint_type.code();
    if is(EndpointType::Controllers) {
        let reason =
            "This is a broker listener; controllers are described on a controller listener.";
        (ErrorCode::MismatchedEndpointType, reason)
    } else if is(EndpointType::Brokers) {
        let reason = "This is a controller listener; brokers are described on a broker listener.";
        (ErrorCode::MismatchedEndpointType, reason)
    } else {
        (
            ErrorCode::UnsupportedEndpointType,
            "Unsupported endpoint type; valid: 1 (brokers), 2 (controllers).",
        )
    }
}

fn brokers(call: &Call<'_>, include_fenced: bool) -> Vec<DescribeClusterBroker> {
    let image = call.broker.image();
    let brokers = image.brokers().iter().filter(|broker| include_fenced || !broker.fenced);
    let brokers = brokers.filter_map(|broker| {
        let rack = broker.rack.as_deref().map(wire);
        let at = node(broker.id, broker.endpoint(&call.peer.listener)?);
        Some(at.with_rack(rack).with_is_fenced(broker.fenced))
    });
    brokers.collect()
}

/// Returns every controller, voter or not. Nodes that are only brokers follow the quorum too, but
/// have no controller listener.
fn controllers(call: &Call<'_>) -> Vec<DescribeClusterBroker> {
    let quorum = call.broker.node.controller.quorum();
    let members = quorum.voters.iter().chain(&quorum.observers);
    let controllers = members.filter_map(|member| {
        let mut endpoints = member.endpoints.iter();
        let same = endpoints.clone().find(|endpoint| endpoint.listener == call.peer.listener);
        Some(node(member.id, same.or_else(|| endpoints.next())?))
    });
    controllers.collect()
}

fn node(id: NodeId, endpoint: &Endpoint) -> DescribeClusterBroker {
    DescribeClusterBroker::default()
        .with_broker_id(BrokerId(id.get()))
        .with_host(wire(&endpoint.host))
        .with_port(i32::from(endpoint.port))
        .with_rack(None)
}
