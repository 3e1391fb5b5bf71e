//! The records of a `__consumer_offsets` partition, in Kafka's own layout.
//!
//! Kafka's tools, Burrow, and Kafka brokers that take over our data can read the records. This
//! module converts between the coordinator's types and the layouts in [`protocol::coordinator`].
//!
//! A null value is a tombstone. Unknown records are ignored, and never rewritten: if a newer
//! release wrote them before a downgrade, they must still be there after the next upgrade.

mod consumer;
mod group_metadata;
mod offset_commit;

use bytes::Bytes;
use protocol::control::EndTransactionMarker;
use protocol::coordinator::{
    ClassicGroupKey, ClassicGroupValue, OLD_OFFSET_COMMIT, OffsetCommitKey, OffsetCommitValue,
    RecordValue,
};
use protocol::fields::{FieldError, Reader, text};
use protocol::ids::{PartitionIndex, TopicName};

pub use consumer::{ClassicMember, ConsumerEntry, Current, GroupEpoch, MemberState, Subscription};
pub use group_metadata::{GroupMetadata, MemberMetadata};
pub use offset_commit::CommittedOffset;

use super::ids::GroupId;
use super::roster::Entry;
use super::share::Share;
use super::streams::Streams;
use crate::machine::fields::{Encoded, decode};
use crate::machine::{BatchKind, Producer};

/// A record of `__consumer_offsets`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The committed offset of a group in a partition, or its tombstone.
    Offset {
        /// The group.
        group: GroupId,
        /// The topic, by name.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
        /// The offset with its metadata.
        value: Option<CommittedOffset>,
    },
    /// The members of a classic group and their assignments, or the tombstone of the group.
    Group {
        /// The group.
        group: GroupId,
        /// Its generation and members.
        value: Option<GroupMetadata>,
    },
    /// A record of a group of the consumer protocol.
    Consumer {
        /// The group.
        group: GroupId,
        /// The content. It is boxed because it is larger than an offset, and one request may
        /// contain very many offsets.
        entry: Box<ConsumerEntry>,
    },
    /// A record of a share group.
    Share(GroupId, Box<Entry<Share>>),
    /// A record of a streams group.
    Streams(GroupId, Box<Entry<Streams>>),
    /// An offset that takes effect when this producer's transaction commits (KIP-98).
    Staged {
        /// The producer of the transaction.
        producer: Producer,
        /// The group.
        group: GroupId,
        /// The topic, by name.
        topic: TopicName,
        /// The partition.
        partition: PartitionIndex,
        /// The offset with its metadata.
        value: CommittedOffset,
    },
    /// The end of a transaction, which commits or discards the offsets that it has staged.
    Ended {
        /// The producer of the transaction.
        producer: Producer,
        /// The marker, with the outcome.
        marker: EndTransactionMarker,
    },
}

impl Record {
    /// Returns the kind of batch that the record is written in: plain, transactional or control.
    pub fn batch_kind(&self) -> BatchKind {
        match self {
            Self::Offset { .. }
            | Self::Group { .. }
            | Self::Consumer { .. }
            | Self::Share(..)
            | Self::Streams(..) => BatchKind::Plain,
            Self::Staged { producer, .. } => BatchKind::Transaction(*producer),
            Self::Ended { producer, marker } => BatchKind::Marker(*producer, *marker),
        }
    }

    /// Returns the same offset, staged by a transaction. `None` for all other records.
    pub fn staged(self, producer: Producer) -> Option<Self> {
        match self {
            Self::Offset { group, topic, partition, value: Some(value) } => {
                Some(Self::Staged { producer, group, topic, partition, value })
            }
            _ => None,
        }
    }

    /// The maximum size in a batch: the key, the value, and the varints around them. Cheap to
    /// compute, and never too low.
    pub fn size_max(&self) -> usize {
        const OVERHEAD_BYTES: usize = 64;
        let length = match self {
            Self::Offset { group, topic, value, .. } => {
                group.len() + topic.len() + value.as_ref().map_or(0, CommittedOffset::size_max)
            }
            Self::Staged { group, topic, value, .. } => {
                group.len() + topic.len() + value.size_max()
            }
            Self::Group { group, value } => {
                group.len() + value.as_ref().map_or(0, GroupMetadata::size_max)
            }
            Self::Consumer { group, entry } => group.len() + entry.size_max(),
            Self::Share(group, entry) => group.len() + entry.size(),
            Self::Streams(group, entry) => group.len() + entry.size(),
            Self::Ended { .. } => 0,
        };
        OVERHEAD_BYTES + length
    }

    /// Encodes the key and the value.
    pub fn encode(&self) -> Encoded {
        let offset = |group: &str, topic: &str, index: &PartitionIndex, value: Option<_>| {
            let group = text(group);
            let topic = text(topic);
            let partition = index.get();
            let key = OffsetCommitKey { group, topic, partition };
            Encoded::new(&key, value.map(CommittedOffset::to_value))
        };
        match self {
            Self::Offset { group, topic, partition, value } => {
                offset(group, topic, partition, value.as_ref())
            }
            Self::Staged { group, topic, partition, value, .. } => {
                offset(group, topic, partition, Some(value))
            }
            Self::Consumer { group, entry } => entry.encode(group),
            Self::Share(group, entry) => entry.encode(group),
            Self::Streams(group, entry) => entry.encode(group),
            // A marker needs no key or value here: its control batch carries all the information.
            Self::Ended { .. } => Encoded { key: Bytes::new(), value: None },
            Self::Group { group, value } => {
                let key = ClassicGroupKey { group: text(group) };
                Encoded::new(&key, value.as_ref().map(GroupMetadata::to_value))
            }
        }
    }

    /// Decodes a record. Returns `None` if its kind is not supported.
    pub fn decode(key: Bytes, value: Option<Bytes>) -> Result<Option<Self>, FieldError> {
        let mut key = Reader::versioned(key, None)?;
        if let Some((group, entry)) = Entry::decode(&mut key, value.as_ref())? {
            return Ok(Some(Self::Share(group, entry.into())));
        } else if let Some((group, entry)) = Entry::decode(&mut key, value.as_ref())? {
            return Ok(Some(Self::Streams(group, entry.into())));
        }
        Ok(Some(match key.version() {
            OLD_OFFSET_COMMIT | OffsetCommitValue::KIND => {
                let OffsetCommitKey { group, topic, partition } = key.read()?;
                Self::Offset {
                    group: GroupId::new(&group),
                    topic: TopicName::new(&topic)?,
                    partition: PartitionIndex(partition),
                    value: decode(value, |value| Ok(CommittedOffset::from_value(&value)))?,
                }
            }
            ClassicGroupValue::KIND => Self::Group {
                group: GroupId::new(&key.read::<ClassicGroupKey>()?.group),
                value: decode(value, |value| Ok(GroupMetadata::from_value(value)))?,
            },
            _ => match ConsumerEntry::decode(&mut key, value)? {
                Some((group, entry)) => Self::Consumer { group, entry: entry.into() },
                None => return Ok(None),
            },
        }))
    }
}

#[cfg(test)]
mod tests;
