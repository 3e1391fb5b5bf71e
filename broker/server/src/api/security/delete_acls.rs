//! DeleteAcls (key 31): deletes entries from the access control lists. The response lists what each
//! filter has deleted.

use std::sync::Arc;

use engine::controller::{self, ApiError};
use engine::metadata::{AclEntry, AclFilter, ResourcePattern};
use protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use protocol::messages::{DeleteAclsRequest, DeleteAclsResponse};

use super::describe_acls::{NO_AUTHORIZER, UNKNOWN, filter};
use crate::Broker;
use crate::api::prelude::*;
use crate::link::access::check_deleted_acls;

/// The number of filters that the controller applies while other requests wait.
const FILTERS_PER_STEP: usize = 50;

impl Api for DeleteAclsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;
    const ON_CONTROLLERS: bool = true;
    /// Each filter is compared with all existing entries.
    const ITEMS_MAX: usize = 1_000;

    shape!(filters() => filter_results, error_message);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<DeleteAclsResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let filters: Option<Vec<_>> = request.filters.iter().map(filter).collect();
            let outcome = match (&broker.access.authorizer, filters) {
                (None, _) => Err(ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER)),
                (_, None) => Err(ApiError::new(ErrorCode::InvalidRequest, UNKNOWN)),
                (Some(_), Some(filters)) => delete(&broker, filters).await,
            };
            let results = match outcome {
                Ok(deleted) => deleted
                    .into_iter()
                    .map(|these| {
                        let these = these.iter().map(matching).collect();
                        DeleteAclsFilterResult::default()
                            .with_error_message(None)
                            .with_matching_acls(these)
                    })
                    .collect(),
                Err(refusal) => {
                    let result = with_outcome!(DeleteAclsFilterResult::default(), Err(refusal));
                    vec![result; request.filters.len()]
                }
            };
            DeleteAclsResponse::default().with_filter_results(results)
        })
    }
}

async fn delete(
    broker: &Broker,
    filters: Vec<AclFilter>,
) -> Result<Vec<Vec<(ResourcePattern, AclEntry)>>, ApiError> {
    filters.iter().try_for_each(|filter| check_deleted_acls(&broker.links, filter))?;
    let mut deleted = Vec::new();
    for filters in filters.chunks(FILTERS_PER_STEP) {
        let request = controller::DeleteAcls { filters: filters.to_vec() };
        deleted.extend(broker.node.controller.submit(request).await?);
    }
    Ok(deleted)
}

fn matching((pattern, entry): &(ResourcePattern, AclEntry)) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl::default()
        .with_error_message(None)
        .with_resource_type(pattern.resource.code())
        .with_resource_name(wire(&pattern.name))
        .with_pattern_type(pattern.pattern.code())
        .with_principal(wire(&entry.principal))
        .with_host(wire(&entry.host))
        .with_operation(entry.operation.code())
        .with_permission_type(entry.permission.code())
}
