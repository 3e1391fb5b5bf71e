//! CreateAcls (key 30): adds entries to the access control lists. Adding an existing entry is not an error.

use std::sync::Arc;

use engine::controller::{self, Refusal};
use engine::metadata::{AclEntry, ResourcePattern};
use protocol::acl::{PatternType, Permission};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_acls_response::AclCreationResult;
use protocol::messages::{CreateAclsRequest, CreateAclsResponse};

use super::describe_acls::NO_AUTHORIZER;
use crate::api::call::CHANGES_MAX;
use crate::api::forward::decide;
use crate::api::prelude::*;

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
            let asked = request.creations.iter().map(|asked| match broker.access.authorizer {
                None => Err(Refusal::new(ErrorCode::SecurityDisabled, NO_AUTHORIZER)),
                Some(_) => {
                    entry(asked).ok_or_else(|| Refusal::new(ErrorCode::InvalidRequest, UNKNOWN))
                }
            });
            let outcomes =
                decide(&broker, asked.collect(), |entries| controller::CreateAcls { entries })
                    .await;
            let results = outcomes
                .into_iter()
                .map(|outcome| with_outcome!(AclCreationResult::default(), outcome));
            CreateAclsResponse::default().with_results(results.collect())
        })
    }
}

fn entry(asked: &AclCreation) -> Option<(ResourcePattern, AclEntry)> {
    let pattern = ResourcePattern {
        resource: ResourceType::from_code(asked.resource_type)?,
        pattern: PatternType::from_code(asked.resource_pattern_type)?,
        name: asked.resource_name.as_str().into(),
    };
    let entry = AclEntry {
        principal: asked.principal.as_str().into(),
        host: asked.host.as_str().into(),
        operation: Operation::from_code(asked.operation)?,
        permission: Permission::from_code(asked.permission_type)?,
    };
    Some((pattern, entry))
}
