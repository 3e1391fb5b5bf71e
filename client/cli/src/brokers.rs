//! The arguments that select a cluster, shared by all commands.
//!
//! In order of precedence: `-b`; `bootstrap.servers` in `-X` or in the file of `--command-config`;
//! the profile given by `--profile`; `SAPWOOD_BROKERS`, then `KAFKA_BOOTSTRAP_SERVERS`; the profile
//! in use; `127.0.0.1:9092`. Settings from `-X` override those from the file, which override those
//! of the profile.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use client::address::Address;
use client::admin::Admin;
use client::cluster::{Cluster, ClusterOptions, EndpointType};
use client::settings::Settings;
use client::untrusted::shell_word;

use crate::args::DurationArg;
use crate::failure::Failure;
use crate::parse::key_value;
use crate::profiles::{Profile, Profiles};
use crate::terminal::print_note;

/// The default address of the cluster.
const DEFAULT_BROKERS: &str = "127.0.0.1:9092";

/// Arguments for the connection to a cluster.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Cluster")]
pub struct BrokerArgs {
    /// Bootstrap brokers [default: $SAPWOOD_BROKERS, $KAFKA_BOOTSTRAP_SERVERS, the profile in use,
    /// or 127.0.0.1:9092]
    #[arg(
        short = 'b',
        long,
        visible_alias = "bootstrap-server",
        value_name = "HOST:PORT,…",
        global = true
    )]
    brokers: Option<String>,
    /// Profile created by `sapwood profile create` [default: $SAPWOOD_PROFILE, or the one in use]
    #[arg(long, value_name = "NAME", global = true)]
    profile: Option<String>,
    /// Client setting, by its name in Java's client or librdkafka; may be given more than once
    #[arg(short = 'X', long = "setting", value_name = "KEY=VALUE", value_parser = key_value, global = true)]
    settings: Vec<(String, String)>,
    /// File with client settings in .properties format, as for Kafka's tools
    #[arg(long, value_name = "FILE", global = true)]
    command_config: Option<PathBuf>,
    /// Time limit for each operation, including retries, such as 500ms, 30s or 2m
    #[arg(long, value_name = "TIME", default_value = "30s", global = true)]
    timeout: DurationArg,
}

impl BrokerArgs {
    /// Returns a client for the cluster. It connects on first use.
    pub fn cluster(&self) -> Result<Cluster, Failure> {
        self.cluster_of(EndpointType::Brokers)
    }

    fn cluster_of(&self, endpoint_type: EndpointType) -> Result<Cluster, Failure> {
        let resolved = self.resolve(&Profiles::load()?, |name| std::env::var_os(name))?;
        let mut options = ClusterOptions::new(Address::parse_list(&resolved.brokers)?);
        let timeout = self.timeout();
        options.endpoint_type = endpoint_type;
        options.operation_timeout = timeout;
        options.connection.request_timeout = timeout;
        options.connection.on_denial = Some(crate::denials::record);
        options.connection.connect_timeout = timeout.min(options.connection.connect_timeout);
        resolved.settings.apply_to_cluster(&mut options)?;
        if let Some(path) = &self.command_config {
            warn_of_unknown_keys(path, &resolved.settings);
        }
        Ok(Cluster::lazily(options))
    }

    /// Returns an admin client for the cluster.
    pub(super) fn admin(&self) -> Result<Admin, Failure> {
        Ok(Admin::new(self.cluster()?))
    }

    /// Returns an admin client for the controllers at these addresses. Controllers only serve admin
    /// requests.
    pub(super) fn admin_of_controllers(&self, controllers: &str) -> Result<Admin, Failure> {
        let named = Self { brokers: Some(controllers.to_owned()), ..self.clone() };
        Ok(Admin::new(named.cluster_of(EndpointType::Controllers)?))
    }

    /// Returns the arguments for a second cluster, given by its addresses or by the name of a
    /// profile. It gets none of this cluster's settings, which may include a password.
    pub fn of_another(&self, cluster: &str) -> Self {
        let is_address = cluster.contains(':');
        Self {
            brokers: is_address.then(|| cluster.to_owned()),
            profile: (!is_address).then(|| cluster.to_owned()),
            settings: Vec::new(),
            command_config: None,
            timeout: self.timeout,
        }
    }

    /// Returns a short name for the cluster: that of the given profile, or else its first address.
    pub fn cluster_name(&self) -> Result<String, Failure> {
        match (&self.brokers, &self.profile) {
            (None, Some(profile)) => Ok(profile.clone()),
            _ => Ok(self.bootstrap()?.split(',').next().unwrap_or_default().to_owned()),
        }
    }

    /// Returns the flags with which a suggested command reaches this cluster. They leave out `-X`,
    /// which may include a password.
    pub fn flags(&self) -> Result<String, Failure> {
        let flags = [
            ("-b", Some(self.bootstrap()?)),
            ("--profile", self.profile.clone()),
            (
                "--command-config",
                self.command_config.as_ref().map(|path| path.display().to_string()),
            ),
        ];
        let given = flags
            .into_iter()
            .filter_map(|(flag, value)| Some(format!("{flag} {}", shell_word(&value?))));
        Ok(Vec::from_iter(given).join(" "))
    }

    /// Adds default settings, which the command line overrides.
    pub fn add_defaults(&mut self, settings: Vec<(String, String)>) {
        self.settings.splice(0..0, settings);
    }

    /// Returns the bootstrap addresses that the flags, the environment or a profile select.
    pub(super) fn bootstrap(&self) -> Result<String, Failure> {
        Ok(self.resolve(&Profiles::load()?, |name| std::env::var_os(name))?.brokers)
    }

    /// Returns whether a command without flags connects to the default address, and not to that of
    /// a profile or of the environment.
    pub fn selects_default() -> bool {
        let timeout = DurationArg(Duration::ZERO);
        let none = Self {
            brokers: None,
            profile: None,
            settings: Vec::new(),
            command_config: None,
            timeout,
        };
        none.bootstrap().is_ok_and(|bootstrap| bootstrap == DEFAULT_BROKERS)
    }

    /// The time limit for retries.
    pub(super) fn timeout(&self) -> Duration {
        self.timeout.0.max(Duration::from_millis(1))
    }

    /// Returns the combined settings of the profile, the file and the command line.
    pub fn settings(&self) -> Result<Settings, Failure> {
        Ok(self.resolve(&Profiles::load()?, |name| std::env::var_os(name))?.settings)
    }

    fn resolve(
        &self,
        profiles: &Profiles,
        variable: impl Fn(&str) -> Option<OsString>,
    ) -> Result<Resolved, Failure> {
        let variable = |name: &str| {
            let value = variable(name)?.into_string().ok()?;
            Some(value).filter(|value| !value.is_empty())
        };
        let chosen = self.profile.clone().or_else(|| variable("SAPWOOD_PROFILE"));
        let chosen = chosen.map(|name| profiles.named(&name)).transpose()?;
        let profile = chosen.or(profiles.in_use().map(|(_, profile)| profile));
        let own = profile.and_then(|profile| profile.brokers.as_deref()).unwrap_or(DEFAULT_BROKERS);
        let in_settings = self.gather(chosen)?.get("bootstrap.servers").map(str::to_owned);
        let named = (self.brokers.clone())
            .or_else(|| in_settings.clone())
            .or_else(|| chosen?.brokers.clone())
            .or_else(|| variable("SAPWOOD_BROKERS"))
            .or_else(|| variable("KAFKA_BOOTSTRAP_SERVERS"));
        // A profile's settings have its credentials, so they go to other brokers only on request.
        let applies = match (&named, chosen) {
            (None, _) => true,
            (Some(_), Some(chosen)) if self.profile.is_some() || chosen.brokers.is_none() => true,
            // Settings that name their own brokers describe a connection of their own.
            (Some(_), None) if in_settings.is_some() => false,
            (Some(named), _) => are_among(named, own),
        };
        let settings = self.gather(profile.filter(|_| applies))?;
        Ok(Resolved { brokers: named.unwrap_or_else(|| own.to_owned()), settings })
    }

    fn gather(&self, profile: Option<&Profile>) -> Result<Settings, Failure> {
        let mut settings = Settings::default();
        for (key, value) in profile.into_iter().flat_map(|profile| &profile.settings) {
            settings.set(key, value)?;
        }
        if let Some(path) = &self.command_config {
            settings.read(path)?;
        }
        for (key, value) in &self.settings {
            settings.set(key, value)?;
        }
        Ok(settings)
    }
}

/// Returns whether every address in one list is also in the other, by name and port.
fn are_among(some: &str, all: &str) -> bool {
    let parse = |list: &str| Address::parse_list(&list.to_ascii_lowercase()).ok();
    parse(some)
        .zip(parse(all))
        .is_some_and(|(some, all)| some.iter().all(|address| all.contains(address)))
}

/// Prints a warning for each key in a file of client settings that no client has.
pub(crate) fn warn_of_unknown_keys(path: &Path, settings: &Settings) {
    for key in settings.unknown() {
        print_note(format!("warning: {}: unknown client setting \"{key}\"", path.display()));
    }
}

/// The brokers and settings from the command line, the environment and the profiles.
#[derive(Debug)]
struct Resolved {
    brokers: String,
    settings: Settings,
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use clap::Parser;

    use super::*;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        brokers: BrokerArgs,
    }

    fn brokers(line: &[&str], profiles: &Profiles, variables: &[(&str, &str)]) -> String {
        let line = Line::parse_from(std::iter::once("x").chain(line.iter().copied()));
        let variables: BTreeMap<&str, &str> = variables.iter().copied().collect();
        let resolved =
            line.brokers.resolve(profiles, |name| variables.get(name).map(OsString::from));
        resolved.expect("valid arguments").brokers
    }

    fn profiles() -> Profiles {
        let at = |brokers: &str| Profile { brokers: Some(brokers.into()), ..Profile::default() };
        let all = [("used".to_owned(), at("used:1")), ("other".to_owned(), at("other:1"))];
        Profiles { current: Some("used".into()), profiles: all.into() }
    }

    #[test]
    fn flags_override_profiles_and_environment_variables() {
        let both = [("SAPWOOD_BROKERS", "ours:1"), ("KAFKA_BOOTSTRAP_SERVERS", "kafka:1")];
        let all = profiles();
        assert_eq!(brokers(&["-b", "flag:1", "--profile", "other"], &all, &both), "flag:1");
        assert_eq!(brokers(&["-X", "bootstrap.servers=x:1"], &all, &both), "x:1");
        assert_eq!(brokers(&["--profile", "other"], &all, &both), "other:1");
        assert_eq!(brokers(&[], &all, &[("SAPWOOD_PROFILE", "other"), both[0]]), "other:1");
        assert_eq!(brokers(&[], &all, &both), "ours:1");
        assert_eq!(brokers(&[], &all, &both[1..]), "kafka:1");
        assert_eq!(brokers(&[], &all, &[("SAPWOOD_BROKERS", "")]), "used:1");
        assert_eq!(brokers(&[], &Profiles::default(), &[]), DEFAULT_BROKERS);
    }

    #[test]
    fn a_profile_without_brokers_does_not_use_those_of_the_current_profile() {
        // Regression test: `topic delete orders --profile local` deleted the topic on the cluster
        // in use.
        let mut all = profiles();
        all.profiles.insert("local".into(), Profile::default());
        assert_eq!(brokers(&["--profile", "local"], &all, &[]), DEFAULT_BROKERS);
        assert_eq!(brokers(&[], &all, &[("SAPWOOD_PROFILE", "local")]), DEFAULT_BROKERS);
    }

    #[test]
    fn the_settings_of_a_profile_go_only_to_its_own_brokers() {
        let settings = [("security.protocol".to_owned(), "SSL".to_owned())].into();
        let mut all = profiles();
        all.profiles.insert("used".into(), Profile { brokers: Some("a:1,b".into()), settings });
        let applies = |line: &str, in_environment: bool| {
            let variable = |name: &str| {
                (in_environment && name == "SAPWOOD_PROFILE").then(|| OsString::from("used"))
            };
            let resolved = Line::parse_from(line.split(' ')).brokers.resolve(&all, variable);
            resolved.expect("valid arguments").settings.get("security.protocol").is_some()
        };
        for in_environment in [false, true] {
            for line in ["x", "x -b a:1", "x -b B:9092,a:1", "x -b c:1 --profile used"] {
                assert!(applies(line, in_environment), "{line}");
            }
            for line in ["x -b a:2", "x -b c:1", "x -b a:1,c:1", "x -X bootstrap.servers=c:1"] {
                assert!(!applies(line, in_environment), "{line}");
            }
        }
    }

    #[test]
    fn an_unknown_profile_is_an_error() {
        let line = Line::parse_from(["x", "--profile", "othre"]);
        let failure = line.brokers.resolve(&profiles(), |_| None).expect_err("no such profile");
        assert!(failure.to_string().contains("did you mean \"other\"?"), "{failure}");
    }
}
