//! Leaders: which replica leads a partition when the status of brokers changes.
//!
//! The controller chooses leaders, but it does not take a broker out of the ISR just for being
//! unreachable. A replica can miss acknowledged records only while the leader is alive, so it is up
//! to the leader to propose removing it ([`super::partitions`]). If all replicas fail at once, the
//! ISR still names every one of them, and the first to return may lead.
//!
//! After any change to the brokers, a partition
//!
//! 1. is led by the ISR member in the best [`Condition`], preferably by its current leader. An
//!    [eligible](super::eligible) replica leads if no member can, or if followers cannot reach any.
//!    It does not replace a leader whose disk is full, because it would discard its `acks=1`
//!    records. A leader that still works is not replaced at once, but asked to [hand
//!    over](super::handovers);
//! 2. drops a replica from its ISR if that replica has lost records ([`ClusterEvent`]), or would
//!    delay the leader's acknowledgements;
//! 3. bumps its leader epoch if the leader has changed, or is the same broker in a new process. A
//!    killed process may have lost records that had already been fetched but were not on disk yet.
//!    The new epoch lets consumers and followers detect the loss (KIP-101, KIP-320).

use std::sync::Arc;

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};

use super::completion::{self, without};
use super::draft::Draft;
use super::eligible::{NextReplicas, eligible};
use super::failures::{Condition, PartitionKey};
use super::handovers;
use crate::metadata::{Brokers, LeaderChange, Partition, PartitionChangeRecord, Topic};

/// Returns the brokers whose disks are writable, or all of them if none is.
pub(super) fn writable_first(ids: Vec<NodeId>, brokers: &Brokers) -> Vec<NodeId> {
    let is_writable = |id: &NodeId| brokers.get(*id).is_some_and(|broker| broker.is_writable());
    if ids.iter().any(is_writable) { ids.into_iter().filter(is_writable).collect() } else { ids }
}

/// An event that may change leaders. The draft already reflects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterEvent {
    /// The broker registered, was fenced or unfenced, or is shutting down.
    StatusChanged(NodeId),
    /// The broker runs in a new process. Records that were not synced may be lost.
    Restarted(NodeId),
    /// The broker has lost its replica: its disks are new, or the log is missing or incomplete.
    ReplicaLost(NodeId),
    /// The broker has reported the condition of its replica.
    Reported(NodeId),
    /// A new controller has taken over. Its predecessor may have written only some of the records
    /// that follow from a change.
    ControllerChanged,
}

impl ClusterEvent {
    fn broker(self) -> Option<NodeId> {
        match self {
            Self::StatusChanged(id)
            | Self::Restarted(id)
            | Self::ReplicaLost(id)
            | Self::Reported(id) => Some(id),
            Self::ControllerChanged => None,
        }
    }
}

/// Updates the leader, the ISR and the successor of every partition that the event affects.
pub(super) fn update_leaders(event: ClusterEvent, draft: &mut Draft) {
    let image = draft.image().clone();
    for topic in image.topics().iter() {
        for (index, _) in topic.numbered() {
            update_leader(topic, index, event, draft);
        }
    }
}

/// Applies an event to these partitions only. Deleted ones are skipped.
pub(super) fn update_leaders_of(
    keys: impl IntoIterator<Item = PartitionKey>,
    event: ClusterEvent,
    draft: &mut Draft,
) {
    let image = draft.image().clone();
    for (topic, index) in keys {
        if let Some(topic) = image.topics().by_id(topic) {
            update_leader(topic, index, event, draft);
        }
    }
}

fn update_leader(topic: &Topic, index: PartitionIndex, event: ClusterEvent, draft: &mut Draft) {
    let Some(partition) = topic.partition(index) else { return };
    let is_affected = event.broker().is_none_or(|id| partition.replicas.contains(&id));
    if is_affected {
        if let Some(change) = next_leader_and_isr(topic, index, event, draft) {
            draft.add(change.record(topic.id, index, partition));
        }
        update_successor((topic.id, index), draft);
    }
    // A reassignment may have been waiting for this replica to come back.
    if !partition.reassignment.is_none() {
        completion::finish(topic.id, index, draft);
    }
}

/// Begins a handover if a replica is in a better condition than the leader. Otherwise keeps the
/// handover of an election or a reassignment, and cancels any other.
pub(super) fn update_successor(key: PartitionKey, draft: &mut Draft) {
    let Some((topic, partition)) = draft.partition(key.0, key.1) else { return };
    let mut successor = None;
    if handovers::is_needed(&topic, key, &partition, draft) {
        successor = better_replica(key, &partition, draft);
        if successor.is_none() {
            successor = handovers::planned_successor(key, &partition, draft);
        }
    }
    handovers::set_successor(key, successor, draft);
}

/// Returns the best in-sync or eligible replica, if its condition is better than the leader's.
fn better_replica(key: PartitionKey, partition: &Partition, draft: &Draft) -> Option<NodeId> {
    let leader_condition = draft.condition(partition.leader?, key)?;
    if leader_condition == Condition::Healthy {
        return None;
    }
    let best_of = |candidates: &[NodeId]| {
        // Among equals, the order of the assignment decides.
        let mut best = None;
        let mut best_condition = leader_condition;
        for id in partition.replicas.iter() {
            if candidates.contains(id)
                && let Some(condition) = draft.condition(*id, key)
                && condition < best_condition
            {
                best = Some(*id);
                best_condition = condition;
            }
        }
        best
    };
    let in_sync = best_of(&partition.isr);
    if in_sync.is_none() && leader_condition == Condition::ShuttingDown {
        // An eligible replica would be elected next, so let it catch up first. It counts as caught
        // up only once it has rejoined the ISR; otherwise it takes over at the time limit.
        return best_of(&partition.eligible);
    }
    in_sync
}

/// The leader and the ISR of a partition after an election or an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LeaderAndIsr {
    pub(super) isr: Arc<[NodeId]>,
    pub(super) leader: Option<NodeId>,
    /// The [eligible](super::eligible) replicas.
    pub(super) eligible: Arc<[NodeId]>,
    /// True if a new leader epoch begins, even if the leader is the same broker.
    pub(super) new_leadership: bool,
}

impl LeaderAndIsr {
    /// Returns the state in which `leader` leads with this ISR. It may be the current leader.
    pub(super) fn elected(
        topic: &TopicName,
        was: &Partition,
        leader: NodeId,
        isr: &[NodeId],
        draft: &Draft,
    ) -> Self {
        Self {
            isr: isr.into(),
            leader: Some(leader),
            eligible: eligible(topic, was, NextReplicas::with_isr(was, isr), draft),
            new_leadership: was.leader != Some(leader),
        }
    }

    /// Returns the record that applies this state to `partition`.
    pub(super) fn record(
        self,
        topic_id: TopicId,
        partition: PartitionIndex,
        was: &Partition,
    ) -> PartitionChangeRecord {
        let epoch = LeaderEpoch(was.leader_epoch.get() + 1);
        PartitionChangeRecord {
            isr: (self.isr != was.isr).then_some(self.isr),
            leader: self.new_leadership.then_some(LeaderChange { leader: self.leader, epoch }),
            eligible: (self.eligible != was.eligible).then_some(self.eligible),
            ..was.next_change(topic_id, partition)
        }
    }
}

/// Returns the state of a partition after an event, or `None` if it does not change.
fn next_leader_and_isr(
    topic: &Topic,
    index: PartitionIndex,
    event: ClusterEvent,
    draft: &Draft,
) -> Option<LeaderAndIsr> {
    let partition = topic.partition(index)?;
    let key = (topic.id, index);
    let is_unreachable = |id| draft.condition(id, key) == Some(Condition::Unreachable);

    // A replica that has lost records leaves the ISR, even as its last member.
    let has_lost_replica = matches!(event, ClusterEvent::ReplicaLost(_));
    let lost = if has_lost_replica { event.broker() } else { None };
    let mut isr = without(&partition.isr, lost.as_slice());

    // A leader that still works stays until it has handed over.
    let mut leader = partition.leader;
    let keeps_leader = leader.is_some_and(|id| isr.contains(&id))
        && handovers::is_needed(&topic.name, key, partition, draft);
    if !keeps_leader {
        leader = best_leader(&isr, lost, key, partition, draft);
    }

    // An eligible replica has all acknowledged records, but the members of the ISR may have later
    // ones, which it does not. So it begins with an ISR of its own.
    if let Some(candidate) = best_leader(&partition.eligible, lost, key, partition, draft)
        && leader.is_none_or(|id| is_unreachable(id) && !is_unreachable(candidate))
    {
        leader = Some(candidate);
        isr = vec![candidate];
    }

    // Without a leader, no follower can fall behind, so the ISR is left as it is.
    if let Some(follower) = event.broker()
        && leader.is_some_and(|id| id != follower)
    {
        let is_own_topic = draft.image().is_own_topic(&topic.name);
        let must_leave = must_leave_isr(is_own_topic, event, draft.condition(follower, key));
        // An unreachable follower may still fetch. Without it, `acks=all` would fail for sure.
        let is_needed =
            is_unreachable(follower) && isr.len() <= draft.required_in_sync(&topic.name, partition);
        if must_leave && !is_needed {
            isr.retain(|id| *id != follower);
        }
    }

    let has_new_isr = *isr != *partition.isr;
    let affects_eligible = event.broker().is_some_and(|id| partition.eligible.contains(&id));
    let eligible: Arc<[NodeId]> = if has_new_isr || affects_eligible {
        let next = NextReplicas::with_isr(partition, &isr);
        let candidates = eligible(&topic.name, partition, next, draft);
        without(&candidates, lost.as_slice()).into()
    } else {
        partition.eligible.clone()
    };

    let has_restarted = matches!(event, ClusterEvent::Restarted(id) if leader == Some(id));
    let new_leadership = leader != partition.leader || has_restarted;
    if !new_leadership && !has_new_isr && eligible == partition.eligible {
        return None;
    }
    Some(LeaderAndIsr { isr: isr.into(), leader, eligible, new_leadership })
}

/// Returns the candidate in the best condition that can lead, apart from `lost`. Among equals, the
/// current leader comes first, and then the order of the assignment decides.
fn best_leader(
    candidates: &[NodeId],
    lost: Option<NodeId>,
    key: PartitionKey,
    partition: &Partition,
    draft: &Draft,
) -> Option<NodeId> {
    let is_able =
        |id: &NodeId| candidates.contains(id) && Some(*id) != lost && draft.can_lead(*id, key);
    let able = partition.replicas.iter().copied().filter(is_able);
    able.min_by_key(|id| (draft.condition(*id, key), Some(*id) != partition.leader))
}

/// Returns whether a follower must leave the ISR now, instead of after `replica.lag.time.max.ms`.
fn must_leave_isr(is_own_topic: bool, event: ClusterEvent, condition: Option<Condition>) -> bool {
    match (event, condition) {
        // The brokers' own topics are replicated on a full disk too.
        (ClusterEvent::Reported(_), Some(Condition::Full)) => !is_own_topic,
        // An unreachable broker may not even learn of the new leader.
        (ClusterEvent::StatusChanged(_), Some(Condition::Unreachable))
        | (_, Some(Condition::Failed)) => true,
        _ => false,
    }
}
