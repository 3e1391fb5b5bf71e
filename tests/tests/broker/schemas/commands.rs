//! `sapwood schema`, and the commands that encode and decode records.

use std::process::Command;

use sapwood_tests::process::{Child, CmdOutput, Sapwood, sapwood_command, wait};
use serde_json::{Value, json};

use super::{LIMIT, enable};

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}"#;
const WITH_CITY: &str = r#"{"type":"record","name":"Order","fields":[
    {"name":"id","type":"int"},{"name":"city","type":"string","default":""}]}"#;
/// Two new fields without defaults.
const INCOMPATIBLE: &str = r#"{"type":"record","name":"Order","fields":[
    {"name":"id","type":"int"},{"name":"tax","type":"int"},{"name":"tip","type":"int"}]}"#;
/// It refers to [`ORDER`].
const BASKET: &str =
    r#"{"type":"record","name":"Basket","fields":[{"name":"order","type":"Order"}]}"#;

/// A broker with a registry, and a directory for the files of commands.
struct Fixture(Sapwood);

impl Fixture {
    fn new() -> Self {
        let fixture = Self(Sapwood::start_with(enable).expect("a broker"));
        fixture.write("order.avsc", ORDER);
        fixture.write("city.avsc", WITH_CITY);
        fixture.write("incompatible.avsc", INCOMPATIBLE);
        fixture.write("basket.avsc", BASKET);
        fixture
    }

    fn url(&self) -> String {
        format!("http://{}", self.0.properties().get("schema.registry.listener"))
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.properties().dir().join(name), text).expect("a file");
    }

    fn command(&self, line: &str) -> Command {
        let mut command = sapwood_command().expect("the binary");
        command.args(line.split(' ')).args(["-b", &self.0.address().to_string()]);
        command.current_dir(self.0.properties().dir());
        command
    }

    #[track_caller]
    fn exits(&self, code: i32, line: &str) -> CmdOutput {
        let output = CmdOutput::by(&mut self.command(line)).expect("sapwood runs");
        assert_eq!(output.code, Some(code), "{line}:\n{}{}", output.out, output.err);
        output
    }

    #[track_caller]
    fn run(&self, line: &str) -> String {
        self.exits(0, line).out
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} -o json"))).expect("JSON")
    }

    /// Returns all versions, with their ids, references and deletions.
    fn contents(&self) -> Value {
        self.json("schema list --versions --deleted")
    }

    /// Returns the compatibility level and the mode, each with its source.
    fn settings(&self, subject: &str) -> String {
        self.run(format!("schema config -o csv --no-headers {subject}").trim_end())
    }
}

const INHERITED: &str = "compatibility,BACKWARD,inherited\nmode,READWRITE,inherited\n";

#[test]
fn versions_are_registered_listed_and_compared() {
    let fixture = Fixture::new();
    let first = fixture.json("schema register orders-value order.avsc");
    assert_eq!(first, json!({"subject": "orders-value", "version": 1, "id": 1, "format": "AVRO"}));
    assert_eq!(fixture.json("schema register orders-value city.avsc")["version"], 2);
    assert_eq!(fixture.json("schema register orders-value order.avsc"), first);

    assert_eq!(fixture.run("schema list -o name"), "orders-value\n");
    assert_eq!(fixture.json("schema list")[0]["version"], 2);
    let by_url = format!("schema list --versions --deleted --registry {}", fixture.url());
    assert_eq!(fixture.json(&by_url), fixture.contents());
    assert_eq!(fixture.json("schema get orders-value:1")["schema"], ORDER);
    assert_eq!(fixture.run("schema get --id 2"), fixture.run("schema get orders-value"));
    let diff = fixture.run("schema diff orders-value");
    assert!(diff.starts_with("--- orders-value:1 (id 1)\n+++ orders-value:2 (id 2)\n"), "{diff}");
    assert!(diff.lines().any(|line| line.starts_with('+') && line.contains("city")), "{diff}");
    assert_eq!(fixture.json("schema check")["problems"], json!([]));

    let mistyped = fixture.exits(3, "schema get order-value").err;
    assert!(mistyped.contains("did you mean \"orders-value\"?"), "{mistyped}");
}

#[test]
fn an_incompatible_schema_gets_every_reason_with_its_path() {
    let fixture = Fixture::new();
    fixture.run("schema register orders-value order.avsc");
    assert_eq!(fixture.json("schema check orders-value city.avsc")["compatible"], true);
    for verb in ["check", "register"] {
        let output =
            fixture.exits(1, &format!("schema {verb} orders-value incompatible.avsc -o json"));
        let result: Value = serde_json::from_str(&output.out).expect("JSON");
        let reasons = result["reasons"].as_array().expect("a list");
        assert_eq!(reasons.len(), 2, "{result}");
        assert_ne!(reasons[0]["path"], reasons[1]["path"]);
    }
    let changed = fixture.settings("orders-value --compatibility none");
    assert_eq!(changed, "compatibility,NONE,own\nmode,READWRITE,inherited\n");
    fixture.run("schema register orders-value incompatible.avsc");
    assert_eq!(fixture.settings("orders-value --unset compatibility"), INHERITED);
}

#[test]
fn a_deletion_needs_confirmation_and_is_soft_unless_it_is_permanent() {
    let fixture = Fixture::new();
    fixture.run("schema register orders-value order.avsc");
    fixture.run("schema register orders-value city.avsc");
    let before = fixture.contents();
    fixture.exits(2, "schema delete orders-value");
    let planned = fixture.run("schema delete orders-value:latest --dry-run");
    assert_eq!(planned, "would delete version 2 of \"orders-value\"\n");
    assert_eq!(fixture.contents(), before);

    fixture.run("schema delete orders-value:2 -y");
    assert_eq!(fixture.contents()[1]["deleted"], true);
    fixture.run("schema get --id 2");
    fixture.run("schema delete orders-value --permanent -y");
    assert_eq!(fixture.contents(), json!([]));
    fixture.exits(3, "schema get --id 2");
}

#[test]
fn records_are_encoded_and_then_decoded_before_filters_apply() {
    let fixture = Fixture::new();
    fixture.run("topic create orders -p 1");
    fixture.run("schema register orders-value city.avsc");
    fixture.write("key.avsc", r#""int""#);
    fixture.run("schema register ids key.avsc");
    fixture.write("input", "1|{\"id\":1,\"city\":\"Oslo\"}\n2|{\"id\":2,\"city\":\"Rome\"}\n");
    fixture.run("topic produce orders --schema --key-schema ids:1 -k | --file input");
    fixture.write("input", "plain\n");
    fixture.run("topic produce orders --file input");

    let found = fixture.run("topic consume orders -e --where city=Rome -f %k|%v");
    assert_eq!(found, r#"2|{"id":2,"city":"Rome"}"#);
    assert_eq!(fixture.run("topic consume orders -e -o 2"), "plain\n");
    assert_eq!(fixture.run("topic consume orders -n 1 --raw -f %v{hex}"), "000000000102084f736c6f");
}

#[test]
fn a_filter_looks_at_a_large_record_and_no_control_reaches_the_terminal() {
    let fixture = Fixture::new();
    fixture.run("topic create orders -p 1");
    let numbers = json!({"name": "numbers", "type": {"type": "array", "items": "int"}});
    let fields = json!([{"name": "city", "type": "string"}, numbers]);
    fixture.write("a.avsc", &json!({"type": "record", "name": "A", "fields": fields}).to_string());
    fixture.run("schema register orders-value a.avsc");
    let mut payload = vec![0, 0, 0, 0, 1, 12];
    payload.extend("Rome\u{9b}".as_bytes());
    // An array of 2^19 zeros, and its end.
    payload.extend([0x80, 0x80, 0x40]);
    payload.resize(payload.len() + (1 << 19) + 1, 0);
    let hex = String::from_iter(payload.iter().map(|byte| format!("{byte:02x}")));
    fixture.write("input", &format!("{hex}\n"));
    fixture.run("topic produce orders -f %v{hex}\\n --file input");

    let found = fixture.run("topic consume orders -e --where city~Rome");
    assert!(found.starts_with(r#"{"city":"Rome\u009b","#), "{found:.100}");
}

#[test]
fn a_plain_long_is_not_decoded_with_the_schema_of_another_topic() {
    let fixture = Fixture::new();
    fixture.write("long.avsc", r#""long""#);
    fixture.run("schema register others-value long.avsc");
    fixture.run("topic create counts -p 1");
    fixture.write("input", "0000000001818101\n");
    fixture.run("topic produce counts -f %v{hex}\\n --file input");
    assert!(fixture.run("topic consume counts -e").starts_with("\0\0\0\0\u{1}"));
}

#[test]
fn a_filter_fails_if_the_registry_lacks_the_schema_of_a_record() {
    let fixture = Fixture::new();
    fixture.run("topic create orders -p 1");
    fixture.write("input", "000000000702084f736c6f\n");
    fixture.run("topic produce orders -f %v{hex}\\n --file input");
    let error = fixture.exits(1, "topic consume orders -e --where city=Oslo").err;
    assert!(error.contains("the registry has no schema 7"), "{error}");
    assert!(fixture.run("topic consume orders -e --raw --grep Oslo").contains("Oslo"));
}

#[test]
fn a_reader_warns_if_an_id_has_different_schemas_in_several_contexts() {
    let fixture = Fixture::new();
    fixture.run("topic create orders -p 1");
    fixture.run("schema register :.j:orders-value order.avsc");
    fixture.run("schema register :.k:orders-value order.avsc");
    fixture.write("input", "{\"id\":1}\n");
    fixture.run("topic produce orders --schema :.j:orders-value --file input");
    let warnings = || fixture.exits(0, "topic consume orders -e").err;
    assert!(!warnings().contains("warning"));

    fixture.run("schema register :.l:orders-value city.avsc");
    let warning = warnings();
    assert!(warning.contains("decoded with that of \":.j:orders-value\""), "{warning}");
}

/// Regression: the decoder cached a schema by its id alone.
#[test]
fn a_key_and_a_value_may_have_the_same_id_in_different_contexts() {
    let fixture = Fixture::new();
    fixture.run("topic create orders -p 1");
    fixture
        .write("key.avsc", r#"{"type":"record","name":"K","fields":[{"name":"k","type":"int"}]}"#);
    fixture.run("schema register :.j:orders-key key.avsc");
    fixture.run("schema register :.k:orders-value order.avsc");
    fixture.write("input", "{\"k\":7}|{\"id\":1}\n");
    let schemas = "--key-schema :.j:orders-key --schema :.k:orders-value";
    fixture.run(&format!("topic produce orders {schemas} -k | --file input"));
    let read = fixture.run("topic consume orders -e -f %k%v");
    assert!(read.starts_with(r#"{"k":7}{"id":1"#), "{read}");
}

#[test]
fn a_record_that_does_not_fit_is_named_by_its_line_and_field() {
    let fixture = Fixture::new();
    fixture.run("topic create orders -p 1");
    fixture.run("schema register orders-value city.avsc");
    fixture.write("input", "{\"id\":1,\"city\":\"Oslo\"}\n{\"id\":2,\"city\":3}\n");
    let error = fixture.exits(1, "topic produce orders --schema --file input").err;
    assert!(error.contains("line 2") && error.contains("city"), "{error}");
    assert_eq!(fixture.run("topic consume orders -e").lines().count(), 1);
    fixture.exits(3, "topic produce orders --key-schema --file input");
}

#[test]
fn a_protobuf_message_is_selected_by_its_name() {
    let fixture = Fixture::new();
    fixture.run("topic create events -p 1");
    let text = r#"syntax = "proto3"; message A { int32 a = 1; } message B { string b = 1; }"#;
    fixture.write("events", text);
    assert_eq!(fixture.json("schema register events-value events")["format"], "PROTOBUF");
    fixture.write("input", "{\"b\":\"x\"}\n");
    fixture.run("topic produce events --schema --message B --file input");
    assert_eq!(fixture.run("topic consume events -e"), "{\"b\":\"x\"}\n");
}

#[test]
fn an_import_copies_everything_and_can_be_repeated() {
    let old = Fixture::new();
    let new = Fixture::new();
    for line in [
        "register orders order.avsc",
        "register orders city.avsc",
        "register baskets basket.avsc --reference Order=orders:1",
        "register :.staging:orders city.avsc",
        "register gone incompatible.avsc",
        "delete orders:2 gone -y",
        "config --compatibility FORWARD",
        "config orders --compatibility FULL --mode READONLY",
    ] {
        old.run(&format!("schema {line}"));
    }
    let import = format!("schema import --from {}", old.url());
    let planned = new.run(&format!("{import} --dry-run"));
    assert_eq!(new.contents(), json!([]));
    assert_eq!(new.run(&import), planned.replace("would copy", "copied"));
    assert_eq!(new.contents(), old.contents());

    // A killed import leaves this mode behind.
    new.run("schema config baskets --mode IMPORT --force");
    assert_eq!(new.run(&import), "nothing to copy\n");
    for subject in ["", "orders", "baskets", ":.staging:orders"] {
        assert_eq!(new.settings(subject), old.settings(subject), "{subject}");
    }
}

#[test]
fn an_import_reports_conflicts_and_overwrites_nothing() {
    let old = Fixture::new();
    let new = Fixture::new();
    old.run("schema register orders order.avsc");
    old.run("schema register baskets basket.avsc --reference Order=orders");
    old.run("schema register copies order.avsc");
    old.run("schema register cities city.avsc");
    new.run("schema register orders incompatible.avsc");
    let before = new.run("schema get orders");

    let error = new.exits(3, &format!("schema import --from {}", old.url())).err;
    for subject in ["orders", "baskets", "copies"] {
        assert!(error.contains(&format!("conflict: version 1 of \"{subject}\"")), "{error}");
        assert_eq!(new.settings(subject), INHERITED, "{subject}");
    }
    assert_eq!(new.run("schema get orders"), before);
    assert_eq!(new.run("schema list -o name"), "cities\norders\n");
}

#[test]
fn an_import_follows_its_source_until_it_is_stopped() {
    let old = Fixture::new();
    let new = Fixture::new();
    let line = format!("schema import --from {} --follow --interval 100ms", old.url());
    let log = new.0.properties().dir().join("import.log");
    let mut import = Child::start("import", &mut new.command(&line), &log).expect("it starts");
    for change in [
        "register orders order.avsc",
        "register orders city.avsc",
        "config orders --compatibility FULL",
        "config orders --compatibility NONE",
        "delete orders:1 -y",
    ] {
        old.run(&format!("schema {change}"));
        let state = |fixture: &Fixture| (fixture.contents(), fixture.settings("orders"));
        wait::until_slowly(change, LIMIT, || (state(&new) == state(&old)).then_some(()))
            .expect("it is copied");
    }
    import.stop(LIMIT).expect("it ends");
    assert!(!import.output().contains("conflict"), "{}", import.output());
    assert_eq!(new.settings("orders"), old.settings("orders"));
}

#[test]
fn the_password_in_a_url_is_never_printed() {
    for (url, code) in [
        ("http://ann:2468@127.0.0.1:1", 5),
        ("http://ann:2468/x@127.0.0.1:1", 2),
        ("ann:2468@127.0.0.1:1", 2),
    ] {
        let output = CmdOutput::by_sapwood(&["schema", "import", "--from", url]).expect("it runs");
        assert_eq!(output.code, Some(code), "{}", output.err);
        assert!(!output.err.contains("2468") && output.out.is_empty(), "{}", output.err);
    }
}

#[test]
fn long_numbers_survive_a_json_schema() {
    let fixture = Fixture::new();
    let record = "{\"amount\":12345678901234567.89,\"price\":1.10}\n";
    fixture.write("any.json", r#"{"type":"object"}"#);
    fixture.write("records", record);
    fixture.exits(0, "schema register orders-value any.json --type json");
    fixture.exits(0, "topic create orders");
    fixture.exits(0, "topic produce orders --file records --schema");
    assert_eq!(fixture.exits(0, "topic consume orders -o start -e").out, record);
}

#[test]
fn an_empty_subject_does_not_stand_for_the_whole_registry() {
    Fixture::new().exits(2, "schema config  --mode READONLY");
}

#[test]
fn a_long_number_is_rounded_only_for_a_floating_point_field() {
    let fixture = Fixture::new();
    let decimal = r#"{"type":"bytes","logicalType":"decimal","precision":38,"scale":9}"#;
    fixture.write("a.avsc", &format!(r#"{{"type":"record","name":"A","fields":[{{"name":"exact","type":{decimal}}},{{"name":"near","type":"double"}}]}}"#));
    fixture.run("schema register orders-value a.avsc");
    fixture.run("topic create orders");
    for (exact, code) in [("12.5", 0), ("\"99999999.999999999\"", 0), ("99999999.999999999", 1)] {
        fixture.write("records", &format!("{{\"exact\":{exact},\"near\":0.10000000000000001}}\n"));
        fixture.exits(code, "topic produce orders --file records --schema");
    }
}
