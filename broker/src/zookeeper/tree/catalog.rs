//! The catalog: the cluster's metadata, in the nodes and JSON documents in which Kafka kept it in
//! ZooKeeper.

use engine::metadata::{Image, Partition, Topic};
use protocol::ids::{NodeId, PartitionIndex};
use protocol::zookeeper::{Event, EventKind};
use serde_json::{Map, Value, json};

use super::LOG_TOPIC;
use super::path::{self, Area, METADATA};
use super::view::View;
use super::watches::{Watch, WatchKind};

/// The nodes of one image.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Catalog<'a> {
    pub(crate) image: &'a Image,
    /// The name of the listener whose addresses clients get.
    pub(crate) listener: &'a str,
}

impl Catalog<'_> {
    /// Returns the node with these names in its path.
    pub(crate) fn view(&self, names: &[&str]) -> Option<View> {
        Some(match *names {
            [] => View::parent(METADATA),
            ["admin"] => {
                let moving = self.reassignments().map(|_| "reassign_partitions");
                View::parent(["delete_topics"].into_iter().chain(moving))
            }
            ["admin", "reassign_partitions"] => View::leaf(&self.reassignments()?),
            ["admin", "delete_topics"] | ["config", "changes"] => View::default(),
            ["brokers"] => View::parent(["ids", "topics"]),
            ["brokers", "ids"] => View::parent(self.brokers().map(NodeId::get)),
            ["brokers", "ids", id] => View::leaf(&self.broker(NodeId(number(id)?))?),
            ["brokers" | "config", "topics"] => View::parent(self.topics().map(|one| &one.name)),
            ["brokers", "topics", name, ref below @ ..] => topic_view(self.topic(name)?, below)?,
            ["cluster"] => View::parent(["id"]),
            ["cluster", "id"] => {
                View::leaf(&json!({"version": "1", "id": self.image.cluster_id()}))
            }
            ["config"] => View::parent(["changes", "topics"]),
            ["config", "topics", name] => View::leaf(&self.config(self.topic(name)?)),
            // As in Metadata responses, the controller is a broker that forwards requests to the
            // real one.
            ["controller"] => {
                let id = self.brokers().next()?.get();
                View::leaf(&json!({"version": 1, "brokerid": id, "timestamp": "0"}))
            }
            ["controller_epoch"] => View::leaf(&1),
            _ => return None,
        })
    }

    /// Returns whether a node exists. Unlike [`Self::view`], it does not list topics or partitions.
    pub(crate) fn contains(&self, names: &[&str]) -> bool {
        match *names {
            ["admin"] | ["brokers" | "config", "topics"] => true,
            ["brokers", "topics", name] | ["brokers", "topics", name, "partitions"] => {
                self.topic(name).is_some()
            }
            _ => self.view(names).is_some(),
        }
    }

    /// Returns the event for a watch, if its node differs in a newer catalog.
    pub(crate) fn change(&self, newer: &Self, watch: &Watch) -> Option<Event> {
        let names = path::names(&watch.path);
        if Area::of(&names) != Area::Metadata {
            return None;
        }
        let kind = match (self.view(&names), newer.view(&names), watch.kind) {
            (None, Some(_), _) => EventKind::Created,
            (Some(_), None, _) => EventKind::Deleted,
            (Some(old), Some(new), WatchKind::Data) if old.data != new.data => {
                EventKind::DataChanged
            }
            (Some(old), Some(new), WatchKind::Children) if old.children != new.children => {
                EventKind::ChildrenChanged
            }
            _ => return None,
        };
        Some(Event { kind, path: watch.path.clone() })
    }

    /// Returns all topics except the log, which consumers with a wildcard must not read.
    fn topics(&self) -> impl Iterator<Item = &Topic> {
        let topics = self.image.topics().iter().map(|topic| &**topic);
        topics.filter(|topic| topic.name.as_str() != LOG_TOPIC)
    }

    fn topic(&self, name: &str) -> Option<&Topic> {
        self.image.topic(name).filter(|_| name != LOG_TOPIC).map(|topic| &**topic)
    }

    fn brokers(&self) -> impl Iterator<Item = NodeId> {
        let active = self.image.brokers().active();
        active.filter(|broker| broker.endpoint(self.listener).is_some()).map(|broker| broker.id)
    }

    /// Returns a broker's registration. Kafka 0.8 reads `host` and `port`, and later releases read
    /// `endpoints`.
    fn broker(&self, id: NodeId) -> Option<Value> {
        let brokers = self.image.brokers();
        let broker = brokers.get(id).filter(|_| brokers.is_active(id))?;
        let endpoint = broker.endpoint(self.listener)?;
        let host = &*endpoint.host;
        let port = endpoint.port;
        let authority = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        let endpoints = [format!("PLAINTEXT://{authority}:{port}")];
        let mut document = json!({
            "version": 3, "host": host, "port": port, "endpoints": endpoints, "jmx_port": -1, "timestamp": "0",
        });
        if let Some(rack) = broker.rack.as_deref() {
            document["rack"] = rack.into();
        }
        Some(document)
    }

    fn config(&self, topic: &Topic) -> Value {
        let values = self.image.configs().of_topic(&topic.name);
        let values = values.into_iter().flat_map(|values| values.iter());
        let config: Map<String, Value> =
            values.map(|(key, value)| (key.to_string(), Value::from(&**value))).collect();
        json!({"version": 1, "config": config})
    }

    /// Returns the reassignments in progress with their target replicas, or `None` if there are
    /// none.
    fn reassignments(&self) -> Option<Value> {
        let mut moves = Vec::new();
        for topic in self.topics() {
            for (index, partition) in
                topic.numbered().filter(|(_, one)| !one.reassignment.is_none())
            {
                let mut target = ids(&partition.replicas);
                target.retain(|id| !partition.reassignment.removing.contains(&NodeId(*id)));
                let name = topic.name.as_str();
                moves.push(json!({"topic": name, "partition": index.get(), "replicas": target}));
            }
        }
        (!moves.is_empty()).then(|| json!({"version": 1, "partitions": moves}))
    }
}

/// Returns the node of a topic, or a node below it.
fn topic_view(topic: &Topic, below: &[&str]) -> Option<View> {
    let partition = |index: &str| topic.partition(PartitionIndex(number(index)?));
    match *below {
        [] => {
            let mut partitions = Map::new();
            for (index, partition) in topic.numbered() {
                partitions.insert(index.get().to_string(), json!(ids(&partition.replicas)));
            }
            let id = topic.id.to_string();
            let assignment =
                View::leaf(&json!({"version": 1, "topic_id": id, "partitions": partitions}));
            Some(View { data: assignment.data, ..View::parent(["partitions"]) })
        }
        ["partitions"] => Some(View::parent(0..topic.partitions.len())),
        ["partitions", index] => partition(index).map(|_| View::parent(["state"])),
        ["partitions", index, "state"] => partition(index).map(|one| View::leaf(&state(one))),
        _ => None,
    }
}

fn state(partition: &Partition) -> Value {
    let leader = partition.leader.map_or(-1, NodeId::get);
    let epoch = partition.leader_epoch.get();
    let isr = ids(&partition.isr);
    json!({"version": 1, "controller_epoch": 1, "leader": leader, "leader_epoch": epoch, "isr": isr})
}

fn ids(brokers: &[NodeId]) -> Vec<i32> {
    brokers.iter().map(|id| id.get()).collect()
}

/// Parses the name of a broker's or a partition's node. Other spellings of the number, such as
/// `01`, are not nodes.
pub(crate) fn number(name: &str) -> Option<i32> {
    name.parse::<i32>().ok().filter(|number| *number >= 0 && number.to_string() == name)
}
