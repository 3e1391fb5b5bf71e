//! LeaveGroup: members leave, or an administrator removes them.

use protocol::ErrorCode;
use protocol::extension::DepartureCause;

use super::classic::ClassicGroup;
use super::context::Context;
use super::messages::{LeavingMember, LeftMember};
use super::state::GroupState;

impl ClassicGroup {
    /// Removes the members one by one, and rebalances once.
    pub(super) fn leave(
        &mut self,
        context: &mut Context<'_>,
        members: Vec<LeavingMember>,
    ) -> Vec<LeftMember> {
        let reason = members.iter().find_map(|member| member.reason.clone());
        let left: Vec<_> =
            members.into_iter().map(|member| self.leave_one(context, member)).collect();
        let gone = || left.iter().filter(|member| member.error.is_none());
        if let Some(first) = gone().next() {
            // Log one line for all members: an administrator may remove thousands at once.
            let LeftMember { member_id, instance_id, .. } = first;
            let members = gone().count();
            let reason = reason.as_deref().unwrap_or("none given");
            tracing::info!(group = %self.id, members, first = %member_id, ?instance_id, reason, "members left the group");
        }
        if gone().next().is_some() && self.state != GroupState::Empty {
            self.rebalance(context, "members have left");
        }
        left
    }

    fn leave_one(&mut self, context: &mut Context<'_>, member: LeavingMember) -> LeftMember {
        let LeavingMember { member_id, instance_id, reason } = member;
        let found = if member_id.is_empty() {
            // An administrator identifies a static member by its instance id.
            let holder =
                instance_id.as_ref().and_then(|instance| self.members.by_instance(instance));
            holder.cloned().ok_or(ErrorCode::UnknownMemberId)
        } else if self.pending.contains_key(&member_id) {
            Ok(member_id.clone())
        } else {
            self.validate(&member_id, instance_id.as_ref()).map(|()| member_id.clone())
        };
        let error = found.as_ref().err().copied().unwrap_or(ErrorCode::None);
        if let Ok(id) = found {
            self.record_departure(context, &id, DepartureCause::Left, reason.as_deref());
            self.remove_member(context, &id);
        }
        LeftMember { member_id, instance_id, error }
    }
}
