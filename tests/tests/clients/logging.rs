//! Programs that ship logs, or that monitor consumers.

use sapwood_tests::examples::{page, step};
use sapwood_tests::fixtures::pipeline::Pipeline;
use sapwood_tests::peers::debian::Root;
use sapwood_tests::peers::{Broker, collectd, maven, rsyslog, stored_codecs};
use sapwood_tests::process::{Child, Cluster, Sapwood, free_port, run_checked, run_sapwood, wait};
use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(90);
/// The number of the codec in a batch.
const ZSTD: u8 = 4;

fn lines_of(path: &Path) -> BTreeSet<String> {
    fs::read_to_string(path).unwrap_or_default().lines().map(str::to_owned).collect()
}

#[test]
fn collectd_configured_as_documented_writes_json_with_zstd() {
    let broker = Pipeline::start();
    let bootstrap = broker.0.address().to_string();
    let examples = page(Path::new("docs/clients/log-shippers.md")).expect("the page");
    let config = step(&examples, "collectd").text.replace("localhost:9092", &bootstrap);
    broker.run("topic create collectd");
    let dir = tempfile::tempdir().expect("a directory");
    let collectd = collectd::start(dir.path(), &config).expect("collectd starts");

    let record = wait::until_slowly("a record", LIMIT, || {
        broker.run("topic consume collectd -o start -e -q").lines().next().map(str::to_owned)
    });
    let record = record.unwrap_or_else(|late| panic!("{late}: {}", collectd.output_tail()));
    let value: serde_json::Value = serde_json::from_str(&record).expect("JSON");
    assert_eq!(value[0]["plugin"], "load", "{record}");
    // librdkafka does not compress a batch that would grow, so not every batch has the codec.
    let log_dir = broker.0.properties().log_dir();
    let has_zstd = || stored_codecs(&log_dir, "collectd").contains(&ZSTD).then_some(());
    wait::until_slowly("a compressed batch", LIMIT, has_zstd).expect("in time");
}

/// Without `action.resumeRetryCount`, rsyslog discarded all lines for 30 seconds after it had
/// failed to reach the brokers.
#[test]
#[ignore = "soak tier"]
fn rsyslog_configured_as_documented_loses_no_line_while_brokers_restart() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    // As in the documented configuration, rsyslog knows the address of only one broker.
    let bootstrap = cluster.brokers[0].address().to_string();
    run_sapwood(&bootstrap, "topic create apache_logs -p 3").expect("the topic");
    let dir = tempfile::tempdir().expect("a directory");
    let mut input = fs::File::create(dir.path().join("access.log")).expect("the access log");
    let ship = rsyslog::ship(dir.path(), &bootstrap).expect("rsyslog starts");
    let read = rsyslog::read(dir.path(), &bootstrap).expect("rsyslog starts");
    let mut sent = BTreeSet::new();
    // Writes a line every few milliseconds, so that rsyslog is busy when it notices that a broker
    // is gone.
    let mut write_more = |sent: &mut BTreeSet<String>| {
        let goal = sent.len() + 500;
        let written = wait::until("more lines", LIMIT, || {
            let line = format!("GET /page/{} HTTP/1.1", sent.len());
            input.write_all(format!("{line}\n").as_bytes()).expect("a line is written");
            sent.insert(line);
            (sent.len() == goal).then_some(())
        });
        written.expect("the lines are written");
    };
    // Lines may arrive twice.
    let await_all = |sent: &BTreeSet<String>| {
        let received = || lines_of(&dir.path().join("from-kafka.log"));
        let arrived = wait::until("all lines", LIMIT, || (received() == *sent).then_some(()));
        let missing = sent.difference(&received()).count();
        let logs = [ship.output_tail(), read.output_tail()];
        assert!(arrived.is_ok(), "{missing} lines are missing: {logs:?}");
    };
    write_more(&mut sent);
    await_all(&sent);
    for broker in &mut cluster.brokers {
        broker.stop().expect("a clean shutdown");
        write_more(&mut sent);
        broker.restart().expect("the broker restarts");
        write_more(&mut sent);
        await_all(&sent);
    }
    cluster.brokers.iter_mut().for_each(Sapwood::kill);
    write_more(&mut sent);
    for broker in &mut cluster.brokers {
        broker.restart_without_waiting().expect("the broker restarts");
    }
    write_more(&mut sent);
    await_all(&sent);
}

/// Burrow does not start without ZooKeeper, although it uses ZooKeeper only for its notifiers'
/// lock.
fn start_zookeeper(dir: &Path, port: u16) -> Child {
    let artifacts = [
        "org.apache.zookeeper:zookeeper:3.8.4",
        "io.dropwizard.metrics:metrics-core:4.1.12.1",
        "org.xerial.snappy:snappy-java:1.1.10.13",
    ];
    let jars = maven("zookeeper", &artifacts).expect("ZooKeeper's jars");
    let data = dir.join("zookeeper");
    let config = format!(
        "dataDir={}\nclientPort={port}\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n",
        data.display()
    );
    fs::write(dir.join("zoo.cfg"), config).expect("write ZooKeeper's configuration");
    let mut java = Command::new("java");
    java.arg("-cp").arg(format!("{}/*", jars.display()));
    java.arg("org.apache.zookeeper.server.ZooKeeperServerMain").arg(dir.join("zoo.cfg"));
    let mut child =
        Child::start("ZooKeeper", &mut java, &dir.join("zookeeper.log")).expect("ZooKeeper starts");
    // ZooKeeper opens its port before it is ready, so wait until it answers.
    let serves = wait::until("ZooKeeper", LIMIT, || {
        (zookeeper_status(port).contains("Mode:") || child.ended().is_some()).then_some(())
    });
    assert!(serves.is_ok() && child.ended().is_none(), "{}", child.output_tail());
    child
}

/// ZooKeeper's response to the command `srvr`, or an empty string.
fn zookeeper_status(port: u16) -> String {
    let mut answer = String::new();
    if let Ok(mut stream) = TcpStream::connect(("127.0.0.1", port)) {
        // A connection that was accepted too early never gets a response.
        let _max_wait = stream.set_read_timeout(Some(Duration::from_secs(1)));
        let _closed_early =
            stream.write_all(b"srvr").and_then(|()| stream.read_to_string(&mut answer));
    }
    answer
}

#[test]
#[ignore = "soak tier"]
fn burrow_reads_the_lag_of_a_group_from_the_offsets_topic() {
    let broker = Broker::start().expect("a broker");
    let bootstrap = broker.bootstrap();
    let root = Root::unpacked("burrow", &["burrow", "kcat", "librdkafka1", "libyajl2"])
        .expect("Burrow unpacks");
    let dir = tempfile::tempdir().expect("a directory");
    let http = free_port();
    let zookeeper = free_port();
    let _zookeeper = start_zookeeper(dir.path(), zookeeper);
    let config = format!(
        r#"[general]
pidfile="{dir}/burrow.pid"
[logging]
filename="{dir}/burrow.log"
level="info"
[zookeeper]
servers=["127.0.0.1:{zookeeper}"]
timeout=6
root-path="/burrow"
[client-profile.any]
client-id="burrow"
kafka-version="2.0.0"
[cluster.local]
class-name="kafka"
servers=["{bootstrap}"]
client-profile="any"
topic-refresh=1
offset-refresh=1
[consumer.local]
class-name="kafka"
cluster="local"
servers=["{bootstrap}"]
client-profile="any"
start-latest=false
[httpserver.default]
address="127.0.0.1:{http}"
[storage.default]
class-name="inmemory"
workers=2
intervals=5
min-distance=1
"#,
        dir = dir.path().display()
    );
    fs::write(dir.path().join("burrow.toml"), config).expect("write the configuration");
    let kcat = |arguments: &[&str]| -> String {
        let mut command = root.command("usr/bin/kcat");
        run_checked("kcat", command.args(["-b", &bootstrap]).args(arguments), LIMIT)
            .expect("kcat succeeds")
    };
    let lines = dir.path().join("lines");
    fs::write(&lines, "one\ntwo\nthree\n").expect("write lines");
    let lines = lines.display().to_string();
    let ship = || kcat(&["-P", "-t", "watched", "-p", "0", "-l", &lines]);
    ship();
    // A consumer that reads three records, commits them, and leaves.
    let read =
        || kcat(&["-G", "readers", "-q", "-c", "3", "-X", "auto.offset.reset=earliest", "watched"]);
    read();
    let mut command = root.command("usr/bin/Burrow");
    command.arg("-config-dir").arg(dir.path());
    let burrow = Child::start("Burrow", &mut command, &dir.path().join("output.log"))
        .expect("Burrow starts");
    let url = format!("http://127.0.0.1:{http}/v3/kafka/local/consumer/readers/lag");
    let lag = |wanted: u64| {
        let reached = wait::until(&format!("a lag of {wanted}"), LIMIT, || {
            let output = Command::new("curl").args(["--silent", &url]).output().ok()?;
            let answer: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;
            (answer["status"]["totallag"].as_u64() == Some(wanted)).then_some(())
        });
        let log = fs::read_to_string(dir.path().join("burrow.log")).unwrap_or_default();
        assert!(reached.is_ok(), "{}\n{log}", burrow.output_tail());
    };
    ship();
    read();
    lag(0);
    ship();
    lag(3);
}
