//! Generates `docs/reference/schema-registry.md` from the table of routes.

use std::path::Path;

use super::routes::{ROUTES, Route};

const HEAD: &str = "\
# The schema registry's API

*Generated from the table in `broker/registry/src/api/routes.rs`. A test fails if this page differs from it;
`SAPWOOD_REGENERATE=1 cargo test -p sapwood-registry document` regenerates it.*

The paths, the bodies and the error codes are those of Confluent's Schema Registry. Only `/sapwood/check` is Sapwood's own.

`{version}` is a number, `latest` or `-1`. `{subject}` may begin with a context, as in `:.staging:orders-value`. The prefix
`/contexts/.staging` does the same for any path. `format` is `resolved` for Avro, or `serialized` for Protobuf.

## Paths

The last column lists the permission that a user needs if [access control lists](../operating/security.md#access-control) are
enabled. It applies to the subject's topic: `orders` for `orders-key` and `orders-value`, and otherwise the topic with the
subject's whole name. The name keeps the prefix of its context.

- For an id or a guid, the permission for one of its subjects is enough. An unknown id gets 40403 if the user may read all
  topics, and otherwise 40301, like a forbidden one.
- A new version also needs Read or Write for each subject to which it refers, directly or not. An alias needs the permission
  for both names.
- Changing the settings of a context, setting the mode IMPORT and importing a schema need Alter on the cluster.

| method | path | effect | parameters | permission |
|---|---|---|---|---|
";

const ERRORS: &str = r#"
## Errors

An error has the body `{"error_code": 40401, "message": "…"}`. Its HTTP status is the first three digits of the code.

| code | meaning |
|---|---|
| 400, 422 | The body or a parameter is malformed. |
| 40301 | The user lacks a permission. |
| 40401, 40402, 40403 | The subject, the version or the schema does not exist. |
| 40404, 40406 | The subject or the version is already soft-deleted. |
| 40405, 40407 | The subject or the version must be soft-deleted first. |
| 40408, 40409 | The subject has no configuration or no mode of its own. |
| 40901 | The schema is incompatible. `reasons` lists the `version`, `kind`, `path` and `description` of up to 100 incompatibilities. |
| 42201, 42202, 42203, 42204 | The schema, the version, the compatibility level or the mode is invalid. |
| 42205 | The mode or the state of the registry does not permit the change. |
| 42206 | Another schema refers to the version. |
| 42208, 42210 | The name of the subject or of a rule is invalid. |
| 42209 | The schema is too large or too costly, or the registry or the user's share of it is full. |
| 42211 | The context is not empty. |
| 50001 to 50004 | The registry could not read or write `_schemas`. Try again. |
"#;

fn row(route: &Route) -> String {
    let Route { method, path, summary, parameters, needs, .. } = route;
    let parameters: Vec<String> =
        parameters.split_terminator(", ").map(|name| format!("`{name}`")).collect();
    format!("| {method} | `{path}` | {summary} | {} | {needs} |\n", parameters.join(", "))
}

#[test]
fn the_committed_document_is_up_to_date() {
    let document = format!("{HEAD}{}{ERRORS}", ROUTES.iter().map(row).collect::<String>());
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/schema-registry.md");
    if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
        std::fs::write(&path, &document).expect("the document is writable");
    }
    assert!(
        std::fs::read_to_string(&path).unwrap_or_default() == document,
        "docs/reference/schema-registry.md is out of date; its first lines say how to regenerate it"
    );
}
