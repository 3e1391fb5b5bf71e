//! The soft (in-memory) state of a streams group.

use std::collections::BTreeMap;

use protocol::fields::text;
use protocol::messages::streams::{StreamsGroupHeartbeatRequest, TaskOffset};

use crate::group::assignment_interval::AssignmentInterval;
use crate::group::ids::MemberId;
use crate::group::overlay::put;
use crate::machine::Instant;

/// The soft state of a group with members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsSoftState {
    /// The changelog offsets that each member has restored, and their ends, sorted by task.
    pub offsets: BTreeMap<MemberId, TaskOffsets>,
    /// The number of those offsets and ends.
    pub(super) items: usize,
    pub(super) group_status: GroupStatus,
}

/// The changelog offsets that a member has restored, and their ends, sorted by task.
pub(super) type TaskOffsets = [Vec<TaskOffset>; 2];

/// The part of the soft state that does not grow with the group. A heartbeat works on a copy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct GroupStatus {
    /// The time at which the first member joined the empty group.
    pub(super) began: Option<Instant>,
    /// The member that has asked all to shut down.
    pub(super) shutdown_by: Option<MemberId>,
    pub(super) assignment_interval: AssignmentInterval,
    /// The endpoint epoch in the last response, unless a departure may have changed it.
    pub(super) endpoint_epoch: Option<i32>,
}

impl StreamsSoftState {
    /// Sets the offsets of a member, or removes them.
    pub(super) fn set_offsets(&mut self, member: &MemberId, offsets: Option<TaskOffsets>) {
        let count = |offsets: Option<&TaskOffsets>| {
            offsets.map_or(0, |offsets| offsets[0].len() + offsets[1].len())
        };
        self.items = self.items + count(offsets.as_ref()) - count(self.offsets.get(member));
        put(&mut self.offsets, member, offsets);
    }
}

/// Returns the offsets of a member after a request, or `None` if the request reports none.
pub(super) fn reported_offsets(
    known: Option<&TaskOffsets>,
    request: &StreamsGroupHeartbeatRequest,
) -> Option<TaskOffsets> {
    let sent = [request.task_offsets.as_deref(), request.task_end_offsets.as_deref()];
    let list = |at: usize| match sent[at] {
        Some(sent) => sorted_copy(sent),
        None => known.map(|known| known[at].clone()).unwrap_or_default(),
    };
    sent.iter().any(Option::is_some).then(|| [list(0), list(1)])
}

/// Returns offsets that do not keep the request's frame alive.
fn sorted_copy(sent: &[TaskOffset]) -> Vec<TaskOffset> {
    let copy = |offset: &TaskOffset| TaskOffset {
        subtopology_id: text(&offset.subtopology_id),
        ..*offset
    };
    let mut copies = Vec::from_iter(sent.iter().map(copy));
    copies.sort_by_key(|copy| (copy.subtopology_id.clone(), copy.partition));
    copies
}
