//! Changes: the differences between two images of the metadata, in an operator's terms.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::{Target, alter};
use engine::metadata::{
    Broker, ConfigResource, ConfigValues, Diff, Image, Partition, ResourceKind, TopicDiff,
};
use protocol::ids::{TopicName, TopicPartition};
use serde::{Deserialize, Serialize};

/// The maximum number of characters that are kept of a configuration value.
const VALUE_CHARS_MAX: usize = 120;

/// A change in the cluster. Brokers exchange it as JSON, so it has plain node ids and topic names.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum Change {
    Broker(i32, BrokerChange),
    /// This node has a new active controller, or has none.
    Controller(Option<i32>),
    TopicCreated {
        name: String,
        partitions: usize,
        replicas: usize,
    },
    TopicDeleted(String),
    TopicUndeleted(String),
    /// A topic has grown to this number of partitions.
    PartitionsAdded(String, usize),
    /// The keys have these new values; `None` if they were reset.
    Configured(ConfigResource, Vec<(Arc<str>, Option<String>)>),
    /// The same change has happened to several partitions.
    Partitions(PartitionChange),
}

/// A change to a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum BrokerChange {
    Joined,
    Restarted,
    Stopping,
    Fenced,
    Unfenced,
    ReadOnly,
    Writable,
    Removed,
}

/// A change to a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) enum PartitionChange {
    MoveBegan,
    /// Another broker has taken over from this leader.
    LeaderMoved(i32),
    LeaderLost,
    /// The partition has a leader again.
    LeaderElected,
    LeftIsr(i32),
    JoinedIsr(i32),
    MoveEnded,
}

/// The changes between two images.
#[derive(Debug, Default)]
pub(crate) struct Changes {
    pub(crate) general: Vec<Change>,
    pub(crate) partitions: Vec<(PartitionChange, TopicPartition)>,
}

impl Changes {
    pub(crate) fn between(old: &Image, new: &Image) -> Self {
        let diff = Diff::between(old, new);
        let mut changes = Self::default();
        for id in &diff.brokers {
            let found = of_broker(old.brokers().get(*id), new.brokers().get(*id));
            changes
                .general
                .extend(found.into_iter().map(|change| Change::Broker(id.get(), change)));
        }
        for topic in diff.topics.iter() {
            changes.add_topic(topic, old, new);
        }
        // The configuration that comes or goes with a topic is not a change of its own.
        let id = |image: &Image, name: &TopicName| image.topic(name).map(|topic| topic.id);
        let is_same_topic = |name: TopicName| id(old, &name) == id(new, &name);
        let remaining =
            diff.configs.iter().filter(|changed| changed.as_topic().is_none_or(is_same_topic));
        changes.general.extend(remaining.map(|resource| configured(resource, old, new)));
        changes
    }

    fn add_topic(&mut self, diff: &TopicDiff, old: &Image, new: &Image) {
        match diff {
            TopicDiff::Removed { name, .. } => {
                self.general.push(Change::TopicDeleted(name.to_string()))
            }
            TopicDiff::Added { name, id } if old.trash().get(*id).is_some() => {
                self.general.push(Change::TopicUndeleted(name.to_string()))
            }
            TopicDiff::Added { name, .. } => {
                self.general.extend(new.topic(name).map(|topic| Change::TopicCreated {
                    name: name.to_string(),
                    partitions: topic.partitions.len(),
                    replicas: topic.replication_factor(),
                }));
            }
            TopicDiff::Changed { name, partitions, .. } => {
                let (Some(was), Some(is)) = (old.topic(name), new.topic(name)) else { return };
                if is.partitions.len() > was.partitions.len() {
                    self.general
                        .push(Change::PartitionsAdded(name.to_string(), is.partitions.len()));
                }
                for index in partitions {
                    let Some((was, is)) = was.partition(*index).zip(is.partition(*index)) else {
                        continue;
                    };
                    let id = TopicPartition { topic: name.clone(), partition: *index };
                    self.partitions.extend(of_partition(was, is).map(|one| (one, id.clone())));
                }
            }
        }
    }
}

fn of_broker(was: Option<&Arc<Broker>>, is: Option<&Arc<Broker>>) -> Vec<BrokerChange> {
    let Some(is) = is else { return vec![BrokerChange::Removed] };
    let Some(was) = was else { return vec![BrokerChange::Joined] };
    let all = [
        (was.incarnation != is.incarnation, BrokerChange::Restarted),
        (!was.shutting_down && is.shutting_down, BrokerChange::Stopping),
        (!was.fenced && is.fenced, BrokerChange::Fenced),
        (was.fenced && !is.fenced, BrokerChange::Unfenced),
        (!was.read_only && is.read_only, BrokerChange::ReadOnly),
        (was.read_only && !is.read_only && !is.fenced, BrokerChange::Writable),
    ];
    all.into_iter().filter_map(|(has_happened, change)| has_happened.then_some(change)).collect()
}

fn of_partition(was: &Partition, is: &Partition) -> impl Iterator<Item = PartitionChange> {
    let leader = match (was.leader, is.leader) {
        (Some(from), Some(to)) if from != to => Some(PartitionChange::LeaderMoved(from.get())),
        (Some(_), None) => Some(PartitionChange::LeaderLost),
        (None, Some(_)) => Some(PartitionChange::LeaderElected),
        _ => None,
    };
    let is_moving = |partition: &Partition| !partition.reassignment.is_none();
    let moved = match (is_moving(was), is_moving(is)) {
        (false, true) => Some(PartitionChange::MoveBegan),
        (true, false) => Some(PartitionChange::MoveEnded),
        (false, false) if was.replicas != is.replicas => Some(PartitionChange::MoveEnded),
        _ => None,
    };
    // A replica that a reassignment has removed has not fallen behind.
    let left = was.isr.iter().filter(|id| !is.isr.contains(id) && is.replicas.contains(id));
    let joined = is.isr.iter().filter(|id| !was.isr.contains(id));
    let isr = left.map(|id| PartitionChange::LeftIsr(id.get()));
    isr.chain(joined.map(|id| PartitionChange::JoinedIsr(id.get()))).chain(leader).chain(moved)
}

fn configured(resource: &ConfigResource, old: &Image, new: &Image) -> Change {
    let nothing = ConfigValues::new();
    let [was, is] =
        [old, new].map(|image| image.configs().of(resource).map_or(&nothing, |values| values));
    let keys: BTreeSet<_> = was.keys().chain(is.keys()).collect();
    let changed = keys.into_iter().filter(|key| was.get(*key) != is.get(*key));
    let changed = changed.filter(|key| !config::Grant::is_key(key));
    let value = |key: &Arc<str>| is.get(key).map(|value| shown(resource.kind, key, value));
    Change::Configured(resource.clone(), changed.map(|key| (Arc::clone(key), value(key))).collect())
}

/// Returns a value for display. The value of an unknown key is hidden too, because it may be a
/// secret.
fn shown(kind: ResourceKind, key: &str, value: &str) -> String {
    let target = match kind {
        ResourceKind::Topic => Target::Topic,
        ResourceKind::Broker => Target::Broker,
        ResourceKind::Group => Target::Group,
        ResourceKind::ClientMetrics => Target::ClientMetrics,
    };
    match value.char_indices().nth(VALUE_CHARS_MAX) {
        _ if !alter::definition(target, key).is_ok_and(|definition| !definition.is_sensitive()) => {
            "[hidden]".to_owned()
        }
        Some((end, _)) => format!("{}…", &value[..end]),
        None => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_values_of_unknown_keys_are_hidden() {
        assert_eq!(shown(ResourceKind::Topic, "retention.ms", "5"), "5");
        for key in ["ssl.key.password", "listener.name.a.plain.sasl.jaas.config", "new.key"] {
            assert_eq!(shown(ResourceKind::Broker, key, "secret"), "[hidden]", "{key}");
        }
    }
}
