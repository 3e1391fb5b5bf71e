//! The sizes and rates of all topics, from one request to each broker.

use std::collections::BTreeMap;

use client::admin::{Admin, LogDirPartition};
use client::cluster::{ClusterView, Topic};
use futures::future::join_all;
use protocol::acl::Operation;
use protocol::ids::{NodeId, TopicPartition};
use protocol::traffic::Traffic;
use tokio::time::timeout;

use crate::commands::cluster::snapshot::CONNECT_TIMEOUT;

/// The replicas that the brokers have reported, each with its broker.
#[derive(Debug, Default)]
pub(super) struct Loads(BTreeMap<(TopicPartition, NodeId), LogDirPartition>);

impl Loads {
    /// Asks the live brokers. Errors are ignored, because a list is useful without these figures.
    pub(super) async fn fetch(admin: &Admin, view: &ClusterView) -> Self {
        let mut loads = Self::default();
        // A denied request would appear in the audit log.
        let operations = admin.cluster_operations().await;
        if !operations.is_ok_and(|operations| operations.allows(Operation::Describe)) {
            return loads;
        }
        let ask = async |id: NodeId| (id, timeout(CONNECT_TIMEOUT, admin.log_dirs_on(id)).await);
        for (broker, response) in join_all(view.brokers.keys().copied().map(ask)).await {
            let Ok(Ok(dirs)) = response else { continue };
            let dirs = dirs.into_iter().filter_map(|(_, dir)| dir.ok());
            for replica in dirs.flat_map(|dir| dir.partitions) {
                if !replica.is_future {
                    loads.0.insert((replica.partition.clone(), broker), replica);
                }
            }
        }
        loads
    }

    /// Returns the size of a topic's replicas on the brokers that have responded. It is unknown
    /// unless they have a replica of each partition.
    pub(super) fn size_bytes(&self, topic: &Topic) -> Option<i64> {
        let mut total: i64 = 0;
        for (id, partition) in topic.topic_partitions().zip(&topic.partitions) {
            let replicas = partition.replicas.iter();
            let reported = replicas.filter_map(|broker| self.0.get(&(id.clone(), *broker)));
            let bytes = reported.map(|replica| replica.size_bytes).reduce(i64::saturating_add)?;
            total = total.saturating_add(bytes);
        }
        Some(total)
    }

    /// Returns the traffic of a topic, if all its leaders have reported theirs. Kafka's never do.
    pub(super) fn traffic(&self, topic: &Topic) -> Option<Traffic> {
        let mut total = Traffic::default();
        for (id, partition) in topic.topic_partitions().zip(&topic.partitions) {
            let traffic = self.0.get(&(id, partition.leader?))?.traffic?;
            total.bytes_in += traffic.bytes_in;
            total.bytes_out += traffic.bytes_out;
        }
        Some(total)
    }
}
