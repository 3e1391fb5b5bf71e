//! `sapwood topic index`: copies records to Elasticsearch or OpenSearch.
//!
//! ```text
//!  consumer ─► indexer ─► batch ─► writer ─► engine
//!     ▲          │                   └─────► dead letters
//!     └─ commit ─┘
//! ```
//!
//! Delivery is at least once, and each document's id makes a repetition harmless
//! (docs/decisions/indexer.md).

mod assignment;
mod config;
mod dead_letters;
mod engine;
mod indexer;
mod status;
mod writer;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::admin::Admin;
use client::bulk::Encoder;
use client::cluster::ClusterView;
use client::consumer::{Assignor, ConsumerOptions, Isolation};
use client::error::Error;
use client::offsets::{Committed, CommittedOffset, OffsetAt};
use client::untrusted::command_line;
use client::wording::held_back;
use protocol::ids::{TopicName, TopicPartition};
use schemas::{Decoder, Registry};

use super::remaining::{Ends, Group, Remaining, ends};
use super::selection::chosen;
use super::{name, names, require};
use crate::args::{OffsetArg, OffsetRange, RangeEnd};
use crate::brokers::BrokerArgs;
use crate::commands::group::plan::{Target, plan};
use crate::complete;
use crate::failure::Failure;
use crate::filter::FilterArgs;
use crate::terminal::print_note;
use config::EngineConfig;
use dead_letters::DeadLetters;
use engine::EngineClient;
use indexer::Indexer;
use status::Reporter;
use writer::Writer;

/// The size of the responses to one fetch from every broker. The records of paused partitions keep
/// their whole response in memory.
const FETCH_BYTES: usize = 2 << 20;
/// The smallest limit for the response of one broker.
const FETCH_BYTES_MIN: usize = 1 << 20;
/// The time for which a fetch of idle partitions can delay the next one of a resumed partition.
const FETCH_WAIT: Duration = Duration::from_millis(100);
/// The limits of one poll. A batch is checked for its size only between polls.
const POLL_RECORDS: usize = 1_000;
const POLL_BYTES: usize = 512 << 10;
/// The time within which new partitions are noticed.
const METADATA_AGE: Duration = Duration::from_secs(10);

/// The arguments of `sapwood topic index`.
#[derive(Debug, Args)]
// Here `--to` names the engine, so the filter with that name needs another.
#[command(mut_arg("to", |arg| arg.long("until").help("Only records with an earlier timestamp")))]
pub struct Index {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC", add = complete::topics())]
    topics: Vec<String>,
    /// Read as a member of this group; its members share the partitions
    #[arg(short, long, value_name = "GROUP", add = complete::groups())]
    group: String,
    /// Addresses of Elasticsearch or OpenSearch, such as https://es1:9200,https://es2:9200
    #[arg(long = "to", required = true, value_name = "URL,…", value_delimiter = ',')]
    urls: Vec<String>,
    /// Index, alias or data stream to write to; {topic} stands for the record's topic
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    index: String,
    /// Ingest pipeline that the engine runs on each record
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pipeline: Option<String>,
    /// Write the records that the engine rejects to this topic [default: stop their partition]
    #[arg(long, value_name = "TOPIC", add = complete::topics())]
    dead_letters: Option<String>,
    /// File in .properties format with the engine's api.key, or its username and password, and
    /// with ssl.* settings [default: $SAPWOOD_INDEX_API_KEY, or $SAPWOOD_INDEX_USERNAME and
    /// $SAPWOOD_INDEX_PASSWORD]
    #[arg(long, value_name = "FILE")]
    to_config: Option<PathBuf>,
    /// Where a new group starts, and where to stop, as for `topic consume`: end, @-1h,
    /// @2026-01-31:2026-02-01 [default: start]
    #[arg(short, long, value_name = "WHERE", allow_hyphen_values = true)]
    offset: Option<OffsetRange>,
    /// Stop at the current end of the partitions
    #[arg(short, long)]
    exit_at_end: bool,
    /// Do not decode keys and values that have a schema
    #[arg(long)]
    raw: bool,
    #[command(flatten)]
    filter: FilterArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Index {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let topics = names(&self.topics)?;
        let dead_letter_topic = self.dead_letter_topic(&topics)?;
        let config = EngineConfig::load(self.to_config.as_deref())?;
        let engine = EngineClient::new(&self.urls, self.pipeline.as_deref(), &config)?;

        // Report every mistake before the process joins, which makes the whole group rebalance.
        let admin = self.brokers.admin()?;
        let view = require(admin.cluster(), &topics).await?;
        let mut dead_letters = None;
        if let Some(topic) = dead_letter_topic {
            dead_letters = Some(DeadLetters::open(&admin, topic, &self.group).await?);
        }
        engine.check(self.brokers.timeout()).await?;

        let partitions = chosen(&view, &topics, &[])?;
        self.position_new_group(&admin, &partitions).await?;
        let remaining = Remaining {
            count: u64::MAX,
            ends: self.ends(&admin, &partitions).await?,
            group: Some(Group::new(admin.clone(), self.group.clone())),
        };
        let mut decoder = None;
        if !self.raw {
            schemas::allow_large_values();
            decoder = Some(Decoder::new(Registry::of_cluster(admin.cluster().clone())));
        }
        let encoder = Encoder::new(&self.index, &topics, &view);
        let writer = Writer { engine, encoder, dead_letters, reporter: Reporter::default() };
        let options = self.consumer_options(&view)?;
        let indexer = Indexer::new(admin.cluster().clone(), options, decoder, writer, remaining);
        Box::pin(indexer.run(topics, self.filter.matcher())).await
    }

    fn dead_letter_topic(&self, topics: &[TopicName]) -> Result<Option<TopicName>, Failure> {
        let Some(text) = &self.dead_letters else { return Ok(None) };
        let topic = name(text)?;
        if topics.contains(&topic) {
            return Err(Failure::usage(format!(
                "topic \"{topic}\" cannot be its own dead letter topic"
            ))
            .because("each rejected record would be read and rejected again, for ever")
            .advise("give --dead-letters another topic, or leave it out"));
        }
        Ok(Some(topic))
    }

    /// Commits the start of `-o` for a group that has no offsets yet.
    ///
    /// A reset policy would not do: it also applies to new partitions and to offsets that
    /// retention has overtaken, where `end` would skip records.
    async fn position_new_group(
        &self,
        admin: &Admin,
        partitions: &[TopicPartition],
    ) -> Result<(), Failure> {
        let begin = match self.offset.and_then(|range| range.begin) {
            None | Some(OffsetArg::Start) => return Ok(()),
            Some(begin) => begin,
        };
        let prior = admin.committed_offsets(&self.group).await?;
        if partitions.iter().any(|partition| prior.contains_key(partition)) {
            print_note(format!(
                "note: the group resumes from its committed offsets, and not from -o; `{}` changes \
                 them",
                command_line("sapwood group seek", &self.group, "--to …")
            ));
            return Ok(());
        }
        let mut offsets = Committed::new();
        for planned in plan(admin, partitions, &prior, &Target::To(begin)).await? {
            offsets.insert(planned.partition, CommittedOffset::at(planned.to));
        }
        Ok(admin.commit_offsets(&self.group, &offsets).await?)
    }

    /// Returns the offsets at which reading stops, or `None` to read for ever. Warns if an open
    /// transaction makes it stop early.
    async fn ends(
        &self,
        admin: &Admin,
        partitions: &[TopicPartition],
    ) -> Result<Option<Ends>, Failure> {
        let stop = match self.offset.and_then(|range| range.stop) {
            Some(stop) => stop,
            None if self.exit_at_end => RangeEnd::End,
            None => return Ok(None),
        };
        // These come first, so that records that arrive in between do not seem to be held back.
        let high_watermarks =
            list_offsets(admin, partitions, OffsetAt::End, Isolation::ReadUncommitted).await?;
        let isolation = Isolation::ReadCommitted;
        let stable = list_offsets(admin, partitions, OffsetAt::End, isolation).await?;
        let list = async |at| Ok(list_offsets(admin, partitions, at, isolation).await?);
        let ends = ends(stop, &BTreeMap::new(), isolation, list).await?;

        let mut waiting = 0;
        for (partition, end) in &ends {
            if stable.get(partition) == Some(end)
                && let Some(high_watermark) = high_watermarks.get(partition)
            {
                waiting += (high_watermark.get() - end.get()).max(0);
            }
        }
        if waiting > 0 {
            let reason = held_back(waiting);
            print_note(format!(
                "warning: indexing ends early: {reason}; `sapwood txn list` shows it"
            ));
        }
        Ok(Some(ends))
    }

    fn consumer_options(&self, view: &ClusterView) -> Result<ConsumerOptions, Failure> {
        let mut options = ConsumerOptions {
            fetch_bytes_max: (FETCH_BYTES / view.brokers.len().max(1)).max(FETCH_BYTES_MIN),
            fetch_wait: FETCH_WAIT,
            poll_records_max: POLL_RECORDS,
            poll_bytes_max: POLL_BYTES,
            view_age_max: METADATA_AGE,
            ..ConsumerOptions::default()
        };
        self.brokers.settings()?.apply_to_consumer(&mut options);
        // The guarantee relies on these options, so no setting overrides them.
        options.group = Some(self.group.clone());
        options.auto_commit = None;
        options.reset = Some(OffsetAt::Start);
        options.isolation = Isolation::ReadCommitted;
        // Both are eager: a rebalance revokes every partition. Range lets the process join a group
        // of Logstash instances.
        options.assignors = vec![Assignor::RoundRobin, Assignor::Range];
        Ok(options)
    }
}

/// Returns an offset of each partition that has one.
async fn list_offsets(
    admin: &Admin,
    partitions: &[TopicPartition],
    at: OffsetAt,
    isolation: Isolation,
) -> Result<Ends, Error> {
    let wanted = partitions.iter().map(|partition| (partition.clone(), at)).collect();
    let mut offsets = Ends::new();
    for (partition, listed) in admin.list_offsets(&wanted, isolation).await? {
        if let Some(offset) = listed?.offset {
            offsets.insert(partition, offset);
        }
    }
    Ok(offsets)
}
