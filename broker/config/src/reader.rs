//! Reads typed values from the layers, and collects problems.

use client::sasl::Mechanism;
use protocol::ConfigSource;

use super::definition::KeyDefinition;
use super::definitions::broker_definitions;
use super::layers::Layers;
use super::listeners::ListenerName;
use super::problem::Problem;
use super::provided;
use super::value::Value;

/// The reason for rejecting a value from a configuration provider, if the exact reason would reveal
/// it.
const MALFORMED: &str = "the provided value has the wrong form";

/// Reads the configuration of one broker. An invalid value is reported and replaced by its default,
/// so that one pass finds all problems.
#[derive(Debug)]
pub(crate) struct Reader<'a> {
    layers: &'a Layers,
    /// The listener whose own values take precedence.
    listener: Option<String>,
    /// The SASL mechanism whose own values take precedence.
    mechanism: Option<String>,
    problems: Vec<Problem>,
}

impl<'a> Reader<'a> {
    /// Creates a reader of these layers.
    pub(crate) fn new(layers: &'a Layers) -> Self {
        Self { layers, listener: None, mechanism: None, problems: Vec::new() }
    }

    /// Reads values for one listener: its own values take precedence.
    pub(crate) fn for_listener<T>(
        &mut self,
        name: &ListenerName,
        read: impl FnOnce(&mut Self) -> T,
    ) -> T {
        self.listener = Some(name.as_str().to_ascii_lowercase());
        let found = read(self);
        self.listener = None;
        found
    }

    /// Reads values for one SASL mechanism: its own values take precedence.
    pub(crate) fn for_mechanism<T>(
        &mut self,
        mechanism: Mechanism,
        read: impl FnOnce(&mut Self) -> T,
    ) -> T {
        self.mechanism = Some(mechanism.name().to_ascii_lowercase());
        let found = read(self);
        self.mechanism = None;
        found
    }

    /// Returns the unparsed value of a key, if it is set. The key does not need to have a
    /// definition.
    pub(crate) fn raw_value(&self, key: &str) -> Option<&'a str> {
        let by_mechanism = self.mechanism.iter().map(|name| format!("{name}.{key}"));
        let keys: Vec<String> = by_mechanism.chain([key.to_owned()]).collect();
        let own = self
            .listener
            .iter()
            .flat_map(|name| keys.iter().map(move |key| format!("listener.name.{name}.{key}")));
        let found = own.chain(keys.iter().cloned()).find_map(|key| self.layers.get(&key));
        found.map(|(text, _)| text)
    }

    /// Returns the value of `key`, which must have a definition.
    pub(crate) fn read<T: Value>(&mut self, key: &'static str) -> T::Read {
        let definition = broker_definitions().get(key).expect("a typed field has a definition");
        match self.raw_value(key) {
            None => default_of::<T>(definition),
            Some(text) => read::<T>(definition, text).unwrap_or_else(|reason| {
                let layers = self.layers;
                let template = layers.get(key).and_then(|(_, source)| layers.template(key, source));
                // A parser may quote a part of the value, whereas the definition only describes the
                // valid values.
                let reason = match template {
                    Some(_) => definition.accepts(text).err().unwrap_or_else(|| MALFORMED.into()),
                    None => reason,
                };
                self.report(invalid_value(
                    definition,
                    template.unwrap_or(text),
                    &location(layers, key),
                    &reason,
                ));
                default_of::<T>(definition)
            }),
        }
    }

    /// Returns whether this key is set.
    pub(crate) fn is_set(&self, key: &str) -> bool {
        self.layers.get(key).is_some()
    }

    /// Returns the layers.
    pub(crate) fn layers(&self) -> &'a Layers {
        self.layers
    }

    /// Reports a problem.
    pub(crate) fn report(&mut self, mut problem: Problem) {
        provided::conceal(self.layers, &mut problem);
        self.problems.push(problem);
    }

    /// Returns all problems that were found.
    pub(crate) fn into_problems(self) -> Vec<Problem> {
        self.problems
    }
}

/// Returns the error for an invalid value.
fn invalid_value(definition: &KeyDefinition, text: &str, location: &str, reason: &str) -> Problem {
    let shown = if definition.is_sensitive() { "[hidden]" } else { text };
    let remedy = match definition.default {
        Some(default) => format!("Correct it, or remove it to use the default, {default:?}"),
        None => "Correct or remove it".into(),
    };
    Problem::error(format!("{}={shown} ({location})", definition.key), reason, remedy)
}

/// Returns a description of the place where the effective value of `key` was set.
fn location(layers: &Layers, key: &str) -> String {
    match layers.get(key) {
        Some((_, ConfigSource::Static)) => {
            layers.statics().get(key).map(|setting| setting.origin.to_string()).unwrap_or_default()
        }
        Some((_, ConfigSource::AllBrokers)) => "the dynamic default for all brokers".into(),
        Some(_) => "the dynamic value for this broker".into(),
        None => "the default".into(),
    }
}

/// Validates and parses a value for the key that `definition` defines.
fn read<T: Value>(definition: &KeyDefinition, text: &str) -> Result<T::Read, String> {
    definition.accepts(text)?;
    T::parse(text)
}

fn default_of<T: Value>(definition: &KeyDefinition) -> T::Read {
    match definition.default {
        Some(text) => read::<T>(definition, text)
            .expect("the default is valid, which a test ensures for all definitions"),
        None => T::null().expect("only an optional key has no default"),
    }
}
