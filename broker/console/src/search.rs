//! A search for records, within a budget of time and bytes.
//!
//! Each partition has a range of offsets that is still to be searched. A search scans all ranges in rounds, one fetch each, until every
//! partition has a page of matches or the budget is spent. It then merges the matches by timestamp, and shrinks each range by the part
//! that the page covers. The next page starts from the remaining ranges, so paging neither skips nor repeats a record.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use client::Error;
use client::consumer::{Peek, Record};
use futures::stream::{FuturesUnordered, StreamExt};
use memchr::memmem;
use protocol::batch::Header;
use protocol::ids::{Offset, TopicPartition};
use tokio::sync::Semaphore;
use tokio::time::timeout_at;

use super::filter::{Filter, document, has_text, squeezed};
use super::query::{ClusterQuery, sentence};

/// The number of bytes after which a search stops.
const BUDGET_BYTES: usize = 64 << 20;
/// The size of a fetch. It shrinks with the number of partitions, so that one round fits into the budget.
const FETCH_BYTES: Range<usize> = 16 << 10..1 << 20;
/// The number of partitions that a search reads at once.
const CONCURRENT_MAX: usize = 4;
/// The number of bytes that a record or header counts for, in addition to its key and value.
const OVERHEAD_BYTES: usize = 64;

/// Limits the searches that run at once in this process, and with them the memory and the processor time of all searches.
static RUNNING: Semaphore = Semaphore::const_new(4);

/// The offsets that are still to be searched in each partition.
pub(crate) type Ranges = BTreeMap<TopicPartition, Range<i64>>;

/// The records to search for.
#[derive(Clone, Debug, Default)]
pub(crate) struct Search {
    /// The bytes that the key must contain.
    pub(crate) key: Vec<u8>,
    /// The bytes that the value must contain.
    pub(crate) value: Vec<u8>,
    pub(crate) filter: Filter,
    /// The earliest timestamp. Timestamps need not increase with offsets, so a starting offset alone would let earlier ones through.
    pub(crate) since: Option<i64>,
    pub(crate) newest_first: bool,
    /// The maximum number of records to return.
    pub(crate) limit: usize,
}

/// One page of a search.
#[derive(Debug, Default)]
pub(crate) struct Found {
    pub(crate) records: Vec<Record>,
    /// The ranges for the next page. None of them is empty.
    pub(crate) remaining: Ranges,
    /// The number of records that were compared.
    pub(crate) scanned: u64,
    /// True if the budget ran out before the page was complete.
    pub(crate) is_cut_short: bool,
}

impl Search {
    pub(crate) async fn run(&self, inquiry: &ClusterQuery, ranges: Ranges) -> Found {
        let fetch_bytes = BUDGET_BYTES / 4 / ranges.len().max(1);
        let fetch_bytes = fetch_bytes.clamp(FETCH_BYTES.start, FETCH_BYTES.end);
        let new = |(partition, range)| Scan {
            partition,
            range,
            span: self.limit as i64,
            fetch_bytes,
            matches: VecDeque::new(),
            scanned: 0,
            has_failed: false,
        };
        let mut scans: Vec<Scan> = ranges.into_iter().map(new).collect();
        // A step changes its scan only when it completes, so the deadline may cancel it at any point.
        let _ = timeout_at(inquiry.step_deadline(), self.scan(inquiry, &mut scans)).await;
        let is_cut_short = scans.iter().any(|scan| scan.wants_more(self));
        let records = self.merge(&mut scans);
        let scanned = scans.iter().map(|scan| scan.scanned).sum();
        let remaining = scans.into_iter().map(|scan| scan.into_remaining(self));
        let remaining = remaining.filter(|(_, range)| !range.is_empty()).collect();
        Found { records, remaining, scanned, is_cut_short }
    }

    async fn scan(&self, inquiry: &ClusterQuery, scans: &mut [Scan]) {
        let _permit = RUNNING.acquire().await;
        let search = Arc::new(self.clone());
        let mut waiting: VecDeque<&mut Scan> = scans.iter_mut().collect();
        let (mut running, mut spent) = (FuturesUnordered::new(), 0);
        loop {
            while running.len() < CONCURRENT_MAX
                && spent < BUDGET_BYTES
                && let Some(scan) = waiting.pop_front()
            {
                if scan.wants_more(self) {
                    running.push(scan.step(inquiry, &search));
                }
            }
            let Some((scan, bytes)) = running.next().await else { return };
            spent += bytes;
            waiting.push_back(scan);
        }
    }

    /// Takes a page of matches from the scans, in the order of their timestamps. The order within a partition is kept.
    fn merge(&self, scans: &mut [Scan]) -> Vec<Record> {
        let next = || {
            let heads = scans.iter_mut().filter(|scan| !scan.matches.is_empty());
            let time = |scan: &&mut Scan| scan.matches[0].timestamp;
            let first =
                if self.newest_first { heads.max_by_key(time) } else { heads.min_by_key(time) };
            first?.matches.pop_front()
        };
        std::iter::from_fn(next).take(self.limit).collect()
    }

    fn matches(&self, record: &Record) -> bool {
        let contains = |data: &Option<Bytes>, part: &[u8]| {
            part.is_empty() || data.as_ref().is_some_and(|data| memmem::find(data, part).is_some())
        };
        let is_displayed = || {
            let is_json = |value: &&Bytes| value.starts_with(b"{") || value.starts_with(b"[");
            record.value.as_ref().filter(is_json).is_some_and(|value| {
                let is_spaced = self.value.iter().any(u8::is_ascii_whitespace);
                (is_spaced && memmem::find(&squeezed(value), &squeezed(&self.value)).is_some())
                    || (value.contains(&b'\\')
                        && document(record).is_some_and(|it| has_text(&it, &self.value)))
            })
        };
        self.since.is_none_or(|since| record.timestamp.get() >= since)
            && contains(&record.key, &self.key)
            && (contains(&record.value, &self.value) || is_displayed())
            && self.filter.matches(record)
    }

    /// Decodes the fetched records before the offset `until`, and keeps a page of matches.
    fn sift(&self, mut peek: Peek, until: i64) -> Sifted {
        let mut sifted = Sifted { fetched_bytes: peek.fetched_bytes(), ..Sifted::default() };
        while peek.next_offset().get() < until
            && sifted.record_bytes < Peek::UNPACKED_BYTES_MAX
            && (self.newest_first || sifted.matches.len() < self.limit)
        {
            match peek.next() {
                Some(Ok(record)) if record.offset.get() < until => {
                    sifted.scanned += 1;
                    sifted.record_bytes +=
                        size(&record) + (1 + record.headers.len()) * OVERHEAD_BYTES;
                    sifted.matches.extend(self.matches(&record).then_some(record));
                    if sifted.matches.len() > self.limit {
                        sifted.matches.pop_front();
                    }
                }
                Some(Err(error)) => {
                    sifted.record_bytes += Peek::UNPACKED_BYTES_MAX;
                    sifted.skipped = Some((peek.batch_offset().get(), error));
                }
                Some(Ok(_)) | None => break,
            }
        }
        sifted.matches.iter_mut().for_each(detach);
        sifted.reached = peek.next_offset().get().min(until);
        sifted
    }
}

/// The progress of a search in one partition.
#[derive(Debug)]
struct Scan {
    partition: TopicPartition,
    /// The offsets that have not been scanned.
    range: Range<i64>,
    /// The number of offsets that a step covers when the newest records come first. A log can only be read forwards, so such a step
    /// must reach the end of the range with one fetch. The span adapts to the size of the records.
    span: i64,
    fetch_bytes: usize,
    /// The matches, in the order of the search.
    matches: VecDeque<Record>,
    scanned: u64,
    has_failed: bool,
}

/// The result of one fetch.
#[derive(Debug, Default)]
struct Sifted {
    /// The matches, oldest first.
    matches: VecDeque<Record>,
    /// The offset after the last record that was looked at.
    reached: i64,
    scanned: u64,
    fetched_bytes: usize,
    record_bytes: usize,
    /// The first offset of a batch that was skipped, and the reason.
    skipped: Option<(i64, Error)>,
}

impl Scan {
    fn wants_more(&self, search: &Search) -> bool {
        !self.has_failed && !self.range.is_empty() && self.matches.len() < search.limit
    }

    /// Scans one fetch. Returns the scan, and the number of bytes to charge to the budget.
    async fn step(&mut self, inquiry: &ClusterQuery, search: &Arc<Search>) -> (&mut Self, usize) {
        let Range { start, end } = self.range;
        let from = if search.newest_first { start.max(end - self.span) } else { start };
        let sifted = match self.read(inquiry, Arc::clone(search), from).await {
            Ok(sifted) => sifted,
            Err(error) => {
                inquiry.note(sentence(&error));
                self.has_failed = true;
                return (self, 0);
            }
        };
        if let Some((_, error)) = &sifted.skipped {
            inquiry.note(format!("{} The batch is left out.", sentence(error)));
        }
        let bytes = sifted.fetched_bytes.max(sifted.record_bytes);
        // A fetch makes no progress if the log has been truncated since the search began.
        self.has_failed = sifted.reached == from;
        if !search.newest_first {
            self.range.start = sifted.reached;
            self.scanned += sifted.scanned;
            self.matches.extend(sifted.matches);
        } else if sifted.reached < end {
            self.span = (sifted.reached - from).min(end - sifted.reached).max(1);
        } else {
            let growth = (self.fetch_bytes / 2) as f64 / sifted.record_bytes.max(1) as f64;
            self.span = (((end - from) as f64 * growth.min(16.0)) as i64).max(1);
            // Older matches of this fetch have been dropped if it had more than a page, so the range keeps their offsets.
            let oldest = sifted.matches.front().filter(|_| sifted.matches.len() == search.limit);
            // A batch that was skipped is skipped as a whole, even if it begins before this step.
            let from = sifted.skipped.as_ref().map_or(from, |(batch, _)| from.min(*batch));
            self.range.end = oldest.map_or(from, |oldest| oldest.offset.get());
            self.scanned += sifted.scanned;
            self.matches.extend(sifted.matches.into_iter().rev());
        }
        (self, bytes)
    }

    async fn read(
        &self,
        inquiry: &ClusterQuery,
        search: Arc<Search>,
        from: i64,
    ) -> Result<Sifted, Error> {
        let (bytes, until) = (self.fetch_bytes as i32, self.range.end);
        let peek = Peek::fetch(inquiry.cluster(), &self.partition, Offset(from), bytes).await?;
        on_worker(move || search.sift(peek, until)).await.ok_or(Error::Closed)
    }

    /// Returns the offsets that the page does not cover: those not scanned, and those from the first match that was not taken.
    fn into_remaining(self, search: &Search) -> (TopicPartition, Range<i64>) {
        let range = match self.matches.front() {
            None => self.range,
            Some(next) if search.newest_first => self.range.start..next.offset.get() + 1,
            Some(next) => next.offset.get()..self.range.end,
        };
        (self.partition, range)
    }
}

/// Runs work on records on one of a few threads. The work keeps its place until it ends, even if its page has given up on it.
pub(crate) async fn on_worker<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    static WORKERS: Semaphore = Semaphore::const_new(4);
    let permit = WORKERS.acquire().await;
    let work = move || {
        let _permit = permit;
        work()
    };
    tokio::task::spawn_blocking(work).await.ok()
}

/// Returns the size of a record's key, value and headers.
pub(crate) fn size(record: &Record) -> usize {
    let length = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter().map(|header| header.key.len() + length(&header.value));
    length(&record.key) + length(&record.value) + headers.sum::<usize>()
}

/// Copies the data of a record, which would otherwise keep its whole fetch in memory.
fn detach(record: &mut Record) {
    let copy = |data: &Option<Bytes>| data.as_deref().map(Bytes::copy_from_slice);
    let headers = record.headers.iter();
    let headers = headers
        .map(|one| Header { key: Bytes::copy_from_slice(&one.key), value: copy(&one.value) });
    record.headers = headers.collect();
    (record.key, record.value) = (copy(&record.key), copy(&record.value));
}
