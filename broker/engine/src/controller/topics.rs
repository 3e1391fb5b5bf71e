//! The creation of topics.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use protocol::replication::default_replication_factor;
use protocol::system_topics::SystemTopic;

use super::config_rules::ConfigChange;
use super::draft::Draft;
use super::{
    ApiError, Controller, Duplicates, KeyValue, assignment, cordons, leaders, placement, quotas,
};
use crate::machine::Now;
use crate::metadata::codec::structs;
use crate::metadata::{
    Brokers, ConfigResource, METADATA_TOPIC, PartitionRecord, RemoveTopicRecord, Topic,
    TopicRecord, TopicRef, Trash,
};

/// A request to create topics.
#[derive(Clone, Debug, PartialEq)]
pub struct CreateTopics {
    /// The topics. Each succeeds or fails on its own.
    pub topics: Vec<NewTopic>,
    /// True to validate the request without applying it.
    pub validate_only: bool,
}

/// A topic to create.
#[derive(Clone, Debug, PartialEq)]
pub struct NewTopic {
    /// The name. It is validated here.
    pub name: String,
    /// A random id, unused if the request fails. The caller generates it because the controller is
    /// deterministic.
    pub id: TopicId,
    /// The number of partitions; −1 for the default, or if the replicas are assigned manually.
    pub partitions: i32,
    /// The replication factor; −1 for the default, or if the replicas are assigned manually.
    pub replication_factor: i16,
    /// The replicas of each partition; empty if the controller chooses.
    pub assignments: Vec<(PartitionIndex, Vec<NodeId>)>,
    /// The topic's configuration. A null value is rejected.
    pub configs: Vec<KeyValue>,
}

impl NewTopic {
    /// Returns the requested number of partitions, or `default` if the request does not specify
    /// one.
    pub fn partitions_wanted(&self, default: i32) -> usize {
        match (self.assignments.len(), self.partitions) {
            (0, -1) => usize::try_from(default).unwrap_or(1),
            (0, partitions) => usize::try_from(partitions).unwrap_or(0),
            (assigned, _) => assigned,
        }
    }
}

/// A topic that was created, or would have been.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    /// The name.
    pub name: TopicName,
    /// The topic id.
    pub id: TopicId,
    /// The number of partitions.
    pub partitions: i32,
    /// The replication factor.
    pub replication_factor: i16,
}

structs! {
    CreateTopics { topics, validate_only }
    CreatedTopic { name, id, partitions, replication_factor }
    NewTopic { name, id, partitions, replication_factor, assignments, configs }
}

impl Controller {
    pub(super) fn create_topics(
        &self,
        now: Now,
        request: CreateTopics,
        draft: &mut Draft,
    ) -> Vec<Result<CreatedTopic, ApiError>> {
        let CreateTopics { topics, validate_only } = request;
        if let Err(refusal) = self.check_total(&topics) {
            return topics.iter().map(|_| Err(refusal.clone())).collect();
        }
        let formed = self.check_formed(now, draft.image());
        let duplicates = Duplicates::among(topics.iter().map(|topic| &topic.name));
        draft
            .attempt(validate_only, |draft| {
                let create = |topic: NewTopic| {
                    duplicates.check(&topic.name, || format!("topic {:?}", topic.name))?;
                    draft.attempt(false, |draft| self.create_topic(topic, &formed, draft))
                };
                Ok::<_, ApiError>(topics.into_iter().map(create).collect())
            })
            .unwrap_or_default()
    }

    /// Creates a topic. `formed` is the result of [`Self::check_formed`].
    pub(super) fn create_topic(
        &self,
        topic: NewTopic,
        formed: &Result<(), ApiError>,
        draft: &mut Draft,
    ) -> Result<CreatedTopic, ApiError> {
        let name = check_new_name(&topic.name, draft)?;
        if self.depends_on_broker_count(&topic, draft) {
            formed.clone()?;
        }
        let assignments = self.assign(&topic, draft)?;
        let partitions = assignments.len() as i32;
        let replication_factor = assignments.first().map_or(0, |replicas| replicas.len() as i16);
        quotas::check_partitions(&name, assignments.len(), draft)?;
        if draft.image().trash().get(topic.id).is_some() {
            // A link copies a topic with its id.
            draft.add(RemoveTopicRecord { id: topic.id });
        }
        draft.add(TopicRecord { id: topic.id, name: name.clone() });
        self.set_initial_configs(&name, topic.configs, draft)?;
        for (partition, replicas) in (0..).map(PartitionIndex).zip(assignments) {
            draft.add(new_partition(topic.id, partition, &replicas, draft)?);
        }
        Ok(CreatedTopic { name, id: topic.id, partitions, replication_factor })
    }

    /// Returns whether a topic would get more replicas if more brokers were registered.
    fn depends_on_broker_count(&self, topic: &NewTopic, draft: &Draft) -> bool {
        if !topic.assignments.is_empty() {
            return false;
        }
        match usize::try_from(topic.replication_factor) {
            // If a system topic is refused as too large, its broker asks for fewer replicas.
            Ok(factor) => {
                SystemTopic::named(&topic.name).is_some() && factor > draft.image().brokers().len()
            }
            Err(_) => {
                topic.replication_factor == -1 && self.options.replication_factor_default.is_none()
            }
        }
    }

    /// Returns the replicas of each partition of a new topic, chosen by the request or by the
    /// controller.
    fn assign(&self, topic: &NewTopic, draft: &Draft) -> Result<Vec<Vec<NodeId>>, ApiError> {
        let cordoned = self.cordoned(draft);
        if !topic.assignments.is_empty() {
            let assignments = manual_assignment(topic, draft.image().brokers())?;
            return cordons::check(assignments.iter().flatten(), &cordoned).map(|()| assignments);
        }
        let replication_factor =
            self.replication_factor(topic.replication_factor, &cordoned, draft)?;
        let partitions = self.partitions(topic.partitions)?;
        let is_internal = TopicName::new(&topic.name).is_ok_and(|name| name.is_internal());
        let first = PartitionIndex(0);
        let request = placement::Request {
            topic: topic.id,
            first,
            partitions,
            replication_factor,
            is_internal,
        };
        placement::place(&request, draft.image().brokers(), &cordoned)
    }

    fn partitions(&self, requested: i32) -> Result<usize, ApiError> {
        match requested {
            -1 => Ok(self.options.partitions_default.max(1) as usize),
            1.. => Ok(requested as usize),
            _ => Err(ApiError::new(
                ErrorCode::InvalidPartitions,
                format!(
                    "invalid partition count {requested}: must be at least 1, or -1 for the default"
                ),
            )),
        }
    }

    fn replication_factor(
        &self,
        requested: i16,
        cordoned: &BTreeSet<NodeId>,
        draft: &Draft,
    ) -> Result<usize, ApiError> {
        match requested {
            -1 => Ok(self.default_factor(cordoned, draft)),
            1.. => Ok(requested as usize),
            _ => Err(ApiError::new(
                ErrorCode::InvalidReplicationFactor,
                format!(
                    "invalid replication factor {requested}: must be at least 1, or -1 for the default"
                ),
            )),
        }
    }

    fn default_factor(&self, cordoned: &BTreeSet<NodeId>, draft: &Draft) -> usize {
        if let Some(factor) = self.options.replication_factor_default {
            return factor.max(1) as usize;
        }
        // Fenced brokers count, or a topic would keep the replicas of an outage. A cordoned one is
        // about to leave, but that is no reason to keep a single copy.
        let registered = draft.image().brokers().len();
        default_replication_factor((registered - cordoned.len()).max(registered.min(2)))
    }

    /// Limits the partitions that a request creates, and so the size of its batch of records.
    fn check_total(&self, topics: &[NewTopic]) -> Result<(), ApiError> {
        let wanted = |topic: &NewTopic| topic.partitions_wanted(self.options.partitions_default);
        self.check_partitions_per_request(topics.iter().map(wanted).fold(0, usize::saturating_add))
    }

    /// Rejects a request that would create too many partitions.
    pub(super) fn check_partitions_per_request(&self, partitions: usize) -> Result<(), ApiError> {
        let max = self.options.partitions_per_request_max;
        if partitions <= max {
            return Ok(());
        }
        Err(ApiError::new(
            ErrorCode::PolicyViolation,
            format!("the request creates {partitions} partitions; the maximum is {max}"),
        ))
    }

    fn set_initial_configs(
        &self,
        name: &TopicName,
        configs: Vec<KeyValue>,
        draft: &mut Draft,
    ) -> Result<(), ApiError> {
        let resource = ConfigResource::topic(name);
        for (key, value) in configs {
            let no_value = || {
                let message = format!("configuration key {key} of topic {name} has no value");
                ApiError::new(ErrorCode::InvalidConfig, message)
            };
            let value = value.ok_or_else(no_value)?;
            self.change_config(&resource, &ConfigChange::set(key, value), draft)?;
        }
        self.check_configs(&resource, draft)
    }
}

/// Returns the initial state of a partition. The live replicas are in sync, and the first of them
/// leads.
pub(super) fn new_partition(
    topic_id: TopicId,
    partition: PartitionIndex,
    replicas: &[NodeId],
    draft: &Draft,
) -> Result<PartitionRecord, ApiError> {
    let brokers = draft.image().brokers();
    let alive = replicas.iter().copied().filter(|id| brokers.may_lead(*id));
    let isr = leaders::writable_first(alive.collect(), brokers);
    if isr.is_empty() {
        let message = format!("all brokers of partition {partition} are fenced or shutting down");
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    }
    let record = PartitionRecord::new(topic_id, partition, replicas, &isr);
    // In an undeleted topic, a lower leader epoch would mean that a transaction predates the
    // deletion.
    let history = draft.image().trash().history(topic_id);
    Ok(PartitionRecord {
        leader_epoch: history.map_or(record.leader_epoch, |history| history.state.epoch),
        ..record
    })
}

/// Returns the topic that a request refers to.
pub(super) fn find<'a>(topic: &TopicRef, draft: &'a Draft) -> Result<&'a Arc<Topic>, ApiError> {
    draft.image().topics().get(topic).ok_or_else(|| {
        let message = match topic {
            TopicRef::Name(name) => format!("topic {name:?} does not exist"),
            TopicRef::Id(id) => format!("topic with id {id} does not exist"),
        };
        ApiError::new(topic.unknown(), message)
    })
}

pub(super) fn check_new_name(name: &str, draft: &Draft) -> Result<TopicName, ApiError> {
    let name = TopicName::new(name)
        .map_err(|error| ApiError::new(ErrorCode::InvalidTopicException, error.to_string()))?;
    if name.as_str() == METADATA_TOPIC {
        let message = format!("{METADATA_TOPIC} is the cluster's own log and cannot be created");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    if name.starts_with(Trash::PREFIX) {
        let message =
            format!("names that begin with {} are reserved for deleted topics", Trash::PREFIX);
        return Err(ApiError::new(ErrorCode::InvalidTopicException, message));
    }
    if draft.image().topic(&name).is_some() {
        let message = format!("Topic '{name}' already exists.");
        return Err(ApiError::new(ErrorCode::TopicAlreadyExists, message));
    }
    match draft.image().topics().colliding_with(&name) {
        None => Ok(name),
        Some(other) => Err(ApiError::new(
            ErrorCode::InvalidTopicException,
            format!(
                "topic {name:?} collides with {other:?}: metric names do not distinguish '.' from '_'"
            ),
        )),
    }
}

/// Returns the replicas of each partition of a new topic, in partition order, as the request
/// assigns them.
fn manual_assignment(topic: &NewTopic, brokers: &Brokers) -> Result<Vec<Vec<NodeId>>, ApiError> {
    if topic.partitions != -1 {
        return Err(assignment_conflict("number of partitions"));
    }
    if topic.replication_factor != -1 {
        return Err(assignment_conflict("replication factor"));
    }
    let mut by_partition = BTreeMap::new();
    for (partition, replicas) in &topic.assignments {
        if by_partition.insert(*partition, replicas.clone()).is_some() {
            return Err(assignment::invalid(format!(
                "partition {partition} is assigned more than once"
            )));
        }
    }
    if !by_partition.keys().copied().eq((0..by_partition.len() as i32).map(PartitionIndex)) {
        return Err(assignment::invalid(
            "the assigned partitions must be numbered consecutively from 0".into(),
        ));
    }
    let assignments: Vec<_> = by_partition.into_values().collect();
    let replication_factor = assignments.first().map_or(0, Vec::len);
    assignment::check(&assignments, replication_factor, brokers)?;
    Ok(assignments)
}

fn assignment_conflict(what: &str) -> ApiError {
    let message = format!("with a manual assignment, the {what} must be -1");
    ApiError::new(ErrorCode::InvalidRequest, message)
}
