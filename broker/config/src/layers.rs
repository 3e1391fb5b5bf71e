//! Configuration layers, and their precedence.
//!
//! From lowest to highest precedence: the definition's default, the file, the environment,
//! `--override`, the cluster-wide dynamic value, and the dynamic value of this broker. The first
//! four are fixed when the process starts; the last two come from the metadata log and change while
//! it runs.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use protocol::ConfigSource;

/// The source of a static value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    /// A file, at this line.
    File(PathBuf, usize),
    /// The environment variable of this name.
    Environment(String),
    /// `--override` on the command line.
    Override,
    /// A convention of Kafka's container images.
    Image,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path, line) => write!(f, "{}:{line}", path.display()),
            Self::Environment(name) => write!(f, "the environment variable {name}"),
            Self::Override => f.write_str("--override"),
            Self::Image => f.write_str("the container image"),
        }
    }
}

/// A static value and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StaticValue {
    /// The text, in which configuration providers have replaced the variables.
    pub text: String,
    /// The text as it was written, if it contained such variables.
    pub template: Option<String>,
    /// The source of the value.
    pub origin: Origin,
}

impl StaticValue {
    /// Creates a value whose variables have not been replaced yet.
    pub(crate) fn new(text: impl Into<String>, origin: Origin) -> Self {
        Self { text: text.into(), template: None, origin }
    }

    /// Returns the text as it was written, which reveals no provided value.
    pub(crate) fn as_written(&self) -> &str {
        self.template.as_deref().unwrap_or(&self.text)
    }
}

/// Keys and values that were altered at run time: for a topic, a broker, or the whole cluster.
pub trait Overrides {
    /// Returns the value of this key, if it is set.
    fn value(&self, key: &str) -> Option<&str>;
    /// Returns all keys that are set.
    fn keys(&self) -> impl Iterator<Item = &str>;
}

impl<K: Borrow<str> + Ord, V: AsRef<str>> Overrides for BTreeMap<K, V> {
    fn value(&self, key: &str) -> Option<&str> {
        self.get(key).map(AsRef::as_ref)
    }

    fn keys(&self) -> impl Iterator<Item = &str> {
        self.keys().map(Borrow::borrow)
    }
}

/// All configuration layers of one broker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layers {
    statics: BTreeMap<String, StaticValue>,
    dynamic_default: BTreeMap<String, String>,
    dynamic_broker: BTreeMap<String, String>,
    data_directory: PathBuf,
}

impl Layers {
    /// Creates the layers that are fixed at start. `statics` holds the effective value of each key.
    /// Logs go to `data_directory` unless a key sets another directory.
    pub fn new(statics: BTreeMap<String, StaticValue>, data_directory: PathBuf) -> Self {
        Self { statics, data_directory, ..Self::default() }
    }

    /// Returns the same static layers with new dynamic ones.
    pub fn with_dynamic(&self, default: &impl Overrides, broker: &impl Overrides) -> Self {
        Self {
            statics: self.statics.clone(),
            dynamic_default: owned(default),
            dynamic_broker: owned(broker),
            data_directory: self.data_directory.clone(),
        }
    }

    /// Returns the values that were set at start, by key.
    pub fn statics(&self) -> &BTreeMap<String, StaticValue> {
        &self.statics
    }

    /// Returns the keys that have a dynamic value, each once.
    pub(crate) fn dynamic_keys(&self) -> impl Iterator<Item = &str> {
        let own = self.dynamic_broker.keys().filter(|key| !self.dynamic_default.contains_key(*key));
        self.dynamic_default.keys().chain(own).map(String::as_str)
    }

    /// Returns the effective value of this key, if it is set. Synonyms and defaults do not count.
    pub fn get(&self, key: &str) -> Option<(&str, ConfigSource)> {
        self.all(key).next()
    }

    /// Returns all values of this key, in order of precedence. Synonyms and defaults are not
    /// included.
    pub fn all(&self, key: &str) -> impl Iterator<Item = (&str, ConfigSource)> {
        let broker = self.dynamic_broker.get(key).map(|text| (text.as_str(), ConfigSource::Broker));
        let default =
            self.dynamic_default.get(key).map(|text| (text.as_str(), ConfigSource::AllBrokers));
        let fixed =
            self.statics.get(key).map(|setting| (setting.text.as_str(), ConfigSource::Static));
        broker.into_iter().chain(default).chain(fixed)
    }

    /// Returns the value of this key in `source` as it was written, if it comes from a
    /// configuration provider.
    pub(crate) fn template(&self, key: &str, source: ConfigSource) -> Option<&str> {
        self.statics.get(key).filter(|_| source == ConfigSource::Static)?.template.as_deref()
    }

    /// Returns the directory for logs if no key sets one.
    pub fn data_directory(&self) -> &Path {
        &self.data_directory
    }
}

fn owned(overrides: &impl Overrides) -> BTreeMap<String, String> {
    let value = |key| overrides.value(key).unwrap_or_default().to_owned();
    overrides.keys().map(|key| (key.to_owned(), value(key))).collect()
}
