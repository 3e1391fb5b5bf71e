//! Access control lists (KIP-140, KIP-290).

use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::{CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest};

use super::{Admin, text};
use crate::boxed;
use crate::error::Error;

/// An entry that allows or denies an operation on a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    /// The kind of resource.
    pub resource: ResourceType,
    /// The name of the resource.
    pub name: String,
    /// The kind of match: the literal name, or a prefix.
    pub pattern: PatternType,
    /// The principal, such as `User:ada`, or `User:*` for all users.
    pub principal: String,
    /// The client's address, a range of addresses, or `*`.
    pub host: String,
    /// The operation.
    pub operation: Operation,
    /// Allow or deny.
    pub permission: Permission,
}

/// The way in which a filter matches resource names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum PatternFilter {
    /// Entries with exactly this name, with any pattern type.
    #[default]
    Any,
    /// Entries that apply to the resource with this name: literal, prefixed and wildcard ones.
    Match,
    /// Entries with exactly this name and this pattern type.
    Of(PatternType),
}

/// Selects entries. A field that is `None` matches anything.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AclFilter {
    /// The kind of resource.
    pub resource: Option<ResourceType>,
    /// The name of the resource.
    pub name: Option<String>,
    /// The way names are compared.
    pub pattern: PatternFilter,
    /// The principal.
    pub principal: Option<String>,
    /// The client's address.
    pub host: Option<String>,
    /// The operation.
    pub operation: Option<Operation>,
    /// Allow or deny.
    pub permission: Option<Permission>,
}

/// Kafka's code for "any".
const ANY: i8 = 1;

impl Admin {
    /// Returns the entries that match a filter.
    #[boxed]
    pub async fn describe_acls(&self, filter: &AclFilter) -> Result<Vec<Acl>, Error> {
        let wire = filter.to_wire();
        let request = DescribeAclsRequest::default()
            .with_resource_type_filter(wire.resource_type_filter)
            .with_resource_name_filter(wire.resource_name_filter)
            .with_pattern_type_filter(wire.pattern_type_filter)
            .with_principal_filter(wire.principal_filter)
            .with_host_filter(wire.host_filter)
            .with_operation(wire.operation)
            .with_permission_type(wire.permission_type);
        let response = self.cluster.any().await?.call(&request).await?;
        let operation = || "list ACLs".to_owned();
        Error::check(response.error_code, response.error_message.as_deref(), operation)?;
        let resources = response.resources.iter().flat_map(|resource| {
            resource.acls.iter().filter_map(|acl| {
                Some(Acl {
                    resource: ResourceType::from_code(resource.resource_type)?,
                    name: resource.resource_name.to_string(),
                    pattern: PatternType::from_code(resource.pattern_type)?,
                    principal: acl.principal.to_string(),
                    host: acl.host.to_string(),
                    operation: Operation::from_code(acl.operation)?,
                    permission: Permission::from_code(acl.permission_type)?,
                })
            })
        });
        Ok(resources.collect())
    }

    /// Adds entries. Returns an outcome for each.
    #[boxed]
    pub async fn create_acls(&self, acls: &[Acl]) -> Result<Vec<Result<(), Error>>, Error> {
        let creations = acls.iter().map(|acl| {
            AclCreation::default()
                .with_resource_type(acl.resource.code())
                .with_resource_name(text(&acl.name))
                .with_resource_pattern_type(acl.pattern.code())
                .with_principal(text(&acl.principal))
                .with_host(text(&acl.host))
                .with_operation(acl.operation.code())
                .with_permission_type(acl.permission.code())
        });
        let request = &CreateAclsRequest::default().with_creations(creations.collect());
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "create ACLs".to_owned();
            let results = response.results.iter();
            Ok(results
                .map(|one| Error::check(one.error_code, one.error_message.as_deref(), operation))
                .collect())
        })
        .await
    }

    /// Deletes the entries that match any of the filters, and returns them.
    #[boxed]
    pub async fn delete_acls(&self, filters: &[AclFilter]) -> Result<Vec<Acl>, Error> {
        let filters = filters.iter().map(AclFilter::to_wire).collect();
        let request = &DeleteAclsRequest::default().with_filters(filters);
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "delete ACLs".to_owned();
            let mut deleted = Vec::new();
            for result in &response.filter_results {
                Error::check(result.error_code, result.error_message.as_deref(), operation)?;
                deleted.extend(result.matching_acls.iter().filter_map(|acl| {
                    Some(Acl {
                        resource: ResourceType::from_code(acl.resource_type)?,
                        name: acl.resource_name.to_string(),
                        pattern: PatternType::from_code(acl.pattern_type)?,
                        principal: acl.principal.to_string(),
                        host: acl.host.to_string(),
                        operation: Operation::from_code(acl.operation)?,
                        permission: Permission::from_code(acl.permission_type)?,
                    })
                }));
            }
            Ok(deleted)
        })
        .await
    }
}

impl AclFilter {
    fn to_wire(&self) -> DeleteAclsFilter {
        let name = |name: &Option<String>| name.as_deref().map(text);
        DeleteAclsFilter::default()
            .with_resource_type_filter(self.resource.map_or(ANY, ResourceType::code))
            .with_resource_name_filter(name(&self.name))
            .with_pattern_type_filter(match self.pattern {
                PatternFilter::Any => ANY,
                PatternFilter::Match => 2,
                PatternFilter::Of(pattern) => pattern.code(),
            })
            .with_principal_filter(name(&self.principal))
            .with_host_filter(name(&self.host))
            .with_operation(self.operation.map_or(ANY, Operation::code))
            .with_permission_type(self.permission.map_or(ANY, Permission::code))
    }
}
