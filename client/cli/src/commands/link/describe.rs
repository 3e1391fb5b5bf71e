//! `sapwood link describe`: shows the definition of a link, and the progress of its topics.

use std::io::Write;
use std::ops::ControlFlow;

use clap::Args;
use client::admin::{Admin, LinkDescription, LinkSetting};
use protocol::ids::TimestampMs;

use super::{require_link, summary};
use crate::brokers::BrokerArgs;
use crate::failure::Failure;
use crate::output::{Cell, Column, Listing, OutputArgs, Page, counted};
use crate::watch::WatchArgs;

/// The arguments of `sapwood link describe`.
#[derive(Debug, Args)]
pub struct Describe {
    /// Name of the link
    #[arg(value_name = "LINK")]
    name: String,
    /// Show each partition instead of each topic
    #[arg(short, long)]
    partitions: bool,
    #[command(flatten)]
    watch: WatchArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

const TOPICS: &[Column] = &[
    Column::text("topic"),
    Column::text("state").essential(),
    Column::text("begun_or_switched").titled("since").wide(),
    Column::number("partitions"),
    Column::number("lag").essential(),
    Column::prose("problem"),
];
const PARTITIONS: &[Column] = &[
    Column::text("topic"),
    Column::number("partition").essential(),
    Column::text("state").essential(),
    Column::number("end_offset").titled("end").minor(),
    Column::number("source_end_offset").titled("source end").minor(),
    Column::number("lag").essential(),
    Column::prose("problem"),
];
const PROBLEMS: &[Column] = &[Column::prose("problem")];
const EVENTS: &[Column] = &[Column::prose("event")];

impl Describe {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        if !self.watch.is_on() {
            return self.print(&admin, out).await;
        }
        let print = async |out: &mut (dyn Write + Send)| {
            self.print(&admin, out).await.map(ControlFlow::Continue)
        };
        self.watch.repeat(out, print).await
    }

    async fn print(&self, admin: &Admin, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let link = require_link(admin, &self.name).await?;
        let page = if self.partitions {
            facts(&link).part("partitions", partitions(&link))
        } else {
            facts(&link).part("topics", topics(&link))
        };
        let page = page
            .part("problems", lines(PROBLEMS, &link.problems))
            .part("events", lines(EVENTS, &link.events));
        Ok(self.output.print_page(out, &page)?)
    }
}

fn facts(link: &LinkDescription) -> Page {
    let spec = &link.spec;
    let settings = spec.settings.iter().map(setting);
    Page::new("link", spec.name.as_str())
        .fact("source", spec.bootstrap.as_str())
        .fact("source_cluster", link.source_cluster_id.as_str())
        .wide_fact("source_settings", settings.collect::<Vec<_>>())
        .wide_fact("topic_patterns", spec.topics.clone())
        .wide_fact("excluded_topics", spec.exclude_topics.clone())
        .wide_fact("group_patterns", spec.groups.clone())
        .wide_fact("excluded_groups", spec.exclude_groups.clone())
        .wide_fact("copies_acls", !spec.skip_acls)
        .wide_fact("copies_quotas", !spec.skip_quotas)
        .wide_fact("replicas", spec.replication_factor)
        .wide_fact("rate_bytes", Cell::bytes(spec.bytes_per_second_max))
        .wide_fact("fetch_size_bytes", Cell::bytes(spec.fetch_bytes_max.map(i64::from)))
        .fact("state", link.state.to_string())
        .fact("next_commands", Vec::from_iter(link.actions.iter().map(ToString::to_string)))
        .fact("lag", summary::link_lag(link))
}

/// Formats a client setting. Certificates are too long to show, so they are counted.
fn setting(LinkSetting { key, value }: &LinkSetting) -> String {
    match value.matches("-----BEGIN CERTIFICATE").count() {
        0 => format!("{key}={value}"),
        count => format!("{key}=[{}]", counted(count, "certificate")),
    }
}

fn topics(link: &LinkDescription) -> Listing {
    let mut listing = Listing::new(TOPICS);
    for topic in &link.topics {
        listing.row([
            topic.name.as_str().into(),
            topic.state.to_string().into(),
            Cell::time(Some(TimestampMs(topic.since_ms))),
            topic.partition_count.into(),
            summary::topic_lag(topic).into(),
            summary::topic_problem(topic).into(),
        ]);
    }
    listing
}

fn partitions(link: &LinkDescription) -> Listing {
    let mut listing = Listing::new(PARTITIONS);
    for topic in &link.topics {
        for partition in &topic.partitions {
            listing.row([
                topic.name.as_str().into(),
                partition.index.into(),
                topic.state.to_string().into(),
                partition.high_watermark.into(),
                partition.source_high_watermark.into(),
                partition.lag().into(),
                topic.stopped.as_deref().or(partition.problem.as_deref()).into(),
            ]);
        }
    }
    listing
}

fn lines(columns: &'static [Column], texts: &[String]) -> Listing {
    let mut listing = Listing::new(columns);
    for text in texts {
        listing.row([text.as_str().into()]);
    }
    listing
}
