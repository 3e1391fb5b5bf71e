//! The record layouts of `__consumer_offsets` and `__transaction_state`. The coordinators and the
//! tools that print records share them.
//!
//! A key begins with the number of the record's kind. A value begins with its version. A null value
//! is a tombstone.

pub mod queues;

use bytes::Bytes;
use uuid::Uuid;

use crate::StrBytes;
use crate::fields::{Field, FieldError, Reader, ToJson, Writer};
use crate::layout::layouts;

/// The value of one kind of record.
pub trait RecordValue: Field + ToJson {
    /// The fields of the key.
    type Key: Field + ToJson;
    /// The number of the kind, within its topic.
    const KIND: i16;
    /// The name of the kind, for messages.
    const NAME: &'static str;
    /// The newest version.
    const NEWEST: i16;
    /// The first flexible version.
    const FLEXIBLE: i16;

    /// Encodes a key of this kind.
    fn encode_key(key: &Self::Key) -> Bytes {
        Writer::versioned(Self::KIND, false, key)
    }

    /// Encodes the value in this version.
    fn encode(&self, version: i16) -> Bytes {
        Writer::versioned(version, version >= Self::FLEXIBLE, self)
    }

    /// Decodes a value, and returns it with its version. Bytes after the last field are ignored, as
    /// in Kafka.
    fn decode(bytes: Bytes) -> Result<(i16, Self), FieldError> {
        let mut input = Reader::versioned(bytes, Some(Self::FLEXIBLE))?;
        let version = input.version();
        if !(0..=Self::NEWEST).contains(&version) {
            return Err(FieldError::Version { what: Self::NAME, version, newest: Self::NEWEST });
        }
        Ok((version, input.read()?))
    }
}

macro_rules! kinds {
    ($($kind:literal $name:literal: $key:ty => $value:ty, up to $newest:literal, flexible from $flexible:literal;)*) => {$(
        impl RecordValue for $value {
            type Key = $key;
            const KIND: i16 = $kind;
            const NAME: &'static str = $name;
            const NEWEST: i16 = $newest;
            const FLEXIBLE: i16 = $flexible;
        }
    )*};
}

use kinds;

kinds! {
    // `__consumer_offsets`
    1 "offset commit": OffsetCommitKey => OffsetCommitValue, up to 4, flexible from 4;
    2 "group metadata": ClassicGroupKey => ClassicGroupValue, up to 4, flexible from 4;
    3 "group epoch": GroupKey => GroupEpochValue, up to 0, flexible from 0;
    5 "member": MemberKey => MemberValue, up to 0, flexible from 0;
    6 "assignment epoch": GroupKey => TargetEpochValue, up to 0, flexible from 0;
    7 "target assignment": MemberKey => TargetValue, up to 0, flexible from 0;
    8 "current assignment": MemberKey => CurrentValue, up to 0, flexible from 0;
    16 "regular expression": PatternKey => PatternValue, up to 0, flexible from 0;
    // `__transaction_state`
    0 "transaction": TransactionKey => TransactionValue, up to 1, flexible from 1;
}

/// The record kind that Kafka used for offset commits before 0.9. The layout is the same.
pub const OLD_OFFSET_COMMIT: i16 = 0;

layouts! {
    /// The key of a committed offset.
    OffsetCommitKey { group: StrBytes, topic: StrBytes, partition: i32, }
    /// A committed offset.
    OffsetCommitValue {
        offset: i64,
        leader_epoch: i32 [3..] = -1,
        metadata: StrBytes,
        commit_timestamp: i64,
        expire_timestamp: i64 [1..=1] = -1,
        0 => topic_id: Uuid,
    }

    /// The key of a classic group.
    ClassicGroupKey { group: StrBytes, }
    /// A generation of a classic group.
    ClassicGroupValue {
        protocol_type: StrBytes,
        generation: i32,
        protocol: Option<StrBytes>,
        leader: Option<StrBytes>,
        current_state_timestamp: i64 [2..] = -1,
        members: Vec<ClassicGroupMember>,
    }
    /// A member of a classic group.
    ClassicGroupMember {
        member_id: StrBytes,
        group_instance_id: Option<StrBytes> [3..],
        client_id: StrBytes,
        client_host: StrBytes,
        rebalance_timeout: i32 [1..] = -1,
        session_timeout: i32,
        subscription: Bytes,
        assignment: Bytes,
    }

    /// The key of a group-level record, for a group that uses the consumer protocol (KIP-848).
    GroupKey { group_id: StrBytes, }
    /// The key of a record about one member of such a group.
    MemberKey { group_id: StrBytes, member_id: StrBytes, }
    /// The group epoch.
    GroupEpochValue { epoch: i32, 0 => metadata_hash: i64, }
    /// A member and its subscription.
    MemberValue {
        instance_id: Option<StrBytes>,
        rack_id: Option<StrBytes>,
        client_id: StrBytes,
        client_host: StrBytes,
        subscribed_topic_names: Vec<StrBytes>,
        subscribed_topic_regex: Option<StrBytes>,
        rebalance_timeout_ms: i32,
        server_assignor: Option<StrBytes>,
        0 => classic_member_metadata: Option<ClassicMemberMetadata> = Some(ClassicMemberMetadata::default()),
    }
    /// The additional fields of a member that uses the classic protocol.
    ClassicMemberMetadata { session_timeout_ms: i32, supported_protocols: Vec<ClassicProtocol>, }
    /// An assignor of such a member, with its subscription.
    ClassicProtocol { name: StrBytes, metadata: Bytes, }
    /// The group epoch that the target assignment was computed for.
    TargetEpochValue { assignment_epoch: i32, 0 => assignment_timestamp: i64, }
    /// The partitions that a member should own.
    TargetValue { topic_partitions: Vec<AssignedTopic>, }
    /// The partitions that a member owns.
    CurrentValue {
        member_epoch: i32,
        previous_member_epoch: i32,
        state: i8,
        assigned_partitions: Vec<AssignedTopic>,
        partitions_pending_revocation: Vec<AssignedTopic>,
    }
    /// Partitions of one topic. Only partitions that a member owns have assignment epochs.
    AssignedTopic { topic_id: Uuid, partitions: Vec<i32>, 0 => assignment_epochs: Option<Vec<i32>>, }
    /// The key of a regular expression that a group subscribes to.
    PatternKey { group_id: StrBytes, regular_expression: StrBytes, }
    /// The topics that match a regular expression.
    PatternValue { topics: Vec<StrBytes>, version: i64, timestamp: i64, }

    /// The key of a transactional id.
    TransactionKey { transactional_id: StrBytes, }
    /// The state of a transactional id.
    TransactionValue {
        producer_id: i64,
        0 => previous_producer_id: i64 = -1,
        1 => next_producer_id: i64 = -1,
        producer_epoch: i16,
        3 => next_producer_epoch: i16 = -1,
        transaction_timeout_ms: i32,
        transaction_status: i8,
        transaction_partitions: Option<Vec<TransactionTopic>>,
        transaction_last_update_timestamp_ms: i64,
        transaction_start_timestamp_ms: i64,
        2 => client_transaction_version: i16,
    }
    /// The partitions of one topic in a transaction.
    TransactionTopic { topic: StrBytes, partition_ids: Vec<i32>, }
}
