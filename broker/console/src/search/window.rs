//! A window: some offsets of one partition, which a scan reads in one step.
//!
//! A log can only be read forwards. A search for the newest records therefore moves backwards from
//! window to window, and reads each one from its start. While a worker matches the records of one
//! fetch, the next fetch is already under way.
//!
//! A worker cannot wait for the schema registry. From the first framed record on, it therefore only
//! collects the records. Their schemas are then looked up, and a second job decodes and compares
//! them. A match is kept as it was written.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::consumer::{Peek, Record};
use client::filter::Explanation;
use client::{Cluster, Error};
use futures::future::{OptionFuture, join};
use http_server::Allowance;
use protocol::batch::Header;
use protocol::ids::{Offset, TimestampMs, TopicPartition};
use schemas::Decoder;
use server::scheduling::Reservation;
use tokio::time::Instant;

use super::page::is_overfull;
use super::workers::Workers;
use super::workspace::{BATCH_BYTES, Workspace};
use super::{Histogram, Level, Search, weight};
use crate::schema_cache::SchemaCache;

/// The size of the records that a worker matches before it yields to other searches.
const JOB_BYTES: usize = 4 << 20;
/// The maximum number of records that wait for their schemas.
const WAITING_MAX: usize = 8192;
/// The time for which they wait.
const LOOKUP_TIME: Duration = Duration::from_secs(2);
/// The time after which a window ends early, if it is spent on decoding. The size of a record says
/// little about that cost.
const DECODE_TIME: Duration = Duration::from_millis(500);

/// The way in which all windows of a scan are read.
#[derive(Debug)]
pub(super) struct Reader {
    pub(super) cluster: Cluster,
    pub(super) schemas: SchemaCache,
    pub(super) user: Allowance,
    pub(super) workers: &'static Workers,
    pub(super) fetch_bytes: usize,
    /// The size that a window should have. One that turns out twice as large is not read to its
    /// end.
    pub(super) window_bytes: usize,
}

/// A window, and its results so far.
#[derive(Debug)]
pub(super) struct Window {
    search: Arc<Search>,
    pub(super) offsets: Range<i64>,
    /// The offset after the last record that was looked at.
    pub(super) reached: i64,
    /// The maximum number of matches to keep.
    matches_max: usize,
    /// The maximum size of those matches.
    match_bytes_max: usize,
    /// The matches that come first in the order of the search, sorted by offset.
    pub(super) matches: VecDeque<Record>,
    match_bytes: usize,
    /// The offset of the next match in the order of the search.
    pub(super) left_out: Option<i64>,
    pub(super) stats: SearchStats,
    /// The size of the fetched batches, including their records outside the window.
    pub(super) fetched_bytes: usize,
    /// The time for which a quota delays the next fetch.
    pub(super) throttle: Duration,
    /// The first offset of a batch that was skipped, and the reason.
    pub(super) skipped: Option<(i64, Error)>,
    /// True if a match may have more headers than were read.
    pub(super) lacks_headers: bool,
    /// True if records were compared without decoding, because the registry was too slow.
    pub(super) lacks_schemas: bool,
    /// The reason why the first value that names a schema was compared without decoding.
    pub(super) why_undecoded: Option<String>,
    /// The records that have been read, but are compared only once their schemas are known.
    waiting: Vec<Record>,
    /// The time that is left for decoding.
    decode_time: Duration,
    workspace: Workspace,
}

/// A fetch, and the reservation for its buffer.
struct Fetched {
    peek: Peek,
    _reservation: Reservation,
}

/// The counts of a search, or of a part of it.
#[derive(Debug, Default)]
pub(crate) struct SearchStats {
    pub(crate) scanned: u64,
    /// The size of the scanned records after decompression, with their overhead.
    pub(crate) bytes: usize,
    pub(crate) matches: u64,
    pub(crate) histogram: Histogram,
    pub(crate) explanation: Explanation,
}

impl Reader {
    /// Reads a window to its end, unless it is too large or its partition has no more records.
    /// Returns `None` if the tenant has no headroom for its first batch.
    pub(super) async fn read(
        &self,
        partition: &TopicPartition,
        mut window: Window,
    ) -> Result<Option<Window>, Error> {
        let bytes_max = 2 * self.window_bytes;
        let Some(mut fetched) = self.fetch(partition, window.reached).await? else {
            return Ok(None);
        };
        loop {
            let bytes = fetched.peek.fetched_bytes();
            window.fetched_bytes += bytes;
            window.throttle = fetched.peek.throttle();
            let next = fetched.peek.end_offset().get();
            let has_more =
                window.reached < next && next < window.offsets.end && window.cost() < bytes_max;
            let prefetch = (has_more && bytes <= BATCH_BYTES).then(|| self.fetch(partition, next));
            let (matched, prefetch) =
                join(Box::pin(self.match_records(window, fetched)), OptionFuture::from(prefetch))
                    .await;
            window = matched?;
            if !has_more || window.reached != next || window.is_out_of_time() {
                return Ok(Some(window));
            }
            let following = match prefetch {
                Some(prefetch) => prefetch?,
                None => self.fetch(partition, next).await?,
            };
            let Some(following) = following else { return Ok(Some(window)) };
            fetched = following;
        }
    }

    /// Returns `None` if the broker has sent a large batch, for which the tenant has no headroom.
    /// Its size is unknown until it arrives.
    async fn fetch(&self, partition: &TopicPartition, from: i64) -> Result<Option<Fetched>, Error> {
        let mut reservation = self.user.reserve_for_step(self.fetch_bytes);
        let fetch = || Peek::fetch(&self.cluster, partition, Offset(from), self.fetch_bytes as i32);
        let peek = Box::pin(self.cluster.retrying(fetch)).await?;
        let bytes = peek.fetched_bytes();
        if bytes > BATCH_BYTES && !self.user.memory_pool().has_headroom(bytes) {
            return Ok(None);
        }
        reservation.resize(bytes);
        Ok(Some(Fetched { peek, _reservation: reservation }))
    }

    /// Matches the records of a fetch, in as many jobs as their size after decompression requires.
    async fn match_records(
        &self,
        mut window: Window,
        mut fetched: Fetched,
    ) -> Result<Window, Error> {
        loop {
            if fetched.peek.is_paused() {
                window.workspace.enlarge(&self.user).await;
            }
            let job = move || {
                let has_more = window.match_records(&mut fetched.peek);
                (window, fetched, has_more)
            };
            let has_more;
            (window, fetched, has_more) =
                self.workers.run(&self.user, job).await.ok_or(Error::Closed)?;
            if !window.waiting.is_empty() {
                window = Box::pin(self.decode(window, fetched.peek.next_offset())).await?;
            }
            if !has_more || window.stats.bytes >= 2 * self.window_bytes || window.is_out_of_time() {
                drop(fetched);
                // A quota or an unreachable leader can delay the next fetch.
                window.workspace.shrink(window.match_bytes);
                return Ok(window);
            }
        }
    }

    /// Looks up the schemas of the waiting records, and matches them. `next` is the offset after
    /// them.
    async fn decode(&self, mut window: Window, next: Offset) -> Result<Window, Error> {
        let decoder = self.schemas.decoder_for(&window.waiting, &self.user, LOOKUP_TIME).await;
        window.lacks_schemas |= decoder.is_none();
        let job = move || {
            window.match_waiting(decoder.as_ref(), next);
            window
        };
        self.workers.run(&self.user, job).await.ok_or(Error::Closed)
    }
}

impl Window {
    pub(super) fn new(
        search: Arc<Search>,
        offsets: Range<i64>,
        matches_max: usize,
        match_bytes_max: usize,
        user: &Allowance,
    ) -> Self {
        Self {
            search,
            reached: offsets.start,
            offsets,
            matches_max,
            match_bytes_max,
            matches: VecDeque::new(),
            match_bytes: 0,
            left_out: None,
            stats: SearchStats::default(),
            fetched_bytes: 0,
            throttle: Duration::ZERO,
            skipped: None,
            lacks_headers: false,
            lacks_schemas: false,
            why_undecoded: None,
            waiting: Vec::new(),
            decode_time: DECODE_TIME,
            workspace: Workspace::new(user),
        }
    }

    /// Returns the number of bytes that the window has cost.
    pub(super) fn cost(&self) -> usize {
        self.fetched_bytes.max(self.stats.bytes)
    }

    fn is_out_of_time(&self) -> bool {
        self.decode_time.is_zero() || self.lacks_schemas
    }

    /// Matches the next records of a fetch. Returns whether it may have more for this window.
    fn match_records(&mut self, peek: &mut Peek) -> bool {
        self.workspace.begin_job(peek, JOB_BYTES, self.match_bytes);
        let bytes_max = self.stats.bytes + JOB_BYTES;
        let mut times: Option<(TimestampMs, TimestampMs)> = None;
        let has_more = loop {
            if peek.next_offset().get() >= self.offsets.end {
                break false;
            } else if self.stats.bytes >= bytes_max || self.waiting.len() == WAITING_MAX {
                break true;
            }
            match peek.next() {
                Some(Ok(record)) if record.offset.get() < self.offsets.end => {
                    let time = record.timestamp;
                    if time.get() >= 0 && self.search.filter.times.contains(time) {
                        let (first, last) = times.unwrap_or((time, time));
                        times = Some((first.min(time), last.max(time)));
                    }
                    self.take(record);
                }
                Some(Err(error)) => {
                    self.stats.bytes += Peek::DECOMPRESSED_BYTES_MAX;
                    self.skipped.get_or_insert((peek.batch_offset().get(), error));
                }
                Some(Ok(_)) => break false,
                None => break peek.is_paused() && peek.batch_offset().get() < self.offsets.end,
            }
        };
        // The chart spans all records, so that it also shows when there were no matches.
        if let Some((first, last)) = times {
            self.stats.histogram.cover(first);
            self.stats.histogram.cover(last);
        }
        if self.waiting.is_empty() {
            self.end_job(peek.next_offset());
        }
        has_more
    }

    /// Matches the waiting records. If the time runs out, the window ends after the last one that
    /// was compared.
    fn match_waiting(&mut self, decoder: Option<&Decoder>, mut next: Offset) {
        let deadline = Instant::now() + self.decode_time;
        for (index, record) in std::mem::take(&mut self.waiting).into_iter().enumerate() {
            if index > 0 && Instant::now() >= deadline {
                next = record.offset;
                break;
            }
            let decoded = decoder.and_then(|decoder| decoder.as_json(&record));
            let compared = decoded.as_ref().unwrap_or(&record);
            let is_raw = compared.value == record.value;
            let may_be_missed =
                is_raw && self.search.decodes.value && !self.search.filter.matches(compared);
            if may_be_missed && self.why_undecoded.is_none() {
                self.why_undecoded = decoder
                    .and_then(|decoder| decoder.why_undecoded(schemas::Part::Value, &record));
            }
            self.compare(record, decoded.as_ref());
        }
        self.decode_time = deadline.saturating_duration_since(Instant::now());
        self.end_job(next);
    }

    /// Advances to an offset, and releases all records before it but the matches.
    fn end_job(&mut self, next: Offset) {
        for record in self.matches.iter_mut().filter(|record| record.offset.get() >= self.reached) {
            detach(record);
        }
        self.reached = next.get().min(self.offsets.end);
        self.workspace.end_job(self.match_bytes);
    }

    /// Compares a record, unless it or an earlier one has to wait for a schema.
    fn take(&mut self, record: Record) {
        self.stats.bytes += weight(&record);
        if self.waiting.is_empty() && !self.search.decodes.may_be_framed(&record) {
            self.compare(record, None)
        } else {
            self.waiting.push(record)
        }
    }

    fn compare(&mut self, record: Record, decoded: Option<&Record>) {
        self.stats.scanned += 1;
        let seen = decoded.unwrap_or(&record);
        if self.stats.explanation.matches(&self.search.filter, seen) {
            self.stats.matches += 1;
            self.stats.histogram.count(record.timestamp, Level::of(seen.value.as_deref()));
            self.lacks_headers |= record.headers.len() == Peek::HEADERS_MAX;
            self.keep(record);
        }
    }

    fn keep(&mut self, record: Record) {
        let newest_first = self.search.newest_first;
        if !newest_first && self.left_out.is_some() {
            return;
        }
        self.match_bytes += weight(&record);
        self.matches.push_back(record);
        while is_overfull(
            self.matches.len(),
            self.matches_max,
            self.match_bytes,
            self.match_bytes_max,
        ) {
            let last =
                if newest_first { self.matches.pop_front() } else { self.matches.pop_back() };
            let last = last.expect("an empty window is not overfull");
            self.match_bytes -= weight(&last);
            self.left_out = Some(last.offset.get());
        }
    }
}

impl SearchStats {
    pub(super) fn merge(&mut self, other: &Self) {
        self.scanned += other.scanned;
        self.bytes += other.bytes;
        self.matches += other.matches;
        self.histogram.merge(&other.histogram);
        self.explanation.merge(&other.explanation);
    }
}

/// Copies the data of a record, which would otherwise keep its whole fetch in memory.
fn detach(record: &mut Record) {
    let copy = |data: &Option<Bytes>| data.as_deref().map(Bytes::copy_from_slice);
    for header in &mut record.headers {
        *header = Header { key: Bytes::copy_from_slice(&header.key), value: copy(&header.value) };
    }
    record.key = copy(&record.key);
    record.value = copy(&record.value);
}
