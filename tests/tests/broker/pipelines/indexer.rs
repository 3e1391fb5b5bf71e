//! `sapwood topic index`, against a scripted sink. The clients tier has a real OpenSearch.

use client::producer::Record;
use protocol::ids::TimestampMs;
use sapwood_tests::authority::{Authority, text};
use sapwood_tests::bulk_sink::{BulkSink, SinkBehavior};
use sapwood_tests::fixtures::indexing::{Indexing, await_output};
use sapwood_tests::fixtures::registry;
use sapwood_tests::process::{CmdOutput, free_port};
use serde_json::json;

use super::{LIMIT, Pipeline, assert_has, name};

#[tokio::test]
async fn records_become_documents_once() {
    let indexing = Indexing::start(1);
    let at = |value: &'static str| Record::new(name("logs"), value).timestamp(TimestampMs(1_000));
    let records =
        [at("{\"a\":\n1}"), at("a line"), Record::tombstone(name("logs")), at("{\"skip\":1}")];
    indexing.pipeline.client().write(records).await.expect("records");
    indexing.exits(0, "logs -e --grep ^.?.?a");
    assert_eq!(indexing.committed().await[&0], 4);
    assert_has(&indexing.exits(0, "logs -e --grep ^.?.?a -g again"), "indexed 2, dead letters 0");

    let state = indexing.sink.state();
    let time = "1970-01-01T00:00:01.000Z";
    let expected =
        [json!({"@timestamp": time, "a": 1}), json!({"@timestamp": time, "message": "a line"})];
    assert_eq!(Vec::from_iter(state.documents.values().cloned()), expected);
    assert!(state.documents.keys().all(|(index, _)| index == "logs"));
    assert_has(state.heads.last().expect("a request"), "content-encoding: gzip");
}

#[tokio::test]
async fn records_of_open_and_aborted_transactions_are_not_indexed() {
    let indexing = Indexing::start(1);
    indexing.write(0..1, |_| false).await;
    let uncommitted = Record::new(name("logs"), r#"{"n":99}"#);
    let producer =
        indexing.pipeline.client().leave_open("t", uncommitted).await.expect("a transaction");
    indexing.write(1..2, |_| false).await;
    assert_has(&indexing.exits(0, "logs -e"), "warning: indexing ends early");
    assert_eq!(indexing.sink.numbers(), [0]);
    let messages = indexing.exits(0, "logs -o :0 -g earlier");
    assert!(!messages.contains("ends early"), "{messages}");

    producer.abort_transaction().await.expect("it aborts");
    let _indexer = indexing.spawn("logs");
    // The offset passes the marker too, so the group has no lag.
    indexing.await_committed(4).await;
    assert_eq!(indexing.sink.numbers(), [0, 1]);
}

#[tokio::test]
async fn without_dead_letters_a_rejected_record_stops_only_its_partition() {
    let indexing = Indexing::start(2);
    indexing.write(0..20, |n| n == 6 || n == 10).await;
    let messages = indexing.exits(1, "logs -e");
    assert_has(&messages, "offset 3 of logs-0: mapper_parsing_exception: bad");
    assert_eq!(indexing.committed().await, [(0, 3), (1, 10)].into());

    // The advice works.
    indexing.exits(0, "logs -e --dead-letters dlq");
    assert_eq!(indexing.committed().await, [(0, 10), (1, 10)].into());
    assert_eq!(indexing.sink.numbers().len(), 18);
}

#[tokio::test]
async fn two_dead_letters_of_a_record_become_one_document_after_a_repair() {
    let indexing = Indexing::start(1);
    let bad = Record::new(name("logs"), r#"{"bad":1}"#).key("k").header("trace", "7");
    let binary = Record::new(name("logs"), vec![b'a', 0xff]);
    let records = [bad.timestamp(TimestampMs(1_000)), binary];
    indexing.pipeline.client().write(records).await.expect("records");
    indexing.exits(0, "logs -e --dead-letters dlq");
    indexing.exits(0, "logs -e --dead-letters dlq -g again");

    let read = indexing.pipeline.client().read_all(&name("dlq"), 1).await.expect("dead letters");
    let dead_letters = read.into_values().next().expect("a partition");
    assert_eq!(dead_letters.len(), 4);
    assert!(dead_letters.iter().any(|record| record.value.as_deref() == Some(&b"a\xff"[..])));
    let printed = indexing.pipeline.run("topic consume dlq -e -J --header trace=7 --key k");
    for part in ["topic", "partition", "offset", "group", "message"] {
        assert_has(&printed, &format!("__dlq.errors.{part}"));
    }

    indexing.sink.state().is_repaired = true;
    indexing.exits(0, "dlq -e -g repair --header trace=7");
    let documents = Vec::from_iter(indexing.sink.state().documents.values().cloned());
    assert_eq!(documents, [json!({"@timestamp": "1970-01-01T00:00:01.000Z", "bad": 1})]);
}

#[tokio::test]
async fn a_dead_letter_that_its_topic_refuses_holds_back_the_commit() {
    let indexing = Indexing::start(1);
    indexing.pipeline.run("topic alter dlq -c max.message.bytes=100");
    indexing.write(0..3, |n| n == 1).await;
    let indexer = indexing.spawn("logs --dead-letters dlq");
    await_output(&indexer, "waiting for dead letter topic \"dlq\": offset 1 of logs-0");
    assert!(indexing.committed().await.values().all(|offset| *offset == 0));
    indexing.pipeline.run("topic alter dlq -c max.message.bytes=1MB");
    indexing.await_committed(3).await;
}

#[tokio::test]
async fn a_new_group_starts_at_the_offset_and_an_old_one_resumes() {
    let indexing = Indexing::start(1);
    indexing.write(0..10, |_| false).await;
    indexing.exits(0, "logs -o 2:4");
    assert_eq!(indexing.sink.numbers(), [2, 3]);
    assert_has(&indexing.exits(0, "logs -e -o end"), "resumes from its committed offsets");
    assert_eq!(indexing.sink.numbers(), Vec::from_iter(2..10));
}

#[tokio::test]
async fn settings_cannot_weaken_the_guarantee() {
    let indexing = Indexing::start(1);
    indexing.write(0..5, |_| false).await;
    indexing.sink.state().behavior = SinkBehavior::RefusesEvery(1);
    let settings =
        "-X enable.auto.commit=true -X auto.commit.interval.ms=1 -X auto.offset.reset=latest";
    let mut indexer = indexing.spawn(&format!("logs {settings}"));
    await_output(&indexer, "waiting for the engine: offset 0 of logs-0: status 429");
    assert!(indexing.committed().await.values().all(|offset| *offset == 0));

    // SIGTERM lets the batch finish, and commits it.
    indexing.sink.state().behavior = SinkBehavior::Normal;
    assert!(indexer.stop(LIMIT).expect("it stops").success());
    assert_eq!(indexing.committed().await[&0], 5);
}

#[tokio::test]
async fn a_new_group_has_a_lag_while_the_engine_refuses_its_first_records() {
    let indexing = Indexing::start(1);
    indexing.write(0..5, |_| false).await;
    indexing.sink.state().behavior = SinkBehavior::RefusesEvery(1);
    let indexer = indexing.spawn("logs");
    await_output(&indexer, "indexed 0, dead letters 0, rate 0/s, lag 5");
    assert_eq!(indexing.committed().await, [(0, 0)].into());
}

#[tokio::test]
async fn records_that_were_deleted_unread_cause_a_warning() {
    let indexing = Indexing::start(1);
    indexing.write(0..10, |_| false).await;
    indexing.exits(0, "logs -o :2");
    indexing.pipeline.run("topic trim logs -o 6 -y");
    assert_has(&indexing.exits(0, "logs -e -q"), "logs-0 no longer has offset 2");
    assert_eq!(indexing.sink.numbers(), [0, 1, 6, 7, 8, 9]);
}

#[tokio::test]
async fn a_topic_that_is_created_again_ends_the_command() {
    let indexing = Indexing::start(1);
    indexing.write(0..2, |_| false).await;
    let mut indexer = indexing.spawn("logs");
    indexing.await_committed(2).await;
    indexing.pipeline.run("topic delete logs -y");
    indexing.pipeline.run("topic create logs");
    indexing.write(2..7, |_| false).await;
    assert_eq!(indexer.wait(LIMIT).expect("it ends").code(), Some(1));
    assert_has(&indexer.output(), "deleted and created again");
    assert_has(&indexer.output(), "start the command again, without -o");
    indexing.exits(0, "logs -e");
    assert_eq!(indexing.sink.numbers(), Vec::from_iter(0..7));
}

#[tokio::test]
async fn values_with_a_schema_are_decoded_or_become_dead_letters() {
    let indexing =
        Indexing::of(Pipeline::start_with(registry::enable), BulkSink::start().expect("a sink"), 1);
    indexing.write_file(
        "n.avsc",
        r#"{"type":"record","name":"N","fields":[{"name":"n","type":"int"}]}"#,
    );
    let schema = indexing.pipeline.0.properties().dir().join("n.avsc");
    indexing.pipeline.run(&format!("schema register logs-value {}", schema.display()));
    let known = Record::new(name("logs"), vec![0, 0, 0, 0, 1, 14]);
    let unknown = Record::new(name("logs"), vec![0, 0, 0, 0, 9, 14]);
    indexing.pipeline.client().write([known, unknown]).await.expect("records");
    let messages = indexing.exits(0, "logs -e --dead-letters dlq --where n=7");
    assert_has(
        &messages,
        "offset 1 of logs-0: the value cannot be decoded: the registry has no schema 9",
    );
    assert_eq!(indexing.sink.numbers(), [7]);
}

#[test]
fn mistakes_at_the_start_have_the_usual_exit_codes() {
    let indexing = Indexing::start(1);
    indexing.write_file("typo", "apikey=secret");
    indexing.write_file("bare", "secret");
    indexing.write_file("padded", "# An API key in base64.\nsecret==");
    indexing.pipeline.run("topic create compacted -c cleanup.policy=compact");
    indexing.write_file("half", "password=secret");
    let dead = format!("logs -e --to http://127.0.0.1:{}", free_port());
    for (behavior, arguments, code, message) in [
        (SinkBehavior::Normal, "logs -e --to es1:9200", 2, "https://HOST:9200"),
        (SinkBehavior::Normal, "logs -e --to https://ann:secret@es1", 2, "contains a login"),
        (SinkBehavior::Normal, "logs -e --to https://ann:secret,x@es1", 2, "contains a login"),
        (SinkBehavior::Normal, "logs -e --to https://es1/?key=secret", 2, "address 1"),
        (SinkBehavior::Normal, "logs -e --to-config bare", 2, "line 1 of --to-config"),
        (SinkBehavior::Normal, "logs -e --to-config padded", 2, "line 2 of --to-config"),
        (SinkBehavior::Normal, "logs -e --dead-letters compacted", 2, "is compacted"),
        (SinkBehavior::Normal, "logs -e --to-config typo", 2, "has an unknown key"),
        (SinkBehavior::Normal, "logs -e --to-config half", 2, "both username and password"),
        (SinkBehavior::Normal, "logs -e --dead-letters logs", 2, "its own dead letter topic"),
        (SinkBehavior::Normal, "lgos -e", 3, "did you mean \"logs\"?"),
        (SinkBehavior::Normal, "logs -e --dead-letters none", 3, "sapwood topic create none"),
        (SinkBehavior::Normal, "logs -e --pipeline none", 3, "pipeline \"none\" does not exist"),
        (SinkBehavior::Normal, &dead, 5, "refused"),
        (SinkBehavior::Status(401), "logs -e", 4, "401"),
        (SinkBehavior::Status(503), "logs -e", 5, "503"),
        (SinkBehavior::Status(200), "logs -e", 1, "not as Elasticsearch or OpenSearch"),
        (SinkBehavior::Status(307), "logs -e", 1, "redirects are not followed"),
    ] {
        indexing.sink.state().behavior = behavior;
        let messages = indexing.exits(code, arguments);
        assert_has(&messages, message);
        assert!(!messages.contains("secret"), "{messages}");
    }
    assert!(indexing.sink.state().heads.iter().all(|head| !head.contains("/elsewhere")));
    assert!(indexing.pipeline.rows("group list").is_empty(), "no mistake joins the group");
}

#[tokio::test]
async fn a_login_comes_from_the_file_or_the_environment() {
    let authority = Authority::new("engines").expect("an authority");
    let server = authority.sign("engine", &["127.0.0.1"]).expect("a certificate");
    let client = authority.sign("indexer", &[]).expect("a certificate");
    let sink = BulkSink::start_with_tls(&server, &authority.certificate()).expect("a sink");
    let indexing = Indexing::of(Pipeline::start(), sink, 1);
    indexing.write(0..1, |_| false).await;
    assert_has(&indexing.exits(5, "logs -e"), "ssl.ca.location");

    let tls = format!(
        "ssl.ca.location={}\nssl.keystore.location={}\n",
        text(&authority.certificate()),
        text(&client)
    );
    for (number, (file, variable, header)) in [
        ("api.key=aWQ6a2V5", None, "ApiKey aWQ6a2V5"),
        ("", Some(("SAPWOOD_INDEX_API_KEY", "id:key")), "ApiKey aWQ6a2V5"),
        ("username=id", Some(("SAPWOOD_INDEX_PASSWORD", "key")), "Basic aWQ6a2V5"),
    ]
    .into_iter()
    .enumerate()
    {
        indexing.write_file("engine.properties", &format!("{tls}{file}"));
        let mut command =
            indexing.command(&format!("logs -e -g g{number} --to-config engine.properties"));
        let output = CmdOutput::by(command.envs(variable)).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{}", output.err);
        let head = indexing.sink.state().heads.pop().expect("a request");
        assert_has(&head, "post /_bulk");
        assert_has(&head, &format!("authorization: {}", header.to_ascii_lowercase()));
    }
}
