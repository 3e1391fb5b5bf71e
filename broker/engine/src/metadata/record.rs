//! Metadata records: durable facts about the cluster.
//!
//! Each row below defines a record: its name, its number and version on disk, and its fields in the
//! order in which they are written ([`super::codec`] uses the rows). A record contains the complete
//! new value, never a delta. So it can be applied without further rules, and an old release can
//! apply the decisions of a newer one.
//!
//! To add a field, append the first `metadata.version` with the new layout to the `since` list of
//! the row, and read the old layout as well. A record's number is never reused, even if that kind
//! of record is no longer written.

use std::sync::Arc;

use protocol::ids::{
    LeaderEpoch, NodeId, PartitionIndex, ProducerId, TimestampMs, TopicId, TopicName,
};
use protocol::sasl::scram::ScramHash;
use storage::remote::RemoteUpdate;
use uuid::Uuid;

use super::codec::{CodecError, Field, Reader, structs};
use super::config_resource::ConfigResource;
use super::damage::DamagedItem;
use super::feature::MetadataVersion;
use super::image::{MissedMarker, Restored, TrashState};
use super::link::{Link, LinkedItem, LinkedTopic};
use super::quota::{Quota, QuotaEntity, QuotaKey};
use super::reassignment::Reassignment;
use super::security::{AclEntry, DelegationToken, ResourcePattern, ScramCredential};

macro_rules! fields {
    ($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $type,)*
        }

        structs! { $name { $($field),* } }
    };
}

macro_rules! records {
    ($($(#[$doc:meta])* $variant:ident($record:ident) = $kind:literal, since [$($since:literal),+] {
        $($(#[$field_doc:meta])* $field:ident: $type:ty,)*
    })*) => {
        /// One durable fact about the cluster.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Record {
            $($(#[$doc])* $variant($record),)*
        }

        impl Record {
            /// Returns the record's number on disk.
            pub const fn kind(&self) -> u8 {
                match self { $(Self::$variant(_) => $kind,)* }
            }

            /// Returns whether it may be written at this level of `metadata.version`.
            pub(super) fn is_allowed_at(&self, level: MetadataVersion) -> bool {
                match self { $(Self::$variant(_) => [$($since),+][0] <= level.level(),)* }
            }

            /// Returns the version of its layout to write at this level of `metadata.version`.
            pub fn version(&self, level: MetadataVersion) -> u8 {
                match self { $(Self::$variant(_) => level.newest(&[$($since),+]),)* }
            }

            pub(super) fn put_body(&self, out: &mut Vec<u8>) {
                match self { $(Self::$variant(record) => record.put(out),)* }
            }

            pub(super) fn take_body(
                kind: u8,
                version: u8,
                input: &mut Reader<'_>,
            ) -> Result<Self, CodecError> {
                match kind {
                    $($kind if usize::from(version) < [$($since),+].len() => {
                        Field::take(input).map(Self::$variant)
                    }
                    $kind => Err(CodecError::UnknownVersion {
                        what: stringify!($variant),
                        version,
                        known: [$($since),+].len() as u8 - 1,
                    }),)*
                    _ => Err(CodecError::UnknownKind { kind, version }),
                }
            }
        }

        $(
            fields! {
                $(#[$doc])*
                $record { $($(#[$field_doc])* $field: $type,)* }
            }

            impl From<$record> for Record {
                fn from(record: $record) -> Self {
                    Self::$variant(record)
                }
            }
        )*
    };
}

// `since` contains the first level of `metadata.version` for each version of the layout, starting
// with version 0.
records! {
    /// The cluster id. The first record of every log.
    Cluster(ClusterRecord) = 1, since [30] {
        /// Kafka's format is 22 characters of URL-safe base64, but any text that an operator has
        /// given is kept as it is.
        cluster_id: Arc<str>,
    }

    /// The level of a feature in the whole cluster (KIP-584).
    Feature(FeatureRecord) = 2, since [30] {
        /// The name, such as `metadata.version` or `group.version`.
        name: Arc<str>,
        /// The new level; 0 removes the feature.
        level: i16,
    }

    /// A new topic. Its partitions follow, starting with 0.
    Topic(TopicRecord) = 3, since [30] {
        /// The topic id. It was never used before, not even for a topic of this name.
        id: TopicId,
        /// The name. No other topic has it.
        name: TopicName,
    }

    /// The final deletion of a topic, with its partitions and its configuration. The topic may be
    /// in the trash.
    RemoveTopic(RemoveTopicRecord) = 4, since [30] {
        /// The topic.
        id: TopicId,
    }

    /// A new partition, which is the last of its topic.
    Partition(PartitionRecord) = 5, since [30] {
        /// The topic, which exists.
        topic_id: TopicId,
        /// The partition number: one higher than the topic's last partition, or 0 for the first.
        partition: PartitionIndex,
        /// The brokers with a replica, the preferred leader first. Never empty, and without
        /// duplicates.
        replicas: Arc<[NodeId]>,
        /// The in-sync replicas. Empty only if the last in-sync replica has lost records.
        isr: Arc<[NodeId]>,
        /// The leader; `None` while no in-sync replica is alive.
        leader: Option<NodeId>,
        /// Increases with each change of the leadership.
        leader_epoch: LeaderEpoch,
        /// Increases by one with each change of the partition. An AlterPartition request must carry
        /// the current value (KIP-497).
        partition_epoch: i32,
        /// The replicas that are not in sync, but still have everything that was acknowledged or
        /// visible (KIP-966). They may lead if no in-sync replica is alive. While there are any,
        /// the high watermark does not advance.
        eligible: Arc<[NodeId]>,
        /// The replicas that are being added or removed.
        reassignment: Reassignment,
    }

    /// A change to a partition. Fields that are `None` keep their values.
    PartitionChange(PartitionChangeRecord) = 6, since [30] {
        /// The topic, which exists.
        topic_id: TopicId,
        /// The partition, which exists.
        partition: PartitionIndex,
        /// The new replicas.
        replicas: Option<Arc<[NodeId]>>,
        /// The new in-sync replicas.
        isr: Option<Arc<[NodeId]>>,
        /// The new leader and its epoch.
        leader: Option<LeaderChange>,
        /// The new partition epoch, always one higher than before.
        partition_epoch: i32,
        /// The new eligible replicas.
        eligible: Option<Arc<[NodeId]>>,
        /// The replicas that are now being added or removed.
        reassignment: Reassignment,
    }

    /// The value of a configuration key, or its removal.
    Config(ConfigRecord) = 7, since [30] {
        /// The resource that is configured.
        resource: ConfigResource,
        /// The key, as Kafka names it.
        key: Arc<str>,
        /// `None` removes the key, so that the value with the next lower precedence applies again.
        value: Option<Arc<str>>,
    }

    /// The registration of a broker's process. It replaces an earlier registration with the same
    /// id.
    Broker(BrokerRecord) = 8, since [30] {
        /// `node.id`.
        id: NodeId,
        /// The broker epoch. It is higher than all earlier ones, so requests from an earlier
        /// process can be fenced.
        epoch: i64,
        /// A random id of the process, which distinguishes a repeated registration from a second
        /// process.
        incarnation: Uuid,
        /// The ids of its log dirs (KIP-858).
        log_dirs: Vec<Uuid>,
        /// The addresses, one for each listener.
        endpoints: Vec<Endpoint>,
        /// `broker.rack`.
        rack: Option<Arc<str>>,
        /// True if it is fenced: it is registered, but leads nothing and is hidden from clients
        /// until it has caught up.
        fenced: bool,
    }

    /// A change in the state of a broker.
    BrokerChange(BrokerChangeRecord) = 9, since [30] {
        /// The broker, which is registered.
        id: NodeId,
        /// The broker epoch. A change for another process is ignored.
        epoch: i64,
        /// True if it is fenced now.
        fenced: bool,
        /// True if it has asked to move its leaderships, because it is about to stop.
        shutting_down: bool,
        /// True if it cannot accept records at the moment: its disks are not writable, or other
        /// brokers cannot reach it.
        read_only: bool,
    }

    /// The removal of a broker.
    RemoveBroker(RemoveBrokerRecord) = 10, since [30] {
        /// The broker.
        id: NodeId,
    }

    /// The highest broker epoch that was ever assigned. Written only to snapshots, and only if no
    /// registered broker has it.
    BrokerEpochs(BrokerEpochsRecord) = 11, since [30] {
        /// The epoch.
        last: i64,
    }

    /// An allocation of producer ids: all ids below `next` are taken.
    ProducerIds(ProducerIdsRecord) = 12, since [30] {
        /// The first free id.
        next: ProducerId,
    }

    /// A credential that verifies a user's password, or its removal (KIP-554).
    ScramCredential(ScramCredentialRecord) = 13, since [33] {
        /// The user.
        user: Arc<str>,
        /// The hash function of the mechanism.
        hash: ScramHash,
        /// `None` removes the credential.
        credential: Option<ScramCredential>,
    }

    /// A limit for clients of a broker, or its removal (KIP-546).
    Quota(QuotaRecord) = 15, since [33] {
        /// The entity that the quota applies to.
        entity: QuotaEntity,
        /// The rate that is limited.
        key: QuotaKey,
        /// `None` removes the limit.
        quota: Option<Quota>,
    }

    /// A delegation token, or its removal (KIP-48).
    DelegationToken(DelegationTokenRecord) = 16, since [33] {
        /// The token id, which clients use as their user name.
        id: Arc<str>,
        /// `None` removes the token.
        token: Option<DelegationToken>,
    }

    /// An entry of the access control lists, or its removal.
    Acl(AclRecord) = 14, since [33] {
        /// The resources that the entry applies to.
        pattern: ResourcePattern,
        /// The entry.
        entry: AclEntry,
        /// False if the entry is removed.
        is_present: bool,
    }

    /// A link to another cluster, or its end.
    Link(LinkRecord) = 17, since [33] {
        /// The name of the link.
        name: Arc<str>,
        /// `None` ends the link. Its topics and items become ordinary ones.
        link: Option<Arc<Link>>,
    }

    /// The state of a topic that belongs to a link.
    LinkedTopic(LinkedTopicRecord) = 18, since [33] {
        /// The topic, which exists.
        topic_id: TopicId,
        /// The link, which exists, and the topic's state.
        topic: LinkedTopic,
    }

    /// The origin of an ACL entry or a quota.
    LinkedItem(LinkedItemRecord) = 19, since [33] {
        /// The entry or the quota.
        item: LinkedItem,
        /// The link that has copied it; `None` if no link manages it any more.
        link: Option<Arc<str>>,
    }

    /// The move of a topic into the trash, with its partitions and its configuration.
    TrashTopic(TrashTopicRecord) = 20, since [30] {
        /// The topic, which exists.
        id: TopicId,
        /// The time of the deletion.
        deleted_at: TimestampMs,
    }

    /// The return of a topic from the trash, in one record so that it cannot be half done. Each
    /// partition has no leader, a higher partition epoch, and the [epoch of the
    /// deletion](TrashState::epoch) as its leader epoch. The topic counts as
    /// [restored](RestoredTopicRecord).
    RestoreTopic(RestoreTopicRecord) = 21, since [30] {
        /// The topic, which is in the trash.
        id: TopicId,
        /// Its name from now on. No other topic has it.
        name: TopicName,
        /// The time of its return.
        restored_at: TimestampMs,
    }

    /// The history of a topic that has been in the trash. Written only to snapshots.
    RestoredTopic(RestoredTopicRecord) = 22, since [30] {
        /// The topic, which exists.
        id: TopicId,
        /// Its last deletion and return.
        restored: Restored,
    }

    /// The state of a topic's last deletion.
    TrashState(TrashStateRecord) = 23, since [30] {
        /// The topic, which is in the trash or has been.
        id: TopicId,
        /// The state.
        state: TrashState,
    }

    /// A transaction marker that could not reach a topic, because that was deleted.
    MissedMarker(MissedMarkerRecord) = 24, since [30] {
        /// The topic, which has a [state](TrashStateRecord).
        id: TopicId,
        /// The epoch of the deletion.
        epoch: LeaderEpoch,
        /// The marker.
        marker: MissedMarker,
    }

    /// A topic that was erased permanently. Written only to snapshots.
    PurgedTopic(PurgedTopicRecord) = 25, since [30] {
        /// The number of the purge. They count from 1.
        number: u64,
        /// The topic.
        id: TopicId,
    }

    /// A change to the part of a partition that is in the object store. This record and the next
    /// require the feature `sapwood.remote.version`.
    RemoteLog(RemoteLogRecord) = 26, since [30] {
        /// The topic, which exists or is in the trash.
        topic_id: TopicId,
        /// The partition.
        partition: PartitionIndex,
        /// `None` removes the remote log.
        update: Option<RemoteUpdate>,
    }

    /// The last backup generation of an incremental series.
    Backup(BackupRecord) = 27, since [30] {
        /// The incremental series.
        series: Uuid,
        /// The number of the backup generation.
        backup_generation: u64,
        /// The time at which it began.
        time: TimestampMs,
    }

    /// The beginning or the cancellation of a planned change of leader. A change of leader ends it.
    Handover(HandoverRecord) = 28, since [30] {
        /// The topic, which exists.
        topic_id: TopicId,
        /// The partition, which has a leader.
        partition: PartitionIndex,
        /// The new partition epoch: one higher than before, except in a snapshot.
        partition_epoch: i32,
        /// The follower that is to take over; `None` cancels the handover.
        successor: Option<NodeId>,
    }

    /// The state of some objects in the store.
    Damage(DamageRecord) = 29, since [30] {
        /// The objects.
        item: DamagedItem,
        /// False if they are intact again, or no longer needed.
        is_damaged: bool,
    }
}

impl PartitionRecord {
    /// Returns the record of a new partition, led by its first in-sync replica.
    pub fn new(
        topic_id: TopicId,
        partition: PartitionIndex,
        replicas: &[NodeId],
        isr: &[NodeId],
    ) -> Self {
        Self {
            topic_id,
            partition,
            replicas: replicas.into(),
            isr: isr.into(),
            leader: isr.first().copied(),
            leader_epoch: LeaderEpoch(0),
            partition_epoch: 0,
            eligible: [].into(),
            reassignment: Reassignment::none(),
        }
    }
}

fields! {
    /// The new leader of a partition, and its epoch.
    LeaderChange {
        /// `None` while no in-sync replica is alive.
        leader: Option<NodeId>,
        /// Higher than before.
        epoch: LeaderEpoch,
    }
}

fields! {
    /// An address of a broker.
    Endpoint {
        /// The listener's name, such as `PLAINTEXT` or `INTERNAL`.
        listener: Arc<str>,
        /// The advertised host.
        host: Arc<str>,
        /// The advertised port.
        port: u16,
        /// Kafka's number: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL.
        security_protocol: i16,
    }
}
