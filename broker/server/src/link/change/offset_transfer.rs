//! The offset transfer: copies the final offsets of the link's groups during a switch.

use std::collections::BTreeMap;

use client::Error;
use client::offsets::{Committed, CommittedOffset};
use futures::future::join_all;
use protocol::ids::{Offset, TopicPartition};
use protocol::link::CoordinateSwitch;
use protocol::{ErrorCode, Isolation};

use super::context::ChangeContext;
use super::groups::{CONCURRENT_MAX, link_groups};
use super::observe::ends;
use crate::link::queues::{Pass, QueueCopier};

impl ChangeContext {
    /// Transfers the committed offsets, and the start offsets and settings of share groups.
    pub(super) async fn transfer_offsets(&self) -> Result<(), String> {
        // A periodic sync that began before the clients stopped could overwrite the final offsets
        // with older ones.
        self.call_active(&CoordinateSwitch::AwaitOffsets(self.change.link.clone())).await?;
        let copied = Box::pin(self.copy_offsets()).await;
        copied.map_err(|error| format!("cannot transfer the group offsets: {error}"))?;
        let failures = Box::pin(self.copy_queues(Pass::Final)).await;
        let failures = failures.map_err(|error| format!("cannot transfer the groups: {error}"))?;
        match failures.first() {
            Some(failure) => Err(format!("cannot transfer group {failure}")),
            None => Ok(()),
        }
    }

    /// Makes a pass over the share groups and streams groups. Returns those that have failed.
    pub(in crate::link) async fn copy_queues(&self, pass: Pass) -> Result<Vec<String>, Error> {
        let Self { source_admin, target, source, .. } = self;
        QueueCopier { source_admin, target, source, partitions: &self.partitions(), pass }
            .copy()
            .await
    }

    async fn copy_offsets(&self) -> Result<(), Error> {
        let partitions = self.partitions();
        let ends = Box::pin(ends(&self.target, &partitions, Isolation::ReadUncommitted)).await?;
        let listed = link_groups(&self.source_admin, &self.source).await?;
        // No broker lists a group whose coordinator is down or moving, so the source is also asked
        // for the groups that were copied before.
        let known = link_groups(&self.target, &self.source).await?;
        let groups = Vec::from_iter(listed.union(&known));
        for groups in groups.chunks(CONCURRENT_MAX) {
            let copying = Vec::from_iter(groups.iter().map(|group| self.copy_group(group, &ends)));
            for (group, copied) in groups.iter().zip(join_all(copying).await) {
                let Err(error) = copied else { continue };
                match error.code() {
                    // The group has members here. The switch checks afterwards that it lacks
                    // nothing.
                    Some(ErrorCode::UnknownMemberId) => {}
                    // The link cannot have copied a group that it may not describe.
                    Some(ErrorCode::GroupAuthorizationFailed) if !listed.contains(*group) => {}
                    _ => return Err(error),
                }
            }
        }
        Ok(())
    }

    /// Copies the offsets of a group in the partitions that have these `ends`, and never beyond
    /// them.
    async fn copy_group(
        &self,
        group: &str,
        ends: &BTreeMap<TopicPartition, Offset>,
    ) -> Result<(), Error> {
        let mut offsets = Committed::new();
        for (partition, committed) in self.source_admin.committed_offsets(group).await? {
            if let (Some(committed), Some(end)) = (committed, ends.get(&partition)) {
                let offset = committed.offset.min(*end);
                offsets.insert(partition, CommittedOffset { offset, ..committed });
            }
        }
        if offsets.is_empty() {
            return Ok(());
        }
        let existing = self.target.committed_offsets(group).await?;
        offsets
            .retain(|partition, new| existing.get(partition).and_then(Option::as_ref) != Some(new));
        if offsets.is_empty() {
            return Ok(());
        }
        self.target.commit_offsets(group, &offsets).await
    }
}
