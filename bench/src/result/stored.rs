//! A result loaded from a file written by this tool or by OpenMessaging's benchmark.

use std::fs;
use std::path::Path;

use serde_json::Value;

/// A result from a file.
#[derive(Clone, Debug, PartialEq)]
pub struct StoredResult {
    all: Value,
}

impl StoredResult {
    /// Creates a result from a document.
    pub fn new(all: Value) -> Self {
        Self { all }
    }

    /// Reads a result from a file.
    ///
    /// # Errors
    /// If the file cannot be read, is not JSON, or is not a benchmark result.
    pub fn read(path: &Path) -> Result<Self, String> {
        let invalid = |cause: String| format!("{}: {cause}", path.display());
        let text = fs::read(path).map_err(|error| invalid(error.to_string()))?;
        let all: Value =
            serde_json::from_slice(&text).map_err(|error| invalid(error.to_string()))?;
        if all.get("publishRate").is_some_and(Value::is_array) {
            Ok(Self { all })
        } else {
            Err(invalid("it has no publishRate, so it is not a benchmark result".into()))
        }
    }

    /// Returns the top-level string field with this name, or an empty string if there is none.
    pub fn text(&self, name: &str) -> &str {
        self.all.get(name).and_then(Value::as_str).unwrap_or_default()
    }

    /// Returns the value at a path such as `/env/cpu`.
    pub fn at(&self, pointer: &str) -> Option<&Value> {
        self.all.pointer(pointer).filter(|value| !value.is_null())
    }

    /// Returns a number for the whole run. OpenMessaging's own results have no response latency, so
    /// the publish latency stands in for it.
    pub fn number(&self, name: &str) -> Option<f64> {
        let found = |name: &str| self.all.get(name).and_then(Value::as_f64);
        found(name).or_else(|| found(&name.replace("ResponseLatency", "PublishLatency")))
    }

    /// Returns the value of a measurement for each interval, or an empty vector if the result has
    /// no array with this name.
    pub fn series(&self, name: &str) -> Vec<f64> {
        let array = self.all.get(name).and_then(Value::as_array);
        array.into_iter().flatten().filter_map(Value::as_f64).collect()
    }

    /// Returns the mean of a measurement over all intervals.
    pub fn mean(&self, name: &str) -> Option<f64> {
        let all = self.series(name);
        (!all.is_empty()).then(|| all.iter().sum::<f64>() / all.len() as f64)
    }

    /// Returns a curve of quantiles as pairs of a percentage and milliseconds, sorted by
    /// percentage.
    pub fn curve(&self, name: &str) -> Vec<(f64, f64)> {
        let points = self.all.get(name).and_then(Value::as_object);
        let point =
            |(percent, value): (&String, &Value)| Some((percent.parse().ok()?, value.as_f64()?));
        let mut points: Vec<(f64, f64)> = points.into_iter().flatten().filter_map(point).collect();
        points.sort_by(|one, two| one.0.total_cmp(&two.0));
        points
    }
}
