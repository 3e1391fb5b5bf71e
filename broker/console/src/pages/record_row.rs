//! A record as a row of a table. The row shows one line of the value, and expands without
//! JavaScript.

use client::filter::Filter;
use http_server::Allowance;
use maud::{Markup, PreEscaped, html};

use super::admission::refusal;
use super::context::PageError;
use super::highlight::{self, marked};
use super::record_query::{FORMAT_FIELDS, repeat};
use crate::decode::{Cell, DisplayRecord};
use crate::search::Level;
use crate::submissions::Fields;

/// The size of the longest JSON text that is highlighted. The markup is several times as large.
const HIGHLIGHTED_BYTES_MAX: usize = 64 << 10;

/// The number of copies of the rows that exist while their response is built.
const COPIES: usize = 3;

/// Renders the rows of these records. `fields` is the query that has selected them, and `filter` is
/// its filter.
///
/// Rows can be many times as large as their records, so this fails as soon as the tenant has no
/// headroom for the next one.
pub(super) fn rows(
    records: &[DisplayRecord],
    topic: &str,
    fields: &Fields,
    filter: &Filter,
    user: &Allowance,
) -> Result<Markup, PageError> {
    let mut reservation = user.reserve(0);
    let mut all = String::new();
    for record in records {
        let next = row(record, topic, fields, filter).into_string();
        if !user.try_resize(&mut reservation, COPIES * (all.len() + next.len())) {
            return Err(refusal());
        }
        all.push_str(&next);
    }
    Ok(PreEscaped(all))
}

fn row(record: &DisplayRecord, topic: &str, fields: &Fields, filter: &Filter) -> Markup {
    let format = repeat(fields, FORMAT_FIELDS);
    let is_expanded = matches!(fields.text("format"), "json" | "hex");
    let text = |cell: &Cell| marked(&cell.text, filter.marks_in_field(&cell.name, &cell.text));
    html! {
        tr data-level=[(record.level != Level::Other).then(|| record.level.name())] {
            td.time { (record.time) }
            td.number data-label="partition" { (record.partition) }
            td.number data-label="offset" {
                a.cell href={ "/topics/" (topic) "/records/" (record.partition) "/" (record.offset) "?" (format) } { (record.offset) }
            }
            td.data.key.null[record.key.is_none()] {
                @match &record.key { Some(key) => (marked(key, filter.key.marks(key))), None => (data(None)) }
            }
            @let (last, others) = record.columns.split_last().map_or((None, &[][..]), |(last, others)| (Some(last), others));
            @for cell in others {
                @let is_level = Level::named(cell.text.as_bytes()) == Some(record.level);
                td.data.field.level[is_level] { @if cell.is_whole { span { (text(cell)) } } @else { (text(cell)) } }
            }
            td.data.value {
                input type="checkbox" aria-label="Expand the record" autocomplete="off" checked[is_expanded];
                @if let Some(cell) = last.filter(|cell| !cell.text.is_empty()) { div.lead { (text(cell)) } }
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
}

/// Renders a key or a header's value.
pub(super) fn data(text: Option<&str>) -> Markup {
    html! { @match text { Some(text) => (text), None => i.quiet { "null" } } }
}

/// Renders the number of headers that are not shown, if there are any.
pub(super) fn more_headers(record: &DisplayRecord) -> Markup {
    let more = record.header_count - record.headers.len();
    html! { @if more > 0 { i.quiet { "and " (more) " more, which a download includes" } } }
}

/// Renders the value of a record, with highlighting if it is shown as JSON.
pub(super) fn value(record: &DisplayRecord, filter: &Filter) -> Markup {
    let is_json = record.has_fields || record.format_label.starts_with("Avro");
    match record.value.as_deref() {
        Some(json) if is_json && json.len() <= HIGHLIGHTED_BYTES_MAX => {
            highlight::json(json, filter)
        }
        Some(text) => marked(text, filter.value.marks(text)),
        None => data(None),
    }
}
