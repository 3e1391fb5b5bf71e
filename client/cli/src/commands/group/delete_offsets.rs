//! `sapwood group delete-offsets`: deletes a group's offsets for some topics.

use std::collections::BTreeSet;
use std::io::Write;

use clap::Args;
use client::admin::Admin;
use client::untrusted::command_line;
use protocol::acl::Operation;
use protocol::ids::TopicPartition;

use super::find;
use crate::args::PartitionsArg;
use crate::brokers::BrokerArgs;
use crate::complete;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::counted;
use crate::permissions;

/// The arguments of `sapwood group delete-offsets`.
#[derive(Debug, Args)]
pub struct DeleteOffsets {
    /// Id of the group
    #[arg(add = complete::groups())]
    group: String,
    /// Topics, or single partitions of them as TOPIC:N
    #[arg(
        short,
        long = "topics",
        required = true,
        value_name = "TOPIC[:N],…",
        value_delimiter = ','
    )]
    topics: Vec<PartitionsArg>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl DeleteOffsets {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let is_share = find(&admin, &self.group).await?.is_share();
        let selected = self.selected(&admin, is_share).await?;
        if self.confirm.dry_run {
            let verb = "delete the offsets of";
            permissions::require_on_group(&admin, Operation::Delete, verb, &self.group).await?;
            let topics = selected.iter().map(|partition| partition.topic.clone()).collect();
            permissions::require_on_topics(&admin, Operation::Read, verb, topics).await?;
            for partition in &selected {
                writeln!(out, "would delete the offset of {partition}")?;
            }
            return Ok(());
        }
        let partitions = counted(selected.len(), "partition");
        self.confirm.ask(&self.brokers, &format!("delete the offsets of {partitions}?"))?;
        let mut outcome = Outcome::default();
        if is_share {
            let topics = Vec::from_iter(BTreeSet::from_iter(
                selected.iter().map(|partition| partition.topic.as_str()),
            ));
            for (topic, deleted) in admin.delete_share_offsets(&self.group, &topics).await? {
                if outcome.record(deleted).is_some() {
                    writeln!(out, "deleted the offsets of topic \"{topic}\"")?;
                }
            }
            return outcome.done();
        }
        for (partition, deleted) in admin.delete_offsets(&self.group, &selected).await? {
            if outcome.record(deleted).is_some() {
                writeln!(out, "deleted the offset of {partition}")?;
            }
        }
        outcome.done()
    }

    /// Returns the selected partitions. Fails if the group has no offsets for one of the arguments.
    async fn selected(
        &self,
        admin: &Admin,
        is_share: bool,
    ) -> Result<Vec<TopicPartition>, Failure> {
        let committed = admin.positions(&self.group, is_share).await?;
        for argument in &self.topics {
            if !committed.keys().any(|partition| argument.covers(partition)) {
                let what =
                    format!("group \"{}\" has no offsets for \"{}\"", self.group, argument.topic());
                return Err(Failure::missing(what).advise(format!(
                    "`{}` shows its offsets",
                    command_line("sapwood group describe", &self.group, "")
                )));
            }
        }
        let covered = |partition: &&TopicPartition| {
            self.topics.iter().any(|argument| argument.covers(partition))
        };
        let is_named = |partition: &&TopicPartition| {
            self.topics.iter().any(|argument| *argument.topic() == partition.topic)
        };
        if let Some(kept) =
            committed.keys().filter(is_named).find(|partition| is_share && !covered(partition))
        {
            return Err(Failure::usage(
                "a share group can only delete the offsets of whole topics",
            )
            .advise(format!("use --topics {}", kept.topic)));
        }
        Ok(committed.keys().filter(covered).cloned().collect())
    }
}
