//! Tests that each setting either has an effect or is refused.

use serde_json::{Value, json};

use super::{Registry, record, schema, with};
use crate::api::paths::config::{FIELDS, FIXED_FIELDS};

/// Returns a value for a field of the configuration, and a schema whose registration it changes.
fn example(field: &str) -> (Value, Value) {
    let metadata = json!({"properties": {"owner": "ada"}});
    let rule = json!({"name": "check", "kind": "CONDITION", "mode": "WRITE", "type": "CEL"});
    let incompatible = record(&json!([{"name": "required", "type": "int"}]));
    match field {
        "alias" => (json!("other"), schema(2)),
        "normalize" => {
            let named = json!({"type": "int", "b": 1, "a": 2});
            (json!(true), record(&json!([{"name": "a", "type": named, "default": 0}])))
        }
        "validateNewSchemas" => {
            (json!(false), record(&json!([{"name": "a", "type": "int", "default": "not an int"}])))
        }
        "compatibilityPolicy" => {
            let text = json!({"type": "object", "properties": {"a": {"type": "string"}}});
            (json!("LENIENT"), json!({"schemaType": "JSON", "schema": text.to_string()}))
        }
        "compatibilityGroup" => (json!("owner"), with(incompatible, "metadata", metadata)),
        "defaultMetadata" | "overrideMetadata" => (metadata, schema(2)),
        "defaultRuleSet" | "overrideRuleSet" => (json!({"domainRules": [rule]}), schema(2)),
        _ => panic!("{field} needs an example that shows its effect"),
    }
}

/// Returns all schemas after a second version was sent to a subject with this configuration.
fn outcome(config: Option<Value>, second: &Value) -> Value {
    let mut registry = Registry::default();
    if second["schemaType"] == "JSON" {
        registry.register("a", &json!({"schemaType": "JSON", "schema": r#"{"type":"object"}"#}));
    } else {
        registry.register("a", &schema(1));
    }
    if let Some(config) = config {
        assert_eq!(registry.code("PUT /config/a", &config), 0, "{config}");
    }
    registry.call("POST /subjects/a/versions", second);
    registry.all_schemas()
}

#[test]
fn each_field_of_the_configuration_has_an_effect() {
    for field in FIELDS {
        let (value, second) = example(field);
        let configured = outcome(Some(json!({field: value})), &second);
        assert_ne!(configured, outcome(None, &second), "{field} has no effect");
    }
}

#[test]
fn a_field_without_an_effect_is_refused() {
    let mut registry = Registry::default();
    for (field, behavior) in FIXED_FIELDS {
        assert_eq!(registry.code("PUT /config", &json!({field: behavior})), 0, "{field}");
        assert_ne!(registry.code("PUT /config", &json!({field: !behavior})), 0, "{field}");
    }
    assert_ne!(registry.code("PUT /config", &json!({"compatability": "NONE"})), 0);
}
