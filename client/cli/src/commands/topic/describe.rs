//! `sapwood topic describe`: shows the partitions and settings of topics.

use std::collections::BTreeMap;
use std::io::Write;

use clap::Args;
use client::admin::{
    Admin, ConfigEntry, ConfigSource, Isolation, OffsetAt, OffsetBounds, Resource,
};
use client::cluster::Topic;
use client::health::Replicas;
use protocol::extension::DescribePipelines;
use protocol::ids::TopicPartition;

use super::{Selection, facts, uploads, with_nearest};
use crate::brokers::BrokerArgs;
use crate::commands::configs;
use crate::commands::health_report::PipelineReports;
use crate::failure::{Exit, Failure, Outcome};
use crate::output::{Cell, Column, Listing, OutputArgs, OutputFormat, Page, Tone};

/// The arguments of `sapwood topic describe`.
#[derive(Debug, Args)]
pub struct Describe {
    #[command(flatten)]
    topics: Selection,
    /// Only the partitions, with the size of each on its leader
    #[arg(short, long, conflicts_with = "configs")]
    partitions: bool,
    /// Only the settings, including defaults
    #[arg(short, long)]
    configs: bool,
    /// Add the size and the traffic of each partition, as a terminal and `-o wide` do
    #[arg(long, conflicts_with = "configs")]
    rates: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The columns without the size and the rates, for which a broker has to check each segment of a
/// partition.
const PARTITIONS: &[Column] = WITH_RATES.split_at(WITH_RATES.len() - 3).0;
const WITH_SIZES: &[Column] = WITH_RATES.split_at(WITH_RATES.len() - 2).0;
const WITH_RATES: &[Column] = &[
    Column::number("partition"),
    Column::number("leader").essential(),
    Column::number("leader_epoch").titled("epoch").minor(),
    Column::text("replicas"),
    Column::text("in_sync_replicas").titled("in sync").essential(),
    Column::text("offline_replicas").titled("offline").wide(),
    Column::number("start_offset").titled("start"),
    Column::number("last_stable_offset").titled("last stable").wide(),
    Column::number("end_offset").titled("end").essential(),
    Column::number("size_bytes"),
    Column::number("in_bytes_s").essential(),
    Column::number("out_bytes_s"),
];

/// The write rate below which no partition counts as hot, in bytes per second.
const HOT_RATE_MIN: u64 = 16 << 10;
/// The number of topics beyond which the brokers are asked for the writes to all topics, so that
/// the request stays small.
const NAMED_TOPICS_MAX: usize = 10_000;

impl Describe {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let mut outcome = Outcome::default();
        let mut pages = Vec::new();
        let mut pipelines = None;
        let names = self.topics.names(admin.cluster()).await?;
        let mut request = DescribePipelines::default();
        if names.len() <= NAMED_TOPICS_MAX {
            request.topics.extend(names.iter().map(ToString::to_string));
        }
        for name in names {
            let view = match admin.cluster().require(std::slice::from_ref(&name)).await {
                Ok(view) => view,
                Err(error) => {
                    outcome.failed(with_nearest(admin.cluster(), &name, error).await);
                    continue;
                }
            };
            let Some(topic) = view.topics.get(&name) else { continue };
            let page = self.page(&admin, topic, &mut outcome).await?;
            if pipelines.is_none() && self.shows_last_write() {
                pipelines = Some(
                    PipelineReports::ask_with(&admin, view.brokers.keys().copied(), &request)
                        .await
                        .facts,
                );
            }
            pages.push(with_last_write(
                page,
                pipelines.as_ref().and_then(|facts| facts.last_write_ms(&name)),
            ));
        }
        self.output.print_pages(out, &pages)?;
        outcome.done()
    }

    /// Builds the page for a topic. Fetches only the data that will be printed.
    async fn page(
        &self,
        admin: &Admin,
        topic: &Topic,
        outcome: &mut Outcome,
    ) -> Result<Page, Failure> {
        let mut page = Page::new("topic", &topic.name)
            .fact("id", topic.id.to_string())
            .fact("partition_count", topic.partitions.len())
            .wide_fact("internal", topic.internal);
        if self.output.is_names() {
            return Ok(page);
        }
        if !self.configs {
            let (partitions, uploaded) = tokio::join!(
                self.partitions(admin, topic, outcome),
                Box::pin(uploads::of_topic(admin, topic))
            );
            page = uploads::add_to(page.part("partitions", partitions?), topic, &uploaded);
        }
        if !self.partitions {
            match configs::of(admin, Resource::Topic(topic.name.to_string())).await {
                Ok(all) => page = page.part("configs", configs::listing(self.shown(&all))),
                // Producers and consumers need no permission for the settings, and can still see
                // the partitions.
                Err(failure) if failure.exit() == Exit::Denied && !self.configs => {
                    outcome.failed(failure.context("the output is incomplete"));
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(page)
    }

    /// Returns the settings to print. Tables omit defaults unless the user asks for them; other
    /// formats include all settings.
    fn shown<'a>(&self, all: &'a [ConfigEntry]) -> impl Iterator<Item = &'a ConfigEntry> {
        let is_table = [OutputFormat::Table, OutputFormat::Wide].contains(&self.output.format);
        let everything = self.configs || !is_table;
        all.iter().filter(move |config| everything || config.source != ConfigSource::Default)
    }

    fn shows_last_write(&self) -> bool {
        let is_plain = self.output.format == OutputFormat::Table && !self.output.is_on_screen();
        !self.configs && !self.output.is_names() && !is_plain
    }

    fn columns(&self) -> &'static [Column] {
        if self.rates || self.output.is_on_screen() || self.output.format == OutputFormat::Wide {
            WITH_RATES
        } else if self.partitions {
            WITH_SIZES
        } else {
            PARTITIONS
        }
    }

    async fn partitions(
        &self,
        admin: &Admin,
        topic: &Topic,
        outcome: &mut Outcome,
    ) -> Result<Listing, Failure> {
        let columns = self.columns();
        let topics = [topic];
        let measured = if columns.len() > PARTITIONS.len() { &topics[..] } else { &[] };
        let (offset_bounds, on_leaders) =
            tokio::join!(facts::offset_bounds(admin, &topics), facts::on_leaders(admin, measured));
        let offset_bounds = offset_bounds?;
        let is_unknown = |topic_partition: &TopicPartition| {
            offset_bounds.get(topic_partition).is_none_or(|bounds| bounds.end.is_none())
        };
        if let Some(topic_partition) = topic.topic_partitions().find(is_unknown) {
            outcome.failed(Failure::unknown_end(&topic_partition));
        }
        let stable = match self.output.format {
            OutputFormat::Table => BTreeMap::new(),
            _ => last_stable(admin, offset_bounds.keys()).await?,
        };
        let written = on_leaders.values().filter_map(|leader| Some(leader.traffic?.bytes_in)).sum();
        let mut listing = Listing::new(columns);
        for partition in &topic.partitions {
            let topic_partition =
                TopicPartition { topic: topic.name.clone(), partition: partition.index };
            let OffsetBounds { start, end } =
                offset_bounds.get(&topic_partition).copied().unwrap_or_default();
            let on_leader = on_leaders.get(&topic_partition);
            let traffic = on_leader.and_then(|replica| replica.traffic);
            let is_hot = traffic
                .is_some_and(|traffic| is_hot(traffic.bytes_in, written, topic.partitions.len()));
            let is_under_replicated = !Replicas::of(partition).are_all_in_sync();
            let row = [
                partition.index.into(),
                partition.leader.into(),
                partition.leader_epoch.into(),
                partition.replicas.as_slice().into(),
                Cell::from(partition.in_sync.as_slice())
                    .with_tone(is_under_replicated.then_some(Tone::Warning)),
                partition.offline.as_slice().into(),
                start.into(),
                stable.get(&topic_partition).copied().into(),
                end.into(),
                Cell::bytes(on_leader.map(|replica| replica.size_bytes)),
                Cell::bytes(traffic.map(|traffic| traffic.bytes_in as i64))
                    .with_tone(is_hot.then_some(Tone::Warning)),
                Cell::bytes(traffic.map(|traffic| traffic.bytes_out as i64)),
            ];
            listing.row(row.into_iter().take(columns.len()));
        }
        Ok(listing)
    }
}

/// Returns whether a partition is written more than twice as fast as the others of its topic, on
/// average.
fn is_hot(rate: u64, of_topic: u64, partitions: usize) -> bool {
    let of_others = (of_topic - rate).checked_div(partitions as u64 - 1);
    rate >= HOT_RATE_MIN && of_others.is_some_and(|mean| rate > 2 * mean)
}

/// Returns the last stable offset of each partition.
async fn last_stable(
    admin: &Admin,
    partitions: impl Iterator<Item = &TopicPartition>,
) -> Result<BTreeMap<TopicPartition, protocol::ids::Offset>, Failure> {
    let wanted = partitions.map(|partition| (partition.clone(), OffsetAt::End)).collect();
    let listed = admin.list_offsets(&wanted, Isolation::ReadCommitted).await?;
    Ok(listed
        .into_iter()
        .filter_map(|(partition, at)| Some((partition, at.ok()?.offset?)))
        .collect())
}

/// Adds the time since the last write, if the brokers know it. In a pipe, it needs `-o wide`, so
/// that the default output does not change.
fn with_last_write(page: Page, ms: Option<i64>) -> Page {
    let Some(ms) = ms else { return page };
    let cell = Cell::shown(ms, format!("{:#} ago", jiff::SignedDuration::from_secs(ms / 1000)));
    match crate::output::terminal_width() {
        Some(_) => page.fact("last_write_ms", cell),
        None => page.wide_fact("last_write_ms", cell),
    }
}
