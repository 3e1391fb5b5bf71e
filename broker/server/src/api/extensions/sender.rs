//! The sender of an extension, and the permissions that several extensions share.

use std::sync::Arc;

use super::handlers::ExtensionHandlers;
use super::prelude::*;
use crate::Broker;
use crate::access::audit::Client;
use crate::access::permissions::Permissions;
use crate::scheduling::Tenant;

/// The sender of a request, and the broker that it has reached.
pub(super) struct RequestSender {
    pub(super) broker: Arc<Broker>,
    pub(super) handlers: ExtensionHandlers,
    pub(super) client: Client,
    pub(super) tenant: Tenant,
    pub(super) permissions: Permissions,
}

impl RequestSender {
    pub(super) fn may_describe(&self, resource: ResourceType, name: &str) -> bool {
        self.permissions.may_see(Operation::Describe, resource, name)
    }

    pub(super) fn may_delete(&self, topic: &str) -> bool {
        self.permissions.may_see(Operation::Delete, ResourceType::Topic, topic)
    }

    /// Returns whether the sender may list and purge all deleted topics. Anyone else needs Delete
    /// on each of them.
    pub(super) fn may_manage_trash(&self) -> bool {
        let may =
            |operation| self.permissions.may_see(operation, ResourceType::Cluster, CLUSTER_NAME);
        may(Operation::Alter) || may(Operation::Delete)
    }

    /// Runs work that may wait for a disk or a lock, on a thread where it delays nothing else.
    pub(super) async fn blocking<T: Send + 'static>(
        self,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> Result<T, ApiError> {
        let broker = Arc::clone(&self.broker);
        let done = broker.blocking(move |_| work(&self)).await;
        done.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
    }
}

/// Checks the permission that every request about links needs. AlterConfigs implies it.
pub(super) fn may_describe_links(permissions: &Permissions) -> Result<(), Denial> {
    let cluster = ResourceType::Cluster;
    permissions.require_or_cluster(
        Operation::DescribeConfigs,
        cluster,
        CLUSTER_NAME,
        Operation::ClusterAction,
    )
}

/// Declares the limit and the permissions of a change to links. A link creates topics and ACLs, and
/// changes quotas, so it needs both Alter and AlterConfigs.
macro_rules! changes_links {
    () => {
        const BYTES_MAX: usize = 1 << 20;
        const NEEDS: &str = "Alter on Cluster; AlterConfigs on Cluster";

        fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
            authorization.permissions.require(
                Operation::Alter,
                ResourceType::Cluster,
                CLUSTER_NAME,
            )?;
            authorization.permissions.require(
                Operation::AlterConfigs,
                ResourceType::Cluster,
                CLUSTER_NAME,
            )?;
            may_describe_links(authorization.permissions)
        }
    };
}
pub(super) use changes_links;
