//! `sapwood topic trim`: deletes the oldest records of topics.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::sync::Arc;

use clap::Args;
use client::admin::{Admin, Isolation, OffsetAt, OffsetBounds};
use client::cluster::ClusterView;
use protocol::acl::Operation;
use protocol::ids::{Offset, TopicPartition};

use super::selection::chosen;
use super::trim_estimate::TrimEstimate;
use super::{Selection, facts, require};
use crate::args::OffsetArg;
use crate::brokers::BrokerArgs;
use crate::clock;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{counted, shortened, size};
use crate::permissions;

/// The prediction if the brokers make none.
const WHOLE_SEGMENTS: &str = "would free only the segments that hold no later records";

/// The arguments of `sapwood topic trim`.
#[derive(Debug, Args)]
pub struct Trim {
    #[command(flatten)]
    topics: Selection,
    /// First record to keep: an offset, end to keep none, -10 for the last ten, @2026-01-31T12:00,
    /// @-1h
    #[arg(short, long, value_name = "WHERE", allow_hyphen_values = true)]
    offset: OffsetArg,
    /// Only these partitions
    #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
    partitions: Vec<i32>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The log start offset of a partition before and after trimming.
pub(super) struct TrimRange {
    pub(super) from: Offset,
    pub(super) to: Offset,
    /// The log end offset.
    pub(super) end: Offset,
}

impl Trim {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        let view = require(admin.cluster(), &topics).await?;
        let wanted = chosen(&view, &topics, &self.partitions)?;
        let mut ranges = self.plan(&admin, &wanted).await?;
        if ranges.is_empty() {
            return Ok(writeln!(out, "there are no records to delete")?);
        }
        let mut outcome = Outcome::default();
        if self.confirm.dry_run {
            let verb = "delete records of";
            let permitted = permissions::permitted_topics(
                &admin,
                Operation::Delete,
                verb,
                &topics,
                &mut outcome,
            );
            let permitted = BTreeSet::from_iter(permitted.await?);
            ranges.retain(|partition, _| permitted.contains(&partition.topic));
            if ranges.is_empty() {
                return outcome.done();
            }
        }
        let estimate = TrimEstimate::of(
            &admin,
            &view,
            ranges.iter().map(|(partition, range)| (partition, range.to)),
        )
        .await;
        let prediction = estimate.as_ref().map_or(WHOLE_SEGMENTS.into(), TrimEstimate::prediction);
        if self.confirm.dry_run {
            for (partition, range) in &ranges {
                writeln!(out, "would trim {partition} from {} to {}", range.from, range.to)?;
            }
            let loss = loss(&admin, &view, &ranges).await;
            writeln!(out, "would delete {loss}\n{prediction}")?;
            return outcome.done();
        }
        if self.confirm.asks() {
            let loss = loss(&admin, &view, &ranges).await;
            self.confirm.ask(&self.brokers, &format!("this {prediction}. Delete {loss}?"))?;
        }
        let before =
            ranges.iter().map(|(partition, range)| (partition.clone(), Some(range.to))).collect();
        let mut done = BTreeSet::new();
        for (partition, trimmed) in admin.delete_records(&before).await? {
            if let Some(start) = outcome.record(trimmed) {
                writeln!(out, "{partition} now starts at {start}")?;
                done.insert(partition);
            }
        }
        out.flush()?;
        if let Some(estimate) = estimate
            && let Some(freed) = estimate.outcome(&admin, &done).await
        {
            writeln!(out, "{freed}")?;
        }
        outcome.done()
    }

    /// Returns the records to delete, by partition. Leaves out partitions that already start at or
    /// after the requested offset.
    async fn plan(
        &self,
        admin: &Admin,
        wanted: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, TrimRange>, Failure> {
        let offset_bounds = admin.offset_bounds(wanted).await?;
        let times = match self.offset.timestamp() {
            Some(time) => {
                clock::print_understood(time);
                let at = wanted
                    .iter()
                    .map(|partition| (partition.clone(), OffsetAt::Timestamp(time)))
                    .collect();
                admin.list_offsets(&at, Isolation::ReadUncommitted).await?
            }
            None => BTreeMap::new(),
        };
        let mut ranges = BTreeMap::new();
        for (partition, bounds) in offset_bounds {
            let OffsetBounds { start: Some(from), end: Some(end) } = bounds else {
                return Err(Failure::failed(format!("cannot trim {partition}"))
                    .because("it has no leader at the moment")
                    .advise("`sapwood cluster health` shows what is wrong"));
            };
            let to = match times.get(&partition) {
                // No record has this timestamp or a later one, so delete everything.
                Some(listed) => listed.clone()?.offset.unwrap_or(end),
                None => self.offset.offset(from, end).unwrap_or(from),
            };
            if to > end {
                return Err(Failure::usage(format!(
                    "cannot trim {partition} to {to}: its end offset is {end}"
                ))
                .advise("`-o end` deletes all records"));
            }
            if to > from {
                ranges.insert(partition, TrimRange { from, to, end });
            }
        }
        Ok(ranges)
    }
}

/// Describes the records that the ranges contain. The size assumes that the records of a partition
/// are equally large.
pub(super) async fn loss(
    admin: &Admin,
    view: &ClusterView,
    ranges: &BTreeMap<TopicPartition, TrimRange>,
) -> String {
    let names = BTreeSet::from_iter(ranges.keys().map(|partition| &partition.topic));
    let topics =
        Vec::from_iter(names.iter().filter_map(|name| view.topics.get(*name)).map(Arc::as_ref));
    let sizes = facts::sizes_with_remote(admin, &topics).await;
    let offsets = |range: &TrimRange| range.to.get() - range.from.get();
    let fraction =
        |range: &TrimRange| offsets(range) as f64 / (range.end.get() - range.from.get()) as f64;
    let bytes: f64 = ranges
        .iter()
        .filter_map(|(partition, range)| Some(*sizes.get(partition)? as f64 * fraction(range)))
        .sum();
    let bytes =
        if sizes.is_empty() { String::new() } else { format!(" (about {})", size(bytes as u64)) };
    let committed = facts::committed(admin).await;
    let behind = committed
        .iter()
        .filter(|(_, partition, at)| ranges.get(partition).is_some_and(|range| *at < range.to));
    let groups = facts::affected(behind.map(|(group, ..)| group), "would miss some");
    let records =
        counted(usize::try_from(ranges.values().map(offsets).sum::<i64>()).unwrap_or(0), "record");
    let topics = shortened(names.iter().map(|name| format!("\"{name}\"")).collect()).join(", ");
    format!("up to {records}{bytes} in {} of {topics}{groups}", counted(ranges.len(), "partition"))
}
