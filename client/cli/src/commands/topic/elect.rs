//! `sapwood topic elect`: elects the preferred leaders, or runs an unclean election for partitions
//! without a live in-sync replica.

use std::io::Write;

use clap::Args;
use client::admin::Election;
use client::health::Replicas;
use protocol::ErrorCode;
use protocol::acl::Operation;

use super::candidates::list;
use super::selection::chosen;
use super::{Selection, require};
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{counted, table};
use crate::permissions;

/// The arguments of `sapwood topic elect`.
#[derive(Debug, Args)]
pub struct Elect {
    #[command(flatten)]
    topics: Selection,
    /// Only these partitions
    #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// For partitions without a leader, elect one even if it lacks records, which are then
    /// permanently lost
    #[arg(long)]
    unclean: bool,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Elect {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        let view = require(admin.cluster(), &topics).await?;
        let mut wanted = chosen(&view, &topics, &self.partitions)?;
        wanted.retain(|partition| {
            view.partition(partition).map(Replicas::of).is_some_and(|replicas| {
                if self.unclean {
                    replicas.is_offline(|_| false)
                } else {
                    !replicas.has_preferred_leader()
                }
            })
        });
        if wanted.is_empty() {
            let reason = if self.unclean {
                "all partitions have a leader"
            } else {
                "all partitions have their preferred leader"
            };
            return Ok(writeln!(out, "nothing to do: {reason}")?);
        }
        if self.unclean {
            let candidates = list(&admin, &view, &wanted).await;
            table(out, &candidates)?;
        }
        if self.confirm.dry_run {
            permissions::require_on_cluster(&admin, Operation::Alter, "elect leaders").await?;
            for partition in &wanted {
                writeln!(out, "would elect a leader for {partition}")?;
            }
            return Ok(());
        }
        if self.unclean {
            let partitions = counted(wanted.len(), "partition");
            self.confirm.ask(
                &self.brokers,
                &format!(
                    "elect leaders for {partitions}, and lose any records they have not replicated?"
                ),
            )?;
        }
        let election = if self.unclean { Election::Unclean } else { Election::Preferred };
        let mut outcome = Outcome::default();
        for (partition, elected) in admin.elect_leaders(election, Some(&wanted)).await? {
            match elected {
                // A leader was elected in the meantime.
                Err(error) if error.code() == Some(ErrorCode::ElectionNotNeeded) => {}
                Err(error) if Election::is_pending(&error) => writeln!(
                    out,
                    "{partition} gets its leader when the preferred replica has caught up, and share groups have finished the records that they hold"
                )?,
                Err(error) => outcome.failed(error.into()),
                Ok(()) => writeln!(out, "elected a leader for {partition}")?,
            }
        }
        outcome.done()
    }
}
