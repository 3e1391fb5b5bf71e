//! Selecting groups and partitions.

use std::collections::BTreeSet;

use client::admin::{ListedGroup, TopicDescription};
use protocol::ids::{PartitionIndex, TopicName, TopicPartition};

use super::options::{ALL_GROUPS, GROUP, TOPIC};
use super::{GroupKind, Invocation};
use crate::kafka_scripts::java::topic_name;
use crate::kafka_scripts::{JavaException, Output, hash_map_order};

impl Invocation<'_> {
    /// Returns the groups selected with `--group` or `--all-groups`.
    pub(super) async fn groups(&self, output: &mut Output) -> Result<Vec<String>, JavaException> {
        if !self.parsed.has(ALL_GROUPS) {
            return self.parsed.values(GROUP);
        }
        let groups = self.consumer_groups(output).await;
        let groups = groups.map_err(|exception| exception.in_execution().in_runtime())?;
        Ok(groups.into_iter().map(|group| group.group).collect())
    }

    /// Returns every group of the tool's kind, in the same order as Kafka's tool.
    pub(super) async fn consumer_groups(
        &self,
        output: &mut Output,
    ) -> Result<Vec<ListedGroup>, JavaException> {
        let mut groups = self.client.groups(output).await?;
        groups.retain(|group| match self.group_kind {
            GroupKind::Consumer => matches!(group.protocol_type.as_str(), "" | "consumer"),
            GroupKind::Share => group.is_share(),
            GroupKind::Streams => group.is_streams(),
        });
        Ok(hash_map_order(groups, |group| group.group.clone()))
    }

    /// Splits arguments like `--topic a --topic b:0,1` into single partitions and whole topics.
    pub(super) fn topic_arguments(
        &self,
    ) -> Result<(Vec<TopicPartition>, Vec<TopicName>), JavaException> {
        let mut partitions = Vec::new();
        let mut topics = Vec::new();
        let option =
            if self.group_kind == GroupKind::Streams { super::streams::INPUT_TOPIC } else { TOPIC };
        for text in self.parsed.values(option)? {
            if text.contains(':') {
                partitions.extend(listed_partitions(&text)?)
            } else {
                topics.push(topic_name(&text)?)
            }
        }
        Ok((partitions, topics))
    }

    /// Describes the topics of these partitions.
    pub(super) async fn topics_of(
        &self,
        partitions: &[TopicPartition],
    ) -> Result<Vec<TopicDescription>, JavaException> {
        let names: BTreeSet<&TopicName> =
            partitions.iter().map(|partition| &partition.topic).collect();
        self.topics(&names.into_iter().cloned().collect::<Vec<_>>()).await
    }

    /// Describes these topics.
    pub(super) async fn topics(
        &self,
        names: &[TopicName],
    ) -> Result<Vec<TopicDescription>, JavaException> {
        let each = self.client.admin.describe_topics(names, 2000).await?;
        each.into_iter().map(|(_, topic)| topic.map_err(JavaException::from)).collect()
    }
}

/// Parses `topic:0,1,2`.
fn listed_partitions(text: &str) -> Result<Vec<TopicPartition>, JavaException> {
    let parts: Vec<&str> = text.trim_end_matches(':').split(':').collect();
    let [topic, partitions] = parts[..] else {
        let message = format!("Invalid topic arg '{text}', expected topic name and partitions");
        return Err(JavaException::illegal_argument(message));
    };
    let name = topic_name(topic)?;
    let partition = |part: &str| {
        let message = format!("Invalid partition '{part}' specified in topic arg '{text}''");
        let index = part.parse().map_err(|_| JavaException::illegal_argument(message))?;
        Ok(TopicPartition { topic: name.clone(), partition: PartitionIndex(index) })
    };
    partitions.split(',').map(partition).collect()
}
