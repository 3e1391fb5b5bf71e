//! The requests that only Sapwood has. They travel in tagged fields of DescribeCluster; see [`protocol::extension`].

use std::sync::Arc;

use bytes::Bytes;
use engine::controller::{ApiError, PurgeTopics, RestoreTopic};
use protocol::acl::CLUSTER_NAME;
use protocol::extension::{self, *};
use protocol::fields::Tags;
use protocol::ids::TopicId;
use protocol::messages::{BrokerId, DescribeClusterResponse};
use uuid::Uuid;

use crate::api::prelude::*;
use crate::node::Broker;
use crate::node::access::permissions::Permissions;

/// The sender of a request.
struct Sender {
    broker: Arc<Broker>,
    principal: Arc<str>,
    permissions: Permissions,
}

impl Sender {
    fn may_describe(&self, resource: ResourceType, name: &str) -> bool {
        self.permissions.may_see(Operation::Describe, resource, name)
    }

    /// Returns whether the sender may list and purge all deleted topics. Anyone else needs Delete on each of them.
    fn owns_trash(&self) -> bool {
        let may =
            |operation| self.permissions.may_see(operation, ResourceType::Cluster, CLUSTER_NAME);
        may(Operation::Alter) || may(Operation::Delete)
    }
}

/// Handles a request, if its tagged fields contain an extension. Each line names the permission that it needs on the cluster.
pub(super) fn handle(call: &Call<'_>, fields: &Tags) -> Option<Stage<DescribeClusterResponse>> {
    use Operation::{Alter, ClusterAction, Describe, DescribeConfigs};
    let of_tag = |(&tag, field): (&i32, &Bytes)| {
        Some(match tag {
            ListClients::TAG => serve(call, field, None, list_clients),
            DescribeBacklogs::TAG => serve(call, field, None, describe_backlogs),
            DescribeQueues::TAG => serve(call, field, None, describe_queues),
            DescribeQuotaUsage::TAG => {
                serve(call, field, Some(DescribeConfigs), describe_quota_usage)
            }
            ListRefusedLogins::TAG => serve(call, field, Some(Describe), list_refused_logins),
            ListDeletedTopics::TAG => serve(call, field, None, list_deleted_topics),
            UndeleteTopic::TAG => serve(call, field, Some(Alter), undelete_topic),
            PurgeDeletedTopics::TAG => serve(call, field, None, purge_topics),
            PredictTrim::TAG => serve(call, field, None, predict_trim),
            DescribeSegments::TAG => {
                serve(call, field, Some(ClusterAction), |from, DescribeSegments {}| {
                    blocking(from, Broker::describe_segments)
                })
            }
            TrimToBudget::TAG => {
                serve(call, field, Some(ClusterAction), |from, it: TrimToBudget| {
                    blocking(from, move |broker| broker.trim_to_budget(&it))
                })
            }
            FreeSpace::TAG => serve(call, field, Some(ClusterAction), |from, it: FreeSpace| {
                blocking(from, move |broker| broker.free_space(&it))
            }),
            DescribeTails::TAG => {
                serve(call, field, Some(ClusterAction), |from, it: DescribeTails| {
                    blocking(from, move |broker| broker.describe_tails(&it))
                })
            }
            _ => return None,
        })
    };
    fields.iter().find_map(of_tag)
}

fn serve<E: Extension, F: Future<Output = Result<E::Response, ApiError>> + Send + 'static>(
    call: &Call<'_>,
    field: &Bytes,
    needs: Option<Operation>,
    handle: impl FnOnce(Sender, E) -> F,
) -> Stage<DescribeClusterResponse> {
    let allowed = needs.map_or(Ok(()), |operation| {
        call.permissions.require(operation, ResourceType::Cluster, CLUSTER_NAME)
    });
    let invalid = |message| ApiError::new(ErrorCode::InvalidRequest, message);
    let request = match allowed {
        Err(denial) => Err(ApiError::new(denial.code(), denial.to_string())),
        Ok(()) if field.len() > REQUEST_BYTES_MAX => {
            Err(invalid(format!("the request exceeds {REQUEST_BYTES_MAX} bytes")))
        }
        Ok(()) => extension::decode(field.clone())
            .map_err(|error| invalid(format!("invalid request: {error}"))),
    };
    let sender = Sender {
        broker: Arc::clone(call.broker),
        principal: call.peer.principal(),
        permissions: call.permissions.clone(),
    };
    let handling = request.map(|request| handle(sender, request));
    Stage::running(async move {
        respond(async { Ok(extension::encode(E::TAG, &handling?.await?)) }.await)
    })
}

/// Returns the response that carries these tagged fields, or the error.
pub(super) fn respond(outcome: Result<Tags, ApiError>) -> DescribeClusterResponse {
    let response = DescribeClusterResponse::default().with_controller_id(BrokerId(-1));
    match outcome {
        Ok(fields) => response.with_unknown_tagged_fields(fields),
        Err(refusal) => response
            .with_error_code(refusal.code.code())
            .with_error_message(Some(StrBytes::from_string(refusal.message))),
    }
}

async fn blocking<T: Send + 'static>(
    from: Sender,
    work: impl FnOnce(&Broker) -> T + Send + 'static,
) -> Result<T, ApiError> {
    let done = from.broker.blocking(|broker| work(broker)).await;
    done.map_err(|error| ApiError::new(ErrorCode::UnknownServerError, error.to_string()))
}

/// Lists all clients to a user who may describe the cluster, and the user's own clients to anyone else.
async fn list_clients(from: Sender, _: ListClients) -> Result<Vec<ClientActivity>, ApiError> {
    let Sender { principal, permissions, .. } = &from;
    let (principal, permissions) = (Arc::clone(principal), permissions.clone());
    let sees_all = from.may_describe(ResourceType::Cluster, CLUSTER_NAME);
    let list = move |broker: &Broker| {
        let may_name =
            |topic: &str| permissions.may_see(Operation::Describe, ResourceType::Topic, topic);
        broker.access.clients.list(
            broker.platform.clock.instant(),
            |other| sees_all || *other == *principal,
            may_name,
        )
    };
    blocking(from, list).await
}

async fn describe_quota_usage(
    from: Sender,
    _: DescribeQuotaUsage,
) -> Result<Vec<QuotaUsage>, ApiError> {
    blocking(from, Broker::quota_usage).await
}

async fn describe_backlogs(
    from: Sender,
    request: DescribeBacklogs,
) -> Result<Vec<Backlog>, ApiError> {
    let mut backlogs = from.broker.backlogs().await;
    let wanted = std::collections::BTreeSet::from_iter(&request.groups);
    backlogs.retain(|it| {
        (wanted.is_empty() || wanted.contains(&it.group))
            && from.may_describe(ResourceType::Group, &it.group)
            && from.may_describe(ResourceType::Topic, &it.topic)
    });
    Ok(backlogs)
}

async fn describe_queues(from: Sender, request: DescribeQueues) -> Result<Vec<Queue>, ApiError> {
    let allowed =
        from.permissions.require(Operation::Describe, ResourceType::Group, &request.group);
    allowed.map_err(|denial| ApiError::new(denial.code(), denial.to_string()))?;
    let queues = from.broker.queues(Some(&request.group)).into_iter().map(|(_, queue)| queue);
    Ok(queues.filter(|it| from.may_describe(ResourceType::Topic, &it.topic)).collect())
}

async fn predict_trim(from: Sender, mut request: PredictTrim) -> Result<Vec<TrimEffect>, ApiError> {
    let permissions = from.permissions.clone();
    let predict = move |broker: &Broker| {
        let image = broker.image();
        request.partitions.retain(|it| {
            image.topics().by_id(TopicId(it.topic_id)).is_some_and(|topic| {
                permissions.may_see(Operation::Delete, ResourceType::Topic, &topic.name)
            })
        });
        broker.predict_trims(&request.partitions)
    };
    blocking(from, predict).await
}

async fn list_refused_logins(from: Sender, _: ListRefusedLogins) -> Result<Vec<i32>, ApiError> {
    let (refusing, image) = (from.broker.peers.refusing.lock(), from.broker.image());
    Ok(refusing
        .iter()
        .filter(|id| image.brokers().get(**id).is_some())
        .map(|id| id.get())
        .collect())
}

async fn list_deleted_topics(
    from: Sender,
    _: ListDeletedTopics,
) -> Result<Vec<DeletedTopic>, ApiError> {
    let mut topics = from.broker.deleted_topics();
    if !from.owns_trash() {
        topics.retain(|it| {
            from.permissions.may_see(Operation::Delete, ResourceType::Topic, &it.name)
        });
    }
    Ok(topics)
}

async fn undelete_topic(
    Sender { broker, principal, .. }: Sender,
    request: UndeleteTopic,
) -> Result<(), ApiError> {
    let (id, name) = (TopicId(request.id), request.name);
    broker.controller.submit(RestoreTopic { id, name: name.clone(), at: broker.date() }).await??;
    tracing::info!(topic = name, %id, %principal, "undeleted a topic");
    Ok(())
}

/// Purges all of the topics that are in the trash, or none if the sender lacks the permission for one.
async fn purge_topics(from: Sender, request: PurgeDeletedTopics) -> Result<Vec<Uuid>, ApiError> {
    let (image, owns_trash, mut topics) = (from.broker.image(), from.owns_trash(), Vec::new());
    for id in std::collections::BTreeSet::from_iter(request.ids).into_iter().map(TopicId) {
        let Some(trashed) = image.trash().get(id) else { continue };
        if !owns_trash {
            let allowed = from.permissions.require(
                Operation::Delete,
                ResourceType::Topic,
                &trashed.topic.name,
            );
            allowed.map_err(|denial| ApiError::new(denial.code(), denial.to_string()))?;
        }
        topics.push((id, trashed.deleted_at));
    }
    if topics.is_empty() {
        return Ok(Vec::new());
    }
    let purged = from.broker.controller.submit(PurgeTopics { topics }).await?;
    for topic in &purged {
        tracing::info!(topic = %topic.name, id = %topic.id, principal = %from.principal, "purged a deleted topic");
    }
    Ok(purged.iter().map(|topic| topic.id.0).collect())
}
