//! `sapwood topic list`: lists the topics, with their sizes and rates.

use std::collections::BTreeSet;
use std::io::Write;

use clap::Args;
use client::admin::{Admin, ConfigSource};
use client::cluster::{Topic, TopicSelection};
use client::health::Replicas;
use protocol::ids::TopicName;
use regex::Regex;

use super::facts::{Reassignments, TopicConfigs};
use super::loads::Loads;
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, Tone};

/// The arguments of `sapwood topic list`.
#[derive(Debug, Args)]
pub struct List {
    /// Only topics whose name matches this regular expression
    #[arg(value_name = "REGEX")]
    pattern: Option<Regex>,
    /// Include internal topics, which hold the cluster's own state
    #[arg(short, long)]
    internal: bool,
    /// List the deleted topics that can be undeleted instead
    #[arg(long, conflicts_with_all = ["internal", "with_overrides", "under_replicated", "unavailable", "under_min_isr", "at_min_isr"])]
    deleted: bool,
    /// Only topics with their own settings
    #[arg(long)]
    with_overrides: bool,
    /// Only topics with replicas that are not in sync
    #[arg(long)]
    under_replicated: bool,
    /// Only topics with leaderless partitions
    #[arg(long)]
    unavailable: bool,
    /// Only topics with fewer in-sync replicas than min.insync.replicas, which reject writes with
    /// acks=all
    #[arg(long)]
    under_min_isr: bool,
    /// Only topics with exactly min.insync.replicas in-sync replicas
    #[arg(long)]
    at_min_isr: bool,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const COLUMNS: &[Column] = &[
    Column::text("name"),
    Column::number("partitions"),
    Column::number("replicas"),
    Column::number("size_bytes"),
    Column::number("in_bytes_s"),
    Column::number("out_bytes_s").minor(),
    Column::text("internal").wide(),
    Column::text("id").wide(),
];

impl List {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        if self.deleted {
            let mut topics = admin.deleted_topics().await?;
            topics.retain(|topic| {
                self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&topic.name))
            });
            return Ok(self.output.print(out, &super::deleted::listing(topics))?);
        }
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        let named = |topic: &&Topic| {
            (self.internal || !topic.internal)
                && self.pattern.as_ref().is_none_or(|pattern| pattern.is_match(&topic.name))
        };
        let topics: Vec<&Topic> = view.topics.values().map(AsRef::as_ref).filter(named).collect();
        let topics = self.filter(&admin, topics).await?;
        let loads = if self.output.is_names() || topics.is_empty() {
            Loads::default()
        } else {
            Loads::fetch(&admin, &view).await
        };
        let mut listing = Listing::new(COLUMNS);
        for topic in topics {
            listing.row(row(topic, &loads));
        }
        Ok(self.output.print(out, &listing)?)
    }

    /// Returns the topics that the options select. Settings are only fetched if they are needed.
    async fn filter<'a>(
        &self,
        admin: &Admin,
        mut topics: Vec<&'a Topic>,
    ) -> Result<Vec<&'a Topic>, Failure> {
        let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
        let is_irrelevant = !(self.under_replicated || self.under_min_isr || self.at_min_isr)
            || partitions.all(|partition| Replicas::of(partition).are_all_in_sync());
        let reassignments = Reassignments::fetch_unless(is_irrelevant, admin).await;
        let any = |topic: &Topic, test: &dyn Fn(Replicas<'_>) -> bool| {
            topic.partitions.iter().any(|one| test(reassignments.replicas(topic, one)))
        };
        if self.under_replicated {
            topics.retain(|topic| any(topic, &|one| one.is_under_replicated(|_| false)));
        }
        if self.unavailable {
            topics.retain(|topic| any(topic, &|one| one.is_offline(|_| false)));
        }
        if !(self.with_overrides || self.under_min_isr || self.at_min_isr) {
            return Ok(topics);
        }
        let names: BTreeSet<&TopicName> = topics.iter().map(|topic| &topic.name).collect();
        let settings = TopicConfigs::of(admin, names.into_iter()).await?;
        if self.with_overrides {
            let own = |name| settings.configs(name).iter().any(|c| c.source == ConfigSource::Topic);
            topics.retain(|topic| own(&topic.name));
        }
        topics.retain(|topic| {
            let min_isr = settings.min_isr(&topic.name);
            (!self.under_min_isr || any(topic, &|one| one.is_under_min_isr(min_isr)))
                && (!self.at_min_isr || any(topic, &|one| one.is_at_min_isr(min_isr)))
        });
        Ok(topics)
    }
}

fn row(topic: &Topic, loads: &Loads) -> [Cell; 8] {
    let traffic = loads.traffic(topic);
    [
        (&topic.name).into(),
        partitions(topic),
        replicas(topic).into(),
        Cell::bytes(loads.size_bytes(topic)),
        Cell::bytes(traffic.map(|traffic| traffic.bytes_in.cast_signed())),
        Cell::bytes(traffic.map(|traffic| traffic.bytes_out.cast_signed())),
        topic.internal.into(),
        topic.id.to_string().into(),
    ]
}

/// Returns the number of partitions. A terminal also shows how many have no leader.
fn partitions(topic: &Topic) -> Cell {
    let count = topic.partitions.len();
    match topic.partitions.iter().filter(|one| Replicas::of(one).is_offline(|_| false)).count() {
        0 => count.into(),
        offline => Cell::from(count)
            .on_terminal(format!("{offline} of {count} offline"))
            .with_tone(Some(Tone::Bad)),
    }
}

/// Returns the replication factor of a topic, or the highest one if its partitions differ.
fn replicas(topic: &Topic) -> usize {
    topic.partitions.iter().map(|partition| partition.replicas.len()).max().unwrap_or(0)
}
