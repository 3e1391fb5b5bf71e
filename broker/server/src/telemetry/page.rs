//! Writes the `/metrics` page, in Prometheus' text format.
//!
//! Samples can be added in any order. They are grouped by name, because the format requires all
//! samples of a name under one `# HELP` and one `# TYPE`. Each sample is written under its native
//! name and under all enabled aliases.

use std::collections::HashMap;

use super::definition::{Compat, MetricDefinition, MetricKind};
use super::details::is_detail;
use super::samples::{Line, Samples, push_number};

/// The label value of a series that stands for everything that is not listed. No topic can have
/// this name.
pub const OTHERS: &str = "(others)";

/// A page under construction.
#[derive(Debug)]
pub struct Page {
    compat: Vec<Compat>,
    has_details: bool,
    is_native: bool,
    /// By the name in the definition.
    metrics: HashMap<&'static str, MetricSamples>,
    dropped: usize,
}

/// The samples of one metric, under each of its enabled names.
#[derive(Debug)]
struct MetricSamples {
    is_detail: bool,
    own: Option<Samples>,
    aliases: Vec<Samples>,
}

impl Page {
    /// The media type of the page.
    pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

    /// Creates an empty page with native names and the aliases in `compat`.
    pub fn new(compat: &[Compat]) -> Self {
        Self {
            compat: compat.to_vec(),
            has_details: false,
            is_native: true,
            metrics: HashMap::new(),
            dropped: 0,
        }
    }

    /// Sets whether the page has the metrics that are omitted by default.
    pub(super) fn with_details(self, has_details: bool) -> Self {
        Self { has_details, ..self }
    }

    /// Adds a sample. `labels` has the values of the metric's labels, in the same order.
    pub fn sample(&mut self, definition: &'static MetricDefinition, labels: &[&str], value: f64) {
        self.add(definition, Line { suffix: "", labels, last_label: None, value });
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
        let mut bound_text = String::new();
        for &(bound, count) in buckets {
            bound_text.clear();
            push_number(&mut bound_text, bound);
            let last_label = Some(("le", bound_text.as_str()));
            self.add(
                definition,
                Line { suffix: "_bucket", labels, last_label, value: count as f64 },
            );
        }
        let count = buckets.last().map_or(0, |(_, count)| *count);
        self.sum_and_count(definition, labels, (sum, count));
    }

    /// Adds a summary: some quantiles with their values, and the sum and count of all values.
    pub fn summary(
        &mut self,
        definition: &'static MetricDefinition,
        labels: &[&str],
        quantiles: &[(&str, f64)],
        totals: (f64, u64),
    ) {
        for &(quantile, value) in quantiles {
            let last_label = Some(("quantile", quantile));
            self.add(definition, Line { suffix: "", labels, last_label, value });
        }
        self.sum_and_count(definition, labels, totals);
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
        let mut all = Vec::<&Samples>::new();
        for metric in self.metrics.values() {
            all.extend(metric.own.iter().chain(&metric.aliases));
        }
        all.sort_unstable_by_key(|samples| samples.name);
        let mut text = String::with_capacity(all.iter().map(|samples| samples.text().len()).sum());
        for samples in all {
            text.push_str(samples.text());
        }
        text
    }

    fn sum_and_count(
        &mut self,
        definition: &'static MetricDefinition,
        labels: &[&str],
        (sum, count): (f64, u64),
    ) {
        for (suffix, value) in [("_sum", sum), ("_count", count as f64)] {
            self.add(definition, Line { suffix, labels, last_label: None, value });
        }
    }

    /// Adds a line under each enabled name of its metric.
    fn add(&mut self, definition: &'static MetricDefinition, line: Line<'_>) {
        let entry = self.metrics.entry(definition.name);
        let metric = entry.or_insert_with(|| MetricSamples::new(definition, &self.compat));
        let has_counted = definition.kind == MetricKind::Counter && line.value > 0.0;
        if metric.is_detail && !self.has_details && !has_counted {
            return;
        }
        let own = metric.own.as_mut().filter(|_| self.is_native);
        for samples in own.into_iter().chain(&mut metric.aliases) {
            if samples.is_full() {
                self.dropped += 1;
            } else {
                samples.push(&line);
            }
        }
    }
}

impl MetricSamples {
    fn new(definition: &'static MetricDefinition, compat: &[Compat]) -> Self {
        let has_own_name = definition.family.is_none_or(|family| compat.contains(&family));
        let aliases = definition.aliases.iter().filter(|alias| compat.contains(&alias.compat));
        Self {
            is_detail: is_detail(definition),
            own: has_own_name.then(|| Samples::new(definition)),
            aliases: aliases.map(|alias| Samples::of_alias(definition, alias)).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::definitions::{
        BUILD_INFO, DROPPED_SERIES, GROUP_MEMBERS, PARTITION_SIZE,
    };
    use crate::telemetry::samples::BYTES_MAX;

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
        let mut page = Page::new(&[]);
        page.histogram(&GROUP_MEMBERS, &["ä\"y\\z\n"], &[(0.25, 1), (f64::INFINITY, 2)], 0.5);
        let text = page.finish(&DROPPED_SERIES);
        let lines = text.lines().filter_map(|line| line.strip_prefix(GROUP_MEMBERS.name));
        let expected = [
            r#"_bucket{group="ä\"y\\z\n",le="0.25"} 1"#,
            r#"_bucket{group="ä\"y\\z\n",le="+Inf"} 2"#,
            r#"_sum{group="ä\"y\\z\n"} 0.5"#,
            r#"_count{group="ä\"y\\z\n"} 2"#,
        ];
        assert_eq!(Vec::from_iter(lines), expected);
    }

    #[test]
    fn long_labels_cannot_make_a_page_grow_without_limit() {
        let mut page = Page::new(&[]);
        let label = "x".repeat(BYTES_MAX / 64);
        for _ in 0..100 {
            page.sample(&GROUP_MEMBERS, &[&label], 1.0);
        }
        assert_eq!(page.dropped, 36);
    }
}
