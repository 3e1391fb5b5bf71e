//! The share coordinators of this broker, and the requests to them.

use std::future::Future;
use std::sync::Arc;

use engine::group::GroupId;
use engine::partition::DeletionReason;
use engine::share::{self, Input, Key, Output, Reply, Request};
use protocol::ErrorCode;
use protocol::ids::{Offset, PartitionIndex};
use tokio::sync::oneshot;

use super::Coordinators;
use super::coordinator_map::CoordinatorMap;
use crate::logs::hosted::HostedPartition;

/// All share coordinators of this broker.
pub(crate) type ShareStates = CoordinatorMap<share::Coordinator>;

impl Coordinators {
    /// Sends a request to the coordinator of a share-partition on this broker. The reply comes once
    /// it is safe to send.
    pub(crate) fn call_share_coordinator(
        &self,
        key: Key,
        request: Request,
    ) -> impl Future<Output = Result<Reply, ErrorCode>> + Send + use<> {
        let all = &self.share_states;
        let exists = self
            .node
            .image()
            .topics()
            .by_id(key.topic)
            .and_then(|topic| topic.partition(key.partition))
            .is_some();
        let is_valid = !key.group.is_empty()
            && key.group.len() <= GroupId::LENGTH_MAX
            && key.partition.get() >= 0;
        let reply = if !is_valid {
            Err(ErrorCode::InvalidRequest)
        } else if !exists && request != Request::Delete {
            // A topic in the trash keeps its states until its groups are deleted.
            Err(ErrorCode::UnknownTopicOrPartition)
        } else {
            let coordinator = all.of(&key.to_string());
            Ok(all.call_at(coordinator, |ticket| Input::Request(ticket, key, request)))
        };
        async move { answer(reply?).await }
    }

    /// Writes a snapshot of each state of a coordinator, and deletes the records that precede them.
    /// Returns the end of the snapshots.
    pub(crate) async fn prune_share_states(
        &self,
        index: PartitionIndex,
    ) -> Result<Offset, ErrorCode> {
        let all = &self.share_states;
        let coordinator = all.at(index).ok_or(ErrorCode::NotCoordinator)?;
        let hosted = &coordinator.hosted;
        let mut after = None;
        // The snapshots that follow supersede every record before this offset.
        let obsolete = hosted.lock()?.offsets().end;
        let end = loop {
            let checkpoint = |ticket| Input::Checkpoint(ticket, after.take(), self.node.image());
            let reply = all.call_at(Some(Arc::clone(&coordinator)), checkpoint);
            let end = hosted.lock()?.offsets().end;
            match answer(reply).await? {
                Reply::Continue(key) => after = Some(key),
                _ => break end,
            }
        };
        // Later writes are acknowledged in order, so this waits for those that have preceded `end`.
        answer(all.call_at(Some(Arc::clone(&coordinator)), |ticket| {
            Input::Request(ticket, Key::default(), Request::Summarize)
        }))
        .await?;
        let config = self.partitions.resolve_topic(&self.node.image(), &hosted.id.topic);
        let context = self.partitions.retention_context(hosted, &config);
        let mut partition = hosted.lock()?;
        // The old records may be deleted only if the snapshots can no longer be lost, and if they
        // were written in the current leader epoch.
        if partition.compactable() < end || partition.leader()?.epoch() != coordinator.epoch {
            return Err(ErrorCode::NotEnoughReplicas);
        }
        let reason = DeletionReason::Request(obsolete);
        self.partitions.delete_records((hosted, &mut partition), reason, &context).map(|_| end)
    }

    /// Returns the partitions of the share coordinators that are loaded.
    pub(crate) fn share_state_logs(&self) -> Vec<Arc<HostedPartition>> {
        let all = self.share_states.all().into_iter();
        all.filter_map(|coordinator| coordinator.inspect(|_| Arc::clone(&coordinator.hosted)))
            .collect()
    }

    /// Returns whether a share coordinator has a state of a topic that is permanently gone. This
    /// visits all of its states.
    pub(crate) fn has_share_orphans(&self, index: PartitionIndex) -> bool {
        let image = self.node.image();
        let coordinator = self.share_states.at(index);
        coordinator
            .and_then(|coordinator| coordinator.inspect(|machine| machine.has_orphans(&image)))
            == Some(true)
    }
}

async fn answer(reply: oneshot::Receiver<Output>) -> Result<Reply, ErrorCode> {
    reply.await.expect("a coordinator answers every ticket").1
}
