//! Compares the definitions with Kafka's own keys. All differences must be listed here.

use std::collections::BTreeMap;

use super::super::classify::{KeyKind, classify};
use super::super::definition::{KeyDefinition, Update};
use super::super::describe;
use super::super::group::GROUP_DEFINITIONS;
use super::super::layers::Layers;
use super::super::topic::TopicConfig;
use super::broker_definitions;

/// Keys with a default that differs from Kafka's, and why.
const OTHER_DEFAULTS: &[(&str, &str)] = &[
    ("process.roles", "Kafka has none; the default here is a cluster of one"),
    ("node.id", "Kafka has none; the default here is a cluster of one"),
    ("controller.listener.names", "Kafka has none; a cluster of one needs no controller listener"),
    (
        "controller.quorum.auto.join.enable",
        "in Kafka, new controllers must be added as voters manually",
    ),
    ("default.replication.factor", "Kafka's keeps one copy, however large the cluster is"),
    ("group.share.max.delivery.count.limit", "a group needs no operator to raise its limit"),
    ("group.share.max.record.lock.duration.ms", "a group needs no operator for long jobs"),
    ("listener.security.protocol.map", "the same pairs in another order"),
    ("log.dir", "Kafka's is a temporary directory"),
    ("metric.reporters", "there is no JMX"),
    ("min.insync.replicas", "Kafka's acknowledges a single copy of a replicated record"),
    ("num.replica.fetchers", "the default here depends on the machine and on the cluster"),
    ("socket.listen.backlog.size", "Kafka's is too low if many clients reconnect after a restart"),
    ("socket.receive.buffer.bytes", "Kafka's slows down fast connections"),
    ("socket.send.buffer.bytes", "Kafka's slows down fast connections"),
];

/// Keys that only Kafka can alter at run time. Here, they need a restart or have no effect.
const NOT_DYNAMIC: &[&str] = &[
    "config.providers",
    "listener.security.protocol.map",
    "listeners",
    "max.connections.per.ip.overrides",
    "principal.builder.class",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.kerberos.principal.to.local.rules",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.engine.factory.class",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
];

/// Keys that need a restart only in Kafka.
const DYNAMIC: &[&str] = &[
    "group.share.delivery.count.limit",
    "group.share.max.delivery.count.limit",
    "group.share.max.record.lock.duration.ms",
    "group.share.min.delivery.count.limit",
    "group.share.min.record.lock.duration.ms",
    "group.share.record.lock.duration.ms",
];

pub(super) struct KafkaKey {
    owner: &'static str,
    pub(super) key: &'static str,
    kind: &'static str,
    pub(super) default: &'static str,
    update: &'static str,
}

fn kafka_keys() -> impl Iterator<Item = KafkaKey> {
    let text = include_str!("../testdata/kafka_keys.tsv");
    text.lines().filter(|line| !line.starts_with('#')).map(|line| {
        let mut columns = line.split('\t');
        let mut next = || columns.next().expect("five columns");
        KafkaKey { owner: next(), key: next(), kind: next(), default: next(), update: next() }
    })
}

pub(super) fn of(owner: &str) -> Vec<KafkaKey> {
    kafka_keys().filter(|kafka| kafka.owner == owner).collect()
}

#[test]
fn every_key_of_kafka_is_known() {
    let unknown: Vec<&str> = kafka_keys()
        .filter(|kafka| matches!(classify(kafka.key), KeyKind::Unknown))
        .map(|kafka| kafka.key)
        .collect();
    assert_eq!(unknown, Vec::<&str>::new());
}

#[test]
fn broker_keys_have_the_same_type_as_in_kafka() {
    for kafka in of("broker") {
        let definition = broker_definitions()
            .get(kafka.key)
            .unwrap_or_else(|| panic!("{} has no definition", kafka.key));
        assert_eq!(definition.kind.name(), kafka.kind, "{}", kafka.key);
    }
}

#[test]
fn broker_keys_have_the_same_default_as_in_kafka_except_for_those_listed() {
    let differs =
        |kafka: &KafkaKey| default_text(&broker_definitions()[kafka.key]) != kafka.default;
    let different: Vec<&str> =
        of("broker").iter().filter(|kafka| differs(kafka)).map(|kafka| kafka.key).collect();
    let mut expected: Vec<&str> = OTHER_DEFAULTS.iter().map(|(key, _)| *key).collect();
    expected.sort_unstable();
    assert_eq!(different, expected);
}

#[test]
fn broker_keys_are_as_dynamic_as_in_kafka_except_for_those_listed() {
    let differs =
        |kafka: &KafkaKey| update_text(broker_definitions()[kafka.key].update) != kafka.update;
    let different: Vec<&str> =
        of("broker").iter().filter(|kafka| differs(kafka)).map(|kafka| kafka.key).collect();
    let mut expected = [NOT_DYNAMIC, DYNAMIC].concat();
    expected.sort_unstable();
    assert_eq!(different, expected);
}

#[test]
fn topic_keys_have_the_same_type_as_in_kafka() {
    for kafka in of("topic").iter().filter(|kafka| kafka.key != "internal.segment.bytes") {
        let topic = TopicConfig::definition(kafka.key)
            .unwrap_or_else(|| panic!("{} has no definition", kafka.key));
        assert_eq!(topic.definition.kind.name(), kafka.kind, "{}", kafka.key);
    }
}

#[test]
fn a_topic_with_one_replica_and_no_overrides_has_the_same_values_as_in_kafka() {
    let described = describe::topic(&Layers::default(), &BTreeMap::<String, String>::new(), 1);
    for kafka in of("topic").iter().filter(|kafka| kafka.key != "internal.segment.bytes") {
        let ours = described.iter().find(|ours| ours.name == kafka.key);
        let value = ours.and_then(|ours| ours.value.as_deref());
        assert_eq!(value, Some(kafka.default), "{}", kafka.key);
    }
}

#[test]
fn group_keys_have_the_same_type_and_default_as_in_kafka() {
    for kafka in of("group") {
        let group = GROUP_DEFINITIONS.iter().find(|group| group.definition.key == kafka.key);
        let definition =
            group.unwrap_or_else(|| panic!("{} has no definition", kafka.key)).definition;
        let default =
            describe::inherited_text(&Layers::default(), crate::Target::Group, definition.key);
        assert_eq!(
            (definition.kind.name(), default.as_deref().unwrap_or("null")),
            (kafka.kind, kafka.default),
            "{}",
            kafka.key
        );
    }
}

fn default_text(definition: &KeyDefinition) -> &'static str {
    definition.default.unwrap_or("null")
}

fn update_text(update: Update) -> &'static str {
    match update {
        Update::ReadOnly => "read-only",
        Update::PerBroker => "per-broker",
        Update::ClusterWide => "cluster-wide",
    }
}
