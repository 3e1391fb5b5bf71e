//! `sapwood topic trim`: deletes the oldest records of topics.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use client::admin::{Admin, Extent, Isolation, OffsetAt};
use protocol::ids::{Offset, TopicPartition};

use super::selection::chosen;
use super::{Selection, require};
use crate::args::OffsetArg;
use crate::brokers::BrokerArgs;
use crate::confirm::ConfirmArgs;
use crate::failure::{Failure, Outcome};
use crate::output::counted;

/// The arguments.
#[derive(Debug, Args)]
pub struct Trim {
    #[command(flatten)]
    topics: Selection,
    /// First record to keep: an offset, end to keep none, -10 for the last ten, @2026-01-31T12:00, @-1h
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
struct Cut {
    from: Offset,
    to: Offset,
}

impl Trim {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        let view = require(admin.cluster(), &topics).await?;
        let wanted = chosen(&view, &topics, &self.partitions)?;
        let cuts = self.plan(&admin, &wanted).await?;
        if cuts.is_empty() {
            return Ok(writeln!(out, "there are no records to delete")?);
        }
        if self.confirm.dry_run {
            for (of, cut) in &cuts {
                writeln!(out, "would trim {of} from {} to {}", cut.from, cut.to)?;
            }
            return Ok(());
        }
        let offsets: i64 = cuts.values().map(|cut| cut.to.get() - cut.from.get()).sum();
        let records = counted(usize::try_from(offsets).unwrap_or(0), "record");
        let partitions = counted(cuts.len(), "partition");
        self.confirm.ask(&format!("delete up to {records} in {partitions}?"))?;
        let before = cuts.iter().map(|(of, cut)| (of.clone(), Some(cut.to))).collect();
        let mut outcome = Outcome::default();
        for (of, trimmed) in admin.delete_records(&before).await? {
            if let Some(start) = outcome.note(trimmed) {
                writeln!(out, "{of} now starts at {start}")?;
            }
        }
        outcome.done()
    }

    /// Returns the records to delete, by partition. Leaves out partitions that already start at or after the requested offset.
    async fn plan(
        &self,
        admin: &Admin,
        wanted: &[TopicPartition],
    ) -> Result<BTreeMap<TopicPartition, Cut>, Failure> {
        let extents = admin.extents(wanted).await?;
        let times = match self.offset.timestamp() {
            Some(time) => {
                let at = wanted.iter().map(|of| (of.clone(), OffsetAt::Timestamp(time))).collect();
                admin.list_offsets(&at, Isolation::ReadUncommitted).await?
            }
            None => BTreeMap::new(),
        };
        let mut cuts = BTreeMap::new();
        for (of, extent) in extents {
            let Extent { start: Some(from), end: Some(end) } = extent else {
                return Err(Failure::failed(format!("cannot trim {of}"))
                    .because("it has no leader at the moment")
                    .advise("`sapwood cluster health` shows what is wrong"));
            };
            let to = match times.get(&of) {
                // No record has this timestamp or a later one, so delete everything.
                Some(listed) => listed.clone()?.offset.unwrap_or(end),
                None => self.offset.offset(from, end).unwrap_or(from),
            };
            if to > end {
                return Err(Failure::usage(format!(
                    "cannot trim {of} to {to}: its end offset is {end}"
                ))
                .advise("`-o end` deletes all records"));
            }
            if to > from {
                cuts.insert(of, Cut { from, to });
            }
        }
        Ok(cuts)
    }
}
