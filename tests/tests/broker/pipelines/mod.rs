//! The tasks of a log pipeline's operator, done through the command line.

mod clients;
mod erasure;
mod lag;
mod limits;
mod top;
mod trim;
mod undelete;
mod verdict;

use std::time::Duration;

use client::producer::Record;
use protocol::ids::{TimestampMs, TopicName};
use sapwood_tests::process::{CmdOutput, Properties, Sapwood, run_sapwood, wait};
use sapwood_tests::test_client::TestClient;
use serde_json::Value;

const LIMIT: Duration = Duration::from_secs(60);

/// A broker whose topics have one partition, and that keeps deleted topics however full the disk of this machine is.
struct Pipeline(Sapwood);

impl Pipeline {
    fn start() -> Self {
        Self::start_with(|_| {})
    }

    fn start_with(change: impl FnOnce(&mut Properties)) -> Self {
        Self(
            Sapwood::start_with(|properties| {
                change(
                    properties.set("log.dir.usage.max.percent", "100").set("num.partitions", "1"),
                )
            })
            .expect("a broker"),
        )
    }

    fn client(&self) -> TestClient {
        TestClient::to(self.0.address())
    }

    fn run(&self, words: &str) -> String {
        run_sapwood(&self.0.address().to_string(), words).expect(words)
    }

    /// Runs a command that must fail, and returns its error.
    fn fail(&self, words: &str) -> String {
        run_sapwood(&self.0.address().to_string(), words).expect_err(words).to_string()
    }

    fn rows(&self, words: &str) -> Vec<Value> {
        serde_json::from_str(&self.run(&format!("{words} -o json"))).expect("a list")
    }

    /// Repeats a command until one of its rows is as wanted, and returns that row.
    fn await_row(&self, words: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
        let row =
            wait::until_slowly(words, LIMIT, || self.rows(words).into_iter().find(&is_wanted));
        row.unwrap_or_else(|late| panic!("{late}: {:?}", self.rows(words)))
    }

    /// Waits until retention has deleted all records of a topic.
    fn await_empty(&self, topic: &str) {
        let is_empty = || self.run(&format!("topic consume {topic} -e")).is_empty().then_some(());
        wait::until_slowly("retention", LIMIT, is_empty).expect(topic);
    }

    /// Runs `topic produce` with these arguments and this input.
    fn produce(&self, arguments: &str, input: &[u8]) -> CmdOutput {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), input).expect("it is written");
        let line = format!(
            "topic produce {arguments} --file {} -b {}",
            file.path().display(),
            self.0.address()
        );
        CmdOutput::by_sapwood(&Vec::from_iter(line.split(' '))).expect("sapwood runs")
    }

    async fn write(&self, topic: &str, count: usize, bytes: usize) {
        let record = Record::new(name(topic), vec![b'x'; bytes]);
        self.client().write(std::iter::repeat_n(record, count)).await.expect("records are written");
    }

    /// Returns the names of the directories in the log dir that begin with `prefix`.
    fn folders(&self, prefix: &str) -> Vec<String> {
        let entries =
            std::fs::read_dir(self.0.properties().log_dir()).expect("the log dir").flatten();
        entries
            .map(|entry| entry.file_name().to_string_lossy().into_owned())
            .filter(|name| name.starts_with(prefix))
            .collect()
    }
}

fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("a valid name")
}

fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is not in {text}");
}

#[tokio::test]
async fn settings_take_units_and_many_topics_change_at_once() {
    let pipeline = Pipeline::start();
    let names: Vec<_> = (0..600).map(|number| format!("logs-{number}")).collect();
    pipeline.run(&format!("topic create {} -c retention.ms=3d", names.join(" ")));
    assert_has(&pipeline.run("topic config list logs-7"), "259200000");
    let changed =
        pipeline.run("topic alter -r logs-.* -c retention.topic.bytes=10GB -c segment.ms=90min");
    assert_eq!(
        changed
            .lines()
            .filter(|line| line.starts_with("set retention.topic.bytes=10000000000 on"))
            .count(),
        600
    );
    assert_has(&pipeline.run("topic config list logs-599"), "5400000");
    assert_has(&pipeline.fail("topic alter logs-1 -c retention.ms=3GB"), "3GB");
}

#[tokio::test]
async fn produce_reads_what_consume_prints_as_json() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create from to");
    let header =
        client::producer::Header { key: "trace".into(), value: Some(vec![0xff, 0].into()) };
    let binary =
        Record { headers: vec![header], ..Record::new(name("from"), vec![0xfe, b'\n']).key("") };
    pipeline.client().write([binary, Record::tombstone(name("from"))]).await.expect("records");
    let printed = pipeline.run("topic consume from -e -J");
    assert_eq!(pipeline.produce("to -J", printed.as_bytes()).code, Some(0));
    assert_eq!(pipeline.run("topic consume to -e -J"), printed.replace("\"from\"", "\"to\""));
    assert_has(&pipeline.produce("to -J", b"{\"message\":1}\n").err, "the field \"value\"");
}

#[tokio::test]
async fn a_group_that_reads_up_to_a_time_keeps_the_later_records() {
    let pipeline = Pipeline::start();
    pipeline.run("topic create logs");
    let two_hours_ago = TimestampMs(wait::wall_ms() - 7_200_000);
    let old = Record::new(name("logs"), "old").timestamp(two_hours_ago);
    pipeline.client().write([old, Record::new(name("logs"), "new")]).await.expect("records");
    assert_has(&pipeline.fail("topic consume logs -g g --to -1h"), "-o :@TIME");
    assert_eq!(pipeline.run("topic consume logs -g g -o :@-1h"), "old\n");
    assert_eq!(pipeline.run("topic consume logs -g g -e"), "new\n");
}
