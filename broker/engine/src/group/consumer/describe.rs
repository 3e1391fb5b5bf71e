//! Describes groups of the consumer protocol for administrators.

use protocol::ErrorCode;

use super::draft::assignor;
use crate::group::ids::GroupId;
use crate::group::machine::Coordinator;
use crate::group::messages::{DescribedConsumer, DescribedConsumerGroup};

impl Coordinator {
    /// Describes the group. The error is set if the group does not exist or does not use the
    /// consumer protocol.
    pub(in crate::group) fn describe_consumers(&self, id: GroupId) -> DescribedConsumerGroup {
        let Some(group) = self.stored.consumer_group(&id) else {
            let error =
                if id.is_empty() { ErrorCode::InvalidGroupId } else { ErrorCode::GroupIdNotFound };
            return DescribedConsumerGroup::failed(error, id);
        };
        let members = group.members.iter().map(|(id, member)| DescribedConsumer {
            id: id.clone(),
            subscription: member.clone(),
            current: group.current(id),
            target: group.targets.get(id).cloned().unwrap_or_default(),
        });
        DescribedConsumerGroup {
            error: ErrorCode::None,
            group: id,
            state: group.state(),
            epoch: group.epoch.epoch,
            assignment_epoch: group.assignment_epoch,
            assignor: assignor(group, self.config.consumer_assignor).0,
            members: members.collect(),
        }
    }
}
