//! `sapwood cluster backups`: lists and claims the backups in the object store.

use std::collections::BTreeSet;
use std::io::Write;

use clap::{Args, Subcommand};
use jiff::SignedDuration;
use protocol::extension::{ClaimBackups, ListBackups};

use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, counted};

/// The arguments. Without a subcommand, it lists the backups.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Backups {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    list: List,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the backups, oldest first (the default)
    List(List),
    /// Take over the backups of a cluster that is gone, or begin again in an emptied store
    Claim(Claim),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

#[derive(Debug, Args)]
struct Claim {
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("backup"),
    Column::text("cluster"),
    Column::number("age_ms").essential(),
    Column::number("size_bytes"),
    Column::text("kind").essential(),
    Column::text("origin").essential(),
];

impl Backups {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self.action.unwrap_or(Action::List(self.list)) {
            Action::List(list) => list.run(out).await,
            Action::Claim(claim) => claim.run(out).await,
        }
    }
}

impl List {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut listing = Listing::new(COLUMNS);
        for backup in admin.ask_any(&ListBackups {}, "list the backups").await? {
            let origin = if backup.is_own { "own" } else { "foreign" };
            let kind = match (backup.is_empty, backup.is_consistent) {
                (true, _) => "empty",
                (false, true) => "consistent",
                (false, false) => "inconsistent",
            };
            listing.row([
                backup.key.into(),
                backup.cluster_id.into(),
                Cell::span(Some(backup.age_ms)),
                Cell::bytes(Some(backup.bytes)),
                kind.into(),
                origin.into(),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}

impl Claim {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        // A store that looks empty to only some brokers is not the right one.
        let listed = admin.ask_all(&ListBackups {}, "list the backups").await?;
        if let Some(error) = listed.error {
            return Err(error.into());
        }
        let begins_again = listed.items.is_empty();
        let (mut keys, mut clusters) = (BTreeSet::new(), BTreeSet::new());
        let mut age_ms = i64::MAX;
        for (_, backup) in listed.items {
            if !backup.is_own {
                age_ms = age_ms.min(backup.age_ms);
                keys.insert(backup.key);
                clusters.insert(backup.cluster_id);
            }
        }
        let (what, consequence) = if begins_again {
            (
                "the empty store".to_owned(),
                "Records that this cluster has uploaded elsewhere are not uploaded again, and those that no broker has stay missing"
                    .to_owned(),
            )
        } else if keys.is_empty() {
            return Ok(writeln!(out, "there are no foreign backups")?);
        } else {
            let age = SignedDuration::from_secs(age_ms.max(0) / 1_000);
            let clusters = Vec::from_iter(clusters).join(" and ");
            (
                format!("{} of cluster {clusters}", counted(keys.len(), "backup")),
                format!(
                    "The newest is {age:#} old. That cluster must be gone for good: its records are deleted once these backups expire, \
                     unless this cluster has them too"
                ),
            )
        };
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would claim {what}")?);
        }
        self.confirm.ask(&self.brokers, &format!("claim {what}? {consequence}"))?;
        let request = ClaimBackups { keys: keys.into_iter().collect(), begins_again };
        admin.ask_any(&request, "claim the backups").await?;
        Ok(writeln!(out, "claimed {what}")?)
    }
}
