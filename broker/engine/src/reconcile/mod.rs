//! Reconciliation: plans what this broker has to do to match the metadata image.
//!
//! [`plan`] compares the current state of the broker ([`Local`]) with the image, and lists the
//! actions needed to make them match. It is level-triggered: it compares states, not changes. So it
//! does not matter how many images were skipped, or whether an action failed; the next plan
//! contains that action again. Planning makes no decisions of its own, and changes nothing.
//!
//! ```text
//! image published ─► Diff::between ─► plan_changed ─► [Action] ─► done, one by one, each recorded in Local
//!          periodically, and after a failure ─► plan ─┘
//! ```
//!
//! # The order of actions
//!
//! 1. unload the coordinators whose partitions are led elsewhere, before this broker directs
//!    clients to the new coordinators;
//! 2. remove data that no longer belongs here, so that the directories are free for topics that
//!    were recreated;
//! 3. apply configurations, before a leader accepts records under the old ones;
//! 4. create logs, follow partitions, and then lead partitions;
//! 5. load the coordinators whose partitions are now led here.
//!
//! # Data that is never deleted
//!
//! Data that was found at startup and is not in the image is *set aside*, not deleted: if the
//! metadata of a broker is lost or replaced, its records must not be lost with it (KIP-858 does the
//! same).

mod action;
mod local;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, TopicName, TopicPartition};

use crate::metadata::{ConfigResource, ConfigValues, Diff, Image, Partition, Topic, TopicDiff};
use crate::partition::Leadership;

pub use action::{Action, CoordinatorKind};
pub use local::{Local, LocalPartition, LocalTopic, Origin, Role};

/// Returns all actions that broker `me` must perform to match `image`, in order.
pub fn plan(me: NodeId, local: &Local, image: &Image) -> Vec<Action> {
    let wanted = image.topics().iter().map(|topic| &topic.name);
    let names: BTreeSet<&TopicName> = local.topics.keys().chain(wanted).collect();
    let planner = Planner { me, local, image };
    planner.plan_topics(names.into_iter())
}

/// Returns the part of [`plan`] for the changes since the previous image. If `local` matched that
/// image, this is the whole plan. The cost depends on the changes only.
pub fn plan_changed(me: NodeId, local: &Local, image: &Image, diff: &Diff) -> Vec<Action> {
    let name = |diff: &TopicDiff| match diff {
        TopicDiff::Added { name, .. }
        | TopicDiff::Removed { name, .. }
        | TopicDiff::Changed { name, .. } => name.clone(),
    };
    let changed = diff.topics.iter().map(name);
    let configured = diff.configs.iter().filter_map(ConfigResource::as_topic);
    let names: BTreeSet<TopicName> = changed.chain(configured).collect();
    let planner = Planner { me, local, image };
    planner.plan_topics(names.iter())
}

struct Planner<'a> {
    me: NodeId,
    local: &'a Local,
    image: &'a Image,
}

impl Planner<'_> {
    fn plan_topics<'n>(&self, names: impl Iterator<Item = &'n TopicName>) -> Vec<Action> {
        let mut actions = Vec::new();
        self.plan_broker(&mut actions);
        for name in names {
            let local = self.local.topics.get(name);
            match self.image.topic(name) {
                None => self.plan_deleted_topic(name, local, &mut actions),
                Some(topic) => self.plan_topic(topic, local, &mut actions),
            }
            self.plan_coordinators(name, &mut actions);
        }
        // The sort is stable: within a rank, the order is by topic and partition.
        actions.sort_by_key(Action::rank);
        actions
    }

    fn plan_broker(&self, actions: &mut Vec<Action>) {
        let configs = self.image.configs();
        let values = |resource| configs.of(&resource).cloned().unwrap_or_default();
        let all = values(ConfigResource::all_brokers());
        let own = values(ConfigResource::broker(self.me));
        if all != self.local.all_brokers_config || own != self.local.broker_config {
            actions.push(Action::ConfigureBroker { all, own });
        }
    }

    fn plan_deleted_topic(
        &self,
        name: &TopicName,
        local: Option<&LocalTopic>,
        actions: &mut Vec<Action>,
    ) {
        let Some(local) = local else { return };
        for (index, partition) in local.partitions.iter() {
            actions.push(removal(name, *index, partition));
        }
    }

    fn plan_topic(&self, topic: &Topic, local: Option<&LocalTopic>, actions: &mut Vec<Action>) {
        for (index, partition) in topic.numbered() {
            if partition.replicas.contains(&self.me) {
                let existing = local.and_then(|local| local.partitions.get(&index));
                self.plan_partition(topic, index, partition, existing, actions);
            }
        }
        if let Some(local) = local {
            for (index, existing) in local.partitions.iter() {
                // A log with another topic id belongs to a deleted topic of the same name.
                let is_same_topic = existing.topic_id == topic.id;
                let is_assigned = topic
                    .partition(*index)
                    .is_some_and(|partition| partition.replicas.contains(&self.me));
                if !is_same_topic || !is_assigned {
                    actions.push(removal(&topic.name, *index, existing));
                }
            }
        }
        self.plan_config(topic, local, actions);
    }

    fn plan_config(&self, topic: &Topic, local: Option<&LocalTopic>, actions: &mut Vec<Action>) {
        if !topic.partitions.iter().any(|partition| partition.replicas.contains(&self.me)) {
            return;
        }
        let wanted = self.image.configs().of_topic(&topic.name).cloned().unwrap_or_default();
        // If the topic was recreated, the old topic's configuration is removed with its partitions.
        let is_same_topic = |local: &LocalTopic| {
            local.partitions.iter().all(|(_, partition)| partition.topic_id == topic.id)
        };
        let current: Arc<ConfigValues> = match local {
            Some(local) if is_same_topic(local) => Arc::clone(&local.config),
            _ => Arc::default(),
        };
        if current != wanted {
            actions.push(Action::Configure { topic: topic.name.clone(), values: wanted });
        }
    }

    /// Plans a partition that has a replica on this broker.
    fn plan_partition(
        &self,
        topic: &Topic,
        index: PartitionIndex,
        wanted: &Partition,
        existing: Option<&LocalPartition>,
        actions: &mut Vec<Action>,
    ) {
        let partition = TopicPartition { topic: topic.name.clone(), partition: index };
        let existing = existing.filter(|existing| existing.topic_id == topic.id);
        if existing.is_none() {
            actions.push(Action::Create { partition: partition.clone(), topic_id: topic.id });
        }
        let role = role(self.me, wanted);
        if existing.is_some_and(|existing| existing.role == role) {
            return;
        }
        actions.push(match role {
            Role::Leader { epoch, partition_epoch } => {
                let leadership = Leadership {
                    me: self.me,
                    epoch,
                    partition_epoch,
                    assigned: wanted.replicas.to_vec(),
                    original_replica_count: wanted.original_replica_count(),
                    in_sync: wanted.isr.to_vec(),
                    eligible: wanted.eligible.to_vec(),
                };
                Action::Lead { partition, leadership }
            }
            Role::Follower { leader, epoch } => Action::Follow { partition, leader, epoch },
            Role::Idle { epoch } => Action::Suspend { partition, epoch },
        });
    }

    /// Plans the coordinators whose state is stored in this topic, if there are any.
    fn plan_coordinators(&self, name: &TopicName, actions: &mut Vec<Action>) {
        let Some(kind) = CoordinatorKind::of_topic(name) else {
            return;
        };
        let leads = |index| {
            let partition = self.image.partition(name, index)?;
            (partition.leader == Some(self.me)).then_some(partition.leader_epoch)
        };
        // A coordinator is valid for one leader epoch: another broker may have written in between.
        for (index, epoch) in self.local.coordinators(kind) {
            if leads(index) != Some(epoch) {
                actions.push(Action::UnloadCoordinator { kind, partition: index });
            }
        }
        let topic = self.image.topic(name);
        for (index, partition) in topic.iter().flat_map(|topic| topic.numbered()) {
            let epoch = partition.leader_epoch;
            let loaded = self.local.coordinator(kind, index);
            if partition.leader == Some(self.me) && loaded != Some(epoch) {
                actions.push(Action::LoadCoordinator { kind, partition: index, epoch });
            }
        }
    }
}

/// Returns the role of broker `me` for a partition of which it has a replica.
fn role(me: NodeId, partition: &Partition) -> Role {
    let epoch: LeaderEpoch = partition.leader_epoch;
    match partition.leader {
        Some(leader) if leader == me => {
            Role::Leader { epoch, partition_epoch: partition.partition_epoch }
        }
        Some(leader) => Role::Follower { leader, epoch },
        None => Role::Idle { epoch },
    }
}

/// Returns the action for a local partition that the image does not assign to this broker. It is
/// deleted only if an earlier image has assigned it, which shows that the metadata knew of it.
fn removal(topic: &TopicName, index: PartitionIndex, local: &LocalPartition) -> Action {
    let partition = TopicPartition { topic: topic.clone(), partition: index };
    let topic_id = local.topic_id;
    match local.origin {
        Origin::Assigned => Action::Delete { partition, topic_id },
        Origin::Found => Action::SetAside { partition, topic_id },
    }
}
