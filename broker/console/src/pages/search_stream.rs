//! `/topics/{topic}/search`: a search without limits on time or bytes, which reports its progress
//! as lines of JSON. `/topics/{topic}/values` reports the top values of a field in the same way.
//!
//! The search advances by one time slice for each line that the connection accepts. A slow browser
//! therefore slows its own search down and holds no permit meanwhile, and a closed connection
//! cancels the search.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use client::consumer::Record;
use engine::metadata::ScramCredential;
use futures::stream;
use protocol::ids::{Offset, TopicPartition};
use serde::Serialize;
use tokio::time::Instant;

use super::admission::refusal;
use super::context::{PageContext, PageError};
use super::ranges::{Extents, SearchedRanges, remaining_text};
use super::record_row::rows;
use super::selection::Selection;
use super::tail::credential_of;
use super::{histogram, no_match, numbers, record_query, times, top_values, words};
use crate::decode::LISTED_CHARS;
use crate::query::ClusterQuery;
use crate::search::{Goal, Scan, Search};
use crate::sessions;

struct Stream {
    context: PageContext,
    /// Collects the notes. It has no deadline.
    cluster_query: ClusterQuery,
    selection: Selection,
    /// The field whose top values are sent instead of the rows.
    counted_field: Option<String>,
    search: Arc<Search>,
    goal: Goal,
    scan: Scan,
    /// The number of offsets to search.
    offsets: i64,
    held_back: i64,
    stops_early: bool,
    began: Instant,
    /// The records of the rows that were sent last.
    sent: Vec<(TopicPartition, Offset)>,
    /// The credential with which the user has logged in.
    credential: Option<Arc<ScramCredential>>,
}

/// A line of the response.
#[derive(Serialize)]
struct Update {
    /// The fraction of the offsets that has been searched.
    progress: f64,
    /// The number of records that were compared.
    scanned: u64,
    matches: u64,
    /// The number of offsets that were behind open transactions when the search began. They are not
    /// searched.
    held_back: i64,
    /// True if the search ends before the end of a log, which is well past the time range.
    stops_early: bool,
    summary: String,
    /// The chart as HTML, unless the query continues an earlier page.
    histogram: Option<String>,
    /// All rows of the page as HTML, if they have changed.
    rows: Option<String>,
    /// The top values so far as HTML, if the stream counts them.
    values: Option<String>,
    /// The parameter `at` for the next page, which is empty if there is none. It is missing until
    /// the rows are final.
    next: Option<String>,
    /// The reasons why records may be missing.
    notes: Vec<String>,
    /// The reason why nothing has matched as HTML, in the last line of a search that counts all
    /// matches.
    reason: Option<String>,
    /// True in the last line. A response that ends without it has failed.
    done: bool,
}

pub(super) async fn stream(
    Path(topic): Path<String>,
    context: PageContext,
) -> Result<Response, PageError> {
    Ok(respond(Box::new(Box::pin(Stream::begin(context, topic, None)).await?)))
}

pub(super) async fn values(
    Path(topic): Path<String>,
    context: PageContext,
) -> Result<Response, PageError> {
    let missing = || client::Error::Invalid("the parameter \"top\" must name a field".into());
    let field = context.fields.get("top").ok_or_else(missing)?.to_owned();
    Ok(respond(Box::new(Box::pin(Stream::begin(context, topic, Some(field))).await?)))
}

fn respond(stream: Box<Stream>) -> Response {
    let lines = stream::unfold(Some(stream), |stream| async move {
        let mut stream = stream?;
        let update = Box::pin(stream.advance()).await?;
        let line = serde_json::to_string(&update).ok()? + "\n";
        Some((Ok::<_, Infallible>(line), (!update.done).then_some(stream)))
    });
    // nginx would hold the lines back without the second header.
    let headers =
        [(header::CONTENT_TYPE.as_str(), "application/x-ndjson"), ("x-accel-buffering", "no")];
    (headers, Body::from_stream(lines)).into_response()
}

impl Stream {
    async fn begin(
        context: PageContext,
        name: String,
        counted_field: Option<String>,
    ) -> Result<Self, PageError> {
        let cluster_query = context.begin_query().await?;
        let fields = &context.fields;
        let selection = Selection::resolve(&context, &cluster_query, &name, fields).await?;
        let now = context.broker.wall_time();
        let ends_with_page = fields.get("at").is_some() || counted_field.is_some();
        let goal = if ends_with_page { Goal::Page } else { Goal::Count };
        let mut search = record_query::search(fields, now)?;
        if counted_field.is_some() {
            search.limit = top_values::SAMPLE_MAX;
        }
        // The histogram needs the level of every match.
        search.decodes.value |= goal == Goal::Count;
        let search = Arc::new(search);
        record_query::decoder(fields, LISTED_CHARS, &context.allowance).await?;
        let extents = Extents::list(&cluster_query, &selection, fields).await?;
        if !extents.has_gaps {
            cluster_query.drop_broker_notes();
        }
        let held_back = extents.held_back(&cluster_query).await;
        let cluster_query = cluster_query.for_stream();
        let SearchedRanges { ranges, stops_early } =
            extents.narrow(&cluster_query, &context.allowance, fields, &search).await?;
        let cluster = sessions::for_searching(&context.broker, &context.user);
        let schemas = &cluster_query.schemas;
        let user = &context.allowance;
        let mut scan = Scan::new(Arc::clone(&search), goal, cluster, schemas, user, ranges);
        scan.chart_range(now);
        Ok(Self {
            credential: credential_of(&context),
            context,
            cluster_query,
            selection,
            counted_field,
            search,
            goal,
            offsets: scan.offsets_left(),
            held_back,
            stops_early,
            scan,
            began: Instant::now(),
            sent: Vec::new(),
        })
    }

    /// Searches for one time slice. Returns `None` if the user's password has changed.
    async fn advance(&mut self) -> Option<Update> {
        // A user who is over a quota waits without a permit.
        tokio::time::sleep(self.scan.throttle).await;
        self.scan.run_time_slice(&self.cluster_query).await;
        if credential_of(&self.context) != self.credential {
            return None;
        }
        let found = self.scan.found();
        let mut values = None;
        let rows = if let Some(field) = &self.counted_field {
            let user = &self.context.allowance;
            let newest_first = self.search.newest_first;
            let list = top_values::list(&self.cluster_query, user, field, &found, newest_first);
            values = Some(list.await.into_string());
            Ok(None)
        } else {
            self.changed_rows(found.records).await
        };
        let mut notes = self.cluster_query.notes();
        if found.lacks_headroom || rows.is_err() {
            notes.push(refusal().1);
        }
        let stats = &self.scan.stats;
        let done = self.scan.is_done();
        let mut reason = None;
        if done && self.goal == Goal::Count && stats.matches == 0 && notes.is_empty() {
            let fields = &self.context.fields;
            let filter = &self.search.filter;
            let query = &self.cluster_query;
            reason =
                no_match::reason(query, &self.selection, fields, filter, &stats.explanation).await;
        }
        Some(Update {
            progress: 1.0 - self.scan.offsets_left() as f64 / self.offsets.max(1) as f64,
            scanned: stats.scanned,
            matches: stats.matches,
            held_back: self.held_back,
            stops_early: self.stops_early,
            summary: self.summary(),
            histogram: (self.goal == Goal::Count)
                .then(|| histogram::chart(&stats.histogram).into_string()),
            next: (!found.is_truncated && rows.is_ok())
                .then(|| remaining_text(&self.selection, &found.remaining)),
            rows: rows.unwrap_or_default(),
            values,
            notes,
            reason: reason.map(|reason| times::sentence(&reason).into_string()),
            done,
        })
    }

    async fn changed_rows(&mut self, records: Vec<Record>) -> Result<Option<String>, PageError> {
        let ids: Vec<_> =
            records.iter().map(|record| (record.partition.clone(), record.offset)).collect();
        if ids == self.sent {
            return Ok(None);
        }
        let fields = &self.context.fields;
        let decoder = record_query::decoder(fields, LISTED_CHARS, &self.context.allowance).await?;
        let records =
            decoder.decode_all(&self.cluster_query, &self.context.allowance, records).await;
        let rows =
            rows(&records, &self.selection, fields, &self.search.filter, &self.context.allowance)?;
        self.sent = ids;
        Ok(Some(rows.into_string()))
    }

    fn summary(&self) -> String {
        let stats = &self.scan.stats;
        let is_throttled = !self.scan.throttle.is_zero();
        format!(
            "{} {} in {}, {:.1}\u{a0}s{}",
            numbers::whole(stats.matches),
            words::agree(stats.matches as usize, "match", "matches"),
            words::count(stats.scanned as usize, "record"),
            self.began.elapsed().as_secs_f64(),
            if is_throttled { ", slowed by a quota or the store" } else { "" },
        )
    }
}
