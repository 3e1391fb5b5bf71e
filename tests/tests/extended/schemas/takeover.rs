//! The owner of `_schemas`: another registry, a link, or the brokers.

use std::fs;

use sapwood_tests::fixtures::command_line::words;
use sapwood_tests::process::{CmdOutput, Sapwood, wait};
use serde_json::{Value, json};

use super::{Api, LIMIT, compact_away, record, run, start};

/// The key of a version, as Confluent's registry, an old Karapace, and Redpanda write it.
const KEYS: [&str; 3] = [
    r#"{"keytype":"SCHEMA","subject":"NAME","version":1,"magic":1}"#,
    r#"{"subject": "NAME", "version": 1, "magic": 1, "keytype": "SCHEMA"}"#,
    r#"{"keytype":"SCHEMA","subject":"NAME","version":1,"magic":1,"seq":0,"node":0}"#,
];

fn try_run(broker: &Sapwood, command: &str) -> CmdOutput {
    let words = words(&format!("-b {} {command}", broker.address()));
    CmdOutput::by_sapwood(&Vec::from_iter(words.iter().map(String::as_str))).expect("sapwood runs")
}

/// Writes lines with a key, a bar and a value.
fn produce(broker: &Sapwood, lines: &str) -> CmdOutput {
    let file = broker.properties().dir().join("records");
    fs::write(&file, lines).expect("a file");
    try_run(broker, &format!("topic produce _schemas -k | --file {}", file.display()))
}

#[tokio::test]
async fn the_topic_of_another_registry_keeps_its_ids_and_its_deletions_after_a_compaction() {
    for key in KEYS {
        let (mut broker, api) = start();
        run(&broker, "topic create _schemas -p 1 -c cleanup.policy=compact");
        let line = |name: &str, id: i32| {
            let schema = &record(name, "int")["schema"];
            let value = json!({"subject": name, "version": 1, "id": id, "schema": schema, "deleted": false});
            format!("{}|{value}\n", key.replace("NAME", name))
        };
        assert_eq!(produce(&broker, &(line("kept", 7) + &line("gone", 41))).code, Some(0));
        assert_eq!(api.register("kept", &record("kept", "int")).await, Ok(7));
        assert_eq!(produce(&broker, &line("late", 9)).code, Some(0), "reading takes nothing over");

        api.purge("gone").await;
        compact_away(&broker, r#"\"gone\""#);
        broker.restart().expect("the broker restarts");
        assert_eq!(
            api.ask("GET /subjects?deleted=true").await,
            Ok(vec!["kept", "late"].into()),
            "{key}"
        );
        assert!(api.register("new", &record("new", "int")).await.expect("an id") > 41);
    }
}

/// Starts a broker whose topic has this version 1 of the subject `NAME` from another registry.
fn start_with_version(value: &Value) -> (Sapwood, Api) {
    let (broker, api) = start();
    run(&broker, "topic create _schemas -p 1 -c cleanup.policy=compact");
    assert_eq!(produce(&broker, &format!("{}|{value}\n", KEYS[0])).code, Some(0));
    (broker, api)
}

/// Karapace's backups and the output of `kafka-console-consumer.sh` spell a missing or empty value
/// as JSON.
#[tokio::test]
async fn a_deletion_from_a_restored_backup_is_readable() {
    let (broker, api) = start_with_version(&json!({"id": 7, "schema": r#""int""#}));
    let config = r#"{"keytype":"CONFIG","subject":"NAME","magic":0}"#;
    let lines =
        format!("{config}|{{\"compatibilityLevel\":\"FULL\"}}\n{config}|\"\"\n{}|null\n", KEYS[0]);
    assert_eq!(produce(&broker, &lines).code, Some(0));
    assert_eq!(api.register("new", &record("new", "int")).await, Ok(8));
    assert_eq!(api.ask("GET /subjects?deleted=true").await, Ok(json!(["new"])));
    assert_eq!(api.ask("GET /config/NAME").await, Err(40408));
}

/// Confluent's registry records the guid, in Base64, if it has encrypted the metadata on which the
/// guid depends.
#[tokio::test]
async fn a_schema_keeps_the_guid_that_another_registry_has_recorded() {
    let value = json!({"id": 7, "md5": "AAECAwQFBgcICQoLDA0ODw==", "schema": r#""int""#});
    let (_broker, api) = start_with_version(&value);
    let ids = api.ask("GET /schemas/guids/00010203-0405-0607-0809-0a0b0c0d0e0f/ids").await;
    assert_eq!(ids, Ok(json!([{"context": ".", "id": 7}])));
}

#[tokio::test]
async fn normalization_finds_a_schema_whose_keys_another_registry_has_sorted() {
    for (format, stored, sent) in [
        ("AVRO", r#"{"a":1,"b":2,"type":"long"}"#, r#"{"type":"long","b":2,"a":1}"#),
        ("JSON", r#"{"minimum":1,"type":"integer"}"#, r#"{"type":"integer","minimum":1}"#),
    ] {
        let (_broker, api) =
            start_with_version(&json!({"id": 7, "schemaType": format, "schema": stored}));
        api.send("PUT /config", Some(&json!({"normalize": true}))).await.expect("a config");
        let schema = json!({"schemaType": format, "schema": sent});
        assert_eq!(api.register("NAME", &schema).await, Ok(7), "{format}");
    }
}

#[tokio::test]
async fn clients_cannot_change_the_topic_after_the_first_registration() {
    let (broker, api) = start();
    assert_eq!(api.ask("GET /subjects").await, Ok(json!([])));
    assert!(!run(&broker, "topic list").contains("_schemas"));
    let id = api.register("orders-value", &record("a", "int")).await.expect("an id");
    let refused = produce(&broker, "key|value\n");
    assert!(refused.code != Some(0) && refused.err.contains("registry"), "{refused:?}");
    assert!(!refused.err.contains("ASCII"), "the topic's name is valid: {refused:?}");
    for command in [
        "topic delete _schemas --yes",
        "topic trim _schemas -o end --yes",
        "topic add-partitions _schemas --to 2",
        "topic config set _schemas cleanup.policy=delete",
    ] {
        let refused = try_run(&broker, command);
        assert!(
            refused.code != Some(0) && !refused.err.contains("Usage"),
            "{command}: {refused:?}"
        );
    }
    assert!(api.text(id).await.is_ok());
}

#[tokio::test]
async fn a_topic_that_could_lose_schemas_is_not_written() {
    for options in
        ["-p 2 -c cleanup.policy=compact", "-p 1", "-p 1 -c cleanup.policy=compact,delete"]
    {
        let (broker, api) = start();
        run(&broker, &format!("topic create _schemas {options}"));
        assert_eq!(api.ask("GET /subjects").await, Ok(json!([])));
        assert_eq!(api.register("a", &record("a", "int")).await, Err(42205), "{options}");
    }
}

#[tokio::test]
async fn an_unreadable_record_stops_changes_until_an_operator_accepts_it() {
    let (broker, api) = start();
    run(&broker, "topic create _schemas -p 1 -c cleanup.policy=compact");
    assert_eq!(produce(&broker, &format!("{}|{{\"id\":5,\n", KEYS[0])).code, Some(0));
    assert_eq!(api.register("a", &record("a", "int")).await, Err(42205));
    api.ask("POST /sapwood/check").await.expect("the loss is accepted");
    assert!(api.register("a", &record("a", "int")).await.expect("an id") > 100_000);
}

#[tokio::test]
async fn a_copy_answers_for_known_schemas_and_accepts_new_ones_after_the_switch() {
    let (old, source) = start();
    let (new, api) = start();
    let first = record("first", "int");
    let second = record("second", "int");
    let first_id = source.register("first", &first).await.expect("an id");
    run(&new, &format!("link create old --source {}", old.address()));
    let second_id = source.register("second", &second).await.expect("an id");
    let is_copied = async || api.text(second_id).await.is_ok();
    wait::until_async("the copy", LIMIT, is_copied).await.expect("in time");
    assert_eq!(api.register("first", &first).await, Ok(first_id));
    assert_eq!(api.register("third", &record("third", "int")).await, Err(42205));

    run(&new, "link switch old --wait 60s");
    assert_eq!(api.register("second", &second).await, Ok(second_id));
    assert!(api.register("third", &record("third", "int")).await.expect("an id") > second_id);
}
