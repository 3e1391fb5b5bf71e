//! Prints progress lines for each interval, in the format of Kafka's own load tools, so that
//! existing parsers can read them.

use std::io::{self, Write};
use std::time::Duration;

use cli::Failure;

use crate::clock::ms;
use crate::engine::Observer;
use crate::measure::{Interval, Stats, Total, Volume};

const MEGABYTE: f64 = 1024.0 * 1024.0;

/// Prints a line for each interval.
#[derive(Debug)]
pub(crate) struct Lines;

impl Observer for Lines {
    fn update(&mut self, _: &Interval, _: &Total) {}

    fn interval(&mut self, interval: &Interval) -> Result<(), Failure> {
        let note = if interval.is_warmup { " (warm-up)" } else { "" };
        let mut out = io::stdout().lock();
        for line in of_interval(interval) {
            writeln!(out, "{line}{note}")?;
        }
        Ok(out.flush()?)
    }
}

fn of_interval(interval: &Interval) -> Vec<String> {
    let Interval { stats, took, .. } = interval;
    let mut lines = Vec::new();
    if stats.written.records > 0 || stats.read.records == 0 {
        let mean = stats.response.mean();
        let max = stats.response.longest();
        let head = head(stats.written, "sent", *took, 1);
        lines.push(format!(
            "{head}, {:.1} ms avg latency, {:.1} ms max latency.",
            ms(mean),
            ms(max)
        ));
    }
    if stats.read.records > 0 {
        let mut line = head(stats.read, "read", *took, 1);
        if stats.end_to_end.count() > 0 {
            let mean = stats.end_to_end.mean();
            let max = stats.end_to_end.longest();
            line +=
                &format!(", {:.1} ms avg end-to-end, {:.1} ms max end-to-end", ms(mean), ms(max));
        }
        if let Some(backlog) = interval.backlog {
            line += &format!(", {backlog} behind");
        }
        lines.push(line + ".");
    }
    for (reason, count) in &stats.errors {
        lines.push(format!("{count} records failed: {reason}"));
    }
    lines
}

fn head(volume: Volume, verb: &str, took: Duration, digits: usize) -> String {
    let seconds = took.as_secs_f64().max(f64::MIN_POSITIVE);
    let rate = volume.records as f64 / seconds;
    let megabytes = volume.bytes as f64 / MEGABYTE / seconds;
    format!(
        "{} records {verb}, {rate:.digits$} records/sec ({megabytes:.2} MB/sec)",
        volume.records
    )
}

/// Returns the lines that summarize the whole run.
pub(crate) fn summary_lines(total: &Total) -> Vec<String> {
    let Stats { written, read, response, end_to_end, .. } = &total.stats;
    let quantiles = |latencies: &crate::latency::Latencies| {
        let [p50, p95, p99, p999] =
            [0.5, 0.95, 0.99, 0.999].map(|quantile| ms(latencies.quantile(quantile)));
        format!("{p50:.2} ms 50th, {p95:.2} ms 95th, {p99:.2} ms 99th, {p999:.2} ms 99.9th.")
    };
    let mut lines = Vec::new();
    if written.records > 0 {
        let mean = ms(response.mean());
        let max = ms(response.longest());
        let head = head(*written, "sent", total.took, 6);
        let tail = quantiles(response);
        lines.push(format!("{head}, {mean:.2} ms avg latency, {max:.2} ms max latency, {tail}"));
    }
    if read.records > 0 {
        let head = head(*read, "read", total.took, 6);
        match end_to_end.count() {
            0 => lines.push(format!("{head}.")),
            _ => {
                let mean = ms(end_to_end.mean());
                let max = ms(end_to_end.longest());
                let tail = quantiles(end_to_end);
                lines.push(format!(
                    "{head}, {mean:.2} ms avg end-to-end, {max:.2} ms max end-to-end, {tail}"
                ));
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interval() -> Interval {
        let mut interval = Interval::after(Duration::from_secs(5), false);
        interval.took = Duration::from_secs(5);
        for _ in 0..1000 {
            interval.stats.wrote(1024, Duration::from_millis(2), Duration::ZERO);
        }
        interval
    }

    #[test]
    fn lines_have_the_format_of_kafkas_tool() {
        let lines = of_interval(&interval());
        let expected = "1000 records sent, 200.0 records/sec (0.20 MB/sec), \
                        2.0 ms avg latency, 2.0 ms max latency.";
        assert_eq!(lines, [expected]);
    }

    #[test]
    fn the_last_line_ends_with_the_quantiles() {
        let mut total = Total::default();
        total.add(&interval());
        let expected = "1000 records sent, 200.000000 records/sec (0.20 MB/sec), 2.00 ms avg latency, \
                        2.00 ms max latency, 2.00 ms 50th, 2.00 ms 95th, 2.00 ms 99th, 2.00 ms 99.9th.";
        assert_eq!(summary_lines(&total), [expected]);
    }

    #[test]
    fn errors_have_their_own_lines() {
        let mut interval = interval();
        interval.stats.failed("NOT_ENOUGH_REPLICAS", 3);
        assert_eq!(of_interval(&interval)[1], "3 records failed: NOT_ENOUGH_REPLICAS");
    }
}
