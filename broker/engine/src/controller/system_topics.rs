//! System topics: the brokers' own topics grow with the cluster.

use std::collections::BTreeSet;

use protocol::ids::{NodeId, TopicName};
use protocol::replication::required_in_sync;
use protocol::system_topics::SystemTopic;

use super::Controller;
use super::draft::Draft;
use super::reassignments::{Reassign, reassign};
use crate::metadata::{ConfigRecord, ConfigResource};

const MIN_IN_SYNC_KEY: &str = "min.insync.replicas";

/// Returns the `min.insync.replicas` of a system topic that does not inherit that key. `configured`
/// is the value of the topic's own broker key, if that is set.
pub fn system_min_in_sync(configured: Option<i32>, replicas: usize) -> String {
    required_in_sync(configured, replicas).to_string()
}

impl Controller {
    /// Adds replicas to the system topics if they were created when the cluster had too few
    /// brokers. Otherwise a cluster that started with one broker would lose its offsets,
    /// transactions and schemas with that broker.
    pub(super) fn grow_system_topics(&self, draft: &mut Draft) {
        let cordoned = self.cordoned(draft);
        for topic in SystemTopic::ALL {
            let factor = match topic {
                // Until the takeover, the replicas are the choice of another registry or of a link.
                SystemTopic::Schemas if !draft.image().is_registry_topic(topic.name()) => continue,
                SystemTopic::ConsumerOffsets | SystemTopic::Schemas | SystemTopic::ZooKeeper => {
                    self.options.offsets_replication_factor
                }
                SystemTopic::TransactionState => self.options.transactions_replication_factor,
                SystemTopic::ShareGroupState => self.options.share_state_replication_factor,
            };
            let Some(before) = replica_count(topic, draft) else { continue };
            grow(topic.name(), factor, &cordoned, draft);
            self.raise_min_in_sync(topic, before, draft);
        }
    }

    /// Raises `min.insync.replicas` of a topic that has had `before` replicas, unless an operator
    /// has changed the value with which it was created.
    fn raise_min_in_sync(&self, topic: SystemTopic, before: usize, draft: &mut Draft) {
        let configured = match topic {
            SystemTopic::TransactionState => self.options.transactions_min_in_sync,
            SystemTopic::ShareGroupState => self.options.share_state_min_in_sync,
            SystemTopic::Schemas => None,
            SystemTopic::ConsumerOffsets | SystemTopic::ZooKeeper => return,
        };
        let after = replica_count(topic, draft).unwrap_or(before);
        let old = system_min_in_sync(configured, before);
        let new = system_min_in_sync(configured, after);
        let name = TopicName::new(topic.name()).expect("a system topic has a valid name");
        let resource = ConfigResource::topic(&name);
        let stored = draft.image().configs().value(&resource, MIN_IN_SYNC_KEY);
        if new != old && stored.is_some_and(|value| **value == *old) {
            draft.add(ConfigRecord {
                resource,
                key: MIN_IN_SYNC_KEY.into(),
                value: Some(new.into()),
            });
        }
    }
}

/// Raises the replication factor of a topic's partitions to `factor`, or to the number of live
/// brokers. Cordoned brokers come last.
fn grow(topic: &str, factor: i16, cordoned: &BTreeSet<NodeId>, draft: &mut Draft) {
    let image = draft.image().clone();
    let alive: Vec<NodeId> =
        image.brokers().iter().filter(|broker| broker.may_lead()).map(|broker| broker.id).collect();
    let wanted = usize::try_from(factor).unwrap_or(1).min(alive.len());
    let Some(topic) = image.topic(topic).filter(|_| !alive.is_empty()) else { return };
    for (index, partition) in topic.numbered() {
        let current = &partition.replicas;
        if current.len() >= wanted || !partition.reassignment.removing.is_empty() {
            continue;
        }
        // A reassignment cannot name an unregistered broker, so a live one replaces it.
        let is_registered = |id: &NodeId| image.brokers().get(*id).is_some();
        let current: Vec<NodeId> = current.iter().copied().filter(is_registered).collect();
        // Each partition starts with a different broker, which spreads the replicas evenly.
        let first = usize::try_from(index.get()).unwrap_or(0) % alive.len();
        let mut candidates = [&alive[first..], &alive[..first]].concat();
        candidates.sort_by_key(|id| cordoned.contains(id));
        let more =
            candidates.into_iter().filter(|id| !current.contains(id)).take(wanted - current.len());
        let replicas = Some(current.iter().copied().chain(more).collect());
        let topic = topic.name.to_string();
        let grown = reassign(Reassign { topic, partition: index, replicas }, draft);
        debug_assert_eq!(grown, Ok(()), "adding replicas on live brokers is valid");
    }
}

/// Returns the number of replicas that a topic has once those that are being added have caught up.
fn replica_count(topic: SystemTopic, draft: &Draft) -> Option<usize> {
    let partitions = draft.image().topic(topic.name())?.partitions.iter();
    partitions
        .map(|partition| partition.replicas.len() - partition.reassignment.removing.len())
        .min()
}
