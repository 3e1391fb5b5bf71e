//! The lines of a page that have one metric name. They are appended to one buffer, piece by piece,
//! because a page has tens of thousands of them.

use std::fmt::Write;

use super::definition::{Alias, MetricDefinition, MetricKind};

/// The maximum number of series for a name. Further ones are dropped and counted.
const SERIES_MAX: usize = 100_000;

/// The maximum total size of the series for a name. Further series are dropped. The limit is needed
/// because clients choose some label values.
pub(super) const BYTES_MAX: usize = 16 << 20;

/// The samples under one name.
#[derive(Debug)]
pub(super) struct Samples {
    pub(super) name: &'static str,
    kind: MetricKind,
    help: &'static str,
    label_names: Vec<&'static str>,
    /// Empty until the first sample, which follows the lines `# HELP` and `# TYPE`.
    text: String,
    series: usize,
}

/// A sample, without the names of its metric and labels.
#[derive(Clone, Copy, Debug)]
pub(super) struct Line<'a> {
    /// The text that follows the name of the metric, such as `_count`.
    pub(super) suffix: &'static str,
    /// The values of the metric's labels. A sum over all values of a label has none for it.
    pub(super) labels: &'a [&'a str],
    /// The name and value of the label that a bucket or a quantile adds.
    pub(super) last_label: Option<(&'static str, &'a str)>,
    pub(super) value: f64,
}

impl Samples {
    /// Begins the samples under a metric's own name.
    pub(super) fn new(definition: &MetricDefinition) -> Self {
        Self {
            name: definition.name,
            kind: definition.kind,
            help: definition.help,
            label_names: definition.labels().collect(),
            text: String::new(),
            series: 0,
        }
    }

    /// Begins the samples under another name of a metric.
    pub(super) fn of_alias(definition: &MetricDefinition, alias: &Alias) -> Self {
        let mut samples = Self::new(definition);
        samples.name = alias.name;
        samples.kind = alias.kind.unwrap_or(definition.kind);
        if !alias.labels.is_empty() {
            samples.label_names = alias.labels.to_vec();
        }
        samples
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn is_full(&self) -> bool {
        self.series >= SERIES_MAX || self.text.len() >= BYTES_MAX
    }

    /// Appends `name{label="value"} 1`.
    pub(super) fn push(&mut self, line: &Line<'_>) {
        if self.series == 0 {
            self.push_header();
        }
        self.series += 1;
        let text = &mut self.text;
        text.push_str(self.name);
        text.push_str(line.suffix);
        let labels = self.label_names.iter().copied().zip(line.labels.iter().copied());
        let mut has_labels = false;
        for (name, value) in labels.chain(line.last_label) {
            text.push(if has_labels { ',' } else { '{' });
            text.push_str(name);
            text.push_str("=\"");
            push_escaped(text, value);
            text.push('"');
            has_labels = true;
        }
        if has_labels {
            text.push('}');
        }
        text.push(' ');
        push_number(text, line.value);
        text.push('\n');
    }

    fn push_header(&mut self) {
        let name = self.name;
        let help = self.help.trim().replace('\\', "\\\\").replace('\n', " ");
        let _ = write!(self.text, "# HELP {name} {help}\n# TYPE {name} {}\n", self.kind.name());
    }
}

/// Appends the value of a label.
fn push_escaped(text: &mut String, value: &str) {
    let mut rest = value;
    while let Some(at) = rest.bytes().position(|byte| matches!(byte, b'\\' | b'"' | b'\n')) {
        let byte = rest.as_bytes()[at];
        text.push_str(&rest[..at]);
        text.push('\\');
        text.push(if byte == b'\n' { 'n' } else { char::from(byte) });
        rest = &rest[at + 1..];
    }
    text.push_str(rest);
}

/// Appends a number, as Prometheus reads it.
pub(super) fn push_number(text: &mut String, value: f64) {
    // Most values are whole numbers, which take a fraction of the time to format.
    let whole = value as i64;
    if whole as f64 == value {
        text.push_str(itoa::Buffer::new().format(whole));
    } else if value == f64::INFINITY {
        text.push_str("+Inf");
    } else {
        let _ = write!(text, "{value}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_values() {
        for (value, expected) in [
            (0.0, "0"),
            (-1.0, "-1"),
            (0.001, "0.001"),
            (1e15, "1000000000000000"),
            (1e20, "100000000000000000000"),
            (f64::INFINITY, "+Inf"),
            (f64::NAN, "NaN"),
        ] {
            let mut text = String::new();
            push_number(&mut text, value);
            assert_eq!(text, expected);
        }
    }
}
