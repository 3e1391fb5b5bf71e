use serde_json::{Value, json};

use super::{Registry, schema};

const CONFLUENT: &str = r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}"#;
const KARAPACE: &str = r#"{"subject": "a", "version": 1, "magic": 1, "keytype": "SCHEMA"}"#;
const REDPANDA: &str =
    r#"{"keytype":"SCHEMA","subject":"a","version":1,"magic":1,"seq":0,"node":2}"#;

fn value(id: i32, text: &str) -> Value {
    json!({"subject": "a", "version": 1, "id": id, "schema": text, "deleted": false, "note": "kept"})
}

#[test]
fn a_permanent_deletion_names_each_spelling_of_the_key() {
    let mut registry = Registry::default();
    registry.write(REDPANDA, Some(value(5, "\"int\"")));
    registry.write(KARAPACE, Some(value(5, "\"int\"")));
    registry.purge("a/versions/1");
    registry.compact_and_restart();
    assert_eq!(registry.all_schemas(), json!([]));
    assert!(registry.register("a", &schema(1)) > 5);
}

#[test]
fn the_first_change_completes_a_deletion_that_missed_a_spelling() {
    let mut registry = Registry::default();
    registry.write(KARAPACE, Some(value(5, "\"int\"")));
    registry.write(CONFLUENT, None);
    registry.call("PUT /config", &json!({"compatibility": "NONE"}));
    registry.compact_and_restart();
    assert_eq!(registry.all_schemas(), json!([]));
    assert!(registry.register("a", &schema(1)) > 5);
}

#[test]
fn a_soft_deletion_writes_unknown_fields_back() {
    let mut registry = Registry::default();
    registry.write(KARAPACE, Some(value(5, "\"int\"")));
    registry.ask("DELETE /subjects/a/versions/1");
    let written = registry.log[1].1.value.as_deref().expect("a soft deletion has a value");
    let written: Value = serde_json::from_slice(written).expect("the value is JSON");
    assert_eq!((&written["note"], &written["deleted"]), (&json!("kept"), &json!(true)));
}

#[test]
fn a_schema_with_another_spelling_is_found_again() {
    let mut registry = Registry::default();
    registry.write(KARAPACE, Some(value(5, "{ \"type\" : \"int\" }")));
    let body = json!({"schema": "\"int\""});
    assert_eq!(registry.call("POST /subjects/a", &body)["id"], 5);
    assert_eq!(registry.register("a", &body), 5);
    assert_eq!(registry.log.len(), 1);
}

#[test]
fn the_first_of_two_schemas_keeps_their_id_through_a_deletion_and_a_compaction() {
    let mut registry = Registry::default();
    registry.write(CONFLUENT, Some(value(5, "\"int\"")));
    registry.write(&CONFLUENT.replace("\"a\"", "\"b\""), Some(value(5, "\"long\"")));
    registry.ask("DELETE /subjects/a/versions/1");
    registry.compact_and_restart();
    assert_eq!(registry.ask("GET /schemas/ids/5?subject=b")["schema"], "\"int\"");
    assert_eq!(registry.ask("GET /subjects/b/versions/1")["schema"], "\"long\"");
    assert_eq!(registry.ask("GET /sapwood/check")["problems"][0]["kind"], "duplicate_id");
    assert_eq!(registry.register("c", &json!({"schema": "\"long\""})), 6);
}

#[test]
fn records_of_other_kinds_are_skipped() {
    let mut registry = Registry::default();
    registry.write(r#"{"keytype":"NOOP","magic":0}"#, None);
    registry.write(r#"{"keytype":"ASSOC","subject":"a","magic":0}"#, Some(json!({})));
    assert_eq!(registry.ask("GET /sapwood/check")["problems"], json!([]));
}
