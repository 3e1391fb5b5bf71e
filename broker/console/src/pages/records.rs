//! `/topics/{topic}/records`: a search for records, and the page of a single record.

use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use client::admin::Isolation;
use client::cluster::Topic;
use client::filter::{Filter, TimeRange};
use client::wording;
use maud::{Html, html};
use protocol::ids::{PartitionIndex, TopicPartition};

use super::admission::refusal;
use super::context::{PageContext, PageError, with_notes};
use super::ranges::{Extents, SearchedRanges, positions_text, remaining_text};
use super::record_query::{self, NO_COLUMNS, SAMPLE, SEARCH_FIELDS, repeat};
use super::record_row::{data, head, more_headers, rows, value};
use super::selection::{Selection, require_read};
use super::topic::heading;
use super::{no_match, numbers, search_bar, times};
use crate::decode::LISTED_CHARS;
use crate::query::ClusterQuery;
use crate::search::{Found, PartitionRange, Search};
use crate::submissions::Fields;

/// The maximum number of characters of a key or value on the page of a single record.
const SINGLE_CHARS: usize = 1 << 20;

/// The first results of a search: those that a page finds within its limits on time and bytes. The
/// page's script continues the search.
struct Results<'a> {
    topic: &'a str,
    selection: Selection,
    fields: &'a Fields,
    search: Search,
    found: Found,
    rows: Html,
    /// The number of rows.
    shown: usize,
    columns: Vec<String>,
    /// The end offsets when the search began. Later records belong to the live tail.
    ends: String,
    /// The number of offsets behind open transactions.
    held_back: i64,
    /// True if the search ends before the end of a log, which is well past the time range.
    stops_early: bool,
    /// The reason why there are no rows, if the search is complete.
    reason: Option<String>,
    /// True if the leaders of all selected partitions have answered.
    has_all_leaders: bool,
}

pub(super) async fn page(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Response, PageError> {
    let cluster_query = context.begin_query().await?;
    // A problem with one of the other topics is shown below the form, where it can be corrected.
    cluster_query.topic(&name).await?;
    require_read(&context, &name)?;
    if let Some(query) = record_query::changed(&context.fields)? {
        let address = format!("/topics/{name}/records?{query}");
        return Ok(Redirect::to(address.trim_end_matches(['&', '?'])).into_response());
    }
    let results = Box::pin(Results::find(&context, &cluster_query, &name, &context.fields)).await;
    match &results {
        Ok(results) if results.has_all_leaders => cluster_query.drop_broker_notes(),
        Err(PageError(status, _)) if *status == StatusCode::TOO_MANY_REQUESTS => {
            return Err(refusal());
        }
        _ => {}
    }
    let content = html! {
        div.viewer {
            div.heading {
                (heading(&name, "Records"))
                @if let Some(others) = context.fields.get("topics") { span.quiet { "and " (others) } }
            }
            (search_bar::form(&context, &name))
            @match results {
                Ok(results) => (results.render(true)),
                Err(PageError(_, reason)) => p.message.failed role="alert" { (reason) },
            }
        }
    };
    Ok(with_notes(&cluster_query, &name, "/topics", &content).into_response())
}

/// Renders the newest records of a topic, or the reason why they are not shown.
pub(super) async fn newest(
    context: &PageContext,
    cluster_query: &ClusterQuery,
    topic: &Topic,
    limit: usize,
) -> Html {
    let fields = Fields::parse(format!("limit={limit}").as_bytes());
    match Box::pin(Results::find(context, cluster_query, topic.name.as_str(), &fields)).await {
        Ok(results) => results.render(false),
        Err(PageError(_, reason)) => html! { p.quiet { (reason) } },
    }
}

impl<'a> Results<'a> {
    async fn find(
        context: &PageContext,
        cluster_query: &ClusterQuery,
        topic: &'a str,
        fields: &'a Fields,
    ) -> Result<Self, PageError> {
        let search = record_query::search(fields, context.broker.wall_time())?;
        let mut decoder = record_query::decoder(fields, LISTED_CHARS, &context.allowance).await?;
        let selection = Selection::resolve(context, cluster_query, topic, fields).await?;
        let extents = Extents::list(cluster_query, &selection, fields).await?;
        let ends = positions_text(&selection, &extents.ends());
        let held_back = extents.held_back(cluster_query).await;
        let has_all_leaders = !extents.has_gaps;
        let sampled = extents.ranges.iter().find(|range| range.count() > 0).cloned();
        let SearchedRanges { ranges, stops_early } =
            extents.narrow(cluster_query, &context.allowance, fields, &search).await?;
        let mut found = search.run(cluster_query, &context.allowance, ranges).await;
        if found.lacks_headroom {
            return Err(refusal());
        }
        let records = std::mem::take(&mut found.records);
        if ["columns", "format", "schema"].iter().all(|name| fields.get(name).is_none()) {
            // Matches may still arrive after the page, and need their columns.
            let sampled = Vec::from_iter(sampled.filter(|_| records.is_empty()));
            let any = Search { newest_first: true, limit: SAMPLE, ..Search::default() };
            let other = if sampled.is_empty() {
                None
            } else {
                Some(any.run(cluster_query, &context.allowance, sampled).await)
            };
            let sample = other.as_ref().map_or(&records, |other| &other.records);
            decoder.columns =
                record_query::usual_columns(cluster_query, &context.allowance, sample).await;
        }
        let mut reason = None;
        if records.is_empty() && !found.is_truncated && !found.has_gaps && has_all_leaders {
            let filter = &search.filter;
            reason =
                no_match::reason(cluster_query, &selection, fields, filter, &found.explanation)
                    .await;
        }
        let columns = decoder.columns.clone();
        let records = decoder.decode_all(cluster_query, &context.allowance, records).await;
        Ok(Self {
            rows: rows(&records, &selection, fields, &search.filter, &context.allowance)?,
            shown: records.len(),
            topic,
            selection,
            fields,
            search,
            found,
            columns,
            ends,
            held_back,
            stops_early,
            reason,
            has_all_leaders,
        })
    }

    /// Renders the results. With `is_counted`, the script counts all matches and charts them.
    fn render(&self, is_counted: bool) -> Html {
        let Self { topic, fields, search, found, .. } = self;
        let is_first = fields.get("at").is_none();
        let is_live = is_first
            && search.newest_first
            && ["offset", "to"].iter().all(|name| fields.get(name).is_none());
        let query = repeat(fields, SEARCH_FIELDS);
        let next = format!(
            "/topics/{topic}/records?{query}at={}",
            remaining_text(&self.selection, &found.remaining)
        );
        let columns =
            if self.columns.is_empty() { NO_COLUMNS.into() } else { self.columns.join(",") };
        html! {
            div.results data-topic=(topic) data-query=(query) data-columns=(columns) data-shown=(self.ends) {
                div.bar {
                    span.summary { (numbers::whole(self.shown as u64)) " shown of " (numbers::whole(found.scanned)) " scanned" }
                    progress hidden aria-label="Progress of the search" {}
                    button type="button" data-cancel hidden { "Cancel" }
                    span.unseen data-announcement aria-live="polite" {}
                    span.end data-tail-state aria-live="polite" {}
                    @if is_live { button type="button" data-tail hidden aria-pressed="false" { "Follow" } }
                    a.button href={ "/topics/" (topic) "/download?" (query) } title="All records that match, as JSON Lines" { "Download" }
                }
                @if is_counted && is_first {
                    figure.histogram hidden tabindex="0" aria-label="Matches over time. The arrow keys choose a bar, and Enter zooms in." {}
                }
                p.message.partial role="status" data-notes hidden[!found.is_truncated] {
                    @if found.is_truncated {
                        "The search stopped at its limit of time or bytes, before it had seen all records. "
                        a href=(next) { "Continue the search" }
                    }
                }
                @if self.held_back > 0 {
                    p.quiet {
                        "Searches and downloads end early: " (wording::held_back(self.held_back)) ". "
                        code { "sapwood txn list" } " shows the open transactions."
                    }
                }
                (self.table())
                p.quiet data-stops-early hidden[!self.stops_early] {
                    "The search ends soon after the time range, so " (TimeRange::STOPPED_EARLY) "."
                }
                p {
                    @let label = if search.newest_first { "Older records" } else { "Newer records" };
                    @if found.remaining.is_empty() { a.button data-next hidden { (label) } } @else { a.button data-next rel="next" href=(next) { (label) } }
                }
            }
            script src="/records.js" defer {}
        }
    }

    fn table(&self) -> Html {
        html! {
            div.scroll tabindex="0" role="region" aria-label="Records" {
                table.records {
                    thead { (head(&self.columns, &self.selection)) }
                    tbody { (self.rows) }
                }
                p.none {
                    "No matching records. "
                    span data-reason { @if let Some(reason) = &self.reason { (times::sentence(reason)) } }
                }
            }
        }
    }
}

/// Renders the page of a single record.
pub(super) async fn one(
    Path((name, index, offset)): Path<(String, i32, u64)>,
    context: PageContext,
) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let topic = cluster_query.topic(&name).await?;
    require_read(&context, &name)?;
    let decoder = record_query::decoder(&context.fields, SINGLE_CHARS, &context.allowance).await?;
    let partition = TopicPartition { topic: topic.name.clone(), partition: PartitionIndex(index) };
    let offset = i64::try_from(offset).unwrap_or(i64::MAX);
    let search = Search { limit: 1, ..Search::default() };
    let range =
        PartitionRange { partition: partition.clone(), offsets: offset..offset.saturating_add(1) };
    let found = search.run(&cluster_query, &context.allowance, vec![range]).await;
    if found.lacks_headroom {
        return Err(refusal());
    }
    let mut records = decoder.decode_all(&cluster_query, &context.allowance, found.records).await;
    let Some(record) = records.pop() else {
        let is_unread = found.is_truncated || found.has_gaps;
        if is_unread && Box::pin(may_exist(&cluster_query, &partition, offset)).await {
            let reason = format!(
                "The record at offset {offset} of {name}-{index} cannot be read now. Try again later. {}",
                cluster_query.notes().join(" ")
            );
            return Err(PageError(StatusCode::SERVICE_UNAVAILABLE, reason));
        }
        let reason = format!(
            "Found no committed record at offset {offset} of {name}-{index}. {}",
            cluster_query.notes().join(" ")
        );
        return Err(PageError(StatusCode::NOT_FOUND, reason));
    };
    cluster_query.drop_broker_notes();
    let content = html! {
        (heading(&name, "Records"))
        dl.tiles {
            div { dt { "Partition" } dd { (index) } }
            div { dt { "Offset" } dd { (numbers::whole(offset)) } }
            div { dt { "Size" } dd { (numbers::bytes(record.bytes as f64)) } }
            div.broad { dt { (times::heading("Time")) } dd { (times::of_record(record.time)) } }
        }
        @if let Some(event) = &record.event {
            h2 { "Message" }
            pre.command.lines { (event.message) }
            @for trace in &event.traces { pre.command.lines { (trace) } }
        }
        h2 { "Key" }
        pre.command { (data(record.key.as_deref())) }
        h2 { "Value " @if !record.format_label.is_empty() { span.state { (record.format_label) } } }
        pre.command { (value(&record, &Filter::default())) }
        @if !record.headers.is_empty() {
            h2 { "Headers" }
            dl.facts.panel { @for (name, text) in &record.headers { dt { code { (name) } } dd.data { (data(text.as_deref())) } } }
            (more_headers(&record))
        }
        form.fields.panel method="get" {
            (search_bar::format_fields(&context, "Show the value as"))
            button { "Show" }
        }
    };
    Ok(with_notes(&cluster_query, &name, "/topics", &content))
}

/// Returns false only if the partition does not exist, or if its leader says that the offset is
/// outside its committed records.
async fn may_exist(cluster_query: &ClusterQuery, partition: &TopicPartition, offset: i64) -> bool {
    if cluster_query.cluster().view().partition(partition).is_none() {
        return false;
    }
    let extents =
        cluster_query.extents(std::slice::from_ref(partition), Isolation::ReadCommitted).await;
    extents.get(partition).is_none_or(|(start, end)| (start.get()..end.get()).contains(&offset))
}
