//! A result: the outcome of a run, as a JSON document.
//!
//! The field names are those of OpenMessaging's benchmark, so that its tools can read our results.
//! Fields such as `publishRate` and `publishLatency99pct` are arrays with one number per interval,
//! and the `aggregated…` fields cover the whole run. We add these fields:
//!
//! - `responseLatency*`, measured from when a record was due (`publishLatency*` is measured from
//!   when it was handed to the client);
//! - `transactionLatency*`, measured from the start of a transaction to its commit;
//! - the 90th percentile (`90pct`);
//! - `loop`, `errors`, `verified`, `client`, `broker` and `env`, which a reader needs in order to
//!   trust a run.
//!
//! Times are in milliseconds, except for `publishDelayLatency*`, which is in microseconds in both
//! tools.

mod row;
mod stored;

use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::engine::Outcome;
use crate::latency::Latencies;
use crate::machine::{Environment, Usage};
use crate::measure::{LatencySummary, QUANTILES, Total};

pub use row::Row;
pub use stored::StoredResult;

/// A kind of latency: its field name, the factor from milliseconds to its unit, and the functions
/// that return its values.
struct Kind {
    name: &'static str,
    per_ms: f64,
    of_row: fn(&Row) -> &LatencySummary,
    of_run: fn(&Outcome) -> &Latencies,
}

const KINDS: [Kind; 5] = [
    Kind { name: "publishLatency", per_ms: 1.0, of_row: |row| &row.service, of_run: service },
    Kind {
        name: "responseLatency",
        per_ms: 1.0,
        of_row: |row| &row.response,
        of_run: |run| &run.total.stats.response,
    },
    Kind {
        name: "publishDelayLatency",
        per_ms: 1000.0,
        of_row: |row| &row.delay,
        of_run: |run| &run.total.stats.delay,
    },
    Kind {
        name: "endToEndLatency",
        per_ms: 1.0,
        of_row: |row| &row.end_to_end,
        of_run: |run| &run.total.stats.end_to_end,
    },
    Kind {
        name: "transactionLatency",
        per_ms: 1.0,
        of_row: |row| &row.transaction,
        of_run: |run| &run.total.stats.transaction,
    },
];

/// Returns the service times. In a closed loop, they equal the response times, so only the response
/// times are stored.
fn service(run: &Outcome) -> &Latencies {
    if run.is_open_loop { &run.total.stats.service } else { &run.total.stats.response }
}

/// The description of a run, for the beginning of its result.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RunInfo {
    /// The name of the workload.
    pub workload: String,
    /// The measured system, as OpenMessaging's driver files name it.
    pub driver: String,
    /// The mean size of a value.
    pub message_size: u64,
    /// The number of topics.
    pub topics: usize,
    /// The number of partitions per topic.
    pub partitions: usize,
    /// The number of producers per topic.
    pub producers_per_topic: usize,
    /// The number of consumers per subscription.
    pub consumers_per_topic: usize,
    /// The requested number of records per second; `None` in a closed loop.
    pub target_rate: Option<f64>,
}

/// Returns the whole document.
pub fn document(run_info: &RunInfo, outcome: &Outcome, environment: &Environment) -> Value {
    let mut all = match serde_json::to_value(run_info) {
        Ok(Value::Object(all)) => all,
        _ => Map::new(),
    };
    all.extend(summary(outcome));
    all.extend(series(&outcome.rows));
    for kind in &KINDS {
        all.extend(latency_fields(kind, outcome));
    }
    all.insert("env".into(), serde_json::to_value(environment).unwrap_or_default());
    Value::Object(all)
}

fn summary(outcome: &Outcome) -> Map<String, Value> {
    let total = &outcome.total;
    let stats = &total.stats;
    let mut all = Map::new();
    let mut put = |name: &str, value: Value| {
        all.insert(name.into(), value);
    };
    put("loop", if outcome.is_open_loop { "open" } else { "closed" }.into());
    put("interrupted", (outcome.end != crate::engine::End::Done).into());
    put("seconds", number(total.took.as_secs_f64()));
    put("records", stats.written.records.into());
    put("bytes", stats.written.bytes.into());
    put("recordsPerSecond", number(total.write_rate()));
    put("megabytesPerSecond", number(total.megabytes_per_second(stats.written)));
    put("recordsRead", stats.read.records.into());
    put("bytesRead", stats.read.bytes.into());
    put("recordsReadPerSecond", number(total.read_rate()));
    put("megabytesReadPerSecond", number(total.megabytes_per_second(stats.read)));
    put("transactionsCommitted", stats.transaction.count().into());
    put("transactionsAborted", stats.aborts.into());
    put("recordsAborted", stats.aborted.records.into());
    put("phases", outcome.phases.iter().map(phase).collect());
    put("errors", serde_json::to_value(&stats.errors).unwrap_or_default());
    let verified = outcome.integrity.map(|integrity| {
        json!({
            "verified": integrity.verified, "lost": integrity.lost, "duplicated": integrity.duplicated,
            "reordered": integrity.reordered, "corrupt": integrity.corrupt, "aborted": integrity.aborted,
            "foreign": integrity.foreign,
        })
    });
    put("verified", verified.unwrap_or_default());
    put("client", usage(total.client));
    put("broker", total.broker.map(usage).unwrap_or_default());
    all
}

fn phase((name, total): &(String, Total)) -> Value {
    let mut all = json!({
        "name": name,
        "seconds": number(total.took.as_secs_f64()),
        "recordsPerSecond": number(total.write_rate()),
        "recordsReadPerSecond": number(total.read_rate()),
        "errors": total.stats.error_count(),
    });
    let LatencySummary { mean, max, .. } = total.response();
    all["responseLatencyAvg"] = number(mean);
    for (end, quantile) in QUANTILES {
        all[format!("responseLatency{end}")] = number(total.response().at(quantile));
    }
    all["responseLatencyMax"] = number(max);
    all
}

fn usage(usage: Usage) -> Value {
    json!({
        "cpuSeconds": number(usage.cpu.as_secs_f64()),
        "memoryBytes": usage.memory_bytes,
        "memoryPeakBytes": usage.memory_peak_bytes,
    })
}

fn series(rows: &[Row]) -> Map<String, Value> {
    type Pick = fn(&Row) -> f64;
    let picks: [(&str, Pick); 10] = [
        ("time", |row| row.ended),
        ("publishRate", |row| row.write_rate),
        ("publishThroughputMB", |row| row.write_megabytes),
        ("publishErrorRate", |row| row.error_rate),
        ("consumeRate", |row| row.read_rate),
        ("consumeThroughputMB", |row| row.read_megabytes),
        ("backlog", |row| row.backlog as f64),
        ("clientCpuPercent", |row| row.client_cpu),
        ("brokerCpuPercent", |row| row.broker_cpu),
        ("brokerMemoryMB", |row| row.broker_megabytes),
    ];
    let array = |(name, pick): (&str, Pick)| (name.to_owned(), numbers(rows.iter().map(pick)));
    picks.into_iter().map(array).collect()
}

fn latency_fields(kind: &Kind, outcome: &Outcome) -> Map<String, Value> {
    let mut all = Map::new();
    let name = kind.name;
    let scaled = |ms: f64| ms * kind.per_ms;
    let mut column = |end: &str, pick: &dyn Fn(&LatencySummary) -> f64| {
        let rows = outcome.rows.iter().map(|row| scaled(pick((kind.of_row)(row))));
        all.insert(format!("{name}{end}"), numbers(rows));
    };
    column("Avg", &|summary| summary.mean);
    for (end, quantile) in QUANTILES {
        column(end, &|summary| summary.at(quantile));
    }
    column("Max", &|summary| summary.max);
    let latencies = (kind.of_run)(outcome);
    let summary = LatencySummary::of(latencies);
    let title = aggregated(name);
    all.insert(format!("{title}Avg"), number(scaled(summary.mean)));
    for (end, quantile) in QUANTILES {
        all.insert(format!("{title}{end}"), number(scaled(summary.at(quantile))));
    }
    all.insert(format!("{title}Max"), number(scaled(summary.max)));
    all.insert(format!("{title}Quantiles"), quantiles(latencies, kind.per_ms));
    all
}

/// Converts `publishLatency` to `aggregatedPublishLatency`.
fn aggregated(name: &str) -> String {
    let (first, rest) = name.split_at(1);
    format!("aggregated{}{rest}", first.to_uppercase())
}

/// Returns the latency distribution: each percentile with its latency.
fn quantiles(latencies: &Latencies, per_ms: f64) -> Value {
    let histogram = latencies.histogram();
    let points = histogram.iter_quantiles(5).map(|point| {
        let percent = point.quantile_iterated_to() * 100.0;
        (format!("{percent:.6}"), number(point.value_iterated_to() as f64 / 1000.0 * per_ms))
    });
    Value::Object(points.collect())
}

fn numbers(all: impl Iterator<Item = f64>) -> Value {
    Value::Array(all.map(number).collect())
}

/// Rounds a number to six decimal places. Further digits would only be noise.
fn number(value: f64) -> Value {
    Value::from((value * 1e6).round() / 1e6)
}

#[cfg(test)]
mod tests;
