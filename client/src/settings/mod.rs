//! Client settings from `-X KEY=VALUE` and `--command-config FILE`, which control how to connect,
//! read and write. The keys are the same as in Kafka's Java client and librdkafka.
//!
//! The `table` has one row per key. There are three kinds of keys:
//!
//! - *in effect*: it changes this client's behaviour;
//! - *no effect*: it configures internals of another client, and is accepted so that existing files
//!   keep working;
//! - *unknown*: an error with suggestions if the user typed it, or a warning if it is in a file (as
//!   with Java's client).
//!
//! Kafka's scripts use the same table through [`Settings::of_java`], which only recognizes the Java
//! client's keys and ignores settings for other kinds of clients. It reports invalid values as
//! [`InvalidValue`], for which the scripts use Kafka's messages.
//!
//! A setting that would silently weaken security, such as an unsupported authentication mechanism,
//! is an error.

mod invalid_value;
mod parse;
mod sasl;
mod table;
mod tls;

use std::collections::BTreeMap;
use std::path::Path;

use crate::cluster::ClusterOptions;
use crate::consumer::ConsumerOptions;
use crate::producer::ProducerOptions;
use crate::properties::{self, ProviderError, Providers};
pub use invalid_value::{Choice, Integer, InvalidValue, Unit, Width};
use table::{Effect, Setting};

/// Validated settings, keyed by their names in the Java client.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    values: BTreeMap<&'static str, String>,
    /// Unknown keys from files.
    unknown: Vec<String>,
}

/// The kind of options that a setting changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Options for connecting to a cluster.
    Cluster,
    /// Options for producers.
    Producer,
    /// Options for consumers.
    Consumer,
}

/// An invalid setting.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSetting {
    /// The file is not readable.
    #[error("cannot read {path}: {cause}")]
    File {
        /// The path, as the user gave it.
        path: String,
        /// The message of the operating system or the parser.
        cause: String,
    },
    /// No client has this key.
    #[error("unknown client setting \"{key}\"")]
    Unknown {
        /// The key, as the user typed it.
        key: String,
        /// The most similar keys.
        nearest: Vec<&'static str>,
    },
    /// The value has the wrong type or is out of range.
    #[error("{key}={value}: {cause}")]
    Value {
        /// The key in the table.
        key: &'static str,
        /// The value, as the user typed it.
        value: String,
        /// The reason.
        cause: InvalidValue,
    },
    /// A configuration provider is invalid, or cannot resolve a variable.
    #[error(transparent)]
    Provider(#[from] ProviderError),
}

impl Settings {
    /// Reads a `.properties` file of client settings, like Kafka's tools. Unknown keys are
    /// collected in [`Settings::unknown`], so that the caller can warn about them.
    pub fn read(&mut self, path: &Path) -> Result<(), InvalidSetting> {
        let failed =
            |cause: String| InvalidSetting::File { path: path.display().to_string(), cause };
        let bytes = std::fs::read(path).map_err(|error| failed(error.to_string()))?;
        let all = properties::parse(&properties::decode(&bytes));
        let all = all.map_err(|error| failed(error.to_string()))?;
        let all: Vec<_> = all.iter().map(|one| (one.key.as_str(), one.value.as_str())).collect();
        let providers = Providers::new(all.iter().copied())?;
        for (key, value) in all.into_iter().filter(|(key, _)| !key.starts_with(Providers::KEY)) {
            match resolved(&providers, value, |value| self.set(key, value)) {
                Err(InvalidSetting::Unknown { key, .. }) => self.unknown.push(key),
                done => done?,
            }
        }
        Ok(())
    }

    /// Reads the settings of one [`Kind`], using only the Java client's names and values. Ignores
    /// all other keys.
    pub fn of_java<'a>(
        kind: Kind,
        all: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, InvalidSetting> {
        let all: Vec<_> = all.collect();
        let providers = Providers::new(all.iter().copied())?;
        let mut settings = Self::default();
        let is_wanted =
            |setting: &&Setting| setting.is_for(kind) || setting.name == "bootstrap.servers";
        for (key, value) in all {
            if let Some(setting) = Setting::of_java(key).filter(is_wanted) {
                resolved(&providers, value, |value| settings.store(setting, value))?;
            }
        }
        Ok(settings)
    }

    /// Sets a key, by its name in the Java client or in librdkafka.
    pub fn set(&mut self, key: &str, value: &str) -> Result<(), InvalidSetting> {
        let Some(setting) = Setting::named(key) else {
            let nearest = Setting::nearest(key);
            return Err(InvalidSetting::Unknown { key: key.into(), nearest });
        };
        self.store(setting, setting.in_java(value))
    }

    fn store(&mut self, setting: &'static Setting, value: &str) -> Result<(), InvalidSetting> {
        setting.check(value).map_err(|cause| InvalidSetting::Value {
            key: setting.name,
            value: value.into(),
            cause,
        })?;
        self.values.insert(setting.name, value.into());
        Ok(())
    }

    /// Returns the value of a key, by its name in the Java client.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Returns all keys, by their names in the Java client, with their values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.values.iter().map(|(name, value)| (*name, value.as_str()))
    }

    /// Returns whether the value of a key is a secret that must not be shown.
    pub fn is_secret(key: &str) -> bool {
        Setting::is_secret(key)
    }

    /// The unknown keys from files, in their order.
    pub fn unknown(&self) -> &[String] {
        &self.unknown
    }

    /// Applies the options for connecting. Fails if a certificate or key is not readable, or the
    /// login is invalid.
    pub fn apply_to_cluster(&self, options: &mut ClusterOptions) -> Result<(), InvalidSetting> {
        self.apply(|effect, value| match effect {
            Effect::Cluster(set) => set(options, value),
            _ => Ok(()),
        });
        options.connection.login = self.login()?;
        self.secure(options)
    }

    /// Applies the options for producers.
    pub fn apply_to_producer(&self, options: &mut ProducerOptions) {
        self.apply(|effect, value| match effect {
            Effect::Producer(set) => set(options, value),
            _ => Ok(()),
        });
        // Idempotence requires acks=all, so an explicit acks=0 or acks=1 disables it.
        if options.acks != crate::producer::Acks::All {
            options.idempotent = false;
        }
    }

    /// Applies the options for consumers.
    pub fn apply_to_consumer(&self, options: &mut ConsumerOptions) {
        self.apply(|effect, value| match effect {
            Effect::Consumer(set) => set(options, value),
            _ => Ok(()),
        });
    }

    fn apply(&self, mut change: impl FnMut(&Effect, &str) -> Result<(), InvalidValue>) {
        for (name, value) in &self.values {
            let setting = Setting::named(name).expect("all keys are in the table");
            for effect in setting.effects {
                change(effect, value).expect("values were checked when they were set");
            }
        }
    }
}

/// Calls `set` with the value after its variables have been replaced. An error shows the variables,
/// since their values may be secret.
fn resolved(
    providers: &Providers,
    written: &str,
    set: impl FnOnce(&str) -> Result<(), InvalidSetting>,
) -> Result<(), InvalidSetting> {
    let Some(value) = providers.resolve(written, |name| std::env::var(name).ok())? else {
        return set(written.trim());
    };
    set(value.trim()).map_err(|error| match error {
        InvalidSetting::Value { key, cause, .. } => {
            InvalidSetting::Value { key, value: written.trim().into(), cause }
        }
        other => other,
    })
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::time::Duration;

    use super::*;
    use crate::producer::Acks;

    #[test]
    fn java_and_librdkafka_names_set_the_same_option() {
        for key in ["acks", "request.required.acks"] {
            let mut settings = Settings::default();
            settings.set(key, "1").expect("a setting");
            let mut options = ProducerOptions::default();
            settings.apply_to_producer(&mut options);
            assert_eq!((options.acks, options.idempotent), (Acks::Leader, false), "{key}");
        }
        let mut settings = Settings::default();
        settings.set("metadata.broker.list", "a:1").expect("a setting");
        assert_eq!(settings.get("bootstrap.servers"), Some("a:1"));
    }

    #[test]
    fn a_setting_may_change_options_of_more_than_one_kind() {
        let mut settings = Settings::default();
        settings.set("request.timeout.ms", "1234").expect("a setting");
        let mut cluster = ClusterOptions::new(Vec::new());
        let mut producer = ProducerOptions::default();
        settings.apply_to_cluster(&mut cluster).expect("there is nothing to read");
        settings.apply_to_producer(&mut producer);
        let span = Duration::from_millis(1234);
        assert_eq!((cluster.connection.request_timeout, producer.ack_timeout), (span, span));
    }

    #[test]
    fn only_the_settings_of_a_java_client_of_this_kind_apply() {
        let all = [("acks", "1"), ("request.required.acks", "x"), ("linger.ms", "soon")];
        let consumer = Settings::of_java(Kind::Consumer, all.into_iter());
        assert_eq!(consumer, Ok(Settings::default()));
        let refused = Settings::of_java(Kind::Producer, all.into_iter());
        assert!(matches!(refused, Err(InvalidSetting::Value { key: "linger.ms", .. })));
        let words = [("auto.offset.reset", "smallest")];
        assert!(Settings::of_java(Kind::Consumer, words.into_iter()).is_err());
        let taken = Settings::default().set(words[0].0, words[0].1);
        assert_eq!(taken, Ok(()));
    }

    #[test]
    fn a_mistyped_key_is_an_error_with_a_suggestion() {
        let Err(InvalidSetting::Unknown { nearest, .. }) = Settings::default().set("link.ms", "5")
        else {
            panic!("no such key")
        };
        assert_eq!(nearest.first(), Some(&"linger.ms"));
    }

    #[test]
    fn invalid_values_are_rejected() {
        for (key, value) in [
            ("linger.ms", "soon"),
            ("linger.ms", "-1"),
            ("acks", "2"),
            ("security.protocol", "TLS"),
            ("isolation.level", "serializable"),
        ] {
            let refused = Settings::default().set(key, value);
            assert!(matches!(refused, Err(InvalidSetting::Value { .. })), "{key}={value}");
        }
    }

    #[test]
    fn a_java_clients_file_is_accepted_and_its_unknown_keys_are_listed() {
        let mut file = tempfile();
        write!(
            file.1,
            "# a consumer\nbootstrap.servers = a:1,b:2\nfetch.max.wait.ms=250\n\
             ssl.protocol=TLSv1.3\nkey.deserializer=x.Y\nno.such.key=1\n"
        )
        .expect("a file is written");
        let mut settings = Settings::default();
        settings.read(&file.0).expect("a file of settings");
        let mut options = ConsumerOptions::default();
        settings.apply_to_consumer(&mut options);
        assert_eq!(options.fetch_wait, Duration::from_millis(250));
        assert_eq!(settings.get("bootstrap.servers"), Some("a:1,b:2"));
        assert_eq!(settings.unknown(), ["no.such.key"]);
        std::fs::remove_file(&file.0).expect("the file is removed");
    }

    fn tempfile() -> (std::path::PathBuf, std::fs::File) {
        let name = format!("sapwood-settings-{}.properties", std::process::id());
        let path = std::env::temp_dir().join(name);
        let file = std::fs::File::create(&path).expect("a file is created");
        (path, file)
    }
}
