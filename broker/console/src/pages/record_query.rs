//! The query of a URL that selects records, and the format in which they are shown.

use std::time::Duration;

use client::Error;
use client::consumer::Record;
use client::filter::{Conditions, Filter, TimeRange};
use http_server::Allowance;
use protocol::ids::TimestampMs;
use schemas::{Schema, Source};
use tokio::time::Instant;

use super::layout::percent_encode;
use crate::decode::{self, Decoder, Format};
use crate::log_event;
use crate::query::ClusterQuery;
use crate::search::{PAGE_WORKERS, Parts, Search};
use crate::submissions::Fields;

/// The number of records on a page, unless the query has a `limit`.
const LIMIT_DEFAULT: usize = 50;
/// The maximum number of records on a page.
const LIMIT_MAX: usize = 500;

/// The maximum number of columns for JSON fields.
const COLUMNS_MAX: usize = 12;
/// The value of the field `columns` that asks for whole values.
pub(super) const NO_COLUMNS: &str = "-";
/// The number of records from which the usual columns are chosen.
pub(super) const SAMPLE: usize = 10;
/// The maximum size of a sampled value. The search for each column reads the value again.
const SAMPLED_BYTES_MAX: usize = 64 << 10;
/// The time for which the sample is decoded.
const SAMPLE_TIME: Duration = Duration::from_millis(200);

/// The fields that choose the format.
pub(super) const FORMAT_FIELDS: &[&str] = &["format", "schema"];
/// The fields that stay the same from one page of a search to the next.
pub(super) const SEARCH_FIELDS: &[&str] = &[
    "topics",
    "key",
    "value",
    "where",
    "from",
    "to",
    "columns",
    "partition",
    "order",
    "offset",
    "limit",
    "format",
    "schema",
];

/// Returns a query with those of the named fields that are set. Each one ends with `&`.
pub(super) fn repeat(fields: &Fields, names: &[&str]) -> String {
    let set = names.iter().filter(|name| !fields.text(name).is_empty());
    set.map(|name| format!("{name}={}&", percent_encode(fields.text(name)))).collect()
}

/// Applies the fields that change a search, and returns its new query; `None` if there are none.
///
/// `since` replaces the time range. `field` adds a condition for the value in `is`, or against the
/// value in `not`. A form also sends its empty fields, which the new query leaves out.
pub(super) fn changed(fields: &Fields) -> Result<Option<String>, Error> {
    let mut changed = fields.clone();
    if let Some(since) = fields.given("since") {
        changed.set("from", since);
        changed.set("to", "");
    } else if let Some(name) = fields.given("field") {
        let mut conditions = conditions(fields)?;
        let unwanted = fields.given("not");
        let value = unwanted.unwrap_or(fields.text("is"));
        conditions.require(name, unwanted.is_none(), value).map_err(Error::Invalid)?;
        changed.set("where", &conditions.to_string());
    } else if SEARCH_FIELDS.iter().all(|name| fields.given(name) != Some("")) {
        return Ok(None);
    }
    Ok(Some(repeat(&changed, SEARCH_FIELDS)))
}

pub(super) fn search(fields: &Fields, now: TimestampMs) -> Result<Search, Error> {
    let times = TimeRange { from: fields.time("from", now)?, to: fields.time("to", now)? };
    if times.from.zip(times.to).is_some_and(|(from, to)| from >= to) {
        return Err(Error::Invalid("the time range must begin before its end".into()));
    }
    let is_set = |name| !fields.text(name).is_empty();
    Ok(Search {
        decodes: Parts { key: is_set("key"), value: is_set("value") || is_set("where") },
        filter: Filter {
            key: fields.text("key").into(),
            value: fields.text("value").into(),
            conditions: conditions(fields)?,
            times,
        },
        newest_first: fields.text("order") != "oldest",
        limit: fields.number("limit")?.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX),
    })
}

fn conditions(fields: &Fields) -> Result<Conditions, Error> {
    fields.text("where").parse().map_err(Error::Invalid)
}

pub(super) async fn decoder(
    fields: &Fields,
    chars_max: usize,
    user: &Allowance,
) -> Result<Decoder, Error> {
    let format = match (fields.text("format"), fields.get("schema")) {
        ("text", _) => Format::Text,
        ("json", _) => Format::Json,
        ("hex", _) => Format::Hex,
        (_, Some(schema)) => Format::Avro(Some(pasted_schema(schema, user).await?)),
        ("avro", None) => Format::Avro(None),
        (_, None) => Format::Auto,
    };
    let columns =
        fields.text("columns").split([',', ' ']).filter(|name| !matches!(*name, "" | NO_COLUMNS));
    Ok(Decoder {
        format,
        chars_max,
        columns: columns.take(COLUMNS_MAX).map(str::to_owned).collect(),
    })
}

/// Parses the writer's Avro schema. Records have already been written with it, so errors that do
/// not affect decoding are ignored.
async fn pasted_schema(text: &str, user: &Allowance) -> Result<Schema, Error> {
    let format = schemas::Format::Avro;
    let source = Source { format, text: text.into(), imports: Vec::new(), is_stored: true };
    let parsed = PAGE_WORKERS.run(user, move || Schema::parse(&source)).await;
    let invalid = |reason| Error::Invalid(format!("the writer schema is not valid: {reason}"));
    parsed.ok_or(Error::Closed)?.map_err(invalid)
}

/// Chooses columns for log events, if these records are any.
pub(super) async fn usual_columns(
    cluster_query: &ClusterQuery,
    user: &Allowance,
    records: &[Record],
) -> Vec<String> {
    let is_small = |record: &Record| {
        record.value.as_ref().is_some_and(|value| value.len() <= SAMPLED_BYTES_MAX)
    };
    let sample: Vec<_> =
        records.iter().filter(|record| is_small(record)).take(SAMPLE).cloned().collect();
    let registered = decode::registered(cluster_query, user, &sample).await;
    let choose = move || {
        let deadline = Instant::now() + SAMPLE_TIME;
        let plain = |record: Record| {
            let decoder = registered.as_ref().filter(|_| Instant::now() < deadline);
            decoder.and_then(|decoder| decoder.as_json(&record)).unwrap_or(record)
        };
        log_event::usual_columns(&Vec::from_iter(sample.into_iter().map(plain).filter(is_small)))
    };
    PAGE_WORKERS.run(user, choose).await.unwrap_or_default()
}
