//! The monitor of a run: collects the shards' measurements, reports them, and decides when the run
//! is over.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cli::{Failure, Signals};
use tokio::sync::mpsc;

use super::backlog::{Action, BacklogPhases, Lag};
use super::control::RunControl;
use super::phase::Phase;
use super::plan::Plan;
use super::reader_pool::ReaderPool;
use super::writer;
use super::{End, Observer, Outcome};
use crate::machine::{LocalBrokers, Usage};
use crate::measure::{Interval, Stats, Total, Volume};
use crate::result::Row;

/// The time between two collections.
const COLLECTION_INTERVAL: Duration = Duration::from_millis(250);

/// A run in progress.
pub(super) struct RunMonitor<'a> {
    plan: &'a Plan,
    control: Arc<RunControl>,
    brokers: LocalBrokers,
    writers: Vec<writer::Running>,
    reader_pool: ReaderPool,
    phases: Option<BacklogPhases>,
    /// The current interval.
    current: Interval,
    /// The resource usage of this process and of the brokers at the start of the current interval.
    used: (Usage, Option<Usage>),
    rows: Vec<Row>,
    total: Total,
    /// The total of each phase.
    of_phases: Vec<Total>,
    /// The records written since the start, including the warm-up.
    written: Volume,
    /// The written records that belong to aborted transactions, and are never read.
    aborted: Volume,
    read: Volume,
    /// The time since which readers have been waiting without receiving any records.
    idle_since: Duration,
    is_interrupted: bool,
}

impl<'a> RunMonitor<'a> {
    pub(super) fn new(
        plan: &'a Plan,
        control: &Arc<RunControl>,
        brokers: &LocalBrokers,
        writers: Vec<writer::Running>,
        reader_pool: ReaderPool,
    ) -> Self {
        let used = (Usage::of("self").unwrap_or_default(), brokers.usage());
        let steady_duration = plan.duration.unwrap_or_default();
        Self {
            plan,
            control: Arc::clone(control),
            brokers: brokers.clone(),
            writers,
            reader_pool,
            phases: plan
                .backlog
                .map(|backlog| BacklogPhases::new(backlog, plan.warmup, steady_duration)),
            current: Interval::after(Duration::ZERO, !plan.warmup.is_zero()),
            used,
            rows: Vec::new(),
            total: Total::default(),
            of_phases: vec![Total::default(); plan.phases.len()],
            written: Volume::default(),
            aborted: Volume::default(),
            read: Volume::default(),
            idle_since: Duration::ZERO,
            is_interrupted: false,
        }
    }

    /// Monitors the run until it ends. The `writers` and `readers` channels each close when all
    /// shards of that kind have finished.
    pub(super) async fn run(
        &mut self,
        mut writers: mpsc::Receiver<()>,
        mut readers: mpsc::Receiver<()>,
        signals: &mut Signals,
        observer: &mut dyn Observer,
    ) -> Result<End, Failure> {
        let mut written = false;
        let mut read = false;
        while !(written && read) {
            tokio::select! {
                () = tokio::time::sleep(self.until_next()) => {}
                None = writers.recv(), if !written => written = true,
                None = readers.recv(), if !read => read = true,
                code = signals.next() => {
                    if self.is_interrupted {
                        return Ok(End::Aborted(code));
                    }
                    self.is_interrupted = true;
                    self.control.writers.raise();
                }
            }
            self.collect(self.control.elapsed());
            self.decide(written);
            observer.update(&self.current, &self.total);
            if self.is_interval_over() || (written && read) {
                self.close_interval(observer, written && read)?;
            }
        }
        Ok(if self.is_interrupted { End::Interrupted } else { End::Done })
    }

    /// Returns the time until the next collection. It is shorter if an interval or the warm-up ends
    /// before that.
    fn until_next(&self) -> Duration {
        if !self.has_begun() {
            return COLLECTION_INTERVAL.min(self.plan.interval);
        }
        let left = self.interval_end().saturating_sub(self.control.elapsed());
        COLLECTION_INTERVAL.min(left.max(Duration::from_millis(1)))
    }

    fn interval_end(&self) -> Duration {
        let end = self.current.began() + self.plan.interval;
        match self.plan.phase_at(self.current.began()) {
            _ if self.current.is_warmup => end.min(self.plan.warmup),
            Some(phase) => end.min(self.plan.warmup + Phase::end(&self.plan.phases, phase)),
            None => end,
        }
    }

    fn is_interval_over(&self) -> bool {
        self.has_begun() && self.current.ended >= self.interval_end()
    }

    /// Returns whether the interval has begun. In a read-only run, it does not begin until records
    /// arrive, because there may be none left to read.
    fn has_begun(&self) -> bool {
        !self.only_reads() || self.current.is_warmup || self.current.stats.reading.is_some()
    }

    fn only_reads(&self) -> bool {
        self.plan.writing.is_none()
    }

    /// Collects the shards' measurements since the last call. `now` is the current time.
    fn collect(&mut self, now: Duration) {
        let recorders = (self.writers.iter().map(|shard| &shard.recorder))
            .chain(self.reader_pool.shards.iter().map(|shard| &shard.recorder));
        let mut stats = Stats::default();
        let mut in_flight = 0;
        for recorder in recorders {
            stats.merge(&recorder.take());
            in_flight += recorder.in_flight();
        }
        let mut began = self.current.began();
        if let Some(reading) = stats.reading {
            self.idle_since = reading.ended;
            if self.only_reads() && self.read.records == 0 {
                // The time to join a group should not be measured.
                began = began.max(reading.began);
            }
        }
        self.written.merge(stats.written);
        self.aborted.merge(stats.aborted);
        self.read.merge(stats.read);
        self.current.set_period(began, now);
        self.current.stats.merge(&stats);
        self.current.in_flight = in_flight;
        self.current.backlog = self.left_to_read();
        let client = Usage::of("self").unwrap_or(self.used.0);
        self.current.client = client.since(self.used.0);
        let broker = self.brokers.usage();
        self.current.broker = broker.zip(self.used.1).map(|(broker, before)| broker.since(before));
    }

    /// Returns how many of the records that this run wrote are unread. In a read-only run, all
    /// unread records on the broker count.
    fn left_to_read(&self) -> Option<u64> {
        if self.only_reads() {
            Some(self.reader_pool.lag())
        } else {
            self.lag().map(|lag| lag.records)
        }
    }

    /// Returns how far the readers are behind the writers, summed over all subscriptions.
    fn lag(&self) -> Option<Lag> {
        let readers = self.plan.reading.as_ref()?.subscriptions.len() as u64;
        let left = |written: u64, aborted: u64, read: u64| {
            (written.saturating_sub(aborted) * readers).saturating_sub(read)
        };
        Some(Lag {
            bytes: left(self.written.bytes, self.aborted.bytes, self.read.bytes),
            records: left(self.written.records, self.aborted.records, self.read.records),
        })
    }

    fn decide(&mut self, is_written: bool) {
        let now = self.current.ended;
        let lag = self.lag().unwrap_or_default();
        match self.phases.as_mut().and_then(|phases| phases.advance(now, lag)) {
            Some(Action::Pause) => self.control.are_readers_paused.store(true, Ordering::Relaxed),
            Some(Action::Resume) => self.control.are_readers_paused.store(false, Ordering::Relaxed),
            Some(Action::Halt) => self.control.writers.raise(),
            Some(Action::GiveUp) => {
                self.total.stats.failed("the backlog stalled", 1);
                self.control.writers.raise();
                self.control.are_readers_paused.store(false, Ordering::Relaxed);
            }
            None => {}
        }
        if !self.plan.phases.is_empty() {
            let phase = self.plan.phase_at(now).and_then(|at| self.plan.phases.get(at));
            let is_paused = phase.is_some_and(|phase| phase.pauses_readers);
            self.control.are_readers_paused.store(is_paused, Ordering::Relaxed);
        }
        if self.plan.end().is_some_and(|end| now >= end + self.plan.grace) {
            self.control.writers.raise();
        }
        if self.is_interrupted {
            // Everything written must be read, even if readers were supposed to fall behind.
            self.control.are_readers_paused.store(false, Ordering::Relaxed);
        }
        if !is_written {
            // The records that readers are waiting for may not have been written yet.
            self.idle_since = now;
        } else if !self.control.readers.is_raised() {
            self.decide_for_readers(now, lag);
        }
    }

    /// Stops the readers when they have read enough, or waited long enough.
    fn decide_for_readers(&mut self, now: Duration, lag: Lag) {
        let Some(reading) = &self.plan.reading else { return };
        let is_enough = if self.only_reads() {
            let is_count_reached = reading.count.is_some_and(|count| self.read.records >= count);
            let is_past_end = self.plan.end().is_some_and(|end| now >= end);
            self.is_interrupted || is_count_reached || is_past_end
        } else {
            lag.records == 0
        };
        let is_idle = now.saturating_sub(self.idle_since) >= reading.idle_timeout;
        if is_enough || is_idle {
            self.control.readers.raise();
        }
        if !is_enough && is_idle {
            self.report_unread();
        }
    }

    /// Reports unread records as errors. If there is still lag when the idle timeout expires, the
    /// readers did not reach the end.
    fn report_unread(&mut self) {
        let left = self.left_to_read().unwrap_or(0);
        let errors = &mut self.total.stats;
        if self.reader_pool.positioned() == 0 {
            errors.failed("no partition was assigned to a reader in time", 1);
        } else if left > 0 {
            errors.failed("left unread: the idle timeout expired", left);
        }
    }

    fn close_interval(
        &mut self,
        observer: &mut dyn Observer,
        is_last: bool,
    ) -> Result<(), Failure> {
        if self.only_reads() && !self.current.is_warmup {
            // The idle time after the last read belongs to the next interval, if there is one.
            self.current.set_period(self.current.began(), self.idle_since);
        }
        let is_warmup = self.current.ended < self.plan.warmup;
        let next = Interval::after(self.current.ended, is_warmup);
        let interval = std::mem::replace(&mut self.current, next);
        self.used.0 = self.used.0.followed_by(interval.client);
        self.used.1 =
            self.used.1.zip(interval.broker).map(|(before, more)| before.followed_by(more));
        // Drop a short, empty last interval: it only covers the time in which the connections were
        // closing.
        let is_empty = interval.stats.is_empty() && !self.rows.is_empty();
        if is_last && is_empty && interval.took < self.plan.interval {
            return Ok(());
        }
        observer.interval(&interval)?;
        self.total.add(&interval);
        let phase = self.plan.phase_at(interval.began());
        if let Some(total) = phase.and_then(|at| self.of_phases.get_mut(at)) {
            total.add(&interval);
        }
        if !interval.is_warmup && !interval.took.is_zero() {
            self.rows.push(Row::of(&interval, self.plan.warmup));
        }
        Ok(())
    }

    /// Returns the result of the run.
    pub(super) fn outcome(self, end: End) -> Outcome {
        let mut integrity = None;
        let mut gaps = Vec::new();
        // An aborted run does not wait for its threads.
        if !matches!(end, End::Aborted(_)) {
            let written: Vec<_> =
                self.writers.into_iter().flat_map(writer::Running::join).collect();
            (integrity, gaps) = self.reader_pool.verify(self.plan, &written);
        }
        let is_open_loop = self.plan.is_open_loop();
        let names = self.plan.phases.iter().map(|phase| phase.name.clone());
        let phases = names.zip(self.of_phases).collect();
        Outcome { end, is_open_loop, rows: self.rows, total: self.total, phases, integrity, gaps }
    }
}

#[cfg(test)]
mod tests;
