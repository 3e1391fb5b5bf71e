//! The broker's log: its formats, and log levels that change at runtime.

use protocol::StrBytes;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use protocol::messages::leave_group_request::MemberIdentity;
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{
    CreateTopicsRequest, DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest, GroupId,
    LeaveGroupRequest, MetadataRequest, TopicName,
};
use sapwood_tests::process::{
    Child, CmdOutput, Properties, Sapwood, is_serving, sapwood_command, wait,
};
use sapwood_tests::raw_client::RawClient;
use serde_json::Value;
use std::time::Duration;
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(60);

/// Parses the log's JSON lines, and skips other output.
fn lines(text: &str) -> Vec<Value> {
    let json = text.lines().filter(|line| line.starts_with('{'));
    json.map(|line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{line}: {error}")))
        .collect()
}

/// Returns whether the line reports the end of a connection.
fn is_connection_end(line: &Value) -> bool {
    line["log.logger"] == "broker::net::listener" && line["message"] == "connection ended"
}

#[test]
fn json_log_lines_follow_the_elastic_common_schema() {
    let mut broker = Sapwood::start().expect("a broker");
    run(&broker, &["cluster", "config", "set", "--broker", "1", "--loggers", "root=DEBUG"]);
    run(&broker, &["topic", "create", "logs"]);
    run(&broker, &["topic", "consume", "logs", "-g", "readers", "-e"]);
    broker.stop().expect("a clean shutdown");
    let lines = lines(&broker.child().output());
    assert!(!lines.is_empty(), "{}", broker.child().output());
    for line in &lines {
        let names: Vec<&String> = line.as_object().expect("an object").keys().collect();
        let (first, others) = names.split_at(5);
        assert_eq!(first, ["@timestamp", "log.level", "message", "ecs.version", "log.logger"]);
        let is_known = |name: &str| matches!(name, "error.message" | "user.name" | "labels");
        assert!(others.iter().all(|name| is_known(name)), "{line}");
        let mut labels = line["labels"].as_object().into_iter().flatten();
        assert!(labels.all(|(name, value)| !name.contains('.') && value.is_string()), "{line}");
        let time = line["@timestamp"].as_str().expect("a text");
        assert!(time.len() == 27 && time.ends_with('Z') && time.contains('T'), "{time}");
    }
    let serves =
        lines.iter().find(|line| line["message"] == "the broker is ready").expect("a log line");
    assert_eq!([&serves["log.level"], &serves["labels"]["node_id"]], ["INFO", "1"], "{serves}");
    assert_eq!(serves["log.logger"], "broker::server::running");
    assert!(lines.iter().any(|line| line["labels"]["group"] == "readers"), "{lines:?}");
}

#[test]
fn the_text_format_works_without_a_terminal() {
    let dir = TempDir::new().expect("a directory");
    let properties = Properties::alone(dir.path());
    let file = properties.write().expect("the file");
    let mut command = sapwood_command().expect("the binary");
    command.args(["server", "start", "--log-format", "text", "--config"]).arg(file);
    let mut child = Child::start("sapwood", &mut command, &dir.path().join("output.log"))
        .expect("sapwood starts");
    let serves = || is_serving(properties.address()).then_some(());
    wait::until("the broker to serve", LIMIT, serves).expect("in time");
    child.stop(LIMIT).expect("a clean shutdown");
    let printed = child.output();
    assert!(printed.contains(" INFO the broker is ready node_id=1"), "{printed}");
    assert!(!printed.contains('{') && !printed.contains('\u{1b}'), "{printed}");
}

/// Runs `sapwood` against the broker, and returns its output.
fn run(broker: &Sapwood, arguments: &[&str]) -> CmdOutput {
    let address = broker.address().to_string();
    CmdOutput::by_sapwood(&[arguments, &["-b", &address]].concat()).expect("sapwood runs")
}

fn level_of(broker: &Sapwood, logger: &str) -> String {
    let line = ["cluster", "config", "get", "--broker", "1", "--loggers", logger, "-o", "json"];
    let printed = run(broker, &line);
    let configs: Value =
        serde_json::from_str(&printed.out).unwrap_or_else(|_| panic!("{}", printed.err));
    assert_eq!(configs[0]["source"], "broker logger");
    configs[0]["value"].as_str().expect("a level").to_owned()
}

#[test]
fn log_levels_can_be_changed_at_run_time() {
    let mut broker = Sapwood::start().expect("a broker");
    let logged_connections = |broker: &mut Sapwood| {
        lines(&broker.child().output()).iter().filter(|line| is_connection_end(line)).count()
    };
    assert_eq!(level_of(&broker, "broker::net"), "INFO");
    assert_eq!(logged_connections(&mut broker), 0, "connections are not logged at INFO");
    let change = |broker: &Sapwood, verb: &str, what: &str| {
        let printed = run(broker, &["cluster", "config", verb, "--broker", "1", "--loggers", what]);
        assert_eq!(printed.code, Some(0), "{}", printed.err);
    };
    change(&broker, "set", "broker::net=DEBUG");
    assert_eq!(level_of(&broker, "broker::net"), "DEBUG");
    wait::until("a connection to be logged", LIMIT, || {
        (logged_connections(&mut broker) > 0).then_some(())
    })
    .expect("in time");
    change(&broker, "unset", "broker::net");
    assert_eq!(level_of(&broker, "broker::net"), "INFO");
    change(&broker, "set", "root=ERROR");
    assert_eq!(
        (level_of(&broker, "root"), level_of(&broker, "storage")),
        ("ERROR".into(), "ERROR".into())
    );
    broker.stop().expect("a clean shutdown");
    let stopping = lines(&broker.child().output()).iter().any(|line| line["message"] == "stopping");
    assert!(!stopping, "INFO is no longer logged");
    broker.restart().expect("the broker restarts");
    assert_eq!(level_of(&broker, "root"), "INFO", "levels are reset by a restart");
}

#[test]
fn unknown_loggers_and_levels_are_rejected() {
    let broker = Sapwood::start().expect("a broker");
    for (arguments, expected) in [
        (["set", "kafka.server=INFO"], "Logger kafka.server does not exist!"),
        (
            ["set", "broker::net=LOUD"],
            "Cannot set the log level of broker::net to LOUD as it is not a supported log level. \
             Valid log levels are DEBUG, ERROR, FATAL, INFO, OFF, TRACE, WARN",
        ),
        (["unset", "root"], "Removing the log level of the root logger is not allowed"),
    ] {
        let line =
            [&["cluster", "config", arguments[0], "--broker", "1", "--loggers"], &arguments[1..]]
                .concat();
        let printed = run(&broker, &line);
        assert!(
            printed.err.contains(expected) && printed.code != Some(0),
            "{arguments:?}: {}",
            printed.err
        );
    }
    let printed = run(&broker, &["cluster", "config", "set", "--loggers", "root=DEBUG"]);
    assert_eq!(printed.code, Some(2), "{}", printed.err);
    assert!(printed.err.contains("--broker ID"), "{}", printed.err);
}

/// Previously, a client that requested thousands of topics, none of which could be created, filled
/// the log with a line for each.
#[test]
fn a_request_for_many_resources_logs_one_line() {
    const MANY: usize = 500;
    let mut broker = Sapwood::start_with(|properties| {
        properties.set("default.replication.factor", "3");
    })
    .expect("a broker");
    let mut client = RawClient::connect(broker.address());
    let before = broker.child().output().lines().count();
    let names = || (0..MANY).map(|number| StrBytes::from_string(format!("t{number}")));
    let topics =
        names().map(|name| MetadataRequestTopic::default().with_name(Some(TopicName(name))));
    let metadata = MetadataRequest::default()
        .with_allow_auto_topic_creation(true)
        .with_topics(Some(topics.collect()));
    let answer = client.call(9, &metadata);
    assert!(answer.topics.iter().all(|topic| topic.error_code != 0), "one broker is not enough");
    let topics = names().map(|name| CreatableTopic::default().with_name(TopicName(name)));
    client.call(5, &CreateTopicsRequest::default().with_topics(topics.collect()));
    client.call(
        5,
        &DeleteTopicsRequest::default().with_topic_names(names().map(TopicName).collect()),
    );
    let members = names().map(|name| MemberIdentity::default().with_member_id(name));
    let leave = LeaveGroupRequest::default()
        .with_group_id(GroupId(StrBytes::from_static_str("group")))
        .with_members(members.collect());
    client.call(5, &leave);
    let groups = names().map(GroupId).collect();
    client.call(2, &DeleteGroupsRequest::default().with_groups_names(groups));
    let partition = || vec![DeleteRecordsPartition::default()];
    let topics = names().map(|name| {
        DeleteRecordsTopic::default().with_name(TopicName(name)).with_partitions(partition())
    });
    client.call(2, &DeleteRecordsRequest::default().with_topics(topics.collect()));
    let output = broker.child().output();
    let printed: Vec<&str> = output.lines().skip(before).collect();
    let warnings = printed.iter().filter(|line| line.contains("cannot create topics on first use"));
    assert_eq!(warnings.count(), 1, "{printed:#?}");
    assert!(printed.len() <= 6, "more lines than requests: {printed:#?}");
    assert!(printed.iter().all(|line| line.len() < 2_000), "{printed:#?}");
}
