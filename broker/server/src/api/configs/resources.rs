//! The resources that the configuration APIs name, and their authorization.

use engine::controller::ApiError;
use engine::metadata::{ConfigResource, ResourceKind};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};
use protocol::{ConfigResourceKind, ErrorCode};

use crate::access::permissions::{Denial, Permissions};

/// Implements the authorization of an API whose request lists configuration resources.
macro_rules! needs_on_each_resource {
    ($operation:ident) => {
        const NEEDS: &str = concat!(
            stringify!($operation),
            " on each Topic or Group, and on Cluster for other resources"
        );

        fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
            authorization.each(
                self,
                |request| &mut request.resources,
                |permissions, item| {
                    let kind = item.resource_type;
                    let name = &item.resource_name;
                    super::resources::authorize_resource(
                        permissions,
                        Operation::$operation,
                        kind,
                        name,
                    )
                },
            );
            Ok(())
        }
    };
}
pub(super) use needs_on_each_resource;

pub(super) fn is_topic(kind: i8) -> bool {
    kind == ResourceKind::Topic.code()
}

/// Decodes the type and name of a resource.
pub(super) fn resource(kind: i8, name: &str) -> Result<ConfigResource, ApiError> {
    match ResourceKind::from_code(kind) {
        Some(kind) => Ok(ConfigResource { kind, name: name.into() }),
        None if kind == ConfigResourceKind::BrokerLogger.code() => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            "Logger levels can only be changed with IncrementalAlterConfigs.",
        )),
        None => Err(ApiError::new(
            ErrorCode::InvalidRequest,
            format!("Unexpected resource type: {kind}."),
        )),
    }
}

/// Authorizes an operation on a configuration. Brokers, loggers and client metrics count as the
/// cluster.
pub(super) fn authorize_resource(
    permissions: &Permissions,
    operation: Operation,
    kind: i8,
    name: &str,
) -> Result<(), Denial> {
    match ConfigResourceKind::from_code(kind) {
        Some(ConfigResourceKind::Topic) => {
            permissions.require(operation, ResourceType::Topic, name)
        }
        Some(ConfigResourceKind::Group) => {
            permissions.require(operation, ResourceType::Group, name)
        }
        _ => permissions.require(operation, ResourceType::Cluster, CLUSTER_NAME),
    }
}
