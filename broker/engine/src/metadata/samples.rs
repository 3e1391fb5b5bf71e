//! Sample records for tests. The crate `raft` includes this file too, for its fixtures.

use protocol::acl::{Operation, Permission, ResourceType};
use protocol::ids::{LeaderEpoch, NodeId, PartitionIndex, ProducerId, TopicId, TopicName};
use protocol::sasl::scram::{Keys, ScramHash};
use uuid::Uuid;

use super::*;

pub(super) fn id(number: u128) -> TopicId {
    TopicId(Uuid::from_u128(number))
}

pub(super) fn name(topic: &str) -> TopicName {
    TopicName::new(topic).expect("a valid topic name")
}

/// One record of each kind, with a value in every field.
pub(super) fn one_of_each() -> Vec<Record> {
    let resource = ConfigResource::topic(&name("t"));
    let endpoint =
        Endpoint { listener: "PLAIN".into(), host: "h".into(), port: 9092, security_protocol: 0 };
    vec![
        ClusterRecord { cluster_id: "c".into() }.into(),
        FeatureRecord { name: "f".into(), level: 3 }.into(),
        TopicRecord { id: id(1), name: name("t") }.into(),
        PartitionRecord {
            topic_id: id(1),
            partition: PartitionIndex(0),
            replicas: [NodeId(1), NodeId(2)].into(),
            isr: [NodeId(1)].into(),
            leader: Some(NodeId(1)),
            leader_epoch: LeaderEpoch(4),
            partition_epoch: 5,
            eligible: [].into(),
            reassignment: Reassignment::none(),
        }
        .into(),
        PartitionChangeRecord {
            topic_id: id(1),
            partition: PartitionIndex(0),
            replicas: None,
            isr: Some([NodeId(2)].into()),
            leader: Some(LeaderChange { leader: None, epoch: LeaderEpoch(5) }),
            partition_epoch: 6,
            eligible: None,
            reassignment: Reassignment::none(),
        }
        .into(),
        ConfigRecord { resource, key: "k".into(), value: Some("v".into()) }.into(),
        BrokerRecord {
            id: NodeId(1),
            epoch: 7,
            incarnation: Uuid::from_u128(8),
            log_dirs: vec![Uuid::from_u128(9)],
            endpoints: vec![endpoint],
            rack: Some("r".into()),
            fenced: true,
        }
        .into(),
        BrokerChangeRecord {
            id: NodeId(1),
            epoch: 7,
            fenced: false,
            shutting_down: true,
            read_only: true,
        }
        .into(),
        RemoveBrokerRecord { id: NodeId(1) }.into(),
        BrokerEpochsRecord { last: 9 }.into(),
        ProducerIdsRecord { next: ProducerId(1000) }.into(),
        credential(),
        acl(),
        quota(),
        token(),
        RemoveTopicRecord { id: id(1) }.into(),
    ]
}

/// A delegation token.
pub(super) fn token() -> Record {
    let token = DelegationToken {
        owner: "o".into(),
        requester: "r".into(),
        renewers: vec!["n".into()],
        issued: 1,
        until: 2,
        latest: 3,
    };
    DelegationTokenRecord { id: "t".into(), token: Some(token) }.into()
}

/// A quota for a client.
pub(super) fn quota() -> Record {
    let entity = QuotaClient {
        user: Some(EntityName::Name("u".into())),
        client_id: Some(EntityName::Default),
    };
    let entity = QuotaEntity::Client(entity);
    QuotaRecord { entity, key: QuotaKey::Produced, quota: Some(Quota::new(1024.0)) }.into()
}

/// The credential of a user.
pub(super) fn credential() -> Record {
    ScramCredentialRecord {
        user: "u".into(),
        hash: ScramHash::Sha512,
        credential: Some(ScramCredential {
            salt: vec![1],
            iterations: 4096,
            keys: Keys { stored: vec![2], server: vec![3] },
        }),
    }
    .into()
}

/// An entry of the access control lists.
pub(super) fn acl() -> Record {
    AclRecord {
        pattern: ResourcePattern::prefixed(ResourceType::Topic, "t"),
        entry: AclEntry {
            principal: "User:u".into(),
            host: "*".into(),
            operation: Operation::Read,
            permission: Permission::Allow,
        },
        is_present: true,
    }
    .into()
}
