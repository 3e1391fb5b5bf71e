//! DescribeAcls (key 29): lists the entries of the access control lists that match a filter.
//!
//! Without an authorizer, it returns the same error as Kafka. Connect's MirrorMaker and several web
//! consoles rely on that error.

use std::sync::Arc;

use engine::metadata::{AclFilter, PatternFilter};
use protocol::acl::Permission;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource};
use protocol::messages::{DescribeAclsRequest, DescribeAclsResponse};

use crate::api::prelude::*;

/// The error message if no authorizer is configured.
pub(super) const NO_AUTHORIZER: &str = "No Authorizer is configured.";

impl Api for DescribeAclsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=3;
    const ON_CONTROLLERS: bool = true;

    shape!(error_code, error_message);
    needs!(Describe on Cluster);

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeAclsResponse> {
        let response = DescribeAclsResponse::default().with_error_message(None);
        let refuse = |code: ErrorCode, message| {
            let message = Some(StrBytes::from_static_str(message));
            Stage::Ready(response.clone().with_error_code(code.code()).with_error_message(message))
        };
        if call.broker.access.authorizer.is_none() {
            return refuse(ErrorCode::SecurityDisabled, NO_AUTHORIZER);
        }
        let wire_filter = DeleteAclsFilter::default()
            .with_resource_type_filter(request.resource_type_filter)
            .with_resource_name_filter(request.resource_name_filter)
            .with_pattern_type_filter(request.pattern_type_filter)
            .with_principal_filter(request.principal_filter)
            .with_host_filter(request.host_filter)
            .with_operation(request.operation)
            .with_permission_type(request.permission_type);
        let Some(filter) = filter(&wire_filter) else {
            return refuse(ErrorCode::InvalidRequest, UNKNOWN);
        };
        let mut resources: Vec<DescribeAclsResource> = Vec::new();
        let mut last = None;
        for (pattern, entry) in call.broker.image().acls().matching(&filter) {
            if last.as_ref() != Some(&pattern) {
                let resource = DescribeAclsResource::default()
                    .with_resource_type(pattern.resource.code())
                    .with_resource_name(wire(&pattern.name))
                    .with_pattern_type(pattern.pattern.code());
                resources.push(resource);
                last = Some(pattern);
            }
            let resource = resources.last_mut().expect("just pushed");
            resource.acls.push(
                AclDescription::default()
                    .with_principal(wire(&entry.principal))
                    .with_host(wire(&entry.host))
                    .with_operation(entry.operation.code())
                    .with_permission_type(entry.permission.code()),
            );
        }
        Stage::Ready(response.with_resources(resources))
    }
}

/// The error message for a filter with unknown codes.
pub(super) const UNKNOWN: &str =
    "The filter has an unknown resource, pattern, operation or permission type.";

/// Kafka's code for "any" in every field of a filter.
const ANY: i8 = 1;

/// Decodes a filter. Returns `None` if it contains an unknown code.
pub(super) fn filter(requested: &DeleteAclsFilter) -> Option<AclFilter> {
    fn one<T>(code: i8, from_code: fn(i8) -> Option<T>) -> Option<Option<T>> {
        if code == ANY { Some(None) } else { from_code(code).map(Some) }
    }
    let text = |text: &Option<StrBytes>| text.as_ref().map(|text| Arc::from(text.as_str()));
    Some(AclFilter {
        resource: one(requested.resource_type_filter, ResourceType::from_code)?,
        name: text(&requested.resource_name_filter),
        pattern: PatternFilter::from_code(requested.pattern_type_filter)?,
        principal: text(&requested.principal_filter),
        host: text(&requested.host_filter),
        operation: one(requested.operation, Operation::from_code)?,
        permission: one(requested.permission_type, Permission::from_code)?,
    })
}
