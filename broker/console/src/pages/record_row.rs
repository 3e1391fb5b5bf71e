//! A record as a row of a table. The row shows one line of the value, and expands without JavaScript.

use maud::{Markup, html};

use super::record_query::{FORMAT_FIELDS, repeat};
use crate::decode::DisplayRecord;
use crate::submissions::Fields;

/// The size of the longest JSON text that is highlighted. The markup is several times as large.
const HIGHLIGHTED_BYTES_MAX: usize = 64 << 10;

/// Renders the rows of these records. `fields` is the query that has selected them.
pub(super) fn rows(records: &[DisplayRecord], topic: &str, fields: &Fields) -> Markup {
    let format = repeat(fields, FORMAT_FIELDS);
    let is_expanded = matches!(fields.text("format"), "json" | "hex");
    html! {
        @for record in records {
            tr {
                td.time { (record.time) }
                td.number data-label="partition" { (record.partition) }
                td.number data-label="offset" {
                    a.cell href={ "/topics/" (topic) "/records/" (record.partition) "/" (record.offset) "?" (format) } { (record.offset) }
                }
                td.data.key.null[record.key.is_none()] { (data(record.key.as_deref())) }
                @let (last, others) = record.columns.split_last().map_or((None, &[][..]), |(last, others)| (Some(last), others));
                @for text in others { td.data.field { (text) } }
                td.data.value {
                    input type="checkbox" aria-label="Expand the record" autocomplete="off" checked[is_expanded];
                    @if let Some(text) = last.filter(|text| !text.is_empty()) { div.lead { (text) } }
                    div.text { (value(record)) }
                    div.notes {
                        @for (name, value) in &record.headers { span.state { (name) ": " (value.as_deref().unwrap_or("null")) } }
                        @if record.remark.starts_with("not ") { span.state.poor { (record.remark) } }
                    }
                }
            }
        }
    }
}

/// Renders a key or a header's value.
pub(super) fn data(text: Option<&str>) -> Markup {
    html! { @match text { Some(text) => (text), None => i.quiet { "null" } } }
}

/// Renders the value of a record, with highlighting if it is shown as JSON.
pub(super) fn value(record: &DisplayRecord) -> Markup {
    let is_json = record.remark.starts_with("JSON") || record.remark.starts_with("Avro");
    match record.value.as_deref() {
        Some(json) if is_json && json.len() <= HIGHLIGHTED_BYTES_MAX => highlight(json),
        other => data(other),
    }
}

/// Highlights the names and the strings in JSON, which may be cut off at any point.
fn highlight(json: &str) -> Markup {
    let (mut parts, mut rest) = (Vec::new(), json);
    while let Some(start) = rest.find('"') {
        let mut is_escaped = false;
        let length = rest[start + 1..].bytes().position(|byte| {
            let closes = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            closes
        });
        let end = length.map_or(rest.len(), |length| start + length + 2);
        parts.push((&rest[..start], &rest[start..end], rest[end..].starts_with(':')));
        rest = &rest[end..];
    }
    html! {
        @for (before, string, is_name) in parts {
            (before) span class=(if is_name { "member" } else { "string" }) { (string) }
        }
        (rest)
    }
}
