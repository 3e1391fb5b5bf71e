//! The partitions of a cluster: their replicas from the metadata, and their sizes and rates from
//! their leaders.

use std::sync::Arc;

use client::admin::{Admin, LogDirPartition};
use client::cluster::{ClusterView, TopicSelection};
use client::error::{Error, Kind};
use client::health::{Condition, Replicas};
use futures::future::join_all;
use protocol::ids::{NodeId, TopicPartition};
use protocol::traffic::Traffic;
use tokio::time::Instant;

/// The partitions that the user may describe.
#[derive(Clone, Debug, Default)]
pub(crate) struct Partitions {
    /// The partitions, ordered by topic and index.
    pub(crate) all: Arc<[Partition]>,
    /// True if the user may not describe the cluster, and so gets only the metadata.
    pub(crate) is_denied: bool,
}

/// One partition. The optional figures are missing unless its leader has reported them.
#[derive(Debug)]
pub(crate) struct Partition {
    pub(crate) id: TopicPartition,
    pub(crate) leader: Option<NodeId>,
    pub(crate) replicas: usize,
    pub(crate) in_sync: usize,
    pub(crate) condition: Option<Condition>,
    pub(crate) size_bytes: Option<i64>,
    pub(crate) high_watermark: Option<i64>,
    /// The growth of the high watermark since the previous poll.
    pub(crate) records_per_second: Option<i64>,
    /// The average over five to ten minutes.
    pub(crate) traffic: Option<Traffic>,
}

impl Partitions {
    pub(crate) fn get(&self, id: &TopicPartition) -> Option<&Partition> {
        self.all.get(self.all.binary_search_by(|partition| partition.id.cmp(id)).ok()?)
    }

    pub(crate) fn of_topic(&self, topic: &str) -> &[Partition] {
        let rest =
            &self.all[self.all.partition_point(|partition| partition.id.topic.as_str() < topic)..];
        &rest[..rest.partition_point(|partition| partition.id.topic.as_str() == topic)]
    }
}

/// Remembers the previous poll, from which the rates follow.
#[derive(Debug, Default)]
pub(super) struct Sampler {
    last: Partitions,
    asked_at: Option<Instant>,
}

impl Sampler {
    pub(super) async fn ask(&mut self, admin: &Admin) -> Result<Partitions, Error> {
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        let now = Instant::now();
        let seconds = self.asked_at.replace(now).map(|then| (now - then).as_secs_f64());
        let mut all = listed(&view);
        for (broker, replica) in self.replicas(admin, &view).await {
            let found = all.binary_search_by(|partition| partition.id.cmp(&replica.partition));
            if let Some(partition) = found.ok().map(|at| &mut all[at])
                && partition.leader == Some(broker)
            {
                partition.size_bytes = Some(replica.size_bytes);
                partition.high_watermark = replica.end.map(|end| end.high_watermark.get());
                partition.traffic = replica.traffic;
                partition.records_per_second =
                    seconds.and_then(|seconds| self.rate(partition, seconds));
            }
        }
        self.last.all = all.into();
        Ok(self.last.clone())
    }

    /// Returns the replicas of the brokers that answer. A denied request is not repeated, because
    /// each denial adds a line to the audit log.
    async fn replicas(
        &mut self,
        admin: &Admin,
        view: &ClusterView,
    ) -> Vec<(NodeId, LogDirPartition)> {
        let mut replicas = Vec::new();
        if self.last.is_denied {
            return replicas;
        }
        let ask = async |id: NodeId| (id, admin.log_dirs_on(id).await);
        for (id, response) in join_all(view.brokers.keys().copied().map(ask)).await {
            self.last.is_denied |=
                response.as_ref().is_err_and(|error| error.kind() == Kind::Denied);
            let dirs = response.into_iter().flatten().filter_map(|(_, dir)| dir.ok());
            let current = dirs.flat_map(|dir| dir.partitions).filter(|replica| !replica.is_future);
            replicas.extend(current.map(|replica| (id, replica)));
        }
        replicas
    }

    /// Returns `None` if the high watermark has fallen, as it does when a topic is created again.
    /// Any growth counts as at least 1.
    fn rate(&self, partition: &Partition, seconds: f64) -> Option<i64> {
        let before = self.last.get(&partition.id)?.high_watermark?;
        let records =
            partition.high_watermark?.checked_sub(before).filter(|growth| *growth >= 0)?;
        Some(((records as f64 / seconds).round() as i64).max(records.min(1)))
    }
}

fn listed(view: &ClusterView) -> Vec<Partition> {
    let is_down = |id| !view.brokers.contains_key(&id);
    let mut all = Vec::new();
    for topic in view.topics.values() {
        all.extend(topic.topic_partitions().zip(&topic.partitions).map(|(id, partition)| {
            Partition {
                id,
                leader: partition.leader,
                replicas: partition.replicas.len(),
                in_sync: partition.in_sync.len(),
                // The metadata lacks `min.insync.replicas`. The health report names the partitions
                // that are below it.
                condition: Replicas::of(partition).condition(|| 1, is_down),
                size_bytes: None,
                high_watermark: None,
                records_per_second: None,
                traffic: None,
            }
        }));
    }
    all
}
