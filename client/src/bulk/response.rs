//! The response to a bulk request, and the action for each of its items.
//!
//! The statuses of the items arrive inside an HTTP 200, and 400 does not mean a bad record: the
//! engine also uses it for a missing pipeline and for its limit of shards. So only the errors that
//! are listed here reject a record. Any other answer means waiting.

use serde::Deserialize;

/// The `filter_path` that reduces a response to the fields below.
pub const RESPONSE_FIELDS: &str = "items.*.status,items.*.error.type,items.*.error.reason,\
    items.*.error.caused_by.reason,error.type,error.reason";

/// The errors that the content of a document causes.
const DOCUMENT_ERRORS: &[&str] = &[
    "mapper_parsing_exception",
    // Elasticsearch's name for the same since 8.8.
    "document_parsing_exception",
    "strict_dynamic_mapping_exception",
    "illegal_argument_exception",
    // The rest come from ingest pipelines.
    "parse_exception",
    "number_format_exception",
    "class_cast_exception",
    "null_pointer_exception",
    "script_exception",
    "fail_processor_exception",
    // A value does not match the pattern of `dissect`.
    "find_match",
];

/// The beginnings of the reasons with which those errors mean that the engine lacks something.
/// Only the beginning counts, since the rest of a reason can quote the document.
const SETUP_REASONS: &[&str] =
    &["pipeline with id [", "no write index is defined", "Validation Failed"];

/// The number of characters of a reason that are kept.
const REASON_CHARS_MAX: usize = 500;

/// The result for one document.
#[derive(Debug, PartialEq, Eq)]
pub enum ItemResult {
    /// The engine has stored it, now or earlier, or its pipeline has dropped it on purpose.
    Stored,
    /// Its content is the cause of this error.
    Rejected(String),
    /// It must be sent again, because of this error.
    Retry(String),
}

#[derive(Deserialize)]
struct BulkResponse {
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    // A pipeline that drops a document may report it under another action.
    #[serde(alias = "index")]
    create: ItemStatus,
}

#[derive(Deserialize)]
struct ItemStatus {
    status: u16,
    error: Option<Box<EngineError>>,
}

#[derive(Deserialize)]
struct ErrorResponse {
    error: EngineError,
}

#[derive(Default, Deserialize)]
struct EngineError {
    #[serde(rename = "type", default)]
    kind: String,
    reason: Option<String>,
    caused_by: Option<Box<Self>>,
}

/// Returns the result of each of the `count` documents of a request, in their order.
///
/// Fails unless the body accounts for all of them. A proxy may answer 200 with a page of its own.
pub fn parse_items(body: &[u8], count: usize) -> Result<Vec<ItemResult>, String> {
    let response: BulkResponse = serde_json::from_slice(body)
        .map_err(|error| format!("the response is not that of a bulk request: {error}"))?;
    if response.items.len() != count {
        return Err(format!(
            "the response has {} items for {count} documents",
            response.items.len()
        ));
    }
    Ok(response.items.into_iter().map(|item| item.create.classify()).collect())
}

/// Describes the error in the body of a failed request, if the engine has written it.
pub fn parse_error(body: &[u8]) -> Option<String> {
    let response: ErrorResponse = serde_json::from_slice(body).ok()?;
    Some(response.error.describe())
}

impl ItemStatus {
    fn classify(self) -> ItemResult {
        let status = self.status;
        let error = match self.error {
            None if status == 200 || status == 201 => return ItemResult::Stored,
            None => return ItemResult::Retry(format!("status {status}")),
            Some(error) => error,
        };
        let reason = error.reason.as_deref().unwrap_or_default();
        if status == 409 && error.kind == "version_conflict_engine_exception" {
            // A pipeline takes a document's field `_if_seq_no` for a condition, which then fails.
            if reason.contains("no document was found") {
                return ItemResult::Rejected(error.describe());
            }
            return ItemResult::Stored;
        }
        let is_about_document = matches!(status, 400 | 500)
            && DOCUMENT_ERRORS.contains(&error.kind.as_str())
            && !SETUP_REASONS.iter().any(|beginning| reason.starts_with(beginning));
        if is_about_document {
            ItemResult::Rejected(error.describe())
        } else {
            ItemResult::Retry(format!("status {status}, {}", error.describe()))
        }
    }
}

impl EngineError {
    fn describe(&self) -> String {
        let mut text = self.kind.clone();
        let cause = self.caused_by.as_ref().and_then(|cause| cause.reason.as_ref());
        for reason in self.reason.iter().chain(cause) {
            text.push_str(": ");
            text.extend(reason.chars().take(REASON_CHARS_MAX));
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_error_of_the_document_rejects_it() {
        let argument = "illegal_argument_exception";
        for (status, kind, reason, expected) in [
            (409, "version_conflict_engine_exception", "document already exists", "Stored"),
            (409, "version_conflict_engine_exception", "but no document was found", "Rejected"),
            (409, "status_exception", "", "Retry"),
            (400, "mapper_parsing_exception", "failed to parse", "Rejected"),
            (400, "document_parsing_exception", "[1:9] failed to parse", "Rejected"),
            (
                400,
                argument,
                "Provided Grok expressions do not match: [pipeline with id [",
                "Rejected",
            ),
            (400, argument, "pipeline with id [apache] does not exist", "Retry"),
            (400, argument, "no write index is defined for alias [logs]", "Retry"),
            (400, argument, "Validation Failed: 1: this action would add [2] shards", "Retry"),
            (400, "validation_exception", "Validation Failed: 1: this action would add", "Retry"),
            (400, "invalid_index_name_exception", "must be lowercase", "Retry"),
            (400, "an_exception_of_a_later_release", "", "Retry"),
            (403, "security_exception", "no permissions", "Retry"),
            (404, "index_not_found_exception", "no such index", "Retry"),
            (429, "cluster_block_exception", "disk usage exceeded flood-stage", "Retry"),
            (429, argument, "", "Retry"),
            (500, "class_cast_exception", "Integer cannot be cast", "Rejected"),
            (503, "unavailable_shards_exception", "primary shard is not active", "Retry"),
            (201, "any", "an error beside a success", "Retry"),
        ] {
            let error = json!({"type": kind, "reason": reason});
            let body = json!({"items": [{"create": {"status": status, "error": error}}]});
            let results = parse_items(body.to_string().as_bytes(), 1).expect("one item");
            assert!(
                format!("{results:?}").starts_with(&format!("[{expected}")),
                "{body}: {results:?}"
            );
        }
    }

    #[test]
    fn a_response_must_account_for_every_document() {
        let one = br#"{"items":[{"create":{"status":201}}]}"#;
        assert_eq!(parse_items(one, 1), Ok(vec![ItemResult::Stored]));
        for body in [&one[..], b"", b"{}", b"<html>", br#"{"errors":false}"#] {
            assert!(parse_items(body, 2).is_err());
        }
    }
}
