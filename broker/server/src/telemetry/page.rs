//! Writes the `/metrics` page, in Prometheus' text format.
//!
//! Samples can be added in any order. They are grouped by name, because the format requires all
//! samples of a name under one `# HELP` and one `# TYPE`. Each sample is written under its native
//! name and under all enabled aliases.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::definition::{Compat, MetricDefinition, MetricKind};

/// The label value of a series that stands for everything that is not listed. No topic can have
/// this name.
pub const OTHERS: &str = "(others)";

/// The maximum number of series for a name. Further ones are dropped and counted.
const SERIES_MAX: usize = 100_000;

/// The maximum total size of the series for a name. Further series are dropped. The limit is needed
/// because clients choose some label values.
const BYTES_MAX: usize = 16 << 20;

#[derive(Debug)]
struct Samples {
    definition: &'static MetricDefinition,
    kind: MetricKind,
    lines: String,
    series: usize,
}

/// A page under construction.
#[derive(Debug)]
pub struct Page {
    compat: Vec<Compat>,
    is_native: bool,
    names: BTreeMap<&'static str, Samples>,
    dropped: usize,
}

impl Page {
    /// The media type of the page.
    pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

    /// Creates an empty page with native names and the aliases in `compat`.
    pub fn new(compat: &[Compat]) -> Self {
        Self { compat: compat.to_vec(), is_native: true, names: BTreeMap::new(), dropped: 0 }
    }

    /// Adds a sample. `labels` has the values of the metric's labels, in the same order.
    pub fn sample(&mut self, definition: &'static MetricDefinition, labels: &[&str], value: f64) {
        self.under_each_name(definition, labels, |samples, name, labels| {
            let _ = writeln!(samples.lines, "{name}{} {}", braced(labels, None), number(value));
            samples.series += 1;
        });
    }

    /// Adds a histogram: each bucket's upper bound in seconds with its cumulative count, and the
    /// sum of all durations.
    pub fn histogram(
        &mut self,
        definition: &'static MetricDefinition,
        labels: &[&str],
        buckets: &[(f64, u64)],
        sum: f64,
    ) {
        let count = buckets.last().map_or(0, |(_, count)| *count);
        self.under_each_name(definition, labels, |samples, name, labels| {
            for (bound, count) in buckets {
                let labels = braced(labels, Some(("le", &number(*bound))));
                let _ = writeln!(samples.lines, "{name}_bucket{labels} {count}");
            }
            let plain = braced(labels, None);
            let _ = writeln!(samples.lines, "{name}_sum{plain} {}", number(sum));
            let _ = writeln!(samples.lines, "{name}_count{plain} {count}");
            samples.series += buckets.len() + 2;
        });
    }

    /// Adds a summary: the values of some quantiles, and the sum and count of all values.
    pub fn summary(
        &mut self,
        definition: &'static MetricDefinition,
        labels: &[&str],
        quantiles: &[(&str, f64)],
        (sum, count): (f64, u64),
    ) {
        self.under_each_name(definition, labels, |samples, name, labels| {
            for (quantile, value) in quantiles {
                let labels = braced(labels, Some(("quantile", *quantile)));
                let _ = writeln!(samples.lines, "{name}{labels} {}", number(*value));
            }
            let plain = braced(labels, None);
            let _ = writeln!(samples.lines, "{name}_sum{plain} {}", number(sum));
            let _ = writeln!(samples.lines, "{name}_count{plain} {count}");
            samples.series += quantiles.len() + 2;
        });
    }

    /// Returns whether these aliases are enabled. Use it to skip metrics that are expensive to
    /// calculate.
    pub fn wants(&self, compat: Compat) -> bool {
        self.compat.contains(&compat)
    }

    /// Adds samples under their aliases only. Use it for totals that users of the native names
    /// compute in their queries.
    pub(super) fn aliases_only(&mut self, write: impl FnOnce(&mut Self)) {
        self.is_native = false;
        write(self);
        self.is_native = true;
    }

    /// Returns the finished page, and records the number of dropped series in `dropped_series`.
    pub fn finish(mut self, dropped_series: &'static MetricDefinition) -> String {
        let dropped = self.dropped as f64;
        self.sample(dropped_series, &[], dropped);
        let mut text = String::new();
        for (name, samples) in &self.names {
            let help = samples.definition.help.trim().replace('\\', "\\\\").replace('\n', " ");
            let _ = write!(text, "# HELP {name} {help}\n# TYPE {name} {}\n", samples.kind.name());
            text.push_str(&samples.lines);
        }
        text
    }

    fn under_each_name(
        &mut self,
        definition: &'static MetricDefinition,
        values: &[&str],
        write: impl Fn(&mut Samples, &str, &[(&str, &str)]),
    ) {
        let own: Vec<&str> = definition.labels().collect();
        let is_wanted =
            self.is_native && definition.family.is_none_or(|family| self.compat.contains(&family));
        let native = is_wanted.then_some((definition.name, own.as_slice(), definition.kind));
        let wanted = definition.aliases.iter().filter(|alias| self.compat.contains(&alias.compat));
        let aliases = wanted.map(|alias| {
            let labels = if alias.labels.is_empty() { own.as_slice() } else { alias.labels };
            (alias.name, labels, alias.kind.unwrap_or(definition.kind))
        });
        for (name, labels, kind) in native.into_iter().chain(aliases) {
            let samples = self.names.entry(name).or_insert_with(|| Samples {
                definition,
                kind,
                lines: String::new(),
                series: 0,
            });
            if samples.series >= SERIES_MAX || samples.lines.len() >= BYTES_MAX {
                self.dropped += 1;
                continue;
            }
            let pairs: Vec<(&str, &str)> =
                labels.iter().copied().zip(values.iter().copied()).collect();
            write(samples, name, &pairs);
        }
    }
}

/// Formats labels as `{topic="a",le="0.1"}`, with `extra` last. Returns an empty string if there
/// are none.
fn braced(labels: &[(&str, &str)], extra: Option<(&str, &str)>) -> String {
    let mut text = String::new();
    for (name, value) in labels.iter().copied().chain(extra) {
        let separator = if text.is_empty() { '{' } else { ',' };
        let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let _ = write!(text, "{separator}{name}=\"{value}\"");
    }
    if !text.is_empty() {
        text.push('}');
    }
    text
}

fn number(value: f64) -> String {
    if value == f64::INFINITY { "+Inf".into() } else { value.to_string() }
}

#[cfg(test)]
mod tests {
    use super::super::definitions::{BUILD_INFO, PARTITION_SIZE};
    use super::*;
    use crate::telemetry::definitions::DROPPED_SERIES;

    #[test]
    fn samples_are_grouped_by_name() {
        let mut page = Page::new(&[]);
        page.sample(&PARTITION_SIZE, &["b", "1"], 2.0);
        page.sample(&BUILD_INFO, &["0.1"], 1.0);
        page.sample(&PARTITION_SIZE, &["a", "0"], 1.5);
        let text = page.finish(&DROPPED_SERIES);
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("# HELP")).collect();
        assert_eq!(
            lines,
            [
                "# TYPE sapwood_build_info gauge",
                "sapwood_build_info{version=\"0.1\"} 1",
                "# TYPE sapwood_dropped_series gauge",
                "sapwood_dropped_series 0",
                "# TYPE sapwood_partition_size_bytes gauge",
                "sapwood_partition_size_bytes{topic=\"b\",partition=\"1\"} 2",
                "sapwood_partition_size_bytes{topic=\"a\",partition=\"0\"} 1.5",
            ]
        );
    }

    #[test]
    fn only_enabled_aliases_are_written() {
        let mut page = Page::new(&[Compat::Jmx]);
        page.sample(&PARTITION_SIZE, &["a", "0"], 7.0);
        let text = page.finish(&DROPPED_SERIES);
        assert!(text.contains("\nkafka_log_log_size{topic=\"a\",partition=\"0\"} 7\n"), "{text}");
        assert!(!text.contains("kafka_topic_partition"), "{text}");
    }

    #[test]
    fn label_values_are_escaped() {
        assert_eq!(
            braced(&[("a", "x\"y\\z\n")], Some(("le", &number(f64::INFINITY)))),
            "{a=\"x\\\"y\\\\z\\n\",le=\"+Inf\"}"
        );
    }

    #[test]
    fn long_labels_cannot_make_a_page_grow_without_limit() {
        let mut page = Page::new(&[]);
        let label = "x".repeat(BYTES_MAX / 64);
        for _ in 0..100 {
            page.sample(&crate::telemetry::definitions::GROUP_MEMBERS, &[&label], 1.0);
        }
        assert_eq!(page.dropped, 36);
    }
}
