//! `sapwood server config`: explains and lists configuration keys.

mod explain;
pub(super) mod labels;
mod list;

use std::process::ExitCode;

/// The commands about configuration keys.
#[derive(Debug, clap::Subcommand)]
pub enum ConfigCommand {
    /// Explain keys: their meaning, type, unit, range and default, how to change them, and whether
    /// the broker supports them
    Explain(explain::Explain),
    /// List the configuration keys of brokers, topics, groups and client metrics
    #[command(visible_alias = "ls")]
    List(list::List),
}

impl ConfigCommand {
    /// Runs `sapwood server config …`.
    pub fn run(&self) -> ExitCode {
        cli::perform(async |out| match self {
            Self::Explain(explain) => explain.print(out),
            Self::List(list) => list.print(out),
        })
    }
}
