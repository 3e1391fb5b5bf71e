//! The heartbeats of a worker.

use std::time::Duration;

use anyhow::Result;
use client::Cluster;
use client::cluster::{ConnectionType, CoordinatorType};
use protocol::StrBytes;
use protocol::fields::text;
use protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use tokio::time::sleep;

use super::plan::{GROUP, Plan};
use super::session::{PartitionId, RETRY};

/// The member epochs that join a group, and that leave it.
const JOIN: i32 = 0;
const LEAVE: i32 = -1;

pub(super) struct Membership {
    pub(super) cluster: Cluster,
    pub(super) plan: Plan,
    pub(super) id: StrBytes,
}

impl Membership {
    /// Stays in the group, and reports each assignment.
    pub(super) async fn keep(&self, assign: impl Fn(Vec<PartitionId>)) {
        let mut epoch = JOIN;
        loop {
            let Some(response) = self.heartbeat(epoch).await.ok().filter(|it| it.error_code == 0)
            else {
                self.cluster.forget_coordinator(CoordinatorType::Group, GROUP);
                epoch = JOIN;
                sleep(RETRY).await;
                continue;
            };
            epoch = response.member_epoch;
            if let Some(assignment) = response.assignment {
                assign(PartitionId::all_of(&assignment.topic_partitions));
            }
            let interval_ms = response.heartbeat_interval_ms.unsigned_abs();
            sleep(Duration::from_millis(interval_ms.into())).await;
        }
    }

    pub(super) async fn leave(&self) {
        drop(self.heartbeat(LEAVE).await);
    }

    async fn heartbeat(&self, member_epoch: i32) -> Result<ShareGroupHeartbeatResponse> {
        let names = || self.plan.topics().map(|name| text(&name)).collect();
        let request = ShareGroupHeartbeatRequest {
            group_id: text(GROUP),
            member_id: self.id.clone(),
            member_epoch,
            rack_id: None,
            subscribed_topic_names: (member_epoch == JOIN).then(names),
        };
        let coordinator = self.cluster.coordinator_of(CoordinatorType::Group, GROUP).await?;
        Ok(self.cluster.node(coordinator, ConnectionType::Ordinary).await?.call(&request).await?)
    }
}
