//! The arguments that define a link, for `link create` and `link update`.

use std::path::PathBuf;

use clap::Args;
use client::address::Address;
use client::admin::{LinkSetting, LinkSpec};
use client::quantity::bytes;
use client::settings::Settings;

use crate::brokers::warn_of_unknown_keys;
use crate::failure::Failure;
use crate::parse::key_value;

const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";

/// The definition of a link.
#[derive(Debug, Args)]
pub(super) struct Definition {
    /// Bootstrap brokers of the source [default: bootstrap.servers in --source-config]
    #[arg(long, value_name = "HOST:PORT,…")]
    source: Option<String>,
    /// File with client settings for the source; the link stores the certificates and keys that it
    /// names
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Client setting for the source; may be given more than once
    #[arg(long = "source-setting", value_name = "KEY=VALUE", value_parser = key_value)]
    source_settings: Vec<(String, String)>,
    /// Copy the topics whose whole name matches; may be given more than once [default: all]
    #[arg(long = "topic", value_name = "REGEX")]
    topics: Vec<String>,
    /// Leave out the topics whose whole name matches
    #[arg(long = "exclude-topic", value_name = "REGEX")]
    exclude_topics: Vec<String>,
    /// Include the groups whose whole name matches; may be given more than once [default: all]
    #[arg(long = "group", value_name = "REGEX")]
    groups: Vec<String>,
    /// Leave out the groups whose whole name matches
    #[arg(long = "exclude-group", value_name = "REGEX")]
    exclude_groups: Vec<String>,
    /// Do not copy ACLs
    #[arg(long)]
    skip_acls: bool,
    /// Do not copy quotas
    #[arg(long)]
    skip_quotas: bool,
    /// Replication factor of the copies [default: the source's, capped at the broker count]
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Limit on the bytes that each broker copies per second, such as 50MiB
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    rate: Option<u64>,
    /// Limit on the size of each fetch from the source
    #[arg(long, value_name = "BYTES", value_parser = bytes)]
    fetch_size: Option<u64>,
}

impl Definition {
    /// Returns `spec` with the values of the arguments that were given.
    pub(super) fn applied_to(&self, mut spec: LinkSpec) -> Result<LinkSpec, Failure> {
        self.apply_connection(&mut spec)?;
        for (given, patterns) in [
            (&self.topics, &mut spec.topics),
            (&self.exclude_topics, &mut spec.exclude_topics),
            (&self.groups, &mut spec.groups),
            (&self.exclude_groups, &mut spec.exclude_groups),
        ] {
            if !given.is_empty() {
                patterns.clone_from(given);
            }
        }
        spec.skip_acls |= self.skip_acls;
        spec.skip_quotas |= self.skip_quotas;
        spec.replication_factor = self.replicas.or(spec.replication_factor);
        // The broker checks the ranges.
        let rate = self.rate.map(|rate| i64::try_from(rate).unwrap_or(i64::MAX));
        spec.bytes_per_second_max = rate.or(spec.bytes_per_second_max);
        let fetch_size = self.fetch_size.map(|size| i32::try_from(size).unwrap_or(i32::MAX));
        spec.fetch_bytes_max = fetch_size.or(spec.fetch_bytes_max);
        Ok(spec)
    }

    /// Sets the address and the client settings. A file replaces all settings, and
    /// `--source-setting` replaces one.
    fn apply_connection(&self, spec: &mut LinkSpec) -> Result<(), Failure> {
        let mut given = Settings::default();
        if let Some(path) = &self.source_config {
            given.read(path)?;
            warn_of_unknown_keys(path, &given);
            spec.settings.clear();
        }
        for (key, value) in &self.source_settings {
            given.set(key, value)?;
        }
        given.embed_files()?;
        spec.settings.retain(|setting| given.get(&setting.key).is_none());
        if let Some(hidden) = spec.settings.iter().find(|kept| Settings::is_secret(&kept.key)) {
            return Err(Failure::usage(format!("{} must be given again", hidden.key))
                .because("brokers do not reveal the secrets of a link")
                .advise("add --source-config FILE"));
        }
        let settings = given.iter().filter(|(key, _)| *key != BOOTSTRAP_SERVERS);
        let setting =
            |(key, value): (&str, &str)| LinkSetting { key: key.into(), value: value.into() };
        spec.settings.extend(settings.map(setting));
        if let Some(source) = self.source.as_deref().or_else(|| given.get(BOOTSTRAP_SERVERS)) {
            Address::parse_list(source)?;
            source.clone_into(&mut spec.bootstrap);
        }
        if spec.bootstrap.is_empty() {
            Err(Failure::usage("the link has no source").advise("add --source HOST:PORT"))
        } else {
            Ok(())
        }
    }
}
