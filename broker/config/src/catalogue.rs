//! The catalogue: all keys of all resources, each with its [`KeyDefinition`].
//!
//! A key can occur twice: `compression.type` is both a broker key and a topic key that overrides
//! it. Removed keys have no definition; [`RemovedKey`] says what to write instead.

use super::classify::{KeyKind, broker_keys, classify};
use super::definition::{KeyDefinition, Update};
use super::definitions::SECTIONS;
use super::group::GROUP_DEFINITIONS;
use super::resources::CLIENT_METRICS_DEFINITIONS;
use super::suggest;
use super::synonyms;
use super::topic::TOPIC_DEFINITIONS;
use super::value::Kind;

pub use super::environment::variable;
pub use super::removed::{REMOVED, RemovedKey};

/// The kind of resource that a key belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    /// A broker: set in a file, in the environment or on the command line; some keys also at run
    /// time.
    Broker,
    /// A topic.
    Topic,
    /// A group.
    Group,
    /// A client metrics subscription (KIP-714).
    ClientMetrics,
}

/// The documentation of a key.
#[derive(Clone, Copy, Debug)]
pub struct KeyInfo {
    /// The kind of resource that the key belongs to.
    pub owner: Owner,
    /// The section of `docs/reference/configuration.md` that describes the key.
    pub section: &'static str,
    /// The definition of the key.
    pub definition: &'static KeyDefinition,
    /// For a topic or group key, the broker key that provides its default. For a broker key, the
    /// topic key that overrides it.
    pub counterpart: Option<&'static str>,
}

/// Returns every key that has a definition: broker keys first, then topic, group and client metrics
/// keys.
pub fn keys() -> impl Iterator<Item = KeyInfo> {
    let broker = SECTIONS.iter().flat_map(|section| {
        section.definitions.iter().map(|definition| KeyInfo {
            owner: Owner::Broker,
            section: section.title,
            definition,
            counterpart: topic_key(definition.key),
        })
    });
    let topic = TOPIC_DEFINITIONS.iter().map(|topic| KeyInfo {
        owner: Owner::Topic,
        section: "Topic keys",
        definition: &topic.definition,
        counterpart: topic.broker_key,
    });
    let group = GROUP_DEFINITIONS.iter().map(|group| KeyInfo {
        owner: Owner::Group,
        section: "Group keys",
        definition: &group.definition,
        counterpart: group.broker_key,
    });
    let metrics = CLIENT_METRICS_DEFINITIONS.iter().map(|definition| KeyInfo {
        owner: Owner::ClientMetrics,
        section: "Client metrics",
        definition,
        counterpart: None,
    });
    broker.chain(topic).chain(group).chain(metrics)
}

fn topic_key(broker_key: &str) -> Option<&'static str> {
    TOPIC_DEFINITIONS
        .iter()
        .find(|topic| topic.broker_key == Some(broker_key))
        .map(|topic| topic.definition.key)
}

/// Returns the entries of a key; none if the key is unknown. `listener.name.<listener>.<key>` has
/// the entry of `<key>`.
pub fn find(key: &str) -> Vec<KeyInfo> {
    let named: Vec<KeyInfo> = keys().filter(|info| info.definition.key == key).collect();
    match classify(key) {
        KeyKind::Listener(definition) if named.is_empty() => {
            keys().filter(|info| info.definition.key == definition.key).collect()
        }
        _ => named,
    }
}

/// Returns a sentence that suggests known keys similar to an unknown one.
pub fn suggestion(key: &str) -> String {
    let others = keys().filter(|info| info.owner != Owner::Broker).map(|info| info.definition.key);
    suggest::suggestion(key, broker_keys().chain(others))
}

impl KeyInfo {
    /// Returns the unit of the value; `None` if it is not a number or has no unit.
    pub fn unit(&self) -> Option<&'static str> {
        // Kafka puts the unit at the end of the name.
        let definition = self.definition;
        let is_number =
            matches!(definition.kind, Kind::Int | Kind::Long | Kind::Short | Kind::Double);
        let ends = |tail: &str| definition.key.ends_with(tail);
        match () {
            () if !is_number => None,
            () if definition.doc.contains("in bytes per second") => Some("bytes per second"),
            () if ends(".ms") => Some("milliseconds"),
            () if ends(".seconds") || ends(".secs") => Some("seconds"),
            () if ends(".minutes") => Some("minutes"),
            () if ends(".hours") => Some("hours"),
            () if ends(".bytes") || definition.doc.contains("in bytes") => Some("bytes"),
            () if definition.doc.contains("in milliseconds") => Some("milliseconds"),
            () => None,
        }
    }

    /// Returns the keys for the same setting in other units, in order of precedence.
    pub fn other_units(&self) -> Vec<&'static str> {
        if self.owner != Owner::Broker {
            return Vec::new();
        }
        let same = synonyms::of(self.definition.key);
        same.iter().map(|synonym| synonym.key).filter(|key| *key != self.definition.key).collect()
    }

    /// Returns how the value can be changed, as a phrase that completes "It can be changed ...".
    pub fn changed(&self) -> &'static str {
        match (self.owner, self.definition.update) {
            (Owner::Topic, _) => "at run time, for one topic",
            (Owner::Group, _) => "at run time, for one group",
            (Owner::ClientMetrics, _) => "at run time, for one subscription",
            (Owner::Broker, Update::ReadOnly) => "with a restart",
            (Owner::Broker, Update::PerBroker) => "at run time, for one broker",
            (Owner::Broker, Update::ClusterWide) => "at run time, for one broker or for all",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_of_both_brokers_and_topics_has_two_entries() {
        let owners: Vec<Owner> = find("compression.type").iter().map(|info| info.owner).collect();
        assert_eq!(owners, [Owner::Broker, Owner::Topic]);
        assert_eq!(find("log.retention.ms")[0].counterpart, Some("retention.ms"));
        assert_eq!(
            find("listener.name.outside.ssl.key.password")[0].definition.key,
            "ssl.key.password"
        );
        assert!(find("no.such.key").is_empty());
    }

    #[test]
    fn units_match_the_descriptions() {
        for info in keys() {
            let doc = info.definition.doc;
            for unit in ["milliseconds", "seconds", "minutes", "hours", "bytes per second"] {
                let names_unit = doc.contains(&format!(" in {unit}"));
                assert!(
                    !names_unit || info.unit() == Some(unit),
                    "the description of {} says {unit}",
                    info.definition.key
                );
            }
        }
    }

    #[test]
    fn durations_have_a_unit() {
        for info in keys().filter(|info| info.unit().is_none()) {
            let time = info.definition.doc.starts_with(" The interval")
                || info.definition.doc.contains(" time ");
            let is_number =
                !matches!(info.definition.kind, Kind::Boolean | Kind::String | Kind::List);
            assert!(!(time && is_number), "{} has no unit", info.definition.key);
        }
    }
}
