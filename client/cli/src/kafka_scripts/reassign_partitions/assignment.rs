//! Assignments: JSON files that list the replicas of partitions, and optionally their log
//! directories.

use std::collections::BTreeMap;
use std::fmt;

use protocol::ids::{NodeId, TopicPartition};
use serde_json::{Value, json};

use crate::kafka_scripts::java::join;
use crate::kafka_scripts::{JavaException, broker_ids, duplicates, json, partition_hash};

/// The only version of the file format.
const VERSION: i32 = 1;
/// The placeholder for a directory that the broker chooses.
const ANY: &str = "any";

/// The replicas of each partition, beginning with the preferred leader.
pub(super) type Replicas = BTreeMap<TopicPartition, Vec<NodeId>>;

/// A replica of a partition on a broker.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Replica {
    pub(super) broker: NodeId,
    pub(super) partition: TopicPartition,
}

impl fmt::Display for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.partition, self.broker)
    }
}

/// The content of a file.
#[derive(Debug, Default)]
pub(super) struct Assignment {
    /// The partitions in the order of the file, possibly with duplicates.
    partitions: Vec<(TopicPartition, Vec<NodeId>)>,
    /// The log directory of each replica for which the file specifies one.
    pub(super) log_dirs: BTreeMap<Replica, String>,
}

impl Assignment {
    /// Parses a file.
    pub(super) fn read(text: &str) -> Result<Self, JavaException> {
        let file: Value =
            serde_json::from_str(text).map_err(|error| invalid_input(error.to_string()))?;
        let mut assignment = Self::default();
        for partition in entries(&file, "partitions")? {
            assignment.add(partition)?;
        }
        Ok(assignment)
    }

    fn add(&mut self, entry: &Value) -> Result<(), JavaException> {
        let id = json::partition(entry)?;
        let broker = |id: &Value| json::integer(id).map(NodeId);
        let replicas = json::list(json::field(entry, "replicas")?, broker)?;
        if let Some(log_dirs) = json::optional(entry, "log_dirs")? {
            let log_dirs = json::list(log_dirs, json::text)?;
            if log_dirs.len() != replicas.len() {
                return Err(failed(format!(
                    "Size of replicas list {} is different from size of log dirs list [{}] for partition {id}",
                    broker_ids::bracketed(&replicas),
                    log_dirs.join(", "),
                )));
            }
            let named = replicas.iter().zip(log_dirs).filter(|(_, log_dir)| log_dir != ANY);
            let named = named.map(|(broker, log_dir)| {
                (Replica { broker: *broker, partition: id.clone() }, log_dir)
            });
            self.log_dirs.extend(named);
        }
        self.partitions.push((id, replicas));
        Ok(())
    }

    /// Returns the replicas of each partition. For duplicates, the last entry wins.
    pub(super) fn replicas(&self) -> Replicas {
        self.partitions.iter().cloned().collect()
    }

    /// Like [`Assignment::replicas`], but fails if the assignment is invalid.
    pub(super) fn validated(&self) -> Result<Replicas, JavaException> {
        if self.partitions.is_empty() {
            return Err(failed("Partition reassignment list cannot be empty"));
        }
        if self.partitions.iter().any(|(_, replicas)| replicas.is_empty()) {
            return Err(failed("Partition replica list cannot be empty"));
        }
        let ids: Vec<TopicPartition> = self.partitions.iter().map(|(id, _)| id.clone()).collect();
        let repeated = duplicates(&ids, partition_hash);
        if !repeated.is_empty() {
            let repeated = join(&repeated, ",");
            let what = "Partition reassignment contains duplicate topic partitions";
            return Err(failed(format!("{what}: {repeated}")));
        }
        let repeated = self.partitions.iter().filter_map(|(id, replicas)| {
            let repeated = duplicates(replicas, broker_ids::hash);
            let message =
                || format!("{id} contains multiple entries for {}", broker_ids::joined(&repeated));
            (!repeated.is_empty()).then(message)
        });
        let repeated: Vec<String> = repeated.collect();
        if repeated.is_empty() {
            Ok(self.replicas())
        } else {
            Err(failed(format!(
                "Partition replica lists may not contain duplicate entries: {}",
                repeated.join(". ")
            )))
        }
    }
}

/// Parses the topics in a file for `--generate`.
pub(super) fn topics(text: &str) -> Result<Vec<String>, JavaException> {
    let file: Value = serde_json::from_str(text)
        .map_err(|_| invalid_input("The input string is not a valid JSON"))?;
    let topic = |entry: &Value| json::text(json::field(entry, "topic")?);
    entries(&file, "topics")?.iter().map(topic).collect()
}

/// Returns the elements of the array field `name`, or an empty slice if the field is missing.
fn entries<'a>(file: &'a Value, name: &str) -> Result<&'a [Value], JavaException> {
    let version = json::optional(file, "version")?.map_or(Ok(VERSION), json::integer)?;
    if version != VERSION {
        return Err(invalid_input(format!("Not supported version field value {version}")));
    }
    json::optional(file, name)?.map_or(Ok(&[]), json::array)
}

/// Formats an assignment as JSON.
pub(super) fn to_json(replicas: &Replicas, log_dirs: &BTreeMap<Replica, String>) -> Value {
    let entry = |(id, replicas): (&TopicPartition, &Vec<NodeId>)| {
        let log_dir = |broker: &NodeId| {
            let replica = Replica { broker: *broker, partition: id.clone() };
            log_dirs.get(&replica).map_or(ANY, String::as_str)
        };
        json!({
            "topic": id.topic.as_str(),
            "partition": id.partition.get(),
            "replicas": replicas.iter().map(|broker| broker.get()).collect::<Vec<_>>(),
            "log_dirs": replicas.iter().map(log_dir).collect::<Vec<_>>(),
        })
    };
    json!({"version": VERSION, "partitions": replicas.iter().map(entry).collect::<Vec<_>>()})
}

/// Creates the exception for a request that cannot be carried out.
pub(super) fn failed(message: impl Into<String>) -> JavaException {
    JavaException::new("org.apache.kafka.tools.AdminCommandFailedException", message)
}

/// Creates the exception for invalid input.
pub(super) fn invalid_input(message: impl Into<String>) -> JavaException {
    JavaException::new("org.apache.kafka.tools.AdminOperationException", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assignments_round_trip() {
        let text = r#"{"version":1,"partitions":[{"topic":"a","partition":0,"replicas":[2,1],"log_dirs":["any","/d"]},{"topic":"a","partition":10,"replicas":[1],"log_dirs":["any"]}]}"#;
        let read = Assignment::read(text).expect("it is valid");
        assert_eq!(to_json(&read.replicas(), &read.log_dirs).to_string(), text);
        let replica = read.log_dirs.keys().next().expect("one directory is named");
        assert_eq!(replica.to_string(), "a-0-1");
    }

    #[test]
    fn invalid_assignments_are_rejected() {
        let refusal = |partitions: &str| {
            let text = format!("{{\"partitions\":[{partitions}]}}");
            let refused = Assignment::read(&text).and_then(|read| read.validated());
            refused.expect_err("it is wrong").message().to_owned()
        };
        let one = r#"{"topic":"a","partition":0,"replicas":[1,2,2,1]}"#;
        let repeated = "Partition replica lists may not contain duplicate entries: a-0 contains multiple entries for 1,2";
        assert_eq!(refusal(one), repeated);
        assert!(refusal("").ends_with("list cannot be empty"));
        assert!(refusal(&format!("{one},{one}")).ends_with("duplicate topic partitions: a-0"));
    }
}
