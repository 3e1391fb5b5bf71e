//! Committing offsets to the group coordinator.

use std::time::Duration;

use protocol::ids::TopicPartition;
use protocol::messages::OffsetCommitRequest;
use protocol::{ErrorCode, StrBytes};
use tokio::time::Instant;

use super::Consumer;
use crate::boxed;
use crate::cluster::{Cluster, ConnectionType, CoordinatorType};
use crate::connection::Connection;
use crate::error::Error;
use crate::offsets::{self, Committed, Isolation};

/// The longest time that an automatic commit may block the consumer: the coordinator may be down.
const AUTO_COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

impl Consumer {
    /// Commits the position of every partition, which marks all records returned by polls as
    /// processed.
    ///
    /// Errors: [`Error::Invalid`] without a group; ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID,
    /// FENCED_INSTANCE_ID or REBALANCE_IN_PROGRESS if the group has rebalanced or is about to.
    /// Records may then be delivered again.
    #[boxed]
    pub async fn commit(&mut self) -> Result<(), Error> {
        self.commit_offsets(&self.positions()).await
    }

    /// Commits these offsets. Each is the offset of the next record to read.
    ///
    /// Errors: those of [`Consumer::commit`].
    #[boxed]
    pub async fn commit_offsets(&mut self, offsets: &Committed) -> Result<(), Error> {
        if offsets.is_empty() {
            return Ok(());
        }
        let group = self.group()?;
        let identity = self.identity.as_ref();
        let request = OffsetCommitRequest::default()
            .with_group_id(group.clone().into())
            .with_generation_id_or_member_epoch(identity.map_or(-1, |known| known.generation))
            .with_member_id(identity.map(|known| known.member.clone()).unwrap_or_default())
            .with_group_instance_id(self.options.instance.clone().map(StrBytes::from_string))
            .with_retention_time_ms(-1)
            .with_topics(offsets::to_commit(offsets));
        let cluster = &self.cluster.clone();
        let request = &request;
        let group = &group;
        let deleted_topic = cluster
            .retrying(|| async move {
                let response = coordinator(cluster, group).await?.call(request).await?;
                let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
                let mut deleted_topic = None;
                for partition in partitions {
                    let operation = || format!("commit the offsets of group \"{group}\"");
                    match Error::check(partition.error_code, None, operation) {
                        // Retrying does not help for a deleted topic. The offsets of the other
                        // topics are committed.
                        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => {
                            deleted_topic = Some(error);
                        }
                        checked => checked?,
                    }
                }
                Ok(deleted_topic)
            })
            .await?;
        deleted_topic.map_or(Ok(()), Err)
    }

    /// Makes an automatic commit if it is due. If it fails, the next one covers its offsets.
    pub(super) async fn commit_if_due(&mut self) {
        let now = Instant::now();
        let (Some(due), Some(every)) = (self.commit_at, self.options.auto_commit) else { return };
        if now < due {
            return;
        }
        self.commit_at = Some(now + every);
        self.auto_commit().await;
    }

    /// Commits before partitions are revoked.
    pub(super) async fn commit_before_rebalance(&mut self) {
        if self.commit_at.is_some() {
            self.auto_commit().await;
        }
    }

    /// Makes the final commit. First applies any changes to the member's identity from group events
    /// since the last poll.
    pub(super) async fn commit_on_close(&mut self) -> Result<(), Error> {
        while let Some(event) = self.next_event() {
            self.handle_while_closing(event);
        }
        match self.commit().await {
            Err(error) if error.ends_generation() => {
                tracing::info!(%error, "the last offsets were not committed; records may be read again");
                Ok(())
            }
            done => done,
        }
    }

    async fn auto_commit(&mut self) {
        let timed_out = |_| {
            let operation = "committing offsets".to_owned();
            Err(Error::TimedOut { operation, after: AUTO_COMMIT_TIMEOUT })
        };
        let committed = tokio::time::timeout(AUTO_COMMIT_TIMEOUT, self.commit()).await;
        if let Err(error) = committed.unwrap_or_else(timed_out) {
            tracing::warn!(%error, "offsets were not committed; records may be read again");
        }
    }

    pub(super) fn group(&self) -> Result<StrBytes, Error> {
        let group = self.options.group.clone().map(StrBytes::from_string);
        group.ok_or_else(|| Error::Invalid("committed offsets require a group.id".into()))
    }
}

/// Fetches a group's committed offsets for these partitions.
pub(super) async fn committed(
    cluster: &Cluster,
    group: &StrBytes,
    partitions: &[TopicPartition],
    isolation: Isolation,
) -> Result<Committed, Error> {
    cluster
        .retrying(|| async move {
            let connection = coordinator(cluster, group).await?;
            offsets::fetch_some(&connection, group, partitions.iter(), isolation).await
        })
        .await
}

/// Returns an ordinary connection to the coordinator. On the [`ConnectionType::Group`] connection,
/// a JoinGroup could block a commit.
async fn coordinator(cluster: &Cluster, group: &StrBytes) -> Result<Connection, Error> {
    let node = cluster.coordinator_of(CoordinatorType::Group, group).await?;
    cluster.node(node, ConnectionType::Ordinary).await
}
