//! `sapwood topic …`

pub(super) mod add_partitions;
mod alter;
mod assignment;
mod candidates;
pub(super) mod compression;
mod config;
mod consume;
mod create;
mod decoding;
pub(super) mod delete;
pub(super) mod deleted;
mod describe;
mod dump;
mod elect;
pub(crate) mod facts;
mod index;
mod list;
mod load;
mod loads;
mod offsets;
mod produce;
mod remaining;
pub(super) mod replicas;
pub(super) mod retention;
mod search;
mod selection;
mod stall;
mod trim;
mod trim_estimate;
mod uploads;
mod usage;

use std::io::Write;

use clap::Subcommand;
use client::cluster::{Cluster, ClusterView, TopicSelection};
use client::error::Error;
use protocol::ids::{TopicName, TopicPartition};

pub(super) use self::create::warn_of_single_replicas;
use super::configs::Config;
use crate::args::PartitionsArg;
use crate::failure::Failure;
use selection::Selection;

/// Manage topics.
#[derive(Debug, Subcommand)]
pub enum Topic {
    /// Create topics
    Create(create::Create),
    /// List topics
    #[command(visible_alias = "ls")]
    List(list::List),
    /// Show the partitions and settings of topics
    Describe(describe::Describe),
    /// Change the settings, partitions and replicas of topics
    Alter(alter::Alter),
    /// List, set and unset the settings of a topic
    #[command(subcommand)]
    Config(Config<config::OfTopic>),
    /// Add partitions to topics
    AddPartitions(add_partitions::AddPartitions),
    /// Delete topics and all their records
    #[command(visible_alias = "rm")]
    Delete(delete::Delete),
    /// Bring back a deleted topic, with its records, its settings and the offsets of its groups
    Undelete(deleted::Undelete),
    /// Erase deleted topics now, so that they can no longer be undeleted
    Purge(deleted::Purge),
    /// Write each line of standard input as a record
    Produce(produce::Produce),
    /// Read records and print them
    #[command(visible_alias = "tail")]
    Consume(consume::Consume),
    /// Copy records to Elasticsearch or OpenSearch, and commit only those that it has stored
    Index(index::Index),
    /// Write the records of a topic to a file, with every byte of their keys, values and headers
    Dump(dump::Dump),
    /// Append the records of a dump to a topic, with their partitions and timestamps
    Load(load::Load),
    /// Delete the oldest records of topics, up to an offset or a time
    Trim(trim::Trim),
    /// Show the earliest and latest offsets of partitions, or their offsets at a given time
    Offsets(offsets::Offsets),
    /// Elect the preferred leaders of partitions, or run an unclean leader election
    Elect(elect::Elect),
    /// Show the disk usage of topics
    Usage(usage::Usage),
}

impl Topic {
    pub(super) fn prints_records(&self) -> bool {
        matches!(self, Self::Consume(_) | Self::Dump(_))
    }

    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        match self {
            Self::Create(create) => create.run(out).await,
            Self::List(list) => list.run(out).await,
            Self::Describe(describe) => describe.run(out).await,
            Self::Alter(alter) => alter.run(out).await,
            Self::Config(config) => config.run(out).await,
            Self::AddPartitions(add) => add.run(out).await,
            Self::Delete(delete) => delete.run(out).await,
            Self::Undelete(undelete) => undelete.run(out).await,
            Self::Purge(purge) => purge.run(out).await,
            Self::Produce(produce) => produce.run(out).await,
            Self::Consume(consume) => consume.run(out).await,
            Self::Index(index) => Box::pin(index.run()).await,
            Self::Dump(dump) => dump.run(out).await,
            Self::Load(load) => load.run(out).await,
            Self::Trim(trim) => trim.run(out).await,
            Self::Offsets(offsets) => offsets.run(out).await,
            Self::Elect(elect) => elect.run(out).await,
            Self::Usage(usage) => usage.run(out).await,
        }
    }
}

/// Validates topic names from the command line.
fn names(texts: &[String]) -> Result<Vec<TopicName>, Failure> {
    texts.iter().map(|text| name(text)).collect()
}

/// Validates a topic name from the command line.
fn name(text: &str) -> Result<TopicName, Failure> {
    TopicName::new(text).map_err(|error| Failure::usage(format!("{text:?}: {error}")))
}

/// Returns the metadata of topics. Fails if one does not exist.
pub(super) async fn require(
    cluster: &Cluster,
    topics: &[TopicName],
) -> Result<std::sync::Arc<ClusterView>, Failure> {
    match cluster.require(topics).await {
        Ok(view) => Ok(view),
        Err(error) => {
            let known = cluster.view();
            let missing = topics.iter().find(|name| !known.topics.contains_key(*name));
            let typed = missing.or(topics.first()).map_or("", TopicName::as_str);
            Err(with_nearest(cluster, typed, error).await)
        }
    }
}

/// Returns the selected partitions. Fails if one does not exist.
pub(super) fn selected(
    view: &ClusterView,
    argument: &PartitionsArg,
) -> Result<Vec<TopicPartition>, Failure> {
    let one = argument.single().map(|topic_partition| topic_partition.partition.get());
    selection::chosen(view, std::slice::from_ref(argument.topic()), one.as_slice())
}

/// Converts an error to a failure. If the topic does not exist, adds the most similar names.
async fn with_nearest(cluster: &Cluster, typed: &str, error: Error) -> Failure {
    Failure::with_nearest(error, typed, all_names(cluster)).await
}

async fn all_names(cluster: &Cluster) -> Result<Vec<String>, Error> {
    let view = cluster.refresh(TopicSelection::All).await?;
    Ok(view.topics.keys().map(TopicName::to_string).collect())
}
