//! `sapwood cluster export`: prints the state of a cluster as a file.

use std::io::Write;

use clap::{Args, ValueEnum};

use super::state::{Section, State};
use super::{fetch, write};
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output;

/// The arguments of `sapwood cluster export`.
#[derive(Debug, Args)]
pub struct Export {
    /// Only these sections [default: all]
    #[arg(long, value_name = "SECTION,…", value_delimiter = ',', value_enum)]
    only: Vec<Section>,
    /// Output format
    #[arg(short, long, visible_alias = "format", value_enum, default_value_t = Format::Yaml)]
    output: Format,
    #[command(flatten)]
    brokers: BrokerArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Format {
    Yaml,
    Json,
}

impl Export {
    pub(crate) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let sections = if self.only.is_empty() { Section::value_variants() } else { &self.only };
        let state = fetch::state(&self.brokers.admin()?, sections, &State::default()).await?;
        let document = write::document(&state);
        match self.output {
            Format::Yaml => Ok(output::yaml(out, &document)?),
            Format::Json => Ok(output::json(out, &document)?),
        }
    }
}
