use bytes::Bytes;
use proptest::prelude::*;
use protocol::batch::{Header, TimestampType};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicName, TopicPartition};

use super::number::Number;
use super::*;

fn record(value: impl Into<Bytes>) -> Record {
    let topic = TopicName::new("t").expect("a valid name");
    Record {
        partition: TopicPartition { topic, partition: PartitionIndex(0) },
        offset: Offset(0),
        leader_epoch: LeaderEpoch::NONE,
        timestamp: TimestampMs(5),
        timestamp_type: TimestampType::CreateTime,
        key: None,
        value: Some(value.into()),
        headers: vec![Header::new("source", Some("web"))],
    }
}

fn filter(conditions: &str) -> Filter {
    Filter { conditions: conditions.parse().expect(conditions), ..Filter::default() }
}

const EVENT: &str = r#" {"note": "\"level\":\"info\" }", "log": {"file": [1, {}]}, "log.level": "\u0065rror",
    "id": 9007199254740993, "status" : 504, "spans": [{"name": "a"}, {"name": "b"}], "tags": ["x", "y z"], "who": "M\u00fcller"}"#;

#[test]
fn conditions_find_fields_by_their_paths() {
    for conditions in [
        "log.level=error",
        "log.level = error status>=500 status<1e3",
        "id=9007199254740993",
        "spans.name=b",
        "tags=\"y z\" tags!=z",
        "who~MÜLL who>L",
        "missing!=1 missing!~a",
        "header:source=web header:other!=web",
    ] {
        assert!(filter(conditions).matches(&record(EVENT)), "{conditions}");
    }
    for conditions in
        ["level=info", "id=9007199254740992", "status>504", "tags!=x", "missing<1", "name=a"]
    {
        assert!(!filter(conditions).matches(&record(EVENT)), "{conditions}");
    }
}

#[test]
fn numbers_are_compared_exactly_however_they_are_written() {
    for (value, condition, is_match) in [
        ("9007199254740993", "n>9007199254740992", true),
        ("9007199254740993", "n<=9007199254740992", false),
        ("1.0", "n=1", true),
        ("1e0", "n!=1", false),
        ("1.2345e4", "n=12345", true),
        ("1000", "n=1e3", true),
        ("-0.0", "n=0", true),
        ("0.05", "n<0.5", true),
        ("-10", "n<-9.5", true),
        ("-1", "n>=0", false),
        ("\"10\"", "n>9", true),
        ("null", "n>=500", false),
        ("\"ok\"", "n>=500", false),
        ("\"-\"", "n<300", false),
        ("{\"code\":200}", "n>=500", false),
        ("null", "n>a", false),
        ("\"1.10\"", "n=1.10", true),
        ("\"1.10\"", "n=1.1", false),
    ] {
        let event = record(format!("{{\"n\":{value}}}"));
        assert_eq!(filter(condition).matches(&event), is_match, "{value} {condition}");
    }
}

#[test]
fn text_is_found_as_it_is_stored_and_as_it_is_displayed() {
    let is_found =
        |text: &str| Filter { value: text.into(), ..Filter::default() }.matches(&record(EVENT));
    for text in ["", "u00fc", "Müller", "error", "\"status\": 504", "[ \"x\","] {
        assert!(is_found(text), "{text}");
    }
    assert!(!is_found("müller") && !is_found("y  z"));
}

#[test]
fn malformed_conditions_are_refused() {
    for text in [
        "oops",
        "=1",
        "a b=1",
        "a=\"open",
        "a!1",
        "a==1",
        "a!==1",
        "a=>1",
        "a=1,b=2",
        "a=1&&b>2",
        "a='b'",
        &"a=1 ".repeat(21),
    ] {
        assert!(text.parse::<Conditions>().is_err(), "{text}");
    }
}

#[test]
fn a_required_value_replaces_its_opposite() {
    let mut conditions = filter("a!=1 b~1").conditions;
    conditions.require("a", true, "1").expect("within the limit");
    assert_eq!(conditions.to_string(), "b~1 a=1");
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let deep = record("[".repeat(100_000) + &"]".repeat(100_000));
    assert!(!filter("a>0").matches(&deep));
}

#[test]
fn nested_arrays_are_read_as_one() {
    let nested = "[".repeat(120) + r#"1, {"a":1}], [{"a":2}"# + &"]".repeat(120);
    assert_eq!(texts("a", &record(nested + r#" {"a":3}"#), 9), ["1", "2"]);
}

#[test]
fn a_truncated_value_keeps_its_first_fields() {
    assert!(filter("a.b=1 a.c~cut").matches(&record(r#"{"a": {"b": 1, "c": "cut o"#)));
}

/// Has few different digits, so that equal numbers in different forms are likely.
const NUMBER: &str = r"[-+]?([01]{1,3}\.?|[01]{0,3}\.[01]{1,3})([eE]-?[0-2])?";

proptest! {
    #[test]
    fn a_required_value_selects_its_record_after_printing_and_parsing(name in ".{1,8}", value in ".{0,24}") {
        let event = record(serde_json::json!({ &name: &value }).to_string());
        for is_equal in [true, false] {
            let mut conditions = Conditions::default();
            conditions.require(&name, is_equal, &value).expect("within the limit");
            prop_assert_eq!(filter(&conditions.to_string()).matches(&event), is_equal);
        }
    }

    #[test]
    fn short_numbers_compare_as_floats_do(pair in [NUMBER, NUMBER]) {
        let [left, right] = pair.each_ref().map(|text| Number::parse(text.as_bytes()).expect(text));
        let [a, b] = pair.each_ref().map(|text| text.parse::<f64>().expect(text));
        prop_assert_eq!(Some(left.compare(right)), a.partial_cmp(&b));
    }

    #[test]
    fn malformed_json_causes_no_panic(value in r#"\{[\[\]{}"\\:, a.1]{0,30}"#) {
        let filter = Filter { value: "a, \"".into(), ..Filter::default() };
        filter.matches(&record(value.clone()));
        texts("a.a", &record(value), 9);
    }
}
