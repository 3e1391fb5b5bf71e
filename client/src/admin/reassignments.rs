//! Partition reassignments (KIP-455).

use std::collections::BTreeMap;

use indexmap::IndexMap;
use protocol::ids::{NodeId, PartitionIndex, TopicName, TopicPartition};
use protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, ListPartitionReassignmentsRequest,
};

use super::{Admin, ItemResults, broker_id, text};
use crate::boxed;
use crate::error::Error;

/// The number of partitions per request. Controllers reject requests that are too large.
const PARTITIONS_MAX: usize = 1_000;

/// The new replicas of a partition, with the preferred leader first; `None` cancels the
/// reassignment in progress.
pub type Target = Option<Vec<NodeId>>;

/// Controls whether a reassignment may change the replication factor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicationFactor {
    /// Accepts any number of replicas.
    MayChange,
    /// Refuses a reassignment that would change the replication factor (KIP-860).
    MustStay,
}

/// A reassignment in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// All current replicas, including those being added and removed.
    pub replicas: Vec<NodeId>,
    /// The replicas being added.
    pub adding: Vec<NodeId>,
    /// The replicas to remove when the new ones are in sync.
    pub removing: Vec<NodeId>,
}

impl Admin {
    /// Starts reassignments; each list of replicas begins with the preferred leader. Returns as
    /// soon as the controller has accepted them. Old replicas are removed when the new ones are in
    /// sync.
    #[boxed]
    pub async fn reassign(&self, moves: &[(TopicPartition, Vec<NodeId>)]) -> Result<(), Error> {
        for moves in moves.chunks(PARTITIONS_MAX) {
            let targets: Vec<(TopicPartition, Target)> =
                moves.iter().map(|(id, replicas)| (id.clone(), Some(replicas.clone()))).collect();
            let each = self.reassign_each(&targets, ReplicationFactor::MayChange).await?;
            each.into_iter().try_for_each(|(_, done)| done)?;
        }
        Ok(())
    }

    /// Starts or cancels reassignments. Returns an outcome for each partition.
    #[boxed]
    pub async fn reassign_each(
        &self,
        targets: &[(TopicPartition, Target)],
        factor: ReplicationFactor,
    ) -> Result<ItemResults<TopicPartition, ()>, Error> {
        let mut each = Vec::with_capacity(targets.len());
        for targets in targets.chunks(PARTITIONS_MAX) {
            each.extend(self.reassign_chunk(targets, factor).await?);
        }
        Ok(each)
    }

    async fn reassign_chunk(
        &self,
        targets: &[(TopicPartition, Target)],
        factor: ReplicationFactor,
    ) -> Result<ItemResults<TopicPartition, ()>, Error> {
        let mut topics: IndexMap<&TopicName, Vec<ReassignablePartition>> = IndexMap::new();
        for (id, target) in targets {
            let ids = |target: &Vec<NodeId>| target.iter().copied().map(broker_id).collect();
            let partition = ReassignablePartition::default()
                .with_partition_index(id.partition.get())
                .with_replicas(target.as_ref().map(ids));
            topics.entry(&id.topic).or_default().push(partition);
        }
        let topics = topics.into_iter().map(|(name, partitions)| {
            ReassignableTopic::default().with_name(text(name).into()).with_partitions(partitions)
        });
        let request = &AlterPartitionReassignmentsRequest::default()
            .with_topics(topics.collect())
            .with_allow_replication_factor_change(factor == ReplicationFactor::MayChange)
            .with_timeout_ms(self.change_timeout_ms());
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "reassign partitions".to_owned();
            Error::check(response.error_code, response.error_message.as_deref(), operation)?;
            let mut each = Vec::with_capacity(targets.len());
            for topic in &response.responses {
                for partition in &topic.partitions {
                    let Some(id) = named(&topic.name, partition.partition_index) else { continue };
                    let message = partition.error_message.as_deref();
                    let operation = || format!("reassign {id}");
                    let done = Error::check(partition.error_code, message, operation);
                    each.push((id, done));
                }
            }
            Ok(each)
        })
        .await
    }

    /// Lists all reassignments in progress.
    #[boxed]
    pub async fn reassignments(&self) -> Result<BTreeMap<TopicPartition, Reassignment>, Error> {
        let request = &ListPartitionReassignmentsRequest::default()
            .with_topics(None)
            .with_timeout_ms(self.change_timeout_ms());
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            let operation = || "list partition reassignments".to_owned();
            Error::check(response.error_code, response.error_message.as_deref(), operation)?;
            let partitions = response.topics.iter().flat_map(|topic| {
                topic.partitions.iter().filter_map(|partition| {
                    let reassignment = Reassignment {
                        replicas: node_ids(&partition.replicas),
                        adding: node_ids(&partition.adding_replicas),
                        removing: node_ids(&partition.removing_replicas),
                    };
                    Some((named(&topic.name, partition.partition_index)?, reassignment))
                })
            });
            Ok(partitions.collect())
        })
        .await
    }
}

/// Returns the partition named in a response, or `None` if the topic name is invalid. The client
/// never requests such a name.
pub(super) fn named(topic: &str, partition: i32) -> Option<TopicPartition> {
    let topic = TopicName::new(topic).ok()?;
    Some(TopicPartition { topic, partition: PartitionIndex(partition) })
}

fn node_ids(ids: &[BrokerId]) -> Vec<NodeId> {
    ids.iter().map(|id| NodeId(id.0)).collect()
}
