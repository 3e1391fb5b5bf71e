//! Decoding records of the coordinators' topics to JSON with Kafka's field names.
//!
//! The output matches that of Kafka's tools. [`protocol::coordinator`] defines the record schemas.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use protocol::consumer::{self, AssignmentLayout, SubscriptionLayout};
use protocol::coordinator::queues::{
    ShareCurrentValue, ShareGroupValue, ShareMemberValue, SharePartitionsValue, ShareSnapshotValue,
    ShareTargetEpochValue, ShareTargetValue, ShareUpdateValue, StreamsCurrentValue,
    StreamsGroupValue, StreamsMemberValue, StreamsTargetEpochValue,
};
use protocol::coordinator::{
    ClassicGroupValue, CurrentValue, GroupEpochValue, MemberValue, OLD_OFFSET_COMMIT,
    OffsetCommitValue, PatternValue, RecordValue, TargetEpochValue, TargetValue, TransactionValue,
};
use protocol::fields::{Field, FieldError, Reader, ToJson};
use protocol::ids::TopicName;
use protocol::messages::streams::{Assignment, Topology};
use serde_json::{Value, json};

/// The names of the transaction states, indexed by state code.
const STATES: &[&str] = &[
    "Empty",
    "Ongoing",
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "Dead",
    "PrepareEpochFence",
];

/// A coordinator topic. Each topic numbers its record kinds independently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CoordinatorTopic {
    /// `__consumer_offsets`: groups and their committed offsets.
    Offsets,
    /// `__transaction_state`: transactional ids.
    Transactions,
    /// `__share_group_state`: the progress of share groups.
    ShareStates,
}

/// The decoded key and value of a record.
#[derive(Clone, Debug, PartialEq)]
pub struct Decoded {
    /// The number of the record kind, which is the version of the key.
    pub kind: i16,
    /// The fields of the key.
    pub key: Value,
    /// The version and fields of the value; `None` for a tombstone.
    pub value: Option<(i16, Value)>,
}

/// The reason why a record cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Undecodable {
    /// The record kind is unknown.
    #[error("unknown record kind {0}")]
    Kind(i16),
    /// The version of the value is unknown.
    #[error("unknown version {layout} of record kind {kind}")]
    Layout {
        /// The version of the value.
        layout: i16,
        /// The number of the record kind.
        kind: i16,
    },
    /// The bytes are not a valid record of this kind.
    #[error(transparent)]
    Malformed(#[from] FieldError),
}

impl CoordinatorTopic {
    /// Returns the coordinator topic with this name.
    pub fn named(name: &TopicName) -> Option<Self> {
        match name.as_str() {
            TopicName::CONSUMER_OFFSETS => Some(Self::Offsets),
            TopicName::TRANSACTION_STATE => Some(Self::Transactions),
            TopicName::SHARE_GROUP_STATE => Some(Self::ShareStates),
            _ => None,
        }
    }

    /// Decodes a record.
    pub fn decode(self, key: &[u8], value: Option<&[u8]>) -> Result<Decoded, Undecodable> {
        let key = Reader::versioned(Bytes::copy_from_slice(key), None)?;
        let decode = match (self, key.version()) {
            (Self::Offsets, OLD_OFFSET_COMMIT | OffsetCommitValue::KIND) => {
                decode::<OffsetCommitValue>
            }
            (Self::Offsets, ClassicGroupValue::KIND) => decode::<ClassicGroupValue>,
            (Self::Offsets, GroupEpochValue::KIND) => decode::<GroupEpochValue>,
            (Self::Offsets, MemberValue::KIND) => decode::<MemberValue>,
            (Self::Offsets, TargetEpochValue::KIND) => decode::<TargetEpochValue>,
            (Self::Offsets, TargetValue::KIND) => decode::<TargetValue>,
            (Self::Offsets, CurrentValue::KIND) => decode::<CurrentValue>,
            (Self::Offsets, PatternValue::KIND) => decode::<PatternValue>,
            (Self::Offsets, ShareMemberValue::KIND) => decode::<ShareMemberValue>,
            (Self::Offsets, ShareGroupValue::KIND) => decode::<ShareGroupValue>,
            (Self::Offsets, ShareTargetEpochValue::KIND) => decode::<ShareTargetEpochValue>,
            (Self::Offsets, ShareTargetValue::KIND) => decode::<ShareTargetValue>,
            (Self::Offsets, ShareCurrentValue::KIND) => decode::<ShareCurrentValue>,
            (Self::Offsets, SharePartitionsValue::KIND) => decode::<SharePartitionsValue>,
            (Self::Offsets, StreamsGroupValue::KIND) => decode::<StreamsGroupValue>,
            (Self::Offsets, StreamsMemberValue::KIND) => decode::<StreamsMemberValue>,
            (Self::Offsets, StreamsTargetEpochValue::KIND) => decode::<StreamsTargetEpochValue>,
            (Self::Offsets, Assignment::KIND) => decode::<Assignment>,
            (Self::Offsets, StreamsCurrentValue::KIND) => decode::<StreamsCurrentValue>,
            (Self::Offsets, Topology::KIND) => decode::<Topology>,
            (Self::ShareStates, ShareSnapshotValue::KIND) => decode::<ShareSnapshotValue>,
            (Self::ShareStates, ShareUpdateValue::KIND) => decode::<ShareUpdateValue>,
            (Self::Transactions, TransactionValue::KIND) => decode::<TransactionValue>,
            (_, kind) => return Err(Undecodable::Kind(kind)),
        };
        let mut decoded = decode(key, value)?;
        let fields = decoded.value.as_mut().map(|(_, fields)| fields);
        if let Some(status) = fields.and_then(|fields| fields.get_mut("transactionStatus")) {
            let name = status.as_u64().and_then(|code| STATES.get(code as usize));
            *status = json!(name.map_or_else(|| status.to_string(), ToString::to_string));
        }
        Ok(decoded)
    }
}

fn decode<V: RecordValue>(mut key: Reader, value: Option<&[u8]>) -> Result<Decoded, Undecodable> {
    let kind = key.version();
    let key = key.read::<V::Key>()?.to_json(0);
    let value = match value.map(Bytes::copy_from_slice).map(V::decode).transpose() {
        Err(FieldError::Version { version, .. }) => {
            return Err(Undecodable::Layout { layout: version, kind });
        }
        value => value?.map(|(version, value)| (version, value.to_json(version))),
    };
    Ok(Decoded { kind, key, value })
}

impl Decoded {
    /// Decodes the subscriptions and assignments of a consumer group's members. Coordinators treat
    /// them as opaque bytes.
    pub fn with_consumer_protocol(mut self) -> Self {
        if let Some((_, value)) = &mut self.value {
            let is_consumer = value.get("protocolType") == Some(&json!("consumer"));
            let members = value.get_mut("members").and_then(Value::as_array_mut);
            for member in members.filter(|_| is_consumer).into_iter().flatten() {
                expand::<SubscriptionLayout>(&mut member["subscription"]);
                expand::<AssignmentLayout>(&mut member["assignment"]);
            }
        }
        self
    }
}

/// Replaces a Base64 string with the fields that it encodes. Invalid bytes and unknown versions
/// stay unchanged.
fn expand<T: Field + ToJson>(field: &mut Value) {
    let bytes = field.as_str().and_then(|text| STANDARD.decode(text).ok());
    let decoded = bytes.and_then(|bytes| consumer::decode::<T>(bytes.into()).ok());
    if let Some((version @ ..=consumer::VERSION, decoded)) = decoded {
        *field = decoded.to_json(version);
    }
}

#[cfg(test)]
mod tests {
    use super::CoordinatorTopic::{Offsets, Transactions};
    use super::*;

    #[test]
    fn an_offset_commit_is_decoded() {
        let key = b"\0\x01\0\x01g\0\x01t\0\0\0\x02";
        let value = b"\0\x03\0\0\0\0\0\0\0\x05\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\x07";
        let decoded = Offsets.decode(key, Some(value)).expect("a commit");
        assert_eq!(json!(decoded.key).to_string(), r#"{"group":"g","topic":"t","partition":2}"#);
        let (layout, value) = decoded.value.expect("no tombstone");
        let expected = r#"{"offset":5,"leaderEpoch":-1,"metadata":"","commitTimestamp":7}"#;
        assert_eq!((layout, json!(value).to_string().as_str()), (3, expected));
    }

    /// The bytes are from this broker, and the expected text is from `DumpLogSegments` of Kafka
    /// 4.4.0.
    #[test]
    fn a_member_of_the_consumer_protocol_is_decoded_with_its_assignment() {
        let key = b"\0\x08\0\x01g\0\x01m";
        let mut value = b"\0\0\0\0\0\x02\0\0\0\x01\0\x02".to_vec();
        value.extend([0; 15]);
        // Topic 1, partition 3, since epoch 2; no partitions pending revocation.
        value.extend(b"\x01\x02\0\0\0\x03\x01\0\x05\x02\0\0\0\x02\x01\0");
        let decoded = Offsets.decode(key, Some(&value)).expect("a member");
        assert_eq!(json!(decoded.key).to_string(), r#"{"groupId":"g","memberId":"m"}"#);
        let assigned =
            r#"{"topicId":"AAAAAAAAAAAAAAAAAAAAAQ","partitions":[3],"assignmentEpochs":[2]}"#;
        let expected = format!(
            r#"{{"memberEpoch":2,"previousMemberEpoch":1,"state":0,"assignedPartitions":[{assigned}],"partitionsPendingRevocation":[]}}"#
        );
        assert_eq!(decoded.value.map(|(_, value)| json!(value).to_string()), Some(expected));
    }

    /// The bytes are from the serializer of Kafka 4.4.0, and the expected text is from its
    /// `DumpLogSegments`.
    #[test]
    fn a_transaction_is_decoded_with_the_name_of_its_state() {
        let shown = |value: &[u8]| {
            let decoded =
                Transactions.decode(b"\0\0\0\x03tx1", Some(value)).expect("a transaction");
            assert_eq!(json!(decoded.key).to_string(), r#"{"transactionalId":"tx1"}"#);
            decoded.value.map(|(_, value)| json!(value).to_string()).expect("no tombstone")
        };
        let first = b"\0\0\0\0\0\0\0\0\0\x07\0\x03\0\0\xea\x60\0\xff\xff\xff\xff\0\0\0\0\0\0\0\x06\xff\xff\xff\xff\xff\xff\xff\xff";
        assert_eq!(
            shown(first),
            r#"{"producerId":7,"producerEpoch":3,"transactionTimeoutMs":60000,"transactionStatus":"Empty","transactionPartitions":null,"transactionLastUpdateTimestampMs":6,"transactionStartTimestampMs":-1}"#
        );
        let mut second =
            b"\0\x01\0\0\0\0\0\0\0\x07\x7f\xff\0\0\xea\x60\x02\x02\x05logs\x03\0\0\0\0\0\0\0\x01\0"
                .to_vec();
        second.extend(b"\0\0\0\0\0\0\0\x06\0\0\0\0\0\0\0\x05");
        second.extend(b"\x03\0\x08\0\0\0\0\0\0\0\x07\x01\x08\0\0\0\0\0\0\0\x08\x02\x02\0\x02");
        assert_eq!(
            shown(&second),
            r#"{"producerId":7,"previousProducerId":7,"nextProducerId":8,"producerEpoch":32767,"transactionTimeoutMs":60000,"transactionStatus":"PrepareCommit","transactionPartitions":[{"topic":"logs","partitionIds":[0,1]}],"transactionLastUpdateTimestampMs":6,"transactionStartTimestampMs":5,"clientTransactionVersion":2}"#
        );
        second[16] = 9;
        assert!(shown(&second).contains(r#""transactionStatus":"9""#));
    }

    #[test]
    fn unknown_and_truncated_records_are_different_errors() {
        assert_eq!(Offsets.decode(b"\0\x63\0\0", None), Err(Undecodable::Kind(99)));
        assert_eq!(Transactions.decode(b"\0\x01\0\0", None), Err(Undecodable::Kind(1)));
        assert_eq!(Offsets.decode(b"\0\x02\0\x05g", None), Err(FieldError::Truncated.into()));
        let later = Err(Undecodable::Layout { layout: 9, kind: 2 });
        assert_eq!(Offsets.decode(b"\0\x02\0\x01g", Some(b"\0\x09")), later);
    }
}
