//! The heartbeats of a share consumer.

use std::time::Duration;

use protocol::fields::text;
use protocol::ids::{PartitionIndex, TopicId, TopicName};
use protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use protocol::{ErrorCode, StrBytes};
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::sleep;

use super::TopicIdPartition;
use crate::cluster::{Cluster, CoordinatorType, TopicSelection};
use crate::error::Error;

/// The member epochs that join a group, and that leave it.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;

pub(super) struct Membership {
    pub(super) cluster: Cluster,
    pub(super) group: StrBytes,
    pub(super) member: StrBytes,
}

impl Membership {
    /// Keeps the member in its group, and reports its partitions and the errors that a retry does
    /// not fix.
    pub(super) async fn run(
        self,
        topics: Vec<TopicName>,
        report: UnboundedSender<Result<Vec<TopicIdPartition>, Error>>,
    ) {
        let mut epoch = JOIN;
        let backoff = self.cluster.options().backoff;
        loop {
            let names = (epoch == JOIN).then(|| topics.iter().map(|name| text(name)).collect());
            let pause = match self.heartbeat(epoch, names).await {
                Ok(response) => {
                    epoch = response.member_epoch;
                    if let Some(assignment) = response.assignment {
                        // A poll refreshes again if it finds no leader.
                        drop(self.cluster.refresh(TopicSelection::Topics(topics.clone())).await);
                        let partitions = assignment.topic_partitions.iter().flat_map(|topic| {
                            topic
                                .partitions
                                .iter()
                                .map(|index| (TopicId(topic.topic_id), PartitionIndex(*index)))
                        });
                        drop(report.send(Ok(partitions.collect())));
                    }
                    Duration::from_millis(response.heartbeat_interval_ms.unsigned_abs().into())
                }
                Err(error) => {
                    epoch = JOIN;
                    let must_rejoin = matches!(
                        error.code(),
                        Some(ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch)
                    );
                    if must_rejoin || error.is_retriable() {
                        backoff.initial
                    } else {
                        drop(report.send(Err(error)));
                        backoff.max
                    }
                }
            };
            sleep(pause).await;
        }
    }

    pub(super) async fn leave(self) {
        drop(self.heartbeat(LEAVE, None).await);
    }

    async fn heartbeat(
        &self,
        member_epoch: i32,
        subscribed_topic_names: Option<Vec<StrBytes>>,
    ) -> Result<ShareGroupHeartbeatResponse, Error> {
        let group_id = self.group.clone();
        let member_id = self.member.clone();
        let request = &ShareGroupHeartbeatRequest {
            group_id,
            member_id,
            member_epoch,
            rack_id: None,
            subscribed_topic_names,
        };
        let send = |_, connection: crate::connection::Connection| async move {
            let response = connection.call(request).await?;
            let operation = || format!("take part in share group \"{}\"", request.group_id);
            Error::check(response.error_code, response.error_message.as_deref(), operation)
                .map(|()| response)
        };
        Box::pin(self.cluster.on_coordinator(CoordinatorType::Group, &self.group, send)).await
    }
}
