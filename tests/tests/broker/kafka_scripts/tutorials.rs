//! The command lines of old tutorials, health checks and init containers.

use std::fs::{self, File};
use std::process::Command;

use sapwood_tests::fixtures::command_line::words;
use sapwood_tests::process::Sapwood;
use tempfile::TempDir;

use super::{output_of, sapwood};

const NEW_NODE: &str = "log.dirs=new\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
                        controller.listener.names=CONTROLLER\ncontroller.quorum.voters=1@localhost:9093\n";

/// Runs command lines that must succeed, and checks a part of their standard output and standard
/// error. `{a}` stands for the address of the broker, and `{c}` for that of its controller.
/// Standard input has one line.
fn check(lines: &[(&str, &str, &str)]) {
    let broker = Sapwood::start().expect("a broker");
    let dir = TempDir::new().expect("a directory");
    assert_eq!(
        output_of(sapwood(&["install-shims", &dir.path().display().to_string()])).2,
        Some(0)
    );
    fs::write(dir.path().join("input"), "hello\n").expect("a file");
    fs::write(dir.path().join("new.properties"), NEW_NODE).expect("a file");
    let controller = broker.properties().get("controller.quorum.bootstrap.servers");
    for (line, out, err) in lines {
        let line = line.replace("{a}", &broker.address().to_string()).replace("{c}", controller);
        let (name, arguments) = line.split_once(' ').expect("arguments");
        let mut script = Command::new(dir.path().join(name));
        script.args(words(arguments)).current_dir(&dir);
        script.stdin(File::open(dir.path().join("input")).expect("a file"));
        let output = script.output().expect(&line);
        let has = |bytes: &[u8], part: &str| String::from_utf8_lossy(bytes).contains(part);
        let is_expected = has(&output.stdout, out) && has(&output.stderr, err);
        assert!(output.status.success() && is_expected, "{line}\n{output:?}");
    }
}

#[test]
fn options_that_kafka_has_removed_work_with_a_note() {
    check(&[
        (
            "kafka-console-producer.sh --broker-list {a} --topic logs",
            "",
            "--broker-list was removed",
        ),
        (
            "kafka-console-producer.sh --broker-list=x:1 --bootstrap-server {a} --topic logs --new-producer",
            "",
            "--new-producer was removed",
        ),
        (
            "kafka-console-consumer.sh --bootstrap-server {a} --whitelist lo.* --from-beginning --max-messages 1",
            "hello\n",
            "--include",
        ),
        (
            "kafka-console-consumer.sh --new-consumer --zookeeper x:1 --bootstrap-server {a} --topic logs --from-beginning --max-messages 1",
            "hello\n",
            "--zookeeper was removed",
        ),
        (
            "kafka-consumer-groups.sh --new-consumer --bootstrap-server {a} --list",
            "",
            "--new-consumer was removed",
        ),
        (
            "kafka-run-class.sh kafka.tools.GetOffsetShell --broker-list {a} --topic logs --time -1 --offsets 1",
            "logs:0:",
            "--offsets was removed",
        ),
        (
            "kafka-consumer-perf-test.sh --broker-list {a} --topic logs --messages 2 --threads 1",
            "start.time",
            "--threads was removed",
        ),
        ("kafka-log-dirs.sh --bootstrap-server {a} --describe --broker-list 1", "logs-0", ""),
        (
            "kafka-topics.sh --bootstrap-server {a} --delete --topic logs --force",
            "",
            "--force was removed",
        ),
    ]);
}

#[test]
fn the_commands_of_health_checks_and_init_containers_work_under_confluents_names() {
    check(&[
        (
            "kafka-topics --bootstrap-server {a} --create --if-not-exists --topic a --config cleanup.policy=compact",
            "Created topic a.",
            "",
        ),
        ("kafka-topics --list --bootstrap-server {a}", "a\n", ""),
        ("kafka-broker-api-versions --bootstrap-server={a}", "Produce(0)", ""),
        ("kafka-cluster cluster-id --bootstrap-server {a}", "Cluster ID: ", ""),
        ("kafka-cluster list-endpoints --bootstrap-controller {c}", "controller", ""),
        ("kafka-metadata-quorum --bootstrap-server {a} describe --status", "LeaderId:", ""),
        (
            "kafka-configs --bootstrap-server {a} --alter --add-config SCRAM-SHA-256=[password=secret] --entity-type users --entity-name ada",
            "Completed",
            "",
        ),
        ("kafka-acls --version", "4.4.0", ""),
        ("kafka-storage random-uuid", "\n", ""),
        (
            "kafka-storage format --ignore-formatted -t MkU3OEVBNTcwNTJENDM2Qk -c new.properties --add-scram SCRAM-SHA-512=[name=root,iterations=8192,password=secret]",
            "Formatting",
            "",
        ),
    ]);
}
