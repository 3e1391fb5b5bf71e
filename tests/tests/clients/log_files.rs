//! `kafka-dump-log` prints the same as Kafka's own tool, for intact and for damaged files.

use client::admin::NewTopic;
use client::producer::Record;
use client::share::{AcknowledgeType, ShareConsumer, ShareOptions};
use sapwood_tests::fixtures::log_files::{FIRST, StoppedLog, overwrite, second_batch};
use sapwood_tests::fixtures::streams_member::StreamsMember;
use sapwood_tests::peers::KafkaTools;
use sapwood_tests::process::binary;
use sapwood_tests::process::{Sapwood, run_sapwood};
use sapwood_tests::test_client::TestClient;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const DUMP_LOG: &str = "org.apache.kafka.tools.DumpLogSegments";

/// Compares the output of Kafka's tool and ours for files in a directory, except for stack traces.
fn compare(kafka: &mut KafkaTools, subdir: &Path, files: &str, options: &[&str]) {
    let file = |name: &str| subdir.join(name).display().to_string();
    let files: Vec<String> = files.split(' ').map(file).collect();
    let mut arguments = vec!["--files".to_owned(), files.join(",")];
    arguments.extend(options.iter().map(|option| (*option).to_owned()));
    let theirs = kafka.run(DUMP_LOG, &arguments).expect("Kafka's tool ends");
    let mut command = Command::new(binary().expect("the binary"));
    std::os::unix::process::CommandExt::arg0(&mut command, "kafka-dump-log.sh");
    let ours = command.args(&arguments).output().expect("our tool ends");
    let text = |bytes| String::from_utf8(bytes).expect("text");
    let out = text(ours.stdout);
    let err = text(ours.stderr);
    let is_trace = |line: &&str| line.starts_with("\tat ") || line.starts_with("Exception in ");
    let lines = |text: &str| -> Vec<String> {
        text.lines().filter(|line| !is_trace(line)).map(str::to_owned).collect()
    };
    assert_eq!(out, theirs.out, "{arguments:?}");
    if theirs.code == 0 {
        assert_eq!(lines(&err), lines(&theirs.err), "{arguments:?}");
    }
    assert_eq!(ours.status.code(), Some(theirs.code), "{arguments:?}\n{err}");
}

#[tokio::test]
async fn kafka_dump_log_prints_the_same_as_kafkas_own_tool() {
    let stopped_log = StoppedLog::stopped().await;
    let mut kafka = KafkaTools::start().expect("Kafka's tools");
    let segments = fs::read_dir(&stopped_log.subdir).expect("the directory").flatten();
    let mut names: Vec<String> =
        segments.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    let all = names.join(" ");
    let log = format!("{FIRST}.log");
    let index = format!("{FIRST}.index");
    let times = format!("{FIRST}.timeindex");
    let both = format!("{index} {times}");
    let mut assert_same_output = |subdir: &Path, files: &str, options: &[&str]| {
        compare(&mut kafka, subdir, files, options);
    };
    assert_same_output(&stopped_log.subdir, &all, &[]);
    assert_same_output(&stopped_log.subdir, &all, &["--deep-iteration", "--verify-index-only"]);
    assert_same_output(&stopped_log.subdir, &log, &["--print-data-log", "--max-bytes", "60000"]);
    assert_same_output(&stopped_log.subdir, &log, &["--print-data-log", "--skip-record-metadata"]);
    assert_same_output(&stopped_log.subdir, &both, &["--index-sanity-check"]);
    let offsets = stopped_log.subdir.with_file_name("__consumer_offsets-0");
    for number in 0..4 {
        let subdir = offsets.with_file_name(format!("__consumer_offsets-{number}"));
        assert_same_output(&subdir, &log, &["--offsets-decoder"]);
        let subdir = offsets.with_file_name(format!("__transaction_state-{number}"));
        assert_same_output(&subdir, &log, &["--transaction-log-decoder"]);
    }

    let at = second_batch(&stopped_log.subdir.join(&log));
    let mut after_damage =
        |file: &str, position: u64, bytes: &[u8], shown: &str, options: &[&str]| {
            stopped_log.after_damage(|subdir| {
                overwrite(&subdir.join(file), position, bytes);
                assert_same_output(subdir, shown, options);
            });
        };
    after_damage(&log, at + 100, b"damaged", &log, &[]);
    after_damage(&log, at, &[0; 8], &log, &["--deep-iteration"]);
    after_damage(&log, at + 16, &[7], &log, &[]);
    after_damage(&log, at + 8, &[0xff; 4], &log, &[]);
    after_damage(&index, 4, &[0, 0, 0, 1], &both, &[]);
    after_damage(&index, 0, &[0, 0, 0, 1, 0, 0, 0, 0], &both, &[]);
    after_damage(&times, 0, &[0; 8], &times, &[]);
    after_damage(&times, 8, &[0, 0, 7, 7], &times, &[]);
    after_damage(&times, 0, &[0x7f], &times, &["--index-sanity-check"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_records_of_share_groups_and_streams_groups_are_decoded_as_by_kafkas_own_tool() {
    let broker = Sapwood::start_with(|properties| {
        properties
            .set("offsets.topic.num.partitions", "1")
            .set("share.coordinator.state.topic.num.partitions", "1")
            .set("group.streams.initial.rebalance.delay.ms", "0");
    });
    let mut broker = broker.expect("a broker");
    let client = TestClient::to(broker.address());
    let jobs = client.create(NewTopic::new("jobs")).await.expect("a topic");
    client.write([(); 2].map(|()| Record::new(jobs.clone(), "job"))).await.expect("two records");
    run_sapwood(
        &broker.address().to_string(),
        "group config set workers share.auto.offset.reset=earliest",
    )
    .expect("a setting");
    let mut member =
        ShareConsumer::new(&client.cluster(), ShareOptions::in_group("workers"), vec![jobs]);
    let deliveries = member.poll(Duration::from_secs(60)).await.expect("records");
    member.acknowledge(&deliveries[0], AcknowledgeType::Release);
    member.close().await.expect("the member leaves");
    StreamsMember::join(broker.address(), "app", "jobs")
        .and_then(StreamsMember::leave)
        .expect("a streams group");
    broker.stop().expect("the broker stops");
    let mut kafka = KafkaTools::start().expect("Kafka's tools");
    let dir = broker.properties().get("log.dirs").to_owned();
    for (subdir, decoder) in [
        ("__consumer_offsets-0", "--offsets-decoder"),
        ("__share_group_state-0", "--share-group-state-decoder"),
    ] {
        compare(&mut kafka, &Path::new(&dir).join(subdir), &format!("{FIRST}.log"), &[decoder]);
    }
}
