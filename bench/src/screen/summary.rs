//! The summary that is printed at the end of a run.

use std::io::{self, Write};

use cli::output::{Columns, Tone, paint, size, terminal_width, wrap};

use super::summary_lines;
use crate::engine::{End, Outcome};
use crate::latency::Latencies;
use crate::machine::{LocalBrokers, Usage};
use crate::measure::{LatencySummary, QUANTILES, Total, Volume};
use crate::wording::{self, grouped, records_per_second};

/// Prints the rates, for a program in the format of Kafka's tool, followed by a table of all
/// latencies and the resources that the run used.
pub(crate) fn print_summary(
    out: &mut (dyn Write + Send),
    outcome: &Outcome,
    brokers: &LocalBrokers,
) -> io::Result<()> {
    let opening = match terminal_width() {
        Some(width) => readable_lines(outcome).iter().map(|line| wrap(line, width, 6)).collect(),
        None => summary_lines(&outcome.total),
    };
    for line in opening {
        writeln!(out, "{line}")?;
    }
    print_latencies(out, outcome)?;
    print_phases(out, &outcome.phases)?;
    let total = &outcome.total;
    let transferred = Volume {
        records: total.stats.written.records + total.stats.read.records,
        bytes: total.stats.written.bytes + total.stats.read.bytes,
    };
    writeln!(out)?;
    writeln!(out, "client  {}", used(total.client, transferred))?;
    if let (Some(usage), [first, others @ ..]) = (total.broker, brokers.processes()) {
        let pids =
            Vec::from_iter(brokers.processes().iter().map(|process| process.pid.to_string()));
        let noun = if others.is_empty() { "process" } else { "processes" };
        let pids = pids.join(", ");
        let name = &first.name;
        writeln!(out, "broker  {}, {noun} {pids} ({name})", used(usage, transferred))?;
    }
    print_notes(out, outcome)
}

/// Returns the rates and the outcome of the verification, for a person.
fn readable_lines(outcome: &Outcome) -> Vec<String> {
    let Total { took, stats, .. } = &outcome.total;
    let seconds = took.as_secs_f64().max(f64::MIN_POSITIVE);
    let rates = |(verb, volume): (&str, Volume)| {
        let rate = paint(Tone::Bold, &records_per_second(volume.records as f64 / seconds));
        let bytes = size((volume.bytes as f64 / seconds) as u64);
        let records = grouped(volume.records);
        let took = wording::time(seconds * 1000.0);
        format!("{verb} {rate} ({bytes}/s): {records} records in {took}")
    };
    let transferred = [("Wrote", stats.written), ("Read ", stats.read)];
    let mut lines =
        Vec::from_iter(transferred.into_iter().filter(|entry| entry.1.records > 0).map(rates));
    if stats.error_count() > 0 {
        lines.push(paint(Tone::Bad, &format!("✗ {} errors", grouped(stats.error_count()))));
    }
    match outcome.integrity {
        Some(integrity) if !integrity.is_clean() => {
            lines.push(paint(Tone::Bad, "✗ The records read do not match the records written"));
        }
        Some(integrity) if integrity.verified > 0 && integrity.lost.is_some() => {
            lines.push(paint(Tone::Good, "✓ Every acknowledged record arrived, once and in order"));
        }
        _ => {}
    }
    lines
}

fn print_latencies(out: &mut (dyn Write + Send), outcome: &Outcome) -> io::Result<()> {
    let stats = &outcome.total.stats;
    let kinds: [(&str, &Latencies); 5] = [
        ("response", &stats.response),
        ("service", &stats.service),
        ("delay", &stats.delay),
        ("end to end", &stats.end_to_end),
        ("transaction", &stats.transaction),
    ];
    let shown: Vec<_> = kinds.into_iter().filter(|(_, times)| times.count() > 0).collect();
    if shown.is_empty() {
        return Ok(());
    }
    let percents = QUANTILES.map(|(_, quantile)| percent(quantile));
    let headings = ["ms", "MEAN"].into_iter().chain(percents.iter().map(String::as_str));
    let mut table = Columns::new(headings.chain(["MAX"]), true).right(&[1, 2, 3, 4, 5, 6, 7, 8, 9]);
    for (name, times) in shown {
        let LatencySummary { mean, quantiles, max, .. } = LatencySummary::of(times);
        let cells = std::iter::once(mean).chain(quantiles).chain([max]);
        let cells = cells.map(|ms| format!("{ms:.3}"));
        table.row(std::iter::once(name.to_owned()).chain(cells));
    }
    writeln!(out)?;
    table.print(out)
}

fn print_phases(out: &mut (dyn Write + Send), phases: &[(String, Total)]) -> io::Result<()> {
    if phases.is_empty() {
        return Ok(());
    }
    let headings = ["PHASE", "SECONDS", "WRITTEN/S", "READ/S", "P50 MS", "P99 MS", "MAX MS"];
    let mut table = Columns::new(headings, true).right(&[1, 2, 3, 4, 5, 6]);
    for (name, total) in phases {
        let response = total.response();
        let rates = [total.took.as_secs_f64(), total.write_rate(), total.read_rate()];
        let rates = rates.map(|number| format!("{number:.1}"));
        let times = [response.at(0.5), response.at(0.99), response.max];
        let times = times.map(|ms| format!("{ms:.3}"));
        table.row(std::iter::once(name.clone()).chain(rates).chain(times));
    }
    writeln!(out)?;
    table.print(out)
}

/// Formats a quantile such as `0.999` as `99.9th`.
pub(crate) fn percent(quantile: f64) -> String {
    let text = format!("{:.2}", quantile * 100.0);
    format!("{}th", text.trim_end_matches('0').trim_end_matches('.'))
}

fn used(usage: Usage, transferred: Volume) -> String {
    let cpu = usage.cpu.as_secs_f64();
    let mut text = format!("{cpu:.2} CPU-s");
    if transferred.bytes > 0 && transferred.records > 0 {
        let per_gigabyte = cpu / (transferred.bytes as f64 / 1e9);
        let per_record = cpu * 1e6 / transferred.records as f64;
        text += &format!(", {per_gigabyte:.2} per GB, {per_record:.2} µs per record");
    }
    format!("{text}, {} at peak", size(usage.memory_peak_bytes))
}

fn print_notes(out: &mut (dyn Write + Send), outcome: &Outcome) -> io::Result<()> {
    let stats = &outcome.total.stats;
    if stats.transaction.count() + stats.aborts > 0 {
        let count = stats.transaction.count();
        let rate = outcome.total.commit_rate();
        write!(out, "txn     {count} committed, {rate:.1} per second; ")?;
        writeln!(out, "{} aborted, with {} records", stats.aborts, stats.aborted.records)?;
    }
    if let Some(integrity) = outcome.integrity {
        writeln!(out, "verify  {integrity}")?;
    }
    for gap in &outcome.gaps {
        writeln!(out, "        missing: {gap}")?;
    }
    if !outcome.is_open_loop && outcome.total.stats.written.records > 0 {
        writeln!(
            out,
            "closed loop: records are sent as fast as possible, so latencies are mostly the time \
             in this client's own queue; use --rate to measure what users would see"
        )?;
    }
    if let Some(note) = cli::unoptimized_note() {
        writeln!(out, "{note}")?;
    }
    if outcome.end == End::Interrupted {
        writeln!(out, "interrupted: the results are partial")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_have_no_more_digits_than_they_need() {
        let all: Vec<String> = QUANTILES.iter().map(|(_, quantile)| percent(*quantile)).collect();
        assert_eq!(all, ["50th", "75th", "90th", "95th", "99th", "99.9th", "99.99th"]);
    }
}
