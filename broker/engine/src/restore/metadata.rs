//! The first image of a restored cluster.
//!
//! As after an adoption, no partition has a leader, and all replicas are in sync. The first of them
//! whose broker is unfenced leads. `min.insync.replicas` needs no change for fewer brokers, because
//! the number of replicas caps it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TimestampMs, TopicId, TopicName};
use protocol::placement::{self, State};

use super::{Destination, empty_backup, fnv, lineage};
use crate::metadata::backup::{Backup, BackupName, RetentionDefaults};
use crate::metadata::{
    BackupRecord, ClusterRecord, ConfigRecord, ConfigResource, Image, PartitionRecord, ProducerIds,
    ProducerIdsRecord, Record, RemoteLogRecord, ResourceKind, Topic,
};

/// Parts of the keys of Kafka's passwords and private keys. Only an adoption can have brought those
/// into the metadata.
const SENSITIVE: [&str; 6] =
    ["password", "passphrase", "secret", "jaas", "ssl.keystore.key", "certificate"];

/// The topic settings that have a meaning only with a store.
const TIERING_KEYS: [&str; 4] = [
    "remote.storage.enable",
    "remote.log.copy.disable",
    "local.retention.ms",
    "local.retention.bytes",
];

/// The maximum number of jumps of the leader epoch of `_schemas` in one restore.
const SCHEMAS_JUMPS_MAX: u128 = 64;

/// The metadata of a restored cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    /// Its first image.
    pub image: Image,
    /// Sentences for the operator, which tell what was dropped or changed.
    pub notes: Vec<String>,
}

/// Returns the metadata that a backup has for a new cluster.
///
/// # Panics
///
/// Panics if the destination has no broker.
pub fn image(name: &BackupName, backup: &Backup, to: &Destination) -> Restored {
    assert!(!to.brokers.is_empty(), "a restore needs a broker");
    let old = Image::default().apply(&backup.records);
    let mut partitions = place(&old, to);
    let mut image = Image::default();
    image.fold(&ClusterRecord { cluster_id: to.cluster_id.as_str().into() }.into());
    for record in old.to_records() {
        if let Some(record) = restored_record(record, &mut partitions) {
            image.fold(&record);
        }
    }
    assert!(partitions.is_empty(), "a restore must keep every partition of the backup");

    // Producer ids that were assigned after the backup must not be assigned again, so they are
    // skipped. A cluster that has only low ids needs no skip, because it draws its next block at
    // random, and skipped low ids would all count as ambiguous for a link.
    if !ProducerIds::is_low(old.producer_ids().next) {
        image.fold(&ProducerIdsRecord { next: old.producer_ids().unused_id() }.into());
    }

    // The records of a backup have no remote logs: those are in its list of partitions.
    for log in backup.logs.iter().filter(|log| !log.remote.epoch_ranges.is_empty()) {
        let (topic_id, partition) = log.partition;
        for update in log.remote.to_updates() {
            image.fold(&RemoteLogRecord { topic_id, partition, update: Some(update) }.into());
        }
    }

    // The empty backup counts as the new cluster's first backup, so it is not foreign there.
    let BackupName { series, backup_generation, time, .. } = empty_backup(name, to);
    image.fold(&BackupRecord { series, backup_generation, time }.into());
    // This lets `is_ancestor` recognize the restored backup, and the earlier ones of its cluster.
    let origin = BackupRecord {
        series: lineage(&name.cluster_id),
        backup_generation: name.backup_generation,
        time,
    };
    image.fold(&origin.into());
    Restored { image, notes: notes(&old, to) }
}

impl Restored {
    /// Makes the new cluster retain at least the records that the old one would. `own` are the
    /// defaults of the node that is restored. Those that would delete more are overridden by
    /// cluster-wide settings.
    pub fn keep_retention(&mut self, old: RetentionDefaults, own: RetentionDefaults) {
        // A negative value stands for no limit.
        let is_lower = |own: i64, old: i64| own >= 0 && (old < 0 || own < old);
        if is_lower(own.ms, old.ms) {
            self.set_default("log.retention.ms", &old.ms.to_string());
        }
        if is_lower(own.bytes, old.bytes) {
            self.set_default("log.retention.bytes", &old.bytes.to_string());
        }
        if (own.compacts && !old.compacts) || (own.deletes && !old.deletes) {
            let mut policies = Vec::new();
            if old.compacts {
                policies.push("compact");
            }
            if old.deletes {
                policies.push("delete");
            }
            self.set_default("log.cleanup.policy", &policies.join(","));
        }
    }

    /// Makes the new cluster independent of the store, because its disks get all records.
    pub fn detach_from_store(&mut self) {
        let before = self.image.clone();
        for (&(topic_id, partition), _) in before.remote().logs() {
            self.image.fold(&RemoteLogRecord { topic_id, partition, update: None }.into());
        }
        for (resource, values) in before.configs().iter() {
            for key in values.keys().filter(|key| TIERING_KEYS.contains(&key.as_ref())) {
                self.image.fold(
                    &ConfigRecord { resource: resource.clone(), key: Arc::clone(key), value: None }
                        .into(),
                );
            }
        }
        self.notes.push("All records go to the disks, and no topic is tiered any more.".to_owned());
    }

    fn set_default(&mut self, key: &str, value: &str) {
        let resource = ConfigResource::all_brokers();
        // A cluster-wide setting comes back with the metadata.
        if self.image.configs().value(&resource, key).is_some() {
            return;
        }
        self.image
            .fold(&ConfigRecord { resource, key: key.into(), value: Some(value.into()) }.into());
        self.notes.push(format!(
            "The old cluster had {key}={value}. This node's configuration would delete more, so that value becomes a cluster-wide setting."
        ));
    }
}

type Partitions = BTreeMap<(TopicId, PartitionIndex), PartitionRecord>;

/// Returns all partitions on their new brokers.
fn place(old: &Image, to: &Destination) -> Partitions {
    let candidate = |(id, rack): (NodeId, Option<String>)| placement::Broker {
        id,
        rack: rack.map(Arc::from),
        state: State::Available,
        headroom: None,
    };
    let brokers = Vec::from_iter(to.sorted_brokers().into_iter().map(candidate));
    let mut placed = Partitions::new();
    for topic in all_topics(old) {
        let copies = topic.replication_factor().clamp(1, brokers.len());
        // Each topic continues where the last one has ended, so that the brokers get equal shares.
        let lists = placement::place(&brokers, placed.len(), topic.partitions.len(), copies);
        for ((index, was), replicas) in topic.numbered().zip(lists) {
            let record = PartitionRecord {
                leader: None,
                // The old cluster may have used later epochs than the backup has.
                leader_epoch: was.epoch_after_jumps(epoch_jumps(topic, to)),
                ..PartitionRecord::new(topic.id, index, &replicas, &replicas)
            };
            placed.insert((topic.id, index), record);
        }
    }
    placed
}

/// Returns how often a topic's leader epochs jump. The registry skips ids for each jump, so two
/// clusters that are restored from one backup rarely assign the same ids.
fn epoch_jumps(topic: &Topic, to: &Destination) -> u8 {
    if *topic.name != *TopicName::SCHEMAS {
        return 1;
    }
    let jumps = 1 + fnv(to.cluster_id.as_bytes()) % SCHEMAS_JUMPS_MAX;
    u8::try_from(jumps).expect("the maximum fits")
}

/// Returns the topics, and then those in the trash.
fn all_topics(image: &Image) -> impl Iterator<Item = &Arc<Topic>> {
    let trashed = image.trash().oldest_first().into_iter();
    image.topics().iter().chain(trashed.map(|trashed| &trashed.topic))
}

/// Returns a record of the old cluster's snapshot as the new cluster has it. Each kind is named, so
/// that a new one needs a decision.
fn restored_record(record: Record, partitions: &mut Partitions) -> Option<Record> {
    match record {
        Record::Partition(old) => {
            partitions.remove(&(old.topic_id, old.partition)).map(Record::from)
        }
        Record::Config(config) if is_dropped(&config.resource, &config.key) => None,
        Record::Config(config) => Some(config.into()),
        Record::TrashState(mut trash) => {
            // These ids are those of the old brokers.
            trash.state.dropped.clear();
            // The backup may be older than `topic.delete.delay.ms`, so that delay begins again.
            trash.state.corrected_deleted_at = Some(TimestampMs::NONE);
            Some(trash.into())
        }
        Record::Feature(_)
        | Record::Topic(_)
        | Record::ProducerIds(_)
        | Record::ScramCredential(_)
        | Record::Quota(_)
        | Record::DelegationToken(_)
        | Record::Acl(_)
        | Record::TrashTopic(_)
        | Record::RestoredTopic(_)
        | Record::MissedMarker(_)
        | Record::PurgedTopic(_) => Some(record),
        // A link cannot continue logs whose open transactions were aborted. With stopped topics, it
        // would still copy new topics and ACLs.
        Record::Link(_) | Record::LinkedTopic(_) | Record::LinkedItem(_) => None,
        // These describe the old cluster itself. `image` adds the new id, remote logs and backups.
        Record::Cluster(_)
        | Record::Broker(_)
        | Record::BrokerChange(_)
        | Record::BrokerEpochs(_)
        | Record::Handover(_)
        | Record::RemoteLog(_)
        | Record::Backup(_) => None,
        // The restore has checked the objects itself, and the first garbage collection does so
        // again.
        Record::Damage(_) => None,
        // A snapshot has no changes.
        Record::RemoveTopic(_)
        | Record::RestoreTopic(_)
        | Record::PartitionChange(_)
        | Record::RemoveBroker(_) => None,
    }
}

/// Returns whether a setting is about the old brokers, or is sensitive.
fn is_dropped(resource: &ConfigResource, key: &str) -> bool {
    match resource.kind {
        ResourceKind::Broker => {
            *resource != ConfigResource::all_brokers()
                || SENSITIVE.iter().any(|part| key.contains(part))
        }
        ResourceKind::Topic => key.ends_with(".replication.throttled.replicas"),
        ResourceKind::Group | ResourceKind::ClientMetrics => false,
    }
}

fn notes(old: &Image, to: &Destination) -> Vec<String> {
    let mut notes = Vec::new();
    let brokers = to.sorted_brokers().len();
    let reduced = old.topics().iter().filter(|topic| topic.replication_factor() > brokers).count();
    if reduced > 0 {
        notes.push(format!(
            "The replication factor of {reduced} topic(s) is reduced to {brokers}, the number of brokers."
        ));
    }
    let mut keys = BTreeSet::<&str>::new();
    for (resource, values) in old.configs().iter() {
        keys.extend(values.keys().map(|key| &**key).filter(|key| is_dropped(resource, key)));
    }
    if !keys.is_empty() {
        let keys = Vec::from_iter(keys).join(", ");
        notes.push(format!(
            "Dynamic settings that are sensitive, or about the old brokers, are dropped: {keys}."
        ));
    }
    for link in old.links().iter() {
        let name = &link.spec.name;
        notes.push(format!("Link {name:?} has ended, as with `sapwood link finish --force`. Its topics, ACLs and quotas are ordinary ones."));
    }
    notes
}
