//! Checks which clients may commit and fetch the offsets of a group of the consumer protocol.

use protocol::ErrorCode;

use super::ConsumerGroup;
use crate::group::ids::MemberId;
use crate::group::messages::OffsetCommit;

impl ConsumerGroup {
    /// Accepts a member's current epoch, or an older epoch if the member has owned every partition
    /// in the request since that epoch (KIP-1251). A client that is not a member may commit only
    /// while the group is empty. Within a transaction, a member may omit its identity: it is then
    /// fenced only by its producer epoch, as before KIP-447.
    pub(in crate::group) fn validate_commit(
        &self,
        request: &OffsetCommit,
        is_staged: bool,
    ) -> Result<(), ErrorCode> {
        let is_anonymous = !request.generation.is_some();
        let is_unnamed = request.member_id.is_empty() && request.instance_id.is_none();
        if is_anonymous && (self.members.is_empty() || is_staged && is_unnamed) {
            return Ok(());
        }
        let current = self.current.get(&request.member_id).ok_or(ErrorCode::UnknownMemberId)?;
        let member = self.members.get(&request.member_id);
        let is_classic = member.is_some_and(|member| member.classic.is_some());
        if !is_staged && !is_classic && !request.knows_group_id_not_found {
            // The client is too old to understand the errors that it might get.
            return Err(ErrorCode::UnsupportedVersion);
        }
        let epoch = request.generation.0;
        let mut partitions = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| (topic.id, partition.partition))
        });
        let is_owned =
            |partition| current.held_since(partition).is_some_and(|since| since <= epoch);
        if epoch == current.epoch || (epoch < current.epoch && partitions.all(is_owned)) {
            return Ok(());
        }
        // Java's producer treats STALE_MEMBER_EPOCH as fatal. After ILLEGAL_GENERATION, it aborts
        // its transaction and continues.
        if is_classic || is_staged {
            return Err(ErrorCode::IllegalGeneration);
        }
        Err(ErrorCode::StaleMemberEpoch)
    }

    /// Checks that the member exists, and that it knows its current epoch.
    pub(in crate::group) fn validate_fetch(
        &self,
        id: &MemberId,
        epoch: i32,
    ) -> Result<(), ErrorCode> {
        let current = self.current.get(id).ok_or(ErrorCode::UnknownMemberId)?;
        if current.epoch == epoch { Ok(()) } else { Err(ErrorCode::StaleMemberEpoch) }
    }
}
