//! The writes with which Kafka's old tools administer a cluster. Each becomes a request to the
//! controller, and is answered after it.

use std::collections::BTreeMap;

use client::admin::{Admin, ConfigChange, Election, NewTopic, Resource};
use protocol::ErrorCode;
use protocol::ids::{NodeId, PartitionIndex, TopicName, TopicPartition};
use protocol::zookeeper::Code;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::service::{all, failure};
use crate::zookeeper::tree::{Failure, LOG_TOPIC};

/// The maximum size of the settings of a new topic, which a connection keeps in memory.
const CONFIG_BYTES_MAX: usize = 16 << 10;

/// The settings of a topic that does not exist yet. Tools write them first, and the topic's
/// partitions next.
#[derive(Debug)]
pub(super) struct NewTopicConfig {
    topic: String,
    config: BTreeMap<String, String>,
}

/// The document in `/config/topics/TOPIC`.
#[derive(Deserialize)]
struct ConfigDocument {
    config: BTreeMap<String, String>,
}

/// The document in `/brokers/topics/TOPIC`: the replicas of each partition.
#[derive(Deserialize)]
struct AssignmentDocument {
    partitions: BTreeMap<usize, Vec<i32>>,
}

/// The document in `/admin/reassign_partitions` and `/admin/preferred_replica_election`.
#[derive(Deserialize)]
struct PlanDocument {
    partitions: Vec<PlannedPartition>,
}

#[derive(Deserialize)]
struct PlannedPartition {
    topic: String,
    partition: i32,
    #[serde(default)]
    replicas: Vec<i32>,
}

/// Creates a node that does not exist.
pub(super) async fn create(
    admin: &Admin,
    names: &[&str],
    data: &[u8],
    new_topic: &mut Option<NewTopicConfig>,
) -> Result<(), Failure> {
    let done = match *names {
        ["config", "topics", _] if data.len() > CONFIG_BYTES_MAX => {
            let reason =
                format!("the settings of a topic may have at most {CONFIG_BYTES_MAX} bytes");
            return Err(Failure::invalid(reason));
        }
        ["config", "topics", topic] => {
            let ConfigDocument { config } = parse(data)?;
            *new_topic = Some(NewTopicConfig { topic: topic.to_owned(), config });
            Ok(())
        }
        ["brokers", "topics", name] => {
            // Without this check, a tool that reconnects between its two writes would create a
            // topic without its settings.
            let Some(new) = new_topic.take().filter(|new| new.topic == name) else {
                let reason = format!("create /config/topics/{name} first, on the same connection");
                return Err(Failure::invalid(reason));
            };
            let assignment = assignment(data)?;
            let configs = new.config.into_iter().collect();
            let topics = [NewTopic { assignment, configs, ..NewTopic::new(topic(name)?.as_str()) }];
            admin.create_topics(&topics, false).await.and_then(all)
        }
        // This node told Kafka's brokers to read a changed setting, which has already taken effect
        // here.
        ["config", "changes", _] => Ok(()),
        ["admin", "delete_topics", name] => {
            admin.delete_topics(&[topic(name)?]).await.and_then(all)
        }
        ["admin", "reassign_partitions"] => admin.reassign(&plan(data)?).await,
        ["admin", "preferred_replica_election"] => {
            let partitions: Vec<_> =
                plan(data)?.into_iter().map(|(topic_partition, _)| topic_partition).collect();
            let elected =
                admin.elect_leaders(Election::Preferred, Some(partitions.as_slice())).await;
            let mut errors = elected.map_err(failure)?.into_iter().filter_map(|(_, one)| one.err());
            errors
                .find(|partition| {
                    partition.code() != Some(ErrorCode::ElectionNotNeeded)
                        && !Election::is_pending(partition)
                })
                .map_or(Ok(()), Err)
        }
        _ => return Err(read_only(names)),
    };
    done.map_err(failure)
}

/// Replaces the document `current` of a node with `data`.
pub(super) async fn update(
    admin: &Admin,
    names: &[&str],
    current: &[u8],
    data: &[u8],
) -> Result<(), Failure> {
    let done = match *names {
        ["config", "topics", name] => {
            let changes = config_changes(parse(current)?, parse(data)?);
            admin.alter_configs(&Resource::Topic(name.to_owned()), &changes, false).await
        }
        ["brokers", "topics", name] => {
            let current = assignment(current)?;
            let wanted = assignment(data)?;
            let Some(added) = wanted.strip_prefix(current.as_slice()) else {
                let reason = "partitions can only be added. Use a reassignment to move replicas";
                return Err(Failure::invalid(reason));
            };
            if added.is_empty() {
                return Ok(());
            }
            let count = i32::try_from(wanted.len()).unwrap_or(i32::MAX);
            admin.create_partitions_at(&topic(name)?, count, Some(added)).await
        }
        _ => return Err(read_only(names)),
    };
    done.map_err(failure)
}

/// Refuses a change that has no meaning in Kafka's APIs.
pub(super) fn read_only(names: &[&str]) -> Failure {
    Failure::Refused(Code::NoAuth, format!("/{} cannot be changed in this way", names.join("/")))
}

fn config_changes(current: ConfigDocument, wanted: ConfigDocument) -> Vec<(String, ConfigChange)> {
    let mut changes: BTreeMap<_, _> =
        current.config.into_keys().map(|key| (key, ConfigChange::Delete)).collect();
    changes.extend(wanted.config.into_iter().map(|(key, value)| (key, ConfigChange::Set(value))));
    changes.into_iter().collect()
}

fn assignment(data: &[u8]) -> Result<Vec<Vec<NodeId>>, Failure> {
    let AssignmentDocument { partitions } = parse(data)?;
    if partitions.is_empty() || !partitions.keys().copied().eq(0..partitions.len()) {
        return Err(Failure::invalid("the partitions must be numbered from 0, without gaps"));
    }
    Ok(partitions.into_values().map(brokers).collect())
}

fn plan(data: &[u8]) -> Result<Vec<(TopicPartition, Vec<NodeId>)>, Failure> {
    let PlanDocument { partitions } = parse(data)?;
    let mut plan = Vec::new();
    for one in partitions {
        let topic = topic(&one.topic)?;
        let partition = PartitionIndex(one.partition);
        plan.push((TopicPartition { topic, partition }, brokers(one.replicas)));
    }
    Ok(plan)
}

fn brokers(ids: Vec<i32>) -> Vec<NodeId> {
    ids.into_iter().map(NodeId).collect()
}

fn topic(name: &str) -> Result<TopicName, Failure> {
    if name == LOG_TOPIC {
        return Err(Failure::invalid(format!("{LOG_TOPIC} is reserved for the ZooKeeper service")));
    }
    TopicName::new(name).map_err(|error| Failure::invalid(error.to_string()))
}

fn parse<T: DeserializeOwned>(data: &[u8]) -> Result<T, Failure> {
    // The parser's message is left out, because it may quote the whole document.
    serde_json::from_slice(data).map_err(|error| {
        let line = error.line();
        let column = error.column();
        Failure::invalid(format!(
            "the data is not in Kafka's JSON format, at line {line}, column {column}"
        ))
    })
}
