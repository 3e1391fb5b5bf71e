//! The table of the topics in which the brokers keep their own state.
//!
//! Code that treats these topics specially matches on [`SystemTopic`], so that a new one cannot be
//! left out.

use crate::ids::TopicName;
use crate::zookeeper;

/// A topic in which the brokers store their own state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SystemTopic {
    /// `__consumer_offsets`: groups and their committed offsets.
    ConsumerOffsets,
    /// `__transaction_state`: transactional ids.
    TransactionState,
    /// `__share_group_state`: the progress of share groups.
    ShareGroupState,
    /// `_schemas`: the schema registry. Another registry may own it until the brokers take it over.
    Schemas,
    /// `__zookeeper`: the sessions and nodes of the ZooKeeper service.
    ZooKeeper,
}

impl SystemTopic {
    /// All system topics.
    pub const ALL: [Self; 5] = [
        Self::ConsumerOffsets,
        Self::TransactionState,
        Self::ShareGroupState,
        Self::Schemas,
        Self::ZooKeeper,
    ];

    /// Returns the system topic with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|topic| topic.name() == name)
    }

    /// Returns the name of the topic.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ConsumerOffsets => TopicName::CONSUMER_OFFSETS,
            Self::TransactionState => TopicName::TRANSACTION_STATE,
            Self::ShareGroupState => TopicName::SHARE_GROUP_STATE,
            Self::Schemas => TopicName::SCHEMAS,
            Self::ZooKeeper => zookeeper::LOG_TOPIC,
        }
    }

    /// Returns whether `write.caching` may apply to the topic. A power failure could then undo a
    /// transaction's outcome or reuse a schema id, whereas a lost offset only repeats records.
    pub const fn allows_write_caching(self) -> bool {
        match self {
            Self::ConsumerOffsets | Self::ZooKeeper => true,
            Self::TransactionState | Self::ShareGroupState | Self::Schemas => false,
        }
    }
}
