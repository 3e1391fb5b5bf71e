//! Shared code for showing and changing the settings of topics, brokers and groups.

mod subcommands;

use std::io::Write;

use client::admin::{Admin, ConfigChange, ConfigEntry, ConfigSource, Resource};
use client::settings::Settings;

use crate::failure::Failure;
use crate::output::{Cell, Column, Listing};
use crate::parse::setting;
use crate::terminal::print_note;

pub(super) use subcommands::{Config, Owner};

const COLUMNS: &[Column] = &[
    Column::text("key"),
    Column::prose("value").essential(),
    Column::text("source"),
    Column::text("read_only").wide(),
    Column::text("sensitive").wide(),
];

/// Returns the settings of a resource, sorted by name.
pub(super) async fn of(admin: &Admin, resource: Resource) -> Result<Vec<ConfigEntry>, Failure> {
    let mut each = admin.describe_configs(&[resource]).await?;
    let mut configs = each.pop().map(|(_, result)| result).transpose()?.unwrap_or_default();
    configs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(configs)
}

/// Returns whether a setting was set on the resource itself, instead of being inherited.
pub(super) fn is_set_on(resource: &Resource, config: &ConfigEntry) -> bool {
    let own = match resource {
        Resource::Topic(_) => ConfigSource::Topic,
        Resource::Broker(Some(_)) => ConfigSource::Broker,
        Resource::Broker(None) => ConfigSource::AllBrokers,
        Resource::Group(_) => ConfigSource::Group,
        Resource::BrokerLogger(_) => ConfigSource::BrokerLogger,
        Resource::ClientMetrics(_) => ConfigSource::ClientMetrics,
    };
    config.source == own
}

/// Formats settings as a listing.
pub(super) fn listing<'a>(configs: impl Iterator<Item = &'a ConfigEntry>) -> Listing {
    let mut listing = Listing::new(COLUMNS);
    for config in configs {
        listing.row([
            config.name.as_str().into(),
            shown(config),
            config.source.to_string().into(),
            config.read_only.into(),
            config.sensitive.into(),
        ]);
    }
    listing
}

fn shown(config: &ConfigEntry) -> Cell {
    match &config.value {
        None if config.sensitive => Cell::shown(None::<&str>, "(secret)"),
        value => Cell::setting(&config.name, value.as_deref()),
    }
}

/// Returns the settings with these keys in the given order, or all if there are no keys. An unknown
/// key is an error with suggestions.
pub(super) fn chosen<'a>(
    all: &'a [ConfigEntry],
    keys: &[String],
) -> Result<Vec<&'a ConfigEntry>, Failure> {
    if keys.is_empty() {
        return Ok(all.iter().collect());
    }
    let find = |key: &String| {
        all.iter().find(|config| config.name == *key).ok_or_else(|| unknown(all, key))
    };
    keys.iter().map(find).collect()
}

fn unknown(all: &[ConfigEntry], key: &str) -> Failure {
    let names = all.iter().map(|config| config.name.as_str());
    Failure::missing(format!("unknown setting \"{key}\"")).suggest(key, names)
}

/// A key and the change to make.
pub(super) type Change = (String, ConfigChange);

/// Converts the arguments of the command line to changes.
pub(super) fn changes(set: &[(String, String)], unset: &[String]) -> Vec<Change> {
    let sets = set.iter().map(|(key, value)| (key.clone(), ConfigChange::Set(value.clone())));
    sets.chain(unset.iter().map(|key| (key.clone(), ConfigChange::Delete))).collect()
}

/// Changes settings of a resource, or only validates the changes, and prints them.
pub(super) async fn change(
    admin: &Admin,
    resource: &Resource,
    changes: &[Change],
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    admin.alter_configs(resource, changes, dry_run).await?;
    warn_without_effect(admin, resource, changes).await;
    print_changes(resource, changes, dry_run, out)
}

/// Warns of the keys that the broker accepts only because Kafka's tools send them.
pub(super) async fn warn_without_effect(admin: &Admin, resource: &Resource, changes: &[Change]) {
    let set = changes.iter().filter(|(_, change)| *change != ConfigChange::Delete);
    let keys: Vec<&str> = set.map(|(key, _)| key.as_str()).collect();
    if keys.is_empty() {
        return;
    }
    // The change has succeeded, even if this user may not describe the settings.
    for (key, reason) in admin.configs_without_effect(resource, &keys).await.unwrap_or_default() {
        print_note(format!("warning: {key} has no effect: {reason}"));
    }
}

/// Prints changes that were made, or would be.
pub(super) fn print_changes(
    resource: &Resource,
    changes: &[Change],
    dry_run: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    for (key, change) in changes {
        let would = if dry_run { "would " } else { "" };
        match change {
            ConfigChange::Set(_) if Settings::is_secret(key) => {
                writeln!(out, "{would}set {key}=(secret) on {resource}")?;
            }
            ConfigChange::Set(value) => writeln!(out, "{would}set {key}={value} on {resource}")?,
            ConfigChange::Delete => writeln!(out, "{would}unset {key} on {resource}")?,
            ConfigChange::Append(value) => {
                writeln!(out, "{would}add {value} to {key} on {resource}")?;
            }
            ConfigChange::Subtract(value) => {
                writeln!(out, "{would}remove {value} from {key} on {resource}")?;
            }
        }
    }
    Ok(())
}

/// Parses the `KEY=VALUE` arguments at the end of a command.
pub(super) fn pairs(texts: &[String]) -> Result<Vec<(String, String)>, Failure> {
    let pair = |text: &String| {
        setting(text).map_err(|advice| {
            Failure::usage(format!("{text:?} is not a valid setting")).advise(advice)
        })
    };
    texts.iter().map(pair).collect()
}
