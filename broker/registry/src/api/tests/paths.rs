use serde_json::{Value, json};

use super::{Registry, call_of, record, referring_to, schema, with};
use crate::api::{Checks, Request, error_reply};

#[test]
fn a_schema_has_one_id_under_all_subjects_of_a_context() {
    let mut registry = Registry::default();
    assert_eq!(registry.register("a", &schema(1)), 1);
    assert_eq!(registry.register("a", &schema(2)), 2);
    assert_eq!(registry.register("b", &schema(2)), 2);
    assert_eq!(registry.register(":.staging:a", &schema(2)), 1);
    assert_eq!(registry.ask("GET /subjects"), json!([":.staging:a", "a", "b"]));
    assert_eq!(registry.ask("GET /contexts/.staging/subjects"), json!([":.staging:a"]));
    assert_eq!(registry.ask("GET /contexts"), json!([".", ".staging"]));
    assert_eq!(registry.ask("GET /schemas/ids/2/subjects"), json!(["a", "b"]));
    let staged = registry.ask("GET /schemas/ids/1?subject=%3A.staging%3A");
    assert_eq!(staged["schema"], registry.ask("GET /schemas/ids/2")["schema"]);
    let guid = staged["guid"].as_str().expect("a guid is text");
    assert_eq!(
        registry.ask(&format!("GET /schemas/guids/{guid}/ids")),
        json!([{"context": ".", "id": 2}, {"context": ".staging", "id": 1}])
    );
}

#[test]
fn a_known_schema_writes_nothing_even_in_read_only_mode() {
    let mut registry = Registry::default();
    registry.register("a", &schema(1));
    registry.call("PUT /mode", &json!({"mode": "READONLY"}));
    let records = registry.log.len();
    assert_eq!(registry.register("a", &schema(1)), 1);
    assert_eq!(registry.code("POST /subjects/a/versions", &schema(2)), 42205);
    assert_eq!(registry.log.len(), records);
}

#[test]
fn our_keys_are_spelled_as_confluent_spells_them() {
    let mut registry = Registry::default();
    registry.register(":.x:a", &schema(1));
    registry.call("PUT /config", &json!({"compatibility": "full"}));
    registry.call("PUT /mode/b", &json!({"mode": "READONLY"}));
    registry.ask("DELETE /subjects/:.x:a");
    let keys: Vec<_> = registry.log.iter().map(|it| String::from_utf8_lossy(&it.1.key)).collect();
    let expected = [
        r#"{"keytype":"CONTEXT","tenant":"default","context":".x","magic":0}"#,
        r#"{"keytype":"SCHEMA","subject":":.x:a","version":1,"magic":1}"#,
        r#"{"keytype":"CONFIG","subject":null,"magic":0}"#,
        r#"{"keytype":"MODE","subject":"b","magic":0}"#,
        r#"{"keytype":"DELETE_SUBJECT","subject":":.x:a","magic":0}"#,
    ];
    assert_eq!(keys, expected);
}

#[test]
fn each_mistake_has_its_error_code() {
    let mut registry = Registry::default();
    registry.register("a", &schema(1));
    let cases = [
        ("GET /nowhere", Value::Null, 404),
        ("PUT /subjects", Value::Null, 405),
        ("GET /subjects/b/versions", Value::Null, 40401),
        ("GET /subjects/a/versions/2", Value::Null, 40402),
        ("GET /subjects/a/versions/0", Value::Null, 42202),
        ("GET /schemas/ids/9", Value::Null, 40403),
        ("POST /subjects/a", schema(2), 40403),
        ("POST /subjects/b", schema(1), 40401),
        ("DELETE /subjects/a?permanent=true", Value::Null, 40405),
        ("DELETE /subjects/a/versions/1?permanent=True", Value::Null, 40407),
        ("GET /config/a", Value::Null, 40408),
        ("GET /mode/a", Value::Null, 40409),
        ("POST /subjects/a/versions", json!({"schema": "{"}), 42201),
        ("POST /subjects/a/versions", referring_to("b"), 42201),
        ("POST /subjects/a/versions", with(schema(2), "id", json!(7)), 42205),
        ("POST /subjects/a/versions", json!({"schema": " ".repeat(1 << 20)}), 42209),
        ("POST /subjects/__sapwood_last_id/versions", schema(1), 42208),
        ("PUT /config", json!({"compatibility": "sideways"}), 42203),
        ("PUT /mode", json!({"mode": "sideways"}), 42204),
        ("PUT /mode", json!({"mode": "IMPORT"}), 42205),
    ];
    for (line, body, code) in cases {
        assert_eq!(registry.code(line, &body), code, "{line}");
    }
    assert_eq!([error_reply(50004, "").status, error_reply(404, "").status], [500, 404]);
}

#[test]
fn only_a_transitive_level_compares_with_older_versions() {
    let mut registry = Registry::default();
    registry.register("a", &record(&json!([])));
    registry.register("a", &record(&json!([{"name": "n", "type": "int", "default": 0}])));
    let required = record(&json!([{"name": "n", "type": "int"}]));
    let test = "POST /compatibility/subjects/a/versions";
    assert_eq!(registry.call(test, &required), json!({"is_compatible": true}));
    registry.call("PUT /config/a", &json!({"compatibility": "BACKWARD_TRANSITIVE"}));
    assert_eq!(registry.call(test, &required), json!({"is_compatible": false}));
    let refusal = registry.call("POST /subjects/a/versions", &required);
    assert_eq!(refusal["error_code"], 40901);
    assert_eq!(refusal["reasons"][0]["version"], 1);
}

#[test]
fn frozen_checks_refuse_a_comparison_with_a_version_that_arrived_meanwhile() {
    let mut registry = Registry::default();
    let call = call_of("POST /subjects/a/versions", &schema(1));
    let request = Request::parse(&call).expect("the path exists");
    let mut checks = Checks::default();
    request.answer(&registry.context(), &mut checks).expect("the checks may run");
    checks.set_frozen(true);
    registry.register("b", &schema(2));
    assert!(request.answer(&registry.context(), &mut checks).is_ok());
    registry.register("a", &schema(3));
    assert!(request.answer(&registry.context(), &mut checks).is_err());
}

#[test]
fn requests_are_classified_as_lookups_by_id_changes_or_deletions() {
    let cases = [
        ("GET /schemas/ids/1?format=resolved", [true, false, false]),
        ("GET /schemas/ids/1?fetchMaxId=true", [false; 3]),
        ("PUT /config", [false, true, false]),
        ("POST /sapwood/check", [false, true, false]),
        ("DELETE /subjects/a", [false, true, true]),
        ("POST /subjects/a", [false, false, false]),
        ("POST /subjects/a/versions", [false, false, false]),
        ("POST /compatibility/subjects/a/versions", [false; 3]),
    ];
    for (line, expected) in cases {
        let it = Request::parse(&call_of(line, &Value::Null)).expect("the path exists");
        let kind = [it.is_by_id(), it.may_change(), it.is_deletion()];
        assert_eq!(kind, expected, "{line}");
    }
}

#[test]
fn a_lookup_compares_all_metadata_except_the_number_of_the_version() {
    let mut registry = Registry::default();
    let body = |properties: Value| with(schema(1), "metadata", json!({"properties": properties}));
    registry.register("a", &body(json!({"team": "billing", "confluent:version": "1"})));
    assert_eq!(registry.code("POST /subjects/a", &body(json!({"team": "billing"}))), 0);
    assert_eq!(registry.code("POST /subjects/a", &body(json!({"team": "sales"}))), 40403);
}

#[test]
fn a_referenced_version_outlasts_its_referrer() {
    let mut registry = Registry::default();
    registry.register("a", &schema(1));
    registry.register("b", &referring_to("a"));
    assert_eq!(registry.ask("GET /subjects/a/versions/1/referencedby"), json!([2]));
    assert_eq!(registry.ask("DELETE /subjects/a")["error_code"], 42206);
    registry.ask("DELETE /subjects/b");
    assert_eq!(registry.ask("DELETE /subjects/a"), json!([1]));
    assert_eq!(registry.ask("DELETE /subjects/a?permanent=true")["error_code"], 42206);
    assert_eq!(registry.ask("GET /schemas/ids/2")["references"][0]["subject"], "a");
}

#[test]
fn a_configuration_is_changed_and_inherited_field_by_field() {
    let mut registry = Registry::default();
    registry.call("PUT /config", &json!({"compatibility": "FULL"}));
    registry.call("PUT /config/:.x:", &json!({"normalize": true}));
    registry.call("PUT /config/:.x:a", &json!({"compatibilityGroup": "major", "alias": "b"}));
    registry.call("PUT /config/:.x:a", &json!({"alias": null}));
    assert_eq!(
        registry.ask("GET /config/:.x:a?defaultToGlobal=true"),
        json!({"normalize": true, "compatibilityLevel": "FULL", "compatibilityGroup": "major"})
    );
}

#[test]
fn a_new_version_inherits_metadata_and_is_found_without_it() {
    let mut registry = Registry::default();
    let metadata = json!({"properties": {"team": "billing"}});
    registry.register("a", &with(schema(1), "metadata", metadata.clone()));
    assert_eq!(registry.register("a", &schema(2)), 2);
    assert_eq!(registry.register("a", &schema(2)), 2);
    assert_eq!(registry.call("POST /subjects/a", &schema(2))["metadata"], metadata);
    assert_eq!(registry.ask("GET /subjects/a/metadata?key=team&value=billing")["version"], 2);
    assert_eq!(registry.register("b", &schema(2)), 3);
}

#[test]
fn an_import_keeps_ids_versions_and_texts_and_can_be_repeated() {
    let mut registry = Registry::default();
    registry.call("PUT /mode", &json!({"mode": "IMPORT"}));
    let body = json!({"schema": "{ \"type\": \"string\" }", "id": 40, "version": 3});
    assert_eq!([registry.register("a", &body), registry.register("a", &body)], [40, 40]);
    assert_eq!(registry.ask("GET /subjects/a/versions/3")["schema"], body["schema"]);
    assert_eq!(
        registry.code("POST /subjects/b/versions", &with(schema(1), "id", json!(40))),
        42205
    );
    registry.ask("DELETE /mode");
    assert_eq!(registry.register("b", &schema(1)), 41);
}

#[test]
fn a_full_registry_refuses_growth_but_not_deletions() {
    let mut registry = Registry { owner: Some("User:ann".into()), ..Registry::default() };
    registry.register("a", &schema(1));
    registry.bytes_per_owner_max = Some(1);
    assert_eq!(registry.code("POST /subjects/a/versions", &schema(2)), 42209);
    assert_eq!(registry.code("PUT /config/b", &json!({"normalize": true})), 42209);
    registry.owner = None;
    registry.register("b", &schema(2));
    registry.bytes_max = Some(1);
    assert_eq!(registry.code("PUT /mode/b", &json!({"mode": "READONLY"})), 42209);
    registry.ask("DELETE /subjects/a/versions/1");
    assert!(registry.catalog.bytes_of("User:ann") > 0);
    registry.purge("a");
    registry.purge("b");
    assert_eq!(registry.catalog.bytes_of("User:ann"), 0);
}
