//! Metrics and the HTTP listener.

use super::reasons::{NO_PUSH, PLAIN_COUNTERS};
use crate::check::{Check, at_least};
use crate::definition::{CLUSTER_WIDE, READ_ONLY, section};
use crate::listeners::{GraphiteAddress, HttpListener, OptionalListener};
use crate::value::{Count, Ms};

section! {
    /// Prometheus metrics, health checks and web pages are served over HTTP. Metrics can also be
    /// pushed to Graphite.
    Telemetry, "Metrics, health checks and web pages";

    /// The address for metrics, health checks and web pages, as `host:port` or `https://host:port`;
    /// empty to disable the listener. HTTPS uses the certificate in `ssl.keystore.location` or
    /// `listener.name.http.ssl.keystore.location`. Without `authorizer.class.name`, the listener
    /// requires no authentication: anyone who can reach it can [read all
    /// topics](../guides/console.md#who-can-see-it). If the default port is in use, the broker logs
    /// a warning and starts without this listener. Sapwood-specific.
    http_listener: HttpListener = "http.listener", "127.0.0.1:9644", Check::Any, READ_ONLY;
    /// Controls whether the web console can make changes: `read-only`, `read-write`, or `auto`,
    /// which allows changes if users must log in (`authorizer.class.name`) or if `http.listener` is
    /// a loopback address and no listener uses TLS or SASL. ACLs apply in every mode.
    /// `metrics-only` serves metrics and health checks, but no pages. Sapwood-specific.
    http_console_mode: String = "http.console.mode", "auto", Check::OneOf(&["auto", "read-only", "read-write", "metrics-only"]), READ_ONLY;
    /// Further host names under which browsers may open the console, such as that of a proxy.
    /// Unless users must log in, the console [answers only to these
    /// names](../guides/console.md#who-can-see-it), to IP addresses, and to the broker's own names.
    /// Sapwood-specific.
    http_allowed_hosts: Vec<String> = "http.allowed.hosts", "", Check::Any, READ_ONLY;
    /// The address of a second HTTP port, as `host:port`; empty for none. It serves only the
    /// metrics, without TLS or a login. The default is the address of Prometheus' JMX exporter, if
    /// `KAFKA_OPTS` has that agent. Sapwood-specific.
    metrics_listener: OptionalListener = "metrics.listener", "", Check::Any, READ_ONLY;
    /// The sets of additional metric names that existing dashboards use: `jmx` for the JMX exporter
    /// with Strimzi's rules, `exporter` for kafka_exporter. Sapwood-specific.
    metrics_compat: Vec<String> = "metrics.compat", "jmx,exporter", Check::Among(&["jmx", "exporter"]), READ_ONLY;
    /// The level of detail of metrics. `DEBUG` and `TRACE` add [the offsets and replicas of each
    /// partition](../operating/monitoring.md#many-partitions-and-groups), which some dashboards for
    /// Kafka use. The default is `DEBUG` if `metrics.listener` replaces the JMX exporter.
    metrics_recording_level: String = "metrics.recording.level", "INFO", Check::AnyCase(&["INFO", "DEBUG", "TRACE"]), READ_ONLY;
    /// The maximum number of partitions, and of topics, that have series of their own in this
    /// broker's metrics. Beyond it, unhealthy and busy ones are
    /// [preferred](../operating/monitoring.md#many-partitions-and-groups). Sapwood-specific.
    metrics_partitions_max: Count<i32> = "metrics.partitions.max", "2000", at_least(0), CLUSTER_WIDE;
    /// The maximum number of committed offsets that have series of their own in this broker's
    /// metrics. It also limits the pairs of a group and a topic. Groups with members, problems or
    /// lag are preferred. Sapwood-specific.
    metrics_group_offsets_max: Count<i32> = "metrics.group.offsets.max", "5000", at_least(0), CLUSTER_WIDE;
    /// The warnings of the health report that were
    /// [dismissed](../guides/pipelines.md#dismissing-a-finding), each as `kind:name:time`.
    /// `sapwood doctor --dismiss` and the console maintain this list. Unset it to restore the
    /// warnings. Sapwood-specific.
    health_dismissed_findings: Vec<String> = "health.dismissed.findings", "", Check::Any, CLUSTER_WIDE;

    /// The address of a Graphite server to which metrics are pushed, as `host:port`; empty for
    /// none. It must accept Carbon's plaintext protocol. Metrics are sent under Sapwood's own
    /// names, and their labels become parts of the path. Sapwood-specific.
    metrics_graphite: GraphiteAddress = "metrics.graphite", "", Check::Any, READ_ONLY;
    /// The prefix of all metric names in Graphite. Use a different one for each broker.
    /// Sapwood-specific.
    metrics_graphite_prefix: String = "metrics.graphite.prefix", "sapwood", Check::Any, READ_ONLY;
    /// The interval at which metrics are pushed to Graphite, in milliseconds. Sapwood-specific.
    metrics_graphite_interval: Ms<i64> = "metrics.graphite.interval.ms", "10000", at_least(100), READ_ONLY;

    no_effect {
        /// Classes that receive all metrics.
        "metric.reporters": List = "", Check::Any, CLUSTER_WIDE, PLAIN_COUNTERS;
        /// Classes that receive Kafka's older kind of metrics.
        "kafka.metrics.reporters": List = "", Check::Any, READ_ONLY, PLAIN_COUNTERS;
        /// The interval at which `kafka.metrics.reporters` receive metrics, in seconds.
        "kafka.metrics.polling.interval.secs": Int = "10", at_least(1), READ_ONLY, PLAIN_COUNTERS;
        /// The number of samples for the rate of a metric.
        "metrics.num.samples": Int = "2", at_least(1), READ_ONLY, PLAIN_COUNTERS;
        /// The duration of each sample for the rate of a metric, in milliseconds.
        "metrics.sample.window.ms": Long = "30000", at_least(1), READ_ONLY, PLAIN_COUNTERS;
        /// The maximum size of the metrics that a client pushes at once (KIP-714), in bytes.
        "telemetry.max.bytes": Int = "1048576", at_least(1), READ_ONLY, NO_PUSH;
    }
}

impl Telemetry {
    /// Returns whether `metrics.recording.level` asks for all metrics. As in Kafka, case is ignored.
    pub fn has_detailed_metrics(&self) -> bool {
        let level = &self.metrics_recording_level;
        level.eq_ignore_ascii_case("DEBUG") || level.eq_ignore_ascii_case("TRACE")
    }
}
