//! Statistics of the last interval, and of the whole run.

use std::time::{Duration, Instant};

use cli::kafka_scripts::Output;

use crate::clock::{self, ms};
use crate::latency::Latencies;

const MB: f64 = 1024.0 * 1024.0;

/// The counts of an interval.
struct Window {
    since: Instant,
    count: u64,
    bytes: u64,
    total: Duration,
    longest: Duration,
}

impl Window {
    fn new() -> Self {
        let zero = Duration::ZERO;
        Self { since: clock::now(), count: 0, bytes: 0, total: zero, longest: zero }
    }
}

/// The statistics of a whole run.
pub(super) struct Stats {
    since: Instant,
    latencies: Latencies,
    bytes: u64,
    window: Window,
    interval: Duration,
    /// The name in the output.
    name: &'static str,
    is_quiet: bool,
}

impl Stats {
    pub(super) fn new(interval_ms: u64, name: &'static str) -> Self {
        Self {
            since: clock::now(),
            latencies: Latencies::default(),
            bytes: 0,
            window: Window::new(),
            interval: Duration::from_millis(interval_ms),
            name,
            is_quiet: false,
        }
    }

    /// Stops printing intervals, so that only the total is printed.
    pub(super) fn silence(&mut self) {
        self.is_quiet = true;
    }

    /// Adds an acknowledged record.
    pub(super) fn record(&mut self, took: Duration, bytes: usize, output: &mut Output) {
        self.latencies.record(took);
        self.bytes += bytes as u64;
        let window = &mut self.window;
        window.count += 1;
        window.bytes += bytes as u64;
        window.total += took;
        window.longest = window.longest.max(took);
        if window.since.elapsed() >= self.interval {
            if !self.name.is_empty() && self.latencies.count() == self.window.count {
                output.line("In steady state.");
            }
            if !self.is_quiet {
                self.print_window(output);
            }
            self.window = Window::new();
        }
    }

    fn print_window(&self, output: &mut Output) {
        let window = &self.window;
        let seconds = window.since.elapsed().as_secs_f64();
        output.line(format!(
            "{} records sent, {:.1} records/sec ({:.2} MB/sec), {:.1} ms avg latency, {:.1} ms max latency.",
            window.count,
            window.count as f64 / seconds,
            window.bytes as f64 / MB / seconds,
            ms(window.total) / window.count.max(1) as f64,
            ms(window.longest).floor(),
        ));
        output.flush();
    }

    pub(super) fn print_total(&self, output: &mut Output) {
        let seconds = self.since.elapsed().as_secs_f64();
        let quantile = |quantile| self.latencies.quantile(quantile).as_millis();
        output.line(format!(
            "{}{} records sent, {:.6} records/sec ({:.2} MB/sec), {:.2} ms avg latency, {:.2} ms max latency, \
             {} ms 50th, {} ms 95th, {} ms 99th, {} ms 99.9th.",
            self.latencies.count(),
            self.name,
            self.latencies.count() as f64 / seconds,
            self.bytes as f64 / MB / seconds,
            ms(self.latencies.mean()),
            ms(self.latencies.longest()).floor(),
            quantile(0.5),
            quantile(0.95),
            quantile(0.99),
            quantile(0.999),
        ));
    }
}
