//! `sapwood cluster backups`: lists the backups in the object store, and claims or discards those
//! of other clusters.

use std::collections::BTreeSet;
use std::io::Write;

use clap::{Args, Subcommand};
use client::admin::Admin;
use client::warnings::foreign_advice;
use jiff::SignedDuration;
use protocol::acl::Operation;
use protocol::extension::{
    ClaimBackups, DescribeForeignBackups, DescribeUploads, ForeignRecords, InitializeStore,
    ListBackups, ListedBackup,
};

use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, counted, shortened, size};
use crate::permissions;

/// The arguments of `sapwood cluster backups`. Without a subcommand, it lists the backups.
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
    /// After a restore: declare that the old cluster is gone, so that its backups expire like this
    /// cluster's own
    Claim(Change),
    /// Give up the backups of clusters that this one was not restored from, and the records that
    /// only they have
    Discard(Change),
    /// Initialize an empty store, after the objects of the old one were lost
    Init(Change),
}

#[derive(Debug, Args)]
struct List {
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

#[derive(Debug, Args)]
struct Change {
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
            Action::Claim(change) => change.claim(false, out).await,
            Action::Discard(change) => change.claim(true, out).await,
            Action::Init(change) => change.initialize(out).await,
        }
    }
}

impl List {
    async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut listing = Listing::new(COLUMNS);
        for backup in admin.ask_any(&ListBackups {}, "list the backups").await? {
            let origin = if backup.is_own { "own" } else { "foreign" };
            let kind = if backup.is_damaged {
                "damaged"
            } else if backup.is_empty {
                "empty"
            } else if backup.is_consistent {
                "consistent"
            } else {
                "inconsistent"
            };
            listing.row([
                backup.key.into(),
                backup.cluster_id.into(),
                Cell::duration(Some(backup.age_ms)),
                Cell::bytes(Some(backup.bytes)),
                kind.into(),
                origin.into(),
            ]);
        }
        Ok(self.output.print(out, &listing)?)
    }
}

impl Change {
    /// Lets the foreign backups expire. Without `discards`, only if this cluster was restored from
    /// them.
    async fn claim(self, discards: bool, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut keys = BTreeSet::new();
        let mut clusters = BTreeSet::new();
        let mut age_ms = i64::MAX;
        for backup in list_on_all_brokers(&admin).await?.into_iter().filter(|backup| !backup.is_own)
        {
            if backup.is_unrelated && !discards {
                return Err(Failure::failed(format!("this cluster was not restored from {}", backup.key))
                    .because("claim takes over only the backup that was restored, and the earlier ones of its cluster")
                    .advise(foreign_advice(true)));
            }
            age_ms = age_ms.min(backup.age_ms);
            keys.insert(backup.key);
            clusters.insert(backup.cluster_id);
        }
        if keys.is_empty() {
            return Ok(writeln!(out, "there are no foreign backups")?);
        }
        let verb = if discards { "discard" } else { "claim" };
        let what = format!(
            "{} of cluster {}",
            counted(keys.len(), "backup"),
            Vec::from_iter(clusters).join(" and ")
        );
        let loss = describe_loss(
            &admin.ask_any(&DescribeForeignBackups {}, "describe the foreign backups").await?,
        );
        if self.confirm.dry_run {
            return Ok(writeln!(out, "would {verb} {what}\n{loss}")?);
        }
        let age = SignedDuration::from_secs(age_ms.max(0) / 1_000);
        self.confirm.ask(&self.brokers, &format!("{verb} {what}? The newest is {age:#} old. That cluster must be gone permanently: {loss}"))?;
        let request = ClaimBackups { keys: keys.into_iter().collect(), accepts_loss: discards };
        admin.ask_any(&request, &format!("{verb} the backups")).await?;
        Ok(writeln!(out, "{verb}ed {what}\n{loss}")?)
    }

    async fn initialize(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        if !list_on_all_brokers(&admin).await?.is_empty() {
            return Err(Failure::failed("the store already has backups")
                .advise("`sapwood cluster backups` lists them"));
        }
        let mut topics = BTreeSet::new();
        let mut records = 0;
        for (_, uploads) in
            admin.ask_all(&DescribeUploads::default(), "describe the uploads").await?.items
        {
            if uploads.start < uploads.local_start {
                records += uploads.local_start.abs_diff(uploads.start) as usize;
                topics.insert(uploads.topic);
            }
        }
        let mut consequence = "the leaders upload their records again".to_owned();
        if records > 0 {
            let records = counted(records, "record");
            let topics = quoted(topics);
            consequence += &format!(
                "; up to {records} of {topics} are on no leader's disk, and stay missing until you copy their objects from the old store, or a replica that has them returns"
            );
        }
        if self.confirm.dry_run {
            permissions::require_on_cluster(&admin, Operation::Alter, "initialize the store")
                .await?;
            return Ok(writeln!(out, "would initialize the empty store: {consequence}")?);
        }
        self.confirm
            .ask(&self.brokers, &format!("initialize the empty store? Then {consequence}"))?;
        admin.ask_any(&InitializeStore {}, "initialize the store").await?;
        Ok(writeln!(out, "initialized the empty store: {consequence}")?)
    }
}

/// Returns the backups that any broker sees. A store that looks empty to only some of them is not
/// the right one.
async fn list_on_all_brokers(admin: &Admin) -> Result<Vec<ListedBackup>, Failure> {
    let listed = admin.ask_all(&ListBackups {}, "list the backups").await?;
    if let Some(error) = listed.error {
        return Err(error.into());
    }
    Ok(listed.items.into_iter().map(|(_, backup)| backup).collect())
}

fn describe_loss(records: &ForeignRecords) -> String {
    if records.topics.is_empty() {
        return "they have no records that this cluster lacks".to_owned();
    }
    let at_least = if records.is_lower_bound { "more than " } else { "" };
    let bytes = size(records.bytes.unsigned_abs());
    let topics = quoted(records.topics.iter().cloned());
    format!(
        "{at_least}{bytes} of {topics} that this cluster does not use are deleted after remote.backup.keep.ms"
    )
}

fn quoted(topics: impl IntoIterator<Item = String>) -> String {
    shortened(topics.into_iter().map(|topic| format!("{topic:?}")).collect()).join(", ")
}
