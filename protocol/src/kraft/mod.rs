//! The records of Apache Kafka's metadata log and its snapshots (KIP-631).
//!
//! ```text
//! key    null
//! value  frame version (1), kind and version as unsigned varints, then the fields in the flexible encoding
//! ```
//!
//! The control records of that log have the key of [`crate::control`], and a value that begins with
//! its version.

mod schemas;

use bytes::Bytes;
use serde_json::{Value, json};

pub use schemas::*;

use crate::control::ControlKind;
use crate::fields::{Field, FieldError, Reader, ToJson, Writer};
use crate::varint;

/// The only frame version since Kafka 3.0.
const FRAME_VERSION: u8 = 1;

macro_rules! records {
    ($($kind:literal $variant:ident($layout:ty), up to $newest:literal;)*) => {
        /// A record of Kafka's metadata log.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum MetadataRecord {
            $(
                #[doc = concat!("Kafka's `", stringify!($variant), "Record`.")]
                $variant($layout),
            )*
        }

        impl MetadataRecord {
            /// Encodes the record in this version.
            pub fn encode(&self, version: u8) -> Bytes {
                let (kind, body) = match self {
                    $(Self::$variant(fields) => ($kind, encode(version.into(), fields)),)*
                };
                // A number below 128 is its own varint.
                let frame: [u8; 3] = [FRAME_VERSION, kind, version];
                [frame.as_slice(), &*body].concat().into()
            }

            /// Returns the record as `kafka-dump-log` prints it.
            pub fn to_json(&self, version: i16) -> Value {
                let (name, data) = match self {
                    $(Self::$variant(fields) => (stringify!($variant), fields.to_json(version)),)*
                };
                json!({"type": type_name(name), "version": version, "data": data})
            }

            fn decode_body(kind: u32, version: u32, body: Bytes) -> Result<Self, RecordError> {
                match kind {
                    $($kind if (0..=$newest).contains(&version) => {
                        decode(body, version as i16).map(Self::$variant)
                    }
                    $kind => {
                        let name = stringify!($variant);
                        Err(RecordError::Version { name, kind, version, newest: $newest })
                    })*
                    _ => Err(RecordError::Kind { kind, version }),
                }
            }
        }
    };
}

records! {
    0 RegisterBroker(RegisterBrokerRecord), up to 4;
    1 UnregisterBroker(UnregisterBrokerRecord), up to 0;
    2 Topic(TopicRecord), up to 0;
    3 Partition(PartitionRecord), up to 2;
    4 Config(ConfigRecord), up to 0;
    5 PartitionChange(PartitionChangeRecord), up to 2;
    7 FenceBroker(FencingRecord), up to 0;
    8 UnfenceBroker(FencingRecord), up to 0;
    9 RemoveTopic(RemoveTopicRecord), up to 0;
    10 DelegationToken(DelegationTokenRecord), up to 0;
    11 UserScramCredential(UserScramCredentialRecord), up to 0;
    12 FeatureLevel(FeatureLevelRecord), up to 0;
    14 ClientQuota(ClientQuotaRecord), up to 0;
    15 ProducerIds(ProducerIdsRecord), up to 0;
    17 BrokerRegistrationChange(BrokerRegistrationChangeRecord), up to 3;
    18 AccessControlEntry(AccessControlEntryRecord), up to 0;
    19 RemoveAccessControlEntry(RemoveAccessControlEntryRecord), up to 0;
    20 NoOp(NoFields), up to 0;
    21 ZkMigrationState(ZkMigrationStateRecord), up to 0;
    22 RemoveUserScramCredential(RemoveUserScramCredentialRecord), up to 0;
    23 BeginTransaction(BeginTransactionRecord), up to 0;
    24 EndTransaction(NoFields), up to 0;
    25 AbortTransaction(AbortTransactionRecord), up to 0;
    26 RemoveDelegationToken(RemoveDelegationTokenRecord), up to 0;
    27 RegisterController(RegisterControllerRecord), up to 0;
    28 ClearElr(ClearElrRecord), up to 0;
    29 UnregisterController(UnregisterControllerRecord), up to 0;
}

impl MetadataRecord {
    /// Decodes the value of a record, and returns it with its version.
    pub fn decode(value: &Bytes) -> Result<(Self, i16), RecordError> {
        let mut rest: &[u8] = value;
        let mut number = || varint::read_u32(&mut rest).map_err(FieldError::from);
        let frame = number()?;
        if frame != u32::from(FRAME_VERSION) {
            return Err(RecordError::Frame(frame));
        }
        let kind = number()?;
        let version = number()?;
        let body = value.slice(value.len() - rest.len()..);
        Ok((Self::decode_body(kind, version, body)?, version as i16))
    }
}

/// A control record of Kafka's metadata log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ControlRecord {
    /// The first record of a leader's epoch.
    LeaderChange(LeaderChangeMessage),
    /// The first record of a snapshot.
    SnapshotHeader(SnapshotHeaderRecord),
    /// The last record of a snapshot.
    SnapshotFooter(SnapshotFooterRecord),
    /// The level of `kraft.version`.
    KraftVersion(KraftVersionRecord),
    /// The voters of a dynamic quorum (KIP-853).
    Voters(VotersRecord),
}

impl ControlRecord {
    /// Decodes a control record. Returns `None` for a kind that does not belong to a metadata log.
    pub fn decode(kind: ControlKind, value: Bytes) -> Result<Option<Self>, RecordError> {
        let version = Reader::new(value.clone(), 0, true).read::<i16>()?;
        Ok(Some(match kind {
            ControlKind::LeaderChange => Self::LeaderChange(decode(value, version)?),
            ControlKind::SnapshotHeader => Self::SnapshotHeader(decode(value, version)?),
            ControlKind::SnapshotFooter => Self::SnapshotFooter(decode(value, version)?),
            ControlKind::KraftVersion => Self::KraftVersion(decode(value, version)?),
            ControlKind::KraftVoters => Self::Voters(decode(value, version)?),
            ControlKind::Abort | ControlKind::Commit | ControlKind::Unknown(_) => return Ok(None),
        }))
    }

    /// Returns the kind and the value of the record.
    pub fn encode(&self) -> (ControlKind, Bytes) {
        match self {
            Self::LeaderChange(record) => {
                (ControlKind::LeaderChange, encode(record.version, record))
            }
            Self::SnapshotHeader(record) => {
                (ControlKind::SnapshotHeader, encode(record.version, record))
            }
            Self::SnapshotFooter(record) => {
                (ControlKind::SnapshotFooter, encode(record.version, record))
            }
            Self::KraftVersion(record) => {
                (ControlKind::KraftVersion, encode(record.version, record))
            }
            Self::Voters(record) => (ControlKind::KraftVoters, encode(record.version, record)),
        }
    }

    /// Returns the fields as `kafka-dump-log` prints them.
    pub fn to_json(&self) -> Value {
        match self {
            Self::LeaderChange(record) => record.to_json(record.version),
            Self::SnapshotHeader(record) => record.to_json(record.version),
            Self::SnapshotFooter(record) => record.to_json(record.version),
            Self::KraftVersion(record) => record.to_json(record.version),
            Self::Voters(record) => record.to_json(record.version),
        }
    }
}

fn encode(version: i16, fields: &impl Field) -> Bytes {
    Writer::encode(version, true, |out| out.write(fields))
}

fn decode<T: Field>(body: Bytes, version: i16) -> Result<T, RecordError> {
    let mut input = Reader::new(body, version, true);
    let fields = input.read()?;
    match input.into_rest().len() {
        0 => Ok(fields),
        count => Err(RecordError::TrailingBytes(count)),
    }
}

/// Converts `RemoveTopic` to `REMOVE_TOPIC_RECORD`.
fn type_name(variant: &str) -> String {
    let mut name = String::new();
    for letter in variant.chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name + "_RECORD"
}

/// The reason why a record of Kafka's metadata log cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The frame version is unknown.
    #[error("the record has frame version {0}; supported: 1")]
    Frame(u32),
    /// The kind is unknown.
    #[error("the record has the unknown kind {kind} (version {version})")]
    Kind {
        /// The kind found.
        kind: u32,
        /// The version found.
        version: u32,
    },
    /// The version is newer than all known ones.
    #[error("the {name}Record (kind {kind}) has version {version}; supported: 0 to {newest}")]
    Version {
        /// The name of the kind.
        name: &'static str,
        /// The number of the kind.
        kind: u32,
        /// The version found.
        version: u32,
        /// The newest version that can be decoded.
        newest: u32,
    },
    /// Bytes follow the last field.
    #[error("the record has {0} bytes after its last field")]
    TrailingBytes(usize),
    /// A field is invalid.
    #[error(transparent)]
    Field(#[from] FieldError),
}
