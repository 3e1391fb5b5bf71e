//! Runs Apache Kafka's own command line tools, with the commands that Kafka users commonly type.

use sapwood_tests::peers::{Broker, apache};
use sapwood_tests::process::{AccessLog, CmdOutput, run, run_sapwood, sapwood_command, wait};
use serde_json::{Deserializer, Value, json};
use std::fs;
use std::os::unix::process::CommandExt;
use std::process::Stdio;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
const OFFSETS: &str = "__consumer_offsets";

fn tool(class: &str, broker: &Broker, arguments: &[&str]) -> String {
    let bootstrap = broker.bootstrap();
    apache::run_tool(class, &[&["--bootstrap-server", &bootstrap], arguments].concat())
        .expect("the tool succeeds")
}

fn topics(broker: &Broker, arguments: &[&str]) -> String {
    tool("org.apache.kafka.tools.TopicCommand", broker, arguments)
}

fn groups(broker: &Broker, arguments: &[&str]) -> String {
    tool("org.apache.kafka.tools.consumer.group.ConsumerGroupCommand", broker, arguments)
}

/// The lag of the group `readers` by partition, as the consumer groups tool reports it.
fn lag_of_readers(broker: &Broker) -> Vec<String> {
    let described = groups(broker, &["--describe", "--group", "readers"]);
    let rows = described.lines().map(|row| row.split_whitespace().collect());
    rows.filter(|row: &Vec<&str>| row.first() == Some(&"readers"))
        .map(|row| row[5].to_owned())
        .collect()
}

/// Pipes text into the console producer.
fn produce(broker: &Broker, text: &str, arguments: &[&str]) {
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("stdin");
    fs::write(&file, text).expect("write the lines");
    let mut command = apache::tool("org.apache.kafka.tools.ConsoleProducer").expect("the tools");
    command.args(["--bootstrap-server", &broker.bootstrap()]).args(arguments);
    command.stdin(Stdio::from(fs::File::open(&file).expect("open the lines")));
    let output = command.output().expect("the console producer runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn log_levels_are_listed_and_changed() {
    let broker = Broker::start().expect("a broker");
    let of_loggers = |arguments: &[&str]| {
        let entity = ["--entity-type", "broker-loggers", "--entity-name", "1"];
        tool("org.apache.kafka.tools.ConfigCommand", &broker, &[&entity, arguments].concat())
    };
    let described = of_loggers(&["--describe"]);
    assert!(described.contains("  root=INFO sensitive=false"), "{described}");
    // The loggers of Apache Kafka have different names from ours.
    let names = described.lines().filter_map(|line| line.trim().split('=').next());
    let mut others = names.filter(|name| !name.contains(' ') && *name != "root");
    let logger = others.next().expect("one");
    of_loggers(&["--alter", "--add-config", &format!("{logger}=TRACE")]);
    assert!(of_loggers(&["--describe"]).contains(&format!("  {logger}=TRACE ")));
    of_loggers(&["--alter", "--delete-config", logger]);
    assert!(!of_loggers(&["--describe"]).contains(&format!("  {logger}=TRACE ")));
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn topics_are_created_described_altered_configured_and_deleted() {
    let broker = Broker::start().expect("a broker");
    topics(
        &broker,
        &["--create", "--topic", "logs", "--partitions", "2", "--config", "retention.ms=3600000"],
    );
    let described = topics(&broker, &["--describe", "--topic", "logs"]);
    assert!(
        described.contains("PartitionCount: 2") && described.contains("retention.ms=3600000"),
        "{described}"
    );
    assert!(described.contains("Leader: 1"), "{described}");
    topics(&broker, &["--alter", "--topic", "logs", "--partitions", "5"]);
    assert!(topics(&broker, &["--describe", "--topic", "logs"]).contains("PartitionCount: 5"));
    let config =
        |arguments: &[&str]| tool("org.apache.kafka.tools.ConfigCommand", &broker, arguments);
    config(&[
        "--alter",
        "--entity-type",
        "topics",
        "--entity-name",
        "logs",
        "--add-config",
        "max.message.bytes=65536",
    ]);
    let described = config(&["--describe", "--entity-type", "topics", "--entity-name", "logs"]);
    assert!(
        described.contains("max.message.bytes=65536") && described.contains("retention.ms=3600000"),
        "{described}"
    );
    config(&[
        "--alter",
        "--entity-type",
        "topics",
        "--entity-name",
        "logs",
        "--delete-config",
        "max.message.bytes",
    ]);
    let all = config(&["--describe", "--all", "--entity-type", "topics", "--entity-name", "logs"]);
    assert!(
        all.contains("max.message.bytes=1048588") && all.contains("segment.bytes=1073741824"),
        "{all}"
    );
    let brokers =
        config(&["--describe", "--all", "--entity-type", "brokers", "--entity-name", "1"]);
    assert!(brokers.contains("log.dirs=") && brokers.contains("num.partitions=3"), "{brokers}");
    topics(&broker, &["--delete", "--topic", "logs"]);
    assert!(!topics(&broker, &["--list"]).lines().any(|topic| topic == "logs"));
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn the_console_tools_write_and_read_keys_and_groups_are_described_and_reset() {
    let broker = Broker::start().expect("a broker");
    topics(&broker, &["--create", "--topic", "console", "--partitions", "3"]);
    let log = AccessLog::of(200, 21);
    let text: String =
        log.lines().iter().map(|line| format!("{}\t{}\n", line.key, line.text)).collect();
    produce(
        &broker,
        &text,
        &[
            "--topic",
            "console",
            "--reader-property",
            "parse.key=true",
            "--compression-codec",
            "lz4",
        ],
    );
    let consumer =
        ["--topic", "console", "--group", "readers", "--from-beginning", "--max-messages", "200"];
    let format = ["--formatter-property", "print.key=true", "--timeout-ms", "30000"];
    let read = tool(
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        &broker,
        &[&consumer[..], &format].concat(),
    );
    for line in log.lines() {
        assert!(
            read.contains(&format!("{}\t{}", line.key, line.text)),
            "line {} is missing",
            line.seq
        );
    }
    let groups = |arguments: &[&str]| groups(&broker, arguments);
    assert!(groups(&["--list"]).lines().any(|group| group == "readers"));
    assert_eq!(lag_of_readers(&broker), ["0", "0", "0"]);
    groups(&[
        "--reset-offsets",
        "--to-earliest",
        "--all-topics",
        "--group",
        "readers",
        "--execute",
    ]);
    assert!(groups(&["--describe", "--group", "readers", "--state"]).contains("Empty"));
    groups(&["--delete-offsets", "--group", "readers", "--topic", "console"]);
    groups(&["--delete", "--group", "readers"]);
    assert!(!groups(&["--list"]).lines().any(|group| group == "readers"));
}

/// Reads a coordinator's topic with one of Kafka's formatters, which prints the key and the value
/// of each record whose type it supports. Our own script must print the same.
fn formatted(broker: &Broker, topic: &str, formatter: &str) -> Vec<(Value, Value)> {
    let formatter = format!("org.apache.kafka.tools.consumer.{formatter}");
    let all =
        ["--topic", topic, "--from-beginning", "--timeout-ms", "10000", "--formatter", &formatter];
    let theirs = tool("org.apache.kafka.tools.consumer.ConsoleConsumer", broker, &all);
    let mut script = sapwood_command().expect("the binary");
    script.arg0("kafka-console-consumer.sh").args(["--bootstrap-server", &broker.bootstrap()]);
    let ours = CmdOutput::by(script.args(all)).expect("sapwood runs").out;
    // Each reader is a group too.
    let is_reader = |record: &Value| record["key"].to_string().contains("console-consumer-");
    let [theirs, ours] = [theirs, ours].map(|output| {
        // The JSON objects follow each other on the same line.
        let starts = output.match_indices(r#"{"key":"#).map(|(start, _)| &output[start..]);
        let records = starts.filter_map(|text| Deserializer::from_str(text).into_iter().next());
        let records = records.map(|record| record.expect("a formatter writes JSON"));
        Vec::from_iter(records.filter(|record| !is_reader(record)))
    });
    assert_eq!(ours, theirs);
    let data = |record: Value| (record["key"]["data"].clone(), record["value"]["data"].clone());
    theirs.into_iter().map(data).collect()
}

#[test]
#[ignore = "soak tier"]
fn kafkas_formatters_read_the_members_and_the_state_of_a_share_group() {
    let broker = Broker::start().expect("a broker");
    for words in [
        "topic create jobs -p 1",
        "group config set workers share.auto.offset.reset=earliest",
        "bench produce -t jobs -n 100 -s 10",
        "bench queue -t jobs -g workers -n 100",
    ] {
        run_sapwood(&broker.bootstrap(), words).expect(words);
    }
    let members = formatted(&broker, OFFSETS, "ShareGroupMessageFormatter");
    assert!(members.iter().any(|(_, it)| it["subscribedTopicNames"] == json!(["jobs"])));
    let formatter = "group.share.ShareGroupStateMessageFormatter";
    let (key, value) = formatted(&broker, "__share_group_state", formatter).pop().expect("a state");
    assert_eq!((&key["groupId"], &value["startOffset"]), (&json!("workers"), &json!(100)));
}

/// Monitoring tools may read a group's lag from the offsets topic too, as Burrow does.
#[test]
#[ignore = "soak tier"]
fn kafkas_formatters_read_a_groups_commits_and_members_from_the_offsets_topic() {
    let broker = Broker::start().expect("a broker");
    topics(&broker, &["--create", "--topic", "watched", "--partitions", "1"]);
    produce(&broker, "one\ntwo\nthree\nfour\nfive\n", &["--topic", "watched"]);
    // The consumer reads all five records at once, and commits the three that it has printed.
    let reader =
        ["--topic", "watched", "--group", "readers", "--from-beginning", "--max-messages", "3"];
    tool("org.apache.kafka.tools.consumer.ConsoleConsumer", &broker, &reader);
    assert_eq!(lag_of_readers(&broker), ["2"]);
    let committed: Vec<(Value, Value)> = formatted(&broker, OFFSETS, "OffsetsMessageFormatter")
        .into_iter()
        .filter(|(key, _)| key["group"] == "readers")
        .collect();
    let (key, value) = committed.last().expect("a commit exists");
    assert_eq!(*key, json!({"group": "readers", "topic": "watched", "partition": 0}));
    assert_eq!((&value["offset"], &value["metadata"]), (&json!(3), &json!("")), "{committed:?}");
    let groups: Vec<(Value, Value)> = formatted(&broker, OFFSETS, "GroupMetadataMessageFormatter")
        .into_iter()
        .filter(|(key, _)| key["group"] == "readers")
        .collect();
    let members = |(_, value): &(Value, Value)| value["members"].as_array().map(Vec::len);
    assert!(groups.iter().any(|group| members(group) == Some(1)), "{groups:?}");
    assert_eq!(groups.last().and_then(members), Some(0), "{groups:?}");
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn kafkas_load_tools_run_and_dump_log_segments_reads_our_files() {
    let mut broker = Broker::start().expect("a broker");
    topics(&broker, &["--create", "--topic", "load", "--partitions", "1"]);
    let load =
        ["--topic", "load", "--num-records", "20000", "--record-size", "200", "--throughput", "-1"];
    let settings = ["--command-property", "linger.ms=5", "compression.type=zstd"];
    let produced = tool(
        "org.apache.kafka.tools.ProducerPerformance",
        &broker,
        &[&load[..], &settings].concat(),
    );
    assert!(produced.contains("20000 records sent"), "{produced}");
    let read = tool(
        "org.apache.kafka.tools.ConsumerPerformance",
        &broker,
        &["--topic", "load", "--num-records", "20000"],
    );
    let last = read.lines().last().expect("a line of figures");
    let count: u64 =
        last.split(',').nth(4).and_then(|field| field.trim().parse().ok()).expect("records read");
    assert!(count >= 20_000, "{read}");
    if let Some(log_dir) = broker.log_dir() {
        // The tool reports the preallocated end of an active segment as corrupt, even for Apache
        // Kafka's own files.
        broker.stop().expect("a clean shutdown");
        let partition = log_dir.join("load-0");
        let dump = |file: &str| {
            let path = partition.join(file).display().to_string();
            apache::run_tool(
                "org.apache.kafka.tools.DumpLogSegments",
                &["--deep-iteration", "--files", &path],
            )
            .expect("DumpLogSegments reads the file")
        };
        let log = dump("00000000000000000000.log");
        assert_eq!(log.matches("| offset:").count(), 20_000);
        assert!(log.contains("isvalid: true") && !log.contains("isvalid: false"));
        for index in ["00000000000000000000.index", "00000000000000000000.timeindex"] {
            if partition.join(index).exists() {
                let output = dump(index);
                assert!(
                    !output.contains("Mismatches in") && !output.contains("Found out of order"),
                    "{output}"
                );
            }
        }
    }
}

#[test]
fn the_client_compatibility_test_of_kafka_passes() {
    let broker = Broker::start().expect("a broker");
    topics(&broker, &["--create", "--topic", "compatibility", "--partitions", "1"]);
    let mut command =
        apache::tool("org.apache.kafka.tools.ClientCompatibilityTest").expect("the tools");
    command.args([
        "--bootstrap-server",
        &broker.bootstrap(),
        "--topic",
        "newtopic",
        "--num-cluster-nodes",
        "1",
    ]);
    for (feature, value) in [
        ("--offsets-for-times-supported", "true"),
        ("--cluster-id-supported", "true"),
        ("--expect-record-too-large-exception", "false"),
        ("--create-topics-supported", "true"),
        ("--describe-acls-supported", "true"),
        ("--describe-configs-supported", "true"),
        ("--idempotent-producer-supported", "true"),
    ] {
        command.args([feature, value]);
    }
    let (status, output) =
        run("ClientCompatibilityTest", &mut command, LIMIT).expect("the tool ends");
    assert!(status.success(), "{output}");
}

#[test]
#[ignore = "slow: starts a JVM for each command"]
fn kafkas_tools_show_api_versions_the_quorum_and_offsets() {
    let broker = Broker::start().expect("a broker");
    let versions = tool("org.apache.kafka.tools.BrokerApiVersionsCommand", &broker, &[]);
    for api in ["Produce(0)", "Fetch(1)", "Metadata(3)", "DescribeTopicPartitions(75)"] {
        assert!(versions.contains(api), "{api} is missing from\n{versions}");
    }
    let quorum =
        tool("org.apache.kafka.tools.MetadataQuorumCommand", &broker, &["describe", "--status"]);
    assert!(quorum.contains("LeaderId:") && quorum.contains('1'), "{quorum}");
    let offsets = wait::until("the topic's offsets", LIMIT, || {
        topics(
            &broker,
            &["--create", "--if-not-exists", "--topic", "offsets", "--partitions", "2"],
        );
        let output =
            tool("org.apache.kafka.tools.GetOffsetShell", &broker, &["--topic", "offsets"]);
        output.contains("offsets:1:0").then_some(output)
    });
    assert!(offsets.expect("GetOffsetShell answers").contains("offsets:0:0"));
    let dirs = tool(
        "org.apache.kafka.tools.LogDirsCommand",
        &broker,
        &["--describe", "--topic-list", "offsets"],
    );
    assert!(dirs.contains("\"partition\":\"offsets-0\""), "{dirs}");
}
