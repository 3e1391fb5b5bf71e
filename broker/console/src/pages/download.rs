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
use super::stretches::Extents;
use super::tail::{credential_of, take_place};
use crate::search::{PAGE_WORKERS, Search, Stretch};

/// The number of records in a page.
const RECORDS: usize = 2_000;

pub(super) async fn stream(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Response, PageError> {
    let inquiry = context.inquire().await?;
    let topic = inquiry.topic(&name).await?;
    require_read(&context, &name)?;
    let search = record_query::search(&context.fields, context.broker.date())?;
    let extents = Extents::list(&inquiry, &topic, &context.fields).await?;
    if extents.has_gaps {
        let why = format!("Some partitions cannot be read. {}", inquiry.notes().join(" "));
        return Err(PageError(StatusCode::SERVICE_UNAVAILABLE, why));
    }
    let place = take_place(&context)?;
    // The format has no place for a remark, so the name of the file carries it.
    let remark = if extents.held_back(&inquiry).await > 0 { "-until-open-transaction" } else { "" };
    let mut stretches = extents.narrow(&inquiry, &context.fields, &search).await?;
    // A log is read fastest from its start, and the file can then be written to another topic in the right order.
    let search = Search { newest_first: false, limit: RECORDS, ..search };
    stretches.retain(|stretch| stretch.count() > 0);
    stretches.reverse();
    let shared = Arc::new((credential_of(&context), context, search, place));
    let pages = stream::try_unfold(stretches, move |stretches| {
        let shared = Arc::clone(&shared);
        async move {
            let (credential, context, search, _) = &*shared;
            if credential_of(context) != *credential {
                return Err(io::Error::other("the user's password has changed"));
            }
            Box::pin(next_page(context, search, stretches)).await
        }
    });
    let disposition = format!("attachment; filename=\"{}{remark}.jsonl\"", topic.name);
    Ok((
        [
            (header::CONTENT_TYPE, "application/x-ndjson".into()),
            (header::CONTENT_DISPOSITION, disposition),
        ],
        Body::from_stream(pages),
    )
        .into_response())
}

/// Returns the next lines of the file, and the stretches that remain. The last stretch in the list is the next one.
async fn next_page(
    context: &PageContext,
    search: &Search,
    mut stretches: Vec<Stretch>,
) -> io::Result<Option<(Vec<u8>, Vec<Stretch>)>> {
    let Some(stretch) = stretches.pop() else { return Ok(None) };
    let inquiry = context.inquire().await.map_err(|PageError(_, why)| io::Error::other(why))?;
    let found = search.run(&inquiry, &context.user, vec![stretch.clone()]).await;
    if found.has_gaps || found.remaining.first() == Some(&stretch) {
        return Err(io::Error::other(format!("cannot read {}", stretch.partition)));
    }
    stretches.extend(found.remaining);
    let print = move || {
        let mut lines = Vec::new();
        found
            .records
            .iter()
            .try_for_each(|record| client::record_json::print(record, &mut lines))
            .map(|()| lines)
    };
    Ok(Some((PAGE_WORKERS.run(print).await.ok_or(io::ErrorKind::Other)??, stretches)))
}
