//! The panel: a live display on a terminal that is redrawn four times a second.

use std::collections::VecDeque;
use std::fmt::Write;

use cli::Failure;
use indicatif::{ProgressBar, ProgressStyle};

use crate::clock::ms;
use crate::engine::Observer;
use crate::latency::Latencies;
use crate::measure::{Interval, Total, Volume};

/// The number of updates that the sparkline covers.
const HISTORY: usize = 40;
const BLOCKS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
const MEGABYTE: f64 = 1024.0 * 1024.0;

/// Shows the progress of a run on standard error.
#[derive(Debug)]
pub(crate) struct Panel {
    bar: ProgressBar,
    history: VecDeque<f64>,
    /// The time and the number of records at the last update.
    last: (f64, u64),
    errors: u64,
}

impl Panel {
    pub(crate) fn new() -> Self {
        let bar = ProgressBar::new_spinner();
        bar.set_style(ProgressStyle::with_template("{msg}").expect("a template"));
        Self { bar, history: VecDeque::new(), last: (0.0, 0), errors: 0 }
    }

    fn sample(&mut self, interval: &Interval) {
        let now = interval.ended.as_secs_f64();
        let records = transferred(interval).records;
        let (then, before) = self.last;
        // A new interval counts from zero.
        let more = if records >= before { records - before } else { records };
        if now > then {
            self.history.push_back(more as f64 / (now - then));
        }
        if self.history.len() > HISTORY {
            self.history.pop_front();
        }
        self.last = (now, records);
    }
}

impl Observer for Panel {
    fn update(&mut self, interval: &Interval, _: &Total) {
        self.sample(interval);
        let errors = self.errors + interval.stats.error_count();
        self.bar.set_message(render(interval, errors, &self.history));
        self.bar.tick();
    }

    fn interval(&mut self, interval: &Interval) -> Result<(), Failure> {
        self.errors += interval.stats.error_count();
        self.last = (interval.ended.as_secs_f64(), 0);
        Ok(())
    }
}

impl Drop for Panel {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// Returns the records that the sparkline shows: those written, or those read if none are written.
fn transferred(interval: &Interval) -> Volume {
    match interval.stats.written.records {
        0 => interval.stats.read,
        _ => interval.stats.written,
    }
}

fn render(interval: &Interval, errors: u64, history: &VecDeque<f64>) -> String {
    let stats = &interval.stats;
    let seconds = interval.ended.as_secs();
    let note = if interval.is_warmup { "  warm-up" } else { "" };
    let mut out =
        format!("{:02}:{:02}  {}{note}\n", seconds / 60, seconds % 60, sparkline(history));
    let mut line = |name: &str, volume: Volume, times: &Latencies| {
        if volume.records == 0 {
            return;
        }
        let rate = interval.per_second(volume.records);
        let bytes = interval.per_second(volume.bytes);
        let _ = write!(out, "{name}  {rate:>9.0} records/s  {:>7.1} MB/s", bytes / MEGABYTE);
        if times.count() > 0 {
            let [p50, p99] = [0.5, 0.99].map(|quantile| ms(times.quantile(quantile)));
            let max = ms(times.longest());
            let _ = write!(out, "  p50 {p50:.2} ms  p99 {p99:.2} ms  max {max:.2} ms");
        }
        out.push('\n');
    };
    line("written", stats.written, &stats.response);
    line("read   ", stats.read, &stats.end_to_end);
    let _ = write!(out, "in flight {}  errors {errors}", interval.in_flight);
    if let Some(backlog) = interval.backlog {
        let _ = write!(out, "  behind {backlog}");
    }
    out
}

/// Returns the sparkline: one block character for each update, with a height that shows the rate.
fn sparkline(history: &VecDeque<f64>) -> String {
    let most = history.iter().copied().fold(0.0, f64::max).max(f64::MIN_POSITIVE);
    let block = |rate: &f64| {
        let index = (rate / most * (BLOCKS.len() - 1) as f64).round() as usize;
        BLOCKS.get(index).copied().unwrap_or('█')
    };
    history.iter().map(block).collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_panel_shows_rates_latencies_and_records_in_flight() {
        let mut interval = Interval::after(Duration::from_secs(60), false);
        interval.ended = Duration::from_secs(62);
        interval.took = Duration::from_secs(2);
        for _ in 0..2000 {
            interval.stats.wrote(1024, Duration::from_millis(2), Duration::ZERO);
        }
        interval.in_flight = 7;
        interval.backlog = Some(3);
        let history = VecDeque::from([0.0, 500.0, 1000.0]);
        let expected = "01:02  ▁▅█\n\
                        written       1000 records/s      1.0 MB/s  p50 2.00 ms  p99 2.00 ms  max 2.00 ms\n\
                        in flight 7  errors 1  behind 3";
        assert_eq!(render(&interval, 1, &history), expected);
    }
}
