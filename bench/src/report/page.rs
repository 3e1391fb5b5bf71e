//! A page: the content of a report, in any format.

use serde_json::Value;

use super::chart::Chart;
use crate::compare::METRICS;
use crate::result::StoredResult;

/// The content of a report.
#[derive(Clone, Debug)]
pub struct Page {
    /// The title, which describes the load.
    pub title: String,
    /// The figures of the whole run: name, value and unit.
    pub figures: Vec<(String, String, &'static str)>,
    /// The notes that a reader needs to judge the figures.
    pub notes: Vec<String>,
    /// The charts for which the result has numbers.
    pub charts: Vec<Chart>,
    /// The environment of the run: names and values.
    pub environment: Vec<(String, String)>,
}

impl Page {
    /// Returns the page for a result.
    pub fn of(result: &StoredResult) -> Self {
        let figures = METRICS.iter().filter_map(|metric| {
            Some((metric.name.to_owned(), shown(metric.of(result)?), metric.unit))
        });
        Self {
            title: title(result),
            figures: figures.collect(),
            notes: notes(result),
            charts: Chart::all(result),
            environment: environment(result),
        }
    }
}

fn shown(number: f64) -> String {
    match number.abs() {
        size if size >= 1000.0 || size == 0.0 => format!("{number:.0}"),
        _ => format!("{number:.3}"),
    }
}

fn title(result: &StoredResult) -> String {
    let workload = result.text("workload");
    let size = result.number("messageSize").filter(|size| *size > 0.0);
    let of = size.map_or_else(String::new, |size| format!(" of {size:.0} bytes"));
    let partitions = result.number("partitions").unwrap_or(0.0);
    format!("{workload}: records{of}, {partitions:.0} partitions")
}

fn notes(result: &StoredResult) -> Vec<String> {
    let mut notes = Vec::new();
    match result.text("loop") {
        "open" => notes.push(
            "Open loop: records were due at fixed times, and latencies are measured from then, so a stall counts for every record that had to wait.".into(),
        ),
        "closed" => notes.push(
            "Closed loop: records were sent as fast as possible, so latencies are mostly the time in the client's own queue.".into(),
        ),
        _ => {}
    }
    if result.at("/interrupted") == Some(&Value::Bool(true)) {
        notes.push("The run was interrupted; the results are partial.".into());
    }
    if result.at("/env/build").and_then(Value::as_str) == Some("debug") {
        notes.push(
            "Measured with a debug build: the figures reflect the build, not the broker.".into(),
        );
    }
    if let Some(verified) = result.at("/verified").and_then(Value::as_object) {
        // The number of lost records is unknown if only part of the topic was read.
        let known = verified.iter().filter(|(_, count)| !count.is_null());
        let counts: Vec<String> = known.map(|(name, count)| format!("{count} {name}")).collect();
        notes.push(format!("Verification: {}.", counts.join(", ")));
    }
    for (why, count) in result.at("/errors").and_then(Value::as_object).into_iter().flatten() {
        notes.push(format!("{count} records failed: {why}."));
    }
    notes
}

fn environment(result: &StoredResult) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for (name, value) in result.at("/env").and_then(Value::as_object).into_iter().flatten() {
        match value {
            Value::Null => {}
            Value::Object(entries) => {
                all.extend(
                    entries.iter().map(|(key, value)| (format!("{name}: {key}"), plain(value))),
                );
            }
            Value::Array(words) => {
                let words: Vec<String> = words.iter().map(plain).collect();
                all.push((name.clone(), words.join(" ")));
            }
            other => all.push((name.clone(), plain(other))),
        }
    }
    all
}

fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}
