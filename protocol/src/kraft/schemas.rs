//! The layouts of the records in Kafka's metadata log, as of Kafka 4.4.

use bytes::Bytes;
use serde_json::Value;
use uuid::Uuid;

use crate::StrBytes;
use crate::fields::{Field, FieldError, Float64, Reader, Tags, ToJson, Writer};
use crate::layout::layouts;

/// The leader of a partition that has none.
pub const NO_LEADER: i32 = -1;

/// The leader in a [`PartitionChangeRecord`] that keeps the leader and its epoch.
pub const SAME_LEADER: i32 = -2;

layouts! {
    /// The registration of a broker's process.
    RegisterBrokerRecord {
        broker_id: i32,
        is_migrating_zk_broker: bool [2..],
        incarnation_id: Uuid,
        broker_epoch: i64,
        end_points: Vec<NodeEndpoint>,
        features: Vec<NodeFeature>,
        rack: Option<StrBytes>,
        fenced: bool = true,
        in_controlled_shutdown: bool [1..],
        0 => log_dirs: Vec<Uuid> [3..],
        1 => cordoned_log_dirs: Option<Vec<Uuid>> [4..],
    }

    /// A listener of a broker or a controller.
    NodeEndpoint {
        name: StrBytes,
        host: StrBytes,
        port: u16,
        security_protocol: i16,
    }

    /// The levels of a feature that a broker or a controller supports.
    NodeFeature {
        name: StrBytes,
        min_supported_version: i16,
        max_supported_version: i16,
    }

    /// The removal of a broker.
    UnregisterBrokerRecord {
        broker_id: i32,
        broker_epoch: i64,
    }

    /// A broker that is fenced or unfenced.
    FencingRecord {
        id: i32,
        epoch: i64,
    }

    /// A change to a registration. Fields with their defaults are unchanged.
    BrokerRegistrationChangeRecord {
        broker_id: i32,
        broker_epoch: i64,
        0 => fenced: i8,
        1 => in_controlled_shutdown: i8 [1..],
        2 => log_dirs: Vec<Uuid> [2..],
        3 => cordoned_log_dirs: Option<Vec<Uuid>> [3..],
    }

    /// The registration of a controller's process (KIP-919).
    RegisterControllerRecord {
        controller_id: i32,
        incarnation_id: Uuid,
        zk_migration_ready: bool,
        end_points: Vec<NodeEndpoint>,
        features: Vec<NodeFeature>,
    }

    /// The removal of a controller.
    UnregisterControllerRecord {
        controller_id: i32,
    }

    /// A new topic.
    TopicRecord {
        name: StrBytes,
        topic_id: Uuid,
    }

    /// The deletion of a topic, with its partitions and its configuration.
    RemoveTopicRecord {
        topic_id: Uuid,
    }

    /// The complete state of a partition. `directories` has the log dir of each replica (KIP-858).
    PartitionRecord {
        partition_id: i32 = -1,
        topic_id: Uuid,
        replicas: Vec<i32>,
        isr: Vec<i32>,
        removing_replicas: Vec<i32>,
        adding_replicas: Vec<i32>,
        leader: i32 = NO_LEADER,
        0 => leader_recovery_state: i8,
        leader_epoch: i32 = -1,
        partition_epoch: i32 = -1,
        directories: Vec<Uuid> [1..],
        1 => eligible_leader_replicas: Option<Vec<i32>> [2..],
        2 => last_known_elr: Option<Vec<i32>> [2..],
    }

    /// A change to a partition. Fields with their defaults are unchanged, and the epochs are
    /// implied.
    PartitionChangeRecord {
        partition_id: i32 = -1,
        topic_id: Uuid,
        0 => isr: Option<Vec<i32>>,
        1 => leader: i32 = SAME_LEADER,
        2 => replicas: Option<Vec<i32>>,
        3 => removing_replicas: Option<Vec<i32>>,
        4 => adding_replicas: Option<Vec<i32>>,
        5 => leader_recovery_state: i8 = -1,
        8 => directories: Option<Vec<Uuid>> [1..],
        6 => eligible_leader_replicas: Option<Vec<i32>> [2..],
        7 => last_known_elr: Option<Vec<i32>> [2..],
    }

    /// The removal of the eligible leader replicas of a topic, or of all topics if the name is
    /// empty (KIP-966).
    ClearElrRecord {
        topic_name: StrBytes,
    }

    /// The value of a configuration key. Null removes the key.
    ConfigRecord {
        resource_type: i8,
        resource_name: StrBytes,
        name: StrBytes,
        value: Option<StrBytes>,
    }

    /// The level of a feature. Level 0 removes the feature.
    FeatureLevelRecord {
        name: StrBytes,
        feature_level: i16,
    }

    /// An allocation of producer ids.
    ProducerIdsRecord {
        broker_id: i32,
        broker_epoch: i64 = -1,
        next_producer_id: i64,
    }

    /// A quota, or its removal.
    ClientQuotaRecord {
        entity: Vec<EntityData>,
        key: StrBytes,
        value: Float64,
        remove: bool,
    }

    /// A part of a quota's entity. A null name stands for the default.
    EntityData {
        entity_type: StrBytes,
        entity_name: Option<StrBytes>,
    }

    /// A user's credential for one SCRAM mechanism.
    UserScramCredentialRecord {
        name: StrBytes,
        mechanism: i8,
        salt: Bytes,
        stored_key: Bytes,
        server_key: Bytes,
        iterations: i32,
    }

    /// The removal of a credential.
    RemoveUserScramCredentialRecord {
        name: StrBytes,
        mechanism: i8,
    }

    /// An entry of the access control lists.
    AccessControlEntryRecord {
        id: Uuid,
        resource_type: i8,
        resource_name: StrBytes,
        pattern_type: i8,
        principal: StrBytes,
        host: StrBytes,
        operation: i8,
        permission_type: i8,
    }

    /// The removal of an entry.
    RemoveAccessControlEntryRecord {
        id: Uuid,
    }

    /// A delegation token.
    DelegationTokenRecord {
        owner: StrBytes,
        requester: StrBytes,
        renewers: Vec<StrBytes>,
        issue_timestamp: i64,
        max_timestamp: i64,
        expiration_timestamp: i64,
        token_id: StrBytes,
    }

    /// The removal of a delegation token.
    RemoveDelegationTokenRecord {
        token_id: StrBytes,
    }

    /// The state of a migration from ZooKeeper (KIP-866).
    ZkMigrationStateRecord {
        zk_migration_state: i8,
    }

    /// The start of records that are applied together or not at all (KIP-868).
    BeginTransactionRecord {
        0 => name: Option<StrBytes>,
    }

    /// The end of a transaction whose records are dropped.
    AbortTransactionRecord {
        0 => reason: Option<StrBytes>,
    }

    /// The result of an election.
    LeaderChangeMessage {
        version: i16,
        leader_id: i32,
        voters: Vec<VoterKey>,
        granting_voters: Vec<VoterKey>,
    }

    /// A voter in an election.
    VoterKey {
        voter_id: i32,
        voter_directory_id: Uuid [1..],
    }

    /// The start of a snapshot.
    SnapshotHeaderRecord {
        version: i16,
        last_contained_log_timestamp: i64,
    }

    /// The end of a snapshot.
    SnapshotFooterRecord {
        version: i16,
    }

    /// The level of `kraft.version`.
    KraftVersionRecord {
        version: i16,
        k_raft_version: i16,
    }

    /// All voters of a dynamic quorum.
    VotersRecord {
        version: i16,
        voters: Vec<Voter>,
    }

    /// A voter of a dynamic quorum.
    Voter {
        voter_id: i32,
        voter_directory_id: Uuid,
        endpoints: Vec<VoterEndpoint>,
        k_raft_version_feature: KraftVersionFeature,
    }

    /// A controller listener of a voter.
    VoterEndpoint {
        name: StrBytes,
        host: StrBytes,
        port: u16,
    }

    /// The levels of `kraft.version` that a voter supports.
    KraftVersionFeature {
        min_supported_version: i16,
        max_supported_version: i16,
    }
}

/// The layout of a record without fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoFields;

impl Field for NoFields {
    fn read(input: &mut Reader) -> Result<Self, FieldError> {
        input.tags().map(|_| Self)
    }

    fn write(&self, out: &mut Writer) {
        out.tags(&Tags::new());
    }
}

impl ToJson for NoFields {
    fn to_json(&self, _: i16) -> Value {
        serde_json::Map::new().into()
    }
}
