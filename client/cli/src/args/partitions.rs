//! Topics or single partitions, as users type them.

use protocol::ids::{PartitionIndex, TopicName, TopicPartition};

/// A topic or partition, as `TOPIC` or `TOPIC:N`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PartitionsArg {
    topic: TopicName,
    partition: Option<PartitionIndex>,
}

impl std::str::FromStr for PartitionsArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (topic, partition) = match text.rsplit_once(':') {
            None => (text, None),
            Some((topic, index)) => {
                let index: i32 = index
                    .parse()
                    .map_err(|_| format!("invalid partition {index:?}; use TOPIC:N"))?;
                (topic, Some(PartitionIndex(index)))
            }
        };
        let topic = TopicName::new(topic).map_err(|error| format!("{topic:?}: {error}"))?;
        Ok(Self { topic, partition })
    }
}

impl PartitionsArg {
    /// Returns whether this includes the partition.
    pub(crate) fn covers(&self, topic_partition: &TopicPartition) -> bool {
        self.topic == topic_partition.topic
            && self.partition.is_none_or(|index| index == topic_partition.partition)
    }

    /// Returns the partition, unless this is a whole topic.
    pub(crate) fn single(&self) -> Option<TopicPartition> {
        Some(TopicPartition { topic: self.topic.clone(), partition: self.partition? })
    }

    /// The argument as it was typed.
    pub(crate) fn shown(&self) -> String {
        match self.partition {
            Some(index) => format!("{}:{index}", self.topic),
            None => self.topic.to_string(),
        }
    }

    /// The topic.
    pub(crate) fn topic(&self) -> &TopicName {
        &self.topic
    }
}
