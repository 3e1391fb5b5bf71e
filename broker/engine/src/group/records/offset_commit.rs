//! A committed offset of a group in a partition.

use std::sync::Arc;

use protocol::coordinator::OffsetCommitValue;
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, Offset, TimestampMs, TopicId};

/// A committed offset, with its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: Offset,
    /// The epoch of the last record read (KIP-320), or [`LeaderEpoch::NONE`].
    pub leader_epoch: LeaderEpoch,
    /// The text that the consumer attached.
    pub metadata: Arc<str>,
    /// When it was committed, by the coordinator's wall clock; or [`Self::TIMESTAMP_PENDING`].
    pub committed: TimestampMs,
    /// The expiry time, if the commit specified its own retention (OffsetCommit before version 5).
    /// Otherwise [`TimestampMs::NONE`], and expiry depends on the state of the group (KIP-211).
    pub expires: TimestampMs,
    /// The topic id from the commit, else [`TopicId::ZERO`].
    pub topic_id: TopicId,
}

const WITH_EXPIRY: i16 = 1;
const PLAIN: i16 = 3;
const WITH_TOPIC_ID: i16 = 4;

impl CommittedOffset {
    /// The time of a commit that a restore has written, because all replicas need the same bytes.
    /// Its coordinator gives it a timestamp.
    pub const TIMESTAMP_PENDING: TimestampMs = TimestampMs(i64::MAX);

    /// Clears the fields that the record layout cannot store, so that the state in memory equals
    /// the state after a replay.
    pub(in crate::group) fn normalized(mut self) -> Self {
        if self.expires != TimestampMs::NONE {
            self.leader_epoch = LeaderEpoch::NONE;
            self.topic_id = TopicId::ZERO;
        }
        self
    }

    /// The maximum size in any layout.
    pub(super) fn size_max(&self) -> usize {
        64 + self.metadata.len()
    }

    /// Returns the value with its version. Only version 1 has an expiry time. That version drops
    /// the leader epoch, as in Kafka.
    pub(super) fn to_value(&self) -> (i16, OffsetCommitValue) {
        let version = match () {
            () if self.expires != TimestampMs::NONE => WITH_EXPIRY,
            () if self.topic_id != TopicId::ZERO => WITH_TOPIC_ID,
            () => PLAIN,
        };
        let value = OffsetCommitValue {
            offset: self.offset.get(),
            leader_epoch: self.leader_epoch.get(),
            metadata: text(&self.metadata),
            commit_timestamp: self.committed.get(),
            expire_timestamp: self.expires.get(),
            topic_id: self.topic_id.0,
        };
        (version, value)
    }

    pub(super) fn from_value(value: &OffsetCommitValue) -> Self {
        Self {
            offset: Offset(value.offset),
            leader_epoch: LeaderEpoch(value.leader_epoch),
            metadata: value.metadata.as_str().into(),
            committed: TimestampMs(value.commit_timestamp),
            expires: TimestampMs(value.expire_timestamp),
            topic_id: TopicId(value.topic_id),
        }
    }
}
