//! Tests loading a configuration from files, environments and command lines.

use protocol::ids::NodeId;

use super::layers::Origin;
use super::load::{Loaded, load};
use super::problem::{ConfigError, Severity};
use super::settings::Settings;
use super::sources::Sources;

/// The `server.properties` that Kafka ships for a combined broker and controller.
const KAFKA_SERVER_PROPERTIES: &str = "\
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
#log.flush.interval.messages=10000
log.retention.hours=168
#log.retention.bytes=1073741824
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
";

fn file(text: &str) -> Sources {
    let file = Some(("server.properties".into(), text.as_bytes().to_vec()));
    Sources { file, data_directory: "data".into(), ..Sources::default() }
}

fn environment(mut sources: Sources, pairs: &[(&str, &str)]) -> Sources {
    sources.environment =
        pairs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    sources
}

fn settings(sources: &Sources) -> Settings {
    load(sources).into_settings().expect("a valid configuration").0
}

fn refusal(text: &str) -> ConfigError {
    load(&file(text)).into_settings().expect_err("an invalid configuration")
}

fn messages(loaded: &Loaded, severity: Severity) -> Vec<String> {
    let problems = loaded.report.problems.iter();
    problems.filter(|problem| problem.severity == severity).map(ToString::to_string).collect()
}

#[test]
fn an_empty_configuration_is_a_cluster_of_one_in_the_data_directory() {
    let settings = settings(&Sources { data_directory: "data".into(), ..Sources::default() });
    let cluster = &settings.broker().cluster;
    assert_eq!(cluster.node_id, NodeId(1));
    assert_eq!(cluster.log_dirs, [std::path::PathBuf::from("data")]);
    assert_eq!(cluster.metadata_log_dir, std::path::PathBuf::from("data"));
    let listener = &cluster.listeners[0];
    assert_eq!((listener.name.as_str(), listener.bind.port), ("PLAINTEXT", 9092));
    assert_eq!(listener.advertised, Some(listener.bind.clone()));
}

#[test]
fn the_file_that_kafka_ships_is_accepted_unchanged() {
    let loaded = load(&file(KAFKA_SERVER_PROPERTIES));
    assert_eq!(messages(&loaded, Severity::Error), Vec::<String>::new());
    assert_eq!(messages(&loaded, Severity::Warning), Vec::<String>::new());
    let (settings, _) = loaded.into_settings().expect("a valid configuration");
    let cluster = &settings.broker().cluster;
    let summary: Vec<String> = cluster
        .listeners
        .iter()
        .map(|listener| {
            let advertised =
                listener.advertised.as_ref().map_or("none".into(), ToString::to_string);
            format!("{}@{} -> {advertised}", listener.name, listener.bind)
        })
        .collect();
    assert_eq!(
        summary,
        ["PLAINTEXT@:9092 -> localhost:9092", "CONTROLLER@:9093 -> localhost:9093"]
    );
    assert_eq!(cluster.inter_broker.as_str(), "PLAINTEXT");
}

#[test]
fn sources_apply_in_order_of_precedence() {
    let mut sources = environment(
        file("num.partitions=2\nlog.segment.bytes=2000000\nmessage.max.bytes=5"),
        &[
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("SAPWOOD_NUM_PARTITIONS", "4"),
            ("KAFKA_LOG_SEGMENT_BYTES", "3000000"),
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("HOME", "somewhere"),
        ],
    );
    sources.overrides = vec!["num.partitions=5".into(), "num.partitions=6".into()];
    let loaded = load(&sources);
    let origin = |key: &str| {
        let entry = loaded.report.entries.iter().find(|entry| entry.key == key);
        entry.and_then(|entry| entry.origin.clone())
    };
    assert_eq!(origin("num.partitions"), Some(Origin::Override));
    assert_eq!(
        origin("log.segment.bytes"),
        Some(Origin::Environment("KAFKA_LOG_SEGMENT_BYTES".into()))
    );
    assert_eq!(origin("message.max.bytes"), Some(Origin::File("server.properties".into(), 3)));
    assert_eq!(origin("log.dirs"), None);
    let (settings, _) = loaded.into_settings().expect("a valid configuration");
    assert_eq!(settings.broker().topics.num_partitions, 6);
    assert_eq!(settings.broker().log.segment_bytes, 3_000_000);
    assert_eq!(settings.broker().log.message_max_bytes, 5);
}

#[test]
fn the_finest_unit_takes_precedence() {
    let minutes = settings(&file("log.retention.hours=1\nlog.retention.minutes=3"));
    assert_eq!(minutes.broker().log.retention_ms(), 180_000);
    let ms = settings(&file("log.retention.ms=7\nlog.retention.minutes=3"));
    assert_eq!(ms.broker().log.retention_ms(), 7);
    let forever = settings(&file("log.retention.hours=-1"));
    assert_eq!(forever.broker().log.retention_ms(), -1);
}

#[test]
fn an_unknown_key_is_an_error_or_in_lenient_mode_a_warning() {
    let error = refusal("num.partitons=3");
    assert_eq!(
        error.to_string(),
        "num.partitons (server.properties:1): unknown key. Did you mean num.partitions?"
    );
    let lenient = Sources { lenient: true, ..file("num.partitons=3") };
    assert_eq!(messages(&load(&lenient), Severity::Warning).len(), 1);
}

#[test]
fn an_unknown_variable_is_only_a_warning_if_it_could_belong_to_another_program() {
    let sources = environment(Sources::default(), &[("KAFKA_BROKERS", "a:9092")]);
    let loaded = load(&sources);
    assert!(loaded.report.is_startable());
    assert_eq!(messages(&loaded, Severity::Warning).len(), 1);
    let ours = load(&environment(Sources::default(), &[("SAPWOOD_LOG_DIRZ", "a:9092")]));
    assert!(!ours.report.is_startable());
}

#[test]
fn a_key_without_effect_is_accepted_with_a_note() {
    let loaded = load(&file("num.io.threads=16\nnum.network.threads=3"));
    let info = messages(&loaded, Severity::Info);
    assert_eq!(info.len(), 1, "there is no note for a default value: {info:?}");
    assert!(
        info[0].starts_with("num.io.threads=16 (server.properties:1): no effect: "),
        "{}",
        info[0]
    );
    assert!(load(&file("num.io.threads=many")).into_settings().is_err());
}

#[test]
fn keys_that_cannot_be_ignored_safely_are_refused() {
    for line in [
        "zookeeper.connect=localhost:2181",
        "listeners=SSL://:9093",
        "listeners=SASL_PLAINTEXT://:9093",
        "authorizer.class.name=com.example.Authorizer",
        "ssl.client.auth=required",
        "listener.name.internal.ssl.keystore.location=x",
        "listener.name.internal.plain.sasl.jaas.config=x",
        "remote.log.storage.system.enable=true",
        "quota.producer.default=1000",
        "create.topic.policy.class.name=com.example.Policy",
        "process.roles=broker",
        "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093",
        "retention.ms=5",
    ] {
        assert!(!load(&file(line)).report.is_startable(), "{line}");
    }
}

#[test]
fn an_authorizer_requires_that_the_controller_listener_authenticates_other_machines() {
    let starts = |host: &str, protocol: &str, certificates: &str| {
        let text = format!(
            "listeners=PLAINTEXT://:9092,CONTROLLER://{host}:9093\ncontroller.listener.names=CONTROLLER\n\
             listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:{protocol}\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n{certificates}"
        );
        let problems = load(&file(&text)).report.problems;
        !problems.iter().any(|problem| problem.reason.contains("does not authenticate its peers"))
    };
    assert!(!starts("", "PLAINTEXT", "") && !starts("10.0.0.7", "PLAINTEXT", ""));
    assert!(!starts("", "SSL", "") && !starts("", "SSL", "ssl.client.auth=requested"));
    assert!(starts("", "SSL", "listener.name.controller.ssl.client.auth=required"));
    assert!(starts("localhost", "PLAINTEXT", "") && starts("[::1]", "PLAINTEXT", ""));
}

#[test]
fn refused_keys_can_be_set_to_their_default() {
    let text = "authorizer.class.name=\nremote.log.storage.system.enable=false\nssl.client.auth=none\nssl.keystore.location=";
    let loaded = load(&file(text));
    assert_eq!(loaded.report.problems, []);
}

#[test]
fn removed_keys_are_accepted_with_a_warning() {
    let loaded = load(&file("inter.broker.protocol.version=3.9\nlog.message.format.version=2.8"));
    assert!(loaded.report.is_startable());
    assert_eq!(messages(&loaded, Severity::Warning).len(), 2);
}

#[test]
fn a_budget_for_clients_that_is_too_small_to_work_is_refused() {
    for bytes in [0, 2_097_151] {
        let refused = refusal(&format!("client.memory.max.bytes={bytes}")).to_string();
        assert!(refused.contains("from 2097152"), "{refused}");
    }
    for bytes in [-1, 2_097_152] {
        settings(&file(&format!("client.memory.max.bytes={bytes}")));
    }
}

#[test]
fn all_problems_are_reported_at_once() {
    let error = refusal("num.partitions=0\nlog.segment.bytes=x\nlisteners=nowhere\nnode.id=-1");
    assert_eq!(error.problems.len(), 4, "{error}");
}

#[test]
fn a_secret_is_never_shown() {
    let loaded = load(&file("ssl.key.password=hunter2\nsasl.jaas.config=hunter2"));
    let everything = format!("{:?}", loaded.report);
    assert!(!everything.contains("hunter2"));
}

#[test]
fn contradictions_between_keys_are_reported() {
    for (lines, what) in [
        ("node.id=1\nbroker.id=2", "node.id=1 and broker.id=2"),
        ("listeners=A://:1", "listeners=A://:1"),
        ("advertised.listeners=B://h:1", "advertised.listeners=B://h:1"),
        (
            "advertised.listeners=PLAINTEXT://0.0.0.0:1",
            "advertised.listeners=PLAINTEXT://0.0.0.0:1",
        ),
        ("inter.broker.listener.name=B", "inter.broker.listener.name=B"),
        ("controller.listener.names=PLAINTEXT", "listeners has no listener for clients"),
        ("controller.listener.names=C", "controller.listener.names=C"),
        (
            "group.min.session.timeout.ms=5\ngroup.max.session.timeout.ms=4",
            "group.min.session.timeout.ms=5",
        ),
        ("group.consumer.session.timeout.ms=5000", "group.consumer.session.timeout.ms=5000"),
        ("log.dirs=", "log.dirs is empty"),
    ] {
        let error = refusal(lines);
        assert!(
            error.problems.iter().any(|problem| problem.what.starts_with(what)),
            "{lines}: {error}"
        );
    }
}

#[test]
fn the_old_name_of_the_node_id_still_works() {
    assert_eq!(settings(&file("broker.id=7")).broker().cluster.node_id, NodeId(7));
    assert_eq!(settings(&file("broker.id=7\nnode.id=7")).broker().cluster.node_id, NodeId(7));
}

#[test]
fn a_duplicate_key_is_a_warning() {
    let loaded = load(&file("num.partitions=1\nnum.partitions=2"));
    let warning = messages(&loaded, Severity::Warning);
    assert!(warning[0].contains("first set in server.properties:1"), "{}", warning[0]);
}

#[test]
fn dynamic_values_override_static_ones_unless_they_are_invalid() {
    let map = |pairs: &[(&str, &str)]| -> std::collections::BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    };
    let fixed = settings(&file("log.retention.ms=1\nmessage.max.bytes=1"));
    let default = map(&[("log.retention.ms", "2"), ("message.max.bytes", "2"), ("log.dirs", "x")]);
    let (now, problems) = fixed.with_dynamic(&default, &map(&[("message.max.bytes", "3")]));
    assert_eq!(now.broker().log.retention_ms(), 2);
    assert_eq!(now.broker().log.message_max_bytes, 3);
    assert_eq!(now.broker().cluster.log_dirs, fixed.broker().cluster.log_dirs);
    assert_eq!(problems.len(), 1, "{problems:?}");
    let (back, _) = now.with_dynamic(&map(&[]), &map(&[]));
    assert_eq!(back.broker(), fixed.broker());
}

#[test]
fn a_byte_order_mark_is_ignored() {
    assert_eq!(settings(&file("\u{feff}node.id=7\n")).broker().cluster.node_id, NodeId(7));
}

#[test]
fn only_an_ipv4_and_an_ipv6_listener_can_share_a_port() {
    let one_port =
        "listeners=A://:9092,B://:9092\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT\n";
    let refusal = refusal(one_port).to_string();
    assert!(refusal.contains("the listener A already uses port 9092"), "{refusal}");
    for good in [
        one_port.replace("9092", "0"),
        one_port.replace("A://", "A://127.0.0.1").replace("B://", "B://[::1]"),
    ] {
        assert_eq!(messages(&load(&file(&good)), Severity::Error), Vec::<String>::new(), "{good}");
    }
}

#[test]
fn a_broker_may_advertise_the_listener_of_its_controllers() {
    let text = "process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@localhost:9093\n\
                controller.listener.names=CONTROLLER\nlisteners=PLAINTEXT://:9092\n\
                advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093";
    assert_eq!(settings(&file(text)).broker().cluster.listeners.len(), 1);
}

#[test]
fn a_listener_has_its_own_limits_and_other_prefixed_keys_are_named_in_a_warning() {
    let sources = file(
        "listener.name.plaintext.max.connections=7\n\
         listener.name.plaintext.max.connection.creation.rate=9\n\
         listener.name.plaintext.connections.max.idle.ms=5",
    );
    let limits = settings(&sources).broker().cluster.listeners[0].limits;
    assert_eq!((limits.connections, limits.connection_rate), (Some(7), Some(9)));
    let warnings = messages(&load(&sources), Severity::Warning).concat();
    assert!(warnings.contains("connections.max.idle.ms"), "{warnings}");
}

#[test]
fn the_address_of_the_jmx_exporter_is_served() {
    for (arguments, address) in
        [("7071", ":7071"), ("10.0.0.1:7071", "10.0.0.1:7071"), ("[::1]:7071", "[::1]:7071")]
    {
        let options = format!("-Xmx1g -javaagent:/jmx_prometheus_javaagent.jar={arguments}:/a.yml");
        let settings = settings(&environment(file(""), &[("EXTRA_ARGS", options.as_str())]));
        let served = settings.broker().telemetry.metrics_listener.0.as_ref();
        assert_eq!(served.map(ToString::to_string).as_deref(), Some(address));
        assert!(settings.broker().telemetry.has_detailed_metrics());
    }
}

#[test]
fn monitoring_that_is_not_served_is_named_in_a_warning() {
    let cruise_control = "com.linkedin.kafka.cruisecontrol.CruiseControlMetricsReporter";
    for (variable, value, words) in [
        ("JMX_PORT", "9999", "JMX_PORT=9999"),
        ("KAFKA_JMX_PORT", "9999", "KAFKA_JMX_PORT=9999"),
        ("KAFKA_JMX_OPTS", "-Dcom.sun.management.jmxremote.port=1099", "1099"),
        ("KAFKA_OPTS", "-javaagent:/jolokia.jar=port=8778,password=hunter2", "jolokia.jar"),
        ("KAFKA_METRIC_REPORTERS", cruise_control, "sapwood cluster balance"),
        ("KAFKA_METRIC_REPORTERS", "com.example.Reporter", "sends nothing"),
    ] {
        let loaded = load(&environment(file(""), &[(variable, value)]));
        let warnings = messages(&loaded, Severity::Warning).concat();
        assert!(loaded.report.is_startable(), "{variable}");
        assert!(warnings.contains(words) && !warnings.contains("hunter2"), "{warnings}");
    }
}
