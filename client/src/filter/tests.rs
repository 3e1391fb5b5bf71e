use bytes::Bytes;
use proptest::prelude::*;
use protocol::batch::{Header, TimestampType};
use protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicName, TopicPartition};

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
    for conditions in ["level=info", "id=9007199254740992", "status>504", "tags!=x", "missing<1"] {
        assert!(!filter(conditions).matches(&record(EVENT)), "{conditions}");
    }
}

const LOG_LINE: &str = r#"{"log": {"level": "ERROR"}, "status": 503, "host": {"name": "web-10"},
    "message": "Connection refused by 10.0.0.12 at 12:30\nfile not found (a*b)", "trace": null,
    "url": "https://shop/cart?id=1", "spans": [{"kind": "db"}], "name": "Σίσυφος"}"#;

#[test]
fn searches_mean_what_they_mean_in_kibana() {
    for (search, is_match) in [
        ("connection refused", true),
        ("refused connection", true),
        ("connection accepted", false),
        ("\"CONNECTION refused\"", true),
        ("\"refused connection\"", false),
        ("conn*used", true),
        ("\"conn*used\"", false),
        ("\"a*b\"", true),
        ("file not found", true),
        ("12:30 https://shop/cart?id=1", true),
        ("status=500,503", true),
        ("status = 500, 503", true),
        ("status=500,502", false),
        ("status!=500,503", false),
        ("status:(500 or 503)", true),
        ("status:50", false),
        ("status=5*", true),
        ("status:>=500", true),
        ("\"status\": 503", true),
        ("level=error", true),
        ("Log.Level: \"error\"", true),
        ("level!=error", false),
        ("evel=error", false),
        ("kind=db", true),
        // The field with exactly this path hides `host.name`.
        ("name=web-10", false),
        ("name=ΣΊΣΥΦΟΣ", true),
        ("message=refused", false),
        ("message:refused", true),
        ("message:\"connection refused\"", true),
        ("message:refuse", false),
        ("message:refuse*", true),
        ("message:*fused", true),
        ("message:10.0.0.1", false),
        ("message~fus,xyz", true),
        ("host.name:web-1", false),
        ("host.name=web-*0", true),
        ("host.name=web-1*10", false),
        ("host:* level=* _exists_:status", true),
        ("trace:*", false),
        ("missing!=*", true),
        ("header:Source:WEB header:source=*", true),
        ("level:error AND status:500", false),
        ("level:info or status:503", true),
        ("level:info AND status:503 || refused", true),
        ("level:info && (status:503 OR refused)", false),
        ("not level:info and not timeout", true),
        ("NOT refused", false),
        ("NOT(level:info OR level:error)", false),
        ("-level:info !timeout", true),
        ("-refused", false),
    ] {
        let event = record(LOG_LINE);
        let parsed = filter(search);
        assert_eq!(parsed.matches(&event), is_match, "{search}");
        assert_eq!(Explanation::default().matches(&parsed, &event), is_match, "{search}");
        let printed = parsed.conditions.to_string();
        assert_eq!(filter(&printed).matches(&event), is_match, "{search} as {printed}");
    }
}

#[test]
fn times_escapes_and_the_case_of_names_do_not_hide_a_record() {
    for (value, search, is_match) in [
        (r#"{"t":"2026-01-31T12:00:00+02:00"}"#, "t<2026-01-31T11:00:00Z", true),
        (r#"{"t":"2026-01-31T12:00:00.5Z"}"#, "t>2026-01-31T07:00:00-05:00", true),
        (r#"{"t":"2026-01-31T12:00:00Z"}"#, "t>2026-01-31T08:00:00-05:00", false),
        (r#"{"t":"2026-01-31T12:00:00Z"}"#, "t>2026-01-30", true),
        (r#"{"m":"a#012java.io.IOException"}"#, "m:java.io.IOException", true),
        (r#"{"m":"a#012#011at b\\nCaused by"}"#, "m:at m:\"Caused by\"", true),
        (r#"{"m":"C:\\new"}"#, "m:new", true),
        (r#"{"id":1,"user":{"id":7}}"#, "id=7 OR ID=7", false),
        (r#"{"Level":"info","log":{"level":"error"}}"#, "level=error OR Level=error", false),
        (r#"{"Id":"one","id":"two"}"#, "id=one ID=one Id!=two", true),
    ] {
        assert_eq!(filter(search).matches(&record(value)), is_match, "{value} {search}");
    }
}

#[test]
fn matches_are_marked_in_any_case() {
    let marked = |search: &str, name: &str, text: &'static str| {
        let marks = filter(search).marks_in_field(name, text);
        Vec::from_iter(marks.into_iter().map(|mark| &text[mark]))
    };
    assert_eq!(marked("müller -said", "", "so MÜLLER said"), ["MÜLLER"]);
    assert_eq!(marked("message:web", "message", "a webhook of Web-1"), ["Web"]);
    assert_eq!(marked("level=info,error", "log.level", "ERROR"), ["ERROR"]);
    assert_eq!(marked("message:at", "message", "a#011at b"), ["at"]);
    assert!(marked("level=error", "message", "error").is_empty());
}

#[test]
fn an_empty_result_names_the_condition_that_no_record_meets() {
    let other = r#"{"log": {"level": "info"}, "status": 200, "tags": [], "x": 1}"#;
    for (search, expected) in [
        ("timeout", "searched 2 records, and none matches `timeout`"),
        ("level=fatal", r#"; in a sample of 2 records, "level" is "ERROR" or "info""#),
        ("levle=error", r#"has no field "levle"; did you mean "log.level"?"#),
        (
            "status>500 level=info",
            "some match `level=info`, but none of those matches `status>500`",
        ),
        ("zzz=1", r#"has no field "zzz", but "host.name", "log.level", "#),
        ("panic: oops", "a text with a colon needs double quotes"),
        ("Bar.java:12", "a text with a colon needs double quotes"),
        ("NullPointerException: boom", r#"has no field "NullPointerException", but "#),
        ("level=refused", "`message:refused` finds that value in another field"),
        ("level:info status:503", "ignoring the other conditions, in a sample of 2 records"),
        ("tags:*", r#""tags" is empty"#),
        ("header:sorce=web", r#"did you mean "header:source"?"#),
    ] {
        let parsed = filter(search);
        let mut whole = Explanation::default();
        for value in [other, LOG_LINE] {
            let mut part = whole.for_part();
            assert!(!part.matches(&parsed, &record(value)), "{search}");
            whole.merge(&part);
        }
        let text = whole.failed_clause(&parsed);
        assert!(text.contains(expected), "{search}: {text}");
    }
}

#[test]
fn an_explanation_denies_json_only_if_the_sample_has_none() {
    let long_name = format!(r#"{{"{}":1}}"#, "x".repeat(100));
    for (value, has_json) in [("text", false), (r#"{"a":{}}"#, true), (long_name.as_str(), true)] {
        let parsed = filter("id=1");
        let mut part = Explanation::default();
        assert!(!part.matches(&parsed, &record(value.to_owned())));
        let mut whole = Explanation::default();
        whole.merge(&part);
        let text = whole.failed_clause(&parsed);
        assert_eq!(text.contains("no JSON object"), !has_json, "{value}: {text}");
    }
}

#[test]
fn an_explanation_stays_small_whatever_the_records_are() {
    let parsed = filter("id=none");
    let mut explanation = Explanation::default();
    for number in 0..300 {
        let long = format!("{number}{}", "x".repeat(1_000));
        let fields = String::from_iter((0..9).map(|field| format!(r#""f{number}.{field}":1,"#)));
        explanation.matches(&parsed, &record(format!(r#"{{{fields}"{long}":1,"id":"{long}"}}"#)));
    }
    assert!(format!("{explanation:?}").len() < 10_000);
    assert!(explanation.failed_clause(&parsed).len() < 1_000);
}

/// A search that backtracks, or tries each position again, would not end.
#[test]
fn repetitive_records_and_patterns_take_linear_time() {
    let event = record(format!(r#"{{"m":"{}"}}"#, "ab ".repeat(100_000)));
    let words = format!("m:\"{}a\"", "ab ".repeat(30_000));
    for search in ["m=*a*a*a*a*a*a*a*bb", "ab*ab*ab*ab*ab*ab*ab*ab*c", words.as_str()] {
        assert!(!filter(search).matches(&event));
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
    for text in ["", "u00fc", "Müller", "MÜLLER", "Error", "\"status\": 504", "[ \"x\","] {
        assert!(is_found(text), "{text}");
    }
    assert!(is_found(r#""name":"b""#) && is_found(r#""status":504"#));
    assert!(!is_found("muller") && !is_found("y  z"));
}

#[test]
fn malformed_conditions_are_refused() {
    for text in [
        "=1",
        "a=\"open",
        "a==1",
        "a!==1",
        "a=>1",
        "a=1,b=2",
        "a=1&&b>2",
        "a='b'",
        "a=“b”",
        "“timed out”",
        "(a=1),b=1",
        "a=",
        "a=1,",
        "a>1,2",
        "a:[1 TO 2]",
        "a:(1 AND 2)",
        "a.*=1",
        "*:error",
        "*.level:error",
        "+level:error +status:500",
        "level:(warn OR level:error)",
        "level:error,status:500",
        r"url:http\://x",
        r"path:\/var\/log",
        "@timestamp<now-1d",
        "@timestamp>=now",
        "(a=1",
        "a=1)",
        "()",
        "a=1 AND",
        "OR a=1",
        "NOT",
        &"a=1 ".repeat(21),
        &format!("a={}1", "1,".repeat(50)),
        &"a*".repeat(9),
        &"(".repeat(100_000),
        &"NOT ".repeat(100_000),
    ] {
        assert!(text.parse::<Conditions>().is_err(), "{text}");
    }
}

#[test]
fn printing_keeps_words_from_becoming_syntax() {
    for (search, printed) in [
        ("b or (not :a)", r#"(b OR "not" :a)"#),
        (r#"-(")" a( )"#, r#"NOT (")" a( )"#),
        ("(header:) a=1", r#""header:" a=1"#),
    ] {
        assert_eq!(filter(search).conditions.to_string(), printed);
        assert_eq!(filter(printed).conditions.to_string(), printed);
    }
}

#[test]
fn a_required_value_replaces_its_opposite() {
    let mut conditions = filter("a!=1 b~1").conditions;
    conditions.require("a", true, "1").expect("within the limit");
    assert_eq!(conditions.to_string(), "b~1 a=1");
    let mut conditions = filter("x or could not").conditions;
    conditions.require("a", true, "1,*").expect("within the limit");
    assert_eq!(conditions.to_string(), r#"(x OR (could "not")) a="1,*""#);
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
    fn any_search_is_refused_or_keeps_its_meaning_when_printed(
        search in r#"(a|b|1|not|NOT|or|and| | | |[()",:=!*-]){0,10}"#
    ) {
        if let Ok(conditions) = search.parse::<Conditions>() {
            let printed = conditions.to_string();
            let event = record(r#"{"a":1,"c":"not"}"#);
            let is_match = Filter { conditions, ..Filter::default() }.matches(&event);
            prop_assert_eq!(filter(&printed).matches(&event), is_match, "{}", printed);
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
        self::filter("a>0").matches(&record(value.clone()));
        texts("a.a", &record(value), 9);
    }
}
