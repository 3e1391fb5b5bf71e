//! IncrementalAlterConfigs (key 44): sets, deletes, appends to and subtracts from single keys
//! (KIP-339).

use std::sync::Arc;

use engine::controller::{self, ApiError, ConfigChange};
use engine::metadata::ConfigResource;
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use protocol::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};
use protocol::{ConfigOperation, ConfigResourceKind};

use super::alter_configs::warn_of_removed_keys;
use super::resources::{is_topic, needs_on_each_resource, resource};
use super::{broker_loggers, dead_letters};
use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;
use crate::api::shape::once;

impl Api for IncrementalAlterConfigsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = CHANGES_MAX;

    shape!(resources(resource_type, resource_name) => responses, error_message);
    needs_on_each_resource!(AlterConfigs);

    fn handle(call: Call<'_>, request: Self) -> Stage<IncrementalAlterConfigsResponse> {
        let broker = Arc::clone(call.broker);
        let permissions = call.permissions.clone();
        let tenant = call.peer.tenant();
        let topics = request.resources.iter().filter(|requested| is_topic(requested.resource_type));
        let set = topics.flat_map(|topic| &topic.configs);
        warn_of_removed_keys(set.map(|config| &*config.name));
        Stage::running(async move {
            let is_logger = |item: &AlterConfigsResource| {
                item.resource_type == ConfigResourceKind::BrokerLogger.code()
            };
            let mut stored = Vec::new();
            for item in request.resources.iter().filter(|requested| !is_logger(requested)) {
                stored.push(changes(&broker, &permissions, item).await);
            }
            let shares = &broker.coordinators.config_shares;
            let _share = shares.admit(&broker.node, tenant, &mut stored, key_value).await;
            let validate_only = request.validate_only;
            let alter =
                |resources| controller::IncrementalAlterConfigs { resources, validate_only };
            let mut outcomes = decide(&broker, stored, alter).await.into_iter();
            let outcome = |item: AlterConfigsResource| {
                let outcome = if is_logger(&item) {
                    broker_loggers::alter(&broker, &item, request.validate_only)
                } else {
                    outcomes.next().expect("an outcome for each resource")
                };
                (item, outcome)
            };
            let named = once(|(item, _): &(AlterConfigsResource, _)| {
                (item.resource_type, item.resource_name.clone())
            });
            let resources = request.resources.into_iter().map(outcome).filter(named);
            let responses = resources.map(|(item, outcome)| {
                let result =
                    AlterConfigsResourceResponse::default().with_resource_type(item.resource_type);
                with_outcome!(result.with_resource_name(item.resource_name), outcome)
            });
            IncrementalAlterConfigsResponse::default().with_responses(responses.collect())
        })
    }
}

async fn changes(
    broker: &Broker,
    permissions: &Permissions,
    requested: &AlterConfigsResource,
) -> Result<(ConfigResource, Vec<ConfigChange>), ApiError> {
    let resource = resource(requested.resource_type, &requested.resource_name)?;
    let set = requested
        .configs
        .iter()
        .filter(|config| config.config_operation == ConfigOperation::Set.code());
    let set =
        set.filter_map(|config| Some((config.name.as_str(), config.value.as_deref()?))).collect();
    Box::pin(dead_letters::authorize(broker, permissions, &resource, set)).await?;
    let changes: Result<Vec<_>, ApiError> = requested.configs.iter().map(change).collect();
    let mut changes = changes?;
    let grants = dead_letters::grants(permissions, &resource, changes.iter().map(key_value))?;
    changes.retain(|change| !dead_letters::is_grant(&resource, &change.key));
    changes.extend(grants);
    Ok((resource, changes))
}

fn key_value(change: &ConfigChange) -> (&str, Option<&str>) {
    (&change.key, change.value.as_deref().filter(|_| change.operation != ConfigOperation::Delete))
}

fn change(requested: &AlterableConfig) -> Result<ConfigChange, ApiError> {
    let unknown = || {
        let operation = requested.config_operation;
        let message =
            format!("Unknown operation {operation} for configuration key {}.", requested.name);
        ApiError::new(ErrorCode::InvalidRequest, message)
    };
    let operation = ConfigOperation::from_code(requested.config_operation).ok_or_else(unknown)?;
    let value = requested.value.as_ref().map(|value| Arc::from(value.as_str()));
    Ok(ConfigChange { key: Arc::from(requested.name.as_str()), operation, value })
}
