//! Generates `docs/reference/metrics.md` from the metric definitions.
//!
//! To regenerate it: `SAPWOOD_REGENERATE=1 cargo test -p sapwood-server --lib telemetry::document`.

use std::fmt::Write;

use super::definition::{MetricDefinition, MetricKind};
use super::definitions::{LinkMetrics, ListenerMetrics, OBSERVED, TopicMetrics, Totals};
use super::details::is_detail;
use super::jmx_only::JMX_ONLY;
use super::queues::{self, QueueMetrics};

const INTRODUCTION: &str = "\
# Metrics

*Generated from the tables in `broker/server/src/telemetry/definitions.rs`. A test fails if this page differs from them;
`SAPWOOD_REGENERATE=1 cargo test -p sapwood-server --lib telemetry::document` regenerates it.*

The metrics at `/metrics` of `http.listener` (by default `http://127.0.0.1:9644/metrics`), in Prometheus' text format.
Every metric has a native name. Some are also served under the names that existing dashboards for Kafka use:
the names of the JMX exporter with Strimzi's rules (`jmx`), and those of kafka_exporter (`exporter`).
`metrics.compat` selects these sets.

Metrics marked *debug* need `metrics.recording.level=DEBUG`, under all their names. Dashboards for Kafka use some of them
in their panels for partitions and offsets.

For topic counters, the JMX exporter's name without a label has the sum over all topics, as in Kafka. The native name has
no such sum; calculate it in the query.
";

const LEFT_OUT: &str = "
## Missing metrics

Dashboards for Kafka may also use these metrics. Sapwood does not serve them, because their values would be made up:

| name | reason |
|---|---|
| `kafka_network_requestmetrics_{requestqueuetimems,localtimems,remotetimems,responsequeuetimems,responsesendtimems}` | The times of Kafka's processing stages. Sapwood has no request queue: the thread that reads a request also processes it. `sapwood_request_seconds` has the total time. |
| `kafka_network_requestmetrics_requests_total{version}` | Requests are counted by API, but not by version. |
| `kafka_server_raftmetrics_{commit_latency_avg,fetch_records_rate}` | Not measured. In a cluster of one node, no other node fetches the metadata log. |
| `…bytesinpersec` without `_total` | The names of Confluent's configuration for the JMX exporter, which omits `_total`. |
| `jvm_*` | There is no JVM. See `process_*` for the process. |

Names from other programs are kept unchanged, because dashboards depend on them. `promtool check metrics` therefore complains about some of
them (`_count` at the end of a metric that is not a histogram, `logDirectory` in camel case), but not about native names.
";

/// Returns the whole document.
pub fn document() -> String {
    let mut text = INTRODUCTION.to_owned();
    table(&mut text, "The broker", Totals::DEFINITIONS);
    table(&mut text, "Listeners", ListenerMetrics::DEFINITIONS);
    table(&mut text, "Topics", TopicMetrics::DEFINITIONS);
    table(&mut text, "Share groups", QueueMetrics::DEFINITIONS);
    table(&mut text, "State of share groups", queues::OBSERVED);
    table(&mut text, "Links", LinkMetrics::DEFINITIONS);
    table(&mut text, "State at the time of the request", OBSERVED);
    table(&mut text, "Metrics that only have a JMX exporter name", JMX_ONLY);
    text.push_str(LEFT_OUT);
    text
}

fn table(text: &mut String, title: &str, definitions: &[MetricDefinition]) {
    let _ =
        write!(text, "\n## {title}\n\n| metric | kind | meaning | also as |\n|---|---|---|---|\n");
    for definition in definitions {
        let labels: Vec<&str> = definition.labels().collect();
        let labels =
            if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
        let aliases: Vec<String> = definition
            .aliases
            .iter()
            .map(|alias| format!("`{}` ({})", alias.name, alias.compat.name()))
            .collect();
        let help = definition.help.trim().replace('\n', " ");
        let name = definition.name;
        let kind = definition.kind.name();
        let level = match definition.kind {
            _ if !is_detail(definition) => "",
            MetricKind::Counter => ", *debug* while 0",
            _ => ", *debug*",
        };
        let aliases = aliases.join(", ");
        let _ = writeln!(text, "| `{name}{labels}` | {kind}{level} | {help} | {aliases} |");
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn the_committed_document_is_up_to_date() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/metrics.md");
        if std::env::var_os("SAPWOOD_REGENERATE").is_some() {
            std::fs::write(&path, document()).expect("the document is writable");
        }
        let committed = std::fs::read_to_string(&path).expect("the document exists");
        assert!(
            committed == document(),
            "docs/reference/metrics.md is out of date; its first lines say how to regenerate it"
        );
    }
}
