//! A search for records (docs/decisions/console.md).
//!
//! ```text
//! Search ─► Scan ─► Window       some offsets of one partition, which `Workers` match
//!            ├────► Page         the first matches, merged by timestamp
//!            └────► SearchStats  the number of records and matches, and their `Histogram`
//! ```
//!
//! A scan advances only while its owner waits for it, and holds no fetched data in between.
//! Dropping it cancels it. The next page starts from the offsets that this one does not cover, so
//! paging neither skips nor repeats a record.

mod framing;
mod histogram;
mod level;
mod page;
mod scan;
mod window;
mod workers;
mod workspace;

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use client::consumer::Record;
use client::filter::{Explanation, Filter};
use http_server::Allowance;
use protocol::ids::TopicPartition;
use server::scheduling::{Reservation, TenantLimiter};
use tokio::time::timeout_at;

pub(crate) use framing::Parts;
pub(crate) use histogram::{Counts, Histogram};
pub(crate) use level::Level;
pub(crate) use scan::{Goal, Scan};
pub(crate) use workers::PAGE_WORKERS;

use crate::query::ClusterQuery;

/// The number of bytes after which the search of a page stops.
const QUICK_PAGE_BYTES_MAX: usize = 64 << 20;
/// The number of bytes that a record or header counts for, in addition to its key and value.
const OVERHEAD_BYTES: usize = 64;

/// Limits the searches of pages that run at once, and with them their memory.
static PAGE_SEARCH_LIMITER: TenantLimiter = TenantLimiter::new(4, 3);

/// The records to search for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Search {
    pub(crate) filter: Filter,
    /// The parts that are decoded with their registered schemas before they are compared.
    pub(crate) decodes: Parts,
    pub(crate) newest_first: bool,
    /// The maximum number of records on a page.
    pub(crate) limit: usize,
}

/// Offsets that are to be searched. If a partition has two ranges, the second one is unlikely to
/// have matches, and is read last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PartitionRange {
    pub(crate) partition: TopicPartition,
    pub(crate) offsets: Range<i64>,
}

/// One page of a search.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) records: Vec<Record>,
    /// The ranges for the next page. None of them is empty.
    pub(crate) remaining: Vec<PartitionRange>,
    /// The number of records that were compared.
    pub(crate) scanned: u64,
    pub(crate) explanation: Explanation,
    /// True if records that have not been scanned may still belong on the page.
    pub(crate) is_truncated: bool,
    /// True if records could not be read, or not completely. The notes of the cluster query say
    /// why.
    pub(crate) has_gaps: bool,
    /// True if records are missing because the tenant has no headroom for them. They are in
    /// `remaining`.
    pub(crate) lacks_headroom: bool,
    /// The reservation for the records, once their scan has ended.
    _reservation: Option<Reservation>,
}

impl Search {
    /// Searches until a page is complete, or it reaches its limit on time or bytes.
    pub(crate) async fn run(
        &self,
        cluster_query: &ClusterQuery,
        user: &Allowance,
        ranges: Vec<PartitionRange>,
    ) -> Found {
        let cluster = cluster_query.cluster().clone();
        let search = Arc::new(self.clone());
        let mut scan =
            Scan::new(search, Goal::QuickPage, cluster, &cluster_query.schemas, user, ranges);
        let deadline = cluster_query.step_deadline();
        let advance = async {
            let _permit = PAGE_SEARCH_LIMITER.acquire(user.tenant()).await;
            scan.advance(cluster_query, deadline).await;
        };
        // A window changes the scan only when it completes, so the deadline may cancel it at any
        // point.
        let _ = timeout_at(deadline, advance).await;
        scan.finish()
    }
}

impl PartitionRange {
    /// Returns the number of offsets.
    pub(crate) fn count(&self) -> i64 {
        (self.offsets.end - self.offsets.start).max(0)
    }
}

/// Returns the size of a record's key, value and headers.
pub(crate) fn size(record: &Record) -> usize {
    let length = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter().map(|header| header.key.len() + length(&header.value));
    length(&record.key) + length(&record.value) + headers.sum::<usize>()
}

/// Returns the number of bytes that a record counts for in the limits of a search.
fn weight(record: &Record) -> usize {
    size(record) + (1 + record.headers.len()) * OVERHEAD_BYTES
}
