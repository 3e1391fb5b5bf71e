//! Leaders: which replica leads a partition when the status of brokers changes.
//!
//! The controller chooses leaders, but it does not take a broker out of the ISR just for being silent. A replica can miss acknowledged
//! records only while the leader is alive, so it is up to the leader to propose removing it ([`super::partitions`]). If all replicas fail
//! at once, the ISR still names every one of them, and the first to return may lead.
//!
//! After any change to the brokers, a partition
//!
//! 1. drops a replica from its ISR if that replica has lost records ([`ClusterEvent`]), or has failed while another ISR member is alive;
//! 2. keeps its leader if it is alive and in sync. Otherwise the first live replica of the ISR leads, and failing that the first live
//!    [eligible](super::eligible) one. Brokers whose disks are not writable
//!    ([`Broker::takes_records`](crate::metadata::Broker::takes_records)) come last;
//! 3. bumps its leader epoch if the leader has changed, or is the same broker in a new process. A killed process may have
//!    lost records that had already been fetched but were not on disk yet. The new epoch lets consumers and followers detect
//!    the loss (KIP-101, KIP-320).

use std::sync::Arc;

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};

use super::completion;
use super::draft::Draft;
use super::eligible::{Next, eligible};
use crate::metadata::{Brokers, LeaderChange, Partition, PartitionChangeRecord};

/// Returns the brokers whose disks are writable, or all of them if none is.
pub(super) fn writable_first(ids: Vec<NodeId>, brokers: &Brokers) -> Vec<NodeId> {
    let takes_records = |id: &NodeId| brokers.get(*id).is_some_and(|one| one.takes_records());
    match ids.iter().any(takes_records) {
        true => ids.into_iter().filter(takes_records).collect(),
        false => ids,
    }
}

/// An event that may change leaders. The draft already reflects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClusterEvent {
    /// The broker registered, was fenced or unfenced, or is shutting down.
    StatusChanged(NodeId),
    /// The broker runs in a new process. Records that were not synced may be gone, which matters to topics with `write.caching`.
    Restarted(NodeId),
    /// The broker has lost its replica: its disks are new, or the log is missing or incomplete.
    Emptied(NodeId),
    /// The broker is alive but cannot serve its replica.
    Failed(NodeId),
    /// A new controller has taken over. Its predecessor may have written only some of the records that follow from a change.
    TakenOver,
}

impl ClusterEvent {
    fn broker(self) -> Option<NodeId> {
        match self {
            Self::StatusChanged(id)
            | Self::Restarted(id)
            | Self::Emptied(id)
            | Self::Failed(id) => Some(id),
            Self::TakenOver => None,
        }
    }
}

/// Updates every partition that the event affects.
pub(super) fn settle(event: ClusterEvent, draft: &mut Draft) {
    let image = draft.image().clone();
    for topic in image.topics().iter() {
        for (index, partition) in topic.numbered() {
            let change = settled(&topic.name, partition, event, draft);
            if let Some(change) = change {
                draft.add(change.record(topic.id, index, partition));
            }
            // A reassignment may have been waiting for this replica to come back.
            if !partition.reassignment.is_none() {
                completion::finish(topic.id, index, draft);
            }
        }
    }
}

/// The state of a partition after an event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Settled {
    pub(super) isr: Arc<[NodeId]>,
    pub(super) leader: Option<NodeId>,
    /// The [eligible](super::eligible) replicas.
    pub(super) eligible: Arc<[NodeId]>,
    /// True if a new leader epoch begins, even if the leader is the same broker.
    pub(super) new_leadership: bool,
}

impl Settled {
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

pub(super) fn settled(
    topic: &TopicName,
    partition: &Partition,
    event: ClusterEvent,
    draft: &Draft,
) -> Option<Settled> {
    let concerned = event.broker();
    if concerned.is_some_and(|id| !partition.replicas.contains(&id)) {
        return None;
    }
    let brokers = draft.image().brokers();
    let alive = |id: &NodeId| brokers.may_lead(*id);
    let first = |those: &[NodeId]| {
        partition.replicas.iter().copied().find(|id| those.contains(id) && alive(id))
    };
    let mut isr = remaining_isr(topic, partition, event, draft);
    let able = writable_first(isr.iter().copied().filter(alive).collect(), brokers);
    let kept = partition.leader.filter(|leader| able.contains(leader));
    let mut leader = kept.or_else(|| first(&able));
    let has_lost = |id: &NodeId| has_lost_acknowledged(*id, event, topic, draft);
    if leader.is_none() {
        let eligible: Vec<NodeId> =
            partition.eligible.iter().copied().filter(|id| !has_lost(id)).collect();
        leader = first(&eligible);
        isr = leader.map_or(isr, |leader| vec![leader]);
    }
    let concerns_eligible = concerned.is_some_and(|id| partition.eligible.contains(&id));
    let eligible = match *isr == *partition.isr && !concerns_eligible {
        true => partition.eligible.clone(),
        false => {
            let then = eligible(topic, partition, Next::with_isr(partition, &isr), draft);
            then.iter().copied().filter(|id| !has_lost(id)).collect()
        }
    };
    let has_restarted = matches!(event, ClusterEvent::Restarted(id) if leader == Some(id));
    let new_leadership = leader != partition.leader || has_restarted;
    let changed = new_leadership || *isr != *partition.isr || eligible != partition.eligible;
    changed.then(|| Settled { isr: isr.into(), leader, eligible, new_leadership })
}

/// Returns the ISR without the affected replica, if that replica has lost records, or has failed while another ISR member is alive.
fn remaining_isr(
    topic: &TopicName,
    partition: &Partition,
    event: ClusterEvent,
    draft: &Draft,
) -> Vec<NodeId> {
    let is_other = |id: &NodeId| Some(*id) != event.broker();
    let others: Vec<NodeId> = partition.isr.iter().copied().filter(is_other).collect();
    let alive = |id: &NodeId| draft.image().brokers().may_lead(*id);
    let leaves = match event {
        ClusterEvent::Emptied(_) => true,
        ClusterEvent::Failed(_) => others.iter().any(alive),
        ClusterEvent::Restarted(id) => {
            !others.is_empty() && has_lost_acknowledged(id, event, topic, draft)
        }
        ClusterEvent::StatusChanged(_) | ClusterEvent::TakenOver => false,
    };
    if leaves { others } else { partition.isr.to_vec() }
}

/// Returns whether a replica may lack acknowledged records after this event.
fn has_lost_acknowledged(
    id: NodeId,
    event: ClusterEvent,
    topic: &TopicName,
    draft: &Draft,
) -> bool {
    match event {
        ClusterEvent::Emptied(emptied) => emptied == id,
        // The whole machine may have lost power, and its page cache with it.
        ClusterEvent::Restarted(restarted) => {
            restarted == id && draft.topic_rules(topic).write_caching
        }
        ClusterEvent::StatusChanged(_) | ClusterEvent::Failed(_) | ClusterEvent::TakenOver => false,
    }
}
