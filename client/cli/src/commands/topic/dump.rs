//! `sapwood topic dump`: writes the committed records of a topic to a file.

use std::fs::File;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::admin::Admin;
use client::cluster::Topic;
use client::consumer::{Consumer, ConsumerOptions, Isolation, Record};
use client::offsets::OffsetAt;
use client::wording::held_back;
use protocol::batch::{BatchBuilder, BatchOptions, Compression};
use protocol::ids::{Offset, TimestampMs, TopicPartition};
use tokio::time::Instant;

use super::decoding::Decoding;
use super::remaining::{Ends, Remaining};
use super::search::Search;
use super::selection::chosen;
use super::stall::Stall;
use super::{name, require};
use crate::args::{Codec, OffsetRange, RangeEnd};
use crate::brokers::BrokerArgs;
use crate::clock;
use crate::complete;
use crate::dump_file::DumpWriter;
use crate::failure::Failure;
use crate::filter::FilterArgs;
use crate::output::counted;
use crate::progress::Status;
use crate::terminal::print_note;

const POLL: Duration = Duration::from_secs(1);
/// The size at which a frame ends.
const FRAME_BYTES: usize = 256 << 10;

/// The arguments of `sapwood topic dump`.
#[derive(Debug, Args)]
pub struct Dump {
    /// Name of the topic
    #[arg(add = complete::topics())]
    topic: String,
    /// New file to write instead of standard output
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Compression of the file [default: none]
    #[arg(short = 'z', long, value_enum)]
    compression: Option<Codec>,
    /// Only these partitions
    #[arg(short, long, value_name = "N,…", value_delimiter = ',')]
    partitions: Vec<i32>,
    /// Range of each partition to dump, as in `topic consume`: 5:20, -10 for the last ten, @-1h:end
    /// [default: start:end]
    #[arg(short, long, value_name = "WHERE", allow_hyphen_values = true)]
    offset: Option<OffsetRange>,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Dump {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        if self.file.is_none() && io::stdout().is_terminal() {
            return Err(Failure::usage("a dump is not text")
                .advise("add --file FILE, or redirect the output"));
        }
        let admin = self.brokers.admin()?;
        let name = name(&self.topic)?;
        let view = require(admin.cluster(), std::slice::from_ref(&name)).await?;
        let topic = &view.topics[&name];
        let partitions = &chosen(&view, std::slice::from_ref(&name), &self.partitions)?;
        // The filters see records as `topic consume` does, but the dump gets their bytes.
        let mut decoding = Decoding::default();
        if !self.filter.inspected_parts().is_empty() {
            decoding = Decoding::of(admin.cluster(), &self.filter);
        }
        let count = match &self.file {
            None => self.copy(&admin, topic, partitions, &mut decoding, out).await?,
            Some(path) => {
                let failed = |error| self.write_failure(&error);
                // Other users of this machine may have no permission to read the topic.
                let file = File::options()
                    .write(true)
                    .create_new(true)
                    .mode(0o600)
                    .open(path)
                    .map_err(failed)?;
                let mut writer = BufWriter::new(&file);
                let copied = self.copy(&admin, topic, partitions, &mut decoding, &mut writer).await;
                // An unfinished dump cannot be loaded, and would block the next attempt.
                let count = copied.inspect_err(|_| drop(std::fs::remove_file(path)))?;
                // The topic may be deleted next.
                file.sync_all().map(|()| count).map_err(failed)?
            }
        };
        print_note(format!("dumped {} of \"{name}\"", counted(count, "record")));
        decoding.check_complete()
    }

    /// Writes the matching records up to the current last stable offsets, and returns their number.
    async fn copy(
        &self,
        admin: &Admin,
        topic: &Topic,
        partitions: &[TopicPartition],
        decoding: &mut Decoding,
        out: &mut (dyn Write + Send),
    ) -> Result<usize, Failure> {
        let mut search = Search::new(&self.filter, self.offset, admin.cluster(), partitions)?;
        let (starts, ends) = self.range(admin, partitions, &search).await?;
        let mut options = ConsumerOptions {
            fetch_bytes_max: 8 << 20,
            poll_records_max: 10_000,
            ..ConsumerOptions::default()
        };
        self.brokers.settings()?.apply_to_consumer(&mut options);
        // If retention overtakes the dump, it fails instead of skipping records.
        options.group = None;
        options.reset = None;
        options.isolation = Isolation::ReadCommitted;
        let mut consumer = Consumer::new(admin.cluster().clone(), options);
        consumer.assign(starts.keys().cloned());
        for (partition, start) in starts.iter() {
            consumer.seek(partition, *start);
        }
        let left = |consumer: &Consumer| -> i64 {
            ends.iter()
                .map(|(partition, end)| {
                    (end.get() - consumer.position(partition).unwrap_or_default().get()).max(0)
                })
                .sum()
        };
        let remaining = Remaining { count: u64::MAX, ends: Some(ends.clone()), group: None };
        let mut writer =
            DumpWriter::new(out, i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX))
                .map_err(|error| self.write_failure(&error))?;
        let total = left(&consumer);
        let began = Instant::now();
        let mut status = Status::default();
        let mut stall = Stall::after(self.brokers.timeout());
        while left(&consumer) > 0 {
            remaining.pause_finished(&mut consumer);
            let mut records = consumer.poll(POLL).await?;
            records.retain(|record| !remaining.is_beyond_end(record));
            decoding.prepare(&records).await;
            records.retain(|record| {
                let decoded = decoding.decode(record);
                let is_match = search.matches(decoded.as_ref().unwrap_or(record));
                if !is_match {
                    decoding.record_mismatch(record, decoded.as_ref());
                }
                is_match
            });
            for chunk in records.chunk_by(|one, other| one.partition == other.partition) {
                self.write(chunk, &mut writer)?;
            }
            if let Some(reason) = stall.check(&consumer, Some(&ends)) {
                return Err(Stall::failure("the dump is incomplete", reason));
            }
            if began.elapsed() > POLL {
                status.show(format!("dumped {} of {total} offsets", total - left(&consumer)));
            }
        }
        let count = writer.finish().map_err(|error| self.write_failure(&error))?;
        // The progress must leave the line before a note is printed.
        drop(status);
        search.explain().await;
        Ok(usize::try_from(count).unwrap_or(usize::MAX))
    }

    /// Returns the offsets at which the dump begins and ends. Warns if an open transaction makes it
    /// end early.
    async fn range(
        &self,
        admin: &Admin,
        partitions: &[TopicPartition],
        search: &Search<'_>,
    ) -> Result<(Ends, Ends), Failure> {
        let mut starts =
            offsets(admin, partitions, OffsetAt::Start, Isolation::ReadCommitted).await?;
        // These come first, so that records that arrive in between do not seem to be held back.
        let high_watermarks =
            offsets(admin, partitions, OffsetAt::End, Isolation::ReadUncommitted).await?;
        let stable = offsets(admin, partitions, OffsetAt::End, Isolation::ReadCommitted).await?;
        let mut ends = stable.clone();
        let begin = self.offset.and_then(|range| range.begin);
        let since = begin.and_then(|begin| begin.timestamp()).max(self.filter.from);
        let firsts = match since {
            Some(time) => first_from(admin, time, &ends).await?,
            None => starts.clone(),
        };
        for (partition, start) in &mut starts {
            let given = begin.and_then(|begin| begin.offset(*start, ends[partition]));
            *start = given.unwrap_or(*start).max(firsts[partition]).min(ends[partition]);
        }
        match self.offset.and_then(|range| range.stop) {
            None | Some(RangeEnd::End) => {}
            Some(RangeEnd::At(stop)) => {
                for end in ends.values_mut() {
                    *end = stop.min(*end);
                }
            }
            Some(RangeEnd::Time(stop)) => {
                ends = first_from(admin, stop.timestamp(clock::now()), &ends).await?;
            }
        }
        search.limit(&mut ends).await;
        let reached = stable.iter().filter(|(partition, end)| ends[*partition] == **end);
        let waiting: i64 = reached
            .map(|(partition, end)| (high_watermarks[partition].get() - end.get()).max(0))
            .sum();
        if waiting > 0 {
            let reason = held_back(waiting);
            print_note(format!(
                "warning: the dump ends early: {reason}; `sapwood txn list` shows it"
            ));
        }
        Ok((starts, ends))
    }

    /// Returns the failure for a write. Even a closed pipe is one, because the dump is incomplete.
    fn write_failure(&self, error: &io::Error) -> Failure {
        let target =
            self.file.as_ref().map_or("the dump".into(), |path| path.display().to_string());
        Failure::failed(format!("cannot write {target}")).because(error.to_string())
    }

    /// Writes consecutive records of one partition.
    fn write(
        &self,
        mut records: &[Record],
        writer: &mut DumpWriter<impl Write>,
    ) -> Result<(), Failure> {
        let compression = self.compression.map_or(Compression::None, Into::into);
        while let Some(first) = records.first() {
            let mut batch =
                BatchBuilder::new(BatchOptions { compression, ..BatchOptions::default() });
            while batch.size_in_bytes() < FRAME_BYTES
                && let Some(record) = records.split_off_first()
            {
                batch.append(
                    record.timestamp,
                    record.key.as_deref(),
                    record.value.as_deref(),
                    &record.headers,
                );
            }
            let batch = batch
                .build(Offset::ZERO)
                .map_err(|error| Failure::other("encode records", &error))?;
            writer
                .append(first.partition.partition, &batch)
                .map_err(|error| self.write_failure(&error))?;
        }
        Ok(())
    }
}

/// Returns an offset of every partition. Fails if one is unknown, because a dump must not lack a
/// partition.
async fn offsets(
    admin: &Admin,
    partitions: &[TopicPartition],
    at: OffsetAt,
    isolation: Isolation,
) -> Result<Ends, Failure> {
    let wanted = partitions.iter().map(|partition| (partition.clone(), at)).collect();
    let mut listed = admin.list_offsets(&wanted, isolation).await?;
    let known = partitions.iter().map(|partition| {
        let offset = listed.remove(partition).transpose()?.and_then(|found| found.offset);
        Ok((partition.clone(), offset.ok_or_else(|| Failure::unknown_end(partition))?))
    });
    known.collect()
}

/// Returns the offset of the first record from this time on in every partition, or its end if there
/// is none before that.
async fn first_from(admin: &Admin, time: TimestampMs, ends: &Ends) -> Result<Ends, Failure> {
    let wanted =
        ends.keys().map(|partition| (partition.clone(), OffsetAt::Timestamp(time))).collect();
    let mut listed = admin.list_offsets(&wanted, Isolation::ReadCommitted).await?;
    let known = ends.iter().map(|(partition, end)| {
        let found = listed.remove(partition).ok_or_else(|| Failure::unknown_end(partition))??;
        Ok((partition.clone(), found.offset.map_or(*end, |offset| offset.min(*end))))
    });
    known.collect()
}
