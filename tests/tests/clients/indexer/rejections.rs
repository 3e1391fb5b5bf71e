//! Records that OpenSearch rejects for their content.

use rand::SeedableRng;
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use sapwood_tests::fixtures::pipeline::assert_has;
use serde_json::{Value, json};

use super::case::{Case, event};
use super::{LIMIT, REQUEST_BYTES_MAX, topic};

/// An event that conflicts with [`create_index_with_numeric_status`].
pub(super) fn conflicting_event(number: i64) -> String {
    format!(r#"{{"n":{number},"status":"none"}}"#)
}

pub(super) fn create_index_with_numeric_status(case: &Case) {
    case.put("/{}", &json!({"mappings": {"properties": {"status": {"type": "integer"}}}}));
}

/// Returns a pipeline that finds the field `n` with this pattern.
pub(super) fn grok(pattern: &str) -> Value {
    json!({"processors": [{"grok": {"field": "message", "patterns": [pattern]}}]})
}

pub(super) fn a_mapping_conflict_is_a_dead_letter_until_it_is_repaired(case: &Case) {
    create_index_with_numeric_status(case);
    case.write([event(0), conflicting_event(1), event(2)]);
    case.run_to_end(&case.arguments());
    case.assert_result("400 mapper_parsing_exception");
    assert_eq!(case.committed(), 3);
    assert_eq!(case.numbers(), [0, 2]);
    assert_eq!(case.dead_letter_offsets(), [1]);
    assert_has(&topic::error_header(&case.dead_letters()[0], "message"), "[status]");

    let status = json!({"type": "integer", "ignore_malformed": true});
    case.put("/{}/_mapping", &json!({"properties": {"status": status}}));
    case.replay("");
    assert_eq!(case.numbers(), [0, 1, 2]);
}

/// The indexer adds a missing `@timestamp`, so only an unusable one reaches OpenSearch. It rejects
/// invalid UTF-8 by itself.
pub(super) fn malformed_documents_are_dead_letters(case: &Case) {
    case.put("/_index_template/{}", &json!({"index_patterns": [case.name], "data_stream": {}}));
    let malformed: [&[u8]; 5] = [
        br#"{"@timestamp":null}"#,
        br#"{"@timestamp":"yesterday"}"#,
        br#"{"twice":1,"twice":2}"#,
        br#"{"_id":"mine"}"#,
        b"{\"text\":\"\xff\"}",
    ];
    case.write(malformed);
    case.write([event(5)]);
    case.run_to_end(&case.arguments());
    case.assert_result("400 mapper_parsing_exception");
    assert_eq!(case.dead_letter_offsets(), [0, 1, 2, 3, 4]);
    assert_eq!(case.numbers(), [5]);
}

pub(super) fn too_many_fields_make_a_dead_letter(case: &Case) {
    case.put("/{}", &json!({"settings": {"index.mapping.total_fields.limit": 3}}));
    case.write([&event(0), r#"{"n":1,"a":1,"b":1,"c":1}"#, &event(2)]);
    case.run_to_end(&case.arguments());
    case.assert_result("400 illegal_argument_exception");
    assert_eq!(case.numbers(), [0, 2]);
    assert_eq!(case.dead_letter_offsets(), [1]);

    case.put("/{}/_settings", &json!({"index.mapping.total_fields.limit": 10}));
    case.replay("");
    assert_eq!(case.numbers(), [0, 1, 2]);
}

pub(super) fn a_line_that_the_pipeline_cannot_parse_is_a_dead_letter(case: &Case) {
    let pipeline = format!(" --pipeline {}", case.name);
    case.put("/_ingest/pipeline/{}", &grok("^line %{INT:n:int}$"));
    case.write(["line 0", "row 1", "line 2"]);
    case.run_to_end(&(case.arguments() + &pipeline));
    case.assert_result("400 illegal_argument_exception");
    assert_eq!(case.numbers(), [0, 2]);
    assert_eq!(case.dead_letter_offsets(), [1]);

    case.put("/_ingest/pipeline/{}", &grok("^%{WORD} %{INT:n:int}$"));
    case.replay(&pipeline);
    assert_eq!(case.numbers(), [0, 1, 2]);
}

/// Each processor has its own errors. If one of them meant waiting, a single record would stop its
/// partition for ever.
pub(super) fn each_failure_of_a_processor_is_a_dead_letter(case: &Case) {
    let processors = json!([
        {"grok": {"field": "grok", "patterns": ["%{INT:int:int}"], "ignore_missing": true}},
        {"dissect": {"field": "dissect", "pattern": "%{a} %{b}", "ignore_missing": true}},
        {"join": {"field": "join", "separator": "-", "if": "ctx.join != null"}},
        {"sort": {"field": "sort", "if": "ctx.sort != null"}},
        {"script": {"source": "ctx.script.field = 1", "if": "ctx.script != null"}},
        {"fail": {"message": "on purpose", "if": "ctx.fail != null"}},
        {"drop": {"if": "ctx.drop != null"}},
    ]);
    case.put("/_ingest/pipeline/{}", &json!({"processors": processors}));
    let failures = [
        (r#"{"twice":1,"twice":2}"#, "400 parse_exception"),
        (r#"{"grok":"99999999999"}"#, "400 number_format_exception"),
        (r#"{"dissect":"one"}"#, "500 find_match"),
        (r#"{"join":[null]}"#, "500 null_pointer_exception"),
        (r#"{"sort":[1,"a"]}"#, "500 class_cast_exception"),
        (r#"{"script":1}"#, "400 script_exception"),
        (r#"{"fail":1}"#, "500 fail_processor_exception"),
        // This one looks like a duplicate, but nothing is stored.
        (r#"{"_if_seq_no":1,"_if_primary_term":1}"#, "409 version_conflict_engine_exception"),
    ];
    case.write(failures.map(|(value, _)| value));
    // A pipeline may drop a record on purpose. No record can choose its index.
    case.write([r#"{"n":0,"drop":1}"#, r#"{"n":1,"_index":"elsewhere"}"#]);
    case.run_to_end(&format!("{} --pipeline {}", case.arguments(), case.name));
    for (_, result) in failures {
        case.assert_result(result);
    }
    assert_eq!(case.dead_letter_offsets(), Vec::from_iter(0..failures.len()));
    assert_eq!(case.numbers(), [1]);
}

/// For each of these records, OpenSearch rejects all others in the same request too.
pub(super) fn a_record_that_fails_its_whole_request_is_the_only_dead_letter(case: &Case) {
    case.put("/_ingest/pipeline/{}", &json!({"processors": [{"set": {"field": "a", "value": 1}}]}));
    let mut values = Vec::from_iter((0..100).map(event));
    values.insert(10, r#"{"twice":1,"twice":2}"#.to_owned());
    values.insert(50, r#"{"_routing":1}"#.to_owned());
    values.insert(90, r#"{"_if_seq_no":-5}"#.to_owned());
    case.write(values);
    case.run_to_end(&format!("{} --pipeline {}", case.arguments(), case.name));
    assert_eq!(case.dead_letter_offsets(), [10, 50, 90]);
    assert_eq!(case.numbers(), Vec::from_iter(0..100));
}

/// This case bypasses the proxy, because OpenSearch may close the connection in mid-request.
pub(super) fn a_large_request_is_split_and_a_large_record_is_a_dead_letter(case: &Case) {
    // OpenSearch refuses random text for its compressed size, and repeated text only later.
    let mut rng = StdRng::seed_from_u64(1);
    let mut random = |bytes| Alphanumeric.sample_string(&mut rng, bytes);
    let mut paddings = Vec::from_iter((0..8).map(|_| random(REQUEST_BYTES_MAX / 3)));
    paddings[2] = random(REQUEST_BYTES_MAX * 3 / 2);
    paddings[5] = "x".repeat(REQUEST_BYTES_MAX * 3 / 2);
    case.put("/{}", &json!({"mappings": {"dynamic": false}}));
    for (number, padding) in paddings.iter().enumerate() {
        case.write([json!({"n": number, "padding": padding}).to_string()]);
    }
    case.run_to_end(&case.arguments_to(&format!("http://{}", case.engine.address())));
    assert_eq!(case.committed(), 8);
    assert_eq!(case.numbers(), [0, 1, 3, 4, 6, 7]);
    assert_eq!(case.dead_letter_offsets(), [2, 5]);
}

pub(super) fn a_rejected_record_stops_its_partition_without_dead_letters(case: &Case) {
    create_index_with_numeric_status(case);
    let name = case.name;
    let mut indexer =
        case.start(&format!("{name} -g {name} --to {} --index {name}", case.proxy.url()));
    case.write([event(0)]);
    case.await_commit(&mut indexer);
    case.write([conflicting_event(1), event(2)]);
    let rejection = "400 mapper_parsing_exception";
    case.await_that("it is rejected", &mut indexer, || case.proxy.count(rejection) > 0);
    indexer.stop(LIMIT).expect("it stops");
    assert_has(&indexer.output(), &format!("offset 1 of {name}"));
    assert_eq!(case.committed(), 1);

    case.run_to_end(&case.arguments());
    assert_eq!(case.numbers(), [0, 2]);
    assert_eq!(case.dead_letter_offsets(), [1]);
}
