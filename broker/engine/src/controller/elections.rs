//! Leader elections: requested by an operator, automatic for leader balancing, or unclean.

use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex};

use super::draft::Draft;
use super::failures::{Condition, PartitionKey};
use super::handovers;
use super::leaders::LeaderAndIsr;
use super::{ApiError, Controller};
use crate::machine::Instant;
use crate::metadata::codec::structs;
use crate::metadata::{Anomaly, LeaderChange, Partition};

/// The number of balancing intervals for which a broker is skipped after it could not
/// replicate.
const SUSPENDED_INTERVALS: u32 = 12;

/// A request to elect the preferred leaders.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectLeaders {
    /// The partitions; `None` for all.
    pub partitions: Option<Vec<(String, PartitionIndex)>>,
}

/// A request to elect leaders that may lack records, for partitions without a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UncleanElections {
    /// The partitions.
    pub partitions: Vec<UncleanElection>,
    /// True for automatic elections, in which only topics with `unclean.leader.election.enable` are
    /// affected.
    pub only_if_enabled: bool,
}

/// A partition without a leader, and the candidates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UncleanElection {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The replicas that reported their log end offsets, best first.
    pub replicas: Vec<NodeId>,
}

/// The outcome of one partition's election.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Election {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: PartitionIndex,
    /// The error if there is no new leader.
    pub outcome: Result<(), ApiError>,
}

structs! {
    ElectLeaders { partitions }
    Election { topic, partition, outcome }
    UncleanElection { topic, partition, replicas }
    UncleanElections { partitions, only_if_enabled }
}

impl Controller {
    pub(super) fn elect_leaders(&self, request: ElectLeaders, draft: &mut Draft) -> Vec<Election> {
        let partitions = request.partitions.unwrap_or_else(|| all_partitions(draft));
        let mut elections = Vec::new();
        for (topic, partition) in partitions {
            let outcome = elect(&topic, partition, draft, elect_preferred);
            elections.push(Election { topic, partition, outcome });
        }
        elections
    }

    pub(super) fn elect_unclean(
        &self,
        request: UncleanElections,
        draft: &mut Draft,
    ) -> Vec<Election> {
        let UncleanElections { partitions, only_if_enabled } = request;
        let mut elections = Vec::new();
        for UncleanElection { topic, partition, replicas } in partitions {
            let outcome = elect(&topic, partition, draft, |current, key, draft| {
                if only_if_enabled && !allows_unclean(&topic, draft) {
                    let message = "unclean.leader.election.enable is false for this topic";
                    return Err(ApiError::new(ErrorCode::EligibleLeadersNotAvailable, message));
                }
                elect_unclean(current, &replicas, key, draft)
            });
            elections.push(Election { topic, partition, outcome });
        }
        elections
    }

    /// Periodically returns leadership to the preferred replicas, which placement spreads evenly
    /// over the brokers.
    pub(super) fn balance_leaders(&mut self, now: Instant, draft: &mut Draft) {
        if self.balance_at.take_if(|at| *at <= now).is_none() {
            return;
        }
        let image = draft.image().clone();
        self.balancing_suspended_until.retain(|_, until| *until > now);
        for (topic, index, partition) in image.topics().with_anomaly(Anomaly::NotPreferred) {
            if !self.balancing_suspended_until.contains_key(&partition.replicas[0]) {
                try_elect_preferred((topic.id, index), draft);
            }
        }
    }

    /// Keeps balancing from returning leaderships to a broker that its followers could not fetch
    /// from. Nothing shows that the fault has ended until it leads again, and each try may cost
    /// records.
    pub(super) fn suspend_balancing_to(&mut self, id: NodeId, now: Instant) {
        if let Some(interval) = self.options.balance_interval {
            let pause = interval.saturating_mul(SUSPENDED_INTERVALS);
            self.balancing_suspended_until.insert(id, now.after(pause));
        }
    }

    /// Sets the time of the next balancing, as soon as there are several brokers.
    pub(super) fn schedule_balancing(&mut self, now: Instant, draft: &Draft) {
        let interval = self.options.balance_interval.filter(|_| draft.image().brokers().len() > 1);
        self.balance_at = self.balance_at.or(interval.map(|interval| now.after(interval)));
    }
}

impl Election {
    /// Returns whether the election waits for the leader to hand over. The controller completes it
    /// later.
    pub fn is_pending(&self) -> bool {
        self.outcome.as_ref().is_err_and(|error| error.code == ErrorCode::RequestTimedOut)
    }
}

/// Elects the preferred leader of a partition, if that is possible.
fn try_elect_preferred((topic, index): PartitionKey, draft: &mut Draft) {
    if let Some((_, partition)) = draft.partition(topic, index)
        && let Ok(elected) = elect_preferred(&partition, (topic, index), draft)
    {
        draft.add(elected.record(topic, index, &partition));
    }
}

/// Returns whether an automatic election may lose records of this topic.
fn allows_unclean(name: &str, draft: &Draft) -> bool {
    // The schema registry would assign the ids of lost schemas again.
    if draft.image().is_registry_topic(name) {
        return false;
    }
    draft.image().topic(name).is_some_and(|topic| draft.topic_rules(&topic.name).allows_unclean)
}

fn all_partitions(draft: &Draft) -> Vec<(String, PartitionIndex)> {
    let mut partitions = Vec::new();
    for topic in draft.image().topics().iter() {
        for (index, _) in topic.numbered() {
            partitions.push((topic.name.to_string(), index));
        }
    }
    partitions
}

/// Finds a partition and applies the election result of `choose`.
fn elect(
    name: &str,
    index: PartitionIndex,
    draft: &mut Draft,
    choose: impl FnOnce(&Partition, PartitionKey, &mut Draft) -> Result<LeaderAndIsr, ApiError>,
) -> Result<(), ApiError> {
    let topic = draft.image().topic(name);
    let found = topic.and_then(|topic| Some((topic.id, Arc::clone(topic.partition(index)?))));
    let Some((topic, ref partition)) = found else {
        let message = format!("partition {name}-{index} does not exist");
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    };
    let key = (topic, index);
    let elected = choose(partition, key, draft)?;
    let leader = elected.leader;
    let is_clean = leader.is_some_and(|id| partition.isr.contains(&id) && draft.can_lead(id, key));
    let mut record = elected.record(topic, index, partition);
    if !is_clean && draft.image().is_registry_topic(name) {
        // As after a restore, a large jump of the leader epoch tells the registry that its log may
        // lack schema ids that were assigned.
        record.leader = Some(LeaderChange { leader, epoch: partition.unused_epoch() });
    }
    draft.add(record);
    Ok(())
}

/// Elects the first assigned replica, if it is in sync and healthy. If the leader must hand over
/// first, this begins the handover, and returns `REQUEST_TIMED_OUT`: see [`Election::is_pending`].
fn elect_preferred(
    partition: &Partition,
    key: PartitionKey,
    draft: &mut Draft,
) -> Result<LeaderAndIsr, ApiError> {
    let preferred = partition.replicas.first().copied();
    if partition.leader == preferred {
        let message = "the preferred replica is already the leader";
        return Err(ApiError::new(ErrorCode::ElectionNotNeeded, message));
    }
    let is_able = |id: &NodeId| {
        partition.isr.contains(id) && draft.condition(*id, key) == Some(Condition::Healthy)
    };
    let Some(preferred) = preferred.filter(is_able) else {
        let message = "the preferred replica is not alive or not in sync";
        return Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, message));
    };
    if handovers::begin(key, preferred, draft) {
        let message = "the election is pending: it waits until the preferred replica has caught up, and until share groups have finished the records that they hold, for group.share.handover.timeout.ms at most";
        return Err(ApiError::new(ErrorCode::RequestTimedOut, message));
    }
    Ok(LeaderAndIsr {
        isr: partition.isr.clone(),
        leader: Some(preferred),
        eligible: partition.eligible.clone(),
        new_leadership: true,
    })
}

/// Elects a live replica of the ISR if there is one, or else the first live one in `ranked`.
fn elect_unclean(
    partition: &Partition,
    ranked: &[NodeId],
    key: PartitionKey,
    draft: &Draft,
) -> Result<LeaderAndIsr, ApiError> {
    if partition.leader.is_some() {
        return Err(ApiError::new(
            ErrorCode::ElectionNotNeeded,
            "the partition already has a leader",
        ));
    }
    if let Some(clean) = partition.isr.iter().copied().find(|id| draft.can_lead(*id, key)) {
        return Ok(LeaderAndIsr {
            isr: partition.isr.clone(),
            leader: Some(clean),
            eligible: partition.eligible.clone(),
            new_leadership: true,
        });
    }
    let is_replica = |id: &NodeId| partition.replicas.contains(id);
    // An unverified replica qualifies too, because this election accepts the loss of records.
    let works = |id: &NodeId| {
        draft.condition(*id, key).is_some_and(|condition| condition < Condition::Failed)
    };
    let Some(leader) = ranked.iter().copied().filter(is_replica).find(works) else {
        let message = "no live replica has reported its log end offset";
        return Err(ApiError::new(ErrorCode::EligibleLeadersNotAvailable, message));
    };
    // The records that the new leader lacks are abandoned, so replicas that have them are no longer
    // eligible.
    Ok(LeaderAndIsr {
        isr: [leader].into(),
        leader: Some(leader),
        eligible: Arc::default(),
        new_leadership: true,
    })
}
