//! A record as a row of a table. The row shows one line of its message or value, and expands
//! without JavaScript.

use client::filter::Filter;
use http_server::Allowance;
use maud::{Html, html};

use super::admission::refusal;
use super::context::PageError;
use super::highlight::{self, marked};
use super::record_query::{FORMAT_FIELDS, repeat};
use super::selection::Selection;
use super::times;
use crate::decode::{Cell, DisplayRecord};
use crate::log_event::{is_message, split_timestamp};
use crate::search::Level;
use crate::submissions::Fields;

/// The size of the longest JSON text that is highlighted. The markup is several times as large.
const HIGHLIGHTED_BYTES_MAX: usize = 64 << 10;

/// The number of copies of the rows that exist while their response is built.
const COPIES: usize = 3;

/// Renders the headings of the rows.
pub(super) fn head(columns: &[String], selection: &Selection) -> Html {
    let key = html! { th.key scope="col" { "Key" } };
    html! {
        tr {
            th scope="col" { (times::heading("Time")) }
            @if columns.is_empty() { (key) th scope="col" { "Value" } }
            @for name in columns { th.column scope="col" { (name) } }
            @if !columns.is_empty() { (key) }
            @if selection.has_several() { th scope="col" { "Topic" } }
            th.number scope="col" { "Partition" }
            th.number scope="col" { "Offset" }
        }
    }
}

/// Renders the rows of these records. `fields` is the query that has selected them, and `filter` is
/// its filter.
///
/// Rows can be many times as large as their records, so this fails as soon as the tenant has no
/// headroom for the next one.
pub(super) fn rows(
    records: &[DisplayRecord],
    selection: &Selection,
    fields: &Fields,
    filter: &Filter,
    user: &Allowance,
) -> Result<Html, PageError> {
    let mut reservation = user.reserve(0);
    let mut all = String::new();
    for record in records {
        let next = row(record, selection, fields, filter).into_string();
        if !user.try_resize(&mut reservation, COPIES * (all.len() + next.len())) {
            return Err(refusal());
        }
        all.push_str(&next);
    }
    Ok(Html::from_already_escaped(all))
}

fn row(record: &DisplayRecord, selection: &Selection, fields: &Fields, filter: &Filter) -> Html {
    let format = repeat(fields, FORMAT_FIELDS);
    let is_expanded = matches!(fields.text("format"), "json" | "hex");
    // One column takes the remaining width, and expands: that of the message, or else the last.
    let of_message = record.columns.iter().position(|cell| is_message(&cell.name));
    let lead = of_message.or(record.columns.len().checked_sub(1));
    let key = html! {
        td.data.key.null[record.key.is_none()] {
            @match &record.key { Some(key) => (marked(key, filter.key.marks(key))), None => (data(None)) }
        }
    };
    html! {
        tr data-level=[(record.level != Level::Other).then(|| record.level.name())] {
            td.time { (times::of_record(record.time)) }
            @if lead.is_none() { (key) (expanding_cell(record, None, filter, is_expanded)) }
            @for (at, cell) in record.columns.iter().enumerate() {
                @if lead == Some(at) {
                    (expanding_cell(record, Some(cell), filter, is_expanded))
                } @else {
                    @let is_level = Level::named(cell.text.as_bytes()) == Some(record.level);
                    @let text = in_field(&cell.name, &cell.text, filter);
                    td.data.field.level[is_level] { @if cell.is_whole { span { (text) } } @else { (text) } }
                }
            }
            @if lead.is_some() { (key) }
            @if selection.has_several() { td.data.topic { (record.topic) } }
            td.number data-label="partition" { (record.partition) }
            td.number data-label="offset" {
                a.cell href={ "/topics/" (record.topic) "/records/" (record.partition) "/" (record.offset) "?" (format) } { (record.offset) }
            }
        }
    }
}

/// Renders the cell that shows `lead` or the value in one line, and the whole record once it is
/// expanded: first its message and stack traces, then its fields and headers.
fn expanding_cell(
    record: &DisplayRecord,
    lead: Option<&Cell>,
    filter: &Filter,
    is_expanded: bool,
) -> Html {
    let leads_with_message = lead.is_some_and(|cell| is_message(&cell.name));
    html! {
        td.data.value {
            input type="checkbox" aria-label="Expand the record" autocomplete="off" checked[is_expanded];
            // The topics of a search may have different fields for the message.
            @if let Some(event) = record.event.as_ref().filter(|_| leads_with_message) {
                div.lead.lines { (log_line(event.field, &event.message, filter)) }
            } @else if let Some(cell) = lead.filter(|cell| !cell.text.is_empty()) {
                div.lead { (in_field(&cell.name, &cell.text, filter)) }
            }
            @if let Some(event) = &record.event {
                @if !leads_with_message { div.more.lines { (in_field(event.field, &event.message, filter)) } }
                @for trace in &event.traces { div.more.lines { (in_field("", trace, filter)) } }
            }
            div.text.json[record.has_fields] { (value(record, filter)) }
            div.notes {
                @for (name, value) in &record.headers { span { (name) ": " (value.as_deref().unwrap_or("null")) } }
                (more_headers(record))
                @if record.format_label.starts_with("not ") {
                    span.state.poor { (record.format_label) }
                }
            }
        }
    }
}

/// Renders a text that may begin with a timestamp. A row hides that until it is expanded, since it
/// has a column for the time.
fn log_line(name: &str, text: &str, filter: &Filter) -> Html {
    let (timestamp, rest) = split_timestamp(text);
    html! {
        @if !timestamp.is_empty() { span.timestamp { (in_field(name, timestamp, filter)) } }
        (in_field(name, rest, filter))
    }
}

fn in_field(name: &str, text: &str, filter: &Filter) -> Html {
    marked(text, filter.marks_in_field(name, text))
}

/// Renders a key or a header's value.
pub(super) fn data(text: Option<&str>) -> Html {
    html! { @match text { Some(text) => (text), None => i.quiet { "null" } } }
}

/// Renders the number of headers that are not shown, if there are any.
pub(super) fn more_headers(record: &DisplayRecord) -> Html {
    let more = record.header_count - record.headers.len();
    html! { @if more > 0 { i.quiet { "and " (more) " more, which a download includes" } } }
}

/// Renders the value of a record, with highlighting if it is shown as JSON.
pub(super) fn value(record: &DisplayRecord, filter: &Filter) -> Html {
    let is_json = record.has_fields || record.format_label.starts_with("Avro");
    match record.value.as_deref() {
        Some(json) if is_json && json.len() <= HIGHLIGHTED_BYTES_MAX => {
            highlight::json(json, filter)
        }
        Some(text) => log_line("", text, filter),
        None => data(None),
    }
}
