//! The checks of Kafka's `CommandLineUtils` for required options and invalid combinations.

use super::{HELP, Opt, Parsed, VERSION};
use crate::kafka_scripts::Stop;

impl Parsed {
    /// Stops with `message` and the help page if there are no arguments or `--help` is given. Also
    /// stops for `--version`.
    pub fn help_or_version(&self, message: &str) -> Result<(), Stop> {
        if self.arg_count == 0 || self.has(HELP) {
            return Err(Stop::Usage(message.into()));
        }
        if self.has(VERSION) { Err(Stop::Version) } else { Ok(()) }
    }

    /// Stops if one of these options is missing.
    pub fn require(&self, options: &[Opt]) -> Result<(), Stop> {
        match options.iter().find(|option| !self.has(**option)) {
            None => Ok(()),
            Some(missing) => {
                Err(Stop::Usage(format!("Missing required argument \"[{}]\"", missing.name)))
            }
        }
    }

    /// Stops if `used` is combined with one of the options in `others`.
    pub fn forbid(&self, used: Opt, others: &[Opt]) -> Result<(), Stop> {
        if !self.has(used) {
            return Ok(());
        }
        match others.iter().find(|other| self.has(**other)) {
            None => Ok(()),
            Some(other) => Err(Stop::Usage(format!(
                "Option \"[{}]\" can't be used with option \"[{}]\"",
                used.name, other.name
            ))),
        }
    }

    /// Stops unless exactly one of these options is given.
    pub fn one_of(&self, options: &[Opt]) -> Result<(), Stop> {
        if self.count(options) == 1 {
            return Ok(());
        }
        let names: Vec<String> =
            options.iter().map(|option| format!("[{}]", option.name)).collect();
        let names = names.join(", ");
        Err(Stop::Usage(format!("Exactly one of the following arguments is required: {names}")))
    }

    /// Returns the number of these options that are given.
    pub fn count(&self, options: &[Opt]) -> usize {
        options.iter().filter(|option| self.has(**option)).count()
    }
}
