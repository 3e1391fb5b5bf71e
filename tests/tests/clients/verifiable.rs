//! Kafka's verifiable clients, which its own system tests use: members of the consumer protocol
//! join, leave and are killed while they read.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use sapwood_tests::peers::{Broker, apache};
use sapwood_tests::process::{Child, Cluster, Properties, wait};
use serde_json::Value;
use tempfile::TempDir;

const TOPIC: &str = "numbers";
const LIMIT: Duration = Duration::from_secs(120);

/// The programs for one broker, each with a file for its output.
struct Programs {
    bootstrap: String,
    dir: TempDir,
}

impl Programs {
    fn start(&self, name: &str, class: &str, arguments: &[&str]) -> Child {
        let tool = apache::tool(&format!("org.apache.kafka.tools.{class}"));
        let mut java: Command = tool.expect("Kafka's tools");
        java.args(["--bootstrap-server", &self.bootstrap, "--topic", TOPIC]).args(arguments);
        Child::start(name, &mut java, &self.dir.path().join(name)).expect("Kafka's tool starts")
    }

    fn producer(&self) -> Child {
        self.start("producer", "VerifiableProducer", &["--throughput", "1000", "--acks", "-1"])
    }

    /// Starts a member, and waits until it has read some records.
    fn member(&self, name: &str) -> Child {
        let group = ["--group-id", "readers", "--group-protocol", "consumer"];
        let member = self.start(name, "VerifiableConsumer", &group);
        let has_read = || (!reads(&member).is_empty()).then_some(());
        wait::until("the new member to read", LIMIT, has_read).expect("in time");
        member
    }
}

/// The events of this name in a program's output.
fn events(program: &Child, name: &str) -> Vec<Value> {
    let output = program.output();
    let events = output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    events.filter(|event| event["name"] == name).collect()
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

/// The partition and offset of each record that a member has read.
fn reads(member: &Child) -> Vec<(u64, u64)> {
    let of_partition = |range: &Value| {
        let offsets = number(&range["minOffset"])..=number(&range["maxOffset"]);
        let partition = number(&range["partition"]);
        offsets.map(move |offset| (partition, offset)).collect::<Vec<_>>()
    };
    let consumed = events(member, "records_consumed");
    let partitions = consumed.iter().filter_map(|event| event["partitions"].as_array());
    partitions.flatten().flat_map(of_partition).collect()
}

/// The number of times that these members have read each record.
fn counts<'a>(members: impl IntoIterator<Item = &'a Child>) -> BTreeMap<(u64, u64), usize> {
    let mut counts = BTreeMap::new();
    for position in members.into_iter().flat_map(reads) {
        *counts.entry(position).or_default() += 1;
    }
    counts
}

/// Settings that quickly detect a killed member.
fn short_timeouts(properties: &mut Properties) {
    properties
        .set("group.consumer.min.session.timeout.ms", "6000")
        .set("group.consumer.session.timeout.ms", "6000")
        .set("group.consumer.min.heartbeat.interval.ms", "1000")
        .set("group.consumer.heartbeat.interval.ms", "1000")
        .set("num.partitions", "6");
}

/// Stops the producer, and waits until the members have read all records that were acknowledged.
/// There may be more records: the producer never retries, and reports an error even if only the
/// response was lost.
fn read_to_the_end(producer: &mut Child, members: &[Child]) {
    producer.stop(LIMIT).expect("the producer stops");
    let sent = events(producer, "producer_send_success");
    let position = |event: &Value| (number(&event["partition"]), number(&event["offset"]));
    let written: Vec<_> = sent.iter().map(position).collect();
    let missing = || {
        let read = counts(members);
        written.iter().filter(|position| !read.contains_key(position)).count()
    };
    wait::until("all records to be read", LIMIT, || (missing() == 0).then_some(())).unwrap_or_else(
        |timeout| panic!("{timeout}: {} of {} are missing", missing(), written.len()),
    );
}

#[test]
#[ignore = "soak tier"]
fn members_of_the_consumer_protocol_read_each_record_while_others_join_and_leave() {
    let broker = Broker::start_with(short_timeouts).expect("a broker");
    let dir = tempfile::tempdir().expect("a directory");
    let programs = Programs { bootstrap: broker.bootstrap(), dir };
    let mut producer = programs.producer();
    let mut members: Vec<Child> =
        ["one", "two", "three"].into_iter().map(|name| programs.member(name)).collect();
    members[0].stop(LIMIT).expect("the member leaves");
    members.push(programs.member("four"));
    members[1].kill();
    members.push(programs.member("five"));
    read_to_the_end(&mut producer, &members);
    // Leave out the killed member: records that it had not committed are read again.
    let others = members.iter().enumerate().filter(|(at, _)| *at != 1).map(|(_, member)| member);
    let twice: Vec<_> = counts(others).into_iter().filter(|(_, count)| *count > 1).collect();
    assert!(twice.is_empty(), "records were read twice: {twice:?}");
}

#[test]
#[ignore = "soak tier"]
fn members_of_the_consumer_protocol_read_each_record_while_brokers_are_killed() {
    let mut cluster =
        Cluster::start_with(3, |_, properties| short_timeouts(properties)).expect("three brokers");
    let dir = tempfile::tempdir().expect("a directory");
    let programs = Programs { bootstrap: cluster.bootstrap(), dir };
    let mut producer = programs.producer();
    let mut members: Vec<Child> =
        ["one", "two"].into_iter().map(|name| programs.member(name)).collect();
    for iteration in 0..6 {
        cluster.brokers[iteration % 3].kill();
        if iteration == 2 {
            members.push(programs.member("three"));
        }
        wait::pause(Duration::from_secs(2));
        cluster.brokers[iteration % 3].restart().expect("the broker restarts");
        wait::pause(Duration::from_secs(3));
    }
    read_to_the_end(&mut producer, &members);
    assert!(members.iter_mut().all(|member| member.ended().is_none()), "a member has exited");
    let twice = counts(&members).into_values().filter(|count| *count > 1).count();
    println!("{twice} records were read twice");
}
