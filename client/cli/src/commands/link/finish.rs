//! `sapwood link finish`: ends a link.

use std::io::Write;

use clap::Args;
use client::admin::{LinkAction, LinkChange};

use super::change::submit;
use super::require_link;
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::counted;

/// The arguments.
#[derive(Debug, Args)]
pub struct Finish {
    /// Name of the link
    #[arg(value_name = "LINK")]
    name: String,
    /// Finish even if topics have not been switched; they keep only the records copied so far
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Finish {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let (admin, name) = (self.brokers.admin()?, &self.name);
        let link = require_link(&admin, name).await?;
        let finish = async |dry_run: bool| -> Result<(), Failure> {
            let (link, action, force) = (name.clone(), LinkAction::Finish, self.force);
            let change = LinkChange { link, action, dry_run, force, ..LinkChange::default() };
            submit(&admin, change).await.map(drop)
        };
        // Do not ask the user to confirm a change that the broker would reject.
        finish(true).await?;
        let consequence = match link.topics.iter().filter(|topic| topic.state.is_copy()).count() {
            0 => "its topics can no longer switch back".to_owned(),
            copies => {
                format!("{} will get no more records from the source", counted(copies, "topic"))
            }
        };
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would finish link \"{name}\": {consequence}")?);
        }
        self.confirm.ask(&format!("{consequence}; finish link \"{name}\"?"))?;
        finish(false).await?;
        Ok(writeln!(out, "finished link \"{name}\"")?)
    }
}
