//! Converts an image to the records of a snapshot that Apache Kafka can start from.
//!
//! The result has nothing that is specific to a node, because Kafka sends the snapshot of its
//! leader to the others. It has no brokers and no leaders: all nodes register again, and Kafka
//! elects the leaders from the ISR.
//!
//! Eligible leader replicas stay disabled. With them, Kafka would treat each broker that it does
//! not know yet as crashed, and remove it from every ISR.

use std::collections::BTreeSet;

use bytes::Bytes;
use config::{Grant, catalogue};
use engine::controller::is_tiering_key;
use engine::metadata::{
    AclRecord, ConfigRecord, DelegationToken, Endpoint, EntityName, Image, METADATA_VERSION,
    PartitionRecord, Quota, QuotaEntity, QuotaKey, REGISTRY_VERSION, Record, ResourceKind,
    ScramCredentialRecord,
};
use protocol::acl::Operation;
use protocol::fields::{Float64, text};
use protocol::ids::NodeId;
use protocol::kraft::{self as kafka, MetadataRecord};
use uuid::Uuid;

use super::releases::{FEATURES, Release};
use super::topics::UNASSIGNED;

/// The oldest release that a snapshot can be written for. It is the first that has both users and
/// delegation tokens.
pub const OLDEST_TARGET: &str = "3.6";
/// The level of `metadata.version` of that release: 3.6-IV2.
const OLDEST_LEVEL: i16 = 14;
/// The first level whose release has client metrics subscriptions (KIP-714): 3.7-IV0.
const CLIENT_METRICS_LEVEL: i16 = 15;
/// The first level whose release has dynamic quorums (KIP-853): 3.9-IV0.
const DYNAMIC_QUORUM_LEVEL: i16 = 21;
/// The first level whose release has group configurations: 4.0-IV0.
const GROUP_CONFIG_LEVEL: i16 = 22;
/// The first level whose release knows the operation `TWO_PHASE_COMMIT`: 4.1-IV0.
const TWO_PHASE_COMMIT_LEVEL: i16 = 26;
/// The first level with address ranges in ACLs (KIP-1276): 4.4-IV1.
const ADDRESS_RANGE_LEVEL: i16 = 32;

/// The topic keys that are newer than [`OLDEST_TARGET`], and the group keys for dead letters, each
/// with the first level whose release has it. Kafka rejects every change to a configuration that
/// has an unknown key.
const NEWER_KEYS: [(&str, i16); 7] = [
    ("compression.gzip.level", 20),
    ("compression.lz4.level", 20),
    ("compression.zstd.level", 20),
    ("max.decompressed.message.bytes", 31),
    ("errors.deadletterqueue.group.enable", DEAD_LETTER_LEVEL),
    ("errors.deadletterqueue.topic.name", DEAD_LETTER_LEVEL),
    ("errors.deadletterqueue.copy.record.enable", DEAD_LETTER_LEVEL),
];

/// The prefixes of group keys, each with the consequence of omitting such a key.
const CONSEQUENCES: [(&str, &str); 6] = [
    ("share.redelivery.", "retry delays end: Kafka delivers a released record again at once"),
    ("share.delivery.delay.ms", DELAYS_END),
    ("share.delivery.time.", DELAYS_END),
    ("share.record.ttl.", "expiry ends: Kafka delivers records of any age"),
    ("share.key.", "key order ends: Kafka delivers records with the same key at the same time"),
    (
        "errors.deadletterqueue.topic.",
        "dead letters end: Kafka drops the records that a group gives up",
    ),
];
const DELAYS_END: &str = "delayed delivery ends: Kafka delivers the waiting records at once";
const GRANTS_END: &str = "the authorization of dead letters ends: Kafka writes them with its own permissions, so check the groups' settings";
const UPLOADS_END: &str = "uploads end: Kafka neither reads nor deletes the objects in the store, and keeps all records on its disks";
const REGISTRY_ENDS: &str = "the schema registry ends: start another one on the topic _schemas, and give its URL to the clients";
/// The first level whose release has dead letters: 4.4-IV0.
const DEAD_LETTER_LEVEL: i16 = 31;

/// An image in Kafka's records.
#[derive(Debug)]
pub struct Export {
    /// The records, starting with `metadata.version`.
    pub(super) records: Vec<MetadataRecord>,
    /// The voters of a dynamic quorum. Empty for a static one.
    pub voters: Vec<Voter>,
    /// A description of each setting that Kafka does not have, and that is therefore left out.
    pub omitted: Vec<String>,
    /// The changes that users will notice, because settings or records are left out.
    pub warnings: BTreeSet<&'static str>,
    /// The level of `metadata.version`.
    pub(super) level: i16,
    /// The configuration keys that only Sapwood has.
    own_keys: BTreeSet<&'static str>,
}

/// A voter of a dynamic quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Voter {
    /// `node.id`.
    pub id: NodeId,
    /// The id of its metadata dir.
    pub directory: Uuid,
    /// The addresses of its controller listeners.
    pub endpoints: Vec<Endpoint>,
}

/// The reason why an image cannot be exported.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExportError {
    /// The release is older than all that can be written for.
    #[error("Kafka {0} is too old; supported: {OLDEST_TARGET} and later")]
    TooOld(&'static str),
    /// The release cannot take its voters from a snapshot.
    #[error(
        "Kafka {0} has only static quorums. List the voters in controller.quorum.voters, or use Kafka 3.9 or later"
    )]
    DynamicQuorum(&'static str),
    /// The cluster has deleted topics that can be undeleted.
    #[error(
        "the cluster has deleted topics that Kafka cannot undelete. Start it, and erase them with `sapwood topic purge --all`"
    )]
    Trash,
    /// The cluster has links.
    #[error("the cluster has links. Start it, and end them with `sapwood link finish`")]
    Links,
    /// An ACL has a range of addresses, which the release would never match. It could then allow
    /// what the ACL denies.
    #[error(
        "an ACL of {principal} has the address range {host}, which needs Kafka 4.4. Replace it with single addresses, or use Kafka 4.4"
    )]
    AddressRange {
        /// The principal of the ACL.
        principal: String,
        /// The range.
        host: String,
    },
}

impl Export {
    /// Converts an image for a release of Kafka.
    pub fn new(image: &Image, voters: Vec<Voter>, release: Release) -> Result<Self, ExportError> {
        let (name, level, highest) = release;
        if level < OLDEST_LEVEL {
            return Err(ExportError::TooOld(name));
        }
        if !voters.is_empty() && level < DYNAMIC_QUORUM_LEVEL {
            return Err(ExportError::DynamicQuorum(name));
        }
        if !image.trash().is_empty() {
            return Err(ExportError::Trash);
        }
        if !image.links().is_empty() {
            return Err(ExportError::Links);
        }
        let shared = FEATURES.into_iter().zip(highest);
        let shared =
            shared.map(|(name, highest)| (name, image.features().level(name).min(highest)));
        let features = [(METADATA_VERSION, level)].into_iter().chain(shared);
        let records = features.filter(|(_, level)| *level > 0).map(|(name, feature_level)| {
            MetadataRecord::FeatureLevel(kafka::FeatureLevelRecord {
                name: text(name),
                feature_level,
            })
        });
        let own = catalogue::keys().filter(|info| info.definition.is_sapwood_specific());
        let own_keys = own.map(|info| info.definition.key).collect();
        let mut export = Self {
            records: records.collect(),
            voters,
            omitted: Vec::new(),
            warnings: BTreeSet::new(),
            level,
            own_keys,
        };
        if image.features().level(REGISTRY_VERSION) > 0 {
            export.warnings.insert(REGISTRY_ENDS);
        }
        for record in image.to_records() {
            let converted = export.convert(record)?;
            export.records.extend(converted);
        }
        Ok(export)
    }

    fn convert(&mut self, record: Record) -> Result<Option<MetadataRecord>, ExportError> {
        Ok(match record {
            Record::Topic(record) => Some(MetadataRecord::Topic(kafka::TopicRecord {
                name: text(&record.name),
                topic_id: record.id.0,
            })),
            Record::Partition(record) => Some(partition(&record)),
            Record::Config(record) => self.config(&record),
            Record::ProducerIds(record) => {
                Some(MetadataRecord::ProducerIds(kafka::ProducerIdsRecord {
                    broker_id: -1,
                    broker_epoch: -1,
                    next_producer_id: record.next.get(),
                }))
            }
            Record::ScramCredential(record) => credential(record),
            Record::Acl(record) => self.acl(&record)?,
            Record::Quota(record) => {
                record.quota.and_then(|limit| self.quota(&record.entity, record.key, limit))
            }
            Record::DelegationToken(record) => {
                record.token.as_ref().map(|held| token(&record.id, held))
            }
            Record::RemoteLog(_) | Record::Backup(_) | Record::Damage(_) => {
                self.warnings.insert(UPLOADS_END);
                None
            }
            // The cluster id is in `meta.properties`, the features come first, and brokers register
            // again.
            Record::Cluster(_)
            | Record::Feature(_)
            | Record::Broker(_)
            | Record::BrokerChange(_)
            | Record::BrokerEpochs(_) => None,
            // Kafka has no handovers, and keeps the current leader.
            Record::Handover(_) => None,
            other => self.omit(format!("Sapwood's metadata records of kind {}", other.kind())),
        })
    }

    fn config(&mut self, record: &ConfigRecord) -> Option<MetadataRecord> {
        let ConfigRecord { resource, key, value } = record;
        if Grant::is_key(key) {
            if self.level >= DEAD_LETTER_LEVEL {
                self.warnings.insert(GRANTS_END);
            }
            return None;
        }
        let newer = NEWER_KEYS.into_iter().find(|(newer, _)| *newer == &**key);
        let since = match resource.kind {
            ResourceKind::Topic => newer.map_or(OLDEST_LEVEL, |(_, level)| level),
            ResourceKind::Broker => OLDEST_LEVEL,
            ResourceKind::Group => newer.map_or(GROUP_CONFIG_LEVEL, |(_, level)| level),
            ResourceKind::ClientMetrics => CLIENT_METRICS_LEVEL,
        };
        // Kafka has most of these keys, but they would refer to a store of its own.
        let is_for_store = resource.kind == ResourceKind::Topic && is_tiering_key(key);
        if self.level < since || is_for_store || self.own_keys.contains(&**key) {
            let owner = match (resource.kind, &*resource.name) {
                (ResourceKind::Topic, name) => format!("topic {name}"),
                (ResourceKind::Broker, "") => "all brokers".into(),
                (ResourceKind::Broker, id) => format!("broker {id}"),
                (ResourceKind::Group, name) => format!("group {name:?}"),
                (ResourceKind::ClientMetrics, name) => format!("subscription {name:?}"),
            };
            let consequence = CONSEQUENCES.into_iter().find(|(prefix, _)| key.starts_with(prefix));
            self.warnings.extend(consequence.map(|(_, warning)| warning));
            return self.omit(format!("{key} of {owner}"));
        }
        Some(MetadataRecord::Config(kafka::ConfigRecord {
            resource_type: resource.kind.code(),
            resource_name: text(&resource.name),
            name: text(key),
            value: value.as_deref().map(text),
        }))
    }

    fn acl(&mut self, record: &AclRecord) -> Result<Option<MetadataRecord>, ExportError> {
        let AclRecord { pattern, entry, .. } = record;
        if entry.host.contains('/') && self.level < ADDRESS_RANGE_LEVEL {
            let principal = entry.principal.to_string();
            let host = entry.host.to_string();
            return Err(ExportError::AddressRange { principal, host });
        }
        if entry.operation == Operation::TwoPhaseCommit && self.level < TWO_PHASE_COMMIT_LEVEL {
            return Ok(self.omit(format!("the {} ACLs of {}", entry.operation, entry.principal)));
        }
        Ok(Some(MetadataRecord::AccessControlEntry(kafka::AccessControlEntryRecord {
            // The id only has to be unique, and outside the range that Kafka reserves.
            id: Uuid::from_u64_pair(1, self.records.len() as u64),
            resource_type: pattern.resource.code(),
            resource_name: text(&pattern.name),
            pattern_type: pattern.pattern.code(),
            principal: text(&entry.principal),
            host: text(&entry.host),
            operation: entry.operation.code(),
            permission_type: entry.permission.code(),
        })))
    }

    fn quota(
        &mut self,
        entity: &QuotaEntity,
        key: QuotaKey,
        limit: Quota,
    ) -> Option<MetadataRecord> {
        if let QuotaEntity::Topic(topic) = entity {
            return self.omit(match topic {
                EntityName::Default => format!("the default quota {} of topics", key.name()),
                EntityName::Name(name) => format!("the quota {} of topic {name}", key.name()),
            });
        }
        let parts = entity.parts().into_iter().map(|(kind, name)| kafka::EntityData {
            entity_type: text(kind),
            entity_name: match name {
                EntityName::Default => None,
                EntityName::Name(name) => Some(text(name)),
            },
        });
        Some(MetadataRecord::ClientQuota(kafka::ClientQuotaRecord {
            entity: parts.collect(),
            key: text(key.name()),
            value: Float64::new(limit.limit()),
            remove: false,
        }))
    }

    fn omit(&mut self, what: String) -> Option<MetadataRecord> {
        if self.omitted.last() != Some(&what) {
            self.omitted.push(what);
        }
        None
    }
}

fn partition(record: &PartitionRecord) -> MetadataRecord {
    let ids = |nodes: &[NodeId]| nodes.iter().map(|node| node.get()).collect::<Vec<i32>>();
    // Eligible replicas have every committed record, so they can stand in for an empty ISR.
    let isr = if record.isr.is_empty() { &record.eligible } else { &record.isr };
    MetadataRecord::Partition(kafka::PartitionRecord {
        partition_id: record.partition.get(),
        topic_id: record.topic_id.0,
        replicas: ids(&record.replicas),
        isr: ids(isr),
        removing_replicas: ids(&record.reassignment.removing),
        adding_replicas: ids(&record.reassignment.adding),
        leader: kafka::NO_LEADER,
        leader_epoch: record.leader_epoch.get(),
        partition_epoch: record.partition_epoch,
        directories: vec![UNASSIGNED; record.replicas.len()],
        ..kafka::PartitionRecord::default()
    })
}

fn credential(record: ScramCredentialRecord) -> Option<MetadataRecord> {
    let credential = record.credential?;
    Some(MetadataRecord::UserScramCredential(kafka::UserScramCredentialRecord {
        name: text(&record.user),
        mechanism: record.hash.code(),
        salt: Bytes::from(credential.salt),
        stored_key: Bytes::from(credential.keys.stored),
        server_key: Bytes::from(credential.keys.server),
        iterations: credential.iterations.cast_signed(),
    }))
}

fn token(id: &str, token: &DelegationToken) -> MetadataRecord {
    MetadataRecord::DelegationToken(kafka::DelegationTokenRecord {
        owner: text(&token.owner),
        requester: text(&token.requester),
        renewers: token.renewers.iter().map(|renewer| text(renewer)).collect(),
        issue_timestamp: token.issued,
        max_timestamp: token.latest,
        expiration_timestamp: token.until,
        token_id: text(id),
    })
}
