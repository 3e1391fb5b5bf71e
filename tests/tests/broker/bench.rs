//! Runs the load tester against a live broker: it reads back what it writes, reports missing
//! records, and writes its results in formats that other tools read.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use bench::verify::VerificationTag;
use client::producer::{Producer, ProducerOptions, Record};
use client::{Address, Cluster, ClusterOptions};
use protocol::ids::{PartitionIndex, TopicName};
use sapwood_tests::process::{CmdOutput, Sapwood, run_sapwood, sapwood_command, signal, wait};
use serde_json::Value;
use tempfile::TempDir;

/// Runs the load tester in this directory, against this broker.
fn bench(broker: &Sapwood, dir: &Path, arguments: &[&str]) -> CmdOutput {
    let at = broker.address().to_string();
    let mut command = sapwood_command().expect("the binary");
    let command = command.arg("bench").args(arguments).args(["-b", &at]).current_dir(dir);
    CmdOutput::by(command).expect("sapwood runs")
}

fn setup() -> (Sapwood, TempDir) {
    (Sapwood::start().expect("a broker"), TempDir::new().expect("a directory"))
}

fn result(dir: &Path, name: &str) -> Value {
    let text = std::fs::read(dir.join(name)).expect("the result");
    serde_json::from_slice(&text).expect("JSON")
}

#[test]
fn records_written_with_verify_are_read_back_without_loss() {
    let (broker, dir) = setup();
    let produce =
        ["produce", "-t", "t", "-p", "3", "-n", "5000", "-s", "100", "-c", "2", "--verify"];
    let keys = ["--key", "random:50", "--headers", "2", "-z", "lz4", "--json", "w.json"];
    let printed = bench(&broker, dir.path(), &[&produce[..], &keys].concat());
    assert_eq!(printed.code, Some(0), "{}", printed.err);
    assert!(printed.out.contains("5000 records sent, "), "{}", printed.out);
    let written = result(dir.path(), "w.json");
    assert_eq!((&written["records"], &written["loop"]), (&5000.into(), &"closed".into()));
    let process = written["env"]["brokerProcess"].as_str().expect("the broker is a local process");
    assert!(process.starts_with("sapwood ("), "{process}");
    assert!(written["broker"]["memoryBytes"].as_u64() > Some(1 << 20));
    for mode in [&["--assign", "-c", "2"][..], &["-g", "readers"]] {
        let line = ["consume", "-t", "t", "-n", "5000", "--verify", "--json", "r.json"];
        let printed = bench(&broker, dir.path(), &[&line[..], mode].concat());
        assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
        let verified = &result(dir.path(), "r.json")["verified"];
        let counts = ["verified", "lost", "duplicated", "reordered", "corrupt", "foreign"]
            .map(|name| verified[name].as_u64());
        assert_eq!(counts, [5000, 0, 0, 0, 0, 0].map(Some), "{mode:?}");
    }
}

#[test]
fn a_queue_is_drained_by_all_members_and_its_group_is_deleted() {
    let (broker, dir) = setup();
    let run = |line: &str| bench(&broker, dir.path(), &Vec::from_iter(line.split(' ')));
    assert_eq!(run("produce -t jobs -p 1 -n 600 -s 100 --key random:500").code, Some(0));
    let printed = run(
        "queue -t jobs -n 600 -c 3 --max-records 5 --work 1ms --group-config share.key.order=true --json q.json",
    );
    assert_eq!(printed.code, Some(0), "{}", printed.err);
    let counts = ["records", "busyMembers", "repeatedRecords", "unconfirmedRecords"]
        .map(|name| result(dir.path(), "q.json")[name].as_u64());
    assert_eq!(counts, [600, 3, 0, 0].map(Some), "{}", printed.out);
    let groups = run_sapwood(&broker.address().to_string(), "group list").expect("the groups");
    assert!(!groups.contains("sapwood-bench"), "{groups}");
    let late = run("queue -t jobs -g late --idle-timeout 1s");
    assert!(late.code != Some(0) && late.err.contains("the group got no records"), "{late:?}");
}

/// Writes records with these sequence numbers, as if the records with the missing numbers had been
/// lost.
fn write_numbers(broker: &Sapwood, numbers: &[u64]) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let at = broker.address();
        let address = Address::new(at.ip().to_string(), at.port());
        let cluster = Cluster::lazily(ClusterOptions::new(vec![address]));
        let producer = Producer::new(cluster, ProducerOptions::default()).expect("a producer");
        let topic = TopicName::new("gaps").expect("a topic name");
        for sequence in numbers {
            let sequence = *sequence;
            let due = Duration::ZERO;
            let tag = VerificationTag { run: 7, producer: 0, sequence, due, is_aborted: false };
            let record = Record::new(topic.clone(), tag.put(b"")).partition(PartitionIndex(0));
            producer.write(record).await.expect("records are written");
        }
    });
}

#[test]
fn lost_duplicated_and_reordered_records_are_reported() {
    let (broker, dir) = setup();
    write_numbers(&broker, &[0, 1, 3, 5, 4, 5]);
    let line = ["consume", "-t", "gaps", "--assign", "-n", "6", "--verify"];
    let printed = bench(&broker, dir.path(), &line);
    assert_eq!(printed.code, Some(1), "{}", printed.out);
    assert!(
        printed.out.contains("5 verified, 1 lost, 1 duplicated, 1 reordered, 0 corrupt"),
        "{}",
        printed.out
    );
    assert!(
        printed.out.contains("missing: run 0000000000000007, producer 0: 2 to 2"),
        "{}",
        printed.out
    );
    assert!(
        printed.err.contains("the records read do not match the records written"),
        "{}",
        printed.err
    );
}

#[test]
fn a_resumed_group_reports_no_loss_but_reading_nothing_is_an_error() {
    let (broker, dir) = setup();
    let line = ["consume", "-t", "gaps", "-g", "readers", "--verify", "--idle-timeout", "1s"];
    for (numbers, lost) in [([0, 1], "2 verified, 0 lost"), ([2, 3], "2 verified, lost unknown")] {
        write_numbers(&broker, &numbers);
        let printed = bench(&broker, dir.path(), &line);
        assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
        assert!(printed.out.contains(lost), "{}", printed.out);
    }
    let printed = bench(&broker, dir.path(), &line);
    assert_eq!(printed.code, Some(1), "{}", printed.out);
    assert!(printed.err.contains("nothing was verified"), "{}", printed.err);
}

#[test]
fn committed_records_are_read_once_and_aborted_ones_never() {
    let (broker, dir) = setup();
    let line = ["e2e", "-t", "both", "-p", "3", "-r", "1000", "-d", "1s", "-s", "100"];
    let printed =
        bench(&broker, dir.path(), &[&line[..], &["--txn-ms", "50", "--json", "e.json"]].concat());
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    let all = result(dir.path(), "e.json");
    let number = |name: &str| all[name].as_u64().expect(name);
    assert!(
        number("transactionsCommitted") > 1 && number("transactionsAborted") > 0,
        "{}",
        printed.out
    );
    assert!(number("recordsAborted") > 0 && number("records") == 1000, "{}", printed.out);
    assert_eq!(number("recordsRead"), 1000 - number("recordsAborted"));
    assert!(all["aggregatedTransactionLatency50pct"].as_f64() >= Some(50.0));
    assert_eq!(all["verified"]["aborted"], 0);

    // One record per transaction. A consumer that starts later can also tell which records it must
    // not see.
    let line = ["produce", "-t", "small", "-n", "40", "-c", "2", "--txn-ms", "0", "--verify"];
    let printed = bench(&broker, dir.path(), &line);
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    assert!(
        printed.out.contains("36 committed, ") && printed.out.contains("4 aborted, "),
        "{}",
        printed.out
    );
    let line = ["consume", "-t", "small", "--assign", "--verify", "--idle-timeout", "1s"];
    let printed = bench(&broker, dir.path(), &line);
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    assert!(printed.out.contains("36 verified, 0 lost, 0 duplicated"), "{}", printed.out);
}

#[test]
fn a_target_rate_is_kept_and_latency_counts_from_the_scheduled_time() {
    let (broker, dir) = setup();
    let line = ["e2e", "-t", "t", "-r", "500", "-d", "1s", "-s", "200", "--json", "e.json"];
    let files = ["--html", "e.html", "--csv", "e.csv", "--hdr", "e.hlog"];
    let printed = bench(&broker, dir.path(), &[&line[..], &files].concat());
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    let all = result(dir.path(), "e.json");
    assert_eq!(all["records"], 500, "exactly the scheduled records");
    assert_eq!((&all["recordsRead"], &all["loop"]), (&500.into(), &"open".into()));
    let number = |name: &str| all[name].as_f64().expect(name);
    assert!(number("aggregatedResponseLatencyMax") >= number("aggregatedPublishLatency50pct"));
    assert!(number("aggregatedEndToEndLatency50pct") > 0.0);
    let page = std::fs::read_to_string(dir.path().join("e.html")).expect("the page");
    for foreign in ["http:", "https:", "src=", "href=", "url(", "@import", "<script", "<link"] {
        assert!(!page.contains(foreign), "{foreign}");
    }
    assert!(page.matches("<svg").count() >= 4 && page.contains("prefers-color-scheme: dark"));
    let log = std::fs::read_to_string(dir.path().join("e.hlog")).expect("the log");
    assert!(log.contains("Tag=end-to-end,"), "{log}");
    let table = std::fs::read_to_string(dir.path().join("e.csv")).expect("the table");
    assert!(table.starts_with("time_s,warmup,records,"), "{table}");
    for (file, prefix) in [("x.md", "# e2e: records"), ("x.html", "<!DOCTYPE html>")] {
        let printed = bench(&broker, dir.path(), &["report", "e.json", "-o", file][..]);
        assert_eq!(
            printed.code,
            Some(2),
            "a report needs no broker, so -b is an error: {}",
            printed.out
        );
        let mut command = sapwood_command().expect("the binary");
        let command = command.args(["bench", "report", "e.json", "-o", file]);
        assert_eq!(
            CmdOutput::by(command.current_dir(dir.path())).expect("sapwood runs").code,
            Some(0)
        );
        let text = std::fs::read_to_string(dir.path().join(file)).expect(file);
        assert!(text.starts_with(prefix), "{file}: {text}");
    }
}

const WORKLOAD: &str = "\
name: 2 topics / 2 partitions / 100 bytes
topics: 2
partitionsPerTopic: 2
keyDistributor: \"NO_KEY\"
messageSize: 100
payloadFile: \"payload/payload-100b.data\"
subscriptionsPerTopic: 2
consumerPerSubscription: 1
producersPerTopic: 1
producerRate: 400
consumerBacklogSizeGB: 0
testDurationMinutes: 5
";

const DRIVER: &str = "\
name: Kafka
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 1
topicConfig: |
  retention.ms=3600000
commonConfig: |
  bootstrap.servers=127.0.0.1:1
producerConfig: |
  acks=all
  linger.ms=1
consumerConfig: |
  auto.offset.reset=earliest
";

#[test]
fn openmessaging_benchmark_files_run_unchanged() {
    let (broker, dir) = setup();
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).expect(name);
    write("workload.yaml", WORKLOAD);
    write("driver.yaml", DRIVER);
    let line = ["run", "workload.yaml", "--driver", "driver.yaml", "--json", "o.json"];
    let set = ["--set", "testDurationMinutes=0.02", "--set", "warmupDurationMinutes=0.005"];
    let printed = bench(&broker, dir.path(), &[&line[..], &set].concat());
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    assert!(printed.err.contains("payload/payload-100b.data does not exist"), "{}", printed.err);
    let all = result(dir.path(), "o.json");
    assert_eq!(all["workload"], "2 topics / 2 partitions / 100 bytes");
    assert_eq!(all["env"]["clientConfig"]["linger.ms"], "1", "from the driver file");
    assert_eq!(all["env"]["topicConfig"]["retention.ms"], "3600000");
    assert!(all["recordsRead"].as_u64() > all["records"].as_u64(), "two groups read all records");
    assert_eq!(all["verified"]["lost"], 0);
    let listed = CmdOutput::by_sapwood(&[
        "topic",
        "list",
        "-o",
        "name",
        "-b",
        &broker.address().to_string(),
    ]);
    let listed = listed.expect("sapwood runs").out;
    assert!(!listed.contains("sapwood-bench-"), "its topics were not deleted: {listed}");
    let printed = bench(&broker, dir.path(), &["run", "workload.yaml", "--set", "topics=0"]);
    assert_eq!(printed.code, Some(2), "{}", printed.err);
}

#[test]
fn a_workload_can_build_up_and_drain_a_backlog() {
    let (broker, dir) = setup();
    std::fs::write(dir.path().join("w.yaml"), WORKLOAD).expect("the workload");
    let mut line = vec!["run", "w.yaml", "--json", "b.json", "--reporting-interval", "200ms"];
    for set in [
        "subscriptionsPerTopic=1",
        "producerRate=2000",
        "consumerBacklogSizeGB=0.0003",
        "testDurationMinutes=0.01",
        "warmupDurationMinutes=0",
    ] {
        line.extend(["--set", set]);
    }
    let printed = bench(&broker, dir.path(), &line);
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    let all = result(dir.path(), "b.json");
    let behind = all["backlog"].as_array().expect("an array");
    let peak = behind.iter().filter_map(Value::as_f64).fold(0.0, f64::max);
    assert!(peak >= 1500.0, "no backlog built up: {behind:?}");
    assert_eq!((&all["verified"]["lost"], &all["records"]), (&0.into(), &all["recordsRead"]));
}

const PHASES: &str = "
phases:
  - { name: quiet, durationMinutes: 0.01, producerRate: 200 }
  - { name: climb, durationMinutes: 0.01, producerRate: 600, isRamp: true }
  - { name: readers away, durationMinutes: 0.01, pausesConsumers: true }
  - { name: level, durationMinutes: 0.01, producerRate: 200 }
transactionDurationMs: 20
";

#[test]
fn each_phase_of_a_workload_has_its_own_rate_and_results() {
    let (broker, dir) = setup();
    std::fs::write(dir.path().join("p.yaml"), format!("{WORKLOAD}{PHASES}"))
        .expect("write the workload");
    let line = ["run", "p.yaml", "--set", "warmupDurationMinutes=0", "--json", "p.json"];
    let printed = bench(&broker, dir.path(), &line);
    assert_eq!(printed.code, Some(0), "{}{}", printed.out, printed.err);
    let all = result(dir.path(), "p.json");
    let phases = all["phases"].as_array().expect("an array");
    let names: Vec<_> = phases.iter().filter_map(|phase| phase["name"].as_str()).collect();
    assert_eq!(names, ["quiet", "climb", "readers away", "level"]);
    assert_eq!(all["records"], 120 + 240 + 360 + 120);
    // On a slow machine, consumers may catch up only after the last phase, so ignore its rate.
    assert_eq!(all["verified"]["lost"], 0, "consumers do not catch up");
    // There are two subscriptions. Neither reads the records of the third phase until it is over.
    let mut read_early = 0.0;
    for phase in &phases[..3] {
        let rate = phase["recordsReadPerSecond"].as_f64().expect("a rate");
        read_early += rate * phase["seconds"].as_f64().expect("a duration");
    }
    assert!(read_early < 2.0 * (120.0 + 240.0 + 360.0 / 2.0), "consumers do not pause: {phases:?}");
    assert!(all["transactionsCommitted"].as_u64() > Some(10), "{}", printed.out);
}

#[test]
fn an_interrupted_run_reports_its_results_so_far() {
    let (broker, dir) = setup();
    let at = broker.address().to_string();
    let mut command = sapwood_command().expect("the binary");
    command.args(["bench", "produce", "-t", "t", "-r", "200", "-d", "1h", "-b", &at]);
    command.args(["--csv", "i.csv", "--json", "i.json", "--reporting-interval", "100ms"]);
    let command = command.current_dir(dir.path()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let child = command.spawn().expect("sapwood runs");
    let written = || {
        let rows = std::fs::read_to_string(dir.path().join("i.csv")).unwrap_or_default();
        (rows.lines().count() > 3).then_some(())
    };
    wait::until("some intervals", Duration::from_secs(60), written).expect("intervals are written");
    signal::interrupt(child.id());
    let output = child.wait_with_output().expect("sapwood exits");
    let out = String::from_utf8_lossy(&output.stdout);
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(out.contains("interrupted: the results are partial"), "{out}");
    assert_eq!(result(dir.path(), "i.json")["interrupted"], true);
}

#[test]
fn invalid_options_are_rejected_before_the_run_starts() {
    let (broker, dir) = setup();
    for (line, code, message) in [
        (&["produce", "-t", "t", "-s", "10", "--verify"][..], 2, "too short to be verified"),
        (
            &["produce", "-t", "t", "--acks", "1", "--idempotent"],
            2,
            "--idempotent requires --acks all",
        ),
        (&["produce", "-t", "t", "--acks", "1", "--txn-ms", "9"], 2, "--txn-ms requires --acks"),
        (&["produce", "-t", "t", "-X", "transactional.id=x"], 2, "--txn-ms 100"),
        (&["produce", "-t", "t", "--in-flight", "0"], 2, "0 is not in 1.."),
        (&["produce", "-t", "nowhere", "--no-create"], 3, "topic \"nowhere\" does not exist"),
        (&["consume", "-t", "nowhere"], 3, "nowhere"),
        (&["consume", "-t", "t", "--verify", "--from", "end"], 2, "from the start"),
        (&["produce", "-t", "t", "--payload-file", "none"], 1, "cannot read none"),
        (&["produce", "-t", "a b"], 2, "\"a b\""),
    ] {
        let printed = bench(&broker, dir.path(), line);
        assert_eq!(printed.code, Some(code), "{line:?}: {}{}", printed.out, printed.err);
        assert!(printed.err.contains(message), "{line:?}: {}", printed.err);
    }
}
