//! Runs the binary's command line: the output and the errors of every command.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use sapwood_tests::process::{
    Child, CmdOutput, Sapwood, binary, free_port, sapwood_command, signal, wait, workspace,
};
use sapwood_tests::raw_producer::RawProducer;
use sapwood_tests::transcript::TranscriptRunner;
use serde_json::{Value, json};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

fn scripts() -> PathBuf {
    workspace().join("tests").join("scripts").join("cli")
}

/// Declares a test for each transcript, each with its own broker.
macro_rules! transcripts {
    ($($name:ident),* $(,)?) => {
        $(#[test]
        fn $name() {
            let runner = TranscriptRunner::start().expect("a broker");
            let path = scripts().join(concat!(stringify!($name), ".txt"));
            runner.play(&path).unwrap_or_else(|error| panic!("{error:#}"));
        })*

        const NAMES: &[&str] = &[$(stringify!($name)),*];
    };
}

transcripts!(
    unreachable_brokers_are_named,
    capacity_is_planned,
    clusters_are_described,
    groups_are_shown_moved_and_deleted,
    options_control_notes_and_colours,
    offsets_are_listed_and_topics_trimmed,
    profiles_name_clusters,
    records_are_written_and_read_back,
    settings_come_from_either_client,
    topics_are_created_altered_and_deleted,
    typing_errors_are_reported,
    bench_explains_its_errors,
);

#[test]
fn an_unreachable_advertised_address_is_explained() {
    let broker = Sapwood::start_with(|properties| {
        properties.set("advertised.listeners", "PLAINTEXT://127.0.0.1:1");
    })
    .expect("a broker");
    let at = broker.address().to_string();
    let created =
        CmdOutput::by_sapwood(&["topic", "create", "t", "-b", &at]).expect("sapwood runs");
    assert_eq!(created.code, Some(0), "the bootstrap broker can create a topic: {}", created.err);
    for line in [
        &["topic", "consume", "t", "-n", "1"][..],
        &["topic", "offsets", "t"],
        &["topic", "describe", "t"],
        &["topic", "usage"],
        &["group", "list"],
        &["group", "describe", "g"],
        &["cluster", "info"],
        &["cluster", "config", "list"],
        &["cluster", "api-versions"],
        &["cluster", "logdirs"],
    ] {
        let output = CmdOutput::by_sapwood(&[line, &["-b", &at, "--timeout", "5s"]].concat())
            .expect("sapwood runs");
        let explained =
            format!("{at} answered, but it advertises 127.0.0.1:1, which is unreachable");
        assert!(output.err.contains(&explained), "{line:?}: {}", output.err);
        assert!(
            output.err.contains("set advertised.listeners on broker 1"),
            "{line:?}: {}",
            output.err
        );
        assert_eq!(output.code, Some(5), "{line:?}");
    }
    for command in [&["cluster", "health"][..], &["doctor"]] {
        let output =
            CmdOutput::by_sapwood(&[command, &["-b", &at]].concat()).expect("sapwood runs");
        assert!(output.out.contains("advertises 127.0.0.1:1"), "{command:?}: {}", output.out);
        assert_eq!(output.code, Some(10), "{command:?}");
    }
}

#[test]
fn a_stopped_consumer_commits_what_it_printed_and_leaves_its_group() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let sapwood = |words: &[&str]| {
        let output = CmdOutput::by_sapwood(&[words, &["-b", &at]].concat()).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{words:?}: {}", output.err);
        output.out
    };
    sapwood(&["topic", "create", "t", "-p", "1"]);
    let dir = TempDir::new().expect("a directory");
    let lines = dir.path().join("lines");
    std::fs::write(&lines, "1\n2\n3\n4\n5\n").expect("the lines are written");
    sapwood(&["topic", "produce", "t", "-q", "--file", lines.to_str().expect("UTF-8")]);
    let mut consume = Command::new(binary().expect("the binary"));
    consume.args(["topic", "consume", "t", "-g", "g", "-b", &at]);
    let mut child =
        Child::start("consume", &mut consume, &dir.path().join("out")).expect("sapwood starts");
    wait::until("five lines", LIMIT, || (child.output().lines().count() >= 5).then_some(()))
        .expect("the records are read");
    let status = child.stop(LIMIT).expect("sapwood exits");
    assert!(status.success(), "{status}");
    let described = sapwood(&["group", "describe", "g", "-o", "json"]);
    let described: Value = serde_json::from_str(&described).expect("JSON");
    assert_eq!((&described[0]["lag"], &described[0]["member_count"]), (&json!(0), &json!(0)));
}

#[test]
fn lines_of_a_transaction_are_committed_together_or_not_at_all() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let dir = TempDir::new().expect("a directory");
    let write = |lines: &str| {
        let file = dir.path().join("lines");
        std::fs::write(&file, lines).expect("the lines are written");
        let produce = ["topic", "produce", "t", "-f", "%k:%v\\n", "--txn", "bank", "-b", &at];
        let file = ["--file", file.to_str().expect("UTF-8")];
        CmdOutput::by_sapwood(&[&produce[..], &file].concat()).expect("sapwood runs")
    };
    let output = write("a:1\nb:2\n");
    assert_eq!(output.code, Some(0), "{}", output.err);
    assert!(output.err.contains("wrote 2 records"), "{}", output.err);
    let output = write("c:3\nwithout a key\n");
    assert_eq!(output.code, Some(2), "{}", output.err);
    assert!(!output.err.contains("wrote"), "{}", output.err);
    let consume = ["topic", "consume", "t", "-e", "--read-committed", "-f", "%v", "-b", &at];
    assert_eq!(CmdOutput::by_sapwood(&consume).expect("sapwood runs").out, "12");
}

/// Starts a command that has written two lines in a transaction, and returns it with its input.
fn start_transaction_with_two_lines(
    broker: &Sapwood,
    more: &[&str],
) -> (std::process::Child, std::process::ChildStdin) {
    let mut produce = sapwood_command().expect("the binary");
    produce.args(["topic", "produce", "t", "-v", "-b", &broker.address().to_string()]).args(more);
    produce.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut produce = produce.spawn().expect("sapwood starts");
    let mut input = produce.stdin.take().expect("a pipe");
    input.write_all(b"1\n2\n").expect("sapwood reads its input");
    let printed = BufReader::new(produce.stdout.as_mut().expect("a pipe")).lines();
    assert_eq!(printed.take(2).count(), 2, "two records are written");
    (produce, input)
}

/// Previously, the only possible cause that the error mentioned was another producer.
#[test]
fn an_expired_transaction_is_reported_with_its_timeout() {
    let broker = Sapwood::start().expect("a broker");
    for more in ["", "3\n"] {
        let late = ["--txn", "bank", "-X", "transaction.timeout.ms=1000"];
        let (produce, mut input) = start_transaction_with_two_lines(&broker, &late);
        let is_aborted = || {
            let described = json_of(&broker, &["txn", "describe", "bank"]);
            (described[0]["state"] == "CompleteAbort").then_some(())
        };
        wait::until("the transaction to time out", LIMIT, is_aborted).expect("in time");
        input.write_all(more.as_bytes()).expect("sapwood reads its input");
        drop(input);
        let output = produce.wait_with_output().expect("sapwood exits");
        let err = String::from_utf8(output.stderr).expect("text");
        assert!(err.contains("exceeded transaction.timeout.ms"), "{err}");
        assert_eq!(output.status.code(), Some(1), "{err}");
    }
}

/// Previously, the command reported a failure, and running it again duplicated the records.
#[test]
fn a_commit_without_a_response_is_reported_with_an_unknown_outcome() {
    let broker = Sapwood::start().expect("a broker");
    let produce = |id: &str| {
        let (produce, input) =
            start_transaction_with_two_lines(&broker, &["--txn", id, "--timeout", "3s"]);
        signal::freeze(broker.pid());
        // Closing the input makes the command commit.
        drop(input);
        produce
    };
    let ended = |produce: std::process::Child, id: &str| {
        let output = produce.wait_with_output().expect("sapwood exits");
        signal::thaw(broker.pid());
        let err = String::from_utf8(output.stderr).expect("text");
        assert!(
            err.starts_with("error: it is unknown whether the transaction was committed"),
            "{err}"
        );
        assert!(err.contains(&format!("sapwood txn describe {id}")), "{err}");
        let is_committed = || {
            let described = json_of(&broker, &["txn", "describe", id]);
            (described[0]["state"] == "CompleteCommit").then_some(())
        };
        wait::until("the pending commit", LIMIT, is_committed).expect("in time");
        output.status.code()
    };
    assert_eq!(ended(produce("late"), "late"), Some(5));
    let interrupted = produce("interrupted");
    // The command sends the commit at once. The test cannot observe that, so it pauses.
    wait::pause(Duration::from_secs(1));
    signal::interrupt(interrupted.id());
    assert_eq!(ended(interrupted, "interrupted"), Some(1));
}

#[test]
fn a_consumer_without_partitions_does_not_wait_for_records() {
    // Previously, the consumer waited forever to be assigned a partition.
    check_exit_without_partitions("range");
    check_exit_without_partitions("cooperative-sticky");
}

fn check_exit_without_partitions(assignor: &str) {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let dir = TempDir::new().expect("a directory");
    let assignor = format!("partition.assignment.strategy={assignor}");
    let consume = |name: &str, more: &[&str]| {
        let mut consume = Command::new(binary().expect("the binary"));
        consume.args(["topic", "consume", "t", "-g", "g", "-b", &at, "-X", &assignor]).args(more);
        Child::start(name, &mut consume, &dir.path().join(name)).expect("sapwood starts")
    };
    let line = ["topic", "create", "t", "-p", "1", "-b", &at];
    assert_eq!(CmdOutput::by_sapwood(&line).expect("sapwood runs").code, Some(0));
    // Static members are assigned partitions first, and there is only one partition.
    let mut holder = consume("holder", &["-X", "group.instance.id=holder"]);
    wait::until("the group to have a member", LIMIT, || {
        let line = ["group", "lag", "g", "-o", "csv", "--no-headers", "-b", &at];
        CmdOutput::by_sapwood(&line)
            .expect("sapwood runs")
            .out
            .starts_with("g,Stable,1,1,")
            .then_some(())
    })
    .unwrap_or_else(|late| panic!("{late}\n{}", holder.output_tail()));
    let status = consume("other", &["-e"]).wait(LIMIT).expect("sapwood exits");
    assert!(status.success() && holder.ended().is_none(), "{status}");
}

#[test]
fn a_server_starts_with_flags_instead_of_a_configuration_file() {
    let dir = TempDir::new().expect("a directory");
    let at = format!("127.0.0.1:{}", free_port());
    let data = dir.path().join("data");
    let mut start = Command::new(binary().expect("the binary"));
    start.args(["server", "start", "--node-id", "7", "--listen", &at, "--advertise", &at]);
    // The broker reads settings from the environment, and must not mistake the tests' own variables
    // for settings.
    start.arg("--dir").arg(&data).env_clear();
    let mut child = Child::start("server", &mut start, &dir.path().join("out")).expect("a server");
    let listed = wait::until("the broker to respond", LIMIT, || {
        let line =
            ["cluster", "brokers", "-o", "csv", "--no-headers", "-b", &at, "--timeout", "1s"];
        let output = CmdOutput::by_sapwood(&line).expect("sapwood runs");
        (output.code == Some(0) || child.ended().is_some()).then_some(output.out)
    });
    let listed = listed.unwrap_or_else(|late| panic!("{late}\n{}", child.output_tail()));
    assert!(listed.starts_with(&format!("7,{at},")), "{listed}\n{}", child.output_tail());
    assert!(data.join("meta.properties").exists());
    child.stop(LIMIT).expect("sapwood exits");
}

/// Runs a command that must succeed, and parses its JSON output.
fn json_of(broker: &Sapwood, line: &[&str]) -> Value {
    let at = broker.address().to_string();
    let output =
        CmdOutput::by_sapwood(&[line, &["-o", "json", "-b", &at]].concat()).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{line:?}: {}", output.err);
    serde_json::from_str(&output.out).expect("JSON")
}

#[test]
fn an_open_transaction_is_shown_and_aborted_in_one_partition() {
    let broker = Sapwood::start().expect("a broker");
    let mut bank = RawProducer::connect(broker.address(), "bank", "money");
    let (producer, epoch) = bank.init(60_000);
    assert_eq!(bank.write((producer, epoch), 0), protocol::ErrorCode::None);

    let listed = json_of(&broker, &["txn", "list", "--states", "ongoing"]);
    let fields = |row: &Value| {
        ["transactional_id", "producer_id", "state", "coordinator"].map(|key| row[key].clone())
    };
    let expected = [json!("bank"), json!(producer), json!("Ongoing"), json!(1)];
    assert_eq!((listed.as_array().map(Vec::len), fields(&listed[0])), (Some(1), expected.clone()));
    assert!(listed[0]["open_for_ms"].is_u64(), "{listed}");
    for filter in
        [&["x"][..], &["--open-for", "1h"], &["--producer-ids", "77"], &["--state", "empty"]]
    {
        assert_eq!(json_of(&broker, &[&["txn", "list"], filter].concat()), json!([]), "{filter:?}");
    }
    let described = json_of(&broker, &["txn", "describe", "bank"]);
    assert_eq!((fields(&described[0]), &described[0]["timeout_ms"]), (expected, &json!(60_000)));
    assert_eq!(described[0]["partitions"], json!([{ "topic": "money", "partition": 0 }]));

    let open = || json_of(&broker, &["txn", "producers", "money:0", "--open"]);
    let shown = open();
    let shown = ["producer_id", "producer_epoch", "last_sequence", "transaction_start_offset"]
        .map(|key| shown[0][key].clone());
    assert_eq!(shown, [json!(producer), json!(epoch), json!(0), json!(0)]);

    let at = broker.address().to_string();
    let abort = |more: &[&str]| {
        let line = ["txn", "abort", "money:0", "--start-offset", "0", "-b", &at];
        CmdOutput::by_sapwood(&[&line, more].concat()).expect("sapwood runs")
    };
    // The transaction is not hanging, as its coordinator will end it. So `txn abort` prints a
    // warning.
    assert_eq!(json_of(&broker, &["txn", "find-hanging"]), json!([]));
    let is_reported = |output: &CmdOutput| {
        let warning = "warning: it belongs to the transactional id \"bank\"";
        assert!(output.err.starts_with(warning), "{}", output.err);
        assert!(output.err.contains("`sapwood txn terminate bank`"), "{}", output.err);
    };
    is_reported(&abort(&["--dry-run"]));
    assert_eq!(abort(&[]).code, Some(2), "there is no terminal");
    let output = abort(&["-y"]);
    is_reported(&output);
    assert_eq!(output.out, format!("aborted the transaction of producer {producer} in money-0\n"));
    assert_eq!(open(), json!([]));
    assert_eq!(abort(&["-y"]).code, Some(3), "already aborted");
}

#[test]
fn terminating_a_transaction_aborts_it_and_fences_its_producer() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let terminate = |id: &str, more: &[&str]| {
        let line = ["txn", "terminate", id, "-b", &at];
        CmdOutput::by_sapwood(&[&line, more].concat()).expect("sapwood runs")
    };
    let mut bank = RawProducer::connect(broker.address(), "bank", "money");
    let producer = bank.init(60_000);
    assert_eq!(bank.write(producer, 0), protocol::ErrorCode::None);
    for (line, missing) in [
        (&["txn", "producers", "money:9"][..], "has no partition 9"),
        (&["txn", "find-hanging", "--topic", "money:9"], "has no partition 9"),
        (&["txn", "find-hanging", "--broker", "99"], "broker 99 does not exist"),
    ] {
        let output = CmdOutput::by_sapwood(&[line, &["-b", &at]].concat()).expect("sapwood runs");
        assert!(output.err.contains(missing), "{line:?}: {}", output.err);
        assert_eq!(output.code, Some(3), "{line:?} must report an error");
    }
    // Given a mistyped transactional id, Kafka's own tool creates that id instead of reporting an
    // error.
    assert_eq!(terminate("bnak", &["-y"]).code, Some(3));
    assert_eq!(json_of(&broker, &["txn", "list"]).as_array().map(Vec::len), Some(1));
    assert_eq!(terminate("bank", &[]).code, Some(2), "there is no terminal");
    let output = terminate("bank", &["-y"]);
    assert_eq!(output.out, "aborted the transaction of \"bank\"\n", "{}", output.err);
    assert_eq!(json_of(&broker, &["txn", "producers", "money:0", "--open"]), json!([]));
    assert_ne!(bank.write(producer, 1), protocol::ErrorCode::None, "the producer is fenced");
    assert_eq!(terminate("bank", &["-y"]).code, Some(3), "already aborted");
}

#[test]
fn a_hanging_transaction_is_found_with_the_command_that_aborts_it() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let mut bank = RawProducer::connect(broker.address(), "bank", "money");
    let producer = bank.init(60_000);
    assert_eq!(bank.write(producer, 0), protocol::ErrorCode::None);
    // This deletes everything that the coordinators have stored.
    let delete = ["topic", "delete", "__transaction_state", "-y", "-b", &at];
    assert_eq!(CmdOutput::by_sapwood(&delete).expect("sapwood runs").code, Some(0));

    let find = || json_of(&broker, &["txn", "find-hanging", "--topic", "money", "--broker", "1"]);
    let found = find();
    let command = found[0]["ended_by"].as_str().expect("a command").to_owned();
    assert_eq!(command, "sapwood txn abort money:0 --start-offset 0");
    let mut line: Vec<&str> = command.split(' ').skip(1).collect();
    line.extend(["-y", "-b", &at]);
    let output = CmdOutput::by_sapwood(&line).expect("sapwood runs");
    assert_eq!(output.code, Some(0), "{}", output.err);
    assert_eq!(find(), json!([]));
}

#[test]
fn every_transcript_has_a_test() {
    for entry in std::fs::read_dir(scripts()).expect("list the transcripts") {
        let path = entry.expect("a file").path();
        let name = path.file_stem().and_then(|name| name.to_str()).expect("a name");
        assert!(NAMES.contains(&name), "no test plays {name}");
    }
}

#[test]
fn a_deletion_names_the_cluster_the_size_and_the_groups() {
    let broker = Sapwood::start().expect("a broker");
    let at = broker.address().to_string();
    let run = |words: &str| {
        sapwood_tests::process::run_sapwood(&at, words).unwrap_or_else(|error| error.to_string())
    };
    run("topic create logs -p 3");
    sapwood_tests::process::write_numbers(&at, "logs", 0..30).expect("records");
    run("group seek behind -t logs --to start --execute");
    run("group seek done -t logs --to end --execute");
    for (command, groups) in [
        ("topic delete logs", " B); 2 groups would lose offsets (behind, done)?"),
        (
            "topic trim logs -o 5",
            " B) in 3 partitions of \"logs\"; 1 group would miss some (behind)?",
        ),
    ] {
        let question = run(command);
        assert!(question.contains(&format!("{groups} (cluster at {at})")), "{question}");
    }
}

#[test]
fn no_topic_id_begins_with_a_dash() {
    let broker = Sapwood::start().expect("a broker");
    let names = Vec::from_iter((0..400).map(|number| format!("t{number}")));
    let create = format!("topic create {} -p 1", names.join(" "));
    sapwood_tests::process::run_sapwood(&broker.address().to_string(), &create).expect("topics");
    for topic in json_of(&broker, &["topic", "list"]).as_array().expect("a list") {
        assert!(topic["id"].as_str().is_some_and(|id| !id.starts_with('-')), "{topic}");
    }
}
