//! The metrics that a report lists, and where a result has them.

use crate::result::StoredResult;

/// A metric of a whole run.
#[derive(Clone, Copy, Debug)]
pub(super) struct Metric {
    /// The name in tables.
    pub(super) name: &'static str,
    /// The unit.
    pub(super) unit: &'static str,
    find: fn(&StoredResult) -> Option<f64>,
}

/// Defines a latency metric, in milliseconds.
macro_rules! time {
    ($name:literal, $field:literal) => {
        Metric {
            name: $name,
            unit: "ms",
            find: |result| result.number($field).filter(|ms| *ms > 0.0),
        }
    };
}

/// All metrics.
pub(super) const METRICS: [Metric; 21] = [
    Metric {
        name: "rate",
        unit: "records/s",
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
    Metric { name: "errors", unit: "", find: errors },
    Metric { name: "lost", unit: "", find: |result| result.at("/verified/lost")?.as_f64() },
    Metric {
        name: "client-cpu",
        unit: "µs/record",
        find: |result| cpu(result, "/client/cpuSeconds"),
    },
    Metric {
        name: "broker-cpu",
        unit: "µs/record",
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
    let transferred = result.number("records")? + result.number("recordsRead")?;
    (transferred > 0.0).then(|| seconds * 1e6 / transferred)
}

impl Metric {
    /// Returns the metric with this name.
    pub(super) fn named(name: &str) -> Option<&'static Self> {
        METRICS.iter().find(|metric| metric.name == name)
    }

    /// Returns the value in a result.
    pub(super) fn of(&self, result: &StoredResult) -> Option<f64> {
        (self.find)(result)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_result_of_openmessaging_has_its_rate_and_latency() {
        let result = StoredResult::new(
            json!({"publishRate": [100.0, 200.0], "aggregatedPublishLatency99pct": 4.0}),
        );
        let found: Vec<_> =
            METRICS.iter().filter_map(|metric| Some((metric.name, metric.of(&result)?))).collect();
        assert_eq!(found, [("rate", 150.0), ("p99", 4.0)]);
    }
}
