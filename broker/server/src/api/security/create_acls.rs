//! CreateAcls (key 30): adds entries to the access control lists. Adding an existing entry is not
//! an error.

use std::sync::Arc;

use engine::controller::{self, ApiError};
use engine::metadata::{AclEntry, ResourcePattern};
use protocol::acl::{PatternType, Permission};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_acls_response::AclCreationResult;
use protocol::messages::{CreateAclsRequest, CreateAclsResponse};

use super::describe_acls::NO_AUTHORIZER;
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;
use crate::link::access::check_new_acl;

const UNKNOWN: &str = "The entry has an unknown resource, pattern, operation or permission type.";

impl Api for CreateAclsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;
    const ON_CONTROLLERS: bool = true;
    const ITEMS_MAX: usize = CHANGES_MAX;

    shape!(creations() => results, error_message);
    needs!(Alter on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<CreateAclsResponse> {
        let broker = Arc::clone(call.broker);
        Stage::running(async move {
            let requested =
                request.creations.iter().map(|creation| match broker.access.authorizer {
                    None => Err(ApiError::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER)),
                    Some(_) => entry(creation)
                        .ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, UNKNOWN))
                        .and_then(|acl| check_new_acl(&broker.links, &acl).map(|()| acl)),
                });
            let outcomes =
                decide(&broker, requested.collect(), |entries| controller::CreateAcls { entries })
                    .await;
            let results = outcomes
                .into_iter()
                .map(|outcome| with_outcome!(AclCreationResult::default(), outcome));
            CreateAclsResponse::default().with_results(results.collect())
        })
    }
}

fn entry(requested: &AclCreation) -> Option<(ResourcePattern, AclEntry)> {
    let pattern = ResourcePattern {
        resource: ResourceType::from_code(requested.resource_type)?,
        pattern: PatternType::from_code(requested.resource_pattern_type)?,
        name: requested.resource_name.as_str().into(),
    };
    let entry = AclEntry {
        principal: requested.principal.as_str().into(),
        host: requested.host.as_str().into(),
        operation: Operation::from_code(requested.operation)?,
        permission: Permission::from_code(requested.permission_type)?,
    };
    Some((pattern, entry))
}
