//! `/topics/{topic}/download`: all records that match a search, as JSON Lines in the format of
//! `sapwood topic consume -J`. Filters see the decoded records, but the file has them as they were
//! written.
//!
//! The file is sent page by page, so its size does not matter. If a record cannot be read, the
//! connection breaks off, and the browser reports a failed download instead of keeping a file with
//! a gap.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::Path;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use client::Cluster;
use engine::metadata::ScramCredential;
use futures::stream;

use super::admission::refusal;
use super::context::{PageContext, PageError};
use super::ranges::{Extents, SearchedRanges};
use super::record_query;
use super::selection::Selection;
use super::tail::credential_of;
use crate::query::ClusterQuery;
use crate::search::{Found, Goal, PAGE_WORKERS, PartitionRange, Scan, Search};
use crate::sessions;

/// The number of records in a page.
const RECORDS: usize = 2_000;
/// The size after which a chunk of the file ends. A page is printed only as fast as its client
/// reads.
const CHUNK_BYTES: usize = 128 << 10;
/// The pause before a page is read again, if the tenant had no headroom for it.
const HEADROOM_PAUSE: Duration = Duration::from_secs(2);
/// The number of those attempts after which the download fails.
const ATTEMPTS_MAX: usize = 15;

/// The part of a page that has not been printed.
struct Unprinted {
    fragments: Box<dyn Iterator<Item = String> + Send>,
    /// Keeps the reservation for the records alive.
    _page: Found,
}

struct Download {
    context: PageContext,
    /// Collects the notes. It has no deadline.
    cluster_query: ClusterQuery,
    cluster: Cluster,
    search: Arc<Search>,
    /// The ranges that remain. The last one is the next.
    ranges: Vec<PartitionRange>,
    unprinted: Option<Unprinted>,
    /// The credential with which the user has logged in.
    credential: Option<Arc<ScramCredential>>,
}

pub(super) async fn stream(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Response, PageError> {
    let cluster_query = context.begin_query().await?;
    let selection = Selection::resolve(&context, &cluster_query, &name, &context.fields).await?;
    let search = record_query::search(&context.fields, context.broker.wall_time())?;
    let extents = Extents::list(&cluster_query, &selection, &context.fields).await?;
    if extents.has_gaps {
        let reason = format!("Some partitions cannot be read. {}", cluster_query.notes().join(" "));
        return Err(PageError(StatusCode::SERVICE_UNAVAILABLE, reason));
    }
    // The format has no place for a warning, so the name of the file carries it.
    let held_back =
        if extents.held_back(&cluster_query).await > 0 { "-until-open-transaction" } else { "" };
    let cluster_query = cluster_query.for_stream();
    let narrow = extents.narrow(&cluster_query, &context.allowance, &context.fields, &search);
    let SearchedRanges { mut ranges, stops_early } = Box::pin(narrow).await?;
    let late = if stops_early { "-may-lack-late-records" } else { "" };
    // A log is read fastest from its start, and the file can then be written to another topic in
    // the right order.
    let search = Arc::new(Search { newest_first: false, limit: RECORDS, ..search });
    ranges.retain(|range| range.count() > 0);
    ranges.reverse();
    let download = Box::new(Download {
        credential: credential_of(&context),
        cluster: sessions::for_searching(&context.broker, &context.user),
        context,
        cluster_query,
        search,
        ranges,
        unprinted: None,
    });
    let pages = stream::try_unfold(download, |mut download| async move {
        let lines = Box::pin(download.next_chunk()).await?;
        io::Result::Ok(lines.map(|lines| (lines, download)))
    });
    let disposition = format!("attachment; filename=\"{name}{held_back}{late}.jsonl\"");
    Ok((
        [
            (header::CONTENT_TYPE, "application/x-ndjson".into()),
            (header::CONTENT_DISPOSITION, disposition),
        ],
        Body::from_stream(pages),
    )
        .into_response())
}

impl Download {
    /// Returns the next bytes of the file, which may be none, or `None` at its end.
    async fn next_chunk(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut unprinted = match self.unprinted.take() {
            Some(unprinted) => unprinted,
            None => {
                let Some(range) = self.ranges.pop() else { return Ok(None) };
                let mut page = Box::pin(self.read_page(range)).await?;
                self.ranges.append(&mut page.remaining);
                let records = std::mem::take(&mut page.records);
                let fragments = Box::new(records.into_iter().flat_map(client::record_json::chunks));
                Unprinted { fragments, _page: page }
            }
        };
        let print = move || {
            let mut chunk = Vec::new();
            while chunk.len() < CHUNK_BYTES
                && let Some(fragment) = unprinted.fragments.next()
            {
                chunk.extend_from_slice(fragment.as_bytes());
            }
            chunk.shrink_to_fit();
            let has_more = chunk.len() >= CHUNK_BYTES;
            (chunk, has_more.then_some(unprinted))
        };
        let (chunk, rest) =
            PAGE_WORKERS.run(&self.context.allowance, print).await.ok_or(io::ErrorKind::Other)?;
        self.unprinted = rest;
        Ok(Some(chunk))
    }

    /// Reads the first page of a range. Waits a while if the tenant has no headroom for its first
    /// record.
    async fn read_page(&mut self, range: PartitionRange) -> io::Result<Found> {
        for _ in 0..ATTEMPTS_MAX {
            let mut scan = Scan::new(
                Arc::clone(&self.search),
                Goal::Page,
                self.cluster.clone(),
                &self.cluster_query.schemas,
                &self.context.allowance,
                vec![range.clone()],
            );
            scan.run_time_slice(&self.cluster_query).await;
            tokio::time::sleep(scan.throttle).await;
            if credential_of(&self.context) != self.credential {
                return Err(io::Error::other("the user's password has changed"));
            }
            let found = scan.finish();
            if found.has_gaps {
                return Err(io::Error::other(self.cluster_query.notes().join(" ")));
            } else if !found.lacks_headroom || !found.records.is_empty() {
                return Ok(found);
            }
            tokio::time::sleep(HEADROOM_PAUSE).await;
        }
        Err(io::Error::other(refusal().1))
    }
}
