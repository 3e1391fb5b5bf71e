use serde_json::{Value, json};

use super::{Registry, call_of, schema, with};
use crate::api::{Checks, Cost, Request};

/// Appends a version with the schema `"int"` and the id 1.
fn write_version(registry: &mut Registry, subject: &str, version: i32, references: &[Value]) {
    let key = json!({"keytype": "SCHEMA", "subject": subject, "version": version, "magic": 1});
    let value = json!({"id": 1, "schema": "\"int\"", "references": references});
    registry.write(&key.to_string(), Some(value));
}

fn request(line: &str, body: &Value) -> Request {
    Request::parse(&call_of(line, body)).expect("the path exists")
}

#[test]
fn a_cached_comparison_still_counts_its_source_in_each_answer() {
    let mut registry = Registry::default();
    registry.call("PUT /config", &json!({"compatibility": "BACKWARD_TRANSITIVE"}));
    write_version(&mut registry, "leaf", 1, &[]);
    let reference = json!({"name": "n".repeat(100_000), "subject": "leaf", "version": 1});
    let references = [reference];
    let line = "POST /compatibility/subjects/a/versions";
    let body = json!({"schema": "\"long\""});
    for version in 1..=200 {
        write_version(&mut registry, "a", version, &references);
    }
    assert_eq!(registry.code(line, &body), 0);
    for version in 201..=300 {
        write_version(&mut registry, "a", version, &references);
    }
    assert_eq!(registry.code(line, &body), 42209);
}

#[test]
fn releasing_the_checks_drops_the_parsed_schemas() {
    let registry = Registry::default();
    let mut checks = Checks::default();
    let request = request("POST /subjects/a/versions", &schema(1));
    request.answer(&registry.context(), &mut checks).expect("the checks may run");
    let is_released = |checks: &Checks| format!("{checks:?}").contains("recent: [None, None]");
    assert!(!is_released(&checks));
    checks.release();
    assert!(is_released(&checks));
}

#[test]
fn each_node_of_a_tree_counts() {
    let tree = json!({"tree": (0..50).fold(json!(0), |inner, _| json!({"": inner}))});
    let cases = [
        ("POST /subjects/a/versions", with(schema(1), "metadata", tree.clone())),
        ("POST /subjects/a/versions", with(schema(1), "ruleSet", tree.clone())),
        ("PUT /config/a", json!({"defaultMetadata": tree})),
    ];
    for (line, body) in cases {
        let mut registry = Registry::default();
        assert_eq!(registry.code(line, &body), 0, "{body}");
        assert!(registry.catalog.bytes() > 50 * 300, "{body}");
    }
}

#[test]
fn a_purged_subject_leaves_only_the_placeholder_after_a_compaction() {
    let mut registry = Registry::default();
    for (subject, path) in [("a", "a"), ("b", "b/versions/1")] {
        registry.register(subject, &schema(1));
        registry.ask(&format!("DELETE /subjects/{subject}"));
        registry.purge(path);
    }
    registry.compact_and_restart();
    assert_eq!(registry.log.len(), 1);
    assert_eq!(registry.all_schemas(), json!([]));
}

#[test]
fn a_request_that_parses_or_visits_much_is_large() {
    let mut registry = Registry::default();
    let cost =
        |registry: &Registry, line: &str| request(line, &Value::Null).cost(&registry.catalog);
    for version in 1..=300 {
        write_version(&mut registry, "a", version, &[]);
    }
    registry.call("PUT /config/alias", &json!({"alias": "a"}));
    let cases = [
        ("GET /schemas/ids/1", Cost::Large),
        ("GET /schemas/ids/2", Cost::ById),
        ("GET /schemas/ids/2?format=serialized", Cost::Large),
        ("GET /schemas/ids/2?subject=a", Cost::Large),
        ("GET /subjects/alias/versions", Cost::Large),
        ("GET /subjects/b/versions/1", Cost::Small),
        ("GET /config/a", Cost::Small),
    ];
    for (line, expected) in cases {
        assert_eq!(cost(&registry, line), expected, "{line}");
    }
    for nth in 0..300 {
        let key = json!({"keytype": "CONTEXT", "context": format!(".c{nth}")});
        registry.write(&key.to_string(), Some(json!({})));
    }
    assert_eq!(cost(&registry, "GET /subjects/b/versions/1"), Cost::Large);
    assert_eq!(cost(&registry, "GET /subjects/:.c1:b/versions/1"), Cost::Small);
}
