//! `sapwood link create`: starts copying from another cluster.

use std::io::Write;

use clap::Args;
use client::admin::LinkSpec;

use super::definition::Definition;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::terminal::print_note;

/// The arguments of `sapwood link create`.
#[derive(Debug, Args)]
pub struct Create {
    /// Name of the new link
    #[arg(value_name = "LINK")]
    name: String,
    #[command(flatten)]
    definition: Definition,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Create {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let name = &self.name;
        let empty = LinkSpec { name: name.clone(), ..LinkSpec::default() };
        let spec = self.definition.applied_to(empty)?;
        self.brokers.admin()?.create_link(spec).await?;
        writeln!(out, "created link \"{name}\"")?;
        out.flush()?;
        print_note(format!("`sapwood link describe {name} --watch` shows its progress"));
        Ok(())
    }
}
