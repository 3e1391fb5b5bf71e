//! Debian's kcat on librdkafka 2.0.2: a common tool for operators, and a client that mishandles
//! tagged fields with default values.

use sapwood_tests::peers::{Broker, debian::Root};
use sapwood_tests::process::{AccessLog, Child, run_checked, wait};
use std::fmt::Write as _;
use std::fs;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

struct Kcat {
    root: Root,
    broker: Broker,
    dir: tempfile::TempDir,
}

impl Kcat {
    fn new() -> Self {
        let root =
            Root::unpacked("kcat", &["kcat", "librdkafka1", "libyajl2"]).expect("kcat unpacks");
        Self {
            root,
            broker: Broker::start().expect("a broker"),
            dir: tempfile::tempdir().expect("a directory"),
        }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.root.command("usr/bin/kcat");
        command.args(["-b", &self.broker.bootstrap()]).args(arguments);
        command
    }

    fn run(&self, arguments: &[&str]) -> String {
        run_checked("kcat", &mut self.command(arguments), LIMIT).expect("kcat succeeds")
    }

    /// Writes the lines of `log` from a file, as `key<tab>line`.
    fn produce(&self, topic: &str, log: &AccessLog, settings: &[&str]) {
        let mut text = String::new();
        for line in log.lines() {
            writeln!(text, "{}\t{}", line.key, line.text).expect("write to a string");
        }
        let file = self.dir.path().join("lines");
        fs::write(&file, text).expect("write the lines");
        let file = file.to_str().expect("a path in UTF-8");
        let base = ["-P", "-t", topic, "-K", "\t", "-H", "app=web", "-l"];
        self.run(&[settings, base.as_slice(), &[file]].concat());
    }

    /// Reads all records of a topic: partition, offset, key and line.
    fn read(&self, topic: &str) -> Vec<(u32, u64, String, String)> {
        let output = self.run(&["-C", "-t", topic, "-e", "-q", "-f", "%p\t%o\t%k\t%h\t%s\n"]);
        let mut records: Vec<_> = output.lines().map(parse).collect();
        records.sort_unstable();
        records
    }
}

fn parse(row: &str) -> (u32, u64, String, String) {
    let mut fields = row.splitn(5, '\t');
    let mut field = || fields.next().expect("five fields").to_owned();
    let partition = field();
    let offset = field();
    let key = field();
    let headers = field();
    let line = field();
    assert_eq!(headers, "app=web");
    (partition.parse().expect("a partition"), offset.parse().expect("an offset"), key, line)
}

/// Checks that each partition has the lines of its keys in the order in which they were sent, at
/// offsets from 0 without gaps.
fn check(records: &[(u32, u64, String, String)], log: &AccessLog) {
    assert_eq!(records.len(), log.lines().len());
    for partition in 0..3 {
        let here: Vec<_> = records.iter().filter(|record| record.0 == partition).collect();
        assert!(
            here.iter().zip(0..).all(|(record, offset)| record.1 == offset),
            "wrong offsets in partition {partition}"
        );
        let keys: Vec<&String> = here.iter().map(|record| &record.2).collect();
        let sent: Vec<_> = log.lines().iter().filter(|line| keys.contains(&&line.key)).collect();
        let found: Vec<&String> = here.iter().map(|record| &record.3).collect();
        assert_eq!(
            found,
            sent.iter().map(|line| &line.text).collect::<Vec<_>>(),
            "wrong order in partition {partition}"
        );
    }
}

#[test]
fn kcat_lists_produces_and_consumes_with_every_codec() {
    let kcat = Kcat::new();
    assert!(kcat.run(&["-L"]).contains("1 brokers"));
    let log = AccessLog::of(400, 11);
    for (number, codec) in (0..).zip(["none", "gzip", "snappy", "lz4", "zstd"]) {
        let topic = format!("kcat-{codec}");
        // librdkafka does not compress a batch if that makes it larger, as with a single line. With
        // this linger time, the lines are sent together.
        kcat.produce(&topic, &log, &["-z", codec, "-X", "linger.ms=1000"]);
        check(&kcat.read(&topic), &log);
        if let Some(log_dir) = kcat.broker.log_dir() {
            assert!(
                sapwood_tests::peers::stored_codecs(&log_dir, &topic).into_iter().eq([number]),
                "the batches are not stored with {codec}"
            );
        }
    }
    let listed = kcat.run(&["-L", "-J"]);
    let listed: serde_json::Value = serde_json::from_str(&listed).expect("JSON");
    let topics = listed["topics"].as_array().expect("topics");
    let lz4 =
        topics.iter().find(|topic| topic["topic"] == "kcat-lz4").expect("the topic is listed");
    assert_eq!(lz4["partitions"].as_array().map(Vec::len), Some(3));
}

#[test]
fn kcat_produces_with_every_acks_setting_and_idempotence() {
    let kcat = Kcat::new();
    let log = AccessLog::of(300, 12);
    for (topic, setting) in
        [("acks-1", "acks=1"), ("acks-all", "acks=all"), ("idempotent", "enable.idempotence=true")]
    {
        kcat.produce(topic, &log, &["-X", setting]);
        check(&kcat.read(topic), &log);
    }
}

#[test]
fn kcat_finds_offsets_by_time_and_reads_from_them() {
    let kcat = Kcat::new();
    kcat.produce("by-time", &AccessLog::of(90, 13), &[]);
    let between = wait::wall_ms();
    wait::until("the clock to advance", LIMIT, || (wait::wall_ms() > between + 5).then_some(()))
        .expect("time passes");
    let later = AccessLog::of(60, 14);
    kcat.produce("by-time", &later, &[]);
    let from = format!("s@{}", between + 1);
    let read = kcat.run(&["-C", "-t", "by-time", "-o", &from, "-e", "-q", "-f", "%s\n"]);
    assert_eq!(read.lines().count(), later.lines().len());
    let offsets: u64 = (0..3)
        .map(|partition| kcat.run(&["-Q", "-t", &format!("by-time:{partition}:-1")]))
        .map(|answer| {
            answer.trim().rsplit(' ').next().expect("an offset").parse::<u64>().expect("a number")
        })
        .sum();
    assert_eq!(offsets, 150);
}

#[test]
fn a_kcat_group_loses_no_record_in_a_rebalance() {
    let kcat = Kcat::new();
    let first = AccessLog::of(200, 15);
    let second = AccessLog::of(200, 16);
    kcat.produce("grouped", &first, &[]);
    let member = |name: &str| {
        let arguments = [
            "-G",
            "indexers",
            "-q",
            "-u",
            "-X",
            "auto.offset.reset=earliest",
            "-X",
            "heartbeat.interval.ms=300",
        ];
        let mut command = kcat.command(&[&arguments[..], &["-f", "%s\n", "grouped"]].concat());
        Child::start(name, &mut command, &kcat.dir.path().join(name)).expect("kcat starts")
    };
    let count = |members: &[&Child]| {
        members.iter().map(|member| member.output().lines().count()).sum::<usize>()
    };
    let mut one = member("one");
    wait::until("the first lines", LIMIT, || (count(&[&one]) >= 200).then_some(()))
        .expect("the first lines arrive");
    let two = member("two");
    // The only sign that the group is stable is that the new member receives records, so keep
    // writing until it does.
    wait::until("the second member to get partitions", LIMIT, || {
        kcat.produce("grouped", &second, &[]);
        (count(&[&two]) > 0).then_some(())
    })
    .expect("the partitions are shared");
    // A kcat that is stopped commits the record that it has just received, but does not print it.
    let written = kcat.read("grouped").len();
    wait::until("the members to catch up", LIMIT, || {
        (count(&[&one, &two]) >= written).then_some(())
    })
    .expect("no line is lost when a member joins");
    one.stop(LIMIT).expect("kcat leaves the group");
    let before = count(&[&two]);
    kcat.produce("grouped", &second, &[]);
    wait::until("the remaining lines", LIMIT, || (count(&[&two]) >= before + 200).then_some(()))
        .expect("the remaining lines arrive");
    let total = kcat.read("grouped").len();
    wait::until("all lines", LIMIT, || (count(&[&one, &two]) >= total).then_some(()))
        .expect("no line is lost");
}
