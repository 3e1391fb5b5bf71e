//! A comparison of two results: which metrics differ, by how much, and whether that is too much.

mod condition;

use crate::result::StoredResult;

pub use condition::Condition;

/// A metric that results can be compared by.
#[derive(Clone, Copy, Debug)]
pub struct Metric {
    /// The name in conditions and tables.
    pub name: &'static str,
    /// The unit.
    pub unit: &'static str,
    /// True if a higher value is better.
    pub more_is_better: bool,
    find: fn(&StoredResult) -> Option<f64>,
}

/// Defines a latency metric, in milliseconds.
macro_rules! time {
    ($name:literal, $field:literal) => {
        Metric {
            name: $name,
            unit: "ms",
            more_is_better: false,
            find: |result| result.number($field).filter(|ms| *ms > 0.0),
        }
    };
}

/// All metrics that can be compared.
pub const METRICS: [Metric; 21] = [
    Metric {
        name: "rate",
        unit: "records/s",
        more_is_better: true,
        find: |result| {
            result
                .number("recordsPerSecond")
                .or_else(|| result.mean("publishRate"))
                .filter(is_positive)
        },
    },
    Metric {
        name: "read-rate",
        unit: "records/s",
        more_is_better: true,
        find: |result| {
            result
                .number("recordsReadPerSecond")
                .or_else(|| result.mean("consumeRate"))
                .filter(is_positive)
        },
    },
    time!("mean", "aggregatedResponseLatencyAvg"),
    time!("p50", "aggregatedResponseLatency50pct"),
    time!("p75", "aggregatedResponseLatency75pct"),
    time!("p90", "aggregatedResponseLatency90pct"),
    time!("p95", "aggregatedResponseLatency95pct"),
    time!("p99", "aggregatedResponseLatency99pct"),
    time!("p99.9", "aggregatedResponseLatency999pct"),
    time!("p99.99", "aggregatedResponseLatency9999pct"),
    time!("max", "aggregatedResponseLatencyMax"),
    time!("e2e-p50", "aggregatedEndToEndLatency50pct"),
    time!("e2e-p99", "aggregatedEndToEndLatency99pct"),
    time!("e2e-p99.9", "aggregatedEndToEndLatency999pct"),
    time!("e2e-max", "aggregatedEndToEndLatencyMax"),
    time!("txn-p50", "aggregatedTransactionLatency50pct"),
    time!("txn-p99", "aggregatedTransactionLatency99pct"),
    Metric { name: "errors", unit: "", more_is_better: false, find: errors },
    Metric {
        name: "lost",
        unit: "",
        more_is_better: false,
        find: |result| result.at("/verified/lost")?.as_f64(),
    },
    Metric {
        name: "client-cpu",
        unit: "µs/record",
        more_is_better: false,
        find: |result| cpu(result, "/client/cpuSeconds"),
    },
    Metric {
        name: "broker-cpu",
        unit: "µs/record",
        more_is_better: false,
        find: |result| cpu(result, "/broker/cpuSeconds"),
    },
];

fn is_positive(number: &f64) -> bool {
    *number > 0.0
}

fn errors(result: &StoredResult) -> Option<f64> {
    let all = result.at("/errors")?.as_object()?;
    Some(all.values().filter_map(serde_json::Value::as_f64).fold(0.0, |sum, count| sum + count))
}

fn cpu(result: &StoredResult, pointer: &str) -> Option<f64> {
    let seconds = result.at(pointer)?.as_f64()?;
    let moved = result.number("records")? + result.number("recordsRead")?;
    (moved > 0.0).then(|| seconds * 1e6 / moved)
}

impl Metric {
    /// Returns the metric with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        METRICS.iter().find(|metric| metric.name == name)
    }

    /// Returns the value in a result.
    pub fn of(&self, result: &StoredResult) -> Option<f64> {
        (self.find)(result)
    }
}

/// A metric that both results have.
#[derive(Clone, Copy, Debug)]
pub struct Difference {
    /// The metric.
    pub metric: &'static Metric,
    /// The value in the first result, which is the baseline.
    pub before: f64,
    /// The value in the second result.
    pub after: f64,
}

impl Difference {
    /// Returns the change in percent. It is infinite if the first value is 0.
    pub fn percent(&self) -> f64 {
        match (self.before == self.after, self.before == 0.0) {
            (true, _) => 0.0,
            (false, true) => f64::INFINITY.copysign(self.after),
            (false, false) => (self.after - self.before) / self.before * 100.0,
        }
    }
}

/// Returns the differences of all metrics that both results have.
pub fn differences(before: &StoredResult, after: &StoredResult) -> Vec<Difference> {
    let both = |metric: &'static Metric| {
        Some(Difference { metric, before: metric.of(before)?, after: metric.of(after)? })
    };
    METRICS.iter().filter_map(both).collect()
}

/// Returns the parameters and environment properties that differ, each with its name and both values.
pub fn setup_differences(
    before: &StoredResult,
    after: &StoredResult,
) -> Vec<(String, String, String)> {
    const COMPARED: [&str; 15] = [
        "/loop",
        "/targetRate",
        "/messageSize",
        "/topics",
        "/partitions",
        "/producersPerTopic",
        "/consumersPerTopic",
        "/env/tool",
        "/env/build",
        "/env/cpu",
        "/env/cpus",
        "/env/kernel",
        "/env/brokerFileSystem",
        "/env/topicConfig",
        "/env/clientConfig",
    ];
    let text = |result: &StoredResult, pointer: &str| match result.at(pointer) {
        Some(serde_json::Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => "-".into(),
    };
    let row = |pointer: &str| {
        let (one, two) = (text(before, pointer), text(after, pointer));
        let name = pointer.rsplit('/').next().unwrap_or_default();
        (one != two).then(|| (name.to_owned(), one, two))
    };
    COMPARED.into_iter().filter_map(row).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_common_metrics_are_compared() {
        let before = StoredResult::new(
            json!({"publishRate": [100.0, 200.0], "aggregatedPublishLatency99pct": 4.0}),
        );
        let after = StoredResult::new(
            json!({"recordsPerSecond": 300.0, "aggregatedResponseLatency99pct": 3.0, "errors": {"x": 2}}),
        );
        let all: Vec<_> = differences(&before, &after)
            .iter()
            .map(|row| (row.metric.name, row.before, row.after, row.percent()))
            .collect();
        assert_eq!(all, [("rate", 150.0, 300.0, 100.0), ("p99", 4.0, 3.0, -25.0)]);
    }

    #[test]
    fn growth_from_zero_is_infinite() {
        let metric = Metric::named("errors").expect("a figure");
        let percent = |before, after| Difference { metric, before, after }.percent();
        assert_eq!(percent(0.0, 0.0), 0.0);
        assert_eq!(percent(0.0, 3.0), f64::INFINITY);
    }

    #[test]
    fn differences_in_the_setup_are_listed() {
        let before = StoredResult::new(json!({"loop": "open", "env": {"cpu": "a", "cpus": 2}}));
        let after = StoredResult::new(json!({"loop": "open", "env": {"cpu": "b", "cpus": 2}}));
        let differing = setup_differences(&before, &after);
        assert_eq!(differing, [("cpu".to_owned(), "a".to_owned(), "b".to_owned())]);
    }
}
