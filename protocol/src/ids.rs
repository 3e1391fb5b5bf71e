//! Types for ids and offsets.
//!
//! Each one is a newtype, so that a leader epoch cannot be passed as an offset by mistake.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::alphabet::URL_SAFE;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use uuid::Uuid;

/// The encoding of topic ids. Like Java's decoder, it ignores the four unused bits of the last
/// digit.
const BASE64: GeneralPurpose =
    GeneralPurpose::new(&URL_SAFE, NO_PAD.with_decode_allow_trailing_bits(true));

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($inner:ty)) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
        pub struct $name(pub $inner);

        impl $name {
            /// Returns the plain number, for the wire and the disk.
            pub const fn get(self) -> $inner {
                self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($name), self.0)
            }
        }
    };
}

number! {
    /// The position of a record in its partition, from 0. Compaction leaves gaps.
    Offset(i64)
}
number! {
    /// The number of leader changes of a partition (KIP-101). On the wire, −1 means "unknown".
    LeaderEpoch(i32)
}
number! {
    /// The id of a broker or controller: `node.id` in its configuration.
    NodeId(i32)
}
number! {
    /// The number of a partition within its topic, from 0.
    PartitionIndex(i32)
}
number! {
    /// The id that a broker assigned to an idempotent or transactional producer (KIP-98).
    ProducerId(i64)
}
number! {
    /// The incarnation of a producer id. Producers with an older epoch are fenced (KIP-98,
    /// KIP-360).
    ProducerEpoch(i16)
}
number! {
    /// The number of a record among those that its producer sent to a partition. Wraps from
    /// `i32::MAX` to 0.
    Sequence(i32)
}
number! {
    /// Milliseconds since the Unix epoch, as in record timestamps. On the wire, −1 means "none".
    TimestampMs(i64)
}

impl Offset {
    /// The first offset of every partition.
    pub const ZERO: Self = Self(0);

    /// Returns this offset plus `count`. Offsets never overflow: no log reaches 2^63 records.
    pub const fn plus(self, count: i64) -> Self {
        Self(self.0.checked_add(count).expect("offsets stay below 2^63"))
    }

    /// Returns the offset after this one.
    pub const fn next(self) -> Self {
        self.plus(1)
    }
}

impl LeaderEpoch {
    /// The value for an unknown epoch.
    pub const NONE: Self = Self(-1);
}

impl ProducerId {
    /// The value in batches without an idempotent producer.
    pub const NONE: Self = Self(-1);
}

impl ProducerEpoch {
    /// The value in batches without an idempotent producer.
    pub const NONE: Self = Self(-1);
}

impl Sequence {
    /// The value in batches without an idempotent producer.
    pub const NONE: Self = Self(-1);

    /// Returns this sequence number plus `count`. Wraps from `i32::MAX` to 0, as in producers.
    pub const fn plus(self, count: i32) -> Self {
        Self(((self.0 as i64 + count as i64) & (i32::MAX as i64)) as i32)
    }
}

impl TimestampMs {
    /// The value for a missing timestamp.
    pub const NONE: Self = Self(-1);
}

/// The id of a topic. A topic that is deleted and recreated gets a new one (KIP-516).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct TopicId(pub Uuid);

impl TopicId {
    /// The value for an unknown id.
    pub const ZERO: Self = Self(Uuid::nil());
}

impl fmt::Display for TopicId {
    /// Writes URL-safe base64 without padding, like Kafka's tools.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&BASE64.encode(self.0.as_bytes()))
    }
}

impl fmt::Debug for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TopicId({self})")
    }
}

impl std::str::FromStr for TopicId {
    type Err = InvalidTopicId;

    fn from_str(text: &str) -> Result<Self, InvalidTopicId> {
        let bytes = BASE64.decode(text).map_err(|_| InvalidTopicId)?;
        Uuid::from_slice(&bytes).map(Self).map_err(|_| InvalidTopicId)
    }
}

/// Changes random bytes so that their URL-safe base64 form does not begin with a dash, which tools
/// would take for a flag. Every generator of ids calls this; Kafka's `Uuid.randomUuid` has the same
/// rule.
pub fn without_leading_dash<const N: usize>(mut random: [u8; N]) -> [u8; N] {
    const DASH: u8 = 62;
    if let Some(first) = random.first_mut().filter(|first| **first >> 2 == DASH) {
        *first &= 0x7f;
    }
    random
}

/// The error for text that is not an id in URL-safe base64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a topic id must be 22 characters of URL-safe base64")]
pub struct InvalidTopicId;

/// The name of a topic. Valid names have 1 to 249 characters of `[a-zA-Z0-9._-]` and are not `.` or
/// `..`, so that they can be directory names. [`TopicName::new`] is the only way to create one.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicName(Arc<str>);

impl TopicName {
    /// The maximum length. A partition's directory adds a dash and the partition's number, and must
    /// fit into 255 bytes.
    pub const LENGTH_MAX: usize = 249;

    /// Validates the name.
    pub fn new(name: &str) -> Result<Self, InvalidTopicName> {
        if name.is_empty() {
            return Err(InvalidTopicName::Empty);
        }
        if name == "." || name == ".." {
            return Err(InvalidTopicName::Dots);
        }
        if name.len() > Self::LENGTH_MAX {
            return Err(InvalidTopicName::TooLong(name.len()));
        }
        let illegal = |c: &char| !(c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-'));
        match name.chars().find(illegal) {
            Some(c) => Err(InvalidTopicName::Character(c)),
            None => Ok(Self(name.into())),
        }
    }

    /// Returns the name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether this topic stores the broker's own state. Clients can read it, but not write
    /// to it.
    pub fn is_internal(&self) -> bool {
        matches!(
            self.as_str(),
            Self::CONSUMER_OFFSETS | Self::TRANSACTION_STATE | Self::SHARE_GROUP_STATE
        )
    }

    /// The topic in which group coordinators store their state.
    pub const CONSUMER_OFFSETS: &'static str = "__consumer_offsets";
    /// The topic in which transaction coordinators store their state.
    pub const TRANSACTION_STATE: &'static str = "__transaction_state";
    /// The topic that stores the state of share groups.
    pub const SHARE_GROUP_STATE: &'static str = "__share_group_state";
    /// The topic in which a schema registry stores its schemas.
    pub const SCHEMAS: &'static str = "_schemas";
}

impl std::ops::Deref for TopicName {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl std::borrow::Borrow<str> for TopicName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for TopicName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

/// The reason why a topic name is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTopicName {
    /// The name is empty.
    #[error("the topic name is empty")]
    Empty,
    /// The name is `.` or `..`, which are special directories.
    #[error("a topic name cannot be \".\" or \"..\"")]
    Dots,
    /// The name has more than [`TopicName::LENGTH_MAX`] characters.
    #[error("the topic name has {0} characters; the maximum is {max}", max = TopicName::LENGTH_MAX)]
    TooLong(usize),
    /// A character is not an ASCII letter, a digit, `.`, `_` or `-`.
    #[error(
        "the topic name contains {0:?}; only ASCII letters, digits, '.', '_' and '-' are allowed"
    )]
    Character(char),
}

/// A partition, identified by the name of its topic.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPartition {
    /// The topic.
    pub topic: TopicName,
    /// The number of the partition.
    pub partition: PartitionIndex,
}

impl fmt::Display for TopicPartition {
    /// Writes `topic-3`, the name of the partition's directory.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

impl fmt::Debug for TopicPartition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_id_prints_as_kafka_prints_it_and_parses_back() {
        let id = TopicId(Uuid::from_u128(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10));
        assert_eq!(id.to_string(), "AQIDBAUGBwgJCgsMDQ4PEA");
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!("short".parse::<TopicId>(), Err(InvalidTopicId));
    }

    #[test]
    fn sequences_wrap_to_zero() {
        assert_eq!(Sequence(i32::MAX).plus(1), Sequence(0));
        assert_eq!(Sequence(i32::MAX - 1).plus(3), Sequence(1));
    }

    #[test]
    fn topic_names_that_could_escape_their_directory_are_rejected() {
        assert_eq!(
            TopicName::new("apache_logs-1.x").map(|name| name.to_string()),
            Ok("apache_logs-1.x".into())
        );
        assert_eq!(TopicName::new(".."), Err(InvalidTopicName::Dots));
        assert_eq!(TopicName::new("a/b"), Err(InvalidTopicName::Character('/')));
        assert_eq!(TopicName::new(&"x".repeat(250)), Err(InvalidTopicName::TooLong(250)));
    }
}
