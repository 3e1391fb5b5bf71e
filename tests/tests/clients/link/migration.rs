//! The fixture of the link tests: a Kafka cluster, a Sapwood cluster, and a link between them.

use std::time::Duration;

use sapwood_tests::peers::KafkaCluster;
use sapwood_tests::process::{Cluster, CmdOutput, run_sapwood, wait};
use serde_json::Value;

pub(super) const LIMIT: Duration = Duration::from_secs(180);
pub(super) const TOPIC: &str = "orders";
/// The format of a record with everything that a link preserves.
const WITH_EPOCH: &str = "%p:%o:%e:%T:%k:%v\\n";

/// Two clusters. The link is named `kafka`.
pub(super) struct Migration {
    pub(super) kafka: KafkaCluster,
    pub(super) sapwood: Cluster,
    /// The bootstrap addresses of Kafka.
    pub(super) source: String,
    /// The bootstrap addresses of Sapwood.
    pub(super) target: String,
}

impl Migration {
    /// Starts this many brokers of Kafka and three of Sapwood, and links a topic with three
    /// partitions.
    pub(super) fn start(release: &str, brokers: usize) -> Self {
        let kafka = KafkaCluster::start(release, brokers).expect("Apache Kafka");
        let migration = Self::between(kafka, Cluster::start(3).expect("Sapwood"));
        migration.link(&format!("--source {} --replicas 3", migration.source));
        migration
    }

    /// Takes two running clusters, and creates the topic in Kafka.
    pub(super) fn between(kafka: KafkaCluster, sapwood: Cluster) -> Self {
        let source = kafka.bootstrap();
        let target = sapwood.bootstrap();
        let migration = Self { kafka, sapwood, source, target };
        // Kafka accepts a request for the default replication factor only since 2.4.
        let replicas = migration.kafka.properties(1).get("default.replication.factor");
        migration.on_source(&format!("topic create {TOPIC} -p 3 -r {replicas}"));
        migration
    }

    /// Creates the link with these flags, and waits until it has created the topic.
    pub(super) fn link(&self, flags: &str) {
        self.on_target(&format!("link create kafka {flags}"));
        await_output(&self.target, "topic list", TOPIC);
    }

    /// Runs a command against Kafka. It must succeed.
    pub(super) fn on_source(&self, words: &str) -> String {
        run_sapwood(&self.source, words).unwrap_or_else(|error| panic!("{error:#}"))
    }

    /// Runs a command against Sapwood. It must succeed.
    pub(super) fn on_target(&self, words: &str) -> String {
        run_sapwood(&self.target, words).unwrap_or_else(|error| panic!("{error:#}"))
    }

    /// Runs `switch`, which may be followed by flags, as soon as its checks pass. It must succeed.
    pub(super) fn switch(&self, verb: &str) {
        let started = wait::now();
        let switched = output(&self.target, &format!("link {verb} kafka --wait 3m"));
        println!("{verb} took {:?}\n{}", wait::now() - started, switched.err);
        assert_eq!(switched.code, Some(0), "{}", switched.out);
    }

    /// Waits until both clusters have the same records at the same offsets, and returns them.
    pub(super) fn await_same_records(&self) -> Vec<String> {
        let same = wait::until_slowly("the same records in both clusters", LIMIT, || {
            let original = records(&self.source, WITH_EPOCH)?;
            (records(&self.target, WITH_EPOCH)? == original).then_some(original)
        });
        same.unwrap_or_else(|timeout| {
            panic!("{timeout}\n{}", self.on_target("link describe kafka"))
        })
    }
}

/// Returns the sorted records of the topic, or `None` if it is unavailable.
pub(super) fn records(bootstrap: &str, format: &str) -> Option<Vec<String>> {
    let read = format!("topic consume {TOPIC} -o start -e -q --read-committed -f {format}");
    let mut lines: Vec<String> =
        run_sapwood(bootstrap, &read).ok()?.lines().map(Into::into).collect();
    lines.sort();
    Some(lines)
}

/// Waits until a command succeeds and prints `text`.
pub(super) fn await_output(bootstrap: &str, words: &str, text: &str) {
    let mut last = None;
    let printed = wait::until_slowly(&format!("{text:?} from `{words}`"), LIMIT, || {
        let output = last.insert(output(bootstrap, words));
        (output.code == Some(0) && output.out.contains(text)).then_some(())
    });
    printed.unwrap_or_else(|timeout| panic!("{timeout}\n{last:#?}"));
}

/// Runs a command that may fail.
pub(super) fn output(bootstrap: &str, words: &str) -> CmdOutput {
    let words: Vec<&str> = words.split(' ').chain(["-b", bootstrap]).collect();
    CmdOutput::by_sapwood(&words).expect("sapwood runs")
}

/// Returns the JSON output of a command, or `None` if it fails.
pub(super) fn json(bootstrap: &str, words: &str) -> Option<Value> {
    let printed = run_sapwood(bootstrap, &format!("{words} -o json")).ok()?;
    Some(serde_json::from_str(&printed).expect("JSON"))
}

/// Waits until every partition of the topic has this many in-sync replicas, and returns the leader
/// of the first partition.
pub(super) fn await_leader(bootstrap: &str, in_sync: usize) -> usize {
    let leader = wait::until_slowly(&format!("{in_sync} in-sync replicas"), LIMIT, || {
        let topic = json(bootstrap, &format!("topic describe {TOPIC} --timeout 5s"))?;
        let partitions = topic[0]["partitions"].as_array()?;
        let is_ready =
            |one: &Value| one["in_sync_replicas"].as_array().map(Vec::len) == Some(in_sync);
        partitions.first()?["leader"].as_u64().filter(|_| partitions.iter().all(is_ready))
    });
    usize::try_from(leader.expect("in time")).expect("a node id")
}
