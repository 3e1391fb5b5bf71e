//! DescribeConfigs over the wire, compared with the list of Kafka's own keys.

use client::admin::{ConfigChange, NewTopic, Resource};
use protocol::ids::NodeId;
use protocol::messages::describe_configs_request::DescribeConfigsResource;
use protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult as Entry, DescribeConfigsResult, DescribeConfigsSynonym,
};
use protocol::messages::{ConsumerGroupDescribeRequest, DescribeConfigsRequest, GroupId};
use protocol::{ErrorCode, StrBytes};
use sapwood_tests::process::{Sapwood, wait};
use sapwood_tests::raw_client::{RawClient, member};
use sapwood_tests::test_client::TestClient;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Kafka's config keys, each with its kind (such as `topic` or `broker`). The broker's key
/// definitions are checked against the same list.
const KAFKAS_KEYS: &str = include_str!("../../../broker/config/src/testdata/kafka_keys.tsv");
/// A key that exists only for Kafka's own tests. Neither Kafka nor our broker returns it.
const HIDDEN: &str = "internal.segment.bytes";
/// Keys that Kafka's list of broker keys omits, because only its authorizer and SASL clients read
/// them.
const READ_BY_OTHERS: [&str; 3] =
    ["allow.everyone.if.no.acl.found", "sasl.oauthbearer.header.urlencode", "super.users"];
/// The text that marks the description of a key that Kafka does not have.
const OURS: &str = "Sapwood-specific.";

const LIMIT: Duration = Duration::from_secs(60);
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;

/// The sources of a value, by their protocol numbers.
mod source {
    pub(super) const TOPIC: i8 = 1;
    pub(super) const THIS_BROKER: i8 = 2;
    pub(super) const ALL_BROKERS: i8 = 3;
    pub(super) const FILE: i8 = 4;
    pub(super) const DEFAULT: i8 = 5;
    pub(super) const GROUP: i8 = 8;
}

/// Kafka's keys of one kind: `topic`, `broker`, `group`, or `other` for all others.
fn kafka_keys(kind: &str) -> BTreeSet<&'static str> {
    let rows = KAFKAS_KEYS.lines().filter(|line| !line.starts_with('#'));
    let columns = rows.filter_map(|line| line.split_once('\t'));
    let of_kind = columns.filter(|(owner, _)| *owner == kind);
    of_kind.filter_map(|(_, rest)| rest.split('\t').next()).filter(|key| *key != HIDDEN).collect()
}

struct Fixture {
    _broker: Sapwood,
    test_client: TestClient,
}

impl Fixture {
    /// Starts a broker whose file sets a retention time of two hours, and creates a topic that sets
    /// one key.
    async fn begin() -> Self {
        let broker = Sapwood::start_with(|properties| {
            properties.set("log.retention.hours", "2");
        })
        .expect("a broker");
        let test_client = TestClient::to(broker.address());
        let topic = NewTopic::new("asked").partitions(1).config("max.message.bytes", "2000000");
        test_client.create(topic).await.expect("the topic");
        Self { _broker: broker, test_client }
    }

    async fn call(&self, kind: i8, name: &str, keys: Option<&[&str]>) -> DescribeConfigsResult {
        let text = |text: &str| StrBytes::from_string(text.to_owned());
        let keys = keys.map(|keys| keys.iter().map(|key| text(key)).collect());
        let resource = DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(name))
            .with_configuration_keys(keys);
        let request = DescribeConfigsRequest::default()
            .with_resources(vec![resource])
            .with_include_synonyms(true)
            .with_include_documentation(true);
        let connection = self.test_client.cluster().any().await.expect("a connection");
        let mut response = connection.call(&request).await.expect("an answer");
        response.results.pop().expect("one result")
    }

    /// All keys of a resource.
    async fn all(&self, kind: i8, name: &str) -> BTreeMap<String, Entry> {
        let result = self.call(kind, name, None).await;
        assert_eq!(result.error_code, 0, "{:?}", result.error_message);
        let count = result.configs.len();
        let named = result.configs.into_iter().map(|entry| (entry.name.to_string(), entry));
        let all: BTreeMap<String, Entry> = named.collect();
        assert_eq!(all.len(), count, "a key was returned twice");
        all
    }

    async fn set(&self, resource: Resource, key: &str, value: &str) {
        let change = [(key.to_owned(), ConfigChange::Set(value.to_owned()))];
        let changed = self.test_client.admin().alter_configs(&resource, &change, false).await;
        changed.unwrap_or_else(|error| panic!("{key}={value} for {resource}: {error}"));
    }
}

/// Checks that all of Kafka's keys are present, and that a key is described as Sapwood-specific if
/// and only if Kafka does not have it.
fn assert_keys_match_kafka(all: &BTreeMap<String, Entry>, kind: &str) {
    let released = kafka_keys(kind);
    let other = kafka_keys("other");
    let missing: Vec<&&str> = released.iter().filter(|key| !all.contains_key(**key)).collect();
    assert_eq!(missing, Vec::<&&str>::new(), "Kafka keys are missing");
    let is_kafkas =
        |key: &str| released.contains(key) || other.contains(key) || READ_BY_OTHERS.contains(&key);
    let is_marked = |entry: &Entry| {
        entry.documentation.as_ref().is_some_and(|text| text.as_str().contains(OURS))
    };
    let ours: Vec<&String> = all.keys().filter(|key| !is_kafkas(key)).collect();
    let marked: Vec<&String> = all.keys().filter(|key| is_marked(&all[*key])).collect();
    assert_eq!(marked, ours, "keys unknown to Kafka must be described as our own");
}

/// Checks what must hold for every entry.
fn assert_consistent(entry: &Entry) {
    let name = &entry.name;
    let synonyms = &entry.synonyms;
    assert!((1..=9).contains(&entry.config_type), "{name} has type {}", entry.config_type);
    assert!(!entry.is_sensitive || entry.value.is_none(), "{name} shows a secret");
    // In order of precedence: the topic, this broker, all brokers, the file, the default.
    let order: Vec<i8> = synonyms.iter().map(|synonym| synonym.source).collect();
    assert!(order.is_sorted(), "{name}: {synonyms:?}");
    let first = synonyms.first();
    let effective_source = first.map_or(source::DEFAULT, |synonym| synonym.source);
    assert_eq!(entry.config_source, effective_source, "{name}: {synonyms:?}");
    if let Some(own) = first.filter(|synonym| synonym.name == *name) {
        assert_eq!(own.value, entry.value, "{name}: {synonyms:?}");
    }
}

/// The synonyms of an entry as text, `key=value source`, in order of precedence.
fn synonym_lines(entry: &Entry) -> Vec<String> {
    let line = |synonym: &DescribeConfigsSynonym| {
        let value = synonym.value.as_ref().map_or("null", |value| value.as_str());
        format!("{}={value} {}", synonym.name, synonym.source)
    };
    entry.synonyms.iter().map(line).collect()
}

#[tokio::test]
async fn describing_a_topic_returns_kafkas_configs_and_their_sources() {
    let fixture = Fixture::begin().await;
    let all = fixture.all(TOPIC, "asked").await;
    assert_keys_match_kafka(&all, "topic");
    for (key, entry) in &all {
        assert_consistent(entry);
        assert!(!entry.read_only && !entry.is_sensitive, "{key} must be writable and not secret");
        let expected = match key.as_str() {
            "max.message.bytes" => source::TOPIC,
            "retention.ms" => source::FILE,
            _ => source::DEFAULT,
        };
        assert_eq!(entry.config_source, expected, "{key}: {:?}", entry.synonyms);
    }
    assert_eq!(all["retention.ms"].value.as_deref(), Some("7200000"));
    // Kafka omits a value that was set in another unit, and reports `retention.ms` as a default. We
    // report its real source.
    assert_eq!(
        synonym_lines(&all["retention.ms"]),
        ["log.retention.hours=2 4", "log.retention.hours=168 5"]
    );
    assert_eq!(
        synonym_lines(&all["max.message.bytes"]),
        ["max.message.bytes=2000000 1", "message.max.bytes=1048588 5"]
    );
}

#[tokio::test]
async fn the_most_specific_setting_applies_to_a_topic() {
    let fixture = Fixture::begin().await;
    let key = "log.retention.ms";
    let mut expected =
        vec!["log.retention.hours=2 4".to_owned(), "log.retention.hours=168 5".into()];
    let steps = [
        (Resource::Broker(None), key, "3000000", source::ALL_BROKERS),
        (Resource::Broker(Some(NodeId(1))), key, "4000000", source::THIS_BROKER),
        (Resource::Topic("asked".into()), "retention.ms", "5000000", source::TOPIC),
    ];
    for (resource, key, value, source) in steps {
        fixture.set(resource, key, value).await;
        expected.insert(0, format!("{key}={value} {source}"));
        // A broker applies its new settings shortly after the controller has accepted them.
        let retention = async || fixture.all(TOPIC, "asked").await["retention.ms"].clone();
        let has_new_value = async || retention().await.value.as_deref() == Some(value);
        wait::until_async("the new value to take effect", LIMIT, has_new_value)
            .await
            .expect("in time");
        let retention = retention().await;
        assert_eq!(synonym_lines(&retention), expected);
        assert_consistent(&retention);
    }
}

#[tokio::test]
async fn describing_a_broker_returns_kafkas_configs_without_secrets() {
    let fixture = Fixture::begin().await;
    let all = fixture.all(BROKER, "1").await;
    assert_keys_match_kafka(&all, "broker");
    all.values().for_each(assert_consistent);
    for (key, value) in [("log.retention.hours", "2"), ("num.partitions", "3"), ("node.id", "1")] {
        let entry = &all[key];
        assert_eq!(
            (entry.value.as_deref(), entry.config_source),
            (Some(value), source::FILE),
            "{key}"
        );
        assert!(entry.read_only, "{key} requires a restart");
    }
    let unset = &all["log.retention.ms"];
    assert!(!unset.read_only, "it can be changed at run time");
    assert_eq!(
        (&unset.value, synonym_lines(unset)),
        (&None, vec![]),
        "the file sets it in another unit"
    );
    assert!(all.values().any(|entry| entry.is_sensitive), "some keys must be secret");
    assert_eq!(fixture.all(BROKER, "").await.len(), 0, "no cluster-wide default is set");
    fixture.set(Resource::Broker(None), "log.retention.ms", "3000000").await;
    let default = fixture.all(BROKER, "").await;
    assert_eq!(default.keys().collect::<Vec<_>>(), ["log.retention.ms"]);
}

#[tokio::test]
async fn describing_a_group_returns_kafkas_configs() {
    let fixture = Fixture::begin().await;
    let all = fixture.all(GROUP, "readers").await;
    assert_keys_match_kafka(&all, "group");
    all.values().for_each(assert_consistent);
    fixture.set(Resource::Group("readers".into()), "consumer.session.timeout.ms", "50000").await;
    let timeout = &fixture.all(GROUP, "readers").await["consumer.session.timeout.ms"];
    assert_eq!((timeout.value.as_deref(), timeout.config_source), (Some("50000"), source::GROUP));
}

/// Members of the consumer protocol get their heartbeat interval from the broker.
#[tokio::test]
async fn a_group_can_have_its_own_session_timeout() {
    let fixture = Fixture::begin().await;
    let set = async |key, value| fixture.set(Resource::Group("brisk".into()), key, value).await;
    set("consumer.heartbeat.interval.ms", "100").await;
    set("consumer.session.timeout.ms", "500").await;
    let mut client = RawClient::connect(fixture._broker.address());
    let intervals = ["brisk", "calm"].map(|group| {
        let joined = client.join(&member(group));
        assert_eq!(joined.error_code, 0, "{joined:?}");
        joined.heartbeat_interval_ms
    });
    assert_eq!(intervals, [100, 5_000]);
    let groups = ["brisk", "calm"].map(|group| GroupId(StrBytes::from_static_str(group)));
    let describe = ConsumerGroupDescribeRequest::default().with_group_ids(groups.into());
    let others = wait::until("the silent member to be evicted", LIMIT, || {
        let groups = client.call(1, &describe).groups;
        groups[0].members.is_empty().then(|| groups[1].members.len())
    });
    assert_eq!(others.expect("the silent member is evicted"), 1);
}

#[tokio::test]
async fn only_requested_configs_are_returned_and_unknown_resources_are_errors() {
    let fixture = Fixture::begin().await;
    let some = fixture.call(TOPIC, "asked", Some(&["retention.ms", "no.such.key"])).await;
    let names: Vec<&str> = some.configs.iter().map(|entry| entry.name.as_str()).collect();
    assert_eq!((some.error_code, names), (0, vec!["retention.ms"]));
    let refused = async |kind, name| {
        let result = fixture.call(kind, name, None).await;
        assert!(result.configs.is_empty() && result.error_message.is_some());
        result.error_code
    };
    assert_eq!(refused(TOPIC, "gone").await, ErrorCode::UnknownTopicOrPartition.code());
    assert_eq!(refused(BROKER, "7").await, ErrorCode::InvalidRequest.code());
    assert_eq!(refused(3, "x").await, ErrorCode::InvalidRequest.code(), "an unknown resource type");
}
