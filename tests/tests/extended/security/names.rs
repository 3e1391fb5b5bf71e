//! Names that clients choose reach no terminal and no shell as code.

use std::os::unix::process::CommandExt;

use protocol::StrBytes;
use sapwood_tests::process::{
    Child, CmdOutput, Properties, Sapwood, is_serving, sapwood_command, wait,
};
use sapwood_tests::raw_client::{RawClient, member};

use super::LIMIT;

const NAME: &str = "evil\x1b]0;title\x07\u{9b}2J\r";

fn assert_harmless(text: &str, source: &str) {
    assert!(text.contains("evil"), "{source} does not show the name: {text:?}");
    assert!(!text.contains(|c: char| c.is_control() && !"\n\t".contains(c)), "{source}: {text:?}");
}

#[test]
fn no_command_prints_the_control_characters_of_a_name() {
    let broker = Sapwood::start_with(Properties::enable_scram_and_acls).expect("a broker");
    let address = broker.address().to_string();
    // A line is the name of the program, and its arguments.
    let run = |line: &str| {
        let (program, words) = line.split_once(' ').expect("arguments");
        let mut command = sapwood_command().expect("the binary");
        command.arg0(program).args(words.split(' ').map(|word| word.replace("NAME", NAME)));
        let output =
            CmdOutput::by(command.args(["--bootstrap-server", &address])).expect("sapwood runs");
        output.out + &output.err
    };
    run("sapwood topic create logs");
    let member = member(NAME).with_instance_id(Some(StrBytes::from_static_str(NAME)));
    RawClient::connect(broker.address()).join(&member);
    run("sapwood topic produce logs --txn NAME");
    for line in [
        "sapwood user create NAME --password secret",
        "sapwood user create NAME --password again",
        "sapwood acl create --allow NAME --group NAME --operation read",
        "sapwood group describe NAME",
        "sapwood group delete NAME",
        "sapwood group delete NAME -y",
        "kafka-consumer-groups.sh --list",
        "kafka-consumer-groups.sh --describe --all-groups --members",
        "kafka-acls.sh --list",
        "kafka-configs.sh --describe --entity-type users",
    ] {
        assert_harmless(&run(line), line);
    }
    run("sapwood quota set --client NAME --fetch 1MB");
    for noun in ["group", "user", "acl", "quota", "txn"] {
        for format in ["table", "wide", "json", "yaml", "csv"] {
            assert_harmless(
                &run(&format!("sapwood {noun} list -o {format}")),
                &format!("{noun} as {format}"),
            );
        }
    }
    assert_harmless(&run("sapwood group list -o name"), "the names of groups");
    let listed: serde_json::Value =
        serde_json::from_str(&run("sapwood group list -o json")).expect("JSON");
    assert_eq!(listed[0]["group"], NAME, "programs get the exact name");
}

#[test]
fn the_text_log_escapes_the_control_characters_of_a_name() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    // The log names the group when the session of its member expires.
    properties
        .set("group.consumer.min.session.timeout.ms", "2000")
        .set("group.consumer.session.timeout.ms", "2000")
        .set("group.consumer.min.heartbeat.interval.ms", "1000")
        .set("group.consumer.heartbeat.interval.ms", "1000");
    let mut command = sapwood_command().expect("the binary");
    command
        .args(["server", "start", "--log-format", "text", "--config"])
        .arg(properties.write().expect("a file"));
    let broker = Child::start("sapwood", &mut command, &dir.path().join("log")).expect("a broker");
    wait::until("the broker", LIMIT, || is_serving(properties.address()).then_some(()))
        .expect("in time");
    RawClient::connect(properties.address()).join(&member(NAME));
    let log = wait::until("the group in the log", LIMIT, || {
        Some(broker.output()).filter(|log| log.contains("evil"))
    });
    assert_harmless(&log.expect("in time"), "the log");
}
