//! `/topics/{topic}/records`: a search for records, and the page of a single record.

use axum::extract::Path;
use axum::http::StatusCode;
use client::Error;
use client::cluster::Topic;
use maud::{Markup, html};
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{PartitionIndex, TopicPartition};

use super::context::{PageContext, PageError, with_notes};
use super::layout::in_path;
use super::numbers;
use super::record_query::{self, SEARCH_FIELDS, cursor, repeat};
use super::record_row::{data, rows, value};
use super::topic::heading;
use crate::decode::LISTED_CHARS;
use crate::query::{ClusterQuery, sentence};
use crate::search::{Found, Ranges, Search};
use crate::submissions::Fields;

/// The maximum number of characters of a key or value on the page of a single record.
const SINGLE_CHARS: usize = 1 << 20;

const FORMATS: [(&str, &str); 5] = [
    ("", "Automatic"),
    ("text", "Text"),
    ("json", "Indented JSON"),
    ("hex", "Hexadecimal"),
    ("avro", "Avro"),
];

pub(super) async fn page(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Markup, PageError> {
    let inquiry = context.inquire().await?;
    let topic = inquiry.topic(&name).await?;
    require_read(&context, &name)?;
    let results = results(&inquiry, &topic, &context.fields).await;
    let content = html! {
        (heading(&name, "Records"))
        form.fields.panel method="get" action={ "/topics/" (name) "/records" } role="search" {
            (context.input("Key contains", "key", ""))
            (context.input("Value contains", "value", ""))
            (context.number("Partition", "partition", 0, "all"))
            (context.select("Order", "order", &[("", "Newest first"), ("oldest", "Oldest first")]))
            (context.select("Show values as", "format", &FORMATS))
            div.fields.whole {
                (context.input("Fields and headers match", "where", "level=error status>=500"))
                (context.input("Columns", "columns", "host.name, message"))
                button.primary { "Search" }
            }
            details.whole open[["offset", "time", "schema"].iter().any(|name| context.fields.get(name).is_some())] {
                summary { "Starting point, page size, Avro schema and help" }
                div.fields {
                    p.whole.quiet {
                        "A filter compares with " code { "= != > >= < <=" } ", or looks for a part with " code { "~ !~" } ". A path such as " code { "host.name" }
                        " names a JSON field, and " code { "header:trace-id" } " a header. The column " code { "-" } " shows whole values."
                    }
                    (context.number("Start at offset", "offset", 0, ""))
                    (context.time("Start at time", "time"))
                    (context.number("Records on a page", "limit", 1, "50"))
                    (schema_field(&context))
                }
            }
        }
        @match results {
            Ok(results) => (results),
            Err(error) => p.message.failed role="alert" { (sentence(&error)) },
        }
    };
    Ok(with_notes(&inquiry, &name, "/topics", &content))
}

fn schema_field(context: &PageContext) -> Markup {
    let label =
        "Avro writer schema, for plain datums and Confluent's framing. Container files need none.";
    context.lines(label, "schema", 3, r#"{"type": "record", "name": …}"#)
}

/// Refuses a user who may not read the topic, whose fetches would all be denied.
pub(super) fn require_read(context: &PageContext, topic: &str) -> Result<(), PageError> {
    let why = || {
        format!(
            "{} needs the permission READ on the topic to see its records.",
            context.user.principal
        )
    };
    match context.may(Operation::Read, ResourceType::Topic, topic) {
        true => Ok(()),
        false => Err(PageError(StatusCode::FORBIDDEN, why())),
    }
}

/// Renders the newest records of a topic, or the reason why they are not shown.
pub(super) async fn newest(
    context: &PageContext,
    inquiry: &ClusterQuery,
    topic: &Topic,
    limit: usize,
) -> Markup {
    if let Err(PageError(_, why)) = require_read(context, &topic.name) {
        return html! { p.quiet { (why) } };
    }
    let results =
        results(inquiry, topic, &Fields::parse(format!("limit={limit}").as_bytes())).await;
    results.unwrap_or_else(|error| html! { p.quiet { (sentence(&error)) } })
}

async fn results(inquiry: &ClusterQuery, topic: &Topic, fields: &Fields) -> Result<Markup, Error> {
    let search = record_query::search(fields)?;
    let mut decoder = record_query::decoder(fields, LISTED_CHARS)?;
    let mut ranges = record_query::extents(inquiry, topic, fields).await?;
    let ends = cursor(ranges.iter().map(|(of, range)| (of.partition, range.end)));
    record_query::narrow(inquiry, fields, &search, &mut ranges).await?;
    let mut found = search.run(inquiry, ranges).await;
    if ["columns", "format", "schema"].iter().all(|name| fields.get(name).is_none()) {
        decoder.columns = record_query::usual_columns(&found.records);
    }
    let columns = decoder.columns.clone();
    let records = decoder.decode_all(std::mem::take(&mut found.records)).await;
    let is_live = search.newest_first
        && ["at", "offset", "time"].iter().all(|name| fields.get(name).is_none());
    let (base, query) = (format!("/topics/{}", topic.name), repeat(fields, SEARCH_FIELDS));
    let chosen = Some(in_path(&columns.join(",")))
        .filter(|names| !names.is_empty() && fields.get("columns").is_none());
    let tail = is_live.then(|| {
        format!(
            "{base}/tail?{query}{}",
            chosen.map_or_else(String::new, |names| format!("columns={names}&"))
        )
    });
    let next = format!("{base}/records?{query}at={}", next_page(&search, &found));
    Ok(html! {
        div.bar {
            @if is_live {
                button type="button" data-tail hidden aria-pressed="false" { "Follow" }
                span data-tail-state aria-live="polite" {}
            }
            a.button href={ (base) "/download?" (query) } title="All records that match, as JSON Lines" { "Download" }
            span.quiet.summary { (summary(&found, records.len())) }
        }
        @if found.is_cut_short {
            p.message.partial role="status" {
                "The search stopped at its limit of time or bytes, before it had seen all records. "
                a href=(next) { "Continue the search" }
            }
        }
        div.scroll tabindex="0" role="region" aria-label="Records" {
            table.records data-tail=[tail] data-shown=(ends) {
                thead { tr {
                    th scope="col" { "Time (UTC)" }
                    th.number scope="col" { "Partition" }
                    th.number scope="col" { "Offset" }
                    th.key scope="col" { "Key" }
                    @for name in &columns { th scope="col" { (name) } }
                    @if columns.is_empty() { th scope="col" { "Value" } }
                } }
                tbody { (rows(&records, &topic.name, fields)) }
            }
        }
        @if !found.remaining.is_empty() {
            p { a.button rel="next" href=(next) { @if search.newest_first { "Older records" } @else { "Newer records" } } }
        }
        @if is_live { script src="/tail.js" defer {} }
    })
}

fn next_page(search: &Search, found: &Found) -> String {
    let boundary =
        |range: &std::ops::Range<i64>| if search.newest_first { range.end } else { range.start };
    cursor(found.remaining.iter().map(|(of, range)| (of.partition, boundary(range))))
}

fn summary(found: &Found, shown: usize) -> String {
    let (shown, scanned) = (numbers::whole(shown as u64), numbers::whole(found.scanned));
    format!("{shown} shown of {scanned} scanned. Open and aborted transactions are hidden.")
}

/// Renders the page of a single record.
pub(super) async fn one(
    Path((name, index, offset)): Path<(String, i32, u64)>,
    context: PageContext,
) -> Result<Markup, PageError> {
    let inquiry = context.inquire().await?;
    let topic = inquiry.topic(&name).await?;
    require_read(&context, &name)?;
    let decoder = record_query::decoder(&context.fields, SINGLE_CHARS)?;
    let of = TopicPartition { topic: topic.name.clone(), partition: PartitionIndex(index) };
    let offset = i64::try_from(offset).unwrap_or(i64::MAX);
    let search = Search { limit: 1, ..Search::default() };
    let found = search.run(&inquiry, Ranges::from([(of, offset..offset.saturating_add(1))])).await;
    let Some(record) = decoder.decode_all(found.records).await.pop() else {
        let why = format!(
            "Found no committed record at offset {offset} of {name}-{index}. {}",
            inquiry.notes().join(" ")
        );
        return Err(PageError(StatusCode::NOT_FOUND, why));
    };
    let content = html! {
        (heading(&name, "Records"))
        dl.tiles {
            div { dt { "Partition" } dd { (index) } }
            div { dt { "Offset" } dd { (numbers::whole(offset)) } }
            div { dt { "Size" } dd { (numbers::bytes(record.bytes as f64)) } }
            div.broad { dt { "Time (UTC)" } dd { (record.time) } }
        }
        h2 { "Key" }
        pre.command { (data(record.key.as_deref())) }
        h2 { "Value " @if !record.remark.is_empty() { span.state { (record.remark) } } }
        pre.command { (value(&record)) }
        @if !record.headers.is_empty() {
            h2 { "Headers" }
            dl.facts.panel { @for (name, text) in &record.headers { dt { code { (name) } } dd.data { (data(text.as_deref())) } } }
        }
        form.fields.panel method="get" {
            (context.select("Show the value as", "format", &FORMATS))
            (schema_field(&context))
            button { "Show" }
        }
    };
    Ok(with_notes(&inquiry, &name, "/topics", &content))
}
