//! Options that Kafka has removed but old guides still use.
//!
//! Kafka's own tools only print `zookeeper is not a recognized option` and a stack trace. Here they
//! still work, with a note.

use client::untrusted::shell_word;

use super::zookeeper::{BROKER_PORT, find_brokers};
use crate::terminal::print_note;

/// The meaning of a removed option today.
#[derive(Clone, Copy)]
enum FlagStatus {
    /// This option takes the same argument.
    Renamed(&'static str),
    /// The argument has the addresses of ZooKeeper after this prefix. They lead to the brokers.
    Zookeeper(&'static str),
    /// The option has no argument, and no effect in these scripts.
    IgnoredFlag(&'static [&'static str]),
    /// The option has an argument, and no effect in this script.
    IgnoredValue(&'static str),
}

const BOOTSTRAP: &str = "bootstrap-server";
const CONSUMERS: &[&str] =
    &["kafka-console-consumer", "kafka-consumer-groups", "kafka-consumer-perf-test"];

const REMOVED: &[(&str, FlagStatus)] = &[
    ("zookeeper", FlagStatus::Zookeeper("")),
    ("authorizer-properties", FlagStatus::Zookeeper("zookeeper.connect=")),
    ("broker-list", FlagStatus::Renamed(BOOTSTRAP)),
    ("whitelist", FlagStatus::Renamed("include")),
    ("new-consumer", FlagStatus::IgnoredFlag(CONSUMERS)),
    ("new-producer", FlagStatus::IgnoredFlag(&["kafka-console-producer"])),
    ("old-producer", FlagStatus::IgnoredFlag(&["kafka-console-producer"])),
    ("force", FlagStatus::IgnoredFlag(&["kafka-topics", "kafka-configs"])),
    ("authorizer", FlagStatus::IgnoredValue("kafka-acls")),
    ("queue-size", FlagStatus::IgnoredValue("kafka-console-producer")),
    ("queue-enqueuetimeout-ms", FlagStatus::IgnoredValue("kafka-console-producer")),
    ("threads", FlagStatus::IgnoredValue("kafka-consumer-perf-test")),
    ("num-fetch-threads", FlagStatus::IgnoredValue("kafka-consumer-perf-test")),
    ("offsets", FlagStatus::IgnoredValue("kafka-get-offsets")),
    ("max-wait-ms", FlagStatus::IgnoredValue("kafka-get-offsets")),
];

/// A script, as far as its removed options depend on it.
pub(super) struct Tool<'a> {
    /// The name without the file extension.
    pub(super) script: &'a str,
    /// Returns whether the script has the option with this name.
    pub(super) supports: &'a dyn Fn(&str) -> bool,
}

/// A removed option on a command line.
struct Found<'a> {
    name: &'static str,
    status: FlagStatus,
    /// The argument, without the prefix of [`FlagStatus::Zookeeper`]; empty for a flag.
    value: &'a str,
    /// The words before the option.
    before: &'a [String],
    /// The words after the option and its argument.
    after: &'a [String],
}

impl Tool<'_> {
    /// Returns the command line in today's form, and prints a note for each change. The error
    /// explains why the brokers cannot be found.
    pub(super) fn modernize(&self, args: &[String]) -> Result<Vec<String>, String> {
        let mut args = args.to_vec();
        while let Some(found) = self.first(&args) {
            args = match found.status {
                FlagStatus::Zookeeper(_) if !has_option(&args, BOOTSTRAP) => {
                    let brokers = find_brokers(found.value).map_err(|error| format!(
                        "Cannot find the brokers through ZooKeeper at {}: {error}. Set zookeeper.listener on the brokers, or use instead:{}",
                        found.value,
                        self.suggestion(&found)
                    ))?;
                    found.replaced_by(BOOTSTRAP, &brokers)
                }
                FlagStatus::Renamed(new) if !has_option(&args, new) => {
                    print_note(format!("--{} was removed from Kafka; using --{new}.", found.name));
                    found.replaced_by(new, found.value)
                }
                _ => {
                    print_note(format!("--{} was removed from Kafka; ignoring it.", found.name));
                    found.removed()
                }
            };
        }
        Ok(args)
    }

    /// Returns a command line without ZooKeeper and other removed options, as a paragraph.
    fn suggestion(&self, zookeeper: &Found<'_>) -> String {
        let mut args = zookeeper.replaced_by(BOOTSTRAP, &at_broker_port(zookeeper.value));
        while let Some(found) = self.first(&args) {
            args = match found.status {
                FlagStatus::Renamed(new) if !has_option(&args, new) => {
                    found.replaced_by(new, found.value)
                }
                _ => found.removed(),
            };
        }
        let args: Vec<String> = args.iter().map(|word| shell_word(word)).collect();
        format!("\n\n    {}.sh {}\n", self.script, args.join(" "))
    }

    fn first<'a>(&self, args: &'a [String]) -> Option<Found<'a>> {
        (0..args.len()).find_map(|at| self.found(&args[..at], &args[at], &args[at + 1..]))
    }

    fn found<'a>(
        &self,
        before: &'a [String],
        word: &'a str,
        after: &'a [String],
    ) -> Option<Found<'a>> {
        let (name, attached) = option(word)?;
        let &(name, status) = REMOVED.iter().find(|(removed, status)| {
            *removed == name && self.applies(*status) && !(self.supports)(name)
        })?;
        let (value, after) = match (status, attached) {
            (FlagStatus::IgnoredFlag(_), _) => ("", after),
            (_, Some(value)) => (value, after),
            (_, None) => after.split_first().map(|(value, after)| (value.as_str(), after))?,
        };
        let value = match status {
            FlagStatus::Zookeeper(prefix) => value.strip_prefix(prefix)?,
            _ => value,
        };
        Some(Found { name, status, value, before, after })
    }

    fn applies(&self, status: FlagStatus) -> bool {
        match status {
            FlagStatus::Renamed(new) => (self.supports)(new),
            FlagStatus::Zookeeper(_) => (self.supports)(BOOTSTRAP),
            FlagStatus::IgnoredFlag(scripts) => scripts.contains(&self.script),
            FlagStatus::IgnoredValue(script) => script == self.script,
        }
    }
}

impl Found<'_> {
    fn replaced_by(&self, name: &str, value: &str) -> Vec<String> {
        [self.before, &[format!("--{name}"), value.to_owned()], self.after].concat()
    }

    fn removed(&self) -> Vec<String> {
        [self.before, self.after].concat()
    }
}

/// Returns the name of the option in `word`, and the value after `=`, if any.
fn option(word: &str) -> Option<(&str, Option<&str>)> {
    let name = word.strip_prefix("--").or_else(|| word.strip_prefix('-'))?;
    Some(name.split_once('=').map_or((name, None), |(name, value)| (name, Some(value))))
}

fn has_option(args: &[String], wanted: &str) -> bool {
    args.iter().filter_map(|word| option(word)).any(|(name, _)| name == wanted)
}

/// Replaces the ports in a list like `zk1:2181,zk2:2181/chroot` with the broker port.
fn at_broker_port(servers: &str) -> String {
    let hosts = servers.split('/').next().unwrap_or_default().split(',');
    let host = |server: &str| match server.rsplit_once(':') {
        Some((host, _)) => host.to_owned(),
        None => server.to_owned(),
    };
    let brokers: Vec<String> =
        hosts.map(|server| format!("{}:{BROKER_PORT}", host(server))).collect();
    brokers.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACLS: Tool<'_> = Tool { script: "kafka-acls", supports: &|name| name == BOOTSTRAP };

    fn args(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn the_suggestion_has_no_removed_option_and_is_quoted() {
        let args =
            args("--authorizer-properties zookeeper.connect=zk:2181/kafka --authorizer A --x a|b");
        let suggestion = ACLS.suggestion(&ACLS.first(&args).expect("a removed option"));
        assert_eq!(suggestion.trim(), "kafka-acls.sh --bootstrap-server zk:9092 --x 'a|b'");
    }

    #[test]
    fn options_that_the_script_never_had_are_kept() {
        let line = args("--whitelist a --threads 1 --authorizer-properties a=b --broker-list");
        assert_eq!(ACLS.modernize(&line), Ok(line));
    }
}
