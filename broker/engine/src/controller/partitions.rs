//! Adds partitions to topics, and decides on ISR proposals.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicId, TopicName};

use super::draft::Draft;
use super::eligible::{NextReplicas, eligible};
use super::leaders::update_successor;
use super::topics;
use super::{ApiError, Controller, Duplicates, assignment, completion, cordons, placement};
use crate::metadata::codec::structs;
use crate::metadata::{Partition, PartitionChangeRecord, Topic, TopicRef};

/// A request to add partitions to topics.
#[derive(Clone, Debug, PartialEq)]
pub struct CreatePartitions {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<MorePartitions>,
    /// True to validate the request without applying it.
    pub validate_only: bool,
}

/// A topic to add partitions to.
#[derive(Clone, Debug, PartialEq)]
pub struct MorePartitions {
    /// The topic.
    pub name: String,
    /// The new total number of partitions.
    pub count: i32,
    /// The replicas of each new partition; `None` if the controller chooses.
    pub assignments: Option<Vec<Vec<NodeId>>>,
}

/// A leader's proposal to change the ISRs of its partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterPartition {
    /// The leader.
    pub broker: NodeId,
    /// Its broker epoch.
    pub broker_epoch: i64,
    /// The partitions.
    pub partitions: Vec<IsrChange>,
}

/// The proposal for one partition. It is only valid if its leader epoch and partition epoch are
/// still current.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrChange {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: PartitionIndex,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The partition epoch on which the proposal is based.
    pub partition_epoch: i32,
    /// The proposed ISR, including the leader.
    pub isr: Vec<NodeId>,
    /// The replicas that join the ISR, each with the broker epoch of the process that has caught up
    /// (KIP-903).
    pub joining: Vec<(NodeId, i64)>,
}

/// The state of a partition after a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionState {
    /// The leader.
    pub leader: Option<NodeId>,
    /// The leader epoch.
    pub leader_epoch: LeaderEpoch,
    /// The in-sync replicas.
    pub isr: Arc<[NodeId]>,
    /// The partition epoch.
    pub partition_epoch: i32,
}

structs! {
    AlterPartition { broker, broker_epoch, partitions }
    CreatePartitions { topics, validate_only }
    IsrChange { topic_id, partition, leader_epoch, partition_epoch, isr, joining }
    MorePartitions { name, count, assignments }
    PartitionState { leader, leader_epoch, isr, partition_epoch }
}

impl Controller {
    pub(super) fn create_partitions(
        &self,
        request: CreatePartitions,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let CreatePartitions { topics, validate_only } = request;
        let duplicates = Duplicates::among(topics.iter().map(|topic| &topic.name));
        let mut total = 0;
        let mut grow = |topic: &MorePartitions| {
            duplicates.check(&topic.name, || format!("topic {:?}", topic.name))?;
            if let Some(known) = draft.image().topic(&topic.name) {
                super::check_unlinked(known, "add partitions", "finish", draft.image())?;
            }
            super::check_not_registry_topic(&topic.name, "add partitions", draft.image())?;
            draft.attempt(validate_only, |draft| self.grow(topic, &mut total, draft))
        };
        let mut results = Vec::new();
        for topic in &topics {
            results.push(grow(topic));
        }
        results
    }

    /// `total` counts the partitions that the whole request adds.
    pub(super) fn grow(
        &self,
        request: &MorePartitions,
        total: &mut usize,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let topic = topics::find(&TopicRef::Name(request.name.clone()), draft)?.clone();
        let more = additional_partitions(request, &topic)?;
        *total += more;
        self.check_partitions_per_request(*total)?;
        let first = PartitionIndex(topic.partitions.len() as i32);
        let assignments = match &request.assignments {
            Some(assignments) => {
                check_added(assignments, more, &topic, draft)?;
                cordons::check(assignments.iter().flatten(), &self.cordoned(draft))?;
                assignments.clone()
            }
            None => {
                let replication_factor = topic.replication_factor();
                let is_internal = topic.name.is_internal();
                let wanted = placement::Request {
                    topic: topic.id,
                    first,
                    partitions: more,
                    replication_factor,
                    is_internal,
                };
                placement::place(&wanted, draft.image().brokers(), &self.cordoned(draft))?
            }
        };
        super::quotas::check_partitions(&topic.name, assignments.len(), draft)?;
        for (partition, replicas) in (first.get()..).map(PartitionIndex).zip(assignments) {
            draft.add(topics::new_partition(topic.id, partition, &replicas, draft)?);
        }
        Ok(())
    }

    pub(super) fn alter_partition(
        &self,
        request: &AlterPartition,
        draft: &mut Draft,
    ) -> Result<Vec<Result<PartitionState, ApiError>>, ApiError> {
        super::brokers::check_epoch(request.broker, request.broker_epoch, draft)?;
        draft.mark_live(request.broker);
        let mut results = Vec::new();
        for change in &request.partitions {
            results.push(alter_isr(request.broker, change, draft));
        }
        Ok(results)
    }
}

fn additional_partitions(request: &MorePartitions, topic: &Topic) -> Result<usize, ApiError> {
    check_may_grow(&topic.name)?;
    let has = topic.partitions.len();
    let wanted = request.count;
    let more = usize::try_from(wanted).ok().and_then(|wanted| wanted.checked_sub(has));
    more.filter(|more| *more > 0).ok_or_else(|| {
        let message = format!(
            "topic {} already has {has} partition(s); the new count {wanted} must be higher",
            topic.name
        );
        ApiError::new(ErrorCode::InvalidPartitions, message)
    })
}

/// Checks that a topic may get more partitions. Internal topics may not: the partition count
/// determines where each group or transactional id is stored, so after a change almost all ids
/// would be looked up in the wrong partition.
fn check_may_grow(topic: &TopicName) -> Result<(), ApiError> {
    if !topic.is_internal() {
        return Ok(());
    }
    let message = format!(
        "the number of partitions of {topic} cannot change: it determines where each group or transactional id is stored"
    );
    Err(ApiError::new(ErrorCode::InvalidPartitions, message))
}

fn check_added(
    assignments: &[Vec<NodeId>],
    more: usize,
    topic: &Topic,
    draft: &Draft,
) -> Result<(), ApiError> {
    if assignments.len() != more {
        let message = format!(
            "expected {more} replica assignment(s), one per new partition, but got {}",
            assignments.len()
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    }
    assignment::check(assignments, topic.replication_factor(), draft.image().brokers())
}

/// Compare and swap: accepts a proposal only if it is based on the partition's current state
/// (KIP-497).
fn alter_isr(
    broker: NodeId,
    change: &IsrChange,
    draft: &mut Draft,
) -> Result<PartitionState, ApiError> {
    let topic = topics::find(&TopicRef::Id(change.topic_id), draft)?;
    let Some(partition) = topic.partition(change.partition) else {
        let message = format!("topic {} has no partition {}", topic.name, change.partition);
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    };
    check_proposer(broker, change, topic, partition)?;
    let change = &without_stalled_followers(broker, change, partition, draft)?;
    check_proposed_isr(change, &topic.name, partition, draft)?;
    let next = NextReplicas::with_isr(partition, &change.isr);
    let record = PartitionChangeRecord {
        isr: Some(change.isr.as_slice().into()),
        eligible: Some(eligible(&topic.name, partition, next, draft)),
        ..partition.next_change(topic.id, change.partition)
    };
    let state = PartitionState {
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        isr: change.isr.as_slice().into(),
        partition_epoch: record.partition_epoch,
    };
    draft.add(record);
    // The joining replicas have just fetched from the leader, so they are alive.
    for (id, _) in change.joining.iter() {
        draft.mark_live(*id);
    }
    // The new ISR may have lost the successor or gained one, and may complete a reassignment.
    update_successor((change.topic_id, change.partition), draft);
    completion::finish(change.topic_id, change.partition, draft);
    Ok(state)
}

/// Checks that the proposal comes from the leader and has the current epochs.
fn check_proposer(
    broker: NodeId,
    change: &IsrChange,
    topic: &Topic,
    partition: &Partition,
) -> Result<(), ApiError> {
    let refuse = |code, what: &str| {
        let message = format!(
            "broker {broker} cannot change the ISR of {}-{}: {what}",
            topic.name, change.partition
        );
        Err(ApiError::new(code, message))
    };
    // If the broker has newer epochs, this controller has been replaced.
    let ahead = change.leader_epoch > partition.leader_epoch
        || change.partition_epoch > partition.partition_epoch;
    if ahead {
        return refuse(ErrorCode::NotController, "its epochs are ahead of this controller's");
    }
    if change.leader_epoch < partition.leader_epoch {
        return refuse(ErrorCode::FencedLeaderEpoch, "its leader epoch is outdated");
    }
    if partition.leader != Some(broker) {
        return refuse(ErrorCode::InvalidRequest, "it is not the leader");
    }
    if change.partition_epoch < partition.partition_epoch {
        return refuse(ErrorCode::InvalidUpdateVersion, "its partition epoch is outdated");
    }
    Ok(())
}

/// Returns the proposal without the joining followers whose fetches have stalled. Fails if nothing
/// else would change.
///
/// The leader may still get their requests, and does not know of the stall. It would repeat a
/// rejected proposal without end, and so keep the healthy followers out too. A smaller ISR is safe,
/// because the leader waits for all proposed replicas until it sees the decision.
fn without_stalled_followers(
    leader: NodeId,
    change: &IsrChange,
    partition: &Partition,
    draft: &Draft,
) -> Result<IsrChange, ApiError> {
    let mut stalled = draft.conditions.stalled_followers(leader, draft.image().brokers());
    stalled.retain(|id| change.isr.contains(id) && !partition.isr.contains(id));
    let mut reduced = change.clone();
    reduced.isr.retain(|id| !stalled.contains(id));
    reduced.joining.retain(|(id, _)| !stalled.contains(id));
    let is_unchanged = BTreeSet::from_iter(&reduced.isr) == BTreeSet::from_iter(&*partition.isr);
    if is_unchanged && let Some(id) = stalled.first() {
        let message = format!("broker {id} cannot join the ISR: its fetches have stalled");
        return Err(ApiError::new(ErrorCode::IneligibleReplica, message));
    }
    Ok(reduced)
}

/// Checks whether the proposed ISR is valid.
fn check_proposed_isr(
    change: &IsrChange,
    topic: &TopicName,
    partition: &Partition,
    draft: &Draft,
) -> Result<(), ApiError> {
    let distinct: BTreeSet<&NodeId> = change.isr.iter().collect();
    let are_replicas = change.isr.iter().all(|id| partition.replicas.contains(id));
    let with_leader = partition.leader.is_some_and(|leader| change.isr.contains(&leader));
    if distinct.len() != change.isr.len() || !are_replicas || !with_leader {
        let message = format!(
            "invalid ISR {:?} for {topic}-{}: must be distinct replicas and include the leader",
            change.isr, change.partition
        );
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    // Only joining replicas are checked. One that stays in the ISR has every acknowledged record,
    // whatever its broker's status.
    let staying_count = partition.isr.iter().filter(|id| change.isr.contains(id)).count();
    let is_needed = draft.image().is_own_topic(topic)
        || staying_count < draft.required_in_sync(topic, partition);
    for id in change.isr.iter().filter(|id| !partition.isr.contains(id)) {
        let brokers = draft.image().brokers();
        let joining_entry = change.joining.iter().find(|(joining, _)| joining == id);
        let epoch = joining_entry.map_or(-1, |(_, epoch)| *epoch);
        brokers.check_in_sync(*id, Some(epoch), is_needed).map_err(|reason| {
            let message = format!("broker {id} cannot join the ISR: it {reason}");
            ApiError::new(ErrorCode::IneligibleReplica, message)
        })?;
    }
    Ok(())
}
