//! Our versions of Kafka's scripts. The clients tier compares them with the originals.

mod console;
mod tutorials;

use sapwood_tests::fixtures::command_line::words;
use sapwood_tests::process::{Sapwood, binary, run_sapwood};
use std::fs;
use std::process::{Command, Stdio};
use tempfile::TempDir;

/// Runs a command, and returns its standard output, standard error and exit code.
fn output_of(mut command: Command) -> (String, String, Option<i32>) {
    let output = command.stdin(Stdio::null()).output().expect("the command runs");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    (text(output.stdout), text(output.stderr), output.status.code())
}

fn sapwood(arguments: &[&str]) -> Command {
    let mut sapwood = Command::new(binary().expect("the binary"));
    sapwood.args(arguments);
    sapwood
}

#[test]
fn install_shims_links_every_script_and_replaces_files_only_if_forced() {
    let dir = TempDir::new().expect("a directory");
    let path = dir.path().join("bin").display().to_string();
    let (stdout, _, code) = output_of(sapwood(&["install-shims", &path]));
    assert_eq!(code, Some(0));
    for name in
        broker::commands::kafka_scripts::all().map(|script| script.name).chain(["kafka-run-class"])
    {
        assert!(stdout.contains(&format!("created {path}/{name}.sh\n")), "{stdout}");
    }
    let again = output_of(sapwood(&["install-shims", &path])).0;
    assert!(again.lines().all(|line| line.starts_with("already exists: ")), "{again}");

    let theirs = dir.path().join("bin/kafka-topics.sh");
    fs::remove_file(&theirs).expect("remove the link");
    fs::write(&theirs, "theirs").expect("write a script");
    let (_, stderr, code) = output_of(sapwood(&["install-shims", &path]));
    assert_eq!(code, Some(1), "{stderr}");
    assert!(stderr.contains("kafka-topics.sh") && stderr.contains("--force"), "{stderr}");
    assert_eq!(fs::read_to_string(&theirs).expect("read it"), "theirs");
    let (stdout, _, code) = output_of(sapwood(&["install-shims", "--force", &path]));
    assert_eq!(code, Some(0));
    assert!(stdout.contains("replaced ") && stdout.contains("kafka-topics.sh"), "{stdout}");
}

#[test]
fn a_class_runs_by_name_and_replacements_for_outdated_options_are_suggested() {
    let dir = TempDir::new().expect("a directory");
    let path = dir.path().display().to_string();
    assert_eq!(output_of(sapwood(&["install-shims", &path])).2, Some(0));
    let script = |name: &str, arguments: &str| {
        let mut script = Command::new(dir.path().join(name));
        script.args(words(arguments));
        output_of(script)
    };
    let version = script("kafka-run-class.sh", "kafka.admin.TopicCommand --version");
    assert_eq!(version, ("4.4.0\n".into(), String::new(), Some(0)));
    let (_, stderr, code) = script("kafka-run-class.sh", "kafka.tools.Nope");
    assert_eq!(code, Some(1));
    assert!(stderr.contains("org.apache.kafka.tools.TopicCommand"), "{stderr}");

    let (stdout, answer, code) = script(
        "kafka-topics.sh",
        "--create --zookeeper 127.0.0.1:1,127.0.0.2:1/kafka --topic logs --partitions 3",
    );
    let line = "kafka-topics.sh --create --bootstrap-server 127.0.0.1:9092,127.0.0.2:9092 --topic logs --partitions 3";
    assert_eq!((stdout.as_str(), code), ("", Some(1)));
    assert!(answer.lines().any(|printed| printed.trim() == line), "{answer}");
    let (_, answer, _) =
        script("kafka-consumer-groups.sh", "--zookeeper 127.0.0.1:1 --list --new-consumer");
    assert!(
        answer.contains("    kafka-consumer-groups.sh --bootstrap-server 127.0.0.1:9092 --list\n"),
        "{answer}"
    );
}

#[test]
fn the_tools_of_kafkas_system_tests_fail_and_suggest_a_command_that_works() {
    let broker = Sapwood::start().expect("a broker");
    let dir = TempDir::new().expect("a directory");
    let path = dir.path().display().to_string();
    assert_eq!(output_of(sapwood(&["install-shims", &path])).2, Some(0));
    // The first suggestion writes the records that the later ones read.
    for (name, class) in [
        ("kafka-verifiable-producer.sh", "VerifiableProducer"),
        ("kafka-verifiable-consumer.sh", "VerifiableConsumer"),
        ("kafka-share-consumer-perf-test.sh", "ShareConsumerPerformance"),
        ("kafka-e2e-latency", "EndToEndLatency"),
    ] {
        let by_name = output_of(Command::new(dir.path().join(name)));
        let mut run_class = Command::new(dir.path().join("kafka-run-class.sh"));
        run_class.arg(format!("org.apache.kafka.tools.{class}")).args(["--topic", "logs"]);
        assert_eq!(output_of(run_class), by_name);

        let (stdout, stderr, code) = by_name;
        assert_eq!((stdout.as_str(), code), ("", Some(1)), "{stderr}");
        let (_, suggestion) = stderr.split_once("try: sapwood ").expect(&stderr);
        let line = format!("{} -n 10", suggestion.trim().replace("TOPIC", "logs"));
        run_sapwood(&broker.address().to_string(), &line).expect(&line);
    }
}
