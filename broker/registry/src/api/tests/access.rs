use protocol::acl::Operation;
use serde_json::json;

use super::{Grants, Registry, referring_to, schema};

fn registry_for(grants: &[(Operation, &'static str)]) -> Registry {
    let mut registry = Registry::default();
    registry.register("orders-value", &schema(1));
    registry.register("secret-value", &schema(2));
    registry.call("PUT /config/orders-key", &json!({"alias": "secret-value"}));
    registry.grants = Grants(Some(grants.to_vec()));
    registry
}

#[test]
fn a_reader_finds_known_schemas_but_changes_nothing() {
    let mut registry = registry_for(&[(Operation::Read, "orders")]);
    assert_eq!(registry.register("orders-value", &schema(1)), 1);
    assert!(registry.ask("GET /schemas/ids/1")["schema"].is_string());
    assert_eq!(registry.ask("GET /subjects"), json!(["orders-value"]));
    assert_eq!(registry.all_schemas().as_array().map(Vec::len), Some(1));
    assert_eq!(registry.code("POST /subjects/orders-value/versions", &schema(3)), 40301);
    for line in ["DELETE /subjects/orders-value", "PUT /config/orders-value", "PUT /mode"] {
        assert_eq!(registry.ask(line)["error_code"], 40301, "{line}");
    }
}

#[test]
fn a_denial_does_not_reveal_whether_a_subject_or_an_id_exists() {
    let grants = [(Operation::Write, "orders")];
    let mut full = registry_for(&grants);
    let mut empty = Registry { grants: Grants(Some(grants.to_vec())), ..Registry::default() };
    let lines = [
        "GET /schemas/ids/2",
        "GET /schemas/ids/2?subject=secret-value",
        "GET /schemas/ids/2/subjects",
        "GET /subjects/secret-value/versions/1",
        "GET /config/secret-value",
        "POST /subjects/secret-value",
        "POST /subjects/orders-value/versions",
        "POST /compatibility/subjects/orders-value/versions?verbose=true",
    ];
    for line in lines {
        let denial = full.call(line, &referring_to("secret-value"));
        assert_eq!(denial["error_code"], 40301, "{line}");
        assert_eq!(denial, empty.call(line, &referring_to("secret-value")), "{line}");
    }
}

#[test]
fn an_alias_needs_the_permission_for_its_target() {
    let line = "GET /subjects/orders-key/versions/latest";
    let mut registry = registry_for(&[(Operation::Read, "orders")]);
    assert_eq!(registry.ask(line)["error_code"], 40301);
    registry.grants = Grants(None);
    assert_eq!(registry.ask(line)["subject"], "secret-value");
}

#[test]
fn only_an_administrator_of_the_cluster_starts_an_import() {
    let mut registry = registry_for(&[(Operation::AlterConfigs, "new")]);
    assert_eq!(registry.code("PUT /mode/new-value", &json!({"mode": "READONLY"})), 0);
    assert_eq!(registry.code("PUT /mode/new-value", &json!({"mode": "IMPORT"})), 40301);
}
