//! AlterConfigs (key 33): replaces the whole configuration of resources; keys that are not named
//! return to their defaults.
//!
//! Older admin consoles still use this API. To change individual keys, clients use
//! IncrementalAlterConfigs.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::{Target, alter};
use engine::controller::{self, ApiError};
use engine::metadata::ConfigResource;
use protocol::messages::alter_configs_request::AlterConfigsResource;
use protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use protocol::messages::{AlterConfigsRequest, AlterConfigsResponse};
use tracing::warn;

use super::dead_letters;
use super::resources::{is_topic, needs_on_each_resource, resource};
use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;
use crate::api::shape::once;

impl Api for AlterConfigsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ITEMS_MAX: usize = CHANGES_MAX;

    shape!(resources(resource_type, resource_name) => responses, error_message);
    needs_on_each_resource!(AlterConfigs);

    fn handle(call: Call<'_>, request: Self) -> Stage<AlterConfigsResponse> {
        let broker = Arc::clone(call.broker);
        let permissions = call.permissions.clone();
        let tenant = call.peer.tenant();
        let topics = request.resources.iter().filter(|requested| is_topic(requested.resource_type));
        let set = topics.flat_map(|topic| &topic.configs);
        warn_of_removed_keys(set.map(|config| &*config.name));
        Stage::running(async move {
            let mut requested = Vec::new();
            for item in &request.resources {
                requested.push(values(&broker, &permissions, item).await);
            }
            let shares = &broker.coordinators.config_shares;
            let _share = shares.admit(&broker.node, tenant, &mut requested, key_value).await;
            let validate_only = request.validate_only;
            let alter = |resources| controller::AlterConfigs { resources, validate_only };
            let outcomes = decide(&broker, requested, alter).await;
            let named = once(|(item, _): &(AlterConfigsResource, _)| {
                (item.resource_type, item.resource_name.clone())
            });
            let resources = request.resources.into_iter().zip(outcomes).filter(named);
            let responses = resources.map(|(item, outcome)| {
                let result =
                    AlterConfigsResourceResponse::default().with_resource_type(item.resource_type);
                with_outcome!(result.with_resource_name(item.resource_name), outcome)
            });
            AlterConfigsResponse::default().with_responses(responses.collect())
        })
    }
}

async fn values(
    broker: &Broker,
    permissions: &Permissions,
    requested: &AlterConfigsResource,
) -> Result<(ConfigResource, Vec<(Arc<str>, Option<Arc<str>>)>), ApiError> {
    let resource = resource(requested.resource_type, &requested.resource_name)?;
    let values =
        requested.configs.iter().map(|config| (config.name.as_str(), config.value.as_deref()));
    let set = values.clone().filter_map(|(key, value)| Some((key, value?))).collect();
    Box::pin(dead_letters::authorize(broker, permissions, &resource, set)).await?;
    let grants = dead_letters::grants(permissions, &resource, values.clone())?;
    let values = values
        .filter(|(key, _)| !dead_letters::is_grant(&resource, key))
        .map(|(key, value)| (Arc::<str>::from(key), value.map(Arc::<str>::from)))
        .chain(grants.into_iter().map(|grant| (grant.key, grant.value)))
        .collect();
    Ok((resource, values))
}

fn key_value((key, value): &controller::KeyValue) -> (&str, Option<&str>) {
    (key, value.as_deref())
}

/// Warns, once per request, about obsolete topic keys: they are accepted but not stored.
pub(in crate::api) fn warn_of_removed_keys<'a>(keys: impl Iterator<Item = &'a str>) {
    let dropped: BTreeSet<&str> =
        keys.filter(|key| alter::is_removed_key(Target::Topic, key)).collect();
    if !dropped.is_empty() {
        warn!(keys = ?dropped, "ignoring topic configuration keys that Kafka has removed");
    }
}
