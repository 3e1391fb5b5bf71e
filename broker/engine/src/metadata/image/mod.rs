//! The image: the state of the cluster after all records so far.
//!
//! An image never changes. [`Image::apply`] creates the next one, which shares everything that the
//! records did not touch. So a clone is a handful of references, the controller keeps one as its
//! working state, and every request uses one consistent image from beginning to end.
//!
//! # The loop
//!
//! ```text
//! entry committed ─► decode ─► image = image.apply(&records) ─► publish Arc<Image> ─► diff, plan, act
//! ```

#[cfg(test)]
mod acl_tests;
mod acls;
mod brokers;
mod check;
mod configs;
mod counts;
mod history;
mod links;
mod producer_ids;
mod quotas;
mod remote;
mod schemas;
mod state_index;
mod tokens;
mod topics;
mod trash;
mod users;

use std::sync::Arc;

use protocol::ids::{NodeId, PartitionIndex, TopicId, TopicPartition};

use super::feature::Features;
use super::record::{ClusterRecord, FeatureRecord, PartitionRecord, ProducerIdsRecord, Record};
use crate::machine::partition_for;

pub use acls::{Acls, Entries};
pub use brokers::{Broker, Brokers};
pub use configs::{ConfigValues, Configs};
pub use history::{History, MissedMarker, TrashState};
pub use links::Links;
pub use producer_ids::ProducerIds;
pub use quotas::{QuotaValues, Quotas};
pub use remote::{LastGeneration, Remote};
pub use state_index::{Anomaly, PartitionStateIndex};
pub use tokens::Tokens;
pub use topics::{Partition, Topic, Topics};
pub use trash::{Restored, Trash, TrashedTopic};
pub use users::{Credentials, Users};

/// The state of the cluster after all records so far. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Image {
    cluster_id: Option<Arc<str>>,
    features: Arc<Features>,
    topics: Topics,
    configs: Configs,
    brokers: Brokers,
    producer_ids: ProducerIds,
    users: Users,
    acls: Acls,
    quotas: Quotas,
    tokens: Tokens,
    links: Links,
    trash: Trash,
    remote: Remote,
}

impl Image {
    /// Returns the image after `records`.
    #[must_use]
    pub fn apply(&self, records: &[Record]) -> Self {
        let mut next = self.clone();
        for record in records.iter() {
            next.fold(record);
        }
        next
    }

    /// Applies one record. Parts that other images share are copied first, so those images do not
    /// change.
    ///
    /// # Panics
    ///
    /// Panics on a record that no controller could have written for this image, such as a change to
    /// a partition that does not exist. Such a record means that the log does not belong to this
    /// image, so every later image would be wrong.
    pub fn fold(&mut self, record: &Record) {
        match record {
            Record::Cluster(record) => self.cluster_id = Some(record.cluster_id.clone()),
            Record::Feature(record) => Arc::make_mut(&mut self.features).fold(record),
            Record::Topic(record) => {
                self.trash.forget_purge(record.id);
                self.topics.add(record);
            }
            Record::RemoveTopic(record) => self.purge_topic(record.id),
            Record::Partition(record) => self.add_partition(record),
            Record::PartitionChange(record) => self.topics.change_partition(record),
            Record::Handover(record) => self.topics.set_successor(record),
            Record::Config(record) => self.configs.fold(record),
            Record::Broker(record) => self.brokers.register(record),
            Record::BrokerChange(record) => self.brokers.change(record),
            Record::RemoveBroker(record) => self.brokers.remove(record.id),
            Record::BrokerEpochs(record) => self.brokers.raise_last_epoch(record.last),
            Record::ProducerIds(record) => self.producer_ids.advance(record.next),
            Record::ScramCredential(record) => self.users.fold(record),
            Record::Acl(record) => self.acls.fold(record),
            Record::Quota(record) => self.quotas.fold(record, &self.topics),
            Record::DelegationToken(record) => self.tokens.fold(record),
            Record::Link(record) => self.links.fold_link(record),
            Record::LinkedTopic(record) => self.links.fold_topic(record),
            Record::LinkedItem(record) => self.links.fold_item(record),
            Record::TrashTopic(record) => self.trash_topic(record),
            Record::RestoreTopic(record) => self.restore_topic(record),
            Record::RestoredTopic(record) => self.trash.record_restored(record),
            Record::TrashState(record) => self.trash.set_state(record),
            Record::MissedMarker(record) => self.trash.record_marker(record),
            Record::PurgedTopic(record) => self.trash.record_purged(record),
            Record::RemoteLog(record) => self.remote.fold_log(record),
            Record::Backup(record) => self.remote.fold_backup(record),
            Record::Damage(record) => self.remote.fold_damage(record),
        }
    }

    fn add_partition(&mut self, record: &PartitionRecord) {
        self.topics.add_partition(record);
        let topic = self.topics.by_id(record.topic_id).expect("it has just got a partition");
        self.quotas.count_partitions(&topic.name, 1);
    }

    fn remove_topic(&mut self, id: TopicId) -> Arc<Topic> {
        let topic = self.topics.remove(id);
        self.quotas.count_partitions(&topic.name, -topic.partitions.len().cast_signed());
        self.configs.forget_topic(&topic.name);
        self.links.forget_topic(id);
        topic
    }

    /// Returns the shortest list of records that creates this image from an empty one: the content
    /// of a snapshot.
    pub fn to_records(&self) -> Vec<Record> {
        let mut records = Vec::new();
        if let Some(cluster_id) = self.cluster_id.clone() {
            records.push(ClusterRecord { cluster_id }.into());
        }
        self.features.list(&mut records);
        self.brokers.list(&mut records);
        self.trash.list_deleted(&mut records);
        self.topics.list(&mut records);
        self.trash.list_restored(&mut records);
        self.configs.list(&mut records);
        records.extend(self.producer_ids.steps().map(|next| ProducerIdsRecord { next }.into()));
        self.users.list(&mut records);
        self.acls.list(&mut records);
        self.quotas.list(&mut records);
        self.tokens.list(&mut records);
        self.links.list(&mut records);
        self.remote.list(&mut records);
        records
    }

    /// Returns the cluster id; `None` only before the very first record.
    pub fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    /// Returns the topics with their partitions.
    pub fn topics(&self) -> &Topics {
        &self.topics
    }

    /// Returns a topic by name.
    pub fn topic(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.by_name(name)
    }

    /// Returns the partition of a coordinator's topic that stores a group or a transactional id,
    /// and its leader, which is the coordinator. Returns `None` until the topic exists.
    pub fn coordinator(&self, topic: &str, id: &str) -> Option<(TopicPartition, Option<NodeId>)> {
        let topic = self.topic(topic)?;
        let partition = partition_for(
            id,
            i32::try_from(topic.partitions.len()).ok().filter(|count| *count > 0)?,
        );
        let leader = topic.partition(partition)?.leader;
        Some((TopicPartition { topic: topic.name.clone(), partition }, leader))
    }

    /// Returns the number of partitions of a topic, even if it is in the trash. `None` if it was
    /// deleted permanently.
    pub fn partition_count(&self, id: TopicId) -> Option<usize> {
        let deleted = || Some(self.trash().get(id)?.topic.partitions.len());
        self.topics().by_id(id).map(|topic| topic.partitions.len()).or_else(deleted)
    }

    /// Returns a partition of a topic by name.
    pub fn partition(&self, topic: &str, partition: PartitionIndex) -> Option<&Arc<Partition>> {
        self.topic(topic)?.partition(partition)
    }

    /// Returns the configuration of topics, brokers, groups and client metrics.
    pub fn configs(&self) -> &Configs {
        &self.configs
    }

    /// Returns the registered brokers.
    pub fn brokers(&self) -> &Brokers {
        &self.brokers
    }

    /// Returns the levels of the features.
    pub fn features(&self) -> &Features {
        &self.features
    }

    /// Returns the assigned producer ids.
    pub fn producer_ids(&self) -> ProducerIds {
        self.producer_ids
    }

    /// Returns the users that have passwords.
    pub fn users(&self) -> &Users {
        &self.users
    }

    /// Returns the access control lists.
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// Returns whether there is anything that only
    /// [`MetadataVersion::SECURITY`](super::MetadataVersion::SECURITY) allows.
    pub fn has_security(&self) -> bool {
        !(self.users.is_empty()
            && self.acls.is_empty()
            && self.quotas.is_empty()
            && self.tokens.is_empty())
    }

    /// Returns the delegation tokens.
    pub fn tokens(&self) -> &Tokens {
        &self.tokens
    }

    /// Returns the links to other clusters.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// Returns the deleted topics that can be undeleted.
    pub fn trash(&self) -> &Trash {
        &self.trash
    }

    /// Returns the quotas of clients.
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    pub(super) fn same_features(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.features, &other.features) || self.features == other.features
    }
}

impl Features {
    fn fold(&mut self, record: &FeatureRecord) {
        match record.level {
            0 => self.0.remove(&record.name),
            level => self.0.insert(record.name.clone(), level),
        };
    }

    fn list(&self, records: &mut Vec<Record>) {
        let feature_records =
            self.iter().map(|(name, level)| FeatureRecord { name: name.clone(), level });
        records.extend(feature_records.map(Record::from));
    }
}
