//! The DescribeConfigs response: all keys with their value, source and synonyms.
//!
//! Clients rely on complete responses: Connect refuses to start without `cleanup.policy`, Quix
//! Streams without `retention.ms`, and user interfaces show the whole list. So every key of a
//! resource is included, whether it is set or not.
//!
//! A broker key whose value comes from a configuration provider is described as a secret. Topics
//! and groups still show the values that they inherit from it, because clients need them.

use protocol::ConfigSource;
use protocol::replication::{default_replication_factor, effective_min_in_sync};

use super::definition::{InheritedDefinition, KeyDefinition, Update};
use super::definitions::{SECTIONS, broker_definitions};
use super::group::GROUP_DEFINITIONS;
use super::layers::{Layers, Overrides};
use super::listener_limits::ListenerLimits;
use super::resources::CLIENT_METRICS_DEFINITIONS;
use super::synonyms::{self, Synonym};
use super::target::Target;
use super::topic::{
    EARLY_DELETION, TOPIC_DEFINITIONS, TopicConfig, inherits_cleanup_policy, inherits_retention,
};
use super::value::Kind;

/// A key in the response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    /// The name of the key.
    pub name: &'static str,
    /// The name with its prefix, if the value is for one listener.
    pub prefixed_name: Option<String>,
    /// The effective value; `None` for null and for secrets.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
    /// All values that are set for the key or its synonyms, in order of precedence.
    pub synonyms: Vec<DescribedSynonym>,
    /// The type.
    pub kind: Kind,
    /// True if the key cannot be altered for this resource.
    pub is_read_only: bool,
    /// True if the value is secret.
    pub is_sensitive: bool,
    /// The description.
    pub documentation: &'static str,
    /// The reason why the key has no effect, if it has none.
    pub no_effect: Option<&'static str>,
}

/// One of the values from which the effective one is chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedSynonym {
    /// The key under which it was set.
    pub name: &'static str,
    /// The value, in that key's own unit; `None` for secrets.
    pub value: Option<String>,
    /// The source of the value.
    pub source: ConfigSource,
}

/// Returns all keys of a topic with these overrides, and this replication factor.
pub fn topic(layers: &Layers, overrides: &impl Overrides, replicas: usize) -> Vec<Described> {
    let empty_layers = Layers::default();
    let inherits = inherits_retention(overrides);
    let describe = |key: &'static InheritedDefinition| {
        let is_withheld = match key.definition.key {
            "cleanup.policy" => !inherits_cleanup_policy(overrides),
            other => !inherits && EARLY_DELETION.contains(&other),
        };
        let layers = if is_withheld { &empty_layers } else { layers };
        let own = overrides.value(key.definition.key);
        inherited(layers, &key.definition, key.broker_key, own, ConfigSource::Topic)
    };
    let mut keys: Vec<Described> = TOPIC_DEFINITIONS.iter().map(describe).collect();
    add_default(
        &mut keys,
        "min.insync.replicas",
        effective_min_in_sync(None, replicas).to_string(),
    );
    keys
}

/// Adds the default of a key whose definition has none, because it depends on the cluster.
fn add_default(keys: &mut [Described], name: &'static str, default: String) {
    let key = keys.iter_mut().find(|key| key.name == name).expect("the key is defined");
    let source = ConfigSource::Default;
    if key.source == source {
        key.value = Some(default.clone());
    }
    key.synonyms.push(DescribedSynonym { name, value: Some(default), source });
}

/// Returns all keys of a group with these overrides.
pub fn group(layers: &Layers, overrides: &impl Overrides) -> Vec<Described> {
    let describe = |key: &'static InheritedDefinition| {
        let own = overrides.value(key.definition.key);
        inherited(layers, &key.definition, key.broker_key, own, ConfigSource::Group)
    };
    GROUP_DEFINITIONS.iter().map(describe).collect()
}

/// Returns all keys of a client metrics subscription with these overrides.
pub fn client_metrics(overrides: &impl Overrides) -> Vec<Described> {
    let empty_layers = Layers::default();
    let describe = |definition: &'static KeyDefinition| {
        inherited(
            &empty_layers,
            definition,
            None,
            overrides.value(definition.key),
            ConfigSource::ClientMetrics,
        )
    };
    CLIENT_METRICS_DEFINITIONS.iter().map(describe).collect()
}

/// The keys that Kafka describes only while they are set. Cruise Control assumes that an operator
/// has set any throttle that is described.
const THROTTLES: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

/// Returns all keys of this broker in a cluster of this many `brokers`, except for the throttles
/// that are not set.
pub fn broker(layers: &Layers, brokers: usize) -> Vec<Described> {
    let is_shown = |definition: &&KeyDefinition| {
        !THROTTLES.contains(&definition.key) || layers.get(definition.key).is_some()
    };
    let definitions = SECTIONS.iter().flat_map(|section| section.definitions).filter(is_shown);
    let limits = layers.dynamic_keys().filter_map(|key| {
        let (value, source) = layers.get(key)?;
        listener_limit(key, value, source)
    });
    let mut keys: Vec<Described> =
        definitions.map(|definition| broker_key(layers, definition)).chain(limits).collect();
    let default_factor = default_replication_factor(brokers);
    add_default(&mut keys, "default.replication.factor", default_factor.to_string());
    // A broker has no replicas to count, so it shows what a new topic gets.
    let set_factor = layers.get("default.replication.factor");
    let factor =
        set_factor.and_then(|(text, _)| text.trim().parse().ok()).unwrap_or(default_factor);
    add_default(&mut keys, "min.insync.replicas", effective_min_in_sync(None, factor).to_string());
    keys
}

/// Returns the cluster-wide defaults. Unlike for other resources, only keys that are set are
/// included, as in Kafka.
pub fn every_broker(default: &impl Overrides) -> Vec<Described> {
    let set = |definition: &'static KeyDefinition| {
        let value = default.value(definition.key)?;
        let source = ConfigSource::AllBrokers;
        let own = shown(definition, definition.key, value, source);
        Some(described(definition, own.value.clone(), source, vec![own]))
    };
    let limit = |key: &str| listener_limit(key, default.value(key)?, ConfigSource::AllBrokers);
    let definitions = SECTIONS.iter().flat_map(|section| section.definitions);
    definitions.filter_map(set).chain(default.keys().filter_map(limit)).collect()
}

/// Describes a key, if it is a limit of one listener.
fn listener_limit(key: &str, value: &str, source: ConfigSource) -> Option<Described> {
    let general =
        described(ListenerLimits::definition(key)?, Some(value.into()), source, Vec::new());
    Some(Described { prefixed_name: Some(key.into()), ..general })
}

/// Returns the value that `target` inherits for a key if it has no override.
pub fn inherited_text(layers: &Layers, target: Target, key: &'static str) -> Option<String> {
    let (definition, broker_key) = match target {
        Target::Topic => {
            TopicConfig::definition(key).map(|topic| (&topic.definition, topic.broker_key))?
        }
        Target::Group => GROUP_DEFINITIONS
            .iter()
            .find(|group| group.definition.key == key)
            .map(|group| (&group.definition, group.broker_key))?,
        Target::Broker | Target::EveryBroker => (broker_definitions().get(key)?, Some(key)),
        Target::ClientMetrics => {
            (CLIENT_METRICS_DEFINITIONS.iter().find(|definition| definition.key == key)?, None)
        }
    };
    text_without_own(layers, definition, broker_key)
}

fn text_without_own(
    layers: &Layers,
    definition: &KeyDefinition,
    broker_key: Option<&'static str>,
) -> Option<String> {
    let Some(broker_key) = broker_key else { return definition.default.map(str::to_owned) };
    let synonyms = synonyms::of(broker_key);
    let set = |synonym: &Synonym| layers.get(synonym.key).map(|(text, _)| synonym.converted(text));
    let default = |synonym: &Synonym| {
        broker_definitions().get(synonym.key)?.default.map(|text| synonym.converted(text))
    };
    synonyms.iter().find_map(set).or_else(|| synonyms.iter().find_map(default))
}

/// Describes a key that inherits from a broker key if it is not set.
fn inherited(
    layers: &Layers,
    definition: &'static KeyDefinition,
    broker_key: Option<&'static str>,
    own: Option<&str>,
    own_source: ConfigSource,
) -> Described {
    let mut all: Vec<DescribedSynonym> =
        own.map(|text| shown(definition, definition.key, text, own_source)).into_iter().collect();
    all.extend(broker_key.into_iter().flat_map(|key| all_values(layers, key)));
    let value = match own {
        Some(text) => Some(text.to_owned()),
        None => text_without_own(layers, definition, broker_key),
    };
    let source = all.first().map_or(ConfigSource::Default, |synonym| synonym.source);
    described(definition, value.filter(|_| !definition.is_sensitive()), source, all)
}

fn broker_key(layers: &Layers, definition: &'static KeyDefinition) -> Described {
    // As in Kafka: leave out synonyms that take precedence over the key itself, and all synonyms if
    // the key itself has no value.
    let mut synonyms = all_values(layers, definition.key);
    let own = synonyms.iter().position(|synonym| synonym.name == definition.key);
    synonyms.drain(..own.unwrap_or(synonyms.len()));
    let source = synonyms.first().map_or(ConfigSource::Default, |synonym| synonym.source);
    let value = layers.get(definition.key).map(|(text, _)| text.trim()).or(definition.default);
    let is_sensitive =
        definition.is_sensitive() || layers.template(definition.key, source).is_some();
    let value = value.filter(|_| !is_sensitive).map(str::to_owned);
    Described { is_sensitive, ..described(definition, value, source, synonyms) }
}

/// Returns all values of a broker key and its synonyms in order of precedence: by source, then the
/// key before its synonyms. Defaults come last.
fn all_values(layers: &Layers, key: &'static str) -> Vec<DescribedSynonym> {
    let names = synonyms::of(key);
    let mut all = Vec::new();
    for source in [ConfigSource::Broker, ConfigSource::AllBrokers, ConfigSource::Static] {
        for name in &names {
            let set = layers.all(name.key).find(|(_, found)| *found == source);
            all.extend(
                set.zip(broker_definitions().get(name.key))
                    .map(|((text, _), definition)| shown(definition, name.key, text, source)),
            );
        }
    }
    for provided in all.iter_mut().filter(|one| layers.template(one.name, one.source).is_some()) {
        provided.value = None;
    }
    for definition in names.iter().filter_map(|name| broker_definitions().get(name.key)) {
        all.extend(
            definition
                .default
                .map(|text| shown(definition, definition.key, text, ConfigSource::Default)),
        );
    }
    all
}

fn shown(
    definition: &KeyDefinition,
    name: &'static str,
    text: &str,
    source: ConfigSource,
) -> DescribedSynonym {
    let value = (!definition.is_sensitive()).then(|| text.trim().to_owned());
    DescribedSynonym { name, value, source }
}

fn described(
    definition: &'static KeyDefinition,
    value: Option<String>,
    source: ConfigSource,
    synonyms: Vec<DescribedSynonym>,
) -> Described {
    Described {
        name: definition.key,
        prefixed_name: None,
        value,
        source,
        synonyms,
        kind: definition.kind,
        is_read_only: definition.update == Update::ReadOnly,
        is_sensitive: definition.is_sensitive(),
        documentation: definition.doc.trim(),
        no_effect: if let crate::Class::NoEffect(reason) = definition.class {
            Some(reason)
        } else {
            None
        },
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::path::PathBuf;

    use super::super::layers::{Origin, StaticValue};
    use super::*;

    type Map = BTreeMap<String, String>;

    fn map(pairs: &[(&str, &str)]) -> Map {
        pairs.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect()
    }

    fn layers(
        statics: &[(&str, &str)],
        default: &[(&str, &str)],
        broker: &[(&str, &str)],
    ) -> Layers {
        let setting = |text: &str| StaticValue::new(text, Origin::Override);
        let statics = statics.iter().map(|(key, value)| ((*key).into(), setting(value))).collect();
        Layers::new(statics, PathBuf::new()).with_dynamic(&map(default), &map(broker))
    }

    fn find(described: Vec<Described>, name: &str) -> Described {
        described.into_iter().find(|one| one.name == name).expect("every key is described")
    }

    fn summary(described: &Described) -> String {
        let mut text =
            format!("{:?} {:?}", described.value.as_deref().unwrap_or("null"), described.source);
        for synonym in &described.synonyms {
            let value = synonym.value.as_deref().unwrap_or("null");
            text.push_str(&format!("\n  {}={value} {:?}", synonym.name, synonym.source));
        }
        text
    }

    #[test]
    fn the_defaults_of_replication_follow_the_replicas_and_the_brokers() {
        let shown = |keys, name| {
            let Described { value, source, .. } = find(keys, name);
            (value.expect("it has a value"), source == ConfigSource::Default)
        };
        let unset = Layers::default();
        for (count, factor, minimum) in [(1, "1", "1"), (2, "2", "1"), (3, "3", "2"), (5, "3", "2")]
        {
            let of_topic = topic(&unset, &Map::new(), count);
            assert_eq!(shown(of_topic, "min.insync.replicas"), (minimum.into(), true));
            assert_eq!(shown(broker(&unset, count), "min.insync.replicas"), (minimum.into(), true));
            let of_broker = shown(broker(&unset, count), "default.replication.factor");
            assert_eq!(of_broker, (factor.into(), true));
        }
        let own = topic(&unset, &map(&[("min.insync.replicas", "1")]), 3);
        assert_eq!(shown(own, "min.insync.replicas"), ("1".into(), false));
    }

    #[test]
    fn a_topic_without_overrides_shows_the_defaults_and_their_sources() {
        let retention = find(topic(&Layers::default(), &Map::new(), 1), "retention.ms");
        assert_eq!(summary(&retention), "\"604800000\" Default\n  log.retention.hours=168 Default");
        let segment = find(topic(&Layers::default(), &Map::new(), 1), "segment.bytes");
        assert_eq!(
            summary(&segment),
            "\"1073741824\" Default\n  log.segment.bytes=1073741824 Default"
        );
        assert!(!segment.is_read_only);
    }

    #[test]
    fn synonyms_list_all_layers_in_order_of_precedence() {
        let layers = layers(
            &[("log.retention.hours", "24"), ("log.retention.ms", "3")],
            &[("log.retention.ms", "2")],
            &[("log.retention.ms", "1")],
        );
        let retention = find(topic(&layers, &map(&[("retention.ms", "0")]), 1), "retention.ms");
        assert_eq!(
            summary(&retention),
            "\"0\" Topic\n  retention.ms=0 Topic\n  log.retention.ms=1 Broker\n  \
             log.retention.ms=2 AllBrokers\n  log.retention.ms=3 Static\n  \
             log.retention.hours=24 Static\n  log.retention.hours=168 Default"
        );
    }

    #[test]
    fn hours_in_a_file_are_converted_to_milliseconds_for_a_topic() {
        let layers = layers(&[("log.retention.hours", "1")], &[], &[]);
        let retention = find(topic(&layers, &Map::new(), 1), "retention.ms");
        assert_eq!(
            summary(&retention),
            "\"3600000\" Static\n  log.retention.hours=1 Static\n  log.retention.hours=168 Default"
        );
    }

    #[test]
    fn a_broker_shows_every_key_but_no_secrets() {
        let layers = layers(&[("ssl.key.password", "hunter2"), ("num.partitions", "8")], &[], &[]);
        let secret = find(broker(&layers, 1), "ssl.key.password");
        assert_eq!(summary(&secret), "\"null\" Static\n  ssl.key.password=null Static");
        assert!(secret.is_sensitive);
        let partitions = find(broker(&layers, 1), "num.partitions");
        assert_eq!(
            summary(&partitions),
            "\"8\" Static\n  num.partitions=8 Static\n  num.partitions=1 Default"
        );
        assert!(partitions.is_read_only);
        assert_eq!(broker(&layers, 1).len(), broker_definitions().len() - THROTTLES.len());
    }

    #[test]
    fn a_throttle_is_described_only_while_it_is_set() {
        for key in THROTTLES {
            assert!(broker(&Layers::default(), 1).iter().all(|one| one.name != key), "{key}");
            let described = find(broker(&layers(&[], &[], &[(key, "5")]), 1), key);
            assert_eq!(described.value.as_deref(), Some("5"));
        }
    }

    #[test]
    fn a_broker_key_is_null_if_only_a_synonym_is_set() {
        let layers = layers(&[("log.retention.hours", "24")], &[], &[]);
        let retention = find(broker(&layers, 1), "log.retention.ms");
        assert_eq!(summary(&retention), "\"null\" Default");
    }

    #[test]
    fn the_defaults_for_all_brokers_only_show_keys_that_are_set() {
        let shown = every_broker(&map(&[("log.retention.ms", "5")]));
        assert_eq!(shown.iter().map(|one| one.name).collect::<Vec<_>>(), ["log.retention.ms"]);
    }

    #[test]
    fn a_topic_is_described_with_its_effective_values() {
        let layers = layers(&[("log.retention.minutes", "3"), ("log.roll.hours", "2")], &[], &[]);
        let config =
            super::super::broker::BrokerConfig::resolve(&layers).expect("a valid configuration");
        let typed = TopicConfig::resolve(&config, &Map::new());
        let text = |name| find(topic(&layers, &Map::new(), 1), name).value.expect("a value");
        assert_eq!(text("retention.ms"), typed.retention_ms.to_string());
        assert_eq!(text("segment.ms"), typed.segment_ms.to_string());
        assert_eq!(text("flush.ms"), typed.flush_ms.to_string());
    }
}
