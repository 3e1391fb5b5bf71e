//! Debian's Prometheus with live brokers, and with the committed rules, runbooks and Grafana
//! dashboard.

mod situations;
mod targets;

use regex::Regex;
use sapwood_tests::metrics::{
    AFTER_A_LOSS, ALL_METRICS, MetricsFixture, OF_LINKS, OF_QUEUES, WHILE_CATCHING_UP,
};
use sapwood_tests::peers::go_program;
use sapwood_tests::peers::prometheus::{Prometheus, lint, promtool};
use sapwood_tests::process::http::get;
use sapwood_tests::process::{CmdOutput, workspace};
use serde_json::Value;
use server::telemetry::{MetricDefinition, definitions};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;
use tempfile::TempDir;

/// Metrics that the JMX exporter exports for Kafka with Strimzi's rules, in the form that
/// dashboards use. Metrics that our broker lacks are listed in docs/reference/metrics.md, with the
/// reasons.
const JMX: &[&str] = &[
    "kafka_server_brokertopicmetrics_messagesin_total",
    "kafka_server_brokertopicmetrics_bytesin_total",
    "kafka_server_brokertopicmetrics_bytesout_total",
    "kafka_server_brokertopicmetrics_totalproducerequests_total",
    "kafka_server_brokertopicmetrics_totalfetchrequests_total",
    "kafka_server_brokertopicmetrics_failedproducerequests_total",
    "kafka_server_brokertopicmetrics_failedfetchrequests_total",
    "sum(irate(kafka_server_brokertopicmetrics_messagesin_total{topic!=\"\"}[5m])) by (topic)",
    "sum(irate(kafka_server_brokertopicmetrics_bytesin_total{topic=\"\"}[5m]))",
    "kafka_server_replicamanager_leadercount",
    "kafka_server_replicamanager_partitioncount",
    "kafka_server_replicamanager_underreplicatedpartitions",
    "kafka_server_replicamanager_reassigningpartitions",
    "kafka_server_brokertopicmetrics_replicationbytesin_total",
    "kafka_server_brokertopicmetrics_replicationbytesout_total",
    "kafka_server_replicamanager_underminisrpartitioncount",
    "kafka_server_replicamanager_atminisrpartitioncount",
    "rate(kafka_server_replicamanager_isrshrinks_total[5m])",
    "rate(kafka_server_replicamanager_isrexpands_total[5m])",
    "kafka_controller_kafkacontroller_activecontrollercount",
    "kafka_controller_kafkacontroller_offlinepartitionscount",
    "kafka_controller_kafkacontroller_globaltopiccount",
    "kafka_controller_kafkacontroller_globalpartitioncount",
    "kafka_controller_kafkacontroller_activebrokercount",
    "kafka_controller_kafkacontroller_fencedbrokercount",
    "kafka_controller_kafkacontroller_preferredreplicaimbalancecount",
    "rate(kafka_controller_controllerstats_uncleanleaderelections_total[5m])",
    "kafka_cluster_partition_underminisr{topic=\"observed\",partition=\"0\"}",
    "kafka_cluster_partition_atminisr{topic=\"observed\",partition=\"0\"}",
    "kafka_cluster_partition_replicascount{topic=\"observed\",partition=\"0\"}",
    "kafka_log_log_size{topic=\"observed\",partition=\"0\"}",
    "kafka_log_log_logstartoffset{topic=\"observed\",partition=\"0\"}",
    "kafka_log_log_logendoffset{topic=\"observed\",partition=\"0\"}",
    "kafka_network_requestmetrics_totaltimems{request=\"Produce\",quantile=\"0.99\"}",
    "kafka_network_requestmetrics_totaltimems{request=\"FetchConsumer\",quantile=\"0.50\"}",
    "rate(kafka_network_requestmetrics_totaltimems_count{request=\"Fetch\"}[5m])",
    "sum(rate(kafka_network_requestmetrics_requests_total[5m])) by (request)",
    "kafka_network_requestchannel_requestqueuesize",
    "kafka_network_socketserver_networkprocessoravgidle_percent",
    "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
    "sum(kafka_server_socket_server_metrics_connection_count) by (listener)",
    "sum(kafka_server_socket_server_metrics_connections_software) by (clientSoftwareName, clientSoftwareVersion)",
    "kafka_server_raftmetrics_current_leader",
    "kafka_server_raftmetrics_current_epoch",
    "kafka_server_raftmetrics_current_vote",
    "kafka_server_raftmetrics_current_state{current_state=\"leader\"}",
    "kafka_server_raftmetrics_log_end_offset",
    "kafka_server_raftmetrics_high_watermark",
    "kafka_server_raftmetrics_append_records_rate",
    "kafka_coordinator_group_groupmetadatamanager_numgroups",
    "kafka_coordinator_group_groupmetadatamanager_numgroupsstable",
    "kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance",
    "kafka_server_kafkaserver_brokerstate",
    "rate(kafka_server_kafkaserver_linux_disk_read_bytes[5m])",
    "rate(kafka_server_kafkaserver_linux_disk_write_bytes[5m])",
];

/// Metrics of kafka_exporter, in the form that its dashboards use.
const EXPORTER: &[&str] = &[
    "kafka_brokers",
    "kafka_broker_info{id=\"1\",address!=\"\"}",
    "kafka_topic_partitions{topic=\"observed\"}",
    "kafka_topic_partition_current_offset{topic=\"observed\",partition=\"0\"}",
    "kafka_topic_partition_oldest_offset{topic=\"observed\",partition=\"0\"}",
    "kafka_topic_partition_in_sync_replica{topic=\"observed\",partition=\"0\"}",
    "kafka_topic_partition_leader{topic=\"observed\",partition=\"0\"}",
    "kafka_topic_partition_leader_is_preferred{topic=\"observed\",partition=\"0\"}",
    "kafka_topic_partition_replicas{topic=\"observed\",partition=\"0\"}",
    "kafka_topic_partition_under_replicated_partition{topic=\"observed\",partition=\"0\"}",
    "sum(rate(kafka_topic_partition_current_offset{topic=~\"observed\"}[1m])) by (topic)",
    "sum(delta(kafka_consumergroup_current_offset{consumergroup=\"readers\"}[5m])/5) by (consumergroup, topic)",
    "kafka_consumergroup_current_offset{consumergroup=\"readers\",topic=\"observed\"}",
    "kafka_consumergroup_current_offset_sum{consumergroup=\"readers\",topic=\"observed\"}",
    "sum(kafka_consumergroup_lag{consumergroup=\"readers\"}) by (consumergroup, topic)",
    "kafka_consumergroup_lag_sum{consumergroup=\"readers\",topic=\"observed\"}",
    "kafka_consumergroup_members{consumergroup=\"readers\"}",
];

/// The expected promtool warnings. They concern names that we cannot change, because existing
/// dashboards use them.
const NOT_OURS: &[&str] = &[
    "kafka_consumergroup_current_offset_sum non-histogram and non-summary metrics should not have \"_sum\" suffix",
    "kafka_consumergroup_lag_sum non-histogram and non-summary metrics should not have \"_sum\" suffix",
    "kafka_log_logmanager_logdirectoryoffline label names should be written in 'snake_case' not 'camelCase'",
    "kafka_server_socket_server_metrics_connection_count non-histogram and non-summary metrics should not have \"_count\" suffix",
    "kafka_server_socket_server_metrics_connections_software label names should be written in 'snake_case' not 'camelCase'",
];

fn dashboard() -> Value {
    serde_json::from_str(&committed("packaging/grafana/sapwood.json")).expect("JSON")
}

/// The expressions of the dashboard, with variables that match everything.
fn expressions(dashboard: &Value) -> Vec<String> {
    let panels = dashboard["panels"].as_array().expect("panels").iter();
    // A collapsed row contains its panels.
    let nested = panels.clone().filter_map(|row| row["panels"].as_array()).flatten();
    let targets = panels
        .chain(nested)
        .flat_map(|panel| panel["targets"].as_array().cloned().unwrap_or_default());
    let chosen = |target: Value| with_all_chosen(target["expr"].as_str().expect("an expression"));
    targets.map(chosen).collect()
}

fn with_all_chosen(query: &str) -> String {
    let variables = ["$job", "$namespace", "$cluster", "$instance", "$topic", "$group"];
    let query = query.replace("$__rate_interval", "1m");
    variables.iter().fold(query, |query, variable| query.replace(variable, ".*"))
}

/// Returns a query for each dashboard variable: `label_values(METRIC, LABEL)` becomes
/// `count by (LABEL) (METRIC)`.
fn variables(dashboard: &Value) -> Vec<String> {
    let list = dashboard["templating"]["list"].as_array().expect("variables").iter();
    let queries = list.filter_map(|variable| variable["query"]["query"].as_str());
    let query = |text: &str| {
        let inside = text.trim_start_matches("label_values(").trim_end_matches(')');
        let (metric, label) = inside.rsplit_once(", ").expect("a metric and a label");
        with_all_chosen(&format!("count by ({label}) ({metric})"))
    };
    queries.map(query).collect()
}

/// The selectors in an alert's expression, which have values whether or not it fires.
fn selectors(expression: &str) -> Vec<String> {
    let selector = Regex::new(r"\b(up|process_\w+|sapwood_\w+)\b(\{[^}]*\})?").expect("a pattern");
    selector.find_iter(expression).map(|found| found.as_str().to_owned()).collect()
}

fn committed(path: &str) -> String {
    fs::read_to_string(workspace().join(path)).expect("the file exists")
}

#[tokio::test]
async fn every_expression_of_dashboards_and_alerts_has_data() {
    let fixture = MetricsFixture::begin(&[ALL_METRICS]).await.expect("a broker with metrics");
    let prometheus = Prometheus::watching(&[fixture.http]).expect("a Prometheus");
    let dashboard = dashboard();
    let rules = prometheus.rules().expect("the rules");
    assert!(rules.len() > 15, "{rules:?}");
    let unhealthy: Vec<&Value> =
        rules.iter().filter(|rule| rule["lastError"].is_string()).collect();
    assert!(unhealthy.is_empty(), "{unhealthy:?}");
    let of_rules =
        rules.iter().flat_map(|rule| selectors(rule["query"].as_str().expect("a query")));
    let names = definitions::all().flat_map(names).map(str::to_owned);
    let theirs = JMX.iter().chain(EXPORTER).map(|expression| (*expression).to_owned());
    let all = expressions(&dashboard).into_iter().chain(variables(&dashboard));
    let all = all.chain(of_rules).chain(names).chain(theirs);
    // This broker has no link. A test in metrics.rs covers the metrics of links.
    let needs_link = |query: &str| {
        query.starts_with(OF_LINKS) && definitions::all().any(|definition| definition.name == query)
    };
    // Nor has it a share group. A test of the console covers their metrics.
    let needs_queue = |query: &str| {
        definitions::all().any(|definition| {
            definition.name.starts_with(OF_QUEUES)
                && query.split('{').next() == Some(definition.name)
        })
    };
    let all = all.filter(|query| !needs_link(query) && !needs_queue(query));
    // This broker has no certificate. The tests of `situations` cover the panels that need one.
    let needs_tls = |query: &str| query.contains("certificate_expiry") && query.contains("> 0");
    let all: Vec<String> = all
        .filter(|query| ![AFTER_A_LOSS, WHILE_CATCHING_UP].contains(&&**query) && !needs_tls(query))
        .collect();
    let empty: Vec<&String> = all
        .iter()
        .filter(|expression| {
            prometheus
                .query(expression)
                .unwrap_or_else(|error| panic!("{expression}: {error:#}"))
                .is_empty()
        })
        .collect();
    assert_eq!(empty, Vec::<&String>::new(), "of {} expressions, these have no data", all.len());
    // The fixture's group has lost records to retention, which is worth an alert.
    let loss = r#"ALERTS{alertname="SapwoodUnreadRecordsDeleted",subject="readers"}"#;
    let others = format!(r#"ALERTS{{alertstate="firing"}} unless {loss}"#);
    let firing = prometheus.query(&others).expect("alerts");
    assert_eq!(firing, Vec::<Value>::new(), "no other alert may fire");
}

/// The names under which Prometheus stores a metric.
fn names(definition: &MetricDefinition) -> Vec<&'static str> {
    use server::telemetry::MetricKind;
    match definition.kind {
        MetricKind::Histogram => Vec::new(),
        _ => [definition.name]
            .into_iter()
            .chain(definition.aliases.iter().map(|alias| alias.name))
            .collect(),
    }
}

#[tokio::test]
async fn promtool_accepts_the_names_of_our_own_metrics() {
    let fixture = MetricsFixture::begin(&[ALL_METRICS]).await.expect("a broker with metrics");
    let page = get(fixture.http, "/metrics").expect("the page").body;
    let output = lint(&page).expect("promtool");
    let output: BTreeSet<&str> = output.iter().map(String::as_str).collect();
    assert_eq!(output, NOT_OURS.iter().copied().collect(), "unexpected output of promtool");
    assert!(
        output.iter().all(|line| line.starts_with("kafka_")),
        "complaints about our own metrics"
    );
}

#[test]
fn each_alert_fires_only_when_it_should() {
    let output = promtool(&["check", "rules", "sapwood.rules.yml"]).expect("the rules");
    assert!(output.contains("SUCCESS"), "{output}");
    let output = promtool(&["test", "rules", "sapwood.rules.test.yml"]).expect("the tests");
    assert!(output.contains("SUCCESS"), "{output}");
    let tests = committed("packaging/prometheus/sapwood.rules.test.yml");
    for rule in committed("packaging/prometheus/sapwood.rules.yml").split("- alert: ").skip(1) {
        let alert = rule.lines().next().expect("a name");
        assert!(tests.contains(&format!("alertname=\"{alert}\"")), "no test makes {alert} fire");
    }
}

#[tokio::test]
async fn each_alert_links_to_its_runbook() {
    let broker = MetricsFixture::begin(&[]).await.expect("a broker with metrics");
    let page = get(broker.http, "/runbooks").expect("the page").body;
    for markdown in ["`", "**", "](", "<p>#", "<p>- ", "<p>|", "<p>1. "] {
        assert!(!page.contains(markdown), "the page does not render {markdown}");
    }
    let runbooks = committed("docs/operating/runbooks.md");
    let generate = |url| CmdOutput::by_sapwood(&["generate", "alerts", "--runbook-url", url]);
    assert_eq!(generate("wiki/kafka").expect("sapwood runs").code, Some(2));
    let rules = generate("https://wiki/$kafka").expect("sapwood runs").out;
    for rule in rules.split("- alert: ").skip(1) {
        let alert = rule.lines().next().expect("a name");
        let anchor = alert.to_lowercase();
        let url = format!("runbook_url: \"https://wiki/$kafka#{anchor}\"\n");
        assert!(rule.contains(&url), "{alert} needs {url}");
        let severity = if rule.contains("severity: critical") { "Critical" } else { "Warning" };
        let section = format!("\n### {alert}\n\n**{severity}.**");
        assert!(runbooks.contains(&section), "docs/operating/runbooks.md needs {section}");
        let section = format!("<h3 id=\"{anchor}\">{alert}</h3><p><strong>{severity}.</strong>");
        assert!(page.contains(&section), "/runbooks needs {section}");
    }
    assert_eq!(runbooks.matches("\n### ").count(), rules.matches("- alert: ").count());
}

#[test]
fn the_commands_and_metrics_in_the_runbooks_exist() {
    let runbooks = committed("docs/operating/runbooks.md");
    let quoted = runbooks.split('`').skip(1).step_by(2);
    let commands: BTreeSet<&str> =
        quoted.filter_map(|code| code.strip_prefix("sapwood ")).collect();
    for command in commands {
        // The arguments are parsed up to `--help`, so an unknown command or flag is still an error.
        let words: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
        let output = CmdOutput::by_sapwood(&words).expect("sapwood runs");
        assert_eq!(output.code, Some(0), "{command}: {}", output.err);
    }
    for metric in selectors(&runbooks).iter().filter(|name| *name != "up") {
        assert!(
            definitions::all().any(|definition| definition.name == metric),
            "there is no metric {metric}"
        );
    }
}

#[test]
fn grafana_can_import_the_dashboard() {
    let dashboard = dashboard();
    assert!(dashboard["schemaVersion"].as_i64() >= Some(36));
    assert_eq!(dashboard["id"], Value::Null, "Grafana assigns the id");
    let list = dashboard["templating"]["list"].as_array().expect("variables");
    assert_eq!((&list[0]["name"], &list[0]["type"]), (&"datasource".into(), &"datasource".into()));
    let mut ids = BTreeSet::new();
    let mut occupied = BTreeSet::new();
    for panel in dashboard["panels"].as_array().expect("panels") {
        assert!(ids.insert(panel["id"].as_i64()), "duplicate panel id: {}", panel["title"]);
        let side = |key: &str| panel["gridPos"][key].as_i64().expect("a number");
        assert!(side("x") + side("w") <= 24, "{}", panel["title"]);
        for x in side("x")..side("x") + side("w") {
            for y in side("y")..side("y") + side("h") {
                assert!(occupied.insert((x, y)), "{} overlaps another panel", panel["title"]);
            }
        }
        if panel["targets"].is_array() {
            assert_eq!(panel["datasource"]["uid"], "${datasource}", "{}", panel["title"]);
        }
    }
}

#[test]
#[ignore = "slow: it builds a Go program"]
fn the_dashboard_matches_the_schema_of_grafana() {
    let mut check = Command::new(go_program("grafana-schema").expect("the program"));
    check.arg(workspace().join("packaging/grafana/sapwood.json"));
    let output = CmdOutput::by(&mut check).expect("the program runs");
    assert_eq!(output.code, Some(0), "{}", output.err);
}

#[test]
fn generate_writes_the_committed_files_and_a_valid_configuration() {
    let generate = |arguments: &[&str]| {
        let output =
            CmdOutput::by_sapwood(&[&["generate"], arguments].concat()).expect("sapwood runs");
        assert_eq!((output.code, output.err.as_str()), (Some(0), ""));
        output.out
    };
    let committed = |path: &str| committed(&format!("packaging/{path}"));
    assert_eq!(generate(&["grafana-dashboard"]), committed("grafana/sapwood.json"));
    assert_eq!(generate(&["prometheus-config"]), committed("prometheus/prometheus.yml"));
    let dir = TempDir::new().expect("a directory");
    let path = |name: &str| dir.path().join(name).display().to_string();
    assert_eq!(generate(&["alerts", "--file", &path("sapwood.rules.yml")]), "");
    let config = path("prometheus.yml");
    let password = path("a \"password\"");
    fs::write(&password, "secret").expect("a file");
    let arguments =
        "prometheus-config --target a:9644 --target b:9644,c:9644 --cluster a:b --tls --user no";
    let arguments: Vec<&str> = arguments.split(' ').collect();
    generate(&[&arguments[..], &["--password-file", &password, "--file", &config]].concat());
    let output = promtool(&["check", "config", &config]).expect("the configuration");
    let count = committed("prometheus/sapwood.rules.yml").matches("- alert: ").count();
    assert!(output.contains(&format!("{count} rules found")), "{output}");
    assert!(
        fs::read_to_string(&config)
            .expect("the file")
            .contains(r#"["a:9644", "b:9644", "c:9644"]"#)
    );
    let output = CmdOutput::by_sapwood(&["generate", "alerts", "--file", "/no/such/folder/x"])
        .expect("sapwood runs");
    assert_eq!(output.code, Some(1), "{}", output.err);
    assert!(output.err.contains("/no/such/folder/x"), "{}", output.err);
}
