//! `sapwood link update`: changes the definition of a link.

use std::io::Write;

use clap::Args;
use client::admin::LinkSpec;

use super::definition::Definition;
use super::require_link;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;

/// The arguments of `sapwood link update`.
#[derive(Debug, Args)]
pub struct Update {
    /// Name of the link
    #[arg(value_name = "LINK")]
    name: String,
    /// Reset omitted options to their defaults, instead of keeping them
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    definition: Definition,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Update {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut spec = require_link(&admin, &self.name).await?.spec;
        if self.replace {
            spec = LinkSpec { name: spec.name, ..LinkSpec::default() };
        }
        admin.update_link(self.definition.applied_to(spec)?).await?;
        Ok(writeln!(out, "updated link \"{}\"", self.name)?)
    }
}
