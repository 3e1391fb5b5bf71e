//! Streams groups (KIP-1071): the coordinator assigns the tasks of a Kafka Streams topology.
//!
//! The epochs, and the steps from a member's tasks to its target, are those of the [consumer
//! protocol](super::consumer). A task is one partition of a subtopology. It is active on one
//! member, and may have standbys and a warm-up in other processes.

mod assignor;
mod commit;
mod heartbeat;
mod loads;
mod reconcile;
mod response;
mod soft_state;
mod topics;

use std::collections::{BTreeMap, BTreeSet};

use protocol::StrBytes;
use protocol::coordinator::queues::*;
use protocol::messages::streams::{Assignment, TaskIds, Topology};

pub use self::heartbeat::{StreamsHeartbeat, StreamsHeartbeatReply, StreamsSettings};
pub use self::soft_state::StreamsSoftState;
pub use self::topics::{Layout, MISSING_INTERNAL_TOPICS, lay_out};
use super::ids::MemberId;
use super::roster::{Entry, HeldTask, Kind, Roster};

/// The record layouts of a streams group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Streams;

impl Kind for Streams {
    type Group = StreamsGroupValue;
    type PartitionsOrTopology = Topology;
    type TargetEpoch = StreamsTargetEpochValue;
    type Member = StreamsMemberValue;
    type Target = Assignment;
    type Current = StreamsCurrentValue;

    fn epoch(group: &StreamsGroupValue) -> i32 {
        group.epoch
    }

    fn assignment_epoch(target_epoch: &StreamsTargetEpochValue) -> i32 {
        target_epoch.assignment_epoch
    }

    fn items(member: &StreamsMemberValue) -> usize {
        member.client_tags.len()
    }

    fn instance(member: &StreamsMemberValue) -> Option<StrBytes> {
        member.instance_id.clone()
    }

    fn held(current: &StreamsCurrentValue) -> Vec<HeldTask> {
        let mut held = Vec::new();
        for roles in reconcile::owned(current) {
            for (role, tasks) in roles.into_iter().enumerate() {
                held.extend(
                    tasks
                        .into_iter()
                        .map(|(subtopology, index)| (subtopology, index, role == ACTIVE)),
                );
            }
        }
        held
    }
}

/// The stored state of a streams group.
pub type StreamsGroup = Roster<Streams>;

/// A subtopology and a partition.
type Task = (StrBytes, i32);

/// Tasks by role: active, standby and warm-up.
type Roles = [BTreeSet<Task>; 3];
const ACTIVE: usize = 0;
const STANDBY: usize = 1;
const WARMUP: usize = 2;

/// The states of a member.
const STABLE: i8 = 1;
const UNREVOKED: i8 = 2;
const UNRELEASED: i8 = 3;

impl StreamsGroup {
    /// Returns Kafka's name for its state.
    pub fn state(&self) -> &'static str {
        let is_settled = |(id, current): (&MemberId, &StreamsCurrentValue)| {
            (current.state, current.member_epoch) == (STABLE, self.assignment_epoch())
                || reconcile::keeps_epoch(current, self.targets.get(id), self.members.len())
        };
        match () {
            () if self.members.is_empty() => "Empty",
            () if self.group.as_ref().is_none_or(|group| group.validated_topology_epoch < 0) => {
                "NotReady"
            }
            () if self.epoch() > self.assignment_epoch() => "Assigning",
            () if self.current.iter().all(is_settled) => "Stable",
            () => "Reconciling",
        }
    }

    /// Returns the tasks that a member owns.
    pub fn assignment(&self, member: &MemberId) -> Assignment {
        assignment(
            &self
                .current
                .get(member)
                .map(|current| reconcile::owned(current)[0].clone())
                .unwrap_or_default(),
        )
    }

    /// Returns the topics that the topology reads, each with the first subtopology that does.
    pub(super) fn readers(&self) -> BTreeMap<&str, &StrBytes> {
        let mut readers = BTreeMap::new();
        for subtopology in
            self.partitions_or_topology.iter().flat_map(|topology| &topology.subtopologies)
        {
            for name in topics::sources(subtopology) {
                readers.entry(name.as_str()).or_insert(&subtopology.subtopology_id);
            }
        }
        readers
    }

    pub(super) fn leave_entries(
        &self,
        member: &MemberId,
    ) -> impl Iterator<Item = Entry<Streams>> + use<> {
        let group =
            StreamsGroupValue { epoch: self.epoch() + 1, ..self.group.clone().unwrap_or_default() };
        [Entry::Group(Some(group))].into_iter().chain(Entry::without(member))
    }
}

fn tasks(ids: &[TaskIds]) -> BTreeSet<Task> {
    ids.iter()
        .flat_map(|id| id.partitions.iter().map(|index| (id.subtopology_id.clone(), *index)))
        .collect()
}

fn task_ids(tasks: &BTreeSet<Task>) -> Vec<TaskIds> {
    let tasks = Vec::from_iter(tasks);
    let listed = |same: &[&Task]| TaskIds {
        subtopology_id: same[0].0.clone(),
        partitions: same.iter().map(|task| task.1).collect(),
    };
    tasks.chunk_by(|one, next| one.0 == next.0).map(listed).collect()
}

fn roles(assignment: &Assignment) -> Roles {
    [&assignment.active_tasks, &assignment.standby_tasks, &assignment.warmup_tasks]
        .map(|ids| tasks(ids))
}

fn assignment(roles: &Roles) -> Assignment {
    let [active_tasks, standby_tasks, warmup_tasks] = roles.each_ref().map(task_ids);
    Assignment { active_tasks, standby_tasks, warmup_tasks }
}
