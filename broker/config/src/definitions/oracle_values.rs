//! Compares the valid values of all keys with Kafka's. All differences must be listed here.

use std::collections::BTreeSet;

use super::super::alter::check;
use super::super::definition::{Class, KeyDefinition};
use super::super::problem::Severity;
use super::super::target::Target;
use super::super::topic::TopicConfig;
use super::super::{Loaded, Sources, load};
use super::broker_definitions;

const FAILS_IN_KAFKA: &str = "Kafka fails later, while it starts or when it uses the value";

/// Broker keys that refuse values which pass Kafka's validators: the key, the values, and why.
const STRICTER: &[(&str, &[&str], &str)] = &[
    ("broker.heartbeat.interval.ms", &["-2", "-1", "0"], "heartbeats would never pause"),
    ("broker.id", &["-2"], FAILS_IN_KAFKA),
    ("broker.session.timeout.ms", &["-2", "-1", "0"], "every broker would be fenced"),
    ("default.replication.factor", &["-2", "-1", "0"], FAILS_IN_KAFKA),
    ("group.max.session.timeout.ms", &["-2", "-1"], "no member could join"),
    ("inter.broker.listener.name", &[""], FAILS_IN_KAFKA),
    ("log.cleaner.dedupe.buffer.size", &["-2", "-1"], FAILS_IN_KAFKA),
    ("log.flush.interval.ms", &["-2", "-1"], FAILS_IN_KAFKA),
    ("log.flush.scheduler.interval.ms", &["-2", "-1"], FAILS_IN_KAFKA),
    ("log.roll.jitter.ms", &["-2", "-1"], FAILS_IN_KAFKA),
    ("log.roll.ms", &["-2", "-1", "0"], FAILS_IN_KAFKA),
    ("metadata.log.dir", &[""], "the metadata would be in the working directory"),
    ("offset.metadata.max.bytes", &["-2", "-1"], "every commit would fail"),
    ("replica.lag.time.max.ms", &["-2", "-1", "0"], "no follower would stay in sync"),
    ("replica.selector.class", &[""], FAILS_IN_KAFKA),
    ("replica.socket.timeout.ms", &["-2", "-1", "0"], "every fetch of a follower would time out"),
    ("sasl.oauthbearer.jwks.endpoint.url", &[""], FAILS_IN_KAFKA),
    ("sasl.oauthbearer.sub.claim.name", &[""], FAILS_IN_KAFKA),
    ("sasl.oauthbearer.token.endpoint.url", &[""], FAILS_IN_KAFKA),
    ("socket.receive.buffer.bytes", &["-2"], FAILS_IN_KAFKA),
    ("socket.send.buffer.bytes", &["-2"], FAILS_IN_KAFKA),
];

/// The words that mark a key about security, cluster membership or the data directories.
const SENSITIVE_WORDS: &str = "ssl sasl security authorizer principal acl users policy listener listeners voters id roles dir dirs";

/// The beginnings of the sensitive keys whose values are all ignored, and why that is safe.
const SAFELY_IGNORED: &[(&str, &str)] = &[
    ("alter.log.dirs.replication.quota.", "they tune the sampling of a rate"),
    ("early.start.listeners", "a listener that opens later admits nobody else"),
    ("group.consumer.migration.policy", "it concerns group protocols"),
    ("log.dir.failure.timeout.ms", "it is a timeout"),
    ("num.replica.alter.log.dirs.threads", "it is a number of threads"),
    ("producer.id.expiration.check.", "it is an interval"),
    ("remote.log.metadata.manager.listener.name", "no plug-in connects to a listener"),
    ("sasl.kerberos.", "they tune a broker's own login with Kerberos, which it does not use"),
    ("sasl.login.", "they tune the timing of a broker's own login"),
    ("sasl.oauthbearer.assertion.", "the keys that enable assertions are refused"),
    ("sasl.oauthbearer.header.urlencode", "it concerns a broker's own login"),
    ("sasl.oauthbearer.jwks.endpoint.retry.", "they are pauses"),
    ("sasl.oauthbearer.scope.claim.name", "no permission depends on a scope"),
    ("ssl.allow.", "they restrict changes through the API, which are refused"),
    ("ssl.protocol", "ssl.enabled.protocols decides, as in Kafka"),
    ("ssl.secure.random.implementation", "the generator is always a secure one"),
];

/// Returns the owner, the key and the value of each entry in the table.
fn kafka_values() -> impl Iterator<Item = (&'static str, &'static str, &'static str)> {
    let lines = include_str!("../testdata/kafka_values.tsv").lines();
    lines.filter(|line| !line.starts_with('#')).flat_map(|line| {
        let mut columns = line.split('\t');
        let mut next = || columns.next().expect("an owner and a key");
        let owner = next();
        let key = next();
        columns.map(move |value| (owner, key, value.trim_matches('"')))
    })
}

fn loaded(setting: &str) -> Loaded {
    load(&Sources { overrides: vec![setting.to_owned()], ..Sources::default() })
}

fn errors(setting: &str) -> Vec<String> {
    let problems = loaded(setting).report.problems.into_iter();
    problems.filter(|one| one.severity == Severity::Error).map(|one| one.to_string()).collect()
}

#[test]
fn every_key_accepts_the_values_that_kafka_accepts_except_for_those_listed() {
    let is_refused = |(owner, key, value): &(&str, &str, &str)| {
        let definition = match *owner {
            "topic" => TopicConfig::definition(key).expect(key).definition,
            _ => broker_definitions()[key],
        };
        definition.accepts(value).and(definition.accepts(&format!(" {value}\t"))).is_err()
    };
    let refused: BTreeSet<_> = kafka_values().filter(is_refused).collect();
    let listed = STRICTER
        .iter()
        .flat_map(|(key, values, _)| values.iter().map(move |value| ("broker", *key, *value)));
    let listed: BTreeSet<_> = listed.collect();
    assert_eq!(refused.symmetric_difference(&listed).collect::<Vec<_>>(), Vec::<&(_, _, _)>::new());
}

#[test]
fn a_broker_starts_with_kafkas_default_for_any_key() {
    let keys = super::oracle::of("broker").into_iter();
    // A required key has no default.
    let defaults = keys.filter(|kafka| !["null", "none"].contains(&kafka.default));
    let refused = defaults.flat_map(|kafka| errors(&format!("{}={}", kafka.key, kafka.default)));
    assert_eq!(refused.collect::<Vec<_>>(), Vec::<String>::new());
}

#[test]
fn a_broker_starts_with_kafkas_own_classes_and_with_settings_from_common_guides() {
    let security = "org.apache.kafka.common.security";
    let own = "listener.name.plaintext";
    let settings = [
        format!(
            "{own}.principal.builder.class={security}.authenticator.DefaultKafkaPrincipalBuilder"
        ),
        format!(
            "{own}.plain.sasl.server.callback.handler.class={security}.plain.internals.PlainServerCallbackHandler"
        ),
        format!(
            "{own}.oauthbearer.sasl.login.callback.handler.class={security}.oauthbearer.OAuthBearerLoginCallbackHandler"
        ),
        format!("sasl.oauthbearer.jwt.validator.class={security}.oauthbearer.BrokerJwtValidator"),
        format!("sasl.oauthbearer.jwt.retriever.class={security}.oauthbearer.FileJwtRetriever"),
        "ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1".into(),
        "listeners=PLAINTEXT://:9092,".into(),
        "socket.request.max.bytes=2147483647".into(),
        "queued.max.request.bytes=0".into(),
        "early.start.listeners=CONTROLLER".into(),
        "unstable.api.versions.enable=true".into(),
    ];
    let refused: Vec<String> = settings.iter().flat_map(|setting| errors(setting)).collect();
    assert_eq!(refused, Vec::<String>::new());
}

#[test]
fn unusual_values_have_the_same_meaning_as_in_kafka() {
    let config = |setting: &str| loaded(setting).config().clone();
    assert!(
        config("group.initial.rebalance.delay.ms=-1")
            .groups
            .group_initial_rebalance_delay
            .is_zero()
    );
    assert!(config("group.min.session.timeout.ms=-1").groups.group_min_session_timeout.is_zero());
    assert_eq!(config("log.retention.hours=-2").log.retention_ms(), -1);
    assert_eq!(config("queued.max.request.bytes=1000").network.client_memory(4 << 20), 1 << 20);
    assert_eq!(check(Target::Topic, "remote.storage.enable", "FALSE"), Ok(()));
    assert_eq!(config("log.dirs=/a, /a").cluster.log_dirs.len(), 1);
}

#[test]
fn no_sensitive_key_is_ignored_except_for_those_listed() {
    let is_sensitive = |key: &str| {
        key.split('.').any(|word| SENSITIVE_WORDS.split(' ').any(|sensitive| sensitive == word))
    };
    let is_listed = |key: &str| SAFELY_IGNORED.iter().any(|(start, _)| key.starts_with(start));
    let is_ignored = |definition: &KeyDefinition| {
        let starts = |key: &str, value| errors(&format!("{key}={value}")).is_empty();
        let keys =
            [definition.key.to_owned(), format!("listener.name.plaintext.{}", definition.key)];
        matches!(definition.class, Class::NoEffect(_))
            && keys
                .iter()
                .any(|key| ["com.example.Own", "7"].iter().any(|value| starts(key, value)))
    };
    let definitions = broker_definitions()
        .values()
        .filter(|definition| is_sensitive(definition.key) && !is_listed(definition.key));
    let ignored: Vec<&str> = definitions
        .filter(|definition| is_ignored(definition))
        .map(|definition| definition.key)
        .collect();
    assert_eq!(ignored, Vec::<&str>::new());
    for enabling in ["file", "private.key.file"] {
        assert!(!errors(&format!("sasl.oauthbearer.assertion.{enabling}=a")).is_empty());
    }
    assert!(
        !errors("listener.name.plaintext.oauthbearer.sasl.login.callback.handler.class=a")
            .is_empty()
    );
    assert!(!errors("listener.name.plaintext.ssl.enabled.protocols=TLSv1.1").is_empty());
}
