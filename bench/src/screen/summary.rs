//! The summary that is printed at the end of a run.

use std::io::{self, Write};

use cli::output::{Columns, size};

use super::summary_lines;
use crate::engine::{End, Outcome};
use crate::latency::Latencies;
use crate::machine::{BrokerProcess, Usage};
use crate::measure::{Digest, QUANTILES, Tally, Total};

/// Prints the summary line of Kafka's tool, followed by a table of all latencies and the resources that the run used.
pub(crate) fn print_summary(
    out: &mut (dyn Write + Send),
    outcome: &Outcome,
    broker: Option<&BrokerProcess>,
) -> io::Result<()> {
    for line in summary_lines(&outcome.total) {
        writeln!(out, "{line}")?;
    }
    print_times(out, outcome)?;
    print_phases(out, &outcome.phases)?;
    let total = &outcome.total;
    let moved = Tally {
        records: total.stats.written.records + total.stats.read.records,
        bytes: total.stats.written.bytes + total.stats.read.bytes,
    };
    writeln!(out)?;
    writeln!(out, "client  {}", used(total.client, moved))?;
    if let (Some(usage), Some(BrokerProcess { pid, name })) = (total.broker, broker) {
        writeln!(out, "broker  {}, process {pid} ({name})", used(usage, moved))?;
    }
    print_notes(out, outcome)
}

fn print_times(out: &mut (dyn Write + Send), outcome: &Outcome) -> io::Result<()> {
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
    let percents = QUANTILES.map(|(_, share)| percent(share));
    let headings = ["ms", "MEAN"].into_iter().chain(percents.iter().map(String::as_str));
    let mut table = Columns::new(headings.chain(["MAX"]), true).right(&[1, 2, 3, 4, 5, 6, 7, 8, 9]);
    for (name, times) in shown {
        let Digest { mean, quantiles, max, .. } = Digest::of(times);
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
pub(crate) fn percent(share: f64) -> String {
    let text = format!("{:.2}", share * 100.0);
    format!("{}th", text.trim_end_matches('0').trim_end_matches('.'))
}

fn used(usage: Usage, moved: Tally) -> String {
    let cpu = usage.cpu.as_secs_f64();
    let mut text = format!("{cpu:.2} CPU-s");
    if moved.bytes > 0 && moved.records > 0 {
        let per_gigabyte = cpu / (moved.bytes as f64 / 1e9);
        let per_record = cpu * 1e6 / moved.records as f64;
        text += &format!(", {per_gigabyte:.2} per GB, {per_record:.2} µs per record");
    }
    format!("{text}, {} at peak", size(usage.memory_peak_bytes))
}

fn print_notes(out: &mut (dyn Write + Send), outcome: &Outcome) -> io::Result<()> {
    let stats = &outcome.total.stats;
    if stats.transaction.count() + stats.aborts > 0 {
        let (count, rate) = (stats.transaction.count(), outcome.total.commit_rate());
        write!(out, "txn     {count} committed, {rate:.1} per second; ")?;
        writeln!(out, "{} aborted, with {} records", stats.aborts, stats.aborted.records)?;
    }
    if let Some(verdict) = outcome.verdict {
        writeln!(out, "verify  {verdict}")?;
    }
    for gap in &outcome.gaps {
        writeln!(out, "        missing: {gap}")?;
    }
    if !outcome.is_open && outcome.total.stats.written.records > 0 {
        writeln!(
            out,
            "closed loop: records are sent as fast as possible, so latencies are mostly the time \
             in this client's own queue; use --rate to measure what users would see"
        )?;
    }
    if cli::BUILD != "release" {
        writeln!(
            out,
            "debug build: the results are not representative; build with --release to measure"
        )?;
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
        let all: Vec<String> = QUANTILES.iter().map(|(_, share)| percent(*share)).collect();
        assert_eq!(all, ["50th", "75th", "90th", "95th", "99th", "99.9th", "99.99th"]);
    }
}
