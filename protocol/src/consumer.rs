//! The consumer protocol: the data that members of a consumer group exchange through the
//! coordinator.
//!
//! A member sends its [`Subscription`] with JoinGroup, and the leader sends every member's
//! [`Assignment`] with SyncGroup. The broker treats both as opaque bytes. Both start with a
//! version. Newer versions only append fields, so decoding ignores unknown trailing fields (KIP-429
//! added the owned partitions, KIP-792 the generation, KIP-881 the rack).
//!
//! `kafka-protocol` has these messages too, but it allocates memory for as many elements as a
//! message declares, without a check.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::StrBytes;
use crate::fields::{Field, FieldError, Reader, Writer, text};
use crate::ids::{PartitionIndex, TopicName, TopicPartition};
use crate::layout::layouts;

/// The newest known version of subscriptions and assignments. Both are encoded in this version.
pub const VERSION: i16 = 3;

layouts! {
    /// The layout of a [`Subscription`].
    SubscriptionLayout {
        topics: Vec<StrBytes>,
        user_data: Option<Bytes>,
        owned_partitions: Vec<TopicLayout> [1..],
        generation_id: i32 [2..] = -1,
        rack_id: Option<StrBytes> [3..],
    }
    /// The layout of an [`Assignment`].
    AssignmentLayout { assigned_partitions: Vec<TopicLayout>, user_data: Option<Bytes>, }
    /// The partitions of one topic.
    TopicLayout { topic: StrBytes, partitions: Vec<i32>, }
}

/// The subscription of a member, with the partitions that it owns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subscription {
    /// The subscribed topics.
    pub topics: Vec<TopicName>,
    /// Data of the assignor.
    pub user_data: Option<Bytes>,
    /// The partitions that the member keeps unless it is told to revoke them (cooperative
    /// rebalancing).
    pub owned: Vec<TopicPartition>,
    /// The generation in which the member got the owned partitions; −1 if unknown.
    pub generation: i32,
    /// `client.rack`.
    pub rack: Option<String>,
}

/// The assignment of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assignment {
    /// The assigned partitions.
    pub partitions: Vec<TopicPartition>,
    /// Data of the assignor.
    pub user_data: Option<Bytes>,
}

/// Bytes that do not follow the consumer protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a member of the group sent data that does not follow Kafka's consumer protocol")]
pub struct InvalidBytes;

impl From<FieldError> for InvalidBytes {
    fn from(_: FieldError) -> Self {
        Self
    }
}

impl Subscription {
    /// Encodes the subscription for JoinGroup.
    pub fn encode(&self) -> Bytes {
        let layout = SubscriptionLayout {
            topics: self.topics.iter().map(|topic| text(topic)).collect(),
            user_data: self.user_data.clone(),
            owned_partitions: by_topic(&self.owned),
            generation_id: self.generation,
            rack_id: self.rack.as_deref().map(text),
        };
        Writer::versioned(VERSION, false, &layout)
    }

    /// Decodes a member's subscription.
    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidBytes> {
        let (_, layout): (_, SubscriptionLayout) = decode(Bytes::copy_from_slice(bytes))?;
        Ok(Self {
            topics: layout.topics.iter().map(topic_name).collect::<Result<_, _>>()?,
            user_data: layout.user_data,
            owned: flattened(&layout.owned_partitions)?,
            generation: layout.generation_id,
            rack: layout.rack_id.as_deref().map(str::to_owned),
        })
    }
}

impl Assignment {
    /// Encodes the assignment for SyncGroup.
    pub fn encode(&self) -> Bytes {
        let assigned_partitions = by_topic(&self.partitions);
        let user_data = self.user_data.clone();
        Writer::versioned(VERSION, false, &AssignmentLayout { assigned_partitions, user_data })
    }

    /// Decodes an assignment. Coordinators send no bytes at all to a member that has no assignment.
    pub fn decode(bytes: &[u8]) -> Result<Self, InvalidBytes> {
        if bytes.is_empty() {
            return Ok(Self::default());
        }
        let (_, layout): (_, AssignmentLayout) = decode(Bytes::copy_from_slice(bytes))?;
        Ok(Self {
            partitions: flattened(&layout.assigned_partitions)?,
            user_data: layout.user_data,
        })
    }
}

/// Decodes a subscription or an assignment, or only the leading fields of one. Returns the version
/// and the decoded value.
pub fn decode<T: Field>(bytes: Bytes) -> Result<(i16, T), InvalidBytes> {
    let mut input = Reader::versioned(bytes, None)?;
    if input.version() < 0 { Err(InvalidBytes) } else { Ok((input.version(), input.read()?)) }
}

fn by_topic(partitions: &[TopicPartition]) -> Vec<TopicLayout> {
    let mut topics: BTreeMap<&TopicName, Vec<i32>> = BTreeMap::new();
    for topic_partition in partitions {
        topics.entry(&topic_partition.topic).or_default().push(topic_partition.partition.get());
    }
    topics
        .into_iter()
        .map(|(topic, partitions)| TopicLayout { topic: text(topic), partitions })
        .collect()
}

fn flattened(topics: &[TopicLayout]) -> Result<Vec<TopicPartition>, InvalidBytes> {
    let mut all = Vec::new();
    for TopicLayout { topic, partitions } in topics {
        let topic = topic_name(topic)?;
        let topic_partition = |index: &i32| TopicPartition {
            topic: topic.clone(),
            partition: PartitionIndex(*index),
        };
        all.extend(partitions.iter().map(topic_partition));
    }
    Ok(all)
}

fn topic_name(name: &StrBytes) -> Result<TopicName, InvalidBytes> {
    TopicName::new(name).map_err(|_| InvalidBytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(topic: &str, partition: i32) -> TopicPartition {
        let topic = TopicName::new(topic).expect("a valid name");
        TopicPartition { topic, partition: PartitionIndex(partition) }
    }

    #[test]
    fn both_messages_round_trip() {
        let subscription = Subscription {
            topics: vec![TopicName::new("a").expect("legal"), TopicName::new("b").expect("legal")],
            user_data: Some(Bytes::from_static(b"notes")),
            owned: vec![of("a", 0), of("a", 2), of("b", 1)],
            generation: 7,
            rack: Some("r1".into()),
        };
        assert_eq!(Subscription::decode(&subscription.encode()), Ok(subscription));
        let assignment = Assignment { partitions: vec![of("a", 1)], user_data: None };
        assert_eq!(Assignment::decode(&assignment.encode()), Ok(assignment));
    }

    #[test]
    fn subscriptions_of_version_0_are_decoded() {
        // Version 0, as written by librdkafka's range assignor: one topic "t", no user data.
        let bytes = [0, 0, 0, 0, 0, 1, 0, 1, b't', 255, 255, 255, 255];
        let read = Subscription::decode(&bytes).expect("a legal subscription");
        assert_eq!(read.topics, [TopicName::new("t").expect("legal")]);
        assert_eq!((read.owned.len(), read.generation), (0, -1));
    }

    #[test]
    fn truncated_data_and_wrong_counts_are_rejected() {
        let whole = Subscription { owned: vec![of("a", 0)], ..Subscription::default() }.encode();
        for length in 0..whole.len() {
            assert_eq!(Subscription::decode(&whole[..length]), Err(InvalidBytes), "{length}");
        }
        let bad_length = [0, 0, 127, 255, 255, 255];
        assert_eq!(Subscription::decode(&bad_length), Err(InvalidBytes));
    }
}
