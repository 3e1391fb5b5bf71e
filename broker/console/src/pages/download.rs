//! `/topics/{topic}/download`: all records that match a search, as JSON Lines in the format of `sapwood topic consume -J`.
//!
//! The file is sent page by page, so its size does not matter. If a record cannot be read, the connection breaks off, and the browser
//! reports a failed download instead of keeping a file with a gap.

use std::io;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::Path;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use futures::stream;

use super::context::{PageContext, PageError};
use super::record_query;
use super::records::require_read;
use super::tail::credential_of;
use crate::search::{Ranges, Search, on_worker};

/// The number of records in a page.
const RECORDS: usize = 2_000;

pub(super) async fn stream(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Response, PageError> {
    let inquiry = context.inquire().await?;
    let topic = inquiry.topic(&name).await?;
    require_read(&context, &name)?;
    let search = record_query::search(&context.fields)?;
    let mut ranges = record_query::extents(&inquiry, &topic, &context.fields).await?;
    let is_complete = ranges.len() == topic.partitions.len()
        || (ranges.len() == 1 && context.fields.get("partition").is_some());
    record_query::narrow(&inquiry, &context.fields, &search, &mut ranges).await?;
    let unavailable = |why: String| PageError(StatusCode::SERVICE_UNAVAILABLE, why);
    if !is_complete {
        return Err(unavailable(format!(
            "Some partitions cannot be read. {}",
            inquiry.notes().join(" ")
        )));
    }
    let permit = Arc::clone(&context.console.tails)
        .try_acquire_owned()
        .map_err(|_| unavailable("Too many downloads are running.".into()))?;
    // A log is read fastest from its start, and the file can then be written to another topic in the right order.
    let search = Search { newest_first: false, limit: RECORDS, ..search };
    let shared = Arc::new((credential_of(&context), context, search, permit));
    let pages = stream::try_unfold(ranges, move |ranges| {
        let shared = Arc::clone(&shared);
        async move {
            let (credential, context, search, _) = &*shared;
            if credential_of(context) != *credential {
                return Err(io::Error::other("the user's password has changed"));
            }
            Box::pin(next_page(context, search, ranges)).await
        }
    });
    let disposition = format!("attachment; filename=\"{}.jsonl\"", topic.name);
    Ok((
        [
            (header::CONTENT_TYPE, "application/x-ndjson".into()),
            (header::CONTENT_DISPOSITION, disposition),
        ],
        Body::from_stream(pages),
    )
        .into_response())
}

async fn next_page(
    context: &PageContext,
    search: &Search,
    mut ranges: Ranges,
) -> io::Result<Option<(Vec<u8>, Ranges)>> {
    // One partition at a time, so that no page holds the matches of many.
    let Some((of, range)) = ranges.pop_first() else { return Ok(None) };
    let inquiry = context.inquire().await.map_err(|PageError(_, why)| io::Error::other(why))?;
    let notes = inquiry.notes().len();
    let found = search.run(&inquiry, Ranges::from([(of.clone(), range.clone())])).await;
    if inquiry.notes().len() > notes || found.remaining.get(&of) == Some(&range) {
        return Err(io::Error::other(format!("cannot read {of}")));
    }
    ranges.extend(found.remaining);
    let print = move || {
        let mut lines = Vec::new();
        found
            .records
            .iter()
            .try_for_each(|record| client::record_json::print(record, &mut lines))
            .map(|()| lines)
    };
    Ok(Some((on_worker(print).await.ok_or(io::ErrorKind::Other)??, ranges)))
}
