//! Loads the configuration from a file, the environment and the command line.
//!
//! Loading does not stop at the first mistake. The report contains the value and source of every
//! key, and all problems. `check-config` prints it, and the broker logs it at start.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use client::properties;

use super::broker::BrokerConfig;
use super::classify::{KeyKind, broker_keys, classify};
use super::definition::{Class, KeyDefinition};
use super::definitions::{Oauth, SECTIONS, Sasl, Tls};
use super::environment;
use super::images::{self, Translation};
use super::layers::{Layers, Origin, StaticValue};
use super::listener_limits::ListenerLimits;
use super::problem::{ConfigError, Problem, Severity};
use super::provided;
use super::reporters;
use super::settings::Settings;
use super::sources::{Sources, read_file};
use super::suggest;
use super::tiering;
use crate::{Secret, Value};

/// The effective value of a key, and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The name of the key.
    pub key: &'static str,
    /// The name with its prefix, if the value is for one listener; otherwise the same as `key`.
    pub full_key: String,
    /// The effective value; `None` for null, `[hidden]` for a secret. A provided value is shown as
    /// it was written.
    pub value: Option<String>,
    /// The source of the value; `None` if it is the default.
    pub origin: Option<Origin>,
    /// The level of support for the key.
    pub class: Class,
}

/// The result of checking a configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// All broker keys, in the order of `docs/reference/configuration.md`, and then the keys of
    /// single listeners.
    pub entries: Vec<Entry>,
    /// The problems that were found.
    pub problems: Vec<Problem>,
}

impl Report {
    /// Returns whether a broker starts with this configuration.
    pub fn is_startable(&self) -> bool {
        !self.problems.iter().any(|problem| problem.severity == Severity::Error)
    }
}

/// A configuration that has been loaded, whether or not a broker can start with it.
#[derive(Clone, Debug)]
pub struct Loaded {
    layers: Layers,
    config: BrokerConfig,
    /// The values and problems.
    pub report: Report,
}

impl Loaded {
    /// Returns the configuration. Invalid values are replaced by their defaults.
    pub fn config(&self) -> &BrokerConfig {
        &self.config
    }

    /// Adds problems that were found in the files that the configuration names. They are reported
    /// first.
    pub fn add_problems(&mut self, mut problems: Vec<Problem>) {
        for problem in &mut problems {
            provided::conceal(&self.layers, problem);
        }
        self.report.problems.splice(..0, problems);
    }

    /// Returns the settings and the report, or all errors if the broker cannot start.
    pub fn into_settings(self) -> Result<(Settings, Report), ConfigError> {
        if self.report.is_startable() {
            return Ok((Settings::new(self.layers, Arc::new(self.config)), self.report));
        }
        let is_error = |problem: &Problem| problem.severity == Severity::Error;
        Err(ConfigError { problems: self.report.problems.into_iter().filter(is_error).collect() })
    }
}

/// Loads a broker's static configuration.
pub fn load(sources: &Sources) -> Loaded {
    let mut problems = Vec::new();
    let mut settings = collect_settings(sources, &mut problems);
    provided::resolve(&mut settings, &sources.environment, &mut problems);
    // A mounted file was written for Kafka, which ignores unknown keys.
    let lenient = sources.lenient
        || (sources.own_file().is_none() && images::mounted_file(&sources.environment).is_some());
    let has_listeners = settings.contains_key("listeners");
    settings.retain(|key, setting| {
        let known = problems.len();
        let is_applied = is_applied(key, setting, lenient, &mut problems);
        if is_ignored_by_kafka(key, setting, has_listeners) {
            for problem in problems.iter_mut().skip(known) {
                problem.severity = Severity::Warning;
            }
        }
        is_applied
    });
    let layers = Layers::new(settings, sources.data_directory.clone());
    let (config, more) = BrokerConfig::read(&layers);
    problems.extend(more);
    problems.extend(weak_secrets(&config));
    problems.extend(provided::unresolved(&layers, &config.node.config_providers));
    problems.sort_by_key(|problem| std::cmp::Reverse(problem.severity));
    let report = Report { entries: entries(&layers), problems };
    Loaded { layers, config, report }
}

/// Returns whether a `KAFKA_*` variable sets a key that Kafka ignores too. Other programs often
/// share these variables with the broker.
fn is_ignored_by_kafka(key: &str, setting: &StaticValue, has_listeners: bool) -> bool {
    let is_superseded = has_listeners
        && ["port", "host.name", "advertised.host.name", "advertised.port"].contains(&key);
    is_kafka_variable(setting)
        && (is_superseded || matches!(classify(key), KeyKind::Topic(_) | KeyKind::OtherResource(_)))
}

fn is_kafka_variable(setting: &StaticValue) -> bool {
    matches!(&setting.origin, Origin::Environment(name) if name.starts_with(environment::KAFKA_PREFIX))
}

/// Returns the problems of one broker key, regardless of the other keys.
pub fn problems_of(key: &str, value: &str) -> Vec<Problem> {
    let mut problems = Vec::new();
    if is_applied(key, &StaticValue::new(value, Origin::Override), false, &mut problems)
        && let KeyKind::Broker(definition) = classify(key)
        && let Err(reason) = definition.accepts(value)
    {
        problems.push(Problem::error(key, reason, "Correct or remove it"));
    }
    if key == "authorizer.class.name" {
        problems.extend(BrokerConfig::authorizer_problem(value));
    }
    if key == tiering::SYSTEM_ENABLE && bool::parse(value) == Ok(true) {
        problems.push(tiering::missing_store());
    }
    problems
}

/// Returns the effective value of each key. In increasing precedence: file, `KAFKA_CFG_*`,
/// `KAFKA_*`, `SAPWOOD_*`, `--override`.
fn collect_settings(
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> BTreeMap<String, StaticValue> {
    let mut settings = BTreeMap::new();
    if let Some((path, bytes)) = sources.own_file() {
        from_file(path, bytes, &mut settings, problems);
    } else if let Some(mounted) = images::mounted_file(&sources.environment) {
        match read_file(&mounted) {
            Ok((path, bytes)) => from_file(&path, &bytes, &mut settings, problems),
            Err(error) => problems.extend(error.problems),
        }
    }
    let mut variables: Vec<_> = sources.environment.iter().collect();
    variables.sort_by_key(|(name, _)| {
        (
            name.starts_with(environment::SAPWOOD_PREFIX),
            !name.starts_with(environment::BITNAMI_PREFIX),
        )
    });
    for (name, value) in variables {
        if let Some(key) = environment::key(name, value) {
            let new = StaticValue::new(value, Origin::Environment(name.clone()));
            let conflict = |old| images::refusals::conflict(&key, old, &new, sources.lenient);
            problems.extend(settings.get(&key).and_then(conflict));
            settings.insert(key, new);
        }
    }
    for text in &sources.overrides {
        match text.split_once('=') {
            Some((key, value)) if !key.trim().is_empty() => {
                let setting = StaticValue::new(value, Origin::Override);
                settings.insert(key.trim().to_owned(), setting);
            }
            _ => problems.push(Problem::error(
                format!("--override {text}"),
                "it must be key=value",
                "Example: --override num.partitions=8",
            )),
        }
    }
    let mut translation =
        Translation { environment: &sources.environment, settings: &mut settings, problems };
    translation.apply(sources.own_file().is_some(), &sources.data_directory);
    settings
}

fn from_file(
    path: &Path,
    bytes: &[u8],
    settings: &mut BTreeMap<String, StaticValue>,
    problems: &mut Vec<Problem>,
) {
    let properties = match properties::parse(&properties::decode(bytes)) {
        Ok(properties) => properties,
        Err(malformed) => {
            problems.push(Problem::error(
                path.display().to_string(),
                malformed.to_string(),
                "Write \\\\u for a literal \\u",
            ));
            return;
        }
    };
    for property in properties {
        let origin = Origin::File(path.into(), property.line);
        let setting = StaticValue::new(property.value, origin);
        if let Some(earlier) = settings.insert(property.key.clone(), setting) {
            problems.push(
                Problem::error(
                    format!("{} ({}:{})", property.key, path.display(), property.line),
                    format!("duplicate key (first set in {}); the last value wins", earlier.origin),
                    "Remove one of the lines",
                )
                .with_severity(Severity::Warning),
            );
        }
    }
}

/// Returns whether the key is valid and should be applied. Reports any problems with it.
fn is_applied(
    key: &str,
    setting: &StaticValue,
    lenient: bool,
    problems: &mut Vec<Problem>,
) -> bool {
    let location = format!("{key} ({})", setting.origin);
    match classify(key) {
        KeyKind::Broker(definition) => return check_support(definition, setting, problems),
        KeyKind::Listener(definition) if is_for_listeners(definition) => {
            // A value for one mechanism is only read for that mechanism, so check it here.
            if let Err(reason) = definition.accepts(&setting.text) {
                problems.push(Problem::error(location, reason, "Correct or remove it"));
                return false;
            }
            return check_support(definition, setting, problems);
        }
        KeyKind::Listener(definition) if definition.is_default(&setting.text) => {}
        KeyKind::Listener(definition) => problems.push(listener_key_problem(definition, location)),
        KeyKind::Plugin => problems.push(
            Problem::error(
                location,
                "remote storage needs no plug-in",
                "Remove it, and set remote.store.url",
            )
            .with_severity(Severity::Info),
        ),
        KeyKind::Removed(removed) => {
            let problem = Problem::error(location, removed.reason, removed.remedy);
            problems.push(problem.with_severity(removed.severity));
        }
        KeyKind::Topic(broker_key) => problems.push(topic_key_problem(broker_key, location)),
        KeyKind::OtherResource(owner) => problems.push(Problem::error(
            location,
            format!("it is a key of {owner}, not of a broker"),
            "Set it there, and remove it here",
        )),
        KeyKind::Unknown => problems.push(unknown(key, setting, location, lenient)),
    }
    false
}

/// Returns whether listeners may have their own value of this key.
fn is_for_listeners(definition: &KeyDefinition) -> bool {
    let sections = [Tls::SECTION, Sasl::SECTION, Oauth::SECTION];
    ListenerLimits::KEYS.contains(&definition.key)
        || sections
            .iter()
            .flat_map(|section| section.definitions)
            .any(|one| one.key == definition.key)
}

fn check_support(
    definition: &'static KeyDefinition,
    setting: &StaticValue,
    problems: &mut Vec<Problem>,
) -> bool {
    let shown_value =
        if definition.is_sensitive() { "[hidden]" } else { setting.as_written().trim() };
    let location = format!("{}={shown_value} ({})", definition.key, setting.origin);
    let is_default = definition.is_default(&setting.text);
    match definition.class {
        Class::Supported => true,
        Class::NoEffect(reason) => {
            if let Err(reason) = definition.accepts(&setting.text) {
                problems.push(Problem::error(location, reason, "Correct or remove it"));
                return false;
            }
            if let Some(problem) = reporters::problem(definition.key, &setting.text, &location) {
                problems.push(problem);
            } else if !is_default {
                let problem =
                    Problem::error(location, format!("no effect: {reason}"), "No action is needed");
                problems.push(problem.with_severity(Severity::Info));
            }
            true
        }
        Class::Refused(_)
            if is_default || (definition.default.is_none() && setting.text.trim().is_empty()) =>
        {
            false
        }
        Class::Refused(reason) => {
            problems.push(Problem::error(location, reason, "Remove it if you do not need it"));
            false
        }
    }
}

fn listener_key_problem(definition: &KeyDefinition, location: String) -> Problem {
    match definition.class {
        Class::Refused(reason) => {
            Problem::error(location, reason, "Remove it if you do not need it")
        }
        Class::NoEffect(reason) => {
            Problem::error(location, format!("no effect: {reason}"), "No action is needed")
                .with_severity(Severity::Info)
        }
        Class::Supported => Problem::error(
            location,
            "it has no effect for a single listener",
            format!("Set {} for all listeners", definition.key),
        )
        .with_severity(Severity::Warning),
    }
}

fn topic_key_problem(broker_key: Option<&str>, location: String) -> Problem {
    let remedy = match broker_key {
        Some(key) => format!("Set {key}, which applies to all topics without their own value"),
        None => "Set it on the topic".into(),
    };
    Problem::error(location, "it is a topic key, not a broker key", remedy)
}

/// Reports an unknown key as an error, since the operator expects it to have an effect. Unknown
/// `KAFKA_*` variables are only warnings, because all kinds of programs use them.
fn unknown(key: &str, setting: &StaticValue, location: String, lenient: bool) -> Problem {
    let severity =
        if lenient || is_kafka_variable(setting) { Severity::Warning } else { Severity::Error };
    let remedy = suggest::suggestion(key, broker_keys());
    Problem::error(location, "unknown key", remedy).with_severity(severity)
}

fn entries(layers: &Layers) -> Vec<Entry> {
    let entry = |(full_key, definition): (&str, &KeyDefinition)| {
        let setting = layers.statics().get(full_key);
        let value = setting.map(|setting| setting.as_written().trim()).or(definition.default);
        let shown =
            value.map(
                |text| if definition.is_sensitive() { "[hidden]".into() } else { text.to_owned() },
            );
        let origin = setting.map(|setting| setting.origin.clone());
        Entry {
            key: definition.key,
            full_key: full_key.into(),
            value: shown,
            origin,
            class: definition.class,
        }
    };
    let general = SECTIONS
        .iter()
        .flat_map(|section| section.definitions)
        .map(|definition| (definition.key, definition));
    let of_listeners = layers.statics().keys().filter_map(|key| match classify(key) {
        KeyKind::Listener(definition) => Some((key.as_str(), definition)),
        _ => None,
    });
    general.chain(of_listeners).map(entry).collect()
}

/// Warns of keys that can be guessed. These are not errors, because existing links and delegation
/// tokens depend on them.
fn weak_secrets(config: &BrokerConfig) -> impl Iterator<Item = Problem> {
    let secrets = [
        ("password.encoder.secret", &config.links.password_encoder_secret),
        ("delegation.token.secret.key", &config.delegation.delegation_token_secret_key),
    ];
    let weak =
        secrets.into_iter().filter(|(_, secret)| secret.as_ref().is_some_and(Secret::is_weak));
    weak.map(|(key, _)| {
        let remedy = format!(
            "Use at least {} random characters, the same on all brokers",
            Secret::CHARACTERS_MIN
        );
        Problem::error(key, "it is short enough to be guessed", remedy)
            .with_severity(Severity::Warning)
    })
}
