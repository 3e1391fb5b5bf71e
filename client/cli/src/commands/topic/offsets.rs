//! `sapwood topic offsets`: shows the offsets of partitions.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use client::admin::{Admin, Isolation, ListedOffset, OffsetAt};
use client::error::Error;
use client::time_spec::TimeSpec;
use protocol::ids::{Offset, TopicPartition};

use super::selection::chosen;
use super::{Selection, require};
use crate::brokers::BrokerArgs;
use crate::clock;
use crate::failure::{Failure, Outcome};
use crate::output::{Column, Listing, OutputArgs};

/// The arguments of `sapwood topic offsets`.
#[derive(Debug, Args)]
pub struct Offsets {
    #[command(flatten)]
    topics: Selection,
    /// Offset to show: earliest, latest, max-timestamp, or a time such as @2026-01-31T12:00 or @-1h
    /// [default: earliest and latest]
    #[arg(long, value_name = "WHEN", allow_hyphen_values = true)]
    time: Option<When>,
    /// Show the last stable offset, where read_committed consumers stop, instead of the latest
    /// offset
    #[arg(long)]
    read_committed: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The offset to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum When {
    Earliest,
    Latest,
    MaxTimestamp,
    At(TimeSpec),
}

impl std::str::FromStr for When {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "earliest" | "start" | "-2" => Ok(Self::Earliest),
            "latest" | "end" | "-1" => Ok(Self::Latest),
            "max-timestamp" | "-3" => Ok(Self::MaxTimestamp),
            time => clock::parse(time.strip_prefix('@').unwrap_or(time)).map(Self::At),
        }
    }
}

impl When {
    fn wanted(self) -> OffsetAt {
        match self {
            Self::Earliest => OffsetAt::Start,
            Self::Latest => OffsetAt::End,
            Self::MaxTimestamp => OffsetAt::MaxTimestamp,
            Self::At(time_spec) => OffsetAt::Timestamp(time_spec.timestamp(clock::now())),
        }
    }
}

const BOUNDS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::number("start_offset"),
    Column::number("end_offset").essential(),
];
const ONE: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::number("offset").essential(),
    Column::number("timestamp"),
    Column::number("leader_epoch").wide(),
];

impl Offsets {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        let view = require(admin.cluster(), &topics).await?;
        let partitions = chosen(&view, &topics, &[])?;
        let mut outcome = Outcome::default();
        let listing = match self.time {
            Some(when) => self.one(&admin, &partitions, when.wanted(), &mut outcome).await?,
            None => self.both(&admin, &partitions, &mut outcome).await?,
        };
        self.output.print(out, &listing)?;
        outcome.done()
    }

    async fn list_offsets(
        &self,
        admin: &Admin,
        partitions: &[TopicPartition],
        at: OffsetAt,
    ) -> Result<BTreeMap<TopicPartition, Result<ListedOffset, Error>>, Failure> {
        let isolation =
            if self.read_committed { Isolation::ReadCommitted } else { Isolation::ReadUncommitted };
        let wanted = partitions.iter().map(|partition| (partition.clone(), at)).collect();
        Ok(admin.list_offsets(&wanted, isolation).await?)
    }

    async fn one(
        &self,
        admin: &Admin,
        partitions: &[TopicPartition],
        at: OffsetAt,
        outcome: &mut Outcome,
    ) -> Result<Listing, Failure> {
        let mut listing = Listing::new(ONE);
        for (topic_partition, listed) in self.list_offsets(admin, partitions, at).await? {
            let Some(found) = outcome.record(listed) else { continue };
            listing.row([
                (&topic_partition.topic).into(),
                topic_partition.partition.into(),
                found.offset.into(),
                found.timestamp.map(|timestamp| timestamp.get()).into(),
                found.leader_epoch.into(),
            ]);
        }
        Ok(listing)
    }

    async fn both(
        &self,
        admin: &Admin,
        partitions: &[TopicPartition],
        outcome: &mut Outcome,
    ) -> Result<Listing, Failure> {
        let starts = self.list_offsets(admin, partitions, OffsetAt::Start).await?;
        let mut ends = self.list_offsets(admin, partitions, OffsetAt::End).await?;
        let mut listing = Listing::new(BOUNDS);
        for (topic_partition, start) in starts {
            let end = ends.remove(&topic_partition);
            // If one offset is missing because of an error, the other is probably missing for the
            // same reason.
            let Some(start) = outcome.record(start) else { continue };
            let end: Option<Offset> = end.and_then(|end| end.ok()?.offset);
            listing.row([
                (&topic_partition.topic).into(),
                topic_partition.partition.into(),
                start.offset.into(),
                end.into(),
            ]);
        }
        Ok(listing)
    }
}
