//! Metrics reporters: Java classes that feed other services. Those services get nothing from
//! Sapwood, so each is named in a warning.

use super::problem::{Problem, Severity};
use super::value::members;

/// Returns a warning if `key` names a reporter other than Kafka's default one. `place` describes
/// the setting.
pub(crate) fn problem(key: &str, classes: &str, place: &str) -> Option<Problem> {
    let is_foreign = |class: &str| !class.is_empty() && !class.ends_with(".JmxReporter");
    let names_reporters = matches!(key, "metric.reporters" | "kafka.metrics.reporters");
    if !names_reporters || !members(classes).any(is_foreign) {
        return None;
    }
    let (reason, remedy) = if classes.contains("CruiseControl") {
        (
            "Sapwood cannot load this Java class, so Cruise Control gets no metrics",
            "Remove it, and use `sapwood cluster balance` instead of Cruise Control",
        )
    } else {
        (
            "Sapwood cannot load a Java class, so the reporter sends nothing",
            "Collect the metrics from /metrics on http.listener, or set metrics.graphite",
        )
    };
    Some(Problem::error(place, reason, remedy).with_severity(Severity::Warning))
}
