//! Files that grow during a run: a log of histograms, and a table of intervals.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::time::{Duration, SystemTime};

use cli::Failure;
use hdrhistogram::Histogram;
use hdrhistogram::serialization::V2DeflateSerializer;
use hdrhistogram::serialization::interval_log::{IntervalLogWriterBuilder, Tag};

use crate::clock;
use crate::engine::Observer;
use crate::latency::Latencies;
use crate::measure::{Interval, LatencySummary, Period, QUANTILES, Stats, Total};

/// The output files of a run.
#[derive(Default)]
pub(crate) struct Files {
    log: Option<BufWriter<File>>,
    csv: Option<csv::Writer<File>>,
}

impl Files {
    /// Creates the requested files: a log for HdrHistogram's tools, and a CSV file.
    pub(crate) fn create(log: Option<&Path>, csv: Option<&Path>) -> Result<Self, Failure> {
        let mut files = Self::default();
        if let Some(path) = log {
            let mut file = BufWriter::new(create(path)?);
            write_header(&mut file).map_err(|error| write_error(&error))?;
            files.log = Some(file);
        }
        if let Some(path) = csv {
            let mut csv = csv::Writer::from_writer(create(path)?);
            csv.write_record(headings()).map_err(|error| write_error(&error))?;
            files.csv = Some(csv);
        }
        Ok(files)
    }

    /// Writes the histograms. The warm-up is omitted, because tools that read the log add up all of
    /// its entries.
    fn write_log(&mut self, interval: &Interval) -> Result<(), Failure> {
        if interval.is_warmup {
            return Ok(());
        }
        let Some(log) = &mut self.log else { return Ok(()) };
        let period = Period { began: interval.ended - interval.took, ended: interval.ended };
        let stats = &interval.stats;
        for (tag, times) in [
            ("response", &stats.response),
            ("service", &stats.service),
            ("delay", &stats.delay),
            ("end-to-end", &stats.end_to_end),
            ("transaction", &stats.transaction),
        ] {
            if times.count() > 0 {
                write_entry(log, period, tag, times.histogram())
                    .map_err(|error| write_error(error.as_ref()))?;
            }
        }
        log.flush().map_err(|error| write_error(&error))
    }

    fn write_csv(&mut self, interval: &Interval) -> Result<(), Failure> {
        let Some(csv) = &mut self.csv else { return Ok(()) };
        csv.write_record(cells(interval)).map_err(|error| write_error(&error))?;
        csv.flush().map_err(|error| write_error(&error))
    }
}

impl Observer for Files {
    fn update(&mut self, _: &Interval, _: &Total) {}

    fn interval(&mut self, interval: &Interval) -> Result<(), Failure> {
        self.write_log(interval)?;
        self.write_csv(interval)
    }
}

fn create(path: &Path) -> Result<File, Failure> {
    File::create(path).map_err(|error| Failure::other(&format!("write {}", path.display()), &error))
}

fn write_error(error: &dyn std::error::Error) -> Failure {
    Failure::other("write the measurements", error)
}

/// The number of microseconds per millisecond: the log holds microseconds, but HdrHistogram's
/// plotter shows milliseconds.
const PER_MS: f64 = 1000.0;

fn write_header(file: &mut impl Write) -> std::io::Result<()> {
    let mut serializer = V2DeflateSerializer::new();
    let wall = Duration::from_millis(u64::try_from(clock::wall_ms()).unwrap_or(0));
    let started = SystemTime::UNIX_EPOCH + wall;
    IntervalLogWriterBuilder::new()
        .add_comment(
            "written by sapwood bench; values are in microseconds, with a tag per kind of latency",
        )
        .with_start_time(started)
        .with_base_time(started)
        .with_max_value_divisor(PER_MS)
        .begin_log_with(file, &mut serializer)
        .map(drop)
}

/// Writes an entry. The library's writer borrows the file for its lifetime, so each entry gets its
/// own writer, without a header.
fn write_entry(
    file: &mut impl Write,
    Period { began, ended }: Period,
    tag: &str,
    histogram: &Histogram<u64>,
) -> Result<(), Box<dyn std::error::Error>> {
    let mut text = Vec::new();
    let mut serializer = V2DeflateSerializer::new();
    IntervalLogWriterBuilder::new()
        .with_max_value_divisor(PER_MS)
        .begin_log_with(&mut text, &mut serializer)?
        .write_histogram(histogram, began, ended - began, Tag::new(tag))
        .map_err(|error| format!("{error:?}"))?;
    let lines = text.split_inclusive(|byte| *byte == b'\n');
    lines
        .filter(|line| !line.starts_with(b"#") && !line.starts_with(b"\""))
        .try_for_each(|line| file.write_all(line))?;
    Ok(())
}

fn headings() -> Vec<String> {
    let mut all: Vec<String> = [
        "time_s",
        "warmup",
        "records",
        "bytes",
        "records_per_s",
        "mb_per_s",
        "errors",
        "records_read",
        "bytes_read",
        "records_read_per_s",
        "in_flight",
        "backlog",
        "client_cpu_ms",
        "broker_cpu_ms",
    ]
    .map(String::from)
    .to_vec();
    for kind in ["response", "service", "delay", "end_to_end", "transaction"] {
        all.push(format!("{kind}_mean_ms"));
        all.extend(QUANTILES.iter().map(|(name, _)| format!("{kind}_{name}_ms")));
        all.push(format!("{kind}_max_ms"));
    }
    all
}

fn cells(interval: &Interval) -> Vec<String> {
    let stats = &interval.stats;
    let rate = |count| format!("{:.1}", interval.per_second(count));
    let mut all = vec![
        format!("{:.3}", interval.ended.as_secs_f64()),
        interval.is_warmup.to_string(),
        stats.written.records.to_string(),
        stats.written.bytes.to_string(),
        rate(stats.written.records),
        format!("{:.3}", interval.per_second(stats.written.bytes) / 1024.0 / 1024.0),
        stats.error_count().to_string(),
        stats.read.records.to_string(),
        stats.read.bytes.to_string(),
        rate(stats.read.records),
        interval.in_flight.to_string(),
        interval.backlog.map_or_else(String::new, |backlog| backlog.to_string()),
        interval.client.cpu.as_millis().to_string(),
        interval.broker.map_or_else(String::new, |usage| usage.cpu.as_millis().to_string()),
    ];
    let Stats { response, service, delay, end_to_end, transaction, .. } = stats;
    for times in [response, service, delay, end_to_end, transaction] {
        all.extend(latency_cells(times));
    }
    all
}

fn latency_cells(times: &Latencies) -> Vec<String> {
    let LatencySummary { count, mean, quantiles, max } = LatencySummary::of(times);
    let cell = |ms: f64| if count == 0 { String::new() } else { format!("{ms:.3}") };
    std::iter::once(mean).chain(quantiles).chain([max]).map(cell).collect()
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use hdrhistogram::serialization::Deserializer;
    use hdrhistogram::serialization::interval_log::{IntervalLogIterator, LogEntry};

    use super::*;

    fn interval(number: u64) -> Interval {
        let mut interval = Interval::after(Duration::from_secs(number), false);
        interval.took = Duration::from_secs(1);
        interval.stats.wrote(100, Duration::from_millis(3), Duration::from_millis(1));
        interval
    }

    #[test]
    fn hdrhistogram_reads_the_log_with_each_kind_of_latency() {
        let dir = tempfile::tempdir().expect("a directory");
        let log = dir.path().join("x.hlog");
        let csv = dir.path().join("x.csv");
        let mut files = Files::create(Some(&log), Some(&csv)).expect("files");
        for number in 1..=2 {
            files.interval(&interval(number)).expect("it is written");
        }
        let text = std::fs::read(&log).expect("the log");
        let entries: Vec<_> = IntervalLogIterator::new(&text).map(|e| e.expect("a line")).collect();
        let mut tags = Vec::new();
        for entry in entries {
            let LogEntry::Interval(entry) = entry else { continue };
            let tag = entry.tag().expect("a tag").as_str().to_owned();
            if tag == "response" {
                let packed = STANDARD.decode(entry.encoded_histogram()).expect("base64");
                let histogram: Histogram<u64> =
                    Deserializer::new().deserialize(&mut packed.as_slice()).expect("a histogram");
                assert!(histogram.equivalent(histogram.max(), 3_000));
            }
            tags.push(tag);
        }
        assert_eq!(tags, ["response", "service", "delay", "response", "service", "delay"]);
        let rows = std::fs::read_to_string(&csv).expect("the table");
        let widths: Vec<usize> = rows.lines().map(|row| row.split(',').count()).collect();
        assert_eq!((widths.len(), widths.iter().min()), (3, widths.iter().max()));
    }

    #[test]
    fn the_warm_up_is_marked_in_the_table_and_omitted_from_the_log() {
        let dir = tempfile::tempdir().expect("a directory");
        let log = dir.path().join("x.hlog");
        let csv = dir.path().join("x.csv");
        let mut files = Files::create(Some(&log), Some(&csv)).expect("files");
        let warmup = Interval { is_warmup: true, ..interval(1) };
        files.interval(&warmup).expect("it is written");
        files.interval(&interval(2)).expect("it is written");
        let text = std::fs::read(&log).expect("the log");
        let entries = IntervalLogIterator::new(&text).map(|entry| entry.expect("a line"));
        let began = entries.filter_map(|entry| match entry {
            LogEntry::Interval(entry) => Some(entry.start_timestamp().as_secs()),
            _ => None,
        });
        assert_eq!(began.collect::<Vec<_>>(), [1, 1, 1], "three kinds of latency");
        let rows = std::fs::read_to_string(&csv).expect("the table");
        let heads = rows.lines().skip(1).map(|row| row.splitn(3, ',').take(2).collect::<Vec<_>>());
        let expected = [["1.000", "true"], ["2.000", "false"]];
        assert_eq!(heads.collect::<Vec<_>>(), expected);
    }
}
