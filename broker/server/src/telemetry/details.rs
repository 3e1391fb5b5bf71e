//! The metrics that a page omits by default, because they would make up most of it, and neither the
//! dashboard nor the alerts use them. `metrics.recording.level=DEBUG` adds them.

use super::definition::{MetricDefinition, MetricKind};

/// The gauges that have a series for each partition.
const GAUGES: &[&str] = &[
    "sapwood_group_committed_offset",
    "sapwood_partition_at_min_isr",
    "sapwood_partition_end_offset",
    "sapwood_partition_flushed_offset",
    "sapwood_partition_high_watermark",
    "sapwood_partition_in_sync_replicas",
    "sapwood_partition_leader",
    "sapwood_partition_leader_is_preferred",
    "sapwood_partition_replicas",
    "sapwood_partition_segments",
    "sapwood_partition_start_offset",
    "sapwood_partition_under_min_isr",
    "sapwood_partition_under_replicated",
];

/// The counters that stay at zero for most topics. A page omits only their zeros.
const COUNTERS: &[&str] = &[
    "sapwood_topic_bytes_rejected_total",
    "sapwood_topic_failed_share_acknowledge_requests_total",
    "sapwood_topic_failed_share_fetch_requests_total",
    "sapwood_topic_fetch_conversions_total",
    "sapwood_topic_produce_conversions_total",
    "sapwood_topic_share_acknowledge_requests_total",
    "sapwood_topic_share_fetch_requests_total",
];

/// Returns whether a page omits this metric by default; for a counter, while it is zero.
pub(super) fn is_detail(definition: &MetricDefinition) -> bool {
    let names = if definition.kind == MetricKind::Counter { COUNTERS } else { GAUGES };
    names.contains(&definition.name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;
    use crate::telemetry::definitions::{self, OPEN_TRANSACTION};

    /// Returns the words in the dashboard, the alerts and their runbooks.
    fn words_of_monitoring() -> BTreeSet<String> {
        let mut words = BTreeSet::new();
        for file in [
            "packaging/grafana/sapwood.json",
            "packaging/prometheus/sapwood.rules.yml",
            "docs/operating/runbooks.md",
        ] {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file);
            let text = std::fs::read_to_string(path).expect("the file exists");
            let is_separator = |character: char| !character.is_alphanumeric() && character != '_';
            words.extend(text.split(is_separator).map(str::to_owned));
        }
        words
    }

    #[test]
    fn the_default_has_all_that_monitoring_uses_and_nothing_else_for_each_partition() {
        let used = words_of_monitoring();
        for definition in definitions::all() {
            let name = definition.name;
            if used.contains(name) {
                assert!(!is_detail(definition), "{name} is used, but omitted");
            } else if definition.labels().any(|label| label == "partition") {
                // Only a partition whose consumers are blocked has this series.
                let is_rare = name == OPEN_TRANSACTION.name;
                assert!(is_detail(definition) || is_rare, "{name} is reported, but not used");
            }
        }
    }

    #[test]
    fn each_detail_is_a_metric() {
        let details = definitions::all().filter(|definition| is_detail(definition));
        assert_eq!(details.count(), GAUGES.len() + COUNTERS.len());
    }
}
