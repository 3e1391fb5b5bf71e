//! Reassignments: move partitions to other replicas while they stay available (KIP-455).
//!
//! New replicas copy the log first, while all old ones stay. Once all new replicas are in sync and
//! alive, the old ones are removed in one change, and another replica leads if the leader was among
//! them. At least `min.insync.replicas` of the remaining replicas must be in sync then, or
//! acknowledged records would be on fewer disks than their producers were promised.
//!
//! A replica that stays may be behind. The reassignment waits for it if it lowers the replication
//! factor (KAFKA-19975), or if only one remaining replica is in sync. The loss of a single disk
//! would then lose the records of a replicated partition.
//!
//! A broker that has just lost its disk still has a session and is still in the ISR. So before
//! up-to-date replicas are deleted, one of the remaining replicas must prove that it is alive, with
//! a heartbeat or by taking part in an ISR proposal.
//!
//! # A removed replica loses its identity
//!
//! A broker deletes its log when it stops being a replica, and creates an empty one if it becomes a
//! replica again. Offsets that the old log reported must not count for the new one. Otherwise the
//! leader would treat an empty replica as in sync, and the last good replica would be deleted.
//! Therefore the leader epoch is bumped whenever a replica is removed, even if the leader stays.
//! Fetches and ISR proposals carry that epoch, and a leader resets the progress of its followers
//! when the epoch changes, so everything reported about the old log is fenced.

use std::collections::BTreeSet;

use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex};

use super::completion::{finish, is_complete, next_leadership, without};
use super::draft::Draft;
use super::eligible::{NextReplicas, eligible};
use super::leaders::update_successor;
use super::topics;
use super::{ApiError, Controller, Duplicates, assignment, cordons};
use crate::metadata::codec::structs;
use crate::metadata::{Anomaly, PartitionChangeRecord, Reassignment, TopicRef};

/// A request to reassign partitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlterReassignments {
    /// The partitions. Each succeeds or fails on its own.
    pub partitions: Vec<Reassign>,
    /// True if the replication factor may change (KIP-860).
    pub may_change_factor: bool,
}

/// The reassignment of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassign {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The new replicas, the preferred leader first; `None` cancels the current reassignment.
    pub replicas: Option<Vec<NodeId>>,
}

/// A request of automatic balancing. It starts all its reassignments or none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BalanceReplicas {
    /// Each reassignment, with the replicas that the partition had when it was planned.
    pub moves: Vec<(Reassign, Vec<NodeId>)>,
}

structs! {
    BalanceReplicas { moves }
    AlterReassignments { partitions, may_change_factor }
    Reassign { topic, partition, replicas }
}

impl Controller {
    pub(super) fn alter_reassignments(
        &self,
        request: AlterReassignments,
        draft: &mut Draft,
    ) -> Vec<Result<(), ApiError>> {
        let names = Vec::from_iter(
            request.partitions.iter().map(|item| (item.topic.clone(), item.partition)),
        );
        let duplicates = Duplicates::among(names.iter());
        let cordoned = self.cordoned(draft);
        let mut check_and_reassign = |item: Reassign, name: &(String, PartitionIndex)| {
            duplicates.check(name, || format!("partition {}-{}", item.topic, item.partition))?;
            if !request.may_change_factor {
                check_factor(&item, draft)?;
            }
            check_cordons(&item, &cordoned, draft)?;
            reassign(item, draft)
        };
        let mut results = Vec::new();
        for (item, name) in request.partitions.into_iter().zip(&names) {
            results.push(check_and_reassign(item, name));
        }
        results
    }

    /// Starts the moves of automatic balancing, unless their plan is out of date. It never
    /// overrides an operator's reassignment, and two brokers that both consider themselves in
    /// charge cannot have moves in progress at once.
    pub(super) fn balance(
        &self,
        request: BalanceReplicas,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let outdated = |reason| Err(ApiError::new(ErrorCode::ReassignmentInProgress, reason));
        let image = draft.image().clone();
        let cordoned = self.cordoned(draft);
        if image.topics().state_index().has(Anomaly::Reassigning) {
            return outdated("another reassignment is in progress".to_owned());
        }
        draft.attempt(false, |draft| {
            for (item, planned_from) in request.moves {
                let current = image.partition(&item.topic, item.partition);
                if current.is_none_or(|partition| *partition.replicas != *planned_from) {
                    return outdated(format!("{}-{} has changed", item.topic, item.partition));
                }
                check_cordons(&item, &cordoned, draft)?;
                reassign(item, draft)?;
            }
            Ok(())
        })
    }
}

/// Rejects a reassignment that adds a replica on a cordoned broker.
fn check_cordons(
    request: &Reassign,
    cordoned: &BTreeSet<NodeId>,
    draft: &Draft,
) -> Result<(), ApiError> {
    let Some(current) = draft.image().partition(&request.topic, request.partition) else {
        return Ok(());
    };
    let added = request.replicas.iter().flatten().filter(|id| !current.replicas.contains(id));
    cordons::check(added, cordoned)
}

/// Rejects a reassignment that changes the replication factor. Replicas that are already being
/// removed are not counted.
fn check_factor(request: &Reassign, draft: &Draft) -> Result<(), ApiError> {
    let topic = topics::find(&TopicRef::Name(request.topic.clone()), draft)?;
    let (Some(partition), Some(target)) = (topic.partition(request.partition), &request.replicas)
    else {
        return Ok(());
    };
    let current_factor = without(&partition.replicas, &partition.reassignment.removing).len();
    let new_factor = target.len();
    if current_factor == new_factor {
        Ok(())
    } else {
        Err(ApiError::new(
            ErrorCode::InvalidReplicationFactor,
            format!("The replication factor is changed from {current_factor} to {new_factor}"),
        ))
    }
}

pub(super) fn reassign(request: Reassign, draft: &mut Draft) -> Result<(), ApiError> {
    let Reassign { topic: name, partition: index, replicas } = request;
    let topic = topics::find(&TopicRef::Name(name.clone()), draft)?.id;
    let Some((name, partition)) = &draft.partition(topic, index) else {
        let message = format!("topic {name} has no partition {index}");
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    };
    let in_progress = &partition.reassignment;
    let original = without(&partition.replicas, &in_progress.adding);
    let target = match replicas {
        Some(replicas) => {
            assignment::check(
                std::slice::from_ref(&replicas),
                replicas.len(),
                draft.image().brokers(),
            )?;
            replicas
        }
        None if in_progress.is_none() => {
            let message = format!("no reassignment of {name}-{index} is in progress");
            return Err(ApiError::new(ErrorCode::NoReassignmentInProgress, message));
        }
        None => original.clone(),
    };
    if in_progress.is_none() && *target == *partition.replicas {
        return Ok(());
    }

    // The replicas outside the target stay until the reassignment completes. Only one that was
    // still being added is dropped at once, unless it is complete: it may be the only one left
    // with all the records.
    let mut removing = Vec::new();
    for id in partition.replicas.iter() {
        if !target.contains(id) && (original.contains(id) || is_complete(partition, *id)) {
            removing.push(*id);
        }
    }
    let replicas = [target, removing.clone()].concat();
    let adding = without(&replicas, &original);
    let isr = &partition.isr;
    debug_assert!(
        partition.replicas.iter().all(|id| replicas.contains(id) || !is_complete(partition, *id)),
        "the start of a reassignment drops no complete replica: {partition:?}"
    );
    let reassignment = Reassignment { adding: adding.into(), removing: removing.into() };
    let leader = next_leadership(partition, &replicas, isr, draft);
    let has_new_epoch = leader.is_some() && !reassignment.removing.is_empty();
    let next = NextReplicas { isr, replicas: &replicas, adding: reassignment.adding.len() };
    let eligible = Some(eligible(name, partition, next, draft));
    draft.add(PartitionChangeRecord {
        replicas: Some(replicas.into()),
        leader,
        eligible,
        reassignment,
        ..partition.next_change(topic, index)
    });
    // The reassignment that a handover was for may have been replaced or cancelled.
    update_successor((topic, index), draft);
    if has_new_epoch {
        // A leader keeps the locks of share groups through one new epoch, but not through two at
        // once.
        draft.postpone(topic, index);
    } else {
        finish(topic, index, draft);
    }
    Ok(())
}
