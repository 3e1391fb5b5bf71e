//! Tests of JSON Schema, on pairs of our own.

use serde_json::{Map, Value, json};

use super::Schema;
use crate::model::{Form, Format, Import, Invalid, Policy, Source, Steps};

const MODERN: &str = "https://json-schema.org/draft/2020-12/schema";
const DRAFT_4: &str = "http://json-schema.org/draft-04/schema#";

fn source(text: &str) -> Source {
    Source { format: Format::Json, text: text.into(), ..Source::default() }
}

fn parse(schema: &Value) -> Schema {
    Schema::parse(&source(&schema.to_string())).expect("the schema is valid")
}

fn try_reasons(reader: &Schema, writer: &Schema, policy: Policy) -> Result<Vec<String>, Invalid> {
    let reasons = reader.check_reading(writer, policy, &mut Steps::new(1_000_000))?;
    Ok(reasons.iter().map(|reason| format!("{} {}", reason.kind, reason.path)).collect())
}

fn reasons(reader: &Value, writer: &Value, policy: Policy) -> String {
    try_reasons(&parse(reader), &parse(writer), policy).expect("the steps suffice").join(", ")
}

/// Returns definitions that each refer to the next one, up to `last`.
fn chain(length: usize, link: impl Fn(Value) -> Value, last: Value) -> Value {
    let reference = |index: usize| json!({"$ref": format!("#/definitions/{index}")});
    let links = (0..length).map(|index| (index.to_string(), link(reference(index + 1))));
    let definitions: Map<_, _> = links.chain([(length.to_string(), last)]).collect();
    json!({"$ref": "#/definitions/0", "definitions": definitions})
}

fn on_small_stack(test: fn()) {
    std::thread::Builder::new()
        .stack_size(2 << 20)
        .spawn(test)
        .expect("it starts")
        .join()
        .expect("it passes");
}

#[test]
fn the_stored_text_keeps_the_order_and_the_digits_and_the_normalized_one_is_sorted() {
    let text = r#"{ "title": "\u0041 \"1\\", "maximum": 0.10, "enum": [ 123456789012345678901234567890, {"b": -1E+3, "a": true} ] }"#;
    let stored = r#"{"title":"A \"1\\","maximum":0.10,"enum":[123456789012345678901234567890,{"b":-1E+3,"a":true}]}"#;
    let sorted = r#"{"enum":[123456789012345678901234567890,{"a":true,"b":-1E+3}],"maximum":0.10,"title":"A \"1\\"}"#;
    for (form, expected) in [(Form::Stored, stored), (Form::Normalized, sorted)] {
        for text in [text, expected] {
            assert_eq!(Schema::parse(&source(text)).expect("it is valid").text(form), expected);
        }
    }
}

#[test]
fn a_malformed_schema_is_refused_with_the_reason() {
    for (text, expected) in [
        ("{", "not JSON"),
        ("[]", "an object or a boolean"),
        (r#"{"properties": {"a": {"type": "text"}}}"#, "at /type"),
        (r#"{"properties": []}"#, "'properties' has the wrong type"),
        (r#"{"required": true}"#, "at /required"),
        (r#"{"pattern": "(a"}"#, "unclosed group"),
        (r##"{"$ref": "#/definitions/absent"}"##, "neither a part"),
        (r#"{"$ref": "file:///etc/passwd"}"#, "neither a part"),
        (r#"{"$ref": "http://127.0.0.1:1/a.json"}"#, "neither a part"),
    ] {
        let result = Schema::parse(&source(text));
        assert!(
            matches!(&result, Err(Invalid::Malformed(reason)) if reason.contains(expected)),
            "{text}: {result:?}"
        );
    }
}

#[test]
fn a_stored_schema_may_have_invalid_keywords() {
    assert!(Schema::parse(&Source { is_stored: true, ..source(r#"{"minLength": -1}"#) }).is_ok());
}

#[test]
fn references_resolve_by_name_id_pointer_and_anchor() {
    let money = json!({"$id": "https://shop.example/money", "definitions": {"a b": {"$id": "#cents", "type": "integer"}}});
    let import = Import { name: "money.json".into(), text: money.to_string().into() };
    for id in ["", "https://shop.example/v1/order.json", "urn:shop:order"] {
        for target in [
            "money.json#cents",
            "./money.json#/definitions/a%20b",
            "https://shop.example/money#/$defs/a b",
        ] {
            let text = json!({"$id": id, "items": {"$ref": target}}).to_string();
            let schema = Schema::parse(&Source { imports: vec![import.clone()], ..source(&text) })
                .expect(&text);
            assert!(
                schema.encode(&json!([1])).is_ok() && schema.encode(&json!(["1"])).is_err(),
                "{text}"
            );
        }
    }
}

#[test]
fn each_change_has_its_kind_and_its_path() {
    let text = json!({"type": "string"});
    let whole = json!({"type": "integer"});
    let closed =
        |properties: Value| json!({"properties": properties, "additionalProperties": false});
    for (writer, reader, expected) in [
        (whole.clone(), json!({"type": "number"}), ""),
        (json!({"type": "number"}), whole.clone(), "TYPE_NARROWED #/"),
        (json!({"items": text}), json!({"items": whole}), "TYPE_CHANGED #/items"),
        (json!({"maxLength": 9}), json!({"maxLength": 8}), "MAX_LENGTH_DECREASED #/maxLength"),
        (json!({"multipleOf": 0.3}), json!({"multipleOf": 0.1}), ""),
        (json!({"multipleOf": 5}), json!({"multipleOf": 100}), "MULTIPLE_OF_EXPANDED #/multipleOf"),
        (json!({"enum": [1, 2]}), json!({"enum": [2]}), "ENUM_ARRAY_NARROWED #/enum"),
        (json!({"type": "string", "enum": ["a"]}), text.clone(), ""),
        (text.clone(), json!({"type": ["null", "string"]}), ""),
        (json!({"type": ["null", "string"]}), json!({"type": ["string"]}), "SUM_TYPE_NARROWED #/"),
        (json!({"not": whole}), json!({"not": {"type": "number"}}), "NOT_TYPE_EXTENDED #/not"),
        (closed(json!({})), closed(json!({"a": text})), ""),
        (
            json!({"items": [text]}),
            json!({"items": [text, text]}),
            "ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1",
        ),
        (
            json!({"items": [text], "additionalItems": false}),
            json!({"$schema": MODERN, "prefixItems": [text], "items": false}),
            "",
        ),
        (
            json!({"properties": {"a": text}}),
            json!({"properties": {"a": text}, "required": ["a"]}),
            "REQUIRED_ATTRIBUTE_ADDED #/required/a",
        ),
        (json!({"properties": {"x1": text}}), json!({"patternProperties": {r"^x\d": text}}), ""),
        // The first branch must leave its first partner to the second.
        (
            json!({"anyOf": [{"enum": [1]}, {"enum": [2]}]}),
            json!({"anyOf": [{"enum": [1, 2]}, {"enum": [1, 3]}]}),
            "",
        ),
        (
            json!({"anyOf": [{"enum": [1]}, {"enum": [2]}]}),
            json!({"anyOf": [{"enum": [1, 2]}, text]}),
            "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/",
        ),
    ] {
        for policy in [Policy::Strict, Policy::Lenient] {
            assert_eq!(reasons(&reader, &writer, policy), expected, "{reader} reads {writer}");
        }
    }
}

#[test]
fn only_the_lenient_policy_allows_adding_and_removing_optional_properties() {
    let object = |properties: Value, is_open: bool| json!({"properties": properties, "additionalProperties": is_open});
    let none = || json!({});
    let one = || json!({"a": {"type": "string"}});
    for (writer, reader, expected) in [
        (
            object(none(), true),
            object(one(), true),
            "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a",
        ),
        (
            object(one(), false),
            object(none(), false),
            "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a",
        ),
        (
            object(one(), true),
            object(one(), false),
            "ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties",
        ),
    ] {
        assert_eq!(reasons(&reader, &writer, Policy::Strict), expected);
        assert_eq!(reasons(&reader, &writer, Policy::Lenient), "");
    }
}

#[test]
fn an_incompatibility_in_a_cycle_also_fails_the_unions_that_lead_back_to_it() {
    let list = |name: &str| json!({"properties": {"next": {"oneOf": [{"type": "null"}, {"$ref": "#"}]}, "value": {"type": name}}});
    assert_eq!(reasons(&list("number"), &list("integer"), Policy::Strict), "");
    assert_eq!(
        reasons(&list("integer"), &list("number"), Policy::Strict),
        "COMBINED_TYPE_SUBSCHEMAS_CHANGED #/properties/next, TYPE_NARROWED #/properties/value"
    );
}

#[test]
fn encoding_follows_the_draft_and_names_the_failing_path() {
    for (schema, valid, invalid, path) in [
        (
            json!({"properties": {"a": {"items": {"type": "integer"}}}}),
            json!({"a": [1]}),
            json!({"a": [1, "2"]}),
            "/a/1",
        ),
        (
            json!({"$schema": DRAFT_4, "maximum": 3, "exclusiveMaximum": true}),
            json!(2),
            json!(3),
            "/",
        ),
        (
            json!({"items": [{"type": "null"}], "additionalItems": {"type": "integer"}}),
            json!([null, 1]),
            json!([1]),
            "/0",
        ),
        (json!({"dependencies": {"a": ["b"]}}), json!({"b": 1}), json!({"a": 1}), "/"),
        (json!({"format": "date"}), json!("2024-02-29"), json!("today"), "/"),
        (json!({"pattern": r"^[\w-.]+\d$"}), json!("a-1"), json!("é1"), "/"),
        (json!({"pattern": "^(?!x)", "maxLength": 1}), json!("a"), json!("ab"), "/"),
        (json!({"multipleOf": 0.01, "minimum": 0}), json!(19.99), json!(-1), "/"),
        (
            json!({"patternProperties": {"(?<=a)b": {}}, "additionalProperties": false, "required": ["ab"]}),
            json!({"ab": 1}),
            json!({}),
            "/",
        ),
        (
            json!({"$schema": MODERN, "allOf": [{"properties": {"a": true}}], "unevaluatedProperties": false}),
            json!({"a": 1}),
            json!({"b": 1}),
            "/b",
        ),
    ] {
        let schema = parse(&schema);
        assert_eq!(schema.decode(&schema.encode(&valid).expect("it is valid")), Ok(valid));
        let reason = schema.encode(&invalid).expect_err("it is invalid");
        assert!(reason.contains(&format!(" at {path}: ")), "{reason}");
        assert_eq!(schema.decode(invalid.to_string().as_bytes()), Ok(invalid));
    }
}

#[test]
fn long_chains_and_exponential_unions_are_compared_but_not_validated() {
    on_small_stack(|| {
        let long =
            |name| parse(&chain(3000, |next| json!({"allOf": [next]}), json!({"type": name})));
        let wide = |name| {
            parse(&chain(
                60,
                |next| json!({"oneOf": [next, {"allOf": [next]}]}),
                json!({"type": name}),
            ))
        };
        for (reader, writer) in [(long("null"), long("string")), (wide("null"), wide("string"))] {
            assert_eq!(try_reasons(&reader, &reader, Policy::Strict), Ok(vec![]));
            assert_eq!(
                try_reasons(&reader, &writer, Policy::Strict).map(|reasons| reasons.len()),
                Ok(1)
            );
            assert!(reader.encode(&Value::Null).is_err_and(|reason| reason.contains("is too")));
        }
        let cycle = Source { is_stored: true, ..source(r##"{"$ref": "#"}"##) };
        assert!(Schema::parse(&cycle).expect("it is stored").encode(&Value::Null).is_err());
    });
}

#[test]
fn the_deepest_schemas_and_values_fit_the_stack() {
    on_small_stack(|| {
        let nest = |levels, inner, wrap: fn(Value) -> Value| {
            (0..levels).fold(inner, |inner, _| wrap(inner))
        };
        let deep = parse(&nest(
            99,
            json!({"type": "null"}),
            |inner| json!({"additionalProperties": inner}),
        ));
        assert!(
            deep.encode(&nest(99, json!(1), |inner| json!({"a": inner})))
                .is_err_and(|reason| reason.contains("want null"))
        );
        let longest =
            parse(&chain(98, |next| json!({"$ref": next["$ref"]}), json!({"type": "null"})));
        assert!(longest.encode(&json!(1)).is_err_and(|reason| reason.contains("want null")));
        let recursive = parse(&json!({"type": "object", "additionalProperties": {"$ref": "#"}}));
        assert!(
            recursive
                .encode(&nest(49, json!(1), |inner| json!({"a": inner})))
                .is_err_and(|reason| reason.contains("want object"))
        );
        let deepest = parse(&nest(126, json!({}), |inner| json!({"items": inner})));
        assert!(deepest.encode(&json!([])).is_ok());
        for groups in [15, 39, 240] {
            let pattern = format!("{}a{}", "(".repeat(groups), ")*".repeat(groups));
            assert!(parse(&json!({"pattern": pattern})).encode(&json!("a")).is_ok());
        }
        assert!(matches!(Schema::parse(&source(&"[".repeat(10_000))), Err(Invalid::TooLarge(_))));
        assert!(deep.decode("[".repeat(10_000).as_bytes()).is_err());
    });
}

#[test]
fn a_large_union_is_cheap_unless_all_its_branches_change() {
    let union = |values: std::ops::Range<i32>| {
        parse(&json!({"oneOf": Vec::from_iter(values.map(|it| json!({"const": it})))}))
    };
    assert_eq!(try_reasons(&union(0..3000), &union(1..3000), Policy::Strict), Ok(vec![]));
    assert!(matches!(
        try_reasons(&union(0..3000), &union(3000..6000), Policy::Strict),
        Err(Invalid::TooLarge(_))
    ));
}

#[test]
fn reasons_and_values_are_limited() {
    let object = |name| {
        parse(
            &json!({"properties": Map::from_iter((0..500).map(|it| (it.to_string(), json!({"type": name}))))}),
        )
    };
    assert_eq!(
        try_reasons(&object("null"), &object("string"), Policy::Strict)
            .map(|reasons| reasons.len()),
        Ok(100)
    );
    let zeros = format!("[{}0]", "0,".repeat(500_000));
    assert!(object("null").decode(zeros.as_bytes()).is_err());
    assert!(matches!(Schema::parse(&source(&zeros)), Err(Invalid::TooLarge(_))));
}

#[test]
fn only_a_stored_schema_may_have_a_cycle_that_consumes_no_value() {
    let root = json!({"$ref": "#"});
    for schema in [
        json!({"anyOf": [root, {"type": "string"}]}),
        json!({"allOf": [{"oneOf": [root]}]}),
        json!({"not": root}),
        json!({"if": root}),
        json!({"if": true, "then": root}),
        json!({"dependencies": {"a": root}}),
        json!({"items": {"$ref": "#/items"}}),
        chain(3000, |next| json!({"allOf": [next]}), root.clone()),
    ] {
        let new = source(&schema.to_string());
        assert!(Schema::parse(&new).is_err_and(|reason| reason.to_string().contains("cycle")));
        assert!(Schema::parse(&Source { is_stored: true, ..new }).is_ok());
    }
}

#[test]
fn branches_whose_numbers_have_the_same_bits_are_distinct() {
    let large = json!({"const": u64::MAX});
    let negative = json!({"const": -1});
    let writer = json!({"anyOf": [large, negative]});
    assert_ne!(reasons(&json!({"anyOf": [large]}), &writer, Policy::Strict), "");
}
