//! A scan: the progress of a search. It reads the windows of all ranges round-robin, a few at a
//! time.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use client::admin::{Admin, Isolation, OffsetAt};
use client::consumer::Peek;
use client::{Cluster, Error, ErrorCode};
use futures::stream::{FuturesUnordered, StreamExt};
use http_server::Allowance;
use protocol::ids::{TimestampMs, TopicPartition};
use server::scheduling::TenantLimiter;
use tokio::time::Instant;

use super::page::Page;
use super::window::{Reader, SearchStats, Window};
use super::workers::{PAGE_WORKERS, STREAM_WORKERS};
use super::{Found, PartitionRange, QUICK_PAGE_BYTES_MAX, Search};
use crate::query::{ClusterQuery, sentence};
use crate::schema_cache::{SchemaCache, TOO_SLOW};

/// The size of a fetch. For a quick page it shrinks with the number of partitions, so that one
/// fetch from each partition fits into [`QUICK_PAGE_BYTES_MAX`].
const FETCH_BYTES: Range<usize> = 16 << 10..1 << 20;
/// The size of a window in a streamed search. The last fetch of a window reads beyond its end, so
/// large ones waste less.
const WINDOW_BYTES: usize = 32 << 20;
/// The time that a window should take. Windows of a slow disk or network are smaller, so that a
/// search keeps reporting its progress.
const WINDOW_TIME: Duration = Duration::from_millis(250);
/// The factor by which a window may have more offsets than the one before it.
const GROWTH_MAX: f64 = 16.0;
/// The number of windows that a scan reads at once.
const CONCURRENT_MAX: usize = 4;
/// The headroom that its tenant needs before a scan reads more than one window at once.
const CONCURRENT_HEADROOM_BYTES: usize = 24 << 20;
/// The time after which a streamed scan releases its permit.
const TIME_SLICE: Duration = Duration::from_millis(400);

/// Limits the streamed scans that read at once, and with them the memory for fetches. The scans of
/// one user run one at a time.
static STREAM_SCAN_LIMITER: TenantLimiter = TenantLimiter::new(4, 1);

/// The point at which a scan ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// The page is complete, or [`QUICK_PAGE_BYTES_MAX`] have been read.
    QuickPage,
    /// The page is complete.
    Page,
    /// All matches have been counted.
    Count,
}

/// The state of a search.
#[derive(Debug)]
pub(crate) struct Scan {
    search: Arc<Search>,
    goal: Goal,
    reader: Arc<Reader>,
    cursors: Vec<Cursor>,
    /// The indexes of the cursors that wait for their next window: one queue for each partition's
    /// first range, and one for the second ranges, which are read last.
    queues: [VecDeque<usize>; 2],
    page: Page,
    pub(crate) stats: SearchStats,
    read_bytes: usize,
    /// The time for which a quota delays the next fetch.
    pub(crate) throttle: Duration,
    has_gaps: bool,
}

/// The progress in one range.
#[derive(Debug)]
struct Cursor {
    /// The offsets that have not been scanned.
    rest: PartitionRange,
    is_low_priority: bool,
    /// The number of offsets in the next window. It adapts to the size of the records.
    span: i64,
    has_failed: bool,
}

/// The result of reading a window.
enum Outcome {
    Read(Box<Window>, Duration),
    /// Retention has overtaken the scan, and the log now starts at this offset.
    Deleted(i64),
    /// The tenant has no headroom for the next batch.
    NoHeadroom,
    Failed(Error),
}

impl Scan {
    /// Prepares a scan. The ranges of a partition must be adjacent in the list.
    pub(crate) fn new(
        search: Arc<Search>,
        goal: Goal,
        cluster: Cluster,
        schemas: &SchemaCache,
        user: &Allowance,
        ranges: Vec<PartitionRange>,
    ) -> Self {
        let reader = if goal == Goal::QuickPage {
            let share = QUICK_PAGE_BYTES_MAX / 4 / ranges.len().max(1);
            let fetch_bytes = share.clamp(FETCH_BYTES.start, FETCH_BYTES.end);
            Reader {
                cluster,
                schemas: schemas.clone(),
                user: user.clone(),
                workers: &PAGE_WORKERS,
                fetch_bytes,
                window_bytes: 2 * fetch_bytes,
            }
        } else {
            let fetch_bytes = FETCH_BYTES.end;
            Reader {
                cluster,
                schemas: schemas.clone(),
                user: user.clone(),
                workers: &STREAM_WORKERS,
                fetch_bytes,
                window_bytes: WINDOW_BYTES,
            }
        };
        let mut cursors = Vec::<Cursor>::new();
        let mut queues = <[VecDeque<usize>; 2]>::default();
        for rest in ranges {
            let is_low_priority =
                cursors.last().is_some_and(|previous| previous.rest.partition == rest.partition);
            queues[usize::from(is_low_priority)].push_back(cursors.len());
            cursors.push(Cursor {
                rest,
                is_low_priority,
                span: search.limit as i64,
                has_failed: false,
            });
        }
        Self {
            page: Page::new(&search, cursors.len(), user),
            search,
            goal,
            reader: Arc::new(reader),
            cursors,
            queues,
            stats: SearchStats::default(),
            read_bytes: 0,
            throttle: Duration::ZERO,
            has_gaps: false,
        }
    }

    /// Extends the axis of the histogram to the time range of the search. A range without an end
    /// reaches until `now`.
    pub(crate) fn chart_range(&mut self, now: TimestampMs) {
        let times = self.search.filter.times;
        let last = times.to.map(|to| TimestampMs(to.get() - 1)).or(times.from.map(|_| now));
        for time in [times.from, last].into_iter().flatten() {
            self.stats.histogram.cover(time);
        }
    }

    /// Waits for a permit, and advances for one time slice. The caller must wait for
    /// [`Self::throttle`] before the next time slice.
    pub(crate) async fn run_time_slice(&mut self, cluster_query: &ClusterQuery) {
        let _permit = STREAM_SCAN_LIMITER.acquire(self.reader.user.tenant()).await;
        self.advance(cluster_query, Instant::now() + TIME_SLICE).await;
    }

    /// Reads windows until the goal is reached, but begins none after the deadline. Problems become
    /// notes of the cluster query.
    ///
    /// A streamed scan also stops when a quota throttles it, so that its owner can wait without
    /// holding a permit.
    pub(super) async fn advance(&mut self, cluster_query: &ClusterQuery, deadline: Instant) {
        let mut running = FuturesUnordered::new();
        let mut has_time = true;
        loop {
            while has_time
                && self.may_begin(running.len())
                && let Some(index) = self.queues.iter_mut().find_map(VecDeque::pop_front)
            {
                if self.wants_more(index) {
                    let partition = self.cursors[index].rest.partition.clone();
                    let outcome =
                        read(Arc::clone(&self.reader), partition, self.next_window(index));
                    running.push(async move { (index, outcome.await) });
                }
            }
            let Some((index, outcome)) = running.next().await else { return };
            if let Some(gap) = self.apply(index, outcome) {
                self.has_gaps = true;
                cluster_query.add_note(gap);
            }
            self.queues[usize::from(self.cursors[index].is_low_priority)].push_back(index);
            let should_pause = self.goal != Goal::QuickPage && !self.throttle.is_zero();
            has_time = Instant::now() < deadline && !should_pause;
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        !(0..self.cursors.len()).any(|index| self.wants_more(index))
    }

    /// Returns the number of offsets that have not been scanned.
    pub(crate) fn offsets_left(&self) -> i64 {
        self.cursors.iter().map(|cursor| cursor.rest.count()).sum()
    }

    /// Returns the page so far.
    pub(crate) fn found(&self) -> Found {
        let remaining = (0..self.cursors.len()).map(|index| self.beyond_page(index));
        let may_add = |index| self.wants_more(index) && self.page.remaining_for(index) > 0;
        Found {
            records: self.page.records(),
            remaining: remaining.filter(|range| range.count() > 0).collect(),
            scanned: self.stats.scanned,
            explanation: self.stats.explanation.clone(),
            is_truncated: (0..self.cursors.len()).any(may_add),
            has_gaps: self.has_gaps,
            lacks_headroom: self.page.lacks_headroom,
            _reservation: None,
        }
    }

    /// Ends the scan, and returns its page. The records stay reserved until the page is dropped.
    pub(crate) fn finish(self) -> Found {
        let found = self.found();
        Found { _reservation: Some(self.page.into_reservation()), ..found }
    }

    fn may_begin(&self, running: usize) -> bool {
        let has_headroom = self.reader.user.memory_pool().has_headroom(CONCURRENT_HEADROOM_BYTES);
        // The fetches of a throttled connection would only wait for each other.
        let running_max = if self.throttle.is_zero() && has_headroom { CONCURRENT_MAX } else { 1 };
        running < running_max
            && (self.goal != Goal::QuickPage || self.read_bytes < QUICK_PAGE_BYTES_MAX)
    }

    fn wants_more(&self, index: usize) -> bool {
        let cursor = &self.cursors[index];
        let is_needed = self.goal == Goal::Count || self.page.remaining_for(index) > 0;
        is_needed && !cursor.has_failed && cursor.rest.count() > 0
    }

    fn next_window(&self, index: usize) -> Window {
        let Cursor { rest, span, .. } = &self.cursors[index];
        let Range { start, end } = rest.offsets;
        let offsets = if self.search.newest_first {
            start.max(end - span)..end
        } else {
            start..end.min(start.saturating_add(*span))
        };
        let mut window = Window::new(
            Arc::clone(&self.search),
            offsets,
            self.page.remaining_for(index),
            self.page.bytes_max,
            &self.reader.user,
        );
        window.stats.explanation = self.stats.explanation.for_part();
        window
    }

    /// Advances a cursor. Returns the reason why records are missing, if any are.
    fn apply(&mut self, index: usize, outcome: Outcome) -> Option<String> {
        let cursor = &mut self.cursors[index];
        let partition = &cursor.rest.partition;
        match outcome {
            Outcome::Failed(error) => {
                cursor.has_failed = true;
                Some(sentence(&error))
            }
            Outcome::NoHeadroom => {
                cursor.has_failed = true;
                self.page.lacks_headroom = true;
                None
            }
            Outcome::Deleted(start) => {
                cursor.rest.offsets.start = start.min(cursor.rest.offsets.end);
                Some(format!(
                    "The oldest records of {} were deleted during the search.",
                    partition.topic
                ))
            }
            // Either a quota has withheld the records, or the log has been truncated since the
            // search began.
            Outcome::Read(window, _) if window.reached == window.offsets.start => {
                self.throttle = window.throttle;
                cursor.has_failed = window.throttle.is_zero();
                cursor.has_failed.then(|| {
                    format!("{partition} has no records from offset {} on.", window.reached)
                })
            }
            Outcome::Read(window, took) => self.apply_window(index, *window, took),
        }
    }

    fn apply_window(&mut self, index: usize, window: Window, took: Duration) -> Option<String> {
        self.read_bytes += window.cost();
        self.throttle = window.throttle;
        let cursor = &mut self.cursors[index];
        let Range { start, end } = window.offsets;
        if self.search.newest_first && window.reached < end {
            // The newest records of the window were not reached, so a smaller window must take its
            // place.
            cursor.span = (window.reached - start).min(end - window.reached);
            return None;
        }
        cursor.span = next_span(&self.reader, &window, took);
        let mut matches = Vec::from(window.matches);
        if self.search.newest_first {
            // A batch that was skipped is skipped as a whole, even if it begins before this window.
            let skipped = window.skipped.as_ref().map_or(start, |(batch, _)| *batch);
            cursor.rest.offsets.end = start.min(skipped).max(cursor.rest.offsets.start);
            matches.reverse();
        } else {
            cursor.rest.offsets.start = window.reached;
        }
        self.page.add(index, matches, window.left_out);
        self.stats.merge(&window.stats);
        let skipped = window
            .skipped
            .map(|(_, reason)| format!("{} The batch is left out.", sentence(&reason)));
        let headers =
            || format!("Only the first {} headers of a record are read.", Peek::HEADERS_MAX);
        let schemas = window.lacks_schemas.then(|| TOO_SLOW.to_owned());
        let undecoded = window.why_undecoded.as_ref().map(|reason| {
            format!(
                "Some records were searched without decoding: {}.",
                crate::text::truncate(reason, 200)
            )
        });
        skipped.or(window.lacks_headers.then(headers)).or(schemas).or(undecoded)
    }

    /// Returns the offsets of a range that the page does not cover.
    fn beyond_page(&self, index: usize) -> PartitionRange {
        let mut rest = self.cursors[index].rest.clone();
        match self.page.left_out(index) {
            Some(next) if self.search.newest_first => rest.offsets.end = next + 1,
            Some(next) => rest.offsets.start = next,
            None => {}
        }
        rest
    }
}

async fn read(reader: Arc<Reader>, partition: TopicPartition, window: Window) -> Outcome {
    let began = Instant::now();
    let first = window.offsets.start;
    match Box::pin(reader.read(&partition, window)).await {
        Ok(Some(window)) => Outcome::Read(Box::new(window), began.elapsed()),
        Ok(None) => Outcome::NoHeadroom,
        Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
            let start = log_start(&reader.cluster, &partition).await.filter(|start| *start > first);
            start.map_or(Outcome::Failed(error), Outcome::Deleted)
        }
        Err(error) => Outcome::Failed(error),
    }
}

async fn log_start(cluster: &Cluster, partition: &TopicPartition) -> Option<i64> {
    let wanted = [(partition.clone(), OffsetAt::Start)].into();
    let listed = Admin::new(cluster.clone()).list_offsets(&wanted, Isolation::ReadCommitted).await;
    Some(listed.ok()?.remove(partition)?.ok()?.offset?.get())
}

/// Returns the number of offsets with which the next window has the right size, if its records are
/// like those of this one.
fn next_span(reader: &Reader, window: &Window, took: Duration) -> i64 {
    // Aborted records are fetched but not scanned, whereas the last fetch may be mostly outside the
    // window.
    let fetched = window.fetched_bytes.saturating_sub(reader.fetch_bytes);
    let used = window.stats.bytes.max(fetched).max(1) as f64;
    let in_time =
        if window.throttle.is_zero() { used * WINDOW_TIME.div_duration_f64(took) } else { 0.0 };
    let wanted = in_time.clamp(reader.fetch_bytes as f64, reader.window_bytes as f64);
    let covered = (window.reached - window.offsets.start) as f64;
    ((covered * (wanted / used).min(GROWTH_MAX)) as i64).max(1)
}
