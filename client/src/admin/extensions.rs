//! The requests that only Sapwood has: clients, the use of quotas, the lag of groups as a time, and
//! deleted topics.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::join_all;
use protocol::Acks;
use protocol::extension::{
    ClientActivity, DeletedTopic, Extension, ListDeletedTopics, PurgeDeletedTopics, TopicActivity,
    UndeleteTopic,
};
use protocol::ids::{NodeId, TopicId};
use protocol::{ApiKey, ErrorCode};

use super::{Admin, PartialList};
use crate::boxed;
use crate::cluster::{ConnectionType, TopicSelection};
use crate::connection::Connection;
use crate::error::Error;

impl Admin {
    /// Sends an extension to one broker. `operation` completes "cannot …" in an error.
    pub async fn ask<E: Extension>(
        &self,
        broker: NodeId,
        request: &E,
        operation: &str,
    ) -> Result<E::Response, Error> {
        call_extension(
            &self.cluster.node(broker, ConnectionType::Ordinary).await?,
            request,
            operation,
        )
        .await
    }

    /// Sends an extension to any broker.
    pub async fn ask_any<E: Extension>(
        &self,
        request: &E,
        operation: &str,
    ) -> Result<E::Response, Error> {
        call_extension(&self.cluster.any().await?, request, operation).await
    }

    /// Sends an extension to all live brokers, and returns each item with its broker. Fails if none
    /// of them responds.
    pub async fn ask_all<T, E: Extension<Response = Vec<T>>>(
        &self,
        request: &E,
        operation: &str,
    ) -> Result<PartialList<(NodeId, T)>, Error> {
        let view = self.cluster.refresh(TopicSelection::Brokers).await?;
        let ask = async |id: NodeId| {
            Ok(self.ask(id, request, operation).await?.into_iter().map(|item| (id, item)).collect())
        };
        let lists: Vec<Result<Vec<_>, Error>> =
            join_all(view.brokers.keys().copied().map(ask)).await;
        let is_any_known = lists.iter().any(Result::is_ok);
        match PartialList::merged(lists, None) {
            PartialList { error: Some(error), .. } if !is_any_known => Err(error),
            known => Ok(known),
        }
    }

    /// Lists the topics that can be undeleted, oldest deletion first. Their sizes include the
    /// replicas on all brokers that respond.
    #[boxed]
    pub async fn deleted_topics(&self) -> Result<Vec<DeletedTopic>, Error> {
        let mut topics = BTreeMap::new();
        for (_, topic) in
            self.ask_all(&ListDeletedTopics {}, "list the deleted topics").await?.items
        {
            let bytes = topic.bytes;
            let known = topics
                .entry((topic.deleted_at, topic.id))
                .or_insert(DeletedTopic { bytes: 0, ..topic });
            known.bytes = known.bytes.saturating_add(bytes);
        }
        Ok(topics.into_values().collect())
    }

    /// Like [`Admin::deleted_topics`], but asks only the broker that receives this client's
    /// changes, which already knows of its deletions. The sizes are those on that broker.
    #[boxed]
    pub async fn deleted_topics_on_one_broker(&self) -> Result<Vec<DeletedTopic>, Error> {
        call_extension(&self.cluster.any().await?, &ListDeletedTopics {}, "list the deleted topics")
            .await
    }

    /// Restores a deleted topic under this name.
    #[boxed]
    pub async fn undelete_topic(&self, id: TopicId, name: &str) -> Result<(), Error> {
        let request = UndeleteTopic { id: id.0, name: name.to_owned() };
        call_extension(&self.cluster.any().await?, &request, &format!("undelete topic \"{name}\""))
            .await
    }

    /// Erases a deleted topic, so that it can no longer be undeleted.
    #[boxed]
    pub async fn purge_topic(&self, id: TopicId) -> Result<(), Error> {
        if self.purge_topics([id]).await?.is_empty() {
            let reason = format!("no deleted topic has the id {id}");
            return Err(Error::refused(
                "purge a deleted topic",
                ErrorCode::UnknownTopicId,
                Some(&reason),
            ));
        }
        Ok(())
    }

    /// Erases deleted topics with one request. Returns those that were in the trash.
    pub async fn purge_topics(
        &self,
        ids: impl IntoIterator<Item = TopicId>,
    ) -> Result<BTreeSet<TopicId>, Error> {
        let request = PurgeDeletedTopics { ids: ids.into_iter().map(|id| id.0).collect() };
        let purged =
            call_extension(&self.cluster.any().await?, &request, "purge deleted topics").await?;
        Ok(purged.into_iter().map(TopicId).collect())
    }
}

/// Sends an extension over a connection. `operation` names the purpose in an error, such as
/// `list failures`.
///
/// # Errors
///
/// Fails if the connection does, if the broker is not Sapwood, or if it refuses the request.
pub async fn call_extension<E: Extension>(
    connection: &Connection,
    request: &E,
    operation: &str,
) -> Result<E::Response, Error> {
    let address = connection.address().clone();
    let reason = format!("{address} does not support this; it needs Sapwood");
    let unsupported = || Error::refused(operation, ErrorCode::UnsupportedVersion, Some(&reason));
    connection.versions().pick(ApiKey::DescribeCluster, &address).map_err(|_| unsupported())?;
    call_if_known(connection, request, operation, Duration::ZERO).await?.ok_or_else(unsupported)
}

/// Sends an extension, on which the broker may spend `wait` beyond the request timeout. Returns
/// `None` if the broker does not know it.
pub(super) async fn call_if_known<E: Extension>(
    connection: &Connection,
    request: &E,
    operation: &str,
    wait: Duration,
) -> Result<Option<E::Response>, Error> {
    let version = connection.versions().pick(ApiKey::DescribeCluster, connection.address())?;
    let reply = connection.send(request, version, wait).await?.await?;
    Error::check(reply.error_code, reply.error_message.as_deref(), || operation.to_owned())?;
    Ok(reply.content)
}

/// Adds up the reports of several brokers about the same clients, and keeps only their traffic with
/// `topic`, if it is given. The busiest client comes first, as does each client's busiest topic.
pub fn merge_clients(
    reports: impl IntoIterator<Item = ClientActivity>,
    topic: Option<&str>,
) -> Vec<ClientActivity> {
    let mut by_name = BTreeMap::<_, Vec<ClientActivity>>::new();
    for report in reports {
        by_name
            .entry(
                [&report.principal, &report.address, &report.client_id, &report.software]
                    .map(String::clone),
            )
            .or_default()
            .push(report);
    }
    let mut clients: Vec<_> =
        by_name.into_values().filter_map(|reports| reports.into_iter().reduce(add)).collect();
    clients.retain_mut(|client| {
        let wanted = std::mem::take(&mut client.topics)
            .into_iter()
            .filter(|traffic| topic.is_none_or(|topic| traffic.topic == topic));
        client.topics = merge_topics(wanted);
        topic.is_none()
            || !client.topics.is_empty()
            || client.last_error.as_ref().map(|error| error.topic.as_str()) == topic
    });
    clients.sort_by_key(|client| {
        std::cmp::Reverse((
            client.bytes().0.saturating_add(client.bytes().1),
            client.last_error.is_some(),
            !client.topics.is_empty(),
        ))
    });
    clients
}

/// Adds up the traffic of each topic. The busiest one comes first.
pub fn merge_topics(all: impl IntoIterator<Item = TopicActivity>) -> Vec<TopicActivity> {
    let mut rates = BTreeMap::<String, (i64, i64)>::new();
    for traffic in all {
        let (written, read) = rates.entry(traffic.topic).or_default();
        *written = written.saturating_add(traffic.bytes_in);
        *read = read.saturating_add(traffic.bytes_out);
    }
    let mut topics: Vec<_> = rates
        .into_iter()
        .map(|(topic, (bytes_in, bytes_out))| TopicActivity { topic, bytes_in, bytes_out })
        .collect();
    topics.sort_by_key(|topic| std::cmp::Reverse(topic.bytes_in.saturating_add(topic.bytes_out)));
    topics
}

fn add(mut one: ClientActivity, other: ClientActivity) -> ClientActivity {
    one.topics.extend(other.topics);
    for (purpose, bytes) in other.memory_usage {
        match one.memory_usage.iter_mut().find(|(known, _)| *known == purpose) {
            Some((_, sum)) => *sum = sum.saturating_add(bytes),
            None => one.memory_usage.push((purpose, bytes)),
        }
    }
    ClientActivity {
        connections: one.connections.saturating_add(other.connections),
        requests: one.requests.saturating_add(other.requests),
        idle_ms: one.idle_ms.min(other.idle_ms),
        last_write_ms: one.last_write_ms.into_iter().chain(other.last_write_ms).min(),
        acks: weaker_acks(one.acks, other.acks),
        throttled_ms: one.throttled_ms.max(other.throttled_ms),
        is_throttled: one.is_throttled || other.is_throttled,
        last_error: one
            .last_error
            .take()
            .into_iter()
            .chain(other.last_error)
            .min_by_key(|error| error.age_ms),
        ..one
    }
}

/// Returns the weaker of two codes of [`Acks`], or the one that is known.
fn weaker_acks(one: Option<i16>, other: Option<i16>) -> Option<i16> {
    match (one.and_then(Acks::from_code), other.and_then(Acks::from_code)) {
        (Some(first), Some(second)) if first.is_stronger_than(second) => other,
        _ => one.or(other),
    }
}
