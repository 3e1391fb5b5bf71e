//! Messages between a consumer and the task that keeps it in its group.

use protocol::StrBytes;
use protocol::ids::{TopicName, TopicPartition};
use tokio::sync::oneshot;

use crate::error::Error;

/// A command from the consumer to the task.
pub(super) enum Command {
    /// Joins or rejoins the group.
    Join {
        /// The subscribed topics.
        topics: Vec<TopicName>,
        /// The partitions that the consumer keeps during the rebalance.
        owned: Vec<TopicPartition>,
    },
    /// Leaves the group, and replies when that is done.
    Leave(oneshot::Sender<()>),
}

/// An event from the task to the consumer.
#[derive(Clone, Debug)]
pub(super) enum Event {
    /// The consumer has a new assignment.
    Assigned { identity: Identity, partitions: Vec<TopicPartition>, leads: bool },
    /// The group is rebalancing. The consumer must revoke partitions if necessary, and rejoin.
    Rebalancing,
    /// The group has removed this member, which has lost its partitions and must rejoin.
    Lost(Error),
    /// Joining failed permanently, or another member with the same `group.instance.id` has fenced
    /// this member.
    Failed(Error),
}

/// The identity of a member, for commits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Identity {
    pub(super) member: StrBytes,
    pub(super) generation: i32,
}
