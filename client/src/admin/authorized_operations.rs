//! The operations that this client may perform on a resource (KIP-430). Asking for them is not an
//! attempt, so brokers record no denial.

use std::collections::BTreeMap;
use std::time::Duration;

use protocol::ErrorCode;
use protocol::acl::{Operation, ResourceType};
use protocol::fields::text;
use protocol::ids::TopicName;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{ApiKey, DescribeClusterRequest, DescribeGroupsRequest, MetadataRequest};

use super::Admin;
use crate::boxed;
use crate::cluster::CoordinatorType;
use crate::error::Error;

/// The first version of Metadata with authorized operations.
const METADATA_SINCE: i16 = 8;
/// The first version of DescribeGroups with authorized operations.
const GROUPS_SINCE: i16 = 3;
/// The last version of DescribeGroups that has them for missing groups and for those of other types
/// too (KIP-1043).
const GROUPS_UNTIL: i16 = 5;

/// A set of operations. If the broker does not report it, it has all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthorizedOperations(i32);

impl AuthorizedOperations {
    const UNKNOWN: Self = Self(i32::MIN);
    const NONE: Self = Self(0);

    /// Returns false if the broker would deny the operation.
    pub fn allows(self, operation: Operation) -> bool {
        self == Self::UNKNOWN || self.0 & (1 << operation.code()) != 0
    }

    /// Returns whether it has every operation that this type of resource supports.
    pub fn allows_all(self, resource: ResourceType) -> bool {
        let mut operations = resource.operations().iter();
        operations.all(|operation| *operation == Operation::All || self.allows(*operation))
    }
}

impl Admin {
    /// Returns this client's operations on the cluster.
    #[boxed]
    pub async fn cluster_operations(&self) -> Result<AuthorizedOperations, Error> {
        let request = DescribeClusterRequest::default()
            .with_include_cluster_authorized_operations(true)
            .with_endpoint_type(self.cluster.options().endpoint_type.code());
        let describe = || async { self.cluster.any().await?.call(&request).await };
        let response = match self.cluster.retrying(describe).await {
            Err(Error::Unsupported { .. }) => return Ok(AuthorizedOperations::UNKNOWN),
            response => response?,
        };
        let message = response.error_message.as_deref();
        Error::check(response.error_code, message, || "describe the cluster".into())?;
        Ok(AuthorizedOperations(response.cluster_authorized_operations))
    }

    /// Returns this client's operations on each of the topics, in their order, with one request.
    #[boxed]
    pub async fn topic_operations(
        &self,
        topics: &[TopicName],
    ) -> Result<Vec<AuthorizedOperations>, Error> {
        let connection = self.cluster.any().await?;
        if connection.versions().pick(ApiKey::Metadata, connection.address())? < METADATA_SINCE {
            return Ok(vec![AuthorizedOperations::UNKNOWN; topics.len()]);
        }
        let named =
            |topic: &TopicName| MetadataRequestTopic::default().with_name(Some(text(topic).into()));
        let request = MetadataRequest::default()
            .with_topics(Some(topics.iter().map(named).collect()))
            .with_allow_auto_topic_creation(false)
            .with_include_topic_authorized_operations(true);
        let response = connection.call(&request).await?;
        let mut reported = BTreeMap::new();
        for topic in &response.topics {
            let operations = match ErrorCode::from_code(topic.error_code) {
                Some(ErrorCode::None) => AuthorizedOperations(topic.topic_authorized_operations),
                Some(ErrorCode::TopicAuthorizationFailed) => AuthorizedOperations::NONE,
                _ => continue,
            };
            reported.insert(topic.name.as_ref().map_or("", |name| name.as_str()), operations);
        }
        let of = |topic: &TopicName| {
            reported.get(topic.as_str()).copied().unwrap_or(AuthorizedOperations::UNKNOWN)
        };
        Ok(topics.iter().map(of).collect())
    }

    /// Returns this client's operations on a group, which need not exist. Fails if the client may
    /// not describe it.
    #[boxed]
    pub async fn group_operations(&self, group: &str) -> Result<AuthorizedOperations, Error> {
        self.cluster
            .on_coordinator(CoordinatorType::Group, group, |_, connection| async move {
                let api = ApiKey::DescribeGroups;
                let version =
                    connection.versions().pick_up_to(api, GROUPS_UNTIL, connection.address())?;
                if version < GROUPS_SINCE {
                    return Ok(AuthorizedOperations::UNKNOWN);
                }
                let request = DescribeGroupsRequest::default()
                    .with_groups(vec![text(group).into()])
                    .with_include_authorized_operations(true);
                let response = connection.send(&request, version, Duration::ZERO).await?.await?;
                let Some(described) = response.groups.first() else {
                    return Ok(AuthorizedOperations::UNKNOWN);
                };
                Error::check(described.error_code, None, || format!("describe group \"{group}\""))?;
                Ok(AuthorizedOperations(described.authorized_operations))
            })
            .await
    }
}
