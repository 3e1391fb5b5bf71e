//! The query of a URL that selects records, and the format in which they are shown.

use client::Error;
use client::admin::{Isolation, OffsetAt};
use client::cluster::Topic;
use client::consumer::Record;
use protocol::ids::{PartitionIndex, TimestampMs, TopicPartition};

use super::layout::in_path;
use crate::avro::Schema;
use crate::decode::{Decoder, Format};
use crate::filter::{self, Filter};
use crate::query::ClusterQuery;
use crate::search::{Ranges, Search};
use crate::submissions::Fields;

/// The number of records on a page, unless the query has a `limit`.
const LIMIT_DEFAULT: usize = 50;
/// The maximum number of records on a page.
const LIMIT_MAX: usize = 500;

/// The maximum number of columns for JSON fields.
const COLUMNS_MAX: usize = 12;
/// The value of the field `columns` that asks for whole values.
const NO_COLUMNS: &str = "-";

/// The fields that choose the format.
pub(super) const FORMAT_FIELDS: &[&str] = &["format", "schema"];
/// The fields that stay the same from one page of a search to the next.
pub(super) const SEARCH_FIELDS: &[&str] = &[
    "key",
    "value",
    "where",
    "columns",
    "partition",
    "order",
    "offset",
    "time",
    "limit",
    "format",
    "schema",
];

/// Returns a query with those of the named fields that are set. Each one ends with `&`.
pub(super) fn repeat(fields: &Fields, names: &[&str]) -> String {
    let set = names.iter().filter(|name| !fields.text(name).is_empty());
    set.map(|name| format!("{name}={}&", in_path(fields.text(name)))).collect()
}

pub(super) fn search(fields: &Fields) -> Result<Search, Error> {
    let newest_first = fields.text("order") != "oldest";
    Ok(Search {
        key: fields.text("key").into(),
        value: fields.text("value").into(),
        filter: Filter::parse(fields.text("where")).map_err(Error::Invalid)?,
        since: fields.time("time")?.filter(|_| !newest_first),
        newest_first,
        limit: fields.number("limit")?.unwrap_or(LIMIT_DEFAULT).clamp(1, LIMIT_MAX),
    })
}

pub(super) fn decoder(fields: &Fields, chars_max: usize) -> Result<Decoder, Error> {
    let schema = fields.get("schema").map(|schema| Schema::parse(schema.as_bytes()));
    let format = match (fields.text("format"), schema) {
        ("text", _) => Format::Text,
        ("json", _) => Format::Json,
        ("hex", _) => Format::Hex,
        (_, Some(schema)) => Format::Avro(Some(schema.map_err(Error::Invalid)?)),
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

/// Chooses columns for log events, if these records are any. Each line lists the names that common formats have for one field.
pub(super) fn usual_columns(records: &[Record]) -> Vec<String> {
    const USUAL: [&[&str]; 4] = [
        &["host.name", "host.hostname", "host", "hostname"],
        &["service.name", "service", "app"],
        &["log.level", "level", "severity"],
        &["message", "msg", "log"],
    ];
    let documents: Vec<_> = records.iter().take(10).filter_map(filter::document).collect();
    let is_present = |name: &&&str| {
        documents
            .iter()
            .any(|document| filter::field(document, name).is_some_and(|value| value.is_string()))
    };
    let found = USUAL.map(|names| names.iter().find(is_present));
    found.iter().flatten().filter(|_| found[3].is_some()).map(ToString::to_string).collect()
}

/// Returns the committed offsets of the selected partitions, as far as their leaders answer.
pub(super) async fn extents(
    inquiry: &ClusterQuery,
    topic: &Topic,
    fields: &Fields,
) -> Result<Ranges, Error> {
    let only = fields.number("partition")?.map(PartitionIndex);
    let mut partitions: Vec<TopicPartition> = topic.topic_partitions().collect();
    partitions.retain(|of| only.is_none_or(|only| only == of.partition));
    if partitions.is_empty() {
        let last = topic.partitions.len().saturating_sub(1);
        return Err(Error::Invalid(format!("the partitions of {} are 0 to {last}", topic.name)));
    }
    let extents = inquiry.extents(&partitions, Isolation::ReadCommitted).await.into_iter();
    Ok(extents.map(|(of, (start, end))| (of, start.get()..end.get())).collect())
}

/// Narrows the ranges to the records from the query's starting point on: the end of the last page, an offset, or a time.
pub(super) async fn narrow(
    inquiry: &ClusterQuery,
    fields: &Fields,
    search: &Search,
    ranges: &mut Ranges,
) -> Result<(), Error> {
    // A boundary is the first offset of a search for the oldest records, or the offset after the first one of a search for the newest.
    let after = i64::from(search.newest_first);
    let begin_at = |range: &mut std::ops::Range<i64>, boundary: i64| match search.newest_first {
        true => range.end = range.end.min(boundary),
        false => range.start = range.start.max(boundary),
    };
    if let Some(cursor) = fields.get("at") {
        let cursor = parse_cursor(cursor);
        ranges
            .retain(|of, range| cursor.get(&of.partition).map(|at| begin_at(range, *at)).is_some());
        return Ok(());
    }
    if let Some(offset) = fields.number::<i64>("offset")? {
        ranges.values_mut().for_each(|range| begin_at(range, offset.saturating_add(after)));
    }
    if let Some(time) = fields.time("time")? {
        // The form has whole seconds, and the newest records include those of the given second.
        let at = OffsetAt::Timestamp(TimestampMs(time + after * 1000));
        let partitions: Vec<TopicPartition> = ranges.keys().cloned().collect();
        let found = inquiry.offsets(&partitions, at, Isolation::ReadCommitted).await;
        for (of, range) in ranges {
            begin_at(range, found.get(of).map_or(i64::MAX, |offset| offset.get()));
        }
    }
    Ok(())
}

/// Formats an offset for each partition as `0:12,3:40`.
pub(super) fn cursor(offsets: impl Iterator<Item = (PartitionIndex, i64)>) -> String {
    offsets.map(|(index, offset)| format!("{index}:{offset}")).collect::<Vec<_>>().join(",")
}

/// Parses a [`cursor`], and ignores invalid parts.
pub(super) fn parse_cursor(text: &str) -> std::collections::BTreeMap<PartitionIndex, i64> {
    let pair = |pair: &str| {
        let (index, offset) = pair.split_once(':')?;
        Some((PartitionIndex(index.parse().ok()?), offset.parse().ok()?))
    };
    text.split(',').filter_map(pair).collect()
}
