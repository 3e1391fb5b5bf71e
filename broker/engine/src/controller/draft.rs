//! A draft: an image that includes decisions that are not in the log yet.

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicName};
use protocol::replication::required_in_sync;

use super::completion::is_complete;
use super::failures::{Condition, Conditions, PartitionKey};
use super::{ConfigRules, TopicRules};
use crate::metadata::{ConfigValues, Image, Partition, Record};

/// The future image, and the records that lead to it.
#[derive(Clone, Debug)]
pub(super) struct Draft {
    image: Image,
    records: Vec<Record>,
    rules: Arc<dyn ConfigRules>,
    /// The brokers that have proved during this decision that they are alive.
    live: BTreeSet<NodeId>,
    postponed_reassignments: BTreeSet<(TopicId, PartitionIndex)>,
    pub(super) conditions: Conditions,
}

impl Draft {
    /// `local` is the broker in the controller's own process.
    pub(super) fn new(image: &Image, rules: Arc<dyn ConfigRules>, local: Option<NodeId>) -> Self {
        Self {
            image: image.clone(),
            records: Vec::new(),
            rules,
            live: local.into_iter().collect(),
            postponed_reassignments: BTreeSet::new(),
            conditions: Conditions::default(),
        }
    }

    /// Returns the condition of a replica, or `None` if its broker is unregistered, fenced or
    /// shutting down.
    pub(super) fn condition(&self, id: NodeId, key: PartitionKey) -> Option<Condition> {
        let broker = self.image.brokers().get(id).filter(|broker| broker.may_lead())?;
        Some(self.conditions.of(broker, key))
    }

    /// Returns whether a replica is able to lead.
    pub(super) fn can_lead(&self, id: NodeId, key: PartitionKey) -> bool {
        self.condition(id, key).is_some_and(|condition| condition < Condition::Unverified)
    }

    /// Records that this broker is alive, because a message from it has just arrived.
    pub(super) fn mark_live(&mut self, id: NodeId) {
        self.live.insert(id);
    }

    /// Returns whether the broker is known to be alive now. A valid session is not enough, since it
    /// outlasts a crash by seconds.
    pub(super) fn is_live(&self, id: NodeId) -> bool {
        self.live.contains(&id)
    }

    /// Postpones the end of a reassignment until one of its new replicas proves that it is alive.
    pub(super) fn postpone(&mut self, topic: TopicId, partition: PartitionIndex) {
        self.postponed_reassignments.insert((topic, partition));
    }

    /// Like [`Self::topic_rules`], for a topic with these values.
    pub(super) fn rules_of(&self, values: &ConfigValues) -> TopicRules {
        self.rules.topic(values)
    }

    /// Returns the settings of a topic on which decisions depend.
    pub(super) fn topic_rules(&self, topic: &TopicName) -> TopicRules {
        let no_values = ConfigValues::new();
        self.rules.topic(self.image.configs().of_topic(topic).map_or(&no_values, |values| values))
    }

    /// Returns the minimum size of a partition's ISR for `acks=all`.
    pub(super) fn required_in_sync(&self, topic: &TopicName, partition: &Partition) -> usize {
        required_in_sync(
            self.topic_rules(topic).min_insync_replicas,
            partition.original_replica_count(),
        )
    }

    /// Returns the image with all decisions so far.
    pub(super) fn image(&self) -> &Image {
        &self.image
    }

    /// Returns a partition with the name of its topic. Holding the topic or the image instead would
    /// make [`Self::add`] copy the topic's list of partitions for each change.
    pub(super) fn partition(
        &self,
        topic: TopicId,
        index: PartitionIndex,
    ) -> Option<(TopicName, Arc<Partition>)> {
        let topic = self.image.topics().by_id(topic)?;
        Some((topic.name.clone(), Arc::clone(topic.partition(index)?)))
    }

    /// Adds a record and applies it to the image. Panics if the decision could lose data, so that
    /// it never reaches the log.
    pub(super) fn add(&mut self, record: impl Into<Record>) {
        let record = record.into();
        check_record(&record, &self.image);
        let was = changed_partition(&record, &self.image).cloned();
        self.image.fold(&record);
        if let (Some(was), Some(next)) = (was, changed_partition(&record, &self.image)) {
            check_epochs(&was, next);
            check_replicas(&was, next);
        }
        self.records.push(record);
    }

    /// Runs `decide`. Rolls back its records if it fails or if `validate_only` is set.
    pub(super) fn attempt<T, E>(
        &mut self,
        validate_only: bool,
        decide: impl FnOnce(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let image = self.image.clone();
        let length = self.records.len();
        let outcome = decide(self);
        if validate_only || outcome.is_err() {
            self.image = image;
            self.records.truncate(length);
        }
        outcome
    }

    /// Returns the records, and the reassignments that were [postponed](Self::postpone).
    pub(super) fn into_parts(self) -> (Vec<Record>, BTreeSet<(TopicId, PartitionIndex)>) {
        (self.records, self.postponed_reassignments)
    }
}

/// Panics if the record reuses producer ids or a broker epoch, undoes the switch of a link, or
/// names a successor that is not a follower.
fn check_record(record: &Record, image: &Image) {
    match record {
        Record::ProducerIds(ids) => {
            assert!(ids.next > image.producer_ids().next, "producer id blocks overlap: {ids:?}");
        }
        Record::Broker(broker) => {
            assert!(broker.epoch > image.brokers().last_epoch(), "reused epoch: {broker:?}");
        }
        Record::Handover(handover) => {
            let Some(successor) = handover.successor else { return };
            let topic = image.topics().by_id(handover.topic_id);
            let partition = topic.and_then(|topic| topic.partition(handover.partition));
            let is_follower = partition.is_some_and(|partition| {
                partition.replicas.contains(&successor)
                    && partition.leader.is_some_and(|leader| leader != successor)
            });
            assert!(is_follower, "the successor is not a follower: {handover:?}");
        }
        Record::LinkedTopic(linked) => {
            let Some(was) = image.links().topic(linked.topic_id) else { return };
            let is_undone = !was.state.is_copy() && linked.topic.state.is_copy();
            assert!(!is_undone, "a switched topic becomes a copy again: {linked:?}");
        }
        _ => {}
    }
}

fn changed_partition<'a>(record: &Record, image: &'a Image) -> Option<&'a Arc<Partition>> {
    let Record::PartitionChange(change) = record else { return None };
    image.topics().by_id(change.topic_id)?.partition(change.partition)
}

/// Panics unless the epochs fence the previous leader, and the progress of removed replicas.
fn check_epochs(was: &Partition, next: &Partition) {
    assert!(
        next.leader_epoch >= was.leader_epoch && next.partition_epoch >= was.partition_epoch,
        "an epoch decreases: {was:?} becomes {next:?}"
    );
    assert!(
        next.partition_epoch > was.partition_epoch || next == was,
        "a change keeps the partition epoch: {was:?} becomes {next:?}"
    );
    let keeps_replicas = was.replicas.iter().all(|id| next.replicas.contains(id));
    assert!(
        next.leader_epoch > was.leader_epoch || (next.leader == was.leader && keeps_replicas),
        "a new leader or a removed replica keeps the leader epoch: {was:?} becomes {next:?}"
    );
}

/// Panics if a replica that may lack acknowledged records leads or could be elected.
fn check_replicas(was: &Partition, next: &Partition) {
    // A partition that was adopted from Kafka is input, and may have been inconsistent already.
    assert!(
        is_consistent(next) || !is_consistent(was),
        "the leader, the ISR and the replicas disagree: {was:?} becomes {next:?}"
    );
    assert!(
        next.eligible.iter().all(|id| is_complete(was, *id)),
        "an incomplete replica becomes eligible: {was:?} becomes {next:?}"
    );
    let Some(elected) = next.leader.filter(|id| was.leader != Some(*id)) else { return };
    assert!(
        is_complete(was, elected) || was.leader.is_none(),
        "an unclean election replaces a leader: {was:?} becomes {next:?}"
    );
    assert!(
        was.isr.contains(&elected) || next.isr.len() == 1,
        "a leader from outside the ISR inherits its members: {was:?} becomes {next:?}"
    );
}

/// Returns whether the leader is in the ISR, and only replicas are in sync or eligible.
fn is_consistent(partition: &Partition) -> bool {
    let Partition { replicas, isr, leader, eligible, .. } = partition;
    leader.is_none_or(|id| isr.contains(&id))
        && isr.iter().chain(eligible.iter()).all(|id| replicas.contains(id))
}
