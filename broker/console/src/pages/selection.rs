//! The topics that a search reads, and the names of their partitions in a URL.

use std::sync::Arc;

use axum::http::StatusCode;
use client::Error;
use client::cluster::Topic;
use protocol::acl::{Operation, ResourceType};
use protocol::ids::{PartitionIndex, TopicPartition};

use super::context::{PageContext, PageError};
use crate::query::ClusterQuery;
use crate::submissions::Fields;

/// The maximum number of topics in one search.
const TOPICS_MAX: usize = 10;
/// The maximum number of partitions in a search of several topics. The address of its next page
/// has an entry for each.
const PARTITIONS_MAX: usize = 1000;

/// The topic of a page, followed by those of the field `topics`. The user may read all of them.
#[derive(Debug)]
pub(super) struct Selection(Vec<Arc<Topic>>);

impl Selection {
    /// Fails if a topic does not exist, if the user may not read one, or if there are too many.
    pub(super) async fn resolve(
        context: &PageContext,
        cluster_query: &ClusterQuery,
        first: &str,
        fields: &Fields,
    ) -> Result<Self, PageError> {
        let mut names = vec![first];
        for name in fields.text("topics").split([',', ' ']) {
            if name.is_empty() || names.contains(&name) {
                continue;
            }
            if names.len() == TOPICS_MAX {
                let reason = format!("a search reads at most {TOPICS_MAX} topics");
                return Err(Error::Invalid(reason).into());
            }
            names.push(name);
        }
        let mut topics = Vec::new();
        for name in names {
            topics.push(cluster_query.topic(name).await?);
            require_read(context, name)?;
        }
        Ok(Self(topics))
    }

    pub(super) fn has_several(&self) -> bool {
        self.0.len() > 1
    }

    /// Returns all partitions, or those with the index in the field `partition`.
    pub(super) fn partitions(&self, fields: &Fields) -> Result<Vec<TopicPartition>, Error> {
        let only = fields.number("partition")?.map(PartitionIndex);
        let mut partitions = Vec::new();
        for partition in self.0.iter().flat_map(|topic| topic.topic_partitions()) {
            if only.is_some_and(|only| only != partition.partition) {
                continue;
            }
            if self.has_several() && partitions.len() == PARTITIONS_MAX {
                return Err(Error::Invalid(format!(
                    "these topics have more than {PARTITIONS_MAX} partitions together; \
                     search them one by one"
                )));
            }
            partitions.push(partition);
        }
        let largest = self.0.iter().max_by_key(|topic| topic.partitions.len());
        if partitions.is_empty()
            && let Some(topic) = largest
        {
            let last = topic.partitions.len().saturating_sub(1);
            let reason = format!("the partitions of {} are 0 to {last}", topic.name);
            return Err(Error::Invalid(reason));
        }
        Ok(partitions)
    }

    /// Names a partition briefly: `3` is one of the first topic, and `1.3` one of the second.
    pub(super) fn label(&self, partition: &TopicPartition) -> String {
        match self.0.iter().position(|topic| topic.name == partition.topic) {
            Some(number @ 1..) => format!("{number}.{}", partition.partition),
            _ => partition.partition.to_string(),
        }
    }

    /// Parses a [label](Self::label). It can only name a topic of the selection.
    pub(super) fn partition(&self, label: &str) -> Option<TopicPartition> {
        let (number, index) = label.split_once('.').unwrap_or(("0", label));
        let topic = self.0.get(number.parse::<usize>().ok()?)?.name.clone();
        Some(TopicPartition { topic, partition: PartitionIndex(index.parse().ok()?) })
    }
}

/// Refuses a user who may not read the topic, whose fetches would all be denied.
pub(super) fn require_read(context: &PageContext, topic: &str) -> Result<(), PageError> {
    if context.may(Operation::Read, ResourceType::Topic, topic) {
        return Ok(());
    }
    let reason = format!(
        "{} needs the permission READ on the topic {topic} to see its records.",
        context.user.principal
    );
    Err(PageError(StatusCode::FORBIDDEN, reason))
}
