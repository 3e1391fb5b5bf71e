//! ListConfigResources (key 74): lists the resources that can have a configuration (KIP-1142).
//!
//! Version 0 returns client metrics subscriptions only; version 1 lets the client choose the types.

use engine::metadata::{Image, ResourceKind};
use protocol::ConfigResourceKind;
use protocol::messages::list_config_resources_response::ConfigResource;
use protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};

use crate::api::call::FILTERS_MAX;
use crate::api::prelude::*;

impl Api for ListConfigResourcesRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ITEMS_MAX: usize = FILTERS_MAX;

    shape!(error_code);
    needs!(DescribeConfigs on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<ListConfigResourcesResponse> {
        let requested = match (call.version(), request.resource_types.as_slice()) {
            (0, _) => Some(vec![ConfigResourceKind::ClientMetrics]),
            (_, []) => Some(ConfigResourceKind::ALL.to_vec()),
            (_, types) => types.iter().map(|kind| ConfigResourceKind::from_code(*kind)).collect(),
        };
        let Some(wanted) = requested else {
            let code = ErrorCode::UnsupportedVersion.code();
            return Stage::Ready(ListConfigResourcesResponse::default().with_error_code(code));
        };
        let image = call.broker.image();
        let kinds = ConfigResourceKind::ALL.iter().filter(|kind| wanted.contains(kind));
        let resources = kinds.flat_map(|kind| resources(&image, *kind));
        Stage::Ready(
            ListConfigResourcesResponse::default().with_config_resources(resources.collect()),
        )
    }
}

/// Topics and brokers are listed if they exist; groups and subscriptions only if something is
/// configured for them.
fn resources(image: &Image, kind: ConfigResourceKind) -> Vec<ConfigResource> {
    let named = |name: String| {
        ConfigResource::default()
            .with_resource_name(StrBytes::from_string(name))
            .with_resource_type(kind.code())
    };
    match ResourceKind::from_code(kind.code()) {
        Some(ResourceKind::Topic) => {
            image.topics().iter().map(|topic| named(topic.name.to_string())).collect()
        }
        None | Some(ResourceKind::Broker) => {
            image.brokers().iter().map(|broker| named(broker.id.to_string())).collect()
        }
        Some(kind) => image
            .configs()
            .resources(kind)
            .map(|resource| named(resource.name.to_string()))
            .collect(),
    }
}
