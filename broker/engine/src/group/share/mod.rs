//! Share groups (KIP-932): several members read one partition, and its leader [locks each
//! record](crate::share) for one of them.
//!
//! Members revoke nothing, so a target becomes current at its member's next heartbeat. Only
//! partitions whose state exists at a share coordinator are assigned. The coordinator records each
//! as *initializing*, and returns it as [`StateWork`]. Its host carries that out, and reports back.
//! Every heartbeat returns the work that is still pending, so none is lost if a host fails.

mod assignor;
mod heartbeat;
mod partitions;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::StrBytes;
use protocol::coordinator::queues::*;
use protocol::ids::TopicId;
use protocol::messages::share::TopicPartitions;

pub use self::heartbeat::{ShareHeartbeat, ShareHeartbeatReply};
pub use self::partitions::{ShareAction, ShareAdmin, StateWork};
use super::assignment_interval::AssignmentInterval;
use super::ids::MemberId;
use super::roster::{Entry, Kind, Roster};
use crate::metadata::Image;

/// The maximum length of a member id, which is that of a UUID.
pub const MEMBER_ID_MAX: usize = 36;

/// The record layouts of a share group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Share;

impl Kind for Share {
    type Group = ShareGroupValue;
    type PartitionsOrTopology = SharePartitionsValue;
    type TargetEpoch = ShareTargetEpochValue;
    type Member = ShareMemberValue;
    type Target = ShareTargetValue;
    type Current = ShareCurrentValue;

    fn epoch(group: &ShareGroupValue) -> i32 {
        group.epoch
    }

    fn assignment_epoch(target_epoch: &ShareTargetEpochValue) -> i32 {
        target_epoch.assignment_epoch
    }

    fn items(member: &ShareMemberValue) -> usize {
        member.subscribed_topic_names.len()
    }

    /// Sorts the topics for binary searches, because another broker may have written the record.
    fn normalized(member: &ShareMemberValue) -> ShareMemberValue {
        let mut member = member.clone();
        member.subscribed_topic_names.sort_unstable();
        member
    }
}

/// The stored state of a share group.
pub type ShareGroup = Roster<Share>;

/// Partitions by topic.
pub type Partitions = BTreeMap<TopicId, BTreeSet<i32>>;

/// The soft state of a group with members.
#[derive(Debug, Default)]
pub(super) struct ShareSoftState {
    /// The metadata that the targets were computed from, if they are complete.
    targets_image: Option<Arc<Image>>,
    assignment_interval: AssignmentInterval,
}

impl ShareGroup {
    /// Returns Kafka's name for its state.
    pub fn state(&self) -> &'static str {
        if self.members.is_empty() { "Empty" } else { "Stable" }
    }

    pub(super) fn leave_entries(
        &self,
        member: &MemberId,
    ) -> impl Iterator<Item = Entry<Share>> + use<> {
        [next_epoch(self.epoch(), self.group.as_ref())].into_iter().chain(Entry::without(member))
    }
}

/// Returns the record that raises the epoch of a group, and keeps the rest.
fn next_epoch(epoch: i32, group: Option<&ShareGroupValue>) -> Entry<Share> {
    Entry::Group(Some(ShareGroupValue { epoch: epoch + 1, ..group.cloned().unwrap_or_default() }))
}

/// Returns those of the sorted `names` that may be among the `count` names in `others`. It visits
/// only the shorter list.
fn candidates<'a, 'b>(
    names: &'a [StrBytes],
    count: usize,
    others: impl Iterator<Item = &'b str>,
) -> Vec<&'a StrBytes> {
    if names.len() <= count {
        return names.iter().collect();
    }
    let found =
        others.filter_map(|other| names.binary_search_by(|name| name.as_str().cmp(other)).ok());
    found.map(|at| &names[at]).collect()
}

fn listed(partitions: Partitions) -> Vec<TopicPartitions> {
    partitions
        .into_iter()
        .map(|(id, indexes)| TopicPartitions {
            topic_id: id.0,
            partitions: indexes.into_iter().collect(),
        })
        .collect()
}
