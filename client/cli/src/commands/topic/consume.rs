//! `sapwood topic consume`: reads records and prints them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use client::admin::OffsetBounds;
use client::consumer::{Consumer, ConsumerOptions, Isolation, Record};
use client::offsets::OffsetAt;
use client::record_json;
use client::time_spec::TimeSpec;
use client::untrusted::command_line;
use protocol::ids::{Offset, TopicPartition};

use super::decoding::Decoding;
use super::remaining::{Ends, Group, Remaining, ends};
use super::search::Search;
use super::selection::chosen;
use super::stall::Stall;
use super::{Selection, require};
use crate::Signals;
use crate::args::{OffsetArg, OffsetRange, RangeEnd};
use crate::brokers::BrokerArgs;
use crate::closed_pipe;
use crate::complete;
use crate::failure::Failure;
use crate::filter::FilterArgs;
use crate::format::Format;
use crate::terminal::print_note;
use crate::unprinted::seek_back;

/// The time limit of one poll. The output is flushed at least this often.
const POLL: Duration = Duration::from_secs(1);

/// The arguments of `sapwood topic consume`.
#[derive(Debug, Args)]
pub struct Consume {
    #[command(flatten)]
    topics: Selection,
    /// Where to start reading: start, end, an offset, -10 for the last ten, +10 to skip ten,
    /// @2026-01-31T12:00, @-1h, or a range such as 5:20 or @-1h:end [default: start; in a group,
    /// its committed offset]
    #[arg(short, long, value_name = "WHERE", allow_hyphen_values = true)]
    offset: Option<OffsetRange>,
    /// Stop after this many records
    #[arg(short, long, value_name = "COUNT")]
    num: Option<u64>,
    /// Read as a member of this group, and commit its offsets
    #[arg(short, long, value_name = "GROUP", conflicts_with = "partitions", add = complete::groups())]
    group: Option<String>,
    /// Only these partitions
    #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Stop at the current end of the partitions
    #[arg(short, long)]
    exit_at_end: bool,
    /// Format of each record, with the tokens of kcat and rpk: %v %k %t %p %o %d %h and more
    #[arg(short, long, value_name = "FORMAT", default_value = "%v\\n")]
    format: String,
    /// Print each record as a line of JSON, from which `produce -J` restores every byte
    #[arg(short = 'J', long, conflicts_with = "format")]
    json: bool,
    /// Print each record as JSON over several lines, with JSON values expanded
    #[arg(long, conflicts_with_all = ["format", "json"])]
    pretty: bool,
    /// Keep the bytes of keys and values that have a schema, instead of decoding them to JSON
    #[arg(long)]
    raw: bool,
    /// Skip records of open and aborted transactions
    #[arg(long)]
    read_committed: bool,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Consume {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let format = Format::parse(&self.format)?;
        self.check_group()?;
        let options = self.options()?;
        let admin = self.brokers.admin()?;
        let topics = self.topics.names(admin.cluster()).await?;
        let view = require(admin.cluster(), &topics).await?;
        let partitions = chosen(&view, &topics, &self.partitions)?;
        let mut search = Search::new(&self.filter, self.offset, admin.cluster(), &partitions)?;
        let wanted = BTreeSet::from_iter(partitions.iter().cloned());
        let offset_bounds = if self.stop().is_some() || self.is_relative() {
            admin.offset_bounds(&wanted).await?
        } else {
            BTreeMap::new()
        };
        let list = async |at| -> Result<Ends, Failure> {
            let wanted = wanted.iter().map(|partition| (partition.clone(), at)).collect();
            let listed = admin.list_offsets(&wanted, options.isolation).await?.into_iter();
            Ok(listed
                .filter_map(|(partition, found)| Some((partition, found.ok()?.offset?)))
                .collect())
        };
        let mut ends = match self.stop() {
            Some(stop) => Some(ends(stop, &offset_bounds, options.isolation, list).await?),
            None => None,
        };
        if let Some(ends) = &mut ends {
            search.limit(ends).await;
        }
        let group = self.group.clone().map(|name| Group::new(admin.clone(), name));
        let remaining =
            Remaining { count: self.num.unwrap_or(u64::MAX), ends, group: group.clone() };
        let mut consumer = Consumer::new(admin.cluster().clone(), options);
        if let Some(group) = group {
            consumer.listen(group);
            consumer.subscribe(topics)?;
        } else {
            consumer.assign(wanted.iter().cloned());
            self.seek(&mut consumer, &wanted, &offset_bounds);
        }
        let mut decoding = if self.raw {
            Decoding::default()
        } else {
            Decoding::of(admin.cluster(), &self.filter)
        };
        let read =
            self.read(&mut consumer, &mut decoding, &mut search, &format, remaining, out).await;
        let closed = consumer.close().await;
        read?;
        closed?;
        decoding.check_complete()
    }

    async fn read(
        &self,
        consumer: &mut Consumer,
        decoding: &mut Decoding,
        search: &mut Search<'_>,
        format: &Format,
        mut remaining: Remaining,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let mut signals = Signals::new();
        let mut pipe_closed = pin!(closed_pipe::wait());
        let mut stall = Stall::after(self.brokers.timeout());
        let mut has_warned = false;
        while remaining.count > 0 && !remaining.is_at_end(consumer).await? {
            remaining.pause_finished(consumer);
            let records = tokio::select! {
                records = consumer.poll(POLL) => records?,
                // After a signal, leave the group properly and commit what was printed.
                _ = signals.next() => return Ok(()),
                () = &mut pipe_closed => return Ok(()),
            };
            tokio::select! {
                biased;
                () = decoding.prepare(&records) => {}
                _ = signals.next() => {
                    seek_back(consumer, &records);
                    return Ok(());
                }
            }
            match self.print_all(&records, decoding, search, format, &mut remaining, out) {
                Ok(skipped) => seek_back(consumer, skipped),
                Err(error) => {
                    // There is no way to know how much of the output was written.
                    seek_back(consumer, &records);
                    return Err(error.into());
                }
            }
            if remaining.ends.is_none() && search.is_unexplained() && has_caught_up(consumer) {
                search.explain().await;
                print_note("waiting for new records; -e stops at the end");
            }
            let stalled = stall.check(consumer, remaining.ends.as_ref());
            if remaining.count == 0 {
                continue;
            }
            let Some(reason) = stalled else { continue };
            if self.num.is_some() || remaining.ends.is_some() {
                return Err(Stall::failure("the output is incomplete", reason));
            }
            if !std::mem::replace(&mut has_warned, true) {
                print_note(format!("warning: still waiting, because {reason}"));
            }
        }
        remaining.check_complete(consumer)?;
        if remaining.count > 0 {
            search.explain().await;
        }
        Ok(())
    }

    /// Prints the records of a poll. Returns those beyond the record limit or the end of the range.
    fn print_all<'a>(
        &self,
        records: &'a [Record],
        decoding: &mut Decoding,
        search: &mut Search<'_>,
        format: &Format,
        remaining: &mut Remaining,
        out: &mut (dyn Write + Send),
    ) -> io::Result<Vec<&'a Record>> {
        let mut skipped = Vec::new();
        for record in records {
            if remaining.count == 0 || remaining.is_beyond_end(record) {
                skipped.push(record);
                continue;
            }
            let decoded = decoding.decode(record);
            if search.matches(decoded.as_ref().unwrap_or(record)) {
                let printed = self.num.unwrap_or(u64::MAX) - remaining.count;
                self.print(record, decoded.as_ref(), printed, format, out)?;
                remaining.count -= 1;
            } else {
                decoding.record_mismatch(record, decoded.as_ref());
            }
        }
        out.flush()?;
        Ok(skipped)
    }

    fn print(
        &self,
        record: &Record,
        decoded: Option<&Record>,
        number: u64,
        format: &Format,
        out: &mut (dyn Write + Send),
    ) -> io::Result<()> {
        if self.pretty {
            record_json::print_pretty(decoded.unwrap_or(record), out)
        } else if self.json {
            record_json::print(record, decoded, out)
        } else if format.is_binary() {
            format.print(record, number, out)
        } else {
            format.print(decoded.unwrap_or(record), number, out)
        }
    }

    fn options(&self) -> Result<ConsumerOptions, Failure> {
        let mut options =
            ConsumerOptions { reset: Some(OffsetAt::Start), ..ConsumerOptions::default() };
        self.brokers.settings()?.apply_to_consumer(&mut options);
        // Command-line arguments override settings. The consumer only joins a group that is given
        // as an argument.
        options.group.clone_from(&self.group);
        if let Some(begin) = self.begin() {
            options.reset = Some(match begin {
                OffsetArg::End => OffsetAt::End,
                _ => OffsetAt::Start,
            });
        }
        if self.read_committed {
            options.isolation = Isolation::ReadCommitted;
        }
        let num = self.num.and_then(|num| usize::try_from(num).ok());
        options.poll_records_max = num.map_or(10_000, |num| num.clamp(1, 10_000));
        Ok(options)
    }

    /// Rejects start positions that a group cannot use. A group resumes from its committed offsets,
    /// and `start` or `end` only apply to partitions without one. Reading the wrong records would
    /// be worse than reading none. Also rejects `--to`, which reads on past the records that are
    /// too new.
    fn check_group(&self) -> Result<(), Failure> {
        match (&self.group, self.begin()) {
            (Some(_), _) if self.filter.to.is_some() => {
                Err(Failure::usage("--to cannot be used with a consumer group")
                    .because("the group would commit the later records without printing them")
                    .advise("-o :@TIME stops at the first record that is too new"))
            }
            (None, _) | (_, None | Some(OffsetArg::Start | OffsetArg::End)) => Ok(()),
            (Some(group), Some(_)) => {
                Err(Failure::usage("a consumer group resumes from its committed offsets")
                    .because(
                        "with -g, -o only takes start and end, for partitions without a commit",
                    )
                    .advise(format!(
                        "`{}` changes them",
                        command_line("sapwood group seek", group, "--to …")
                    )))
            }
        }
    }

    fn begin(&self) -> Option<OffsetArg> {
        // A group resumes from its committed offsets, so `--from` only filters its records.
        let from = self.filter.from.filter(|_| self.group.is_none());
        let given = self.offset.and_then(|range| range.begin);
        given.or(from.map(|from| OffsetArg::Time(TimeSpec::At(from))))
    }

    fn stop(&self) -> Option<RangeEnd> {
        let given = self.offset.and_then(|range| range.stop);
        given.or((self.exit_at_end || self.filter.to.is_some()).then_some(RangeEnd::End))
    }

    fn is_relative(&self) -> bool {
        matches!(
            self.begin(),
            Some(OffsetArg::At(_) | OffsetArg::BeforeEnd(_) | OffsetArg::AfterStart(_))
        )
    }

    /// Seeks to the requested start.
    fn seek(
        &self,
        consumer: &mut Consumer,
        wanted: &BTreeSet<TopicPartition>,
        offset_bounds: &BTreeMap<TopicPartition, OffsetBounds>,
    ) {
        let start = self.begin().unwrap_or(OffsetArg::Start);
        let time = start.timestamp();
        for partition in wanted {
            let bounds = offset_bounds.get(partition).copied().unwrap_or_default();
            match (start, time, bounds.start, bounds.end) {
                (_, Some(time), ..) => consumer.seek_to(partition, OffsetAt::Timestamp(time)),
                (OffsetArg::At(offset), _, Some(first), Some(end)) => {
                    let within = Offset(offset.get().clamp(first.get(), end.get()));
                    if within != offset {
                        print_note(format!(
                            "warning: {partition} has offsets {first} to {end}, not {offset}"
                        ));
                    }
                    consumer.seek(partition, within);
                }
                (relative, None, Some(first), Some(end)) => {
                    let offset = relative.offset(first, end);
                    if let Some(offset) = offset {
                        consumer.seek(partition, offset);
                    }
                }
                (OffsetArg::End, ..) => consumer.seek_to(partition, OffsetAt::End),
                // The start and end offsets were not fetched because they are not needed, or the
                // partition has no leader yet.
                _ => consumer.seek_to(partition, OffsetAt::Start),
            }
        }
    }
}

/// Returns whether the consumer has read all records that existed at its last fetches.
fn has_caught_up(consumer: &Consumer) -> bool {
    consumer.assignment().iter().all(|partition| {
        let offsets = consumer.position(partition).zip(consumer.end(partition));
        offsets.is_some_and(|(position, end)| position >= end)
    })
}
