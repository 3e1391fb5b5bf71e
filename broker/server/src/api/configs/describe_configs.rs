//! DescribeConfigs (key 32): returns the configuration of resources, with the value, source and
//! synonyms of each key.

use config::describe::{self, Described, DescribedSynonym};
use engine::controller::ApiError;
use engine::metadata::{ConfigResource, ConfigValues, ResourceKind};
use protocol::ids::TopicName;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use protocol::{ConfigResourceKind, ConfigSource};

use super::broker_loggers;
use super::resources::{needs_on_each_resource, resource};
use crate::Broker;
use crate::api::call::DESCRIPTIONS_MAX;
use crate::api::prelude::*;

impl Api for DescribeConfigsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=4;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = DESCRIPTIONS_MAX;

    shape!(unique resources(resource_type, resource_name) => results, error_message);
    needs_on_each_resource!(DescribeConfigs);

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeConfigsResponse> {
        let details = Details {
            synonyms: request.include_synonyms,
            types: call.version() >= 3,
            documentation: call.version() >= 3 && request.include_documentation,
        };
        let resources = request.resources.into_iter();
        let mut results: Vec<_> =
            resources.map(|requested| result(call.broker, requested, details)).collect();
        if call.version() == 0 {
            // Version 0 has the flag `is_default` instead of the source.
            for entry in results.iter_mut().flat_map(|result| &mut result.configs) {
                entry.config_source = (entry.config_source == ConfigSource::Default.code()).into();
            }
        }
        Stage::Ready(DescribeConfigsResponse::default().with_results(results))
    }
}

/// The optional parts of an entry that the client requested and its version supports.
#[derive(Clone, Copy)]
struct Details {
    synonyms: bool,
    types: bool,
    documentation: bool,
}

fn result(
    broker: &Broker,
    requested: DescribeConfigsResource,
    details: Details,
) -> DescribeConfigsResult {
    let described = match ConfigResourceKind::from_code(requested.resource_type) {
        Some(ConfigResourceKind::BrokerLogger) => {
            broker_loggers::describe(broker, &requested.resource_name)
        }
        _ => resource(requested.resource_type, &requested.resource_name)
            .and_then(|parsed| entries(broker, &parsed))
            .map(|entries| entries.into_iter().map(|entry| config(entry, details)).collect()),
    };
    let mut result = DescribeConfigsResult::default().with_resource_type(requested.resource_type);
    let outcome = described.map(|entries| result.configs = entries);
    // An empty list asks for all keys, as null does.
    if let Some(keys) = requested.configuration_keys.as_ref().filter(|keys| !keys.is_empty()) {
        result.configs.retain(|entry| keys.contains(&entry.name));
    }
    with_outcome!(result.with_resource_name(requested.resource_name), outcome)
}

fn entries(broker: &Broker, resource: &ConfigResource) -> Result<Vec<Described>, ApiError> {
    let image = broker.image();
    let settings = broker.settings();
    let nothing = ConfigValues::new();
    let set = image.configs().of(resource).map_or(&nothing, |values| values);
    match resource.kind {
        ResourceKind::Topic => {
            if let Some(topic) = image.topic(&resource.name) {
                return Ok(describe::topic(settings.layers(), set, topic.replication_factor()));
            }
            TopicName::new(&resource.name).map_err(|reason| {
                ApiError::new(ErrorCode::InvalidTopicException, reason.to_string())
            })?;
            let message = format!("The topic {:?} does not exist.", resource.name);
            Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message))
        }
        ResourceKind::Broker if resource.name.is_empty() => Ok(describe::every_broker(set)),
        ResourceKind::Broker if *resource.name == *broker.node.id.to_string() => {
            Ok(describe::broker(settings.layers(), image.brokers().len()))
        }
        ResourceKind::Broker => {
            let message = format!(
                "Unexpected broker id, expected {} or empty string, but received {:?}",
                broker.node.id, resource.name
            );
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        }
        ResourceKind::Group => Ok(describe::group(settings.layers(), set)),
        ResourceKind::ClientMetrics => Ok(describe::client_metrics(set)),
    }
}

fn config(entry: Described, details: Details) -> DescribeConfigsResourceResult {
    let synonyms = if details.synonyms {
        entry.synonyms.into_iter().map(synonym).collect()
    } else {
        Vec::new()
    };
    let documentation = details.documentation.then(|| match entry.no_effect {
        Some(reason) => format!("{}{}{reason}", entry.documentation, protocol::NO_EFFECT).into(),
        None => StrBytes::from_static_str(entry.documentation),
    });
    let name = entry.prefixed_name.map(StrBytes::from_string);
    DescribeConfigsResourceResult::default()
        .with_name(name.unwrap_or_else(|| StrBytes::from_static_str(entry.name)))
        .with_value(entry.value.map(StrBytes::from_string))
        .with_read_only(entry.is_read_only)
        .with_config_source(entry.source.code())
        .with_is_sensitive(entry.is_sensitive)
        .with_synonyms(synonyms)
        .with_config_type(if details.types { entry.kind as i8 } else { 0 })
        .with_documentation(documentation)
}

fn synonym(synonym: DescribedSynonym) -> DescribeConfigsSynonym {
    DescribeConfigsSynonym::default()
        .with_name(StrBytes::from_static_str(synonym.name))
        .with_value(synonym.value.map(StrBytes::from_string))
        .with_source(synonym.source.code())
}
