//! `sapwood schema config`: shows and sets the compatibility level and the mode.

use std::io::Write;

use clap::Args;
use schemas::RegistryError;

use super::endpoint::{Endpoint, RegistryArgs};
use super::setting::Setting;
use crate::complete;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs};

const LEVELS: [&str; 7] = [
    "BACKWARD",
    "BACKWARD_TRANSITIVE",
    "FORWARD",
    "FORWARD_TRANSITIVE",
    "FULL",
    "FULL_TRANSITIVE",
    "NONE",
];
const MODES: [&str; 4] = ["READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"];

/// The arguments of `sapwood schema config`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sapwood schema config                                     The global settings
  sapwood schema config orders-value --compatibility FULL   Give a subject its own level
  sapwood schema config orders-value --unset compatibility  Let it inherit the level again")]
pub struct Config {
    /// A subject, or a context such as :.staging: [default: the whole registry]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new(), add = complete::subjects())]
    subject: Option<String>,
    /// Set the compatibility level
    #[arg(long, value_name = "LEVEL", value_parser = LEVELS, ignore_case = true)]
    compatibility: Option<String>,
    /// Set the mode
    #[arg(long, value_name = "MODE", value_parser = MODES, ignore_case = true)]
    mode: Option<String>,
    /// Allow the mode IMPORT although there are schemas
    #[arg(long, requires = "mode")]
    force: bool,
    /// Remove a setting, so that the inherited value applies
    #[arg(long, value_name = "SETTING", value_enum, conflicts_with_all = ["compatibility", "mode"])]
    unset: Option<Setting>,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    registry: RegistryArgs,
}

const COLUMNS: &[Column] = &[Column::text("key"), Column::text("value"), Column::text("source")];

impl Config {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let endpoint = self.registry.endpoint()?;
        self.change(&endpoint).await?;
        let mut listing = Listing::new(COLUMNS);
        for setting in [Setting::Compatibility, Setting::Mode] {
            listing.row(self.row(&endpoint, setting).await?);
        }
        Ok(self.output.print(out, &listing)?)
    }

    async fn change(&self, endpoint: &Endpoint) -> Result<(), RegistryError> {
        let scope = self.subject.as_deref();
        if let Some(setting) = self.unset {
            return setting.unset(endpoint, scope).await;
        }
        let mut changes =
            [(Setting::Mode, &self.mode), (Setting::Compatibility, &self.compatibility)];
        // The level of a read-only subject cannot change.
        if self.mode.as_ref().is_some_and(|mode| mode.to_uppercase().starts_with("READONLY")) {
            changes.reverse();
        }
        for (setting, value) in changes {
            let Some(value) = value else { continue };
            let force = self.force && setting == Setting::Mode;
            setting.write(endpoint, scope, setting.fields(&value.to_uppercase()), force).await?;
        }
        Ok(())
    }

    async fn row(&self, endpoint: &Endpoint, setting: Setting) -> Result<[Cell; 3], RegistryError> {
        let scope = self.subject.as_deref();
        let own = setting.read(endpoint, scope, false).await?;
        let (fields, source) = match own.filter(|own| setting.value(own).is_some()) {
            Some(own) => (Some(own), if scope.is_some() { "own" } else { "global" }),
            None => (setting.read(endpoint, scope, true).await?, "inherited"),
        };
        let value = fields.as_ref().and_then(|fields| setting.value(fields));
        Ok([setting.name().into(), value.into(), source.into()])
    }
}
