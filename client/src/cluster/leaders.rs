//! Sending requests to all partition leaders at once, each for its own partitions.

use std::collections::BTreeMap;

use futures::future::join_all;
use protocol::ids::{NodeId, TopicName, TopicPartition};

use super::{Cluster, TopicSelection};
use crate::error::Error;

/// The result for each partition.
pub(crate) type PartitionResults<A> = Vec<(TopicPartition, Result<A, Error>)>;

/// Asks each leader about the partitions that it leads. If a leader fails, all of its partitions
/// fail.
pub(crate) async fn call_leaders<Q: Clone, A, F>(
    cluster: &Cluster,
    queries: &BTreeMap<TopicPartition, Q>,
    send: impl Fn(NodeId, Vec<(TopicPartition, Q)>) -> F,
) -> PartitionResults<A>
where
    F: Future<Output = Result<PartitionResults<A>, Error>>,
{
    let mut by_leader: BTreeMap<NodeId, Vec<(TopicPartition, Q)>> = BTreeMap::new();
    let mut responses = Vec::with_capacity(queries.len());
    for (partition, query) in queries {
        match cluster.leader_of(partition).await {
            Ok(leader) => {
                by_leader.entry(leader).or_default().push((partition.clone(), query.clone()));
            }
            Err(error) => responses.push((partition.clone(), Err(error))),
        }
    }
    let asking = by_leader.into_iter().map(|(leader, queries)| {
        let partitions: Vec<_> =
            queries.iter().map(|(topic_partition, _)| topic_partition.clone()).collect();
        let response = send(leader, queries);
        async move {
            response.await.unwrap_or_else(|error| {
                partitions
                    .into_iter()
                    .map(|topic_partition| (topic_partition, Err(error.clone())))
                    .collect()
            })
        }
    });
    responses.extend(join_all(asking).await.into_iter().flatten());
    responses
}

/// Like [`call_leaders`], but retries partitions with a retriable error until the operation
/// timeout.
pub(crate) async fn call_leaders_with_retries<Q: Clone, A, F>(
    cluster: &Cluster,
    queries: &BTreeMap<TopicPartition, Q>,
    send: impl Fn(NodeId, Vec<(TopicPartition, Q)>) -> F,
) -> Result<BTreeMap<TopicPartition, Result<A, Error>>, Error>
where
    F: Future<Output = Result<PartitionResults<A>, Error>>,
{
    let mut attempts = cluster.attempts(cluster.options().operation_timeout);
    let mut responses = BTreeMap::new();
    let mut missing = queries.clone();
    loop {
        for (partition, result) in call_leaders(cluster, &missing, &send).await {
            if !result.as_ref().is_err_and(Error::is_retriable) {
                missing.remove(&partition);
            }
            responses.insert(partition, result);
        }
        if missing.is_empty() || !attempts.again().await {
            return Ok(responses);
        }
        let mut topics: Vec<TopicName> =
            missing.keys().map(|topic_partition| topic_partition.topic.clone()).collect();
        topics.dedup();
        let view = cluster.refresh(TopicSelection::Topics(topics)).await?;
        // Do not wait for topics that do not exist.
        missing.retain(|partition, _| view.partition(partition).is_some());
        if missing.is_empty() {
            return Ok(responses);
        }
    }
}
