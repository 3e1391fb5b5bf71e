//! A window: some offsets of one partition, which a scan reads in one step.
//!
//! A log can only be read forwards. A search for the newest records therefore moves backwards from window to window, and reads each one
//! from its start. While a worker matches the records of one fetch, the next fetch is already under way.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use client::consumer::{Peek, Record};
use client::{Cluster, Error};
use futures::future::{OptionFuture, join};
use protocol::batch::Header;
use protocol::ids::{Offset, TimestampMs, TopicPartition};
use server::scheduling::Charge;

use super::page::is_overfull;
use super::workers::Workers;
use super::workspace::{BATCH_BYTES, Workspace};
use super::{Histogram, Level, Search, weight};
use crate::allowance::Allowance;

/// The size of the records that a worker matches before other searches get their turn.
const JOB_BYTES: usize = 4 << 20;

/// The way in which all windows of a scan are read.
#[derive(Debug)]
pub(super) struct Reader {
    pub(super) cluster: Cluster,
    pub(super) user: Allowance,
    pub(super) workers: &'static Workers,
    pub(super) fetch_bytes: usize,
    /// The size that a window should have. One that turns out twice as large is not read to its end.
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
    room: usize,
    /// The maximum size of those matches.
    room_bytes: usize,
    /// The matches that come first in the order of the search, sorted by offset.
    pub(super) matches: VecDeque<Record>,
    match_bytes: usize,
    /// The offset of the next match in the order of the search.
    pub(super) left_out: Option<i64>,
    pub(super) tally: Tally,
    /// The size of the fetched batches, including their records outside the window.
    pub(super) fetched_bytes: usize,
    /// The time for which a quota delays the next fetch.
    pub(super) throttle: Duration,
    /// The first offset of a batch that was skipped, and the reason.
    pub(super) skipped: Option<(i64, Error)>,
    /// True if a match may have more headers than were read.
    pub(super) lacks_headers: bool,
    workspace: Workspace,
}

/// A fetch, and the charge for its buffer.
struct Fetched {
    peek: Peek,
    _charge: Charge,
}

/// The counts of a search, or of a part of it.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) scanned: u64,
    /// The size of the scanned records after decompression, with their overhead.
    pub(crate) bytes: usize,
    pub(crate) matches: u64,
    pub(crate) histogram: Histogram,
}

impl Reader {
    /// Reads a window to its end, unless it is too large or its partition has no more records. Returns `None` if the tenant has no room
    /// for its first batch.
    pub(super) async fn read(
        &self,
        of: &TopicPartition,
        mut window: Window,
    ) -> Result<Option<Window>, Error> {
        let bytes_max = 2 * self.window_bytes;
        let Some(mut fetched) = self.fetch(of, window.reached).await? else { return Ok(None) };
        loop {
            let bytes = fetched.peek.fetched_bytes();
            window.fetched_bytes += bytes;
            window.throttle = fetched.peek.throttle();
            let next = fetched.peek.end_offset().get();
            let has_more =
                window.reached < next && next < window.offsets.end && window.cost() < bytes_max;
            let ahead = (has_more && bytes <= BATCH_BYTES).then(|| self.fetch(of, next));
            let (sifted, ahead) =
                join(Box::pin(self.sift(window, fetched)), OptionFuture::from(ahead)).await;
            window = sifted?;
            if !has_more || window.reached != next {
                return Ok(Some(window));
            }
            let following = match ahead {
                Some(ahead) => ahead?,
                None => self.fetch(of, next).await?,
            };
            let Some(following) = following else { return Ok(Some(window)) };
            fetched = following;
        }
    }

    /// Returns `None` if the broker has sent a large batch, for which the tenant has no room. Its size is unknown until it arrives.
    async fn fetch(&self, of: &TopicPartition, from: i64) -> Result<Option<Fetched>, Error> {
        let mut charge = self.user.charge_step(self.fetch_bytes);
        let fetch = || Peek::fetch(&self.cluster, of, Offset(from), self.fetch_bytes as i32);
        let peek = Box::pin(self.cluster.retrying(fetch)).await?;
        let bytes = peek.fetched_bytes();
        if bytes > BATCH_BYTES && !self.user.account().has_room(bytes) {
            return Ok(None);
        }
        charge.resize(bytes);
        Ok(Some(Fetched { peek, _charge: charge }))
    }

    /// Matches the records of a fetch, in as many jobs as their size after decompression requires.
    async fn sift(&self, mut window: Window, mut fetched: Fetched) -> Result<Window, Error> {
        loop {
            if fetched.peek.is_paused() {
                window.workspace.enlarge(&self.user).await;
            }
            let job = move || {
                let has_more = window.sift(&mut fetched.peek);
                (window, has_more.then_some(fetched))
            };
            match self.workers.run(&self.user, job).await.ok_or(Error::Closed)? {
                (sifted, Some(rest)) if sifted.tally.bytes < 2 * self.window_bytes => {
                    window = sifted;
                    fetched = rest;
                }
                (mut sifted, rest) => {
                    drop(rest);
                    // A quota or an unreachable leader can delay the next fetch.
                    sifted.workspace.shrink(sifted.match_bytes);
                    return Ok(sifted);
                }
            }
        }
    }
}

impl Window {
    pub(super) fn new(
        search: Arc<Search>,
        offsets: Range<i64>,
        room: usize,
        room_bytes: usize,
        user: &Allowance,
    ) -> Self {
        Self {
            search,
            reached: offsets.start,
            offsets,
            room,
            room_bytes,
            matches: VecDeque::new(),
            match_bytes: 0,
            left_out: None,
            tally: Tally::default(),
            fetched_bytes: 0,
            throttle: Duration::ZERO,
            skipped: None,
            lacks_headers: false,
            workspace: Workspace::new(user),
        }
    }

    /// Returns the number of bytes that the window has cost.
    pub(super) fn cost(&self) -> usize {
        self.fetched_bytes.max(self.tally.bytes)
    }

    /// Matches the next records of a fetch. Returns whether it may have more for this window.
    fn sift(&mut self, peek: &mut Peek) -> bool {
        self.workspace.begin_job(peek, JOB_BYTES, self.match_bytes);
        let bytes_max = self.tally.bytes + JOB_BYTES;
        let mut times: Option<(TimestampMs, TimestampMs)> = None;
        let has_more = loop {
            if peek.next_offset().get() >= self.offsets.end {
                break false;
            } else if self.tally.bytes >= bytes_max {
                break true;
            }
            match peek.next() {
                Some(Ok(record)) if record.offset.get() < self.offsets.end => {
                    let time = record.timestamp;
                    if time.get() >= 0 && self.search.filter.times.contains(time) {
                        let (first, last) = times.unwrap_or((time, time));
                        times = Some((first.min(time), last.max(time)));
                    }
                    self.look_at(record);
                }
                Some(Err(error)) => {
                    self.tally.bytes += Peek::UNPACKED_BYTES_MAX;
                    self.skipped.get_or_insert((peek.batch_offset().get(), error));
                }
                Some(Ok(_)) => break false,
                None => break peek.is_paused() && peek.batch_offset().get() < self.offsets.end,
            }
        };
        // The chart spans all records, so that it also shows when there were no matches.
        if let Some((first, last)) = times {
            self.tally.histogram.cover(first);
            self.tally.histogram.cover(last);
        }
        for record in self.matches.iter_mut().filter(|record| record.offset.get() >= self.reached) {
            detach(record);
        }
        self.reached = peek.next_offset().get().min(self.offsets.end);
        self.workspace.end_job(self.match_bytes);
        has_more
    }

    fn look_at(&mut self, record: Record) {
        self.tally.scanned += 1;
        self.tally.bytes += weight(&record);
        if self.search.filter.matches(&record) {
            self.tally.matches += 1;
            self.tally.histogram.count(record.timestamp, Level::of(record.value.as_deref()));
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
        while is_overfull(self.matches.len(), self.room, self.match_bytes, self.room_bytes) {
            let last =
                if newest_first { self.matches.pop_front() } else { self.matches.pop_back() };
            let last = last.expect("an empty window is not overfull");
            self.match_bytes -= weight(&last);
            self.left_out = Some(last.offset.get());
        }
    }
}

impl Tally {
    pub(super) fn merge(&mut self, other: &Self) {
        self.scanned += other.scanned;
        self.bytes += other.bytes;
        self.matches += other.matches;
        self.histogram.merge(&other.histogram);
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
