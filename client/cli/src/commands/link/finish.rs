//! `sapwood link finish`: ends a link.

use std::io::Write;

use clap::Args;
use client::admin::{Admin, LinkAction, LinkChange};

use super::require_link;
use super::switch::{reason, submit};
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;

/// The arguments of `sapwood link finish`.
#[derive(Debug, Args)]
pub struct Finish {
    /// Name of the link
    #[arg(value_name = "LINK")]
    name: String,
    /// Finish even if records or offsets are left at the source; lists what is lost
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Finish {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let name = &self.name;
        require_link(&admin, name).await?;
        // Do not ask the user to confirm a change that the broker would reject.
        let expected = self.submit(&admin, true).await?;
        expected.iter().try_for_each(|loss| writeln!(out, "lost: {loss}"))?;
        let consequence = if expected.is_empty() {
            "nothing will watch the source any more"
        } else {
            "the losses above cannot be undone"
        };
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would finish link \"{name}\": {consequence}")?);
        }
        out.flush()?;
        self.confirm.ask(&self.brokers, &format!("{consequence}; finish link \"{name}\"?"))?;
        let mut losses = self.submit(&admin, false).await?;
        losses.retain(|loss| !expected.contains(loss));
        losses.iter().try_for_each(|loss| writeln!(out, "lost in the end: {loss}"))?;
        Ok(writeln!(out, "finished link \"{name}\"")?)
    }

    /// Returns the losses that `--force` accepts.
    async fn submit(&self, admin: &Admin, dry_run: bool) -> Result<Vec<String>, Failure> {
        let link = self.name.clone();
        let action = LinkAction::Finish;
        let force = self.force;
        let checks =
            submit(admin, LinkChange { link, action, dry_run, force, fence: false }).await?;
        let failed: Vec<String> = checks.iter().filter(|check| !check.passed).map(reason).collect();
        if !failed.is_empty() {
            return Err(Failure::failed(format!("cannot finish link \"{}\"", self.name))
                .because(failed.join("\n       "))
                .advise(
                    "remove the cause, or add `--force --dry-run` to list what would be lost",
                ));
        }
        Ok(checks.into_iter().filter(|check| check.is_forced).map(|check| check.text).collect())
    }
}
