use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost::Message;
use prost::encoding::encode_varint;
use prost_reflect::prost_types::FileDescriptorProto;
use serde_json::json;

use super::Schema;
use crate::model::{Form, Format, Import, Invalid, Policy, Source, Steps};

fn source(text: &str, imports: &[(&str, &str)]) -> Source {
    let imports = imports
        .iter()
        .map(|&(name, text)| Import { name: name.into(), text: text.into() })
        .collect();
    Source { format: Format::Protobuf, text: text.into(), imports, is_stored: false }
}

fn parse(text: &str) -> Schema {
    Schema::parse(&source(text, &[])).unwrap_or_else(|error| panic!("{error}:\n{text}"))
}

fn proto3(body: &str) -> String {
    format!("syntax = 'proto3'; {body}")
}

fn refusal(text: &str) -> Invalid {
    Schema::parse(&source(text, &[])).expect_err("the schema is invalid")
}

fn descriptor(schema: &Schema) -> FileDescriptorProto {
    let bytes = BASE64_STANDARD.decode(schema.text(Form::Serialized)).expect("base64");
    FileDescriptorProto::decode(bytes.as_slice()).expect("a descriptor")
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    let reasons = reader
        .check_reading(writer, Policy::Strict, &mut Steps::new(1_000_000))
        .expect("enough steps");
    reasons.iter().map(|reason| format!("{} {}", reason.kind, reason.path)).collect()
}

fn repeated(count: usize, part: impl Fn(usize) -> String) -> String {
    (1..=count).map(part).collect()
}

fn on_small_stack(test: impl FnOnce() + Send + 'static) {
    let thread = std::thread::Builder::new().stack_size(2 << 20).spawn(test).expect("a thread");
    thread.join().expect("the test passes");
}

/// Encodes a field that has a length.
fn delimited(number: u64, content: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode_varint(number << 3 | 2, &mut bytes);
    encode_varint(content.len() as u64, &mut bytes);
    [&bytes, content].concat()
}

const ORDER: &str = r#"syntax = "proto3";
package shop;

import "google/protobuf/timestamp.proto";
import "confluent/meta.proto";

option java_package = "com.shop";

message Order {
  reserved 9 to 11;
  reserved "old";

  optional string note = 2 [json_name = "n"];
  int64 id = 1 [(confluent.field_meta) = {
    params: [
      {
        key: "a",
        value: "b"
      }
    ]
  }];
  map<string, Line> lines = 3;
  google.protobuf.Timestamp at = 4;

  oneof payment {
    string card = 5;
    State state = 6;
  }

  message Line {
    float price = 1;
  }
}
message Empty {}
enum State {
  NEW = 0;
  PAID = 2;
  LOST = -1 [deprecated = true];
}

service Shop {
  rpc Watch (Empty) returns (stream Order);
}
"#;

const LEGACY: &str = r#"
    package a.b; import public "google/protobuf/descriptor.proto";
    message Rule { repeated double limits = 1; optional Rule next = 2; optional bytes mask = 3; extensions 9; }
    extend google.protobuf.FieldOptions { optional Rule rule = 5000; repeated string tags = 5001; }
    extend Rule { optional bool strict = 9; }
    message string { message a {} }
    message M {
      option deprecated = true;
      message a {}
      map<int32, .a.b.string> z = 9;
      message Between {}
      repeated group Item = 2 { required bytes raw = 1 [default = "\xff\0\\400'"]; }
      optional double far = 3 [default = -inf, (tags) = "é\n\"", (tags) = "y", (rule).next.limits = 1e300];
      optional E e = 4 [default = TWO, (rule) = { mask: "\001" limits: [1, 0.5] [a.b.strict]: true }];
      oneof choice { group Other = 5 {} .a.b.string.a inner = 6; }
      extensions 100 to max;
      extend M { repeated sint32 more = 100 [packed = true]; }
      enum E { option allow_alias = true; reserved 5 to max; TWO = 2; ONE = 1; UNO = 1; }
    }
    service S { option deprecated = true; rpc Call (stream M) returns (M) { option deprecated = true; } }"#;

#[test]
fn a_text_in_the_stored_layout_is_kept() {
    assert_eq!(parse(ORDER).text(Form::Stored), ORDER);
}

#[test]
fn every_form_gives_the_same_schema_again() {
    for text in [ORDER, LEGACY] {
        let schema = parse(text);
        let stored = schema.text(Form::Stored);
        let normalized = schema.text(Form::Normalized);
        assert_eq!(parse(&stored).text(Form::Stored), stored);
        assert_eq!(parse(&schema.text(Form::Serialized)).text(Form::Stored), stored);
        assert_eq!(parse(&normalized).text(Form::Normalized), normalized);
        assert_eq!(reasons(&parse(&normalized), &schema), [""; 0]);
    }
}

#[test]
fn custom_options_and_defaults_survive_in_a_descriptor() {
    let stored = parse(&parse(LEGACY).text(Form::Serialized)).text(Form::Stored);
    for part in [
        r#"(.a.b.tags) = "é\n\"""#,
        "1e300",
        "[a.b.strict]: true",
        r#""\xff\x00\\400\'""#,
        "default = -inf",
    ] {
        assert!(stored.contains(part), "{part} is not in {stored}");
    }
}

#[test]
fn nested_messages_keep_their_indexes_among_maps_and_groups() {
    for form in [Form::Stored, Form::Normalized] {
        let file = descriptor(&parse(&parse(LEGACY).text(form)));
        let nested = &file.message_type[2].nested_type;
        // As in Confluent's parser, the entry of a map in a text has no index before a message.
        let names = Vec::from_iter(nested.iter().map(|message| message.name()));
        assert_eq!(names, ["a", "Between", "Item", "Other", "ZEntry"]);
    }
}

#[test]
fn spellings_of_one_schema_have_one_text() {
    let pairs = [
        (
            Form::Stored,
            "package p; message A { A a = 1; } // Hi",
            "package p; message A { .p.A a = 0x1; }",
        ),
        (
            Form::Stored,
            "message A { map<string, int32> my_map = 1; }",
            "message A { repeated .A.MyMapEntry my_map = 1;
               message MyMapEntry { option map_entry = true; string key = 1; int32 value = 2; } }",
        ),
        (
            Form::Stored,
            "package io.confluent.x; message A { option (confluent.message_meta).doc = 'd'; }",
            "package io.confluent.x; import 'confluent/meta.proto';
             message A { option (confluent.message_meta) = { doc: 'd' }; }",
        ),
        (
            Form::Normalized,
            "message A { bool a = 1; bool b = 2; }",
            "message A { bool b = 2; bool a = 1; }",
        ),
    ];
    for (form, left, right) in pairs {
        assert_eq!(parse(&proto3(left)).text(form), parse(&proto3(right)).text(form));
    }
}

#[test]
fn the_common_files_need_no_references() {
    let names = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng money month \
                 phone_number postal_address quaternion timeofday";
    let imports: String =
        names.split(' ').map(|name| format!("import 'google/type/{name}.proto';")).collect();
    parse(&format!(
        "{imports} import 'confluent/type/decimal.proto'; import 'confluent/type/variant.proto';"
    ));
}

#[test]
fn public_imports_are_visible_through_each_other() {
    let imports = [("c", "message C {}"), ("b", "import public 'c';"), ("a", "import public 'b';")];
    let schema = Schema::parse(&source("import 'a'; message M { optional C c = 1; }", &imports))
        .expect("C is visible");
    assert_eq!(descriptor(&schema).dependency, ["a"]);
}

#[test]
fn a_refusal_says_why() {
    let cases = [
        ("import '/etc/passwd';", "invalid path"),
        ("import 'Cargo.toml';", "was not found"),
        ("edition = '2023';", "'editions' is not supported"),
        ("\nmessage {", "schema:2:9"),
        ("message A { optional B b = 1; }", "'B' is not defined"),
        ("message A { option map_entry = true; }", "map entry"),
        ("message A { reserved 1 to 5, 3; }", "overlapping"),
        ("package google.protobuf; message FileOptions {}", "built in"),
        ("abcd", "neither"),
    ];
    for (text, reason) in cases {
        assert!(refusal(text).to_string().contains(reason), "{text}: {}", refusal(text));
    }
}

#[test]
fn a_text_with_an_undefined_option_is_stored_as_it_is() {
    let text = proto3("message A { int32 a = 1 [(unknown) = 1]; }");
    assert_eq!(parse(&text).text(Form::Stored), text);
    assert_eq!(parse(&text).text(Form::Normalized), text);
}

#[test]
fn only_a_stored_schema_may_have_an_import_without_a_reference() {
    let text = proto3("import 'rules.proto'; message A { int32 a = 1 [(rules.min) = 1]; }");
    assert!(matches!(refusal(&text), Invalid::Malformed(_)));
    assert!(Schema::parse(&Source { is_stored: true, ..source(&text, &[]) }).is_ok());
}

#[test]
fn a_damaged_descriptor_never_causes_a_panic() {
    let text = "message A { map<int32, A> m = 1; oneof o { group G = 2 {} } optional bytes b = 3 [default = '\\377'];
                reserved 7; extensions 9; enum E { X = 0; } } extend A { optional A.E e = 9 [deprecated = true]; }";
    let bytes = BASE64_STANDARD.decode(parse(text).text(Form::Serialized)).expect("base64");
    for (at, mask) in (0..bytes.len()).flat_map(|at| [1, 2, 4, 8, 32, 128].map(|mask| (at, mask))) {
        let mut damaged = bytes.clone();
        damaged[at] ^= mask;
        if let Ok(schema) = Schema::parse(&source(&BASE64_STANDARD.encode(damaged), &[])) {
            let stored = schema.text(Form::Stored);
            assert_eq!(parse(&stored).text(Form::Stored), stored);
            _ = schema.decode(&[0, 10, 2, 8, 1]);
        }
    }
}

#[test]
fn changes_of_fields_have_confluents_kinds_and_paths() {
    let cases = [
        ("optional int32 a = 1;", "optional bool renamed = 1; optional string b = 2;", ""),
        ("optional string a = 1;", "repeated bytes a = 1;", ""),
        ("map<int32, M> a = 1;", "map<int64, M> b = 1;", ""),
        ("map<int32, M> a = 1; enum E { X = 0; }", "", ""),
        ("oneof o { bool a = 1; bool b = 2; }", "", ""),
        ("optional bool a = 1;", "oneof o { bool a = 1; bool b = 2; }", ""),
        ("optional int32 a = 1;", "optional sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1"),
        ("map<int32, bool> a = 1;", "map<int32, float> a = 1;", "FIELD_SCALAR_KIND_CHANGED #/M/1"),
        ("optional int32 a = 1;", "repeated int32 a = 1;", "FIELD_NUMERIC_LABEL_CHANGED #/M/1"),
        ("optional bytes a = 1;", "oneof o { M a = 1; }", "FIELD_KIND_CHANGED #/M/o/1"),
        ("optional M a = 1;", "optional N a = 1; message N {}", "FIELD_NAMED_TYPE_CHANGED #/M/1"),
        ("message N {}", "", "MESSAGE_REMOVED #/M/N"),
        ("", "required bool a = 1;", "REQUIRED_FIELD_ADDED #/M/1"),
        ("required bool a = 1;", "", "REQUIRED_FIELD_REMOVED #/M/1"),
        (
            "oneof o { bool a = 1; bool b = 2; }",
            "oneof p { bool a = 1; }",
            "ONEOF_FIELD_REMOVED #/M/o/2",
        ),
        (
            "optional bool a = 1; optional bool b = 2;",
            "oneof o { bool a = 1; bool b = 2; }",
            "MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/o",
        ),
        (
            "oneof o { bool a = 1; } optional bool b = 2;",
            "oneof o { bool a = 1; bool b = 2; }",
            "FIELD_MOVED_TO_EXISTING_ONEOF #/M/o",
        ),
    ];
    for (writer, reader, expected) in cases {
        let [old, new] = [writer, reader].map(|body| parse(&format!("message M {{ {body} }}")));
        assert_eq!(reasons(&new, &old).join(", "), expected, "{writer} -> {reader}");
    }
    assert_eq!(reasons(&parse("package a;"), &parse("package b;")), ["PACKAGE_CHANGED #/"]);
}

#[test]
fn a_change_in_an_import_is_reported_with_its_users() {
    let text = proto3("import 'i'; message M { I i = 1; }");
    let [old, new] = ["int32", "string"].map(|kind| {
        let import = proto3(&format!("message I {{ {kind} a = 1; }}"));
        Schema::parse(&source(&text, &[("i", &import)])).expect("a valid schema")
    });
    assert_eq!(
        reasons(&new, &old),
        ["FIELD_SCALAR_KIND_CHANGED #/I/1", "FIELD_NAMED_TYPE_CHANGED #/M/1"]
    );
    assert!(new.check_reading(&old, Policy::Strict, &mut Steps::new(3)).is_err());
}

#[test]
fn values_round_trip_after_the_indexes_of_their_message() {
    let schema = parse(ORDER);
    let order = json!({ "id": 7, "lines": { "a": { "price": 0.1 } }, "at": "2026-01-02T03:04:05Z", "state": "PAID" });
    let cases = [
        (None, order, vec![0]),
        (Some("shop.Empty"), json!({}), vec![2, 2]),
        (Some("Order.Line"), json!({ "price": 0.0 }), vec![4, 0, 0]),
    ];
    for (message, value, indexes) in cases {
        let payload = schema.encode(&value, message).expect("a valid value");
        assert!(payload.starts_with(&indexes), "{payload:?}");
        assert_eq!(schema.decode(&payload), Ok(value));
    }
}

#[test]
fn invalid_values_are_refused() {
    let schema = parse("message A { required int32 a = 1; }");
    for value in [json!({}), json!({ "a": "x" }), json!({ "a": 1, "b": 2 }), json!([])] {
        assert!(schema.encode(&value, None).is_err(), "{value}");
    }
    assert!(schema.encode(&json!({ "a": 1 }), Some("B")).is_err());
    for payload in [&[][..], &[1], &[2, 2], &[4, 0, 0], &[0, 8], &[0, 10, 9]] {
        assert!(schema.decode(payload).is_err(), "{payload:?}");
    }
    assert_eq!(schema.decode(&[0, 8, 1, 16, 5]), Err("the schema of A has no field 2".into()));
    for at in ["2026-01-02T03:04:05.0123456789Z", "2016-12-31T23:59:60Z"] {
        let encoded = parse(ORDER).encode(&json!({ "at": at }), None);
        assert!(encoded.is_err_and(|reason| reason.starts_with("the timestamp")), "{at}");
    }
}

#[test]
fn deep_schemas_fit_a_small_stack_or_are_refused() {
    on_small_stack(|| {
        let header = "import 'google/protobuf/descriptor.proto'; message R { optional R r = 1; }
                      extend google.protobuf.FileOptions { optional R r = 5000; }";
        let nested = |depth| format!("{}{}", "message A {".repeat(depth), "}".repeat(depth));
        let option = |dots, depth| {
            format!(
                "{header} option (r){} = {{ {}{} }};",
                ".r".repeat(dots),
                "r <".repeat(depth),
                ">".repeat(depth)
            )
        };
        parse(&nested(31));
        parse(&option(0, 39));
        for text in [nested(50_000), option(0, 50_000), option(50_000, 0), option(32, 39)] {
            assert!(matches!(refusal(&text), Invalid::TooLarge(_)));
        }
        let plain = BASE64_STANDARD.decode(parse(header).text(Form::Serialized)).expect("base64");
        for depth in [60, 98, 5000] {
            let value = (0..depth).fold(Vec::new(), |inner, _| delimited(1, &inner));
            refusal(
                &BASE64_STANDARD
                    .encode([plain.clone(), delimited(8, &delimited(5000, &value))].concat()),
            );
            let messages = (0..depth)
                .fold(Vec::new(), |inner, _| [delimited(1, b"A"), delimited(3, &inner)].concat());
            refusal(&BASE64_STANDARD.encode(delimited(4, &messages)));
        }
    });
}

#[test]
fn costly_schemas_are_refused() {
    let fields = |count| repeated(count, |n| format!("optional bool f{n} = {};", n + 20_000));
    let texts = [
        repeated(70_000, |n| format!("message M{n}{{}}")),
        format!("package {}; message A {{}}", "p".repeat(100_000)),
        format!("message A {{ {} }}", fields(10_001)),
        format!(
            "import 'google/protobuf/descriptor.proto'; message W {{ repeated W w = 1; {} }}
             extend google.protobuf.FileOptions {{ optional W w = 5000; }} option (w) = {{ {} }};",
            fields(2000),
            "w {}".repeat(5000)
        ),
    ];
    for text in texts {
        assert!(matches!(refusal(&text), Invalid::TooLarge(_)));
    }
}

#[test]
fn long_chains_of_imports_and_types_fit_a_small_stack() {
    on_small_stack(|| {
        let chain = |last: &str| {
            let link = |n: usize| Import {
                name: n.to_string().into(),
                text: format!("import '{0}'; message M{n} {{ optional M{0} m = 1; }}", n + 1)
                    .into(),
            };
            let mut source =
                source("import '1'; message A { optional M1 a = 1; }", &[("500", last)]);
            source.imports.extend((1..500).rev().map(link));
            Schema::parse(&source)
        };
        let old = chain("message M500 {}").expect("a valid chain");
        let new = chain("message M500 { required bool b = 1; }").expect("a valid chain");
        assert_eq!(reasons(&new, &old).len(), 100);
        assert!(chain("import '1';").is_err_and(|error| error.to_string().contains("cycle")));
    });
}

#[test]
fn deep_and_expanding_values_fit_a_small_stack_or_are_refused() {
    on_small_stack(|| {
        let schema = parse(&proto3(
            "import 'google/protobuf/any.proto';
             message A { A a = 1; repeated A list = 2; google.protobuf.Any any = 3; repeated bool bits = 4; }",
        ));
        let decode = |message: Vec<u8>| schema.decode(&[vec![0], message].concat());
        let nested = |depth| (0..depth).fold(Vec::new(), |inner, _| delimited(1, &inner));
        let any = |inner: Vec<u8>, _| {
            delimited(3, &[delimited(1, b"x/A"), delimited(2, &inner)].concat())
        };
        assert!(decode(nested(64)).is_ok());
        let value = decode((0..30).fold(Vec::new(), any)).expect("a valid value");
        assert!(schema.encode(&value, None).is_ok());
        assert!(
            schema.encode(&(0..63).fold(json!({}), |inner, _| json!({ "a": inner })), None).is_ok()
        );
        let groups = vec![5 << 3 | 3; 100_000];
        let empty_items = delimited(2, &[]).repeat(1 << 20);
        for message in [
            nested(5000),
            (0..5000).fold(Vec::new(), any),
            groups,
            empty_items,
            delimited(4, &[1].repeat(1 << 20)),
        ] {
            assert!(decode(message).is_err());
        }
    });
}

#[test]
fn deep_and_long_custom_options_are_refused() {
    let header = "import 'google/protobuf/descriptor.proto';
                  message N { optional N n = 1; repeated int32 v = 2; }
                  extend google.protobuf.FileOptions { optional N n = 5000; }";
    let plain = BASE64_STANDARD.decode(parse(header).text(Form::Serialized)).expect("base64");
    let compiled = |depth, count| {
        let value = (0..depth).fold(delimited(2, &vec![1; count]), |it, _| delimited(1, &it));
        BASE64_STANDARD.encode([plain.clone(), delimited(8, &delimited(5000, &value))].concat())
    };
    let open = "n {".repeat(38);
    let ones = "1,".repeat(50_000);
    let close = "}".repeat(38);
    let text =
        format!("{header} option (n){} = {{ {open} v: [{ones}1] {close} }};", ".n".repeat(30));
    parse(&compiled(30, 100));
    for (text, reason) in [
        (compiled(90, 50_000), "64 levels of nesting"),
        (compiled(0, 400_000), "tokens"),
        (compiled(60, 50_000), "bytes in its normalized text"),
        (text, "bytes in its normalized text"),
    ] {
        let refusal = refusal(&text).to_string();
        assert!(refusal.contains(reason), "{refusal}");
    }
}

/// Confluent's Python serializer sends a descriptor, and its Java deserializer parses our text.
#[test]
fn the_text_of_a_descriptor_keeps_the_indexes_of_messages_after_a_map() {
    let declared = "message Paid { int32 a = 1; } message Refunded { int32 b = 1; }";
    let text = proto3(&format!("message Events {{ map<string, string> labels = 1; {declared} }}"));
    let mut file = descriptor(&parse(&text));
    // protoc puts the entry of a map at the place of its field.
    file.message_type[0].nested_type.sort_by_key(|message| message.name() != "LabelsEntry");
    let sent = parse(&BASE64_STANDARD.encode(file.encode_to_vec()));
    let paid = [4, 0, 2, 8, 7];
    for form in [Form::Stored, Form::Normalized] {
        let printed = sent.text(form);
        // Java's parser counts the declared messages.
        let names = printed.lines().filter_map(|line| line.strip_prefix("  message "));
        assert_eq!(Vec::from_iter(names), ["LabelsEntry {", "Paid {", "Refunded {"], "{printed}");
        assert_eq!(parse(&printed).decode(&paid), Ok(json!({"a": 7})));
    }
    assert_eq!(parse(&text).decode(&paid), Ok(json!({"b": 7})), "a text has Java's indexes");
}
