//! Selecting topics by name or regular expression.

use std::sync::Arc;

use clap::Args;
use client::cluster::{Cluster, ClusterView, TopicSelection};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};
use regex::Regex;

use super::{names, require};
use crate::complete;
use crate::failure::Failure;

/// The topics for a command.
#[derive(Debug, Args)]
pub(super) struct Selection {
    /// Names of the topics
    #[arg(required = true, value_name = "TOPIC", add = complete::topics())]
    topics: Vec<String>,
    /// Treat the names as regular expressions, which must match whole names
    #[arg(short = 'r', long)]
    regex: bool,
}

impl Selection {
    /// Returns the names of the selected topics. Without `--regex`, does not check that the topics
    /// exist. With `--regex`, skips internal topics, and fails if no topic matches.
    pub(super) async fn names(&self, cluster: &Cluster) -> Result<Vec<TopicName>, Failure> {
        if !self.regex {
            return names(&self.topics);
        }
        let patterns = self.topics.iter().map(|text| whole(text)).collect::<Result<Vec<_>, _>>()?;
        let view = cluster.refresh(TopicSelection::All).await?;
        let topics = view.topics.values().filter(|topic| !topic.internal).map(|topic| &topic.name);
        let matching =
            topics.filter(|name| patterns.iter().any(|pattern| pattern.is_match(name))).cloned();
        let names: Vec<TopicName> = matching.collect();
        if names.is_empty() {
            Err(Failure::missing(format!("no topic matches {}", self.topics.join(" or ")))
                .advise("`sapwood topic list` lists the topics"))
        } else {
            Ok(names)
        }
    }

    /// Like [`Self::names`], with the topics' metadata. Fails if a topic does not exist.
    pub(super) async fn existing(
        &self,
        cluster: &Cluster,
    ) -> Result<(Vec<TopicName>, Arc<ClusterView>), Failure> {
        let names = self.names(cluster).await?;
        // The matches come from the view, and may be too many to name in one request.
        let view = if self.regex { cluster.view() } else { require(cluster, &names).await? };
        Ok((names, view))
    }
}

/// Compiles an expression that matches whole names: `log` does not match `catalogue`.
fn whole(text: &str) -> Result<Regex, Failure> {
    client::pattern::trusted(text).map_err(|error| {
        Failure::usage(format!("invalid regular expression {text:?}")).because(last_line(&error))
    })
}

/// Returns the last line of a parser error, which gives the reason. The preceding lines only point
/// at the position.
fn last_line(error: &regex::Error) -> String {
    let text = error.to_string();
    let line = text.lines().last().unwrap_or_default();
    line.trim_start_matches("error: ").to_owned()
}

/// Returns the partitions with these numbers in each topic, or all partitions if `numbers` is
/// empty. Fails if a partition does not exist.
pub(super) fn chosen(
    view: &ClusterView,
    topics: &[TopicName],
    numbers: &[i32],
) -> Result<Vec<TopicPartition>, Failure> {
    let is_chosen = |topic_partition: &TopicPartition| {
        numbers.is_empty() || numbers.contains(&topic_partition.partition.get())
    };
    let mut chosen = Vec::new();
    for topic in topics.iter().filter_map(|name| view.topics.get(name)) {
        let missing = numbers.iter().find(|i| topic.partition(PartitionIndex(**i)).is_none());
        if let Some(index) = missing {
            let name = &topic.name;
            let count = topic.partitions.len();
            return Err(Failure::missing(format!(
                "topic \"{name}\" has no partition {index}: it has {count}, numbered from 0"
            )));
        }
        chosen.extend(topic.topic_partitions().filter(is_chosen));
    }
    Ok(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_matches_whole_names() {
        let pattern = whole("logs|.*-logs").expect("an expression");
        assert!(pattern.is_match("logs") && pattern.is_match("web-logs"));
        assert!(!pattern.is_match("logs-2"));
        let failure = whole("logs(").expect_err("not closed").to_string();
        assert!(failure.contains("unclosed group"), "{failure}");
    }
}
