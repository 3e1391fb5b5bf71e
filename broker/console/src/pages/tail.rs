//! `/topics/{topic}/tail`: new records, as server-sent events.
//!
//! Each event contains the matching records that were appended since the previous event. If there
//! are more than a person can read, the older ones are skipped, and the event says how many.
//! Nothing is buffered for slow clients: the next read starts only after the previous event has
//! been sent. The id of an event holds the next offset of each partition, so that a browser that
//! reconnects resumes there.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::Path;
use axum::http::HeaderMap;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use engine::metadata::ScramCredential;
use futures::stream::{self, StreamExt};
use serde::Serialize;

use super::admission::refusal;
use super::context::{PageContext, PageError};
use super::ranges::{Extents, Positions, parse_positions, positions_text};
use super::record_query;
use super::record_row::rows;
use super::selection::Selection;
use crate::decode::LISTED_CHARS;
use crate::search::{PartitionRange, Search};

/// The pause between reads.
const PAUSE: Duration = Duration::from_millis(500);
/// The maximum number of records in an event.
const RECORDS: usize = 50;
/// The time after which a stream ends. The browser then reconnects, and its password is checked
/// again.
const LIFETIME: Duration = Duration::from_secs(300);

struct Tail {
    context: PageContext,
    topic: String,
    /// The topics when the stream began, which name the partitions in the ids of events.
    selection: Selection,
    search: Search,
    /// The offsets up to which partitions have been shown.
    positions: Positions,
    /// The credential with which the user has logged in.
    credential: Option<Arc<ScramCredential>>,
}

#[derive(Serialize)]
struct Update {
    /// The new rows of the table as HTML, newest first.
    rows: String,
    skipped: i64,
    /// The reasons why records may be missing.
    notes: Vec<String>,
}

pub(super) async fn stream(
    Path(topic): Path<String>,
    headers: HeaderMap,
    context: PageContext,
) -> Result<Response, PageError> {
    let cluster_query = context.begin_query().await?;
    let selection = Selection::resolve(&context, &cluster_query, &topic, &context.fields).await?;
    let search = record_query::search(&context.fields, context.broker.wall_time())?;
    let search = Search { newest_first: true, limit: RECORDS, ..search };
    // A browser that reconnects sends the id of the last event.
    let last = headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let positions = parse_positions(&selection, last.unwrap_or(context.fields.text("shown")));
    let credential = credential_of(&context);
    let tail = Box::new(Tail { context, topic, selection, search, positions, credential });
    let events =
        stream::unfold(tail, |mut tail| async move {
            tokio::time::sleep(PAUSE).await;
            if credential_of(&tail.context) != tail.credential {
                return None;
            }
            let update = Box::pin(tail.read()).await.unwrap_or_else(|PageError(_, reason)| {
                Update { rows: String::new(), skipped: 0, notes: vec![reason] }
            });
            let id = positions_text(&tail.selection, &tail.positions);
            let event = Event::default().id(id).json_data(update).ok()?;
            Some((Ok::<_, Infallible>(event), tail))
        });
    let events = events.take_until(tokio::time::sleep(LIFETIME));
    Ok(Sse::new(events).keep_alive(KeepAlive::default()).into_response())
}

pub(super) fn credential_of(context: &PageContext) -> Option<Arc<ScramCredential>> {
    let user = context.user.principal.strip_prefix("User:")?;
    context.broker.image().users().newest(user).map(|(_, credential)| Arc::clone(credential))
}

impl Tail {
    /// Returns the records since the positions, and advances the positions to the end.
    async fn read(&mut self) -> Result<Update, PageError> {
        let cluster_query = self.context.begin_query().await?;
        let fields = &self.context.fields;
        // A topic may have got more partitions since.
        let selection =
            Selection::resolve(&self.context, &cluster_query, &self.topic, fields).await?;
        let decoder = record_query::decoder(fields, LISTED_CHARS, &self.context.allowance).await?;
        let Extents { mut ranges, has_gaps, .. } =
            Extents::list(&cluster_query, &selection, fields).await?;
        if !has_gaps {
            cluster_query.drop_broker_notes();
        }
        for PartitionRange { partition, offsets } in &mut ranges {
            let shown = self.positions.insert(partition.clone(), offsets.end);
            offsets.start = offsets.start.max(shown.unwrap_or(offsets.end));
        }
        let found = self.search.run(&cluster_query, &self.context.allowance, ranges).await;
        let mut skipped: i64 = found.remaining.iter().map(PartitionRange::count).sum();
        let records =
            decoder.decode_all(&cluster_query, &self.context.allowance, found.records).await;
        let rows = rows(&records, &selection, fields, &self.search.filter, &self.context.allowance);
        let mut notes = cluster_query.notes();
        if found.lacks_headroom || rows.is_err() {
            notes.push(refusal().1);
        }
        if rows.is_err() {
            skipped += records.len() as i64;
        }
        Ok(Update { rows: rows.map(maud::Html::into_string).unwrap_or_default(), skipped, notes })
    }
}
