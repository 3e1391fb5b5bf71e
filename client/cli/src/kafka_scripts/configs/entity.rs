//! The entities on the command line of `kafka-configs`, given either as
//! `--entity-type topics --entity-name t` or as `--topic t`.

use super::options::{
    BROKER, BROKER_DEFAULTS, BROKER_LOGGER, CLIENT, CLIENT_DEFAULTS, CLIENT_METRICS,
    ENTITY_DEFAULT, ENTITY_NAME, ENTITY_TYPE, GROUP, IP, IP_DEFAULTS, TOPIC, USER, USER_DEFAULTS,
};
use crate::kafka_scripts::{JavaException, Opt, Parsed};

/// All entity types, in the order in which the error message for an invalid type lists them.
pub(super) const TYPES: &[&str] =
    &["broker-loggers", "topics", "clients", "users", "brokers", "ips", "client-metrics", "groups"];

/// The types with a default entity.
const WITH_DEFAULT: &[&str] = &["users", "clients", "brokers", "ips"];

/// The options that name an entity, each with the entity's type.
const NAMED: &[(Opt, &str)] = &[
    (TOPIC, "topics"),
    (CLIENT, "clients"),
    (USER, "users"),
    (BROKER, "brokers"),
    (BROKER_LOGGER, "broker-loggers"),
    (IP, "ips"),
    (CLIENT_METRICS, "client-metrics"),
    (GROUP, "groups"),
];

/// The options for default entities, with their types.
const DEFAULTS: &[(Opt, &str)] = &[
    (CLIENT_DEFAULTS, "clients"),
    (USER_DEFAULTS, "users"),
    (BROKER_DEFAULTS, "brokers"),
    (IP_DEFAULTS, "ips"),
];

/// The types and names on the command line. The name of a default entity is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entities {
    pub(super) types: Vec<String>,
    pub(super) names: Vec<String>,
}

impl Entities {
    /// Reads the entities from the command line.
    pub(super) fn of(parsed: &Parsed) -> Result<Self, JavaException> {
        let given =
            |flags: &'static [(Opt, &str)]| flags.iter().filter(|(flag, _)| parsed.has(*flag));
        let mut types = parsed.values(ENTITY_TYPE)?;
        types.extend(given(NAMED).chain(given(DEFAULTS)).map(|(_, of_type)| (*of_type).to_owned()));
        let mut values = parsed.values(ENTITY_NAME)?.into_iter();
        let mut names: Vec<String> = parsed
            .order(&[ENTITY_NAME, ENTITY_DEFAULT])
            .map(|name| {
                if name == ENTITY_NAME.name {
                    values.next().unwrap_or_default()
                } else {
                    String::new()
                }
            })
            .collect();
        for (flag, _) in given(NAMED) {
            names.push(parsed.value(*flag)?.unwrap_or_default());
        }
        names.extend(given(DEFAULTS).map(|_| String::new()));
        Ok(Self { types, names })
    }

    /// Returns whether the command line uses the options that name entities directly.
    pub(super) fn has_flags(parsed: &Parsed) -> bool {
        NAMED.iter().chain(DEFAULTS).any(|(flag, _)| parsed.has(*flag))
    }

    /// Returns whether the command line includes any of these entity types.
    pub(super) fn has_type(&self, types: &[&str]) -> bool {
        self.types.iter().any(|of_type| types.contains(&of_type.as_str()))
    }

    /// Returns whether any type has a default entity.
    pub(super) fn may_be_default(&self) -> bool {
        self.has_type(WITH_DEFAULT)
    }

    /// Returns whether any entity is named.
    pub(super) fn is_named(&self) -> bool {
        self.names.iter().any(|name| !name.is_empty())
    }

    /// Returns whether any entity is a default one.
    pub(super) fn is_default(&self) -> bool {
        self.names.iter().any(String::is_empty)
    }

    /// Returns the first type, which determines the operation.
    pub(super) fn primary_type(&self) -> &str {
        self.types.first().map_or("", String::as_str)
    }

    /// Formats the types for error messages.
    pub(super) fn listed(&self) -> String {
        self.types.join(",")
    }
}

/// Returns the singular of a type: `topic` for `topics`.
pub(super) fn singular(of_type: &str) -> &str {
    of_type.get(..of_type.len().saturating_sub(1)).unwrap_or_default()
}
