//! `sapwood cluster apply`: changes a cluster until it matches a file.

use std::io::Write;

use clap::Args;

use super::diff::{Comparison, Diff};
use super::executor::Executor;
use super::step::{self, Step};
use crate::commands::topic::delete;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::counted;
use crate::terminal::print_note;

/// The arguments of `sapwood cluster apply`.
#[derive(Debug, Args)]
pub struct Apply {
    /// Also set the passwords of existing users, and secret settings that already have a value
    #[arg(long)]
    update_passwords: bool,
    /// Change ACLs and users even if that may lock out the user who runs this command, or the
    /// brokers
    #[arg(long)]
    allow_lockout: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    diff: Diff,
}

/// The maximum number of deleted topics whose sizes and groups are shown before the confirmation
/// prompt.
const DESCRIBED_MAX: usize = 20;

impl Apply {
    pub(crate) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let Comparison { admin, caller, current, steps } =
            self.diff.compare(self.update_passwords, out).await?;
        if steps.is_empty() {
            print_note("there is nothing to change");
            return Ok(());
        }
        let unchanged = |failure: Failure| failure.context("nothing was changed");
        let executor = Executor::validate(&admin, &steps).await.map_err(unchanged)?;
        if !self.allow_lockout {
            caller.check_users(&steps).map_err(unchanged)?;
            caller.check_acls(&current.acls.unwrap_or_default(), &steps).map_err(unchanged)?;
        }
        let losses = losses(&steps);
        if !losses.is_empty() && !caller.knows_audit_topic() {
            print_note(
                "warning: audit.log.topic is hidden, so that topic is only kept if keep_topics lists it",
            );
        }
        let changes = counted(step::count(&steps), "change");
        if self.confirm.dry_run {
            print_note(format!("{changes} would be made"));
            return Ok(());
        }
        if self.confirm.asks() {
            for step in &steps {
                if let Step::DeleteTopics(topics) = step {
                    let described =
                        delete::losses(&admin, &topics[..topics.len().min(DESCRIBED_MAX)]).await;
                    for loss in described.into_iter().flatten() {
                        print_note(format!("this deletes {loss}"));
                    }
                }
            }
        }
        let remote = match step::remote_losses(&steps).count() {
            0 => String::new(),
            count => format!(", and lose the remote records of {}", counted(count, "topic")),
        };
        self.confirm.ask(&self.diff.brokers, &format!("make {changes}{losses}{remote}?"))?;
        for (at, step) in steps.iter().enumerate() {
            executor.execute(step).await.map_err(|failure| {
                let done = step::count(&steps[..at]);
                failure.context(format!(
                    "stopped after {done} of {changes}; applying the file again makes the rest"
                ))
            })?;
        }
        print_note(format!("made {changes}"));
        if steps.iter().any(|step| matches!(step, Step::Partitions { .. })) {
            print_note(
                "in topics that grew, a key may now map to a different partition than before",
            );
        }
        if steps.iter().any(|step| matches!(step, Step::Replicas { .. })) {
            print_note("replicas may still be moving; `sapwood topic describe` shows the ISR");
        }
        Ok(())
    }
}

/// Returns the part of the confirmation prompt that warns about deleted topics, if there are any.
fn losses(steps: &[Step]) -> String {
    let deleted =
        |step: &Step| if let Step::DeleteTopics(topics) = step { topics.len() } else { 0 };
    match steps.iter().map(deleted).sum() {
        0 => String::new(),
        count => format!(", and lose all records of {}", counted(count, "topic")),
    }
}
