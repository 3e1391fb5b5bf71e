//! `sapwood group seek`: changes the committed offsets of a group, or the start offsets of a share
//! group.
//!
//! Without `--execute`, it only shows the new offsets. The group must not have members, since they
//! would continue at their own positions and overwrite the offsets.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;

use clap::{ArgGroup, Args};
use client::admin::{Admin, CommittedOffset, GroupOffsets};
use client::error::Kind;
use protocol::ErrorCode;
use protocol::acl::Operation;
use protocol::ids::{Offset, TopicPartition};

use super::plan::{Move, Target, plan, read_file};
use crate::args::{OffsetArg, PartitionsArg};
use crate::brokers::BrokerArgs;
use crate::commands::topic::require;
use crate::complete;
use crate::failure::Failure;
use crate::output::{Column, Listing, OutputArgs, counted};
use crate::permissions;
use crate::terminal::print_note;

/// The arguments of `sapwood group seek`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("target").required(true).args(["to", "shift", "to_group", "to_file"]))]
pub struct Seek {
    /// Id of the group
    #[arg(add = complete::groups())]
    group: String,
    /// New position: start, end, an offset, -10 for ten before the end, +10 for ten after the
    /// start, @2026-01-31T12:00, @-1h
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true)]
    to: Option<OffsetArg>,
    /// Number of records to move forward, or backward if negative
    #[arg(long, value_name = "RECORDS", allow_hyphen_values = true)]
    shift: Option<i64>,
    /// Use the offsets of this group
    #[arg(long, value_name = "GROUP", add = complete::groups())]
    to_group: Option<String>,
    /// Use the offsets in this file, with lines of topic,partition,offset as written by
    /// kafka-consumer-groups.sh --export
    #[arg(long, value_name = "FILE")]
    to_file: Option<PathBuf>,
    /// Only these topics, or single partitions as TOPIC:N [default: all that the group has offsets
    /// for]
    #[arg(short, long, value_name = "TOPIC[:N],…", value_delimiter = ',')]
    topics: Vec<PartitionsArg>,
    /// If the group does not exist, create a share group instead of a consumer group
    #[arg(long)]
    share: bool,
    /// Apply the changes instead of only showing them
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
    /// Only show what would happen, which is the default
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition"),
    Column::number("prior_offset"),
    Column::number("new_offset"),
    Column::prose("note"),
];

impl Seek {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let is_share = self.check_inactive(&admin).await?;
        let prior = match admin.positions(&self.group, is_share).await {
            Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => GroupOffsets::new(),
            prior => prior?,
        };
        let target = self.target(&admin).await?;
        let wanted = self.wanted(&admin, &prior, &target).await?;
        let moves = plan(&admin, &wanted, &prior, &target).await?;
        if self.execute {
            let new = |m: &Move| (m.partition.clone(), CommittedOffset::at(m.to));
            admin.set_positions(&self.group, is_share, &moves.iter().map(new).collect()).await?;
        }
        self.output.print(out, &listing(&moves))?;
        if !self.execute {
            permissions::require_on_group(&admin, Operation::Read, "move", &self.group).await?;
            let topics = wanted.iter().map(|partition| partition.topic.clone()).collect();
            permissions::require_on_topics(&admin, Operation::Read, "commit offsets of", topics)
                .await?;
            print_note(format!(
                "nothing was changed; use --execute to move group \"{}\"",
                self.group
            ));
        }
        Ok(())
    }

    /// Checks that the group has no members, and returns whether it is a share group. An unknown
    /// group is accepted if topics are given, since the change creates it.
    async fn check_inactive(&self, admin: &Admin) -> Result<bool, Failure> {
        let cannot = || Failure::failed(format!("cannot move group \"{}\"", self.group));
        match admin.describe_any_group(&self.group).await {
            Ok(group) if !group.members.is_empty() => {
                let members = counted(group.members.len(), "member");
                Err(cannot()
                    .because(format!("it has {members}, which would overwrite the new offsets"))
                    .advise("stop its consumers first"))
            }
            Ok(group) if self.share && !group.is_share() => Err(cannot()
                .because(format!("it is a {} group", group.group_type.name()))
                .advise("leave out --share")),
            Ok(group) => Ok(group.is_share()),
            Err(error) if error.kind() == Kind::NotFound && !self.topics.is_empty() => {
                Ok(self.share)
            }
            Err(error) => Err(super::with_nearest(admin, &self.group, error).await),
        }
    }

    async fn target(&self, admin: &Admin) -> Result<Target, Failure> {
        if let Some(group) = &self.to_group {
            let is_share =
                admin.describe_any_group(group).await.is_ok_and(|group| group.is_share());
            let source_offsets = offsets(&admin.positions(group, is_share).await?);
            if source_offsets.is_empty() {
                return Err(Failure::missing(format!("group \"{group}\" has no offsets")));
            }
            return Ok(Target::Offsets(source_offsets));
        }
        if let Some(path) = &self.to_file {
            return read_file(path).map(Target::Offsets);
        }
        match (self.to, self.shift) {
            (Some(begin), _) => Ok(Target::To(begin)),
            (None, shift) => Ok(Target::Shift(shift.unwrap_or(0))),
        }
    }

    /// Returns the partitions to change. These are the partitions selected by `--topics`, if it is
    /// given. Otherwise, they are the partitions that `--to-group` or `--to-file` provides offsets
    /// for, or else those for which the group has offsets.
    async fn wanted(
        &self,
        admin: &Admin,
        prior: &GroupOffsets,
        target: &Target,
    ) -> Result<Vec<TopicPartition>, Failure> {
        if self.topics.is_empty() {
            let known = match target {
                Target::Offsets(offsets) => offsets.keys().cloned().collect(),
                Target::To(_) | Target::Shift(_) => prior.keys().cloned().collect::<Vec<_>>(),
            };
            if known.is_empty() {
                return Err(Failure::missing(format!("group \"{}\" has no offsets", self.group))
                    .because("it has committed none in the topics that you may describe")
                    .advise("select topics with --topics"));
            }
            return Ok(known);
        }
        let names = Vec::from_iter(self.topics.iter().map(|argument| argument.topic().clone()));
        let view = require(admin.cluster(), &names).await?;
        let mut wanted = Vec::new();
        for argument in &self.topics {
            let partitions =
                view.topics.get(argument.topic()).map(|topic| topic.topic_partitions());
            let before = wanted.len();
            wanted.extend(
                partitions.into_iter().flatten().filter(|partition| argument.covers(partition)),
            );
            if wanted.len() == before {
                let what = format!("topic or partition \"{}\" does not exist", argument.shown());
                return Err(Failure::missing(what).advise("`sapwood topic list` lists the topics"));
            }
        }
        Ok(wanted)
    }
}

fn offsets(committed: &GroupOffsets) -> BTreeMap<TopicPartition, Offset> {
    let offset = |committed: &Option<CommittedOffset>| committed.as_ref().map(|at| at.offset);
    committed.iter().filter_map(|(partition, at)| Some((partition.clone(), offset(at)?))).collect()
}

fn listing(moves: &[Move]) -> Listing {
    let mut listing = Listing::new(COLUMNS).unabridged();
    for m in moves {
        listing.row([
            (&m.partition.topic).into(),
            m.partition.partition.into(),
            m.from.into(),
            m.to.into(),
            m.note.into(),
        ]);
    }
    listing
}
