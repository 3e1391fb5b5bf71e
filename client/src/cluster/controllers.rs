//! Connecting to the controllers of a cluster instead of its brokers (KIP-919).

use protocol::ErrorCode;
use protocol::messages::metadata_response::MetadataResponseBroker;
use protocol::messages::{DescribeClusterRequest, MetadataResponse};

use super::{EndpointType, TopicSelection};
use crate::connection::Connection;
use crate::error::Error;

/// Asks a controller to list all controllers. Controllers have no Metadata API, so this builds a
/// Metadata response without topics.
pub(super) async fn fetch_metadata(
    connection: &Connection,
    wanted: &TopicSelection,
) -> Result<MetadataResponse, Error> {
    if *wanted != TopicSelection::Brokers {
        let operation = "list topics";
        let reason = "controllers do not list topics; ask a broker";
        return Err(Error::refused(operation, ErrorCode::UnsupportedEndpointType, Some(reason)));
    }
    let wanted = EndpointType::Controllers.code();
    let request = DescribeClusterRequest::default().with_endpoint_type(wanted);
    let response = connection.call(&request).await?;
    let operation = || format!("get the controllers from {}", connection.address());
    Error::check(response.error_code, response.error_message.as_deref(), operation)?;
    let controllers = response.brokers.into_iter().map(|controller| {
        MetadataResponseBroker::default()
            .with_node_id(controller.broker_id)
            .with_host(controller.host)
            .with_port(controller.port)
            .with_rack(controller.rack)
    });
    Ok(MetadataResponse::default()
        .with_cluster_id(Some(response.cluster_id))
        .with_controller_id(response.controller_id)
        .with_brokers(controllers.collect()))
}

impl EndpointType {
    /// Kafka's code for it.
    pub(crate) const fn code(self) -> i8 {
        match self {
            Self::Brokers => 1,
            Self::Controllers => 2,
        }
    }
}
