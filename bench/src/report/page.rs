//! A page: the content of a report, in any format.

use cli::output::{Tone, size};
use serde_json::Value;

use super::chart::Chart;
use super::metric::{METRICS, Metric};
use crate::assessment::{Assessment, Headline};
use crate::result::StoredResult;
use crate::wording::{self, records_per_second};

/// The content of a report.
#[derive(Clone, Debug)]
pub struct Page {
    /// The title, which describes the load.
    pub title: String,
    /// The summary. If there is a second cluster, it compares the two.
    pub headline: Headline,
    /// The few figures that matter most: name and value.
    pub key_figures: Vec<(&'static str, String)>,
    /// The assessment, if the result is that of `sapwood bench` without a command. The figures and
    /// charts then show its last run.
    pub assessment: Option<Assessment>,
    /// The page of a second cluster.
    pub against: Option<Box<Self>>,
    /// The figures of the whole run: name, value and unit.
    pub figures: Vec<(String, String, &'static str)>,
    /// The notes that a reader needs to interpret the figures.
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
        let assessment: Option<Assessment> =
            result.at("/assessment").and_then(|json| serde_json::from_value(json.clone()).ok());
        let against = result.at("/against").map(|json| Self::of(&StoredResult::new(json.clone())));
        let headline =
            match (&assessment, against.as_ref().and_then(|page| page.assessment.as_ref())) {
                (Some(one), Some(other)) => Headline::of_both(one, other),
                (Some(one), None) => Headline::of(one),
                (None, _) => headline(result),
            };
        Self {
            title: assessment
                .as_ref()
                .map_or_else(|| title(result), |assessment| assessment.cluster.clone()),
            headline,
            key_figures: key_figures(result, assessment.as_ref()),
            figures: figures.collect(),
            notes: assessment
                .as_ref()
                .map_or_else(|| notes(result), |assessment| assessment.notes.clone()),
            charts: Chart::all(result),
            environment: environment(result),
            assessment,
            against: against.map(Box::new),
        }
    }

    /// Returns this page, and that of the second cluster if there is one.
    pub fn sides(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.against.as_deref())
    }
}

fn figure(result: &StoredResult, name: &str) -> Option<f64> {
    Metric::named(name)?.of(result)
}

/// Returns the headline for a single run.
fn headline(result: &StoredResult) -> Headline {
    let rate = match figure(result, "rate") {
        Some(rate) => format!("Wrote {}", records_per_second(rate)),
        None => format!("Read {}", records_per_second(figure(result, "read-rate").unwrap_or(0.0))),
    };
    let is_found = |name: &str| {
        result
            .at(&format!("/verified/{name}"))
            .and_then(Value::as_u64)
            .is_some_and(|count| count > 0)
    };
    let is_faulty =
        ["lost", "duplicated", "reordered", "corrupt", "aborted"].into_iter().any(is_found);
    let (tone, ending) = if is_faulty {
        (Tone::Bad, ", but the records read do not match the records written")
    } else if figure(result, "errors") > Some(0.0) {
        (Tone::Bad, ", but there were errors")
    } else if is_found("verified") && figure(result, "lost").is_some() {
        (Tone::Good, ", and every record arrived")
    } else {
        (Tone::Good, "")
    };
    Headline { tone, text: rate + ending }
}

fn key_figures(
    result: &StoredResult,
    assessment: Option<&Assessment>,
) -> Vec<(&'static str, String)> {
    let time = |name: &str| figure(result, name).map(wording::time);
    let bandwidth = |rate: f64| Some(size((rate * result.number("messageSize")?) as u64) + "/s");
    let all = match assessment {
        Some(assessment) => {
            let rate = assessment.sustainable_rate;
            let time = |name: &str| assessment.at_half.as_ref().and_then(|_| time(name));
            [
                ("Sustainable rate", rate.map(records_per_second)),
                ("Throughput", rate.and_then(bandwidth)),
                ("Acknowledged, p99 at half", time("p99")),
                ("End to end, p99 at half", time("e2e-p99")),
            ]
        }
        None => [
            ("Written", figure(result, "rate").map(records_per_second)),
            ("Read", figure(result, "read-rate").map(records_per_second)),
            ("Acknowledged, p99", time("p99")),
            ("End to end, p99", time("e2e-p99")),
        ],
    };
    all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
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
    let size_suffix = size.map_or_else(String::new, |size| format!(" of {size:.0} bytes"));
    let partitions = result.number("partitions").unwrap_or(0.0);
    format!("{workload}: records{size_suffix}, {partitions:.0} partitions")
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
    for (reason, count) in result.at("/errors").and_then(Value::as_object).into_iter().flatten() {
        notes.push(format!("{count} records failed: {reason}."));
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
