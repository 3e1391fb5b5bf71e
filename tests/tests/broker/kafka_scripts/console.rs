//! Tests how the console tools, and our equivalent commands, behave when they end before their work
//! is done.

use sapwood_tests::process::{Child, Sapwood, binary, wait};
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;
use tempfile::{NamedTempFile, TempDir};

const LIMIT: Duration = Duration::from_secs(60);

/// A broker, and a shell that has our binary in its `PATH` under three names.
struct Shell {
    broker: Sapwood,
    dir: TempDir,
}

impl Shell {
    fn new() -> Self {
        let dir = TempDir::new().expect("a directory");
        for name in ["sapwood", "kafka-console-consumer", "kafka-console-producer"] {
            symlink(binary().expect("the binary"), dir.path().join(name)).expect("a link");
        }
        Self { broker: Sapwood::start().expect("a broker"), dir }
    }

    /// Starts a command line, in which `$AT` is the broker's address.
    fn start(&self, line: &str) -> Child {
        let path = std::env::var("PATH").unwrap_or_default();
        let at = self.broker.address().to_string();
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec {line}")]).current_dir(self.dir.path()).env_clear();
        shell.env("PATH", format!("{}:{path}", self.dir.path().display()));
        shell.env("HOME", self.dir.path()).env("SAPWOOD_BROKERS", &at).env("AT", &at);
        let log = NamedTempFile::new_in(self.dir.path()).expect("a file for the output");
        let log = log.into_temp_path().keep().expect("keep the file");
        Child::start(line, &mut shell, &log).expect("the command starts")
    }

    /// Runs a line to its end, and returns its exit code and output.
    fn run(&self, line: &str) -> (Option<i32>, String) {
        let mut child = self.start(line);
        let status = child.wait(LIMIT).expect("the command exits");
        (status.code(), child.output())
    }

    /// Runs a line that must succeed, and returns its output.
    fn run_ok(&self, line: &str) -> String {
        let (code, output) = self.run(line);
        assert_eq!(code, Some(0), "{line}: {output}");
        output
    }

    /// Starts a line whose input is a pipe that stays open.
    fn start_with_input(&self, line: &str) -> (Child, File) {
        let pipe = NamedTempFile::new_in(self.dir.path()).expect("a name").path().to_owned();
        self.run_ok(&format!("mkfifo {}", pipe.display()));
        // Opening the pipe for reading and writing does not wait for the other side.
        let input = File::options().read(true).write(true).open(&pipe).expect("the pipe opens");
        (self.start(&format!("{line} < {}", pipe.display())), input)
    }

    fn records(&self, topic: &str) -> usize {
        self.run_ok(&format!("sapwood topic consume {topic} -e")).lines().count()
    }

    /// The number of records that a group has not read yet.
    fn lag(&self, group: &str) -> String {
        let output = self.run_ok(&format!("sapwood group lag {group} -o csv --no-headers"));
        output.split(',').nth(4).unwrap_or_default().to_owned()
    }
}

#[test]
fn records_that_could_not_be_printed_are_not_committed() {
    // Previously, the console consumer read the whole topic although its output was full, and never
    // ended. Both tools committed everything.
    let shell = Shell::new();
    shell.run_ok("sapwood topic create t -p 1");
    shell.run_ok("seq 5 | sapwood topic produce t");
    let (code, output) = shell.run("sapwood topic consume t -g ours > /dev/full");
    assert_eq!(
        (code, output.contains("cannot write to standard output")),
        (Some(1), true),
        "{output}"
    );
    let line = "kafka-console-consumer --bootstrap-server $AT --topic t --from-beginning";
    let (code, output) = shell.run(&format!("{line} --group kafkas > /dev/full"));
    let is_reported = output.contains("Unable to write to standard out, closing consumer.");
    assert_eq!((code, is_reported), (Some(0), true), "{output}");
    assert_eq!((shell.lag("ours"), shell.lag("kafkas")), ("5".into(), "5".into()));
}

#[test]
fn a_consumer_exits_when_its_output_is_closed_even_without_new_records() {
    let shell = Shell::new();
    shell.run_ok("sapwood topic create t -p 1");
    shell.run_ok("seq 5 | sapwood topic produce t");
    for line in [
        "sapwood topic consume t",
        "kafka-console-consumer --bootstrap-server $AT --topic t --from-beginning",
    ] {
        let output = shell
            .run_ok(&format!("sh -c '{{ timeout 50 {line}; echo code $? >&2; }} | head -n 2'"));
        // `head` closes its input before it flushes its output, so the two may come in either
        // order.
        assert!(output.contains("1\n2\n") && output.contains("code 0\n"), "{line}: {output}");
    }
}

#[test]
fn records_after_one_that_cannot_be_deserialized_are_not_committed() {
    // Previously, the other records of the same poll were committed too, although they had not been
    // printed.
    let shell = Shell::new();
    shell.run_ok("sapwood topic create t -p 1");
    shell.run_ok("printf '%s\\n' four no four four | sapwood topic produce t");
    let line = "kafka-console-consumer --bootstrap-server $AT --topic t --from-beginning --group g";
    let class = "org.apache.kafka.common.serialization.IntegerDeserializer";
    let (code, output) = shell.run(&format!("{line} --value-deserializer {class}"));
    assert_eq!((code, output.contains("SerializationException")), (Some(1), true), "{output}");
    assert_eq!(shell.lag("g"), "2");
}

#[test]
fn the_console_consumer_warns_that_it_has_only_the_classic_protocol() {
    let shell = Shell::new();
    shell.run_ok("sapwood topic create t");
    let read = "kafka-console-consumer --bootstrap-server $AT --topic t --timeout-ms 1000";
    let output = shell.run_ok(&format!("{read} --command-property group.protocol=consumer"));
    assert!(output.contains("WARN group.protocol=consumer is ignored"), "{output}");
    assert!(!shell.run_ok(read).contains("WARN group.protocol"));
}

#[test]
fn a_producer_stopped_by_a_signal_sends_its_unfinished_batches() {
    let shell = Shell::new();
    for (topic, line, code) in [
        ("ours", "sapwood topic produce ours -X linger.ms=50000 -X batch.size=16384", 1),
        (
            "kafkas",
            "kafka-console-producer --bootstrap-server $AT --topic kafkas --timeout 50000 --batch-size 16384",
            143,
        ),
    ] {
        shell.run_ok(&format!("sapwood topic create {topic} -p 1"));
        let (mut producer, mut input) = shell.start_with_input(line);
        // The second record does not fit into the first batch, so that batch is sent. The second
        // batch would linger for a minute.
        let record = "x".repeat(10_000);
        write!(input, "{record}\n{record}\n").expect("write to the pipe");
        wait::until("the first record", LIMIT, || (shell.records(topic) == 1).then_some(()))
            .unwrap_or_else(|timeout| panic!("{timeout}\n{}", producer.output_tail()));
        let status = producer.stop(LIMIT).expect("the command exits");
        assert_eq!((status.code(), shell.records(topic)), (Some(code), 2), "{line}");
    }
}

#[test]
fn a_failed_write_is_reported_without_waiting_for_more_input() {
    // Previously, the console producer checked a record's result only after 50,000 more records,
    // and `topic produce` after one more.
    let shell = Shell::new();
    shell.run_ok("sapwood topic create t -p 1 -c max.message.bytes=1000");
    for (line, expected) in [
        ("sapwood topic produce t", "error: "),
        (
            "kafka-console-producer --bootstrap-server $AT --topic t",
            "ERROR Error when sending message to topic t with key: null, value: 5000 bytes",
        ),
    ] {
        let (producer, mut input) = shell.start_with_input(line);
        writeln!(input, "{}", "x".repeat(5_000)).expect("write to the pipe");
        wait::until("the error", LIMIT, || producer.output().contains(expected).then_some(()))
            .unwrap_or_else(|timeout| panic!("{timeout}\n{}", producer.output_tail()));
    }
}

#[test]
fn kafkas_formatter_prints_the_transaction_log() {
    let shell = Shell::new();
    shell.run_ok("echo 1 | sapwood topic produce t --txn bank");
    let formatter = "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter";
    let topic = "--topic __transaction_state --from-beginning --timeout-ms 1000";
    let read = "kafka-console-consumer --bootstrap-server $AT";
    let output = shell.run_ok(&format!("{read} {topic} --formatter {formatter}"));
    let key = r#"{"key":{"type":0,"data":{"transactionalId":"bank"}},"value":{"version":"#;
    assert!(output.contains(key), "{output}");
    assert!(output.contains(r#""transactionStatus":"PrepareCommit""#), "{output}");
}
