//! Checks which clients may commit the offsets of a streams group.

use protocol::ErrorCode;

use super::StreamsGroup;
use super::reconcile::owned_since;
use crate::group::messages::OffsetCommit;

impl StreamsGroup {
    /// Follows the rules of the consumer protocol: an older epoch is accepted if the member has
    /// owned all the tasks since then.
    pub(in crate::group) fn validate_commit(
        &self,
        request: &OffsetCommit,
        is_staged: bool,
    ) -> Result<(), ErrorCode> {
        let is_unnamed = request.member_id.is_empty() && request.instance_id.is_none();
        if !request.generation.is_some() && (self.members.is_empty() || is_staged && is_unnamed) {
            return Ok(());
        }
        let current = self.current.get(&request.member_id).ok_or(ErrorCode::UnknownMemberId)?;
        let epoch = request.generation.0;
        if !is_staged && !request.knows_group_id_not_found {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let owns_all = || {
            let epochs = owned_since(current);
            let readers = self.readers();
            let is_owned = |task| epochs.get(&task).is_some_and(|since| *since <= epoch);
            request.topics.iter().all(|topic| {
                let mut indexes =
                    topic.partitions.iter().map(|partition| partition.partition.get());
                let reader = readers.get(&*topic.name).copied();
                reader.is_some_and(|id| indexes.all(|index| is_owned((id.clone(), index))))
            })
        };
        if epoch == current.member_epoch || (epoch < current.member_epoch && owns_all()) {
            Ok(())
        } else if is_staged {
            Err(ErrorCode::IllegalGeneration)
        } else {
            Err(ErrorCode::StaleMemberEpoch)
        }
    }
}
