//! The requests that manage links. They travel in a tagged field of DescribeCluster; see [`protocol::link`].

use std::sync::Arc;

use bytes::Bytes;
use engine::controller::ApiError;
use protocol::ApiKey;
use protocol::acl::CLUSTER_NAME;
use protocol::link::{LinkMessage, LinkRequest, LinkResponse, REQUEST_BYTES_MAX};
use protocol::messages::DescribeClusterResponse;

use crate::api::prelude::*;
use crate::link;
use crate::node::access::audit::Interface;
use crate::node::access::permissions::Permissions;

/// Handles the content of the tagged field.
pub(super) fn handle(call: &Call<'_>, field: Bytes) -> Stage<DescribeClusterResponse> {
    let request = authorized(field, &call.permissions);
    let broker = Arc::clone(call.broker);
    let client = call.peer.client(call.client_id(), Interface::Api(ApiKey::DescribeCluster));
    match request {
        Ok(request) => Stage::running(async move {
            let changes = changes_of(&request);
            let outcome = link::admin::handle(&broker, request).await;
            let is_made =
                outcome.as_ref().is_ok_and(|it| it.checks.iter().all(|check| check.passed));
            changes
                .iter()
                .for_each(|change| broker.access.record_link_change(&client, change, is_made));
            respond(outcome)
        }),
        Err(refusal) => Stage::Ready(respond(Err(refusal))),
    }
}

/// Handles the request of another broker, which is running a switch.
pub(super) fn handle_peer(call: &Call<'_>, field: Bytes) -> Stage<DescribeClusterResponse> {
    let allowed =
        call.permissions.require(Operation::ClusterAction, ResourceType::Cluster, CLUSTER_NAME);
    if let Err(denial) = allowed {
        return Stage::Ready(respond(Err(denied(denial))));
    }
    let broker = Arc::clone(call.broker);
    Stage::running(async move { link::peer::handle(&broker, field).await })
}

/// Describes the changes that a request makes, for the audit log.
fn changes_of(request: &LinkRequest) -> Vec<String> {
    match request {
        LinkRequest::Create(spec) => {
            vec![format!("create {} --source {}", spec.name, spec.bootstrap)]
        }
        LinkRequest::Update(spec) => {
            vec![format!("update {} --source {}", spec.name, spec.bootstrap)]
        }
        LinkRequest::Change(change) if !change.dry_run => {
            let flags = [(change.fence, " --fence"), (change.force, " --force")];
            let flags: String = flags.iter().filter(|it| it.0).map(|it| it.1).collect();
            vec![format!("{} {}{flags}", change.action, change.link)]
        }
        LinkRequest::ImportUsers(users) => {
            users.iter().map(|it| format!("import user {}", it.name)).collect()
        }
        LinkRequest::Change(_) | LinkRequest::Describe(_) => Vec::new(),
    }
}

fn decode(field: Bytes) -> Result<LinkRequest, ApiError> {
    let invalid = |message| ApiError::new(ErrorCode::InvalidRequest, message);
    if field.len() > REQUEST_BYTES_MAX {
        let size = field.len();
        return Err(invalid(format!(
            "the link request has {size} bytes; the maximum is {REQUEST_BYTES_MAX}"
        )));
    }
    LinkRequest::from_field(field)
        .map_err(|error| invalid(format!("invalid link request: {error}")))
}

/// Decodes a request if the client may make it. AlterConfigs implies DescribeConfigs, so every request needs the latter.
fn authorized(field: Bytes, permissions: &Permissions) -> Result<LinkRequest, ApiError> {
    let (cluster, of_brokers) = (ResourceType::Cluster, Operation::ClusterAction);
    permissions
        .require_or_cluster(Operation::DescribeConfigs, cluster, CLUSTER_NAME, of_brokers)
        .map_err(denied)?;
    let request = decode(field)?;
    // A link creates topics and ACLs, and changes quotas, so a change takes both permissions.
    if !matches!(request, LinkRequest::Describe(_)) {
        permissions.require(Operation::Alter, cluster, CLUSTER_NAME).map_err(denied)?;
        permissions.require(Operation::AlterConfigs, cluster, CLUSTER_NAME).map_err(denied)?;
    }
    Ok(request)
}

fn denied(denial: Denial) -> ApiError {
    ApiError::new(denial.code(), denial.to_string())
}

fn respond(outcome: Result<LinkResponse, ApiError>) -> DescribeClusterResponse {
    super::extensions::respond(outcome.map(|answer| answer.to_fields()))
}
