//! Records that end up in the index.

use serde_json::json;

use super::case::{Case, event};

/// Returns the arguments of an indexer that reads all records again.
fn in_another_group(case: &Case) -> String {
    case.arguments().replace(" -g ", " -g another.")
}

pub(super) fn a_repeated_id_counts_as_stored(case: &Case) {
    case.write((0..3).map(event));
    case.run_to_end(&case.arguments());
    assert_eq!(case.committed(), 3);
    // An equal value at another offset is another record.
    case.write([event(2)]);
    case.run_to_end(&in_another_group(case));
    case.assert_result("409 version_conflict_engine_exception");
    assert_eq!(case.numbers(), [0, 1, 2, 2]);
    assert!(case.dead_letters().is_empty());
}

/// A data stream needs `create` and `@timestamp`, and compares an id only within its newest index.
pub(super) fn a_record_that_is_repeated_after_a_rollover_is_stored_twice(case: &Case) {
    case.put("/_index_template/{}", &json!({"index_patterns": [case.name], "data_stream": {}}));
    case.write((0..2).map(event));
    case.run_to_end(&case.arguments());
    assert_eq!(case.numbers(), [0, 1]);
    case.call("POST", "/{}/_rollover");
    case.write([event(2)]);
    case.run_to_end(&case.arguments());
    assert_eq!(case.numbers(), [0, 1, 2]);

    case.run_to_end(&in_another_group(case));
    assert_eq!(case.numbers(), [0, 0, 1, 1, 2]);
    assert!(case.dead_letters().is_empty());
}

/// Sent as they are, these values would fail the whole request, or delete another document.
pub(super) fn line_breaks_in_a_value_inject_no_action(case: &Case) {
    case.engine.put("/victim/_doc/1", &json!({"n": 1})).expect("a document");
    let delete = r#"{"delete":{"_index":"victim","_id":"1"}}"#;
    let texts = [
        format!("{{}}\n{delete}"),
        format!("{{}}\r\n{delete}\n"),
        format!("a line\n{delete}"),
        format!("{{\"text\":\"\n{delete}\n\"}}"),
    ];
    case.write(texts.clone());
    case.write(["\n{\r\n  \"message\": \"two\\nlines\"\n}\n"]);
    case.run_to_end(&case.arguments());

    assert_eq!(case.engine.documents("victim").expect("the other index").len(), 1);
    let documents = case.documents();
    assert_eq!(documents.len(), texts.len() + 1);
    for text in texts.iter().map(String::as_str).chain(["two\nlines"]) {
        let is_stored = documents.iter().any(|document| document["message"] == text);
        assert!(is_stored, "{text:?} is not in {documents:?}");
    }
}
