//! The sender of a request that appends or deletes records.

use protocol::ErrorCode;
use protocol::ids::TopicName;
use protocol::zookeeper::{CLIENT_ID, LOG_TOPIC};

use crate::api::call::Call;

/// Decides which topics a request may change. It depends on the client id, so it prevents
/// accidents, but does not replace ACLs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Writer {
    Client,
    /// The ZooKeeper service of any broker, which keeps its log in a topic.
    ZooKeeperService,
}

impl Writer {
    pub(super) fn of(call: &Call<'_>) -> Self {
        match call.head.client_id.as_deref() {
            Some(CLIENT_ID) => Self::ZooKeeperService,
            _ => Self::Client,
        }
    }

    /// Refuses a topic that holds the brokers' own state, with Kafka's error for internal topics.
    pub(super) fn check(self, topic: &TopicName) -> Result<(), ErrorCode> {
        if topic.is_internal() || (topic.as_str() == LOG_TOPIC && self == Self::Client) {
            Err(ErrorCode::InvalidTopicException)
        } else {
            Ok(())
        }
    }
}
