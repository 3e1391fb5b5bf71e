//! `sapwood schema …`

mod check;
mod config;
mod delete;
mod diff;
pub(super) mod endpoint;
mod file;
mod get;
mod import;
mod list;
mod reasons;
mod register;
mod setting;
mod stored;
pub(super) mod subject;

use std::io::Write;

use clap::Subcommand;

use crate::failure::Failure;

/// Manage schemas.
#[derive(Debug, Subcommand)]
pub enum Schema {
    /// List subjects and their versions
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Print a schema
    Get(get::Get),
    /// Register a schema as the next version of a subject
    Register(register::Register),
    /// Check whether a subject would accept a schema, or check the registry itself
    Check(check::Check),
    /// Show the difference between two versions
    Diff(diff::Diff),
    /// Show or set the compatibility level and the mode
    Config(config::Config),
    /// Delete subjects or versions
    #[command(visible_alias = "rm")]
    Delete(delete::Delete),
    /// Copy a running registry, with the same ids and versions
    Import(import::Import),
}

impl Schema {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::List(list) => list.run(out).await,
            Self::Get(get) => get.run(out).await,
            Self::Register(register) => register.run(out).await,
            Self::Check(check) => check.run(out).await,
            Self::Diff(diff) => diff.run(out).await,
            Self::Config(config) => config.run(out).await,
            Self::Delete(delete) => delete.run(out).await,
            Self::Import(import) => import.run(out).await,
        }
    }
}
