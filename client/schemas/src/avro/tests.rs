//! Tests of Avro. Java's Avro 1.12.1 gives the same stored texts and compatibility results. The
//! container files were written by fastavro.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::model::Import;

const ORDER: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
    {"name":"id","type":"long"},
    {"name":"price","type":"float"},
    {"name":"state","type":{"type":"enum","name":"State","symbols":["NEW","PAID"]},"default":"NEW"},
    {"name":"tags","type":{"type":"map","values":{"type":"array","items":"boolean"}},"default":{}},
    {"name":"hash","type":{"type":"fixed","name":"Hash","size":2},"default":"0x"},
    {"name":"next","type":["null","Order","shop.State"],"default":null}]}"#;
const CHAIN: &str = r#"{"type":"record","name":"A","fields":[{"name":"a","type":["null","A"]}]}"#;

fn source(text: &str, imports: &[String]) -> Source {
    let imports =
        imports.iter().map(|import| Import { name: "other".into(), text: import.as_str().into() });
    Source { text: text.into(), imports: imports.collect(), ..Source::default() }
}

fn schema(text: &str) -> Schema {
    Schema::parse(&source(text, &[])).expect(text)
}

/// Returns a record with fields in the form `name: type`. More attributes may follow a type.
fn record(name: &str, fields: &[impl AsRef<str>]) -> String {
    let field = |it: &str| {
        let (name, rest) = it.split_once(": ").expect("a name and a type");
        format!(r#"{{"name":"{name}","type":{rest}}}"#)
    };
    let fields: Vec<_> = fields.iter().map(|it| field(it.as_ref())).collect();
    format!(r#"{{"type":"record","name":"{name}","fields":[{}]}}"#, fields.join(","))
}

fn compare(reader: &str, writer: &str) -> Result<Vec<Incompatibility>, Invalid> {
    schema(reader).check_reading(&schema(writer), Policy::Strict, &mut Steps::new(1_000_000))
}

fn on_small_stack(test: impl FnOnce() + Send + 'static) {
    let thread = std::thread::Builder::new().stack_size(2 << 20).spawn(test);
    thread.expect("a thread").join().expect("the test passes");
}

#[test]
fn the_stored_text_is_javas() {
    for (given, stored) in [
        (r#"{"type": "string", "doc": "dropped"}"#, r#""string""#),
        ("/* a */ [\"null\", // b\n \"int\"]", r#"["null","int"]"#),
        (
            r#"{"z":[1e7,0.0001,1.50,2],"type":"int","a":"\u001f\"//é"}"#,
            r#"{"type":"int","z":[1.0E7,1.0E-4,1.5,2],"a":"\u001F\"//é"}"#,
        ),
        (
            r#"{"aliases":["a.F","b.G"],"x":1,"default":"X","symbols":["X"],"name":"a.E","type":"enum"}"#,
            r#"{"type":"enum","name":"E","namespace":"a","symbols":["X"],"default":"X","x":1,"aliases":["F","b.G"]}"#,
        ),
        (
            r#"{"type":"error","name":"R","fields":[{"x":1,"order":"IGNORE","default":"1","doc":"d","type":"double","name":"f"}]}"#,
            r#"{"type":"error","name":"R","fields":[{"name":"f","type":"double","doc":"d","default":1.0,"order":"ignore","x":1}]}"#,
        ),
        (
            &record("a.R", &[r#"f: "a.F""#, r#"g: {"type":"fixed","name":"F","size":1}"#]),
            r#"{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":{"type":"fixed","name":"F","size":1}},{"name":"g","type":"F"}]}"#,
        ),
    ] {
        assert_eq!(schema(given).text(Form::Stored), stored);
        assert_eq!(schema(stored).text(Form::Stored), stored);
    }
}

#[test]
fn the_normalized_text_sorts_properties_and_aliases() {
    let given = record(
        "R",
        &[
            r#"f: {"type":"bytes","a":{"y":1,"x":2},"scale":1,"precision":3,"logicalType":"decimal"}"#,
            r#"g: "float","z":1,"b":2,"aliases":["y","x"],"default":1"#,
        ],
    );
    let normalized = record(
        "R",
        &[
            r#"f: {"type":"bytes","logicalType":"decimal","precision":3,"scale":1,"a":{"x":2,"y":1}}"#,
            r#"g: "float","default":1.0,"aliases":["x","y"],"b":2,"z":1"#,
        ],
    );
    assert_eq!(schema(&given).text(Form::Normalized), normalized);
    assert_eq!(schema(&normalized).text(Form::Normalized), normalized);
}

#[test]
fn referenced_types_stay_names_unless_they_are_resolved() {
    let inner = r#"{"type":"fixed","name":"Inner","size":1}"#;
    let imports = [record("Outer", &[format!("i: {inner}")])];
    let parse = |text: &str| Schema::parse(&source(text, &imports)).expect(text);
    let union = parse(r#"["Outer","Inner"]"#);
    let stored = format!(r#"["Outer",{inner}]"#);
    assert_eq!(union.text(Form::Stored), stored);
    assert_eq!(parse(&stored).text(Form::Stored), stored);
    assert_eq!(union.text(Form::Resolved), format!(r#"[{},"Inner"]"#, imports[0]));
    assert_eq!(union.decode(b"\0\x07"), Ok(json!({"i": "0x07"})));
}

#[test]
fn a_malformed_schema_is_refused_with_the_reason() {
    for (text, fault) in [
        ("{", "not JSON"),
        (r#"{"type":{"type":7}}"#, r#""type" must be a string"#),
        (r#""a.B""#, r#"the type "a.B" is not defined"#),
        (r#"["int",{"type":"int","logicalType":"date"}]"#, r#"the type "int" twice"#),
        (r#"[["int"]]"#, "a union contains a union"),
        (r#"{"type":"fixed","name":"F","size":-1}"#, r#"needs a "size""#),
        (r#"{"type":"fixed","name":"int","size":1}"#, "is a primitive type"),
        (&record("R", &[r#"f: "int""#, r#"f: "long""#]), r#""f" appears twice"#),
        (&record("R", &[r#"f: {"type":"map"}"#]), r#"in the field "f": "values" is missing"#),
        (
            &record("R", &[r#"f: {"type":"fixed","name":"R","size":1}"#]),
            "two different definitions",
        ),
    ] {
        let reason = Schema::parse(&source(text, &[])).expect_err(text);
        assert!(
            matches!(&reason, Invalid::Malformed(reason) if reason.contains(fault)),
            "{text}: {reason}"
        );
    }
}

#[test]
fn invalid_defaults_and_names_are_accepted_only_in_stored_schemas() {
    for text in [
        &record("R", &[r#"f: "string","default":null"#]),
        &record("R", &[r#"f: ["null","int"],"default":3000000000"#]),
        &record("my-server.R", &[r#"größe: "int""#]),
        r#"{"type":"enum","name":"E","symbols":["A"],"default":"B"}"#,
    ] {
        let new = source(text, &[]);
        assert!(matches!(Schema::parse(&new), Err(Invalid::Malformed(_))), "{text}");
        let stored = Schema::parse(&Source { is_stored: true, ..new }).expect(text);
        stored.decode(b"\0").expect(text);
    }
}

#[test]
fn a_comparison_gives_javas_kinds_and_paths() {
    let with = |field: &str| record("R", &[field]);
    let symbols = |rest: &str| format!(r#"{{"type":"enum","name":"E","symbols":{rest}}}"#);
    let fixed =
        |name: &str, rest: &str| format!(r#"{{"type":"fixed","name":"{name}","size":{rest}}}"#);
    let pairs: &[(&str, &str, &str)] = &[
        (r#""double""#, r#""int""#, ""),
        (r#""bytes""#, r#""string""#, ""),
        (r#""int""#, r#""long""#, "TYPE_MISMATCH /"),
        (r#"["null","long"]"#, r#""int""#, ""),
        (r#""int""#, r#"["int","null"]"#, "TYPE_MISMATCH /1"),
        (r#"["null","int"]"#, r#"["null","string"]"#, "MISSING_UNION_BRANCH /1"),
        (
            r#"{"type":"map","values":"int"}"#,
            r#"{"type":"map","values":"long"}"#,
            "TYPE_MISMATCH /values",
        ),
        (&symbols(r#"["A"]"#), &symbols(r#"["A","B"]"#), "MISSING_ENUM_SYMBOLS /symbols"),
        (&symbols(r#"["A"],"default":"A""#), &symbols(r#"["A","B"]"#), ""),
        (&fixed("a.F", "1"), &fixed("b.F", "1"), ""),
        (&fixed("F", r#"1,"aliases":["b.G"]"#), &fixed("b.G", "1"), ""),
        (&fixed("F", "1"), &fixed("G", "2"), "NAME_MISMATCH /name, FIXED_SIZE_MISMATCH /size"),
        (
            &with(r#"g: "int""#),
            &with(r#"f: "int""#),
            "READER_FIELD_MISSING_DEFAULT_VALUE /fields/0",
        ),
        (&with(r#"g: "int","default":0"#), &with(r#"f: "int""#), ""),
        (
            &with(r#"g: "int","aliases":["f"]"#),
            &with(r#"f: "long""#),
            "TYPE_MISMATCH /fields/0/type",
        ),
        (ORDER, ORDER, ""),
    ];
    for (reader, writer, expected) in pairs {
        let reasons = compare(reader, writer).expect("a result");
        let found: Vec<_> =
            reasons.iter().map(|reason| format!("{} {}", reason.kind, reason.path)).collect();
        assert_eq!(found.join(", "), *expected, "{reader} reads {writer}");
    }
}

#[test]
fn a_reason_names_the_field() {
    let reasons = compare(&ORDER.replace("long", "int"), ORDER).expect("a result");
    let expected = "The type in the field 'id' of 'shop.Order' is int in the {reader} schema, which \
                    cannot read long in the {writer} one. Keep the type, or use a union of both";
    assert_eq!(Vec::from_iter(reasons.iter().map(|reason| &reason.description)), [expected]);
}

#[test]
fn a_datum_is_decoded_to_plain_json() {
    let datum = b"\x53\xcd\xcc\xcc\x3d\x02\x02\x02a\x01\x02\x01\0\0\xbe\xef\x04\0";
    let json =
        r#"{"id":-42,"price":0.1,"state":"PAID","tags":{"a":[true]},"hash":"0xbeef","next":"NEW"}"#;
    let decode = |data: &[u8]| schema(ORDER).decode(data).map(|value| value.to_string());
    assert_eq!(decode(datum), Ok(json.into()));
    assert_eq!(decode(&datum[..3]), Err("the value ends too early".into()));
    let longer = [&datum[..], b"xy"].concat();
    assert_eq!(decode(&longer), Err("2 bytes remain after the last field of the schema".into()));
}

#[test]
fn values_have_the_specified_bytes_and_are_decoded_again() {
    let logical =
        |avro_type: &str, name: &str| format!(r#"{{"type":"{avro_type}","logicalType":"{name}"}}"#);
    let decimal = r#"{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}"#;
    let wide = r#"{"type":"fixed","name":"D","size":3,"logicalType":"decimal","precision":4}"#;
    let uuid = r#"{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}"#;
    let identical = format!("[{}]", ["A", "B"].map(|it| record(it, &[r#"a: "int""#])).join(","));
    let text_or_time = format!(r#"["string",{}]"#, logical("long", "timestamp-millis"));
    let cases: &[(&str, Value, &[u8])] = &[
        (r#"["float","long"]"#, json!(1), b"\x02\x02"),
        (r#"["bytes","string"]"#, json!("a"), b"\x02\x02a"),
        (r#"["int","long"]"#, json!(1), b"\0\x02"),
        (r#"["int","long"]"#, json!({"long": 1}), b"\x02\x02"),
        (r#"["int","long"]"#, json!(1_i64 << 31), b"\x02\x80\x80\x80\x80\x10"),
        (r#"["string","double"]"#, json!({"double": "NaN"}), b"\x02\0\0\0\0\0\0\xf8\x7f"),
        (&identical, json!({"a": 1}), b"\0\x02"),
        (&identical, json!({"B": {"a": 1}}), b"\x02\x02"),
        (&text_or_time, json!({"long": "1970-01-01T00:00:00Z"}), b"\x02\0"),
        (r#""float""#, json!("-inf"), b"\0\0\x80\xff"),
        (r#"{"type":"map","values":"int"}"#, json!({"a": 1, "b": 2}), b"\x04\x02a\x02\x02b\x04\0"),
        (&logical("int", "date"), json!("1969-12-31"), b"\x01"),
        (&logical("int", "time-millis"), json!("00:00:00.001"), b"\x02"),
        (&logical("int", "time-millis"), json!(-1), b"\x01"),
        (&logical("long", "timestamp-millis"), json!("1969-12-31T23:59:59.958Z"), b"\x53"),
        (&logical("long", "local-timestamp-micros"), json!("1970-01-01T00:00:00.000001"), b"\x02"),
        (decimal, json!("-0.05"), b"\x02\xfb"),
        (decimal, json!("1.28"), b"\x04\0\x80"),
        (decimal, json!("0x7fff"), b"\x04\x7f\xff"),
        (wide, json!("-2"), b"\xff\xff\xfe"),
        (uuid, json!("11111111-1111-1111-1111-111111111111"), &[0x11; 16]),
    ];
    for (text, value, bytes) in cases {
        assert_eq!(schema(text).encode(value).as_deref(), Ok(*bytes), "{value}");
        assert_eq!(schema(text).decode(bytes).as_ref(), Ok(value));
    }
}

#[test]
fn encoding_fills_defaults_and_accepts_wrapped_branches() {
    let order = schema(ORDER);
    for next in [json!("PAID"), json!({"shop.State": "PAID"}), json!({"State": "PAID"})] {
        let bytes = order.encode(&json!({"id": 1, "price": 2.5, "next": next})).expect("valid");
        let whole = json!({"id": 1, "price": 2.5, "state": "NEW", "tags": {}, "hash": "0x3078", "next": "PAID"});
        assert_eq!(order.decode(&bytes), Ok(whole));
    }
}

#[test]
fn a_value_that_does_not_fit_is_refused_with_its_path() {
    for (text, value, reason) in [
        (CHAIN, json!({"a": {"b": 1}}), "at /a/b: the schema has no such field. Use a"),
        (ORDER, json!({"id": 1}), "at /price: the field is missing, and has no default"),
        (ORDER, json!({"id": 1.5}), "at /id: expected long, but found 1.5"),
        (
            ORDER,
            json!({"id": 1, "price": 1, "tags": {"k": [7]}}),
            "at /tags/k/0: expected boolean, but found 7",
        ),
        (r#"["int","boolean"]"#, json!("x"), r#"expected [int, boolean], but found "x""#),
        (r#""int""#, json!(1_i64 << 31), "expected int, but found 2147483648"),
    ] {
        assert_eq!(schema(text).encode(&value), Err(reason.into()));
    }
}

#[test]
fn a_time_is_refused_if_a_part_of_it_would_be_lost() {
    for (avro_type, name, text) in [
        ("long", "local-timestamp-millis", "1970-01-01T00:00:00+02:00"),
        ("long", "local-timestamp-millis", "1970-01-01T00:00:00[Asia/Tokyo]"),
        ("long", "timestamp-millis", "2016-12-31T23:59:60Z"),
        ("int", "time-millis", "00:00:00+02:00"),
        ("int", "time-millis", "2026-01-31T00:00:00"),
        ("int", "time-millis", "235960"),
        ("int", "date", "1970-01-01T00:00:00-02:00"),
        ("int", "date", "1970-01-01T12:00:00"),
    ] {
        let parsed = schema(&json!({"type": avro_type, "logicalType": name}).to_string());
        assert!(
            parsed.encode(&json!(text)).is_err_and(|reason| reason.contains("such as")),
            "{text}"
        );
    }
}

#[test]
fn container_files_are_decoded_with_every_codec() {
    for line in include_str!("containers.txt").lines() {
        let (codec, file) = line.split_once(' ').expect("a codec and a file");
        let objects = decode_container(&STANDARD.decode(file).expect("base64"));
        assert_eq!(objects, Ok(json!([{"name": "ada"}, {"name": "bob"}])), "{codec}");
    }
}

#[test]
fn hostile_values_exhaust_neither_the_stack_nor_the_memory() {
    on_small_stack(|| {
        let is_too_deep = |reason: String| reason.starts_with("the value is nested more than");
        assert!(schema(&record("A", &[r#"a: "A""#])).decode(b"").is_err_and(is_too_deep));
        assert!(schema(CHAIN).decode(&[2; 1000]).is_err_and(is_too_deep));
        let nested = |levels| (0..levels).fold(Value::Null, |inner, _| json!({"a": inner}));
        assert!(schema(CHAIN).encode(&nested(51)).is_err_and(is_too_deep));
        let deepest = schema(CHAIN).encode(&nested(50)).expect("a valid value");
        assert_eq!(schema(CHAIN).decode(&deepest), Ok(nested(50)));

        let count = b"\xfe\xff\xff\xff\xff\xff\xff\xff\x7f";
        for text in [r#"{"type":"array","items":"null"}"#, r#""bytes""#] {
            assert_eq!(schema(text).decode(count), Err("the value is too large to show".into()));
        }
    });
}

#[test]
fn types_that_double_at_each_level_are_limited() {
    let level = |n: usize| match n {
        0 => record("T0", &[r#"a: "null","default":null"#]),
        _ => record(
            &format!("T{n}"),
            &["a", "b"].map(|it| format!(r#"{it}: "T{}","default":{{}}"#, n - 1)),
        ),
    };
    let levels: Vec<_> = (0..40).map(level).collect();
    let doubling = Schema::parse(&source(r#""T39""#, &levels)).expect("stored defaults");
    assert!(doubling.decode(b"").is_err_and(|reason| reason.contains("too large")));
    assert!(doubling.encode(&json!({})).is_err_and(|reason| reason.contains("too large")));
    assert_eq!(
        doubling.check_reading(&doubling, Policy::Strict, &mut Steps::new(1000)),
        Ok(vec![])
    );
    assert!(matches!(Schema::parse(&source(&level(40), &levels)), Err(Invalid::TooLarge(_))));
}

#[test]
fn hostile_schemas_exhaust_neither_the_stack_nor_the_memory() {
    on_small_stack(|| {
        let is_too_large = |text: &str, imports: &[String]| {
            matches!(Schema::parse(&source(text, imports)), Err(Invalid::TooLarge(_)))
        };
        let arrays =
            |n| format!(r#"{}"int"{}"#, r#"{"type":"array","items":"#.repeat(n), "}".repeat(n));
        assert!(is_too_large(&"[".repeat(10_000), &[]));
        assert!(is_too_large(&arrays(127), &[]));
        for levels in 1..=100 {
            let datum = [vec![2; levels + 1], vec![0; levels]].concat();
            schema(&arrays(levels)).decode(&datum).expect("a value of any allowed depth");
        }

        let link = |n: usize, next: usize| record(&format!("T{n}"), &[format!(r#"a: "T{next}""#)]);
        let chain: Vec<_> = (0..500).map(|n| link(n, n.saturating_sub(1))).collect();
        assert!(is_too_large(r#""T499""#, &chain));

        let aliases = vec!["a"; 10_000];
        let name = format!("{}.F", "n".repeat(1000));
        let fixed = json!({"type": "fixed", "name": name, "size": 1, "aliases": aliases});
        assert!(is_too_large(&fixed.to_string(), &[]));

        let cycle = |size| {
            let links: Vec<_> = (0..size).map(|n| link(n, (n + 1) % size)).collect();
            Schema::parse(&source(r#""T0""#, &links)).expect("a cycle").text(Form::Resolved)
        };
        assert!(matches!(compare(&cycle(40), &cycle(41)), Err(Invalid::TooLarge(_))));
    });
}

#[test]
fn a_comparison_has_at_most_100_reasons() {
    let wide = |avro_type| {
        record("R", &Vec::from_iter((0..200).map(|n| format!(r#"f{n}: "{avro_type}""#))))
    };
    assert_eq!(compare(&wide("int"), &wide("long")).map(|it| it.len()), Ok(100));
}

proptest! {
    #[test]
    fn arbitrary_data_never_panics(data: Vec<u8>) {
        let _ = schema(ORDER).decode(&data);
        let _ = decode_container(&[b"Obj\x01", &data[..]].concat());
    }

    #[test]
    fn any_timestamp_is_decoded_again(number: i64, shift in 0..64, unit in "millis|micros|nanos") {
        let parsed = schema(&format!(r#"{{"type":"long","logicalType":"timestamp-{unit}"}}"#));
        let bytes = parsed.encode(&json!(number >> shift)).expect("a long");
        prop_assert_eq!(parsed.encode(&parsed.decode(&bytes).expect("a long")), Ok(bytes));
    }
}

#[test]
fn a_type_reference_that_would_change_its_meaning_is_accepted_only_in_stored_schemas() {
    let bare = r#"a: {"type":"fixed","name":"X","namespace":"","size":1}"#;
    let qualified = r#"b: {"type":"fixed","name":"X","size":2}"#;
    let new = source(&record("n.R", &[bare, qualified, r#"c: ".X""#]), &[]);
    assert!(
        matches!(Schema::parse(&new), Err(Invalid::Malformed(reason)) if reason.contains("\"n.X\""))
    );
    assert!(Schema::parse(&Source { is_stored: true, ..new }).is_ok());
    schema(&record("n.R", &[bare, qualified, r#"c: "X""#]));
    schema(&record("n.R", &[bare, r#"c: ".X""#]));
}

#[test]
fn a_failed_branch_invalidates_the_results_that_assumed_it() {
    let b = record("B", &[r#"a: ["null","A"]"#]);
    let a = |x: &str| record("A", &[format!("b: {b}"), format!(r#"x: "{x}""#)]);
    let top = |f: String| record("T", &[&format!("f: {f}"), r#"g: "B""#]);
    let reader = top(format!("[{},{}]", a("int"), record("o.A", &[""; 0])));
    let reasons = compare(&reader, &top(a("string"))).expect("the steps suffice");
    let paths: Vec<_> = reasons.iter().map(|reason| &reason.path).collect();
    assert_eq!(paths, ["/fields/1/type/fields/0/type/1"]);
}
