//! Kafka Connect with the documented sink, and with an exactly-once source: workers are killed and
//! frozen, brokers are killed, and every line is written exactly once.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use sapwood_tests::examples::{page, step};
use sapwood_tests::fixtures::pipeline::Pipeline;
use sapwood_tests::peers::{Connect, Worker};
use sapwood_tests::process::{Cluster, committed_numbers, run_sapwood, signal, wait};
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(120);
const TOPIC: &str = "lines";
const CONNECTOR: &str = "file";
const ROUNDS: usize = 6;
/// The number of lines written before a fault, and again during it.
const LINES: usize = 500;

fn start(connect: &Connect, bootstrap: &str, dir: &Path, name: &str) -> Worker {
    let settings = [
        &format!("bootstrap.servers={bootstrap}"),
        "group.id=connect",
        "exactly.once.source.support=enabled",
        "config.storage.topic=connect-configs",
        "offset.storage.topic=connect-offsets",
        "status.storage.topic=connect-status",
        "config.storage.replication.factor=3",
        "offset.storage.replication.factor=3",
        "status.storage.replication.factor=3",
        "key.converter=org.apache.kafka.connect.storage.StringConverter",
        "value.converter=org.apache.kafka.connect.storage.StringConverter",
        // Another worker soon takes over the task of a lost worker.
        "session.timeout.ms=6000",
        "heartbeat.interval.ms=1000",
        "scheduled.rebalance.max.delay.ms=0",
    ];
    connect.worker(name, dir, &settings).unwrap_or_else(|error| panic!("{name}: {error:#}"))
}

/// The index of the worker that runs the connector's task.
fn running(workers: &[Worker; 2]) -> Option<usize> {
    let status: Value = serde_json::from_str(&workers[0].status(CONNECTOR).ok()?).ok()?;
    let task = status["tasks"].get(0).filter(|task| task["state"] == "RUNNING")?;
    workers.iter().position(|worker| task["worker_id"] == worker.address().to_string())
}

#[test]
#[ignore = "soak tier"]
fn kafka_connect_copies_each_line_once_while_workers_and_brokers_are_killed() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let bootstrap = &cluster.bootstrap();
    let connect = Connect::new().expect("Connect");
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("lines.txt");
    let mut file = File::create(&path).expect("a file of lines");
    let mut written = 0;
    let mut write = || {
        for _ in 0..LINES {
            writeln!(file, "{written}").expect("a line");
            written += 1;
            wait::pause(Duration::from_millis(1));
        }
        written
    };
    let committed = || committed_numbers(bootstrap, TOPIC).expect("numbers");
    run_sapwood(bootstrap, &format!("topic create {TOPIC} -p 1")).expect("a topic");
    let mut workers = ["one", "two"].map(|name| start(&connect, bootstrap, dir.path(), name));
    let configuration = serde_json::json!({
        "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector",
        "file": path, "topic": TOPIC,
    });
    workers[0].configure(CONNECTOR, &configuration.to_string()).expect("a connector");
    for iteration in 0..ROUNDS {
        let at = wait::until("the task to run", LIMIT, || running(&workers)).expect("in time");
        let before = write();
        let child = &mut workers[at].child;
        match iteration % 2 {
            0 => child.kill(),
            _ => signal::freeze(child.pid()),
        }
        let broker = &mut cluster.brokers[iteration % 3];
        broker.kill();
        write();
        broker.restart().expect("the broker restarts");
        let has_progressed = || {
            workers[1 - at]
                .restart_failed_task(CONNECTOR)
                .expect("the other worker restarts the tasks");
            (committed().len() > before).then_some(())
        };
        wait::until("the other worker to take over", LIMIT, has_progressed).expect("in time");
        match iteration % 2 {
            0 => {
                workers[at] = start(&connect, bootstrap, dir.path(), &format!("again-{iteration}"))
            }
            _ => signal::thaw(workers[at].child.pid()),
        }
        // A resumed worker believes that it still runs its old task, until it hears from the
        // others.
        let have_both_joined = || {
            let group = run_sapwood(bootstrap, "group describe connect").expect("a group");
            (group.contains("Stable") && group.contains("count  2")).then_some(())
        };
        wait::until("both workers to join", LIMIT, have_both_joined).expect("in time");
    }
    let all = write();
    let has_all_lines = || {
        workers[0].restart_failed_task(CONNECTOR).expect("the worker restarts the tasks");
        (committed().len() >= all).then_some(())
    };
    wait::until("all lines to be written", LIMIT, has_all_lines).expect("in time");
    assert!(committed().into_iter().eq(0..all), "a line is missing or duplicated");
}

#[test]
#[ignore = "soak tier"]
fn the_documented_sink_copies_a_topic_and_commits() {
    let broker = Pipeline::start();
    let lines = "one\ntwo\nthree\n";
    broker.run("topic create apache_logs");
    assert_eq!(broker.produce("apache_logs", lines.as_bytes()).code, Some(0));
    let examples = page(Path::new("docs/clients/connect.md")).expect("the page");
    let bootstrap = broker.0.address().to_string();
    let settings = step(&examples, "worker").text.replace("localhost:9092", &bootstrap);
    let mut settings = Vec::from_iter(settings.lines());
    // The connector is on the class path. The default interval between commits is a minute.
    settings.retain(|line| !line.starts_with("plugin.path="));
    settings.push("offset.flush.interval.ms=1000");
    let dir = tempfile::tempdir().expect("a directory");
    let connect = Connect::new().expect("Connect");
    let worker = connect.worker("sink", dir.path(), &settings).expect("a worker");

    let sink = step(&examples, "sink").text.replace("/var/log", &dir.path().display().to_string());
    worker.configure("archive", &sink).expect("a connector");
    let has_committed = || {
        let group = run_sapwood(&bootstrap, "group describe connect-archive -o json");
        let group: Value = serde_json::from_str(&group.ok()?).ok()?;
        (group[0]["partitions"][0]["committed_offset"] == 3).then_some(())
    };
    let committed = wait::until_slowly("a commit", LIMIT, has_committed);
    assert!(committed.is_ok(), "{}", worker.child.output_tail());
    assert_eq!(fs::read_to_string(dir.path().join("archive.log")).expect("the file"), lines);
}
